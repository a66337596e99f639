//! `file`: this file does not exist, or contains only the number 0. Events come from its directory, because
//! the file may be created or replaced. While the directory does not exist, they come from the nearest one
//! above it.

use std::ffi::OsString;
use std::fs::OpenOptions;
use std::io::{self, ErrorKind, Read};
use std::os::fd::AsFd;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use election::Span;
use nix::libc::O_NONBLOCK;
use nix::sys::inotify::{AddWatchFlags, InitFlags, Inotify, InotifyEvent, WatchDescriptor};

use super::super::Rest;
use super::super::program::one_line;
use super::waits::{OnThread, Readable};
use super::{CheckSource, Look};

pub(super) struct WatchedFile {
    path: PathBuf,
    interval: Span,
    /// `None` if the system provides none. Then the file is read now and then.
    events: Option<Events>,
    /// Where the events come from.
    place: Option<WatchedPlace>,
    reading: OnThread<(Option<WatchedPlace>, Look)>,
    /// The time until the next look without an event.
    again: Span,
    rest: Rest,
}

struct Events {
    inotify: Arc<Inotify>,
    readable: Readable,
}

/// A watched directory, and the name in it that leads to the file.
#[derive(Debug, Clone)]
struct WatchedPlace {
    watch: WatchDescriptor,
    name: OsString,
}

impl WatchedFile {
    pub(super) fn new(path: &Path, interval: Span) -> Self {
        let path = path.to_owned();
        let (events, reading) = (Events::new().ok(), OnThread::new());
        Self { path, interval, events, place: None, reading, again: interval, rest: Rest::new() }
    }
}

impl CheckSource for WatchedFile {
    async fn look(&mut self) -> Look {
        let inotify = self.events.as_ref().map(|events| events.inotify.clone());
        let (path, before) = (self.path.clone(), self.place.clone());
        let looked = self.reading.run(move || {
            // First, so that no later change is missed.
            let place = inotify.and_then(|inotify| watch(&inotify, &path, before.as_ref()));
            (place, judge(&path))
        });
        let Some((place, look)) = looked.await else {
            self.again = self.interval;
            return Err(format!("{}: its disk does not answer", self.path.display()));
        };
        (self.place, self.again) = (place, self.interval.max(SELDOM));
        look
    }

    async fn change(&mut self) {
        tokio::select! {
            () = self.event() => {}
            () = self.rest.take(self.again) => {}
        }
    }
}

impl WatchedFile {
    /// Waits until something happens to the file or its directory. Stays pending without events.
    async fn event(&self) {
        if let Some(Events { inotify, readable }) = &self.events {
            let read = || inotify.read_events().map_err(io::Error::from);
            while let Ok(events) = readable.read(read).await {
                if events.iter().any(|event| is_about(event, self.place.as_ref())) {
                    return;
                }
            }
        }
        std::future::pending::<()>().await;
    }
}

impl Events {
    fn new() -> io::Result<Self> {
        let inotify = Inotify::init(InitFlags::IN_CLOEXEC | InitFlags::IN_NONBLOCK)?;
        let readable = Readable::new(inotify.as_fd().try_clone_to_owned()?)?;
        Ok(Self { inotify: Arc::new(inotify), readable })
    }
}

fn is_about(event: &InotifyEvent, place: Option<&WatchedPlace>) -> bool {
    let Some(place) = place else { return true };
    // An event without a name is about the directory itself.
    let is_name = event.name.as_ref().is_none_or(|name| *name == place.name);
    event.mask.contains(AddWatchFlags::IN_Q_OVERFLOW) || (event.wd == place.watch && is_name)
}

/// Watches the directory of the file, or the nearest one above it that exists.
fn watch(inotify: &Inotify, path: &Path, before: Option<&WatchedPlace>) -> Option<WatchedPlace> {
    let events = AddWatchFlags::IN_CREATE
        | AddWatchFlags::IN_DELETE
        | AddWatchFlags::IN_MOVE
        | AddWatchFlags::IN_MODIFY
        | AddWatchFlags::IN_CLOSE_WRITE
        | AddWatchFlags::IN_DELETE_SELF
        | AddWatchFlags::IN_MOVE_SELF
        | AddWatchFlags::IN_ONLYDIR;
    let mut below = path.file_name();
    for directory in path.ancestors().skip(1) {
        if let Ok(watch) = inotify.add_watch(directory, events) {
            // The same directory again is the same watch.
            if let Some(before) = before.filter(|before| before.watch != watch) {
                let _ = inotify.rm_watch(before.watch);
            }
            return Some(WatchedPlace { watch, name: below?.to_owned() });
        }
        below = directory.file_name();
    }
    None
}

fn judge(path: &Path) -> Look {
    let text = read(path).and_then(|text| {
        if !text.is_empty() {
            return Ok(text);
        }
        // Its writer may be about to write the first line.
        std::thread::sleep(WRITING);
        read(path)
    });
    let text = match text {
        Ok(text) => text,
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => {
            return Ok(None);
        }
        Err(error) => return Err(format!("{}: {error}", path.display())),
    };
    let lines = text.split(|byte| *byte == b'\n').map(one_line);
    match lines.filter(|line| !line.is_empty()).collect::<Vec<_>>().as_slice() {
        [] => Err(format!("{} exists", path.display())),
        [line] if line == "0" => Ok(None),
        [line, next, ..] if line == "0" => Err(format!("0, followed by {next}")),
        [line, ..] => Err(line.clone()),
    }
}

/// Returns the beginning of the file.
fn read(path: &Path) -> io::Result<Vec<u8>> {
    // Without this flag, a named pipe would wait for its writer.
    let file = OpenOptions::new().read(true).custom_flags(O_NONBLOCK).open(path)?;
    let mut text = Vec::new();
    file.take(MOST).read_to_end(&mut text)?;
    Ok(text)
}

/// Changes by other hosts, and behind a symbolic link, are no events.
const SELDOM: Span = Span::from_secs(10);
/// A shell creates a file and writes to it within a millisecond.
const WRITING: Duration = Duration::from_millis(50);
const MOST: u64 = 4096;

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn only_a_missing_file_and_the_number_0_are_good() {
        let directory = tempfile::tempdir().expect("a directory");
        let path = directory.path().join("maintenance");
        assert_eq!(judge(&path), Ok(None));
        assert_eq!(judge(&path.join("below")), Ok(None));
        for (text, look) in [
            ("0\n", Ok(None)),
            (" 0", Ok(None)),
            ("1\n", Err("1".to_owned())),
            ("0\nno\n", Err("0, followed by no".to_owned())),
            ("\nnew kernel\n", Err("new kernel".to_owned())),
            ("", Err(format!("{} exists", path.display()))),
        ] {
            fs::write(&path, text).expect("written");
            assert_eq!(judge(&path), look, "{text:?}");
        }
        assert_eq!(judge(&path.join("below")), Ok(None));
        assert!(judge(directory.path()).is_err(), "a directory cannot be read");
    }

    #[tokio::test]
    async fn the_file_and_its_directory_may_come_and_go() {
        let home = tempfile::tempdir().expect("a directory");
        let directory = home.path().join("run");
        let path = directory.join("maintenance");
        let mut file = WatchedFile::new(&path, Span::from_secs(3600));
        assert_eq!(file.look().await, Ok(None));
        fs::create_dir(&directory).expect("a directory");
        file.change().await;
        assert_eq!(file.look().await, Ok(None));
        fs::write(home.path().join("other"), "1").expect("written");
        fs::write(&path, "new kernel\n").expect("written");
        file.change().await;
        assert_eq!(file.look().await, Err("new kernel".to_owned()));
        fs::remove_dir_all(&directory).expect("ours");
        file.change().await;
        assert_eq!(file.look().await, Ok(None));
    }
}
