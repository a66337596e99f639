//! The commands of a script.

use election::{
    Address, Command, Epoch, Failback, Kind, Marker, MemberChange, MemberChanges, NodeId, Settings,
    Span, Term,
};
use world::prelude::*;
use world::{ExecutorInput, HostId, MILLI, Outcome, Process};

use super::Stage;
use super::messages::Rule;
use super::simulation::DISK;
use super::words::{span, value};

/// The simulated time after which `run until` gives up.
const PATIENCE: Span = Span::from_secs(20);

impl Stage {
    pub(super) fn command(&mut self, words: &[&str]) -> Result<(), String> {
        match words {
            ["cluster", rest @ ..] => self.cluster(rest),
            ["quietly", rest @ ..] => {
                let from = self.world()?.log.len();
                self.command(rest)?;
                let to = self.world()?.log.len();
                self.quiet.push(from..to);
                Ok(())
            }
            ["run", "until", rest @ ..] => self.run_until(rest),
            ["advance", time] => {
                let time = span(time)?;
                self.world()?.advance(time);
                Ok(())
            }
            ["mark"] => self.set_mark(),
            ["show", name] => self.show(name),
            ["expect", rest @ ..] => self.expect(rest),
            ["inject", kind, way, rest @ ..] => self.inject(kind, way, rest),
            ["word", name, "idle", epoch] => self.idle_word(name, epoch),
            ["word", name, "by-hand", epoch] => self.false_declaration(name, epoch),
            ["store", rest @ ..] => self.change_store(rest),
            ["cut" | "heal", way] => self.link(words[0] == "cut", way),
            ["delay", way, time] => self.delay(way, time),
            ["hold" | "duplicate" | "lose", kind, way] => self.rule(words[0], kind, way),
            ["unlose"] => {
                self.world()?.messages.rules.clear();
                Ok(())
            }
            ["deliver", "held"] => {
                self.world()?.deliver_held();
                self.world()?.advance(Span::ZERO);
                Ok(())
            }
            // After `leave`: without this, the last message of the node is lost.
            ["stopped", name] => {
                let host = self.host(name)?;
                self.world()?.announce_stopped(host);
                Ok(())
            }
            // The command may be refused.
            ["try", rest @ ..] => {
                let _ = self.order(rest);
                Ok(())
            }
            ["refused", text, rest @ ..] => match self.order(rest)? {
                Err(refusal) if refusal.contains(text) => Ok(()),
                Err(refusal) => Err(format!("refused for another reason: {refusal}")),
                Ok(()) => Err("was not refused".to_owned()),
            },
            [verb, name, rest @ ..] if self.carry_to_host(verb, name, rest)? => Ok(()),
            _ if self.change_health(words)? => Ok(()),
            _ => self.order(words)?,
        }
    }

    pub(super) fn host(&mut self, name: &str) -> Result<HostId, String> {
        self.world()?.find(name).ok_or_else(|| format!("no host: {name}"))
    }

    fn set_mark(&mut self) -> Result<(), String> {
        let world = self.world()?;
        for host in &mut world.cluster.hosts {
            (host.own.promotes, host.own.demotes) = (0, 0);
        }
        world.roles.mark();
        world.mark_store();
        self.mark = self.world.as_ref().map_or((0, 0), |w| (w.log.len(), w.cluster.now));
        Ok(())
    }

    fn run_until(&mut self, words: &[&str]) -> Result<(), String> {
        let world = self.world()?;
        let (from, end) = (world.log.len(), world.cluster.now + PATIENCE.as_nanos());
        loop {
            let world = self.world()?;
            let reached = match words {
                ["boss"] => world.boss().is_some(),
                ["boss", name] => world.boss().is_some_and(|b| world.name(b) == *name),
                ["leader"] => world.leader().is_some(),
                ["leader", name] => world.leader().is_some_and(|l| world.name(l) == *name),
                ["acts", name, want] => world.role_of(name)? == *want,
                ["store", "written"] => world.writes() > 0,
                ["shared", sizes @ ..] => world.check_shared(sizes).is_ok(),
                [what, name, want] => world.is(what, name, want),
                [text] => world.log[from..]
                    .iter()
                    .any(|line| format!("{} {}", line.node, line.text).contains(text)),
                _ => return Err("unknown condition".to_owned()),
            };
            if reached {
                return Ok(());
            }
            if let Some(violation) = world.oracle.violations.first() {
                return Err(format!("VIOLATION {violation}"));
            }
            if !world.step_watched(end) {
                return Err("this did not happen in time".to_owned());
            }
        }
    }

    /// Returns `false` if `verb` is not a command to a host.
    fn carry_to_host(&mut self, verb: &str, name: &str, rest: &[&str]) -> Result<bool, String> {
        if matches!(verb, "kill" | "freeze" | "thaw") {
            let host = self.host(rest.first().unwrap_or(&""))?;
            return self.process(verb, name, host).map(|()| true);
        }
        if !matches!(
            verb,
            "crash"
                | "wipe"
                | "old-disk"
                | "marker"
                | "poweroff"
                | "restart"
                | "suspend"
                | "drift"
                | "disk"
                | "hooks"
                | "escalation"
                | "by-hand"
        ) {
            return Ok(false);
        }
        let host = self.host(name)?;
        let world = self.world()?;
        match (verb, rest) {
            ("crash", []) => world.crash(host),
            ("wipe", []) => world.wipe(host),
            ("old-disk", []) => world.return_disk(host)?,
            // Left by an earlier cluster since the host was last booted.
            ("marker", [epoch]) => {
                let epoch = Epoch(epoch.parse().map_err(|_| "no epoch".to_owned())?);
                world.cluster.hosts[host].marker = Marker::Idle { epoch };
            }
            ("poweroff", []) => world.lose_power(host),
            // An operator ends the effects and reports it.
            ("by-hand", []) => {
                let executor = world.cluster.hosts[host].executor.as_ref();
                let stuck = executor.and_then(|executor| executor.machine.stuck_epoch());
                let epoch = stuck.ok_or("its demote has not failed")?;
                world.effect_ends(host);
                world.executor_input(host, ExecutorInput::ByHand(epoch));
            }
            ("restart", []) => {
                world.cluster.hosts[host].off = false;
                world.restart(host);
            }
            ("suspend", [time]) => world.sleep(host, span(time)?.as_nanos(), (false, true)),
            ("suspend", [time, "vm"]) => world.sleep(host, span(time)?.as_nanos(), (true, true)),
            ("drift", [rate]) => {
                let (rate, now) = (ppm(rate)?, world.cluster.now);
                world.cluster.hosts[host].clock.set_rates(now, (rate, rate));
            }
            ("disk", ["full"]) => world.cluster.hosts[host].own.disk_full = true,
            // It is full, and the running electors have noticed that without a write.
            ("disk", ["warns"]) => {
                world.cluster.hosts[host].own.disk_full = true;
                world.warn_of_disk(host, true);
            }
            ("disk", ["ok"]) => {
                world.warn_of_disk(host, false);
                world.cluster.hosts[host].own.disk_full = false;
                world.cluster.hosts[host].own.disk_delay = DISK;
            }
            ("disk", [delay]) => {
                let delay = span(delay.trim_start_matches("delay="))?;
                world.cluster.hosts[host].own.disk_delay = delay.as_nanos();
            }
            ("hooks", _) => {
                let hooks = &mut world.cluster.hosts[host].own;
                if let Some(how) = value(rest, "promote") {
                    hooks.promote = outcome(how)?;
                }
                if let Some(how) = value(rest, "demote") {
                    hooks.demote = outcome(how)?;
                }
            }
            ("escalation", [how]) => world.cluster.hosts[host].own.escalation = *how == "ok",
            _ => return Err("unknown arguments".to_owned()),
        }
        Ok(true)
    }

    fn process(&mut self, verb: &str, which: &str, host: HostId) -> Result<(), String> {
        let world = self.world()?;
        let processes: &[Process] = match which {
            "elector" => &[Process::Elector],
            "executor" => &[Process::Executor],
            "host" => &[Process::Executor, Process::Elector],
            _ => return Err(format!("no process: {which}")),
        };
        for process in processes {
            match (verb, process) {
                ("kill", Process::Elector) => world.kill_elector(host),
                ("kill", Process::Executor) => world.kill_executor(host),
                ("freeze", Process::Elector) => world.freeze_elector(host),
                ("freeze", Process::Executor) => world.freeze_executor(host),
                (_, Process::Elector) => world.thaw_at_timeout(host),
                (_, Process::Executor) => world.thaw_executor(host),
            }
        }
        Ok(())
    }

    /// `X` is every direction to and from X, `X-Y` both directions between two hosts, `X>Y` one
    /// direction.
    pub(super) fn ways(&mut self, way: &str) -> Result<Vec<(HostId, HostId)>, String> {
        if let Some((from, to)) = way.split_once('>') {
            return Ok(vec![(self.host(from)?, self.host(to)?)]);
        }
        if let Some((a, b)) = way.split_once('-') {
            let (a, b) = (self.host(a)?, self.host(b)?);
            return Ok(vec![(a, b), (b, a)]);
        }
        let host = self.host(way)?;
        let others = 0..self.world()?.cluster.hosts.len();
        Ok(others.filter(|o| *o != host).flat_map(|o| [(host, o), (o, host)]).collect())
    }

    fn link(&mut self, cut: bool, way: &str) -> Result<(), String> {
        for (from, to) in self.ways(way)? {
            let world = self.world()?;
            match (cut, world.cluster.is_cut(from, to)) {
                (true, false) => world.cut(from, to),
                (false, true) => world.heal_cut(from, to),
                _ => {}
            }
        }
        Ok(())
    }

    fn delay(&mut self, way: &str, time: &str) -> Result<(), String> {
        let time = span(time)?;
        for (from, to) in self.ways(way)? {
            self.world()?.messages.delays.insert((from, to), time.as_nanos());
        }
        Ok(())
    }

    fn rule(&mut self, verb: &str, kind: &str, way: &str) -> Result<(), String> {
        let rule = match verb {
            "hold" => Rule::Hold,
            "duplicate" => Rule::Duplicate,
            _ => Rule::Lose,
        };
        for (from, to) in self.ways(way)? {
            self.world()?.messages.rules.push((kind.to_owned(), from, to, rule));
        }
        Ok(())
    }

    /// An operator's command. It goes to the leader, unless the script says `at X`. `Ok(Err(_))` is
    /// a refusal.
    fn order(&mut self, words: &[&str]) -> Result<Result<(), String>, String> {
        let (words, at) = match words {
            [words @ .., "at", name] => (words, Some(self.host(name)?)),
            _ => (words, self.world()?.leader()),
        };
        let node = |name: &&str| NodeId::new(name);
        let reason = "test".to_owned();
        let command = match words {
            ["resign"] => Command::Resign { force: false },
            ["resign", "force"] => Command::Resign { force: true },
            ["switchover", to] => Command::Switchover { to: node(to) },
            ["drain", name, force @ ..] => {
                Command::Drain { node: node(name), until: None, reason, force: *force == ["force"] }
            }
            ["undrain", name] => Command::Undrain { node: node(name) },
            ["pause"] => Command::Pause { until: None, reason },
            ["resume"] => Command::Resume,
            ["apply", what @ ..] => self.apply(what)?,
            ["clear", name] => Command::Clear { node: node(name) },
            ["member", what, name, rest @ ..] => Command::Member(self.change(what, name, rest)?),
            ["readmit", switch] => {
                let changes = match *switch {
                    "on" => MemberChanges::Automatic,
                    _ => MemberChanges::ByCommand,
                };
                Command::SetMemberChanges(changes)
            }
            ["confirm", name] => Command::Confirm { node: node(name) },
            ["found-anew", name] => {
                let host = self.host(name)?;
                return self.give(host, Command::FoundAnew { least: Term(0) });
            }
            ["leave", name] => {
                let host = self.host(name)?;
                return self.give(host, Command::Leave);
            }
            ["ready" | "unready", name] => {
                let host = self.host(name)?;
                let ready = Command::SetReady(words[0] == "ready");
                return self.give(host, ready);
            }
            _ => return Err("no such command".to_owned()),
        };
        let host = at.ok_or_else(|| "no leader to ask".to_owned())?;
        self.give(host, command)
    }
}

impl Stage {
    fn give(&mut self, host: HostId, command: Command) -> Result<Result<(), String>, String> {
        Ok(self.world()?.command(host, command).map_err(|error| error.to_string()))
    }

    /// `member add X`, `member add X voter`, `remove X`, `kind X voter`, `address X 10.0.0.9:1`. A new member has the
    /// address and the priority of its file.
    fn change(&mut self, what: &str, name: &str, rest: &[&str]) -> Result<MemberChange, String> {
        let node = NodeId::new(name);
        Ok(match (what, rest) {
            ("add", ["store"]) => {
                self.world()?.cluster.store.get_or_insert_default();
                super::store::added(node)
            }
            ("add", kind) => {
                let host = self.host(name)?;
                let file = &self.world()?.cluster.hosts[host].own.file;
                let member = file.members.find(&node).ok_or("its file does not name it")?;
                let (address, priority) = (member.address.clone(), member.priority);
                let kind = kind.first().map_or(Ok(Kind::Observer), |name| kind_of(name))?;
                MemberChange::Add { node, address, priority, kind, at_s: None }
            }
            ("remove", []) => MemberChange::Remove { node },
            ("kind", [name]) => MemberChange::SetKind { node, kind: kind_of(name)? },
            ("address", ["store"]) => super::store::moved(node),
            ("address", [address]) => {
                let address = address.parse().map_err(|_| format!("no address: {address}"))?;
                MemberChange::SetAddress { node, address: Address::Ip(address) }
            }
            _ => return Err("unknown change of a member".to_owned()),
        })
    }

    /// The leader's settings with other timing, policy or priorities.
    fn apply(&mut self, words: &[&str]) -> Result<Command, String> {
        let world = self.world()?;
        let leader = world.leader().ok_or_else(|| "no leader".to_owned())?;
        let snapshot = world.snapshot(leader).ok_or_else(|| "it does not run".to_owned())?;
        let mut settings = Settings::of(&snapshot.state);
        for word in words {
            let (key, value) = word.split_once('=').ok_or_else(|| format!("no key: {word}"))?;
            match key {
                "heartbeat" => settings.timing.heartbeat = span(value)?,
                "lease" => settings.timing.lease = span(value)?,
                "fence" => settings.timing.fence = span(value)?,
                "rho" => settings.timing.rho_ppm = ppm(value)?,
                "failback" => settings.policy.failback = Failback::After(span(value)?),
                "roles" => settings.policy.roles = super::roles::rules(value)?,
                _ => {
                    let priority = value.parse().map_err(|_| format!("no priority: {value}"))?;
                    settings.priorities.insert(NodeId::new(key), priority);
                }
            }
        }
        Ok(Command::Apply(Box::new(settings)))
    }
}

fn ppm<T: std::str::FromStr>(word: &str) -> Result<T, String> {
    word.trim_end_matches("ppm").parse().map_err(|_| format!("no rate: {word}"))
}

fn outcome(word: &str) -> Result<Outcome, String> {
    match word {
        "fail" => Ok(Outcome::Fails(10 * MILLI)),
        "hang" => Ok(Outcome::Hangs),
        word => Ok(Outcome::Succeeds(span(word)?.as_nanos())),
    }
}

fn kind_of(name: &str) -> Result<Kind, String> {
    let kinds = [Kind::Voter, Kind::Witness, Kind::Observer];
    kinds.into_iter().find(|kind| kind.name() == name).ok_or_else(|| format!("no kind {name}"))
}
