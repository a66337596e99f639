//! Records what real nodes answer to Prometheus, and writes it as a test for `promtool test rules`.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::net::SocketAddr;
use std::thread;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use harness::{Bed, http, until};

/// What Prometheus would have stored, from scrapes every 500 ms.
pub(super) struct Record {
    /// The nodes by name.
    servers: Vec<(String, SocketAddr)>,
    /// The text of the rules. Other metrics are not recorded.
    rules: String,
    /// The start of the record, in seconds since 1970.
    since_s: f64,
    /// Each scrape, and how often it is repeated.
    scrapes: Vec<(Samples, usize)>,
}

/// The samples of one scrape of all nodes, by name and labels.
pub(super) struct Samples(BTreeMap<String, String>);

/// A moment of the record, after which the cluster stayed as it was.
#[derive(Clone, Copy)]
pub(super) struct Stage(usize);

/// The names of alerts, with the number of each.
pub(super) type Alerts = &'static [(&'static str, u32)];

impl Record {
    pub(super) fn new(bed: &Bed, addresses: &[SocketAddr], rules: String) -> Self {
        let names = (0..bed.size()).map(|index| bed.node(index).name.clone());
        let now = SystemTime::now().duration_since(UNIX_EPOCH).expect("after 1970");
        Self {
            servers: names.zip(addresses.iter().copied()).collect(),
            rules,
            since_s: now.as_secs_f64().floor(),
            scrapes: Vec::new(),
        }
    }

    /// Scrapes until a condition is met.
    pub(super) fn goes_on(&mut self, what: &str, met: impl Fn(&Samples) -> bool) {
        until(what, || {
            let started = Instant::now();
            let samples = self.scrape();
            let is_met = met(&samples);
            self.scrapes.push((samples, 1));
            thread::sleep(EVERY.saturating_sub(started.elapsed()));
            is_met.then_some(())
        });
    }

    /// Repeats the last scrape for this long, because nothing happens.
    pub(super) fn stays(&mut self, seconds: usize) -> Stage {
        let (_, times) = self.scrapes.last_mut().expect("there was a scrape");
        *times += seconds * PER_SECOND;
        Stage(self.scrapes.len())
    }

    fn scrape(&self) -> Samples {
        let mut samples = BTreeMap::new();
        for (server, address) in &self.servers {
            let answer = http::ask(*address, "GET", "/metrics");
            let answer = answer.ok().filter(|answer| answer.status == 200);
            let is_up = if answer.is_some() { "1" } else { "0" };
            samples.insert(series("up", server, "}"), is_up.to_owned());
            let text = answer.map_or_default(|answer| answer.body);
            for line in text.lines().filter(|line| !line.starts_with('#')) {
                let (of, value) = line.rsplit_once(' ').expect("a sample");
                let (metric, labels) = of.split_once('{').unwrap_or((of, "}"));
                if self.rules.contains(metric) {
                    samples.insert(series(metric, server, labels), self.value(metric, value));
                }
            }
        }
        Samples(samples)
    }

    /// Returns a value as promtool needs it: its clock starts at 0.
    fn value(&self, metric: &str, value: &str) -> String {
        if !metric.ends_with("_timestamp_seconds") {
            return value.to_owned();
        }
        let at: f64 = value.parse().expect("a number");
        (at - self.since_s).to_string()
    }

    /// Returns a test for promtool, which compares the alerts after each stage. `named` returns the
    /// names that a series has in this test.
    pub(super) fn test(
        &self,
        name: &str,
        named: impl Fn(&str) -> Vec<String>,
        after: &[(Stage, Alerts)],
    ) -> String {
        let end = after.last().map_or(0, |(stage, _)| stage.0);
        let scrapes = &self.scrapes[..end];
        let mut text = format!("  - name: {name}\n    interval: 500ms\n    input_series:\n");
        let all: BTreeSet<_> = scrapes.iter().flat_map(|(samples, _)| samples.0.keys()).collect();
        for series in all {
            let values = self.values(scrapes, series);
            for series in named(series) {
                let _ = write!(text, "      - series: '{series}'\n        values: '{values}'\n");
            }
        }
        text.push_str("    promql_expr_test:\n");
        for (stage, alerts) in after {
            let count: usize = scrapes[..stage.0].iter().map(|(_, times)| times).sum();
            let _ = write!(
                text,
                "      - expr: '{FIRING}'\n        eval_time: {}ms\n        exp_samples:\n",
                (count - 1) * 1_000 / PER_SECOND
            );
            for (alert, count) in *alerts {
                let _ = write!(
                    text,
                    "          - labels: '{{alertname=\"{alert}\"}}'\n            value: {count}\n"
                );
            }
        }
        text
    }

    /// Writes the values of a series in the notation of promtool.
    fn values(&self, scrapes: &[(Samples, usize)], series: &str) -> String {
        let is_of = |(name, _): &(String, SocketAddr)| series.contains(&instance(name));
        let server = self.servers.iter().position(is_of).expect("each series has a server");
        // Prometheus asks each server at another moment, so it hears of some changes later.
        let mut late = server * LATER;
        let mut runs: Vec<(Option<&String>, usize)> = Vec::new();
        for (samples, times) in scrapes {
            let (value, times) = (samples.0.get(series), times + std::mem::take(&mut late));
            match runs.last_mut() {
                Some((last, count)) if *last == value => *count += times,
                _ => runs.push((value, times)),
            }
        }
        let written = runs.iter().enumerate().map(|(index, (value, times))| match value {
            Some(value) => format!("{value}+0x{}", times - 1),
            None if index == 0 => format!("_x{times}"),
            // A scrape without this series ends it.
            None => format!("stale _x{}", times - 1),
        });
        written.collect::<Vec<_>>().join(" ")
    }
}

impl Samples {
    /// Returns how many series of a metric have this value.
    pub(super) fn count(&self, metric: &str, value: &str) -> usize {
        let start = format!("{metric}{{");
        let has = |(series, of): &(&String, &String)| series.starts_with(&start) && *of == value;
        self.0.iter().filter(has).count()
    }

    /// Returns the value of a metric without labels on one server.
    pub(super) fn of(&self, metric: &str, server: &str) -> Option<&str> {
        self.0.get(&series(metric, server, "}")).map(String::as_str)
    }
}

/// Returns the name of a series with the labels that Prometheus adds. `labels` are the others, with
/// the closing bracket.
fn series(metric: &str, server: &str, labels: &str) -> String {
    let comma = if labels == "}" { "" } else { "," };
    let instance = instance(server);
    format!("{metric}{{cluster=\"web\",{instance},job=\"boss\"{comma}{labels}")
}

fn instance(server: &str) -> String {
    format!("instance=\"{server}\"")
}

/// With more scrapes, promtool refuses to compute the increase in an hour.
const EVERY: Duration = Duration::from_millis(500);
const PER_SECOND: usize = 2;
/// How many scrapes the news of each server are later than those of the one before it.
const LATER: usize = 2 * PER_SECOND;
/// All alerts that fire.
const FIRING: &str = "count by (alertname) (ALERTS{alertstate=\"firing\"})";
