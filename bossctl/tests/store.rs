//! `bossctl store check` with a program in place of bossd.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::process::{Command, Output};

use serde_json::{Value, json};

const BOSSD: &str = r#"#!/bin/sh
case "$*" in
"--check-store good") echo 'can be a witness' ;;
"--check-store --address s3:x --credentials key --ca c") echo 'two winners' >&2; exit 1 ;;
"--check-store bad --address s3:x") echo 'line 1: wrong' >&2; exit 78 ;;
"--check-store /etc/boss@a-test/cluster.toml") echo 'that of the instance' ;;
*) exit 64 ;;
esac
"#;

#[test]
fn a_store_check_prints_what_bossd_says_and_its_exit_status() {
    let directory = tempfile::tempdir().expect("a directory");
    let program = directory.path().join("bossd");
    fs::write(&program, BOSSD).expect("ours");
    fs::set_permissions(&program, Permissions::from_mode(0o755)).expect("ours");
    let check = |args: &[&str]| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_bossctl"));
        command.args(["store", "check"]).args(args).env("BOSSD", &program);
        command.output().expect("it runs")
    };
    let told = |output: Output| {
        let text = |bytes| String::from_utf8(bytes).expect("UTF-8");
        (output.status.code(), text(output.stdout), text(output.stderr))
    };
    let (nothing, good) = (String::new, "can be a witness\n".to_owned());
    assert_eq!(told(check(&["good"])), (Some(0), good, nothing()));
    let unfit = ["--credentials", "key", "--ca", "c", "--address", "s3:x"];
    assert_eq!(told(check(&unfit)), (Some(1), nothing(), "two winners\n".to_owned()));
    let (status, _, said) = told(check(&[&unfit[..], &["good"]].concat()));
    assert!(status == Some(64) && said.contains("leave out good"), "{said}");
    let wrong = ["bad", "--address", "s3:x"];
    assert_eq!(told(check(&wrong)), (Some(78), nothing(), "line 1: wrong\n".to_owned()));
    let (status, printed, _) = told(check(&[&unfit[..], &["--json"]].concat()));
    let printed: Value = serde_json::from_str(&printed).expect("JSON");
    let wanted = json!({ "valid": false, "text": "two winners\n" });
    assert_eq!((status, printed), (Some(1), wanted));
    for instance in [["-i", "a-test"], ["--socket", "/run/boss@a-test/control.sock"]] {
        assert_eq!(told(check(&instance)).1, "that of the instance\n");
    }
    let (status, _, said) = told(check(&["strange"]));
    assert!(status == Some(1) && said.contains("ended with"), "{status:?} {said}");
}
