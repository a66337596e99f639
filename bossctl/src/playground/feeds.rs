//! Follows the logs of the nodes and the hooks' log, and keeps the latest lines.

use std::collections::VecDeque;
use std::fs::File;
use std::io::{Read, Seek, SeekFrom};
use std::path::PathBuf;

use super::cluster::Cluster;

/// The number of lines to keep of each kind, more than any screen shows.
const MOST: usize = 200;
/// The maximum number of bytes to read from a file at once, so that a node that floods its log does
/// not fill the memory.
const MOST_BYTES: u64 = 64 * 1024;

#[derive(Debug)]
pub(super) struct LogFeeds {
    logs: Vec<(String, Tail)>,
    hooks: Tail,
    /// The latest lines of all logs, ordered by time.
    pub(super) log: VecDeque<LogLine>,
    /// The latest hook calls.
    pub(super) calls: VecDeque<String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct LogLine {
    pub(super) node: String,
    /// The time of day, with milliseconds.
    pub(super) time: String,
    /// The log level, such as `INFO`, or an empty string.
    pub(super) level: String,
    pub(super) text: String,
}

impl LogFeeds {
    /// Follows all files from their beginning. They need not exist yet.
    pub(super) fn of(cluster: &Cluster) -> Self {
        let nodes = (0..cluster.size()).map(|index| cluster.node(index));
        Self {
            logs: nodes.map(|node| (node.name.clone(), Tail::of(node.log()))).collect(),
            hooks: Tail::of(cluster.hooks_log()),
            log: VecDeque::new(),
            calls: VecDeque::new(),
        }
    }

    /// Reads the new lines.
    pub(super) fn look(&mut self) {
        let mut new = Vec::new();
        for (node, tail) in &mut self.logs {
            let mut time = String::new();
            for line in tail.lines() {
                let mut line = log_line(node, &line);
                // A line without a time continues the previous one.
                if line.time.is_empty() {
                    line.time.clone_from(&time);
                }
                time.clone_from(&line.time);
                new.push(line);
            }
        }
        // Each file is sorted, but their combination is not.
        new.sort_by(|one, other| one.time.cmp(&other.time));
        self.log.extend(new);
        self.calls.extend(self.hooks.lines());
        shorten(&mut self.log);
        shorten(&mut self.calls);
    }
}

fn shorten<T>(lines: &mut VecDeque<T>) {
    let surplus = lines.len().saturating_sub(MOST);
    lines.drain(..surplus);
}

/// Parses a line such as `2026-11-21T12:00:01.123456Z  INFO beta became boss`. A line in another
/// format becomes text without time and level.
fn log_line(node: &str, line: &str) -> LogLine {
    let node = node.to_owned();
    let parts = line.split_once(' ').and_then(|(stamp, rest)| {
        let (_, time) = stamp.split_once('T').filter(|_| stamp.ends_with('Z'))?;
        let (level, text) = rest.trim_start().split_once(' ')?;
        Some((time.get(..MILLISECONDS)?, level, text.trim_start()))
    });
    match parts {
        Some((time, level, text)) => {
            LogLine { node, time: time.to_owned(), level: level.to_owned(), text: text.to_owned() }
        }
        None => LogLine { node, time: String::new(), level: String::new(), text: line.to_owned() },
    }
}

/// The length of `12:00:01.123`.
const MILLISECONDS: usize = 12;

/// A file that grows.
#[derive(Debug)]
struct Tail {
    path: PathBuf,
    read: u64,
    /// An incomplete last line.
    begun: Vec<u8>,
}

impl Tail {
    fn of(path: PathBuf) -> Self {
        Self { path, read: 0, begun: Vec::new() }
    }

    /// Returns the lines that were completed since the last call. A missing file has no lines.
    fn lines(&mut self) -> Vec<String> {
        let mut new = Vec::new();
        let read = File::open(&self.path).and_then(|mut file| {
            file.seek(SeekFrom::Start(self.read))?;
            file.take(MOST_BYTES).read_to_end(&mut new)
        });
        // Bytes that were read before an error are kept. The rest is read by the next call.
        drop(read);
        self.read += new.len() as u64;
        let mut lines = Vec::new();
        for byte in new {
            if byte == b'\n' {
                lines.push(String::from_utf8_lossy(&self.begun).into_owned());
                self.begun.clear();
            } else if self.begun.len() < LONGEST_LINE {
                self.begun.push(byte);
            }
        }
        lines
    }
}

/// The maximum number of bytes to keep of a line, more than any screen shows.
const LONGEST_LINE: usize = 1_000;

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs::OpenOptions;
    use std::io::Write;

    #[test]
    fn each_line_is_read_once_when_it_is_complete() {
        let dir = tempfile::tempdir().expect("a directory");
        let path = dir.path().join("log");
        let mut tail = Tail::of(path.clone());
        assert_eq!(tail.lines(), Vec::<String>::new());
        let mut file = OpenOptions::new().create(true).append(true).open(&path).expect("made");
        file.write_all(b"one\ntw").expect("written");
        assert_eq!(tail.lines(), ["one"]);
        file.write_all("o\n\u{e9}\n".as_bytes()).expect("written");
        assert_eq!(tail.lines(), ["two", "\u{e9}"]);
        assert_eq!(tail.lines(), Vec::<String>::new());
    }

    #[test]
    fn a_line_of_a_log_has_a_time_a_level_and_a_text() {
        let line = log_line("beta", "2026-11-21T12:00:01.123456Z  INFO beta became boss, epoch 7");
        assert_eq!((line.time.as_str(), line.level.as_str()), ("12:00:01.123", "INFO"));
        assert_eq!(line.text, "beta became boss, epoch 7");
        for other in ["", "thread panicked", "2026-11-21T12:00:01Z", "T\u{e9}Z a b"] {
            assert_eq!(log_line("beta", other).text, other, "{other}");
        }
    }

    #[test]
    fn the_latest_lines_are_kept() {
        let mut lines: VecDeque<usize> = (0..MOST + 5).collect();
        shorten(&mut lines);
        assert_eq!((lines.len(), lines[0]), (MOST, 5));
    }
}
