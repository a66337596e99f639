//! The programs under test. They are built into the directory of the test itself before its first
//! use, so that a test never runs an older bossd.

use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::OnceLock;

/// Returns the daemon: the one in `BOSSD`, or this workspace's.
pub fn bossd() -> PathBuf {
    let given = std::env::var_os("BOSSD").filter(|given| !given.is_empty());
    // Nodes run in their own directories.
    let whole = |given| std::path::absolute(given).expect("the working directory exists");
    given.map_or_else(|| built().join("bossd"), whole)
}

pub fn bossctl() -> PathBuf {
    built().join("bossctl")
}

/// Returns the hook that records its calls.
pub fn witness() -> PathBuf {
    built().join("witness-hook")
}

/// Returns the daemon of the first release.
pub fn first_bossd() -> PathBuf {
    static BUILT: OnceLock<PathBuf> = OnceLock::new();
    let directory = BUILT.get_or_init(|| {
        let target = built().parent().expect("the profile lies in the target directory");
        let status = calling_cargo(concat!(env!("CARGO_MANIFEST_DIR"), "/../first-release"))
            .env("CARGO_TARGET_DIR", target)
            .status()
            .expect("a script of this repository");
        assert!(status.success(), "the first release cannot be built");
        target.join("first-release")
    });
    directory.join("bossd")
}

/// Returns a call of cargo, for a program that cargo has started.
pub fn cargo() -> Command {
    calling_cargo(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()))
}

fn calling_cargo(program: impl AsRef<OsStr>) -> Command {
    let mut command = Command::new(program);
    for (variable, _) in std::env::vars_os() {
        // The variables that cargo sets for a test would make build scripts run again.
        let name = variable.to_string_lossy();
        let own = name.starts_with("CARGO_PKG_") || name.starts_with("CARGO_MANIFEST_");
        if own || name == "OUT_DIR" {
            command.env_remove(&variable);
        }
    }
    command
}

/// Builds the programs and returns their directory.
fn built() -> &'static Path {
    static BUILT: OnceLock<PathBuf> = OnceLock::new();
    BUILT.get_or_init(build)
}

/// Returns cargo's target directory, in which this test or program lies.
pub fn target_directory() -> PathBuf {
    profile_directory().parent().expect("the profile lies in the target directory").to_owned()
}

/// Returns TARGET/PROFILE. How deep a test lies below it is up to cargo.
fn profile_directory() -> PathBuf {
    let own = std::env::current_exe().expect("a test knows its own path");
    let found = own.ancestors().find(|directory| directory.join(".cargo-lock").exists());
    found.expect("this program lies where cargo has built it").to_owned()
}

fn build() -> PathBuf {
    let (directory, target) = (profile_directory(), target_directory());
    let profile = match directory.file_name().and_then(|name| name.to_str()) {
        Some("debug") | None => "dev",
        Some(name) => name,
    };
    // A debug build uses the features of the whole workspace, as the tests do. A release build has
    // no mutants.
    let packages: &[&str] = match profile {
        "dev" => &["--workspace"],
        _ => &["-p", "bossd", "-p", "bossctl", "-p", "harness"],
    };
    let status = cargo()
        .args(["build", "--quiet", "--profile", profile, "--target-dir"])
        .arg(target)
        .args(packages)
        .args(["--bin", "bossd", "--bin", "bossctl", "--bin", "witness-hook"])
        .current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/../.."))
        .status()
        .expect("cargo runs");
    assert!(status.success(), "cargo cannot build bossd and the witness");
    directory
}
