//! What the executor does for a record in a store: it reads the credentials, and has programs run.

use std::fmt;

use serde::{Deserialize, Serialize};
use store::Authorities;

/// The files for the connection to a store.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoreFiles {
    /// The text of the file with the credentials, if there is one.
    pub credentials: Option<String>,
    /// The authorities that can sign the store's certificate.
    pub authorities: Authorities,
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_credentials_are_not_shown() {
        let credentials = Some("secret = geheim".to_owned());
        let files = StoreFiles { credentials, ..StoreFiles::default() };
        assert_eq!(format!("{files:?}"), "StoreFiles { .. }");
    }
}
