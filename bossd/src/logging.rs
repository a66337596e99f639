//! The log: goes to the journal, with all fields, if the service manager connected it to standard
//! error. Otherwise each event is one readable line on standard error. A separate thread writes the
//! lines ([`writer`]), so a journal that hangs or a pipe without a reader never blocks the code
//! that logs.
//!
//! Field names follow the journal: `boss_transition` is BOSS_TRANSITION there and `transition` on a
//! line. `message_id` is the kind of the event ([`crate::journal`]). That field and the fields
//! after it go only to the journal, because the text repeats them.

mod event;
mod level;
mod no_spans;
mod queue;
#[cfg(test)]
mod tests;
mod writer;

use std::backtrace::{Backtrace, BacktraceStatus};
use std::fmt;
use std::fs;
use std::io::{self, IsTerminal};
use std::panic;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use tracing::field::{Field, Visit};
use tracing::{Event, Level, Subscriber, error};
use tracing_subscriber::Layer;
use tracing_subscriber::field::RecordFields;
use tracing_subscriber::fmt::FormatFields;
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::layer::{Context, SubscriberExt};
use tracing_subscriber::util::SubscriberInitExt;

use crate::journal;
use event::{LogEvent, LoggedAt};
use level::ByLevel;
use no_spans::NoSpans;
use queue::{LogEntry, Queue};
use writer::Sink;

/// Whether [`init`] was called.
static IS_SET_UP: AtomicBool = AtomicBool::new(false);
/// Whether a panic aborts this process.
static ABORTS: AtomicBool = AtomicBool::new(false);
/// Lines that wait to be written.
static QUEUE: Queue = Queue::new();
/// The target of events that are lines of a hook's output. `boss_hook` is the name of the hook.
pub const HOOK_OUTPUT: &str = "hook";
/// How long the end of a process waits for its last log lines. The limit is short because the
/// parent waits for the exit status and for the resources that this process holds.
pub const LAST_LINES: Duration = Duration::from_millis(80);
/// The same after a start that has failed. Its last line is all that the operator gets, and a host that
/// boots is busy.
const LAST_ERROR: Duration = Duration::from_secs(1);

/// Sets up the log of this process. Later calls have no effect.
pub fn init(level: Level) {
    if IS_SET_UP.swap(true, Ordering::Relaxed) {
        return;
    }
    level::set(level);
    let is_journal = is_journal();
    let sink = move || is_journal.then(journal_sink).flatten().unwrap_or_else(stderr_sink);
    if let Err(error) = writer::spawn(&QUEUE, sink) {
        eprintln!("bossd: cannot start the log thread: {error}");
        return;
    }
    let _ = NoSpans.with(ByLevel).with(QueueLayer(&QUEUE)).try_init();
    log_panics();
}

/// Writes text to standard error unchanged, after all earlier lines.
pub fn plain(text: &str) {
    if IS_SET_UP.load(Ordering::Relaxed) && !(io::stderr().is_terminal() && end()) {
        QUEUE.put(LogEntry::Text(format!("{text}\n")));
    } else {
        eprintln!("{text}");
    }
}

/// Waits until all lines are written, for at most [`LAST_LINES`]. Returns whether they are.
pub fn end() -> bool {
    QUEUE.finish(LAST_LINES)
}

/// Waits for at most [`LAST_ERROR`] until all lines are written. The caller must hold no lock of the node.
pub fn end_after_failed_start() {
    QUEUE.wait_until_written(LAST_ERROR);
}

/// Changes the log level.
pub fn set_level(level: Level) {
    if IS_SET_UP.load(Ordering::Relaxed) {
        level::set(level);
    }
}

/// Reports why this process must end. In the journal it is an error of this kind, which `journalctl
/// -p err` shows. Elsewhere the text is written as it is, because it can have several lines with
/// carets.
pub fn last_words(message_id: &'static str, text: &str) {
    init(Level::INFO);
    if is_journal() {
        error_of_unit(message_id, text);
    } else {
        plain(&format!("bossd: {text}"));
    }
}

/// Logs an error that `journalctl -u` shows even if this process ends at once. The journal cannot
/// look up a process that has ended, so the entry names the unit. The journal accepts this field
/// only from root.
pub fn error_of_unit(message_id: &'static str, text: &str) {
    error!(message_id, object_systemd_unit = own_unit(), "{text}");
}

/// The systemd service that this process belongs to.
fn own_unit() -> Option<String> {
    unit_of(&fs::read_to_string("/proc/self/cgroup").ok()?)
}

fn unit_of(groups: &str) -> Option<String> {
    let mut parts = groups.lines().flat_map(|line| line.rsplit('/'));
    parts.find(|part| part.ends_with(".service")).map(str::to_owned)
}

/// Makes every panic abort this process, even in builds that unwind. Only for the daemon's `main`,
/// because a test must be able to fail alone.
pub fn abort_on_panic() {
    ABORTS.store(true, Ordering::Relaxed);
    let default_hook = panic::take_hook();
    panic::set_hook(Box::new(move |what| {
        default_hook(what);
        std::process::abort();
    }));
}

/// Logs panics like other errors, and then aborts if [`abort_on_panic`] was called.
fn log_panics() {
    let default_hook = panic::take_hook();
    panic::set_hook(Box::new(move |what| {
        if writer::is_writer_thread() {
            default_hook(what);
            return;
        }
        let trace = Backtrace::capture();
        let trace = match trace.status() {
            BacktraceStatus::Captured => format!("\n{trace}"),
            _ => String::new(),
        };
        let thread = std::thread::current();
        error!(
            message_id = journal::PANICKED,
            object_systemd_unit = own_unit(),
            "thread {} {what}{trace}",
            thread.name().unwrap_or("without a name")
        );
        end();
        if ABORTS.load(Ordering::Relaxed) {
            std::process::abort();
        }
    }));
}

/// Returns whether standard error goes to the journal. systemd sets JOURNAL_STREAM for the
/// processes that it starts. A shell below them inherits it, but its standard error is a terminal
/// or a file.
pub fn is_journal() -> bool {
    use std::os::linux::fs::MetadataExt;
    let stream = std::env::var("JOURNAL_STREAM").unwrap_or_default();
    std::fs::metadata("/proc/self/fd/2")
        .is_ok_and(|stderr| stream == format!("{}:{}", stderr.st_dev(), stderr.st_ino()))
}

/// Connects to the journal, which can block.
fn journal_sink() -> Option<Sink> {
    let to_hook: fn(&str) -> _ = |hook| journal_of(format!("boss-hook-{hook}"));
    Some(Sink { to: journal_of("bossd".to_owned())?, to_hook: Some(to_hook), shows_time: false })
}

/// `journalctl -t IDENTIFIER` selects the lines.
fn journal_of(identifier: String) -> Option<writer::Output> {
    let layer = tracing_journald::layer().ok()?;
    // MESSAGE_ID must not have a prefix, so the other fields include theirs.
    let layer = layer.with_field_prefix(None).with_syslog_identifier(identifier);
    Some(Box::new(NoSpans.with(layer)))
}

fn stderr_sink() -> Sink {
    let lines = tracing_subscriber::fmt::layer()
        .with_writer(io::stderr)
        .with_timer(LoggedAt)
        .with_ansi(false)
        .with_target(false)
        .fmt_fields(LineFormat);
    let to = Box::new(NoSpans.with(lines));
    Sink { to, to_hook: None, shows_time: true }
}

/// The layer that receives all events and queues them.
struct QueueLayer(&'static Queue);

impl<S: Subscriber> Layer<S> for QueueLayer {
    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        self.0.put(LogEntry::Event(LogEvent::of(event)));
    }
}

/// Formats the text of a line and the fields that are for people.
struct LineFormat;

impl<'writer> FormatFields<'writer> for LineFormat {
    fn format_fields<R: RecordFields>(&self, writer: Writer<'writer>, fields: R) -> fmt::Result {
        let mut line = LineWriter { writer, begun: false, rest_is_hidden: false, result: Ok(()) };
        fields.record(&mut line);
        line.result
    }
}

struct LineWriter<'writer> {
    writer: Writer<'writer>,
    begun: bool,
    rest_is_hidden: bool,
    result: fmt::Result,
}

impl LineWriter<'_> {
    fn write(&mut self, name: &str, value: &dyn fmt::Debug) -> fmt::Result {
        if std::mem::replace(&mut self.begun, true) {
            self.writer.write_char(' ')?;
        }
        if name == "message" {
            return write!(self.writer, "{value:?}");
        }
        write!(self.writer, "{}={value:?}", name.strip_prefix("boss_").unwrap_or(name))
    }
}

impl Visit for LineWriter<'_> {
    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        self.rest_is_hidden |= field.name() == "message_id";
        if field.name() == "object_systemd_unit" {
            return;
        }
        if self.result.is_ok() && !self.rest_is_hidden {
            self.result = self.write(field.name(), value);
        }
    }
}
