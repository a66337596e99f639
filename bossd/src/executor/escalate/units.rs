//! `on-fence-failure = "stop-units"`: ends the units that follow the boss as an urgent demote does
//! ([`Stop::at_once`]), but with more time before the kills. This runs on a thread, because the
//! permit's loop must not wait for programs or a search through all processes.
#![allow(clippy::disallowed_methods, reason = "nothing here runs on the permit's loop")]

use std::time::{Duration, Instant};

use election::{Moment, Span};
use tracing::warn;

use crate::clock;
use crate::executor::followers::follow::{Stop, StopStep};
use crate::executor::followers::mounts::Mounts;
use crate::executor::followers::systemctl::Systemctl;
use crate::executor::followers::units::Followers;
use crate::executor::runner::tree::Spared;
use crate::executor::transition::cuts::reached;

/// The least time at the end for kills and the final check, or half of the time if that is less.
const KILLING: Span = Span::from_millis(150);
/// The thread itself reports what is left at the end of its time, unless the kernel holds it. This
/// is how much longer to wait for the report.
const TO_TELL: Span = Span::from_millis(50);

/// Ends all units by `limit`. Returns which units, or why not all have ended.
pub(super) async fn end(
    target: &str,
    followers: Followers,
    mounts: Mounts,
    transition: &str,
    limit: Moment,
    spared: &Spared,
) -> Result<String, String> {
    let (of, transition, systemd) =
        (target.to_owned(), transition.to_owned(), Systemctl::new(spared.clone()));
    let work = move || stop(systemd, &of, followers, mounts, &transition, limit);
    let ended = tokio::select! {
        ended = tokio::task::spawn_blocking(work) => ended.unwrap_or_else(|why| Err(why.to_string())),
        _ = reached(limit.plus(TO_TELL)) => Err("not finished in time, and the state of the units is \
                                               unknown".to_owned()),
    };
    match ended {
        Ok(units) => Ok(format!("the units of {target} are inactive: {}", units.join(", "))),
        Err(why) => Err(format!("stop-units: {why}")),
    }
}

/// Does the work of [`end`] on its thread.
fn stop(
    systemd: Systemctl,
    target: &str,
    followers: Followers,
    mounts: Mounts,
    transition: &str,
    limit: Moment,
) -> Result<Vec<String>, String> {
    let report = |step: StopStep<'_>| match step {
        StopStep::Ordered(units) => {
            let units = units.join(", ");
            warn!(boss_transition = transition, "stopping the units of {target}: {units}");
        }
        StopStep::Killing(left) => {
            warn!(boss_transition = transition, "killing what does not stop in time: {left}");
        }
    };
    let (now, begun) = (clock::now(), Instant::now());
    let at =
        |moment: Moment| begun + Duration::from_nanos(moment.left_until_either(now).as_nanos());
    let kill_at = at(kill_at(&followers, now, limit));
    let stop = Stop::here(systemd, target, followers, true).with_mounts(mounts);
    let units = stop.at_once(kill_at, at(limit), &report)?;
    if units.is_empty() {
        // What the hooks left active is not a unit of the target.
        return Err(format!("no unit follows {target}: nothing could be stopped"));
    }
    Ok(units)
}

/// Returns when kills begin: for the last quarter of the time or for [`KILLING`], whichever is
/// longer, but not before half of the time is over. Units that only systemd can end keep all but
/// [`KILLING`], for their `ExecStop=`.
fn kill_at(followers: &Followers, now: Moment, limit: Moment) -> Moment {
    let left = limit.left_until_either(now);
    let share = if followers.can_end_without_systemd() { left.part(4) } else { Span::ZERO };
    now.plus(left.minus(KILLING.max(share).min(left.part(2))))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::executor::bench::Bench;

    #[test]
    fn units_are_killed_only_shortly_before_the_deadline() {
        let now = Moment::default().plus(Span::from_secs(9));
        let left_for = |unit: &str, span: Span| {
            let followers = Followers::of("boss.target", &[unit.to_owned()]);
            kill_at(&followers, now, now.plus(span)).left_until_either(now)
        };
        assert_eq!(left_for("b.swap", Span::from_millis(2000)), Span::from_millis(1850));
        let left = |span: Span| left_for("a.service", span);
        assert_eq!(left(Span::from_millis(2000)), Span::from_millis(1500));
        assert_eq!(left(Span::from_millis(500)), Span::from_millis(350));
        assert_eq!(left(Span::from_millis(200)), Span::from_millis(100));
    }

    #[test]
    fn a_service_that_only_its_stop_command_ends_is_not_killed() {
        let bench = Bench::new();
        // After a kill, systemd reports a unit as failed.
        bench.hook(
            "systemctl",
            "[ $3 != kill ] || touch @/killed
             [ $3 = show ] || exit 0
             state=deactivating; [ ! -e @/killed ] || state=failed
             shift 5; for unit; do printf 'Id=%s\\nActiveState=%s\\n\\n' $unit $state; done",
        );
        let program = bench.path("hooks.d/systemctl");
        let end = |recorded: &[&str], time: Span| {
            let recorded: Vec<_> = recorded.iter().map(|unit| (*unit).to_owned()).collect();
            let systemd = Systemctl::at(program.to_str().expect("plain"), Spared::default());
            let followers = Followers::of("a-test.target", &recorded);
            stop(systemd, "a-test.target", followers, Mounts::here(), "", clock::now().plus(time))
        };
        let why = end(&["a-test.service", "a-test.service.lasts"], Span::from_secs(1));
        assert!(why.is_err() && !bench.path("killed").exists(), "{why:?}");
        assert_eq!(end(&["a-test.service"], Span::from_secs(6)), Ok(vec!["a-test.service".into()]));
    }

    #[test]
    fn a_busy_systemd_is_not_waited_for_once_nothing_is_left_of_the_units() {
        let bench = Bench::new();
        bench.hook("systemctl", "exec sleep 9");
        let program = bench.path("hooks.d/systemctl");
        let (target, units) = ("boss@of-a-test.target", ["boss-of-a-test.service".to_owned()]);
        let begun = clock::now();
        let systemd = Systemctl::at(program.to_str().expect("plain"), Spared::default());
        let (followers, time) = (Followers::of(target, &units), Span::from_secs(24));
        let ended = stop(systemd, target, followers, Mounts::here(), "", begun.plus(time));
        assert_eq!(ended, Ok(units.to_vec()));
        assert!(begun.elapsed(clock::now()) < time.part(3), "it has waited for systemd");
    }
}
