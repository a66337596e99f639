//! Invalid hooks that are repaired while the daemon runs; and the control groups of hooks.

use std::ffi::OsString;
use std::fs::{self, Permissions};
use std::net::UdpSocket;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU32, Ordering};

use bossctl::playground::cluster::{Place, Plan};
use bossctl::playground::ports::reserve;
use control::interface::Resign;
use control::model::Level;
use harness::{Bed, until};

use crate::{three, with_script};

fn chmod(path: &Path, mode: u32) {
    fs::set_permissions(path, Permissions::from_mode(mode)).expect("our own file");
}

#[test]
fn a_hook_that_others_could_change_makes_a_node_ineligible_until_it_is_repaired() {
    let mut bed = Bed::start(&with_script(three(), "50-job", "#!/bin/sh\nexit 0\n"));
    let boss = bed.boss();
    let other = (boss.index + 1) % 3;
    let hook = bed.node(other).dir.join("hooks.d/50-job");
    let eligible = |bed: &mut Bed, wanted: bool| {
        bed.until("the node's view of its hooks", |seen| {
            let this = &seen[other].status()?.this;
            (this.eligible == wanted).then(|| this.why_not.clone().unwrap_or_default())
        })
    };
    chmod(&hook, 0o777);
    let why = eligible(&mut bed, false);
    assert!(why.contains("50-job") && why.contains("chmod"), "{why}");
    bed.logged(other, "Until then this node is not eligible");
    chmod(&hook, 0o755);
    eligible(&mut bed, true);
    bed.logged(other, "the hooks are in order again");
    bed.judge(Some(&boss));
}

#[test]
fn a_boss_whose_hooks_cannot_be_trusted_any_more_stays_and_says_so() {
    // A demote would need the very hook that must not run.
    let mut bed = Bed::start(&with_script(three(), "50-job", "#!/bin/sh\nexit 0\n"));
    let boss = bed.boss();
    let job = bed.node(boss.index).dir.join("hooks.d/50-job");
    chmod(&job, 0o722);
    bed.until("the boss says that its hook is not in order", |seen| {
        let status = seen[boss.index].status()?;
        let told = status.posture.reasons.iter().any(|reason| reason.contains("50-job"));
        (told && status.posture.level == Level::Degraded).then_some(())
    });
    bed.agree_on(&boss);
    chmod(&job, 0o755);
    bed.until("all in order again", |seen| {
        (seen[boss.index].status()?.posture.level == Level::Safe).then_some(())
    });
    bed.agree_on(&boss);
    bed.judge(Some(&boss));
}

/// Reports its control group, and leaves a service running on a promote.
const SERVICE: &str = r#"#!/bin/sh
d=$BOSS_RUN_DIRECTORY/..
grep -h "bossd.service" /proc/self/cgroup >"$d/groups-$1"
case $1 in
promote) setsid sleep 600 </dev/null >/dev/null 2>&1 & echo $! >"$d/service" ;;
demote) kill -9 "$(cat "$d/service")" ;;
esac
"#;

/// Control groups for each node, as a service manager creates them for bossd.service. Dropping this
/// removes them.
struct Units(PathBuf);

static MADE: AtomicU32 = AtomicU32::new(0);

impl Units {
    fn new() -> Option<Self> {
        let at = ["/sys/fs/cgroup/unified", "/sys/fs/cgroup"].map(Path::new);
        let at = at.into_iter().find(|at| at.join("cgroup.controllers").exists())?;
        let number = MADE.fetch_add(1, Ordering::Relaxed);
        let home = at.join(format!("boss-test-{}-{number}", std::process::id()));
        fs::create_dir(&home).ok().map(|()| Self(home))
    }

    fn of(&self, node: usize) -> PathBuf {
        self.0.join(node.to_string()).join("bossd.service")
    }

    /// Prepares three nodes that run in these groups. `at` must live as long as they do.
    fn prepare(&self, at: &Path, plan: &Plan) -> Bed {
        self.prepare_with(at, plan, "echo Delegate=yes", "")
    }

    /// The same with the script of systemctl, and the variables that the unit sets.
    fn prepare_with(&self, at: &Path, plan: &Plan, answer: &str, variables: &str) -> Bed {
        let systemctl = at.join("systemctl");
        fs::write(&systemctl, format!("#!/bin/sh\n{answer}\n")).expect("ours");
        chmod(&systemctl, 0o755);
        let held: Vec<_> = (0..3).map(|_| reserve(UdpSocket::bind).expect("a port")).collect();
        let places = held.iter().enumerate().map(|(node, socket)| {
            let script = format!(
                "mkdir -p {unit} && echo $$ >{unit}/cgroup.procs && \
                 {variables} PATH={path}:$PATH exec \"$0\" \"$@\"",
                unit = self.of(node).display(),
                path = at.display()
            );
            let launcher = ["/bin/sh", "-c", &script].map(OsString::from).to_vec();
            Place { address: socket.local_addr().expect("bound"), launcher }
        });
        let places: Vec<_> = places.collect();
        drop(held);
        Bed::prepare_at(plan, &places)
    }
}

impl Drop for Units {
    fn drop(&mut self) {
        until("the end of all groups", || {
            for node in 0..3 {
                let unit = self.of(node);
                let below = fs::read_dir(&unit).into_iter().flatten().flatten();
                below.for_each(|entry| drop(fs::remove_dir(entry.path())));
                let _ = fs::remove_dir(&unit);
                let _ = fs::remove_dir(unit.parent().expect("below the home"));
            }
            fs::remove_dir(&self.0).ok()
        });
    }
}

#[test]
fn each_hook_runs_in_a_control_group_of_its_own_and_what_it_leaves_running_stays_there() {
    let Some(units) = Units::new() else {
        println!(
            "SKIPPED each_hook_runs_in_a_control_group: no control groups of version 2 for us"
        );
        return;
    };
    let at = tempfile::tempdir().expect("a directory");
    let mut bed = units.prepare(at.path(), &with_script(three(), "50-job", SERVICE));
    bed.start_all().expect("started");
    let boss = bed.boss();
    let read = |name: &str| {
        let text = fs::read_to_string(bed.node(boss.index).dir.join(name));
        text.unwrap_or_default().trim_end().to_owned()
    };
    assert!(read("groups-promote").ends_with("/bossd.service/50-job.hook"));
    let unit = units.of(boss.index);
    let members = |group: &str| fs::read_to_string(unit.join(group)).unwrap_or_default();
    let service = read("service");
    assert!(members("50-job.hook/cgroup.procs").lines().any(|pid| pid == service));
    let executor = bed.node(boss.index).executor().expect("it runs").to_string();
    assert!(members("daemon/cgroup.procs").lines().any(|pid| pid == executor));
    assert_eq!(members("cgroup.procs"), "", "groups with figures of their own need that");
    bed.client(boss.index).resign(&Resign { force: None }).expect("two others could");
    let next = bed.boss_after(&boss);
    until("the end of the hook's group", || (!unit.join("50-job.hook").exists()).then_some(()));
    bed.judge(Some(&next));
    for index in 0..3 {
        bed.node_mut(index).kill_host();
    }
}

/// Reports its control groups.
const GROUPS: &str = r#"#!/bin/sh
cat /proc/self/cgroup >"$BOSS_RUN_DIRECTORY/../groups-$1"
"#;

#[test]
fn hooks_get_control_groups_although_systemd_is_busy_if_the_unit_says_that_they_may() {
    for (answer, variables, refusal) in [
        ("exec sleep 9", "BOSS_DELEGATE=yes", None),
        ("exec sleep 9", "", Some("systemd has not answered whether bossd.service has")),
        ("echo Delegate=no", "BOSS_DELEGATE=no", Some("bossd.service has no Delegate=yes")),
    ] {
        let Some(units) = Units::new() else {
            println!("SKIPPED hooks_get_control_groups: no control groups of version 2 for us");
            return;
        };
        let at = tempfile::tempdir().expect("a directory");
        let plan = with_script(three(), "50-job", GROUPS);
        let mut bed = units.prepare_with(at.path(), &plan, answer, variables);
        bed.start_all().expect("started");
        let boss = bed.boss();
        let groups = fs::read_to_string(bed.node(boss.index).dir.join("groups-promote"));
        let groups = groups.expect("promoted");
        assert_eq!(groups.contains("/50-job.hook"), refusal.is_none(), "{groups}");
        if let Some(refusal) = refusal {
            let line = bed.logged(boss.index, "hooks do not get their own control groups");
            assert!(line.contains(refusal), "{line}");
        }
        for index in 0..3 {
            bed.node_mut(index).kill_host();
        }
    }
}

/// Leaves a worker behind, which no demote stops.
const WORKER: &str = r#"#!/bin/sh
[ "$1" = promote ] || exit 0
sleep 600 </dev/null >/dev/null 2>&1 &
echo $! >"$BOSS_RUN_DIRECTORY/../worker"
"#;

#[test]
fn a_worker_that_a_hook_leaves_in_the_background_of_a_unit_ends_and_the_log_says_so() {
    let Some(units) = Units::new() else {
        println!("SKIPPED a_worker_that_a_hook_leaves: no control groups of version 2 for us");
        return;
    };
    let at = tempfile::tempdir().expect("a directory");
    let mut bed = units.prepare(at.path(), &with_script(three(), "50-job", WORKER));
    for index in 0..3 {
        let path = bed.node(index).dir.join("node.toml");
        let text = fs::read_to_string(&path).expect("prepared");
        assert!(text.contains("runner = \"direct\""));
        fs::write(&path, text.replace("runner = \"direct\"", "runner = \"auto\"")).expect("ours");
    }
    bed.start_all().expect("started");
    let boss = bed.boss();
    let worker = fs::read_to_string(bed.node(boss.index).dir.join("worker")).expect("promoted");
    let worker = worker.trim_end();
    let told = format!("50-job has left sleep ({worker}) running after its promote: ending them");
    assert!(bed.logged(boss.index, &told).contains("systemctl start"));
    until("the end of the worker", || (!Path::new("/proc").join(worker).exists()).then_some(()));
    bed.agree_on(&boss);
    bed.judge(Some(&boss));
    for index in 0..3 {
        bed.node_mut(index).kill_host();
    }
}
