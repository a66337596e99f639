//! Connections to the system bus with a time limit for each wait. Every call needs a limit
//! ([`within`]), because a bus that hangs sends no error. A call that timed out may still take
//! effect later.

use election::{Moment, Span};
use tokio::net::UnixStream;
use zbus::Connection;
use zbus::connection::Builder;

use super::unit;
use crate::clock;

#[derive(Debug, Clone, thiserror::Error)]
pub enum BusError {
    #[error("{callee} does not answer within {patience} ({what})")]
    Silent { callee: &'static str, what: &'static str, patience: Span },
    #[error("{callee}: {what}: {error}")]
    Failed { callee: &'static str, what: &'static str, error: zbus::Error },
    #[error("{callee} did not answer a moment ago")]
    Avoided { callee: &'static str },
}

impl BusError {
    /// Returns whether the callee answered, so the connection itself works.
    pub fn is_an_answer(&self) -> bool {
        let Self::Failed { error, .. } = self else { return false };
        // FDO: an error with a standard name, such as AccessDenied.
        matches!(
            error,
            zbus::Error::MethodError(..) | zbus::Error::FDO(_) | zbus::Error::Failure(_)
        )
    }
}

/// A connection that is made on demand, kept, and replaced after a failure.
#[derive(Debug, Default)]
pub struct Bus {
    /// Whether to subscribe to systemd's signals about units.
    units: bool,
    state: std::cell::RefCell<BusState>,
}

#[derive(Debug, Default)]
struct BusState {
    connection: Option<Connection>,
    /// The time of the last failure.
    failed: Option<Moment>,
}

impl Bus {
    pub fn new() -> Self {
        Self { units: false, state: std::cell::RefCell::default() }
    }

    /// Creates a connection that also receives signals about units.
    pub fn of_units() -> Self {
        Self { units: true, ..Self::new() }
    }

    /// Returns the existing connection or a new one. After a recent failure it returns an error at
    /// once, because waits cost time that others need in an emergency.
    pub async fn connection(&self, patience: Span) -> Result<Connection, BusError> {
        let avoid = {
            let state = self.state.borrow();
            if let Some(connection) = &state.connection
                && !connection.is_closed()
            {
                return Ok(connection.clone());
            }
            let now = clock::now();
            state.failed.is_some_and(|at| !at.plus(AVOIDED_FOR).over_when_either(now))
        };
        if avoid {
            return Err(BusError::Avoided { callee: BUS });
        }
        let made = within(BUS, "connecting", patience, self.connect()).await;
        match made {
            Ok(connection) => {
                self.state.borrow_mut().connection = Some(connection.clone());
                Ok(connection)
            }
            Err(error) => {
                self.failed();
                Err(error)
            }
        }
    }

    /// Records a failure. The connection is replaced later.
    pub fn failed(&self) {
        let failed = Some(clock::now());
        *self.state.borrow_mut() = BusState { connection: None, failed };
    }

    /// Connects as the user of this process.
    async fn connect(&self) -> zbus::Result<Connection> {
        // zbus would connect to an address on a separate thread and wait for it.
        let stream = UnixStream::connect(SOCKET).await?.into_std()?;
        let connection = Builder::unix_stream(stream).build().await?;
        if self.units {
            unit::subscribe(&connection).await?;
        }
        Ok(connection)
    }
}

/// Waits for an answer for at most `patience`. After a timeout, the call may still take effect.
pub async fn within<T>(
    callee: &'static str,
    what: &'static str,
    patience: Span,
    answer: impl Future<Output = zbus::Result<T>>,
) -> Result<T, BusError> {
    tokio::select! {
        // In this order, so that on a busy host an answer that has arrived wins over the timeout.
        biased;
        answer = answer => answer.map_err(|error| BusError::Failed { callee, what, error }),
        _ = clock::pause(patience) => Err(BusError::Silent { callee, what, patience }),
    }
}

/// The name of the bus in error messages.
pub const BUS: &str = "the system bus";
/// The standard path of the system bus.
const SOCKET: &str = "/run/dbus/system_bus_socket";
/// Long enough for a restart of the service that failed.
const AVOIDED_FOR: Span = Span::from_secs(3);

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_call_without_an_answer_ends_after_its_timeout() {
        let patience = Span::from_millis(20);
        let begun = clock::now();
        let silent =
            within("nobody", "hello", patience, std::future::pending::<zbus::Result<()>>());
        let text = silent.await.expect_err("no answer arrives").to_string();
        assert_eq!(text, "nobody does not answer within 20 ms (hello)");
        assert!(begun.elapsed(clock::now()) >= patience);
    }

    struct Refusing;

    #[zbus::interface(name = "org.example.Refusing")]
    #[expect(clippy::unused_self, reason = "a method on the bus needs it")]
    impl Refusing {
        fn start(&self) -> zbus::fdo::Result<()> {
            Err(zbus::fdo::Error::AccessDenied("not for you".to_owned()))
        }
    }

    #[tokio::test]
    async fn a_refusal_is_an_answer_and_a_closed_connection_is_none() {
        let (here, there) = std::os::unix::net::UnixStream::pair().expect("a pair");
        let server = Builder::unix_stream(there).server(zbus::Guid::generate()).p2p();
        let server = server.serve_at("/", Refusing).build();
        let (server, client) = tokio::join!(server, Builder::unix_stream(here).p2p().build());
        let (server, client) = (server.expect("served"), client.expect("connected"));
        let start = async || {
            let call =
                client.call_method(None::<&str>, "/", Some("org.example.Refusing"), "Start", &());
            within("systemd", "starting", Span::from_secs(60), call).await.expect_err("no start")
        };
        let refused = start().await;
        assert!(refused.is_an_answer(), "{refused:?}");
        let said = "systemd: starting: org.freedesktop.DBus.Error.AccessDenied: not for you";
        assert_eq!(refused.to_string(), said);
        server.close().await.expect("closed");
        let lost = start().await;
        assert!(!lost.is_an_answer(), "{lost:?}");
    }

    #[tokio::test]
    async fn a_bus_that_has_failed_is_not_used_for_a_while() {
        let bus = Bus::new();
        bus.failed();
        let error = bus.connection(Span::from_secs(3600)).await.expect_err("just failed");
        assert!(matches!(error, BusError::Avoided { .. }), "{error}");
    }
}
