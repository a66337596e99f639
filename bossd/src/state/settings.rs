//! Serializable forms of the settings that an operator changes for the whole cluster: timing and
//! policy.

use election::{
    Criterion, Extensions, Failback, LONGEST_PROMISE, MOST_MEMBERS, MOST_ROLES, Policy, Profile,
    RoleRule, Settings, Share, Span, Timing, WhenAllFail,
};
use serde::{Deserialize, Serialize};

use super::extensions::{from_bytes, to_bytes};
use super::{SchemaError, document};

/// [`Settings`] for the message to the leader.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SettingsDoc {
    timing: TimingDoc,
    policy: PolicyDoc,
    priorities: Vec<(String, u8)>,
    /// An extension of the message.
    #[serde(skip)]
    beyond: Option<PolicyExtension>,
    /// A second extension of the message.
    #[serde(skip)]
    roles: Vec<RoleDoc>,
    /// Another one: see [`profile_beyond`].
    #[serde(skip)]
    profile: Option<Vec<u8>>,
}

/// The numbers of these extensions.
const BEYOND: u16 = 1;
const ROLES: u16 = 2;
const PROFILE: u16 = 3;

impl SettingsDoc {
    /// Returns what the first release does not know, for the extensions of the message.
    pub fn extensions(&self) -> Extensions {
        let beyond = self.beyond.as_ref().map(|beyond| (BEYOND, to_bytes(beyond)));
        let roles = (!self.roles.is_empty()).then(|| (ROLES, to_bytes(&self.roles)));
        let profile = self.profile.clone().map(|profile| (PROFILE, profile));
        beyond.into_iter().chain(roles).chain(profile).collect()
    }

    /// Adds what was sent in the extensions.
    pub fn extend(&mut self, extensions: &Extensions) -> Result<(), SchemaError> {
        if let Some(beyond) = extensions.get(&BEYOND) {
            self.beyond = Some(from_bytes(beyond)?);
        }
        if let Some(roles) = extensions.get(&ROLES) {
            self.roles = from_bytes(roles)?;
        }
        self.profile = extensions.get(&PROFILE).cloned();
        Ok(())
    }
}

/// [`Timing`] for serialization.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct TimingDoc {
    profile: String,
    heartbeat_ns: u64,
    lease_ns: u64,
    fence_ns: u64,
    rho_ppm: u32,
    slot_ns: u64,
    margin_ns: u64,
}

/// Returns the profile, for an extension, if the first release does not know it. That release reads
/// `vm`.
pub(super) fn profile_beyond(timing: &Timing) -> Option<Vec<u8>> {
    (timing.profile == Profile::Pair).then(|| to_bytes(Profile::Pair.name()))
}

/// Adds the profile to the timing that was written with it.
pub(super) fn put_profile(profile: &[u8], timing: &mut Timing) -> Result<(), SchemaError> {
    let name: String = from_bytes(profile)?;
    // An earlier version may have replaced the timing, and keeps the extension.
    if timing.profile == Profile::Vm && name == Profile::Pair.name() {
        timing.profile = Profile::Pair;
    }
    Ok(())
}

/// [`Policy`] for serialization.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct PolicyDoc {
    prefer: Vec<String>,
    failback_after_ns: Option<u64>,
    hold_off_ns: u64,
}

/// What the first release does not know of a [`Policy`]: an extension of the cluster state, and of the
/// message with [`SettingsDoc`]. Its fields never change. The roles are another extension.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct PolicyExtension {
    /// The place of the program among the criteria, and its path.
    script: Option<(u8, String)>,
    /// No node is boss while the checks of all of them fail.
    releases: bool,
}

/// [`RoleRule`] for serialization.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct RoleDoc {
    name: String,
    /// A part of this whole; a number without a whole; or the rest without both.
    of: u8,
    whole: u8,
}

impl PolicyExtension {
    /// Returns `None` if the first release knows all of that.
    pub(super) fn of(policy: &Policy) -> Option<Self> {
        let place = policy.prefer.iter().position(|criterion| *criterion == Criterion::Script);
        let script = place.and_then(|place| u8::try_from(place).ok()).zip(policy.script.clone());
        let releases = policy.when_all_fail == WhenAllFail::Release;
        (script.is_some() || releases).then_some(Self { script, releases })
    }

    /// Adds it to the policy that was written with it.
    pub(super) fn put_into(self, policy: &mut Policy) -> Result<(), SchemaError> {
        let Self { script, releases } = self;
        if let Some((place, path)) = script {
            let is_path = path.starts_with('/') && !path.contains(char::is_control);
            if !is_path || path.len() > LONGEST_PATH {
                return Err(SchemaError::value("the program of a policy", path.escape_debug()));
            }
            // An earlier version may have replaced the criteria with fewer ones, and keeps the extension.
            let place = usize::from(place).min(policy.prefer.len());
            policy.prefer.insert(place, Criterion::Script);
            policy.script = Some(path);
        }
        if releases {
            policy.when_all_fail = WhenAllFail::Release;
        }
        Ok(())
    }
}

/// Returns the roles of a policy for an extension.
pub(super) fn role_docs(policy: &Policy) -> Vec<RoleDoc> {
    policy.roles.iter().map(RoleDoc::from).collect()
}

/// Returns the roles of an extension.
pub(super) fn role_rules(docs: Vec<RoleDoc>) -> Result<Vec<RoleRule>, SchemaError> {
    if docs.len() > MOST_ROLES {
        return Err(SchemaError::value("the number of roles", docs.len()));
    }
    docs.into_iter().map(RoleRule::try_from).collect()
}

impl From<&RoleRule> for RoleDoc {
    fn from(RoleRule { name, share }: &RoleRule) -> Self {
        let (of, whole) = match share {
            Share::Count(count) => (*count, 0),
            Share::Part { of, whole } => (*of, *whole),
            Share::Rest => (0, 0),
        };
        Self { name: name.to_string(), of, whole }
    }
}

impl TryFrom<RoleDoc> for RoleRule {
    type Error = SchemaError;

    fn try_from(RoleDoc { name, of, whole }: RoleDoc) -> Result<Self, SchemaError> {
        let share = match (of, whole) {
            (0, 0) => Share::Rest,
            (count, 0) => Share::Count(count),
            (of, whole) if (1..=whole).contains(&of) => Share::Part { of, whole },
            (of, whole) => return Err(SchemaError::value("a share", format!("{of}/{whole}"))),
        };
        Ok(Self { name: document::role(&name)?, share })
    }
}

/// As in Linux.
const LONGEST_PATH: usize = 4096;

impl From<&Settings> for SettingsDoc {
    fn from(settings: &Settings) -> Self {
        let Settings { timing, policy, priorities } = settings;
        let priorities = priorities.iter().map(|(name, priority)| (name.to_string(), *priority));
        Self {
            timing: timing.into(),
            policy: policy.into(),
            priorities: priorities.collect(),
            beyond: PolicyExtension::of(policy),
            roles: role_docs(policy),
            profile: profile_beyond(timing),
        }
    }
}

impl TryFrom<SettingsDoc> for Settings {
    type Error = SchemaError;

    fn try_from(doc: SettingsDoc) -> Result<Self, SchemaError> {
        let SettingsDoc { timing, policy, priorities, beyond, roles, profile } = doc;
        if priorities.len() > MOST_MEMBERS {
            return Err(SchemaError::value("the number of priorities", priorities.len()));
        }
        let named = |(name, priority): (String, u8)| Ok((document::node(&name)?, priority));
        let mut policy: Policy = policy.try_into()?;
        if let Some(beyond) = beyond {
            beyond.put_into(&mut policy)?;
        }
        policy.roles = role_rules(roles)?;
        let mut timing: Timing = timing.try_into()?;
        if let Some(profile) = profile {
            put_profile(&profile, &mut timing)?;
        }
        Ok(Self {
            timing,
            policy,
            priorities: priorities.into_iter().map(named).collect::<Result<_, SchemaError>>()?,
        })
    }
}

impl From<&Timing> for TimingDoc {
    fn from(timing: &Timing) -> Self {
        let Timing { profile, heartbeat, lease, fence, rho_ppm, slot, margin } = timing;
        let known = if *profile == Profile::Pair { Profile::Vm } else { *profile };
        Self {
            profile: known.name().to_owned(),
            heartbeat_ns: heartbeat.as_nanos(),
            lease_ns: lease.as_nanos(),
            fence_ns: fence.as_nanos(),
            rho_ppm: *rho_ppm,
            slot_ns: slot.as_nanos(),
            margin_ns: margin.as_nanos(),
        }
    }
}

impl TryFrom<TimingDoc> for Timing {
    type Error = SchemaError;

    fn try_from(doc: TimingDoc) -> Result<Self, SchemaError> {
        let TimingDoc { profile, heartbeat_ns, lease_ns, fence_ns, rho_ppm, slot_ns, margin_ns } =
            doc;
        let known = Profile::ALL.into_iter().find(|known| known.name() == profile);
        let timing = Self {
            profile: known.ok_or_else(|| SchemaError::value("a profile", &profile))?,
            heartbeat: Span::from_nanos(heartbeat_ns),
            lease: Span::from_nanos(lease_ns),
            fence: Span::from_nanos(fence_ns),
            rho_ppm,
            slot: Span::from_nanos(slot_ns),
            margin: Span::from_nanos(margin_ns),
        };
        timing.check().map_err(|e| SchemaError::value("the timing", e))?;
        if timing.slot > LONGEST_PROMISE {
            return Err(SchemaError::value("a slot", timing.slot));
        }
        Ok(timing)
    }
}

impl From<&Policy> for PolicyDoc {
    fn from(policy: &Policy) -> Self {
        // The rest is in extensions.
        let Policy { prefer, failback, script: _, when_all_fail: _, hold_off, roles: _ } = policy;
        let known = prefer.iter().filter(|criterion| **criterion != Criterion::Script);
        Self {
            prefer: known.map(|criterion| criterion.name().to_owned()).collect(),
            failback_after_ns: match failback {
                Failback::Never => None,
                Failback::After(delay) => Some(delay.as_nanos()),
            },
            hold_off_ns: hold_off.as_nanos(),
        }
    }
}

impl TryFrom<PolicyDoc> for Policy {
    type Error = SchemaError;

    fn try_from(doc: PolicyDoc) -> Result<Self, SchemaError> {
        let PolicyDoc { prefer, failback_after_ns, hold_off_ns } = doc;
        if prefer.len() > Criterion::ALL.len() {
            return Err(SchemaError::value("the number of criteria", prefer.len()));
        }
        let criterion = |name: String| {
            let known = Criterion::ALL.into_iter().find(|known| known.name() == name);
            known.ok_or_else(|| SchemaError::value("a criterion", name))
        };
        Ok(Self {
            prefer: prefer.into_iter().map(criterion).collect::<Result<_, _>>()?,
            failback: failback_after_ns
                .map_or(Failback::Never, |ns| Failback::After(Span::from_nanos(ns))),
            script: None,
            when_all_fail: WhenAllFail::default(),
            hold_off: Span::from_nanos(hold_off_ns),
            roles: Vec::new(),
        })
    }
}
