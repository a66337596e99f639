//! M8: the copy of the cluster's settings that this node keeps outside of its state directory. The
//! duties here have it written, and notice a state directory that is dangerously older than it.

use std::path::PathBuf;

use election::{Address, ClusterId, ClusterState, Ineligible, LastVoters, NodeId, Version};

use crate::config::{Attach, Config};
use crate::elector::driver::Driver;
use crate::ipc::ToExecutor;
use crate::state::settings_copy::{self, SettingsCopy};

/// What status says of a node with such a state directory begins like this.
pub(in crate::elector) const OUTDATED: &str = Ineligible::OUTDATED;

/// What the elector knows of the copy.
#[derive(Default)]
pub struct OwnCopy {
    path: PathBuf,
    /// `None` if there is no copy of this cluster, or if it is from a version that named no voters.
    voters: Option<LastVoters>,
    /// The store in the copy at the start.
    store: Option<Address>,
    /// The version of the state that was copied last.
    copied: Option<Version>,
    /// The last text that the executor got.
    sent: String,
}

impl OwnCopy {
    /// `found` is the copy of this cluster at the start.
    pub(in crate::elector) fn new(found: Option<&SettingsCopy>, config: &Config) -> Self {
        Self {
            path: settings_copy::path(&config.tls.certificate),
            voters: found.and_then(|copy| copy.voters.clone()),
            store: found.and_then(|copy| store_of(&copy.cluster.as_ref()?.state)).cloned(),
            copied: None,
            sent: String::new(),
        }
    }

    /// Returns the version of the copy, if the voters in `state` could elect a boss beside its voters.
    pub(in crate::elector) fn lost_version(&self, state: &ClusterState) -> Option<Version> {
        self.voters.as_ref()?.lost_version(state)
    }

    /// In that case, returns the path of the copy if it names a store that `state` does not.
    pub(in crate::elector) fn with_other_store(&self, state: &ClusterState) -> Option<PathBuf> {
        let is_other = self.store.is_some() && self.store.as_ref() != store_of(state);
        (is_other && self.lost_version(state).is_some()).then(|| self.path.clone())
    }

    /// Returns what this node waits for in that case.
    pub(in crate::elector) fn outdates(&self, state: &ClusterState) -> Option<String> {
        let later = self.voters.as_ref().filter(|voters| voters.outdate(state))?;
        let names: Vec<_> = later.names.iter().map(NodeId::as_str).collect();
        let (names, copy) = (names.join(", "), self.path.display());
        Some(format!(
            "{OUTDATED}, like one from a backup: {copy} says that the voters were {names} later. So it \
             waits for a boss with a newer one. If no server has one any more, switch off all other \
             servers, delete a record in a store, and run `bossctl force-new-cluster` here"
        ))
    }
}

fn store_of(state: &ClusterState) -> Option<&Address> {
    state.members.store().map(|(_, store)| &store.address)
}

impl Driver {
    /// Looks at the copy when a new version is on the disk.
    pub(super) fn keep_copy(&mut self) {
        if self.own_copy.copied != Some(self.node.kept_state().version) {
            self.copy_settings();
        }
    }

    /// Has the settings and members of the cluster copied, if they have changed.
    #[inline(never)]
    pub(in crate::elector) fn copy_settings(&mut self) {
        // A version that the disk may still refuse would make the state look like a backup.
        let (state, copy) = (self.node.kept_state(), &mut self.own_copy);
        copy.copied = Some(state.version);
        let node = &self.background.config().node;
        // An observer that is not a member takes the settings from the members each time.
        let needs_none = state.is_unborn() || node.shadow || node.attach == Attach::Follows;
        // The next start must find the later settings too.
        if needs_none || copy.lost_version(state).is_some() {
            return;
        }
        let known = copy.voters.take();
        let voters = copy.voters.insert(LastVoters::after(known, state));
        let clusters: Vec<_> = self.peers.cluster_ids().iter().copied().map(ClusterId).collect();
        let text = settings_copy::text(&clusters, voters, self.background.cluster(), state);
        if copy.sent != text && self.executor.send(ToExecutor::CopySettings(text.clone())) {
            copy.sent = text;
        }
    }
}
