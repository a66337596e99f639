//! Composes the part of the status about this node, and what its virtual addresses and its program for
//! the order of preference add to the alarms.

use control::model;
use election::{Ineligible, Kind, Moment, Phase, Snapshot, Span, Standing};

use super::phase;
use crate::elector::peers::health::HealthAlarm;
use crate::elector::view::checks::of_it;
use crate::elector::view::picture::Background;

impl Background {
    pub(super) fn this_node(
        &self,
        snapshot: &Snapshot,
        members: &[model::Member],
    ) -> model::ThisNode {
        let version = snapshot.state.version;
        let me = members.iter().find(|member| member.name == snapshot.me.as_str());
        let check = me.and_then(model::Member::blocking_check);
        let why_not = match (&self.readiness(), snapshot.ineligible) {
            (Err(why), Some(Ineligible::NotReady)) => Some(why.clone()),
            (_, None | Some(Ineligible::Ill | Ineligible::NoResult)) => check.map(of_it),
            (_, Some(why)) => Some(why.to_string()),
        };
        model::ThisNode {
            standing: match snapshot.standing {
                Standing::Leader => model::Standing::Leader,
                Standing::Candidate => model::Standing::Candidate,
                Standing::PreCandidate => model::Standing::PreCandidate,
                Standing::Follower => model::Standing::Follower,
            },
            phase: phase(self.own_phase(snapshot)),
            term: snapshot.term.0,
            state_version: model::StateVersion { term: version.term.0, index: version.index },
            lease_left_ms: snapshot.lease_left.map(Span::as_millis),
            promise_left_ms: Some(snapshot.promise_left.as_millis()).filter(|left| *left > 0),
            promise_to: snapshot.promise_to.as_ref().map(ToString::to_string),
            disk_ok: snapshot.facts.disk_ok,
            eligible: snapshot.ineligible.is_none() && check.is_none(),
            why_not,
            urgent_demote_ms: self
                .config
                .hooks
                .urgent_budget(snapshot.state.timing.fence)
                .as_millis(),
            processes: self.processes,
            runner: self.runner.clone(),
            demotes: self.demotes.clone(),
        }
    }

    /// Returns the phase of this node. If the executor has died, or has seen the end of its permit, the core
    /// keeps its phase and the lease. But the job is being demoted, so no script may take this node for the boss.
    pub(super) fn own_phase(&self, snapshot: &Snapshot) -> Phase {
        let is_demoted = snapshot.phase == Phase::Boss
            && snapshot.boss.as_ref().is_some_and(|(_, epoch)| *epoch <= self.demoted);
        if is_demoted || self.executor_gone && snapshot.phase.has_permit() {
            Phase::Fencing
        } else {
            snapshot.phase
        }
    }

    /// Returns what is wrong with the virtual addresses.
    pub(super) fn address_alarms(&self, now: Moment, snapshot: &Snapshot) -> Vec<HealthAlarm> {
        let acts_for = self.chronicle.acts_for(now).filter(|_| snapshot.phase == Phase::Boss);
        self.addresses.alarms(now, snapshot.me.as_str(), acts_for)
    }

    /// Returns that this server would be boss without a virtual address, while another one has some.
    pub(super) fn no_address(&self, snapshot: &Snapshot) -> Option<String> {
        let members = &snapshot.state.members;
        let can_be_boss = |name| members.find(name).is_some_and(|it| it.kind == Kind::Voter);
        if !self.config.addresses.is_empty() || !can_be_boss(&snapshot.me) {
            return None;
        }
        let has_some = |name| self.healths.of(name).is_some_and(|health| health.has_address);
        let (other, _) = members.iter().find(|(name, _)| can_be_boss(name) && has_some(name))?;
        Some(format!(
            "it has no [[address]], and {other} has: as boss it sets no virtual address. Copy that \
             section from {other}, and run `bossctl reload`"
        ))
    }

    /// Returns that this server has no number for the order of preference, although the cluster has a
    /// program for it. If the file of this server lacks the program, `file_differs` says so.
    pub(super) fn no_score(&self, snapshot: &Snapshot) -> Option<String> {
        let (state, me) = (&snapshot.state, &snapshot.me);
        let is_compared = state.members.find(me).is_some_and(|it| it.kind == Kind::Voter);
        if !is_compared || state.policy.script.is_none() || snapshot.facts.health.score.is_some() {
            return None;
        }
        let program = self.config.score_program.as_ref()?;
        Some(format!(
            "{program} has given no number, so `prefer` leaves it out on all servers: `journalctl -u \
             bossd` on {me} shows why"
        ))
    }
}

#[cfg(test)]
mod tests {
    use control::model::{Check, CheckState};
    use election::NodeId;

    use super::*;
    use crate::config::{Source, Sources, parse};
    use crate::elector::peers::health::Health;
    use crate::elector::view::explain::tests::{background, snapshot};

    fn failing(name: &str, weight: Option<i16>) -> Check {
        Check {
            name: name.to_owned(),
            kind: "process".to_owned(),
            state: CheckState::Failing,
            weight,
            since_s: 7,
            said: Some("no such process".to_owned()),
        }
    }

    #[test]
    fn the_checks_of_each_member_count_for_its_priority_and_say_why_it_cannot_be_boss() {
        let mut background = background(Ok(()));
        background.checks = vec![failing("haproxy", None)].into();
        let alpha =
            Health { checks: vec![failing("web", Some(-50))], score: Some(3), ..Health::default() };
        background.set_health(NodeId::new("alpha"), alpha);
        let snapshot = Snapshot { ineligible: Some(Ineligible::Ill), ..snapshot() };
        let picture = background.paint(Moment::default(), snapshot, Vec::new());
        let status = picture.status();
        let alpha = status.member("alpha").expect("a member");
        assert_eq!((alpha.effective_priority, alpha.score), (Some(150), Some(3)));
        let why = "its check haproxy fails: no such process";
        assert_eq!((status.this.eligible, status.this.why_not.as_deref()), (false, Some(why)));
        assert_eq!(picture.health().checks, *background.checks);
    }

    #[test]
    fn a_voter_without_a_virtual_address_says_so_if_another_voter_has_one() {
        let mut background = background(Ok(()));
        let with_address = Health { has_address: true, ..Health::default() };
        let says_it = |background: &mut Background| {
            let picture = background.paint(Moment::default(), snapshot(), Vec::new());
            let alarms = picture.health().alarms;
            alarms.iter().any(|it| it.text.starts_with("beta: it has no [[address]], and alpha"))
        };
        background.set_health(NodeId::new("gamma"), with_address.clone());
        assert_eq!(background.no_address(&snapshot()), None, "gamma is a witness");
        background.set_health(NodeId::new("alpha"), with_address);
        assert!(says_it(&mut background));
        let file = "[cluster]\nname = \"web\"\n[[member]]\nname = \"beta\"\naddress = \
                    \"10.0.0.2:26770\"\n[[address]]\naddress = \"10.0.0.9\"\n";
        let cluster = Source { path: "cluster.toml".into(), text: file.to_owned() };
        let sources = Sources { cluster, node: None, directory: "/etc".into(), own_address: None };
        background.config = parse(&sources, "beta").expect("valid").into();
        assert!(!says_it(&mut background));
        assert!(background.paint(Moment::default(), snapshot(), Vec::new()).health().has_address);
    }

    #[test]
    fn a_server_without_a_number_for_the_order_of_preference_says_so() {
        let background = background(Ok(()));
        let mut snapshot = snapshot();
        assert_eq!(background.no_score(&snapshot), None, "the cluster has no such program");
        let mut state = (*snapshot.state).clone();
        state.policy.script = Some("/usr/bin/lag".to_owned());
        snapshot.state = std::sync::Arc::new(state);
        assert_eq!(background.no_score(&snapshot), None, "the file of this server has none");
        let mut config = background.config().clone();
        config.score_program = Some("/usr/bin/lag".to_owned());
        let background = Background { config: std::sync::Arc::new(config), ..background };
        let told = background.no_score(&snapshot).expect("it has printed nothing");
        assert!(told.starts_with("/usr/bin/lag has given no number"), "{told}");
        snapshot.facts.health.score = Some(0);
        assert_eq!(background.no_score(&snapshot), None);
    }
}
