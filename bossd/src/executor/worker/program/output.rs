//! Reads the output of a program: it keeps the last lines, and passes each line to a watcher. A flood
//! neither delays the other work of the worker nor keeps a run from ending.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::rc::Rc;

use tokio::io::{AsyncRead, AsyncReadExt};

use super::ProgramWatcher;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Stream {
    Output,
    Error,
}

/// What a program has written.
#[derive(Debug, Default)]
pub(super) struct OutputSoFar {
    /// The last lines of both streams.
    pub(super) lines: VecDeque<String>,
    /// The last line on its standard output.
    pub(super) printed: Option<String>,
    pub(super) bytes: usize,
    /// The number of `bytes` when its main process ended.
    bytes_at_end: Option<usize>,
    watcher: Option<Rc<dyn ProgramWatcher>>,
}

impl OutputSoFar {
    pub(super) fn for_watcher(watcher: Option<Rc<dyn ProgramWatcher>>) -> Self {
        Self { watcher, ..Self::default() }
    }

    /// From now on, only the rest in the pipes is read.
    pub(super) fn program_has_ended(&mut self) {
        self.bytes_at_end = Some(self.bytes);
    }

    fn add(&mut self, stream: Stream, line: &[u8]) {
        let text = one_line(line);
        if text.is_empty() {
            return;
        }
        if let Some(watcher) = &self.watcher {
            watcher.wrote(&plain(line, usize::MAX));
        }
        if stream == Stream::Output {
            self.printed = Some(text.clone());
        }
        if self.lines.len() == LAST_LINES {
            self.lines.pop_front();
        }
        self.lines.push_back(text);
    }
}

/// Makes a line that status can show: short, and without control characters.
pub(in crate::executor::worker) fn one_line(text: &[u8]) -> String {
    plain(text, LONGEST_LINE)
}

/// Replaces control characters in the first characters of a text.
fn plain(text: &[u8], most: usize) -> String {
    let text = String::from_utf8_lossy(text);
    let plain = |char: char| if char.is_control() { ' ' } else { char };
    let line: String = text.chars().take(most).map(plain).collect();
    line.trim().to_owned()
}

/// Reads until the end of the output, or until there is too much of it. The pipe is then closed, which
/// ends a program that goes on writing.
pub(super) async fn read(
    pipe: Option<impl AsyncRead + Unpin>,
    stream: Stream,
    said: &RefCell<OutputSoFar>,
    most: usize,
) {
    let Some(mut pipe) = pipe else { return };
    let (mut buffer, mut line, mut total) = ([0; BUFFER], Vec::new(), 0_usize);
    while let Ok(count @ 1..) = pipe.read(&mut buffer).await {
        let has_ended = {
            let mut said = said.borrow_mut();
            said.bytes = said.bytes.saturating_add(count);
            total = total.saturating_add(count);
            let mut bytes = &buffer[..count];
            if total > LOOKED_AT
                && said.watcher.is_none()
                && let Some(tail) = last_lines(bytes)
            {
                line.clear();
                bytes = tail;
            }
            for byte in bytes {
                match byte {
                    b'\n' => said.add(stream, &std::mem::take(&mut line)),
                    _ if line.len() < 4 * LONGEST_LINE => line.push(*byte),
                    _ => {}
                }
            }
            let is_of_a_child = said.bytes_at_end.is_some_and(|at| said.bytes - at > IN_PIPES);
            if said.bytes > most || is_of_a_child {
                break;
            }
            said.bytes_at_end.is_some()
        };
        if count == BUFFER && !has_ended {
            // A full pipe is always ready. Another task may have to end now.
            tokio::task::yield_now().await;
        }
    }
    said.borrow_mut().add(stream, &line);
}

/// Returns the last complete lines and what follows them, if there are more than those.
fn last_lines(bytes: &[u8]) -> Option<&[u8]> {
    let mut ends = bytes.iter().enumerate().rev().filter(|(_, byte)| **byte == b'\n');
    ends.nth(LAST_LINES).map(|(at, _)| &bytes[at + 1..])
}

const LAST_LINES: usize = 3;
/// In characters.
const LONGEST_LINE: usize = 200;
const BUFFER: usize = 1024;
/// Without a watcher, only the last lines of each further read are looked at.
const LOOKED_AT: usize = 64 * 1024;
/// What two pipes hold. More than that after the end of a program comes from a child of it.
const IN_PIPES: usize = 2 * 64 * 1024;

#[cfg(test)]
mod tests {
    use std::pin::pin;
    use std::task::Poll;

    use super::*;

    #[tokio::test]
    async fn a_flood_lets_the_worker_go_on_after_each_read_and_ends_with_its_program() {
        let said = RefCell::default();
        let flood = Some(tokio::io::repeat(b'\n'));
        let mut reading = pin!(read(flood, Stream::Output, &said, usize::MAX));
        let polled = std::future::poll_fn(|context| Poll::Ready(reading.as_mut().poll(context)));
        assert!(polled.await.is_pending());
        assert_eq!(said.borrow().bytes, BUFFER);
        said.borrow_mut().program_has_ended();
        reading.await;
        assert_eq!(said.borrow().bytes, IN_PIPES + 2 * BUFFER);
    }
}
