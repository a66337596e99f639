//! `bossctl apply`: shows how a cluster.toml differs from the configuration of the cluster, changes
//! the members one by one, and publishes the timing, election policy and priorities. It can be
//! interrupted and run again. bossctl only reads the text of the file; the daemon parses it.

mod votes;

use std::fmt::Write as _;
use std::fs;
use std::io::{self, BufRead, IsTerminal, Write};
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use control::client::ClientError;
use control::comparison::{Comparison, Difference};
use control::interface::{self, ChangeMember, MAX_TEXT, MemberChange, Refusal, RefusalKind};
use serde_json::Value;

use self::votes::NewVotes;
use super::wait::PATIENCE;
use super::{connect, handover};
use crate::args;
use crate::exit::{Exit, Failure, answer};
use crate::instances::Server;
use crate::render::plain;

/// The pause before a change is tried again.
const AGAIN: Duration = Duration::from_millis(500);
/// How often a change can be refused after the leader may have made it. The node that is asked
/// knows the new members within this time.
const REFUSALS: u32 = 10;

/// Shows the differences and, unless `--dry-run` is given, gives the cluster what is in the file.
pub fn apply(socket: &Path, args: &args::Apply) -> Result<Exit, Failure> {
    let server = Server::this();
    let own = || server.config(&server.with_socket(socket));
    let mut parameters = read(&args.file.clone().unwrap_or_else(own))?;
    let document = connect(socket)?.compare(&parameters)?;
    if args.json {
        answer(&format!("{document:#}\n"))?;
        return Ok(Exit::Done);
    }
    let comparison = understand(document)?;
    answer(&shown(&comparison))?;
    if args.dry_run || comparison.differences.is_empty() {
        return Ok(Exit::Done);
    }
    if comparison.outdated {
        let text =
            "nothing was changed: try again, or ask a member that is connected to the leader";
        return Err(ClientError::Refused(Refusal::new(RefusalKind::TryAgain, text)).into());
    }
    let asks = !args.yes && io::stdin().is_terminal();
    if asks && !is_confirmed("Give the cluster the values of the file?")? {
        return Err(Failure::No("nothing was changed".to_owned()));
    }
    // Without a terminal, only settings are published without a confirmation. If the members
    // differ too, the daemon refuses the file.
    if !comparison.members.is_empty() && (asks || args.yes) {
        parameters.settings_only = Some(true);
        change_members(socket, &parameters, &comparison.members, args)?;
        if !comparison.differences.iter().any(|difference| difference.applies) {
            return Ok(Exit::Done);
        }
    }
    let done = connect(socket)?.apply(&parameters)?;
    answer(&format!("{}\n", plain(&done.text)))?;
    Ok(Exit::Done)
}

/// Makes the changes one after the other. Each removal needs its own confirmation, because an old
/// file lacks the members that were added since.
fn change_members(
    socket: &Path,
    file: &interface::Apply,
    steps: &[ChangeMember],
    args: &args::Apply,
) -> Result<(), Failure> {
    let mut votes = NewVotes::of(steps);
    for step in steps {
        let node = plain(&step.node);
        let may = match step.change {
            MemberChange::Remove if args.yes => args.remove,
            MemberChange::Remove => {
                is_confirmed(&format!("{node} is not in the file. Remove it from the cluster?"))?
            }
            _ => true,
        };
        let text = if may {
            votes.wait(socket, step)?;
            let text = change_member(socket, file, step, steps)?;
            votes.made(step);
            text
        } else {
            format!("{node} stays a member, although it is not in the file")
        };
        answer(&format!("{}\n", plain(&text)))?;
    }
    Ok(())
}

/// Makes one change, and returns its description. A change may have to wait for the one before it.
fn change_member(
    socket: &Path,
    file: &interface::Apply,
    step: &ChangeMember,
    steps: &[ChangeMember],
) -> Result<String, Failure> {
    let begin = Instant::now();
    let (mut may_be_made, mut refusals) = (false, 0);
    loop {
        let error = match connect(socket)?.change_member(step) {
            Ok(done) => return Ok(done.text),
            Err(error) => error,
        };
        if handover::is_needed(&error) {
            return Ok(handover::change_leader(socket, step, steps)?.text);
        }
        let is_early = matches!(&error, ClientError::Refused(refusal)
            if refusal.kind == RefusalKind::TryAgain);
        may_be_made |= is_early;
        refusals += u32::from(!is_early);
        if !may_be_made || refusals > REFUSALS || begin.elapsed() > PATIENCE {
            return Err(error.into());
        }
        thread::sleep(AGAIN);
        // The leader may have made the change after its answer was due. Then it refuses the same
        // change, and the node that is asked learns it from the leader.
        let Comparison { members: left, outdated, .. } =
            understand(connect(socket)?.compare(file)?)?;
        match (left.contains(step), outdated) {
            (false, false) => return Ok(format!("{} is changed", step.node)),
            // A leader that is cut off has the change, but the next one may not.
            (false, true) => return Err(error.into()),
            (true, _) => {}
        }
    }
}

/// Asks on the terminal. Only yes is a yes.
fn is_confirmed(question: &str) -> Result<bool, Failure> {
    let mut out = io::stderr().lock();
    write!(out, "{question} [y/N] ").and_then(|()| out.flush()).map_err(Failure::Output)?;
    let mut typed = String::new();
    io::stdin().lock().read_line(&mut typed).map_err(Failure::Output)?;
    Ok(["y", "yes"].contains(&typed.trim().to_lowercase().as_str()))
}

fn read(file: &Path) -> Result<interface::Apply, Failure> {
    let refused = |why: String| {
        Failure::No(format!(
            "{}: {why}; specify a cluster.toml, as in `bossctl apply FILE`",
            file.display()
        ))
    };
    let text = fs::read_to_string(file).map_err(|error| refused(error.to_string()))?;
    if text.len() > MAX_TEXT {
        return Err(refused(format!("is longer than {} KiB", MAX_TEXT / 1024)));
    }
    Ok(interface::Apply { file: file.display().to_string(), text, settings_only: None })
}

fn understand(document: Value) -> Result<Comparison, Failure> {
    serde_json::from_value(document)
        .map_err(|error| Failure::No(format!("bossd sent an invalid comparison: {error}")))
}

fn shown(comparison: &Comparison) -> String {
    let file = plain(&comparison.file);
    let remark = if comparison.outdated { OUTDATED } else { "" };
    if comparison.differences.is_empty() {
        return format!("{file} matches the configuration of the cluster\n{remark}");
    }
    let is_step = |key: &str| {
        let mut nodes = comparison.members.iter().map(|step| format!("member.{}", step.node));
        !key.ends_with(".joined")
            && nodes.any(|node| key == node || key.starts_with(&format!("{node}.")))
    };
    let mut text = format!("{file} differs from the cluster:\n");
    for Difference { key, cluster, file, applies } in &comparison.differences {
        let said = |value: &Option<String>| value.as_deref().map_or("-".to_owned(), plain);
        let stays = if *applies || is_step(key) { "" } else { "   (`apply` does not change this)" };
        let _ = writeln!(text, "  {}: {} -> {}{stays}", plain(key), said(cluster), said(file));
    }
    text + remark
}

const OUTDATED: &str = "This server is not connected to a leader, so the cluster may have changed \
                        since.\n";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_difference_is_a_line_with_both_values() {
        let document = include_str!("../../../control/tests/comparison.json");
        let mut comparison =
            understand(serde_json::from_str(document).expect("JSON")).expect("a comparison");
        let wanted = "/etc/boss/cluster.toml differs from the cluster:\n  \
                      member.gamma.priority: 100 -> 150\n  \
                      member.delta: - -> 10.0.0.4:26770\n";
        assert_eq!(shown(&comparison), wanted);
        comparison.outdated = true;
        assert_eq!(shown(&comparison), format!("{wanted}{OUTDATED}"));
        comparison.outdated = false;
        comparison.members.clear();
        let wanted = "member.delta: - -> 10.0.0.4:26770   (`apply` does not change this)\n";
        assert!(shown(&comparison).ends_with(wanted), "an earlier version of the daemon");
        let same = Comparison { differences: Vec::new(), ..comparison };
        let wanted = "/etc/boss/cluster.toml matches the configuration of the cluster\n";
        assert_eq!(shown(&same), wanted);
    }
}
