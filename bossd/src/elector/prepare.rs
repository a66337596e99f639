//! Checks the files that the executor has read, at the start and at each reload. All work that can
//! fail or take long happens here, outside the election's loop, before anything is applied.

use std::path::Path;
use std::sync::Arc;

use election::ClusterId;
use rustls_pki_types::UnixTime;
use tokio::runtime::Handle;
use tracing::warn;

use super::control::Access;
use super::look_ups::LookUps;
use super::peers;
use super::start_error::ElectorStartError;
use crate::config::{self, Config, ConfigError, Sources};
use crate::ipc::store::StoreFiles;
use crate::ipc::{Anew, StartUp};
use crate::state::directory::StateDir;
use crate::state::directory::{StatePlace, authorities};
use crate::state::own_address::with_own_address;
use crate::tls::{CertFacts, ClusterKind, TlsError, TlsMaterial};

/// A checked configuration. Applying it can fail only in the QUIC endpoint.
pub(super) struct Prepared {
    pub(super) config: Config,
    /// The cluster-wide part of the file, which may differ from the cluster's settings.
    pub(super) canonical: String,
    pub(super) tls: TlsMaterial,
    pub(super) facts: CertFacts,
    pub(super) cluster_ids: Vec<u128>,
    pub(super) access: Access,
    pub(super) notes: Vec<String>,
    /// `None` if those in use stay.
    pub(super) store: Option<StoreFiles>,
}

/// The state before a reload, which the new files are compared with.
pub(super) struct Before {
    pub(super) config: Arc<Config>,
    pub(super) cluster: ClusterId,
    pub(super) host_name: String,
    /// The location of the state directory at the start.
    pub(super) place: StatePlace,
    pub(super) look_ups: LookUps,
    /// The runtime whose timers and sockets the look-ups need.
    pub(super) runtime: Handle,
}

/// Returns the configuration that an elector starts with: the daemon's first configuration, with
/// the changes that later reloads applied.
pub(super) fn config(start: &StartUp) -> Result<Config, ConfigError> {
    // This member may have moved since the executor read its address.
    let parse = |sources: &Sources| {
        let sources = with_own_address(sources.clone(), &start.host_name);
        parse(&sources, &start.host_name, start.shadow)
    };
    let first = parse(&start.sources)?;
    Ok(match &start.reloaded {
        Some(sources) => first.reloaded(&parse(sources)?).0,
        None => first,
    })
}

/// Returns the canonical text of the current file, which is compared with the cluster's settings.
pub(super) fn canonical(start: &StartUp) -> Result<String, ConfigError> {
    let sources = start.reloaded.as_ref().unwrap_or(&start.sources);
    Ok(config::parse(sources, &start.host_name)?.cluster.canonical)
}

/// Checks new files for a reload. Returns all problems if there are any.
pub(super) fn prepare(anew: Anew, before: &Before) -> Result<Prepared, Vec<String>> {
    let Anew { sources, tls, store } = anew;
    let shadow = before.config.node.shadow;
    let new = parse(&sources, &before.host_name, shadow)
        .map_err(|error| error.problems().iter().map(ToString::to_string).collect::<Vec<_>>())?;
    let (config, _) = before.config.reloaded(&new);
    let facts = tls
        .check(&config.cluster.name, config.node.name.as_str(), UnixTime::now())
        .map_err(|error| vec![error.to_string()])?;
    let known = authorities::read(&config.node.state_directory, before.cluster);
    // A new authority must be in ca.crt together with a known one. Otherwise, the ca.crt of another
    // cluster would move this node to that cluster.
    let found = peers::cluster_ids(&tls.ca.pem, &config.cluster.name, kind(&config));
    let found = found.unwrap_or_default().into_iter().map(ClusterId).collect::<Vec<_>>();
    let Some(cluster_ids) = authorities::with(&known, &found) else {
        let path = tls.ca.path.clone();
        return Err(vec![TlsError::OtherAuthority { path }.to_string()]);
    };
    let mut notes = Vec::new();
    let write = || authorities::write(&config.node.state_directory, &cluster_ids);
    if cluster_ids != known
        && let Err(error) = before.place.check().and_then(|()| write())
    {
        notes.push(format!(
            "{}: {error}: the ids of the authorities in ca.crt are not saved. Reload again once \
             the disk can be written, and keep the old authority in ca.crt until then",
            config.node.state_directory.display()
        ));
    }
    let operators = config.control.operators.as_deref();
    let access = before.runtime.block_on(Access::look_up(&before.look_ups, operators));
    let access = access.map_err(|error| vec![error.to_string()])?;
    if let Some(group) = operators.filter(|_| access.operators.is_none()) {
        notes.push(format!(
            "the group {group} ([control] operators) does not exist, so it has no rights"
        ));
    }
    let cluster_ids = cluster_ids.into_iter().map(|id| id.0).collect();
    let canonical = new.cluster.canonical;
    Ok(Prepared { config, canonical, tls, facts, cluster_ids, access, notes, store })
}

/// Returns the ids of the cluster at the start, after the state directory was found to belong to
/// this cluster.
pub(super) fn known_ids(
    directory: &Path,
    cluster: ClusterId,
    found: &[ClusterId],
) -> Vec<ClusterId> {
    let known = authorities::read(directory, cluster);
    let all = authorities::with(&known, found).unwrap_or_else(|| known.clone());
    if all != known
        && let Err(error) = authorities::write(directory, &all)
    {
        warn!("{}: {error}: keep the old authority in ca.crt until then", directory.display());
    }
    all
}

/// Returns whether this is a shadow cluster, which runs no hooks, or a real one.
pub(super) fn kind(config: &Config) -> ClusterKind {
    if config.node.shadow { ClusterKind::Shadow } else { ClusterKind::Real }
}

fn parse(sources: &Sources, host_name: &str, shadow: bool) -> Result<Config, ConfigError> {
    let config = config::parse(sources, host_name)?;
    Ok(if shadow { config.in_shadow() } else { config })
}

/// X5: refuses a state with a claim that the executor has not seen, because its disk was mounted later. The
/// core would release that claim. The next start of bossd demotes first. A claim in the last elector's
/// directory is different: the executor knows that it has promoted nothing for it.
pub(super) fn check_claim(start: &StartUp, dir: &StateDir) -> Result<(), ElectorStartError> {
    let (stored, is_known) = (dir.stored(), start.last_directory == Some(dir.identity()));
    match stored.hard.state.claim.held_by(&stored.node, stored.incarnation) {
        Some(held) if held.epoch.0 > start.last_epoch && !is_known => {
            Err(ElectorStartError::UnseenClaim(held.epoch))
        }
        _ => Ok(()),
    }
}
