//! The roles in the status: how many members should have each, how many have it, and what a place that is
//! free waits for. The leader shares them out (PROTOCOL.md 5).

use std::collections::BTreeMap;

use control::model::{Alarm, Kind, Level, Member, Role, Status};
use election::{ClusterState, Moment, RoleRule, Snapshot, Span, Term, Timing, sizes};

use super::versions::FIRST;
use super::votes::CANNOT_WRITE;

/// Returns the roles with the members that have them. While the cluster `is_paused`, no leader takes a
/// role from a member that is lost, although its right ends.
pub(super) fn shown(rules: &[RoleRule], members: &[Member], is_paused: bool) -> Vec<Role> {
    let there = count_there(members);
    let shown = rules.iter().zip(sizes(rules, there)).map(|(rule, wanted)| {
        let has = |member: &&Member| {
            member.role.as_ref().is_some_and(|it| it.name == rule.name.as_str() && !it.ending)
                && (member.connected || !is_paused)
                && !member.is_attached()
        };
        Role {
            name: rule.name.to_string(),
            share: rule.share.to_string(),
            wanted: count(wanted),
            has: count(members.iter().filter(has).count()),
        }
    });
    shown.collect()
}

/// G2: returns the number of members over which the leader shares out the roles.
pub(super) fn count_there(members: &[Member]) -> usize {
    members.iter().filter(|member| obstacle(member).is_none() && !member.is_attached()).count()
}

fn count(number: usize) -> u32 {
    u32::try_from(number).unwrap_or(u32::MAX)
}

/// G1: returns why a member cannot have a role; `None` if it can as far as is known here.
pub(super) fn obstacle(member: &Member) -> Option<String> {
    let name = &member.name;
    if member.kind == Kind::Witness {
        Some("it is a witness".to_owned())
    } else if member.drained.is_some() {
        Some(format!("it is drained; `bossctl undrain {name}` ends that"))
    } else if !member.connected {
        Some("it is not connected".to_owned())
    } else if member.version.as_deref() == Some(FIRST) {
        Some("its bossd is too old for roles: upgrade it".to_owned())
    } else if cannot_take_role(member) {
        Some(CANNOT_WRITE.to_owned())
    } else {
        None
    }
}

/// G1: returns whether a member has no role, and its disk would refuse one.
pub(super) fn cannot_take_role(member: &Member) -> bool {
    member.role.is_none() && member.vote_lost.as_deref() == Some(CANNOT_WRITE)
}

/// G4: returns whether nobody extends the right of a member to its role. This is known only of the node
/// that answers, because the others may reach a leader.
pub(super) fn is_without_leader(status: &Status, member: &Member) -> bool {
    member.name == status.node && !status.members.iter().any(|member| member.leader)
}

/// G3, G6: returns what members without a role wait for.
pub(super) fn waits_for(status: &Status) -> String {
    if status.paused.is_some() {
        return "no member gets another role while the cluster is paused; `bossctl resume` ends that"
            .to_owned();
    }
    let ending = status.members.iter().find_map(|member| {
        let role = member.role.as_ref().filter(|role| role.ending)?;
        Some(format!("{} has not given up {} yet", member.name, role.name))
    });
    let can_be_boss = |member: &Member| member.kind == Kind::Voter && member.drained.is_none();
    let all_drained = || {
        let text = "no role is given while all voters are drained; `bossctl undrain` ends that";
        (!status.members.iter().any(can_be_boss)).then(|| text.to_owned())
    };
    let without_successor = || {
        let has_given_up =
            |it: &&Member| it.leader && (it.held_off.is_some() || it.drained.is_some());
        let name =
            &status.members.iter().find(has_given_up).filter(|_| status.boss.is_none())?.name;
        Some(format!("{name} has given up the job and finds no successor; see `bossctl explain`"))
    };
    ending.or_else(all_drained).or_else(without_successor).unwrap_or_else(|| {
        "the leader has not shared out the roles yet, or bossd on some members is too old for them or \
         does not respond"
            .to_owned()
    })
}

/// Since when the leader has extended no role, because it has released and nobody follows it (G4). The
/// time counts within one term, because this node may miss the heartbeats of a short reign.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct IdleLeader(Option<(Term, Moment)>);

impl IdleLeader {
    pub(super) fn look(&mut self, now: Moment, snapshot: &Snapshot) {
        let since = self.0.filter(|(term, _)| *term == snapshot.term);
        self.0 = snapshot.is_leader_idle().then(|| since.unwrap_or((snapshot.term, now)));
    }

    /// G6: returns whether the roles of all members have ended, although the state still has them.
    pub(super) fn have_roles_ended(self, now: Moment, state: &ClusterState) -> bool {
        self.0.is_some_and(|(_, since)| since.plus(state.role_wait()).over_when_both(now))
    }
}

/// Roles that have too few members, and since when.
#[derive(Debug, Clone, Default)]
pub(in crate::elector) struct ShortRoles(BTreeMap<String, Moment>);

impl ShortRoles {
    pub(in crate::elector) fn see(&mut self, now: Moment, roles: &[Role]) {
        let short = |role: &&Role| role.has < role.wanted;
        self.0.retain(|name, _| roles.iter().filter(short).any(|role| role.name == *name));
        for role in roles.iter().filter(short) {
            self.0.entry(role.name.clone()).or_insert(now);
        }
    }

    /// Returns an alarm for each role that still has too few members after the time in which a member is
    /// replaced.
    pub(super) fn alarms(&self, now: Moment, timing: &Timing, status: &Status) -> Vec<Alarm> {
        let patience = timing.outlasting(timing.lease.times(2).plus(timing.fence)).plus(TO_SEE);
        let lasts = |role: &&Role| {
            let since = self.0.get(&role.name);
            since.is_some_and(|since| since.plus(patience).over_when_either(now))
        };
        let short = status.roles.iter().filter(|role| role.has < role.wanted).filter(lasts);
        let alarm = |Role { name, has, wanted, .. }: &Role| Alarm {
            level: Level::Degraded,
            text: format!("{has} of {wanted} members have the role {name}: {}", waits_for(status)),
        };
        short.map(alarm).collect()
    }
}

/// A status is composed only once a second, and the first one after a change may be too early.
const TO_SEE: Span = Span::from_secs(1);

#[cfg(test)]
mod tests {
    use control::model::{Drained, MemberRole};
    use election::{Profile, RoleName, Share};

    use super::*;

    fn golden() -> Status {
        let golden = include_str!("../../../../control/tests/status.json");
        serde_json::from_str(golden).expect("the golden document")
    }

    fn rule(name: &str, share: Share) -> RoleRule {
        RoleRule { name: RoleName::new(name), share }
    }

    #[test]
    fn the_roles_have_ended_when_a_leader_that_is_heard_was_idle_for_long() {
        let usual = crate::elector::view::explain::tests::snapshot();
        let idle = Snapshot { leader_phase: Some(election::Phase::Idle), ..usual.clone() };
        let silent = Snapshot { promise_left: Span::ZERO, ..idle.clone() };
        let (start, wait) = (Moment::default(), usual.state.timing.role_wait());
        let have_ended = |after: Span, then: &Snapshot| {
            let mut leader = IdleLeader::default();
            leader.look(start, &idle);
            leader.look(start.plus(after), then);
            leader.have_roles_ended(start.plus(after), &then.state)
        };
        assert!(have_ended(wait, &idle));
        assert!(!have_ended(wait.part(2), &idle));
        assert!(!have_ended(wait, &usual) && !have_ended(wait, &silent));
        let later = Snapshot { term: idle.term.next(), ..idle.clone() };
        assert!(!have_ended(wait, &later), "a leader may have extended them unseen");
    }

    #[test]
    fn an_attached_observer_counts_the_roles_as_the_members_do() {
        let rules = [rule("green", Share::Count(1)), rule("red", Share::Rest)];
        let mut members = golden().members;
        let of_members = shown(&rules, &members, false);
        let (name, address) = ("web-1".to_owned(), crate::config::nowhere());
        let role = Some(MemberRole { name: "red".to_owned(), epoch: 9, ending: false });
        members.push(Member { name, address, role, ..members[0].clone() });
        assert_eq!(shown(&rules, &members, false), of_members);
    }

    #[test]
    fn a_member_that_is_lost_during_a_pause_does_not_count_for_its_role() {
        let (rules, mut status) = ([rule("green", Share::Count(1))], golden());
        assert_eq!(shown(&rules, &status.members, true)[0].has, 1);
        status.members[0].connected = false;
        assert_eq!(shown(&rules, &status.members, true)[0].has, 0);
        assert_eq!(shown(&rules, &status.members, false)[0].has, 1, "the leader may reach it");
    }

    #[test]
    fn a_member_whose_disk_is_full_counts_only_while_it_has_a_role() {
        let mut members = golden().members;
        members[1].vote_lost = Some(CANNOT_WRITE.to_owned());
        assert_eq!((obstacle(&members[1]), count_there(&members)), (None, 2));
        members[1].role = None;
        assert_eq!(obstacle(&members[1]).as_deref(), Some(CANNOT_WRITE));
        assert_eq!(count_there(&members), 1);
    }

    #[test]
    fn a_role_waits_for_the_end_of_the_drain_of_the_last_voter() {
        let mut status = golden();
        assert!(!waits_for(&status).contains("undrain"));
        for member in status.members.iter_mut().filter(|member| member.kind == Kind::Voter) {
            member.drained = Some(Drained { reason: None, until_s: None });
        }
        assert!(waits_for(&status).contains("all voters are drained"));
    }

    #[test]
    fn only_members_that_are_there_and_can_have_a_role_count() {
        let rules = [rule("green", Share::Part { of: 1, whole: 3 }), rule("red", Share::Rest)];
        let mut status = golden();
        assert_eq!(shown(&rules, &status.members, false), status.roles, "gamma is a witness");
        status.members[2].kind = Kind::Voter;
        (status.members[2].drained, status.members[2].connected) = (None, true);
        assert_eq!(shown(&rules, &status.members, false)[1].wanted, 2);
        let drained = Some(Drained { reason: None, until_s: None });
        status.members[0].drained = drained;
        status.members[1].version = Some(FIRST.to_owned());
        let wanted: Vec<_> =
            shown(&rules, &status.members, false).iter().map(|it| it.wanted).collect();
        assert_eq!(wanted, [1, 0]);
        assert!(obstacle(&status.members[0]).is_some_and(|why| why.contains("undrain alpha")));
        let green = MemberRole { name: "green".to_owned(), epoch: 9, ending: true };
        status.members[0].role = Some(green);
        assert_eq!(shown(&rules, &status.members, false)[0].has, 0, "alpha gives it up");
    }

    #[test]
    fn a_role_with_too_few_members_is_told_only_if_that_lasts() {
        let (mut status, timing) = (golden(), Timing::of(Profile::Lan));
        let after = |seconds| Moment::default().plus(Span::from_secs(seconds));
        let mut short = ShortRoles::default();
        short.see(after(0), &status.roles);
        assert!(short.alarms(after(60), &timing, &status).is_empty(), "each has enough");
        status.roles[0].has = 0;
        short.see(after(60), &status.roles);
        assert!(short.alarms(after(62), &timing, &status).is_empty());
        short.see(after(62), &status.roles);
        let told = short.alarms(after(63), &timing, &status);
        assert!(
            told.len() == 1 && told[0].text.starts_with("0 of 1 members have the role green: ")
        );
        let red = status.members[1].role.as_mut().expect("it has red");
        red.ending = true;
        let told = short.alarms(after(63), &timing, &status);
        assert!(told[0].text.ends_with(": beta has not given up red yet"), "{told:?}");
        status.roles[0].has = 1;
        assert!(short.alarms(after(63), &timing, &status).is_empty(), "it has one now");
        short.see(after(63), &status.roles);
        status.roles[0].has = 0;
        assert!(short.alarms(after(90), &timing, &status).is_empty(), "it begins anew");
    }
}
