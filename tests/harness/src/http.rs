//! The HTTP servers of nodes, and a client that only asks.

use std::collections::BTreeMap;
use std::fs::OpenOptions;
use std::io::{self, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::time::Duration;

use bossctl::playground::ports;

use crate::Bed;

/// How long a server may take.
const PATIENCE: Duration = Duration::from_secs(10);

/// What a server has answered.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Answer {
    pub status: u16,
    /// By name, in lower case.
    pub headers: BTreeMap<String, String>,
    pub body: String,
}

/// Gives each node a port for HTTP. Call this before the nodes start.
pub fn serve(bed: &Bed) -> Vec<SocketAddr> {
    let bind = |_| ports::reserve(TcpListener::bind).expect("a port");
    // All at once, so that no two nodes get the same one.
    let reserved: Vec<_> = (0..bed.size()).map(bind).collect();
    let addresses = reserved.iter().map(|port| port.local_addr().expect("bound"));
    let addresses: Vec<_> = addresses.collect();
    for (index, address) in addresses.iter().enumerate() {
        let path = bed.node(index).dir.join("node.toml");
        let mut file = OpenOptions::new().append(true).open(path).expect("there");
        write!(file, "\n[http]\nlisten = \"{address}\"\n").expect("writable");
    }
    addresses
}

/// Sends a request without a body.
pub fn ask(server: SocketAddr, method: &str, path: &str) -> io::Result<Answer> {
    exchange(server, &format!("{method} {path}"), "\r\n")
}

/// The same with a body.
pub fn post(server: SocketAddr, path: &str, body: &str) -> io::Result<Answer> {
    post_with(server, path, "", body)
}

/// The same with more header lines, each with its end.
pub fn post_with(server: SocketAddr, path: &str, headers: &str, body: &str) -> io::Result<Answer> {
    let rest = format!("{headers}Content-Length: {}\r\n\r\n{body}", body.len());
    exchange(server, &format!("POST {path}"), &rest)
}

/// `rest` follows the usual headers.
fn exchange(server: SocketAddr, line: &str, rest: &str) -> io::Result<Answer> {
    let mut stream = TcpStream::connect_timeout(&server, PATIENCE)?;
    stream.set_read_timeout(Some(PATIENCE))?;
    let request = format!("{line} HTTP/1.1\r\nHost: {server}\r\nConnection: close\r\n{rest}");
    stream.write_all(request.as_bytes())?;
    let mut text = String::new();
    stream.read_to_string(&mut text)?;
    parse(&text).ok_or_else(|| io::Error::new(io::ErrorKind::InvalidData, text))
}

fn parse(text: &str) -> Option<Answer> {
    let (head, body) = text.split_once("\r\n\r\n")?;
    let mut lines = head.split("\r\n");
    let status = lines.next()?.strip_prefix("HTTP/1.1 ")?.get(..3)?.parse().ok()?;
    let header = |line: &str| {
        let (name, value) = line.split_once(':')?;
        Some((name.to_lowercase(), value.trim().to_owned()))
    };
    let headers = lines.map(header).collect::<Option<_>>()?;
    Some(Answer { status, headers, body: body.to_owned() })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_answer_is_read_with_its_headers() {
        let read = parse("HTTP/1.1 503 Service Unavailable\r\nContent-Length: 3\r\n\r\nno\n");
        let headers = BTreeMap::from([("content-length".to_owned(), "3".to_owned())]);
        assert_eq!(read, Some(Answer { status: 503, headers, body: "no\n".to_owned() }));
        assert_eq!(parse("HTTP/1.1 200 OK\r\n"), None);
    }
}
