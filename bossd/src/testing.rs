//! Helpers for unit tests of several modules.

use std::net::{Ipv4Addr, SocketAddr};
use std::ops::Range;
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

/// Runs a test in a process of its own. `test` must be a closure in the function of the test, which is
/// started again by its name.
pub(crate) fn alone(test: impl FnOnce()) {
    const ALONE: &str = "BOSS_TEST_ALONE";
    if std::env::var_os(ALONE).is_some() {
        return test();
    }
    let name = std::any::type_name_of_val(&test);
    let name = name.trim_start_matches("bossd::").trim_end_matches("::{{closure}}");
    let mut again = Command::new(std::env::current_exe().expect("it has a path"));
    let again = again.args(["--exact", name]).env(ALONE, "1").output().expect("it starts");
    let said = String::from_utf8_lossy(&again.stdout);
    assert!(again.status.success() && said.contains("1 passed"), "{said}");
}

/// Does some work, and returns what this thread has logged meanwhile. Use it in a test that runs
/// [`alone`]: a line that another test reaches first stays switched off.
pub(crate) fn logged(work: impl FnOnce()) -> String {
    let file = tempfile::NamedTempFile::new().expect("a file");
    let log = tracing_subscriber::fmt().with_writer(file.reopen().expect("ours")).finish();
    tracing::subscriber::with_default(log, work);
    std::fs::read_to_string(file).expect("ours")
}

/// Does some work on a runtime of its own, and returns how often its thread waited meanwhile. The number
/// is exact only in a test that runs [`alone`]: signals for other tests wake every runtime.
pub(crate) fn waits(work: impl Future<Output = ()>) -> usize {
    let count = Arc::new(AtomicUsize::new(0));
    let counted = Arc::clone(&count);
    let mut builder = tokio::runtime::Builder::new_current_thread();
    builder.enable_all().on_thread_park(move || {
        counted.fetch_add(1, Ordering::Relaxed);
    });
    builder.build().expect("a runtime").block_on(work);
    count.load(Ordering::Relaxed)
}

/// Returns an address of loopback that no other test gets, and on which nothing listens. Its port is
/// below those that the kernel gives to clients.
pub(crate) fn free_address() -> SocketAddr {
    const PORTS: Range<u32> = 20_000..26_000;
    static NEXT: AtomicU32 = AtomicU32::new(0);
    loop {
        // Another process with tests begins elsewhere.
        let step =
            std::process::id().wrapping_mul(997).wrapping_add(NEXT.fetch_add(1, Ordering::Relaxed));
        let port = u16::try_from(PORTS.start + step % (PORTS.end - PORTS.start)).expect("a port");
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, port));
        // A socket that is bound to try the port could live on in a fork of another test.
        if !is_bound(port) {
            return address;
        }
    }
}

/// Returns whether a socket for UDP has this port, see proc_net(5).
fn is_bound(port: u16) -> bool {
    let lists = ["udp", "udp6"].map(|list| std::fs::read_to_string(format!("/proc/net/{list}")));
    lists.iter().flatten().any(|list| list.contains(&format!(":{port:04X} ")))
}

/// Waits until a socket that was dropped has gone. A fork of another test has it until its exec.
pub(crate) fn until_closed(mut is_closed: impl FnMut() -> bool) {
    let give_up = Instant::now() + Duration::from_secs(20);
    while !is_closed() {
        assert!(Instant::now() < give_up, "the socket stays open");
        std::thread::yield_now();
    }
}
