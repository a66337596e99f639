//! Prometheus scrapes real nodes and judges the metrics, the rules and a failover.

mod record;

use std::env;
use std::ffi::OsStr;
use std::fmt::Write as _;
use std::fs;
use std::io::Write as _;
use std::net::{SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use bossctl::playground::ports::reserve;
use control::interface::Switchover;
use harness::certificate::issue_between;
use harness::{Bed, http, programs, python, until};
use serde_json::Value;

use crate::reloading::reload;
use crate::steps::quick;
use record::{Record, Samples};

const ALERTS: &str = "packaging/monitoring/alerts.yml";
const ALERTS_TEST: &str = "packaging/monitoring/alerts_test.yml";

/// A server is ill while this file exists in the directory of its node.
const CHECK: &str = "[[check]]\nname = \"web\"\nfile = \"health/ill\"\n";
const JOBS: &str = "\
[[task]]
name = \"sync\"
when = \"always\"
every = \"1s\"
run = [\"/bin/true\"]

[[role]]
name = \"green\"
share = \"1/3\"

[[role]]
name = \"red\"
share = \"rest\"
";

/// Starts three nodes with these lines after `[election]`. Returns the addresses of their HTTP
/// servers.
fn start(lines: &str) -> (Bed, Vec<SocketAddr>) {
    let mut plan = quick(&["alpha", "beta", "gamma"]);
    plan.election = format!("hold-off = \"1s\"\n\n{lines}");
    let mut bed = Bed::prepare(&plan);
    for index in 0..3 {
        fs::create_dir(bed.node(index).dir.join("health")).expect("our own directory");
    }
    let addresses = http::serve(&bed);
    bed.start_all().expect("started");
    (bed, addresses)
}

/// Returns a program of Prometheus. If it is not there, the calling test counts as skipped.
fn program(name: &str) -> Option<PathBuf> {
    let found = programs::find(name);
    found.map_err(|why| println!("SKIPPED {}: {why}", test_name())).ok()
}

fn test_name() -> String {
    std::thread::current().name().unwrap_or("test").to_owned()
}

/// Runs promtool, which must find no mistake.
fn approved(promtool: &Path, arguments: &[&OsStr], input: &str) {
    let mut command = Command::new(promtool);
    command.args(arguments).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().expect("it can be run");
    let sent = child.stdin.take().expect("piped").write_all(input.as_bytes());
    let output = child.wait_with_output().expect("it ends");
    sent.expect("it reads its input");
    let said = [output.stdout, output.stderr].concat();
    let said = String::from_utf8_lossy(&said);
    assert!(output.status.success(), "{arguments:?}: {said}\n{input}");
}

#[test]
fn prometheus_finds_each_metric_that_the_alerts_and_the_dashboard_need() {
    let Some(promtool) = program("promtool") else { return };
    let Some(prometheus) = program("prometheus") else { return };
    let (mut bed, addresses) = start(&format!("{CHECK}\n{JOBS}"));
    bed.boss();
    let text = until("all metrics", || {
        let answer = http::ask(addresses[0], "GET", "/metrics").ok()?;
        assert_eq!(answer.status, 200);
        let has_all = ["boss_check_up{", "boss_task_failed{", "boss_has_role{"]
            .iter()
            .all(|metric| answer.body.contains(metric));
        has_all.then_some(answer.body)
    });
    // These nodes have no store.
    let with_store = text.clone() + &crosscheck::text("bossd/src/elector/http/metrics/store.txt");
    approved(&promtool, &["check", "metrics"].map(OsStr::new), &with_store);
    for file in [ALERTS, "packaging/monitoring/grafana.json"] {
        let file = crosscheck::text(file);
        let words = file.split(|char: char| !char.is_ascii_lowercase() && char != '_');
        for metric in words.filter(|word| word.starts_with("boss_")) {
            assert!(text.contains(&format!("# TYPE {metric} ")), "there is no {metric}");
        }
    }

    let server = Server::start(&prometheus, &promtool, &bed, &addresses);
    let is = |expression: &str, value: &str| {
        until(&format!("{expression} is {value}"), || {
            server.value(expression).filter(|it| it == value).map(|_| ())
        });
    };
    is("sum(up{job=\"boss\",cluster=\"web\"})", "3");
    is("sum(boss_is_boss)", "1");
    is("count(boss_is_boss)", "3");
    for expression in expressions() {
        until(&format!("data for {expression}"), || server.value(&format!("count({expression})")));
    }
}

/// Returns all queries of the dashboard, for all clusters.
fn expressions() -> Vec<String> {
    let board = crosscheck::text("packaging/monitoring/grafana.json");
    let board: Value = serde_json::from_str(&board).expect("JSON");
    let list = |value: &Value| value.as_array().expect("a list").clone();
    let targets = list(&board["panels"]).into_iter().flat_map(|panel| list(&panel["targets"]));
    let all = targets.map(|target| target["expr"].as_str().expect("a query").to_owned());
    all.map(|expression| expression.replace("$cluster", ".*")).collect()
}

/// A running Prometheus. Dropping this ends it.
struct Server {
    process: Child,
    address: SocketAddr,
}

impl Server {
    /// Starts it with the committed configuration, in which only the addresses and the path of the
    /// rules are replaced.
    fn start(prometheus: &Path, promtool: &Path, bed: &Bed, addresses: &[SocketAddr]) -> Self {
        let rules = crosscheck::path(ALERTS).canonicalize().expect("there");
        let rules =
            ("/usr/share/boss/monitoring/alerts.yml".to_owned(), rules.display().to_string());
        let target = |(index, address): (usize, &SocketAddr)| {
            (format!("{}.example.net:26772", bed.node(index).name), address.to_string())
        };
        let mut text = crosscheck::text("packaging/monitoring/prometheus.yml");
        for (from, to) in addresses.iter().enumerate().map(target).chain([rules]) {
            assert!(text.contains(&from), "{from} is not in {text}");
            text = text.replace(&from, &to);
        }
        let directory = bed.dir().join("prometheus");
        let config = directory.join("prometheus.yml");
        fs::create_dir(&directory).expect("our own directory");
        fs::write(&config, text).expect("our own directory");
        approved(promtool, &["check".as_ref(), "config".as_ref(), config.as_os_str()], "");

        let reserved = reserve(TcpListener::bind).expect("a port");
        let address = reserved.local_addr().expect("bound");
        drop(reserved);
        let log = fs::File::create(directory.join("log")).expect("our own directory");
        let process = Command::new(prometheus)
            .arg(format!("--config.file={}", config.display()))
            .arg(format!("--storage.tsdb.path={}", directory.join("data").display()))
            .arg(format!("--web.listen-address={address}"))
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(log)
            .spawn()
            .expect("it can be run");
        Self { process, address }
    }

    /// Returns the first value of an expression, or `None` if none exists yet.
    fn value(&self, expression: &str) -> Option<String> {
        let mut path = "/api/v1/query?query=".to_owned();
        for byte in expression.bytes() {
            let _ = write!(path, "%{byte:02x}");
        }
        let answer = http::ask(self.address, "GET", &path).ok()?;
        // While it starts, the answer is no JSON.
        let document: Value = serde_json::from_str(&answer.body).ok()?;
        assert_eq!(document["status"], "success", "{expression}: {document}");
        document["data"]["result"][0]["value"][1].as_str().map(str::to_owned)
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        // It may have ended already.
        drop(self.process.kill());
        drop(self.process.wait());
    }
}

#[test]
fn the_metrics_are_valid_open_metrics() {
    let client = Path::new(env!("CARGO_MANIFEST_DIR")).join("client");
    let environment = match python::environment("metrics-client", &client.join("metrics.txt")) {
        Ok(environment) => environment,
        Err(why) => return println!("SKIPPED {}: {why}", test_name()),
    };
    let (mut bed, addresses) = start(CHECK);
    bed.boss();
    let mut command = Command::new(environment.join("bin/python"));
    let output = command.arg(client.join("metrics.py")).arg(addresses[0].to_string()).output();
    let output = output.expect("it can be run");
    let said = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    for metric in ["boss_is_boss gauge", "boss_changes counter", "boss_loop_gap_seconds summary"] {
        assert!(said.lines().any(|line| line == metric), "{metric} is not in {said}");
    }
}

/// With `BLESS` in the environment, the new record replaces the committed one.
#[test]
fn each_alert_fires_when_it_should_and_a_failover_is_no_reason() {
    let Some(promtool) = program("promtool") else { return };
    let (mut bed, addresses) = start(CHECK);
    let mut record = Record::new(&bed, &addresses, crosscheck::text(ALERTS));
    record.goes_on("a safe cluster", is_safe);
    let safe = record.stays(330);

    let first = bed.boss();
    let other = (first.index + 1) % 3;
    let ill = bed.node(other).dir.join("health/ill");
    fs::write(&ill, "down\n").expect("our own directory");
    record.goes_on("a check that fails", |now| {
        now.count("boss_check_up", "0") == 1 && now.count("boss_cluster_posture", "1") == 3
    });
    let is_ill = record.stays(330);
    fs::remove_file(&ill).expect("our own directory");
    record.goes_on("a server that is well again", is_safe);

    // The certificate of one server expires in ten days, and is renewed.
    let renew = |bed: &Bed, days: i64| {
        let node = bed.node(other);
        let (authority, to) = (bed.dir().join("ca"), node.dir.join("tls"));
        issue_between(&authority, &node.name, -60, days * 86_400, &to);
        assert!(reload(bed, other).taken);
    };
    renew(&bed, 10);
    record.goes_on("a certificate that expires soon", |now| {
        now.count("boss_cluster_posture", "1") == 3
    });
    let expires = record.stays(330);
    renew(&bed, 700);
    record.goes_on("a certificate that is renewed", is_safe);

    for _ in 0..6 {
        let boss = bed.boss();
        let to = bed.node((boss.index + 1) % 3).name.clone();
        let order = Switchover { to: to.clone() };
        until("a switchover", || bed.client(boss.index).switchover(&order).ok());
        record.goes_on(&format!("{to} is boss"), |now| {
            now.of("boss_is_boss", &to) == Some("1") && is_safe(now)
        });
    }
    let moves = record.stays(60);

    let boss = bed.boss();
    bed.host_dies(boss.index);
    record.goes_on("another boss", |now| {
        now.count("boss_is_boss", "1") == 1
            && now.count("boss_member_connected", "0") == 2
            && now.count("boss_cluster_posture", "1") == 2
    });
    let lost = record.stays(330);
    let boss = bed.boss();
    bed.host_dies(boss.index);
    record.goes_on("a cluster without a majority", |now| {
        now.count("boss_member_connected", "0") == 2 && now.count("boss_cluster_posture", "2") == 1
    });
    let missing = record.stays(90);

    let as_it_was = |series: &str| vec![series.to_owned()];
    let twice = |series: &str| {
        vec![series.to_owned(), series.replace("instance=\"", "instance=\"another-")]
    };
    let large = |series: &str| {
        let is_left_out = series.starts_with("boss_member_connected");
        if is_left_out { Vec::new() } else { vec![series.to_owned()] }
    };
    let tests = [
        record.test(
            "a cluster with one trouble after the other",
            as_it_was,
            &[
                (safe, &[]),
                (is_ill, &[("BossCheckFails", 1), ("BossDegraded", 1)]),
                (expires, &[("BossCertificateExpires", 1), ("BossDegraded", 1)]),
                (moves, &[("BossMovesOften", 1)]),
                (
                    lost,
                    &[
                        ("BossDegraded", 1),
                        ("BossMemberLost", 1),
                        ("BossMovesOften", 1),
                        ("BossNotScraped", 1),
                    ],
                ),
                (
                    missing,
                    &[
                        ("BossDegraded", 1),
                        ("BossMemberLost", 2),
                        ("BossMissing", 1),
                        ("BossMovesOften", 1),
                        ("BossNotScraped", 2),
                        ("BossUnsafe", 1),
                    ],
                ),
            ],
        ),
        // No cluster has two bosses. Two clusters have.
        record.test("two clusters that have the same label", twice, &[(safe, &[("BossTwice", 1)])]),
        record.test(
            "a lost member of a cluster that is too large for series of each member",
            large,
            &[(
                lost,
                &[
                    ("BossDegraded", 1),
                    ("BossMembersLost", 1),
                    ("BossMovesOften", 1),
                    ("BossNotScraped", 1),
                ],
            )],
        ),
    ];
    let new = format!("{HEAD}{}", tests.concat());
    let alerts = crosscheck::text(ALERTS);
    for alert in alerts.lines().filter_map(|line| line.trim().strip_prefix("- alert: ")) {
        assert!(new.contains(&format!("\"{alert}\"")), "{alert} is not tested");
    }

    if env::var_os("BLESS").is_some() {
        fs::write(crosscheck::path(ALERTS_TEST), &new).expect("written");
    }
    let known = fs::read_to_string(crosscheck::path(ALERTS_TEST)).unwrap_or_default();
    let outcome = |text: &str| -> Vec<String> {
        let is_recorded =
            |line: &&str| ["series:", "values:", "eval_time:"].iter().any(|it| line.contains(it));
        text.lines().filter(|line| !is_recorded(line)).map(str::to_owned).collect()
    };
    assert_eq!(outcome(&new), outcome(&known), "{ALERTS_TEST}: run this test with BLESS=1");
    fs::copy(crosscheck::path(ALERTS), bed.dir().join("alerts.yml")).expect("our own directory");
    for (name, text) in [("new.yml", &new), ("known.yml", &known)] {
        let file = bed.dir().join(name);
        fs::write(&file, text).expect("our own directory");
        approved(&promtool, &["test".as_ref(), "rules".as_ref(), file.as_os_str()], "");
    }
}

/// Returns whether all three servers have agreed on a boss, and find nothing wrong.
fn is_safe(now: &Samples) -> bool {
    now.count("boss_cluster_posture", "0") == 3 && now.count("boss_is_boss", "1") == 1
}

const HEAD: &str = "\
# What three real servers have answered to Prometheus while one trouble came after the other, and
# the alerts that follow. To record it again: BLESS=1 cargo test -p cluster each_alert_fires
rule_files:
  - alerts.yml
evaluation_interval: 5s
tests:
";

#[test]
fn each_alert_names_an_entry_of_the_runbook() {
    let (alerts, page) = (crosscheck::text(ALERTS), crosscheck::text("man/boss-runbook.7"));
    let headings = page.lines().filter_map(|line| line.strip_prefix(".S")?.split_once(' '));
    let headings: Vec<_> = headings.map(|(_, it)| it.trim_matches('"').to_lowercase()).collect();
    let named =
        alerts.lines().filter_map(|line| line.trim().strip_prefix("runbook: 'man boss-runbook, "));
    let named: Vec<_> = named.map(|name| name.trim_end_matches('\'').to_lowercase()).collect();
    assert_eq!(named.len(), alerts.matches("- alert: ").count());
    for name in named {
        assert!(headings.contains(&name), "boss-runbook(7) has no entry {name}: {headings:?}");
    }
}
