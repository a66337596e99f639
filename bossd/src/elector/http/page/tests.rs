//! Compares whole pages with golden files, which `BLESS=1` rewrites, and checks what must hold for
//! each page: its markup is complete, and needs nothing that the policy forbids.

use std::collections::BTreeSet;

use control::history::{Entry, History, MemberEvent};
use control::model::{
    Check, CheckState, Kind, Paused, Phase, Presence, Status, StoreStatus, TroubledObserver,
};
use election::Epoch;

use super::*;
use crate::elector::view::posture::judge;

const NOW_S: u64 = 1_790_000_200;
const MARKUP: &str = "<script>alert(1)</script>";

/// What a page is made from.
struct Case {
    status: Status,
    history: History,
    boss: Option<Epoch>,
    role: Option<&'static str>,
    if_lost: &'static str,
    now_s: u64,
}

impl Case {
    /// Three members without problems: beta answers, alpha is boss, and the witness has markup in
    /// its name.
    fn well() -> Self {
        let golden = include_str!("../../../../../control/tests/status.json");
        let mut status: Status = serde_json::from_str(golden).expect("the golden document");
        status.quorum.connected = 3;
        status.alarms.clear();
        status.file_differs.clear();
        status.roles.clear();
        status.messages.clear();
        (status.this.eligible, status.this.why_not) = (true, None);
        for member in &mut status.members {
            (member.connected, member.presence) = (true, Some(Presence::Connected));
            (member.drained, member.held_off, member.role) = (None, None, None);
        }
        status.members[2].name = "<i>gamma".to_owned();
        let golden = include_str!("../../../../../control/tests/history.json");
        let mut history: History = serde_json::from_str(golden).expect("the golden document");
        history.entries.truncate(2);
        history.members.clear();
        let if_lost =
            "if alpha died now, beta would take over: its promote hooks would begin within 2 s";
        Self { status, history, boss: None, role: None, if_lost, now_s: NOW_S }
    }

    fn page(&mut self) -> String {
        self.status.posture = judge(&self.status);
        let page = render(&View {
            status: &self.status,
            history: &self.history,
            seen_epoch: 0,
            boss: self.boss,
            role: self.role,
            if_lost: self.if_lost,
            tasks: &[],
            now_s: self.now_s,
            instance: None,
        });
        check(&page);
        page
    }

    #[track_caller]
    fn is(&mut self, name: &str) {
        let path = format!("bossd/src/elector/http/page/tests/{name}.html");
        crosscheck::golden(&path, &self.page());
    }

    #[track_caller]
    fn says(&mut self, texts: &[&str]) {
        let page = self.page();
        for text in texts {
            assert!(page.contains(text), "{text:?} is not in {page}");
        }
    }
}

/// Checks that each element ends, that no id is used twice, and that the policy allows everything.
fn check(page: &str) {
    const ALLOWED: [&str; 15] = [
        "aria-atomic",
        "aria-labelledby",
        "aria-live",
        "charset",
        "class",
        "content",
        "data-label",
        "datetime",
        "href",
        "id",
        "lang",
        "name",
        "rel",
        "scope",
        "src",
    ];
    let (mut open, mut ids) = (Vec::new(), BTreeSet::new());
    // The first tag is the type of the document.
    for part in page.split('<').skip(2) {
        let (tag, _) = part.split_once('>').expect("the end of a tag");
        if let Some(name) = tag.strip_prefix('/') {
            assert_eq!(open.pop(), Some(name), "in {page}");
            continue;
        }
        let name = tag.split(' ').next().unwrap_or_default();
        if !["meta", "link"].contains(&name) {
            open.push(name);
        }
        let mut pieces = tag.split('"');
        while let (Some(before), Some(value)) = (pieces.next(), pieces.next()) {
            let name = before.trim_end_matches('=').rsplit(' ').next().unwrap_or_default();
            assert!(ALLOWED.contains(&name), "{name} in <{tag}>");
            assert!(name != "id" || ids.insert(value), "two elements have the id {value}");
            let is_address = ["href", "src"].contains(&name);
            assert!(!is_address || value.starts_with("data:") || !value.contains(':'), "{value}");
        }
    }
    assert_eq!(open, Vec::<&str>::new(), "in {page}");
    assert_eq!(page.matches("<script").count(), 1, "in {page}");
}

#[test]
fn a_cluster_that_is_well_says_who_is_boss_since_when_and_why() {
    let mut case = Case::well();
    let golden = include_str!("../../../../../control/tests/history.json");
    case.history = serde_json::from_str(golden).expect("the golden document");
    case.is("safe");
}

#[test]
fn a_failing_check_is_shown_with_its_output_and_the_remedy() {
    let mut case = Case::well();
    case.status.members[0].checks = vec![Check {
        name: "web".to_owned(),
        kind: "run".to_owned(),
        state: CheckState::Failing,
        weight: None,
        since_s: NOW_S - 100,
        said: Some(MARKUP.to_owned()),
    }];
    case.is("check");
}

#[test]
fn a_server_that_is_cut_off_does_not_say_that_there_is_no_boss() {
    let mut case = Case::well();
    case.status.boss = None;
    case.status.quorum.connected = 1;
    for index in [0, 2] {
        let member = &mut case.status.members[index];
        (member.connected, member.presence) = (false, Some(Presence::Lost));
        member.last_seen_ms = Some(95_000);
    }
    case.history.entries[0].acts = false;
    case.if_lost = "as things are, no node could become boss: 1 of 3 voters would be connected, and 2 \
                    are needed";
    case.is("cut-off");
}

#[test]
fn a_paused_cluster_names_the_reason_and_the_end() {
    let mut case = Case::well();
    let until_s = Some(NOW_S + 3_600);
    case.status.paused = Some(Paused { reason: Some("<b>upgrade".to_owned()), until_s });
    case.if_lost = "if alpha died now, no node would become boss: the cluster is paused";
    case.is("paused");
}

#[test]
fn two_members_are_told_to_add_a_witness() {
    let mut case = Case::well();
    case.status.members.pop();
    let quorum = &mut case.status.quorum;
    (quorum.voters, quorum.needed, quorum.connected) = (2, 2, 2);
    // This server itself is boss.
    case.status.node = "alpha".to_owned();
    case.boss = Some(Epoch(9));
    case.if_lost = "if alpha died now, no node could become boss: 1 of 2 voters would be connected, \
                    and 2 are needed";
    case.is("two-members");
}

#[test]
fn roles_and_messages_are_shown_as_text() {
    let mut case = Case::well();
    let golden = include_str!("../../../../../control/tests/status.json");
    let golden: Status = serde_json::from_str(golden).expect("the golden document");
    for (member, golden) in case.status.members.iter_mut().zip(golden.members) {
        member.role = golden.role;
    }
    (case.status.roles, case.status.messages) = (golden.roles, golden.messages);
    case.status.messages[0].text = MARKUP.to_owned();
    case.role = Some("red");
    case.is("roles");
    // Its permission has ended, but the others may not know that yet.
    case.role = None;
    case.says(&["red<small>not active</small>"]);
    case.status.members[1].role = None;
    case.role = Some("red");
    case.says(&["red<small>gives it up</small>"]);
}

#[test]
fn the_permission_counts_for_this_server_and_not_the_status() {
    let mut case = Case::well();
    let boss = case.status.boss.as_mut().expect("alpha");
    (boss.node, boss.phase) = ("beta".to_owned(), Phase::Boss);
    let told = "beta may not act as boss any more";
    case.says(&["<h1 id=\"boss\">beta stops being boss</h1>", ">DEGRADED<", told]);
    case.boss = Some(Epoch(9));
    case.says(&["<h1 id=\"boss\">beta is boss</h1>", ">SAFE<"]);
    // A shadow never has a permission.
    (case.boss, case.status.shadow) = (None, true);
    case.says(&["<h1 id=\"boss\">beta is boss</h1>", "<li>SHADOW: "]);
}

#[test]
fn each_state_of_the_boss_has_its_headline() {
    type Edit = fn(&mut Status);
    let cases: [(Edit, &str); 7] = [
        (
            |status| status.boss.as_mut().expect("alpha").phase = Phase::Promoting,
            "alpha becomes boss",
        ),
        (
            |status| status.boss.as_mut().expect("alpha").phase = Phase::Fencing,
            "alpha stops being boss",
        ),
        (|status| status.boss = None, "No server is boss"),
        (|status| (status.boss, status.moving) = (None, true), "The boss is changing"),
        (|status| (status.boss, status.quorum.connected) = (None, 1), "beta sees no boss"),
        (|status| status.age_ms = 6_000, "beta does not know which server is boss"),
        (|status| drop(status.members.remove(1)), "beta is not a member of web"),
    ];
    for (edit, headline) in cases {
        let mut case = Case::well();
        edit(&mut case.status);
        case.says(&[
            &format!("<h1 id=\"boss\">{headline}</h1>"),
            &format!(": {headline} (web)</title>"),
        ]);
    }
}

#[test]
fn a_server_that_reaches_only_the_store_does_not_say_that_there_is_no_boss() {
    let mut case = Case::well();
    (case.status.boss, case.status.quorum.connected) = (None, 2);
    let [alpha, _, tie] = &mut case.status.members[..] else { panic!("three members") };
    (alpha.connected, alpha.leader, tie.store) = (false, false, Some(StoreStatus::default()));
    case.says(&[">beta sees no boss</h1>", "may have a boss"]);
    case.status.members[1].leader = true;
    case.says(&[">No server is boss</h1>"]);
}

#[test]
fn an_old_status_does_not_say_that_its_boss_still_acts() {
    let mut case = Case::well();
    case.status.age_ms = 6_000;
    // Alpha was seen for two seconds.
    let until = "<time datetime=\"2026-09-21T14:13:27Z\">";
    case.says(&[">UNSAFE<", &format!("the last boss seen here was alpha, until {until}")]);
    case.boss = Some(Epoch(9));
    case.says(&["<h1 id=\"boss\">beta is boss</h1>"]);
}

#[test]
fn the_page_stays_the_same_while_nothing_happens() {
    let page = |seconds: u64| {
        let mut case = Case::well();
        case.now_s += seconds;
        let lost = &mut case.status.members[2];
        (lost.connected, lost.presence) = (false, Some(Presence::Lost));
        lost.last_seen_ms = Some(90_500 + seconds * 1_000);
        case.status.members[0].rtt_us = Some(400 + seconds);
        case.status.members[0].last_seen_ms = Some(seconds);
        case.status.this.promise_left_ms = Some(seconds);
        case.status.boss.as_mut().expect("alpha").since_ms = Some(195_000 + seconds * 1_000);
        case.history.entries[0].acted_ms = Some(195_000 + seconds * 1_000);
        case.page()
    };
    let (before, after) = (page(0), page(59));
    let differing: Vec<_> = before.lines().zip(after.lines()).filter(|(a, b)| a != b).collect();
    assert_eq!(differing.len(), 1, "{differing:?}");
    assert!(differing[0].0.starts_with("<p id=\"seen\">"), "{differing:?}");
}

#[test]
fn a_long_history_is_short_at_first_and_the_whole_page_stays_small() {
    let mut case = Case::well();
    let entry = case.history.entries[0].clone();
    let entries = (0..64).rev().map(|at: u64| Entry {
        epoch: 1_790_000_000 + at,
        node: ["alpha", "beta"][usize::from(at.is_multiple_of(2))].to_owned(),
        seen_s: Some(NOW_S - 63 + at),
        acts: at == 63,
        ..entry.clone()
    });
    case.history.entries = entries.collect();
    let change = |at: u64| MemberEvent {
        // Several in one second.
        at_s: NOW_S - at / 4,
        member: "beta".to_owned(),
        event: "lost".to_owned(),
        text: "beta was lost".to_owned(),
    };
    case.history.members = (0..20).map(change).collect();
    let page = case.page();
    let (shown, earlier) = page.split_once("<details id=\"earlier\">").expect("more than ten");
    let entries = |part: &str| part.matches("<li id=").count();
    assert_eq!((entries(shown), entries(earlier)), (10, 30));
    let size = page.len() + STYLE.len() + SCRIPT.len();
    assert!(size < 30_000, "{size} bytes");
}

#[test]
fn of_a_thousand_members_those_in_trouble_are_shown_and_the_others_counted() {
    let mut case = Case::well();
    let mut observer = case.status.members[0].clone();
    (observer.kind, observer.voter) = (Kind::Observer, false);
    for number in 0..997 {
        let is_lost = number % 10 == 0;
        observer.name = format!("edge-{number}");
        observer.connected = !is_lost;
        observer.presence = Some(if is_lost { Presence::Lost } else { Presence::Connected });
        case.status.members.push(observer.clone());
    }
    case.status.members[999].checks.push(control::model::Check {
        name: "disk".to_owned(),
        kind: "file".to_owned(),
        state: control::model::CheckState::Failing,
        weight: None,
        since_s: 0,
        said: Some("nearly full".to_owned()),
    });
    let page = case.page();
    assert!(page.contains("member-edge-996") && page.contains("nearly full"), "{page}");
    assert!(page.contains("edge-990</p>\n<p><b>Connected:</b> edge-1, "), "{page}");
    // The voters, that one, and 36 of the hundred observers that are lost.
    assert_eq!(page.matches("<tr id=").count(), 40);
    assert!(page.contains("960 more observers, 64 of them not connected"), "{page}");
    let alarm = control::model::Alarm { level: Level::Degraded, text: "no room".to_owned() };
    case.status.members[998].alarm = Some(alarm);
    let page = case.page();
    assert!(page.contains("member-edge-995") && page.contains("no room"), "{page}");
    // Of 92 with a problem, 37 have a row.
    for member in &mut case.status.members[3..103] {
        member.hooks_ok = Some(false);
    }
    let page = case.page();
    assert!(page.contains("100 of them not connected, 55 with a problem"), "{page}");
    assert!(page.contains("<b>With a problem:</b> edge-42, "), "{page}");
}

#[test]
fn attached_observers_are_counted_and_those_in_trouble_are_named() {
    let mut case = Case::well();
    assert!(!case.page().contains("attached observers"));
    let observers = &mut case.status.observers;
    (observers.attached, observers.in_trouble) = (1_000, 1);
    let text = "its certificate expires in 3 days".to_owned();
    observers.troubled = vec![TroubledObserver { name: "web-7".to_owned(), text }];
    observers.names = (0..1_000).map(|number| format!("web-{number}")).collect();
    observers.gone = vec![control::model::GoneObserver { name: "db".to_owned(), since_s: 0 }];
    let page = case.page();
    assert!(page.contains("1000 attached observers, 1 of them with a problem, 1 gone"), "{page}");
    assert!(page.contains("<b>db</b> is gone since <time") && page.contains("</b> web-7, db<"));
    assert!(page.contains("<b>web-7</b> its certificate expires in 3 days"), "{page}");
}
