//! `[fence] run` on installed hosts. The command must see the host as it is, and it only counts if
//! it exits with 0 by itself.

use std::fs;

use harness::until;
use systemd::Site;

use crate::hook_units::as_units;
use crate::possible;

/// Records the node that ran it and the host to fence, and whether it sees the same mounts as the host's first
/// process. Or it dies of SIGTERM, which systemd treats as a success for most services. It does not
/// actually fence a host.
const FENCE: &str = r#"cat >/usr/local/sbin/cuts-off <<'EOF'
#!/bin/sh
[ "$(readlink /proc/self/ns/mnt)" = "$(readlink /proc/1/ns/mnt)" ] && sees=host || sees=sandbox
echo "$BOSS_NODE $BOSS_TARGET $sees" >>/mnt/shared/fenced
echo "it is off"
systemd-run --quiet --scope setsid --fork sleep 600
[ ! -e /mnt/shared/dies ] || kill -TERM $$
EOF
chmod 0755 /usr/local/sbin/cuts-off
printf '[timing]\nfence-window = "5s"\n[fence]\nrun = ["/usr/local/sbin/cuts-off"]\n' \
    >>/etc/boss/cluster.toml
bossd --check"#;

#[test]
fn a_fence_command_runs_in_a_unit_and_confirms_nothing_if_a_signal_kills_it() {
    let Some((tree, packages)) = possible() else { return };
    let mut site = Site::configured(&tree, &packages);
    site.at_once(|machine| {
        as_units(machine);
        machine.done(FENCE);
    });
    let first = site.start_all();
    let fenced = site.witnessed().with_file_name("fenced");
    let dies = site.witnessed().with_file_name("dies");
    fs::write(&dies, "").expect("our own directory");

    site.power_off(first.index);
    let second = site.boss_after(&first);
    let line = site.machine(second.index).logged(&format!("became boss, epoch {} ", second.epoch));
    assert!(line.contains("waited out"), "{line}");
    let runs = fs::read_to_string(&fenced).expect("it ran");
    let wanted = format!("{} host", first.name);
    assert!(runs.lines().all(|run| run.ends_with(&wanted)), "{runs}");

    fs::remove_file(&dies).expect("our own file");
    site.power_on(first.index);
    site.agree_on(&second);
    site.power_off(second.index);
    let third = site.boss_after(&second);
    site.nobody_waited(&third);
    site.machine(third.index).logged("cuts-off: it is off");
    let runs = fs::read_to_string(&fenced).expect("it ran");
    assert!(runs.ends_with(&format!("{} host\n", second.name)), "{runs}");
    site.judge(Some(&third));
}

#[test]
fn a_fence_command_that_systemd_starts_after_its_time_does_not_run() {
    let Some((tree, packages)) = possible() else { return };
    let mut site = Site::configured(&tree, &packages);
    site.at_once(|machine| {
        as_units(machine);
        machine.done(&FENCE.replace("cuts-off\"]\\n", "cuts-off\"]\\ntimeout = \"1s\"\\n"));
        // As a busy systemd does it: the unit starts when its sender has given up.
        machine.done(
            "mv /usr/bin/systemd-run /usr/bin/real-systemd-run
             cat >/usr/bin/systemd-run <<'END'
#!/bin/sh
exec 3<&0
setsid sh -c 'while kill -0 $0; do sleep 0.01; done
    real-systemd-run \"$@\"; echo $? >/mnt/shared/late' $$ \"$@\" <&3 2>/dev/null &
wait
END
             chmod 755 /usr/bin/systemd-run",
        );
    });
    let first = site.start_all();
    site.power_off(first.index);
    let late = site.witnessed().with_file_name("late");
    let read = || fs::read_to_string(&late).ok().filter(|status| status.ends_with('\n'));
    let status = until("the late unit has ended", read);
    assert!(!site.witnessed().with_file_name("fenced").exists(), "it ran");
    assert_eq!(status, "125\n", "it did not end at its gate");
}
