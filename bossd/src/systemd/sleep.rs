//! logind's signals before the host sleeps and after it wakes, and the lock that delays the sleep.

use std::os::fd::OwnedFd;
use std::pin::Pin;

use zbus::export::futures_core::Stream;
use zbus::message::Type;
use zbus::{Connection, MatchRule, MessageStream};

const LOGIND: &str = "org.freedesktop.login1";
const AT: &str = "/org/freedesktop/login1";
const MANAGER: &str = "org.freedesktop.login1.Manager";
const PROPERTIES: &str = "org.freedesktop.DBus.Properties";

/// Delays every sleep until the returned lock is dropped, but at most for InhibitDelayMaxSec= of
/// logind.conf.
pub async fn delay(bus: &Connection) -> zbus::Result<OwnedFd> {
    let why = "The boss hands over before this host sleeps";
    let body = ("sleep", "bossd", why, "delay");
    let answer = bus.call_method(Some(LOGIND), AT, Some(MANAGER), "Inhibit", &body).await?;
    Ok(answer.body().deserialize::<zbus::OwnedFd>()?.into())
}

/// Returns whether logind knows of a sleep that it has announced and that has not ended.
pub async fn is_under_way(bus: &Connection) -> zbus::Result<bool> {
    let body = (MANAGER, "PreparingForSleep");
    let answer = bus.call_method(Some(LOGIND), AT, Some(PROPERTIES), "Get", &body).await?;
    answer.body().deserialize::<zbus::OwnedVariant>()?.try_into()
}

/// Receives the signals.
#[derive(Debug)]
pub struct SleepWatch {
    stream: MessageStream,
}

impl SleepWatch {
    /// Starts to listen.
    pub async fn begin(bus: &Connection) -> zbus::Result<Self> {
        let rule = MatchRule::builder()
            .msg_type(Type::Signal)
            .sender(LOGIND)
            .interface(MANAGER)
            .member("PrepareForSleep")
            .path(AT)
            .build()?;
        Ok(Self { stream: MessageStream::for_match_rule(rule, bus, None).await? })
    }

    /// Returns `true` before a sleep, `false` after it, and `None` if the connection is closed.
    /// Safe to cancel.
    pub async fn next(&mut self) -> Option<bool> {
        loop {
            let next = std::future::poll_fn(|cx| Pin::new(&mut self.stream).poll_next(cx)).await;
            let Ok(message) = next? else { return None };
            // Any process can send a message to this one. Signals from logind are broadcast.
            if message.header().destination().is_some() {
                continue;
            }
            if let Ok(begins) = message.body().deserialize() {
                return Some(begins);
            }
        }
    }
}
