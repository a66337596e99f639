//! Transient systemd units: how one is started, and the signals about it. The subscription comes
//! before the start, so that no change is missed. The last change says how the process ended, so
//! there is no need to query a unit that is gone.

use std::collections::HashMap;
use std::fmt::Write as _;
use std::os::fd::OwnedFd;
use std::pin::Pin;

use zbus::export::futures_core::Stream;
use zbus::message::Type;
use zbus::{Connection, Fd, MatchRule, MessageStream, ObjectPath, OwnedVariant, Variant};

pub(crate) const MANAGER: &str = "org.freedesktop.systemd1.Manager";
const SYSTEMD: &str = "org.freedesktop.systemd1";
pub(crate) const AT: &str = "/org/freedesktop/systemd1";

/// A service for one run of a program.
#[derive(Debug)]
pub struct Transient {
    /// The name, with `.service`.
    pub name: String,
    pub description: String,
    /// The program, and its arguments including argument 0.
    pub command: (String, Vec<String>),
    /// Entries of the form NAME=value.
    pub environment: Vec<String>,
    /// The time in microseconds after which systemd ends the service.
    pub most_us: u64,
}

impl Transient {
    /// Starts the service with `pipes` as standard input, output and error. An answer means that
    /// systemd has accepted the job.
    pub async fn start(self, bus: &Connection, pipes: [OwnedFd; 3]) -> zbus::Result<()> {
        let Self { name, description, command: (program, arguments), environment, most_us } = self;
        let [input, output, error] = pipes.map(|pipe| Variant::from(Fd::from(pipe)));
        let properties: Vec<(&str, Variant<'_>)> = vec![
            ("Description", description.into()),
            // The start is complete when the program was executed, not only forked.
            ("Type", "exec".into()),
            ("ExecStart", Variant::from(vec![(program, arguments, false)])),
            ("Environment", environment.into()),
            ("StandardInputFileDescriptor", input),
            ("StandardOutputFileDescriptor", output),
            ("StandardErrorFileDescriptor", error),
            // All processes of the unit are killed with it, without a request to stop.
            ("KillMode", "control-group".into()),
            ("KillSignal", 9_i32.into()),
            ("TimeoutStopUSec", 1_000_000_u64.into()),
            ("RuntimeMaxUSec", most_us.into()),
            ("IgnoreSIGPIPE", false.into()),
            // It must also start during a shutdown of the host.
            ("DefaultDependencies", false.into()),
            ("CollectMode", "inactive-or-failed".into()),
        ];
        let others: Vec<(&str, Vec<(&str, Variant<'_>)>)> = Vec::new();
        let body = (name, "fail", properties, others);
        bus.call_method(Some(SYSTEMD), AT, Some(MANAGER), "StartTransientUnit", &body).await?;
        Ok(())
    }
}

/// Asks systemd to send signals about units. By default it sends none.
pub async fn subscribe(bus: &Connection) -> zbus::Result<()> {
    bus.call_method(Some(SYSTEMD), AT, Some(MANAGER), "Subscribe", &()).await?;
    Ok(())
}

/// The signals about one unit.
#[derive(Debug)]
pub struct UnitWatch {
    stream: MessageStream,
    is_connected: bool,
    known: UnitState,
}

/// The state of the unit as far as it is known.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
struct UnitState {
    /// The code of waitid(2): 1 exited, 2 killed, 3 dumped; 0 while it runs.
    code: i32,
    status: i32,
    /// Whether the unit has been in a state other than inactive.
    begun: bool,
    over: bool,
    has_failed: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum UnitExit {
    /// It exited with this status.
    Exited(i32),
    /// It was killed by this signal.
    Signalled(i32),
    /// systemd did not report it.
    Unknown,
}

impl UnitWatch {
    /// Starts to listen. Must be called before the start of the unit.
    pub async fn begin(bus: &Connection, unit: &str) -> zbus::Result<Self> {
        let rule = MatchRule::builder()
            .msg_type(Type::Signal)
            .sender(SYSTEMD)
            .interface("org.freedesktop.DBus.Properties")
            .member("PropertiesChanged")
            .path(object_path(unit))
            .build()?;
        let stream = MessageStream::for_match_rule(rule, bus, None).await?;
        Ok(Self { stream, is_connected: true, known: UnitState::default() })
    }

    /// How the main process ended, as far as systemd has reported. Other processes of the unit may
    /// still run.
    pub fn end(&self) -> UnitExit {
        self.known.end()
    }

    /// Returns whether no process of the unit is left. A unit also fails when systemd gives up on a
    /// process that survives SIGKILL.
    pub fn is_empty(&self) -> bool {
        self.known.over && !self.known.has_failed
    }

    /// Waits until the unit has ended. Returns `false` if the connection closes first. Safe to
    /// cancel.
    pub async fn over(&mut self) -> bool {
        while !self.known.over && self.is_connected {
            let next = std::future::poll_fn(|cx| Pin::new(&mut self.stream).poll_next(cx)).await;
            let Some(Ok(message)) = next else {
                self.is_connected = false;
                break;
            };
            // The bus guarantees that broadcasts come from systemd, but any process can send a
            // message to this one.
            if message.header().destination().is_some() {
                continue;
            }
            let body = message.body();
            let changed: zbus::Result<(String, HashMap<String, OwnedVariant>, Vec<String>)> =
                body.deserialize();
            if let Ok((_, values, _)) = changed {
                self.known.learn(&values);
            }
        }
        self.known.over
    }

    /// Returns `false` if [`over`](Self::over) has found the connection closed.
    pub fn is_connected(&self) -> bool {
        self.is_connected
    }
}

impl UnitState {
    fn learn(&mut self, values: &HashMap<String, OwnedVariant>) {
        let number = |name: &str| values.get(name).and_then(|value| i32::try_from(value).ok());
        if let Some(code) = number("ExecMainCode") {
            self.code = code;
        }
        if let Some(status) = number("ExecMainStatus") {
            self.status = status;
        }
        let state = values.get("ActiveState").and_then(|value| <&str>::try_from(value).ok());
        match state {
            // A unit that was just created is inactive too.
            Some("inactive") => self.over |= self.begun || self.code != 0,
            Some("failed") => (self.over, self.has_failed) = (true, true),
            Some(_) => self.begun = true,
            None => {}
        }
    }

    fn end(&self) -> UnitExit {
        match self.code {
            1 => UnitExit::Exited(self.status),
            2 | 3 => UnitExit::Signalled(self.status),
            _ => UnitExit::Unknown,
        }
    }
}

/// The object path of a unit. All characters except letters and digits are escaped.
fn object_path(unit: &str) -> ObjectPath<'static> {
    let mut path = format!("{AT}/unit/");
    for (at, byte) in unit.bytes().enumerate() {
        if byte.is_ascii_alphabetic() || (byte.is_ascii_digit() && at > 0) {
            path.push(char::from(byte));
        } else {
            let _ = write!(path, "_{byte:02x}");
        }
    }
    ObjectPath::try_from(path).expect("nothing but letters, digits and underscores")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn values(list: &[(&str, Variant<'_>)]) -> HashMap<String, OwnedVariant> {
        let owned = |value: &Variant<'_>| value.try_to_owned().expect("no descriptor");
        list.iter().map(|(name, value)| ((*name).to_owned(), owned(value))).collect()
    }

    #[test]
    fn a_unit_has_the_name_on_the_bus_that_systemd_gives_it() {
        let path = object_path("boss-hook-10-a.service");
        assert_eq!(path.as_str(), "/org/freedesktop/systemd1/unit/boss_2dhook_2d10_2da_2eservice");
        assert_eq!(object_path("1a").as_str(), "/org/freedesktop/systemd1/unit/_31a");
    }

    #[test]
    fn a_unit_is_over_when_systemd_says_so_and_not_when_its_process_has_ended() {
        let mut known = UnitState::default();
        known.learn(&values(&[("ActiveState", "active".into()), ("ExecMainCode", 0_i32.into())]));
        assert!(!known.over);
        known.learn(&values(&[("ExecMainCode", 1_i32.into()), ("ExecMainStatus", 3_i32.into())]));
        assert!(!known.over, "others of it may be left");
        known.learn(&values(&[("ActiveState", "failed".into())]));
        assert!(known.over);
        assert_eq!(known.end(), UnitExit::Exited(3));
    }

    #[test]
    fn a_signal_or_an_unknown_result_is_not_a_success() {
        let mut known = UnitState::default();
        known.learn(&values(&[("ActiveState", "inactive".into())]));
        assert!(!known.over, "it is not started yet");
        known.learn(&values(&[("ActiveState", "activating".into())]));
        known.learn(&values(&[("ActiveState", "inactive".into())]));
        assert!(known.over);
        assert_eq!(known.end(), UnitExit::Unknown);
        known.learn(&values(&[("ExecMainCode", 2_i32.into()), ("ExecMainStatus", 9_i32.into())]));
        assert_eq!(known.end(), UnitExit::Signalled(9));
    }
}
