//! Tests the hook with an imitation of systemctl, and with real processes in imitated control
//! groups.

mod planned;
mod start;
mod urgent;

use std::fs;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use super::super::processes::tests::{process_of, started, stop_command_of};
use super::*;
use crate::executor::bench::write_script;

/// An imitation of systemctl. It reads the state of each unit from the file `UNIT` and further
/// properties from `UNIT.more`. It logs each order, and runs the script with the order's name, if
/// there is one.
const IMITATION: &str = r#"
at=${0%/*}
shift 2
verb=$1
shift
case "$verb" in
show)
    [ ! -e "$at/busy" ] || . "$at/busy"
    shift 2
    echo "$#" >>"$at/shown"
    for unit in "$@"; do
        printf 'Id=%s\nActiveState=%s\n' "$unit" "$(cat "$at/$unit" 2>/dev/null || echo inactive)"
        cat "$at/$unit.more" 2>/dev/null
        echo
    done
    ;;
*)
    echo "$verb $*" >>"$at/log"
    [ ! -e "$at/$verb" ] || . "$at/$verb"
    ;;
esac
"#;

const MINUTE: Duration = Duration::from_secs(60);
/// For an urgent demote that kills, which it does after half of its time.
const SECONDS: Duration = Duration::from_secs(4);

struct Bench {
    home: tempfile::TempDir,
    may_be_followed: fn(&str) -> bool,
    by_files: ByFiles,
}

impl Bench {
    /// Sets the properties of the target.
    fn new(of_target: &str) -> Self {
        let home = tempfile::tempdir().expect("a directory");
        write_script(&home.path().join("systemctl"), IMITATION);
        fs::create_dir(home.path().join("proc")).expect("a directory");
        let bench = Self { home, may_be_followed: |_| true, by_files: |_| Ok(Vec::new()) };
        bench.write("boss.target", "active");
        bench.write("boss.target.more", of_target);
        bench
    }

    fn path(&self) -> &Path {
        self.home.path()
    }

    fn write(&self, name: &str, text: &str) {
        fs::write(self.path().join(name), format!("{text}\n")).expect("writable");
    }

    fn lines(&self, name: &str) -> Vec<String> {
        let text = fs::read_to_string(self.path().join(name)).unwrap_or_default();
        text.lines().map(str::to_owned).collect()
    }

    fn systemd(&self) -> Systemctl {
        let program = self.path().join("systemctl");
        Systemctl::at(program.to_str().expect("plain"), Spared::default())
    }

    fn process_of(&self, unit: &str) -> Child {
        process_of(&self.path().join("proc"), unit)
    }

    /// From now on, systemd answers nothing.
    fn keep_busy(&self) {
        self.write("stop", "exec sleep 9");
        self.write("busy", "exec sleep 9");
    }

    fn start(&self) -> Result<(), String> {
        start(&self.systemd(), "boss.target", Some(&Record::of_followers(self.path())), MINUTE)
    }

    fn stop(&self, remembered: &[&str], urgent: bool, limit: Duration) -> Result<(), String> {
        let remembered: Vec<_> = remembered.iter().map(|unit| (*unit).to_owned()).collect();
        let followers = Followers::of("boss.target", &remembered);
        let processes = Processes::at(&self.path().join("proc"));
        let (systemd, mounts) = (self.systemd(), Mounts::of(self.path().join("mounts")));
        let (target, may_be_followed, by_files) =
            ("boss.target", self.may_be_followed, self.by_files);
        let stop = Stop {
            systemd,
            processes,
            mounts,
            target,
            followers,
            urgent,
            may_be_followed,
            by_files,
        };
        stop.carry_out(limit)
    }
}
