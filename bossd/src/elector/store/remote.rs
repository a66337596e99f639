//! A store that is reached over the network, and the look-ups of its name. Once the client has
//! addresses, no request waits for a name server, because that may be what was lost.

use std::cell::Cell;
use std::pin::Pin;
use std::rc::Rc;
use std::time::Duration;

use ::store::{Client, Failure, Object, Store, Swap};
use election::{Moment, Span};
use tokio::time::timeout;

use crate::clock;
use crate::elector::look_ups::LookUps;
use crate::local_task::spawn_local;

/// How long the addresses of a store are used before they are looked up again.
const FRESH: Span = Span::from_secs(60);
/// The same while requests fail or are slow: the store may have another address. [`LookUps`] keeps an
/// answer for some seconds more.
const WHILE_IN_TROUBLE: Span = Span::from_secs(1);
/// The client sends a request again soon after this time, then to the new address.
const SLOW: Duration = Duration::from_millis(200);
/// Part of the failure of a request that has not left this host.
pub(super) const NO_ADDRESS: &str = "cannot be looked up";

#[derive(Clone)]
pub(super) struct Remote {
    client: Rc<Client>,
    /// `HOST:PORT`
    host: Rc<str>,
    look_ups: LookUps,
    /// `None` before the first answer of a name server.
    looked_up: Rc<Cell<Option<LookedUp>>>,
}

/// When the addresses were looked up.
#[derive(Clone, Copy)]
struct LookedUp {
    first: Moment,
    last: Moment,
}

impl Remote {
    pub(super) fn new(client: Client, host: &str, look_ups: LookUps) -> Self {
        Self { client: Rc::new(client), host: host.into(), look_ups, looked_up: Rc::default() }
    }

    /// Returns another object in the same store, which uses what this one knows of its addresses.
    pub(super) fn sharing_addresses(&self, client: Client) -> Self {
        Self { client: Rc::new(client.with_addresses_of(&self.client)), ..self.clone() }
    }

    /// Gives `client` what this one knows of the time of the store, if it is for the same `host`.
    pub(super) fn pass_time_to(&self, client: Client, host: &str) -> Client {
        if *self.host == *host { client.with_time_of(&self.client) } else { client }
    }

    /// Returns how long a request that has `begun` then has waited for the first addresses.
    pub(super) fn waited_since(&self, begun: Moment) -> Span {
        self.looked_up.get().map_or(Span::ZERO, |looked_up| begun.elapsed(looked_up.first))
    }

    /// A request has several kilobytes, so it is on the heap and not in each future that awaits it.
    async fn ask<T>(
        &self,
        mut request: Pin<Box<impl Future<Output = Result<T, Failure>>>>,
    ) -> Result<T, Failure> {
        if self.looked_up.get().is_none() {
            let why = |why| Failure::Refused(format!("{} {NO_ADDRESS}: {why}", self.host));
            self.look_up().await.map_err(why)?;
        }
        self.look_up_after(FRESH);
        let early = timeout(SLOW, &mut request).await;
        if !matches!(early, Ok(Ok(_))) {
            self.look_up_after(WHILE_IN_TROUBLE);
        }
        match early {
            Ok(result) => result,
            Err(_) => request.await,
        }
    }

    /// Starts a look-up if the last one is older than `age`.
    fn look_up_after(&self, age: Span) {
        let now = clock::now();
        if self.looked_up.get().is_some_and(|it| it.last.plus(age).over_when_either(now)) {
            self.note_look_up(now);
            let remote = self.clone();
            // The former addresses stay in use if this fails.
            spawn_local(async move { remote.look_up().await });
        }
    }

    async fn look_up(&self) -> Result<(), String> {
        self.client.set_addresses(self.look_ups.addresses(&self.host).await?);
        self.note_look_up(clock::now());
        Ok(())
    }

    fn note_look_up(&self, last: Moment) {
        let first = self.looked_up.get().map_or(last, |looked_up| looked_up.first);
        self.looked_up.set(Some(LookedUp { first, last }));
    }
}

impl Store for Remote {
    async fn read(&self) -> Result<Option<Object>, Failure> {
        self.ask(Box::pin(self.client.read())).await
    }

    async fn swap(&self, expected: Option<&str>, bytes: &[u8]) -> Result<Swap, Failure> {
        self.ask(Box::pin(self.client.swap(expected, bytes))).await
    }

    fn expect_queue(&self, is_expected: bool) {
        self.client.expect_queue(is_expected);
    }

    fn unused_tag(&self) -> Option<&'static str> {
        self.client.unused_tag()
    }

    async fn revives(&self) -> Result<bool, Failure> {
        self.ask(Box::pin(self.client.revives())).await
    }
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use ::store::Place;
    use tokio::sync::mpsc;
    use tokio::task::LocalSet;

    use super::*;

    #[tokio::test]
    async fn a_store_that_refuses_the_connection_or_is_silent_is_looked_up_again() {
        let silent = TcpListener::bind("127.0.0.1:0").expect("a free port");
        let silent_address = silent.local_addr().expect("bound").to_string();
        // No program can listen on port 0.
        for address in ["127.0.0.1:0", &silent_address] {
            let (asks, mut asked) = mpsc::unbounded_channel();
            let look_ups = LookUps::new(move |_, question| asks.send(question).is_ok());
            let place = Place::parse("etcd:http://127.0.0.1:9/web").expect("valid");
            let client = Client::new(place, None, &::store::Authorities::default()).expect("valid");
            client.set_addresses(vec![address.parse().expect("an address")]);
            let remote = Remote::new(client, "store.example:9", look_ups);
            remote.note_look_up(clock::now().minus(WHILE_IN_TROUBLE));
            let looks_up = LocalSet::new()
                .run_until(async {
                    spawn_local(async move { remote.read().await });
                    timeout(Duration::from_secs(30), asked.recv()).await
                })
                .await;
            assert!(matches!(looks_up, Ok(Some(_))), "{address}");
        }
    }
}
