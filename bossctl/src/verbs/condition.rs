//! `bossctl wait` and `bossctl assert`, for scripts: the exit status is the answer. Both ask the
//! daemon. `wait` also waits for a daemon that is not running yet.

use std::ops::ControlFlow;
use std::path::Path;
use std::thread;
use std::time::Duration;

use control::client::{Client, PATIENCE};
use control::model::{Level, Phase, Status};
use nix::time::{ClockId, clock_gettime};

use super::connect;
use super::status::understood;
use super::wait::{AGAIN, Errors};
use crate::args;
use crate::exit::{Exit, Failure, answer};
use crate::render::plain;

/// The maximum age of a status. The daemon renews its status several times a second.
const FRESH_MS: u64 = 2_000;

/// The conditions of `bossctl wait`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Condition {
    /// This node acts as boss.
    Boss,
    /// This node does not act as boss, and runs no promote or demote.
    NotBoss,
    /// This node does not act as boss, but another node does.
    Follower,
    /// Any node acts as boss.
    Known,
    Quorum,
    Safe,
}

impl Condition {
    /// All conditions, with their names on the command line.
    pub const ALL: [(&'static str, Self); 6] = [
        ("boss", Self::Boss),
        ("not-boss", Self::NotBoss),
        ("follower", Self::Follower),
        ("known", Self::Known),
        ("quorum", Self::Quorum),
        ("safe", Self::Safe),
    ];

    /// Returns the condition with this name.
    pub fn parse(word: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|(name, _)| *name == word).map(|(_, condition)| condition)
    }

    /// Returns `Ok` with a description if the condition is met, else `Err` with what is missing.
    fn look(self, status: &Status) -> Result<String, String> {
        let node = &status.node;
        if status.age_ms > FRESH_MS {
            return Err(format!(
                "the status of {node} is outdated: its election thread does not respond"
            ));
        }
        let acting = |boss: &&control::model::Boss| boss.phase == Phase::Boss;
        let boss = status.boss.as_ref().filter(acting);
        let idle = matches!(status.this.phase, Phase::Idle | Phase::Waiting);
        let is_boss = boss.filter(|boss| boss.node == *node && acts(status));
        let other = boss.filter(|boss| boss.node != *node);
        let said =
            |boss: &control::model::Boss| format!("{} is boss, epoch {}", boss.node, boss.epoch);
        let quorum = status.quorum;
        match self {
            Self::Boss | Self::Follower | Self::Known if status.shadow => {
                Err("no node acts as boss in shadow mode".to_owned())
            }
            Self::NotBoss if status.shadow && !idle => {
                Err(format!("{node} would be boss without the shadow mode"))
            }
            Self::Boss => is_boss.map(said).ok_or_else(|| format!("{node} is not boss")),
            Self::NotBoss if idle => Ok(format!("{node} is not boss")),
            Self::NotBoss => Err(format!("{node} has not released the role of boss")),
            Self::Follower if idle => {
                other.map(said).ok_or_else(|| "no other node is boss".to_owned())
            }
            Self::Follower => Err(format!("{node} has not released the role of boss")),
            Self::Known => is_boss.or(other).map(said).ok_or_else(|| "no boss is known".to_owned()),
            Self::Quorum => {
                let figures = format!(
                    "{} of {} voters connected, {} needed",
                    quorum.connected, quorum.voters, quorum.needed
                );
                if quorum.connected >= quorum.needed { Ok(figures) } else { Err(figures) }
            }
            Self::Safe if status.posture.level == Level::Safe => Ok("SAFE".to_owned()),
            Self::Safe => Err(status.posture.reasons.first().cloned().unwrap_or_default()),
        }
    }
}

/// Returns whether this node is boss and its lease has not expired.
///
/// A shadow never acts as boss: a job that waits for that must not start.
fn acts(status: &Status) -> bool {
    let lease = status.this.lease_left_ms.is_some_and(|left| left > 0);
    !status.shadow && status.this.phase == Phase::Boss && lease
}

/// Waits until the condition is met, and prints the state that was reached.
pub fn wait(socket: &Path, args: &args::Wait) -> Result<Exit, Failure> {
    let deadline = boot_time() + args.timeout;
    let mut errors = Errors::default();
    loop {
        let left = deadline.saturating_sub(boot_time());
        let patience = left.clamp(LEAST_PATIENCE, PATIENCE);
        // Watch the status until the condition is met or the deadline has passed.
        let looked = Client::connect(socket, patience).and_then(|client| {
            client.watch(|status| match args.condition.look(status) {
                Err(_) if boot_time() < deadline => ControlFlow::Continue(()),
                looked => ControlFlow::Break(looked),
            })
        });
        let missing = match looked {
            Ok(Ok(reached)) => {
                answer(&format!("{}\n", plain(&reached)))?;
                return Ok(Exit::Done);
            }
            Ok(Err(what)) => Failure::WaitedInVain { waited: args.timeout, what },
            Err(error) if !errors.may_pass(&error) => return Err(error.into()),
            Err(error) => error.into(),
        };
        let left = deadline.saturating_sub(boot_time());
        if left.is_zero() {
            return Err(missing);
        }
        thread::sleep(left.min(AGAIN));
    }
}

/// The minimum time to wait for a reply, so that `--timeout 0s` also works on a busy server.
const LEAST_PATIENCE: Duration = Duration::from_secs(1);

/// Succeeds if this node acts as boss under the given epoch. The remaining lease counts from before
/// the request was sent, and the clock is checked last. So the lease is still valid when this
/// function returns.
pub fn assert(socket: &Path, args: &args::Assert) -> Result<Exit, Failure> {
    let asked = boot_time();
    let status: Status = understood(connect(socket)?.status()?)?;
    let lease = Duration::from_millis(acting_under(&status, args.epoch).map_err(Failure::No)?);
    let took = boot_time().saturating_sub(asked);
    if took < lease {
        return Ok(Exit::Done);
    }
    let node = &status.node;
    Err(Failure::No(format!(
        "the reply of {node} took longer than its remaining lease, which may have expired"
    )))
}

/// Returns the remaining lease, in milliseconds, if this node acts as boss under `epoch`.
fn acting_under(status: &Status, epoch: u64) -> Result<u64, String> {
    let node = &status.node;
    let own = status.boss.as_ref().filter(|boss| boss.node == *node && acts(status));
    match (own, &status.boss) {
        (None, _) if status.this.phase == Phase::Promoting => Err(format!(
            "{node} is still being promoted; assert succeeds only after all promote hooks have ended"
        )),
        (Some(own), _) if own.epoch == epoch => Ok(status.this.lease_left_ms.unwrap_or_default()),
        (Some(own), _) => Err(format!("{node} acts under epoch {}, not {epoch}", own.epoch)),
        (None, Some(boss)) if boss.node != *node => {
            Err(format!("{node} is not boss: {} is, epoch {}", boss.node, boss.epoch))
        }
        _ => Err(format!("{node} is not boss")),
    }
}

/// Returns the time of the boot clock, which includes suspends: a lease expires during a suspend,
/// and the timeout of a wait also goes on.
fn boot_time() -> Duration {
    let time = clock_gettime(ClockId::CLOCK_BOOTTIME).expect("BOOTTIME exists since Linux 2.6.39");
    time.into()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// beta answers and follows alpha.
    fn follower() -> Status {
        serde_json::from_str(include_str!("../../../control/tests/status.json")).expect("golden")
    }

    fn boss() -> Status {
        let mut status = follower();
        status.node = "alpha".to_owned();
        (status.this.phase, status.this.lease_left_ms) = (Phase::Boss, Some(310));
        status
    }

    fn met(status: &Status) -> Vec<&'static str> {
        let met = |(_, it): &(&str, Condition)| it.look(status).is_ok();
        Condition::ALL.into_iter().filter(met).map(|(name, _)| name).collect()
    }

    #[test]
    fn each_condition_is_met_by_a_matching_status() {
        assert_eq!(met(&follower()), ["not-boss", "follower", "known", "quorum"]);
        assert_eq!(met(&boss()), ["boss", "known", "quorum"]);
        let mut alone = follower();
        (alone.boss, alone.quorum.connected) = (None, 1);
        assert_eq!(met(&alone), ["not-boss"]);
        let mut safe = follower();
        safe.posture.level = Level::Safe;
        assert!(met(&safe).contains(&"safe"));
        let mut old = safe;
        old.age_ms = FRESH_MS + 1;
        assert!(met(&old).is_empty());
    }

    #[test]
    fn a_boss_that_demotes_or_has_no_lease_meets_only_quorum() {
        let mut demoting = boss();
        demoting.this.phase = Phase::Demoting;
        demoting.boss.as_mut().expect("alpha").phase = Phase::Demoting;
        assert_eq!(met(&demoting), ["quorum"]);
        let mut over = boss();
        over.this.lease_left_ms = Some(0);
        assert_eq!(met(&over), ["quorum"]);
        assert!(acting_under(&over, 1_790_000_007).is_err());
    }

    #[test]
    fn a_shadow_never_counts_as_boss_or_as_knowing_one() {
        let mut shadow = boss();
        shadow.shadow = true;
        assert_eq!(met(&shadow), ["quorum"]);
        assert!(acting_under(&shadow, 1_790_000_007).is_err());
        let mut follower = follower();
        follower.shadow = true;
        assert_eq!(met(&follower), ["not-boss", "quorum"]);
    }

    #[test]
    fn only_the_epoch_under_which_this_node_acts_is_asserted() {
        assert_eq!(acting_under(&boss(), 1_790_000_007), Ok(310));
        let other = acting_under(&boss(), 7).expect_err("another epoch");
        assert_eq!(other, "alpha acts under epoch 1790000007, not 7");
        let follower = acting_under(&follower(), 1_790_000_007).expect_err("not boss");
        assert_eq!(follower, "beta is not boss: alpha is, epoch 1790000007");
    }
}
