//! Opens an object in a store, which is reached over the network or through a program.

use std::path::PathBuf;

use ::store::{Client, Credentials, Expiry, Failure, Object, Place, Store, Swap};

use super::program::Programs;
use super::remote::Remote;
use crate::elector::look_ups::LookUps;
use crate::ipc::store::StoreFiles;
use crate::program_store::ProgramStore;
use crate::state::record::RecordText;

/// What is needed to reach the record.
#[derive(Clone)]
pub(super) struct StoreAccess {
    /// The number of the seat, for the news.
    pub(super) seat: u64,
    pub(super) text: RecordText,
    pub(super) files: Result<StoreFiles, String>,
    /// For the object of a shadow cluster: what is added to the key of the record.
    pub(super) beside: Option<String>,
    /// The same for the object of the check, which no other server uses.
    pub(super) check: String,
}

impl StoreAccess {
    /// Parses the credentials for a store at `place`.
    fn credentials(&self, place: &Place) -> Result<Option<Credentials>, String> {
        let text = self.files.as_ref().map_err(Clone::clone)?.credentials.as_deref();
        let credentials = text.map(|text| Credentials::parse(text, place.kind()));
        credentials.transpose().map_err(|why| match text.and_then(Credentials::of_any_kind) {
            Some(_) => format!(
                "[store] credentials: {why}. If they are for another kind of store, move the record \
                 there with `bossctl member set-address`"
            ),
            None => format!("[store] credentials: {why}"),
        })
    }

    pub(super) fn expiry(&self) -> Option<Expiry> {
        self.credentials(&Place::parse(&self.text.place).ok()?).ok()??.expiry()
    }
}

/// What the thread of the store works with.
#[derive(Clone)]
pub(in crate::elector) struct Helpers {
    pub(in crate::elector) look_ups: LookUps,
    pub(in crate::elector) programs: Programs,
    /// The state directory.
    pub(in crate::elector) directory: PathBuf,
}

/// An object in the store.
pub(super) enum StoreObject {
    Remote(Remote),
    Program(ProgramStore<Programs>),
}

/// An object that is open, from which a new one learns.
#[derive(Clone, Copy)]
pub(super) enum Related<'o> {
    /// The record in the same store.
    Record(&'o StoreObject),
    /// The object that the new one replaces, after a reload or a move.
    Former(&'o StoreObject),
}

impl StoreObject {
    pub(super) fn open(
        access: &StoreAccess,
        beside: Option<&str>,
        related: Option<Related<'_>>,
        helpers: &Helpers,
    ) -> Result<Self, String> {
        let address = &access.text.place;
        let place = Place::parse(address)?;
        if place.program().is_some() {
            let (address, beside) = (address.clone(), beside.map(str::to_owned));
            return Ok(Self::Program(ProgramStore {
                address,
                beside,
                caller: helpers.programs.clone(),
            }));
        }
        let files = access.files.as_ref().map_err(Clone::clone)?;
        let credentials = access.credentials(&place)?;
        let place = beside.map_or_else(|| place.clone(), |suffix| place.beside(suffix));
        let host = place.host().to_owned();
        let client = Client::new(place, credentials, &files.authorities)?;
        Ok(Self::Remote(match related {
            Some(Related::Record(Self::Remote(record))) => record.sharing_addresses(client),
            Some(Related::Former(Self::Remote(former))) => {
                Remote::new(former.pass_time_to(client, &host), &host, helpers.look_ups.clone())
            }
            _ => Remote::new(client, &host, helpers.look_ups.clone()),
        }))
    }
}

impl Store for StoreObject {
    fn expect_queue(&self, is_expected: bool) {
        match self {
            Self::Remote(remote) => remote.expect_queue(is_expected),
            Self::Program(program) => program.expect_queue(is_expected),
        }
    }

    fn unused_tag(&self) -> Option<&'static str> {
        match self {
            Self::Remote(remote) => remote.unused_tag(),
            Self::Program(program) => program.unused_tag(),
        }
    }

    async fn revives(&self) -> Result<bool, Failure> {
        match self {
            Self::Remote(remote) => remote.revives().await,
            Self::Program(program) => program.revives().await,
        }
    }

    async fn read(&self) -> Result<Option<Object>, Failure> {
        match self {
            Self::Remote(remote) => remote.read().await,
            Self::Program(program) => program.read().await,
        }
    }

    async fn swap(&self, expected: Option<&str>, bytes: &[u8]) -> Result<Swap, Failure> {
        match self {
            Self::Remote(remote) => remote.swap(expected, bytes).await,
            Self::Program(program) => program.swap(expected, bytes).await,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use ::store::Authorities;
    use tokio::net::TcpListener;
    use tokio::sync::mpsc;
    use tokio::task::LocalSet;
    use tokio::time::timeout;

    use super::*;
    use crate::names::Found;

    #[tokio::test]
    async fn a_late_request_is_sent_again_unless_a_queue_is_expected() {
        // Without a queue, the copy is sent after 300 ms.
        for (has_queue, patience_s) in [(false, 30), (true, 1)] {
            let silent = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
            let (asks, mut asked) = mpsc::unbounded_channel();
            let look_ups = LookUps::new(move |ask, _| asks.send(ask).is_ok());
            let place = Place::parse("etcd:http://127.0.0.1:9/web").expect("valid");
            let client = Client::new(place, None, &Authorities::default()).expect("valid");
            let remote = Remote::new(client, "store.example:9", look_ups.clone());
            let object = StoreObject::Remote(remote);
            object.expect_queue(has_queue);
            let gets_a_copy = async {
                let found = Found::Addresses(vec![silent.local_addr().expect("bound")]);
                look_ups.answered(asked.recv().await.expect("a question"), &Ok(found));
                let _first = silent.accept().await.expect("a connection");
                timeout(Duration::from_secs(patience_s), silent.accept()).await.is_ok()
            };
            let both = async {
                tokio::select! {
                    biased;
                    has_copy = gets_a_copy => has_copy,
                    result = object.read() => panic!("{result:?}"),
                }
            };
            assert_eq!(LocalSet::new().run_until(both).await, !has_queue);
        }
    }
}
