//! The named pipes of `[keepalived]`. One thread has them open, so that lines wait there for their
//! reader, and creates those that are missing. Whatever happens to a pipe, no transition fails
//! because of it, and none waits for longer than a moment.
#![allow(clippy::disallowed_methods, reason = "only the thread uses files")]

use std::collections::BTreeMap;
use std::fs::{DirBuilder, File, Metadata, OpenOptions};
use std::io::{self, ErrorKind, Write};
use std::os::fd::AsFd;
use std::os::unix::fs::{DirBuilderExt, FileTypeExt, MetadataExt, OpenOptionsExt, fchown};
use std::path::{Path, PathBuf};
use std::sync::OnceLock;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::thread;

use election::Span;
use nix::errno::Errno;
use nix::fcntl::OFlag;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::stat::Mode;
use nix::unistd::mkfifo;
use tokio::sync::oneshot;
use tracing::warn;

use super::outcome::{Cut, HookOutcome, Step};
use crate::account::Account;
use crate::clock;
use crate::config::Config;
use crate::hooks::directory::HookKind;
use crate::hooks::keepalived;
use crate::hooks::plan::{Call, HookState};
use crate::journal;

/// An order for the thread.
enum Order {
    /// Have these pipes open, and no others.
    Open(Vec<Pipe>),
    Write {
        pipe: Pipe,
        line: String,
        written: oneshot::Sender<()>,
    },
    /// Tell whether a line waits in one of these pipes.
    HasLines(Vec<PathBuf>, oneshot::Sender<bool>),
}

#[derive(Debug, Clone)]
struct Pipe {
    path: PathBuf,
    owner: Option<Account>,
}

/// The orders for the thread, once there is one; `None` if it could not be started.
static ORDERS: OnceLock<Option<SyncSender<Order>>> = OnceLock::new();

/// Has the pipes of this configuration open from now on.
pub(super) fn open(config: &Config) {
    let hooks = if config.node.shadow {
        Vec::new()
    } else {
        keepalived::calls(&config.keepalived, HookState::Backup, 0)
    };
    let pipes = hooks.into_iter().filter_map(|hook| match hook.kind {
        HookKind::Pipe { owner, .. } => Some(Pipe { path: hook.path, owner }),
        _ => None,
    });
    let pipes: Vec<_> = pipes.collect();
    // Without any pipe, there is no thread.
    if !pipes.is_empty() || ORDERS.get().is_some() {
        send(Order::Open(pipes));
    }
}

/// Writes the line of a call whose hook is a pipe.
pub(super) async fn write(
    call: &Call,
    line: &str,
    owner: Option<&Account>,
    may_begin: &mut dyn FnMut() -> bool,
) -> Step {
    let begun = clock::now();
    let outcome = if may_begin() {
        let pipe = Pipe { path: call.hook.path.clone(), owner: owner.cloned() };
        put(pipe, line).await;
        HookOutcome::Done
    } else {
        HookOutcome::Killed(Cut::Cancelled)
    };
    let (hook, event, urgent) = (call.hook.name.clone(), call.event, call.facts.urgent);
    let took = begun.elapsed(clock::now());
    Step { hook, event, urgent, outcome, took, left: Vec::new(), said: Vec::new() }
}

/// Returns when the line is in the pipe, or after a moment.
async fn put(pipe: Pipe, line: &str) {
    let path = pipe.path.clone();
    let (written, is_written) = oneshot::channel();
    let is_sent = send(Order::Write { pipe, line: line.to_owned(), written });
    let is_over = tokio::select! {
        biased;
        _ = is_written => is_sent,
        _ = clock::pause(PATIENCE) => false,
    };
    if !is_over {
        refused(&path, line, "its disk does not answer");
    }
}

/// Returns when no line waits in these pipes any more. That may be never.
pub(super) async fn until_read(paths: Vec<PathBuf>) {
    loop {
        let (answer, has_lines) = oneshot::channel();
        if !send(Order::HasLines(paths.clone(), answer)) || has_lines.await != Ok(true) {
            return;
        }
        let _ = clock::pause(PATIENCE).await;
    }
}

fn refused(path: &Path, line: &str, why: &str) {
    let path = path.display();
    warn!(message_id = journal::PIPE_REFUSES, "{path}: {why}, so it may miss the line: {line}");
}

/// Returns `false` if the thread does not take orders.
fn send(order: Order) -> bool {
    let orders = ORDERS.get_or_init(|| {
        let (orders, waiting) = sync_channel(MOST_WAITING);
        let thread = thread::Builder::new().name("notify-fifo".to_owned());
        thread.spawn(move || serve(waiting)).ok().map(|_| orders)
    });
    orders.as_ref().is_some_and(|orders| orders.try_send(order).is_ok())
}

fn serve(orders: Receiver<Order>) {
    let mut open = OpenPipes::default();
    for order in orders {
        match order {
            Order::Open(pipes) => {
                open.0.retain(|path, _| pipes.iter().any(|pipe| pipe.path == *path));
                for pipe in pipes {
                    if let Err(error) = open.get(&pipe) {
                        let path = pipe.path.display();
                        warn!(message_id = journal::PIPE_REFUSES, "{path}: {error}");
                    }
                }
            }
            Order::Write { pipe, line, written } => {
                match open.get(&pipe).and_then(|mut file| file.write_all(&ended(&line))) {
                    Ok(()) => {}
                    Err(error) if error.kind() == ErrorKind::WouldBlock => {
                        refused(&pipe.path, &line, "it is full, because nothing reads it");
                    }
                    Err(error) => refused(&pipe.path, &line, &error.to_string()),
                }
                // The transition may have gone on.
                let _ = written.send(());
            }
            Order::HasLines(paths, answer) => {
                let _ = answer.send(paths.iter().filter_map(|it| open.0.get(it)).any(has_lines));
            }
        }
    }
}

fn has_lines(pipe: &File) -> bool {
    poll(&mut [PollFd::new(pipe.as_fd(), PollFlags::POLLIN)], PollTimeout::ZERO) == Ok(1)
}

fn ended(line: &str) -> Vec<u8> {
    format!("{line}\n").into_bytes()
}

#[derive(Default)]
struct OpenPipes(BTreeMap<PathBuf, File>);

impl OpenPipes {
    /// Returns a pipe for writing. A reader that ends may have removed the file, or made another one.
    fn get(&mut self, pipe: &Pipe) -> io::Result<&File> {
        let is_there = self.0.get(&pipe.path).is_some_and(|file| is_at(file, &pipe.path));
        if !is_there {
            self.0.insert(pipe.path.clone(), opened(pipe)?);
        }
        Ok(&self.0[&pipe.path])
    }
}

fn is_at(file: &File, path: &Path) -> bool {
    let identity = |meta: Metadata| (meta.dev(), meta.ino());
    let present = path.symlink_metadata().map(identity).ok();
    present.is_some() && file.metadata().map(identity).ok() == present
}

/// Opens a pipe, and creates it if it is missing. It is opened for both directions: so this does not
/// wait for a reader, and lines remain while no reader exists.
fn opened(pipe: &Pipe) -> io::Result<File> {
    let Pipe { path, owner } = pipe;
    if let Some(directory) = path.parent() {
        DirBuilder::new().recursive(true).mode(0o755).create(directory)?;
    }
    let owner = owner.as_ref().filter(|_| path.symlink_metadata().is_err());
    let ids = owner.map(Account::to_change).transpose().map_err(io::Error::other)?.flatten();
    match mkfifo(path, Mode::S_IRUSR | Mode::S_IWUSR) {
        Ok(()) | Err(Errno::EEXIST) => {}
        Err(errno) => return Err(errno.into()),
    }
    if !path.symlink_metadata()?.file_type().is_fifo() {
        return Err(io::Error::other("it is not a named pipe"));
    }
    // Other users may be able to change the directory.
    let flags = OFlag::O_NONBLOCK | OFlag::O_NOFOLLOW;
    let mut options = OpenOptions::new();
    let file = options.read(true).write(true).custom_flags(flags.bits()).open(path)?;
    if let Some(ids) = ids {
        fchown(&file, Some(ids.uid.as_raw()), Some(ids.gid.as_raw()))?;
    }
    Ok(file)
}

/// More than a transition has. The thread is only busy if a disk does not answer.
const MOST_WAITING: usize = 64;
/// The thread needs some microseconds. This is a small part of an urgent demote.
const PATIENCE: Span = Span::from_millis(10);

#[cfg(test)]
mod tests {
    use std::io::Read;

    use super::*;

    fn pipe(home: &tempfile::TempDir) -> Pipe {
        Pipe { path: home.path().join("run/notify"), owner: None }
    }

    /// Returns what has been written and not read.
    fn content(open: &OpenPipes, pipe: &Pipe) -> String {
        let mut bytes = [0; 100];
        let count = (&open.0[&pipe.path]).read(&mut bytes).unwrap_or_default();
        String::from_utf8_lossy(&bytes[..count]).into_owned()
    }

    #[test]
    fn lines_wait_for_a_reader_and_a_removed_pipe_is_created_again() {
        let home = tempfile::tempdir().expect("a directory");
        let (mut open, pipe) = (OpenPipes::default(), pipe(&home));
        for state in ["BACKUP", "MASTER"] {
            open.get(&pipe).expect("a pipe").write_all(&ended(state)).expect("there is room");
        }
        assert_eq!(content(&open, &pipe), "BACKUP\nMASTER\n");
        let mode = pipe.path.metadata().expect("it is there").mode();
        assert_eq!(mode & 0o777, 0o600);
        std::fs::remove_file(&pipe.path).expect("ours");
        open.get(&pipe).expect("another pipe").write_all(&ended("STOP")).expect("there is room");
        assert!(is_at(&open.0[&pipe.path], &pipe.path));
        assert_eq!(content(&open, &pipe), "STOP\n");
    }

    #[test]
    fn a_full_pipe_refuses_at_once_and_another_file_stays_as_it_is() {
        let home = tempfile::tempdir().expect("a directory");
        let (mut open, pipe) = (OpenPipes::default(), pipe(&home));
        let line = vec![b'x'; 4096];
        let error = loop {
            if let Err(error) = open.get(&pipe).expect("a pipe").write_all(&line) {
                break error;
            }
        };
        assert_eq!(error.kind(), ErrorKind::WouldBlock);
        std::fs::remove_file(&pipe.path).expect("ours");
        std::fs::write(&pipe.path, "notes").expect("ours");
        let error = open.get(&pipe).expect_err("a file").to_string();
        assert_eq!(error, "it is not a named pipe");
        assert_eq!(std::fs::read_to_string(&pipe.path).expect("ours"), "notes");
    }
}
