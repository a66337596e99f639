//! Tests installations that are accepted, refused, or interrupted at each step.

use std::collections::BTreeSet;
use std::os::unix::fs::symlink;

use tempfile::TempDir;

use super::*;
use crate::config::{Source, Sources, parse};
use crate::tls::authority::{Authority, HOUR};

/// The files of a server in a temporary directory, and others that can replace them.
struct Server {
    home: TempDir,
    config: Config,
    in_use: TlsMaterial,
    new: TlsMaterial,
}

impl Server {
    fn new() -> Self {
        let home = tempfile::tempdir().expect("a directory");
        let text = "[cluster]\nname = \"web\"\n[[member]]\nname = \"alpha\"\n\
                    address = \"10.0.0.1:26770\"\n\
                    [tls]\nca = \"ca.crt\"\ncertificate = \"node.crt\"\nkey = \"node.key\"\n";
        let cluster = Source { path: "cluster.toml".into(), text: text.to_owned() };
        let sources =
            Sources { cluster, node: None, directory: home.path().to_owned(), own_address: None };
        let config = parse(&sources, "alpha").expect("valid");
        let authority = Authority::new();
        let write = |files: &TlsMaterial| {
            for file in [&files.ca, &files.certificate, &files.key] {
                fs::write(home.path().join(&file.path), &file.pem).expect("ours");
            }
            let key = home.path().join("node.key");
            fs::set_permissions(key, Permissions::from_mode(0o600)).expect("ours");
            tls_files::read(&config.tls).expect("readable")
        };
        let (new, in_use) =
            (write(&authority.issue("web", "alpha")), write(&authority.issue("web", "alpha")));
        Self { home, config, in_use, new }
    }

    fn present(&self) -> TlsMaterial {
        tls_files::read(&self.config.tls).expect("readable")
    }

    fn names(&self) -> BTreeSet<String> {
        let entries = fs::read_dir(self.home.path()).expect("ours");
        let name = |entry: io::Result<fs::DirEntry>| entry.expect("ours").file_name();
        entries.map(|entry| name(entry).into_string().expect("ASCII")).collect()
    }

    fn is_tidy(&self) -> bool {
        self.names() == BTreeSet::from(["ca.crt", "node.crt", "node.key"].map(str::to_owned))
    }
}

#[test]
fn new_files_have_the_mode_of_the_old_ones_which_come_back_if_they_are_refused() {
    let server = Server::new();
    let mode =
        |name: &str| fs::metadata(server.home.path().join(name)).expect("there").mode() & 0o777;
    let modes = (mode("node.crt"), mode("node.key"));
    let installed = install(&server.in_use, &server.new).expect("installed");
    assert_eq!(server.present(), server.new);
    assert_eq!((mode("node.crt"), mode("node.key")), modes);
    installed.take_back().expect("writable");
    assert!(server.present() == server.in_use && server.is_tidy());
    let installed = install(&server.in_use, &server.new).expect("installed");
    installed.tidy_up().expect("writable");
    assert!(server.present() == server.new && server.is_tidy());
}

#[test]
fn an_installation_that_was_killed_at_any_step_leaves_a_pair_that_can_be_used() {
    for renamed in 0..=2 {
        let server = Server::new();
        let (old, new) = (&server.in_use, &server.new);
        let pairs = [(&old.key, &new.key), (&old.certificate, &new.certificate)];
        for (old, new) in pairs {
            stage(&old.path, &old.pem, &new.pem).expect("staged");
        }
        for (old, _) in pairs.into_iter().take(renamed) {
            fs::rename(beside(&old.path, NEW), &old.path).expect("ours");
        }
        settle(&server.config);
        let wanted = if renamed == 2 { new } else { old };
        assert!(server.present() == *wanted && server.is_tidy(), "{renamed}: {:?}", server.names());
    }
    // Killed while the first file was written.
    let server = Server::new();
    fs::write(server.home.path().join("node.key.boss-new"), "half").expect("ours");
    settle(&server.config);
    assert!(server.present() == server.in_use && server.is_tidy());
}

#[test]
fn accepted_files_stay_together_if_the_removal_of_the_old_ones_was_killed_and_the_clock_is_wrong() {
    let mut server = Server::new();
    let later = Authority::new().issue_between("web", "alpha", HOUR, 2 * HOUR);
    server.new.ca.pem = later.ca.pem;
    server.new.certificate.pem = later.certificate.pem;
    server.new.key.pem = later.key.pem;
    for removed in 0..=3 {
        let installed = install(&server.in_use, &server.new).expect("installed");
        for file in installed.files.iter().rev().take(removed) {
            remove(&beside(file, OLD)).expect("ours");
        }
        settle(&server.config);
        let is_new = removed > 0;
        assert_eq!(server.present(), *(if is_new { &server.new } else { &server.in_use }));
        assert!(server.is_tidy(), "{removed}: {:?}", server.names());
        if is_new {
            for file in [&server.in_use.ca, &server.in_use.certificate, &server.in_use.key] {
                fs::write(&file.path, &file.pem).expect("ours");
            }
        }
    }
}

#[test]
fn files_that_an_operator_has_changed_or_combined_are_left_alone() {
    let server = Server::new();
    let key = server.home.path().join("node.key");
    fs::write(&key, "the operator's").expect("ours");
    let why = install(&server.in_use, &server.new).err().expect("refused");
    assert!(why.contains("node.key: it was changed since"), "{why}");
    assert!(fs::read(&key).expect("there") == b"the operator's" && server.is_tidy());

    let certificate = server.home.path().join("node.crt");
    fs::remove_file(&certificate).expect("ours");
    symlink(&key, &certificate).expect("ours");
    let why = install(&server.in_use, &server.new).err().expect("refused");
    assert!(why.contains("in the file of its key"), "{why}");
    assert!(server.is_tidy());
}

#[test]
fn a_symbolic_link_stays_and_its_target_is_replaced() {
    let server = Server::new();
    let (elsewhere, link) = (tempfile::tempdir().expect("a directory"), &server.in_use.key.path);
    let target = elsewhere.path().join("alpha.key");
    fs::copy(link, &target).expect("ours");
    fs::remove_file(link).expect("ours");
    symlink(&target, link).expect("ours");
    let installed = install(&server.in_use, &server.new).expect("installed");
    installed.tidy_up().expect("writable");
    assert!(link.is_symlink() && server.present() == server.new);
}
