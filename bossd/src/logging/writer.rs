//! The thread that writes the log. Only this thread waits for the journal or for the reader of
//! standard error. It starts before the election thread becomes realtime, so it is not realtime
//! itself. The end of a process waits for it only as long as [`super::end`] allows.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::io::{self, Write};
use std::thread;

use tracing::Subscriber;

use super::event::LogEvent;
use super::queue::{LogEntry, Queue};

/// One layer that writes.
pub(super) type Output = Box<dyn Subscriber + Send + Sync>;

pub(super) struct Sink {
    /// Not installed as a dispatcher, because every call site of the process would then query it
    /// too.
    pub(super) to: Output,
    /// Creates a separate one for the lines of a hook, if the destination distinguishes
    /// sources.
    pub(super) to_hook: Option<fn(&str) -> Option<Output>>,
    /// Whether the lines show the time at which they were logged.
    pub(super) shows_time: bool,
}

impl Sink {
    /// Returns what writes this line.
    fn of<'s>(&'s self, event: &LogEvent, hooks: &'s mut BTreeMap<String, Output>) -> &'s Output {
        let (Some(make), Some(hook)) = (self.to_hook, event.hook()) else { return &self.to };
        if !hooks.contains_key(hook) {
            let Some(output) = make(hook) else { return &self.to };
            if hooks.len() >= MOST_HOOKS {
                hooks.clear();
            }
            hooks.insert(hook.to_owned(), output);
        }
        hooks.get(hook).unwrap_or(&self.to)
    }
}

/// The most hooks that a directory can have. Each holds a socket.
const MOST_HOOKS: usize = 256;

/// Starts the thread. It creates the sink itself, because that can block too.
pub(super) fn spawn(
    queue: &'static Queue,
    sink: impl FnOnce() -> Sink + Send + 'static,
) -> io::Result<()> {
    let write = move || {
        IS_WRITER.set(true);
        let (sink, mut hooks) = (sink(), BTreeMap::new());
        loop {
            match queue.take() {
                LogEntry::Event(event) => {
                    let to = sink.of(&event, &mut hooks);
                    event.write(to, sink.shows_time);
                }
                // If standard error fails, there is no other place to report it.
                LogEntry::Text(text) => drop(io::stderr().write_all(text.as_bytes())),
            }
        }
    };
    thread::Builder::new().name("log".to_owned()).spawn(write)?;
    Ok(())
}

/// Returns whether the current thread is the writer, which cannot log about itself.
pub(super) fn is_writer_thread() -> bool {
    IS_WRITER.get()
}

thread_local! {
    static IS_WRITER: Cell<bool> = const { Cell::new(false) };
}
