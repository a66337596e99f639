//! Judges what the check has found, and writes the report: whether the timing of the cluster suits the store.

use std::fmt::Write as _;
use std::time::Duration;

use election::{Profile, Span, Timing};
use store::Kind;
use store::check::Figures;

use super::requests::Findings;
use super::subject::CheckedStore;
use crate::config::StoreConfig;
use crate::elector::view::store_status::lease_for;
use crate::sysexits;

impl CheckedStore {
    /// Returns whether bossd would give up most requests before their answer.
    fn is_too_slow(&self, figures: &Figures) -> bool {
        span(figures.typical) > self.timing.store_patience()
    }

    pub(super) fn exit_status(&self, findings: &Findings) -> u8 {
        if self.is_too_slow(&findings.figures) { sysexits::UNFIT } else { sysexits::OK }
    }

    pub(super) fn report(&self, findings: &Findings) -> String {
        let Findings { used_by, figures, ignores_credentials, is_permission_unknown } = findings;
        let mut text = String::from("store\n");
        let mut line = |label: &str, value: &str| {
            let _ = writeln!(text, "  {label:<22} {value}");
        };
        line("address", &self.address);
        line("kind", name(self.place.kind()));
        if let Some(file) = &self.credentials_file {
            line("credentials", &file.display().to_string());
        }
        if *ignores_credentials {
            line("warning", "the store has authentication switched off, so they were not tested");
        }
        if *is_permission_unknown {
            line(
                "warning",
                "the store has not shown whether this server may write the record. Try again, or look \
                 at the permissions for its key",
            );
        }
        if let Some(warning) = &self.expiry_warning {
            line("warning", warning);
        }
        if let Some(cluster) = used_by {
            line(
                "in use",
                &format!("by a cluster named {cluster}; no other one can have this key"),
            );
        }
        match &self.in_use {
            Some(other) if *other != self.address => line(
                "warning",
                &format!(
                    "the cluster uses {other} instead; `bossctl member set-address` changes that"
                ),
            ),
            Some(_) if !self.is_configured => line("warning", StoreConfig::MISSING),
            Some(_) if used_by.is_none() && !self.is_new => line(
                "warning",
                "there is no record, so a failover would fail. While both servers run, `bossctl reload` \
                 on the boss creates one",
            ),
            _ => {}
        }
        if used_by.is_some() && self.is_new {
            line(
                "warning",
                "this server has no state of that cluster. If no server has one, delete the object \
                 before the first start, or there will be no boss",
            );
        }
        let yes = if self.is_too_slow(figures) { "only with another timing" } else { "yes" };
        line(
            "can be a witness",
            &format!("{yes}: of 32 writers at the same time one won, 20 times"),
        );
        if let Some(warning) = figures.few_racers() {
            line("warning", &warning);
        }
        let (typical, longest) = (span(figures.typical), span(figures.longest));
        line("answers", &format!("{typical} typically, {longest} at most"));
        let first = span(figures.first);
        line("first answer", &format!("{first}, with a new connection"));
        let delay = span(figures.delay);
        line("a race", &format!("may delay other requests by about {delay}"));
        if let Some(setting) = correction(&self.timing, delay) {
            let warning = format!(
                "that is too long for this timing. During a check, a failover can be late, and a boss that \
                 needs the store may stop for a moment. A faster store avoids that. With {setting} in \
                 [timing], the boss has more time, but each failover takes longer"
            );
            line("warning", &warning);
        }
        let profile = self.timing.profile.name();
        match correction(&self.timing, longest.max(first)) {
            None => line(
                "timing",
                &format!("profile {profile} suits it{}", exception(&self.timing, typical)),
            ),
            Some(setting) => {
                let effect = if self.is_too_slow(figures) {
                    "bossd does not wait for these answers, so the store has no vote"
                } else {
                    "if the other server is lost, the boss may have to stop for a moment"
                };
                let remedy = format!("Set {setting} in [timing]");
                line("timing", &format!("too short (profile {profile}): {effect}. {remedy}"));
            }
        }
        text
    }
}

fn name(kind: Kind) -> &'static str {
    match kind {
        Kind::S3 => "Amazon S3, or a store like it",
        Kind::Azure => "Azure Blob Storage",
        Kind::Google => "Google Cloud Storage",
        Kind::Etcd => "etcd",
        Kind::Program => "a program",
    }
}

fn span(time: Duration) -> Span {
    Span::from_micros(time.as_micros().try_into().unwrap_or(u64::MAX / 1_000))
}

/// Returns the setting that the store needs, if the lease could end before it has answered. When the
/// other server is lost, the boss notices it after two heartbeats, and then writes the record
/// (PROTOCOL.md N7). It also gives up a request after a while (N1).
fn correction(timing: &Timing, longest: Span) -> Option<String> {
    let suits = |timing: &Timing| {
        longest.plus(timing.heartbeat.times(2)) <= timing.lease
            && longest <= timing.store_patience()
    };
    if suits(timing) {
        return None;
    }
    if timing.profile != Profile::Pair && suits(&Timing::of(Profile::Pair)) {
        return Some("profile = \"pair\"".to_owned());
    }
    Some(format!("lease = \"{}s\"", lease_for(timing.heartbeat, longest)))
}

/// Returns when a timing that suits one request is too short all the same, or nothing. A new boss reads
/// and writes the record, and its promise may have to wait behind that (N7).
fn exception(timing: &Timing, typical: Span) -> String {
    let needed = typical.times(2).plus(timing.heartbeat);
    if needed <= timing.lease {
        return String::new();
    }
    format!(
        ", except just after a change of boss: if the other server stops then, the boss may have to stop \
         for a moment. Set lease = \"{}s\" in [timing], or wait ten seconds before you stop it",
        needed.as_millis().div_ceil(1_000)
    )
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use crate::args::StoreChecking;

    fn findings(used_by: Option<&str>, figures: Figures) -> Findings {
        let used_by = used_by.map(str::to_owned);
        Findings { used_by, figures, ignores_credentials: false, is_permission_unknown: false }
    }

    #[test]
    fn a_slow_store_needs_the_profile_for_pairs_or_a_longer_lease() {
        let needs = |profile, ms| correction(&Timing::of(profile), Span::from_millis(ms));
        assert_eq!(needs(Profile::Lan, 240), None);
        assert_eq!(needs(Profile::Lan, 241).as_deref(), Some("profile = \"pair\""));
        assert_eq!(needs(Profile::Pair, 1_000), None);
        assert_eq!(needs(Profile::Pair, 1_100).as_deref(), Some("lease = \"3s\""));
        assert_eq!(needs(Profile::Pair, 1_400).as_deref(), Some("lease = \"3s\""));
        assert_eq!(needs(Profile::Lan, 1_400).as_deref(), Some("lease = \"3s\""));
    }

    #[test]
    fn the_report_says_if_the_cluster_has_another_record_or_has_lost_it() {
        let how = StoreChecking { address: Some("run:/bin/sh web".into()), ..Default::default() };
        let mut subject =
            CheckedStore::find(Path::new("/nowhere/cluster.toml"), &how).expect("valid");
        let time = Duration::from_millis(50);
        for (in_use, used_by, warning) in [
            (None, None, None),
            (Some("run:/bin/sh web"), Some("web"), None),
            (Some("run:/bin/sh web"), None, Some("there is no record")),
            (Some("run:/bin/sh old"), None, Some("the cluster uses run:/bin/sh old instead")),
        ] {
            subject.in_use = in_use.map(str::to_owned);
            let figures =
                Figures { typical: time, longest: time, first: time, racers: 32, delay: time };
            let report = subject.report(&findings(used_by, figures));
            assert_eq!(report.contains("warning"), warning.is_some(), "{report}");
            assert!(report.contains(warning.unwrap_or_default()), "{report}");
        }
    }

    #[test]
    fn a_store_fails_the_check_if_it_is_usually_too_slow_and_not_for_one_late_answer() {
        let how = StoreChecking { address: Some("run:/bin/sh web".into()), ..Default::default() };
        let subject = CheckedStore::find(Path::new("/nowhere/cluster.toml"), &how).expect("valid");
        for (ms, status, verdict) in
            [(50, sysexits::OK, "yes:"), (1_100, sysexits::UNFIT, "only with another timing:")]
        {
            let typical = Duration::from_millis(ms);
            let figures = Figures {
                typical,
                longest: Duration::from_millis(1_400),
                first: typical,
                racers: 5,
                delay: Duration::ZERO,
            };
            let findings = findings(None, figures);
            let report = subject.report(&findings);
            assert!(report.contains("only 5 of 32 writers"), "{report}");
            assert_eq!(subject.exit_status(&findings), status, "{report}");
            assert!(report.contains(verdict) && report.contains("lease = \"3s\""), "{report}");
        }
    }

    /// `store_slow.txt` of the election shows these times.
    #[test]
    fn the_report_warns_if_the_lease_holds_only_one_request() {
        let how = StoreChecking { address: Some("run:/bin/sh web".into()), ..Default::default() };
        let mut subject =
            CheckedStore::find(Path::new("/nowhere/cluster.toml"), &how).expect("valid");
        subject.timing = Timing::of(Profile::Pair);
        for (ms, warns) in [(600, false), (800, true), (950, true)] {
            let time = Duration::from_millis(ms);
            let figures =
                Figures { typical: time, longest: time, first: time, racers: 32, delay: time };
            let report = subject.report(&findings(None, figures));
            assert_eq!(report.contains("Set lease = \"2s\""), warns, "{report}");
            assert_eq!(report.contains("just after a change of boss"), warns, "{report}");
        }
    }

    #[test]
    fn the_report_warns_if_only_a_kept_connection_is_fast_enough() {
        let how = StoreChecking { address: Some("run:/bin/sh web".into()), ..Default::default() };
        let mut subject =
            CheckedStore::find(Path::new("/nowhere/cluster.toml"), &how).expect("valid");
        subject.timing = Timing::of(Profile::Pair);
        for (ms, warns) in [(900, false), (1_200, true)] {
            let [time, first] = [50, ms].map(Duration::from_millis);
            let figures = Figures { typical: time, longest: time, first, racers: 32, delay: time };
            let report = subject.report(&findings(None, figures));
            assert_eq!(report.contains("Set lease = \"3s\""), warns, "{report}");
        }
    }

    #[test]
    fn the_report_warns_if_a_request_behind_a_race_is_too_late_for_the_timing() {
        let how = StoreChecking { address: Some("run:/bin/sh web".into()), ..Default::default() };
        let mut subject =
            CheckedStore::find(Path::new("/nowhere/cluster.toml"), &how).expect("valid");
        for (profile, ms, remedy) in [
            (Profile::Pair, 900, None),
            (Profile::Pair, 1_600, Some("With lease = ")),
            (Profile::Lan, 900, Some("With profile = \"pair\"")),
        ] {
            subject.timing = Timing::of(profile);
            let [time, delay] = [50, ms].map(Duration::from_millis);
            let figures = Figures { typical: time, longest: time, first: time, racers: 32, delay };
            let findings = findings(None, figures);
            let report = subject.report(&findings);
            assert!(report.contains(&format!("other requests by about {ms} ms")), "{report}");
            assert_eq!(report.contains("During a check"), remedy.is_some(), "{report}");
            assert!(remedy.is_none_or(|it| report.contains(it)), "{report}");
            assert_eq!(subject.exit_status(&findings), sysexits::OK);
        }
    }
}
