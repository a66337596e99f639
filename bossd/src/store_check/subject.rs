//! Finds what is checked: the store of this server's configuration, or one that no cluster uses yet.

use std::fmt::Write as _;
use std::path::{Path, PathBuf};

use election::{ClusterId, Timing};
use store::{Authorities, Credentials, Place};

use crate::args::StoreChecking;
use crate::config::{self, Config, Source, Sources, StoreConfig};
use crate::executor::worker::store_program::StoreProgram;
use crate::executor::{store_files, tls_files};
use crate::state::own_address::with_own_address;
use crate::state::{directory, settings_copy};
use crate::tls::{ClusterKind, cluster_ids};

/// What is checked.
pub(super) struct CheckedStore {
    /// The address of the record, as the operator wrote it.
    pub(super) address: String,
    pub(super) place: Place,
    pub(super) credentials: Option<Credentials>,
    /// Where they are from: a systemd credential takes the place of the usual file.
    pub(super) credentials_file: Option<PathBuf>,
    /// Says that they expire soon.
    pub(super) expiry_warning: Option<String>,
    pub(super) authorities: Authorities,
    /// Used only if the address names a program.
    pub(super) program: StoreProgram,
    pub(super) timing: Timing,
    /// The cluster whose record may be there. `None` if no configuration was read.
    pub(super) cluster: Option<String>,
    /// This server has its configuration, but has never run it except as a shadow.
    pub(super) is_new: bool,
    /// The ids that the authorities of such a server give its cluster, if they are installed. A server with
    /// a state may know its cluster by an earlier one.
    pub(super) new_ids: Option<Vec<ClusterId>>,
    /// The address of the record that the running cluster has.
    pub(super) in_use: Option<String>,
    /// The configuration has a store, or the section for one.
    pub(super) is_configured: bool,
}

impl CheckedStore {
    pub(super) fn find(path: &Path, how: &StoreChecking) -> Result<Self, String> {
        let is_early = how.address.is_some() && !path.exists();
        let has_cluster = !how.is_without_configuration() && !is_early;
        let (config, is_configured) =
            if has_cluster { of_this_server(path, how)? } else { (without_cluster(how)?, true) };
        let address = how.address.as_deref().or_else(|| config::store_of(&config));
        let in_use = has_cluster.then(|| store_of_cluster(&config)).flatten();
        // A program runs only if the file of this server names it.
        let is_remote = |it: &&str| Place::parse(it).is_ok_and(|place| place.program().is_none());
        let address = address.or(in_use.as_deref().filter(is_remote)).ok_or_else(|| {
            format!(
                "{}: no member has a store as its address. Name a store with --address, or add such a \
                 member as boss-witness(7) describes",
                path.display()
            )
        })?;
        // An invalid address is not repeated, because it could contain a password.
        let place = Place::parse(address).map_err(|why| format!("--address: {why}"))?;
        if how.credentials.is_some() && place.program().is_some() {
            return Err(
                "a program reads its credentials itself: leave out --credentials".to_owned()
            );
        }
        if how.ca.is_some() && !place.has_tls() {
            return Err(
                "only an address with https:// needs authorities: leave out --ca".to_owned()
            );
        }
        let files = store_files::read_for(config.store.as_ref(), Some(address))?;
        let credentials = store_files::credentials(&config, &files, &place)?;
        store_files::check_client(&place, credentials.clone(), &files)?;
        let is_new = has_cluster
            && config.may_be_boss()
            && directory::is_unused(&config.node.state_directory);
        Ok(Self {
            address: address.to_owned(),
            place,
            credentials_file: credentials
                .as_ref()
                .and_then(|_| config.store.as_ref()?.credentials.clone()),
            expiry_warning: store_files::expiry_warning(&config, credentials.as_ref())?,
            credentials,
            authorities: files.authorities,
            program: StoreProgram::at(address, &config),
            timing: config.cluster.state.timing,
            cluster: has_cluster.then(|| config.cluster.name.clone()),
            is_new,
            new_ids: is_new.then(|| ids_of(&config)).flatten(),
            in_use,
            is_configured,
        })
    }
}

/// Returns the ids that the authorities of this server give its cluster, outside of shadow mode.
fn ids_of(config: &Config) -> Option<Vec<ClusterId>> {
    let authorities = tls_files::read(&config.tls).ok()?.ca.pem;
    let ids = cluster_ids(&authorities, &config.cluster.name, ClusterKind::Real).ok()?;
    (!ids.is_empty()).then(|| ids.into_iter().map(ClusterId).collect())
}

/// Returns the store that the cluster has now. A command may have added or moved it.
fn store_of_cluster(config: &Config) -> Option<String> {
    let cluster = settings_copy::present(config)?;
    Some(cluster.state.members.store()?.1.address.to_string())
}

/// Reads the configuration as a start of bossd does, and returns whether it knows of a store. If not, it gets
/// the settings that it will have with one. The files in `how` take the place of its own.
fn of_this_server(path: &Path, how: &StoreChecking) -> Result<(Config, bool), String> {
    let host_name = config::host_name().unwrap_or_default();
    let hint = if path.exists() {
        ""
    } else {
        "\nWithout a configuration, name the store with --address."
    };
    let sources =
        config::read(path).map_err(|error| format!("{}{hint}", error.to_string().trim_end()))?;
    let sources = with_own_address(sources, &host_name);
    let mut config = config::parse(&sources, &host_name).map_err(|error| error.to_string())?;
    let is_configured = config.store.is_some();
    let store = config.store.get_or_insert_with(|| StoreConfig::usual(&sources.directory));
    for (own, new) in [(&mut store.credentials, &how.credentials), (&mut store.ca, &how.ca)] {
        if let Some(new) = new {
            *own = Some(std::path::absolute(new).map_err(|_| unusable(new))?);
        }
    }
    Ok((config, is_configured))
}

/// Returns a configuration for a store that no cluster uses yet.
fn without_cluster(how: &StoreChecking) -> Result<Config, String> {
    let mut own = "[store]\n".to_owned();
    for (key, file) in [("credentials", &how.credentials), ("ca", &how.ca)] {
        let Some(file) = file else { continue };
        let path = std::path::absolute(file).map_err(|_| unusable(file))?;
        // A JSON string is a TOML string too.
        let quoted = serde_json::to_string(&path).map_err(|_| unusable(file))?;
        let _ = writeln!(own, "{key} = {quoted}");
    }
    let source = |text: String| Source { path: "--credentials".into(), text };
    let sources = Sources {
        cluster: source(TWO_SERVERS.to_owned()),
        node: Some(source(own)),
        directory: "/etc/boss".into(),
        own_address: None,
    };
    config::parse(&sources, "alpha").map_err(|error| error.to_string())
}

fn unusable(file: &Path) -> String {
    format!("{}: its path cannot be used", file.display())
}

/// Nothing connects to these addresses, which are for documentation (RFC 5737).
const TWO_SERVERS: &str = r#"
[cluster]
name = "check"
[timing]
profile = "pair"
[[member]]
name = "alpha"
address = "192.0.2.1:26770"
[[member]]
name = "beta"
address = "192.0.2.2:26770"
"#;

#[cfg(test)]
mod tests {
    use election::Profile;

    use super::*;

    #[test]
    fn a_store_can_be_tried_out_before_there_is_a_cluster() {
        assert!(without_cluster(&StoreChecking::default()).expect("valid").store.is_some());
        let (credentials, ca) = (Some("/root/a \"new\" key".into()), Some("/root/ca.crt".into()));
        let config = without_cluster(&StoreChecking { address: None, credentials, ca });
        let config = config.expect("valid");
        let store = config.store.expect("it has the section");
        assert_eq!(store.ca.as_deref(), Some(Path::new("/root/ca.crt")));
        assert_eq!(store.credentials.as_deref(), Some(Path::new("/root/a \"new\" key")));
        assert_eq!(config.cluster.state.timing, Timing::of(Profile::Pair));
    }
}
