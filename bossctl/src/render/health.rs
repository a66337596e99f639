//! Formats the health checks of the members, and the virtual addresses of the node that replied.

use control::model::{Check, CheckState, Member, Status, VirtualAddress};

use super::page::{Page, wall_clock};
use super::{NAMED, counted_and_listed};

/// Adds all checks of the members that the table lists, first those that fail. Of the members that it
/// only counts, some checks that fail are added. Without any check, the page stays as it is.
pub(super) fn of_listed(status: &Status, page: &mut Page) {
    let (counted, listed) = counted_and_listed(status);
    let fails = |(_, check): &(&Member, &Check)| check.state == CheckState::Failing;
    let (failing, others): (Vec<_>, Vec<_>) = checks_of(listed).partition(fails);
    let (of_counted, rest): (Vec<_>, Vec<_>) = checks_of(counted).partition(fails);
    let named = failing.iter().chain(of_counted.iter().take(NAMED));
    let mut texts: Vec<_> = named.map(|(member, check)| text_at(&member.name, check)).collect();
    texts.extend(joined(&others));
    let unnamed = of_counted.len().saturating_sub(NAMED);
    let more = rest.len() + unnamed;
    if more > 0 {
        texts.push(format!(
            "{more} more on observers, {unnamed} of them failing: `bossctl status --details`"
        ));
    }
    list("checks", texts, page);
}

/// Returns a text for each check. Members on which it says the same share one.
fn joined(checks: &[(&Member, &Check)]) -> Vec<String> {
    let mut groups: Vec<(String, &Check, Vec<&str>)> = Vec::new();
    for &(member, check) in checks {
        let (says, name) = (text(&check.name, check), member.name.as_str());
        match groups.iter_mut().find(|(other, ..)| *other == says) {
            Some((.., names)) => names.push(name),
            None => groups.push((says, check, vec![name])),
        }
    }
    groups.into_iter().map(|(_, check, names)| text_at(&names.join(", "), check)).collect()
}

/// Adds all checks of all members, and the virtual addresses.
pub(super) fn all(status: &Status, page: &mut Page) {
    let checks = checks_of(&status.members).map(|(member, check)| text_at(&member.name, check));
    let checks: Vec<_> = checks.collect();
    list("checks", if checks.is_empty() { vec!["none".to_owned()] } else { checks }, page);
    addresses(status, page);
}

fn checks_of<'s>(
    members: impl IntoIterator<Item = &'s Member>,
) -> impl Iterator<Item = (&'s Member, &'s Check)> {
    members.into_iter().flat_map(|member| member.checks.iter().map(move |check| (member, check)))
}

fn text_at(members: &str, check: &Check) -> String {
    text(&format!("{} of {members}", check.name), check)
}

/// Adds the checks of one member.
pub(super) fn checks(member: &Member, page: &mut Page) {
    let checks = member.checks.iter().map(|check| text(&check.name, check));
    list("checks", checks.collect(), page);
}

/// Adds the virtual addresses.
pub(super) fn addresses(status: &Status, page: &mut Page) {
    list("address", status.addresses.iter().map(address).collect(), page);
}

fn list(label: &str, texts: Vec<String>, page: &mut Page) {
    for (at, text) in texts.into_iter().enumerate() {
        page.item(if at == 0 { label } else { "" }, &text);
    }
}

fn text(name: &str, check: &Check) -> String {
    let weight = check.weight.map_or_default(|weight| format!(", weight {weight}"));
    let name = format!("{name} ({}{weight})", check.kind);
    let does = match check.state {
        CheckState::Waiting => return format!("{name} has no result yet"),
        CheckState::Ok => "succeeds",
        CheckState::Failing => "fails",
    };
    let said = check.said.as_ref().filter(|said| !said.is_empty());
    let said = said.map_or_default(|said| format!(": {said}"));
    format!("{name} {does} since {}{said}", wall_clock(check.since_s))
}

fn address(address: &VirtualAddress) -> String {
    let VirtualAddress { address, interface, is_set, restored, conflict, trouble } = address;
    let on = if interface.is_empty() { String::new() } else { format!(" on {interface}") };
    let mut parts = vec![format!("{address}{on}: {}", if *is_set { "set" } else { "not set" })];
    match restored {
        0 => {}
        1 => parts.push("restored once".to_owned()),
        many => parts.push(format!("restored {many} times")),
    }
    parts.extend(conflict.as_ref().map(|other| format!("the host {other} answers for it too")));
    parts.extend(trouble.clone());
    parts.join("; ")
}

#[cfg(test)]
mod tests {
    use control::model::Kind;

    use super::super::{in_detail, member, status};
    use super::*;

    /// The golden status, in which a check of beta fails.
    fn ill() -> Status {
        let golden = include_str!("../../../control/tests/status.json");
        let mut status: Status = serde_json::from_str(golden).expect("golden");
        let web = Check {
            name: "web".to_owned(),
            kind: "run".to_owned(),
            state: CheckState::Failing,
            weight: Some(-50),
            since_s: 1_790_000_000,
            said: Some("curl: (7) Failed to connect".to_owned()),
        };
        status.members[1].checks.push(web);
        status.members[1].effective_priority = Some(50);
        status
    }

    #[test]
    fn a_check_that_fails_is_shown_with_its_server_its_time_and_what_it_says() {
        let text = status(&ill(), false);
        let wanted = "
checks   web of beta (run, weight -50) fails since 2026-09-21 14:13 UTC: curl:
         (7) Failed to connect
         haproxy of beta (process) succeeds since 2026-09-21 14:13 UTC
";
        assert!(text.contains(wanted), "{text}");
        assert!(text.contains("priority 50 with its checks"), "{text}");
        assert!(!text.contains("192.0.2.10"), "{text}");
    }

    #[test]
    fn servers_on_which_a_check_says_the_same_share_a_line() {
        let mut all = ill();
        all.members[1].checks.truncate(1);
        all.members[0].checks = all.members[1].checks.clone();
        all.members[2].checks = all.members[1].checks.clone();
        all.members[2].checks[0].said = Some("up".to_owned());
        let wanted = "
checks   haproxy of alpha, beta (process) succeeds since 2026-09-21 14:13 UTC
         haproxy of gamma (process) succeeds since 2026-09-21 14:13 UTC: up
";
        let text = status(&all, false);
        assert!(text.contains(wanted), "{text}");
        for member in &mut all.members {
            member.checks.clear();
        }
        assert!(!status(&all, false).contains("\nchecks"));
    }

    #[test]
    fn the_checks_of_a_thousand_observers_are_counted() {
        let mut crowd = ill();
        for number in 0..1_000 {
            let mut observer = crowd.members[1].clone();
            (observer.name, observer.kind) = (format!("observer-{number}"), Kind::Observer);
            crowd.members.push(observer);
        }
        let text = status(&crowd, false);
        assert!(
            text.contains("haproxy of beta (") && text.contains("web of observer-4 "),
            "{text}"
        );
        assert!(text.contains("1995 more on observers, 995 of them failing"), "{text}");
        assert!(text.lines().count() < 50, "{text}");
    }

    #[test]
    fn all_checks_and_addresses_are_shown_in_detail() {
        let mut all = ill();
        let address = &mut all.addresses[0];
        (address.is_set, address.restored) = (true, 3);
        address.conflict = Some("52:54:00:12:34:56".to_owned());
        let wanted = "
checks   haproxy of beta (process) succeeds since 2026-09-21 14:13 UTC
         web of beta (run, weight -50) fails since 2026-09-21 14:13 UTC: curl:
         (7) Failed to connect
address  192.0.2.10/32 on eth0: set; restored 3 times; the host
         52:54:00:12:34:56 answers for it too
";
        let text = in_detail(&all, false);
        assert!(text.contains(wanted), "{text}");
        let text = member(&all, &all.members[1], false);
        assert!(text.contains("\nchecks   haproxy (process) succeeds since"), "{text}");
        assert!(text.contains("\naddress  192.0.2.10/32 on eth0: set; restored 3"), "{text}");
        assert!(!member(&all, &all.members[0], false).contains("192.0.2.10"));
        all.members[1].checks.clear();
        assert!(in_detail(&all, false).contains("\nchecks   none\n"));
    }
}
