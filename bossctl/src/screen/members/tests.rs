use control::model::{Alarm, StorePromise, StoreStatus};
use ratatui::buffer::Buffer;
use ratatui::layout::Rect;

use super::super::tests::letters;
use super::super::text::put;
use super::*;

/// Alpha is the boss, beta answers, gamma is lost and drained.
fn status() -> Status {
    serde_json::from_str(include_str!("../../../../control/tests/status.json")).expect("golden")
}

fn shown(status: &Status, chosen: usize, width: u16, height: u16) -> String {
    let rows: Vec<_> = status.members.iter().map(|member| row(status, member)).collect();
    let area = Rect::new(0, 0, width, height);
    let mut buffer = Buffer::empty(area);
    let paint = Paint { colour: false };
    put(&table(&rows, chosen, paint, width.into(), height.into()), area, &mut buffer);
    letters(&buffer)
}

#[test]
fn each_member_is_shown_with_what_it_does_and_what_is_exceptional() {
    let wanted = "   node    state     role      link   checks  notes
 1 alpha   boss      green     <1ms   -
>2 beta    follower  red       -      ok      held 34s
 3 gamma   lost      -         lost   -       drained,witness
";
    assert_eq!(shown(&status(), 1, 80, 4), wanted);
}

#[test]
fn a_member_whose_demote_has_failed_is_marked_and_its_hooks_are_not_blamed() {
    let mut member = status().members.remove(0);
    member.hooks_ok = Some(false);
    for (level, wanted) in [(Level::Unsafe, "UNSAFE"), (Level::Degraded, "hooks refused")] {
        member.alarm = Some(Alarm { level, text: "a demote has failed".to_owned() });
        assert_eq!(notes(&member), [wanted]);
    }
}

#[test]
fn the_hooks_of_a_lost_member_are_not_blamed() {
    // This is also the last report of a member whose main process stood still.
    let mut member = status().members.remove(0);
    (member.connected, member.hooks_ok) = (false, Some(false));
    assert_eq!(notes(&member), Vec::<String>::new());
    assert_eq!(crate::render::notes(&member), Vec::<String>::new());
}

#[test]
fn a_narrow_screen_has_fewer_columns_and_a_low_one_fewer_members() {
    let wanted = "   node    state     link   2-3 of 3
 2 beta    follower  -      held 34s
>3 gamma   lost      lost   drained,witn
";
    assert_eq!(shown(&status(), 2, 40, 3), wanted);
    assert_eq!(shown(&status(), 0, 20, 1), ">1 alpha   boss\n");
}

#[test]
fn a_column_that_says_nothing_is_missing() {
    let mut status = status();
    for member in &mut status.members {
        (member.role, member.checks) = (None, Vec::new());
    }
    let text = shown(&status, 0, 80, 4);
    assert!(text.starts_with("   node    state     link   notes\n"), "{text}");
}

#[test]
fn a_member_that_left_in_order_is_not_lost() {
    let mut status = status();
    status.members[2].presence = Some(Presence::Left);
    assert_eq!(row(&status, &status.members[2]).state, State::Left);
    status.members[0].connected = false;
    status.boss = None;
    assert_eq!(row(&status, &status.members[0]).state, State::Lost);
}

#[test]
fn a_gauge_is_empty_only_when_nothing_is_left() {
    for (left, wanted) in [(0, "........ 0"), (1, "#....... 1"), (200, "####.... 200")] {
        assert_eq!(gauge((left, 400)), wanted);
    }
    assert_eq!(gauge((500, 400)), "######## 500");
    assert_eq!(gauge((5, 0)), "........ 5");
}

#[test]
fn a_round_trip_is_shown_as_a_limit_so_that_it_stays_the_same() {
    for (us, shown) in [(0, "<1ms"), (999, "<1ms"), (1_000, "<2ms"), (499_999, "<500ms")] {
        assert_eq!(round_trip(us), shown);
    }
    assert_eq!(round_trip(1_500_000), "1.5 s");
}

#[test]
fn a_store_that_answers_is_at_rest_until_a_leader_needs_it() {
    let mut status = status();
    let gamma = &mut status.members[2];
    (gamma.connected, gamma.store) = (true, Some(StoreStatus::default()));
    assert_eq!(row(&status, &status.members[2]).state, State::Store(Some(false)));
    let promise = StorePromise { to: "alpha".to_owned(), renewed_ms: 1, left_ms: 1 };
    status.members[2].store.as_mut().expect("a store").promise = Some(promise);
    assert_eq!(row(&status, &status.members[2]).state, State::Store(Some(true)));
    status.members[2].connected = false;
    assert_eq!(row(&status, &status.members[2]).state, State::Lost);
}
