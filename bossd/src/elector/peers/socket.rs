//! The UDP socket below QUIC. Connections that this node starts always leave from the address
//! chosen for them, even if a hook adds other addresses later. Errors of the system are stored and
//! explain later why a link failed, instead of a log line per packet.
//!
//! One call receives all packets that have arrived, and one call sends a packet.

use std::collections::BTreeMap;
use std::fmt;
use std::future::Future;
use std::io::{self, ErrorKind, IoSliceMut};
use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use nix::errno::Errno;
use nix::sys::socket::{setsockopt, sockopt};
use quinn::udp::{BATCH_SIZE, RecvMeta, Transmit, UdpSocketState};
use quinn::{AsyncUdpSocket, UdpPoller};
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;
use tokio::time::sleep;

#[derive(Debug)]
pub(super) struct Socket {
    /// Tells only when packets have arrived. A UDP socket that is also watched for room wakes the
    /// thread once more after each packet that it has sent.
    io: AsyncFd<UdpSocket>,
    state: UdpSocketState,
    /// The system had no room for the last packet.
    is_full: AtomicBool,
    /// The destinations to which this node has started a connection.
    routes: Mutex<BTreeMap<SocketAddr, PathState>>,
}

/// What is known about the path to a destination.
#[derive(Debug, Default, Clone, Copy)]
struct PathState {
    /// The address of this host to send from, or `None` to let the system choose.
    from: Option<IpAddr>,
    /// The error for the last packet, if the system did not send it.
    refused: Option<Errno>,
}

impl Socket {
    /// Binds the socket. Needs a running tokio runtime with IO.
    pub(super) fn bind(listen: SocketAddr) -> io::Result<Self> {
        let socket = UdpSocket::bind(listen)?;
        socket.set_nonblocking(true)?;
        let state = UdpSocketState::new((&socket).into())?;
        // The system must not join packets (see `max_receive_segments`). One that refuses this never does.
        let _ = setsockopt(&socket, sockopt::UdpGroSegment, &false);
        // The system grants what `net.core.wmem_max` and `rmem_max` allow: twice the usual size or more.
        state.set_send_buffer_size((&socket).into(), BUFFER)?;
        state.set_recv_buffer_size((&socket).into(), BUFFER)?;
        let io = watch(socket, Interest::READABLE)?;
        Ok(Self { io, state, is_full: AtomicBool::new(false), routes: Mutex::default() })
    }

    /// Sets the source address for connections to `to` that this node starts.
    pub(super) fn send_from(&self, to: SocketAddr, from: Option<IpAddr>) {
        let mut routes = self.lock();
        if routes.len() >= MAX_ROUTES {
            routes.clear();
        }
        routes.insert(canonical(to), PathState { from, refused: None });
    }

    /// Returns the error for the last packet to `to`, if the system did not send it.
    pub(super) fn refused(&self, to: SocketAddr) -> Option<Errno> {
        self.lock().get(&canonical(to))?.refused
    }

    /// Waits until the system has room for another packet.
    async fn has_room(&self) {
        // The system can refuse a packet although there is room, for example until IPsec has a key.
        // Without a pause, the thread would then be busy with attempts.
        sleep(BRIEFLY).await;
        // A second descriptor, because the first one does not tell this. If none is left, the pause
        // has to do: an error here would end the connection.
        let second = self.io.get_ref().try_clone();
        if let Ok(second) = second.and_then(|second| watch(second, Interest::WRITABLE)) {
            let _ready = second.writable().await;
        }
        self.is_full.store(false, Ordering::Relaxed);
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<SocketAddr, PathState>> {
        // A panic aborts the process, so the data behind this lock is always consistent.
        self.routes.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl AsyncUdpSocket for Socket {
    fn create_io_poller(self: Arc<Self>) -> Pin<Box<dyn UdpPoller>> {
        Box::pin(Writable { socket: self, waiting: None })
    }

    /// Returns an error only if the caller must wait. QUIC detects lost packets itself and sends
    /// them again.
    fn try_send(&self, transmit: &Transmit<'_>) -> io::Result<()> {
        let to = transmit.destination;
        // An answer leaves from the address that received the packet.
        let src_ip = transmit.src_ip.or_else(|| {
            let from = self.lock().get(&canonical(to))?.from?;
            Some(match (from, to) {
                // A dual-stack socket needs IPv4 addresses in their mapped form.
                (IpAddr::V4(from), SocketAddr::V6(_)) => from.to_ipv6_mapped().into(),
                _ => from,
            })
        });
        let transmit = Transmit { src_ip, ..transmit.clone() };
        match self.state.try_send(self.io.get_ref().into(), &transmit) {
            Err(error) if error.kind() == ErrorKind::WouldBlock => {
                self.is_full.store(true, Ordering::Relaxed);
                Err(error)
            }
            done => {
                let error = done.err().and_then(|error| error.raw_os_error());
                if let Some(route) = self.lock().get_mut(&canonical(to)) {
                    route.refused = error.map(Errno::from_raw);
                }
                Ok(())
            }
        }
    }

    fn poll_recv(
        &self,
        context: &mut Context<'_>,
        buffers: &mut [IoSliceMut<'_>],
        meta: &mut [RecvMeta],
    ) -> Poll<io::Result<usize>> {
        loop {
            let mut ready = ready!(self.io.poll_read_ready(context))?;
            match self.state.recv(self.io.get_ref().into(), buffers, meta) {
                Ok(count) => {
                    // With room for more, the system had no more. Another call would only say so.
                    // A full batch says nothing, and no event would tell about the rest.
                    if count < buffers.len().min(BATCH_SIZE) {
                        ready.clear_ready();
                    }
                    return Poll::Ready(Ok(count));
                }
                Err(error) if error.kind() == ErrorKind::WouldBlock => ready.clear_ready(),
                // This belongs to a packet that was sent earlier. The next packet may be ready.
                Err(_) => {}
            }
        }
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.io.get_ref().local_addr()
    }

    fn max_transmit_segments(&self) -> usize {
        self.state.max_gso_segments()
    }

    /// For packets that the system has joined, QUIC would reserve 3 MB. Little of that is used, but a host
    /// with transparent huge pages then gives it 2 MB.
    fn max_receive_segments(&self) -> usize {
        1
    }

    fn may_fragment(&self) -> bool {
        self.state.may_fragment()
    }
}

/// Waits until the socket can send again, if it cannot.
struct Writable {
    socket: Arc<Socket>,
    waiting: Option<WritableFuture>,
}

type WritableFuture = Pin<Box<dyn Future<Output = ()> + Send + Sync>>;

impl UdpPoller for Writable {
    fn poll_writable(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.waiting.is_none() && !self.socket.is_full.load(Ordering::Relaxed) {
            return Poll::Ready(Ok(()));
        }
        let socket = Arc::clone(&self.socket);
        let wait = || -> WritableFuture { Box::pin(async move { socket.has_room().await }) };
        ready!(self.waiting.get_or_insert_with(wait).as_mut().poll(context));
        self.waiting = None;
        Poll::Ready(Ok(()))
    }
}

impl fmt::Debug for Writable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Writable").field(&self.socket).finish()
    }
}

/// Watches a socket for one kind of event.
#[expect(
    deprecated,
    reason = "its successor is unsafe for the sake of types whose descriptor can change; a \
              UdpSocket owns one descriptor for its whole life"
)]
fn watch(socket: UdpSocket, events: Interest) -> io::Result<AsyncFd<UdpSocket>> {
    AsyncFd::with_interest(socket, events)
}

/// Returns the same address for both kinds of socket.
fn canonical(address: SocketAddr) -> SocketAddr {
    SocketAddr::new(address.ip().to_canonical(), address.port())
}

/// More than the largest cluster has addresses, with those that discovery finds. When it is reached,
/// all are forgotten, and open connections leave from the address that the system chooses.
const MAX_ROUTES: usize = 2_048;
/// Packets to a host that is off wait for three seconds in the send buffer, for an answer to ARP. If it is
/// full, no heartbeat leaves. The replies of all members must fit into the other one. This reserves no
/// memory.
const BUFFER: usize = 1024 * 1024;
/// The shortest pause before another attempt to send.
const BRIEFLY: Duration = Duration::from_millis(1);

#[cfg(test)]
mod tests {
    use std::future::poll_fn;
    use std::net::Ipv4Addr;
    use std::time::Instant;

    use election::Span;

    use super::*;
    use crate::clock;
    use crate::testing::{alone, waits};

    fn transmit(to: SocketAddr) -> Transmit<'static> {
        Transmit { destination: to, ecn: None, contents: b"quic", segment_size: None, src_ip: None }
    }

    #[tokio::test]
    async fn packets_leave_from_the_address_that_was_chosen_for_their_way() {
        let there = std::net::UdpSocket::bind("127.0.0.1:0").expect("the loopback is up");
        let to = there.local_addr().expect("bound");
        let chosen = Ipv4Addr::new(127, 0, 0, 7);
        for listen in ["0.0.0.0:0", "[::]:0"] {
            let Ok(socket) = Socket::bind(listen.parse().expect("an address")) else {
                println!("SKIPPED packets_leave_from_the_address: there is no {listen} here");
                continue;
            };
            // The form that QUIC uses on a dual-stack socket.
            let named = if listen.starts_with('[') {
                SocketAddr::new(Ipv4Addr::LOCALHOST.to_ipv6_mapped().into(), to.port())
            } else {
                to
            };
            socket.send_from(to, Some(chosen.into()));
            socket.try_send(&transmit(named)).expect("there is room");
            let from = there.recv_from(&mut [0; 16]).expect("it came").1;
            assert_eq!(from.ip(), chosen, "{listen}");
            assert_eq!(socket.refused(to), None);
        }
    }

    #[tokio::test]
    async fn a_packet_that_the_system_refuses_is_noted_without_an_error() {
        let socket = Socket::bind("127.0.0.1:0".parse().expect("an address")).expect("bound");
        // The system sends no packet from the loopback address to another host.
        let to = "192.0.2.1:7".parse().expect("for documentation");
        socket.send_from(to, None);
        socket.try_send(&transmit(to)).expect("QUIC is told nothing");
        assert!(socket.refused(to).is_some());
        socket.send_from(to, None);
        assert_eq!(socket.refused(to), None, "a new attempt begins anew");
    }

    #[test]
    fn a_packet_that_has_left_does_not_wake_the_thread() {
        alone(|| {
            let waits = waits(async {
                let there = UdpSocket::bind("127.0.0.1:0").expect("the loopback is up");
                let socket =
                    Socket::bind("127.0.0.1:0".parse().expect("an address")).expect("bound");
                let to = there.local_addr().expect("bound");
                socket.try_send(&transmit(to)).expect("there is room");
                clock::pause(Span::from_millis(20)).await.expect("a timer");
            });
            assert_eq!(waits, 1, "only until the pause is over");
        });
    }

    #[tokio::test]
    async fn packets_that_have_arrived_are_read_with_one_call() {
        let socket = Socket::bind("127.0.0.1:0".parse().expect("an address")).expect("bound");
        let to = socket.local_addr().expect("bound");
        let there = UdpSocket::bind("127.0.0.1:0").expect("the loopback is up");
        let mut room = [[0_u8; 16]; 4];
        // Each time, the socket must tell again that something has arrived.
        for sent in [2, 1, 3] {
            for _ in 0..sent {
                there.send_to(b"quic", to).expect("it is on this host");
            }
            let mut received = 0;
            while received < sent {
                let count = poll_fn(|context| {
                    let mut buffers = room.each_mut().map(|it| IoSliceMut::new(it.as_mut_slice()));
                    let facts = &mut [RecvMeta::default(); 4];
                    let read = socket.poll_recv(context, &mut buffers, facts);
                    if read.is_ready() {
                        let next = socket.io.poll_read_ready(context);
                        assert!(next.is_pending(), "the next call would find nothing");
                    }
                    read
                });
                received += count.await.expect("it came");
            }
            assert_eq!(received, sent);
        }
    }

    #[tokio::test]
    async fn packets_beyond_a_full_batch_are_not_left_until_the_next_one_arrives() {
        let socket = Socket::bind("127.0.0.1:0".parse().expect("an address")).expect("bound");
        let to = socket.local_addr().expect("bound");
        let there = UdpSocket::bind("127.0.0.1:0").expect("the loopback is up");
        for _ in 0..=BATCH_SIZE {
            there.send_to(b"quic", to).expect("it is on this host");
        }
        let mut room = [[0_u8; 16]; BATCH_SIZE + 2];
        let mut facts = [RecvMeta::default(); BATCH_SIZE + 2];
        let count = poll_fn(|context| {
            let mut buffers = room.each_mut().map(|it| IoSliceMut::new(it.as_mut_slice()));
            let read = socket.poll_recv(context, &mut buffers, &mut facts);
            if read.is_ready() {
                assert!(socket.io.poll_read_ready(context).is_ready(), "one packet is left");
            }
            read
        });
        assert_eq!(count.await.expect("they came"), BATCH_SIZE);
    }

    #[tokio::test]
    async fn packets_that_were_sent_together_fit_into_a_buffer_each() {
        const PACKET: usize = 1_200;
        let bind = || Socket::bind("127.0.0.1:0".parse().expect("an address")).expect("bound");
        let (socket, there) = (bind(), bind());
        assert_eq!(socket.max_receive_segments(), 1);
        let to = socket.local_addr().expect("bound");
        let contents = &[7; 3 * PACKET];
        let together = Transmit { contents, segment_size: Some(PACKET), ..transmit(to) };
        there.try_send(&together).expect("there is room");
        let (mut room, mut facts) = ([[0_u8; PACKET + 100]; 4], [RecvMeta::default(); 4]);
        let mut lengths = Vec::new();
        while lengths.len() < 3 && lengths.iter().all(|length| *length == PACKET) {
            let count = poll_fn(|context| {
                let mut buffers = room.each_mut().map(|it| IoSliceMut::new(it.as_mut_slice()));
                socket.poll_recv(context, &mut buffers, &mut facts)
            });
            let count = tokio::time::timeout(Duration::from_secs(20), count).await;
            let count = count.expect("Linux sends them since 4.18").expect("they came");
            lengths.extend(facts[..count].iter().map(|packet| packet.len));
        }
        assert_eq!(lengths, [PACKET; 3]);
    }

    #[tokio::test]
    async fn a_full_socket_tells_when_there_is_room_again() {
        let socket = Socket::bind("127.0.0.1:0".parse().expect("an address")).expect("bound");
        let socket = Arc::new(socket);
        socket.is_full.store(true, Ordering::Relaxed);
        let mut poller = Arc::clone(&socket).create_io_poller();
        let mut polls = 0;
        let begun = Instant::now();
        let room = poll_fn(|context| {
            polls += 1;
            poller.as_mut().poll_writable(context)
        });
        room.await.expect("never an error");
        assert!(polls > 1, "it did not wait");
        assert!(begun.elapsed() >= BRIEFLY, "a refused packet would keep the thread busy");
        assert!(!socket.is_full.load(Ordering::Relaxed));
    }
}
