//! Provokes every error that a user of bossctl can see, and collects the messages in `../errors.txt`.
//! Each message must say what is wrong, where, and what to do, for a reader who was woken at 3 a.m.
//! The test names each error variant that no case provokes. `BLESS=1` rewrites the file.

mod table;
mod variants;

use std::fs::{self, Permissions};
use std::os::unix::fs::{PermissionsExt, chown};
use std::os::unix::net::UnixListener;
use std::os::unix::process::CommandExt;
use std::process::{Command, Stdio};
use std::time::Duration;

use bossctl::exit::Failure;
use bossctl::instances::Server;
use bossctl::playground::cluster::find_bossd_in;
use control::client::Client;
use control::interface::{Refusal, RefusalKind};
use control::varlink::{Fault, MAX_REPLY, Reply, encode};
use crosscheck::errors;
use nix::unistd::{Group, geteuid};
use serde_json::{Value, json};
use table::{Table, full, said};
use variants::{NOT_PROVOKED, variants};

fn status() -> Vec<u8> {
    let golden: Value =
        serde_json::from_str(include_str!("../../../control/tests/status.json")).expect("golden");
    encode(&Reply::last(json!({ "status": golden })), MAX_REPLY).expect("short")
}

fn refusal(kind: RefusalKind, text: &str) -> Vec<u8> {
    encode(&Reply::from(Fault::from(Refusal::new(kind, text))), MAX_REPLY).expect("short")
}

#[test]
fn every_error_says_what_is_wrong_where_and_what_to_do() {
    let mut table = Table::new();
    command_line(&mut table);
    daemon(&mut table);
    refusals(&mut table);
    answers(&mut table);
    certificates(&mut table);
    bundles(&mut table);
    playground(&mut table);
    joining(&mut table);
    importing(&mut table);
    crosscheck::golden("bossctl/tests/errors.txt", &table.text);
    errors::complete(&variants(), &table.provoked, &NOT_PROVOKED);
}

fn command_line(table: &mut Table) {
    for line in [
        "explode",
        "switchover",
        "drain --for 2",
        "status --loud",
        "wait --for luck",
        "hooks run promote",
    ] {
        let mut command = table.bossctl(line);
        table.case("usage", line, &mut command, 64);
    }
}

fn daemon(table: &mut Table) {
    let mut command = table.bossctl("status");
    table.case("ClientError::NotThere", "status", &mut command, 69);
    denied(table);
    // The command waits up to 15 seconds. Do the same here with a shorter timeout.
    let listener = UnixListener::bind(table.path("silent")).expect("a socket");
    let client = Client::connect(&table.path("silent"), Duration::from_millis(20));
    let error = client.and_then(|mut client| client.status()).expect_err("no daemon answers");
    let failure = Failure::from(error);
    let code = failure.exit() as i32;
    assert_eq!(code, 69);
    table.note("ClientError::Silent", "status", code, &format!("bossctl: {failure}"));
    drop(listener);
    table.answered("ClientError::Closed", "status", Vec::new(), 75);
    let unknown = b"{\"error\":\"org.varlink.service.MethodNotFound\",\"parameters\":{}}\0";
    table.answered("ClientError::TooOld", "task list", unknown.to_vec(), 69);
    table.answered("ClientError::NotUnderstood", "status", b"{\"parameters\":{}}\0".to_vec(), 69);
    table.answered("ClientError::NotUnderstood", "status", b"HTTP/1.1 400 Bad\0".to_vec(), 69);
}

/// A socket without permission to connect. As root, the command runs as another user.
fn denied(table: &mut Table) {
    let inner = table.path("inner");
    fs::create_dir(&inner).expect("made");
    let listener = UnixListener::bind(inner.join("sock")).expect("a socket");
    fs::set_permissions(&inner, Permissions::from_mode(0o000)).expect("ours");
    // That user may be unable to read the build directory.
    let copy = table.path("bossctl");
    // Another process copies: a program that this one had open for writing could not run while other
    // tests start theirs.
    let copied = Command::new("cp").arg(env!("CARGO_BIN_EXE_bossctl")).arg(&copy).status();
    assert!(copied.expect("it runs").success());
    let mut command = Command::new(&copy);
    command.arg("status").env_clear().env("BOSS_SOCKET", inner.join("sock")).current_dir("/");
    if geteuid().is_root() {
        command.uid(NOBODY).gid(NOBODY);
    }
    table.case("ClientError::Denied", "status", &mut command, 77);
    fs::set_permissions(&inner, Permissions::from_mode(0o700)).expect("ours");
    drop(listener);
}

#[test]
fn a_user_without_permission_learns_which_group_has_it() {
    if !geteuid().is_root() {
        println!("SKIPPED a_user_without_permission_learns_which_group_has_it: it needs root");
        return;
    }
    let table = Table::new();
    let (socket, copy) = (table.path("sock"), table.path("bossctl"));
    let _listener = UnixListener::bind(&socket).expect("a socket");
    fs::set_permissions(&socket, Permissions::from_mode(0o660)).expect("ours");
    let group = Group::from_name("daemon").expect("readable").expect("a group of every system");
    chown(&socket, None, Some(group.gid.as_raw())).expect("as root");
    // That user may be unable to read the build directory.
    // Another process copies it: a program that this one had open for writing could not run while a
    // parallel test starts one.
    let copied = Command::new("cp").arg(env!("CARGO_BIN_EXE_bossctl")).arg(&copy).status();
    assert!(copied.expect("it runs").success());
    let mut command = Command::new(&copy);
    command.arg("status").env_clear().env("BOSS_SOCKET", &socket).current_dir("/");
    let output = command.uid(NOBODY).gid(NOBODY).output().expect("it runs");
    let said = said(&output);
    assert_eq!(output.status.code(), Some(77), "{said}");
    assert!(said.contains("not permitted") && said.contains("usermod -aG daemon USER"), "{said}");
}

/// A user without files here.
const NOBODY: u32 = 65_534;

fn refusals(table: &mut Table) {
    let texts = [
        (RefusalKind::NotPermitted, "root or the group boss-admin", 77),
        (RefusalKind::UnknownNode, "no member is called zeta; there are alpha and beta", 1),
        (RefusalKind::NotBoss, "there is no boss to resign", 1),
        (RefusalKind::NobodyEligible, "no other node could take over; --force resigns anyway", 1),
        (RefusalKind::NoQuorum, "no quorum can be reached; reconnect the members", 75),
        (RefusalKind::TryAgain, "another change is under way; try again", 75),
        (RefusalKind::Refused, "the reason is too long: 200 bytes at most", 1),
    ];
    assert_eq!(texts.map(|(kind, ..)| kind), RefusalKind::ALL);
    for (kind, text, code) in texts {
        table.answered("ClientError::Refused", "resign", refusal(kind, text), code);
    }
}

fn answers(table: &mut Table) {
    table.answered("Failure::NoSuchMember", "status zeta", status(), 1);
    let line = "wait --for boss --timeout 0s";
    table.answered("Failure::WaitedInVain", line, status(), 75);
    let not_taken = json!({
        "node": "beta", "taken": false, "changes": [], "notes": [],
        "problems": ["/etc/boss/cluster.toml:9:1: unknown key `leese`"],
    });
    let not_taken = encode(&Reply::last(json!({ "reload": not_taken })), MAX_REPLY);
    table.answered("Failure::NotReloaded", "reload --wait", not_taken.expect("short"), 1);
    several_clusters(table);
    let line = "confirm-dead --yes beta gamma";
    let mut command = table.bossctl(line);
    table.case("Failure::Usage", line, &mut command, 64);
    let mut command = table.bossctl("watch");
    table.case("Failure::NoTerminal", "watch", &mut command, 64);
    let daemon = table.daemon(status());
    let mut command = table.bossctl("status");
    command.stdout(full());
    let child = command.stderr(Stdio::piped()).spawn().expect("it runs");
    let output = child.wait_with_output().expect("it ends");
    daemon.join().expect("no panic");
    assert_eq!(output.status.code(), Some(1), "{output:?}");
    table.note("Failure::Output", "status >/dev/full", 1, &said(&output));
    let mut command = table.bossctl("config check");
    command.env("BOSSD", "/nonexistent/bossd");
    table.case("Failure::Bossd", "config check", &mut command, 69);
    let broken = table.path("broken");
    fs::write(&broken, "#!/bin/sh\necho 'a library is missing' >&2\nexit 127\n").expect("written");
    fs::set_permissions(&broken, Permissions::from_mode(0o755)).expect("ours");
    let mut command = table.bossctl("config check");
    command.env("BOSSD", &broken);
    table.case("Failure::No", "config check", &mut command, 1);
}

/// The program itself would look for the clusters of this machine.
fn several_clusters(table: &mut Table) {
    for name in ["db", "web"] {
        let directory = table.path("server/etc").join(format!("boss@{name}"));
        fs::create_dir_all(&directory).expect("made");
        fs::write(directory.join("cluster.toml"), "").expect("written");
    }
    let failure = Server::below(&table.path("server")).usual().expect_err("there are two");
    let code = failure.exit() as i32;
    assert_eq!(code, 64);
    table.note("Failure::SeveralClusters", "drain", code, &failure.told());
}

fn certificates(table: &mut Table) {
    let mut ca = |variant: &str, line: &str, code| {
        let mut command = table.bossctl(line);
        if code == 0 {
            assert!(command.output().expect("it runs").status.success(), "{line}");
        } else {
            table.case(variant, line, &mut command, code);
        }
    };
    ca("NameError::Invalid", "ca init Web_1", 1);
    ca("CaError::Read", "ca issue alpha", 1);
    ca("", "ca init web", 0);
    ca("CaError::Exists", "ca init web", 1);
    ca("CaError::Address", "ca issue alpha --address 10.0.0.1:443", 1);
    ca("CaError::Write", "ca init web --dir /proc/boss", 1);
    ca("", "ca init --dir many web db", 0);
    ca("CaError::SeveralAuthorities", "ca issue --dir many alpha", 1);
    fs::create_dir(table.path("empty")).expect("made");
    fs::write(table.path("empty.crt"), "nothing").expect("written");
    let mut ca = |variant: &str, line: &str| {
        let mut command = table.bossctl(line);
        table.case(variant, line, &mut command, 1);
    };
    ca("CaError::NothingThere", "ca show empty");
    ca("CaError::NoCertificate", "ca show empty.crt");
    ca("CaError::Read", "ca show nowhere.crt");
    let mut command = table.bossctl("ca issue gamma");
    assert!(command.output().expect("it runs").status.success());
    fs::write(table.path("boss-ca/gamma/node.key"), "nothing").expect("written");
    let mut command = table.bossctl("ca renew gamma");
    table.case("CaError::NotRenewed", "ca renew gamma", &mut command, 1);
    fs::write(table.path("boss-ca/ca.key"), "nothing").expect("written");
    let mut command = table.bossctl("ca issue beta");
    table.case("CaError::NotTheAuthority", "ca issue beta", &mut command, 1);
    let mut command = table.bossctl("ca show boss-ca/ca.crt");
    let child = command.stdout(full()).stderr(Stdio::piped()).spawn().expect("it runs");
    let output = child.wait_with_output().expect("it ends");
    assert_eq!(output.status.code(), Some(1), "{output:?}");
    table.note("CaError::Output", "ca show boss-ca/ca.crt >/dev/full", 1, &said(&output));
}

fn bundles(table: &mut Table) {
    fs::create_dir(table.path("to")).expect("made");
    fs::write(table.path("no.bundle"), "nothing").expect("written");
    let done = |line: &str| {
        let output = table.bossctl(line).output().expect("it runs");
        assert!(output.status.success(), "{line}: {}", said(&output));
    };
    done("ca init --dir other web");
    for node in ["alpha", "beta"] {
        done(&format!("ca issue --dir other --bundle {node}.bundle {node}"));
    }
    done("install-bundle --to to alpha.bundle");
    done("ca init --dir of-db db");
    done("ca issue --dir of-db --bundle db.bundle alpha");
    let config =
        "[cluster]\nname = \"web\"\n[[member]]\nnmae = \"beta\"\naddress = \"10.0.0.1:26770\"\n";
    fs::write(table.path("cluster.toml"), config).expect("written");
    let line = "ca issue --dir other --bundle another.bundle --config cluster.toml beta";
    table.case("CaError::Configuration", line, &mut table.bossctl(line), 1);
    assert!(!table.path("another.bundle").exists());
    let line = "ca issue --dir other --bundle another.bundle --config nowhere beta";
    table.case("CaError::Config", line, &mut table.bossctl(line), 1);
    for (variant, line) in [
        ("BundleError::Read", "install-bundle nowhere.bundle"),
        ("BundleError::NoBundle", "install-bundle no.bundle"),
        ("BundleError::Exists", "install-bundle --to to beta.bundle"),
        ("BundleError::OtherCluster", "install-bundle --to to db.bundle"),
        ("BundleError::Write", "install-bundle --to /proc/boss alpha.bundle"),
    ] {
        let mut command = table.bossctl(line);
        table.case(variant, line, &mut command, 1);
    }
}

fn playground(table: &mut Table) {
    let line = "playground --script";
    // The program itself would find a bossd that is installed on this machine.
    let error = find_bossd_in([table.path("empty")]).expect_err("nothing is there");
    let failure = Failure::from(error);
    let code = failure.exit() as i32;
    assert_eq!(code, 69);
    table.note("PlaygroundError::NoBossd", line, code, &format!("bossctl: {failure}"));
    let with_bossd = |table: &Table, line: &str| {
        let mut command = table.bossctl(line);
        command.env("BOSSD", "/bin/false");
        command
    };
    let mut command = with_bossd(table, "playground --script -n 2");
    table.case("PlaygroundError::TooFew", "playground --script -n 2", &mut command, 64);
    let mut command = with_bossd(table, line);
    command.env("TMPDIR", "/nonexistent");
    table.case("PlaygroundError::Directory", line, &mut command, 1);
    let mut command = with_bossd(table, line);
    command.env("TMPDIR", format!("/tmp/{}", "long/".repeat(20)));
    table.case("PlaygroundError::LongPath", line, &mut command, 1);
    let open = table.path("open");
    fs::create_dir(&open).expect("ours");
    fs::set_permissions(&open, fs::Permissions::from_mode(0o775)).expect("ours");
    let mut command = with_bossd(table, line);
    command.env("TMPDIR", open);
    table.case("PlaygroundError::Untrusted", line, &mut command, 1);
    let mut command = with_bossd(table, line);
    command.env("TMPDIR", table.home.path()).stdout(full()).stderr(Stdio::piped());
    let output = command.spawn().expect("it runs").wait_with_output().expect("it ends");
    assert_eq!(output.status.code(), Some(1), "{output:?}");
    table.note("PlaygroundError::Output", &format!("{line} >/dev/full"), 1, &said(&output));
}

/// The errors that need no member. The unit tests of `join` have the others.
fn joining(table: &mut Table) {
    fs::create_dir_all(table.path("half/tls")).expect("made");
    fs::write(table.path("half/tls/node.key"), "a key").expect("written");
    fs::create_dir_all(table.path("odd/tls/node.crt")).expect("made");
    for (variant, options, member, token, code) in [
        ("JoinError::Token", "", "127.0.0.1", "boss-A4DQO-BYHA4", 64),
        ("JoinError::Name", "--name Web_1 ", "127.0.0.1", TOKEN, 64),
        ("JoinError::LookUp", "--name delta ", "127.0.0.1:x", TOKEN, 75),
        ("JoinError::Closed", "--name delta --dir new ", "127.0.0.1:1", TOKEN, 69),
        ("JoinError::OtherCertificate", "--name delta --dir to ", "127.0.0.1", TOKEN, 1),
        ("JoinError::Exists", "--name delta --dir half ", "127.0.0.1", TOKEN, 1),
        ("JoinError::Read", "--name delta --dir odd ", "127.0.0.1", TOKEN, 1),
        ("JoinError::Write", "--name delta --dir /proc/boss ", "127.0.0.1", TOKEN, 1),
    ] {
        let line = format!("join {options}{member} {token}");
        table.case(variant, &line, &mut table.bossctl(&line), code);
    }
}

fn importing(table: &mut Table) {
    let instance = |id: u8| {
        format!("vrrp_instance VI_{id} {{\n interface eth0\n virtual_router_id {id}\n}}\n")
    };
    let many: Vec<_> = (0..70).map(|id| format!("@n{id} net_namespace n\n")).collect();
    for (name, text) in [
        ("a.conf", instance(1)),
        ("b.conf", instance(2)),
        ("many.conf", many.concat()),
        ("none.conf", "global_defs {\n}\n".to_owned()),
        ("lvs.conf", "virtual_server 192.0.2.1 80 {\n}\n".to_owned()),
        ("used/cluster.toml", String::new()),
    ] {
        let path = table.path(name);
        fs::create_dir_all(path.parent().expect("a directory")).expect("made");
        fs::write(path, text).expect("written");
    }
    for (variant, arguments, code) in [
        ("ImportError::Exists", "--out used a.conf", 64),
        ("ImportError::SameName", "lb1=a.conf lb1=b.conf", 64),
        ("ImportError::Read", "nowhere.conf", 65),
        ("ImportError::Read", "LB_1=a.conf", 65),
        ("ImportError::TooMany", "many.conf", 64),
        ("ImportError::Nothing", "none.conf", 65),
        ("ImportError::OnlyBalancing", "lvs.conf", 65),
        ("ImportError::Unrelated", "a.conf b.conf", 65),
        ("ImportError::Write", "--out /proc/boss a.conf", 1),
    ] {
        let line = format!("import keepalived {arguments}");
        table.case(variant, &line, &mut table.bossctl(&line), code);
    }
    assert!(!table.path("boss-import").exists(), "an error leaves nothing behind");
}

/// A token without a typing error, which belongs to no cluster.
const TOKEN: &str = "boss-A4DQO-BYHA4-DQOBY-HA4DQ-OBYHA-4EQSC-IJBEE-QSCIJ-BEEQS-CIJBE-E76QA";
