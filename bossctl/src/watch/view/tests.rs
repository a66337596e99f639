//! Compares the screen with golden files, which contain its text and its colours. `BLESS=1`
//! rewrites them; check the result by eye.

use std::sync::Arc;

use control::history::History;
use control::model::{Check, CheckState, Level, Phase};
use control::task::TasksReply;
use ratatui::style::Color;

use super::*;
use crate::screen::keys::Press;
use crate::screen::tests::{letters, paints};

/// 2026-09-21 14:16:40 UTC.
const NOW_S: u64 = 1_790_000_200;

/// Alpha is the boss. Beta answers, and a check fails there. Gamma is lost and drained.
fn heard() -> Heard {
    let status = include_str!("../../../../control/tests/status.json");
    let mut status: Status = serde_json::from_str(status).expect("golden");
    let web = Check {
        name: "web".to_owned(),
        kind: "run".to_owned(),
        state: CheckState::Failing,
        weight: None,
        since_s: 1_790_000_100,
        said: Some("curl: (7) Failed to connect to localhost port 80".to_owned()),
    };
    status.members[1].checks.push(web);
    let history = include_str!("../../../../control/tests/history.json");
    let mut history: History = serde_json::from_str(history).expect("golden");
    history.entries[0].epoch = status.boss.as_ref().expect("alpha").epoch;
    let tasks = include_str!("../../../../control/tests/tasks.json");
    let tasks: TasksReply = serde_json::from_str(tasks).expect("golden");
    let if_lost = "if alpha died now, no node could become boss: 1 of 3 voters would be \
                   connected, and 2 are needed";
    Heard {
        status: Arc::new(status),
        history: Some(Arc::new(history)),
        if_lost: Some(if_lost.to_owned()),
        tasks: Arc::new(tasks.tasks),
        silent_since_s: None,
        refusal: None,
    }
}

fn drawn(picture: &Picture<'_>, colour: bool, width: u16, height: u16) -> Buffer {
    let mut buffer = Buffer::empty(Rect::new(0, 0, width, height));
    draw(picture, Paint { colour }, &mut buffer);
    buffer
}

fn picture(heard: &Heard) -> Picture<'_> {
    let said = "14:16:30 beta is in service again";
    Picture {
        now_s: NOW_S,
        heard,
        chosen: "beta",
        filter: Box::leak(Box::default()),
        sheet: None,
        said,
    }
}

#[track_caller]
fn golden(name: &str, text: &str) {
    crosscheck::golden(&format!("bossctl/tests/watch/{name}"), text);
}

#[test]
fn the_screen_fits_into_eighty_columns() {
    let heard = heard();
    let (plain, painted) =
        (drawn(&picture(&heard), false, 80, 24), drawn(&picture(&heard), true, 80, 24));
    golden("80x24.txt", &letters(&plain));
    golden("80x24-colour.txt", &paints(&painted));
    assert_eq!(letters(&plain), letters(&painted), "colour changes no letter");
    assert!(plain.content.iter().all(|it| it.fg == Color::Reset && it.bg == Color::Reset));
}

#[test]
fn a_small_screen_has_the_important_parts_and_a_large_one_has_all() {
    let heard = heard();
    golden("40x10.txt", &letters(&drawn(&picture(&heard), false, 40, 10)));
    golden("160x50.txt", &letters(&drawn(&picture(&heard), false, 160, 50)));
    assert_eq!(letters(&drawn(&picture(&heard), false, 19, 2)), "DEGRADED boss alpha\n\n");
}

#[test]
fn a_question_is_shown_in_full_and_can_be_scrolled_on_a_small_screen() {
    let heard = heard();
    let preview = include_str!("../../../../control/tests/preview.json");
    let preview = crate::render::preview(&serde_json::from_str(preview).expect("golden"));
    let lines: Vec<String> = preview.lines().map(str::to_owned).collect();
    let heading = "refused, n goes back: bossctl switchover --to gamma".to_owned();
    let sheet = Sheet { heading, lines, ..Sheet::default() };
    let asked = Picture { sheet: Some(sheet.clone()), ..picture(&heard) };
    golden("80x24-question.txt", &letters(&drawn(&asked, false, 80, 24)));
    let small = letters(&drawn(&asked, false, 19, 4));
    assert!(small.contains("order") && !small.contains("witness"), "{small}");
    let sheet = Sheet { scrolled: 100.into(), ..sheet };
    let scrolled = Picture { sheet: Some(sheet), ..picture(&heard) };
    let small = letters(&drawn(&scrolled, false, 19, 4));
    assert!(small.ends_with("witness\n"), "{small}");
    let at = scrolled.sheet.expect("given").scrolled.get();
    assert!(at < 100, "a key scrolls back at once");
}

#[test]
fn the_last_picture_stays_when_the_daemon_is_silent() {
    let heard = Heard { silent_since_s: Some(NOW_S - 5), ..heard() };
    let text = letters(&drawn(&picture(&heard), false, 80, 24));
    assert!(text.starts_with("web UNKNOWN: bossd does not answer since 14:16:35"), "{text}");
    assert!(text.contains("boss alpha, epoch 1790000007, since 14:13:25"), "{text}");
    let heard = Heard { refusal: Some("it is too long".to_owned()), ..heard };
    let text = letters(&drawn(&picture(&heard), false, 80, 24));
    assert!(text.starts_with("web UNKNOWN: all below is older than 14:16:35: it is too"), "{text}");
}

#[test]
fn the_lease_is_told_in_words_until_it_runs_out() {
    let mut status = Status::clone(&heard().status);
    assert_eq!(lease(&status), "lease 400 ms");
    for (left, told) in [
        (390, "lease 400 ms, renewed"),
        (210, "lease 400 ms, renewed"),
        (90, "lease 90 of 400 ms left"),
    ] {
        status.this.lease_left_ms = Some(left);
        assert_eq!(lease(&status), told);
    }
}

#[test]
fn nothing_changes_while_nothing_happens() {
    let heard = heard();
    let mut later = heard.clone();
    let status = Arc::make_mut(&mut later.status);
    (status.age_ms, status.this.promise_left_ms) = (19, Some(402));
    let boss = status.boss.as_mut().expect("alpha");
    boss.since_ms = boss.since_ms.map(|ms| ms + 1_000);
    (status.members[0].rtt_us, status.members[0].last_seen_ms) = (Some(731), Some(2));
    status.members[2].last_seen_ms = Some(96_000);
    assert_eq!(
        letters(&drawn(&picture(&heard), true, 80, 24)),
        letters(&drawn(&picture(&later), true, 80, 24))
    );
}

#[test]
fn a_message_cannot_change_the_screen() {
    let mut heard = heard();
    let status = Arc::make_mut(&mut heard.status);
    status.messages[0].text = "<script>\"&'\u{1b}[2J\u{202e}\nend".to_owned();
    let text = letters(&drawn(&picture(&heard), true, 80, 24));
    assert!(text.contains("beta says: <script>\"&'?[2J??end"), "{text}");
}

#[test]
fn a_boss_that_does_not_act_yet_is_no_boss() {
    let mut heard = heard();
    let status = Arc::make_mut(&mut heard.status);
    let boss = status.boss.as_mut().expect("alpha");
    boss.phase = Phase::Promoting;
    (status.posture.level, status.posture.reasons) = (Level::Unsafe, Vec::new());
    let text = letters(&drawn(&picture(&heard), false, 80, 24));
    assert!(text.starts_with("web UNSAFE ") && text.contains("alpha is promoting"), "{text}");
    Arc::make_mut(&mut heard.status).boss = None;
    let text = letters(&drawn(&picture(&heard), false, 80, 24));
    assert!(text.contains("\nno boss | votes 2 of 3"), "{text}");
}

#[test]
fn many_observers_have_sums_and_a_filter_that_keeps_the_chosen_one() {
    let mut heard = heard();
    let status = Arc::make_mut(&mut heard.status);
    let observer = Member { kind: Kind::Observer, voter: false, ..status.members[0].clone() };
    for number in 0..297 {
        let (name, connected) = (format!("db-{number}"), number != 250);
        status.members.push(Member { name, connected, ..observer.clone() });
    }
    (status.observers.attached, status.observers.in_trouble) = (700, 1);
    status.observers.also_troubled = vec!["web-7".to_owned()];
    let long = format!("{:w>63}", 250);
    status.observers.names = vec![long.clone()];
    for (width, height) in [(160, 50), (80, 24)] {
        let text = letters(&drawn(&picture(&heard), false, width, height));
        for fact in ["297 observers, 1 with a problem", "700 attached observers", "look at web-7"] {
            assert!(text.contains(fact), "{fact} is not in {text}");
        }
    }

    let mut filter = Filter::default();
    filter.begin();
    assert!(b"250".iter().all(|byte| filter.take(Press::Byte(*byte)).is_none()));
    let (members, at) = listed(&heard.status, "db-3", &filter);
    let names: Vec<_> = members.iter().map(|member| member.name.as_str()).collect();
    assert_eq!((names, at), (vec!["alpha", "beta", "gamma", "db-250", "db-3"], 4));
    let text = letters(&drawn(&Picture { filter: &filter, ..picture(&heard) }, false, 80, 24));
    assert!(text.contains(&long), "{text}");
}

#[test]
fn an_observer_shows_its_alarm_and_the_end_of_its_long_name() {
    let mut heard = heard();
    let status = Arc::make_mut(&mut heard.status);
    let chosen = "web-frontend-production-001";
    let alarm = control::model::Alarm { level: Level::Degraded, text: "no room".to_owned() };
    let observer = Member { kind: Kind::Observer, voter: false, ..status.members[0].clone() };
    status.members.push(Member { name: chosen.to_owned(), alarm: Some(alarm), ..observer });
    let text = letters(&drawn(&Picture { chosen, ..picture(&heard) }, false, 160, 50));
    for part in ["web-fronte*ction-001", "alarm,observer", "no room"] {
        assert!(text.contains(part), "{part} is not in {text}");
    }
}

#[test]
fn a_chosen_member_that_is_gone_is_replaced_by_the_first() {
    let heard = heard();
    let names = |chosen| {
        let (members, at) = listed(&heard.status, chosen, &Filter::default());
        (members[at].name.clone(), members.len())
    };
    assert_eq!(names("gamma"), ("gamma".to_owned(), 3));
    assert_eq!(names("delta"), ("alpha".to_owned(), 3));
}

#[test]
fn the_screen_can_be_drawn_in_every_size() {
    let heard = heard();
    let lines = keys::sentences();
    let sheet = Sheet { heading: "keys".to_owned(), lines, scrolled: 3.into() };
    for sheet in [None, Some(sheet)] {
        let picture = Picture { sheet, ..picture(&heard) };
        for width in [1, 2, 5, 10, 19, 20, 21, 40, 79, 80, 119, 120, 121, 160] {
            for height in 1..=45 {
                drawn(&picture, true, width, height);
            }
        }
    }
}
