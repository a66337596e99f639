//! Passes on what discovery finds: other addresses of members to the peer layer, and servers that
//! are not members to the candidates in status. With `auto-join`, the leader adds such servers as
//! observers.

use election::{
    Address, Command, DEFAULT_PRIORITY, Kind, MemberChange, MemberChanges, Moment, NodeId, Standing,
};
use tracing::info;

use crate::clock;
use crate::elector::discovery::{AnnouncedServer, Finding};
use crate::elector::driver::Driver;
use crate::elector::orders::members::size::too_long;
use crate::elector::peers::PeerAddress;
use crate::journal;

impl Driver {
    /// Handles all findings since the last call, and looks up names if it is time for that.
    pub(crate) fn look_for_servers(&mut self, now: Moment) {
        if !self.discovery.is_on() {
            return;
        }
        let (me, members) = (self.background.me(), &self.node.state().members);
        let has_vote = self.background.config().cluster.state.members.has_vote(me);
        self.discovery.set_can_join(self.unborn && !has_vote);
        // Two observers need no connection.
        let votes = members.has_vote(me);
        let is_missing = members.iter().any(|(node, member)| {
            let is_needed = votes || member.kind.votes();
            let is_server = node != me && !member.address.is_store();
            is_needed && is_server && !self.node.is_connected(node)
        });
        self.discovery.look_up(now, is_missing);
        let mut has_news = false;
        while let Some(finding) = self.discovery.next(now) {
            has_news |= match finding {
                Finding::Server { server, is_news, is_logged } => {
                    self.handle_server(&server, is_logged);
                    is_news
                }
                Finding::Other => true,
            };
        }
        if has_news {
            self.pass_on_addresses();
        }
        if let Some(status) = self.discovery.status(now, has_news) {
            self.background.discovery = status;
        }
    }

    /// Tells the peer layer where else the members may be.
    pub(super) fn pass_on_addresses(&self) {
        for PeerAddress { name, address, .. } in self.roster.members() {
            self.peers.set_found(&name, self.discovery.addresses_of(&name, &address));
        }
    }

    /// Handles an announcement. `is_logged` is set for a new server or address.
    fn handle_server(&mut self, server: &AnnouncedServer, is_logged: bool) {
        let AnnouncedServer { node, address, .. } = server;
        if let Some(member) = self.node.state().members.find(&NodeId::new(node)) {
            if is_logged && matches!(member.address, Address::Ip(listed) if listed != *address) {
                info!(
                    "{node} announces the address {address}, but the list of members has {}: \
                     correct it with `bossctl member set-address {node} {address}`",
                    member.address
                );
            }
            return;
        }
        // A server that was removed does not wait to be added.
        if server.can_join {
            let version = Some(server.version.clone());
            self.background.note_candidate(node, &address.to_string(), version, None);
        }
        if is_logged {
            info!(
                message_id = journal::CANDIDATE,
                "{node} at {address} has a certificate of this cluster and is not a member"
            );
        }
        self.add_observer(server, is_logged);
    }

    /// Handles a new server that has tried to connect. If it has found the cluster by DNS or by its
    /// file, it may send no announcements.
    pub(crate) fn handle_candidate(
        &mut self,
        node: String,
        address: &str,
        version: Option<String>,
        can_join: bool,
    ) {
        if let (Ok(address), Some(version)) = (address.parse(), version) {
            self.add_observer(&AnnouncedServer { node, address, version, can_join }, true);
        }
    }

    /// Adds a new server to the cluster if this node leads and may do that. Until it is a member,
    /// each of its announcements leads here again, and one attempt to connect in a minute.
    fn add_observer(&mut self, server: &AnnouncedServer, is_logged: bool) {
        let is_wanted = self.background.config().discovery.auto_join && server.can_join;
        // A voter of the first release would not understand the list (PROTOCOL.md 6).
        let is_possible = self.node.standing() == Standing::Leader
            && self.node.state().member_changes != MemberChanges::Frozen
            && !self.node.spares_disk(clock::now());
        if !is_wanted || !is_possible {
            return;
        }
        let node = &server.node;
        if self.node.state().removed.contains(&NodeId::new(node)) {
            if is_logged {
                info!("{node} was removed, so only `bossctl member add` adds it again");
            }
            return;
        }
        let change = MemberChange::Add {
            node: NodeId::new(node),
            address: Address::Ip(server.address),
            priority: DEFAULT_PRIORITY,
            kind: Kind::Observer,
            at_s: Some(clock::wall_s()),
        };
        let why_not = too_long(&change, self.node.state());
        let mut add = |change| self.node.handle_command(clock::now(), 0, Command::Member(change));
        match why_not.map_or_else(|| add(change).map_err(|error| error.to_string()), Err) {
            Ok(_) => info!(
                message_id = journal::AUTO_JOIN,
                "adding {node} at {} as an observer ([discovery] auto-join)", server.address
            ),
            Err(error) if is_logged => info!("{node} cannot be added as an observer: {error}"),
            Err(_) => {}
        }
    }
}
