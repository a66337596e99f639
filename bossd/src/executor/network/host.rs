//! What files tell about the network: the default route, how an interface treats addresses and
//! packets, and which virtual addresses the clusters on this server have.

use std::fs;
use std::path::Path;

use super::Placed;
use crate::executor::lock;
use crate::executor::record::Record;

/// How to read these facts. Tests replace it.
#[derive(Clone, Copy, Debug)]
pub(super) struct HostFiles {
    /// Returns the interface of the default route.
    pub(super) default_route: fn() -> Option<String>,
    /// Returns whether the other addresses of a subnet stay when the first one is removed from this
    /// interface.
    pub(super) keeps_subnet: fn(&str) -> bool,
    /// Returns the virtual addresses that the running bossd of all clusters on this server have
    /// recorded.
    pub(super) held: fn() -> Vec<Placed>,
}

impl HostFiles {
    pub(super) const REAL: Self = Self { default_route, keeps_subnet, held };
}

/// Returns whether this interface passes on IPv6 packets. Then neighbours are told that the host is
/// a router.
pub(super) fn forwards(interface: &str) -> bool {
    is_on(&format!("ipv6/conf/{interface}/forwarding"))
}

fn keeps_subnet(interface: &str) -> bool {
    let of = |which: &str| is_on(&format!("ipv4/conf/{which}/promote_secondaries"));
    of("all") || of(interface)
}

fn is_on(setting: &str) -> bool {
    fs::read_to_string(format!("/proc/sys/net/{setting}")).is_ok_and(|text| text.trim() != "0")
}

fn held() -> Vec<Placed> {
    held_below(Path::new("/run"))
}

/// Reads the run directories that the units of bossd have.
fn held_below(parent: &Path) -> Vec<Placed> {
    let Ok(entries) = fs::read_dir(parent) else { return Vec::new() };
    let is_of_bossd = |name: &str| name == "boss" || name.starts_with("boss@");
    let all = entries.flatten().filter(|entry| entry.file_name().to_str().is_some_and(is_of_bossd));
    let running = all.map(|entry| entry.path()).filter(|directory| lock::is_held(directory));
    let lines = running.flat_map(|directory| Record::of_addresses(&directory).read());
    lines.filter_map(|line| line.parse().ok()).collect()
}

fn default_route() -> Option<String> {
    // A file is missing if the kernel does not have this protocol.
    let read =
        |file: &str| fs::read_to_string(format!("/proc/self/net/{file}")).unwrap_or_default();
    default_of_v4(&read("route")).or_else(|| default_of_v6(&read("ipv6_route")))
}

/// Parses `/proc/net/route`. Each line has interface, destination, gateway, flags, references, use,
/// metric and mask.
fn default_of_v4(text: &str) -> Option<String> {
    let route = |line: &str| {
        let words: Vec<&str> = line.split_whitespace().collect();
        let [interface, destination, .., metric, mask, _, _, _] = words[..] else { return None };
        let is_default = destination == "00000000" && mask == "00000000";
        is_default.then_some((metric.parse::<u32>().ok()?, interface.to_owned()))
    };
    text.lines().filter_map(route).min().map(|(_, interface)| interface)
}

/// Parses `/proc/net/ipv6_route`. Each line has destination, its prefix length, source, its prefix
/// length, gateway, metric, references, use, flags and interface.
fn default_of_v6(text: &str) -> Option<String> {
    let route = |line: &str| {
        let words: Vec<&str> = line.split_whitespace().collect();
        let [_, length, _, _, _, metric, _, _, _, interface] = words[..] else { return None };
        // The kernel has a default route through "lo" that refuses everything.
        let is_default = length == "00" && interface != "lo";
        is_default.then_some((u32::from_str_radix(metric, 16).ok()?, interface.to_owned()))
    };
    text.lines().filter_map(route).min().map(|(_, interface)| interface)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_default_route_with_the_lowest_metric_counts() {
        let text = "Iface Destination Gateway Flags RefCnt Use Metric Mask MTU Window IRTT\n\
                    wlan0\t00000000\t010011AC\t0003\t0\t0\t600\t00000000\t0\t0\t0\n\
                    eth0\t00000000\t010011AC\t0003\t0\t0\t100\t00000000\t0\t0\t0\n\
                    eth1\t0000000A\t00000000\t0001\t0\t0\t0\t000000FF\t0\t0\t0\n";
        assert_eq!(default_of_v4(text).as_deref(), Some("eth0"));
        assert_eq!(default_of_v4(""), None);
    }

    #[test]
    fn only_a_running_bossd_holds_the_addresses_that_it_has_recorded() {
        let home = tempfile::tempdir().expect("a directory");
        let own = format!("{}\n", std::process::id());
        for (name, ip, lock) in [
            ("boss", "192.0.2.1", own.as_str()),
            ("boss@web", "192.0.2.2", own.as_str()),
            ("boss@ended", "192.0.2.3", ""),
            ("other", "192.0.2.4", own.as_str()),
        ] {
            let directory = home.path().join(name);
            fs::create_dir(&directory).expect("ours");
            fs::write(directory.join("lock"), lock).expect("ours");
            let lines = [format!("{ip}/32 eth0")];
            Record::of_addresses(&directory).keep(&lines).expect("ours");
        }
        let mut held: Vec<_> = held_below(home.path()).iter().map(ToString::to_string).collect();
        held.sort();
        assert_eq!(held, ["192.0.2.1/32 eth0", "192.0.2.2/32 eth0"]);
        assert!(held_below(&home.path().join("nowhere")).is_empty());
    }

    #[test]
    fn a_route_that_refuses_everything_is_no_default_route() {
        let [none, fe80] = ["0".repeat(32), format!("fe80{}1", "0".repeat(27))];
        let line = |gateway: &str, metric: &str, interface: &str| {
            format!(
                "{none} 00 {none} 00 {gateway} {metric} 00000001 00000000 00000003 {interface:>8}\n"
            )
        };
        let refuses = line(&none, "ffffffff", "lo");
        assert_eq!(default_of_v6(&refuses), None);
        let both = line(&fe80, "00000400", "eth0") + &refuses;
        assert_eq!(default_of_v6(&both).as_deref(), Some("eth0"));
    }
}
