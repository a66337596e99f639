//! The report of `bossd --check` on a valid configuration: members, the losses that the cluster
//! survives, and its time bounds.

mod store;

use std::fmt::{self, Write as _};

use control::report::advice_for_pairs;
use election::{
    Address, Criterion, Failback, Health, Kind, Members, NodeId, WhenAllFail, ranking, sizes,
};

use super::attach::real_members;
use super::{Attach, ClusterConfig, Config, HooksConfig, OnFenceFailure, Repeat, ip_version};

/// Returns the report. `processes` is the number of processes on the server, if the configuration
/// is for this one.
pub fn report(config: &Config, processes: Option<u64>) -> String {
    let mut report = ReportText(String::new());
    report.members(config);
    report.quorum(&config.cluster.state.members);
    report.roles(config);
    report.store(config);
    report.timing(config);
    report.bounds(config);
    report.freeze(config, processes);
    report.hooks_and_fence(config);
    report.http(config);
    report.addresses(config);
    report.checks(config);
    report.tasks(config);
    report.0
}

/// Returns a section about the `present` members of the cluster, if they, their kinds or the address of the
/// store are not those in the file. Commands change them and leave the file as it is.
pub fn present_members(config: &Config, present: &ClusterConfig) -> Option<String> {
    let listed = |cluster: &ClusterConfig| -> Vec<_> {
        let each = cluster.state.members.iter().map(|(name, member)| {
            let place = member.address.is_store().then(|| format!(", {}", member.address));
            (
                format!("member {name}"),
                format!("{}{}", member.kind.name(), place.unwrap_or_default()),
            )
        });
        each.collect()
    };
    let lines = listed(present);
    if config.cluster.name != present.name || listed(&config.cluster) == lines {
        return None;
    }
    let mut report = ReportText(String::new());
    report.heading("present members, which count instead of those in the file");
    for (label, what) in lines {
        report.line(&label, &what);
    }
    let members = &present.state.members;
    report.quorum(members);
    if members.store().is_some() && members.has_vote(&config.node.name) && config.store.is_none() {
        report.line("warning", &super::StoreConfig::MISSING);
    }
    Some(report.0)
}

/// Returns a warning about the first other member that this one cannot dial. Names are not looked up.
fn other_ip_version(config: &Config) -> Option<String> {
    let (node, members) = (&config.node, &config.cluster.state.members);
    let listen = node.listen.parse().ok().filter(|_| node.attach != Attach::Follows)?;
    let (name, _) = members.iter().find(|(name, member)| {
        **name != node.name
            && (member.kind.votes() || members.has_vote(&node.name))
            && matches!(member.address, Address::Ip(to) if !ip_version::can_send(listen, to))
    })?;
    Some(format!("{name} cannot be reached: {}", ip_version::only_one(listen)))
}

/// Returns a warning if only some members are on loopback. Each other server would dial itself.
fn on_loopback(config: &Config) -> Option<String> {
    let with_ip = || {
        real_members(&config.cluster.state.members).filter_map(|(name, member)| {
            match member.address {
                Address::Ip(address) => Some((name, address.ip().is_loopback())),
                _ => None,
            }
        })
    };
    let (name, _) = with_ip().find(|(_, is_loopback)| *is_loopback)?;
    let has_others = with_ip().any(|(_, is_loopback)| !is_loopback);
    has_others.then(|| format!("{name} has a loopback address, which other hosts cannot reach"))
}

/// Returns a warning if the state directory is that of the configuration or one above it.
fn shared_directory(config: &Config) -> Option<String> {
    let file = std::path::absolute(config.files.first()?).ok()?;
    file.starts_with(&config.node.state_directory).then(|| {
        "the state directory holds the configuration, and bossd gives its entries to the user of the \
         elector: use a directory of its own"
            .to_owned()
    })
}

struct ReportText(String);

impl ReportText {
    fn members(&mut self, config: &Config) {
        let (cluster, node) = (&config.cluster, &config.node);
        let state = &cluster.state;
        self.heading("cluster");
        self.line("name", &cluster.name);
        let what = match node.attach {
            Attach::No => format!("listens on {}", node.listen),
            Attach::Accepts => format!("listens on {}, also on TCP for observers", node.listen),
            Attach::Follows => "an observer that attaches to the members".to_owned(),
        };
        self.line("this server", &format_args!("{}, {what}", node.name));
        for (name, member) in real_members(&state.members) {
            let kind = member.kind.name();
            let (address, priority) = (&member.address, member.priority);
            // The priority is for servers.
            let what = if address.is_store() {
                format!("{kind}, a record in a store")
            } else {
                format!("{kind}, {address}, priority {priority}")
            };
            self.line(&format!("member {name}"), &what);
        }
        for warning in
            [other_ip_version, on_loopback, shared_directory].iter().filter_map(|find| find(config))
        {
            self.line("warning", &warning);
        }
        let order = ranking(&state.members, &state.policy.prefer, |_, m| m.kind == Kind::Voter);
        let order: Vec<_> = order.into_iter().map(NodeId::as_str).collect();
        self.line("preferred as boss", &order.join(", then "));
        if let Some(program) = &state.policy.script {
            self.note(&format!(
                "{program} prints a number on each server: the lowest is preferred."
            ));
        }
        match state.policy.failback {
            Failback::Never => self.line("failback", &"never: a healthy boss stays"),
            Failback::After(delay) => {
                let after = format!("when a better node has been healthy for {delay}");
                self.line("failback", &after);
            }
        }
        self.line("hold-off", &format_args!("{} after a failed promote", state.policy.hold_off));
    }

    fn quorum(&mut self, members: &Members) {
        let votes = members.voting().count();
        let survived = votes - members.quorum();
        let eligible = members.iter().filter(|(_, member)| member.kind == Kind::Voter).count();
        let of = format!("{} of {votes} votes, {}", members.quorum(), survives(survived));
        self.line("quorum", &of);
        if eligible == 1 {
            self.note("Only one member can become boss: when it is lost, there is no boss.");
        }
        match votes {
            2 if members.store().is_some() => {
                self.note("One server and a record survive no loss: a second server needs a vote.");
            }
            2 => self.note(&format!("Two votes survive no loss. {}", advice_for_pairs())),
            n if n % 2 == 0 => self.note(&format!(
                "{n} votes survive no more losses than {}. With one more vote, for example a \
                 witness, the cluster {}.",
                n - 1,
                survives(survived + 1)
            )),
            _ => {}
        }
        if votes > 1 {
            self.note(
                "Without a quorum there is no boss. If it is lost for good, see \"A lost majority\" \
                 in bossd(8).",
            );
        }
    }

    fn roles(&mut self, config: &Config) {
        let state = &config.cluster.state;
        let members = real_members(&state.members).filter(|(_, it)| it.kind != Kind::Witness);
        let members = members.count();
        for (role, size) in state.policy.roles.iter().zip(sizes(&state.policy.roles, members)) {
            let what = format!("{size} of {members} members when all are there ({})", role.share);
            self.line(&format!("role {}", role.name), &what);
        }
    }

    fn timing(&mut self, config: &Config) {
        let timing = &config.cluster.state.timing;
        self.heading("timing");
        self.line("profile", &timing.profile.name());
        self.line("heartbeat", &timing.heartbeat);
        self.line("lease", &timing.lease);
        self.line("promise", &format_args!("{}, which outlasts a lease", timing.promise()));
        self.line("fence window", &timing.fence);
        let waits = format!("waits {}, which outlasts a fence window", timing.fence_wait());
        self.line("a successor", &waits);
        self.line(
            "clock rate error",
            &format_args!("up to {} %", f64::from(timing.rho_ppm) / 10_000.0),
        );
        self.line("between candidates", &timing.slot);
    }

    fn bounds(&mut self, config: &Config) {
        let timing = &config.cluster.state.timing;
        let votes = config.cluster.state.members.voting().count();
        let bounds = timing.bounds(u32::try_from(votes).unwrap_or(u32::MAX));
        let urgent = config.hooks.urgent_budget(timing.fence);
        let crash = urgent.plus(bounds.elector_crash);
        let cut_off = bounds.host_loss_worst.minus(bounds.stall_tolerated);
        self.heading("what to expect, without the time of the promote hooks");
        self.line(
            "host lost",
            &format_args!(
                "the next boss starts after {} at worst, {} at least",
                bounds.host_loss_worst, bounds.host_loss_least
            ),
        );
        self.line(
            "process crashed",
            &format_args!("{crash} at worst, {} after the demote hooks", bounds.elector_crash),
        );
        self.line(
            "planned switchover",
            &format_args!("{} after the demote hooks", bounds.graceful),
        );
        self.line(
            "window without a boss",
            &format_args!(
                "{} at worst when its host is lost, {cut_off} when it is cut off",
                bounds.host_loss_worst
            ),
        );
        self.line(
            "stall tolerated",
            &format_args!("{} of the boss's process or host", bounds.stall_tolerated),
        );
        self.line("urgent demote", &urgent_demote(config));
    }

    /// What a freeze of the main process leaves of the fence window.
    fn freeze(&mut self, config: &Config, processes: Option<u64>) {
        let fence = config.cluster.state.timing.fence;
        let (slack, count) = (HooksConfig::freeze_slack(fence), processes.unwrap_or_default());
        let start = HooksConfig::stand_in(count);
        let (left, to_escalate) = config.hooks.shares_after_freeze(fence, count);
        let mut text = match processes {
            Some(count) => format!(
                "killed {slack} after its lease ends; with {count} processes on this server, its \
                 stand-in runs the demote hooks {start} later, and they get {left}"
            ),
            None => format!(
                "killed {slack} after its lease ends; its stand-in runs the demote hooks at least \
                 {start} later, and they get at most {left}"
            ),
        };
        let escalation = config.hooks.escalation_budget();
        if to_escalate < escalation {
            let _ = write!(
                text,
                "; if they fail, the next boss may act {to_escalate} after the start of the \
                 escalation, which may take {escalation}: shorten escalation-timeout in [hooks], or \
                 make [timing] fence-window longer"
            );
        }
        self.line("main process frozen", &text);
    }

    fn hooks_and_fence(&mut self, config: &Config) {
        self.line("planned demote", &format_args!("{} at most", config.hooks.timeout));
        if let Some(fence) = &config.fence {
            let (program, timeout) = (&fence.argv[0], fence.timeout);
            let what = format!(
                "{program} within {timeout}; exit status 0 ends the wait for its fence window"
            );
            self.line("fencing a lost peer", &what);
        }
    }

    fn http(&mut self, config: &Config) {
        let Some(http) = &config.http else { return };
        self.heading("http");
        let scheme = if http.tls { "https" } else { "http" };
        self.line("listens on", &format_args!("{scheme}://{}/", http.listen));
        let readers =
            if http.listen.ip().is_loopback() { "Each user of this server" } else { "Everybody" };
        self.note(&format!("{readers} who reaches this address can read the status."));
    }

    fn addresses(&mut self, config: &Config) {
        if config.addresses.is_empty() {
            return;
        }
        self.heading("virtual addresses, which the boss has");
        for given in &config.addresses {
            let interface = given.interface.as_deref();
            let interface = interface.unwrap_or("the interface with this member's own address");
            for address in &given.addresses {
                let alone = address.is_alone().then(|| address.ip.to_string());
                let label = alone.unwrap_or_else(|| address.to_string());
                self.line(&label, &format_args!("on {interface}"));
            }
        }
    }

    fn checks(&mut self, config: &Config) {
        if config.checks.is_empty() {
            return;
        }
        self.heading("health checks");
        for check in &config.checks {
            let effect = match check.weight {
                Some(weight) => format!("changes the priority by {weight}"),
                None => "while it fails, this server cannot be boss".to_owned(),
            };
            let what = format!("{} {}; {effect}", check.kind.key(), check.kind.subject());
            self.line(&check.name, &what);
        }
        if config.checks.iter().any(|check| check.weight.is_none()) {
            let all_fail = match config.cluster.state.policy.when_all_fail {
                WhenAllFail::Keep => "the best of them is boss",
                WhenAllFail::Release => "there is no boss",
            };
            self.line("fail on all servers", &all_fail);
        }
        if let Some(why) = useless_weights(config) {
            self.note(&why);
        }
    }

    fn tasks(&mut self, config: &Config) {
        if config.tasks.is_empty() {
            return;
        }
        self.heading("tasks");
        for task in &config.tasks {
            let often = match task.repeat {
                Repeat::Every(pause) => format!("every {pause}"),
                Repeat::Once => "once".to_owned(),
            };
            let what = format!("{}; when {}, {often}", task.argv.join(" "), task.when);
            self.line(&task.name, &what);
        }
    }

    fn heading(&mut self, text: &str) {
        let _ = writeln!(self.0, "\n{text}");
    }

    fn line(&mut self, label: &str, value: &dyn fmt::Display) {
        let _ = writeln!(self.0, "  {label:<22} {value}");
    }

    fn note(&mut self, text: &str) {
        let _ = writeln!(self.0, "  {:<22} {text}", "");
    }
}

/// Returns why the weights of the checks can never move the job, if every server has the same checks.
fn useless_weights(config: &Config) -> Option<String> {
    let state = &config.cluster.state;
    let weights = || config.checks.iter().filter_map(|check| check.weight);
    weights().next()?;
    if !state.policy.prefer.contains(&Criterion::Priority) {
        return Some("The weights have no effect, because `prefer` has no priority.".to_owned());
    }
    let voters = state.members.iter().filter(|(_, member)| member.kind == Kind::Voter);
    let mut voters: Vec<_> = voters.map(|(name, member)| (member.priority, name)).collect();
    voters.sort_by_key(|(priority, _)| std::cmp::Reverse(*priority));
    let [(first, name), (second, _), ..] = voters[..] else { return None };
    let with =
        |priority, weights: i16| Health { weight: weights, ..Health::default() }.priority(priority);
    let worst = with(first, weights().map(|it| it.min(0)).fold(0, i16::saturating_add));
    let best = with(second, weights().map(|it| it.max(0)).fold(0, i16::saturating_add));
    (worst >= best).then(|| {
        format!(
            "The weights never move the job away from {name}: it has at least priority {worst}, and \
             the next server at most {best}. Choose larger weights or closer priorities."
        )
    })
}

fn urgent_demote(config: &Config) -> String {
    let hooks = config.hooks.urgent_budget(config.cluster.state.timing.fence);
    match &config.hooks.on_fence_failure {
        OnFenceFailure::Alarm => format!("hooks get {hooks}, then an alarm"),
        OnFenceFailure::StopUnits { timeout } => {
            format!("hooks get {hooks}, then the units of boss.target are stopped within {timeout}")
        }
        OnFenceFailure::Reboot { timeout } => {
            format!("hooks get {hooks}, then this host reboots by force, {timeout} before the end")
        }
        OnFenceFailure::Command { argv, timeout } => {
            format!("hooks get {hooks}, then {} gets {timeout}", argv[0])
        }
    }
}

fn survives(losses: usize) -> String {
    match losses {
        0 => "survives no loss".to_owned(),
        1 => "survives the loss of 1 server".to_owned(),
        n => format!("survives the loss of {n} servers"),
    }
}
