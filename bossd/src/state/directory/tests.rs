//! Tests that a state directory is accepted whole or not at all, and that writes are durable.

use std::os::unix::fs::{MetadataExt, PermissionsExt, chown, symlink};

use election::{Address, Kind, Member, Members, Policy, Profile, Term, Timing, Write, Written};

use nix::unistd::Uid;

use super::*;
use crate::config::{self, Source, Sources};

struct Bench {
    home: tempfile::TempDir,
    owner: Owner,
    unborn: ClusterState,
}

impl Bench {
    fn new() -> Self {
        let member = Member::new(Address::Host("alpha.example".into(), 26770), Kind::Voter, 0);
        let alpha = NodeId::new("alpha");
        let members = Members::new([(alpha.clone(), member)]).expect("valid");
        let timing = Timing::of(Profile::Lan);
        Self {
            home: tempfile::tempdir().expect("a directory"),
            owner: Owner { clusters: vec![ClusterId(7)], node: alpha },
            unborn: ClusterState::unborn(members, timing, Policy::default()),
        }
    }

    fn path(&self) -> PathBuf {
        self.home.path().join("state-directory")
    }

    fn file(&self, name: &str) -> PathBuf {
        self.path().join(name)
    }

    fn open(&self) -> Result<StateDir, StateDirError> {
        StateDir::open(&self.path(), &self.owner, &self.unborn, Expect::AnyLife)
    }

    /// A closed directory that contains a vote.
    fn voted(&self) -> HardState {
        let mut dir = self.open().expect("an empty directory opens");
        let hard = self.vote(&dir, 9);
        dir.write(hard.clone()).expect("writable");
        hard
    }

    fn vote(&self, dir: &StateDir, term: u64) -> HardState {
        let voted_for = Some(self.owner.node.clone());
        HardState { term: Term(term), voted_for, ..dir.stored().hard.clone() }
    }
}

#[test]
fn a_first_start_has_made_its_incarnation_durable() {
    let bench = Bench::new();
    let first = bench.open().expect("an empty directory opens").stored().incarnation;
    assert_eq!(bench.open().expect("it opens again").stored().incarnation, first);
}

#[test]
fn a_vote_is_there_after_a_restart() {
    let bench = Bench::new();
    let hard = bench.voted();
    assert_eq!(bench.open().expect("it opens").stored().hard, hard);
}

#[test]
fn a_start_writes_the_state_again_before_it_relies_on_it() {
    let bench = Bench::new();
    bench.voted();
    let before = fs::metadata(bench.file(STATE)).expect("there");
    let generation = bench.open().expect("it opens").stored().generation;
    let after = fs::metadata(bench.file(STATE)).expect("there");
    // After a failed fsync the copy may be in memory only, so it must be written again.
    assert_ne!(before.ino(), after.ino(), "the file is the old one");
    assert_eq!(generation, 3);
}

#[test]
fn a_state_torn_at_any_byte_is_refused_and_left_as_it_is() {
    let bench = Bench::new();
    bench.voted();
    let whole = fs::read(bench.file(STATE)).expect("readable");
    for length in 0..whole.len() {
        fs::write(bench.file(STATE), &whole[..length]).expect("writable");
        let refused = bench.open().err();
        assert!(matches!(refused, Some(StateDirError::Unusable { .. })), "{length}: {refused:?}");
        assert_eq!(fs::read(bench.file(STATE)).expect("readable"), whole[..length]);
    }
}

#[test]
fn a_state_with_any_bit_turned_or_any_byte_replaced_is_refused() {
    let bench = Bench::new();
    bench.voted();
    let whole = fs::read(bench.file(STATE)).expect("readable");
    let kept = fs::read(bench.file(PREVIOUS)).expect("there is one");
    let damages = (0..8).map(|bit| 1 << bit).chain([0xff]);
    for (index, damage) in damages.flat_map(|x: u8| (0..whole.len()).map(move |at| (at, x))) {
        let mut bytes = whole.clone();
        bytes[index] ^= damage;
        // This test judges only the file. Others test the steps on the directory.
        let text = String::from_utf8_lossy(&bytes);
        assert!(state_file::parse(&text).is_err(), "byte {index}, damage {damage:02x}: {text}");
    }
    for index in 0..whole.len() {
        let mut bytes = whole.clone();
        bytes[index] ^= 1;
        fs::write(bench.file(STATE), &bytes).expect("writable");
        let refused = bench.open().expect_err("damaged");
        assert!(matches!(refused, StateDirError::Unusable { .. }), "byte {index}: {refused}");
        assert!(refused.to_string().contains("state.previous"), "{refused}");
    }
    // The previous generation existed all the time and was not used as the state.
    assert_eq!(fs::read(bench.file(PREVIOUS)).expect("there"), kept);
}

#[test]
fn a_state_of_a_later_version_says_so() {
    let bench = Bench::new();
    bench.voted();
    let text = fs::read_to_string(bench.file(STATE)).expect("readable");
    fs::write(bench.file(STATE), text.replacen("boss-state 1 ", "boss-state 2 ", 1)).expect("ok");
    let refused = bench.open().expect_err("newer").to_string();
    assert!(refused.contains("written by a later version"), "{refused}");
}

#[test]
fn a_state_of_another_node_or_cluster_is_refused_with_both_names() {
    let bench = Bench::new();
    bench.voted();
    for owner in [
        Owner { clusters: vec![ClusterId(8)], ..bench.owner.clone() },
        Owner { node: NodeId::new("beta"), ..bench.owner.clone() },
    ] {
        let refused = StateDir::open(&bench.path(), &owner, &bench.unborn, Expect::AnyLife)
            .expect_err("foreign");
        assert!(matches!(refused, StateDirError::Foreign { .. }), "{refused}");
        let wanted = format!("{} of cluster", owner.node);
        assert!(refused.to_string().contains(&wanted), "{refused}");
    }
}

#[test]
fn a_missing_state_beside_a_previous_one_is_not_a_new_life() {
    let bench = Bench::new();
    bench.voted();
    fs::remove_file(bench.file(STATE)).expect("there");
    assert!(matches!(bench.open(), Err(StateDirError::Missing { .. })));
    assert!(matches!(own_claim(&bench.path()), Err(StateDirError::Missing { .. })));
}

#[test]
fn a_temporary_file_of_an_interrupted_write_is_ignored() {
    let bench = Bench::new();
    let hard = bench.voted();
    fs::write(bench.file(TEMPORARY), "boss-state 1 99 torn").expect("writable");
    assert_eq!(bench.open().expect("it opens").stored().hard, hard);
}

#[test]
fn a_second_daemon_is_kept_out_for_as_long_as_the_first_has_it() {
    let bench = Bench::new();
    let first = bench.open().expect("it opens");
    assert!(matches!(bench.open(), Err(StateDirError::InUse { .. })));
    drop(first);
    bench.open().expect("it is free again");
}

#[test]
fn a_directory_that_was_replaced_is_detected_and_left_unchanged() {
    let bench = Bench::new();
    let promised = bench.voted();
    let aside = bench.home.path().join("the-disk");
    fs::rename(bench.path(), &aside).expect("ours");
    // As if the disk were not mounted yet: another life starts.
    let mut late = bench.open().expect("an empty directory opens");
    let before = fs::read(bench.file(STATE)).expect("readable");
    let hidden = bench.home.path().join("hidden");
    fs::rename(bench.path(), &hidden).expect("ours");
    fs::rename(&aside, bench.path()).expect("ours");
    let files = || {
        let mut names: Vec<_> = fs::read_dir(bench.path())
            .expect("readable")
            .map(|entry| entry.expect("readable").file_name())
            .collect();
        names.sort();
        (names, fs::read(bench.file(STATE)).expect("readable"))
    };
    let disk = files();
    let (stands, error) = late.write(bench.vote(&late, 12)).expect_err("it is another one");
    assert!(!stands && error.to_string().contains("while bossd was running"), "{error}");
    assert_eq!(files(), disk, "the disk was left as it is");
    assert_eq!(fs::read(hidden.join(STATE)).expect("readable"), before, "and the other as well");
    // The thread reports it, and the next life uses the mounted directory.
    let (sender, mut said) = tokio::sync::mpsc::unbounded_channel();
    let vote = bench.vote(&late, 13);
    let storage = Storage::spawn(late, sender).expect("a thread");
    storage.write(Write { generation: 1, hard: vote });
    assert!(matches!(said.blocking_recv(), Some(StorageEvent::Replaced(_))));
    drop(storage);
    assert_eq!(bench.open().expect("it opens").stored().hard, promised);
}

#[test]
fn a_full_disk_refuses_a_write_and_the_old_state_stands() {
    let bench = Bench::new();
    let hard = bench.voted();
    let mut dir = bench.open().expect("it opens");
    // Writes to this device fail like those to a full disk.
    symlink("/dev/full", bench.file(TEMPORARY)).expect("a link");
    let (stands, error) = dir.write(bench.vote(&dir, 10)).expect_err("full");
    assert!(stands, "{error}");
    assert_eq!(dir.stored().hard, hard);
    drop(dir);
    // The disk is also full at the start: the existing state is synced, and the directory opens.
    assert_eq!(bench.open().expect("it opens").stored().hard, hard);
    fs::remove_file(bench.file(TEMPORARY)).expect("there");
    let mut dir = bench.open().expect("it opens");
    let next = bench.vote(&dir, 11);
    dir.write(next.clone()).expect("there is room again");
    drop(dir);
    assert_eq!(bench.open().expect("it opens").stored().hard, next);
}

#[test]
fn a_failed_fsync_is_final() {
    let bench = Bench::new();
    bench.voted();
    let mut dir = bench.open().expect("it opens");
    // This device accepts every write but cannot be synced.
    symlink("/dev/null", bench.file(TEMPORARY)).expect("a link");
    let (stands, error) = dir.write(bench.vote(&dir, 10)).expect_err("no fsync");
    assert!(!stands, "{error}");
}

#[test]
fn the_storage_thread_reports_the_result_of_each_write() {
    let bench = Bench::new();
    let dir = bench.open().expect("it opens");
    let (first, second) = (bench.vote(&dir, 5), bench.vote(&dir, 6));
    let (sender, mut said) = tokio::sync::mpsc::unbounded_channel();
    let storage = Storage::spawn(dir, sender).expect("a thread");
    storage.write(Write { generation: 1, hard: first.clone() });
    let done = said.blocking_recv();
    let durable = Written { generation: 1, durable: true };
    assert!(matches!(done, Some(StorageEvent::Done { written, .. }) if written == durable));
    symlink("/dev/full", bench.file(TEMPORARY)).expect("a link");
    storage.write(Write { generation: 2, hard: second.clone() });
    let refused = said.blocking_recv();
    let not = Written { generation: 2, durable: false };
    assert!(
        matches!(refused, Some(StorageEvent::Done { written, refused: Some(_), .. }) if written == not)
    );
    fs::remove_file(bench.file(TEMPORARY)).expect("there");
    symlink("/dev/null", bench.file(TEMPORARY)).expect("a link");
    storage.write(Write { generation: 3, hard: second });
    assert!(matches!(said.blocking_recv(), Some(StorageEvent::Broken(_))));
    drop(storage);
    assert!(said.blocking_recv().is_none(), "the thread has ended");
    fs::remove_file(bench.file(TEMPORARY)).expect("there");
    assert_eq!(bench.open().expect("it opens").stored().hard, first);
}

#[test]
fn the_present_settings_are_in_a_file_that_can_be_copied() {
    let bench = Bench::new();
    let file = bench.file("cluster.toml");
    let mut dir = bench.open().expect("it opens").with_settings_file("web", Path::new("/nowhere"));
    dir.write_settings();
    assert!(!file.exists(), "the cluster has not agreed on anything yet");
    let mut state = bench.unborn.clone();
    state.version = election::Version { term: Term(4), index: 2 };
    dir.write(HardState { state: state.clone().into(), ..bench.vote(&dir, 4) }).expect("writable");
    dir.write_settings();
    let text = fs::read_to_string(&file).expect("written");
    assert!(text.starts_with("# The present settings of cluster web."), "{text}");
    let source = |text: String| Source { path: "cluster.toml".into(), text };
    let sources = Sources {
        cluster: source(text),
        node: None,
        directory: "/etc/boss".into(),
        own_address: None,
    };
    let config = config::parse(&sources, "alpha").expect("valid");
    assert_eq!(config.cluster.canonical, config::canonical_of("web", &state));
    // It is written on changes only, and an error is no reason to stop.
    let written = fs::metadata(&file).expect("there").ino();
    dir.write_settings();
    assert_eq!(fs::metadata(&file).expect("there").ino(), written);
    state.policy.hold_off = Span::from_secs(7);
    dir.write(HardState { state: state.into(), ..bench.vote(&dir, 4) }).expect("writable");
    symlink("/dev/full", bench.file("cluster.toml.new")).expect("a link");
    dir.write_settings();
    assert_eq!(fs::metadata(&file).expect("there").ino(), written);
    assert!(!bench.file("cluster.toml.new").exists(), "it would take the space of a vote");
    dir.write_settings();
    assert!(fs::read_to_string(&file).expect("there").contains("hold-off = \"7000ms\""));
}

#[test]
fn an_own_claim_is_found_by_node_and_incarnation() {
    let bench = Bench::new();
    assert_eq!(own_claim(&bench.path()).expect("no directory"), None);
    let mut dir = bench.open().expect("it opens");
    let incarnation = dir.stored().incarnation;
    for (life, found) in [(incarnation, Some(election::Epoch(4))), (election::Incarnation(1), None)]
    {
        let mut state = bench.unborn.clone();
        state.version = election::Version { term: Term(4), index: 2 };
        state.claim = election::Claim::Held(election::Held {
            node: bench.owner.node.clone(),
            incarnation: life,
            epoch: election::Epoch(4),
            fence: Span::from_millis(800),
            rho_ppm: 5_000,
        });
        dir.write(HardState { state: state.into(), ..bench.vote(&dir, 4) }).expect("writable");
        assert_eq!(own_claim(&bench.path()).expect("readable").map(|held| held.epoch), found);
    }
}

#[test]
fn a_node_is_a_member_if_the_state_of_a_started_cluster_says_so() {
    let bench = Bench::new();
    let entry = |name: &str| own_entry(&bench.path(), &NodeId::new(name));
    assert_eq!(entry("alpha"), None, "no directory");
    let mut dir = bench.open().expect("it opens");
    assert_eq!(entry("alpha"), None, "this is only what cluster.toml said");
    let mut state = bench.unborn.clone();
    state.version = election::Version { term: Term(4), index: 2 };
    dir.write(HardState { state: state.into(), ..bench.vote(&dir, 4) }).expect("writable");
    let address = entry("alpha").map(|member| member.address.to_string());
    assert_eq!(address.as_deref(), Some("alpha.example:26770"));
    assert_eq!(entry("beta"), None, "the directory belongs to alpha");
}

#[test]
fn a_state_that_is_ahead_of_its_own_term_is_refused_though_its_checksum_is_right() {
    let bench = Bench::new();
    let mut dir = bench.open().expect("it opens");
    let mut state = bench.unborn.clone();
    state.version = election::Version { term: Term(8), index: 2 };
    dir.write(HardState { state: state.into(), ..bench.vote(&dir, 7) }).expect("writable");
    drop(dir);
    let refused = bench.open().expect_err("ahead").to_string();
    assert!(refused.contains("its cluster state has term 8, but its own term is 7"), "{refused}");
    assert!(own_claim(&bench.path()).is_err());
}

#[test]
fn an_older_generation_in_the_place_of_the_state_is_refused() {
    let bench = Bench::new();
    bench.voted();
    let kept = fs::read(bench.file(PREVIOUS)).expect("there is one");
    let newest = fs::read(bench.file(STATE)).expect("readable");
    // Restored by hand from the previous generation: both are generation 1 then.
    fs::write(bench.file(STATE), &kept).expect("writable");
    let refused = bench.open().expect_err("older").to_string();
    assert!(refused.contains("generation 1") && refused.contains("state.previous"), "{refused}");
    assert_eq!(fs::read(bench.file(STATE)).expect("readable"), kept, "left as it is");
    // Restored from a backup: the previous one is generation 2 by then.
    fs::write(bench.file(STATE), &newest).expect("writable");
    drop(bench.open().expect("the right one"));
    fs::write(bench.file(STATE), &kept).expect("writable");
    assert!(matches!(bench.open(), Err(StateDirError::Older { found: 1, previous: 2, .. })));
}

#[test]
fn a_crash_before_the_rename_does_not_look_like_an_older_generation() {
    let bench = Bench::new();
    let hard = bench.voted();
    // As a hard link, and as a copy if the file system has none, next to the temporary file.
    fs::remove_file(bench.file(PREVIOUS)).expect("there");
    fs::hard_link(bench.file(STATE), bench.file(PREVIOUS)).expect("linked");
    assert_eq!(bench.open().expect("it opens").stored().hard, hard);
    fs::copy(bench.file(STATE), bench.file(PREVIOUS)).expect("copied");
    fs::write(bench.file(TEMPORARY), "boss-state 1 9").expect("writable");
    assert_eq!(bench.open().expect("it opens").stored().hard, hard);
    // A previous generation that a full disk truncated proves nothing.
    fs::write(bench.file(PREVIOUS), "boss-state 1 9999 ").expect("writable");
    assert_eq!(bench.open().expect("it opens").stored().hard, hard);
}

#[test]
fn a_directory_that_others_could_write_is_refused_with_the_remedy() {
    let bench = Bench::new();
    bench.voted();
    for (path, bad, good) in [(bench.path(), 0o770, 0o700), (bench.file(STATE), 0o602, 0o600)] {
        fs::set_permissions(&path, fs::Permissions::from_mode(bad)).expect("ours");
        let refused = bench.open().expect_err("open to others").to_string();
        let remedy = format!("chmod {good:o} {}", path.display());
        assert!(refused.contains(&remedy) && refused.contains(&format!("{bad:04o}")), "{refused}");
        fs::set_permissions(&path, fs::Permissions::from_mode(good)).expect("ours");
    }
    drop(bench.open().expect("repaired"));
    if !Uid::effective().is_root() {
        println!(
            "SKIPPED a_directory_that_others_could_write_is_refused_with_the_remedy: the half \
                  about its owner needs root"
        );
        return;
    }
    for path in [bench.path(), bench.file(STATE)] {
        chown(&path, Some(65_534), None).expect("as root");
        let refused = bench.open().expect_err("another's").to_string();
        assert!(refused.contains("belongs to nobody") && refused.contains("chown -R"), "{refused}");
        chown(&path, Some(0), None).expect("as root");
    }
    drop(bench.open().expect("repaired"));
}

#[test]
fn a_directory_that_was_removed_under_a_daemon_is_not_a_new_life() {
    let bench = Bench::new();
    bench.voted();
    let again = || StateDir::open(&bench.path(), &bench.owner, &bench.unborn, Expect::TheSameLife);
    drop(again().expect("it is there"));
    fs::remove_dir_all(bench.path()).expect("ours");
    assert!(matches!(again(), Err(StateDirError::Vanished { .. })));
    assert!(!bench.path().exists(), "nothing was made in its place");
    fs::create_dir(bench.path()).expect("made");
    assert!(matches!(again(), Err(StateDirError::Vanished { .. })), "empty is not better");
}
