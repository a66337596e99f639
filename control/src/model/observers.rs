//! The part of the status about observers that are not members.

use serde::{Deserialize, Serialize};

/// The observers that follow the cluster without being in its list of members. Each is attached to two
/// members and counted at one. An observer itself knows nothing about the others.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Observers {
    pub attached: u32,
    /// The number of those that report a problem.
    pub in_trouble: u32,
    /// The members to which they are attached.
    pub at: Vec<AttachedAt>,
    /// Some of those that report a problem, rare problems first.
    pub troubled: Vec<TroubledObserver>,
    /// Their names. With very many, some are missing.
    pub names: Vec<String>,
    /// The names of those with a problem that are not in `troubled`.
    #[serde(default)]
    pub also_troubled: Vec<String>,
    /// Those that were attached within the last hour, and are not now.
    #[serde(default)]
    pub gone: Vec<GoneObserver>,
    /// The number of further ones, whose names were not told.
    #[serde(default)]
    pub also_gone: u32,
}

impl Observers {
    /// Returns their sums in words, or `None` without any observer.
    pub fn sums(&self) -> Option<String> {
        let plural = if self.attached == 1 { "" } else { "s" };
        let mut parts = vec![format!("{} attached observer{plural}", self.attached)];
        if self.in_trouble > 0 {
            parts.push(format!("{} of them with a problem", self.in_trouble));
        }
        let gone = self.all_gone();
        if gone > 0 {
            parts.push(format!("{gone} gone within the last hour"));
        }
        (self.attached > 0 || gone > 0).then(|| parts.join(", "))
    }

    /// Returns how many are gone, with or without a name.
    pub fn all_gone(&self) -> u32 {
        u32::try_from(self.gone.len()).unwrap_or(u32::MAX).saturating_add(self.also_gone)
    }

    /// Returns how many attached ones are missing in `names`.
    pub fn unnamed(&self) -> usize {
        usize::try_from(self.attached).unwrap_or(usize::MAX).saturating_sub(self.names.len())
    }

    /// Returns the names of those that have a problem or are gone.
    pub fn to_look_at(&self) -> Vec<&str> {
        let troubled = self.troubled.iter().map(|it| &it.name).chain(&self.also_troubled);
        troubled.chain(self.gone.iter().map(|it| &it.name)).map(String::as_str).collect()
    }
}

/// An observer that was stopped, has died or is cut off.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GoneObserver {
    pub name: String,
    /// When its connection ended, in seconds since 1970.
    pub since_s: u64,
}

/// The number of observers at one member.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AttachedAt {
    pub member: String,
    pub attached: u32,
}

/// An observer with a problem.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TroubledObserver {
    pub name: String,
    /// The problem and its remedy.
    pub text: String,
}

impl TroubledObserver {
    /// Returns the text for a place that has the name already.
    pub fn problem(&self) -> &str {
        let rest = self.text.strip_prefix(&self.name).and_then(|rest| rest.strip_prefix(": "));
        rest.unwrap_or(&self.text)
    }
}
