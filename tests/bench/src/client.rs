//! Measures how long the clients of a service wait when its address moves. The service runs on all
//! hosts. boss has a command for a planned move, keepalived has none.

use std::time::Duration;

use harness::{boot_ns, until};
use network::{Client, SHARED, WebSite};

use crate::contender::{Boss, Contender, Fault, Keepalived, Service, USUAL};
use crate::field::{Settings, pass};
use crate::results::Part;

pub const PART: &str = "client";
pub const PLANNED: &str = "planned move";

/// Why the address moves, in the order of the table. A planned move comes first.
const FAULTS: [Fault; 5] =
    [Fault::Ill, Fault::Stopped, Fault::NetworkKilled, Fault::MainKilled, Fault::HostLost];

/// Returns the columns of the table.
pub fn columns() -> Vec<&'static str> {
    [PLANNED].into_iter().chain(FAULTS.map(Fault::name)).collect()
}

/// A contender with its web site and a client.
struct Served {
    client: Client,
    _web_site: WebSite,
    contender: Box<dyn Contender>,
}

/// Runs this part and returns the contenders, to be judged.
pub fn run(
    settings: &Settings,
    part: &mut Part,
    mut keep: impl FnMut(&Part) -> anyhow::Result<()>,
) -> anyhow::Result<Vec<Box<dyn Contender>>> {
    let mut all: Vec<_> = start(settings).into_iter().map(Served::new).collect();
    for served in &mut all {
        served.contender.settled();
        part.enter(served.contender.name(), served.contender.configured());
    }
    for round in 1..=settings.runs {
        for served in &mut all {
            let name = served.contender.name();
            for fault in [None].into_iter().chain(FAULTS.map(Some)) {
                if let Some(wait_ms) = served.measure(fault) {
                    part.add(&name, fault.map_or(PLANNED, Fault::name), wait_ms);
                }
            }
        }
        eprintln!("  client: round {round} of {}", settings.runs);
        keep(part)?;
    }
    Ok(all.into_iter().map(|served| served.contender).collect())
}

fn start(settings: &Settings) -> Vec<Box<dyn Contender>> {
    let mut all: Vec<Box<dyn Contender>> = Vec::new();
    if settings.has("boss") {
        all.push(Box::new(Boss::start("lan", "profile = \"lan\"", Service::One)));
    }
    if settings.has("boss-fast") {
        all.push(Box::new(Boss::start("fast", "profile = \"fast\"", Service::One)));
    }
    if settings.has("keepalived") {
        for (name, advert) in [("1 s", "1"), ("0.1 s", "0.1")] {
            all.push(Box::new(Keepalived::start(name, advert, USUAL, Service::One)));
        }
    }
    all
}

impl Served {
    fn new(contender: Box<dyn Contender>) -> Self {
        let web_site = WebSite::start(contender.lan()).unwrap_or_else(|why| panic!("{why}"));
        let client =
            Client::start(contender.lan(), &[SHARED.into()]).unwrap_or_else(|why| panic!("{why}"));
        Self { client, _web_site: web_site, contender }
    }

    /// Moves the address. Returns how long the client has waited, in milliseconds, or `None` if the
    /// contender cannot move it in this way.
    fn measure(&mut self, fault: Option<Fault>) -> Option<f64> {
        let (contender, client) = (self.contender.as_mut(), &self.client);
        let can = match fault {
            Some(fault) => contender.knows(fault),
            None => contender.plans(),
        };
        if !can {
            return None;
        }
        let host = contender.settled();
        let first = boot_ns();
        let name = contender.name();
        until(&format!("an answer of the site of {name}"), || client.answered_since(first));
        // A fault can happen at any time between two heartbeats.
        pass(Duration::from_nanos(boot_ns() % LONGEST_INTERVAL_NS));
        let begun = boot_ns();
        match fault {
            Some(fault) => contender.inflict(fault, host),
            None => {
                contender.hand_on(host);
            }
        }
        until(&format!("the next action of {name}"), || contender.acted_after(begun));
        // The address may move again, or neighbours may learn late where it is.
        pass(AROUND);
        let last = boot_ns();
        until(&format!("an answer of the next host of {name}"), || client.answered_since(last));
        let wait_ms = client.longest_wait_ms(begun);
        if let Some(fault) = fault {
            contender.mend(fault, host);
        }
        Some(wait_ms)
    }
}

/// One second: the interval of keepalived.
const LONGEST_INTERVAL_NS: u64 = 1_000_000_000;
/// Time after a move in which the client must get answers.
const AROUND: Duration = Duration::from_millis(700);
