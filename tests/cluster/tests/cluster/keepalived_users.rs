//! Scripts of `[keepalived]` that run as other users, and the named pipe.

use std::fs::{self, OpenOptions, Permissions, set_permissions};
use std::io::Write;
use std::os::unix::fs::{PermissionsExt, chown};
use std::path::{Path, PathBuf};
use std::process::Command;

use control::interface::Resign;
use harness::{Bed, bossd, until};
use nix::sys::signal::{Signal, kill};
use nix::unistd::{Group, Pid, Uid, User};
use tempfile::TempDir;

use crate::keepalived::write_script;
use crate::steps::whole;
use crate::three;

/// Notes with which rights and words it is called.
const NOTES: &str = "#!/bin/sh\n\
    echo called >/dev/stderr || exit\n\
    echo \"$(id -u) $(id -g) $(id -G), $#: $1|$2|$3|$4|$5\" >>\"${0%/*}/log\"\n";

/// A directory that all users can enter, with what bossd needs to run scripts as other users.
struct Site {
    home: TempDir,
    nobody: User,
    /// A group that nobody is not in.
    daemon: Group,
}

impl Site {
    /// Returns `None` without the right to change users. Then the calling test counts as skipped.
    fn new(test: &str) -> Option<Self> {
        let nobody = User::from_name("nobody").ok().flatten();
        let daemon = Group::from_name("daemon").ok().flatten();
        let (Some(nobody), Some(daemon), true) = (nobody, daemon, Uid::effective().is_root())
        else {
            println!("SKIPPED {test}: it needs root, the user nobody and the group daemon");
            return None;
        };
        let home = tempfile::tempdir().expect("a directory");
        mode(home.path(), 0o755);
        Some(Self { home, nobody, daemon })
    }

    fn path(&self, name: &str) -> PathBuf {
        self.home.path().join(name)
    }

    /// Adds a script in a directory of its own. Both belong to nobody, who alone may use the script.
    fn script(&self, name: &str) -> PathBuf {
        let directory = self.path(name);
        fs::create_dir(&directory).expect("ours");
        let script = directory.join("notify");
        write_script(&script, NOTES);
        mode(&script, 0o700);
        let (uid, gid) = (Some(self.nobody.uid.as_raw()), Some(self.nobody.gid.as_raw()));
        chown(&script, uid, gid).and_then(|()| chown(&directory, uid, gid)).expect("as root");
        script
    }

    /// Prepares a cluster of one node with these lines. Its bossd is a copy that only root can change,
    /// whoever owns the build directory.
    fn cluster(&self, lines: &str) -> Bed {
        let program = self.path("bossd");
        // Another process writes it, as in `write_script`.
        let copied = Command::new("cp").arg(bossd()).arg(&program).status();
        assert!(copied.expect("it runs").success());
        mode(&program, 0o755);
        let bed = Bed::prepare(&bossctl::playground::cluster::Plan {
            bossd: program,
            ..harness::plan(&["alpha"])
        });
        add(&bed, 0, lines);
        bed
    }

    /// Checks the configuration. Returns the exit status and the output.
    fn check(&self, bed: &Bed) -> (Option<i32>, String) {
        let mut command = Command::new(self.path("bossd"));
        let output = command.arg("--check").arg(bed.node(0).config()).output().expect("it runs");
        let text = [output.stdout, output.stderr].concat();
        (output.status.code(), String::from_utf8_lossy(&text).into_owned())
    }
}

fn mode(path: &Path, mode: u32) {
    set_permissions(path, Permissions::from_mode(mode)).expect("ours");
}

/// Adds lines to the node.toml of a node.
fn add(bed: &Bed, index: usize, lines: &str) {
    let file = OpenOptions::new().append(true).open(bed.node(index).dir.join("node.toml"));
    file.expect("there").write_all(lines.as_bytes()).expect("writable");
}

fn lines(path: &Path) -> Vec<String> {
    let text = fs::read_to_string(path).unwrap_or_default();
    text.lines().map(str::to_owned).collect()
}

#[test]
fn a_script_runs_as_its_user_without_further_groups_and_may_belong_to_that_user() {
    let Some(site) = Site::new("a_script_runs_as_its_user") else { return };
    let (instance, group) = (site.script("instance"), site.script("group"));
    let mut bed = site.cluster(&format!(
        "[[keepalived]]\ninstance = \"VI_1\"\nuser = \"nobody\"\nnotify = \"{} 'to all'\"\n\
         [[keepalived]]\ngroup = \"EDGE\"\nnotify = {{ run = \"{1}\", user = \"nobody:daemon\" }}\n\
         notify-master = {{ run = \"{1} up\", user = \"nobody:daemon\" }}\n",
        instance.display(),
        group.display(),
    ));
    let (status, said) = site.check(&bed);
    assert_eq!(status, Some(0), "{said}");
    assert!(said.contains(&format!("{} runs as nobody:daemon", group.display())), "{said}");
    bed.start_all().expect("started");
    let boss = bed.boss();
    let (uid, gid) = (site.nobody.uid, site.nobody.gid);
    let own = |state: &str| format!("{uid} {gid} {gid}, 5: to all|INSTANCE|VI_1|{state}|100");
    let other = site.daemon.gid;
    let others = |words: &str| format!("{uid} {other} {other}, {words}");
    assert_eq!(lines(&instance.with_file_name("log")), [own("MASTER")]);
    let wanted = [others("1: up||||"), others("4: GROUP|EDGE|MASTER|0|")];
    assert_eq!(lines(&group.with_file_name("log")), wanted);
    bed.node(boss.index).stop();
    assert!(bed.gone(boss.index).expect("ended").success());
    let wanted = ["MASTER", "BACKUP", "STOP"].map(own);
    assert_eq!(lines(&instance.with_file_name("log")), wanted);
}

#[test]
fn after_a_downgrade_the_running_boss_still_calls_the_scripts_of_other_users() {
    let Some(site) = Site::new("after_a_downgrade_the_running_boss") else { return };
    let script = site.script("instance");
    let mut bed = site
        .cluster(&format!("[keepalived]\nuser = \"nobody\"\nnotify = \"{}\"\n", script.display()));
    bed.start_all().expect("started");
    let boss = bed.boss();
    // The first release refuses the option for such scripts like this.
    let earlier = site.path("earlier");
    write_script(&earlier, "#!/bin/sh\nexit 64\n");
    fs::rename(earlier, site.path("bossd")).expect("ours");
    bed.node(boss.index).stop();
    assert!(bed.gone(boss.index).expect("ended").success());
    let told = lines(&script.with_file_name("log"));
    let states = told.iter().filter_map(|line| line.split('|').nth(2));
    assert_eq!(states.collect::<Vec<_>>(), ["MASTER", "BACKUP", "STOP"]);
}

#[test]
fn a_script_that_its_user_may_not_run_is_named_with_the_remedy() {
    let Some(site) = Site::new("a_script_that_its_user_may_not_run") else { return };
    let script = site.script("closed");
    let directory = site.path("closed");
    let lines = format!("[keepalived]\nuser = \"daemon\"\nnotify = \"{}\"\n", script.display());
    let mut bed = site.cluster(&lines);
    let refused = |path: &Path, right: &str| {
        let (status, said) = site.check(&bed);
        assert_eq!(status, Some(78), "{said}");
        let remedy = format!("chmod {right} {}", path.display());
        assert!(said.contains("daemon may not use") && said.contains(&remedy), "{said}");
    };
    refused(&script, "o+rx");
    mode(&script, 0o755);
    mode(&directory, 0o750);
    refused(&directory, "o+x");
    bed.start_all().expect("started");
    bed.until("a node that is not eligible", |seen| {
        let this = &seen[0].status()?.this;
        this.why_not.as_ref().filter(|why| why.contains("daemon may not use")).map(|_| ())
    });
    mode(&directory, 0o777);
    bed.boss();
}

/// Reads on for a moment after SIGTERM, like the example of keepalived: the last lines may come later.
const READER: &str = r#"#!/bin/sh
echo $$ >"$0.pid"
trap '{ sleep 0.3; kill -ALRM $$; } &' TERM
trap 'echo ended >>"$0.log"; exit 0' ALRM
exec 3<"$1"
while :; do
    while read -r line <&3; do echo "$line" >>"$0.log"; done
    sleep 0.05
done
"#;

#[test]
fn the_reader_of_a_pipe_gets_every_change_even_if_it_was_killed_meanwhile() {
    let mut bed = Bed::prepare(&three());
    for index in 0..3 {
        let reader = bed.node(index).dir.join("reader");
        write_script(&reader, READER);
        let pipe = bed.node(index).dir.join("pipes/notify");
        add(
            &bed,
            index,
            &format!(
                "[keepalived]\ninstance = \"VI_1\"\nnotify-fifo = \"{}\"\n\
                 notify-fifo-script = \"{}\"\n",
                pipe.display(),
                reader.display(),
            ),
        );
    }
    bed.start_all().expect("started");
    let boss = whole(&mut bed);
    let reader = bed.node(boss.index).dir.join("reader");
    let told = |line: &str| {
        until(&format!("the reader is told {line}"), || {
            (lines(&reader.with_extension("log")).last()? == line).then_some(())
        });
    };
    told("INSTANCE \"VI_1\" MASTER 100");
    let pid = fs::read_to_string(reader.with_extension("pid")).expect("it runs");
    kill(Pid::from_raw(pid.trim().parse().expect("a number")), Signal::SIGKILL).expect("ours");
    // Until it has ended, it could still take a line from the pipe.
    until("the end of the reader", || {
        let stat = fs::read_to_string(format!("/proc/{}/stat", pid.trim())).unwrap_or_default();
        (stat.is_empty() || stat.contains(") Z ")).then_some(())
    });
    bed.client(boss.index).resign(&Resign { force: None }).expect("two others could");
    told("INSTANCE \"VI_1\" BACKUP 100");
    bed.node(boss.index).stop();
    assert!(bed.gone(boss.index).expect("ended").success());
    let all = lines(&reader.with_extension("log"));
    assert_eq!(all[all.len() - 2..], ["INSTANCE \"VI_1\" STOP 100", "ended"]);
}

/// Begins to read only when the scripts have heard of the stop, and SIGTERM ends it.
const LATE_READER: &str = r#"#!/bin/sh
until [ -e "$0.stops" ]; do sleep 0.1; done
while read -r line; do echo "$line" >>"$0.log"; done <"$1"
"#;

#[test]
fn a_reader_that_is_late_gets_its_lines_before_sigterm() {
    let mut bed = Bed::prepare(&three());
    let reader = bed.node(0).dir.join("reader");
    write_script(&reader, LATE_READER);
    let (program, pipe) = (reader.display(), reader.with_extension("pipe"));
    let lines = format!(
        "[keepalived]\nnotify-fifo = {pipe:?}\nnotify-fifo-script = \"{program}\"\n\
         notify-stop = \"/bin/touch {program}.stops\"\n\
         notify = \"/bin/sh -c 'touch {program}.told'\"\n"
    );
    add(&bed, 0, &lines);
    bed.start_all().expect("started");
    until("the first state", || reader.with_extension("told").exists().then_some(()));
    bed.node(0).stop();
    assert!(bed.gone(0).expect("ended").success());
    // SIGTERM may come while it handles the last line.
    let log = fs::read_to_string(reader.with_extension("log")).unwrap_or_default();
    assert!(log.contains("BACKUP"), "{log}");
}
