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

/// Gives each member the worst alarm that it reports.
pub fn add_to_members(status: &mut Status) {
    if status.alarms.is_empty() {
        return;
    }
    for at in 0..status.members.len() {
        let name = &status.members[at].name;
        let of = |level| Some(Alarm { level, text: of_member(status, name, level)?.to_owned() });
        status.members[at].alarm = of(Level::Unsafe).or_else(|| of(Level::Degraded));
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
