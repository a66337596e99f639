//! Has systemd forget the units of hooks that have ended. Units that were started on the bus are
//! forgotten automatically. Units of systemd-run stay, so that their exit status can be queried: as
//! active after a success, otherwise as failed. Those are forgotten here, in the background. What
//! remains when bossd ends is found by the next one.

use election::Span;
use tracing::debug;

use super::by_command::run;
use super::tree::Spared;
use super::unit_name::UnitNames;
use crate::clock;
use crate::local_task::spawn_local;

/// The pauses before each try to forget a unit: systemd may start it late, and needs a moment to
/// end it.
const LOOKS: [Span; 5] = [
    Span::from_millis(100),
    Span::from_millis(400),
    Span::from_millis(1_500),
    Span::from_secs(3),
    Span::from_secs(10),
];
/// Urgent work at the start comes first.
const AFTER_START: Span = Span::from_secs(2);

/// Forgets one unit, in a separate task.
pub(super) fn later(unit: String, spared: Spared) {
    spawn_local(async move {
        let units = [unit];
        for look in LOOKS {
            let _ = clock::pause(look).await;
            forget(&units, &spared).await;
        }
    });
}

async fn forget(units: &[String], spared: &Spared) {
    for order in ["stop", "reset-failed"] {
        // An error means that there is no such unit, which is fine.
        let _ = run("systemctl", &[&[order.to_owned()], units].concat(), spared).await;
    }
}

/// Forgets the units of earlier processes of this instance, in a separate task.
pub(super) fn earlier(names: UnitNames, spared: Spared) {
    spawn_local(async move {
        let _ = clock::pause(AFTER_START).await;
        let list = ["list-units", "--all", "--plain", "--no-legend", "--state=failed,exited"];
        let list: Vec<_> =
            list.into_iter().chain([UnitNames::PATTERN]).map(str::to_owned).collect();
        match run("systemctl", &list, &spared).await {
            Ok(listed) => {
                let left = of_earlier(&listed, &names);
                if !left.is_empty() {
                    debug!("forgetting hook units of earlier runs: {}", left.join(" "));
                    forget(&left, &spared).await;
                }
            }
            Err(why) => debug!("hook units of earlier runs stay listed: {why}"),
        }
    });
}

/// Parses the list of systemctl.
fn of_earlier(listed: &str, names: &UnitNames) -> Vec<String> {
    let units = listed.lines().filter_map(|line| line.split_whitespace().next());
    units.filter(|unit| names.is_of_earlier(unit)).map(str::to_owned).collect()
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use crate::hooks::plan::tests::call_of;

    #[test]
    fn only_units_of_earlier_processes_are_forgotten() {
        let usual = Path::new("/run/boss");
        let earlier = UnitNames::from(usual, 5_000).next(&call_of("10-a"));
        let others = UnitNames::from(Path::new("/run/boss@web"), 5_000).next(&call_of("10-a"));
        let names = UnitNames::from(usual, 9_000);
        let own = names.next(&call_of("10-a"));
        let line = |unit: &str| format!("{unit} loaded failed failed boss hook 10-a promote\n");
        let listed: String = [&earlier, &others, &own].map(|unit| line(unit)).concat();
        assert_eq!(of_earlier(&listed, &names), [earlier]);
        assert_eq!(of_earlier("", &names), Vec::<String>::new());
    }
}
