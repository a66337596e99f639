//! The sockets to the kernel (netlink(7)): one for requests, and one for messages about changes.

use std::os::fd::{AsFd, AsRawFd, BorrowedFd, OwnedFd};

use nix::errno::Errno;
use nix::libc;
use nix::sys::socket::sockopt::ReceiveTimeout;
use nix::sys::socket::{
    AddressFamily, MsgFlags, NetlinkAddr, SockFlag, SockProtocol, SockType, bind, recv, send,
    setsockopt, socket,
};
use nix::sys::time::TimeVal;

use super::holder::{INTERRUPTED, Listed, NO_ANSWER};
use super::message::{self, Message};

pub(super) struct Kernel {
    requests: OwnedFd,
    events: OwnedFd,
    /// The number of the last request. The answers repeat it.
    number: u32,
    buffer: Vec<u8>,
}

impl Kernel {
    /// From now on, the kernel tells about each change. This needs no privileges.
    pub(super) fn open() -> Result<Self, Errno> {
        let (requests, events) = (netlink()?, netlink()?);
        bind(events.as_raw_fd(), &NetlinkAddr::new(0, CHANGES))?;
        // An answer comes at once. Without this limit, a lost one would stop the thread.
        setsockopt(&requests, ReceiveTimeout, &TimeVal::new(1, 0))?;
        Ok(Self { requests, events, number: 0, buffer: vec![0; LONGEST_ANSWER] })
    }

    /// Sends the request that `write` returns for a number, and returns its result. Waits while
    /// another program holds the kernel's lock.
    pub(super) fn ask(&mut self, write: impl FnOnce(u32) -> Vec<u8>) -> Result<(), Errno> {
        let number = self.send(write)?;
        loop {
            for (answered, message) in self.receive()? {
                if let Message::Result(result) = message
                    && answered == number
                {
                    return result;
                }
            }
        }
    }

    /// Returns all interfaces and addresses.
    pub(super) fn list(&mut self) -> Result<Listed, Errno> {
        for _ in 0..TRIES {
            let mut listed = Listed::default();
            if self.read_list(message::list_interfaces, &mut listed)?
                && self.read_list(message::list_addresses, &mut listed)?
            {
                return Ok(listed);
            }
        }
        Err(INTERRUPTED)
    }

    /// Returns whether the list is complete.
    fn read_list(&mut self, write: fn(u32) -> Vec<u8>, listed: &mut Listed) -> Result<bool, Errno> {
        let number = self.send(write)?;
        let mut is_whole = true;
        loop {
            let mut has_ended = false;
            for (_, message) in self.receive()?.into_iter().filter(|(of, _)| *of == number) {
                match message {
                    Message::Interface(interface) => listed.interfaces.push(interface),
                    Message::Address(address) => listed.addresses.push(address),
                    Message::Interrupted => is_whole = false,
                    Message::End => has_ended = true,
                    Message::Result(result) => return result.map(|()| false),
                    Message::InterfaceGone(_) | Message::AddressGone(_) => {}
                }
            }
            if has_ended {
                return Ok(is_whole);
            }
        }
    }

    /// Returns the next messages about changes, or `None` if there are none. The error `ENOBUFS`
    /// means that some were lost.
    pub(super) fn changes(&mut self) -> Result<Option<Vec<Message>>, Errno> {
        match recv(self.events.as_raw_fd(), &mut self.buffer, MsgFlags::MSG_DONTWAIT) {
            Ok(length) => {
                let messages = message::read(&self.buffer[..length]);
                Ok(Some(messages.into_iter().map(|(_, message)| message).collect()))
            }
            Err(Errno::EAGAIN | Errno::EINTR) => Ok(None),
            Err(errno) => Err(errno),
        }
    }

    /// Becomes readable when there are messages about changes.
    pub(super) fn events(&self) -> BorrowedFd<'_> {
        self.events.as_fd()
    }

    fn send(&mut self, write: impl FnOnce(u32) -> Vec<u8>) -> Result<u32, Errno> {
        self.number = self.number.wrapping_add(1);
        let request = write(self.number);
        loop {
            match send(self.requests.as_raw_fd(), &request, MsgFlags::empty()) {
                Ok(_) => return Ok(self.number),
                Err(Errno::EINTR) => {}
                Err(errno) => return Err(errno),
            }
        }
    }

    fn receive(&mut self) -> Result<Vec<(u32, Message)>, Errno> {
        loop {
            match recv(self.requests.as_raw_fd(), &mut self.buffer, MsgFlags::empty()) {
                Ok(length) => return Ok(message::read(&self.buffer[..length])),
                Err(Errno::EINTR) => {}
                Err(Errno::EAGAIN | Errno::ENOBUFS) => return Err(NO_ANSWER),
                Err(errno) => return Err(errno),
            }
        }
    }
}

fn netlink() -> Result<OwnedFd, Errno> {
    let (family, protocol) = (AddressFamily::Netlink, SockProtocol::NetlinkRoute);
    socket(family, SockType::Raw, SockFlag::SOCK_CLOEXEC, protocol)
}

/// The groups of messages about interfaces and addresses.
const CHANGES: u32 =
    (libc::RTMGRP_LINK | libc::RTMGRP_IPV4_IFADDR | libc::RTMGRP_IPV6_IFADDR).cast_unsigned();
/// The kernel never makes longer answers.
const LONGEST_ANSWER: usize = 32 * 1024;
/// How often a list is asked for that changes while it is made.
const TRIES: u32 = 5;

#[cfg(test)]
mod tests {
    use std::net::{IpAddr, Ipv4Addr};

    use super::*;

    /// This needs no privileges and changes nothing.
    #[test]
    fn the_kernel_lists_the_loopback_interface_with_its_address() {
        let mut kernel = Kernel::open().expect("a socket");
        let Listed { interfaces, addresses } = kernel.list().expect("a list");
        let lo = interfaces.iter().find(|interface| interface.name == "lo").expect("the loopback");
        assert_eq!(lo.mac, None);
        let loopback = IpAddr::from(Ipv4Addr::LOCALHOST);
        let found = addresses.iter().find(|found| found.address.ip == loopback);
        assert_eq!(
            found.map(|found| (found.interface, found.address.prefix)),
            Some((lo.number, 8))
        );
        assert!(kernel.changes().is_ok());
    }
}
