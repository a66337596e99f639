//! A test environment for the executor, without an elector: a directory with a configuration and
//! hooks.

use std::fs;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::rc::Rc;

use control::hooks::RunnerInUse;
use election::Span;

use super::environment::Environment;
use super::followers::mounts::Mounts;
use super::followers::units::Followers;
use super::lock;
use super::network::Network;
use super::record::remembered::ConfigSaver;
use super::runner::Runner;
use super::runner::direct::Direct;
use super::runner::tree::Spared;
use crate::clock;
use crate::config::{self, Source, Sources};

/// Longer than any step of these tests takes.
pub(super) const LONG: Span = Span::from_secs(20);

pub(super) struct Bench {
    home: tempfile::TempDir,
    /// Additional lines of node.toml.
    lines: String,
    /// Additional lines of cluster.toml, after those of this member.
    members: &'static str,
}

impl Bench {
    pub(super) fn new() -> Self {
        let home = tempfile::tempdir().expect("a directory");
        fs::create_dir(home.path().join("hooks.d")).expect("a directory");
        Self { home, lines: String::new(), members: "" }
    }

    /// Adds lines to node.toml; `@` stands for the test directory.
    pub(super) fn configure(&mut self, lines: &str) {
        self.lines.push_str(&lines.replace('@', self.home.path().to_str().expect("plain")));
    }

    /// Adds a hook; `@` in its body stands for the test directory.
    pub(super) fn hook(&self, name: &str, body: &str) {
        let body = body.replace('@', self.home.path().to_str().expect("plain"));
        write_script(&self.home.path().join("hooks.d").join(name), &body);
    }

    /// Returns the lines that hooks have written; none if the file does not exist.
    pub(super) fn lines(&self, name: &str) -> Vec<String> {
        let text = fs::read_to_string(self.home.path().join(name)).unwrap_or_default();
        text.lines().map(str::to_owned).collect()
    }

    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.home.path().join(name)
    }

    pub(super) fn touch(&self, name: &str) {
        fs::write(self.home.path().join(name), "").expect("writable");
    }

    /// Begins an unmount whose thread hangs at its list of mounts, as it would at a slow disk.
    pub(super) async fn begin_unmount(&self) -> Mounts {
        let list = self.path("mounts");
        nix::unistd::mkfifo(&list, nix::sys::stat::Mode::S_IRWXU).expect("writable");
        let mounts = Mounts::of(&list);
        let followers = Followers::of("boss.target", &["srv.mount".to_owned()]);
        assert!(!mounts.end(&followers, std::time::Instant::now()));
        eventually(|| mounts.is_unmounting()).await;
        mounts
    }

    pub(super) async fn end_unmount(&self, mounts: &Mounts) {
        fs::write(self.path("mounts"), "").expect("the thread reads it");
        eventually(|| !mounts.is_unmounting()).await;
    }

    /// Makes the file that of a server that has joined: it calls the server an observer for ever.
    pub(super) fn joined(self) -> Self {
        let members = "kind = \"observer\"\n[[member]]\nname = \"beta\"\n\
                       address = \"127.0.0.1:26772\"\n";
        Self { members, ..self }
    }

    pub(super) fn environment(&self) -> Environment {
        let text = "[cluster]\nname = \"web\"\n[[member]]\nname = \"alpha\"\n\
                    address = \"127.0.0.1:26771\"\n";
        let text = &format!("{text}{}", self.members);
        let node = "[node]\nname = \"alpha\"\nrun-directory = \"run\"\nstate-directory = \"state\"\n\
                    [hooks]\ndirectory = \"hooks.d\"\n";
        let node = &format!("{node}{}", self.lines);
        let source = |name: &str, text: &str| Source {
            path: self.home.path().join(name),
            text: text.to_owned(),
        };
        let sources = Sources {
            cluster: source("cluster.toml", text),
            node: Some(source("node.toml", node)),
            directory: self.home.path().to_owned(),
            own_address: None,
        };
        let config = config::parse(&sources, "alpha").expect("a good configuration");
        let spared = Spared::default();
        let (network, network_news) = Network::new(false);
        Environment {
            saver: ConfigSaver::new(&self.path("run")),
            _lock: lock::take(&config.node.run_directory).expect("the lock is free"),
            runner: Rc::new(Runner::Direct(Direct::new(spared.clone()).expect("a thread"))),
            runner_in_use: RunnerInUse { runner: "direct".to_owned(), why: "a test".to_owned() },
            config: Rc::new(config),
            sources,
            reloaded: None,
            host_name: "alpha".to_owned(),
            spared,
            network,
            network_news,
            target: None,
            serving: None,
            stand_in: None,
            is_clean_up: true,
        }
    }
}

/// Writes a shell script that can be run at once.
pub(super) fn write_script(path: &Path, body: &str) {
    // Another process writes it, because the kernel does not execute a file that any process
    // has open for writing, and a concurrent fork could inherit the descriptor.
    let mut writer = Command::new("/bin/sh")
        .args(["-c", "umask 022; cat >\"$1\" && chmod 755 \"$1\"", "sh"])
        .arg(path)
        .stdin(Stdio::piped())
        .spawn()
        .expect("a shell");
    let mut pipe = writer.stdin.take().expect("piped");
    pipe.write_all(format!("#!/bin/sh\n{body}\n").as_bytes()).expect("it reads");
    drop(pipe);
    assert!(writer.wait().expect("our child").success());
}

/// Runs a test in a runtime like the executor's. Fails if the test hangs.
pub(super) fn run(test: impl Future<Output = ()>) {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    tokio::task::LocalSet::new().block_on(&runtime.expect("a runtime"), async {
        tokio::select! {
            () = test => {}
            _ = clock::pause(LONG.times(2)) => panic!("the test hangs"),
        }
    });
}

pub(super) async fn eventually(condition: impl Fn() -> bool) {
    let give_up = clock::now().plus(LONG);
    while !condition() {
        assert!(!give_up.over_when_either(clock::now()), "it did not come true");
        clock::pause(Span::from_millis(2)).await.expect("a timer");
    }
}
