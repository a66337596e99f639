//! A disk that stops answering, like a network disk whose server is gone: a read-only file system
//! with one directory, which this process serves through /dev/fuse. While it is stalled, requests
//! wait, and the kernel blocks the processes that made them.

use std::fs::{self, File, OpenOptions};
use std::io::{Read, Write};
use std::os::fd::{AsFd, AsRawFd};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::thread::{self, JoinHandle};

use nix::errno::Errno;
use nix::libc::O_NONBLOCK;
use nix::mount::{MntFlags, MsFlags, mount, umount2};
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};

/// The disk. Dropping it unmounts it; requests that wait are answered first.
#[derive(Debug)]
pub struct StallingDisk {
    at: PathBuf,
    stalled: Arc<Stalled>,
    server: Option<JoinHandle<()>>,
}

/// The requests that wait.
#[derive(Debug, Default)]
struct Stalled {
    all: AtomicBool,
    /// Only those for the content of a file.
    content: AtomicBool,
    count: AtomicUsize,
}

impl StallingDisk {
    /// Mounts these files, all executable, at `at`, which is created. Returns an error if that is
    /// not possible here: it needs root and /dev/fuse.
    pub fn mount(at: &Path, files: &[(&str, &str)]) -> Result<Self, String> {
        fs::create_dir_all(at).map_err(|error| format!("{}: {error}", at.display()))?;
        let device = OpenOptions::new()
            .read(true)
            .write(true)
            .custom_flags(O_NONBLOCK)
            .open("/dev/fuse")
            .map_err(|error| format!("/dev/fuse: {error}"))?;
        let number = device.as_raw_fd();
        let options = format!("fd={number},rootmode=40755,user_id=0,group_id=0,allow_other");
        let flags = MsFlags::MS_NOSUID | MsFlags::MS_NODEV;
        // If this process is killed, the sweep in tests/network finds the mount by its id.
        let source = format!("boss-net-{}-stalling", std::process::id());
        mount(Some(source.as_str()), at, Some("fuse"), flags, Some(options.as_str()))
            .map_err(|errno| format!("mounting at {}: {errno}", at.display()))?;
        let files = files.iter().map(|(name, text)| ((*name).to_owned(), (*text).to_owned()));
        let stalled = Arc::<Stalled>::default();
        let server = Server { device, files: files.collect(), stalled: stalled.clone() };
        let server = thread::spawn(move || server.serve());
        Ok(Self { at: at.to_owned(), stalled, server: Some(server) })
    }

    /// Returns the path of a file on the disk.
    pub fn path(&self, name: &str) -> PathBuf {
        self.at.join(name)
    }

    /// Stops answering, or answers again, including the requests that wait.
    pub fn set_stalled(&self, stalled: bool) {
        self.stalled.all.store(stalled, Ordering::SeqCst);
    }

    /// The same, but only for the content of files. Names, sizes and modes can still be read.
    pub fn set_content_stalled(&self, stalled: bool) {
        self.stalled.content.store(stalled, Ordering::SeqCst);
    }

    /// Returns the number of requests that wait. SIGKILL does not end their processes.
    pub fn waiting(&self) -> usize {
        self.stalled.count.load(Ordering::SeqCst)
    }
}

impl Drop for StallingDisk {
    fn drop(&mut self) {
        self.set_stalled(false);
        self.set_content_stalled(false);
        // The server ends with the connection, which this closes once no process uses it.
        let _ = umount2(&self.at, MntFlags::MNT_FORCE | MntFlags::MNT_DETACH);
        if let Some(server) = self.server.take() {
            drop(server.join());
        }
    }
}

struct Server {
    device: File,
    /// Name and text. The first file has the inode 2, the directory has 1.
    files: Vec<(String, String)>,
    stalled: Arc<Stalled>,
}

/// One request of the kernel.
struct Request {
    operation: u32,
    unique: u64,
    node: u64,
    body: Vec<u8>,
}

impl Server {
    fn serve(mut self) {
        let mut waiting: Vec<Request> = Vec::new();
        let mut buffer = vec![0; 1 << 18];
        loop {
            let all = self.stalled.all.load(Ordering::SeqCst);
            let content = self.stalled.content.load(Ordering::SeqCst);
            let waits =
                |request: &Request| all || (content && matches!(request.operation, OPEN | READ));
            let (still_waiting, due): (Vec<_>, Vec<_>) = waiting.into_iter().partition(waits);
            waiting = still_waiting;
            self.stalled.count.store(waiting.len(), Ordering::SeqCst);
            for request in due {
                self.answer(&request);
            }
            let mut ready = [PollFd::new(self.device.as_fd(), PollFlags::POLLIN)];
            // Wait only briefly, as the flag may have changed.
            if poll(&mut ready, PollTimeout::from(10_u8)) == Ok(0) {
                continue;
            }
            match self.device.read(&mut buffer) {
                Ok(length) => waiting.extend(Request::parse(&buffer[..length])),
                // Interrupted, or not yet available.
                Err(error)
                    if matches!(
                        error.raw_os_error().map(Errno::from_raw),
                        Some(Errno::EAGAIN | Errno::EINTR | Errno::ENOENT)
                    ) => {}
                // The disk was unmounted.
                Err(_) => return,
            }
        }
    }

    fn answer(&mut self, request: &Request) {
        let Request { operation, node, body, .. } = request;
        match *operation {
            INIT => {
                let mut out = words(&[7, 31, 65_536, 0]);
                out.extend([16_u16, 12].map(u16::to_ne_bytes).concat());
                out.extend(words(&[65_536, 1]));
                out.resize(64, 0);
                self.reply(request, 0, &out);
            }
            LOOKUP => {
                let name = String::from_utf8_lossy(body.strip_suffix(&[0]).unwrap_or(body));
                match self.files.iter().position(|(file, _)| *file == name) {
                    Some(index) => {
                        let node = index as u64 + 2;
                        // The kernel caches nothing: it asks each time.
                        let mut out = longs(&[node, 0, 0, 0]);
                        out.extend(words(&[0, 0]));
                        out.extend(self.attributes(node));
                        self.reply(request, 0, &out);
                    }
                    None => self.reply(request, Errno::ENOENT as i32, &[]),
                }
            }
            GETATTR => {
                let mut out = longs(&[0, 0]);
                out.extend(self.attributes(*node));
                self.reply(request, 0, &out);
            }
            OPEN | OPENDIR => self.reply(request, 0, &longs(&[0, 0])),
            READ => {
                let text = self.text(*node).as_bytes();
                let from = usize::try_from(long(body, 8)).unwrap_or(usize::MAX).min(text.len());
                let most = usize::try_from(word(body, 16)).unwrap_or(usize::MAX);
                let part = text[from..].iter().take(most).copied().collect::<Vec<_>>();
                self.reply(request, 0, &part);
            }
            READDIR => {
                let out = self.entries(long(body, 8), word(body, 16));
                self.reply(request, 0, &out);
            }
            STATFS => {
                let mut out = longs(&[0; 5]);
                out.extend(words(&[4_096, 255, 4_096]));
                out.resize(80, 0);
                self.reply(request, 0, &out);
            }
            RELEASE | RELEASEDIR | FLUSH | ACCESS => self.reply(request, 0, &[]),
            // These requests expect no answer.
            FORGET | BATCH_FORGET | INTERRUPT => {}
            _ => self.reply(request, Errno::ENOSYS as i32, &[]),
        }
    }

    fn text(&self, node: u64) -> &str {
        let index = usize::try_from(node.saturating_sub(2)).unwrap_or(usize::MAX);
        self.files.get(index).map_or("", |(_, text)| text)
    }

    fn attributes(&self, node: u64) -> Vec<u8> {
        let (mode, size) =
            if node == 1 { (0o040_755, 0) } else { (0o100_755, self.text(node).len() as u64) };
        let mut out = longs(&[node, size, size.div_ceil(512), 1, 1, 1]);
        out.extend(words(&[0, 0, 0, mode, 1, 0, 0, 0, 4_096, 0]));
        out
    }

    fn entries(&self, from: u64, most: u32) -> Vec<u8> {
        let mut out = Vec::new();
        for (index, (name, _)) in self.files.iter().enumerate().skip(from.try_into().unwrap_or(0)) {
            let mut entry = longs(&[index as u64 + 2, index as u64 + 1]);
            entry.extend(words(&[u32::try_from(name.len()).unwrap_or(0), 8]));
            entry.extend(name.as_bytes());
            entry.resize(entry.len().next_multiple_of(8), 0);
            if out.len() + entry.len() > most as usize {
                break;
            }
            out.extend(entry);
        }
        out
    }

    /// An error means that the process which made the request no longer waits.
    fn reply(&mut self, request: &Request, errno: i32, body: &[u8]) {
        let length = u32::try_from(16 + body.len()).expect("a small answer");
        let mut out = length.to_ne_bytes().to_vec();
        out.extend((-errno).to_ne_bytes());
        out.extend(request.unique.to_ne_bytes());
        out.extend(body);
        drop(self.device.write(&out));
    }
}

impl Request {
    fn parse(bytes: &[u8]) -> Option<Self> {
        let body = bytes.get(HEADER..)?.to_vec();
        let (operation, unique, node) = (word(bytes, 4), long(bytes, 8), long(bytes, 16));
        Some(Self { operation, unique, node, body })
    }
}

fn word(bytes: &[u8], at: usize) -> u32 {
    bytes.get(at..).and_then(|rest| rest.first_chunk()).map_or(0, |it| u32::from_ne_bytes(*it))
}

fn long(bytes: &[u8], at: usize) -> u64 {
    bytes.get(at..).and_then(|rest| rest.first_chunk()).map_or(0, |it| u64::from_ne_bytes(*it))
}

fn words(all: &[u32]) -> Vec<u8> {
    all.iter().flat_map(|it| it.to_ne_bytes()).collect()
}

fn longs(all: &[u64]) -> Vec<u8> {
    all.iter().flat_map(|it| it.to_ne_bytes()).collect()
}

/// Size of the header of each request, from the kernel's `linux/fuse.h`.
const HEADER: usize = 40;
const LOOKUP: u32 = 1;
const FORGET: u32 = 2;
const GETATTR: u32 = 3;
const OPEN: u32 = 14;
const READ: u32 = 15;
const STATFS: u32 = 17;
const RELEASE: u32 = 18;
const FLUSH: u32 = 25;
const INIT: u32 = 26;
const OPENDIR: u32 = 27;
const READDIR: u32 = 28;
const RELEASEDIR: u32 = 29;
const ACCESS: u32 = 34;
const INTERRUPT: u32 = 36;
const BATCH_FORGET: u32 = 42;

#[cfg(test)]
mod tests {
    use std::sync::mpsc;
    use std::time::Duration;

    use super::*;

    #[test]
    fn reads_from_a_stalled_disk_wait_until_it_continues() {
        let home = std::env::temp_dir().join(format!("boss-stalling-{}", std::process::id()));
        let disk = match StallingDisk::mount(&home, &[("a", "one"), ("b", "two")]) {
            Ok(disk) => disk,
            Err(why) => return println!("SKIPPED stalling_disk: {why}"),
        };
        let names = fs::read_dir(&home).expect("a directory").map(|entry| entry.expect("one"));
        assert_eq!(names.map(|entry| entry.file_name()).collect::<Vec<_>>(), ["a", "b"]);
        assert_eq!(fs::read_to_string(disk.path("b")).expect("there"), "two");
        assert!(!disk.path("c").exists());
        disk.set_stalled(true);
        let (say, said) = mpsc::channel();
        let path = disk.path("a");
        let reader = thread::spawn(move || say.send(fs::read_to_string(path)));
        said.recv_timeout(Duration::from_millis(100)).expect_err("it waits");
        disk.set_stalled(false);
        assert_eq!(said.recv().expect("an answer").expect("there"), "one");
        reader.join().expect("no panic").expect("the test listens");
        drop(disk);
        fs::remove_dir(&home).expect("not mounted any more");
    }
}
