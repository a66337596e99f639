//! Checks the files for the store that the cluster has now, which a command may have changed: the
//! credentials, `[store] ca` and the program. This is cheap enough to repeat every few seconds.

use std::path::Path;

use election::NodeId;
use store::{Authorities, Credentials, Kind, Place};

use super::{LONGEST_BUNDLE, check_program, read_file, read_secret, unreadable};
use crate::config::{self, Attach, Config};
use crate::executor::last_result::LastResult;
use crate::state::settings_copy::{self, SettingsCopy};

/// What the files have said at the last check.
#[derive(Default)]
pub struct PresentStore {
    place: LastResult<PlaceSources, Option<Place>>,
    /// By a checksum of the file, which can be large.
    authorities: LastResult<(u32, Place), Result<(), String>>,
    credentials: LastResult<(String, Kind), Result<(), String>>,
}

#[derive(PartialEq)]
struct PlaceSources {
    /// The text of the copy of the cluster's settings.
    copy: Option<String>,
    me: NodeId,
    /// The address in cluster.toml, which counts if there is no copy.
    configured: Option<String>,
    is_voter_in_file: bool,
}

impl PresentStore {
    /// Returns why this server could not use the store.
    pub fn check(&mut self, config: &Config) -> Result<(), String> {
        let Some(place) = self.place(config) else { return Ok(()) };
        self.check_authorities_for(config, &place)?;
        if let Some(file) = config.store.as_ref().and_then(|it| it.credentials.as_deref()) {
            let text = read_secret(file)?;
            // A program reads its own.
            if place.program().is_none() {
                let parse = |(text, kind): &(String, _)| Credentials::parse(text, *kind).map(drop);
                let parsed = self.credentials.of((text, place.kind()), parse);
                parsed.as_ref().map_err(|why| format!("{}: {why}", file.display()))?;
            }
        }
        place.program().and_then(|argv| argv.first()).map_or(Ok(()), |path| check_program(path))
    }

    /// Returns the file with the credentials `in_use` if the next start would have none. That is no error of
    /// the files, because a store may need none.
    pub(crate) fn lost_credentials<'c>(
        &mut self,
        config: &Config,
        in_use: &'c Config,
    ) -> Option<&'c Path> {
        let file = in_use.store.as_ref()?.credentials.as_deref()?;
        let has_none = config.store.as_ref()?.credentials.is_none();
        (has_none && self.place(config)?.program().is_none()).then_some(file)
    }

    /// Returns an error if the store needs an authority, and the file in `[store] ca` has none.
    pub(super) fn check_authorities(&mut self, config: &Config) -> Result<(), String> {
        self.place(config).map_or(Ok(()), |place| self.check_authorities_for(config, &place))
    }

    fn check_authorities_for(&mut self, config: &Config, place: &Place) -> Result<(), String> {
        let Some(file) = config.store.as_ref().and_then(|it| it.ca.as_deref()) else {
            return Ok(());
        };
        let pem = read_file(file, LONGEST_BUNDLE).map_err(unreadable(file, "ca"))?;
        let input = (crc32fast::hash(&pem), place.clone());
        let checked = self.authorities.of(input, |_| Authorities::from_pem(&pem).check(place));
        checked.clone().map_err(|why| format!("{}: {why}", file.display()))
    }

    /// Returns `None` if the cluster has no store, or this server uses none.
    fn place(&mut self, config: &Config) -> Option<Place> {
        if config.store.is_none() || config.node.attach == Attach::Follows {
            return None;
        }
        let sources = PlaceSources {
            copy: settings_copy::read(&config.tls.certificate),
            me: config.node.name.clone(),
            configured: config::store_of(config).map(str::to_owned),
            is_voter_in_file: config.may_be_boss(),
        };
        self.place.of(sources, PlaceSources::parse).clone()
    }
}

impl PlaceSources {
    fn parse(&self) -> Option<Place> {
        let copy = self.copy.as_ref().and_then(|text| SettingsCopy::parse(text, &self.me)?.cluster);
        if !self.is_voter_in_file && !copy.as_ref()?.has_voter(&self.me) {
            return None;
        }
        let address = match copy {
            Some(cluster) => cluster.state.members.store()?.1.address.to_string(),
            None => self.configured.clone()?,
        };
        Place::parse(&address).ok()
    }
}
