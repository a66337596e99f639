//! What boss leaves to others after an import, tried with the real programs: load balancing by
//! keepalived, and routes by a hook.

use std::collections::BTreeSet;
use std::fs;
use std::io::{self, Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::os::fd::AsRawFd;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use control::interface::Switchover;
use harness::{bossctl, programs, until};
use network::command::run;
use network::{Lan, Options, SHARED, Site, Space, plan};
use nix::sys::signal::{Signal, kill};
use nix::sys::socket::{Shutdown, shutdown};
use nix::unistd::Pid;

use crate::{allowed, site};

const BALANCED: &str = include_str!("../../../../keepalived-conf/samples/08-lvs-web.conf");
const ROUTER: &str = include_str!("../../../../keepalived-conf/samples/06-router-pair.conf");

#[test]
fn keepalived_balances_the_load_on_the_address_that_boss_moves() {
    let keepalived = match programs::find("keepalived") {
        Ok(found) => found,
        Err(why) => {
            println!("SKIPPED keepalived_balances_the_load_on_the_address_that_boss_moves: {why}");
            return;
        }
    };
    keepalived_reads(&keepalived);
    if Path::new("/proc/net/ip_vs").exists() {
        keepalived_balances(&keepalived);
    } else {
        println!("this kernel has no ip_vs: keepalived has only read its configuration");
    }
}

/// keepalived accepts the part of its configuration that the import leaves to it. It does not know one
/// word of the sample.
fn keepalived_reads(keepalived: &Path) {
    let home = tempfile::tempdir().expect("a directory");
    let config = import(home.path(), BALANCED).join("keepalived.conf");
    let unknown = || {
        let mut command = Command::new(keepalived);
        command.args(["--check", "--config-test", "--log-console", "--dont-fork", "--use-file"]);
        let output = command.arg(&config).output().expect("it runs");
        let told = String::from_utf8_lossy(&output.stderr).into_owned();
        let words = told.lines().filter_map(|line| line.split_once("Unknown keyword '"));
        words.map(|(_, word)| word.trim_end_matches('\'').to_owned()).collect::<BTreeSet<_>>()
    };
    assert_eq!(unknown(), BTreeSet::from(["nb_get_retry".to_owned()]));
    let text = fs::read_to_string(&config).expect("written");
    assert!(text.contains("virtual_server"), "{text}");
    fs::write(&config, text.replace("delay_loop", "delay_lop")).expect("ours");
    assert_eq!(unknown().len(), 2, "it complains of what it does not know");
}

fn keepalived_balances(keepalived: &Path) {
    let Some(mut site) = site(3) else { return };
    let text = BALANCED.replace("192.0.2.100", &SHARED.to_string());
    let text = text.replace("192.0.2.101", REAL[0]).replace("192.0.2.102", REAL[1]);
    // Otherwise a client always gets the same server.
    let written = import(site.dir(), &text.replace("persistence_timeout 50", ""));
    let config = written.join("keepalived.conf");
    let _servers = REAL.map(|address| RealServer::start(site.lan(), address));
    let _directors: Vec<_> =
        (0..3).map(|host| Director::start(&site, host, keepalived, &config)).collect();
    let visitor = site.lan().add_host("visitor", &["10.77.0.240/24".to_owned()]).expect("a host");
    let is_balanced = || {
        until("both servers answer", || {
            let pages = (0..REQUESTS).filter_map(|_| request(&visitor));
            (pages.collect::<BTreeSet<_>>().len() == REAL.len()).then_some(())
        });
    };

    let boss = site.boss();
    is_balanced();
    let to = Switchover { to: site.node((boss.index + 1) % 3).name.clone() };
    until("a switchover", || site.client(boss.index).switchover(&to).ok());
    site.boss_after(&boss);
    is_balanced();
}

#[test]
fn routes_come_and_go_with_the_hook_that_the_import_has_written() {
    if !allowed() {
        return;
    }
    let site = Site::prepare(&plan(3), Options::default());
    let written = import(site.dir(), &ROUTER.replace("enp1s0", "eth0"));
    let hooks = fs::read_dir(written.join("hooks.d")).expect("there are hooks").flatten();
    let is_about_routes =
        |path: &PathBuf| fs::read_to_string(path).is_ok_and(|text| text.contains("ip route"));
    let hook = hooks.map(|hook| hook.path()).find(is_about_routes).expect("a hook for the routes");
    let host = site.lan().host(0);
    host.ip("address add 192.0.2.2/28 dev eth0\n").expect("an address beside the virtual ones");
    // One of them differs from the route of the boss in nothing but its origin.
    let own = ["default via 192.0.2.1 dev eth0", "198.51.100.128/25 via 192.0.2.13 dev eth0"];
    for route in own {
        host.ip(&format!("route prepend {route}\n")).expect("a route of the server itself");
    }
    let call = |event: &str| {
        let line = ["netns", "exec", host.name(), &hook.display().to_string(), event];
        run("ip", &line).unwrap_or_else(|why| panic!("{event}: {why}"));
        run("ip", &["-n", host.name(), "route", "show"]).expect("routes")
    };
    let routes = ["default via 192.0.2.14", "198.51.100.128/25 via 192.0.2.13 dev eth0 proto"];
    // A hook can be told to demote what was never promoted, and to promote twice.
    for (event, wanted) in [
        ("demote", false),
        ("promote", true),
        ("promote", true),
        ("reassert", true),
        ("demote", false),
    ] {
        let shown = call(event);
        for route in routes {
            assert_eq!(shown.contains(route), wanted, "{event}: {route}: {shown}");
        }
        let is_there = |route: &&str| shown.lines().any(|line| line.trim() == *route);
        assert!(own.iter().all(is_there), "{event}: {shown}");
        assert_eq!(shown.starts_with(routes[0]), wanted, "{event}: the first one counts: {shown}");
    }
}

/// Imports this configuration, and returns the directory with the result.
fn import(directory: &Path, text: &str) -> PathBuf {
    fs::write(directory.join("keepalived.conf"), text).expect("our own directory");
    let mut command = Command::new(bossctl());
    command.args(["import", "keepalived", "keepalived.conf"]).current_dir(directory);
    let output = command.output().expect("it runs");
    assert!(matches!(output.status.code(), Some(0 | 1)), "{output:?}");
    directory.join("boss-import")
}

/// `keepalived --check` on a host. Dropping this ends it.
struct Director(Child);

impl Director {
    fn start(site: &Site, host: usize, keepalived: &Path, config: &Path) -> Self {
        let mut command = Command::new("ip");
        command.args(["netns", "exec", site.lan().host(host).name()]).arg(keepalived);
        command.args(["--check", "--dont-fork", "--log-console", "--use-file"]).arg(config);
        for option in ["--pid", "--checkers_pid"] {
            command.arg(option).arg(site.node(host).dir.join(format!("keepalived{option}")));
        }
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
        Self(command.spawn().expect("it runs"))
    }
}

impl Drop for Director {
    fn drop(&mut self) {
        // It ends its own processes.
        let pid = i32::try_from(self.0.id()).expect("a process id");
        let _ = kill(Pid::from_raw(pid), Signal::SIGTERM);
        drop(self.0.wait());
    }
}

/// A host that answers for the shared address without telling the neighbours (`lb_kind DR`).
/// Dropping this ends it.
struct RealServer {
    listener: TcpListener,
    thread: Option<JoinHandle<()>>,
    _space: Space,
}

impl RealServer {
    fn start(lan: &Lan, address: &'static str) -> Self {
        let name = format!("real{}", address.rsplit('.').next().unwrap_or_default());
        let space = lan.add_host(&name, &[format!("{address}/24")]).expect("a host");
        space.ip(&format!("address add {SHARED}/32 dev lo\n")).expect("a second address");
        let listener = space.within(|| {
            for (key, value) in [("arp_ignore", "1"), ("arp_announce", "2")] {
                fs::write(format!("/proc/sys/net/ipv4/conf/all/{key}"), value)?;
            }
            TcpListener::bind((Ipv4Addr::UNSPECIFIED, PORT))
        });
        let listener = listener.expect("a namespace").expect("a port");
        let own = listener.try_clone().expect("a second handle");
        let thread = thread::spawn(move || {
            // Ends when the socket is shut down.
            while let Ok((connection, _)) = own.accept() {
                // keepalived only connects.
                drop(reply(connection, address));
            }
        });
        Self { listener, thread: Some(thread), _space: space }
    }
}

impl Drop for RealServer {
    fn drop(&mut self) {
        let _ = shutdown(self.listener.as_raw_fd(), Shutdown::Both);
        // A panic of the thread has already been printed.
        drop(self.thread.take().map(JoinHandle::join));
    }
}

fn reply(mut connection: TcpStream, page: &str) -> io::Result<()> {
    connection.set_read_timeout(Some(PATIENCE))?;
    if connection.read(&mut [0; 512])? > 0 {
        write!(connection, "HTTP/1.0 200 OK\r\n\r\n{page}")?;
    }
    Ok(())
}

/// Requests a page over a new connection. Returns it, if there is an answer.
fn request(visitor: &Space) -> Option<String> {
    let answer = visitor.within(|| -> io::Result<String> {
        let mut stream = TcpStream::connect_timeout(&SocketAddr::from((SHARED, PORT)), PATIENCE)?;
        stream.set_read_timeout(Some(PATIENCE))?;
        stream.write_all(b"GET / HTTP/1.0\r\n\r\n")?;
        let mut answer = String::new();
        stream.read_to_string(&mut answer)?;
        Ok(answer)
    });
    let answer = answer.expect("a namespace").ok()?;
    answer.rsplit("\r\n").next().map(str::to_owned)
}

const REAL: [&str; 2] = ["10.77.0.61", "10.77.0.62"];
/// With the weights 3 and 1, both servers get some of them.
const REQUESTS: usize = 8;
const PORT: u16 = 80;
const PATIENCE: Duration = Duration::from_secs(1);
