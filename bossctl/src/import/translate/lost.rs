//! Everything of keepalived.conf that has no key in boss: what takes its place, or what to do.

use std::collections::BTreeSet;

use keepalived_conf::finding::Kind;
use keepalived_conf::keywords::About;
use keepalived_conf::model::{Instance, Other};
use keepalived_conf::place::Place;

use super::findings::{Findings, quoted};
use super::jobs::Site;

/// Says what becomes of the keywords that no other part has read.
pub(super) fn tell(sites: &[Site<'_>], findings: &mut Findings) {
    let others = || sites.iter().flat_map(|site| &site.server.others);
    for other in others().filter(|other| other.keyword.about == About::Effect) {
        let text = effect(other.keyword.name).unwrap_or("Nothing in boss does this.");
        let told = format!("`{}` has no counterpart. {text}", other.keyword.name);
        findings.add(Kind::Lost, told, [other.statement.at.clone()]);
    }
    for site in sites {
        tell_mail(site, findings);
        for instance in &site.server.instances {
            tell_instance(instance, findings);
        }
    }
    let about = |about: About| others().filter(move |other: &&Other| other.keyword.about == about);
    let routers = sites.iter().flat_map(|site| &site.server.instances);
    let routers = routers.filter_map(|instance| instance.router.as_ref());
    let protocol = about(About::Protocol).map(|other| other.statement.at.clone());
    let protocol: Vec<_> = routers.map(|router| router.at.clone()).chain(protocol).collect();
    let text = "Router ids, passwords, adverts and the settings of VRRP are gone: certificates and \
                QUIC take their place.";
    if !protocol.is_empty() {
        findings.add(Kind::Note, text, protocol);
    }
    for (about_what, text) in [
        (
            About::Announcement,
            "boss tells the neighbours of an address at once, several times, and then every \
             minute. It has no keys like",
        ),
        (About::Process, "Settings for keepalived's own processes are not needed:"),
        (About::Old, "Words of old versions have no effect and are left out:"),
    ] {
        let found: Vec<_> = about(about_what).collect();
        if !found.is_empty() {
            let names: BTreeSet<_> = found.iter().map(|other| other.keyword.name).collect();
            let text = format!("{text} {}.", quoted(names));
            findings.add(Kind::Note, text, found.iter().map(|other| other.statement.at.clone()));
        }
    }
}

/// Mail is lost only if some was sent.
fn tell_mail(site: &Site<'_>, findings: &mut Findings) {
    let server = site.server;
    let instances = server.instances.iter().filter_map(|it| it.mail.clone());
    let groups = server.groups.iter().filter_map(|it| it.mail.clone());
    let alerts: Vec<Place> = instances.chain(groups).collect();
    let recipients: Vec<_> = server.recipients.iter().map(|it| it.value.as_str()).collect();
    let settings = server.others.iter().filter(|other| other.keyword.about == About::Mail);
    let places = server.recipients.iter().map(|it| it.at.clone());
    let places = places.chain(settings.map(|other| other.statement.at.clone()));
    if !alerts.is_empty() && !recipients.is_empty() {
        let text = format!(
            "keepalived sent mail to {} at each change (`smtp_alert`), and boss sends none. Use a \
             hook such as /usr/share/doc/boss/examples/90-tell.disabled, or a program that \
             watches the journal.",
            quoted(recipients)
        );
        findings.add(Kind::Lost, text, alerts);
    } else if !alerts.is_empty() {
        let text = "Without `notification_email`, `smtp_alert` sends no mail, so nothing is lost.";
        findings.add(Kind::Note, text, alerts.into_iter().chain(places));
    } else if places.clone().next().is_some() {
        let text = "Without `smtp_alert`, keepalived sends no mail about VRRP, so nothing is lost.";
        let of_balancing = " Its mail about the real servers goes on.";
        let more = if server.balancing.is_empty() { "" } else { of_balancing };
        findings.add(Kind::Note, format!("{text}{more}"), places);
    }
}

fn tell_instance(instance: &Instance, findings: &mut Findings) {
    if let Some(at) = &instance.closed {
        let text = "keepalived drops packets to the virtual addresses (`no_accept` or strict \
                    mode). Now they answer. If that is not wanted, use a firewall.";
        findings.add(Kind::New, text, [at.clone()]);
    }
    if let Some(at) = &instance.own_mac {
        let text = "The MAC address no longer moves along (`use_vmac`). The neighbours are told \
                    the new one at once, and again every minute. Some devices ignore that: try it \
                    with yours.";
        findings.add(Kind::Lost, text, [at.clone()]);
    }
}

/// Returns what to do about a keyword with an effect that boss does not have.
fn effect(keyword: &str) -> Option<&'static str> {
    EFFECTS.iter().find(|(names, _)| names.contains(&keyword)).map(|(_, text)| *text)
}

/// One to two sentences for each keyword of [`About::Effect`].
const EFFECTS: &[(&[&str], &str)] = &[
    (
        &["bfd_instance", "track_bfd"],
        "Let a `[[check]]` run a program that asks the daemon for BFD, such as `vtysh` of FRR.",
    ),
    (
        &["static_ipaddress", "static_routes", "static_rules"],
        "They are on the server always, not only on the boss: write them into the configuration of \
         its network.",
    ),
    (&["track_group"], "Write a `[[check]]` for what its members track."),
    (
        &["net_namespace"],
        "Start bossd in that network namespace: NetworkNamespacePath= in a drop-in of its unit.",
    ),
    (
        &["startup_script", "shutdown_script"],
        "Let systemd run it: ExecStartPre= or ExecStopPost= in a drop-in of bossd.service.",
    ),
    (
        &["vrrp_notify_priority_changes", "notify_priority_changes"],
        "boss calls no script when a priority changes. `bossctl status` and the metrics show it.",
    ),
    (
        &["vrrp_startup_delay"],
        "No server becomes the boss before its checks have had a result. To wait for something \
         else, write a `[[check]]` for it.",
    ),
    (
        &[
            "snmp_socket",
            "enable_traps",
            "enable_snmp_vrrp",
            "enable_snmp_keepalived",
            "enable_snmp_rfc",
            "enable_snmp_rfcv2",
            "enable_snmp_rfcv3",
            "enable_snmp_checker",
        ],
        "There is no SNMP. boss has metrics for Prometheus and a page (man boss-http).",
    ),
    (&["enable_dbus"], "Programs can ask bossd through its control socket (man bossctl)."),
    (
        &["notify_deleted"],
        "boss calls no script when a section is removed. `notify-stop` is called when bossd stops.",
    ),
    (
        &["use_ipvlan"],
        "The addresses are on the interface itself. If they need an ipvlan, set it up in the \
         configuration of the network and name it in `interface`.",
    ),
    (
        &["vrf"],
        "The addresses are on the interface itself. Put that into the VRF in the configuration of \
         the network.",
    ),
    (
        &["track_src_ip"],
        "If the server loses its own address, the others no longer reach it, and one of them takes \
         over.",
    ),
    (
        &["promote_secondaries"],
        "Set the sysctl net.ipv4.conf.INTERFACE.promote_secondaries to 1, or write the addresses \
         without the length of a prefix.",
    ),
];

#[cfg(test)]
mod tests {
    use keepalived_conf::keywords::{Form, Keyword, ROOT};

    use super::*;

    fn check(block: &[Keyword]) {
        for keyword in block {
            let has_text = effect(keyword.name).is_some();
            assert_eq!(has_text, keyword.about == About::Effect, "{}", keyword.name);
            if let Form::Block(below) = keyword.form {
                check(below);
            }
        }
    }

    #[test]
    fn each_keyword_with_an_effect_has_a_remedy() {
        check(ROOT);
    }
}
