//! The network between the nodes of a playground. Every datagram passes through this relay, which
//! can drop it, separately for each direction. So partitions need neither root nor a test switch in
//! bossd.
//!
//! ```text
//! node i, port Pi ---> front of j, port Rj ---> pair (i, j), port Sij ---> node j, port Pj
//!                 <---                     <---                       <---
//! ```
//!
//! Every configuration file contains Rj as the address of member j. The relay identifies the sender
//! by its source port Pi. Node j sees i at the address Sij and replies to it.

use std::io;
use std::net::{Ipv4Addr, SocketAddr, UdpSocket};
use std::os::fd::AsFd;
use std::os::unix::net::UnixStream;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, JoinHandle};

use nix::errno::Errno;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};

/// The running relay of a cluster. It stops on drop.
#[derive(Debug)]
pub struct Relay {
    fronts: Vec<SocketAddr>,
    cuts: Arc<Cuts>,
    // Closing it stops the thread.
    lifeline: Option<UnixStream>,
    thread: Option<JoinHandle<()>>,
}

impl Relay {
    /// Starts a relay between the nodes that listen at `nodes`.
    pub fn start(nodes: &[SocketAddr]) -> io::Result<Self> {
        let count = nodes.len();
        let mut sockets = Vec::new();
        for to in 0..count {
            sockets.push(Socket { place: SocketRole::Front { to }, socket: bind()? });
        }
        let fronts = sockets.iter().map(|it| it.socket.local_addr()).collect::<Result<_, _>>()?;
        for (from, to) in (0..count).flat_map(|from| (0..count).map(move |to| (from, to))) {
            // This includes unused pairs of a node with itself, to keep the index simple.
            sockets.push(Socket { place: SocketRole::Pair { from, to }, socket: bind()? });
        }
        let flags = (0..count * count).map(|_| AtomicBool::new(false)).collect();
        let cuts = Arc::new(Cuts { count, flags });
        let (lifeline, end) = UnixStream::pair()?;
        let board = Board { nodes: nodes.to_vec(), sockets, cuts: Arc::clone(&cuts), end };
        let thread = thread::Builder::new().name("relay".to_owned()).spawn(move || board.run())?;
        Ok(Self { fronts, cuts, lifeline: Some(lifeline), thread: Some(thread) })
    }

    /// Returns the address of member `to` that all members use.
    pub fn front(&self, to: usize) -> SocketAddr {
        self.fronts[to]
    }

    /// Drops the datagrams from `from` to `to`, or stops doing so. The other direction is
    /// independent.
    pub fn set_cut(&self, from: usize, to: usize, cut: bool) {
        self.cuts.flag(from, to).store(cut, Ordering::Relaxed);
    }

    /// Returns whether datagrams from `from` to `to` are dropped.
    pub fn is_cut(&self, from: usize, to: usize) -> bool {
        self.cuts.flag(from, to).load(Ordering::Relaxed)
    }
}

impl Drop for Relay {
    fn drop(&mut self) {
        drop(self.lifeline.take());
        if let Some(thread) = self.thread.take() {
            // The thread returns nothing, and a panic has already been printed.
            drop(thread.join());
        }
    }
}

#[derive(Debug)]
struct Cuts {
    count: usize,
    flags: Vec<AtomicBool>,
}

impl Cuts {
    fn flag(&self, from: usize, to: usize) -> &AtomicBool {
        &self.flags[from * self.count + to]
    }
}

/// The role of a socket in the relay.
#[derive(Clone, Copy, Debug)]
enum SocketRole {
    /// The address of a member.
    Front { to: usize },
    /// The address at which member `to` sees member `from`.
    Pair { from: usize, to: usize },
}

struct Socket {
    place: SocketRole,
    socket: UdpSocket,
}

struct Board {
    nodes: Vec<SocketAddr>,
    sockets: Vec<Socket>,
    cuts: Arc<Cuts>,
    end: UnixStream,
}

impl Board {
    fn run(&self) {
        let mut datagram = vec![0; LARGEST_DATAGRAM];
        let descriptors = self.sockets.iter().map(|it| it.socket.as_fd()).chain([self.end.as_fd()]);
        let mut polled: Vec<_> = descriptors.map(|it| PollFd::new(it, PollFlags::POLLIN)).collect();
        loop {
            match poll(&mut polled, PollTimeout::NONE) {
                Err(Errno::EINTR) => continue,
                Err(_) => return,
                Ok(_) => {}
            }
            let ready = |it: &PollFd<'_>| it.any().unwrap_or(true);
            if polled.last().is_some_and(ready) {
                return;
            }
            for (socket, _) in self.sockets.iter().zip(&polled).filter(|(_, polled)| ready(polled))
            {
                self.pass_on(socket, &mut datagram);
            }
        }
    }

    /// Forwards the datagrams that wait at a socket.
    fn pass_on(&self, at: &Socket, datagram: &mut [u8]) {
        for _ in 0..DATAGRAMS_PER_TURN {
            let Ok((length, sender)) = at.socket.recv_from(datagram) else { return };
            if let Some((through, to)) = self.route(at.place, sender) {
                // A failed send counts as a lost datagram.
                drop(self.sockets[through].socket.send_to(&datagram[..length], to));
            }
        }
    }

    /// Returns the index of the outgoing socket and the address of the receiver, or `None` to drop
    /// the datagram.
    fn route(&self, place: SocketRole, sender: SocketAddr) -> Option<(usize, SocketAddr)> {
        let count = self.nodes.len();
        let (from, to, through) = match place {
            SocketRole::Front { to } => {
                let from = self.nodes.iter().position(|node| *node == sender)?;
                (from, to, count + from * count + to)
            }
            // A reply to a pair socket is for the node that this socket represents.
            SocketRole::Pair { from, to } => {
                (self.nodes[to] == sender).then_some((to, from, to))?
            }
        };
        let cut = self.cuts.flag(from, to).load(Ordering::Relaxed);
        (!cut).then(|| (through, self.nodes[to]))
    }
}

fn bind() -> io::Result<UdpSocket> {
    let socket = UdpSocket::bind((Ipv4Addr::LOCALHOST, 0))?;
    socket.set_nonblocking(true)?;
    Ok(socket)
}

/// The maximum size of a UDP datagram.
const LARGEST_DATAGRAM: usize = 65_536;
/// Limits the datagrams per turn, so that one busy pair does not delay the others.
const DATAGRAMS_PER_TURN: u32 = 64;

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    struct Pair {
        nodes: Vec<UdpSocket>,
        relay: Relay,
    }

    fn pair() -> Pair {
        let nodes: Vec<_> =
            (0..2).map(|_| UdpSocket::bind("127.0.0.1:0").expect("bound")).collect();
        for node in &nodes {
            node.set_read_timeout(Some(Duration::from_secs(5))).expect("set");
        }
        let addresses: Vec<_> = nodes.iter().map(|it| it.local_addr().expect("bound")).collect();
        Pair { nodes, relay: Relay::start(&addresses).expect("started") }
    }

    impl Pair {
        fn receive(&self, at: usize) -> (Vec<u8>, SocketAddr) {
            let mut bytes = [0; 64];
            let (length, from) = self.nodes[at].recv_from(&mut bytes).expect("received");
            (bytes[..length].to_vec(), from)
        }
    }

    #[test]
    fn a_datagram_and_its_reply_are_relayed() {
        let pair = pair();
        pair.nodes[0].send_to(b"ping", pair.relay.front(1)).expect("sent");
        let (ping, seen_as) = pair.receive(1);
        assert_eq!(ping, b"ping");
        pair.nodes[1].send_to(b"pong", seen_as).expect("sent");
        assert_eq!(pair.receive(0), (b"pong".to_vec(), pair.relay.front(1)));
    }

    #[test]
    fn a_cut_drops_one_direction_including_replies() {
        let pair = pair();
        pair.relay.set_cut(1, 0, true);
        assert!(pair.relay.is_cut(1, 0) && !pair.relay.is_cut(0, 1));
        pair.nodes[0].send_to(b"there", pair.relay.front(1)).expect("sent");
        let (_, seen_as) = pair.receive(1);
        pair.nodes[1].send_to(b"lost answer", seen_as).expect("sent");
        pair.nodes[1].send_to(b"lost", pair.relay.front(0)).expect("sent");
        // This many datagrams take more than two full turns of the relay's loop. When the last one
        // arrives, the relay has processed everything that was sent before the first.
        for _ in 0..=2 * DATAGRAMS_PER_TURN {
            pair.nodes[0].send_to(b"again", pair.relay.front(1)).expect("sent");
            assert_eq!(pair.receive(1).0, b"again");
        }
        pair.relay.set_cut(1, 0, false);
        pair.nodes[1].send_to(b"healed", seen_as).expect("sent");
        assert_eq!(pair.receive(0).0, b"healed");
    }

    #[test]
    fn datagrams_of_unknown_senders_are_not_relayed() {
        let pair = pair();
        let stranger = UdpSocket::bind("127.0.0.1:0").expect("bound");
        stranger.send_to(b"stranger", pair.relay.front(1)).expect("sent");
        pair.nodes[0].send_to(b"friend", pair.relay.front(1)).expect("sent");
        assert_eq!(pair.receive(1).0, b"friend");
    }
}
