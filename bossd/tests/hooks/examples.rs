//! The examples for cron jobs and a mount, with their files in a temporary directory.

use std::fs;
use std::io::{BufRead, BufReader, Read};
use std::path::Path;
use std::process::{Command, Stdio};

use tempfile::TempDir;

/// Returns a shell that runs this example with `run` in place of the run directory.
fn example(name: &str, run: &Path) -> Command {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../etc/examples").join(name);
    let text = fs::read_to_string(path).unwrap().replace("/run/boss", run.to_str().unwrap());
    let mut shell = Command::new("/bin/sh");
    shell.args(["-c", &text, name]).env("BOSS_URGENT", "1");
    shell
}

#[test]
fn a_cron_job_runs_only_on_the_boss_and_an_urgent_demote_kills_it_with_its_children() {
    let run = tempfile::tempdir().unwrap();
    let hook = |event: &str| example("40-cron.disabled", run.path()).arg(event).status().unwrap();
    let says = || example("on-boss", run.path()).args(["echo", "ran"]).output().unwrap().stdout;
    assert_eq!(says(), b"");
    assert!(hook("promote").success());
    assert_eq!(says(), b"ran\n");

    // It closes the files that it has inherited, as ssh does.
    let job = "exec 9>&-; sh -c 'echo started; sleep 20; echo survived'; true";
    let mut starter = example("on-boss", run.path());
    let mut job = starter.args(["sh", "-c", job]).stdout(Stdio::piped()).spawn().unwrap();
    let (mut output, mut text) = (BufReader::new(job.stdout.take().unwrap()), String::new());
    output.read_line(&mut text).unwrap();
    assert!(hook("demote").success());
    output.read_to_string(&mut text).unwrap();
    assert_eq!(text, "started\n");
    assert!(!job.wait().unwrap().success());
    assert_eq!(says(), b"");
}

/// Returns a directory with the example for a mount as `hook`. It mounts `device` on `shared`.
fn with_mount_hook() -> TempDir {
    let home = tempfile::tempdir().unwrap();
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../etc/examples/30-mount.disabled");
    let at = |name: &str| home.path().join(name).to_str().unwrap().to_owned();
    let text = fs::read_to_string(path).unwrap().replace("/srv/shared", &at("shared"));
    fs::write(at("hook"), text.replace("/dev/disk/by-label/shared", &at("device"))).unwrap();
    home
}

#[test]
fn a_demote_fails_while_the_file_system_is_mounted_in_another_place() {
    let home = with_mount_hook();
    // The loop device goes with the last mount.
    let script = r#"
        mkdir shared export && truncate -s 8M disk && mkfs.ext4 -q disk &&
            mount -o loop disk shared || exit 2
        ln -s "$(findmnt -no SOURCE shared)" device && mount --bind shared export || exit 3
        for urgent in 0 1; do BOSS_URGENT=$urgent sh hook demote 2>said && exit 4; done
        grep -q 'still mounted' said && umount export && sh hook demote"#;
    let alone = |script: &str| {
        let mut unshare = Command::new("unshare");
        unshare.args(["--mount", "sh", "-c", script]).current_dir(home.path());
        unshare.status().unwrap().code()
    };
    let status = (alone("true") == Some(0)).then(|| alone(script));
    if matches!(status, None | Some(Some(2))) {
        return println!("SKIPPED the example for a mount: no loop device");
    }
    assert_eq!(status, Some(Some(0)));
}

#[test]
fn an_urgent_demote_unmounts_although_a_process_holds_much_memory_and_a_file() {
    let home = with_mount_hook();
    // A killed process frees its memory before it closes its files.
    let script = r"
        mkdir shared && mount -t tmpfs none shared && mkfifo full || exit 2
        dd if=/dev/zero of=full bs=512M count=1 9>shared/open &
        exec 3<full && head -c 1 <&3 >/dev/null
        BOSS_URGENT=0 sh hook demote 2>/dev/null && exit 3
        BOSS_URGENT=1 sh hook demote 2>/dev/null || exit 4
        ! mountpoint -q shared";
    let alone = |script: &str| {
        let mut unshare = Command::new("unshare");
        unshare.args(["--map-root-user", "--mount", "--pid", "--fork", "--mount-proc"]);
        unshare.args(["sh", "-c", script]).current_dir(home.path()).status().unwrap().code()
    };
    if alone("true") != Some(0) {
        return println!("SKIPPED the example for a mount: no mount of its own");
    }
    assert_eq!(alone(script), Some(0));
}
