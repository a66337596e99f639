//! Checks the requirements: root, and programs of other packages. The bench installs nothing.

use std::path::Path;

use nix::unistd::geteuid;

use crate::contender::{ETCD, ETCDCTL, KEEPALIVED};
use crate::field::Settings;
use crate::installed::FAMILY;

/// Returns a sentence for each missing requirement.
pub fn missing(settings: &Settings) -> Vec<String> {
    let mut missing = Vec::new();
    if !geteuid().is_root() {
        missing.push("namespaces need root".to_owned());
    }
    let tools = [("ip", "iproute2"), ("nft", "nftables"), ("strace", "strace")];
    for (program, package) in tools {
        let found = PATH.iter().any(|at| Path::new(at).join(program).is_file());
        if !found {
            missing.push(format!("{program} (package {package})"));
        }
    }
    let others = [
        ("keepalived", KEEPALIVED, "keepalived"),
        ("etcd", ETCD, "etcd-server"),
        ("etcd", ETCDCTL, "etcd-client"),
    ];
    for (family, program, package) in others {
        if settings.has(family) && !Path::new(program).is_file() {
            missing
                .push(format!("{program} (package {package}), or --contenders without {family}"));
        }
    }
    missing
}

/// Returns why no host with the package can be booted, if one is wanted.
pub fn missing_to_boot(settings: &Settings) -> Option<String> {
    let why = settings.has(FAMILY).then(systemd::obstacle)?.err()?;
    Some(format!("{why}; or --contenders without {FAMILY}"))
}

const PATH: [&str; 4] = ["/usr/sbin", "/usr/bin", "/sbin", "/bin"];
