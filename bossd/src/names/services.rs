//! Looks up SRV records, for which the system's resolver has no function. Like the resolver, this
//! asks the name servers in `/etc/resolv.conf` in turn. The host names in the records go to the
//! system's resolver, so that its other sources count too.

use std::cmp::Reverse;
use std::fs;
use std::io::{self, ErrorKind, Read, Write};
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr, TcpStream, ToSocketAddrs, UdpSocket};
use std::thread;
use std::time::Duration;

use simple_dns::rdata::RData;
use simple_dns::{CLASS, Name, Packet, PacketFlag, Question, RCODE, TYPE, header_buffer};
use uuid::Uuid;

use super::best;

/// Returns the addresses of all servers in the SRV records of `name`.
pub(super) fn addresses(name: &str) -> Result<Vec<SocketAddr>, String> {
    let servers = name_servers(&fs::read_to_string(RESOLV_CONF).unwrap_or_default());
    let targets = targets(name, &servers)?;
    // A server whose name is unknown does not hide the others.
    let look_up =
        |host: &str, port| (host, port).to_socket_addrs().map_or_default(Iterator::collect);
    let found = best(side_by_side(&targets, &look_up), MOST_ADDRESSES);
    if found.is_empty() {
        let hosts: Vec<_> = targets.into_iter().map(|(host, _)| host).collect();
        return Err(format!("no host in its SRV records has an address: {}", hosts.join(", ")));
    }
    Ok(found)
}

/// Looks the first hosts up at the same time. Each look-up waits five seconds for a name server that is
/// dead, so two in a row would be too late.
fn side_by_side(
    targets: &[(String, u16)],
    look_up: &(impl Fn(&str, u16) -> Vec<SocketAddr> + Sync),
) -> Vec<SocketAddr> {
    thread::scope(|scope| {
        let threads = targets.iter().take(MOST_ADDRESSES).filter_map(|(host, port)| {
            thread::Builder::new().spawn_scoped(scope, || look_up(host, *port)).ok()
        });
        let threads: Vec<_> = threads.collect();
        threads.into_iter().flat_map(|thread| thread.join().unwrap_or_default()).collect()
    })
}

/// Returns the name servers in a resolv.conf, or the one on this host if it lists none, as the
/// system's resolver does.
fn name_servers(resolv_conf: &str) -> Vec<SocketAddr> {
    let words = resolv_conf.lines().map(str::split_whitespace);
    let addresses = words.filter_map(|mut words| {
        let address = words.next().filter(|word| *word == "nameserver").and(words.next())?;
        // The address can end with an interface, which only the system's resolver can read.
        (address, DNS_PORT).to_socket_addrs().ok()?.next()
    });
    let found: Vec<_> = addresses.collect();
    if found.is_empty() { vec![(Ipv4Addr::LOCALHOST, DNS_PORT).into()] } else { found }
}

/// Returns the hosts and ports in the SRV records of `name`, the preferred ones first.
fn targets(name: &str, servers: &[SocketAddr]) -> Result<Vec<(String, u16)>, String> {
    let query = query(name)?;
    let mut why = String::new();
    for server in servers.iter().cycle().take(servers.len() * ATTEMPTS) {
        let answer = ask(*server, &query).map_err(|error| match error.kind() {
            ErrorKind::WouldBlock | ErrorKind::TimedOut => "does not answer".to_owned(),
            _ => error.to_string(),
        });
        match answer.and_then(|reply| records(&reply)) {
            Ok(found) if found.is_empty() => return Err("it has no SRV records".to_owned()),
            Ok(found) => return Ok(found),
            Err(error) => why = format!("name server {}: {error}", server.ip()),
        }
    }
    Err(why)
}

fn query(name: &str) -> Result<Vec<u8>, String> {
    let [high, low, ..] = *Uuid::new_v4().as_bytes();
    let mut packet = Packet::new_query(u16::from_be_bytes([high, low]));
    packet.set_flags(PacketFlag::RECURSION_DESIRED);
    let name = Name::new(name).map_err(|error| error.to_string())?;
    packet.questions.push(Question::new(name, TYPE::SRV.into(), CLASS::IN.into(), false));
    packet.build_bytes_vec().map_err(|error| error.to_string())
}

/// Sends a query to one name server and returns its reply.
fn ask(server: SocketAddr, query: &[u8]) -> io::Result<Vec<u8>> {
    let any: SocketAddr = if server.is_ipv4() {
        (Ipv4Addr::UNSPECIFIED, 0).into()
    } else {
        (Ipv6Addr::UNSPECIFIED, 0).into()
    };
    let socket = UdpSocket::bind(any)?;
    socket.connect(server)?;
    socket.set_read_timeout(Some(PATIENCE))?;
    socket.send(query)?;
    let mut buffer = [0; LONGEST_DATAGRAM];
    loop {
        let length = socket.recv(&mut buffer)?;
        let reply = &buffer[..length];
        // A reply to another query, or a forged one, has another id.
        if header_buffer::id(reply).ok() != header_buffer::id(query).ok() {
            continue;
        }
        let is_cut = header_buffer::has_flags(reply, PacketFlag::TRUNCATION).unwrap_or(false);
        return if is_cut { ask_by_tcp(server, query) } else { Ok(reply.to_vec()) };
    }
}

/// Asks again, for a reply that does not fit into a datagram.
fn ask_by_tcp(server: SocketAddr, query: &[u8]) -> io::Result<Vec<u8>> {
    let mut stream = TcpStream::connect_timeout(&server, PATIENCE)?;
    stream.set_read_timeout(Some(PATIENCE))?;
    let length = u16::try_from(query.len()).map_err(io::Error::other)?;
    stream.write_all(&[&length.to_be_bytes()[..], query].concat())?;
    let mut length = [0; 2];
    stream.read_exact(&mut length)?;
    let mut reply = vec![0; u16::from_be_bytes(length).into()];
    stream.read_exact(&mut reply)?;
    Ok(reply)
}

/// Reads the SRV records in a reply. There are none if the name does not exist.
fn records(reply: &[u8]) -> Result<Vec<(String, u16)>, String> {
    let packet = Packet::parse(reply).map_err(|error| format!("its reply is invalid: {error}"))?;
    if !matches!(packet.rcode(), RCODE::NoError | RCODE::NameError) {
        return Err(format!("it refuses to answer ({:?})", packet.rcode()));
    }
    let records = packet.answers.iter().filter_map(|record| match &record.rdata {
        // The target "." means that no server has this service.
        RData::SRV(record) if !record.target.get_labels().is_empty() => Some(record),
        _ => None,
    });
    let mut records: Vec<_> = records.collect();
    records.sort_by_key(|record| (record.priority, Reverse(record.weight)));
    Ok(records.into_iter().map(|record| (record.target.to_string(), record.port)).collect())
}

const RESOLV_CONF: &str = "/etc/resolv.conf";
const DNS_PORT: u16 = 53;
/// The resolver's default is five seconds. A look-up as a whole has ten.
const PATIENCE: Duration = Duration::from_secs(2);
const ATTEMPTS: usize = 2;
/// Without an extension of DNS, a reply has at most 512 bytes.
const LONGEST_DATAGRAM: usize = 4_096;
/// The largest cluster has more members, but a few of them are enough to find the others.
const MOST_ADDRESSES: usize = 64;

#[cfg(test)]
mod tests {
    use std::net::TcpListener;
    use std::sync::{Condvar, Mutex};

    use simple_dns::rdata::SRV;
    use simple_dns::{QTYPE, ResourceRecord};

    use super::*;

    /// The target and the port of a record.
    type Host = (&'static str, u16);

    /// Binds one port for UDP and TCP. A port that is free for one of them may be taken for the other.
    fn on_one_port() -> (UdpSocket, TcpListener) {
        let both = |_| {
            let streams = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("the loopback is up");
            let datagrams = UdpSocket::bind(streams.local_addr().expect("bound")).ok()?;
            Some((datagrams, streams))
        };
        (0..1_000).find_map(both).expect("a port that is free for both")
    }

    /// A name server on the loopback address that answers one query, by datagram or by TCP.
    fn name_server(code: RCODE, by_tcp: bool, hosts: &'static [Host]) -> SocketAddr {
        let (datagrams, streams) = on_one_port();
        let at = datagrams.local_addr().expect("bound");
        thread::spawn(move || {
            let mut buffer = [0; 512];
            let (length, from) = datagrams.recv_from(&mut buffer).expect("a query");
            let query = Packet::parse(&buffer[..length]).expect("a query");
            let name = query.questions[0].qname.clone();
            assert_eq!(query.questions[0].qtype, QTYPE::TYPE(TYPE::SRV));
            let mut reply = Packet::new_reply(query.id());
            *reply.rcode_mut() = code;
            if by_tcp {
                reply.set_flags(PacketFlag::TRUNCATION);
                datagrams.send_to(&reply.build_bytes_vec().expect("short"), from).expect("sent");
                reply.remove_flags(PacketFlag::TRUNCATION);
            }
            let ranked: Vec<_> = (0..).zip(hosts).collect();
            for (priority, (host, port)) in ranked.into_iter().rev() {
                let target = Name::new(host).expect("a name");
                let record = RData::SRV(SRV { priority, weight: 0, port: *port, target });
                reply.answers.push(ResourceRecord::new(name.clone(), CLASS::IN, 1, record));
            }
            let bytes = reply.build_bytes_vec_compressed().expect("short");
            if by_tcp {
                let (mut stream, _) = streams.accept().expect("a client");
                let length = u16::try_from(bytes.len()).expect("short").to_be_bytes();
                stream.read_exact(&mut [0; 2]).expect("a query");
                stream.write_all(&[&length[..], &bytes].concat()).expect("sent");
                // Closing it with unread data would discard the reply.
                drop(stream.read(&mut [0; 512]));
            } else {
                datagrams.send_to(&bytes, from).expect("sent");
            }
        });
        at
    }

    const NAME: &str = "_boss._udp.example.net";
    const HOSTS: &[Host] = &[("alpha.example.net", 26_770), ("beta.example.net", 7)];
    const NO_RECORDS: &[Host] = &[];
    const NO_SERVICE: &[Host] = &[(".", 0)];

    #[test]
    fn the_records_are_returned_in_their_order_also_if_they_need_a_stream() {
        let wanted: Vec<_> = HOSTS.iter().map(|(host, port)| ((*host).to_owned(), *port)).collect();
        for by_tcp in [false, true] {
            let server = name_server(RCODE::NoError, by_tcp, HOSTS);
            assert_eq!(targets(NAME, &[server]), Ok(wanted.clone()), "by TCP: {by_tcp}");
        }
    }

    #[test]
    fn a_name_server_that_fails_is_passed_over_and_one_that_knows_no_record_is_believed() {
        let broken = name_server(RCODE::ServerFailure, false, &[]);
        let works = name_server(RCODE::NoError, false, HOSTS);
        assert_eq!(targets(NAME, &[broken, works]).map(|found| found.len()), Ok(2));
        for (code, hosts) in [(RCODE::NameError, NO_RECORDS), (RCODE::NoError, NO_SERVICE)] {
            let empty = name_server(code, false, hosts);
            assert_eq!(targets(NAME, &[empty]), Err("it has no SRV records".to_owned()));
        }
    }

    #[test]
    fn no_host_waits_for_the_look_up_of_another_one() {
        let (begun, has_begun) = (Mutex::new(0), Condvar::new());
        let look_up = |_: &str, port| {
            let mut begun = begun.lock().expect("whole");
            *begun += 1;
            has_begun.notify_all();
            let waited = has_begun.wait_timeout_while(begun, PATIENCE * 10, |begun| *begun < 2);
            let is_late = waited.expect("whole").1.timed_out();
            if is_late { Vec::new() } else { vec![(Ipv4Addr::LOCALHOST, port).into()] }
        };
        let found = side_by_side(&[("a".to_owned(), 7), ("b".to_owned(), 8)], &look_up);
        assert_eq!(found.iter().map(SocketAddr::port).collect::<Vec<_>>(), [7, 8]);
    }

    #[test]
    fn the_name_servers_are_those_of_the_system() {
        let text = "# nameserver 192.0.2.9\nsearch example.net\nnameserver 192.0.2.1\n\
                    nameserver 2001:db8::1\noptions edns0 trust-ad\n";
        let found: Vec<_> = name_servers(text).iter().map(ToString::to_string).collect();
        assert_eq!(found, ["192.0.2.1:53", "[2001:db8::1]:53"]);
        assert_eq!(name_servers(""), ["127.0.0.1:53".parse().expect("an address")]);
    }
}
