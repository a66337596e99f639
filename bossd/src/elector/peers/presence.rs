//! What the leader tells the other members about all of them: the body of a frame of
//! [`kind::PRESENCE`](super::wire::kind::PRESENCE). It is sent at each connection and after each
//! change.

use control::model::Level;
use election::{Extensions, MOST_MEMBERS, Members, Span};
use serde::{Deserialize, Serialize};

use super::health::HealthAlarm;
use crate::state::SchemaError;
use crate::state::extensions::{decode, encode, from_bytes, to_bytes};

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PresenceReport {
    /// The members that are not connected to the leader. All others are.
    pub absent: Vec<Absence>,
    /// Changes of members for the history. The receiver may know some of them.
    pub changes: Vec<RecordedChange>,
    /// The problems of the members without a vote, by name. These members have no connection to
    /// each other, so the leader tells them. An extension: [`TROUBLES`].
    #[serde(skip)]
    pub troubles: Vec<(String, HealthAlarm)>,
    /// How the sender judges the cluster, unless it is SAFE. Only attached observers get it, because
    /// they do not know all that it rests on. An extension: [`IS_UNSAFE`].
    #[serde(skip)]
    pub verdict: Option<Level>,
    /// The report says nothing about members that were added after this one. Earlier versions do not send
    /// it. An extension: [`YOUNGEST`].
    #[serde(skip)]
    pub youngest: Option<Youngest>,
}

/// The member of a list that was added last.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Youngest {
    /// Its rank in the order of joining. If it is removed, the next new member gets the same or a
    /// lower one.
    pub joined: u32,
    pub name: String,
}

impl Youngest {
    pub fn of(members: &Members) -> Option<Self> {
        let (name, member) = members.iter().max_by_key(|(_, member)| member.joined)?;
        Some(Self { joined: member.joined, name: name.to_string() })
    }

    /// Returns whether the member with this name and rank had been added to that list already.
    pub fn covers(&self, name: &str, joined: u32) -> bool {
        joined < self.joined || name == self.name
    }
}

/// A member that is not connected.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Absence {
    pub name: String,
    /// Its bossd was stopped in order.
    pub left: bool,
    /// How long it has been absent, if it was connected before.
    pub for_ms: Option<u64>,
}

/// A change of one member, as the leader recorded it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordedChange {
    pub id: ChangeId,
    pub ago_s: u64,
    pub member: String,
    /// A word for programs, which this version may not know.
    pub event: String,
    /// The change in one sentence.
    pub text: String,
}

/// The term of the leader that recorded a change, and its number in that term.
pub type ChangeId = (u64, u32);

impl PresenceReport {
    pub fn to_body(&self) -> Vec<u8> {
        let mut extensions = Extensions::new();
        if !self.troubles.is_empty() {
            extensions.insert(TROUBLES, to_bytes(&self.troubles));
        }
        let is_unsafe = self.verdict.map(|level| level == Level::Unsafe);
        extensions.extend(is_unsafe.map(|is_unsafe| (IS_UNSAFE, to_bytes(&is_unsafe))));
        extensions.extend(self.youngest.as_ref().map(|it| (YOUNGEST, to_bytes(it))));
        // The receiver would cut the leader off for a longer text, again after each connection.
        let mut sent = self.clone();
        for RecordedChange { text, .. } in &mut sent.changes {
            text.truncate(text.floor_char_boundary(LONGEST_TEXT));
        }
        encode(&sent, &extensions)
    }

    /// Returns the same report for a receiver that gets it so much later.
    #[must_use]
    pub fn after(mut self, elapsed: Span) -> Self {
        for ms in self.absent.iter_mut().filter_map(|absence| absence.for_ms.as_mut()) {
            *ms = ms.saturating_add(elapsed.as_millis());
        }
        self
    }

    /// Decodes the report of a leader.
    pub fn of_body(body: &[u8]) -> Result<Self, SchemaError> {
        let (mut report, extensions): (Self, _) = decode(body)?;
        if let Some(bytes) = extensions.get(&TROUBLES) {
            report.troubles = from_bytes(bytes)?;
        }
        if let Some(bytes) = extensions.get(&IS_UNSAFE) {
            report.verdict = Some(if from_bytes(bytes)? { Level::Unsafe } else { Level::Degraded });
        }
        report.youngest = extensions.get(&YOUNGEST).map(|bytes| from_bytes(bytes)).transpose()?;
        let Self { absent, changes, troubles, verdict: _, youngest } = &report;
        if troubles.len() > MOST_TROUBLES {
            return Err(SchemaError::value("the number of alarms", troubles.len()));
        }
        let mut alarms = troubles.iter().map(|(_, alarm)| &alarm.text);
        if let Some(text) = alarms.find(|text| text.len() > LONGEST_ALARM) {
            return Err(SchemaError::value("the length of an alarm", text.len()));
        }
        if absent.len() > MOST_MEMBERS {
            return Err(SchemaError::value("the number of absent members", absent.len()));
        }
        if changes.len() > MOST_CHANGES {
            return Err(SchemaError::value("the number of changes", changes.len()));
        }
        let names = absent.iter().map(|it| &it.name).chain(youngest.iter().map(|it| &it.name));
        let texts = changes.iter().flat_map(|it| [&it.member, &it.event, &it.text]);
        if let Some(text) = names.chain(texts).find(|text| text.len() > LONGEST_TEXT) {
            return Err(SchemaError::value("the length of a text", text.len()));
        }
        Ok(report)
    }
}

/// The number of changes of members in the history.
pub const MOST_CHANGES: usize = 64;
/// In bytes: two names and an address fit, except the longest of a store.
const LONGEST_TEXT: usize = 1024;
/// The number of the extension with [`PresenceReport::troubles`].
const TROUBLES: u16 = 1;
/// The number of the extension with [`PresenceReport::verdict`].
const IS_UNSAFE: u16 = 2;
/// The number of the extension with [`PresenceReport::youngest`].
const YOUNGEST: u16 = 3;
/// With so many, the longest report still fits into a frame.
pub const MOST_TROUBLES: usize = 16;
/// In bytes, as in a report of health.
const LONGEST_ALARM: usize = 4 * 1024;

#[cfg(test)]
mod tests {
    use super::*;

    fn report(absent: usize, changes: usize, text: &str) -> PresenceReport {
        let absence = Absence { name: "beta".to_owned(), left: true, for_ms: Some(5) };
        let change = RecordedChange {
            id: (7, 1),
            ago_s: 60,
            member: "beta".to_owned(),
            event: "left".to_owned(),
            text: text.to_owned(),
        };
        let (absent, changes) = (vec![absence; absent], vec![change; changes]);
        PresenceReport { absent, changes, ..PresenceReport::default() }
    }

    #[test]
    fn a_presence_report_is_decoded_as_it_was_encoded_and_refused_if_it_is_too_long() {
        let whole = report(MOST_MEMBERS, MOST_CHANGES, "beta left");
        assert_eq!(PresenceReport::of_body(&whole.to_body()), Ok(whole));
        let alarm = HealthAlarm { is_unsafe: false, text: "delta: its disk is full".to_owned() };
        let youngest = Some(Youngest { joined: 7, name: "delta".to_owned() });
        let mut told = PresenceReport { youngest, ..report(1, 0, "") };
        told.troubles = vec![("delta".to_owned(), alarm); MOST_TROUBLES];
        assert_eq!(PresenceReport::of_body(&told.to_body()), Ok(told.clone()));
        told.troubles.push(told.troubles[0].clone());
        assert!(PresenceReport::of_body(&told.to_body()).is_err());
        for long in [
            report(MOST_MEMBERS + 1, 0, ""),
            report(0, MOST_CHANGES + 1, ""),
            report(0, 1, &"x".repeat(LONGEST_TEXT + 1)),
        ] {
            assert!(PresenceReport::of_body(&encode(&long, &Extensions::new())).is_err());
        }
    }

    #[test]
    fn a_change_with_the_longest_address_of_a_store_arrives_shortened() {
        let text = format!("tie has the address run:/{}", "ä".repeat(509));
        let arrived = PresenceReport::of_body(&report(0, 1, &text).to_body()).expect("accepted");
        assert_eq!(arrived.changes[0].text, text[..LONGEST_TEXT - 1]);
    }
}
