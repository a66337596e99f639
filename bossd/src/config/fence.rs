//! `[fence]`: the command that confirms that a lost peer is off.

use std::path::Path;

use election::Span;

use super::FenceConfig;
use super::check::parse_span_within;
use super::file::Table;
use super::paths::command_line;
use super::problems::Problems;
use super::values::Mistake;

/// Checks the section. Returns `None` if it has no command or is invalid.
pub(super) fn check_fence(
    table: &Table<'_>,
    directory: &Path,
    problems: &mut Problems<'_>,
) -> Option<FenceConfig> {
    let given = table.strings("run", problems);
    let timeout =
        table.time("timeout", |text| parse_span_within(text, SHORTEST, LONGEST), problems);
    let words = given.map_or_default(|given| given.value);
    if words.is_empty() {
        // The default timeout beside an empty command is not an error.
        if let Some(timeout) = timeout.filter(|timeout| timeout.value != DEFAULT) {
            let help = "write run = [\"/usr/local/sbin/fence\"], or remove it";
            let wrong = Mistake::new("`timeout` has no effect without a command in `run`", help);
            problems.add(&timeout.at, wrong);
        }
        return None;
    }
    let argv = command_line(&words, directory, problems)?;
    Some(FenceConfig { argv, timeout: timeout.map_or(DEFAULT, |given| given.value) })
}

/// The management board of a server takes some seconds.
const DEFAULT: Span = Span::from_secs(20);
/// A process cannot start and query another machine in less time.
const SHORTEST: Span = Span::from_millis(100);
/// A command that takes longer hangs.
const LONGEST: Span = Span::from_secs(600);
