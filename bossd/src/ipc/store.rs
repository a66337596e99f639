//! What the executor does for a record in a store: it reads the credentials, and has programs run.

use std::fmt;

use ::store::Object;
use serde::{Deserialize, Serialize};

/// The files for the connection to a store.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoreFiles {
    /// The text of the file with the credentials, if there is one.
    pub credentials: Option<String>,
    /// The authorities that can sign the store's certificate.
    pub ca_pem: Vec<u8>,
}

impl fmt::Debug for StoreFiles {
    /// Omits the content, because the credentials are secret.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("StoreFiles").finish_non_exhaustive()
    }
}

/// One call of the program behind the address of a store (`run:`).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProgramCall {
    /// The address in the list of members. The program runs only if the file of this server has the
    /// same one.
    pub address: String,
    /// For an object beside the record: what is added to its key.
    pub beside: Option<String>,
    pub verb: ProgramVerb,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ProgramVerb {
    Read,
    /// Replaces the object if it has the tag `expected`, or creates it.
    Swap {
        expected: Option<String>,
        text: Vec<u8>,
    },
}

/// What the program has written to its standard output. `None` if it ended with status 1 and without a
/// word: there is no object, or it was changed.
pub type ProgramOutput = Option<Vec<u8>>;

/// As long as the tags of real stores.
const LONGEST_TAG: usize = 1024;

/// Splits what the program has written: the first line is the tag. Returns `None` if it is not valid.
pub fn object_in(mut output: Vec<u8>) -> Option<Object> {
    let end = output.iter().position(|byte| *byte == b'\n').unwrap_or(output.len());
    let bytes = output.split_off(output.len().min(end + 1));
    let tag = String::from_utf8(output).unwrap_or_default().trim().to_owned();
    let is_valid = !tag.is_empty() && tag.len() <= LONGEST_TAG && !tag.contains(char::is_control);
    is_valid.then_some(Object { tag, bytes })
}

/// Returns the end of what a program has written to its standard error, in one line. Programs such as
/// psql follow an error with its place or a hint.
pub fn complaint<'l>(lines: impl DoubleEndedIterator<Item = &'l str>) -> String {
    let mut last: Vec<_> = lines.rev().take(3).map(str::trim).collect();
    last.reverse();
    last.join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_of_several_lines_keeps_its_cause() {
        let said = "connecting\nERROR:  no such table\nLINE 1: SELECT\n        ^\n";
        assert_eq!(complaint(said.lines()), "ERROR:  no such table LINE 1: SELECT ^");
    }

    #[test]
    fn the_credentials_are_not_shown() {
        let credentials = Some("secret = geheim".to_owned());
        let files = StoreFiles { credentials, ca_pem: b"geheim".to_vec() };
        assert_eq!(format!("{files:?}"), "StoreFiles { .. }");
    }
}
