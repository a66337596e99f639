//! What a member reports about itself, so that each member shows the same status: the body of a
//! frame of [`kind::HEALTH`](super::wire::kind::HEALTH). It is sent at each connection and after
//! each change. At a connection, it also has what lost members last reported, because the receiver
//! may have restarted since.

use std::sync::Arc;

use control::model::{Alarm, Check, Level};
use election::Extensions;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::state::SchemaError;
use crate::state::extensions::{decode, encode, from_bytes, to_bytes};

/// Facts that only the member itself can know. The texts are for operators and name the member.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[expect(clippy::struct_excessive_bools, reason = "each is a fact of its own")]
pub struct Health {
    pub version: String,
    /// Whether it can store a vote, so that its vote counts.
    pub stores_votes: bool,
    /// Whether it can be promoted, judged by its hooks and host.
    pub ready: bool,
    /// The number of hooks that a promote calls, without the systemd units.
    pub hooks: u32,
    /// Why its last promote failed, or `None` if it succeeded.
    pub promote_failed: Option<String>,
    /// The problems on its server.
    pub alarms: Vec<HealthAlarm>,
    /// The number of systemd units that a promote starts, or `None` if it is unknown. An extension.
    #[serde(skip)]
    pub followers: Option<u32>,
    /// When its state directory was created, in seconds since 1970. An extension: [`SINCE`].
    #[serde(skip)]
    pub since_s: Option<u64>,
    /// Its health checks. An extension: [`CHECKS`].
    #[serde(skip)]
    pub checks: Vec<Check>,
    /// What is wrong with the virtual addresses. Unlike `alarms`, these end with the connection: then
    /// another server may have the addresses. An extension: [`ADDRESSES`].
    #[serde(skip)]
    pub addresses: Vec<HealthAlarm>,
    /// The number of its program for the order of preference, in thousandths. An extension:
    /// [`SCORE`].
    #[serde(skip)]
    pub score: Option<i64>,
    /// The observers that are attached to it, as [`crate::elector::observers::attached`] encodes them.
    /// An extension: [`OBSERVERS`].
    #[serde(skip)]
    pub observers: Option<Arc<[u8]>>,
    /// The epoch and the name of the acting boss that it follows. An extension: [`BOSS`].
    #[serde(skip)]
    pub boss: Option<(u64, String)>,
    /// Whether its files have a virtual address. An empty extension: [`HAS_ADDRESS`].
    #[serde(skip)]
    pub has_address: bool,
    /// The servers with a vote that it is connected to, if it has a vote. An extension: [`VOTERS`].
    #[serde(skip)]
    pub voters: Vec<String>,
    /// Whether the cluster has a store that it does not ask. It may get its vote before its next report. An
    /// empty extension: [`IGNORES_STORE`].
    #[serde(skip)]
    pub ignores_store: bool,
}

/// A problem that a node reports to its peers, so that their status shows it too.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HealthAlarm {
    /// The cluster's guarantee is at risk: the level is UNSAFE, not DEGRADED.
    pub is_unsafe: bool,
    /// The problem and its remedy.
    pub text: String,
}

impl HealthAlarm {
    /// Returns it as status shows it.
    pub fn shown(&self) -> Alarm {
        let level = if self.is_unsafe { Level::Unsafe } else { Level::Degraded };
        Alarm { level, text: self.text.clone() }
    }
}

/// What a lost member last reported to the sender.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LostMember {
    pub member: String,
    /// The time since that report.
    pub age_ms: u64,
    /// Its UNSAFE alarms. They stay valid after the loss.
    pub alarms: Vec<String>,
}

/// The number of the extension for [`Health::followers`].
const FOLLOWERS: u16 = 1;
/// The number of the extension with a list of [`LostMember`].
const LOST_MEMBERS: u16 = 2;

impl Health {
    /// Encodes the report. Texts and lists that are too long are truncated.
    pub fn to_body(&self, mut lost: Vec<LostMember>) -> Vec<u8> {
        let cut = |text: &String| text.chars().take(LONGEST_TEXT / 4).collect::<String>();
        let alarm = |alarm: &HealthAlarm| HealthAlarm { text: cut(&alarm.text), ..*alarm };
        let body = Self {
            version: self.version.clone(),
            promote_failed: self.promote_failed.as_ref().map(cut),
            alarms: self.alarms.iter().take(MOST_ALARMS).map(alarm).collect(),
            checks: Vec::new(),
            addresses: Vec::new(),
            observers: None,
            boss: None,
            voters: Vec::new(),
            ..*self
        };
        let mut extensions = Extensions::new();
        extensions.extend(self.followers.map(|number| (FOLLOWERS, to_bytes(&number))));
        extensions.extend(self.since_s.map(|since| (SINCE, to_bytes(&since))));
        while to_bytes(&lost).len() > LONGEST_LIST {
            lost.pop();
        }
        if !lost.is_empty() {
            extensions.insert(LOST_MEMBERS, to_bytes(&lost));
        }
        extensions.extend(list_of(CHECKS, self.checks.iter().map(shortened).collect()));
        extensions.extend(list_of(ADDRESSES, self.addresses.iter().map(alarm).collect()));
        extensions.extend(self.score.map(|score| (SCORE, to_bytes(&score))));
        extensions.extend(self.boss.as_ref().map(|boss| (BOSS, to_bytes(boss))));
        extensions.extend(self.has_address.then(|| (HAS_ADDRESS, Vec::new())));
        extensions.extend(self.ignores_store.then(|| (IGNORES_STORE, Vec::new())));
        extensions.extend(list_of(VOTERS, self.voters.clone()));
        let observers = self.observers.as_ref().filter(|bytes| bytes.len() <= LONGEST_EXTENSION);
        extensions.extend(observers.map(|bytes| (OBSERVERS, bytes.to_vec())));
        encode(&body, &extensions)
    }

    /// Decodes another member's report, and what it knows about lost members.
    #[inline(never)]
    pub fn of_body(body: &[u8]) -> Result<(Self, Vec<LostMember>), SchemaError> {
        let (mut health, extensions): (Self, _) = decode(body)?;
        if let Some(bytes) = extensions.get(&FOLLOWERS) {
            health.followers = Some(from_bytes(bytes)?);
        }
        health.since_s = extensions.get(&SINCE).map(|since| from_bytes(since)).transpose()?;
        health.checks = list_in(&extensions, CHECKS)?;
        health.addresses = list_in(&extensions, ADDRESSES)?;
        health.score = extensions.get(&SCORE).map(|score| from_bytes(score)).transpose()?;
        health.boss = extensions.get(&BOSS).map(|boss| from_bytes(boss)).transpose()?;
        health.has_address = extensions.contains_key(&HAS_ADDRESS);
        health.ignores_store = extensions.contains_key(&IGNORES_STORE);
        health.voters = list_in(&extensions, VOTERS)?;
        health.observers = match extensions.get(&OBSERVERS) {
            Some(bytes) if bytes.len() > LONGEST_EXTENSION => {
                return Err(SchemaError::value("the length of an extension", bytes.len()));
            }
            found => found.map(|bytes| Arc::from(bytes.as_slice())),
        };
        let lost = match extensions.get(&LOST_MEMBERS) {
            Some(bytes) if bytes.len() > LONGEST_LIST => {
                return Err(SchemaError::value("the length of the lost members", bytes.len()));
            }
            Some(bytes) => from_bytes(bytes)?,
            None => Vec::new(),
        };
        let texts = health.alarms.iter().map(|alarm| &alarm.text);
        let texts = texts.chain(&health.promote_failed).chain([&health.version]);
        let texts = texts.chain(health.boss.as_ref().map(|(_, name)| name));
        if let Some(text) = texts.into_iter().find(|text| text.len() > LONGEST_TEXT) {
            return Err(SchemaError::value("the length of a text", text.len()));
        }
        if health.alarms.len() > MOST_ALARMS {
            return Err(SchemaError::value("the number of alarms", health.alarms.len()));
        }
        Ok((health, lost))
    }
}

/// Returns a check as other members and the history show it.
pub fn shortened(check: &Check) -> Check {
    let said = check.said.as_ref().map(|said| said.chars().take(LONGEST_SAID).collect());
    Check { said, ..check.clone() }
}

/// Returns the extension with a list, unless that is empty. Without the last entries if it is too
/// long.
fn list_of<T: Serialize>(number: u16, mut list: Vec<T>) -> Option<(u16, Vec<u8>)> {
    while to_bytes(&list).len() > LONGEST_EXTENSION {
        list.pop();
    }
    (!list.is_empty()).then(|| (number, to_bytes(&list)))
}

fn list_in<T: DeserializeOwned>(
    extensions: &Extensions,
    number: u16,
) -> Result<Vec<T>, SchemaError> {
    match extensions.get(&number) {
        Some(bytes) if bytes.len() > LONGEST_EXTENSION => {
            Err(SchemaError::value("the length of an extension", bytes.len()))
        }
        Some(bytes) => from_bytes(bytes),
        None => Ok(Vec::new()),
    }
}

/// The number of the extension with [`Health::since_s`].
const SINCE: u16 = 3;
/// The number of the extension with [`Health::checks`].
const CHECKS: u16 = 4;
/// The number of the extension with [`Health::addresses`].
const ADDRESSES: u16 = 5;
/// The number of the extension with [`Health::score`].
const SCORE: u16 = 6;
/// The number of the extension with [`Health::observers`].
const OBSERVERS: u16 = 7;
/// The number of the extension with [`Health::boss`].
const BOSS: u16 = 8;
/// The number of the extension that stands for [`Health::has_address`].
const HAS_ADDRESS: u16 = 9;
/// The number of the extension with [`Health::voters`].
const VOTERS: u16 = 10;
/// The number of the extension that stands for [`Health::ignores_store`].
const IGNORES_STORE: u16 = 11;
const MOST_ALARMS: usize = 32;
/// In bytes.
const LONGEST_TEXT: usize = 4 * 1024;
/// The longest list of lost members, in bytes. With it, the longest report still fits into a frame.
const LONGEST_LIST: usize = 64 * 1024;
/// The longest other list, in bytes.
const LONGEST_EXTENSION: usize = 24 * 1024;
/// The longest output of a check, in characters.
const LONGEST_SAID: usize = 200;

#[cfg(test)]
mod tests {
    use control::model::CheckState;

    use super::*;
    use crate::elector::peers::Frame;
    use crate::elector::peers::wire::kind;

    fn health(text: &str, alarms: usize) -> Health {
        let alarm = HealthAlarm { is_unsafe: true, text: text.to_owned() };
        let promote_failed = Some(text.to_owned());
        Health { promote_failed, alarms: vec![alarm; alarms], hooks: 3, ..Health::default() }
    }

    #[test]
    fn a_health_report_is_decoded_as_it_was_encoded() {
        let health = health("alpha: its disk is full", 2);
        assert_eq!(Health::of_body(&health.to_body(Vec::new())), Ok((health.clone(), Vec::new())));
        let alarm = HealthAlarm { is_unsafe: true, text: "192.0.2.10 is not set".to_owned() };
        let health = Health {
            followers: Some(2),
            since_s: Some(1_790_000_000),
            checks: vec![check("no process haproxy")],
            addresses: vec![alarm],
            score: Some(-7),
            boss: Some((9, "alpha".to_owned())),
            has_address: true,
            ignores_store: true,
            ..health
        };
        let lost = vec![lost("gamma: its job may still be active")];
        let body = health.to_body(lost.clone());
        assert_eq!(Health::of_body(&body), Ok((health.clone(), lost)));
        // A version without these extensions reads the rest.
        let (old, _): (Health, Extensions) = decode(&body).expect("the same body");
        let (checks, addresses) = (Vec::new(), Vec::new());
        let without = Health {
            followers: None,
            since_s: None,
            checks,
            addresses,
            score: None,
            boss: None,
            has_address: false,
            ignores_store: false,
            ..health
        };
        assert_eq!(old, without);
    }

    fn check(said: &str) -> Check {
        Check {
            name: "web".to_owned(),
            kind: "process".to_owned(),
            state: CheckState::Failing,
            weight: Some(-50),
            since_s: 7,
            said: Some(said.to_owned()),
        }
    }

    /// Members of different versions exchange checks. If this fails, a field was added to [`Check`]:
    /// send that one as another extension.
    #[test]
    fn a_check_has_the_same_bytes_in_every_version() {
        assert_eq!(to_bytes(&check("no")), b"\x03web\x07process\x02\x01\x63\x07\x01\x02no");
    }

    fn lost(text: &str) -> LostMember {
        LostMember { member: "gamma".to_owned(), age_ms: 7, alarms: vec![text.to_owned()] }
    }

    #[test]
    fn a_long_health_report_is_truncated_by_the_sender_or_refused() {
        let long = health(&"ä".repeat(LONGEST_TEXT), MOST_ALARMS + 1);
        let (checks, addresses) = (vec![check(&"ä".repeat(300)); 96], long.alarms.clone());
        let long = Health { checks, addresses, ..long };
        let many = vec![lost(&"a".repeat(LONGEST_TEXT)); 64];
        let body = long.to_body(many.clone());
        let frame = Frame::new(kind::HEALTH, body.clone());
        assert!(frame.to_stream().is_ok(), "it fits into a frame");
        let (received, few) = Health::of_body(&body).expect("it is cut off");
        assert_eq!(few, many[..15]);
        let said = received.checks[0].said.as_ref().map(|said| said.chars().count());
        assert_eq!((said, received.checks.len()), (Some(LONGEST_SAID), 58));
        assert!(!received.addresses.is_empty());
        assert_eq!(received.alarms.len(), MOST_ALARMS);
        assert_eq!(received.promote_failed, Some("ä".repeat(LONGEST_TEXT / 4)));
        assert!(Health::of_body(&to_bytes(&long)).is_err());
        assert!(Health::of_body(&to_bytes(&health("", MOST_ALARMS + 1))).is_err());
        let extensions = Extensions::from([(LOST_MEMBERS, to_bytes(&many))]);
        assert!(Health::of_body(&encode(&health("", 0), &extensions)).is_err());
    }
}
