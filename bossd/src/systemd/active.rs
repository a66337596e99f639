//! Whether a unit is active, and the signal when this changes. The unit may be one that systemd does
//! not know yet.

use std::collections::HashMap;
use std::pin::Pin;

use zbus::export::futures_core::Stream;
use zbus::message::Type;
use zbus::{Connection, MatchRule, MessageStream, ObjectPath, OwnedObjectPath, OwnedVariant};

const SYSTEMD: &str = "org.freedesktop.systemd1";
const AT: &str = "/org/freedesktop/systemd1";
const MANAGER: &str = "org.freedesktop.systemd1.Manager";
const UNIT: &str = "org.freedesktop.systemd1.Unit";
const PROPERTIES: &str = "org.freedesktop.DBus.Properties";

/// The state of one unit, as far as systemd has told it.
#[derive(Debug)]
pub struct ActiveState {
    bus: Connection,
    unit: String,
    stream: MessageStream,
    /// As `systemctl is-active` prints it.
    state: String,
    /// Whether the unit has a file, or was started.
    exists: bool,
}

impl ActiveState {
    /// Starts to listen, and asks for the present state. The connection must have subscribed to
    /// systemd's signals ([`super::unit::subscribe`]).
    pub async fn begin(bus: &Connection, unit: &str) -> zbus::Result<Self> {
        let path = path_of(bus, unit).await?;
        let rule = MatchRule::builder()
            .msg_type(Type::Signal)
            .sender(SYSTEMD)
            .interface(PROPERTIES)
            .member("PropertiesChanged")
            .path(path.clone())
            .build()?;
        let stream = MessageStream::for_match_rule(rule, bus, None).await?;
        // Otherwise systemd forgets an inactive unit, and may not send the first change after its next
        // start. Only root may ask for this.
        let _ = bus.call_method(Some(SYSTEMD), path.clone(), Some(UNIT), "Ref", &()).await;
        let exists = property(bus, &path, "LoadState").await? != "not-found";
        let state = property(bus, &path, "ActiveState").await?;
        Ok(Self { bus: bus.clone(), unit: unit.to_owned(), stream, state, exists })
    }

    /// Asks systemd whether the unit has another state than the signals have told. Its name may also have
    /// become an alias of another unit.
    pub async fn is_outdated(&self) -> zbus::Result<bool> {
        let path = path_of(&self.bus, &self.unit).await?;
        Ok(property(&self.bus, &path, "ActiveState").await? != self.state)
    }

    /// Returns `Ok` if the unit is active, and otherwise what it is instead.
    pub fn verdict(&self) -> Result<(), &str> {
        match self.state.as_str() {
            "active" | "reloading" | "refreshing" => Ok(()),
            _ if !self.exists => Err("unknown to systemd"),
            state => Err(state),
        }
    }

    /// Waits until the state has changed. Returns `false` if the connection closes first. Safe to
    /// cancel.
    pub async fn changed(&mut self) -> bool {
        loop {
            let next = std::future::poll_fn(|cx| Pin::new(&mut self.stream).poll_next(cx)).await;
            let Some(Ok(message)) = next else { return false };
            // The bus guarantees that broadcasts come from systemd, but any process can send a
            // message to this one.
            if message.header().destination().is_some() {
                continue;
            }
            let body = message.body();
            let changed: zbus::Result<(String, HashMap<String, OwnedVariant>, Vec<String>)> =
                body.deserialize();
            let Ok((_, values, _)) = changed else { continue };
            let state = values.get("ActiveState").and_then(|value| <&str>::try_from(value).ok());
            if let Some(state) = state.filter(|state| *state != self.state) {
                (self.state, self.exists) = (state.to_owned(), true);
                return true;
            }
        }
    }
}

async fn path_of(bus: &Connection, unit: &str) -> zbus::Result<ObjectPath<'static>> {
    let answer = bus.call_method(Some(SYSTEMD), AT, Some(MANAGER), "LoadUnit", &unit).await?;
    let path: OwnedObjectPath = answer.body().deserialize()?;
    Ok(path.into_inner())
}

async fn property(
    bus: &Connection,
    path: &ObjectPath<'static>,
    name: &str,
) -> zbus::Result<String> {
    let body = (UNIT, name);
    let answer =
        bus.call_method(Some(SYSTEMD), path.clone(), Some(PROPERTIES), "Get", &body).await?;
    let value: OwnedVariant = answer.body().deserialize()?;
    Ok(<&str>::try_from(&value)?.to_owned())
}

#[cfg(test)]
mod tests {
    use zbus::connection::Builder;

    use super::*;

    const WEB: &str = "/org/freedesktop/systemd1/unit/web_2eservice";

    struct Manager {
        unit: &'static str,
    }

    #[zbus::interface(name = "org.freedesktop.systemd1.Manager")]
    impl Manager {
        fn load_unit(&self, name: &str) -> OwnedObjectPath {
            assert_eq!(name, "web.service");
            ObjectPath::from_static_str_unchecked(self.unit).into()
        }
    }

    struct Web {
        load: &'static str,
        active: &'static str,
    }

    #[zbus::interface(name = "org.freedesktop.systemd1.Unit")]
    impl Web {
        #[zbus(name = "Ref")]
        fn pin(&self) {
            assert_eq!(self.active, "inactive", "once, at the beginning");
        }

        #[zbus(property)]
        fn load_state(&self) -> String {
            self.load.to_owned()
        }

        #[zbus(property)]
        fn active_state(&self) -> String {
            self.active.to_owned()
        }
    }

    #[tokio::test]
    async fn a_unit_is_active_until_systemd_says_something_else() {
        let (here, there) = std::os::unix::net::UnixStream::pair().expect("a pair");
        let server = Builder::unix_stream(there)
            .server(zbus::Guid::generate())
            .p2p()
            .serve_at(AT, Manager { unit: WEB })
            .serve_at(WEB, Web { load: "not-found", active: "inactive" })
            .build();
        let client = Builder::unix_stream(here).p2p().build();
        let (server, client) = tokio::join!(server, client);
        let (server, client) = (server.expect("served"), client.expect("connected"));
        let mut unit = ActiveState::begin(&client, "web.service").await.expect("it answers");
        assert_eq!(unit.verdict(), Err("unknown to systemd"));
        let web = server.object_server().interface::<_, Web>(WEB).await.expect("it serves");
        for (state, verdict) in [
            ("active", Ok(())),
            ("reloading", Ok(())),
            ("failed", Err("failed")),
            ("active", Ok(())),
        ] {
            assert!(!unit.is_outdated().await.expect("it answers"));
            web.get_mut().await.active = state;
            assert!(unit.is_outdated().await.expect("it answers"), "there was no signal");
            let told = web.get().await.active_state_changed(web.signal_emitter()).await;
            told.expect("told");
            assert!(unit.changed().await);
            assert_eq!(unit.verdict(), verdict);
        }
        server.close().await.expect("closed");
        assert!(!unit.changed().await, "the connection is closed");
    }
}
