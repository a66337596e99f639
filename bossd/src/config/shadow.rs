//! `bossd --shadow`: runs the same configuration without any effect. A shadow keeps its state and
//! its record of effects in separate directories, so that neither a shadow nor a real bossd reads
//! the other's. Lock, socket and state.json are shared, so that both never run at once.

use std::collections::BTreeSet;
use std::path::PathBuf;

use super::{CheckConfig, Config, NodeConfig, OnFenceFailure};

/// A subdirectory of the usual directories.
const SHADOW: &str = "shadow";

impl Config {
    /// Changes the configuration for a shadow.
    #[must_use]
    pub fn in_shadow(mut self) -> Self {
        self.node.shadow = true;
        self.node.state_directory = self.node.state_directory.join(SHADOW);
        // All other settings would have an effect. Of the addresses, the checks of their interfaces stay.
        self.hooks.on_fence_failure = OnFenceFailure::Alarm;
        self.fence = None;
        let interfaces: BTreeSet<_> =
            self.addresses.drain(..).filter_map(|it| it.interface).collect();
        self.checks.extend(CheckConfig::of_interfaces(interfaces.iter(), &self.checks));
        self.tasks.clear();
        self.tls.authority = None;
        self
    }
}

impl NodeConfig {
    /// The directory for the record of effects: what this node may have running. A shadow's record
    /// says nothing about real effects, and the next real bossd must not demote because of it.
    pub fn record_directory(&self) -> PathBuf {
        if self.shadow { self.run_directory.join(SHADOW) } else { self.run_directory.clone() }
    }
}

#[cfg(test)]
mod tests {
    use crate::config::{Source, Sources, parse};

    #[test]
    fn a_shadow_has_no_addresses_but_checks_their_interfaces() {
        let text = "[cluster]\nname = \"web\"\n[[member]]\nname = \"a\"\naddress = \"10.0.0.1:1\"\n\
                    [[address]]\naddress = [\"10.0.0.8\", \"10.0.0.9\"]\ninterface = \"eth1\"\n";
        let cluster = Source { path: "cluster.toml".into(), text: text.to_owned() };
        let sources = Sources { cluster, node: None, directory: "/etc".into(), own_address: None };
        let shadow = parse(&sources, "a").expect("valid").in_shadow();
        let checks: Vec<_> = shadow.checks.iter().map(|check| check.name.as_str()).collect();
        assert_eq!((shadow.addresses.len(), checks), (0, vec!["interface eth1"]));
    }
}
