//! Tests a real server on loopback, with small limits. Its clients are sockets that send bytes.

mod encrypted;
mod misbehaving;

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::thread::JoinHandle;

use control::history::History;
use control::model::{Status, Taken};
use election::{
    ClusterState, Epoch, GivenRole, Incarnation, Moment, NodeId, RoleName, RoleRule, Share,
};
use tokio::sync::watch;

use super::*;
use crate::elector::acting::Acting;
use crate::elector::http::answers::ROUTES;
use crate::elector::http::listen;
use crate::elector::view::explain::tests::beta_follows_alpha;
use crate::elector::view::picture::Picture;
use crate::tls::TlsMaterial;
use crate::tls::authority::Authority;

/// The time limit for all answers.
const PATIENCE: Duration = Duration::from_secs(20);

struct Bed {
    address: SocketAddr,
    pictures: watch::Sender<Arc<Picture>>,
    acting: Arc<Acting>,
    authority: Authority,
    /// The server ends when this is dropped.
    files: Option<watch::Sender<TlsMaterial>>,
    server: Option<JoinHandle<io::Result<()>>>,
}

impl Bed {
    fn new(tls: bool, limits: Limits) -> Self {
        let listener = listen("127.0.0.1:0".parse().expect("valid"), 16).expect("a free port");
        let address = listener.local_addr().expect("bound");
        let (pictures, seen) = watch::channel(Arc::new(picture(7)));
        let authority = Authority::new();
        let (files, material) = watch::channel(authority.issue("web", "beta"));
        let acting = Arc::<Acting>::default();
        let (_, tasks) = watch::channel(Arc::default());
        let sources =
            SiteSources { pictures: seen, acting: Arc::clone(&acting), tls: material, tasks };
        let server = std::thread::spawn(move || {
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
            runtime.block_on(serve(listener, tls, sources, limits))
        });
        let (files, server) = (Some(files), Some(server));
        Self { address, pictures, acting, authority, files, server }
    }

    fn connect(&self) -> TcpStream {
        let stream = TcpStream::connect(self.address).expect("the server listens");
        stream.set_read_timeout(Some(PATIENCE)).expect("a socket");
        stream.set_write_timeout(Some(PATIENCE)).expect("a socket");
        stream
    }

    /// Sends these bytes, and returns all that the server answers until it ends the connection.
    fn send(&self, bytes: &str) -> String {
        let mut stream = self.connect();
        stream.write_all(bytes.as_bytes()).expect("taken");
        let mut answer = String::new();
        stream.read_to_string(&mut answer).expect("an answer, then the end");
        answer
    }

    fn ask(&self, method: &str, path: &str) -> String {
        self.send(&format!(
            "{method} {path} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n"
        ))
    }

    /// Starts to listen to events. Returns the head of the response, too.
    fn listen(&self) -> (BufReader<TcpStream>, String) {
        let mut stream = self.connect();
        stream.write_all(b"GET /events HTTP/1.1\r\nHost: localhost\r\n\r\n").expect("taken");
        let mut stream = BufReader::new(stream);
        let head = paragraph(&mut stream);
        (stream, head)
    }
}

impl Drop for Bed {
    fn drop(&mut self) {
        drop(self.files.take());
        let server = self.server.take().expect("only here");
        // Without this, a panic of the server would look like a client that was refused.
        server.join().expect("no panic").expect("the server ends with the election's thread");
    }
}

/// Reads until an empty line.
fn paragraph(stream: &mut BufReader<TcpStream>) -> String {
    let mut text = String::new();
    while !text.ends_with("\n\n") && !text.ends_with("\r\n\r\n") {
        assert_ne!(stream.read_line(&mut text).expect("in time"), 0, "it ended: {text}");
    }
    text
}

fn status_of(answer: &str) -> u16 {
    let code = answer.strip_prefix("HTTP/1.1 ").and_then(|rest| rest.get(..3));
    code.and_then(|code| code.parse().ok()).unwrap_or_else(|| panic!("no response: {answer:?}"))
}

fn body_of(answer: &str) -> &str {
    answer.split_once("\r\n\r\n").map_or("", |(_, body)| body)
}

/// Beta follows alpha, and is red with this epoch.
fn picture(epoch: u64) -> Picture {
    let mut picture = beta_follows_alpha();
    let rule = |name, share| RoleRule { name: RoleName::new(name), share };
    let state: &mut ClusterState = Arc::make_mut(&mut picture.snapshot.state);
    state.policy.roles = vec![rule("green", Share::Count(1)), rule("red", Share::Rest)];
    let red = GivenRole {
        role: RoleName::new("red"),
        epoch: Epoch(epoch),
        incarnation: Incarnation(2),
        ending: false,
    };
    state.roles.given = [(NodeId::new("beta"), red)].into();
    let (now, status) = (clock::now(), picture.status_mut());
    status.taken = Taken { boot_ns: now.boot, raw_ns: now.raw };
    picture
}

fn soon(span: Span) -> Moment {
    clock::now().plus(span)
}

#[test]
fn the_boss_is_the_one_with_a_permit_whatever_the_status_says() {
    let bed = Bed::new(false, Limits::default());
    let no = bed.ask("GET", "/boss");
    assert_eq!((status_of(&no), body_of(&no)), (503, "not the boss: it is alpha\n"));
    bed.acting.boss.set(Some((Epoch(8), soon(Span::from_secs(60)))));
    let yes = bed.ask("GET", "/boss");
    assert_eq!((status_of(&yes), body_of(&yes)), (200, "boss, epoch 8\n"));
    assert_eq!(status_of(&bed.ask("GET", "/follower")), 503, "the status still names alpha");
    bed.acting.boss.set(None);
    assert_eq!(status_of(&bed.ask("GET", "/boss")), 503);
    assert_eq!(status_of(&bed.ask("GET", "/follower")), 200);
}

#[test]
fn a_boss_whose_election_stands_still_is_none_when_its_permit_ends() {
    let bed = Bed::new(false, Limits::default());
    // Nothing else happens from here on.
    let until = soon(Span::from_secs(1));
    bed.acting.boss.set(Some((Epoch(8), until)));
    let mut count = 0;
    loop {
        let asked = clock::now();
        if status_of(&bed.ask("GET", "/boss")) != 200 {
            break;
        }
        assert!(!until.over_when_either(asked), "asked after the end");
        count += 1;
    }
    assert!(until.over_when_either(clock::now()), "refused before the end");
    assert!(count > 0);
}

#[test]
fn a_role_is_present_while_its_permission_has_the_epoch_of_the_cluster_state() {
    let bed = Bed::new(false, Limits::default());
    let of = |role: &str| bed.ask("GET", &format!("/role/{role}"));
    assert_eq!(status_of(&of("red")), 503, "given, but the permission is over");
    bed.acting.role.set(Some((Epoch(7), soon(Span::from_secs(60)))));
    assert_eq!((status_of(&of("red")), body_of(&of("red"))), (200, "red, epoch 7\n"));
    assert_eq!(status_of(&of("green")), 503);
    bed.acting.role.set(Some((Epoch(6), soon(Span::from_secs(60)))));
    assert_eq!(status_of(&of("red")), 503, "that was another role");
    for strange in ["blue", "", "red/", "RED"] {
        let answer = of(strange);
        assert_eq!(status_of(&answer), 404, "{strange}");
        assert_eq!(body_of(&answer), "there is no such role; there are green, red\n");
    }
}

#[test]
fn each_path_answers_get_head_and_options_with_one_status() {
    let bed = Bed::new(false, Limits::default());
    for route in ROUTES.iter().filter(|route| route.path != "/events") {
        let path = route.path.replace("{name}", "red");
        let [get, head, options] = ["GET", "HEAD", "OPTIONS"].map(|method| bed.ask(method, &path));
        let status = status_of(&get);
        assert!(status == 200 || route.unavailable.is_some() && status == 503, "{path}: {get}");
        assert_eq!([status_of(&head), status_of(&options)], [status; 2], "{path}");
        let length = format!("\r\nContent-Length: {}\r\n", body_of(&get).len());
        assert!(get.contains(&length) && !body_of(&get).is_empty(), "{path}: {get}");
        assert_eq!((body_of(&head), body_of(&options)), ("", ""), "{path}");
        assert!(options.contains("\r\nAllow: GET, HEAD, OPTIONS\r\n"), "{path}: {options}");
        let kind = if status == 200 { route.kind } else { "text/plain" };
        let kind = kind.split(';').next().expect("a type");
        assert!(get.contains(&format!("\r\nContent-Type: {kind}")), "{path}: {get}");
    }
    assert_eq!(status_of(&bed.ask("GET", "/nothing")), 404);
    assert_eq!(status_of(&bed.ask("GET", "/boss/")), 404);
    assert_eq!(status_of(&bed.ask("GET", "/boss?x=1")), 503);
}

#[test]
fn the_documents_are_those_of_the_control_socket() {
    let bed = Bed::new(false, Limits::default());
    let answer = bed.ask("GET", "/status.json");
    let status: Status = serde_json::from_str(body_of(&answer)).expect("a status");
    assert_eq!(status.boss.expect("alpha").node, "alpha");
    let answer = bed.ask("GET", "/history.json");
    let history: History = serde_json::from_str(body_of(&answer)).expect("a history");
    assert_eq!(history.node, "beta");
}

#[test]
fn a_page_of_another_site_cannot_read_a_server_on_loopback() {
    let bed = Bed::new(false, Limits::default());
    let of = |host: &str| {
        bed.send(&format!("GET /status.json HTTP/1.1\r\nHost: {host}\r\nConnection: close\r\n\r\n"))
    };
    let refused = of("evil.example:26772");
    assert_eq!(status_of(&refused), 421);
    assert!(!refused.contains("alpha"), "{refused}");
    assert_eq!(status_of(&of("127.0.0.1:26772")), 200);
    assert!(!of("localhost").contains("Access-Control"), "no other site may read it");
}

#[test]
fn the_policy_of_the_page_allows_only_files_of_this_server() {
    let bed = Bed::new(false, Limits::default());
    let page = bed.ask("GET", "/");
    let policy = page.lines().find_map(|line| line.strip_prefix("Content-Security-Policy: "));
    let policy = policy.expect("a policy");
    for part in policy.split("; ") {
        let (_, allowed) = part.split_once(' ').expect("a kind and its sources");
        assert!(["'none'", "'self'", "data:"].contains(&allowed), "{part}");
    }
    assert!(policy.starts_with("default-src 'none'; "), "{policy}");
}

#[test]
fn requests_on_one_connection_are_answered_in_their_order() {
    let bed = Bed::new(false, Limits::default());
    let request = |path: &str| format!("GET {path} HTTP/1.1\r\nHost: localhost\r\n\r\n");
    let last = "HEAD /health HTTP/1.0\r\n\r\n";
    let [first, second, third] = ["/boss", "/nothing", "/health"].map(request);
    let all = bed.send(&format!("{first}{second}{third}{last}"));
    let statuses: Vec<_> = all.split("HTTP/1.1 ").skip(1).map(|one| &one[..3]).collect();
    assert_eq!(statuses, ["503", "404", "200", "200"], "{all}");
    assert!(all.ends_with("\r\nConnection: close\r\n\r\n"), "{all}");
}

#[test]
fn a_listener_gets_the_status_at_once_and_at_each_change() {
    let bed = Bed::new(false, Limits::default());
    let (mut stream, head) = bed.listen();
    assert!(head.contains("Content-Type: text/event-stream\r\n"), "{head}");
    assert!(!head.contains("Content-Length"), "{head}");
    assert_eq!(paragraph(&mut stream), "retry: 2000\n\n");
    let mut next = || {
        let event = paragraph(&mut stream);
        let data = event.strip_prefix("event: status\ndata: ").expect("a status");
        serde_json::from_str::<Status>(data).expect("the document of /status.json")
    };
    assert!(next().stay);
    let mut changed = picture(7);
    changed.status_mut().stay = false;
    bed.pictures.send_replace(Arc::new(changed));
    assert!(!next().stay);
}
