//! A small S3 on 127.0.0.1 that answers as a test wants it.

use std::collections::VecDeque;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener};
use std::sync::{Arc, Mutex, MutexGuard};
use std::thread;

use rustls::{ServerConfig, ServerConnection, StreamOwned};
use store::{Authorities, Client, Credentials, Kind, Place};

pub(crate) const CREDENTIALS: &str =
    "aws_access_key_id = AKID\naws_secret_access_key = hunter2\naws_session_token = hunter3\n";

pub(crate) struct Server {
    pub(crate) address: SocketAddr,
    state: Arc<Mutex<State>>,
}

#[derive(Default)]
pub(crate) struct State {
    object: Option<(String, Vec<u8>)>,
    writes: u32,
    pub(crate) ignores_conditions: bool,
    /// For the next requests.
    pub(crate) faults: VecDeque<Fault>,
    /// The answers to the next writes to the key that never has an object.
    pub(crate) for_missing: VecDeque<u16>,
    /// The heads of all requests.
    pub(crate) requests: Vec<String>,
    pub(crate) connections: usize,
    /// So many of the next connections get no answer at all.
    pub(crate) stalls: usize,
}

#[derive(Clone)]
pub(crate) enum Fault {
    /// Carries the request out and does not answer.
    Silent,
    /// Neither carries it out nor answers, like a firewall that has forgotten the connection.
    Drops,
    /// Answers this instead of carrying the request out.
    Says(String),
    /// The same, and closes the connection without saying so.
    SaysLast(String),
}

impl Server {
    /// With a configuration, the server speaks TLS.
    pub(crate) fn start(tls: Option<Arc<ServerConfig>>) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
        let address = listener.local_addr().expect("an address");
        let state = Arc::new(Mutex::new(State::default()));
        let shared = Arc::clone(&state);
        thread::spawn(move || {
            let mut stalled = Vec::new();
            for stream in listener.incoming() {
                let stream = stream.expect("a connection");
                let (state, tls) = (Arc::clone(&shared), tls.clone());
                lock(&state).connections += 1;
                if lock(&state).stalls > 0 {
                    lock(&state).stalls -= 1;
                    stalled.push(stream);
                    continue;
                }
                thread::spawn(move || match tls {
                    None => serve(stream, &state),
                    Some(tls) => {
                        let tls = ServerConnection::new(tls).expect("a configuration");
                        serve(StreamOwned::new(tls, stream), &state)
                    }
                });
            }
        });
        Self { address, state }
    }

    pub(crate) fn state(&self) -> MutexGuard<'_, State> {
        lock(&self.state)
    }

    pub(crate) fn client(&self) -> Client {
        let place = Place::parse(&format!("s3:http://{}/bucket/web", self.address)).unwrap();
        let credentials = Credentials::parse(CREDENTIALS, Kind::S3).unwrap();
        Client::new(place, Some(credentials), &Authorities::default()).unwrap()
    }
}

fn lock(state: &Mutex<State>) -> MutexGuard<'_, State> {
    state.lock().expect("no test panics with it")
}

/// Answers requests until the client closes the connection.
fn serve(stream: impl Read + Write, state: &Mutex<State>) -> Option<()> {
    let mut stream = BufReader::new(stream);
    loop {
        let (head, body) = read_request(&mut stream)?;
        let (answer, is_last) = lock(state).handle(head, body);
        stream.get_mut().write_all(answer.as_bytes()).ok()?;
        stream.get_mut().flush().ok()?;
        if is_last {
            return None;
        }
    }
}

fn read_request(stream: &mut impl BufRead) -> Option<(String, Vec<u8>)> {
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        if stream.read_line(&mut head).ok()? == 0 {
            return None;
        }
    }
    let length = header(&head, "content-length").map_or(0, |it| it.parse().expect("a number"));
    let mut body = vec![0; length];
    stream.read_exact(&mut body).ok()?;
    Some((head, body))
}

impl State {
    /// Returns the answer, and whether the connection ends with it.
    fn handle(&mut self, head: String, body: Vec<u8>) -> (String, bool) {
        let fault = self.faults.pop_front();
        let answer = match fault {
            None => (self.carry_out(&head, body), false),
            Some(Fault::Silent) => {
                self.carry_out(&head, body);
                (String::new(), false)
            }
            Some(Fault::Drops) => (String::new(), false),
            Some(Fault::Says(text)) => (text, false),
            Some(Fault::SaysLast(text)) => (text, true),
        };
        self.requests.push(head);
        answer
    }

    fn carry_out(&mut self, head: &str, body: Vec<u8>) -> String {
        if head.contains(".missing HTTP/") {
            let status = head.starts_with("PUT ").then(|| self.for_missing.pop_front()).flatten();
            return status.map_or_else(no_such_key, |status| answer(status, "\"1\"", ""));
        }
        if head.starts_with("GET ") {
            return match &self.object {
                Some((tag, bytes)) => answer(200, tag, &String::from_utf8_lossy(bytes)),
                None => no_such_key(),
            };
        }
        let tag = self.object.as_ref().map(|(tag, _)| tag.as_str());
        let fits = match header(head, "if-match") {
            Some(wanted) => tag == Some(wanted),
            None => tag.is_none() && header(head, "if-none-match") == Some("*"),
        };
        if !fits && !self.ignores_conditions {
            return answer(412, "", "<Error><Code>PreconditionFailed</Code></Error>");
        }
        self.writes += 1;
        let tag = format!("\"{}\"", self.writes);
        let done = answer(200, &tag, "");
        self.object = Some((tag, body));
        done
    }
}

fn no_such_key() -> String {
    answer(404, "", "<Error><Code>NoSuchKey</Code></Error>")
}

pub(crate) fn answer(status: u16, tag: &str, body: &str) -> String {
    format!("HTTP/1.1 {status} Text\r\nETag: {tag}\r\nContent-Length: {}\r\n\r\n{body}", body.len())
}

fn header<'a>(head: &'a str, name: &str) -> Option<&'a str> {
    head.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(": "))
}
