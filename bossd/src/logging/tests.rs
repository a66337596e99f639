//! Tests for a log without a reader, and for the format of lines.

use std::io::{Read, Write};
use std::os::unix::net::UnixStream;
use std::sync::{Arc, Mutex};
use std::time::Instant;

use tracing::Dispatch;
use tracing::level_filters::LevelFilter;

use super::*;

/// A separate log for one test.
struct Log {
    queue: &'static Queue,
    dispatch: Dispatch,
}

impl Log {
    /// Creates a log whose lines a thread writes to `to`.
    fn into(to: impl Write + Send + 'static, timer: bool) -> Self {
        let to = Arc::new(Mutex::new(to));
        let queue: &'static Queue = Box::leak(Box::new(Queue::new()));
        let lines = move || {
            let layer = tracing_subscriber::fmt::layer()
                .with_ansi(false)
                .with_level(false)
                .with_target(false)
                .with_writer(move || SharedWriter(to.clone()))
                .fmt_fields(LineFormat);
            let to: Box<dyn Subscriber + Send + Sync> = if timer {
                Box::new(NoSpans.with(layer.with_timer(LoggedAt)))
            } else {
                Box::new(NoSpans.with(layer.without_time()))
            };
            Sink { to, to_hook: None, shows_time: true }
        };
        writer::spawn(queue, lines).expect("a thread");
        let dispatch = Dispatch::new(NoSpans.with(QueueLayer(queue)));
        Self { queue, dispatch }
    }

    fn says(&self, what: impl FnOnce()) {
        tracing::dispatcher::with_default(&self.dispatch, what);
    }
}

struct SharedWriter<W>(Arc<Mutex<W>>);

impl<W: Write> Write for SharedWriter<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.lock().expect("one thread").write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Longer than any step of these tests takes.
const LONG: Duration = Duration::from_secs(20);

#[test]
fn a_line_has_its_text_and_only_the_fields_for_readers() {
    let (mut reader, writer) = UnixStream::pair().expect("a pair");
    let log = Log::into(writer, false);
    log.says(|| {
        let none: Option<u64> = None;
        tracing::info!(boss_transition = "a-7-promote", boss_epoch = 7, "done");
        tracing::info!(boss_hook = "10-a", message_id = "abc", boss_term = 4, "{}", "told");
        tracing::info!(boss_epoch = none, message_id = "abc", "only this");
    });
    assert!(log.queue.wait_until_written(LONG));
    let wanted = "done transition=\"a-7-promote\" epoch=7\ntold hook=\"10-a\"\nonly this\n";
    let mut text = vec![0; wanted.len()];
    reader.read_exact(&mut text).expect("written");
    assert_eq!(String::from_utf8(text).expect("UTF-8"), wanted);
}

/// In the journal, each source has its own identifier.
#[test]
fn the_output_of_each_hook_is_written_by_something_of_its_own_and_no_other_line() {
    static MADE: Mutex<Vec<String>> = Mutex::new(Vec::new());
    let (mut reader, writer) = UnixStream::pair().expect("a pair");
    let queue: &'static Queue = Box::leak(Box::new(Queue::new()));
    let sink = move || {
        let lines = tracing_subscriber::fmt::layer()
            .with_ansi(false)
            .without_time()
            .with_level(false)
            .with_target(false)
            .with_writer(Mutex::new(writer))
            .fmt_fields(LineFormat);
        let to_hook: fn(&str) -> Option<writer::Output> = |hook| {
            MADE.lock().expect("one thread").push(hook.to_owned());
            Some(Box::new(NoSpans))
        };
        let to = Box::new(NoSpans.with(lines));
        Sink { to, to_hook: Some(to_hook), shows_time: true }
    };
    writer::spawn(queue, sink).expect("a thread");
    let dispatch = Dispatch::new(NoSpans.with(QueueLayer(queue)));
    tracing::dispatcher::with_default(&dispatch, || {
        for hook in ["10-a", "20-b", "10-a"].map(str::to_owned) {
            tracing::info!(target: HOOK_OUTPUT, boss_hook = hook, "of the hook");
        }
        tracing::info!(boss_hook = "10-a", "about the hook");
    });
    assert!(queue.wait_until_written(LONG));
    assert_eq!(*MADE.lock().expect("one thread"), ["10-a", "20-b"]);
    let wanted = "about the hook hook=\"10-a\"\n";
    let mut text = vec![0; wanted.len()];
    reader.read_exact(&mut text).expect("written");
    assert_eq!(String::from_utf8(text).expect("UTF-8"), wanted);
}

/// Code that logs asks for the highest level first, so a line that is not wanted costs nearly nothing.
#[test]
fn the_level_can_be_changed_and_is_known_to_the_code_that_logs() {
    crate::testing::alone(|| {
        let is_wanted = || tracing::event_enabled!(Level::DEBUG);
        init(Level::INFO);
        assert_eq!((LevelFilter::current(), is_wanted()), (LevelFilter::INFO, false));
        for (level, wanted) in [
            (Level::DEBUG, true),
            (Level::WARN, false),
            (Level::TRACE, true),
            (Level::ERROR, false),
        ] {
            set_level(level);
            assert_eq!((LevelFilter::current(), is_wanted()), (level.into(), wanted));
        }
    });
}

/// Libraries such as quinn log inside of spans.
#[test]
fn a_line_inside_of_a_span_is_written_without_it() {
    let (mut reader, writer) = UnixStream::pair().expect("a pair");
    let log = Log::into(writer, false);
    log.says(|| {
        let span = tracing::info_span!("connection", id = 7);
        span.in_scope(|| tracing::info!("inside"));
        tracing::info!(parent: &span, "below");
    });
    assert!(log.queue.wait_until_written(LONG));
    let mut text = [0; 100];
    let count = reader.read(&mut text).expect("written");
    assert_eq!(str::from_utf8(&text[..count]), Ok("inside\nbelow\n"));
}

#[test]
fn the_own_unit_is_the_service_whatever_lies_below_it() {
    let of = |groups: &str| unit_of(groups);
    assert_eq!(of("0::/system.slice/bossd.service\n").as_deref(), Some("bossd.service"));
    let control = "0::/system.slice/system-bossd.slice/bossd@web.service/.control\n";
    assert_eq!(of(control).as_deref(), Some("bossd@web.service"));
    let hook = "0::/system.slice/bossd.service/x.service.hook\n";
    assert_eq!(of(hook).as_deref(), Some("bossd.service"));
    assert_eq!(of("0::/user.slice/session-1.scope\n"), None);
}

#[test]
fn a_hanging_reader_blocks_nothing_and_lost_lines_are_reported_in_place() {
    let (mut reader, writer) = UnixStream::pair().expect("a pair");
    let log = Log::into(writer, false);
    let begun = Instant::now();
    log.says(|| (0..20_000).for_each(|number| tracing::info!("line {number} {:>100}", "")));
    assert!(begun.elapsed() < LONG, "{:?}", begun.elapsed());
    // The end of a process does not wait for it either.
    let begun = Instant::now();
    assert!(!log.queue.wait_until_written(LAST_LINES));
    assert!(begun.elapsed() < LONG);

    let (text, read) = std::sync::mpsc::channel();
    std::thread::spawn(move || {
        let mut all = Vec::new();
        let mut part = [0; 4096];
        while !all.ends_with(b"the last\n") {
            let count = reader.read(&mut part).expect("the log writes");
            all.extend_from_slice(&part[..count]);
        }
        text.send(String::from_utf8(all).expect("UTF-8")).expect("it is waited for");
    });
    assert!(log.queue.wait_until_written(LONG), "it goes on when it is read");
    log.says(|| tracing::info!("the last"));
    let text = read.recv_timeout(LONG).expect("all of it");
    let (mut told, mut lost, mut next) = (0, 0, 0_usize);
    for line in text.lines().map(str::trim_end).take_while(|line| *line != "the last") {
        if let Some((count, _)) = line.split_once(" lines of the log were lost here") {
            let count: usize = count.parse().expect("a number");
            (lost, next) = (lost + count, next + count);
        } else {
            assert_eq!(line, format!("line {next}"), "in order, and nothing missing in silence");
            (told, next) = (told + 1, next + 1);
        }
    }
    assert_eq!(next, 20_000);
    assert!(!text.contains(journal::LINES_LOST), "the kind is for the journal alone");
    assert!(told >= 500 && lost >= 1_000, "{told} told, {lost} lost");
}

#[test]
fn lost_lines_are_reported_in_place_and_once_for_each_gap() {
    let queue = Queue::new();
    let put = |from: u64, count: u64| {
        (from..from + count).for_each(|number| queue.put(LogEntry::Text(number.to_string())));
    };
    let mut taken = Vec::new();
    let mut take = |count: usize| {
        for _ in 0..count {
            taken.push(match queue.take() {
                LogEntry::Text(text) => text,
                LogEntry::Event(event) => format!("{event:?}"),
            });
        }
    };
    put(0, 1_100);
    take(100);
    // Not yet: otherwise every second line would be a loss report.
    put(1_100, 10);
    take(500);
    put(1_110, 2);
    take(403);
    assert_eq!(taken[..1_000], (0..1_000).map(|it| it.to_string()).collect::<Vec<_>>());
    let told = &taken[1_000];
    assert!(told.contains("110 lines of the log were lost here"), "{told}");
    assert!(told.contains(journal::LINES_LOST), "it has its kind: {told}");
    assert_eq!(taken[1_001..], ["1110", "1111"]);
}

#[test]
fn the_output_of_a_hook_neither_pushes_out_nor_delays_the_last_lines_of_bossd() {
    let queue: &'static Queue = Box::leak(Box::new(Queue::new()));
    let dispatch = Dispatch::new(NoSpans.with(QueueLayer(queue)));
    tracing::dispatcher::with_default(&dispatch, || {
        for _ in 0..900 {
            tracing::info!(target: HOOK_OUTPUT, boss_hook = "20-web", "{}", "x".repeat(900));
        }
        tracing::info!("promote failed");
    });
    assert!(!queue.finish(Duration::ZERO), "nothing reads it");
    let [early, own, late] = [(); 3].map(|()| format!("{:?}", queue.take()));
    assert!(own.contains("promote failed"), "{own}");
    let lost = |report: &str| -> Option<u32> {
        report
            .split_once(" lines of the log")?
            .0
            .rsplit(|it: char| !it.is_ascii_digit())
            .next()?
            .parse()
            .ok()
    };
    assert_eq!(lost(&early).zip(lost(&late)).map(|(early, late)| early + late), Some(900));
}

#[test]
fn a_line_shows_when_it_was_said_and_not_when_it_was_written() {
    let (mut reader, writer) = UnixStream::pair().expect("a pair");
    let log = Log::into(writer, true);
    let before = jiff::Timestamp::now();
    log.says(|| tracing::info!("now"));
    let after = jiff::Timestamp::now();
    assert!(log.queue.wait_until_written(LONG));
    let mut text = [0; 100];
    let count = reader.read(&mut text).expect("written");
    let text = str::from_utf8(&text[..count]).expect("UTF-8");
    let (at, text) = text.split_once(' ').expect("a time and a text");
    assert_eq!(text.trim(), "now");
    let at: jiff::Timestamp = at.parse().expect("a time");
    // Times are shown in microseconds.
    let earliest = before - jiff::SignedDuration::from_micros(1);
    assert!(earliest <= at && at <= after, "{before} {at} {after}");
}
