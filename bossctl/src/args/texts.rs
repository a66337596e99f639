//! Checks texts that are sent to the daemon, so that a wrong one is an error of the command line.

use control::identity::MAX_NAME;
use control::interface::MAX_REASON;

/// Parses the name of a node. Whether a member has it, only the daemon knows.
pub(super) fn node(text: &str) -> Result<String, String> {
    one_line(text, MAX_NAME)
}

pub(super) fn reason(text: &str) -> Result<String, String> {
    one_line(text, MAX_REASON)
}

fn one_line(text: &str, longest: usize) -> Result<String, String> {
    if let Some(found) = text.chars().find(|char| char.is_control()) {
        return Err(format!("it has the control character {found:?}"));
    }
    if text.len() > longest {
        return Err(format!("it may have at most {longest} bytes"));
    }
    Ok(text.to_owned())
}
