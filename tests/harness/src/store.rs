//! A store for the record that is the third vote of two servers: an S3 in this process that keeps its
//! word, or is slow, away or broken. It accepts every signature, and does not look at credentials.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::io::{BufRead, BufReader, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::os::fd::AsRawFd;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use bossctl::playground::cluster::Plan;
use control::model::Status;
use nix::sys::socket::{Shutdown, shutdown};

/// The name of the member that is the record.
pub const TIE: &str = "tie";

/// Gives the two servers of a plan a record in the store with this address as their third vote.
#[must_use]
pub fn with_record(mut plan: Plan, address: &str) -> Plan {
    let _ = write!(
        plan.election,
        "\n\n[[member]]\nname = \"{TIE}\"\nkind = \"witness\"\naddress = \"{address}\""
    );
    plan
}

/// Returns whether the other server could take over at once from the boss with this status: the record
/// has a vote, and no promise.
pub fn is_free(boss: &Status) -> bool {
    let tie = boss.member(TIE).filter(|tie| tie.votes_now() && tie.incarnation.is_some());
    let store = tie.and_then(|tie| tie.store.as_ref());
    store.is_some_and(|store| store.promise.is_none() && !store.in_use)
        && boss.quorum.connected == 3
}

/// What a store does with requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mood {
    Good,
    /// It is this far away: the time there and back. A new connection costs two round trips more,
    /// as with TLS.
    Slow(Duration),
    /// It carries requests out after this time, also if the client has given up.
    Late(Duration),
    /// It works on one request at a time, for this long. The others wait in the order of their arrival.
    Serial(Duration),
    /// It closes all connections.
    Away,
    /// It confirms writes, and loses them.
    Forgets,
    /// The same, but only beside the record.
    ForgetsChecks,
    IgnoresConditions,
    /// It ignores the condition only if the object is missing.
    Revives,
    /// It answers with 503 if a condition is not met.
    HidesRefusals,
    /// It answers with this status.
    Refuses(u16),
}

/// The id of a key that may not write.
pub const READER: &str = "reader";
/// The access key that may only read the record itself.
pub const RECORD_READER: &str = "record-reader";
/// The access key that may write everything but the record.
pub const CHECK_WRITER: &str = "check-writer";
/// The same, and it gets 403 for a tag that no object can have.
pub const NO_PROBER: &str = "no-prober";

/// A running store. Dropping it ends it.
#[derive(Debug)]
pub struct StoreServer {
    address: SocketAddr,
    listener: TcpListener,
    state: Arc<Mutex<State>>,
}

impl StoreServer {
    /// Starts a store on 127.0.0.1.
    pub fn start() -> Self {
        Self::serve(TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("a free port"))
    }

    /// Starts a store at a port, which can be in another network namespace.
    pub fn serve(listener: TcpListener) -> Self {
        let address = listener.local_addr().expect("it is bound");
        let state = Arc::new(Mutex::new(State::default()));
        let (ours, shared) = (listener.try_clone().expect("a descriptor"), Arc::clone(&state));
        thread::spawn(move || {
            // Fails when the store is dropped.
            while let Ok((stream, _)) = ours.accept() {
                let state = Arc::clone(&shared);
                thread::spawn(move || answer_all(stream, &state));
            }
        });
        Self { address, listener, state }
    }

    /// Returns the address of the object with this key, as a configuration has it.
    pub fn address(&self, key: &str) -> String {
        format!("s3:http://{}/{BUCKET}/{key}", self.address)
    }

    pub fn set(&self, mood: Mood) {
        lock(&self.state).mood = mood;
    }

    /// Returns the requests so far, like `PUT web`.
    pub fn requests(&self) -> Vec<String> {
        lock(&self.state).requests.clone()
    }

    /// Returns how often a request like `PUT web` was sent.
    pub fn count(&self, request: &str) -> usize {
        lock(&self.state).requests.iter().filter(|it| *it == request).count()
    }

    /// Restores all objects from a backup that lacks their last writes.
    pub fn restore(&self, writes_back: usize) {
        for versions in lock(&self.state).objects.values_mut() {
            versions.truncate(versions.len().saturating_sub(writes_back));
        }
    }

    pub fn delete(&self, key: &str) {
        lock(&self.state).objects.remove(key);
    }
}

impl Drop for StoreServer {
    fn drop(&mut self) {
        // Ends `accept` of the other descriptor.
        let _ = shutdown(self.listener.as_raw_fd(), Shutdown::Both);
    }
}

#[derive(Debug)]
struct State {
    mood: Mood,
    /// The versions of each object, the present one last.
    objects: BTreeMap<String, Vec<Object>>,
    requests: Vec<String>,
    /// When a [serial](Mood::Serial) store has done all requests so far.
    busy_until: Instant,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Object {
    tag: String,
    bytes: Vec<u8>,
}

impl Default for State {
    fn default() -> Self {
        let (objects, requests) = Default::default();
        Self { mood: Mood::Good, objects, requests, busy_until: Instant::now() }
    }
}

impl State {
    /// Queues a request that takes this time, and returns how long it is until its end.
    fn queue(&mut self, time: Duration) -> Duration {
        let now = Instant::now();
        self.busy_until = self.busy_until.max(now) + time;
        self.busy_until - now
    }

    /// Checks the condition and writes in one step.
    fn carry_out(&mut self, request: &Request) -> Vec<u8> {
        if let Mood::Refuses(status) = self.mood {
            return answer(status, "", b"");
        }
        let is_from = |user: &str| {
            let user = format!("Credential={user}/");
            request.header("authorization").is_some_and(|it| it.contains(&user))
        };
        let is_of_check = request.key.contains(".check-");
        if is_from(RECORD_READER) && is_of_check {
            return answer(403, "", b"");
        }
        let versions = self.objects.entry(request.key.clone()).or_default();
        let present = versions.last();
        if request.method == "GET" {
            return match present {
                Some(object) => answer(200, &object.tag, &object.bytes),
                None => answer(404, "", NO_SUCH_KEY),
            };
        }
        if is_from(READER) || is_from(RECORD_READER) || (is_from(CHECK_WRITER) && !is_of_check) {
            return answer(403, "", b"");
        }
        let is_probe =
            request.header("if-match").is_some_and(|tag| tag.trim_matches(['"', '0']).is_empty());
        if is_from(NO_PROBER) && (!is_of_check || is_probe && present.is_some()) {
            return answer(403, "", b"");
        }
        let fits = match (request.header("if-match"), request.header("if-none-match")) {
            (None, Some("*")) => present.is_none(),
            (Some(tag), None) => match present {
                Some(object) => object.tag == tag,
                None if self.mood == Mood::Revives => true,
                None => return answer(404, "", NO_SUCH_KEY),
            },
            // No client may write without a condition.
            _ => return answer(400, "", b""),
        };
        if !fits && self.mood != Mood::IgnoresConditions {
            return answer(if self.mood == Mood::HidesRefusals { 503 } else { 412 }, "", b"");
        }
        // As S3 does, so that equal contents have equal tags.
        let mut hasher = DefaultHasher::new();
        request.body.hash(&mut hasher);
        let tag = format!("\"{:016x}\"", hasher.finish());
        if self.mood != Mood::Forgets && !(self.mood == Mood::ForgetsChecks && is_of_check) {
            versions.push(Object { tag: tag.clone(), bytes: request.body.clone() });
            if versions.len() > MOST_VERSIONS {
                versions.remove(0);
            }
        }
        answer(200, &tag, b"")
    }
}

struct Request {
    method: String,
    key: String,
    /// All of it, with the first line.
    head: String,
    body: Vec<u8>,
}

impl Request {
    /// Returns `None` at the end of the connection.
    fn read(stream: &mut impl BufRead) -> Option<Self> {
        let mut head = String::new();
        while !head.ends_with("\r\n\r\n") {
            if stream.read_line(&mut head).ok()? == 0 {
                return None;
            }
        }
        let mut words = head.split(' ');
        let (method, path) = (words.next()?.to_owned(), words.next()?);
        let key = path.strip_prefix(&format!("/{BUCKET}/")).unwrap_or(path).to_owned();
        let mut request = Self { method, key, head, body: Vec::new() };
        let length = request.header("content-length").map_or(Some(0), |it| it.parse().ok())?;
        request.body = vec![0; length];
        stream.read_exact(&mut request.body).ok()?;
        Some(request)
    }

    /// Returns the method, or `PROBE` for a write that is meant to be refused.
    fn kind(&self) -> &str {
        if self.body == b"\n" { "PROBE" } else { &self.method }
    }

    /// `name` is in lower case.
    fn header(&self, name: &str) -> Option<&str> {
        let mut headers = self.head.lines().filter_map(|line| line.split_once(": "));
        headers.find(|(known, _)| known.eq_ignore_ascii_case(name)).map(|(_, value)| value)
    }
}

/// Answers the requests of a connection until its end.
fn answer_all(stream: TcpStream, state: &Mutex<State>) -> Option<()> {
    // The end of a host without power is never told.
    stream.set_read_timeout(Some(LONGEST_PAUSE)).ok()?;
    stream.set_nodelay(true).ok()?;
    let mut stream = BufReader::new(stream);
    let mut round_trips = 3;
    loop {
        let request = Request::read(&mut stream)?;
        let mood = {
            let mut state = lock(state);
            state.requests.push(format!("{} {}", request.kind(), request.key));
            state.mood
        };
        let (before, after) = match mood {
            Mood::Slow(time) => (time * (round_trips - 1) + time / 2, time / 2),
            Mood::Late(time) => (time, Duration::ZERO),
            Mood::Serial(time) => (lock(state).queue(time), Duration::ZERO),
            Mood::Away => return None,
            _ => (Duration::ZERO, Duration::ZERO),
        };
        round_trips = 1;
        thread::sleep(before);
        let answer = lock(state).carry_out(&request);
        thread::sleep(after);
        stream.get_mut().write_all(&answer).ok()?;
    }
}

fn answer(status: u16, tag: &str, body: &[u8]) -> Vec<u8> {
    let length = body.len();
    let head = format!("HTTP/1.1 {status} Text\r\nETag: {tag}\r\nContent-Length: {length}\r\n\r\n");
    [head.as_bytes(), body].concat()
}

fn lock(state: &Mutex<State>) -> MutexGuard<'_, State> {
    state.lock().unwrap_or_else(PoisonError::into_inner)
}

const BUCKET: &str = "boss";
const NO_SUCH_KEY: &[u8] = b"<Error><Code>NoSuchKey</Code></Error>";
const MOST_VERSIONS: usize = 100;
/// Longer than the client keeps a connection.
const LONGEST_PAUSE: Duration = Duration::from_secs(90);

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the status, the tag and the body.
    fn ask(server: &StoreServer, method: &str, condition: &str, body: &str) -> [String; 3] {
        let text = format!(
            "{method} /{BUCKET}/web HTTP/1.1\r\n{condition}Content-Length: {}\r\n\r\n{body}",
            body.len()
        );
        let request = Request::read(&mut text.as_bytes()).expect("a request");
        let answer = lock(&server.state).carry_out(&request);
        let answer = String::from_utf8(answer).expect("text");
        let (head, body) = answer.split_once("\r\n\r\n").expect("a head");
        let tag = head.lines().find_map(|line| line.strip_prefix("ETag: ")).expect("a tag");
        [&head[9..12], tag, body].map(str::to_owned)
    }

    fn status(server: &StoreServer, condition: &str, body: &str) -> String {
        let [status, ..] = ask(server, "PUT", condition, body);
        status
    }

    #[test]
    fn a_write_lands_only_if_its_condition_is_met() {
        let server = StoreServer::start();
        assert_eq!(status(&server, "", "one"), "400", "a write without a condition");
        assert_eq!(status(&server, "If-Match: \"a\"\r\n", "one"), "404");
        let create = "if-none-match: *\r\n";
        let [first, tag, _] = ask(&server, "PUT", create, "one");
        assert_eq!(first, "200");
        assert_eq!(status(&server, create, "two"), "412");
        let change = format!("If-Match: {tag}\r\n");
        assert_eq!(status(&server, &change, "two"), "200");
        assert_eq!(status(&server, &change, "three"), "412");
        assert_eq!(ask(&server, "GET", "", "")[2], "two");
        server.restore(1);
        assert_eq!(ask(&server, "GET", "", "")[1..], [tag, "one".to_owned()]);
        server.delete("web");
        assert_eq!(ask(&server, "GET", "", "")[0], "404");
    }

    #[test]
    fn a_broken_store_forgets_or_ignores_the_condition() {
        let server = StoreServer::start();
        server.set(Mood::Forgets);
        assert_eq!(status(&server, "if-none-match: *\r\n", "one"), "200");
        assert_eq!(ask(&server, "GET", "", "")[0], "404");
        server.set(Mood::IgnoresConditions);
        for text in ["two", "three"] {
            assert_eq!(status(&server, "if-none-match: *\r\n", text), "200");
            assert_eq!(ask(&server, "GET", "", "")[2], text);
        }
        server.set(Mood::Refuses(403));
        assert_eq!(ask(&server, "GET", "", "")[0], "403");
    }
}
