//! What boss does not do: load balancing, mail, and the rest.

use keepalived_conf::finding::Finding;
use keepalived_conf::keywords::{Keyword, ROOT, VRRP_INSTANCE, find};
use keepalived_conf::model::Other;

use super::*;

fn other(block: &'static [Keyword], text: &str, of: Option<&str>) -> Other {
    let statement = statement(text);
    let keyword = find(block, &statement.words[0]).expect(text);
    Other { keyword, statement, of: of.map(str::to_owned) }
}

fn block(text: &str, lines: Vec<Statement>) -> Statement {
    Statement { block: Some(lines), ..statement(text) }
}

fn with_address() -> Server {
    server(vec![instance("VI_1", 51, 100, &["192.0.2.10"])])
}

#[test]
fn load_balancing_stays_with_keepalived_and_is_told_first() {
    let real = block("real_server 192.0.2.11 80", vec![block("TCP_CHECK", Vec::new())]);
    let lines = vec![statement("lb_algo wrr"), statement("nat_mask 255.255.255.0"), real];
    let ssl = vec![statement("password ***"), statement("ca \"a#b\"")];
    let mut server = with_address();
    server.balancing = vec![block("virtual_server 192.0.2.10 80", lines), block("SSL", ssl)];
    server.recipients = vec![given("ops@example.net".to_owned())];
    server.instances[0].own_mac = Some(at(9));
    let found = import([server]);
    let wanted = "\nglobal_defs {\n    notification_email {\n        ops@example.net\n    }\n}\n\n\
        virtual_server 192.0.2.10 80 {\n    lb_algo wrr\n    real_server 192.0.2.11 80 {\n\
        \x20       TCP_CHECK {\n        }\n    }\n}\n\n\
        SSL {\n    # Copy `password` from the old file: it has a password.\n    ca \"a#b\"\n}\n";
    let balancing = found.balancing.as_deref().unwrap_or_default();
    assert!(balancing.ends_with(wanted), "{balancing}");
    let first = &found.findings[0];
    assert_eq!(first.kind, Kind::Lost);
    assert!(first.text.contains("`virtual_server 192.0.2.10 80` with 1 real server."), "{first:?}");
    assert!(found.tells(Kind::Lost, "The MAC address no longer moves"));
}

#[test]
fn a_script_of_the_load_balancer_that_may_stop_keepalived_is_told() {
    for (line, is_told) in [("notify_down /mysql.sh", true), ("notify_up /mysql.sh", false)] {
        let real = block("real_server 192.0.2.11 3306", vec![statement(line)]);
        let balancing = vec![block("virtual_server 192.0.2.10 3306", vec![real])];
        let found = import([Server { balancing, ..with_address() }]);
        assert_eq!(found.tells(Kind::New, "boss keeps the address"), is_told, "{line}");
    }
}

#[test]
fn mirrored_connections_are_a_hook_that_can_be_enabled() {
    let text = "lvs_sync_daemon_inteface eth0";
    let others = vec![other(VRRP_INSTANCE, text, Some("VI_1"))];
    let without = import([Server { others: others.clone(), ..with_address() }]);
    assert!(without.tells(Kind::Note, "no connections to mirror"));
    assert!(without.clusters[0].files.hooks.is_empty());
    let balancing = vec![block("virtual_server 192.0.2.10 80", Vec::new())];
    let found = import([Server { others, balancing, ..with_address() }]);
    let hook = &found.clusters[0].files.hooks["70-ipvs-sync.disabled"].text;
    let start = "ipvsadm --start-daemon master --mcast-interface eth0 --syncid 51\n";
    assert!(hook.contains(start), "{hook}");
    assert!(found.tells(Kind::Lost, "The hook 70-ipvs-sync.disabled does it too"));
}

#[test]
fn mail_is_lost_only_if_some_was_sent() {
    let mut server = with_address();
    server.recipients = vec![given("ops@example.net".to_owned())];
    let found = import([server.clone()]);
    assert!(found.tells(Kind::Note, "sends no mail about VRRP"));
    assert!(!found.tells(Kind::Lost, "mail"));
    server.instances[0].mail = Some(at(20));
    assert!(
        import([server.clone()]).tells(Kind::Lost, "keepalived sent mail to `ops@example.net`")
    );
    server.recipients.clear();
    assert!(import([server]).tells(Kind::Note, "`smtp_alert` sends no mail"));
}

#[test]
fn other_keywords_are_told_by_what_they_are_about() {
    let others = vec![
        other(VRRP_INSTANCE, "garp_master_repeat 3", Some("VI_1")),
        other(VRRP_INSTANCE, "garp_master_delay 5", Some("VI_1")),
        other(VRRP_INSTANCE, "debug 4", Some("VI_1")),
        other(ROOT, "static_routes", None),
    ];
    let found = import([Server { others, ..with_address() }]);
    let neighbours = "It has no keys like `garp_master_delay` and `garp_master_repeat`.";
    assert!(found.tells(Kind::Note, neighbours));
    assert!(found.tells(Kind::Note, "certificates and QUIC take their place"));
    assert!(found.tells(Kind::Note, "own processes are not needed: `debug`."));
    assert!(found.tells(Kind::Lost, "`static_routes` has no counterpart"));
}

#[test]
fn findings_of_the_reader_are_kept_and_sorted_by_kind() {
    let mut server = with_address();
    server.findings = [Kind::Note, Kind::Repaired, Kind::Lost]
        .map(|kind| Finding::new(kind, "From the reader.", [at(1)]))
        .to_vec();
    let found = import([server]);
    assert!(found.tells(Kind::Lost, "From the reader."));
    assert!(found.findings.is_sorted_by_key(|finding| finding.kind));
}
