//! The pipes of a hook: facts go to its standard input, and its output goes line by line to the
//! log. Neither blocks the executor, and both are limited.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::convert::Infallible;
use std::pin::pin;

use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::unix::pipe;
use tokio::process::Child;
use tokio::task::yield_now;

use super::{gate, unit_name};
use crate::clock;
use crate::hooks::plan::Call;
use crate::logging::HOOK_OUTPUT;
use election::Span;

/// This process's ends of a hook's three pipes, whether bossd or systemd has started it.
pub(super) struct Pipes {
    stdin: Option<Box<dyn AsyncWrite + Unpin>>,
    stdout: Option<Box<dyn AsyncRead + Unpin>>,
    stderr: Option<Box<dyn AsyncRead + Unpin>>,
}

impl Pipes {
    /// Takes the pipes of a child process.
    pub(super) fn of_child(child: &mut Child) -> Self {
        let stdin = child.stdin.take().map(|pipe| Box::new(pipe) as _);
        let stdout = child.stdout.take().map(|pipe| Box::new(pipe) as _);
        let stderr = child.stderr.take().map(|pipe| Box::new(pipe) as _);
        Self { stdin, stdout, stderr }
    }

    /// Wraps the pipes of a unit.
    pub(super) fn of_unit(
        stdin: pipe::Sender,
        stdout: pipe::Receiver,
        stderr: pipe::Receiver,
    ) -> Self {
        let (stdin, stdout, stderr) = (Box::new(stdin), Box::new(stdout), Box::new(stderr));
        Self { stdin: Some(stdin), stdout: Some(stdout), stderr: Some(stderr) }
    }
}

/// The last lines of a hook's output, to explain a failure.
#[derive(Debug, Default)]
pub(super) struct LastLines(RefCell<VecDeque<Vec<u8>>>);

impl LastLines {
    /// Only copies the bytes, because each line of a flood comes here.
    fn add(&self, line: &[u8]) {
        if line.iter().all(|byte| *byte == b' ' || byte.is_ascii_control()) {
            return;
        }
        let mut lines = self.0.borrow_mut();
        let oldest = if lines.len() == LAST_LINES { lines.pop_front() } else { None };
        let mut kept = oldest.unwrap_or_default();
        line.clone_into(&mut kept);
        lines.push_back(kept);
    }

    pub(super) fn take(self) -> Vec<String> {
        let short = |line: &Vec<u8>| printable(line).chars().take(OF_A_LAST_LINE).collect();
        self.0.into_inner().iter().map(short).collect()
    }
}

/// The input and output of a running hook.
pub(super) struct Output<'a> {
    stdin: Option<Box<dyn AsyncWrite + Unpin>>,
    facts: &'a [u8],
    stdout: Stream,
    stderr: Stream,
    log: OutputLog<'a>,
}

impl<'a> Output<'a> {
    /// `unit` is the hook's own unit. Without one, the journal still finds the output under a name
    /// of the same form.
    pub(super) fn of(
        pipes: Pipes,
        call: &'a Call,
        unit: Option<&str>,
        last_lines: &'a LastLines,
    ) -> Self {
        let unit = unit.map_or_else(|| unit_name::in_journal(&call.hook.name), str::to_owned);
        Self {
            stdin: pipes.stdin,
            facts: call.stdin.as_bytes(),
            stdout: Stream::of(pipes.stdout),
            stderr: Stream::of(pipes.stderr),
            log: OutputLog { call, unit, last_lines, written: 0, dropped: 0, refusal: None },
        }
    }

    /// Keeps data moving through the pipes while the hook runs.
    pub(super) async fn pump_for_ever(&mut self) -> Infallible {
        while self.is_open() {
            self.pump_once().await;
            // A full pipe is always ready. The loop that ends the permit in time must get its turn.
            yield_now().await;
        }
        std::future::pending().await
    }

    /// Reads the remaining output after the hook's end. Does not wait for children of the hook that
    /// keep the pipes open. Returns why the process could not become the hook, if it has reported
    /// that.
    pub(super) async fn drain(mut self) -> Option<String> {
        self.stdin = None;
        let mut time_is_over = pin!(clock::pause(DRAIN));
        for _ in 0..LAST_READS {
            if !self.is_open() {
                break;
            }
            let count = tokio::select! {
                // Biased, so that on a busy host the available output is read even if the time is over.
                biased;
                count = self.pump_once() => count,
                _ = &mut time_is_over => break,
            };
            if count == BUFFER {
                yield_now().await;
            }
        }
        self.stdout.lines.finish(&mut self.log);
        self.stderr.lines.finish(&mut self.log);
        let dropped = self.log.dropped;
        if dropped > 0 {
            self.log.write(&format!(
                "{dropped} more lines of output were dropped: the limit for a call is {MAX_LINES}"
            ));
        }
        self.log.refusal
    }

    fn is_open(&self) -> bool {
        self.stdin.is_some() || self.stdout.pipe.is_some() || self.stderr.pipe.is_some()
    }

    /// Writes or reads once. Returns how many bytes were read.
    async fn pump_once(&mut self) -> usize {
        let (stream, count) = tokio::select! {
            // Biased, so that a flood on stdout does not use up the limit before an error on
            // stderr is read.
            biased;
            () = feed(&mut self.stdin, &mut self.facts) => return 0,
            count = self.stderr.read() => (&mut self.stderr, count),
            count = self.stdout.read() => (&mut self.stdout, count),
        };
        stream.take(count, &mut self.log);
        count
    }
}

/// Writes the next part of the facts. Closes the pipe when all is written or the hook does not read
/// it.
async fn feed(stdin: &mut Option<Box<dyn AsyncWrite + Unpin>>, facts: &mut &[u8]) {
    let Some(pipe) = stdin else { return std::future::pending().await };
    match pipe.write(facts).await {
        Ok(count) => *facts = &facts[count..],
        // The hook does not read its input, which is permitted.
        Err(_) => *facts = &[],
    }
    if facts.is_empty() {
        *stdin = None;
    }
}

struct Stream {
    pipe: Option<Box<dyn AsyncRead + Unpin>>,
    buffer: Box<[u8; BUFFER]>,
    lines: LineSplitter,
}

impl Stream {
    fn of(pipe: Option<Box<dyn AsyncRead + Unpin>>) -> Self {
        Self { pipe, buffer: Box::new([0; BUFFER]), lines: LineSplitter::default() }
    }

    /// Returns how many bytes were read; zero at the end.
    async fn read(&mut self) -> usize {
        match &mut self.pipe {
            Some(pipe) => pipe.read(&mut self.buffer[..]).await.unwrap_or(0),
            None => std::future::pending().await,
        }
    }

    fn take(&mut self, count: usize, log: &mut impl LineSink) {
        if count == 0 {
            self.pipe = None;
        }
        self.lines.take(&self.buffer[..count], log);
    }
}

/// Receives complete lines.
trait LineSink {
    fn line(&mut self, line: &[u8]);
}

/// Splits bytes into lines, and truncates lines at [`MAX_LINE`].
#[derive(Default)]
struct LineSplitter {
    partial: Vec<u8>,
    /// The line was truncated and passed on. The rest of it is skipped.
    truncated: bool,
}

impl LineSplitter {
    fn take(&mut self, bytes: &[u8], sink: &mut impl LineSink) {
        // This search is much faster than the split.
        if self.truncated && !bytes.contains(&b'\n') {
            return;
        }
        for part in bytes.split_inclusive(|byte| *byte == b'\n') {
            let (text, complete) = match part.split_last() {
                Some((b'\n', text)) => (text, true),
                _ => (part, false),
            };
            if !self.truncated {
                let room = MAX_LINE - self.partial.len();
                self.partial.extend_from_slice(&text[..text.len().min(room)]);
                if text.len() > room {
                    self.partial.extend_from_slice(" ...".as_bytes());
                    sink.line(&self.partial);
                    self.partial.clear();
                    self.truncated = true;
                }
            }
            if complete {
                if !self.truncated {
                    sink.line(&self.partial);
                }
                self.partial.clear();
                self.truncated = false;
            }
        }
    }

    /// Passes on a last line that has no newline.
    fn finish(&mut self, sink: &mut impl LineSink) {
        if !self.partial.is_empty() {
            sink.line(&self.partial);
            self.partial.clear();
        }
    }
}

/// Writes lines to the log up to a limit for each call, and counts the rest.
struct OutputLog<'a> {
    call: &'a Call,
    unit: String,
    last_lines: &'a LastLines,
    written: usize,
    dropped: u64,
    /// The line of a gate that could not become the hook.
    refusal: Option<String>,
}

impl OutputLog<'_> {
    fn write(&self, line: &str) {
        tracing::info!(
            target: HOOK_OUTPUT,
            boss_hook = self.call.hook.name,
            boss_event = self.call.event.as_str(),
            boss_epoch = self.call.facts.epoch,
            boss_transition = self.call.facts.transition,
            // With this field, journalctl attributes a line that root has written to a unit.
            object_systemd_unit = self.unit.as_str(),
            "{line}"
        );
    }
}

impl LineSink for OutputLog<'_> {
    fn line(&mut self, line: &[u8]) {
        if self.written == 0
            && let Some(why) = String::from_utf8_lossy(line).strip_prefix(gate::REFUSAL)
        {
            self.refusal = Some(why.to_owned());
            return;
        }
        self.last_lines.add(line);
        if self.written == MAX_LINES {
            self.dropped += 1;
            return;
        }
        self.written += 1;
        self.write(&printable(line));
    }
}

/// Replaces control characters, so that the output of a hook cannot move the cursor of a reader.
pub(in crate::executor) fn printable(line: &[u8]) -> String {
    let safe = |c: char| if c.is_control() && c != '\t' { ' ' } else { c };
    let text: String = String::from_utf8_lossy(line).chars().map(safe).collect();
    text.trim_end().to_owned()
}

/// The longest line in the log: enough for a message, too short for a dump.
const MAX_LINE: usize = 1024;

/// The most lines of one call, stdout and stderr together.
const MAX_LINES: usize = 1000;

/// How many of the last lines are kept.
const LAST_LINES: usize = 3;
/// How many characters of each of them are kept.
const OF_A_LAST_LINE: usize = 200;

/// The size of one read.
const BUFFER: usize = 8 * 1024;

/// The most reads after the end of a hook. They empty two pipes of 1 MiB, the most that a user may
/// ask for. More than that comes from a child that goes on writing.
const LAST_READS: usize = 2 * 1024 * 1024 / BUFFER;

/// The output of a hook is already in the pipe when it ends. This is only the time to read it.
const DRAIN: Span = Span::from_millis(5);

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::pin::Pin;
    use std::rc::Rc;
    use std::task::{Context, Poll};

    use tokio::io::ReadBuf;

    use super::*;
    use crate::hooks::plan::tests::call_of;

    /// A pipe that is full of line ends for this many more reads, and then stays open.
    struct Flood(Rc<Cell<usize>>);

    impl AsyncRead for Flood {
        fn poll_read(
            self: Pin<&mut Self>,
            _: &mut Context<'_>,
            buffer: &mut ReadBuf<'_>,
        ) -> Poll<std::io::Result<()>> {
            let Some(left) = self.0.get().checked_sub(1) else { return Poll::Pending };
            self.0.set(left);
            buffer.put_slice(&vec![b'\n'; buffer.remaining()]);
            Poll::Ready(Ok(()))
        }
    }

    fn writing(stdout: impl AsyncRead + Unpin + 'static) -> Pipes {
        Pipes { stdin: None, stdout: Some(Box::new(stdout)), stderr: None }
    }

    #[tokio::test]
    async fn a_flood_lets_the_executor_go_on_after_each_read() {
        let (call, last_lines) = (call_of("50-job"), LastLines::default());
        let left = Rc::new(Cell::new(10));
        let mut output = Output::of(writing(Flood(left.clone())), &call, None, &last_lines);
        let mut pump = pin!(output.pump_for_ever());
        for expected in [9, 8, 7] {
            let polled = std::future::poll_fn(|context| Poll::Ready(pump.as_mut().poll(context)));
            assert!(polled.await.is_pending());
            assert_eq!(left.get(), expected);
        }
    }

    #[tokio::test]
    async fn the_end_of_a_hook_does_not_wait_for_a_child_that_floods() {
        let (call, last_lines) = (call_of("50-job"), LastLines::default());
        let left = Rc::new(Cell::new(LAST_READS + 5));
        Output::of(writing(Flood(left.clone())), &call, None, &last_lines).drain().await;
        assert_eq!(left.get(), 5);
    }

    #[tokio::test]
    async fn the_last_lines_after_a_flood_explain_a_failure() {
        let (call, last_lines) = (call_of("50-job"), LastLines::default());
        let long = "\u{e4}".repeat(OF_A_LAST_LINE + 1);
        let text = format!("{}{long}\nno\x1b[2Jdisk \r\n\r\n \nend", "flood\n".repeat(10_000));
        Output::of(writing(std::io::Cursor::new(text)), &call, None, &last_lines).drain().await;
        assert_eq!(last_lines.take(), [&long[..2 * OF_A_LAST_LINE], "no [2Jdisk", "end"]);
    }

    impl LineSink for Vec<String> {
        fn line(&mut self, line: &[u8]) {
            self.push(String::from_utf8_lossy(line).into_owned());
        }
    }

    #[test]
    fn output_is_split_into_complete_lines() {
        let (mut lines, mut out) = (LineSplitter::default(), Vec::new());
        for part in ["a", "b\nc", "\n\nd"] {
            lines.take(part.as_bytes(), &mut out);
        }
        lines.finish(&mut out);
        assert_eq!(out, ["ab", "c", "", "d"]);
    }

    #[test]
    fn an_endless_line_takes_bounded_room_and_the_next_one_is_whole() {
        let (mut lines, mut out) = (LineSplitter::default(), Vec::new());
        for _ in 0..100 {
            lines.take(&[b'x'; 1000], &mut out);
            assert!(lines.partial.len() <= MAX_LINE);
        }
        lines.take(b"\nnext\n", &mut out);
        assert_eq!(out.len(), 2);
        assert_eq!(out[0].len(), MAX_LINE + 4);
        assert_eq!(out[1], "next");
    }
}
