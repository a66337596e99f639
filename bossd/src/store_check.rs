//! `bossd --check-store`: tries out the store that has the third vote of two servers, and says whether
//! the timing of the cluster suits it. It needs no running daemon, and writes only beside the record.

use std::fmt::Write as _;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::pin::pin;
use std::rc::Rc;
use std::time::Duration;

use election::{Profile, Span, Timing};
use store::check::{Figures, Unfit, WRITERS, check};
use store::{Client, Credentials, Kind, Place, Store};
use tokio::runtime::{Builder, Runtime};
use tokio::signal::unix::{SignalKind, signal};
use tokio::task::LocalSet;

use crate::args::StoreChecking;
use crate::config::{self, Config, Source, Sources};
use crate::elector::view::store_status::lease_for;
use crate::executor::runner::tree::become_subreaper;
use crate::executor::store_files;
use crate::executor::worker::store_program::StoreProgram;
use crate::names::{Found, Question};
use crate::program_store::ProgramStore;
use crate::state::directory;
use crate::state::own_address::with_own_address;
use crate::state::record::{named_cluster, other_cluster, other_data};
use crate::state::settings_copy;
use crate::sysexits;

/// Checks the store of the configuration with cluster.toml at `path`, or the one that `how` names.
/// Returns the exit status.
pub fn run(path: &Path, how: &StoreChecking) -> u8 {
    if how.credentials.is_none() && how.ca.is_none() {
        config::use_credentials_of_unit(path);
    }
    let subject = match CheckedStore::find(path, how) {
        Ok(subject) => subject,
        Err(why) => return refuse(&why, sysexits::CONFIG),
    };
    match subject.try_out() {
        Ok(findings) => {
            // A write error means that a pager was closed.
            let _ = io::stdout().write_all(subject.report(&findings).as_bytes());
            subject.exit_status(&findings)
        }
        Err(why) => refuse(&why, sysexits::UNFIT),
    }
}

fn refuse(why: &str, status: u8) -> u8 {
    let _ = writeln!(io::stderr(), "{}", why.trim_end());
    status
}

/// What is checked.
struct CheckedStore {
    /// The address of the record, as the operator wrote it.
    address: String,
    place: Place,
    credentials: Option<Credentials>,
    /// Where they are from: a systemd credential takes the place of the usual file.
    credentials_file: Option<PathBuf>,
    ca_pem: Vec<u8>,
    /// Used only if the address names a program.
    program: StoreProgram,
    timing: Timing,
    /// The cluster whose record may be there. `None` if no configuration was read.
    cluster: Option<String>,
    /// This server has its configuration, but has never run it except as a shadow.
    is_new: bool,
}

/// What the check has found.
struct Findings {
    /// The cluster whose record is there.
    used_by: Option<String>,
    figures: Figures,
}

impl CheckedStore {
    fn find(path: &Path, how: &StoreChecking) -> Result<Self, String> {
        let is_early = how.address.is_some() && !path.exists();
        let has_cluster = how.credentials.is_none() && how.ca.is_none() && !is_early;
        let config = if has_cluster { of_this_server(path)? } else { without_cluster(how)? };
        let address = how.address.as_deref().or_else(|| config::store_of(&config));
        let address = address.map(str::to_owned).or_else(|| store_of_cluster(&config));
        let address = address.as_deref().ok_or_else(|| {
            format!(
                "{}: no member has a store as its address. Name a store with --address, or add such a \
                 member as boss-witness(7) describes",
                path.display()
            )
        })?;
        // An invalid address is not repeated, because it could contain a password.
        let place = Place::parse(address).map_err(|why| format!("--address: {why}"))?;
        let files = store_files::read_for(config.store.as_ref(), Some(address))?;
        let credentials = store_files::credentials(&config, &files, &place)?;
        store_files::check_client(&place, credentials.clone(), &files)?;
        Ok(Self {
            address: address.to_owned(),
            place,
            credentials_file: credentials
                .as_ref()
                .and_then(|_| config.store.as_ref()?.credentials.clone()),
            credentials,
            ca_pem: files.ca_pem,
            program: StoreProgram::at(address, &config),
            timing: config.cluster.state.timing,
            cluster: has_cluster.then(|| config.cluster.name.clone()),
            is_new: has_cluster
                && config.may_be_boss()
                && directory::is_unused(&config.node.state_directory),
        })
    }

    /// Returns how long the store takes, or why it cannot have a vote.
    fn try_out(&self) -> Result<Findings, String> {
        // bossd itself checks the same store, also while this check runs.
        let host = config::host_name().unwrap_or_default();
        let suffix = format!(".check-{host}-by-hand");
        let runtime = Builder::new_current_thread().enable_all().build();
        let runtime = runtime.map_err(|error| error.to_string())?;
        if self.place.program().is_some() {
            return self.try_out_program(&runtime, suffix);
        }
        let addresses = addresses(self.place.host())?;
        let tries = addresses.len().min(MOST_HOSTS);
        let store = |place| Client::new(place, self.credentials.clone(), &self.ca_pem);
        let record = store(self.place.clone())?;
        record.set_addresses(addresses);
        let beside = store(self.place.beside(&suffix))?.with_addresses_of(&record);
        LocalSet::new().block_on(&runtime, self.check_both(record, beside, tries))
    }

    /// Runs the program as the worker does. A signal ends its runs as a timeout does.
    fn try_out_program(&self, runtime: &Runtime, suffix: String) -> Result<Findings, String> {
        become_subreaper().map_err(|error| error.to_string())?;
        let (address, caller) = (&self.address, &self.program);
        let store =
            |beside| ProgramStore { address: address.clone(), beside, caller: caller.clone() };
        LocalSet::new().block_on(runtime, async {
            let mut check = pin!(self.check_both(store(None), store(Some(suffix)), 1));
            tokio::select! {
                biased;
                // Each run has its own process group, which Ctrl-C does not reach.
                ended = interruption() => ended.map_err(|error| error.to_string())?,
                findings = &mut check => return findings,
            }
            // A call ends only while it is polled.
            tokio::select! {
                biased;
                () = caller.stop() => {}
                _ = check => {}
            }
            Err("the check was interrupted".to_owned())
        })
    }

    /// Checks that the place of the record is free or has the cluster's record, and then the object
    /// beside it. Each of the `tries` of the first read goes to another host of the store.
    async fn check_both<S: Store + 'static>(
        &self,
        record: S,
        beside: S,
        tries: usize,
    ) -> Result<Findings, String> {
        let mut found = record.read().await;
        for _ in 1..tries {
            if found.is_err() {
                found = record.read().await;
            }
        }
        let found = found.map_err(|why| Unfit::Unreachable(why.to_string()).to_string())?;
        if let Some(why) = found.as_ref().and_then(|object| other_data(&object.bytes)) {
            return Err(why.to_owned());
        }
        let used_by = found.and_then(|object| named_cluster(&object.bytes));
        if let (Some(own), Some(other)) = (&self.cluster, &used_by)
            && own != other
        {
            return Err(other_cluster(other));
        }
        let figures = check(Rc::new(beside)).await.map_err(|unfit| unfit.to_string())?;
        Ok(Findings { used_by, figures })
    }

    /// Returns whether bossd would give up most requests before their answer.
    fn is_too_slow(&self, figures: &Figures) -> bool {
        span(figures.typical) > self.timing.store_patience()
    }

    fn exit_status(&self, findings: &Findings) -> u8 {
        if self.is_too_slow(&findings.figures) { sysexits::UNFIT } else { sysexits::OK }
    }

    fn report(&self, Findings { used_by, figures }: &Findings) -> String {
        let mut text = String::from("store\n");
        let mut line = |label: &str, value: &str| {
            let _ = writeln!(text, "  {label:<22} {value}");
        };
        line("address", &self.address);
        line("kind", name(self.place.kind()));
        if let Some(file) = &self.credentials_file {
            line("credentials", &file.display().to_string());
        }
        if let Some(cluster) = used_by {
            line(
                "in use",
                &format!("by a cluster named {cluster}; no other one can have this key"),
            );
        }
        if used_by.is_some() && self.is_new {
            line(
                "warning",
                "this server has no state of that cluster. If the other one has none either, delete \
                 the object before the first start, or there will be no boss",
            );
        }
        let yes = if self.is_too_slow(figures) { "only with another timing" } else { "yes" };
        line(
            "can be a witness",
            &format!("{yes}: of 32 writers at the same time one won, 20 times"),
        );
        if figures.racers < WRITERS / 2 {
            let racers = figures.racers;
            line(
                "warning",
                &format!(
                    "only {racers} of them got a clear answer on average, so the race shows less: does \
                     the store limit connections or writes?"
                ),
            );
        }
        let (typical, longest) = (span(figures.typical), span(figures.longest));
        line("answers", &format!("{typical} typically, {longest} at most"));
        let profile = self.timing.profile.name();
        match correction(&self.timing, longest) {
            None => line("timing", &format!("profile {profile} suits it")),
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

/// A request to a host that does not answer takes five seconds.
const MOST_HOSTS: usize = 3;

/// Waits for a signal that would end this process.
async fn interruption() -> io::Result<()> {
    let mut interrupt = signal(SignalKind::interrupt())?;
    let mut terminate = signal(SignalKind::terminate())?;
    let mut hangup = signal(SignalKind::hangup())?;
    tokio::select! {
        _ = interrupt.recv() => Ok(()),
        _ = terminate.recv() => Ok(()),
        _ = hangup.recv() => Ok(()),
    }
}

/// Returns the store that a command has added to the cluster. A program runs only if the file of this
/// server names it.
fn store_of_cluster(config: &Config) -> Option<String> {
    let cluster = settings_copy::present(config)?;
    let address = cluster.state.members.store()?.1.address.to_string();
    Place::parse(&address).ok()?.program().is_none().then_some(address)
}

/// Reads the configuration as a start of bossd does.
fn of_this_server(path: &Path) -> Result<Config, String> {
    let host_name = config::host_name().unwrap_or_default();
    let sources = config::read(path).map_err(|error| error.to_string())?;
    let sources = with_own_address(sources, &host_name);
    config::parse(&sources, &host_name).map_err(|error| error.to_string())
}

/// Returns a configuration for a store that no cluster uses yet.
fn without_cluster(how: &StoreChecking) -> Result<Config, String> {
    let mut own = "[store]\n".to_owned();
    for (key, file) in [("credentials", &how.credentials), ("ca", &how.ca)] {
        let Some(file) = file else { continue };
        let unusable = || format!("{}: its path cannot be used", file.display());
        let path = std::path::absolute(file).map_err(|_| unusable())?;
        // A JSON string is a TOML string too.
        let quoted = serde_json::to_string(&path).map_err(|_| unusable())?;
        let _ = writeln!(own, "{key} = {quoted}");
    }
    let source = |text: String| Source { path: "--credentials".into(), text };
    let sources = Sources {
        cluster: source(TWO_SERVERS.to_owned()),
        node: Some(source(own)),
        directory: "/etc/boss".into(),
        own_address: None,
    };
    config::parse(&sources, "alpha").map_err(|error| error.to_string())
}

/// Nothing connects to these addresses, which are for documentation (RFC 5737).
const TWO_SERVERS: &str = r#"
[cluster]
name = "check"
[timing]
profile = "pair"
[[member]]
name = "alpha"
address = "192.0.2.1:26770"
[[member]]
name = "beta"
address = "192.0.2.2:26770"
"#;

fn addresses(host: &str) -> Result<Vec<std::net::SocketAddr>, String> {
    match Question::Host(host.to_owned()).answer() {
        Ok(Found::Addresses(found)) => Ok(found),
        Ok(other) => Err(format!("{host}: unexpected answer {other:?}")),
        Err(why) => Err(format!("the address of {host} cannot be looked up: {why}")),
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

#[cfg(test)]
mod tests {
    use super::*;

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
    fn a_store_fails_the_check_if_it_is_usually_too_slow_and_not_for_one_late_answer() {
        let how = StoreChecking { address: Some("run:/bin/sh web".into()), ..Default::default() };
        let subject = CheckedStore::find(Path::new("/nowhere/cluster.toml"), &how).expect("valid");
        for (ms, status, verdict) in
            [(50, sysexits::OK, "yes:"), (1_100, sysexits::UNFIT, "only with another timing:")]
        {
            let typical = Duration::from_millis(ms);
            let figures = Figures { typical, longest: Duration::from_millis(1_400), racers: 5 };
            let findings = Findings { used_by: None, figures };
            let report = subject.report(&findings);
            assert!(report.contains("only 5 of them"), "{report}");
            assert_eq!(subject.exit_status(&findings), status, "{report}");
            assert!(report.contains(verdict) && report.contains("lease = \"3s\""), "{report}");
        }
    }

    #[test]
    fn a_store_can_be_tried_out_before_there_is_a_cluster() {
        assert!(without_cluster(&StoreChecking::default()).expect("valid").store.is_some());
        let (credentials, ca) = (Some("/root/a \"new\" key".into()), Some("/root/ca.crt".into()));
        let config = without_cluster(&StoreChecking { address: None, credentials, ca });
        let config = config.expect("valid");
        let store = config.store.expect("it has the section");
        assert_eq!(store.ca.as_deref(), Some(Path::new("/root/ca.crt")));
        assert_eq!(store.credentials.as_deref(), Some(Path::new("/root/a \"new\" key")));
        assert_eq!(config.cluster.state.timing, Timing::of(Profile::Pair));
    }
}
