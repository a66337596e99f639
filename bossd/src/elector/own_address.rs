//! Finds the address to listen on. A server that is starting may not have it yet: the network may
//! not be ready although systemd reports "online", an IPv6 address is checked for duplicates first,
//! and the name service may be starting too. So the elector waits for the address. If it gives up,
//! it ends with a status after which the service manager starts it again, because after a power
//! failure no operator is there to do so.
//!
//! The installers of some systems map the host's own name to 127.0.1.1 in /etc/hosts. A member with
//! that name as its address would listen where no other server can reach it, so it then listens on
//! all addresses.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};

use control::host::lacking;
use election::{Member, Span};
use tracing::{info, warn};

use super::look_ups::LookUps;
use super::peers::own_addresses;
use crate::clock;
use crate::config::{Config, NodeConfig, nowhere};
use crate::ipc::{Sender, ToExecutor};
use crate::journal;
use crate::state::directory::own_entry;
use crate::state::settings_copy::SettingsCopy;

/// Short enough for an operator at a terminal who has mistyped the address.
const PATIENCE: Span = Span::from_secs(10);
/// The check for duplicates takes up to two seconds by default. It does not end without a carrier.
const FOR_IPV6: Span = Span::from_secs(5);
/// The time between two attempts, each of which also sends the executor a sign of life.
const EVERY: Span = Span::from_millis(500);

/// The addresses that this node may listen on. The first one that belongs to this host counts.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct ListenAddresses {
    addresses: Vec<String>,
    /// These are this member's addresses, and the operator has not chosen another one.
    are_members: bool,
}

impl ListenAddresses {
    /// If cluster.toml has another address of this member than the running cluster, either can be
    /// outdated: a command has changed the address, or the operator has edited the file. Without a
    /// state directory, the `copy` of the cluster's settings has the former.
    pub(super) fn of(config: &Config, copy: Option<&str>) -> Self {
        let NodeConfig { name, listen, state_directory, .. } = &config.node;
        let address = |me: &Member| me.address.to_string();
        let known = own_entry(state_directory, name).as_ref().map(address);
        let known = known.or_else(|| SettingsCopy::parse(copy?, name)?.address_of(name));
        // A former attached observer has no real address in its own list.
        let known = known.filter(|address| *address != nowhere());
        let listed = config.cluster.state.members.find(name).map(address);
        let mut addresses: Vec<String> = known.into_iter().chain(listed).collect();
        addresses.dedup();
        if addresses.contains(listen) {
            Self { addresses, are_members: true }
        } else {
            Self { addresses: vec![listen.clone()], are_members: false }
        }
    }

    pub(super) fn ports(&self) -> impl Iterator<Item = u16> {
        let port = |address: &String| address.rsplit_once(':')?.1.parse().ok();
        self.addresses.iter().filter_map(port)
    }
}

/// Waits until one of the addresses belongs to this host, and returns the address to listen on.
pub(super) async fn listen_address(
    config: &Config,
    own: &ListenAddresses,
    look_ups: &LookUps,
    executor: &Sender<ToExecutor>,
) -> Result<SocketAddr, io::Error> {
    let (mut listen, mut found) = wait_for_address(&own.addresses, look_ups, executor).await?;
    if found.is_ipv4() && wait_for_ipv6(listen, look_ups, executor).await {
        look_ups.forget(listen);
        (listen, found) = wait_for_address(&own.addresses, look_ups, executor).await?;
    }
    if let Some(ip) = lacking(&found.to_string()) {
        warn!(
            "[node] listen = \"{listen}\": {ip} is not an address of this host, but the system allows \
             a socket there. If no member connects, correct the address and restart bossd"
        );
    }
    let members = &config.cluster.state.members;
    // If the operator wrote the loopback address, or a name that is not the member's address, it is
    // intended.
    let is_by_name = own.are_members && listen.parse::<SocketAddr>().is_err();
    if !is_by_name || !found.ip().is_loopback() {
        return Ok(found);
    }
    let others =
        members.iter().filter(|(name, it)| **name != config.node.name && !it.address.is_store());
    let others: Vec<_> = others.map(|(_, member)| member.address.to_string()).collect();
    let Some(all) = unspecified_address(&others, look_ups).await else { return Ok(found) };
    info!(
        "{listen}, the address of this member, resolves to {} on this server (/etc/hosts), where \
         no other server can reach it: listening on all addresses",
        found.ip()
    );
    Ok(SocketAddr::new(all, found.port()))
}

/// Returns the unspecified address of the IP version by which the first member on another host is
/// reached. If that is not known yet, it is the one for both versions. Returns `None` if all members are
/// on this host.
async fn unspecified_address(others: &[String], look_ups: &LookUps) -> Option<IpAddr> {
    for other in others {
        let found = look_ups.addresses_within(other, BRIEFLY).await.unwrap_or_default();
        if found.is_empty() || found.iter().any(|address| !address.ip().is_loopback()) {
            let (v4, v6) = (Ipv4Addr::UNSPECIFIED.into(), Ipv6Addr::UNSPECIFIED.into());
            let is_v6 = found.iter().all(SocketAddr::is_ipv6) && UdpSocket::bind((v6, 0)).is_ok();
            return Some(if is_v6 { v6 } else { v4 });
        }
    }
    None
}

/// Waits until one of the addresses belongs to this host.
async fn wait_for_address<'a>(
    addresses: &'a [String],
    look_ups: &LookUps,
    executor: &Sender<ToExecutor>,
) -> Result<(&'a str, SocketAddr), io::Error> {
    let give_up = clock::now().plus(PATIENCE);
    let listen = addresses.join("\" or \"");
    let mut looking = Box::pin(first_of_this_host(addresses, look_ups));
    let mut logged = false;
    let mut error = io::Error::from(io::ErrorKind::TimedOut);
    loop {
        tokio::select! {
            biased;
            found = looking.as_mut() => match found {
                Ok(found) => return Ok(found),
                Err(why) => {
                    error = why;
                    let _ = clock::pause(EVERY).await;
                    looking = Box::pin(first_of_this_host(addresses, look_ups));
                }
            },
            // A name server that does not answer delays the look-up, so this does not wait for it.
            _ = clock::pause(EVERY) => {}
        }
        if !std::mem::replace(&mut logged, true) {
            warn!(
                message_id = journal::WAITS_FOR_ADDRESS,
                "[node] listen = \"{listen}\": {error}. Waiting for it up to {PATIENCE}"
            );
        }
        let status = format!("waits for its address: [node] listen = \"{listen}\": {error}");
        executor.send(ToExecutor::Status(status));
        if give_up.over_when_either(clock::now()) {
            return Err(error);
        }
    }
}

/// Waits while the system checks an IPv6 address of this name for duplicates. Until then, a look-up has IPv4
/// first, and the other members would listen on IPv6. Returns whether one is usable.
async fn wait_for_ipv6(listen: &str, look_ups: &LookUps, executor: &Sender<ToExecutor>) -> bool {
    let found = look_ups.addresses_within(listen, BRIEFLY).await.unwrap_or_default();
    let is_own = |ip: &IpAddr| ip.is_ipv6() && own_addresses().iter().any(|own| own.ip == *ip);
    let Some(ip) = found.iter().map(SocketAddr::ip).find(is_own) else { return false };
    let give_up = clock::now().plus(FOR_IPV6);
    if check_ip(ip).is_err() {
        info!("{listen} also has the address {ip}, which is not ready: waiting up to {FOR_IPV6}");
    }
    while check_ip(ip).is_err() {
        if give_up.over_when_either(clock::now()) {
            return false;
        }
        executor.send(ToExecutor::Status(format!("waits for its address {ip}")));
        let _ = clock::pause(EVERY).await;
    }
    true
}

/// The time limit for the look-up of each other member before this node listens.
const BRIEFLY: Span = Span::from_millis(500);

/// Returns the first address that belongs to this host, or the last error.
async fn first_of_this_host<'a>(
    addresses: &'a [String],
    look_ups: &LookUps,
) -> io::Result<(&'a str, SocketAddr)> {
    let mut error = io::Error::from(io::ErrorKind::AddrNotAvailable);
    for listen in addresses {
        match check_address(listen, look_ups).await {
            // With `ip_nonlocal_bind`, the system allows each of them.
            Ok(found) if addresses.len() > 1 && lacking(&found.to_string()).is_some() => {}
            Ok(found) => return Ok((listen.as_str(), found)),
            Err(why) => error = why,
        }
    }
    Err(error)
}

/// Returns whether the system allows a socket on this address. The port is not checked.
async fn check_address(listen: &str, look_ups: &LookUps) -> io::Result<SocketAddr> {
    let addresses = look_ups.addresses(listen).await.map_err(io::Error::other)?;
    let address = *addresses.first().ok_or(io::ErrorKind::AddrNotAvailable)?;
    let is_name = listen.parse::<SocketAddr>().is_err();
    match check_ip(address.ip()) {
        Err(error) if is_name => {
            Err(io::Error::new(error.kind(), format!("{}: {error}", address.ip())))
        }
        checked => checked.map(|()| address),
    }
}

fn check_ip(ip: IpAddr) -> io::Result<()> {
    match UdpSocket::bind((ip, 0)) {
        Err(error) if error.kind() == io::ErrorKind::AddrNotAvailable => Err(error),
        // The listening socket reports all other errors.
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use election::{
        Address, ClusterId, ClusterState, HardState, Incarnation, Kind, Member, Members, NodeId,
        Policy, Profile, Term, Timing, Version,
    };

    use super::*;
    use crate::config::{self, Source, Sources};
    use crate::state::own_address::with_own_address;
    use crate::state::settings_copy;
    use crate::state::state_file::{Stored, render};

    #[tokio::test]
    async fn only_an_address_of_this_host_is_accepted() {
        let look_ups = crate::elector::look_ups::tests::here();
        let here = check_address("127.0.0.1:7", &look_ups).await.expect("the loopback is up");
        assert_eq!(here, "127.0.0.1:7".parse().expect("an address"));
        let elsewhere = check_address("192.0.2.1:7", &look_ups).await;
        let kind = elsewhere.expect_err("for documentation").kind();
        assert_eq!(kind, io::ErrorKind::AddrNotAvailable);
        // The member has moved, and one of its two addresses is outdated.
        let both = ["192.0.2.1:7", "127.0.0.1:8"].map(str::to_owned);
        let (listen, _) = first_of_this_host(&both, &look_ups).await.expect("one is of this host");
        assert_eq!(listen, "127.0.0.1:8");
    }

    #[test]
    fn a_member_that_moved_tries_its_address_in_the_cluster_and_that_in_its_file() {
        let home = tempfile::tempdir().expect("a directory");
        // The configuration of alpha, with this member in cluster.toml and these lines in node.toml.
        let config = |member: &str, lines: &str| {
            let source = |path: &str, text: String| Source { path: path.into(), text };
            let list = format!("[[member]]\nname = \"{member}\"\naddress = \"10.0.0.1:7\"\n");
            let node = format!("[node]\nstate-directory = \"{}\"\n", home.path().display());
            let sources = Sources {
                cluster: source("cluster.toml", format!("[cluster]\nname = \"web\"\n{list}")),
                node: Some(source("node.toml", format!("{node}{lines}"))),
                directory: "/etc/boss".into(),
                own_address: None,
            };
            config::parse(&with_own_address(sources, "alpha"), "alpha")
        };
        let addresses = |lines: &str| {
            let config = config("alpha", lines).expect("valid");
            let ListenAddresses { addresses, are_members } = ListenAddresses::of(&config, None);
            (addresses.join(" "), are_members)
        };
        assert_eq!(addresses(""), ("10.0.0.1:7".to_owned(), true));
        assert!(config("beta", "").is_err(), "alpha is not a member");

        let alpha = NodeId::new("alpha");
        let address = Address::Ip(([10, 0, 0, 9], 7).into());
        let members = Members::new([(alpha.clone(), Member::new(address, Kind::Voter, 0))]);
        let (timing, policy) = (Timing::of(Profile::Lan), Policy::default());
        let state = ClusterState {
            version: Version { term: Term(4), index: 1 },
            ..ClusterState::unborn(members.expect("valid"), timing, policy)
        };
        let voters = election::LastVoters::of(&state);
        let copy = settings_copy::text(&[ClusterId(7)], &voters, "web", &state);
        let found = ListenAddresses::of(&config("alpha", "").expect("valid"), Some(&copy));
        assert_eq!(found.addresses, ["10.0.0.9:7", "10.0.0.1:7"], "the state directory is lost");
        let stored = Stored {
            generation: 1,
            cluster: ClusterId(7),
            node: alpha,
            incarnation: Incarnation(1),
            hard: HardState { term: Term(4), ..HardState::unborn(state) },
        };
        std::fs::write(home.path().join("state"), render(&stored)).expect("writable");
        assert_eq!(addresses(""), ("10.0.0.9:7 10.0.0.1:7".to_owned(), true));
        assert_eq!(addresses("listen = \"10.0.0.5:7\"\n"), ("10.0.0.5:7".to_owned(), false));
        // The state proves that alpha is a member, although cluster.toml does not list it.
        assert_eq!(config("beta", "").expect("valid").node.listen, "10.0.0.9:7");
    }

    #[tokio::test]
    async fn a_node_listens_on_all_addresses_if_a_member_is_on_another_host() {
        let look_ups = crate::elector::look_ups::tests::here();
        let unspecified_address = async |others: &[&str]| {
            let others: Vec<_> = others.iter().map(|other| (*other).to_owned()).collect();
            super::unspecified_address(&others, &look_ups).await
        };
        assert_eq!(
            unspecified_address(&["127.0.0.1:7", "[::1]:7"]).await,
            None,
            "all are on one host"
        );
        assert_eq!(unspecified_address(&[]).await, None);
        assert_eq!(
            unspecified_address(&["127.0.0.1:7", "192.0.2.1:7"]).await,
            Some(Ipv4Addr::UNSPECIFIED.into())
        );
        assert_eq!(
            unspecified_address(&["[2001:db8::1]:7"]).await,
            Some(Ipv6Addr::UNSPECIFIED.into())
        );
        // A name that cannot be looked up now does not count as a name of this host.
        assert!(unspecified_address(&["no port"]).await.is_some());
    }
}
