//! Events about all processes of this host, from the kernel's process connector (linux/cn_proc.h). It
//! serves only processes with CAP_NET_ADMIN outside of containers, and some kernels do not have it.

use std::collections::BTreeMap;
use std::io;
use std::os::fd::{AsRawFd, OwnedFd};

use election::Span;
use nix::errno::Errno;
use nix::libc;
use nix::sys::socket::sockopt::RcvBufForce;
use nix::sys::socket::{MsgFlags, NetlinkAddr, bind, recv, send, setsockopt};
use socket2::{Domain, Protocol, Socket, Type};

use super::super::super::pause;
use super::super::waits::Readable;

/// Tells which processes are new or have another name.
#[derive(Debug)]
pub(super) struct ProcessEvents {
    listener: Listener,
    readable: Readable,
    numbers: Numbers,
}

/// A socket to which the kernel sends events.
#[derive(Debug)]
pub(super) struct Listener(Socket);

/// The number of the last event on each processor. The kernel also counts events that it has no memory
/// to send.
#[derive(Debug, Default)]
struct Numbers(BTreeMap<u32, u32>);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct ProcessEvent {
    processor: u32,
    /// Each processor counts its own events.
    number: u32,
    what: ProcessChange,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ProcessChange {
    /// The answer to a request, of any program. The error is 0 if it has succeeded.
    Answer {
        to: u32,
        error: i32,
    },
    /// This process is new, or may have another name.
    Name(i32),
    Other,
}

/// Asks the kernel for events. Fails if this process does not get any. The first call may wait until a
/// module is loaded.
pub(super) fn listen() -> io::Result<Listener> {
    let connector = Protocol::from(libc::NETLINK_CONNECTOR);
    let socket = Socket::new(Domain::from(libc::AF_NETLINK), Type::DGRAM, Some(connector))?;
    // The usual buffer is full after some hundred events, which a busy host has soon.
    let _ = setsockopt(&socket, RcvBufForce, &BUFFER);
    bind(socket.as_raw_fd(), &NetlinkAddr::new(0, libc::CN_IDX_PROC))?;
    let own = std::process::id();
    let order = request(own, libc::PROC_CN_MCAST_LISTEN);
    send(socket.as_raw_fd(), &order, MsgFlags::empty())?;
    let listener = Listener(socket);
    // The kernel answers before it returns from the call, but not in a container.
    let events = listener.receive().unwrap_or_default();
    let answer = events.into_iter().find_map(|event| match event.what {
        ProcessChange::Answer { to, error } if to == own => Some(error),
        _ => None,
    });
    match answer {
        Some(0) => Ok(listener),
        Some(error) => Err(io::Error::from_raw_os_error(error)),
        None => Err(io::Error::other("no answer")),
    }
}

impl ProcessEvents {
    /// Needs a running runtime.
    pub(super) fn new(listener: Listener) -> io::Result<Self> {
        let readable = Readable::new(OwnedFd::from(listener.0.try_clone()?))?;
        Ok(Self { listener, readable, numbers: Numbers::default() })
    }

    /// Waits for events, and returns the processes that are new or may have another name. Fails if events
    /// were lost.
    pub(super) async fn next(&mut self) -> io::Result<Vec<i32>> {
        // On a busy host, this wakes the worker once for many events.
        pause(BETWEEN_READS).await;
        let events = self.readable.read(|| self.listener.receive()).await?;
        if !events.iter().all(|event| self.numbers.follows(event)) {
            return Err(Errno::ENOBUFS.into());
        }
        let names = events.into_iter().filter_map(|event| match event.what {
            ProcessChange::Name(process) => Some(process),
            ProcessChange::Answer { .. } | ProcessChange::Other => None,
        });
        Ok(names.collect())
    }
}

impl Numbers {
    /// Returns whether no event of its processor was lost before this one.
    fn follows(&mut self, event: &ProcessEvent) -> bool {
        let before = self.0.insert(event.processor, event.number);
        before.is_none_or(|before| before.wrapping_add(1) == event.number)
    }
}

impl Listener {
    /// Returns the events that have arrived. Fails with `WouldBlock` if there are none.
    fn receive(&self) -> io::Result<Vec<ProcessEvent>> {
        let mut events = Vec::new();
        let mut datagram = [0; LONGEST];
        while events.len() < MOST {
            match recv(self.0.as_raw_fd(), &mut datagram, MsgFlags::MSG_DONTWAIT) {
                Ok(length) => events.extend(read(&datagram[..length])),
                Err(Errno::EAGAIN) if !events.is_empty() => break,
                Err(errno) => return Err(errno.into()),
            }
        }
        Ok(events)
    }
}

impl Drop for Listener {
    fn drop(&mut self) {
        // Without this, the kernel would go on writing events that no program reads.
        let order = request(0, libc::PROC_CN_MCAST_IGNORE);
        let _ = send(self.0.as_raw_fd(), &order, MsgFlags::MSG_DONTWAIT);
    }
}

/// Returns a request to the connector. Its answer repeats `number`, plus 1.
fn request(number: u32, order: u32) -> Vec<u8> {
    let connector = [libc::CN_IDX_PROC, libc::CN_VAL_PROC, 0, number].map(u32::to_ne_bytes);
    [
        // The header of netlink(7): the length, the type, and flags, number and sender.
        &LENGTH.to_ne_bytes()[..],
        &DONE.to_ne_bytes(),
        &[0; 10],
        // That of the connector, with the length of the order and flags at the end.
        connector.as_flattened(),
        &ORDER.to_ne_bytes(),
        &[0; 2],
        &order.to_ne_bytes(),
    ]
    .concat()
}

/// Reads the event in a datagram, which has the same headers.
fn read(datagram: &[u8]) -> Option<ProcessEvent> {
    let (words, _) = datagram.as_chunks::<4>();
    let words: Vec<u32> = words.iter().map(|word| u32::from_ne_bytes(*word)).collect();
    let message = words.get(HEADER..)?;
    let [libc::CN_IDX_PROC, libc::CN_VAL_PROC, number, answered, _, ref event @ ..] = *message
    else {
        return None;
    };
    // The time is between the processor and the data.
    let [kind, processor, _, _, first, second, third, fourth, ..] = *event else { return None };
    // Each thread has a name. That of the first one is the name of the process.
    let name = |thread: u32, process: u32| {
        if thread == process {
            ProcessChange::Name(process.cast_signed())
        } else {
            ProcessChange::Other
        }
    };
    let what = match kind {
        libc::PROC_EVENT_NONE => {
            ProcessChange::Answer { to: answered.wrapping_sub(1), error: first.cast_signed() }
        }
        // The first two are the parent, whose name the new process has.
        libc::PROC_EVENT_FORK => name(third, fourth),
        libc::PROC_EVENT_EXEC | libc::PROC_EVENT_COMM => name(first, second),
        _ => ProcessChange::Other,
    };
    Some(ProcessEvent { processor, number, what })
}

/// The length of the request and that of the order in it.
const LENGTH: u32 = 40;
const ORDER: u16 = 4;
/// `NLMSG_DONE`, the type of all messages of a connector.
const DONE: u16 = 3;
/// The words of the header of netlink(7).
const HEADER: usize = 4;
/// An event has 76 bytes.
const LONGEST: usize = 128;
/// So many events are read at once.
const MOST: usize = 1024;
/// In bytes. An event takes some hundred of them.
const BUFFER: usize = 1 << 20;
const BETWEEN_READS: Span = Span::from_millis(10);

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns an event as the kernel sends it.
    fn datagram(connector: u32, kind: u32, data: [u32; 4]) -> Vec<u8> {
        let headers = [68, 3, 0, 0, connector, libc::CN_VAL_PROC, 500, 8, 32];
        let event = [kind, 1, 0, 0];
        let words = [&headers[..], &event, &data].concat();
        words.into_iter().flat_map(u32::to_ne_bytes).collect()
    }

    #[test]
    #[cfg(target_endian = "little")]
    fn a_request_has_the_format_of_the_kernel() {
        let wanted = "28000000 0300 0000 00000000 00000000 \
                      01000000 01000000 00000000 07000000 0400 0000 \
                      01000000";
        let written = data_encoding::HEXLOWER.encode(&request(7, libc::PROC_CN_MCAST_LISTEN));
        assert_eq!(written, wanted.replace(' ', ""));
    }

    #[test]
    fn an_event_names_the_process_that_may_have_another_name() {
        for (kind, data, what) in [
            (libc::PROC_EVENT_FORK, [1, 1, 7, 7], ProcessChange::Name(7)),
            (libc::PROC_EVENT_FORK, [7, 7, 8, 7], ProcessChange::Other),
            (libc::PROC_EVENT_EXEC, [7, 7, 0, 0], ProcessChange::Name(7)),
            (libc::PROC_EVENT_COMM, [7, 7, 0, 0], ProcessChange::Name(7)),
            (libc::PROC_EVENT_COMM, [8, 7, 0, 0], ProcessChange::Other),
            (libc::PROC_EVENT_EXIT, [7, 7, 0, 0], ProcessChange::Other),
            (libc::PROC_EVENT_NONE, [1, 0, 0, 0], ProcessChange::Answer { to: 7, error: 1 }),
        ] {
            let event = ProcessEvent { processor: 1, number: 500, what };
            assert_eq!(read(&datagram(libc::CN_IDX_PROC, kind, data)), Some(event));
        }
    }

    #[test]
    fn what_is_cut_off_or_of_another_connector_is_no_event() {
        let exec = |connector| datagram(connector, libc::PROC_EVENT_EXEC, [7, 7, 0, 0]);
        let whole = exec(libc::CN_IDX_PROC);
        for length in 0..whole.len() {
            assert_eq!(read(&whole[..length]), None, "{length}");
        }
        assert_eq!(read(&exec(libc::CN_IDX_CIFS)), None);
    }

    #[test]
    fn the_loss_of_an_event_is_noticed_by_the_next_one_of_its_processor() {
        let mut numbers = Numbers::default();
        for (processor, number, follows) in [
            (0, 7, true),
            (1, u32::MAX, true),
            (0, 8, true),
            (0, 10, false),
            (1, 0, true),
            (0, 11, true),
        ] {
            let event = ProcessEvent { processor, number, what: ProcessChange::Other };
            assert_eq!(numbers.follows(&event), follows, "{event:?}");
        }
    }
}
