//! Tests the lists of the members, and their sum.

use control::model::Observers;

use super::*;
use crate::elector::peers::health::Health;

fn report(is_first: bool, trouble: Option<&str>) -> Report {
    Report { is_first, trouble: trouble.map(str::to_owned) }
}

/// Returns the number of observers that a member tells now.
fn count(attached: &Attached) -> u32 {
    attached.tell(clock::now(), |_| false);
    attached.told().list.attached
}

/// Returns the sum of what these members send after so many seconds.
fn sum_after(seconds: u64, members: &[&Attached]) -> Observers {
    let sent = |attached: &&Attached| {
        attached.tell(clock::now().plus(Span::from_secs(seconds)), |_| false);
        Some(ObserverList::of_bytes(&attached.told().bytes?).expect("valid"))
    };
    let lists: Vec<_> = members.iter().filter_map(sent).collect();
    sum(lists.iter().map(|list| (String::new(), list)))
}

#[test]
fn each_observer_counts_once_and_a_late_end_of_an_old_connection_removes_nothing() {
    let (alpha, beta) = (Attached::default(), Attached::default());
    let old = alpha.add("web-1", 1, report(true, None));
    alpha.add("web-1", 1, report(true, Some("web-1: its disk is full")));
    alpha.add("web-2", 1, report(false, None));
    beta.add("web-1", 1, report(false, None));
    let second = beta.add("web-2", 1, report(true, None));
    alpha.set("web-1", old, None);
    assert_eq!((count(&alpha), count(&beta)), (1, 1));
    let lists = [("alpha", alpha.told().list), ("beta", beta.told().list)];
    let all = sum(lists.iter().map(|(member, list)| ((*member).to_owned(), &**list)));
    assert_eq!((all.attached, all.in_trouble, all.at.len()), (2, 1, 2));
    assert_eq!(all.names, ["web-1", "web-2"]);
    assert_eq!(all.troubled[0].text, "web-1: its disk is full");
    let moved = sum(["alpha", "gamma"].map(|member| (member.to_owned(), &*lists[0].1)));
    let counts = (moved.attached, moved.in_trouble, moved.troubled.len());
    assert_eq!(counts, (1, 1, 1), "one member has not yet told that it has left");
    beta.set("web-2", second, None);
    assert_eq!(count(&beta), 0);
    assert_eq!(beta.told().bytes, None);
}

#[test]
fn two_servers_with_one_name_are_a_problem_and_either_can_stay() {
    let attached = Attached::default();
    attached.add("web-1", 1, report(true, None));
    let second = attached.add("web-1", 2, report(true, None));
    attached.tell(clock::now(), |_| false);
    assert_eq!(attached.told().list.troubled, [("web-1".to_owned(), SHARED.to_owned())]);
    attached.set("web-1", second, None);
    assert_eq!(count(&attached), 1);
    assert_eq!(attached.told().list.in_trouble, 0);
}

#[test]
fn a_clone_differs_from_a_reboot_by_the_signs_of_life_on_the_older_connection() {
    let attached = Attached::default();
    let is_shared_after = |signs: &[u64]| {
        for connection in signs {
            attached.heard("web-1", *connection);
        }
        assert_eq!(count(&attached), 1);
        attached.told().list.in_trouble == 1
    };
    let first = attached.add("web-1", 1, report(true, None));
    for _ in 0..2 {
        assert!(!is_shared_after(&[first, first]));
        let second = attached.add("web-1", 1, report(true, None));
        assert!(!is_shared_after(&[second, first, second]));
        assert!(is_shared_after(&[first]));
        attached.set("web-1", second, None);
    }
}

#[test]
fn the_list_of_thousands_fits_into_a_report_of_health() {
    let attached = Attached::default();
    for number in 0..4_000 {
        let name = format!("a-long-name-of-an-observer-{number:04}");
        attached.add(&name, 1, report(true, Some(&"ä".repeat(1_000))));
    }
    assert_eq!(count(&attached), 4_000);
    let PublishedList { list, bytes } = attached.told();
    let health = Health { observers: bytes, ..Health::default() };
    let (read, _) = Health::of_body(&health.to_body(Vec::new())).expect("valid");
    let read = ObserverList::of_bytes(&read.observers.expect("there are some")).expect("valid");
    assert_eq!(read, *list);
    assert_eq!((read.attached, read.in_trouble, read.troubled.len()), (4_000, 4_000, 16));
    assert!((400..4_000).contains(&read.names.len()), "{}", read.names.len());
}

#[test]
fn all_that_have_a_problem_are_named_and_counted_once() {
    let (alpha, beta) = (Attached::default(), Attached::default());
    for number in 100..200 {
        let (name, trouble) = (format!("web-{number}"), (number >= 120).then_some("full"));
        alpha.add(&name, 1, report(true, trouble));
        // These have just moved.
        if number >= 150 {
            beta.add(&name, 1, report(true, trouble));
        }
    }
    let all = sum_after(0, &[&alpha, &beta]);
    assert_eq!((all.attached, all.in_trouble, all.troubled.len()), (100, 80, 2 * MOST_TROUBLED));
    let mut named = all.to_look_at();
    named.sort_unstable();
    assert_eq!(named, all.names[20..]);
}

#[test]
fn an_observer_that_is_at_no_member_is_gone_for_an_hour() {
    let (alpha, beta) = (Attached::default(), Attached::default());
    for (name, is_first) in [("died", true), ("moved", true), ("returns", true), ("second", false)]
    {
        alpha.set(name, alpha.add(name, 1, report(is_first, None)), None);
    }
    beta.add("moved", 1, report(true, None));
    let gone = |seconds| {
        let all = sum_after(seconds, &[&alpha, &beta]);
        all.gone.into_iter().map(|it| it.name).collect::<Vec<_>>()
    };
    assert_eq!(gone(11), ["died", "returns"]);
    alpha.add("returns", 1, report(false, None));
    assert_eq!(gone(12), ["died"]);
    assert!(gone(3_601).is_empty());
}

#[test]
fn an_observer_is_not_called_gone_while_it_may_be_at_another_member() {
    let (alpha, beta) = (Attached::default(), Attached::default());
    alpha.set("web", alpha.add("web", 1, report(true, None)), None);
    let ended = lock(&alpha.present).gone["web"].at;
    alpha.tell(ended, |_| false);
    assert_eq!(alpha.told().bytes, None, "the next member has not told yet");
    for number in 0..4_000 {
        beta.add(&format!("observer-{number}"), 1, report(true, None));
    }
    assert_eq!(sum_after(11, &[&alpha, &beta]).gone, [], "the names of beta are cut");
    assert_eq!(sum_after(11, &[&alpha]).gone.len(), 1);
}

#[test]
fn the_list_of_an_earlier_version_is_understood() {
    let earlier = to_bytes(&(2_u32, 1_u32, vec![("b", "full")], vec!["a", "b"]));
    let all = sum([("alpha".to_owned(), &ObserverList::of_bytes(&earlier).expect("valid"))]);
    assert_eq!((all.attached, all.in_trouble, all.to_look_at()), (2, 1, vec!["b"]));
}

#[test]
fn an_observer_that_has_moved_is_not_gone_when_its_next_member_is() {
    let alpha = Attached::default();
    alpha.set("web", alpha.add("web", 1, report(true, None)), None);
    alpha.tell(clock::now().plus(MOVES_WITHIN), |name| name == "web");
    assert_eq!(sum_after(11, &[&alpha]).gone, []);
}

#[test]
fn those_that_are_gone_are_counted_although_their_names_do_not_fit() {
    let alpha = Attached::default();
    for number in 0..533 {
        let name = format!("{number:w>63}");
        let connection = alpha.add(&name, 1, report(true, None));
        if number < 300 {
            alpha.set(&name, connection, None);
        }
    }
    let all = sum_after(11, &[&alpha]);
    assert!(all.gone.len() < 300);
    assert_eq!(
        all.sums().as_deref(),
        Some("233 attached observers, 300 gone within the last hour")
    );
    let told = alpha.told();
    assert_eq!(ObserverList::of_bytes(&told.bytes.expect("some")).expect("valid"), *told.list);
}

#[test]
fn those_that_are_gone_are_named_although_the_names_of_the_others_do_not_fit() {
    let (alpha, beta) = (Attached::default(), Attached::default());
    let name = |number| format!("{number:w>63}");
    for number in 0..1_000 {
        let connection = alpha.add(&name(number), 1, report(true, None));
        if number >= 100 {
            alpha.set(&name(number), connection, None);
        }
        // Most have moved.
        if number >= 120 {
            beta.add(&name(number), 1, report(true, None));
        }
    }
    beta.tell(clock::now(), |_| false);
    let elsewhere = Whereabouts::of([&*beta.told().list]);
    alpha.tell(clock::now().plus(MOVES_WITHIN), |name| elsewhere.may_have(name));
    let all = sum_after(11, &[&alpha, &beta]);
    assert!(all.unnamed() > 0);
    assert_eq!(all.to_look_at(), Vec::from_iter((100..120).map(name)));
    assert_eq!(all.sums().as_deref(), Some("980 attached observers, 20 gone within the last hour"));
}

#[test]
fn a_problem_of_nearly_all_does_not_hide_that_of_one() {
    let members = [Attached::default(), Attached::default()];
    for number in 0..1_000 {
        let trouble = match number {
            900 => "web-900: its disk is full".to_owned(),
            _ => format!("the certificate of web-{number} expires in {} days", number % 30),
        };
        members[number % 2].add(&format!("web-{number}"), 1, report(true, Some(&trouble)));
    }
    let all = sum_after(0, &[&members[1], &members[0]]);
    assert_eq!((all.troubled[0].problem(), all.to_look_at().len()), ("its disk is full", 1_000));
}
