//! How messages and the cluster state get new fields. The fields of a body never change. Later
//! versions add theirs after the body, in a list of extensions with a number and bytes each. The
//! first release ignores everything after a body. A version that does not know a number skips it in
//! a message, but keeps it in the cluster state, which it stores and publishes.

use std::collections::BTreeMap;
use std::fmt::Display;

use data_encoding::HEXLOWER;
use election::{
    ClusterState, Epoch, Extensions, FormerLife, Founding, GivenRole, HoldOffCause, Incarnation,
    LONGEST_PROMISE, MOST_MEMBERS, MOST_REMOVED, MemberChanges, Members, NodeId, Roles, Span, Term,
};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::SchemaError;
use super::document::{NO_SERVER, kind_number, kind_of, node, role, store_address};
use super::settings::{PolicyExtension, profile_beyond, put_profile, role_docs, role_rules};

/// The total size limit for all extensions of a cluster state. The state file and a frame have room
/// for it.
const MOST_BYTES: usize = 64 * 1024;

/// An extension of the cluster state: `member_changes`, as a number. It is omitted if they are
/// frozen.
const MEMBER_CHANGES: u16 = 1;
/// An extension of the cluster state: the term and the incarnation of its `founding`.
const FOUNDING: u16 = 2;
/// An extension of the cluster state: the [`PolicyExtension`].
const POLICY: u16 = 3;
/// An extension of the cluster state: the hold-offs with [`HoldOffCause::Unhealthy`], each as the name of
/// the node and the version that began it. The first releases know only two causes, and read that of a
/// resignation.
const UNHEALTHY: u16 = 4;
/// An extension of the cluster state: its [`RolesDoc`]. It is omitted before the first role is given.
const ROLES: u16 = 5;
/// An extension of the cluster state: the roles of its policy. It is omitted if there are none.
const ROLE_RULES: u16 = 6;
/// An extension of the cluster state: the profile of its timing, if the first release does not know it.
const PROFILE: u16 = 7;
/// An extension of the cluster state: the names of the members that were removed. It is omitted if there
/// are none.
const REMOVED: u16 = 8;
/// An extension of the cluster state: the incarnations that were replaced, each with the name of the member
/// unless that was removed. It is omitted if there are none.
const REPLACED: u16 = 9;
/// An extension of a member: `returns_as`, as the number of a kind.
const RETURNS_AS: u16 = 1;
/// An extension of a member: the address of its store. Earlier versions read [`NO_SERVER`], and know the
/// member as a witness that never answers.
const STORE: u16 = 2;
/// An extension of a member: `added_s`.
const ADDED: u16 = 3;

/// Encodes a body in postcard, followed by its extensions.
pub fn encode<T: Serialize>(body: &T, extensions: &Extensions) -> Vec<u8> {
    let mut bytes = to_bytes(body);
    if !extensions.is_empty() {
        bytes.extend(to_bytes(extensions));
    }
    bytes
}

/// Decodes a body and its extensions. Messages of the first release have none.
pub fn decode<T: for<'de> Deserialize<'de>>(bytes: &[u8]) -> Result<(T, Extensions), SchemaError> {
    let (body, rest) = postcard::take_from_bytes(bytes).map_err(encoding)?;
    let extensions = if rest.is_empty() { Extensions::new() } else { from_bytes(rest)? };
    Ok((body, extensions))
}

/// Encodes with postcard. Cannot fail, because our types have no maps of unknown length.
pub fn to_bytes<T: Serialize + ?Sized>(value: &T) -> Vec<u8> {
    // With room for the messages of each heartbeat, which would otherwise grow several times.
    let mut bytes = Vec::with_capacity(64);
    postcard::to_extend(value, &mut bytes).expect("plain data is always encodable into memory");
    bytes
}

/// Decodes the value of one extension.
pub fn from_bytes<T: for<'de> Deserialize<'de>>(bytes: &[u8]) -> Result<T, SchemaError> {
    postcard::from_bytes(bytes).map_err(encoding)
}

fn encoding(error: impl Display) -> SchemaError {
    SchemaError::Encoding(error.to_string())
}

/// The extensions of a cluster state and its members, for the wire and the state file. They have
/// the fields that the first release does not know, and those that this version does not know.
#[derive(Debug, Default, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StateExtensions {
    state: BTreeMap<u16, Bytes>,
    /// By member name.
    members: BTreeMap<String, BTreeMap<u16, Bytes>>,
}

impl StateExtensions {
    /// Returns whether there are none, as in most states. They are omitted then.
    pub fn is_empty(&self) -> bool {
        self.state.is_empty() && self.members.is_empty()
    }

    /// The extensions of a state.
    pub fn of(state: &ClusterState) -> Self {
        let mut own = document(&state.extensions);
        let changes = match state.member_changes {
            MemberChanges::Frozen => None,
            MemberChanges::ByCommand => Some(1_u8),
            MemberChanges::Automatic => Some(2_u8),
        };
        if let Some(changes) = changes {
            own.insert(MEMBER_CHANGES, Bytes(to_bytes(&changes)));
        }
        if let Some(Founding { term, by }) = state.founding {
            own.insert(FOUNDING, Bytes(to_bytes(&(term.0, by.0))));
        }
        if let Some(policy) = PolicyExtension::of(&state.policy) {
            own.insert(POLICY, Bytes(to_bytes(&policy)));
        }
        let unhealthy =
            state.hold_offs.iter().filter(|(_, it)| it.cause == HoldOffCause::Unhealthy);
        let unhealthy: Vec<(&str, u64)> =
            unhealthy.map(|(node, hold_off)| (node.as_str(), hold_off.begun)).collect();
        if !unhealthy.is_empty() {
            own.insert(UNHEALTHY, Bytes(to_bytes(&unhealthy)));
        }
        if state.roles != Roles::default() {
            own.insert(ROLES, Bytes(to_bytes(&RolesDoc::from(&state.roles))));
        }
        if !state.policy.roles.is_empty() {
            own.insert(ROLE_RULES, Bytes(to_bytes(&role_docs(&state.policy))));
        }
        if let Some(profile) = profile_beyond(&state.timing) {
            own.insert(PROFILE, Bytes(profile));
        }
        if !state.removed.is_empty() {
            let removed: Vec<&str> = state.removed.iter().map(NodeId::as_str).collect();
            own.insert(REMOVED, Bytes(to_bytes(&removed)));
        }
        if !state.replaced.is_empty() {
            let replaced = state.replaced.iter();
            let replaced: Vec<(u128, Option<&str>)> = replaced
                .map(|former| (former.incarnation.0, former.member.as_ref().map(NodeId::as_str)))
                .collect();
            own.insert(REPLACED, Bytes(to_bytes(&replaced)));
        }
        let members = state.members.iter().filter(|(_, member)| {
            !member.extensions.is_empty()
                || member.returns_as.is_some()
                || member.added_s.is_some()
                || member.address.is_store()
        });
        let named = members.map(|(name, member)| {
            let mut own = document(&member.extensions);
            if let Some(kind) = member.returns_as {
                own.insert(RETURNS_AS, Bytes(to_bytes(&kind_number(kind))));
            }
            if member.address.is_store() {
                own.insert(STORE, Bytes(to_bytes(&member.address.to_string())));
            }
            if let Some(added_s) = member.added_s {
                own.insert(ADDED, Bytes(to_bytes(&added_s)));
            }
            (name.to_string(), own)
        });
        Self { state: own, members: named.collect() }
    }

    /// Adds the extensions to the state that was written with them.
    pub fn put_into(self, state: &mut ClusterState) -> Result<(), SchemaError> {
        if self.is_empty() {
            return Ok(());
        }
        let Self { state: own, mut members } = self;
        let of_members = members.values().flat_map(BTreeMap::values);
        let size: usize = own.values().chain(of_members).map(|Bytes(bytes)| bytes.len()).sum();
        if size > MOST_BYTES {
            return Err(SchemaError::value("the size of the extensions", size));
        }
        state.extensions = core(own);
        if let Some(bytes) = state.extensions.remove(&MEMBER_CHANGES) {
            state.member_changes = match from_bytes::<u8>(&bytes)? {
                1 => MemberChanges::ByCommand,
                2 => MemberChanges::Automatic,
                other => return Err(SchemaError::value("member_changes", other)),
            };
        }
        if let Some(bytes) = state.extensions.remove(&FOUNDING) {
            let (term, by) = from_bytes(&bytes)?;
            state.founding = Some(Founding { term: Term(term), by: Incarnation(by) });
        }
        if let Some(bytes) = state.extensions.remove(&POLICY) {
            from_bytes::<PolicyExtension>(&bytes)?.put_into(&mut state.policy)?;
        }
        if let Some(bytes) = state.extensions.remove(&UNHEALTHY) {
            for (node, begun) in from_bytes::<Vec<(String, u64)>>(&bytes)? {
                // An earlier version may have replaced the hold-off, and keeps the extension.
                if let Some(hold_off) = state.hold_offs.get_mut(&NodeId::new(&node))
                    && (hold_off.begun, hold_off.cause) == (begun, HoldOffCause::Resigned)
                {
                    hold_off.cause = HoldOffCause::Unhealthy;
                }
            }
        }
        if let Some(bytes) = state.extensions.remove(&ROLES) {
            state.roles = from_bytes::<RolesDoc>(&bytes)?.try_into()?;
        }
        if let Some(bytes) = state.extensions.remove(&ROLE_RULES) {
            state.policy.roles = role_rules(from_bytes(&bytes)?)?;
        }
        if let Some(bytes) = state.extensions.remove(&PROFILE) {
            put_profile(&bytes, &mut state.timing)?;
        }
        if let Some(bytes) = state.extensions.remove(&REMOVED) {
            let removed: Vec<String> = from_bytes(&bytes)?;
            if removed.len() > MOST_REMOVED {
                return Err(SchemaError::value("the number of removed members", removed.len()));
            }
            state.removed = removed.iter().map(|name| node(name)).collect::<Result<_, _>>()?;
        }
        if let Some(bytes) = state.extensions.remove(&REPLACED) {
            let replaced: Vec<(u128, Option<String>)> = from_bytes(&bytes)?;
            if replaced.len() > MOST_REMOVED {
                return Err(SchemaError::value(
                    "the number of replaced incarnations",
                    replaced.len(),
                ));
            }
            let replaced = replaced.into_iter().map(|(life, member)| {
                let member = member.map(|name| node(&name)).transpose()?;
                Ok(FormerLife { incarnation: Incarnation(life), member })
            });
            state.replaced = replaced.collect::<Result<_, SchemaError>>()?;
        }
        let list = state.members.iter().map(|(name, member)| {
            let mut member = member.clone();
            member.extensions = members.remove(name.as_str()).map_or_default(core);
            let returns_as = member.extensions.remove(&RETURNS_AS);
            member.returns_as = returns_as.map(|bytes| kind_of(from_bytes(&bytes)?)).transpose()?;
            let added_s = member.extensions.remove(&ADDED);
            member.added_s = added_s.map(|bytes| from_bytes(&bytes)).transpose()?;
            let store = member.extensions.remove(&STORE);
            // An earlier version may have given the member another address, and keeps the extension.
            if let Some(bytes) = store.filter(|_| member.address.to_string() == NO_SERVER) {
                let text: String = from_bytes(&bytes)?;
                let address = store_address(&text);
                member.address = address.ok_or_else(|| SchemaError::value("a store", text))?;
            }
            Ok((name.clone(), member))
        });
        let list: Vec<(NodeId, _)> = list.collect::<Result<_, SchemaError>>()?;
        if let Some((unknown, _)) = members.pop_first() {
            return Err(SchemaError::value("the member of an extension", unknown));
        }
        state.members = Members::new(list).map_err(|e| SchemaError::value("the members", e))?;
        Ok(())
    }
}

/// [`Roles`] for serialization.
#[derive(Serialize, Deserialize)]
struct RolesDoc {
    last: u64,
    given: Vec<GivenRoleDoc>,
    patience_ns: u64,
}

#[derive(Serialize, Deserialize)]
struct GivenRoleDoc {
    node: String,
    role: String,
    epoch: u64,
    incarnation: u128,
    ending: bool,
}

impl From<&Roles> for RolesDoc {
    fn from(Roles { given, last, patience }: &Roles) -> Self {
        let given = given.iter().map(|(node, given)| {
            let GivenRole { role, epoch, incarnation, ending } = given;
            GivenRoleDoc {
                node: node.to_string(),
                role: role.to_string(),
                epoch: epoch.0,
                incarnation: incarnation.0,
                ending: *ending,
            }
        });
        Self { last: last.0, given: given.collect(), patience_ns: patience.as_nanos() }
    }
}

impl TryFrom<RolesDoc> for Roles {
    type Error = SchemaError;

    fn try_from(RolesDoc { last, given, patience_ns }: RolesDoc) -> Result<Self, SchemaError> {
        if given.len() > MOST_MEMBERS {
            return Err(SchemaError::value("the number of given roles", given.len()));
        }
        // There must always be a next epoch.
        if last > u64::MAX / 2 {
            return Err(SchemaError::value("the last epoch of a role", last));
        }
        let patience = Span::from_nanos(patience_ns);
        if patience > LONGEST_PATIENCE {
            return Err(SchemaError::value("the wait for a role", patience));
        }
        let given = given.into_iter().map(|doc| {
            let GivenRoleDoc { node: name, role: given, epoch, incarnation, ending } = doc;
            // The next epoch is above the last one.
            if epoch > last {
                return Err(SchemaError::value("the epoch of a role", epoch));
            }
            let (epoch, incarnation) = (Epoch(epoch), Incarnation(incarnation));
            Ok((node(&name)?, GivenRole { role: role(&given)?, epoch, incarnation, ending }))
        });
        Ok(Self { given: given.collect::<Result<_, _>>()?, last: Epoch(last), patience })
    }
}

/// Above two leases and a fence window, with the worst clocks.
const LONGEST_PATIENCE: Span = LONGEST_PROMISE.times(4);

fn document(extensions: &Extensions) -> BTreeMap<u16, Bytes> {
    extensions.iter().map(|(number, bytes)| (*number, Bytes(bytes.clone()))).collect()
}

fn core(extensions: BTreeMap<u16, Bytes>) -> Extensions {
    extensions.into_iter().map(|(number, Bytes(bytes))| (number, bytes)).collect()
}

/// Hexadecimal digits in the state file, plain bytes on the wire.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Bytes(Vec<u8>);

impl Serialize for Bytes {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if serializer.is_human_readable() {
            serializer.serialize_str(&HEXLOWER.encode(&self.0))
        } else {
            self.0.serialize(serializer)
        }
    }
}

impl<'de> Deserialize<'de> for Bytes {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        if !deserializer.is_human_readable() {
            return Vec::deserialize(deserializer).map(Self);
        }
        let digits = String::deserialize(deserializer)?;
        HEXLOWER.decode(digits.as_bytes()).map(Self).map_err(serde::de::Error::custom)
    }
}

#[cfg(test)]
mod tests;
