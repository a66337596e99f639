//! A boss that dies while the service manager is busy. Its nodes run in a control group with the
//! name of a unit, and ask an imitation of systemctl. Hosts with a real systemd are in
//! `tests/systemd`.

use std::fs;
use std::path::{Path, PathBuf};

use harness::Bed;

use crate::keepalived::write_script;
use crate::three;

/// A control group with the name of a unit of bossd. Dropping it removes it, if its processes have
/// ended.
struct UnitGroup(PathBuf);

impl UnitGroup {
    /// Returns `None` if no group can be created here.
    fn make() -> Option<Self> {
        let places = ["/sys/fs/cgroup/systemd", "/sys/fs/cgroup/unified", "/sys/fs/cgroup"];
        let mut places = places.map(Path::new).into_iter();
        let place = places.find(|place| place.join("cgroup.procs").exists())?;
        let group = place.join(format!("boss-test-{}/bossd@test.service", std::process::id()));
        fs::create_dir_all(&group).ok()?;
        Some(Self(group))
    }
}

impl Drop for UnitGroup {
    fn drop(&mut self) {
        for group in self.0.ancestors().take(2) {
            drop(fs::remove_dir(group));
        }
    }
}

#[test]
fn a_dead_boss_is_cleaned_up_after_without_a_question_to_a_busy_service_manager() {
    let Some(group) = UnitGroup::make() else {
        println!("SKIPPED a_dead_boss_is_cleaned_up_after: no control group can be created");
        return;
    };
    let tools = tempfile::tempdir().expect("a directory");
    let at = |name: &str| tools.path().join(name);
    let (home, mut plan) = (tools.path().display(), three());
    write_script(
        &at("systemctl"),
        &format!(
            "#!/bin/sh\n[ ! -e {home}/busy ] || {{ : >{home}/waited; exec sleep 9; }}\n\
             : >{home}/asked\necho Delegate=no\n"
        ),
    );
    // A real service manager of this host is hidden: the nodes are not its units.
    write_script(
        &at("bossd"),
        &format!(
            "#!/bin/sh\necho $$ >{group}/cgroup.procs || exit 1\nexport PATH={home}:$PATH\n\
             exec unshare --mount sh -c '[ ! -d /run/systemd ] || mount -t tmpfs none /run/systemd\n\
             exec \"$0\" \"$@\"' {bossd} \"$@\"\n",
            group = group.0.display(),
            bossd = plan.bossd.display(),
        ),
    );
    plan.bossd = at("bossd");
    let mut bed = Bed::start(&plan);
    let boss = bed.boss();
    assert!(at("asked").exists(), "a start asks");
    fs::write(at("busy"), "").expect("ours");
    // The elector would hold the lease until the demote.
    bed.kill_both(boss.index);
    let after = bed.boss_after(&boss);
    bed.judge(Some(&after));
    assert!(!at("waited").exists(), "the demote waited for the service manager");
}
