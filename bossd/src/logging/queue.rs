//! The queue between code that logs and the thread that writes. Logging never blocks: lines that do
//! not fit are counted, and the count is logged in their place. A boss whose journal hangs must be
//! able to demote (PROTOCOL.md 4), and the election thread must not wait. The output of hooks has its
//! own room, so that it cannot push out the error that says why a hook has failed.

use std::collections::VecDeque;
use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use super::event::LogEvent;

/// The log queue of one process.
#[derive(Debug)]
pub(super) struct Queue {
    /// Locked only while a line is added or removed. No I/O, formatting or system call happens
    /// under the lock, so that no thread waits for one with a lower priority. Only the end of
    /// a process needs a call.
    state: Mutex<QueueState>,
    filled: Condvar,
    emptied: Condvar,
}

#[derive(Debug)]
struct QueueState {
    lines: VecDeque<LogEntry>,
    /// What the lines of bossd use.
    own: Room,
    /// What the output of hooks uses.
    of_hooks: Room,
    /// Lines lost since the last one that fitted.
    lost: u64,
    /// A line was taken out and is not yet written.
    is_writing: bool,
    /// A thread has waited until everything is written.
    is_awaited: bool,
}

#[derive(Debug)]
struct Room {
    lines: usize,
    bytes: usize,
    /// The last line did not fit.
    is_full: bool,
}

#[derive(Debug)]
pub(super) enum LogEntry {
    Event(LogEvent),
    /// Text for people, written to standard error unchanged.
    Text(String),
}

impl Queue {
    pub(super) const fn new() -> Self {
        let state = QueueState {
            lines: VecDeque::new(),
            own: Room::EMPTY,
            of_hooks: Room::EMPTY,
            lost: 0,
            is_writing: false,
            is_awaited: false,
        };
        Self { state: Mutex::new(state), filled: Condvar::new(), emptied: Condvar::new() }
    }

    /// Adds a line if there is room. Never waits for the writer.
    pub(super) fn put(&self, line: LogEntry) {
        let bytes = line.bytes();
        let mut state = self.lock();
        if !state.room_for(&line).admits(bytes) {
            state.lost += 1;
            return;
        }
        if state.lost > 0 {
            let loss = LogEntry::Event(LogEvent::lines_lost(std::mem::take(&mut state.lost)));
            state.push(loss);
        }
        state.push(line);
        drop(state);
        self.filled.notify_one();
    }

    /// Waits for the next line. The caller must have written the previous one.
    pub(super) fn take(&self) -> LogEntry {
        let mut state = self.lock();
        state.is_writing = false;
        loop {
            if let Some(line) = state.next() {
                state.is_writing = true;
                return line;
            }
            if state.is_awaited {
                self.emptied.notify_all();
            }
            state = self.filled.wait(state).unwrap_or_else(PoisonError::into_inner);
        }
    }

    /// Like [`Queue::wait_until_written`], for the end of a process. After half of the time, the output
    /// of hooks is given up for the last lines of bossd.
    pub(super) fn finish(&self, at_most: Duration) -> bool {
        if self.wait_until_written(at_most / 2) {
            return true;
        }
        self.give_up_hook_output();
        self.wait_until_written(at_most / 2)
    }

    fn give_up_hook_output(&self) {
        let mut state = self.lock();
        let is_in_the_way = state.own.lines > 0 && state.of_hooks.lines > 0;
        if is_in_the_way {
            state.lines.retain(|line| !line.is_hook_output());
            state.lost += std::mem::replace(&mut state.of_hooks, Room::EMPTY).lines as u64;
        }
    }

    /// Waits until everything is written, for `at_most`. Returns whether it is.
    pub(super) fn wait_until_written(&self, at_most: Duration) -> bool {
        let waits =
            |state: &mut QueueState| state.is_writing || state.lost > 0 || !state.lines.is_empty();
        let mut state = self.lock();
        state.is_awaited = true;
        let waited = self.emptied.wait_timeout_while(state, at_most, waits);
        !waited.unwrap_or_else(PoisonError::into_inner).1.timed_out()
    }

    fn lock(&self) -> MutexGuard<'_, QueueState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Room {
    const EMPTY: Self = Self { lines: 0, bytes: 0, is_full: false };

    /// After a loss, half of the room must be free. Otherwise every second line could be a loss
    /// report. An empty room accepts a line of any length.
    fn admits(&mut self, bytes: usize) -> bool {
        let part = if self.is_full { 2 } else { 1 };
        let fits = self.lines < MOST_LINES / part && self.bytes + bytes <= MOST_BYTES / part;
        self.is_full = !fits && self.lines > 0;
        !self.is_full
    }
}

impl QueueState {
    fn room_for(&mut self, line: &LogEntry) -> &mut Room {
        if line.is_hook_output() { &mut self.of_hooks } else { &mut self.own }
    }

    fn push(&mut self, line: LogEntry) {
        let room = self.room_for(&line);
        (room.lines, room.bytes) = (room.lines + 1, room.bytes + line.bytes());
        self.lines.push_back(line);
    }

    fn next(&mut self) -> Option<LogEntry> {
        if let Some(line) = self.lines.pop_front() {
            let room = self.room_for(&line);
            (room.lines, room.bytes) = (room.lines - 1, room.bytes - line.bytes());
            room.is_full &= room.lines > 0;
            return Some(line);
        }
        if self.lines.capacity() > KEPT {
            self.lines.shrink_to(KEPT);
        }
        let lost = std::mem::take(&mut self.lost);
        (lost > 0).then(|| LogEntry::Event(LogEvent::lines_lost(lost)))
    }
}

impl LogEntry {
    fn is_hook_output(&self) -> bool {
        matches!(self, Self::Event(event) if event.hook().is_some())
    }

    fn bytes(&self) -> usize {
        let held = match self {
            Self::Event(event) => event.bytes(),
            Self::Text(text) => text.capacity(),
        };
        size_of::<Self>() + held
    }
}

/// Each room is enough for several transitions.
const MOST_LINES: usize = 1000;
/// A small part of the memory of a node. Lines have about 300 bytes.
const MOST_BYTES: usize = 512 * 1024;
/// An empty queue keeps memory for this many lines.
const KEPT: usize = 32;
