//! What the other members reported about themselves, and which of it is still valid. Members tell
//! each other what lost members last reported, so that one that has restarted knows it too.

use std::collections::{BTreeMap, BTreeSet};

use control::model::{Alarm, Level};
use election::{Moment, NodeId, Span};

use crate::elector::peers::health::{Health, HealthAlarm, LostMember};
use crate::elector::view::posture;

#[derive(Clone, Default)]
pub(super) struct Healths {
    /// The last report of each other member.
    last: BTreeMap<NodeId, LastReport>,
    /// The members that are connected, with or without a report.
    connected: BTreeSet<NodeId>,
}

#[derive(Clone)]
struct LastReport {
    health: Health,
    link: LinkState,
    /// When this node received it.
    at: Moment,
    /// How old it was then. Another member may have received it earlier.
    earlier: Span,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum LinkState {
    /// The member is connected and has reported.
    Up,
    Lost,
    /// The member is connected again since this time, and has not reported yet.
    Back(Moment),
}

/// A member reports with its first messages. One that does not runs the first release, and its last
/// report is outdated.
pub(super) const REPORTS_WITHIN: Span = Span::from_secs(5);
/// Two members receive the same report at slightly different times. Two reports of a member are
/// further apart.
const SAME: Span = Span::from_millis(250);

impl LastReport {
    fn age(&self, now: Moment) -> Span {
        self.earlier.plus(self.at.elapsed(now))
    }
}

impl Healths {
    pub(super) fn set(&mut self, member: NodeId, health: Health, now: Moment) {
        self.connected.insert(member.clone());
        let report = LastReport { health, link: LinkState::Up, at: now, earlier: Span::ZERO };
        self.last.insert(member, report);
    }

    /// Handles the loss of a connection. Alarms about effects that may still be active stay. Those
    /// about its addresses do not, because another server may have them now.
    pub(super) fn lost(&mut self, member: &NodeId) {
        self.connected.remove(member);
        if let Some(word) = self.last.get_mut(member) {
            word.link = LinkState::Lost;
            word.health.alarms.retain(|alarm| alarm.is_unsafe);
            word.health.addresses.clear();
        }
    }

    /// Handles the return of a member. Its alarms stay until it reports again.
    pub(super) fn is_back(&mut self, member: &NodeId, now: Moment) {
        self.connected.insert(member.clone());
        if let Some(word) = self.last.get_mut(member).filter(|word| word.link == LinkState::Lost) {
            word.link = LinkState::Back(now);
        }
    }

    /// Handles the confirmation that a lost member's host is off: it counts as a report without
    /// alarms.
    pub(super) fn is_off(&mut self, member: &NodeId, now: Moment) {
        if !self.connected.contains(member) {
            self.set_lost(member.clone(), Vec::new(), now, Span::ZERO);
        }
    }

    fn set_lost(&mut self, member: NodeId, alarms: Vec<HealthAlarm>, at: Moment, earlier: Span) {
        let health = Health { alarms, ..Health::default() };
        self.last.insert(member, LastReport { health, link: LinkState::Lost, at, earlier });
    }

    /// Returns what lost members last reported, for a member that may have restarted since.
    pub(super) fn of_lost(&self, now: Moment) -> Vec<LostMember> {
        let lost = self.last.iter().filter(|(_, word)| word.link == LinkState::Lost);
        let told = lost.map(|(member, word)| LostMember {
            member: member.to_string(),
            age_ms: word.age(now).as_millis(),
            alarms: word.health.alarms.iter().map(|alarm| alarm.text.clone()).collect(),
        });
        told.collect()
    }

    /// Learns what another member knows about a lost one. The latest report counts.
    pub(super) fn learn(&mut self, now: Moment, LostMember { member, age_ms, alarms }: LostMember) {
        let (member, age) = (NodeId::new(&member), Span::from_millis(1).times(age_ms));
        let is_known = self.last.get(&member).is_some_and(|word| word.age(now) <= age.plus(SAME));
        if is_known || self.connected.contains(&member) {
            return;
        }
        let alarm = |text| HealthAlarm { is_unsafe: true, text };
        self.set_lost(member, alarms.into_iter().map(alarm).collect(), now, age);
    }

    /// Forgets nodes that are no members any more.
    pub(super) fn retain(&mut self, is_member: impl Fn(&NodeId) -> bool) {
        self.last.retain(|member, _| is_member(member));
    }

    /// Returns the health of a connected member. The first release does not report any.
    pub(super) fn of(&self, member: &NodeId) -> Option<&Health> {
        self.last.get(member).filter(|word| word.link == LinkState::Up).map(|word| &word.health)
    }

    /// Returns when the state directory of a member was created. A lost member has the same one.
    pub(super) fn since_s(&self, member: &NodeId) -> Option<u64> {
        self.last.get(member)?.health.since_s
    }

    /// Returns the alarms that are still valid, each with the member that has reported it.
    pub(super) fn alarms(&self, now: Moment) -> impl Iterator<Item = (&str, Alarm)> {
        let shown = |name: &NodeId, word: &LastReport, alarm: &HealthAlarm| Alarm {
            level: if alarm.is_unsafe { Level::Unsafe } else { Level::Degraded },
            text: if word.link == LinkState::Lost {
                format!("{}{}", posture::of_lost(name.as_str()), alarm.text)
            } else {
                alarm.text.clone()
            },
        };
        let is_outdated = move |word: &LastReport| match word.link {
            LinkState::Back(since) => since.plus(REPORTS_WITHIN).over_when_either(now),
            LinkState::Up | LinkState::Lost => false,
        };
        let all = self.last.iter().filter(move |(_, word)| !is_outdated(word));
        all.flat_map(move |(name, word)| {
            let all = word.health.alarms.iter().chain(&word.health.addresses);
            all.map(move |alarm| (name.as_str(), shown(name, word, alarm)))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn texts(healths: &Healths) -> Vec<String> {
        texts_at(healths, Moment::default())
    }

    fn texts_at(healths: &Healths, now: Moment) -> Vec<String> {
        healths.alarms(now).map(|(_, alarm)| alarm.text).collect()
    }

    #[test]
    fn unsafe_alarms_of_a_lost_member_stay_until_it_reports_or_its_host_is_off() {
        let beta = NodeId::new("beta");
        let alarm = |is_unsafe, text: &str| HealthAlarm { is_unsafe, text: text.to_owned() };
        let alarms = vec![alarm(false, "beta: a slow hook"), alarm(true, "beta: it holds on")];
        let health = Health { alarms, ..Health::default() };
        let mut healths = Healths::default();
        let now = Moment::default();
        healths.set(beta.clone(), health.clone(), now);
        assert_eq!(texts(&healths), ["beta: a slow hook", "beta: it holds on"]);
        healths.is_off(&beta, now);
        assert_eq!(texts(&healths).len(), 2, "it is connected");
        healths.lost(&beta);
        assert_eq!(healths.of(&beta), None);
        let last = "beta is no longer connected; it last reported: beta: it holds on";
        assert_eq!(texts(&healths), [last]);
        healths.is_back(&beta, now);
        assert_eq!(texts(&healths), ["beta: it holds on"], "it is connected again");
        assert_eq!(healths.of(&beta), None, "it has not reported again");
        assert!(texts_at(&healths, now.plus(REPORTS_WITHIN)).is_empty(), "the first release");
        healths.lost(&beta);
        assert_eq!(texts(&healths), [last]);
        healths.is_off(&beta, now);
        assert!(texts(&healths).is_empty());
        healths.set(beta.clone(), Health::default(), now);
        assert!(healths.of(&beta).is_some() && texts(&healths).is_empty());
    }

    #[test]
    fn alarms_about_the_addresses_of_a_member_end_with_its_connection() {
        let text = "beta is boss without the address 192.0.2.10".to_owned();
        let addresses = vec![HealthAlarm { is_unsafe: true, text: text.clone() }];
        let (beta, mut healths) = (NodeId::new("beta"), Healths::default());
        let health = Health { addresses, ..Health::default() };
        healths.set(beta.clone(), health, Moment::default());
        assert_eq!(texts(&healths), [text]);
        healths.lost(&beta);
        assert!(texts(&healths).is_empty());
        assert!(healths.of_lost(Moment::default())[0].alarms.is_empty());
    }

    #[test]
    fn a_member_that_has_restarted_learns_the_last_report_of_a_lost_one() {
        let at = |seconds| Moment::default().plus(Span::from_secs(seconds));
        let beta = NodeId::new("beta");
        let alarm = HealthAlarm { is_unsafe: true, text: "beta: it holds on".to_owned() };
        let (mut alpha, mut gamma) = (Healths::default(), Healths::default());
        alpha.set(beta.clone(), Health { alarms: vec![alarm], ..Health::default() }, at(100));
        assert!(alpha.of_lost(at(101)).is_empty(), "beta itself reports to all");
        alpha.lost(&beta);
        // Gamma has just booted, so its clocks show less than the age of the report.
        for lost in alpha.of_lost(at(200)) {
            gamma.learn(at(5), lost);
        }
        let last = "beta is no longer connected; it last reported: beta: it holds on";
        assert_eq!(texts(&gamma), [last]);
        assert_eq!(gamma.of_lost(at(5))[0].age_ms, 100_000);

        // The latest report counts, and each member's own connection before that.
        gamma.is_off(&beta, at(6));
        for lost in alpha.of_lost(at(201)) {
            gamma.learn(at(6), lost);
        }
        assert!(texts(&gamma).is_empty());
        for lost in gamma.of_lost(at(7)) {
            alpha.learn(at(202), lost);
        }
        assert!(texts(&alpha).is_empty());
        let mut restarted = Healths::default();
        restarted.is_back(&beta, at(1));
        let alarms = vec!["beta: it holds on".to_owned()];
        restarted.learn(at(1), LostMember { member: "beta".to_owned(), age_ms: 0, alarms });
        assert!(texts(&restarted).is_empty(), "beta is connected");
    }
}
