//! Reads the files of a reload and lists what they change. Everything is checked before anything is
//! applied, so that a wrong file never affects a running node. This module applies nothing.

use std::path::PathBuf;

use control::reload::{Change, Effect};
use rustls_pki_types::UnixTime;

use super::{store_files, tls_files};
use crate::config::{self, Clashes, Config, Sources};
use crate::ipc::Anew;
use crate::ipc::store::StoreFiles;
use crate::state::own_address::with_own_address;
use crate::sys;
use crate::tls::{CertFacts, TlsMaterial, date};

/// The new files, valid as far as the executor can check.
pub(super) struct NewFiles {
    /// For the elector.
    pub(super) anew: Anew,
    /// The configuration that applies after the reload.
    pub(super) config: Config,
    /// The differences to the present configuration.
    pub(super) changes: Vec<Change>,
    /// What another cluster on this server uses too.
    pub(super) notes: Vec<String>,
}

/// The present state, with which the new files are compared.
pub(super) struct PresentFiles {
    pub(super) config: Config,
    pub(super) tls: TlsMaterial,
    /// `None` if they cannot be read.
    pub(super) store: Option<StoreFiles>,
    pub(super) host_name: String,
}

/// Which files a reload reads.
pub(super) enum ReloadScope {
    /// The configuration at this path, and the certificates.
    Everything(PathBuf),
    /// Only the certificates, because they were renewed. An operator may be editing the configuration.
    Certificates {
        /// The configuration in use.
        sources: Sources,
    },
}

/// Reads the files. Returns every problem that it finds, worded as by `bossd --check`.
pub(super) fn read_anew(
    scope: ReloadScope,
    before: &PresentFiles,
) -> Result<NewFiles, Vec<String>> {
    let only_certificates = matches!(scope, ReloadScope::Certificates { .. });
    let sources = match scope {
        ReloadScope::Everything(path) => {
            let sources = config::read(&path).map_err(|error| problems_of(&error))?;
            with_own_address(sources, &before.host_name)
        }
        ReloadScope::Certificates { sources } => sources,
    };
    let shadow = before.config.node.shadow;
    let new = config::parse_to_act(&sources, &before.host_name, shadow || sys::may_reboot())
        .map_err(|error| problems_of(&error))?;
    let new = if shadow { new.in_shadow() } else { new };
    let clashes = if only_certificates {
        Clashes::default()
    } else {
        Clashes::of(&new, &sources, &before.host_name)
    };
    if !clashes.refused.is_empty() {
        return Err(clashes.refused);
    }
    let (config, differences) = before.config.reloaded(&new);
    let tls = tls_files::read(&config.tls)
        .map_err(|problems| problems.iter().map(ToString::to_string).collect::<Vec<_>>())?;
    let facts = tls_files::check(&config, &tls, &before.tls).map_err(|(error, restart)| {
        [Some(error.to_string()), restart].into_iter().flatten().collect::<Vec<_>>()
    })?;
    let store = if only_certificates {
        // The files may hold keys that are not valid yet.
        None
    } else {
        Some(store_files::for_reload(&config, before.store.as_ref()).map_err(|why| vec![why])?)
    };
    let old_facts = before.tls.facts(UnixTime::now()).ok();
    let mut changes: Vec<Change> = differences
        .into_iter()
        .filter(|it| !it.key.starts_with("tls.") || it.key == "tls.authority")
        .map(|difference| Change {
            key: difference.key.to_owned(),
            old: difference.old,
            new: difference.new,
            effect: if difference.restart.is_some() { Effect::Restart } else { Effect::Taken },
            why: difference.restart.map(|why| format!("{why}: restart bossd to apply it")),
        })
        .collect();
    changes.extend(tls_changes(&before.tls, old_facts.as_ref(), &tls, &facts));
    for change in store_changes(&config, before.store.as_ref(), store.as_ref()) {
        // Another path is listed already.
        if !changes.iter().any(|listed| listed.key == change.key) {
            changes.push(change);
        }
    }
    let notes = clashes.warnings;
    Ok(NewFiles { anew: Anew { sources, tls, store }, config, changes, notes })
}

fn problems_of(error: &config::ConfigError) -> Vec<String> {
    error.problems().iter().map(ToString::to_string).collect()
}

/// Lists which TLS files have changed, described by their content. The key itself is never shown.
fn tls_changes(
    old: &TlsMaterial,
    old_facts: Option<&CertFacts>,
    new: &TlsMaterial,
    facts: &CertFacts,
) -> Vec<Change> {
    let known = |of: fn(&CertFacts) -> String| old_facts.map_or_else(|| "unknown".to_owned(), of);
    let files = [
        ("tls.ca", &old.ca, &new.ca, authorities as fn(&CertFacts) -> String),
        ("tls.certificate", &old.certificate, &new.certificate, |facts| {
            format!("{}, valid until {}", short(&facts.fingerprint), date(facts.not_after))
        }),
        ("tls.key", &old.key, &new.key, |facts| {
            format!("the key of {}", short(&facts.fingerprint))
        }),
    ];
    let differing = files.into_iter().filter(|(_, old, new, _)| old != new);
    let changes = differing.map(|(key, old, new, describe)| Change {
        key: key.to_owned(),
        old: Some(format!("{} ({})", old.path.display(), known(describe))),
        new: Some(format!("{} ({})", new.path.display(), describe(facts))),
        effect: Effect::Taken,
        why: None,
    });
    changes.collect()
}

/// Returns a change for each file of a store that has another content, which is never shown.
fn store_changes(
    config: &Config,
    old: Option<&StoreFiles>,
    new: Option<&StoreFiles>,
) -> Vec<Change> {
    let (Some(section), Some(new)) = (&config.store, new) else { return Vec::new() };
    let files = [
        (
            "store.credentials",
            &section.credentials,
            old.is_some_and(|old| old.credentials == new.credentials),
        ),
        ("store.ca", &section.ca, old.is_some_and(|old| old.authorities == new.authorities)),
    ];
    let change = |(key, file, is_same): (&str, &Option<PathBuf>, bool)| {
        let file = file.as_ref().filter(|_| !is_same)?.display();
        Some(Change {
            key: key.to_owned(),
            old: Some(format!("{file} (the former content)")),
            new: Some(format!("{file} (new content)")),
            effect: Effect::Taken,
            why: None,
        })
    };
    files.into_iter().filter_map(change).collect()
}

fn authorities(facts: &CertFacts) -> String {
    facts.authorities.iter().map(|fingerprint| short(fingerprint)).collect::<Vec<_>>().join(", ")
}

/// Returns the beginning of a fingerprint, which is enough to tell two certificates apart.
fn short(fingerprint: &str) -> &str {
    fingerprint.get(..SHOWN).unwrap_or(fingerprint)
}

/// Eight bytes in hexadecimal, with colons.
const SHOWN: usize = 8 * 3 - 1;
