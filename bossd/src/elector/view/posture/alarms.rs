//! Finds what a member reports about itself among the alarms of a status. Each alarm begins with the
//! name of its member.

use control::model::{Alarm, Boss, Level, Phase, Status};

/// Returns the beginning of the alarms of a lost member. What it last reported follows.
pub fn of_lost(name: &str) -> String {
    format!("{name} is no longer connected; it last reported: ")
}

/// Returns why the job may still be active on this member although it is not the boss: its last
/// demote has failed, or takes too long. Such a member cannot become boss (W2).
pub fn still_active<'s>(status: &'s Status, name: &str) -> Option<&'s str> {
    let acts = |boss: &Boss| boss.node == name && boss.phase == Phase::Boss;
    let acts = status.boss.as_ref().is_some_and(acts);
    of_member(status, name, Level::Unsafe).filter(|_| !acts)
}

/// Gives each member the worst alarm that begins with its name. This includes those that the node that
/// answers only tells the others.
pub fn add_to_members(status: &mut Status) {
    let own = super::of_this_node(status).into_iter().map(|(level, text)| Alarm { level, text });
    let all: Vec<_> = status.alarms.iter().cloned().chain(own).collect();
    for Alarm { level, text } in all {
        let Some((name, _)) = text.split_once([' ', ':']) else { continue };
        let text = text.strip_prefix(&of_lost(name)).unwrap_or(&text);
        let text = text.strip_prefix(&format!("{name}: ")).unwrap_or(text);
        let Some(member) = status.members.iter_mut().find(|it| it.name == name) else { continue };
        let is_worse = |known: &Alarm| level == Level::Unsafe && known.level != level;
        if member.alarm.as_ref().is_none_or(is_worse) {
            member.alarm = Some(Alarm { level, text: text.to_owned() });
        }
    }
}

/// Returns why this member is not ready to be promoted.
pub fn not_ready<'s>(status: &'s Status, name: &str) -> Option<&'s str> {
    let begin = format!("{name} could not become boss: ");
    let told = status.alarms.iter().find_map(|alarm| alarm.text.strip_prefix(&begin));
    told.or_else(|| of_member(status, name, Level::Degraded))
}

/// Returns the first alarm of this level that the member reports or last reported.
fn of_member<'s>(status: &'s Status, name: &str, level: Level) -> Option<&'s str> {
    let (lost, begin) = (of_lost(name), format!("{name}: "));
    let alarms = status.alarms.iter().filter(|alarm| alarm.level == level);
    let mut texts = alarms.map(|alarm| alarm.text.strip_prefix(&lost).unwrap_or(&alarm.text));
    texts.find_map(|text| text.strip_prefix(&begin))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_member_has_the_worst_alarm_that_begins_with_its_name() {
        let golden = include_str!("../../../../../control/tests/status.json");
        let mut status: Status = serde_json::from_str(golden).expect("golden");
        let alarm = |level, text: &str| Alarm { level, text: text.to_owned() };
        let without = alarm(Level::Unsafe, "alpha is boss without the address 192.0.2.10");
        status.alarms = vec![
            alarm(Level::Degraded, "alpha: its disk is full"),
            without.clone(),
            alarm(Level::Degraded, "alpha cannot use tie: 403"),
            alarm(Level::Unsafe, "gamma-2: the demote failed"),
            alarm(Level::Degraded, &format!("{}gamma: its disk is full", of_lost("gamma"))),
        ];
        add_to_members(&mut status);
        let of = |name| status.member(name).expect("a member").alarm.clone();
        assert_eq!(of("alpha"), Some(without));
        assert_eq!(of("gamma"), Some(alarm(Level::Degraded, "its disk is full")));
    }
}
