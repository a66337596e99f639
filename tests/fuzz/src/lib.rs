//! The fuzz targets: one function each, which accepts any bytes and panics if a guarantee is
//! broken. The binaries run them with libFuzzer. The tests of this crate run them on the committed
//! inputs, without libFuzzer.
//!
//! ```text
//! node        one Node among 1 to 5 members, each of which gets every message
//! trio        three Nodes with their executors; the bytes control network and disks
//! permit      the permit machine of the executor (X1 to X6)
//! wire        frames between electors, their Hello, forwarded commands
//! state_file  the state file: any text, damaged files, with a valid checksum
//! config      cluster.toml and node.toml
//! control     Varlink, and how bossd handles a call
//! ipc         the messages between elector and executor
//! http        requests of browsers, load balancers and monitoring
//! keepalived  keepalived.conf with the files that it includes, and what it means
//! ```
#![forbid(unsafe_code)]

pub mod config;
pub mod control;
pub mod draw;
pub mod http;
pub mod ipc;
pub mod keepalived;
pub mod node;
pub mod permit;
pub mod sabotage;
pub mod state_file;
pub mod trio;
pub mod values;
pub mod wire;

#[derive(Clone, Copy, Debug)]
pub struct Target {
    /// The name of its directory in `corpus`.
    pub name: &'static str,
    /// Accepts any bytes and panics on a finding.
    pub run: fn(&[u8]),
}

pub const TARGETS: [Target; 10] = [
    Target { name: "node", run: node::run },
    Target { name: "trio", run: trio::run },
    Target { name: "permit", run: permit::run },
    Target { name: "wire", run: wire::run },
    Target { name: "state_file", run: state_file::run },
    Target { name: "config", run: config::run },
    Target { name: "control", run: control::run },
    Target { name: "ipc", run: ipc::run },
    Target { name: "http", run: http::run },
    Target { name: "keepalived", run: keepalived::run },
];
