//! `/metrics`: the status as numbers for Prometheus and similar tools. `packaging/monitoring` uses
//! them.

mod text;

use control::model::{CheckState, Level, Member, Role, Status};

use super::View;
use crate::elector::view::store_status::of as store_of;
use text::MetricKind::{Counter, Gauge, Summary};
use text::Text;

pub use text::Format;

/// Writes all metrics of this server.
pub fn render(view: &View<'_>, format: Format) -> String {
    let mut out = Text::new(format);
    this_server(&mut out, view);
    checks_and_tasks(&mut out, view);
    cluster(&mut out, view);
    members(&mut out, view.status);
    store(&mut out, view.status);
    roles(&mut out, view);
    out.end()
}

fn this_server(out: &mut Text, view: &View<'_>) {
    let View { status, history, .. } = view;
    let version = [(status.version.as_str(), 1.0)];
    out.each(Gauge, ("boss_build_info", "version"), "The version of bossd.", version);
    let help = "When bossd has started, in seconds since 1970.";
    out.one(Gauge, "boss_start_time_seconds", help, history.looks_since_s as f64);
    let help = "Whether this server is the boss now, by its own lease.";
    out.one(Gauge, "boss_is_boss", help, is(view.boss.is_some()));
    let help = "The rest of the lease with which this server leads; 0 if it does not lead.";
    let left_ms = status.this.lease_left_ms.unwrap_or_default();
    out.one(Gauge, "boss_lease_left_seconds", help, left_ms as f64 / 1e3);
    let help =
        "When the certificate of this server or its authority expires, in seconds since 1970.";
    let end =
        status.certificate.as_ref().map(|it| it.not_after_s.min(it.authority_not_after_s) as f64);
    out.one(Gauge, "boss_certificate_expiry_timestamp_seconds", help, end);
    let help = "How late the thread of the election was at most, since bossd has started.";
    let gaps = [("0.999", status.p999_loop_gap_us), ("1.0", status.max_loop_gap_us)];
    let gaps = gaps.map(|(quantile, us)| (quantile, seconds(us)));
    out.each(Summary, ("boss_loop_gap_seconds", "quantile"), help, gaps);
}

fn checks_and_tasks(out: &mut Text, view: &View<'_>) {
    let own = view.status.member(&view.status.node);
    let checks = own.into_iter().flat_map(|member| &member.checks);
    // A check without a result is neither up nor down.
    let checks = checks.filter(|check| check.state != CheckState::Waiting);
    let checks = checks.map(|check| (check.name.as_str(), is(check.state == CheckState::Ok)));
    let help = "Whether a health check of this server succeeds.";
    out.each(Gauge, ("boss_check_up", "check"), help, checks);
    let tasks = view.tasks.iter().map(|task| (task.name.as_str(), is(task.failed.is_some())));
    let help = "Whether the last run of a task on this server has failed.";
    out.each(Gauge, ("boss_task_failed", "task"), help, tasks);
}

fn cluster(out: &mut Text, view: &View<'_>) {
    let View { status, history, .. } = view;
    let help = "The epoch of the latest boss, which grows with each change; 0 before the first.";
    // An attached observer hears of a boss before it gets the cluster state with that epoch.
    let listed = status.history.first().map(|latest| latest.epoch);
    let epoch = listed.unwrap_or_default().max(view.seen_epoch);
    out.one(Gauge, "boss_epoch", help, epoch as f64);
    let help = "How many bosses this server has seen since bossd has started.";
    out.one(Counter, "boss_changes_total", help, history.bosses as f64);
    let help = "How this server judges the cluster: 0 is SAFE, 1 is DEGRADED, 2 is UNSAFE.";
    let posture = match status.posture.level {
        Level::Safe => 0.0,
        Level::Degraded => 1.0,
        Level::Unsafe => 2.0,
    };
    out.one(Gauge, "boss_cluster_posture", help, posture);
    let quorum = status.quorum;
    let help = "The number of members with a vote.";
    out.one(Gauge, "boss_quorum_voters", help, f64::from(quorum.voters));
    let help = "The number of votes that this server can reach now, with its own.";
    out.one(Gauge, "boss_quorum_connected", help, f64::from(quorum.connected));
    let help = "The number of votes that a boss needs.";
    out.one(Gauge, "boss_quorum_needed", help, f64::from(quorum.needed));
}

fn members(out: &mut Text, status: &Status) {
    let all = &status.members;
    let help = "The number of members, with this server.";
    out.one(Gauge, "boss_members", help, all.len() as f64);
    let connected = all.iter().filter(|member| member.connected).count();
    let help = "How many members are connected, with this server.";
    out.one(Gauge, "boss_members_connected", help, connected as f64);
    let help = "How many observers are attached to the members; 0 on such an observer.";
    out.one(Gauge, "boss_observers_attached", help, f64::from(status.observers.attached));
    let help = "How many of these observers report a problem.";
    out.one(Gauge, "boss_observers_in_trouble", help, f64::from(status.observers.in_trouble));
    let help = "How many observers were attached within the last hour, and are not now.";
    out.one(Gauge, "boss_observers_gone", help, f64::from(status.observers.all_gone()));
    if all.len() > MOST_MEMBERS {
        return;
    }
    let others = all.iter().filter(|member| member.name != status.node);
    let connected = others.clone().map(|member| (member.name.as_str(), is(member.connected)));
    let help = "Whether another member is connected.";
    out.each(Gauge, ("boss_member_connected", "member"), help, connected);
    let round_trip = |member: &Member| member.rtt_us.filter(|_| member.connected).map(seconds);
    let round_trips = others.filter_map(|member| Some((member.name.as_str(), round_trip(member)?)));
    let help = "The latest round trip time to another member.";
    out.each(Gauge, ("boss_member_round_trip_seconds", "member"), help, round_trips);
}

/// Adds what this server knows of a record in a store, if one has a vote.
fn store(out: &mut Text, status: &Status) {
    let Some((member, store)) = store_of(status) else { return };
    let help = "Whether the record in the store has a vote for this server.";
    out.one(Gauge, "boss_store_up", help, is(member.votes_now()));
    let help = "Whether this server leads with the help of its promise in the store.";
    out.one(Gauge, "boss_store_in_use", help, is(store.in_use));
    let seconds = |ms: Option<u64>| ms.map(|ms| ms as f64 / 1e3);
    let help = "How long the last answer of the store took.";
    out.one(Gauge, "boss_store_answer_seconds", help, seconds(store.took_ms));
    let help = "The time since the last answer of the store.";
    out.one(Gauge, "boss_store_answer_age_seconds", help, seconds(store.answered_ms));
    let help = "When the credentials for the store expire, in seconds since 1970.";
    let end = store.credentials_end_s.map(|end| end as f64);
    out.one(Gauge, "boss_store_credentials_expiry_timestamp_seconds", help, end);
}

fn roles(out: &mut Text, view: &View<'_>) {
    let roles = &view.status.roles;
    let has = roles.iter().map(|role| (role.name.as_str(), f64::from(role.has)));
    let help = "How many members have a role.";
    out.each(Gauge, ("boss_role_members", "role"), help, has);
    // A `count` is wanted also if too few members are left for it.
    let wanted = |role: &Role| f64::from(role.share.parse().unwrap_or(role.wanted));
    let wanted = roles.iter().map(|role| (role.name.as_str(), wanted(role)));
    let help = "How many members should have a role.";
    out.each(Gauge, ("boss_role_wanted", "role"), help, wanted);
    let names = roles.iter().map(|role| role.name.as_str());
    // For a moment, this server may still have a role that was removed from the configuration.
    let removed = view.role.filter(|own| roles.iter().all(|role| role.name != *own));
    let own = names.chain(removed).map(|name| (name, is(view.role == Some(name))));
    let help = "Whether this server has a role now, by its own permission.";
    out.each(Gauge, ("boss_has_role", "role"), help, own);
}

fn is(so: bool) -> f64 {
    f64::from(so)
}

fn seconds(us: u64) -> f64 {
    us as f64 / 1e6
}

/// Each member has series about all others. In a larger cluster, members are only counted.
const MOST_MEMBERS: usize = 32;

#[cfg(test)]
mod tests {
    use control::history::History;
    use control::model::StoreStatus;
    use control::task::TasksReply;
    use election::Epoch;

    use super::*;

    fn status() -> Status {
        let golden = include_str!("../../../../control/tests/status.json");
        serde_json::from_str(golden).expect("the golden document")
    }

    /// Renders the golden documents, after a change.
    fn rendered(status: &Status, change: impl FnOnce(&mut View<'_>), format: Format) -> String {
        let history = include_str!("../../../../control/tests/history.json");
        let history: History = serde_json::from_str(history).expect("the golden document");
        let tasks = include_str!("../../../../control/tests/tasks.json");
        let tasks: TasksReply = serde_json::from_str(tasks).expect("the golden document");
        let mut view = View {
            status,
            history: &history,
            seen_epoch: 0,
            boss: None,
            role: Some("red"),
            if_lost: "",
            tasks: &tasks.tasks,
            now_s: 1_790_000_200,
            instance: None,
        };
        change(&mut view);
        render(&view, format)
    }

    #[test]
    fn both_formats_have_all_metrics() {
        let text = rendered(&status(), |_| (), Format::Text);
        crosscheck::golden("bossd/src/elector/http/metrics/golden.txt", &text);
        let mut open = text;
        for line in ["# HELP boss_changes", "# TYPE boss_changes"] {
            open = open.replace(&format!("{line}_total"), line);
        }
        assert_eq!(rendered(&status(), |_| (), Format::OpenMetrics), format!("{open}# EOF\n"));
    }

    #[test]
    fn a_role_with_a_count_is_wanted_although_no_member_is_left_for_it() {
        let mut status = status();
        (status.roles[0].share, status.roles[0].wanted) = ("2".to_owned(), 0);
        let text = rendered(&status, |_| (), Format::Text);
        assert!(text.contains("boss_role_wanted{role=\"green\"} 2\n"), "{text}");
    }

    #[test]
    fn the_permissions_count_and_not_the_status() {
        let has = |text: &str, line: &str| text.lines().any(|it| it == line);
        // The status says that alpha is boss, and that beta has the role red.
        let text = rendered(&status(), |_| (), Format::Text);
        assert!(has(&text, "boss_is_boss 0") && has(&text, "boss_has_role{role=\"red\"} 1"));
        let text = rendered(
            &status(),
            |view| (view.boss, view.role) = (Some(Epoch(7)), None),
            Format::Text,
        );
        assert!(has(&text, "boss_is_boss 1") && has(&text, "boss_has_role{role=\"red\"} 0"));
        let text = rendered(&status(), |view| view.role = Some("blue"), Format::Text);
        assert!(has(&text, "boss_has_role{role=\"blue\"} 1"), "it was removed: {text}");
    }

    #[test]
    fn the_epoch_is_that_of_a_boss_that_the_history_does_not_have_yet() {
        let mut status = status();
        let epoch = status.history[0].epoch + 1;
        // It has ended already.
        status.boss = None;
        let text = rendered(&status, |view| view.seen_epoch = epoch, Format::Text);
        assert!(text.contains(&format!("\nboss_epoch {epoch}\n")), "{text}");
    }

    #[test]
    fn a_store_has_metrics_if_there_is_one() {
        let mut status = status();
        assert!(!rendered(&status, |_| (), Format::Text).contains("boss_store"));
        let (took_ms, answered_ms) = (Some(41), Some(180_000));
        let store = StoreStatus { took_ms, answered_ms, in_use: true, ..StoreStatus::default() };
        let store = StoreStatus { credentials_end_s: Some(1_850_000_000), ..store };
        (status.members[2].store, status.members[2].connected) = (Some(store), true);
        let text = rendered(&status, |_| (), Format::Text);
        let own = text.split_inclusive('\n').filter(|line| line.contains("boss_store_"));
        let own: String = own.collect();
        crosscheck::golden("bossd/src/elector/http/metrics/store.txt", &own);
        // promtool does not check this convention of Prometheus.
        assert!(!text.contains("_seconds_"), "the name of a metric ends with its unit: {text}");
    }

    #[test]
    fn the_members_of_a_large_cluster_are_only_counted() {
        let mut status = status();
        let gamma = status.members[2].clone();
        for (count, has_series) in [(32, true), (33, false), (1_000, false)] {
            let name = |index| format!("observer-{index}");
            let more = (status.members.len()..count)
                .map(|index| Member { name: name(index), ..gamma.clone() });
            let more: Vec<_> = more.collect();
            status.members.extend(more);
            let text = rendered(&status, |_| (), Format::Text);
            assert!(text.contains(&format!("\nboss_members {count}\n")), "{text}");
            assert!(text.contains("\nboss_members_connected 2\n"), "{text}");
            assert_eq!(text.contains("{member="), has_series, "{count} members");
        }
    }
}
