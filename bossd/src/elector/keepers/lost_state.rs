//! M8: a node that was in a started cluster and has lost its state directory. It starts with the
//! copy of the cluster's settings that it keeps beside its certificate. It founds no other cluster,
//! except together with all other voters if they have lost theirs too. The duties here
//! look whether these voters are connected. A new node founds none either
//! while a member of its file has started without it.

use std::path::PathBuf;

use election::{ClusterId, ClusterState, NodeId};
use tracing::warn;

use crate::config::{Attach, ClusterConfig, Config};
use crate::elector::driver::Driver;
use crate::ipc::{Part, StartUp};
use crate::journal;
use crate::state::settings_copy::{self, SettingsCopy};

/// What status says of such a node begins like this.
pub(in crate::elector) const LOST: &str = "its state directory is lost";
/// What status says of a new node that a started cluster does not list contains this.
pub(in crate::elector) const NO_SECOND: &str = "which starts no second one";

/// What a node starts with if it has lost its state directory.
pub struct LostState {
    /// The settings in the copy, if it lists this node, otherwise those of cluster.toml.
    pub(in crate::elector) cluster: ClusterConfig,
    /// Whether the copy lists this node.
    pub(in crate::elector) is_listed: bool,
    /// The path of the copy.
    copy: PathBuf,
}

/// Returns the copy of the settings that this server had when this elector started, if it is of a
/// cluster with such an id.
pub(in crate::elector) fn found_copy(
    start: &StartUp,
    config: &Config,
    clusters: &[ClusterId],
) -> Option<SettingsCopy> {
    // An observer that is not a member may have the copy from its time as one.
    let text = start.settings_copy.as_ref().filter(|_| config.node.attach != Attach::Follows)?;
    SettingsCopy::parse(text, &config.node.name).filter(|copy| copy.is_of(clusters))
}

impl LostState {
    pub(in crate::elector) fn new(copy: SettingsCopy, config: &Config) -> Self {
        Self {
            is_listed: copy.cluster.is_some(),
            cluster: copy.cluster.unwrap_or_else(|| config.cluster.clone()),
            copy: settings_copy::path(&config.tls.certificate),
        }
    }

    /// Says what this node waits for. `missing` are the voters that do not help to found a cluster.
    fn waits_for(&self, missing: &[&str]) -> String {
        let copy = self.copy.display();
        let anew = format!(
            "To start a new cluster instead, stop bossd on all servers. Then empty the state directory and \
             remove {copy} on all servers, delete a record in a store too, and start bossd again"
        );
        if !self.is_listed {
            return format!(
                "{LOST}, and it was no member of the cluster any more: `bossctl member add` on a \
                 member adds it again. {anew}"
            );
        }
        format!(
            "{LOST}, so it waits until it reaches the cluster. If all voters have lost theirs, the \
             cluster starts again when they are connected; missing: {}. {anew}",
            missing.join(", ")
        )
    }
}

impl Driver {
    /// Lets this node take part in elections, unless there may be another cluster already.
    pub(super) fn judge_founding(&mut self, state: &ClusterState) {
        let why = if state.is_unborn() {
            self.is_left_out(state).or_else(|| self.misses_voters(state))
        } else {
            self.lost_state = None;
            self.own_copy.outdates(state)
        };
        self.node.set_founds(why.is_none());
        self.node.set_outdated(self.own_copy.lost_version(state));
        if why == self.holds_back {
            return;
        }
        if let (Some(why), None) = (&why, &self.holds_back) {
            warn!(message_id = journal::NOT_READMITTED, "{why}");
        }
        self.holds_back.clone_from(&why);
        self.background.set_trouble(Part::State, why);
        self.pictured = None;
    }

    /// Returns what to do if a member in the file of this voter has a cluster that does not list it.
    fn is_left_out(&self, state: &ClusterState) -> Option<String> {
        let me = self.background.me();
        let other = self.peers.started_without_me().filter(|_| state.members.has_vote(me))?;
        Some(format!(
            "{other} runs a cluster without {me}, {NO_SECOND}. Add it there with `bossctl member add` \
             or `bossctl apply`. If that cluster is gone for good, stop bossd on {other}, and then \
             restart it on {me}"
        ))
    }

    /// Returns what a node waits for that has lost its state, unless no voter has one any more.
    fn misses_voters(&self, state: &ClusterState) -> Option<String> {
        let lost = self.lost_state.as_ref()?;
        let me = self.background.me();
        let others = state.members.voting().filter(|name| *name != me).map(NodeId::as_str);
        // N6: a record with the state of the cluster ends this. One without it is like a voter that has
        // lost its state.
        let store = state.members.store().map(|(name, _)| name.as_str());
        let founds = |name: &str| {
            if store == Some(name) { self.store.founds() } else { self.peers.founds(name) }
        };
        let missing: Vec<_> = others.filter(|name| !founds(name)).collect();
        (!lost.is_listed || !missing.is_empty()).then(|| lost.waits_for(&missing))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_without_its_state_says_what_it_waits_for_and_how_to_start_anew() {
        let background = crate::elector::view::explain::tests::background(Ok(()));
        let lost = |is_listed| LostState {
            cluster: background.config().cluster.clone(),
            is_listed,
            copy: "/etc/boss/tls/node.cluster".into(),
        };
        let told = lost(true).waits_for(&["alpha", "gamma"]);
        assert!(told.starts_with(LOST) && told.contains("missing: alpha, gamma."), "{told}");
        assert!(told.contains("remove /etc/boss/tls/node.cluster on all servers"), "{told}");
        assert!(lost(false).waits_for(&[]).contains("`bossctl member add`"));
    }
}
