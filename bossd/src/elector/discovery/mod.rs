//! Discovery: finds the addresses of other servers by DNS, broadcast and multicast
//! (`[discovery]` in cluster.toml). It finds addresses, never trust: the peer layer dials what was
//! found, and checks certificates as always.
//!
//! ```text
//! beacon, one thread per way --+
//!                              +--> DiscoveryReport --> Discovery --> Finding --> keeper
//! look-up of the DNS name -----+
//! ```

mod announcement;
mod beacon;
mod own;
mod segment;

use std::collections::BTreeMap;
use std::fmt;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use control::model;
use election::{Moment, Span};
use tokio::sync::mpsc;
use tracing::{info, warn};

use self::beacon::{Beacon, Credentials};
use self::own::OwnAddress;
use self::segment::Way;
use crate::clock;
use crate::config::{Config, DnsName};
use crate::elector::allowance::Allowance;
use crate::elector::look_ups::LookUps;
use crate::journal;
use crate::names::{Found, Question};
use crate::tls::TlsMaterial;

/// A server that has announced itself with a valid certificate of the cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AnnouncedServer {
    pub node: String,
    pub address: SocketAddr,
    /// The version of its bossd.
    pub version: String,
    /// It has never been a member, and has no vote in its own file.
    pub can_join: bool,
}

/// What a helper reports.
#[derive(Debug)]
enum DiscoveryReport {
    Server {
        way: Way,
        server: AnnouncedServer,
    },
    /// Why announcements are impossible, or `None` if they are possible again.
    Trouble {
        way: Way,
        why: Option<String>,
    },
    /// The addresses behind the DNS name, or why there is no answer.
    Names(Result<Vec<SocketAddr>, String>),
}

/// What is new for the driver.
#[derive(Debug, PartialEq, Eq)]
pub enum Finding {
    Server {
        server: AnnouncedServer,
        /// It is new, or its address has changed.
        is_news: bool,
        /// That should be logged.
        is_logged: bool,
    },
    /// The addresses behind the DNS name, or the state of a way.
    Other,
}

pub struct Discovery {
    listen: SocketAddr,
    look_ups: LookUps,
    /// Read by the beacons.
    can_join: Arc<AtomicBool>,
    reports: mpsc::Receiver<DiscoveryReport>,
    reporter: mpsc::Sender<DiscoveryReport>,
    dns: Option<DnsResults>,
    /// With the trouble of each, if it has one.
    ways: Vec<(Way, Option<String>)>,
    /// The latest announcement of each server.
    servers: BTreeMap<String, Sighting>,
    /// Limits the log lines about new addresses. Two servers may announce themselves with the same
    /// name in turn, as copies of a virtual machine do.
    lines: Allowance,
    /// When the status was composed.
    told: Moment,
}

/// The name in `dns`.
struct DnsResults {
    name: DnsName,
    found: Vec<SocketAddr>,
    trouble: Option<String>,
    /// When the last look-up began, and whether it has not ended.
    asked: Option<Moment>,
    is_asking: bool,
}

struct Sighting {
    address: SocketAddr,
    way: Way,
    at: Moment,
}

impl Discovery {
    /// Starts what the configuration asks for. The peer layer must have accepted the certificates.
    pub fn start(
        config: &Config,
        tls: &TlsMaterial,
        cluster_ids: &[u128],
        listen: SocketAddr,
        look_ups: LookUps,
    ) -> Self {
        let (reporter, reports) = mpsc::channel(REPORTS);
        let mut discovery = Self {
            listen,
            look_ups,
            can_join: Arc::default(),
            reports,
            reporter,
            dns: None,
            ways: Vec::new(),
            servers: BTreeMap::new(),
            lines: Allowance::new(LINES, BETWEEN_LINES, clock::now()),
            told: Moment::default(),
        };
        discovery.restart(config, tls, cluster_ids);
        discovery
    }

    /// Applies another configuration or other certificates. What was found is kept.
    pub fn restart(&mut self, config: &Config, tls: &TlsMaterial, cluster_ids: &[u128]) {
        // The beacons end when their channel is closed.
        (self.reporter, self.reports) = mpsc::channel(REPORTS);
        let discovery = &config.discovery;
        let before = self.dns.take();
        self.dns = discovery.dns.clone().map(|name| {
            let before = before.filter(|before| before.name == name);
            let found = before.map_or_default(|before| before.found);
            DnsResults { name, found, trouble: None, asked: None, is_asking: false }
        });
        let broadcast = discovery.broadcast.then_some(Way::Broadcast);
        let multicast = discovery.multicast.map(Way::Multicast);
        let ways: Vec<_> = broadcast.into_iter().chain(multicast).collect();
        self.ways = ways.iter().map(|way| (*way, None)).collect();
        if ways.is_empty() {
            return;
        }
        let credentials = Arc::new(credentials(config, tls, cluster_ids, &self.can_join));
        let own = OwnAddress::new(config, self.listen, self.look_ups.clone());
        for way in ways {
            let reporter = self.reporter.clone();
            let beacon = Beacon::new(way, Arc::clone(&credentials), own.clone(), reporter);
            if let Err(error) = beacon.start() {
                self.note_trouble(way, Some(format!("no thread could be started: {error}")));
            }
        }
    }

    /// Returns whether the configuration asks for anything.
    pub fn is_on(&self) -> bool {
        self.dns.is_some() || !self.ways.is_empty()
    }

    /// Sets whether this server can be added as an observer, for its next announcement.
    pub fn set_can_join(&self, can_join: bool) {
        self.can_join.store(can_join, Ordering::Relaxed);
    }

    /// Looks up the DNS name if it is time for that: more often while a member is missing.
    pub fn look_up(&mut self, now: Moment, is_missing: bool) {
        let Some(dns) = &mut self.dns else { return };
        let pause = if is_missing { SOON } else { RARELY };
        if dns.is_asking || dns.asked.is_some_and(|at| at.elapsed(now) < pause) {
            return;
        }
        (dns.asked, dns.is_asking) = (Some(now), true);
        let question = match dns.name.clone() {
            DnsName::Service(name) => Question::Service(name),
            DnsName::Host(name) => Question::Host(name),
        };
        let (look_ups, reporter) = (self.look_ups.clone(), self.reporter.clone());
        tokio::spawn(async move {
            let found = match look_ups.ask(question, PATIENCE).await {
                Ok(Found::Addresses(found)) => Ok(found),
                Ok(_) => Err("the answer was for another question".to_owned()),
                Err(why) => Err(why),
            };
            // This fails if the configuration has changed meanwhile.
            let _ = reporter.send(DiscoveryReport::Names(found)).await;
        });
    }

    /// Returns the next finding, if there is one.
    pub fn next(&mut self, now: Moment) -> Option<Finding> {
        Some(match self.reports.try_recv().ok()? {
            DiscoveryReport::Server { way, server } => {
                let heard = Sighting { address: server.address, way, at: now };
                if self.servers.len() >= MOST_SERVERS {
                    self.servers.clear();
                }
                let before = self.servers.insert(server.node.clone(), heard);
                let is_news = before.is_none_or(|before| before.address != server.address);
                let is_logged = is_news && self.lines.take(now).is_some();
                Finding::Server { server, is_news, is_logged }
            }
            DiscoveryReport::Trouble { way, why } => {
                self.note_trouble(way, why);
                Finding::Other
            }
            DiscoveryReport::Names(found) => {
                if let Some(dns) = &mut self.dns {
                    dns.note(found);
                }
                Finding::Other
            }
        })
    }

    /// Returns where a member may be, besides the address in the list: first where it announced
    /// itself, then the addresses behind the DNS name, which may be those of other members.
    pub fn addresses_of(&self, node: &str, listed: &str) -> Vec<SocketAddr> {
        let listed: Option<SocketAddr> = listed.parse().ok();
        let announced = self.servers.get(node).map(|heard| heard.address);
        let named = self.dns.iter().flat_map(|dns| &dns.found).copied();
        let mut all: Vec<SocketAddr> = Vec::new();
        for address in announced.into_iter().chain(named) {
            if listed != Some(address) && !all.contains(&address) {
                all.push(address);
            }
        }
        all
    }

    /// Returns how each way works, if something is new or the last status is old.
    pub fn status(&mut self, now: Moment, is_news: bool) -> Option<Vec<model::Discovery>> {
        if !is_news && self.told.elapsed(now) < RECENT {
            return None;
        }
        self.told = now;
        let dns = self.dns.iter().map(|dns| model::Discovery {
            by: "dns".to_owned(),
            at: dns.name.to_string(),
            found: count(dns.found.len()),
            trouble: dns.trouble.clone(),
        });
        let ways = self.ways.iter().map(|(way, trouble)| {
            let recent =
                |heard: &&Sighting| heard.way == *way && heard.at.elapsed(now) < RECENT.times(3);
            model::Discovery {
                by: way.name().to_owned(),
                at: way.destination().to_string(),
                found: count(self.servers.values().filter(recent).count()),
                trouble: trouble.clone(),
            }
        });
        Some(dns.chain(ways).collect())
    }

    fn note_trouble(&mut self, way: Way, why: Option<String>) {
        let name = way.name();
        if let Some(why) = &why {
            warn!(
                message_id = journal::DISCOVERY_FAILS,
                "this server cannot announce itself by {name}: {why}"
            );
        } else {
            info!(
                message_id = journal::DISCOVERY_WORKS,
                "this server can announce itself by {name} again"
            );
        }
        if let Some((_, trouble)) = self.ways.iter_mut().find(|(known, _)| *known == way) {
            *trouble = why;
        }
    }
}

impl DnsResults {
    /// Stores the result of a look-up. After an error, the last known addresses stay.
    fn note(&mut self, found: Result<Vec<SocketAddr>, String>) {
        self.is_asking = false;
        let name = &self.name;
        match found {
            Ok(found) => {
                if self.trouble.take().is_some() {
                    info!("{name} ([discovery] dns) can be looked up again");
                }
                self.found = found;
            }
            Err(why) => {
                if self.trouble.is_none() {
                    info!(
                        "cannot look up {name} ([discovery] dns): {why}. Connected members are not \
                         affected"
                    );
                }
                self.trouble = Some(why);
            }
        }
    }
}

impl fmt::Debug for Discovery {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Discovery").field(&self.ways).finish()
    }
}

fn credentials(
    config: &Config,
    tls: &TlsMaterial,
    cluster_ids: &[u128],
    can_join: &Arc<AtomicBool>,
) -> Credentials {
    let accepted = "the peer layer uses the same files";
    let parsed = tls.parse().expect(accepted);
    let key = tls.check_key(&parsed).expect(accepted);
    Credentials {
        cluster: config.cluster.name.clone(),
        me: config.node.name.to_string(),
        cluster_ids: cluster_ids.to_vec(),
        key,
        authorities: parsed.ca,
        can_join: Arc::clone(can_join),
    }
}

fn count(number: usize) -> u32 {
    u32::try_from(number).unwrap_or(u32::MAX)
}

/// The number of reports that can wait for the election thread. Later ones repeat what they say.
const REPORTS: usize = 64;
/// More than a cluster has members.
const MOST_SERVERS: usize = 512;
/// The log lines at once about new addresses, and the time for each further one. All members of a
/// large cluster can move at once.
const LINES: u32 = 64;
const BETWEEN_LINES: Span = Span::from_secs(600);
/// The pauses between two look-ups, each of which starts a process.
const SOON: Span = Span::from_secs(10);
const RARELY: Span = Span::from_secs(60);
/// Longer than the time after which the process that does the look-up gives up.
const PATIENCE: Span = Span::from_secs(12);
/// The time between two announcements. A server that is silent for three times as long is not
/// counted.
const RECENT: Span = Span::from_secs(5);

#[cfg(test)]
mod tests;
