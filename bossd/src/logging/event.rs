//! A log event in the queue: its text and fields, and the time at which it was logged. The writing
//! layers get it as a normal event.

use std::cell::Cell;
use std::fmt;
use std::time::{Duration, Instant, SystemTime};

use jiff::Timestamp;
use tracing::field::{DisplayValue, Field, Visit, display};
use tracing::{Event, Metadata, Subscriber, Value};
use tracing_core::callsite::Callsite;
use tracing_core::{Interest, Kind, Level};
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::time::FormatTime;

use super::HOOK_OUTPUT;
use crate::journal;

#[derive(Debug)]
pub(super) struct LogEvent {
    metadata: &'static Metadata<'static>,
    /// One value for each field of the event.
    values: Vec<Option<FieldValue>>,
    at: SystemTime,
    since: Instant,
}

/// The value of a field. The layers distinguish only these two forms.
#[derive(Debug)]
enum FieldValue {
    /// Shown in quotes on standard error.
    Quoted(String),
    Plain(DisplayValue<String>, usize),
}

impl LogEvent {
    /// Records the event with the current time.
    pub(super) fn of(event: &Event<'_>) -> Self {
        let mut values = Vec::new();
        values.resize_with(event.metadata().fields().len(), || None);
        event.record(&mut ValueRecorder(&mut values));
        Self::new(event.metadata(), values)
    }

    /// An event of the kind LINES_LOST, for `lines` lost lines.
    pub(super) fn lines_lost(lines: u64) -> Self {
        let (what, were) = if lines == 1 { ("line", "was") } else { ("lines", "were") };
        let why = "their reader was blocked";
        let text = format!("{lines} {what} of the log {were} lost here: {why}");
        let kind = FieldValue::Quoted(journal::LINES_LOST.to_owned());
        Self::new(&LOSS_METADATA, vec![Some(FieldValue::plain(text)), Some(kind)])
    }

    fn new(metadata: &'static Metadata<'static>, values: Vec<Option<FieldValue>>) -> Self {
        Self { metadata, values, at: SystemTime::now(), since: Instant::now() }
    }

    /// The hook that wrote this line, if it is hook output.
    pub(super) fn hook(&self) -> Option<&str> {
        let field = self.metadata.fields().field("boss_hook")?;
        match self.values.get(field.index())? {
            Some(FieldValue::Quoted(hook)) if self.metadata.target() == HOOK_OUTPUT => Some(hook),
            _ => None,
        }
    }

    /// The approximate memory size.
    pub(super) fn bytes(&self) -> usize {
        let texts = self.values.iter().flatten().map(FieldValue::bytes).sum::<usize>();
        size_of::<Self>() + size_of::<Option<FieldValue>>() * self.values.len() + texts
    }

    /// Writes the event to `to`. If the layer shows no time, a line that waited long gets a note
    /// that says so.
    pub(super) fn write(mut self, to: &impl Subscriber, shows_time: bool) {
        let waited = self.since.elapsed();
        let message = self.metadata.fields().field("message");
        if let Some(Some(text)) = message.and_then(|field| self.values.get_mut(field.index()))
            && !shows_time
            && waited >= LONG
        {
            *text =
                FieldValue::plain(format!("{text} (logged {:.1} s earlier)", waited.as_secs_f64()));
        }
        let values: Vec<_> =
            self.values.iter().map(|text| text.as_ref().map(FieldValue::value)).collect();
        let values = self.metadata.fields().value_set_all(&values);
        AT.set(Some(self.at));
        to.event(&Event::new(self.metadata, &values));
        AT.set(None);
    }
}

impl FieldValue {
    fn plain(text: String) -> Self {
        let bytes = text.capacity();
        Self::Plain(display(text), bytes)
    }

    fn bytes(&self) -> usize {
        match self {
            Self::Quoted(text) => text.capacity(),
            Self::Plain(_, bytes) => *bytes,
        }
    }

    fn value(&self) -> &dyn Value {
        match self {
            Self::Quoted(text) => text,
            Self::Plain(text, _) => text,
        }
    }
}

impl fmt::Display for FieldValue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Quoted(text) => f.write_str(text),
            Self::Plain(text, _) => write!(f, "{text}"),
        }
    }
}

/// Records the values of an event.
struct ValueRecorder<'a>(&'a mut Vec<Option<FieldValue>>);

impl ValueRecorder<'_> {
    fn put(&mut self, field: &Field, text: FieldValue) {
        if let Some(value) = self.0.get_mut(field.index()) {
            *value = Some(text);
        }
    }
}

impl Visit for ValueRecorder<'_> {
    fn record_str(&mut self, field: &Field, value: &str) {
        self.put(field, FieldValue::Quoted(value.to_owned()));
    }

    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        self.put(field, FieldValue::plain(format!("{value:?}")));
    }
}

/// Shows the time at which the current line was logged.
#[derive(Debug)]
pub(super) struct LoggedAt;

impl FormatTime for LoggedAt {
    fn format_time(&self, to: &mut Writer<'_>) -> fmt::Result {
        let at = AT.get().unwrap_or_else(SystemTime::now);
        // Fails only for a time that is out of range.
        let at = Timestamp::try_from(at).map_err(|_| fmt::Error)?;
        write!(to, "{at:.6}")
    }
}

thread_local! {
    static AT: Cell<Option<SystemTime>> = const { Cell::new(None) };
}

/// The call site of the report about lost lines. This event is created by the queue and does not
/// pass through it.
#[derive(Debug)]
struct LossCallsite;

static LOSS_CALLSITE: LossCallsite = LossCallsite;
static LOSS_METADATA: Metadata<'static> = tracing_core::metadata! {
    name: "lines lost",
    target: module_path!(),
    level: Level::WARN,
    fields: &["message", "message_id"],
    callsite: &LOSS_CALLSITE,
    kind: Kind::EVENT
};

impl Callsite for LossCallsite {
    fn set_interest(&self, _: Interest) {}

    fn metadata(&self) -> &Metadata<'_> {
        &LOSS_METADATA
    }
}

/// Readers assume that a line describes the last second.
const LONG: Duration = Duration::from_secs(1);
