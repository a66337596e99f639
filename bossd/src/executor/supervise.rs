//! Starts the elector, notices its end, and decides whether and when to start the next one
//! (PROTOCOL.md 4): immediately, then after 100 ms, doubling to 5 s. Five ends within 60 s are too
//! many.
#![deny(clippy::disallowed_methods)]

use std::collections::VecDeque;
use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixListener;
use std::process::Stdio;

use election::{Moment, Span};
use nix::unistd::{Uid, User};
use tokio::process::{Child, Command};
use tokio::sync::mpsc;

use super::runner::tree::{Spared, SparedGuard};
use crate::ipc::{self, ToElector, ToExecutor};
use crate::own_program::{OWN_PROGRAM, own_name};

/// This many ends within [`WINDOW`] are a fault that restarts cannot repair.
const MOST_ENDS: usize = 5;
const WINDOW: Span = Span::from_secs(60);
const FIRST_DELAY: Span = Span::from_millis(100);
const LONGEST_DELAY: Span = Span::from_secs(5);

/// A running elector and its channel.
#[derive(Debug)]
pub struct Elector {
    /// Messages to the elector.
    pub to: ipc::Sender<ToElector>,
    /// Messages from the elector. Ends when the elector has ended.
    pub from: mpsc::Receiver<ToExecutor>,
    child: Child,
    // The code that kills leftovers of hooks searches all children: this one does not belong to a
    // hook.
    spared: SparedGuard,
}

impl Elector {
    /// Opens the channel to a started process.
    pub fn of(started: StartedElector) -> io::Result<Self> {
        let StartedElector { child, spared, channel } = started;
        let (to, from) = ipc::channel(channel)?;
        Ok(Self { to, from: from.into_queue(), child, spared })
    }

    /// X2: closes the channel at once, without reading the rest. The returned future kills and
    /// reaps the process. It returns the exit status if the process has ended by itself.
    pub fn end(self) -> impl Future<Output = Option<u8>> {
        let Self { to, from, mut child, spared } = self;
        drop((to, from));
        async move {
            // The elector may close the channel shortly before it exits. Its own exit status tells
            // more than a kill.
            let mut status = tokio::select! {
                status = child.wait() => status.ok(),
                _ = crate::clock::pause(EXIT) => None,
            };
            if status.is_none() {
                let _ = child.start_kill();
                status = child.wait().await.ok();
            }
            drop(spared);
            status.and_then(|status| status.code()).and_then(|code| u8::try_from(code).ok())
        }
    }

    /// Kills the process without an orderly stop.
    pub fn kill(&mut self) {
        let _ = self.child.start_kill();
    }
}

/// The process of an elector before its channel is used. It ends by itself if this is dropped.
#[derive(Debug)]
pub struct StartedElector {
    child: Child,
    spared: SparedGuard,
    channel: std::os::unix::net::UnixStream,
}

impl StartedElector {
    /// Starts this program as the elector, as `user`. The channel is its standard input and the
    /// control socket its standard output, so that no descriptor has to be passed. This waits until
    /// the program is loaded, so call it on the [`Starter`](super::starter::Starter).
    pub fn spawn(user: Option<&User>, control: &UnixListener, spared: &Spared) -> io::Result<Self> {
        let (channel, theirs) = std::os::unix::net::UnixStream::pair()?;
        let mut command = Command::new(OWN_PROGRAM);
        command
            .arg0(own_name())
            .arg("--elector")
            .stdin(Stdio::from(OwnedFd::from(theirs)))
            .stdout(Stdio::from(OwnedFd::from(control.try_clone()?)))
            .process_group(0);
        if let Some(user) = user {
            command.uid(user.uid.as_raw()).gid(user.gid.as_raw());
        }
        let (child, spared) = spared.start_here(&mut command)?;
        Ok(Self { child, spared, channel })
    }
}

/// How long an elector that has closed the channel may take to exit by itself before it is killed.
/// It holds no resources any more, but its exit status decides about the restart. This is longer
/// than the elector waits until its last lines are written ([`crate::logging::LAST_LINES`]).
const EXIT: Span = Span::from_millis(100);

/// When electors have ended recently.
#[derive(Debug, Default)]
pub struct Restarts {
    ends: VecDeque<Moment>,
}

/// What to do after the end of an elector.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Restart {
    /// Start another one after this time.
    After(Span),
    /// Give up: restarts do not help.
    TooMany,
}

impl Restarts {
    /// Records the end of an elector.
    pub fn record(&mut self, now: Moment) -> Restart {
        self.ends.retain(|end| end.elapsed(now) < WINDOW);
        self.ends.push_back(now);
        match self.ends.len() {
            0 | 1 => Restart::After(Span::ZERO),
            count if count >= MOST_ENDS => Restart::TooMany,
            count => {
                let doublings = u32::try_from(count - 2).unwrap_or(u32::MAX).min(16);
                Restart::After(FIRST_DELAY.times(1 << doublings).min(LONGEST_DELAY))
            }
        }
    }
}

/// Returns the user for the elector: the configured one, if this process can change to it, and if
/// it exists and is not root. Otherwise returns the reason.
#[allow(clippy::disallowed_methods, reason = "the permit's loop has not begun")]
pub fn elector_user(name: &str) -> Result<User, String> {
    if !Uid::effective().is_root() {
        return Err("bossd does not run as root: the elector runs as the same user".to_owned());
    }
    match User::from_name(name) {
        Ok(Some(user)) if !user.uid.is_root() => Ok(user),
        Ok(Some(_)) => Err(format!("[node] user is {name}: the elector runs as root")),
        Ok(None) => Err(format!(
            "there is no user {name} ([node] user): the elector runs as root. Create it with \
             systemd-sysusers or useradd --system {name}"
        )),
        Err(errno) => Err(format!(
            "the user {name} ([node] user) cannot be looked up ({errno}): the elector runs as root"
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(seconds: u64) -> Moment {
        Moment::default().plus(Span::from_secs(seconds))
    }

    #[test]
    fn the_first_restart_is_at_once_and_five_ends_in_a_minute_are_too_many() {
        let mut restarts = Restarts::default();
        assert_eq!(restarts.record(at(100)), Restart::After(Span::ZERO));
        assert_eq!(restarts.record(at(101)), Restart::After(FIRST_DELAY));
        assert_eq!(restarts.record(at(102)), Restart::After(FIRST_DELAY.times(2)));
        assert_eq!(restarts.record(at(103)), Restart::After(FIRST_DELAY.times(4)));
        assert_eq!(restarts.record(at(104)), Restart::TooMany);
        assert_eq!(restarts.record(at(200)), Restart::After(Span::ZERO));
    }
}
