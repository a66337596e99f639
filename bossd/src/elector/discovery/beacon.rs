//! Announces this server, and checks the announcements of others. Each way has a thread, because
//! checking signatures would delay the election. The thread ends when the receiver of its reports
//! is gone.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{SystemTime, UNIX_EPOCH};
use std::{io, thread};

use election::{Moment, Span};
use rustls::sign::CertifiedKey;
use rustls_pki_types::{CertificateDer, UnixTime};
use tokio::sync::mpsc;
use tracing::{debug, info, warn};

use super::announcement::{Announcement, LONGEST, MOST_IDS, ReceivedAnnouncement};
use super::own::OwnAddress;
use super::segment::{PATIENCE, Segment, Way};
use super::{AnnouncedServer, DiscoveryReport};
use crate::clock::now;
use crate::elector::allowance::Allowance;
use crate::journal;

/// What this server announces itself with, and what it checks the others with.
#[derive(Debug)]
pub(super) struct Credentials {
    pub(super) cluster: String,
    pub(super) me: String,
    /// The ids by which this node knows its cluster, the latest last.
    pub(super) cluster_ids: Vec<u128>,
    pub(super) key: Arc<CertifiedKey>,
    pub(super) authorities: Vec<CertificateDer<'static>>,
    /// Whether this server can be added as an observer.
    pub(super) can_join: Arc<AtomicBool>,
}

pub(super) struct Beacon {
    way: Way,
    credentials: Arc<Credentials>,
    own: OwnAddress,
    reports: mpsc::Sender<DiscoveryReport>,
    segment: Option<Segment>,
    /// When this server announces itself again, and how often it has done so.
    next: Moment,
    announced: u32,
    /// The number of failures in a row.
    failures: u32,
    trouble: Option<String>,
    /// The time in the latest announcement of each server, and when it arrived.
    latest: BTreeMap<String, (u64, Moment)>,
    /// Limits the signatures that are checked.
    checks: Allowance,
    /// The refusals that were logged, and the limit for more.
    refused: BTreeSet<String>,
    lines: Allowance,
}

impl Beacon {
    pub(super) fn new(
        way: Way,
        credentials: Arc<Credentials>,
        own: OwnAddress,
        reports: mpsc::Sender<DiscoveryReport>,
    ) -> Self {
        let now = now();
        Self {
            way,
            credentials,
            own,
            reports,
            segment: None,
            next: now,
            announced: 0,
            failures: 0,
            trouble: None,
            latest: BTreeMap::new(),
            checks: Allowance::new(CHECKS, BETWEEN_CHECKS, now),
            refused: BTreeSet::new(),
            lines: Allowance::new(LINES, BETWEEN_LINES, now),
        }
    }

    pub(super) fn start(self) -> io::Result<()> {
        thread::Builder::new().name("discovery".to_owned()).spawn(move || self.run()).map(drop)
    }

    fn run(mut self) {
        let mut buffer = [0; LONGEST + 1];
        while !self.reports.is_closed() {
            if self.next.over_when_either(now()) {
                let outcome = self.announce();
                self.note(outcome);
            }
            let received = self.segment.as_ref().map(|segment| segment.receive(&mut buffer));
            match received {
                Some(Ok(Some((length, from)))) => self.hear(&buffer[..length], from),
                Some(Ok(None)) => {}
                // The next announcement opens the sockets again.
                Some(Err(error)) => {
                    debug!("{}: {error}", self.way.name());
                    self.segment = None;
                }
                None => thread::sleep(PATIENCE),
            }
        }
    }

    fn announce(&mut self) -> Result<(), String> {
        let pause = if self.announced < FIRST { BETWEEN_FIRST } else { BETWEEN_TWO };
        self.next = now().plus(pause);
        self.announced = self.announced.saturating_add(1);
        let address = self.own.find().ok_or("this server has no address: set [node] listen")?;
        let segment = match self.segment.take().filter(|segment| segment.is_on(address.ip())) {
            Some(segment) => segment,
            None => Segment::open(self.way, address.ip())?,
        };
        let segment = self.segment.insert(segment);
        let credentials = &self.credentials;
        let announcement = Announcement {
            cluster_ids: credentials.cluster_ids.iter().rev().take(MOST_IDS).copied().collect(),
            address,
            sent_ms: wall_ms(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            can_join: credentials.can_join.load(Ordering::Relaxed),
        };
        segment.send(&announcement.to_datagram(&credentials.key)?)
    }

    /// Reports a change. A single failure does not count, because the network may be starting.
    fn note(&mut self, outcome: Result<(), String>) {
        let trouble = outcome.err();
        self.failures = if trouble.is_some() { self.failures.saturating_add(1) } else { 0 };
        if trouble == self.trouble || self.failures == 1 {
            return;
        }
        let (way, why) = (self.way, trouble.clone());
        if self.reports.try_send(DiscoveryReport::Trouble { way, why }).is_ok() {
            self.trouble = trouble;
        }
    }

    /// Handles a datagram. The cheap checks come first.
    fn hear(&mut self, datagram: &[u8], from: IpAddr) {
        let Some(received) = ReceivedAnnouncement::parse(datagram) else { return };
        let (credentials, sender) = (Arc::clone(&self.credentials), received.sender.clone());
        if sender.cluster() != credentials.cluster {
            // Several clusters may use the same network.
            if let Some(more) = self.may_log(sender.cluster()) {
                info!("{from} announces itself as {sender}, which is ignored here{more}");
            }
            return;
        }
        if sender.node() == credentials.me || self.is_outdated(&received) {
            return;
        }
        let ids = &received.announcement.cluster_ids;
        if !ids.iter().any(|id| credentials.cluster_ids.contains(id)) {
            let why = "another authority issued its certificate, or it runs with --shadow";
            return self.refuse(sender.node(), from, why);
        }
        if self.checks.take(now()).is_none() {
            return;
        }
        let genuine = received.check(&credentials.authorities, UnixTime::now());
        match genuine.and_then(|()| check_age(received.announcement.sent_ms, wall_ms())) {
            Ok(()) => self.accept(received, from),
            Err(why) => self.refuse(sender.node(), from, &why),
        }
    }

    /// Returns whether a later announcement of this server has arrived already. That ends after a
    /// while, because the server's clock may have been set back.
    fn is_outdated(&self, received: &ReceivedAnnouncement) -> bool {
        self.latest.get(received.sender.node()).is_some_and(|(sent_ms, at)| {
            received.announcement.sent_ms <= *sent_ms && at.elapsed(now()) < REMEMBERED
        })
    }

    fn accept(&mut self, received: ReceivedAnnouncement, from: IpAddr) {
        let ReceivedAnnouncement { announcement, sender, .. } = received;
        let address = announcement.address;
        if !can_be_dialled(address, from) {
            debug!("{} announces {address}, which cannot be dialled", sender.node());
            return;
        }
        if self.latest.len() >= MOST_SERVERS {
            self.latest.clear();
        }
        self.latest.insert(sender.node().to_owned(), (announcement.sent_ms, now()));
        let is_plain = |char: &char| char.is_ascii_graphic();
        let server = AnnouncedServer {
            node: sender.node().to_owned(),
            address,
            version: announcement.version.chars().filter(is_plain).take(LONGEST_VERSION).collect(),
            can_join: announcement.can_join,
        };
        // If the election is behind, the next announcement follows soon.
        drop(self.reports.try_send(DiscoveryReport::Server { way: self.way, server }));
    }

    fn refuse(&mut self, node: &str, from: IpAddr, why: &str) {
        let Some(more) = self.may_log(&format!("{node}: {why}")) else { return };
        warn!(
            message_id = journal::ANNOUNCEMENT_REFUSED,
            "{from} announces itself as {node}, which is ignored: {why}{more}"
        );
    }

    /// Returns the end of the log line about a refusal, if it is new and within the limit.
    fn may_log(&mut self, refusal: &str) -> Option<String> {
        if self.refused.contains(refusal) {
            return None;
        }
        let missed = self.lines.take(now())?;
        if self.refused.len() >= MOST_REFUSED {
            self.refused.clear();
        }
        self.refused.insert(refusal.to_owned());
        Some(if missed == 0 { String::new() } else { format!(" ({missed} more before it)") })
    }
}

/// Compares the time in an announcement with this server's clock.
fn check_age(sent_ms: u64, now_ms: u64) -> Result<(), String> {
    let apart = Span::from_millis(sent_ms.abs_diff(now_ms));
    if apart <= OLDEST {
        return Ok(());
    }
    let minutes = apart.as_millis() / 60_000;
    Err(format!(
        "the clocks of both servers are {minutes} minutes apart (see timedatectl), or the \
         announcement was recorded and sent again"
    ))
}

/// Returns whether other servers could be reached at this address. A loopback address is useful
/// only for servers on the same host.
fn can_be_dialled(address: SocketAddr, from: IpAddr) -> bool {
    let ip = address.ip();
    let is_broadcast = matches!(ip, IpAddr::V4(ip) if ip.is_broadcast());
    let is_link_local = matches!(ip, IpAddr::V6(ip) if ip.is_unicast_link_local());
    let is_single = !ip.is_unspecified() && !ip.is_multicast() && !is_broadcast && !is_link_local;
    address.port() != 0 && is_single && (!ip.is_loopback() || from.is_loopback())
}

fn wall_ms() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(since.as_millis()).unwrap_or(u64::MAX)
}

/// The number of announcements that follow each other quickly after the start.
const FIRST: u32 = 3;
const BETWEEN_FIRST: Span = Span::from_secs(1);
const BETWEEN_TWO: Span = Span::from_secs(5);
/// More than the clocks of servers without a time server differ after some months. An older
/// announcement is at worst an address that does not answer.
const OLDEST: Span = Span::from_secs(300);
/// How long an older announcement of the same server is ignored.
const REMEMBERED: Span = Span::from_secs(30);
/// The members of the largest cluster announce themselves 60 times a second. A check takes a few
/// tenths of a millisecond.
const CHECKS: u32 = 300;
const BETWEEN_CHECKS: Span = Span::from_millis(10);
/// The log lines at once about refused announcements, and the time for each further one.
const LINES: u32 = 4;
const BETWEEN_LINES: Span = Span::from_secs(60);
/// The number of refusals that are remembered, so that each is logged once.
const MOST_REFUSED: usize = 64;
/// More than a cluster has members.
const MOST_SERVERS: usize = 512;
const LONGEST_VERSION: usize = 32;

#[cfg(test)]
mod tests;
