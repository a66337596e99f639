//! Clients that are slow, greedy or many. The election notices none of them, and load balancers are
//! answered meanwhile.

use std::time::Instant;

use nix::sys::resource::{Resource, getrlimit, setrlimit};

use super::*;

/// More than the server and its backlog hold.
const MANY: u64 = 1000;

/// Lets this process open so many connections, besides those of other tests.
fn may_open_many() {
    let (soft, hard) = getrlimit(Resource::RLIMIT_NOFILE).expect("readable");
    let wanted = 2 * MANY;
    if soft < wanted {
        assert!(hard >= wanted, "the limit for open files is {hard}: {wanted} are needed");
        setrlimit(Resource::RLIMIT_NOFILE, wanted, hard).expect("below the hard limit");
    }
}

/// Sends one byte a second, until the server has had enough. Returns its answer and the time.
fn dawdle(server: SocketAddr) -> (String, Duration) {
    let mut stream = TcpStream::connect(server).expect("it listens");
    // While there is no answer, a read is the pause between two bytes.
    stream.set_read_timeout(Some(Duration::from_secs(1))).expect("a socket");
    let begun = Instant::now();
    let mut answer = [0; 100];
    for byte in b"GET /status.json HTTP/1.1\r\n" {
        stream.write_all(&[*byte]).expect("taken");
        if let Ok(count) = stream.read(&mut answer) {
            return (String::from_utf8_lossy(&answer[..count]).into_owned(), begun.elapsed());
        }
    }
    panic!("the server waits for ever");
}

/// Asks for documents without reading any. Returns when the server has ended the connection.
fn flood(server: SocketAddr) {
    let mut stream = TcpStream::connect(server).expect("it listens");
    let host = format!("Host: {server}\r\n\r\n");
    let requests = format!("GET /openapi.json HTTP/1.1\r\n{host}").repeat(100);
    while stream.write_all(requests.as_bytes()).is_ok() {}
}

#[test]
fn no_client_disturbs_the_election_or_other_clients() {
    may_open_many();
    let (mut bed, servers) = start();
    let boss = bed.boss();
    let server = servers[boss.index];
    let is_served = |while_others: &str| {
        for _ in 0..100 {
            let answer = ask(server, "GET", "/boss").expect(while_others);
            assert_eq!(answer.status, 200, "{while_others}: {answer:?}");
        }
    };
    let slow = thread::spawn(move || dawdle(server));
    let greedy = thread::spawn(move || flood(server));
    is_served("one sends a byte a second, and one does not read");
    let (answer, took) = slow.join().expect("no panic");
    assert!(answer.starts_with("HTTP/1.1 408 "), "{answer}");
    assert!(took < Duration::from_secs(8), "it was cut off after {took:?}");
    greedy.join().expect("no panic");

    let many: Result<Vec<_>, _> = (0..MANY).map(|_| TcpStream::connect(server)).collect();
    let many = many.expect("the server takes them");
    is_served("a thousand are connected");
    drop(many);

    let status = bed.status_of(boss.index);
    let lease_us = status.timing.lease_ms * 1_000;
    assert!(status.max_loop_gap_us < lease_us, "{} us", status.max_loop_gap_us);
    bed.agree_on(&boss);
    bed.judge(Some(&boss));
}
