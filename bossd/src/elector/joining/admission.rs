//! Decides whether a new server may join with its token. Each refusal says what is wrong and what to
//! do, because the operator reads it on the new server.

use control::interface::{Refusal, RefusalKind};
use control::joining::JoinRequest;
use election::{MemberChanges, Members, NodeId, Snapshot};

use crate::clock::utc;
use crate::config::{self, Source, Sources, canonical_of};
use crate::elector::view::picture::Picture;
use crate::ipc::tokens::KnownToken;

/// Returns the public key of the server, as `SubjectPublicKeyInfo`. The server has proved to have the
/// private key.
pub(super) fn check(
    picture: &Picture,
    token: &KnownToken,
    request: &JoinRequest,
    wall_s: u64,
) -> Result<Vec<u8>, Refusal> {
    let refused = |text| Refusal::new(RefusalKind::Refused, text);
    let (me, state) = (&picture.snapshot.me, &picture.snapshot.state);
    let (wanted, node) = (&token.node, &request.node);
    if wanted != node {
        return Err(refused(format!(
            "the token is for {wanted}, and this server calls itself {}: join with --name {wanted}, \
             or create another token on {me}",
            node.escape_debug()
        )));
    }
    check_clock(node, request.wall_s, me, wall_s).map_err(refused)?;
    let server_key = authority::requested_key(&request.request)
        .map_err(|error| refused(format!("the certificate request is invalid: {error}")))?;
    match &token.used {
        Some(used) if used.server_key != server_key => {
            let at = utc(used.at_s);
            return Err(refused(format!(
                "the token was used on {at}, and each token works once: create a new one on {me} \
                 with `bossctl token create --for NAME`"
            )));
        }
        Some(_) if state.members.find(&NodeId::new(node)).is_none() => {
            return Err(refused(format!(
                "{node} was removed after it joined with this token: create a new one on {me} with \
                 `bossctl token create --for {node}`"
            )));
        }
        Some(_) => {}
        None if is_taken(picture, node) => return Err(refused(taken(picture, node))),
        None => {}
    }
    if config::member_address(&request.address).map_err(refused)?.is_store() {
        return Err(refused(format!("{} is not the address of a server", request.address)));
    }
    if let Some(text) = &request.config {
        check_config(picture, node, text).map_err(refused)?;
    }
    Ok(server_key)
}

/// Returns whether another server has this name. A member that has never connected may be the one
/// that joins, and a new server can take the place of a lost one.
pub(in crate::elector) fn is_taken(picture: &Picture, node: &str) -> bool {
    let (snapshot, node) = (&picture.snapshot, NodeId::new(node));
    let member = snapshot.state.members.find(&node);
    member.is_some_and(|member| member.incarnation.is_some())
        && !(picture.is_lost(&node) && gives_votes_back(snapshot))
}

/// Returns whether a new server gets the vote of a lost one with its name (M5).
fn gives_votes_back(snapshot: &Snapshot) -> bool {
    snapshot.state.member_changes == MemberChanges::Automatic
}

/// The reason for refusing a name that is taken.
pub(in crate::elector) fn taken(picture: &Picture, node: &str) -> String {
    let snapshot = &picture.snapshot;
    if snapshot.state.member_changes == MemberChanges::Frozen {
        // No server can join, and no member can be removed. But any server with the certificate of
        // a voter reports its version.
        return format!(
            "{node} is the name of a member, and members cannot change until every voter has \
             connected with a version for that: upgrade and start bossd on all voters. If {node} is \
             lost for good, replace it without a token: give the new server its address, a \
             certificate from `bossctl ca issue {node}` and a copy of cluster.toml, and start bossd"
        );
    }
    let is_away = snapshot.peers.iter().any(|it| it.node.as_str() == node && !it.connected);
    let remedy = if !gives_votes_back(snapshot) {
        format!("first run `bossctl member remove {node}`")
    } else if is_away && snapshot.leader.is_none() {
        "the cluster needs a leader for that: see `bossctl status`, and \"A lost majority\" in \
         boss-runbook(7)"
            .to_owned()
    } else if is_away {
        let me = &snapshot.me;
        format!(
            "first switch that one off. {me} has no connection to it, but the leader has not \
             reported it as lost"
        )
    } else {
        "first switch that one off".to_owned()
    };
    format!(
        "{node} is the name of a member: choose another name. If the new server replaces that \
         member, {remedy}"
    )
}

/// Certificates depend on the clocks. A wrong one is easy to correct now, and hard to find later.
fn check_clock(node: &str, theirs: u64, me: &NodeId, ours: u64) -> Result<(), String> {
    let difference = theirs.abs_diff(ours);
    if difference <= MOST_CLOCK_DIFFERENCE_S {
        return Ok(());
    }
    let side = if theirs > ours { "ahead of" } else { "behind" };
    Err(format!(
        "the clock of {node} is {} {side} that of {me}: it says {}, and {me} has {}. Correct the \
         wrong one (timedatectl), then run the same command again",
        length(difference),
        utc(theirs),
        utc(ours)
    ))
}

/// Formats a time in the largest unit that fits, rounded down.
fn length(seconds: u64) -> String {
    let units = [(86_400, "day"), (3_600, "hour"), (60, "minute")];
    let (size, unit) =
        units.into_iter().find(|(size, _)| seconds >= *size).unwrap_or((1, "second"));
    let count = seconds / size;
    format!("{count} {unit}{}", if count == 1 { "" } else { "s" })
}

/// Checks a cluster.toml that exists on the new server. It must say what the cluster has agreed on.
/// Only the entry of the new server itself can differ.
fn check_config(picture: &Picture, node: &str, text: &str) -> Result<(), String> {
    let cluster = Source { path: "cluster.toml".into(), text: text.to_owned() };
    let sources = Sources { cluster, node: None, directory: "/etc/boss".into(), own_address: None };
    let remedy = format!("Move it away on {node}: `bossctl join` writes a new one");
    let found = config::parse(&sources, node)
        .map_err(|error| format!("the cluster.toml on {node} is invalid: {error}\n{remedy}"))?;
    let agreed = canonical_of(picture.background.cluster(), &picture.snapshot.state);
    let own = format!("member.{node}");
    let is_own =
        |key: &str| key.strip_prefix(&own).is_some_and(|it| it.is_empty() || it.starts_with('.'));
    let keys: Vec<_> = config::differing_keys(&agreed, &found.cluster.canonical)
        .into_iter()
        .filter(|key| !is_own(key) && !key.ends_with(".joined"))
        .collect();
    if !keys.is_empty() {
        let keys = keys.join(", ");
        return Err(format!(
            "the cluster.toml on {node} differs from the cluster in {keys}. {remedy}"
        ));
    }
    if new_servers_have_quorum(&found.cluster.state.members, &picture.snapshot.state.members, node)
    {
        return Err(format!(
            "in the cluster.toml on {node}, new servers have a majority of the votes, so they could \
             start a second cluster. {remedy}"
        ));
    }
    Ok(())
}

/// Returns whether `node` and the members that have never connected could found a cluster by its `file`.
fn new_servers_have_quorum(file: &Members, cluster: &Members, node: &str) -> bool {
    let is_new = |name: &NodeId| {
        name.as_str() == node || cluster.find(name).is_none_or(|it| it.incarnation.is_none())
    };
    let votes = file.iter().filter(|(name, _)| file.has_vote(name) && is_new(name));
    file.has_vote(&NodeId::new(node)) && votes.count() >= file.quorum()
}

/// A new certificate is valid from ten minutes ago.
const MOST_CLOCK_DIFFERENCE_S: u64 = 5 * 60;

#[cfg(test)]
mod tests;
