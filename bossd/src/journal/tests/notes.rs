//! One note of each variant. A new variant does not compile until it is added here.

use election::{
    Epoch, HoldOffCause, Incarnation, Kind, NodeId, Note, Reason, Refusal, RoleName, Span, Term,
    Version, WayBack,
};

pub(super) fn all() -> Vec<Note> {
    let (node, term, epoch) = (NodeId::new("beta"), Term(7), Epoch(3));
    let (span, reason) = (Span::from_secs(1), Reason::LeaseOver);
    let (refusal, gamma) = (Refusal::OwnLease { left: span }, NodeId::new("gamma"));
    let all = vec![
        Note::RefusedVote { candidate: node.clone(), term, pre_vote: false, refusal },
        Note::Voted { candidate: node.clone(), term, ground: "" },
        Note::AttemptFailed { term, pre_vote: false, refusals: Vec::new() },
        Note::Yielded { to: node.clone() },
        Note::BecameLeader { term, votes: Vec::new(), ground: "" },
        Note::Following { leader: node.clone(), term },
        Note::SteppedDown { term, reason },
        Note::WaitingForFence { predecessor: None, left: span },
        Note::WindowClosed { how: "" },
        Note::Promoting { epoch },
        Note::BecameBoss { epoch, votes: Vec::new(), window: "" },
        Note::PromoteFailed { epoch },
        Note::Demoting { epoch, reason },
        Note::Fencing { epoch, reason },
        Note::Idle { epoch },
        Note::HandingOver { to: node.clone(), reason },
        Note::HandoverFailed { to: None },
        Note::PromiseEnded { node: node.clone(), term, rule: "" },
        Note::Unpromised { by: node.clone(), term },
        Note::Disbelieved { node: node.clone(), epoch },
        Note::Ignored { node: node.clone(), what: "", rule: "", why: "" },
        Note::Refreshing { term, rule: "" },
        Note::Refreshed { term, rule: "" },
        Note::Committed { version: Version::default() },
        Note::HeldOff { node: node.clone(), cause: HoldOffCause::Resigned, span },
        Note::HoldOffEnded { node: node.clone() },
        Note::UnknownIncarnation { node: node.clone(), incarnation: Incarnation(1), known: None },
        Note::NotReadmitted { known: None, way_back: WayBack::OldDirectory },
        Note::CorruptTerm { node: node.clone(), term },
        Note::DiskRefused,
        Note::DiskRecovered,
        Note::LettingGoFailed { epoch },
        Note::LeaseViolated { by: node.clone(), term },
        Note::NewLife { node: node.clone(), is_record: false },
        Note::Readmitted { node, kind: Kind::Voter },
        Note::NoMember,
        Note::FoundedAnew { term, is_member: true },
        Note::RolesShared { given: vec![(gamma, RoleName::new("green"))], lost: Vec::new() },
    ];
    for (at, note) in all.iter().enumerate() {
        assert_eq!(place(note), at, "{note}");
    }
    all
}

/// The index of the note in that list.
fn place(note: &Note) -> usize {
    match note {
        Note::RefusedVote { .. } => 0,
        Note::Voted { .. } => 1,
        Note::AttemptFailed { .. } => 2,
        Note::Yielded { .. } => 3,
        Note::BecameLeader { .. } => 4,
        Note::Following { .. } => 5,
        Note::SteppedDown { .. } => 6,
        Note::WaitingForFence { .. } => 7,
        Note::WindowClosed { .. } => 8,
        Note::Promoting { .. } => 9,
        Note::BecameBoss { .. } => 10,
        Note::PromoteFailed { .. } => 11,
        Note::Demoting { .. } => 12,
        Note::Fencing { .. } => 13,
        Note::Idle { .. } => 14,
        Note::HandingOver { .. } => 15,
        Note::HandoverFailed { .. } => 16,
        Note::PromiseEnded { .. } => 17,
        Note::Unpromised { .. } => 18,
        Note::Disbelieved { .. } => 19,
        Note::Ignored { .. } => 20,
        Note::Refreshing { .. } => 21,
        Note::Refreshed { .. } => 22,
        Note::Committed { .. } => 23,
        Note::HeldOff { .. } => 24,
        Note::HoldOffEnded { .. } => 25,
        Note::UnknownIncarnation { .. } => 26,
        Note::NotReadmitted { .. } => 27,
        Note::CorruptTerm { .. } => 28,
        Note::DiskRefused => 29,
        Note::DiskRecovered => 30,
        Note::LettingGoFailed { .. } => 31,
        Note::LeaseViolated { .. } => 32,
        Note::NewLife { .. } => 33,
        Note::Readmitted { .. } => 34,
        Note::NoMember => 35,
        Note::FoundedAnew { .. } => 36,
        Note::RolesShared { .. } => 37,
    }
}
