//! Helpers for unit tests of several modules.

use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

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
