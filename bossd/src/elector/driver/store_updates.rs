//! The member that is a record in a store: tells [`StoreMember`](crate::elector::store::StoreMember)
//! about the members, the certificates and the other servers, and has it checked.

use election::{ClusterId, Moment, Node, NodeId, Standing};
use tokio::sync::watch;

use super::Driver;
use crate::config::Attach;
use crate::elector::control::{ControlRequest, Request};
use crate::elector::orders::MemberWarnings;
use crate::elector::peers::Peers;
use crate::elector::store::{Rival, StoreNews};
use crate::elector::view::picture::Background;
use crate::elector::view::store_status;
use crate::ipc::Part;
use crate::ipc::store::StoreFiles;
use crate::state::record::RecordText;
use crate::tls::TlsMaterial;

impl Driver {
    #[inline(never)]
    pub(super) fn handle_store(&mut self, news: StoreNews) {
        if let Some((request, rival)) = self.store.handle(&mut self.node, news) {
            self.found_anew(request, rival);
        }
        self.pictured = None;
    }

    /// M7: a command that founds the cluster anew waits for a read of the record.
    #[inline(never)]
    pub(super) fn handle_new_cluster(&mut self, request: ControlRequest) {
        if let Some(copy) = self.own_copy.with_other_store(self.node.state()) {
            self.found_anew(request, Rival::Unread(copy));
        } else if let Some(request) = self.store.find_rival(request, &self.node) {
            self.found_anew(request, Rival::None);
        }
    }

    fn found_anew(&mut self, request: ControlRequest, rival: Rival) {
        let warnings =
            MemberWarnings { rival, ..self.background.warnings(&self.node.state().members) };
        self.forwards.take(Request::Change(request), &mut self.node, &self.peers, &warnings);
    }

    /// Handles a change of the cluster state, which may have another store.
    pub(in crate::elector) fn follow_store(&mut self) {
        if self.background.config().node.attach == Attach::Follows {
            // An observer that is not a member only hears from the members how the store is.
            return;
        }
        let (background, peers, tls) = (&self.background, &self.peers, &self.tls);
        self.store.follow(&mut self.node, |place| record_text(place, background, peers, tls));
        self.background.set_trouble(Part::Store, self.store.trouble());
    }

    /// Uses the certificates in use, and other files for the store if there are any.
    pub(super) fn renew_store(&mut self, files: Option<StoreFiles>) {
        if files.is_some() {
            self.background.set_trouble(Part::RefusedStoreFiles, None);
        }
        let (background, peers, tls) = (&self.background, &self.peers, &self.tls);
        self.store.renew(files, |place| record_text(place, background, peers, tls));
        self.background.set_trouble(Part::Store, self.store.trouble());
    }

    /// Has the files of a reload tried if this server depends on the store. Otherwise they may be for the
    /// next store. Returns a wait for another thread, which tells why the trial has failed.
    pub(super) fn try_store_files(
        &self,
        files: Option<&StoreFiles>,
    ) -> impl FnOnce() -> Result<(), String> + use<> {
        let me = self.background.me();
        let is_alone = other_voting_servers(&self.node, me).next().is_none();
        let files = files.filter(|_| is_alone || !all_are_here(&self.node, me));
        let tried = files.and_then(|files| self.store.try_files(files, &self.node));
        move || tried.and_then(|tried| tried.blocking_recv().ok()).unwrap_or(Ok(()))
    }

    /// Handles a trial that has failed, and returns the answer for the reload. The status warns too, because
    /// a signal gets no answer.
    pub(super) fn refuse_store_files(&mut self, why: &str) -> String {
        let alarm = "a reload has refused the new [store] credentials or ca, but a restart would use \
                     them: check them, and run `bossctl reload --wait`";
        self.background.set_trouble(Part::RefusedStoreFiles, Some(alarm.to_owned()));
        let why = why.strip_suffix(::store::RELOAD).unwrap_or(why).trim_end();
        format!(
            "no other server with a vote is connected, so this one needs the store. Do not restart bossd \
             with the new [store] credentials or ca, because their trial has failed: {why}"
        )
    }

    /// Has the store checked or read if it is time for that.
    pub(in crate::elector) fn check_store(&mut self, now: Moment) {
        let (node, me) = (&self.node, self.background.me());
        if !store_status::is_read_by(me, node.state()) {
            return;
        }
        self.store.check_if_due(now, node, || all_are_here(node, me));
        let is_full = |(boss, _)| self.background.has_full_disk(&boss);
        // Only the leader makes a new record.
        let is_missed = || {
            node.standing() == Standing::Leader
                && self.background.misses_record(&node.state().members)
        };
        if self.store.is_member() && (node.known_boss(now).is_some_and(is_full) || is_missed()) {
            self.store.watch_closely(now);
        }
    }
}

/// Returns whether the other servers with a vote are connected, and their votes count.
fn all_are_here(node: &Node, me: &NodeId) -> bool {
    other_voting_servers(node, me).all(|name| node.is_connected_and_known(name))
}

fn other_voting_servers<'n>(node: &'n Node, me: &NodeId) -> impl Iterator<Item = &'n NodeId> {
    let servers = node.state().members.iter().filter(|(_, member)| !member.address.is_store());
    servers.filter(move |(name, member)| member.kind.votes() && *name != me).map(|(name, _)| name)
}

/// Returns how this server writes and reads the record at this address.
fn record_text(
    place: &str,
    background: &Background,
    peers: &Peers,
    tls: &watch::Sender<TlsMaterial>,
) -> RecordText {
    let own = background.cluster_id();
    let ids = peers.cluster_ids();
    let others = ids.iter().copied().map(ClusterId).filter(|id| *id != own);
    RecordText {
        place: place.to_owned(),
        cluster: background.cluster().to_owned(),
        ids: std::iter::once(own).chain(others).collect(),
        tls: tls.borrow().clone(),
    }
}
