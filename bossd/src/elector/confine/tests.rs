//! Tests what a sandboxed thread can still do. Only that thread is restricted, not the others of
//! this process.

use std::ffi::CString;
use std::fs::{self, File, OpenOptions};
use std::io::{self, ErrorKind, Read, Write};
use std::net::{TcpListener, TcpStream, UdpSocket};
use std::os::unix::fs::chown;
use std::os::unix::net::{UnixDatagram, UnixListener, UnixStream};
use std::process::Command;
use std::thread;

use election::{Epoch, Marker};
use nix::errno::Errno;
use nix::sys::signal::kill;
use nix::unistd::Pid;

use super::*;
use crate::ipc::marker::MarkerFile;

/// Runs `what` in a sandboxed thread. Returns `None`, and prints a message, if this system does not
/// support all restrictions.
fn inside<T: Send + 'static>(state: &Path, what: impl FnOnce() -> T + Send + 'static) -> Option<T> {
    inside_with(state, false, what)
}

/// The same for an elector that can connect over TCP if `tcp` is set.
fn inside_with<T: Send + 'static>(
    state: &Path,
    tcp: bool,
    what: impl FnOnce() -> T + Send + 'static,
) -> Option<T> {
    let state = state.to_owned();
    let tried = thread::spawn(move || {
        let missing = lock_in(&Reachable { state: &state, root_port: false, realtime: false, tcp });
        if missing.is_empty() { Ok(what()) } else { Err(missing) }
    });
    match tried.join().expect("nothing is killed for what it tries") {
        Ok(done) => Some(done),
        Err(missing) => {
            let name = thread::current().name().unwrap_or("test").to_owned();
            println!("SKIPPED {name}: this system does not keep it from all: {missing:?}");
            None
        }
    }
}

fn is_refused<T>(tried: &io::Result<T>) -> bool {
    tried.as_ref().err().is_some_and(|error| error.kind() == ErrorKind::PermissionDenied)
}

#[test]
fn a_sandboxed_elector_can_open_only_its_state_directory() {
    let home = tempfile::tempdir().expect("a directory");
    let (state, other) = (home.path().join("state"), home.path().join("other"));
    for directory in [&state, &other] {
        fs::create_dir(directory).expect("ours");
        fs::write(directory.join("file"), "text").expect("ours");
    }
    let (own, others) = (state.clone(), other.clone());
    let tried = inside(&state, move || {
        let mut text = String::new();
        File::open(own.join("file"))?.read_to_string(&mut text)?;
        // These are the steps that write a state file.
        let mut new = File::create(own.join("new"))?;
        new.write_all(b"new")?;
        new.sync_all()?;
        fs::hard_link(own.join("file"), own.join("previous"))?;
        fs::rename(own.join("new"), own.join("file"))?;
        fs::remove_file(own.join("previous"))?;
        File::open(&own)?.sync_all()?;
        let refused = [
            is_refused(&File::open(others.join("file"))),
            is_refused(&fs::read_dir(&others)),
            is_refused(&OpenOptions::new().append(true).open(others.join("file"))),
            is_refused(&File::create(others.join("new"))),
            is_refused(&fs::remove_file(others.join("file"))),
            is_refused(&File::open("/etc/passwd")),
            is_refused(&File::open("/proc/self/environ")),
            is_refused(&File::open("/dev/null")),
            is_refused(&fs::create_dir(own.join("directory"))),
            // A hard link to the file does not help either.
            fs::hard_link(others.join("file"), own.join("theirs")).is_err(),
        ];
        io::Result::Ok((text, refused))
    });
    let Some(tried) = tried else { return };
    let (text, refused) = tried.expect("its own files are its own");
    assert_eq!(text, "text");
    assert_eq!(refused, [true; 10]);
    assert_eq!(fs::read_to_string(state.join("file")).expect("ours"), "new");
    assert_eq!(fs::read_to_string(other.join("file")).expect("ours"), "text");
}

#[test]
fn a_sandboxed_elector_cannot_start_programs_or_access_other_processes() {
    let state = tempfile::tempdir().expect("a directory");
    let mut other = Command::new("sleep").arg("60").spawn().expect("sleep is everywhere");
    let pid = Pid::from_raw(other.id().cast_signed());
    let tried = inside(state.path(), move || {
        let program = CString::new("/bin/true").expect("a path");
        let threads = thread::spawn(|| 7).join().expect("a thread is no process");
        let refused = [
            ("a program", Command::new("/bin/true").status().map(drop)),
            (
                "another image",
                nix::unistd::execv(&program, &[&program]).map(drop).map_err(Into::into),
            ),
            ("a signal", kill(pid, nix::sys::signal::Signal::SIGCONT).map_err(Into::into)),
            ("the memory", File::open(format!("/proc/{pid}/mem")).map(drop)),
            (
                "a namespace",
                nix::sched::unshare(nix::sched::CloneFlags::CLONE_NEWUSER).map_err(Into::into),
            ),
        ];
        (threads, refused)
    });
    other.kill().expect("ours");
    other.wait().expect("ours");
    let Some((threads, refused)) = tried else { return };
    assert_eq!(threads, 7);
    for (what, tried) in refused {
        assert!(is_refused(&tried), "{what}: {tried:?}");
    }
}

#[test]
fn a_sandboxed_elector_can_open_only_datagram_sockets() {
    let home = tempfile::tempdir().expect("a directory");
    let journal = home.path().join("journal");
    let listening = TcpListener::bind("127.0.0.1:0").expect("the loopback is up");
    let (to, log) = (listening.local_addr().expect("bound"), UnixDatagram::bind(&journal));
    let (log, service) = (log.expect("ours"), home.path().join("service"));
    let _service = UnixListener::bind(&service).expect("ours");
    let tried = inside(home.path(), move || {
        let datagrams = UdpSocket::bind("127.0.0.1:0")?;
        datagrams.send_to(b"quic", datagrams.local_addr()?)?;
        UnixDatagram::unbound()?.send_to(b"a line", &journal)?;
        // The table of network interfaces is read to explain a link that is down.
        nix::ifaddrs::getifaddrs()?;
        let refused = [
            is_refused(&TcpStream::connect(to)),
            is_refused(&TcpListener::bind("127.0.0.1:0")),
            is_refused(&UnixStream::connect(&service)),
        ];
        io::Result::Ok(refused)
    });
    let Some(tried) = tried else { return };
    assert_eq!(tried.expect("these are its own"), [true; 3]);
    let mut line = [0; 16];
    assert_eq!(log.recv(&mut line).expect("it came"), 6);
}

#[test]
fn an_elector_with_a_store_or_an_observer_can_connect_by_tcp_and_do_nothing_else_with_it() {
    let home = tempfile::tempdir().expect("a directory");
    let socket = home.path().join("socket");
    let _listening = UnixListener::bind(&socket).expect("ours");
    let listening = TcpListener::bind("127.0.0.1:0").expect("the loopback is up");
    let to = listening.local_addr().expect("bound");
    let tried = inside_with(home.path(), true, move || {
        let connected = TcpStream::connect(to).map(drop);
        let others = [
            is_refused(&TcpListener::bind("127.0.0.1:0")),
            is_refused(&UnixStream::connect(&socket)),
        ];
        (connected, others)
    });
    let Some((connected, others)) = tried else { return };
    connected.expect("this is how it reaches a store, or the members");
    assert_eq!(others, [true; 2]);
}

#[test]
fn a_kernel_without_full_sandbox_support_is_reported_and_stops_nothing() {
    let state = tempfile::tempdir().expect("a directory");
    let at = state.path().to_owned();
    let tried = thread::spawn(move || {
        // After the seccomp filter, landlock is not available.
        calls::lock(false)?;
        let missing =
            lock_in(&Reachable { state: &at, root_port: false, realtime: false, tcp: false });
        Ok::<_, String>((missing, File::create(at.join("file")).is_ok()))
    });
    let (missing, goes_on) = match tried.join().expect("it goes on") {
        Ok(tried) => tried,
        Err(why) => return println!("SKIPPED a_kernel_without_full_sandbox_support: {why}"),
    };
    assert!(goes_on);
    let told = missing.iter().any(|it| it.contains("landlock") && it.contains("Linux 5.13"));
    assert!(told, "{missing:?}");
}

#[test]
fn an_unlisted_system_call_fails_with_enosys_so_that_libc_falls_back() {
    let state = tempfile::tempdir().expect("a directory");
    let file = File::create(state.path().join("file")).expect("ours");
    let tried = inside(state.path(), move || file.set_modified(std::time::SystemTime::UNIX_EPOCH));
    let Some(tried) = tried else { return };
    let refused = tried.expect_err("the elector may not set the times of a file").raw_os_error();
    assert_eq!(refused.map(Errno::from_raw), Some(Errno::ENOSYS));
}

#[test]
fn an_elector_of_root_can_use_a_state_directory_in_the_home_of_a_user() {
    let home = tempfile::tempdir().expect("a directory");
    let state = home.path().join("state");
    fs::create_dir(&state).expect("ours");
    if chown(home.path(), Some(65_534), None).is_err() {
        println!("SKIPPED an_elector_of_root_can_use_a_state_directory: it needs root");
        return;
    }
    let tried = thread::spawn(move || {
        lock_in(&Reachable { state: &state, root_port: false, realtime: false, tcp: false });
        fs::write(state.join("file"), "")
    });
    tried.join().expect("it ended").expect("its own directory");
}

#[test]
fn a_sandboxed_elector_can_read_the_marker_that_it_has_opened_but_open_none() {
    let home = tempfile::tempdir().expect("a directory");
    let (state, run) = (home.path().join("state"), home.path().join("run"));
    for directory in [&state, &run] {
        fs::create_dir(directory).expect("ours");
    }
    let marker = MarkerFile::new(&run);
    marker.reserve(Epoch(3)).expect("ours");
    let (open, path) = (marker.open(), marker.path().to_owned());
    let tried = inside(&state, move || (open.read(), File::open(path)));
    let Some((read, opened)) = tried else { return };
    assert_eq!(read, Marker::Idle { epoch: Epoch(3) });
    assert!(is_refused(&opened), "{opened:?}");
}
