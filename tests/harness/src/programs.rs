//! Programs of other projects that tests need: Prometheus, HAProxy and keepalived, and stores that
//! can hold a record.

use std::env;
use std::path::PathBuf;

/// Returns the path of a program: one that `tests/monitoring-programs` has unpacked, or an installed
/// one. If none exists, returns the remedy.
pub fn find(name: &str) -> Result<PathBuf, String> {
    find_of("monitoring", name)
        .ok_or_else(|| format!("there is no {name}: run tests/monitoring-programs"))
}

/// Returns the path of a store or one of its tools: one that `tests/stores` has unpacked, or an
/// installed one. If none exists, returns the remedy.
pub fn find_store(name: &str) -> Result<PathBuf, String> {
    find_of("stores", name).ok_or_else(|| format!("there is no {name}: run tests/stores"))
}

fn find_of(kind: &str, name: &str) -> Option<PathBuf> {
    let unpacked = cache().map(|cache| cache.join("tools").join(kind).join("bin"));
    let path = env::var_os("PATH").unwrap_or_default();
    // The PATH of an ordinary user may lack this directory.
    let installed = env::split_paths(&path).chain([PathBuf::from("/usr/sbin")]);
    let mut programs = unpacked.into_iter().chain(installed).map(|at| at.join(name));
    programs.find(|program| program.is_file())
}

/// Returns the directory in which scripts keep what they have built once.
fn cache() -> Option<PathBuf> {
    let given = |name: &str| env::var_os(name).filter(|path| !path.is_empty()).map(PathBuf::from);
    let usual = || given("XDG_CACHE_HOME").or_else(|| Some(given("HOME")?.join(".cache")));
    given("BOSS_CACHE").or_else(|| Some(usual()?.join("boss")))
}
