//! Tests of keepalived scripts beside hooks: each change of state is reported once, in order.

use std::fs::{File, OpenOptions, Permissions, remove_file, set_permissions};
use std::io::Read;
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt};
use std::path::Path;

use nix::fcntl::OFlag;
use nix::sys::stat::Mode;
use nix::unistd::mkfifo;

use super::*;

/// Has the form of the general script in keepalived's manual and in monitoring plugins: four
/// arguments, and a state file for other programs. An unknown state is an error.
const GENERAL: &str = r#"
kind=$1 name=$2 state=$3 priority=$4
case "$state" in
MASTER | BACKUP | FAULT) echo "$kind $name is in $state state, $priority" >>@/log ;;
*) echo "unknown state $state" >>@/log; exit 1 ;;
esac"#;
/// Has the form that many how-tos use: one script with a different argument for each state.
const WORDS: &str = r#"
case "$1" in
master | backup | fault) echo "changed to be $1, $# words" >>@/log ;;
*) echo "usage: $0 master|backup|fault" >&2; exit 1 ;;
esac"#;

fn keepalived() -> Bench {
    let mut bench = Bench::new();
    bench.hook("10-a", NOTE);
    // These are no hooks: in hooks.d they are not executable, but the configuration names them.
    bench.hook(".notify.sh", GENERAL);
    bench.hook(".words.sh", WORDS);
    bench.configure(
        "[keepalived]\ninstance = \"VI_1\"\nnotify = \"@/hooks.d/.notify.sh\"\n\
         notify-master = \"@/hooks.d/.words.sh master\"\n\
         notify-backup = \"@/hooks.d/.words.sh backup\"\n",
    );
    bench
}

#[test]
fn scripts_written_for_keepalived_are_told_of_each_change_once_and_in_its_order() {
    run(async {
        let mut queue = Queue::new(keepalived());
        queue.follow("beta");
        assert!(matches!(queue.next().await, Some(Outcome::Notified)));
        queue.permit(3);
        assert!(matches!(queue.next().await, Some(Outcome::Promoted { success: true, .. })));
        queue.demote(3, LONG, false);
        assert!(matches!(queue.next().await, Some(Outcome::Demoted { success: true })));
        queue.machine.borrow_mut().handle_promoted(clock::now(), true);
        queue.machine.borrow_mut().handle_revoke(clock::now(), Epoch(3));
        queue.machine.borrow_mut().handle_demoted(clock::now(), true);
        queue.follow("gamma");
        assert!(matches!(queue.next().await, Some(Outcome::Notified)));
        queue.transitions.stop();
        assert!(matches!(queue.next().await, Some(Outcome::Stopped)));
        let told = [
            "follow 10-a",
            "changed to be backup, 1 words",
            "INSTANCE VI_1 is in BACKUP state, 100",
            "promote 10-a",
            "changed to be master, 1 words",
            "INSTANCE VI_1 is in MASTER state, 100",
            "changed to be backup, 1 words",
            "INSTANCE VI_1 is in BACKUP state, 100",
            "demote 10-a",
            // The state is already BACKUP, so no script is called.
            "follow 10-a",
            "stop 10-a",
            "unknown state STOP",
        ];
        assert_eq!(queue.bench.lines("log"), told);
    });
}

#[test]
fn a_script_for_keepalived_that_fails_fails_the_promote_and_is_told_again_when_a_demote_failed() {
    run(async {
        let bench = keepalived();
        bench.hook(".notify.sh", "echo \"$3\" >>@/log; [ ! -e @/broken-$3 ]");
        bench.touch("broken-MASTER");
        bench.touch("broken-BACKUP");
        let mut queue = Queue::new(bench);
        queue.permit(3);
        assert!(matches!(queue.next().await, Some(Outcome::Promoted { success: false, .. })));
        queue.demote(3, LONG, false);
        assert!(matches!(queue.next().await, Some(Outcome::Demoted { success: false })));
        std::fs::remove_file(queue.bench.path("broken-BACKUP")).expect("there");
        queue.demote(3, LONG, true);
        assert!(matches!(queue.next().await, Some(Outcome::Demoted { success: true })));
        let told = queue.bench.lines("log").into_iter().filter(|line| !line.contains(' '));
        assert_eq!(told.collect::<Vec<_>>(), ["MASTER", "BACKUP", "BACKUP"]);
    });
}

#[test]
fn scripts_are_told_master_again_after_an_escalation_has_ended_the_job() {
    run(async {
        let bench = keepalived();
        bench.hook(".notify.sh", "echo \"$3\" >>@/log; [ \"$3\" != BACKUP ]");
        let mut queue = Queue::new(bench);
        for epoch in [3, 4] {
            queue.permit(epoch);
            assert!(matches!(queue.next().await, Some(Outcome::Promoted { success: true, .. })));
            queue.demote(epoch, LONG, true);
            assert!(matches!(queue.next().await, Some(Outcome::Demoted { success: false })));
            // To the machine, a successful escalation is the end of the demote.
            queue.machine.borrow_mut().handle_revoke(clock::now(), Epoch(epoch));
            queue.machine.borrow_mut().handle_demoted(clock::now(), true);
            queue.transitions.forgetting().carry_out();
        }
        let told = queue.bench.lines("log").into_iter().filter(|line| !line.contains(' '));
        assert_eq!(told.collect::<Vec<_>>(), ["MASTER", "BACKUP", "MASTER", "BACKUP"]);
    });
}

#[test]
fn after_a_reload_a_demote_calls_what_its_promote_has_called_scripts_included() {
    run(async {
        let mut queue = Queue::new(keepalived());
        queue.permit(3);
        assert!(matches!(queue.next().await, Some(Outcome::Promoted { success: true, .. })));
        let elsewhere = queue.bench.path("elsewhere");
        std::fs::create_dir(&elsewhere).expect("ours");
        let mut config = (*queue.transitions.config).clone();
        config.hooks.directory = elsewhere;
        config.keepalived = crate::config::KeepalivedConfig::default();
        queue.transitions.set_config(Rc::new(config));
        queue.demote(3, LONG, false);
        assert!(matches!(queue.next().await, Some(Outcome::Demoted { success: true })));
        let wanted = [
            "changed to be backup, 1 words",
            "INSTANCE VI_1 is in BACKUP state, 100",
            "demote 10-a",
        ];
        assert_eq!(queue.bench.lines("log")[3..], wanted);
        // From here on the new configuration counts, which has no scripts.
        queue.machine.borrow_mut().handle_revoke(clock::now(), Epoch(3));
        queue.machine.borrow_mut().handle_demoted(clock::now(), true);
        queue.transitions.stop();
        assert!(matches!(queue.next().await, Some(Outcome::Stopped)));
        assert_eq!(queue.bench.lines("log").len(), 6);
    });
}

#[test]
fn scripts_that_were_removed_under_the_boss_are_told_its_end_even_after_a_crash() {
    // An interpreter also reads a file that is not executable.
    removed_scripts_are_told("/bin/sh -u", 0o644);
    removed_scripts_are_told("/usr/bin/nice -n 1", 0o755);
}

/// `before` are the words before one of the scripts, which has this mode.
fn removed_scripts_are_told(before: &str, mode: u32) {
    run(async {
        let mut bench = Bench::new();
        bench.hook(".notify.sh", GENERAL);
        bench.hook(".words.sh", WORDS);
        let [general, words] =
            [".notify.sh", ".words.sh"].map(|name| bench.path("hooks.d").join(name));
        set_permissions(&words, Permissions::from_mode(mode)).expect("ours");
        bench.configure(&format!(
            "[keepalived]\ninstance = \"VI_1\"\nnotify = \"@/hooks.d/.notify.sh\"\n\
             notify-backup = \"{before} @/hooks.d/.words.sh backup\"\n",
        ));
        let mut queue = Queue::new(bench);
        queue.permit(3);
        assert!(matches!(queue.next().await, Some(Outcome::Promoted { success: true, .. })));
        assert_eq!(crate::hooks::kept::changed(&queue.bench.path("run")), None);
        remove_file(general).and_then(|()| remove_file(words)).expect("ours");
        for _ in 0..2 {
            queue.demote(3, LONG, true);
            assert!(matches!(queue.next().await, Some(Outcome::Demoted { success: true })));
            // The second demote is that of another process.
            queue = Queue::new(queue.bench);
        }
        let told = ["changed to be backup, 1 words", "INSTANCE VI_1 is in BACKUP state, 100"];
        assert_eq!(queue.bench.lines("log")[1..], [told, told].concat());
    });
}

#[test]
fn a_shadow_promotes_and_demotes_without_calling_a_hook() {
    run(async {
        let mut queue = Queue::new(keepalived());
        let config = (*queue.transitions.config).clone().in_shadow();
        queue.transitions.set_config(Rc::new(config));
        queue.follow("beta");
        assert!(matches!(queue.next().await, Some(Outcome::Notified)));
        queue.permit(3);
        assert!(matches!(queue.next().await, Some(Outcome::Promoted { success: true, .. })));
        queue.demote(3, LONG, true);
        assert!(matches!(queue.next().await, Some(Outcome::Demoted { success: true })));
        queue.transitions.stop();
        assert!(matches!(queue.next().await, Some(Outcome::Stopped)));
        assert!(queue.bench.lines("log").is_empty());
    });
}

/// The reader of a named pipe. It has the pipe open all the time, so no line is lost.
struct Reader {
    pipe: File,
    read: RefCell<String>,
}

impl Reader {
    fn new(path: &Path) -> Self {
        mkfifo(path, Mode::S_IRWXU).expect("a pipe");
        let mut options = OpenOptions::new();
        let options = options.read(true).write(true).custom_flags(OFlag::O_NONBLOCK.bits());
        Self { pipe: options.open(path).expect("our pipe"), read: RefCell::default() }
    }

    /// Returns all lines once there are so many. A busy host may write them late.
    async fn lines(&self, count: usize) -> Vec<String> {
        eventually(|| {
            let (mut read, mut bytes) = (self.read.borrow_mut(), [0; 1024]);
            // An error means that the pipe is empty.
            while let Ok(length @ 1..) = (&self.pipe).read(&mut bytes) {
                read.push_str(&String::from_utf8_lossy(&bytes[..length]));
            }
            read.lines().count() >= count
        })
        .await;
        self.read.borrow().lines().map(str::to_owned).collect()
    }
}

#[test]
fn a_pipe_gets_a_line_for_each_change_however_often_a_demote_is_repeated() {
    run(async {
        let mut bench = keepalived();
        bench.hook(".notify.sh", "[ ! -e @/broken-$3 ]");
        bench.hook("10-a", "echo \"$1\" >>@/log; [ ! -e @/broken-$1 ]");
        bench.configure(
            "notify-fifo = \"@/notify\"\n\
             notify-master-rx-lower-pri = \"@/hooks.d/.words.sh master\"\n",
        );
        let reader = Reader::new(&bench.path("notify"));
        let mut queue = Queue::new(bench);
        queue.follow("beta");
        assert!(matches!(queue.next().await, Some(Outcome::Notified)));
        // The job is not ready, so nothing is told MASTER.
        queue.bench.touch("broken-promote");
        queue.permit(3);
        assert!(matches!(queue.next().await, Some(Outcome::Promoted { success: false, .. })));
        queue.machine.borrow_mut().handle_promoted(clock::now(), false);
        queue.demote(3, LONG, false);
        assert!(matches!(queue.next().await, Some(Outcome::Demoted { success: true })));
        queue.machine.borrow_mut().handle_demoted(clock::now(), true);
        remove_file(queue.bench.path("broken-promote")).expect("ours");

        queue.permit(4);
        assert!(matches!(queue.next().await, Some(Outcome::Promoted { success: true, .. })));
        queue.machine.borrow_mut().handle_promoted(clock::now(), true);
        let facts = queue.transitions.facts.clone();
        queue.transitions.reassert(Epoch(4), facts);
        queue.transitions.start_reassert(clock::now());
        assert!(matches!(queue.next().await, Some(Outcome::Notified)));
        let log = queue.bench.lines("log");
        assert_eq!(log[log.len() - 2..], ["reassert", "changed to be master, 1 words"]);

        queue.bench.touch("broken-BACKUP");
        for _ in 0..2 {
            queue.demote(4, LONG, true);
            assert!(matches!(queue.next().await, Some(Outcome::Demoted { success: false })));
        }
        remove_file(queue.bench.path("broken-BACKUP")).expect("ours");
        queue.demote(4, LONG, true);
        assert!(matches!(queue.next().await, Some(Outcome::Demoted { success: true })));
        queue.transitions.stop();
        assert!(matches!(queue.next().await, Some(Outcome::Stopped)));
        let wanted = ["BACKUP", "BACKUP", "MASTER", "MASTER_RX_LOWER_PRI", "BACKUP", "STOP"];
        let wanted = wanted.map(|state| format!("INSTANCE \"VI_1\" {state} 100"));
        assert_eq!(reader.lines(wanted.len()).await, wanted);
    });
}

#[test]
fn a_pipe_and_a_script_that_a_reload_has_added_under_the_boss_hear_of_its_end_once() {
    run(async {
        let bench = keepalived();
        bench.hook(".added.sh", "echo \"added $3\" >>@/log");
        let reader = Reader::new(&bench.path("notify"));
        let mut queue = Queue::new(bench);
        queue.acts(true).await;
        let mut config = (*queue.transitions.config).clone();
        let section = &mut config.keepalived.sections[0];
        section.pipe = Some(queue.bench.path("notify"));
        section.notify.as_mut().expect("given").path = queue.bench.path("hooks.d/.added.sh");
        queue.transitions.set_config(Rc::new(config));
        let epoch = queue.transitions.promoted.expect("it acts");
        queue.demote(epoch.0, LONG, false);
        assert!(matches!(queue.next().await, Some(Outcome::Demoted { success: true })));
        assert_eq!(reader.lines(1).await, ["INSTANCE \"VI_1\" BACKUP 100"]);
        queue.machine.borrow_mut().handle_revoke(clock::now(), epoch);
        queue.machine.borrow_mut().handle_demoted(clock::now(), true);
        let before = queue.bench.lines("log").len();
        for boss in ["beta", "gamma"] {
            queue.follow(boss);
            assert!(matches!(queue.next().await, Some(Outcome::Notified)));
        }
        assert_eq!(
            queue.bench.lines("log")[before..],
            ["follow 10-a", "added BACKUP", "follow 10-a"]
        );
        queue.transitions.stop();
        assert!(matches!(queue.next().await, Some(Outcome::Stopped)));
        assert_eq!(reader.lines(2).await[1..], ["INSTANCE \"VI_1\" STOP 100"]);
    });
}

#[test]
fn the_demote_of_a_promote_that_has_not_begun_needs_no_script() {
    run(async {
        let bench = keepalived();
        let script = bench.path("hooks.d/.notify.sh");
        let mut queue = Queue::new(bench);
        set_permissions(script, Permissions::from_mode(0o777)).expect("ours");
        queue.permit(3);
        assert!(matches!(queue.next().await, Some(Outcome::Promoted { success: false, .. })));
        queue.demote(3, LONG, true);
        assert!(matches!(queue.next().await, Some(Outcome::Demoted { success: true })));
    });
}

#[test]
fn a_pipe_whose_turn_came_too_late_gets_its_line_from_the_next_attempt() {
    run(async {
        let mut bench = keepalived();
        bench.configure("notify-fifo = \"@/notify\"\n");
        let reader = Reader::new(&bench.path("notify"));
        let mut queue = Queue::new(bench);
        queue.permit(3);
        assert!(matches!(queue.next().await, Some(Outcome::Promoted { success: true, .. })));
        queue.demote(3, Span::ZERO, true);
        assert!(matches!(queue.next().await, Some(Outcome::Demoted { success: false })));
        queue.demote(3, LONG, true);
        assert!(matches!(queue.next().await, Some(Outcome::Demoted { success: true })));
        queue.transitions.stop();
        assert!(matches!(queue.next().await, Some(Outcome::Stopped)));
        let wanted = ["MASTER", "BACKUP"].map(|state| format!("INSTANCE \"VI_1\" {state} 100"));
        assert_eq!(reader.lines(2).await[..2], wanted);
    });
}

#[test]
fn scripts_whose_call_was_cancelled_hear_the_state_with_the_next_event() {
    run(async {
        let bench = keepalived();
        bench.hook(".notify.sh", "echo $3 >>@/told");
        bench.hook("10-a", &format!("{NOTE}; [ $BOSS_CURRENT != beta ] || exec sleep 60"));
        let mut queue = Queue::new(bench);
        queue.follow("beta");
        queue.logged("follow 10-a").await;
        // The promote ends the hook, and is overtaken.
        queue.transitions.promote(Epoch(3));
        queue.demote(3, LONG, true);
        assert!(matches!(queue.next().await, Some(Outcome::Demoted { success: true })));
        queue.follow("gamma");
        assert!(matches!(queue.next().await, Some(Outcome::Notified)));
        assert_eq!(queue.bench.lines("told"), ["BACKUP"]);
    });
}
