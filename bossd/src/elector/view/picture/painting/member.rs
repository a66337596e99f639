//! Composes the part of the status about one member.

use control::model::{self, Check};
use election::{Health, HoldOffCause, Kind, Member, Moment, NodeId, Snapshot, Span, WayBack};

use super::VERSION;
use crate::config::Attach;
use crate::elector::keepers::own_copy::OUTDATED;
use crate::elector::orders::members::model_kind;
use crate::elector::peers::LinkStatus;
use crate::elector::peers::health::shortened;
use crate::elector::view::picture::Background;
use crate::elector::view::picture::healths::REPORTS_WITHIN;
use crate::elector::view::picture::presences::Source;
use crate::elector::view::posture::denies_store;
use crate::elector::view::store_status;
use crate::elector::view::versions::FIRST;
use crate::elector::view::votes::{CANNOT_WRITE, OTHER_STATE};
use crate::ipc::Part;

impl Background {
    /// Returns a member as this node sees it.
    pub(super) fn member(
        &self,
        now: Moment,
        name: &NodeId,
        member: &Member,
        snapshot: &Snapshot,
        links: &[LinkStatus],
    ) -> model::Member {
        let link = links.iter().find(|link| link.peer == name.as_str());
        let peer = snapshot.peers.iter().find(|peer| peer.node == *name);
        let is_me = *name == snapshot.me;
        let health = self.healths.of(name);
        let facts = peer.and_then(|peer| peer.facts);
        let checks: Vec<Check> = if is_me {
            self.checks.iter().map(shortened).collect()
        } else {
            health.map_or_default(|health| health.checks.clone())
        };
        let weight = checks.iter().map(Check::adds).fold(0, i16::saturating_add);
        let promote_failed = health.and_then(|health| health.promote_failed.as_ref());
        let left_in = |list: &[(NodeId, Span)]| {
            list.iter().find(|(node, _)| node == name).map(|(_, left)| *left)
        };
        let limited = left_in(&snapshot.limited);
        let held_off = left_in(&snapshot.hold_offs).or(limited).and_then(|left| {
            // It may remain from the time when this member could be boss.
            let entry =
                snapshot.state.hold_offs.get(name).filter(|_| member.kind == Kind::Voter)?;
            let cause = entry.cause.to_string();
            let why = if is_me { self.promote_failed.as_ref() } else { promote_failed };
            let why = why.filter(|_| entry.cause == HoldOffCause::PromoteFailed).cloned();
            Some(model::HeldOff {
                left_ms: left.as_millis(),
                failures: entry.failures,
                cause,
                why,
                only_if_lost: limited.is_some(),
            })
        });
        let hooks_ok = if is_me {
            Some(self.runs_hooks().is_ok())
        } else {
            // Only the leader has the facts, and all members should show the same.
            health.map(|health| health.ready).or(facts.map(|facts| facts.ready))
        };
        // An observer that is not a member has no links.
        let needs_link = self.config.node.attach != Attach::Follows
            && (member.kind.votes() || snapshot.state.members.has_vote(&snapshot.me));
        let (presence, absent) = if is_me {
            (model::Presence::Connected, None)
        } else {
            // A store has no link: a node that does not ask it learns of it from the leader.
            let source = if needs_link && !member.address.is_store() {
                Source::Link
            } else {
                let mut connected = links.iter().filter(|link| link.connected);
                Source::Leader {
                    has_backing: connected.any(|link| self.backs(&link.peer, name, snapshot)),
                }
            };
            self.presences.of(now, name, link, source)
        };
        let mut shown = model::Member {
            name: name.to_string(),
            address: member.address.to_string(),
            kind: model_kind(member.kind),
            priority: member.priority,
            incarnation: member.incarnation.map(|life| life.to_string()),
            voter: member.kind.votes(),
            leader: snapshot.leader.as_ref() == Some(name),
            boss: snapshot.boss.as_ref().is_some_and(|(boss, _)| boss == name),
            connected: presence == model::Presence::Connected,
            rtt_us: link.and_then(|link| link.rtt_us).map(u64::from),
            last_seen_ms: peer.and_then(|p| p.heard).or(absent).map(Span::as_millis),
            drained: member.drained.as_ref().map(|drained| model::Drained {
                reason: Some(drained.reason.clone()).filter(|reason| !reason.is_empty()),
                until_s: drained.until,
            }),
            held_off,
            hooks_ok,
            certificate: self.certificates.of(name.as_str(), snapshot.me.as_str(), absent),
            vote_lost: self.vote_lost(name, member, snapshot),
            hooks: if is_me { Some(self.hook_count()) } else { health.map(|health| health.hooks) },
            followers: if is_me {
                self.hooks.followers
            } else {
                health.and_then(|health| health.followers)
            },
            version: match health {
                _ if is_me => Some(VERSION.to_owned()),
                Some(health) => Some(health.version.clone()),
                None => {
                    link.filter(|link| is_of_first_release(link, now)).map(|_| FIRST.to_owned())
                }
            },
            since_s: member.added_s.or_else(|| {
                // It was there at the first start, when its state directory was created.
                if is_me { self.since_s } else { self.healths.since_s(name) }
            }),
            returns_as: member.returns_as.map(model_kind),
            presence: Some(presence),
            effective_priority: if is_me || health.is_some() {
                Some(Health { weight, ..Health::default() }.priority(member.priority))
            } else {
                facts.map(|facts| facts.health.priority(member.priority))
            },
            score: if is_me {
                snapshot.facts.health.score
            } else {
                health.and_then(|health| health.score)
            },
            checks,
            role: snapshot.state.roles.given.get(name).map(|given| model::MemberRole {
                name: given.role.to_string(),
                epoch: given.epoch.0,
                ending: given.ending,
            }),
            store: None,
            alarm: None,
        };
        // An attached observer gives itself its role.
        if !shown.is_attached() && self.idle_leader.have_roles_ended(now, &snapshot.state) {
            shown.role = None;
        }
        if member.address.is_store() {
            store_status::complete(&mut shown, self.store.as_ref(), snapshot);
        }
        shown
    }

    /// Returns whether `peer` is a voter that does not contradict a leader's last report about `name`.
    fn backs(&self, peer: &str, name: &NodeId, snapshot: &Snapshot) -> bool {
        let voter = NodeId::new(peer);
        snapshot.state.members.has_vote(&voter)
            && !self.has_alarm(&voter, |alarm| denies_store(alarm, peer, name.as_str()))
    }

    /// Returns why a connected member's vote does not count.
    fn vote_lost(&self, name: &NodeId, member: &Member, snapshot: &Snapshot) -> Option<String> {
        let is_me = *name == snapshot.me;
        let peer = snapshot.peers.iter().find(|peer| peer.node == *name && peer.connected);
        let life =
            if is_me { Some(snapshot.incarnation) } else { peer.and_then(|peer| peer.incarnation) };
        if let (Some(known), Some(life)) = (member.incarnation, life)
            && known != life
        {
            let text = format!("{OTHER_STATE} (incarnation {life}) than the cluster knows");
            return Some(match snapshot.state.way_back(name, life) {
                WayBack::OldDirectory => text,
                WayBack::NewIncarnation => format!(
                    "{text}: one that was replaced. The member takes a new incarnation, and gets its \
                     vote back when it has caught up"
                ),
                WayBack::NewerDirectory => format!(
                    "{text}: an old one, which gets no vote by itself. Put the newer one back, or run \
                     `bossctl member remove {name}` and then the command that it prints to undo that"
                ),
            });
        }
        let is_outdated = |alarm: &str| alarm.contains(OUTDATED);
        let own = self.troubles.get(&Part::State).filter(|_| is_me);
        if own.is_some_and(|alarm| is_outdated(alarm)) || self.has_alarm(name, is_outdated) {
            return Some(OUTDATED.to_owned());
        }
        let stores_votes = if is_me {
            snapshot.facts.disk_ok
        } else {
            let told = self.healths.of(name).is_none_or(|health| health.stores_votes);
            told && peer.and_then(|peer| peer.facts).is_none_or(|facts| facts.disk_ok)
        };
        (!stores_votes).then(|| CANNOT_WRITE.to_owned())
    }
}

/// Returns whether the member is connected and should have reported its version by now.
fn is_of_first_release(link: &LinkStatus, now: Moment) -> bool {
    link.connected && link.since.plus(REPORTS_WITHIN).over_when_either(now)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use election::{FormerLife, Incarnation, MemberChanges, Members};

    use super::*;
    use crate::elector::view::explain::tests::{background, snapshot};

    #[test]
    fn a_member_that_was_added_later_shows_that_day_and_not_that_of_its_state_directory() {
        let mut background = background(Ok(()));
        background.since_s = Some(7);
        let mut snapshot = snapshot();
        let mut since_s = |snapshot: &Snapshot| {
            let picture = background.paint(Moment::default(), snapshot.clone(), Vec::new());
            picture.status().member("beta").and_then(|beta| beta.since_s)
        };
        assert_eq!(since_s(&snapshot), Some(7), "it was there at the first start");
        change_beta(&mut snapshot, |beta| Member { added_s: Some(9), ..beta });
        assert_eq!(since_s(&snapshot), Some(9));
    }

    #[test]
    fn a_state_directory_that_was_replaced_has_no_vote_and_the_status_says_what_to_do() {
        let mut background = background(Ok(()));
        let mut snapshot = snapshot();
        let mut why = |snapshot: &Snapshot| {
            let picture = background.paint(Moment::default(), snapshot.clone(), Vec::new());
            picture.status().member("beta").and_then(|beta| beta.vote_lost.clone())
        };
        let newer = Some(Incarnation(snapshot.incarnation.0 + 1));
        change_beta(&mut snapshot, |beta| Member { incarnation: newer, ..beta });
        let told = why(&snapshot).expect("it does not count");
        assert!(told.ends_with("than the cluster knows"), "{told}");
        let former =
            FormerLife { incarnation: snapshot.incarnation, member: Some(snapshot.me.clone()) };
        Arc::make_mut(&mut snapshot.state).replaced = vec![former];
        let told = why(&snapshot).expect("it does not count");
        assert!(
            told.contains("an old one") && told.contains("`bossctl member remove beta`"),
            "{told}"
        );
        Arc::make_mut(&mut snapshot.state).member_changes = MemberChanges::Automatic;
        let told = why(&snapshot).expect("it does not count");
        assert!(told.contains("takes a new incarnation") && !told.contains("bossctl"), "{told}");
    }

    fn change_beta(snapshot: &mut Snapshot, change: impl Fn(Member) -> Member) {
        let members = snapshot.state.members.iter().map(|(name, member)| {
            let member = member.clone();
            (name.clone(), if name.as_str() == "beta" { change(member) } else { member })
        });
        let members = Members::new(members.collect::<Vec<_>>()).expect("valid");
        Arc::make_mut(&mut snapshot.state).members = members;
    }
}
