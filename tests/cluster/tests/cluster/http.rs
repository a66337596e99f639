//! The HTTP servers of real nodes: what load balancers are told while the boss changes, and that no
//! client disturbs the election.

mod clients;
mod described;

use std::fs::OpenOptions;
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::thread::{self, JoinHandle};
use std::time::Duration;

use bossctl::playground::cluster::Plan;
use control::interface::Switchover;
use control::model::Level;
use harness::http::{ask, serve};
use harness::{Acting, Bed, Edge, Line, acting, boot_ns, until};
use nix::sys::signal::{Signal, kill};

use crate::three;

/// A cluster whose nodes serve HTTP, and their addresses.
fn start() -> (Bed, Vec<SocketAddr>) {
    start_with(&three())
}

fn start_with(plan: &Plan) -> (Bed, Vec<SocketAddr>) {
    let mut bed = Bed::prepare(plan);
    let servers = serve(&bed);
    bed.start_all().expect("started");
    (bed, servers)
}

/// One answer to `GET /boss`.
struct Told {
    node: String,
    sent_ns: u64,
    received_ns: u64,
    is_boss: bool,
}

/// Asks each node again and again whether it is the boss.
struct Watch {
    stop: Arc<AtomicBool>,
    threads: Vec<JoinHandle<Vec<Told>>>,
}

impl Watch {
    fn start(bed: &Bed, servers: &[SocketAddr]) -> Self {
        let stop = Arc::new(AtomicBool::new(false));
        let watch = |(index, server): (usize, &SocketAddr)| {
            let (node, server) = (bed.node(index).name.clone(), *server);
            let stop = Arc::clone(&stop);
            thread::spawn(move || asked_until(&stop, &node, server))
        };
        let threads = servers.iter().enumerate().map(watch).collect();
        Self { stop, threads }
    }

    fn end(self) -> Vec<Told> {
        self.stop.store(true, Relaxed);
        self.threads.into_iter().flat_map(|thread| thread.join().expect("no panic")).collect()
    }
}

fn asked_until(stop: &AtomicBool, node: &str, server: SocketAddr) -> Vec<Told> {
    let mut all = Vec::new();
    while !stop.load(Relaxed) {
        let sent_ns = boot_ns();
        let answer = ask(server, "GET", "/boss").expect("it answers at all times");
        assert!([200, 503].contains(&answer.status), "{answer:?}");
        let (node, is_boss) = (node.to_owned(), answer.status == 200);
        all.push(Told { node, sent_ns, received_ns: boot_ns(), is_boss });
        // As often as a load balancer that is in a hurry.
        thread::sleep(Duration::from_millis(2));
    }
    all
}

/// Returns whether the job was active on the node: its promote hook had succeeded when the answer
/// came, and its demote hook had not begun when the request was sent.
fn was_active(lines: &[Line], told: &Told) -> bool {
    let of_hook = |event: &str, edge: Edge| {
        let found = lines.iter().filter(|line| line.node == told.node && line.edge == edge);
        let times = found.filter(|line| line.event == event).map(|line| line.at_ns);
        times.collect::<Vec<_>>()
    };
    let promoted = of_hook("promote", Edge::End);
    let last = promoted.into_iter().filter(|at| *at < told.received_ns).max();
    let is_over = |from: u64| {
        of_hook("demote", Edge::Start).into_iter().any(|at| from < at && at < told.sent_ns)
    };
    last.is_some_and(|from| !is_over(from))
}

#[test]
fn a_load_balancer_is_never_sent_to_a_server_that_is_not_the_boss() {
    let (mut bed, servers) = start();
    let first = bed.boss();
    let watch = Watch::start(&bed, &servers);
    let says_yes = |boss: &Acting| {
        until(&format!("{} says that it is the boss", boss.name), || {
            let answer = ask(servers[boss.index], "GET", "/boss").expect("it answers");
            (answer.status == 200).then_some(answer.body)
        })
    };
    assert_eq!(says_yes(&first), format!("boss, epoch {}\n", first.epoch));

    // In order.
    let to = (first.index + 1) % 3;
    let name = bed.node(to).name.clone();
    let order = Switchover { to: name };
    until("a switchover", || bed.client(first.index).switchover(&order).ok());
    let second = bed.boss_after(&first);
    says_yes(&second);
    // The permit of the second boss ends, and no message says so.
    bed.set_isolated(second.index, true);
    let third =
        bed.until("another boss", |seen| acting(seen).filter(|acting| acting.epoch > second.epoch));
    says_yes(&third);
    bed.set_isolated(second.index, false);
    bed.agree_on(&third);

    let told = watch.end();
    let lines = bed.lines();
    for told in told.iter().filter(|told| told.is_boss) {
        assert!(was_active(&lines, told), "{} at {}: {lines:#?}", told.node, told.sent_ns);
    }
    bed.judge(Some(&third));
}

#[test]
fn each_server_answers_for_itself() {
    let (mut bed, servers) = start();
    let boss = bed.boss();
    for (index, server) in servers.iter().enumerate() {
        let is_boss = index == boss.index;
        let (yes, no) = if is_boss { ("/boss", "/follower") } else { ("/follower", "/boss") };
        for (path, wanted) in [(yes, 200), (no, 503), ("/ready", 200), ("/health", 200)] {
            until(&format!("{wanted} for {path} of node {index}"), || {
                let answer = ask(*server, "GET", path).expect("it answers");
                (answer.status == wanted).then_some(())
            });
        }
        let missing = ask(*server, "GET", "/role/green").expect("it answers");
        assert_eq!((missing.status, missing.body.as_str()), (404, "the cluster has no roles\n"));
    }
    // Alone, a server still lives, and says that it does not take part.
    let alone = (boss.index + 1) % 3;
    bed.set_isolated(alone, true);
    until("it is not ready", || {
        let answer = ask(servers[alone], "GET", "/ready").expect("it answers");
        (answer.status == 503).then(|| assert!(answer.body.contains("no leader"), "{answer:?}"))
    });
    assert_eq!(ask(servers[alone], "GET", "/follower").expect("it answers").status, 503);
    assert_eq!(ask(servers[alone], "GET", "/health").expect("it answers").status, 200);
    bed.set_isolated(alone, false);
    bed.agree_on(&boss);
    bed.judge(Some(&boss));
}

#[test]
fn a_node_whose_port_is_taken_takes_part_and_says_what_to_do() {
    let mut bed = Bed::prepare(&three());
    let servers = serve(&bed);
    // A child that another test has just forked may still hold the socket that reserved the port.
    let taken = until("the port", || TcpListener::bind(servers[0]).ok());
    bed.start_all().expect("started");
    let boss = bed.boss();
    let status = bed.until("the problem", |seen| {
        let status = seen[0].status()?;
        let says = |reason: &String| reason.contains("the page and the metrics are not served");
        status.posture.reasons.iter().any(says).then(|| status.clone())
    });
    assert_eq!(status.posture.level, Level::Degraded, "{:?}", status.posture);
    let line = bed.logged(0, "the page and the metrics are not served");
    assert!(line.contains(&servers[0].to_string()) && line.contains("restart bossd"), "{line}");
    drop(taken);
    bed.agree_on(&boss);
    bed.judge(Some(&boss));
}

#[test]
fn an_elector_that_is_replaced_serves_the_same_port() {
    let (mut bed, servers) = start();
    let boss = bed.boss();
    let index = (boss.index + 1) % 3;
    let elector = bed.elector_of(index);
    kill(elector, Signal::SIGKILL).expect("it ran");
    bed.until("a new elector", |seen| {
        let pid = seen[index].status()?.pids.elector;
        (pid != elector.as_raw().unsigned_abs()).then_some(())
    });
    let answer = ask(servers[index], "GET", "/health").expect("it answers");
    assert_eq!(answer.status, 200);
    bed.agree_on(&boss);
    bed.judge(Some(&boss));
}

/// Connects as curl does with the example of the manual, which names the server by its certificate.
const ENCRYPTED: &str = "\
import socket, ssl, sys
address, port, authority, name = sys.argv[1:]
context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
context.load_verify_locations(authority)
with socket.create_connection((address, int(port)), 20) as plain:
    with context.wrap_socket(plain, server_hostname=name) as stream:
        head = f'GET /health HTTP/1.1\\r\\nHost: {name}\\r\\nConnection: close\\r\\n\\r\\n'
        stream.sendall(head.encode())
        print(stream.version(), stream.recv(4096).decode())
";

#[test]
fn a_server_with_tls_shows_the_certificate_of_its_node() {
    let mut bed = Bed::prepare(&three());
    let servers = serve(&bed);
    let file = bed.node(0).dir.join("node.toml");
    let mut file = OpenOptions::new().append(true).open(file).expect("ours");
    file.write_all(b"tls = true\n").expect("ours");
    bed.start_all().expect("started");
    let boss = bed.boss();
    let name = format!("{}.test.boss", bed.node(0).name);
    let authority = bed.node(0).dir.join("tls/ca.crt");
    let (address, port) = (servers[0].ip().to_string(), servers[0].port().to_string());
    let mut python = Command::new("python3");
    python.args(["-c", ENCRYPTED, &address, &port]).arg(authority).arg(name);
    let output = python.output().expect("python3 runs");
    let text = String::from_utf8_lossy(&output.stdout);
    let error = String::from_utf8_lossy(&output.stderr);
    assert!(text.starts_with("TLSv1.3 HTTP/1.1 200 OK\r\n"), "{text}{error}");
    // Without TLS there is no answer.
    let mut plain = TcpStream::connect(servers[0]).expect("it listens");
    plain.write_all(b"GET /boss HTTP/1.0\r\n\r\n").expect("taken");
    let mut answer = Vec::new();
    drop(plain.read_to_end(&mut answer));
    assert!(!answer.starts_with(b"HTTP"), "{answer:?}");
    bed.agree_on(&boss);
    bed.judge(Some(&boss));
}
