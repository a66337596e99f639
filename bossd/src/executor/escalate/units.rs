//! `on-fence-failure = "stop-units"`: stops the units that follow the boss by its target. Units
//! that take too long are killed, except those that only their `ExecStop=` ends. This succeeds only
//! if each unit is reported inactive and none of its processes runs. systemctl talks to the service
//! manager directly and needs no bus. All of this runs on a thread, because the permit's loop must
//! not wait for programs or a search through all processes.
#![allow(clippy::disallowed_methods, reason = "nothing here runs on the permit's loop")]

use std::time::{Duration, Instant};

use election::{Moment, Span};
use tracing::warn;

use crate::clock;
use crate::executor::followers::mounts::Mounts;
use crate::executor::followers::processes::{Processes, UnitProcess, describe};
use crate::executor::followers::systemctl::Systemctl;
use crate::executor::followers::units::Followers;
use crate::executor::runner::tree::Spared;
use crate::executor::transition::cuts::reached;

/// The least time at the end for kills and the final check, or half of the time if that is less.
const KILLING: Span = Span::from_millis(150);
/// The part of it for unmounts, if systemd does not answer.
const UNMOUNTING: Duration = Duration::from_millis(50);
/// How long each round then waits for systemd, so that time remains for kills and unmounts.
const ANSWER: Span = Span::from_millis(20);
/// The pause between two checks of the units. A call of systemctl takes about as long.
const BETWEEN_LOOKS: Duration = Duration::from_millis(10);
/// The thread itself reports what is left at the end of its time, unless the kernel holds it. This
/// is how much longer to wait for the report.
const TO_TELL: Span = Span::from_millis(50);

/// Ends all units by `limit`. Returns which units, or why not all have ended.
pub(super) async fn end(
    target: &str,
    followers: Followers,
    transition: &str,
    limit: Moment,
    spared: &Spared,
) -> Result<String, String> {
    let (of, transition, systemd) =
        (target.to_owned(), transition.to_owned(), Systemctl::new(spared.clone()));
    let work = move || {
        // Even if systemd does not answer, time remains for kills.
        let kill_at = kill_at(&followers, clock::now(), limit);
        UnitStop { systemd, target: of, followers, transition, limit }.carry_out(kill_at)
    };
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

/// One run, on its thread.
struct UnitStop {
    systemd: Systemctl,
    target: String,
    followers: Followers,
    transition: String,
    limit: Moment,
}

impl UnitStop {
    /// Stops the units in order, and kills what is left at `kill_at`.
    fn carry_out(mut self, mut kill_at: Moment) -> Result<Vec<String>, String> {
        let answer_by = answer_by(&self.followers, clock::now(), self.limit).earliest(kill_at);
        let asked = self.until(answer_by).ask_first(&mut self.followers);
        if asked.is_err() && answer_by.over_when_either(clock::now()) {
            kill_at = answer_by;
        }
        if self.followers.is_empty() {
            // What the hooks left active is not a unit of the target.
            asked?;
            return Err(format!("no unit follows {}: nothing could be stopped", self.target));
        }
        let (processes, mounts) = (Processes::here(), Mounts::here());
        self.followers.add(processes.of(&self.followers).iter().map(|running| &running.unit));
        let (units, only_stop) = (self.followers.units(), processes.only_stop(&self.followers));
        self.order_to_stop(&units, kill_at);
        let (mut kills, mut systemd_kills, mut active) = (0, false, units);
        let (mut has_answered, mut is_unmounted) = (false, false);
        loop {
            let kills_now = kill_at.over_when_either(clock::now());
            // Once it has taken the stop order, systemd gets time for its answer after the first kills.
            let is_silent =
                (asked.is_err() && kills == 0 || self.systemd.stop_is_left()) && !has_answered;
            let patience = if is_silent { clock::now().plus(ANSWER) } else { self.limit };
            let until = self.until(if kills_now { patience } else { kill_at });
            let answer = until.ask(&mut self.followers, &[]);
            if let Ok(answer) = &answer {
                (active, has_answered) = (self.followers.still_active(answer), true);
            }
            // This comes after systemd's answer: once the units are inactive, nothing starts these
            // processes again.
            let running = processes.of_with_retry(&self.followers);
            // A busy systemd has the order. Its answer is not awaited until the end of the time,
            // because this result would then come too late.
            let is_busy = !has_answered && self.systemd.will_not_start(&self.followers);
            let have_ended = answer.is_ok() && active.is_empty() || is_busy && is_unmounted;
            if have_ended && running.is_empty() {
                return Ok(self.followers.units());
            }
            let now = clock::now();
            if self.limit.over_when_either(now) {
                let left = left(&active, &running);
                let unanswered = answer.err().map(|why| format!(" ({why})")).unwrap_or_default();
                return Err(format!("at the end of the time: {left}{unanswered}"));
            }
            if kill_at.over_when_either(now) {
                if kills == 0 {
                    let left = left(&active, &running);
                    warn!(
                        boss_transition = self.transition,
                        "killing what does not stop in time: {left}"
                    );
                }
                let may_die = |unit: &String| !only_stop.contains(unit);
                running.iter().filter(|it| may_die(&it.unit)).for_each(UnitProcess::kill);
                if is_busy {
                    is_unmounted = mounts.end(&self.followers, Instant::now() + UNMOUNTING);
                }
                // Asks systemd to kill as well, if no process was found or the first kill was not
                // enough.
                if !is_silent
                    && (running.is_empty() || kills > 0)
                    && !std::mem::replace(&mut systemd_kills, true)
                {
                    self.kill(&active.iter().filter(|it| may_die(it)).cloned().collect::<Vec<_>>());
                }
                kills += 1;
            }
            std::thread::sleep(BETWEEN_LOOKS);
        }
    }

    fn order_to_stop(&self, units: &[String], until: Moment) {
        let (target, transition) = (&self.target, &self.transition);
        warn!(boss_transition = transition, "stopping the units of {target}: {}", units.join(", "));
        let units = units.iter().map(String::as_str);
        let words: Vec<_> = ["--no-block", target].into_iter().chain(units).collect();
        if let Err(why) = self.until(until).stop(&words) {
            // Units that cannot be stopped are killed later. The others are stopped anyway.
            warn!(boss_transition = transition, "{why}");
        }
    }

    /// Has systemd kill units, because it knows main processes that are not in the unit's control
    /// group.
    fn kill(&self, active: &[String]) {
        if active.is_empty() {
            return;
        }
        let units = active.iter().map(String::as_str);
        let words: Vec<_> = ["kill", "--signal=SIGKILL"].into_iter().chain(units).collect();
        if let Err(why) = self.until(self.limit).order(&words) {
            warn!(boss_transition = self.transition, "{why}");
        }
    }

    /// Returns a systemctl whose calls end at that moment, unless this host is suspended meanwhile.
    fn until(&self, moment: Moment) -> Systemctl {
        let left = moment.left_until_either(clock::now());
        self.systemd.until(Instant::now() + Duration::from_nanos(left.as_nanos()))
    }
}

/// Describes what is left.
fn left(active: &[String], running: &[UnitProcess]) -> String {
    let active = (!active.is_empty()).then(|| format!("{} still active", active.join(", ")));
    let running = (!running.is_empty()).then(|| format!("{} still runs", describe(running)));
    active.into_iter().chain(running).collect::<Vec<_>>().join("; ")
}

/// Returns how long to wait for the first answer of systemd. A busy one stops nothing in order, and
/// kills without its help take longer, so they then begin early. Units that only systemd can end keep
/// their time: a kill would end their `ExecStop=`, and not what they have started.
fn answer_by(followers: &Followers, now: Moment, limit: Moment) -> Moment {
    if followers.is_empty() || !followers.can_end_without_systemd() {
        return limit;
    }
    now.plus(limit.left_until_either(now).part(3))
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
    fn a_busy_systemd_is_given_up_early_only_if_kills_end_the_units() {
        let now = Moment::default().plus(Span::from_secs(9));
        let waited = |units: &[&str]| {
            let units: Vec<_> = units.iter().map(|unit| (*unit).to_owned()).collect();
            let followers = Followers::of("boss.target", &units);
            answer_by(&followers, now, now.plus(Span::from_secs(3))).left_until_either(now)
        };
        assert_eq!(waited(&["a.service"]), Span::from_secs(1));
        assert_eq!(waited(&["a.service", "b.swap"]), Span::from_secs(3));
        assert_eq!(waited(&[]), Span::from_secs(3));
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
            let stop = UnitStop {
                systemd: Systemctl::at(program.to_str().expect("plain"), Spared::default()),
                target: "a-test.target".to_owned(),
                followers: Followers::of("a-test.target", &recorded),
                transition: String::new(),
                limit: clock::now().plus(time),
            };
            stop.carry_out(clock::now().plus(time.part(10)))
        };
        let why = end(&["a-test.service", "a-test.service.lasts"], Span::from_secs(1));
        assert!(why.is_err() && !bench.path("killed").exists(), "{why:?}");
        assert_eq!(
            end(&["a-test.service"], Span::from_secs(10)),
            Ok(vec!["a-test.service".into()])
        );
    }

    #[test]
    fn a_busy_systemd_is_not_waited_for_once_nothing_is_left_of_the_units() {
        let bench = Bench::new();
        bench.hook("systemctl", "exec sleep 9");
        let program = bench.path("hooks.d/systemctl");
        let (target, units) = ("boss@of-a-test.target", ["boss-of-a-test.service".to_owned()]);
        let limit = clock::now().plus(Span::from_secs(6));
        let stop = UnitStop {
            systemd: Systemctl::at(program.to_str().expect("plain"), Spared::default()),
            target: target.to_owned(),
            followers: Followers::of(target, &units),
            transition: String::new(),
            limit,
        };
        // The kills would begin at the very end if systemd answered.
        assert_eq!(stop.carry_out(limit), Ok(units.to_vec()));
        assert!(!limit.over_when_either(clock::now()), "it has waited until the end of its time");
    }
}
