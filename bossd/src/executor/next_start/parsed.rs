//! Reads the configuration as a start does, but parses it only after a change. If the files do not list this
//! server, its address is still looked up each time.

use std::path::Path;

use super::first_of;
use crate::config::{self, Config, NodeBasics, Sources};
use crate::executor::last_result::LastResult;
use crate::state::own_address::with_own_address;

#[derive(Default)]
pub(super) struct ParsedConfig {
    /// Whether these files list the server with this host name.
    is_listed: LastResult<(Sources, String), bool>,
    config: LastResult<ParserInput, Result<Config, String>>,
}

#[derive(PartialEq)]
struct ParserInput {
    sources: Sources,
    host_name: String,
    may_reboot: bool,
    /// The parser looks for this file itself. The credentials of the unit do not change while it runs.
    has_store_key: bool,
}

impl ParsedConfig {
    /// Returns the files with what they say, or their first problem.
    pub(super) fn read(
        &mut self,
        file: &Path,
        may_reboot: bool,
    ) -> Result<(Sources, &Config), String> {
        let host_name = config::host_name().unwrap_or_default();
        let mut sources = config::read(file).map_err(|error| first_of(&error))?;
        let is_listed = |(sources, host_name): &(_, String)| {
            NodeBasics::of(sources, host_name).is_some_and(|basics| basics.is_listed)
        };
        if !self.is_listed.of((sources.clone(), host_name.clone()), is_listed) {
            sources = with_own_address(sources, &host_name);
        }
        let has_store_key = config::has_store_key(&sources.directory);
        let input = ParserInput { sources: sources.clone(), host_name, may_reboot, has_store_key };
        let found = self.config.of(input, |input| {
            let found = config::parse_to_act(&input.sources, &input.host_name, input.may_reboot);
            found.map_err(|error| first_of(&error))
        });
        Ok((sources, found.as_ref()?))
    }
}
