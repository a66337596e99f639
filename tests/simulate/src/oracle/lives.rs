//! 9.15: after the first commit, an incarnation that the cluster does not know does not count. Its
//! votes do not count, it does not lead, and its disk does not make a commit (9.5 checks that). For
//! 9.14, another incarnation of a voter is another vote.

use election::{NodeId, Term};
use world::HostId;

use super::Verdict;
use super::one_vote::OneVote;
use crate::host::Host;

/// `votes`: the nodes that voted for the winner, as it reports them.
pub(super) fn leads(
    votes: &[NodeId],
    given: &OneVote,
    leader: HostId,
    term: Term,
    hosts: &[Host],
) -> Verdict {
    let here = &hosts[leader];
    let Some(elector) = &here.elector else { return Ok(()) };
    let state = elector.node.state();
    let name = &here.name;
    if !state.knows(name, here.incarnation) {
        return Err(format!("9.15: {name} leads term {term}, its life unknown to the cluster"));
    }
    let counts = |voter: &&NodeId| {
        // A voter without a host is the record in a store.
        let host = hosts.iter().position(|host| host.name == **voter).unwrap_or(hosts.len());
        let life = given.incarnation(host, term, name);
        life.is_some_and(|life| state.knows(voter, life))
    };
    let count = votes.iter().filter(|v| state.members.has_vote(v)).filter(counts).count();
    if count >= state.members.quorum() {
        Ok(())
    } else {
        Err(format!("9.15: {name} leads term {term} by {count} votes of lives that count"))
    }
}
