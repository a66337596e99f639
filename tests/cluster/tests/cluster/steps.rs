//! Common steps of these tests: a cluster with a short fence window, stops and restarts of all
//! nodes, and waits for what all of them report.

use std::fmt::Debug;
use std::os::unix::process::ExitStatusExt;
use std::path::Path;
use std::{fs, io};

use control::client::ClientError;
use control::interface::{Done, Drain, Refusal, RefusalKind, Undrain};
use control::model::{Drained, Phase, Standing, Status};
use harness::{Acting, Bed, Seen, agreed};
use nix::sys::signal::Signal;

use bossctl::ca;
use bossctl::playground::cluster::Plan;

/// Plans voters of these names. These tests lose many bosses, and each loss takes the promise and
/// the fence window, so the window is half that of `lan`. The lease is longer, so that it does not
/// end on a busy machine.
pub(crate) fn quick(names: &[&str]) -> Plan {
    let timing = "profile = \"lan\"\nlease = \"600ms\"\nfence-window = \"400ms\"".to_owned();
    Plan { timing, ..harness::plan(names) }
}

/// Plans three voters whose boss keeps its lease beside tests that take much processor time, such as the
/// checks of real stores.
pub(crate) fn patient() -> Plan {
    Plan { timing: "profile = \"vm\"".to_owned(), ..crate::three() }
}

/// Gives the plan a fence window in which a busy machine can start several processes.
pub(crate) fn with_long_window(plan: Plan) -> Plan {
    Plan { timing: "profile = \"lan\"\nfence-window = \"3s\"".to_owned(), ..plan }
}

/// Writes into the file of a node that it escalates with this command, instead of an earlier one.
pub(crate) fn escalate_with(bed: &Bed, index: usize, command: &[impl Debug], timeout: &str) {
    let file = bed.node(index).dir.join("node.toml");
    let text = fs::read_to_string(&file).expect("ours");
    // [hooks] is the last section of the file.
    let before = text.split_once("on-fence-failure").map_or(&*text, |(before, _)| before);
    let text = format!(
        "{before}on-fence-failure = \"command\"\nescalation-command = {command:?}\n\
         escalation-timeout = \"{timeout}\"\n"
    );
    fs::write(&file, text).expect("ours");
}

/// Waits until a boss that has lost its lease has demoted. A busy machine can pause its executor for
/// so long that its timer kills it. Then this starts it again, as the service manager would.
pub(crate) fn has_let_go(bed: &mut Bed, index: usize) {
    let is_down = bed.until("the end of its demote", |seen| match &seen[index] {
        Seen::Down => Some(true),
        seen => (seen.phase() == Some(Phase::Idle)).then_some(false),
    });
    if is_down {
        eprintln!("the executor of {} was killed during its demote", bed.node(index).name);
        assert_eq!(bed.gone(index).and_then(|it| it.signal()), Some(Signal::SIGKILL as i32));
        bed.start_node(index).expect("started");
        bed.status_of(index);
    }
}

/// Stops all nodes regularly, and waits until none of their processes runs.
pub(crate) fn stop_all(bed: &mut Bed) {
    for index in 0..bed.size() {
        bed.node(index).stop();
    }
    for index in 0..bed.size() {
        assert!(bed.gone(index).expect("ended").success());
    }
}

/// Stops a node regularly and starts it again.
pub(crate) fn restart(bed: &mut Bed, index: usize) {
    bed.node(index).stop();
    assert!(bed.gone(index).expect("ended").success());
    bed.start_node(index).expect("started");
}

/// Cuts the power of all hosts and restores it.
pub(crate) fn lose_power(bed: &mut Bed) {
    for index in 0..bed.size() {
        bed.host_dies(index);
    }
    bed.judge(None);
    bed.start_all().expect("started");
}

/// Waits until every running node answers, and its status fulfils this condition.
pub(crate) fn all_say(bed: &mut Bed, what: &str, so: impl Fn(&Status) -> bool) {
    bed.until(what, |seen| {
        let says = |seen: &Seen| match seen {
            Seen::Down => true,
            Seen::Silent => false,
            Seen::Up(status) => so(status),
        };
        seen.iter().all(says).then_some(())
    });
}

/// Returns the drain of a member in a node's status.
pub(crate) fn drained<'a>(status: &'a Status, name: &str) -> Option<&'a Drained> {
    status.member(name).and_then(|member| member.drained.as_ref())
}

/// Asks a node to drain another one, without force and without an end.
pub(crate) fn drain(bed: &Bed, asked: usize, name: &str) -> Result<Done, ClientError> {
    let node = Some(name.to_owned());
    bed.client(asked).drain(&Drain { node, ..Drain::default() })
}

/// Asks a node to undrain another one.
pub(crate) fn undrain(bed: &Bed, asked: usize, name: &str) -> Result<Done, ClientError> {
    bed.client(asked).undrain(&Undrain { node: Some(name.to_owned()) })
}

/// Returns the refusal; the answer must be one.
#[track_caller]
pub(crate) fn refused(answer: Result<Done, ClientError>, kind: RefusalKind) -> Refusal {
    match answer {
        Err(ClientError::Refused(refusal)) if refusal.kind == kind => refusal,
        other => panic!("{kind:?} is expected: {other:?}"),
    }
}

/// Waits until one node has renewed its lease so often without any node acting that none will. Ten
/// renewals take a second, more than promise and fence window together. Returns the leader.
pub(crate) fn leads_and_nobody_acts(bed: &mut Bed) -> usize {
    const RENEWALS: u32 = 10;
    let (mut count, mut last) = (0, None);
    bed.until_closely("a leader that goes on and on without a boss", |seen| {
        let leader = seen.iter().position(|seen| {
            seen.status().is_some_and(|status| status.this.standing == Standing::Leader)
        })?;
        let acts = |seen: &Seen| !matches!(seen.phase(), None | Some(Phase::Idle | Phase::Waiting));
        assert!(!seen.iter().any(acts), "a node acts: {seen:?}");
        let this = &seen[leader].status()?.this;
        let now = (leader, this.term, this.lease_left_ms);
        match last {
            Some((index, term, left)) if (index, term) == (leader, this.term) => {
                count += u32::from(this.lease_left_ms > left);
            }
            _ => count = 0,
        }
        last = Some(now);
        (count >= RENEWALS).then_some(leader)
    })
}

/// Waits until the lease of this boss was renewed this often in the same epoch.
pub(crate) fn renewals(bed: &mut Bed, boss: &Acting, often: u32) {
    harness::renewals(boss, often, || bed.node(boss.index).status().ok());
}

/// Waits until no node reports to act.
pub(crate) fn nobody_acts(bed: &mut Bed) {
    all_say(bed, "no node that acts", |status| {
        matches!(status.this.phase, Phase::Idle | Phase::Waiting)
    });
}

/// Waits for a boss that has just heard all running nodes. It may be lost without a loss of the
/// quorum, and can hand over to any of them.
pub(crate) fn whole(bed: &mut Bed) -> Acting {
    bed.until("a boss that has just heard all running nodes", |seen| {
        let boss = agreed(seen)?;
        let status = seen[boss.index].status()?;
        let heard = |seen: &Seen| {
            let name = &seen.status()?.node;
            let last = status.member(name)?.last_seen_ms;
            Some(*name == boss.name || last? < status.timing.lease_ms)
        };
        let up = seen.iter().filter(|seen| !matches!(seen, Seen::Down));
        up.into_iter().all(|seen| heard(seen) == Some(true)).then_some(boss)
    })
}

/// Returns how far the wall clock is ahead of the witnesses' clock.
pub(crate) fn wall_ahead_ns() -> u64 {
    let wall = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH);
    let wall = u64::try_from(wall.expect("after 1970").as_nanos()).expect("until 2554");
    wall - harness::boot_ns()
}

/// Takes the steps of bossctl(8) to an authority that is made in `new`. `reload` follows each change of
/// a node's files.
pub(crate) fn replace_authority_by_hand(bed: &Bed, new: &Path, reload: impl Fn(usize)) {
    ca::init(new, "test", &mut io::sink()).expect("made");
    let pem = |dir: &Path| fs::read_to_string(dir.join("ca.crt")).expect("made");
    let both = pem(&bed.dir().join("ca")) + &pem(new);
    let step = |change: &dyn Fn(&str, &Path)| {
        for index in 0..bed.size() {
            let node = bed.node(index);
            change(&node.name, &node.dir.join("tls"));
            reload(index);
        }
    };
    step(&|_, tls| fs::write(tls.join("ca.crt"), &both).expect("ours"));
    step(&|node, tls| {
        let request = ca::Issue { node, dir: new, to: Some(tls), addresses: &[] };
        ca::renew(&request, ca::RenewKey::Keep, &mut io::sink()).expect("renewed");
    });
    step(&|_, tls| fs::write(tls.join("ca.crt"), pem(new)).expect("ours"));
}
