//! `bossd --check` as operators and their tools run it: before the first start, on a file that is
//! not in its place yet, and into a pager that is closed.

use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::{PermissionsExt, chown};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use bossctl::playground::cluster::{Cluster, Plan};
use harness::bossd;
use nix::unistd::Uid;

use crate::three;

/// The files of a server that never ran.
struct Server(Cluster);

impl Server {
    fn new() -> Self {
        Self(Cluster::prepare(&three()).expect("a cluster"))
    }

    fn at(&self, name: &str) -> PathBuf {
        self.0.node(0).dir.join(name)
    }

    /// Checks its configuration. Returns the exit status and the output.
    fn check(&self, options: &[&str]) -> (Option<i32>, String) {
        check(&self.0.node(0).config(), options)
    }
}

fn check(cluster_toml: &Path, options: &[&str]) -> (Option<i32>, String) {
    let output = Command::new(bossd()).arg("--check").arg(cluster_toml).args(options).output();
    let output = output.expect("it runs");
    let text = [output.stdout, output.stderr].concat();
    (output.status.code(), String::from_utf8_lossy(&text).into_owned())
}

#[test]
fn a_check_warns_of_a_fence_command_that_cannot_run() {
    let server = Server::new();
    let (file, program) = (server.0.node(0).config(), server.at("power-off"));
    let whole = fs::read_to_string(&file).expect("a file");
    fs::write(&file, format!("{whole}\n[fence]\nrun = [\"{}\"]\n", program.display()))
        .expect("ours");
    let warning = |options: &[&str]| {
        let (status, said) = server.check(options);
        assert_eq!(status, Some(0), "{said}");
        said.lines().find(|line| line.contains("[fence] would fail")).map(str::to_owned)
    };
    assert!(warning(&[]).expect("it is missing").contains("No such file"));
    assert_eq!(warning(&["--elsewhere"]), None);
    fs::write(&program, "#!/bin/sh\n").expect("ours");
    for (mode, remedy) in [(0o644, "chmod +x"), (0o777, "chmod go-w")] {
        fs::set_permissions(&program, Permissions::from_mode(mode)).expect("ours");
        assert!(warning(&[]).expect("a wrong mode").contains(remedy));
    }
    fs::set_permissions(&program, Permissions::from_mode(0o755)).expect("ours");
    assert_eq!(warning(&[]), None);
}

#[test]
fn a_check_warns_of_many_processes_and_fails_only_with_far_too_many() {
    let mounts = Command::new("unshare").args(["--mount", "true"]).output();
    if !mounts.is_ok_and(|output| output.status.success()) {
        return println!("SKIPPED a_check_warns_of_many_processes: this user cannot mount");
    }
    let plan = Plan { timing: "profile = \"fast\"".to_owned(), ..three() };
    let cluster = Cluster::prepare(&plan).expect("a cluster");
    // Real processes would delay the clean-ups of other tests.
    let script =
        "mount -t tmpfs none /proc && (cd /proc && seq \"$0\" | xargs mkdir) && exec \"$@\"";
    for (processes, status, window) in
        [(100, 0, None), (1_000, 0, Some("120 ms")), (2_000, 78, Some("210 ms"))]
    {
        let output = Command::new("unshare")
            .args(["--mount", "sh", "-c", script, &processes.to_string()])
            .args([bossd(), "--check".into(), cluster.node(0).config()])
            .output()
            .expect("unshare runs");
        let said = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        assert_eq!(output.status.code(), Some(status), "{said}");
        assert!(said.contains(&format!("with {processes} processes on this server")), "{said}");
        let advice = said.lines().find_map(|line| line.split_once("fence-window to at least "));
        assert_eq!(advice.map(|(_, window)| window), window, "{said}");
    }
}

#[test]
fn a_check_fails_without_certificates_unless_they_are_on_another_machine() {
    let server = Server::new();
    let (status, said) = server.check(&[]);
    assert_eq!(status, Some(0), "{said}");
    assert!(said.lines().next().is_some_and(|line| line.ends_with(" valid.")), "{said}");
    fs::remove_dir_all(server.at("tls")).expect("ours");
    let (status, said) = server.check(&[]);
    assert_eq!(status, Some(78), "{said}");
    assert!(said.lines().next().is_some_and(|line| line.contains("has failed")), "{said}");
    assert!(said.contains("tls/ca.crt") && said.contains("bossctl install-bundle"), "{said}");
    let (status, said) = server.check(&["--elsewhere"]);
    assert_eq!(status, Some(0), "{said}");
}

#[test]
fn a_check_advises_on_the_present_members_if_the_file_has_others() {
    let server = Server::new();
    let file = fs::read_to_string(server.at("cluster.toml")).expect("it has one");
    let with_copy = |more: &str, options: &[&str]| {
        let copy = format!("# cluster 7\n{file}{more}");
        fs::write(server.at("tls/node.cluster"), copy).expect("ours");
        let (status, said) = server.check(options);
        assert_eq!(status, Some(0), "{said}");
        said.split_once("\npresent members").map(|(_, section)| section.to_owned())
    };
    assert_eq!(with_copy("", &[]), None);
    let delta = "[[member]]\nname = \"delta\"\naddress = \"127.0.0.1:9\"\n";
    let said = with_copy(delta, &[]).expect("there are four");
    for text in ["member delta", "3 of 4 votes", "4 votes survive no more losses than 3"] {
        assert!(said.contains(text), "{said}");
    }
    assert_eq!(with_copy(delta, &["--elsewhere"]), None);
}

#[test]
fn a_check_refuses_a_key_that_an_ordinary_user_owns() {
    if !Uid::effective().is_root() {
        println!("SKIPPED a_check_refuses_a_key_that_an_ordinary_user_owns: it needs root");
        return;
    }
    let server = Server::new();
    let key = server.at("tls/node.key");
    chown(&key, Some(4711), None).expect("as root");
    let (status, said) = server.check(&[]);
    assert_eq!(status, Some(78), "{said}");
    assert!(said.contains(&format!("chown root:root {}", key.display())), "{said}");
    // The same user checks the files of root, with a copy of the program that it can reach.
    let program = server.at("bossd");
    // A child of another test could inherit a file that this process writes: "Text file busy".
    assert!(Command::new("cp").arg(bossd()).arg(&program).status().expect("it runs").success());
    for directory in ["..", ".", "tls"] {
        fs::set_permissions(server.at(directory), Permissions::from_mode(0o755)).expect("ours");
    }
    let mut command = Command::new(program);
    let output = command.uid(4711).arg("--check").arg(server.at("cluster.toml")).output();
    let output = output.expect("it runs");
    let said = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.code() == Some(78) && said.contains("chown root:root"), "{output:?}");
}

#[test]
fn a_check_names_what_would_keep_this_server_from_becoming_boss() {
    let server = Server::new();
    fs::remove_dir_all(server.at("hooks.d")).expect("ours");
    let missing = server.at("not-there.sh");
    let node = fs::read_to_string(server.at("node.toml")).expect("it has one");
    let node = format!("{node}\n[keepalived]\nnotify = \"{}\"\n", missing.display());
    fs::write(server.at("node.toml"), node).expect("ours");
    let (status, said) = server.check(&[]);
    assert_eq!(status, Some(78), "{said}");
    let hooks = format!("mkdir -p {}", server.at("hooks.d").display());
    for what in [hooks.as_str(), &missing.to_string_lossy()] {
        let told = |line: &str| line.contains("never becomes boss") && line.contains(what);
        assert!(said.lines().any(told), "{what}: {said}");
    }
}

/// As with the option `validate` of Ansible's template module.
#[test]
fn a_new_file_is_checked_in_another_directory_with_the_node_toml_of_this_server() {
    let server = Server::new();
    // Its paths are relative to its own directory.
    let node = server.at("node.toml");
    let text = fs::read_to_string(&node).expect("it has one");
    let own = format!("{}/", server.0.node(0).dir.display());
    assert!(text.contains(&own), "{text}");
    fs::write(&node, text.replace(&own, "")).expect("ours");
    let elsewhere = tempfile::tempdir().expect("a directory");
    let new = elsewhere.path().join(".source.toml");
    fs::copy(server.at("cluster.toml"), &new).expect("ours");
    let (status, said) = check(&new, &[]);
    assert!(status == Some(78) && said.contains("--node-file"), "{status:?} {said}");
    let (status, said) = check(&new, &["--node-file", &node.to_string_lossy()]);
    assert_eq!(status, Some(0), "{said}");
    assert!(said.contains("alpha, listens on"), "{said}");
}

/// As after an import on the operator's own machine.
#[test]
fn a_machine_that_is_no_member_checks_for_another_one() {
    let home = tempfile::tempdir().expect("a directory");
    let file = home.path().join("cluster.toml");
    let member = |name: &str, rest: &str| {
        format!("[[member]]\nname = \"{name}\"\naddress = \"{name}.example.net:26770\"\n{rest}")
    };
    let members = [member("no-host-1", "kind = \"witness\"\n"), member("no-host-2", "")].concat();
    fs::write(&file, format!("[cluster]\nname = \"web\"\n{members}")).expect("ours");
    let (status, said) = check(&file, &["--elsewhere"]);
    assert_eq!(status, Some(0), "{said}");
    let first = said.lines().next().unwrap_or_default();
    assert_eq!(first, "This machine is not a member, so this is the check for no-host-2.");
    let (status, said) = check(&file, &[]);
    assert!(status == Some(78) && said.contains("no member has that name"), "{said}");
}

#[test]
fn a_virtual_address_that_a_member_has_under_its_host_name_is_refused() {
    let home = tempfile::tempdir().expect("a directory");
    let file = home.path().join("cluster.toml");
    // The resolver reads this name as a number, and asks no name server.
    let cluster = "[cluster]\nname = \"web\"\n\
                   [[member]]\nname = \"no-host-1\"\naddress = \"192.0.2.0x7:26770\"\n";
    let of_address = |ip: &str| {
        let text = format!("{cluster}[[address]]\naddress = \"{ip}\"\n");
        fs::write(&file, text).expect("ours");
        check(&file, &["--elsewhere"])
    };
    let (status, said) = of_address("192.0.2.7");
    assert_eq!(status, Some(78), "{said}");
    assert!(said.contains("192.0.2.7: this is the own address of no-host-1"), "{said}");
    let (status, said) = of_address("192.0.2.8");
    assert_eq!(status, Some(0), "{said}");
}

#[test]
fn a_check_names_the_other_cluster_on_this_server_with_the_same_address_or_port() {
    let etc = tempfile::tempdir().expect("a directory");
    let file = |cluster: &str| etc.path().join(format!("boss@{cluster}/cluster.toml"));
    let write = |cluster: &str, port: u16, ip: &str| {
        let text = format!(
            "[cluster]\nname = \"{cluster}\"\n[[member]]\nname = \"alpha\"\naddress = \
             \"192.0.2.1:{port}\"\n[[address]]\naddress = \"{ip}\"\n[node]\nname = \"alpha\"\n\
             state-directory = \"state\"\nrun-directory = \"run\"\n"
        );
        fs::create_dir_all(file(cluster).parent().expect("it has one")).expect("ours");
        fs::write(file(cluster), text).expect("ours");
    };
    write("db", 26770, "192.0.2.10");
    write("web", 26770, "192.0.2.10");
    let (status, said) = check(&file("web"), &[]);
    assert_eq!(status, Some(78), "{said}");
    let other =
        format!("the cluster db on this server has the same one, in {}", file("db").display());
    for what in ["[[address]] 192.0.2.10", "[node] listen 192.0.2.1:26770"] {
        assert!(said.contains(&format!("{what}: {other}")), "{said}");
    }
    write("web", 26771, "192.0.2.11");
    let (_, said) = check(&file("web"), &[]);
    assert!(said.contains("alpha, listens on") && !said.contains("the cluster db"), "{said}");
}

#[test]
fn a_check_into_a_closed_pipe_succeeds_silently() {
    let server = Server::new();
    let (reader, writer) = io::pipe().expect("a pipe");
    drop(reader);
    let mut command = Command::new(bossd());
    command.arg("--check").arg(server.0.node(0).config()).stdout(writer);
    let output = command.output().expect("it runs");
    let said = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success() && said.is_empty(), "{:?} {said}", output.status);
}
