//! Checks that kinds, catalog, notes and the log lines in the sources match. Every warning or error
//! has an id, every id has a catalog entry, and every field that an entry uses is on each line of
//! that kind.

mod notes;
mod sources;

use std::collections::{BTreeMap, BTreeSet};

use election::Level;

use super::kinds::ALL;
use super::*;
use sources::{LogCall, lines};

/// The subject and the text of each entry, by id.
fn catalog() -> BTreeMap<&'static str, (&'static str, &'static str)> {
    let text = include_str!("../../../packaging/systemd/boss.catalog");
    let mut entries = BTreeMap::new();
    for entry in text.split("\n-- ").skip(1) {
        let (id, rest) = entry.split_once('\n').expect("a line with the id");
        let (head, body) = rest.split_once("\n\n").expect("an empty line after the head");
        let subject = head.lines().find_map(|line| line.strip_prefix("Subject: "));
        let before = entries.insert(id, (subject.expect("a subject"), body.trim()));
        assert_eq!(before, None, "{id} twice");
    }
    entries
}

/// The fields that an entry uses, as the log lines name them.
fn asked(id: &str) -> BTreeSet<String> {
    let (subject, body) = catalog()[id];
    let fields = [subject, body].into_iter().flat_map(|text| text.split('@').skip(1).step_by(2));
    fields.map(str::to_lowercase).collect()
}

fn id_of(kind: &str) -> &'static str {
    let found = ALL.iter().find(|(name, _)| *name == kind);
    found.unwrap_or_else(|| panic!("there is no kind {kind}")).1
}

#[test]
fn every_kind_has_an_entry_in_the_catalog_and_every_entry_a_kind() {
    let known: BTreeSet<_> = ALL.iter().map(|(_, id)| *id).collect();
    assert_eq!(known.len(), ALL.len(), "two kinds with one id");
    assert_eq!(catalog().keys().copied().collect::<BTreeSet<_>>(), known);
    for (id, (subject, body)) in catalog() {
        assert!(id.len() == 32 && id.bytes().all(|b| b"0123456789abcdef".contains(&b)), "{id}");
        assert!(!subject.is_empty() && !body.is_empty(), "{id} says nothing");
        assert!(body.lines().all(|line| line.len() <= 105), "{id} is too wide to be read");
    }
}

#[test]
fn every_line_has_the_fields_that_its_catalog_entry_uses() {
    for LogCall { file, kind, fields, text, .. } in lines() {
        let Some(kind) = kind else { continue };
        for field in asked(id_of(&kind)) {
            assert!(fields.contains(&field), "{file}: {kind} asks for {field}: {text}");
        }
    }
    for note in notes::all() {
        let Some(id) = kind(&note) else { continue };
        for field in asked(id) {
            let is_there = match field.as_str() {
                "boss_epoch" => epoch(&note).is_some(),
                "boss_term" => term(&note).is_some(),
                _ => false,
            };
            assert!(is_there, "{note}: its entry asks for {field}");
        }
    }
    for alarm in alarms() {
        let fields = asked(super::alarm(&alarm).0);
        assert!(fields.iter().all(|field| field == "boss_epoch"), "{alarm}: {fields:?}");
    }
}

#[test]
fn every_kind_is_given_by_some_line() {
    let mut given: BTreeSet<&str> =
        lines().iter().filter_map(|line| line.kind.as_deref()).map(id_of).collect();
    given.extend(notes::all().iter().filter_map(kind));
    given.extend(alarms().iter().map(|alarm| super::alarm(alarm).0));
    // The log itself creates this event, without a macro. Its tests check that line.
    given.insert(LINES_LOST);
    for (name, id) in ALL {
        assert!(given.contains(id), "no line is of the kind {name}");
    }
}

#[test]
fn every_note_of_level_warn_has_a_kind() {
    let notes = notes::all();
    assert!(notes.iter().any(|note| note.level() == Level::Warn));
    for note in notes.iter().filter(|note| note.level() == Level::Warn) {
        assert!(kind(note).is_some(), "{note}");
    }
}

#[test]
fn a_colon_sets_the_name_of_this_node_apart_from_another_subject() {
    let line = |note: &Note| note.line(&NodeId::new("alpha"));
    let beta = NodeId::new("beta");
    let failed = Note::HandoverFailed { to: Some(beta.clone()) };
    assert_eq!(line(&failed), "alpha: beta did not take over");
    let ignored = Note::Ignored { node: beta.clone(), what: "a vote", rule: "V1", why: "late" };
    assert_eq!(line(&ignored), "alpha: a vote from beta ignored, V1: late");
    let founded = |is_member| line(&Note::FoundedAnew { term: election::Term(7), is_member });
    assert!(founded(true).starts_with("alpha founded the cluster anew"));
    assert!(founded(false).starts_with("alpha: the cluster was founded anew"));
    assert_eq!(line(&Note::HoldOffEnded { node: beta }), "alpha ends the hold-off of beta");
    for line in notes::all().iter().map(line) {
        for subject in ["beta", "the", "this", "no", "version", "roles:"] {
            assert!(!line.starts_with(&format!("alpha {subject} ")), "{line}");
        }
    }
}

fn alarms() -> [ExecutorAlarm; 3] {
    let epoch = election::Epoch(1);
    let all = [
        ExecutorAlarm::DemoteFailed(epoch),
        ExecutorAlarm::LettingGoFailed(epoch),
        ExecutorAlarm::FenceOverrun(epoch),
    ];
    // A new alarm does not compile here until it is added above.
    for (place, alarm) in all.iter().enumerate() {
        let at = match alarm {
            ExecutorAlarm::DemoteFailed(_) => 0,
            ExecutorAlarm::LettingGoFailed(_) => 1,
            ExecutorAlarm::FenceOverrun(_) => 2,
        };
        assert_eq!(at, place);
    }
    all
}

/// Warnings and errors that are neither a transition nor an alarm, by file and text, each with the
/// reason.
const WITHOUT_KIND: &[(&str, &str, &str)] = &[
    (
        "elector/own_address.rs",
        "[node] listen = \\\"{listen}\\\": {ip} is not an address of this host, but the system allows a \
         socket there. If no member connects, correct the address and restart bossd",
        "a hint at the start; a member that is not connected has a line with a kind",
    ),
    (
        "elector/control/permissions.rs",
        "cannot look up the group {name} ({error}): until then it has no rights",
        "about permissions; the request itself is unaffected",
    ),
    (
        "elector/control/server.rs",
        "a control connection was refused by the system: {error}",
        "about one client, which gets an error; the election has its own descriptors",
    ),
    (
        "elector/control/server.rs",
        "a control connection without credentials was closed: {error}",
        "about one client",
    ),
    (
        "elector/control/server.rs",
        "control connection of {caller} turned away: too many are open",
        "about one client, which gets an error",
    ),
    (
        "elector/control/server.rs",
        "the groups of uid {uid} could not be looked up in time",
        "about one client, which gets an error",
    ),
    (
        "elector/driver.rs",
        "the state directory refused a write: {why}",
        "the system's error; the note DiskRefused follows at once, with the kind DISK_REFUSED",
    ),
    (
        "elector/keepers/fence.rs",
        "{node} is heard again: the result of its fence command will be ignored",
        "the command still runs and has confirmed nothing; FENCE_FAILED follows if it does",
    ),
    (
        "elector/driver/peer_frames.rs",
        "a message from {peer} is ignored: {error} ({missed} more before it)",
        "a later release talks to this one, which is normal during an upgrade",
    ),
    (
        "elector/prepare.rs",
        "{}: {error}: keep the old authority in ca.crt until then",
        "a hint for the renewal of the authority, without effect until ca.crt is changed",
    ),
    (
        "executor/record/demote_times.rs",
        "{}: {error}: the measured demote times are lost when this process ends",
        "figures for status; no demote depends on them",
    ),
    (
        "executor/daemon.rs",
        "the elector does not read the executor's messages",
        "if this continues, ELECTOR_HANGS follows",
    ),
    (
        "executor/daemon/offer_reload.rs",
        "{note}",
        "a remark on an applied reload, also in bossctl's reply; RELOADED precedes it",
    ),
    (
        "executor/escalate/units.rs",
        "stopping the units of {target}: {units}",
        "a step of an escalation, whose outcome has a kind",
    ),
    (
        "executor/escalate/units.rs",
        "killing what does not stop in time: {left}",
        "a step of an escalation, whose outcome has a kind",
    ),
    (
        "executor/fence.rs",
        "{program} for {} is killed after {timeout}",
        "the elector that requested the run reports FENCE_FAILED",
    ),
    (
        "executor/daemon/worker.rs",
        "the program in [election] prefer has given no number: {why}",
        "status says whose number is missing, and the criterion is left out meanwhile",
    ),
    (
        "executor/leftovers.rs",
        "hooks of the last run are still running: killing processes {left:?}",
        "a step of the clean-up that CLEANS_UP reported; HOOK_SURVIVES is a process that it cannot \
         end",
    ),
    (
        "executor/leftovers.rs",
        "processes {others:?} of other units are blocked in the kernel (see ps -l): {what}",
        "it affects every process that uses the hanging disk; HOOK_SURVIVES is one of this unit",
    ),
    (
        "executor/recovery.rs",
        "{error}",
        "the elector refuses to start with the same text: START_FAILED",
    ),
    (
        "executor/record/remembered.rs",
        "{}: {error}: this is tried again before a promote",
        "a promote that fails for it has a line of its own",
    ),
    (
        "executor/record/remembered.rs",
        "{}: {error}: a clean-up would use the former [hooks]",
        "not required; it makes a difference only after a crash",
    ),
    (
        "executor/settings_copy.rs",
        "{why}",
        "the copy matters only after the loss of the state directory; status says so if \
         cluster.toml could not replace it",
    ),
    (
        "executor/state_json.rs",
        "/proc/uptime differs from the boot clock: {} is not written",
        "about the type of host, logged once at the start",
    ),
    (
        "executor/followers/mod.rs",
        "other processes do not see what hooks mount: a drop-in of the unit sets ReadWritePaths= or a similar option",
        "about a drop-in, logged once at the start, with the remedy",
    ),
    (
        "executor/followers/mod.rs",
        "the record of units that follow the boss cannot be removed: {error}",
        "the next demote handles the remembered units again, which is harmless",
    ),
    (
        "executor/worker/checks/run.rs",
        "check {} has left a process running, which was killed: a check can start a service only \
         with systemctl",
        "about a script of the operator, once; the result of the check counts",
    ),
    (
        "state/directory/settings_file.rs",
        "{}: {error}: it shows earlier settings of the cluster",
        "about a copy for operators; DISK_REFUSED reports a state that cannot be written",
    ),
    (
        "systemd.rs",
        "cannot notify the service manager of the reload: {error}",
        "the reload itself has a kind",
    ),
    (
        "executor/recovery.rs",
        "{}: not read within {patience}: its disk does not answer",
        "the clean-up demotes without it, and the elector reports the disk",
    ),
    (
        "executor/transition/tasks.rs",
        "the process that runs the tasks has not ended them in time: killing it with its programs",
        "a step of a demote, whose outcome has a kind; another such process is started",
    ),
    (
        "executor/worker/tasks/file.rs",
        "{path}: {error}: the saved changes of tasks have no effect",
        "about the convenience of operators; the configuration counts",
    ),
    (
        "executor/worker/tasks/file.rs",
        "{path}: {error}: it still has changes of tasks that were removed",
        "without effect until a task has the same name as a removed one",
    ),
    (
        "executor/environment.rs",
        "{lost}",
        "the link may be meant to have no target; `bossd --check` says it too",
    ),
    (
        "executor/environment.rs",
        "{clash}",
        "about another cluster on this server; `bossd --check` and a reload say it too",
    ),
    (
        "executor/control_socket.rs",
        "{wanted}: another running process (pid {pid}) has this control socket, probably the bossd of \
         another cluster. This cluster has {instead} until you change or remove [control] socket in one of \
         the two configurations and restart bossd",
        "about bossctl, logged once at the start, with the remedy",
    ),
    (
        "state/directory/replaced.rs",
        "{path}: {refused}: incarnation {old} stays, which has no vote",
        "follows an error of the disk, and the status has the lost vote",
    ),
];

#[test]
fn every_warning_and_error_has_a_kind_or_a_reason_to_have_none() {
    let mut found: Vec<(String, String)> = lines()
        .into_iter()
        .filter(|line| line.is_loud && line.kind.is_none() && !line.kind_is_chosen)
        .map(|line| (line.file, line.text))
        .collect();
    let mut known: Vec<_> = WITHOUT_KIND
        .iter()
        .map(|(file, text, _)| ((*file).to_owned(), (*text).to_owned()))
        .collect();
    found.sort();
    known.sort();
    let count = |all: &[(String, String)], line: &(String, String)| {
        all.iter().filter(|it| *it == line).count()
    };
    let missing: Vec<_> =
        found.iter().filter(|line| count(&found, line) > count(&known, line)).collect();
    assert!(
        missing.is_empty(),
        "an alarm or a transition has a kind, and the kind an entry in boss.catalog; or WITHOUT_KIND \
         says why it is neither: {missing:#?}"
    );
    assert_eq!(found, known, "WITHOUT_KIND lists lines that do not exist");
}

/// Other tests check the kinds that a function returns.
#[test]
fn a_kind_is_chosen_elsewhere_only_for_notes_and_alarms() {
    let chosen: BTreeSet<String> =
        lines().into_iter().filter(|line| line.kind_is_chosen).map(|line| line.file).collect();
    let known = ["executor/daemon/orders.rs", "executor/tokens.rs", "journal.rs", "logging.rs"]
        .map(str::to_owned);
    assert_eq!(chosen, BTreeSet::from(known));
}
