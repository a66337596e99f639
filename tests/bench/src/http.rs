//! Measures what the HTTP server of bossd costs: memory of the process that has it, and processor
//! time of its thread. First no client asks, then a load balancer, Prometheus and an open page do.

use std::io::{self, ErrorKind, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use harness::boot_ns;
use harness::http::ask;
use network::address;
use nix::unistd::Pid;

use crate::contender::{Boss, Contender, Service};
use crate::field::{Settings, pass};
use crate::idle::megabytes;
use crate::proc::thread_ns;
use crate::results::Part;

pub const PART: &str = "http";

/// Runs this part and returns the contenders, to be judged.
pub fn run(settings: &Settings, part: &mut Part) -> Vec<Box<dyn Contender>> {
    if !settings.has("boss") {
        return Vec::new();
    }
    let without = started("lan", "profile = \"lan\"", part);
    let with = started("lan, HTTP", HTTP, part);
    let server = SocketAddr::from((address(with.host), PORT));
    for asked in [false, true] {
        let (begun_ns, before_ns) = (boot_ns(), thread_ns(with.pid, "http"));
        if asked {
            let client = with.boss.lan().client();
            let done = client.within(|| ask_all(server, settings.window));
            done.and_then(|done| done.map_err(|error| error.to_string()))
                .unwrap_or_else(|why| panic!("{server} does not answer: {why}"));
        } else {
            pass(settings.window);
        }
        let elapsed_ns = (boot_ns() - begun_ns) as f64;
        let used_ns = (thread_ns(with.pid, "http") - before_ns) as f64;
        part.add(&with.boss.name(), cpu(asked), used_ns * 100.0 / elapsed_ns);
        for it in [&without, &with] {
            part.add(&it.boss.name(), memory(asked), megabytes(&[it.pid]));
        }
    }
    vec![Box::new(without.boss), Box::new(with.boss)]
}

/// A cluster, and the process of its boss that talks to the network.
struct Started {
    boss: Boss,
    host: usize,
    pid: Pid,
}

fn started(name: &'static str, timing: &'static str, part: &mut Part) -> Started {
    let mut boss = Boss::start(name, timing, Service::None);
    let host = boss.settled();
    part.enter(boss.name(), boss.configured());
    let all = boss.processes(host);
    let (_, pid) = all.into_iter().find(|(what, _)| *what == "network process").expect("it runs");
    Started { boss, host, pid }
}

/// Asks as often as HAProxy and Prometheus do with the files in packaging/monitoring, and reads the
/// events as the page does.
fn ask_all(server: SocketAddr, window: Duration) -> io::Result<()> {
    let mut events = TcpStream::connect(server)?;
    write!(events, "GET /events HTTP/1.1\r\nHost: {server}\r\n\r\n")?;
    events.set_nonblocking(true)?;
    let end_ns = boot_ns() + u64::try_from(window.as_nanos()).unwrap_or(u64::MAX);
    let mut buffer = vec![0; 1 << 16];
    for round in 0.. {
        if boot_ns() >= end_ns {
            break;
        }
        ask(server, "GET", "/boss")?;
        if round % SCRAPE == 0 {
            ask(server, "GET", "/metrics")?;
        }
        match events.read(&mut buffer) {
            Ok(0) => return Err(ErrorKind::UnexpectedEof.into()),
            Err(error) if error.kind() != ErrorKind::WouldBlock => return Err(error),
            _ => pass(CHECK),
        }
    }
    Ok(())
}

/// Returns the name of a figure in megabytes.
pub fn memory(asked: bool) -> &'static str {
    if asked { "asked, MB" } else { "no requests, MB" }
}

/// Returns the name of a figure in percent of a processor.
pub fn cpu(asked: bool) -> &'static str {
    if asked { "asked, CPU of the thread" } else { "no requests, CPU of the thread" }
}

const PORT: u16 = 26_772;
/// The section after the timing.
const HTTP: &str = "profile = \"lan\"\n[http]\nlisten = \"0.0.0.0:26772\"";
const CHECK: Duration = Duration::from_millis(250);
/// The number of checks between two scrapes.
const SCRAPE: u32 = 20;
