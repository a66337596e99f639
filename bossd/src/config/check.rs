//! Turns the tables of the files into a checked [`Config`]. All problems are found in one pass.
//! This file handles the cluster-wide part, `server` the sections of this server.

use std::collections::BTreeMap;

use election::{
    Address, ClusterState, Criterion, DEFAULT_PRIORITY, Failback, Kind, LONGEST_HOLD_OFF, Member,
    MemberChanges, Members, MembersError, NodeId, Policy, Span, WhenAllFail,
};

use super::address::{check_addresses, check_listen};
use super::canonical::{LONGEST_CANONICAL, canonical_of};
use super::discovery::check_discovery;
use super::error::quoted;
use super::fence::check_fence;
use super::fence_window::check_fence_window;
use super::file::{Documents, Table, in_key, parse_choice};
use super::health::check_checks;
use super::hooks::{check_hooks, refuse_reboot};
use super::http::check_http;
use super::keepalived::check_keepalived;
use super::problems::{Located, Location, Problems};
use super::role::check_roles;
use super::store::{check_lease, check_member, check_place, check_store};
use super::task::check_tasks;
use super::timing::check_timing;
use super::values::{Mistake, format_span, parse_member_address, parse_name, parse_span};
use super::{
    Attach, Checked, ClusterConfig, Config, ConfigError, DiscoveryConfig, Sources, server,
    with_observer,
};

/// Checks the texts. `host_name` is the name of this server if `[node] name` is not set.
pub fn parse(sources: &Sources, host_name: &str) -> Result<Config, ConfigError> {
    parse_to_act(sources, host_name, true)
}

/// Like [`parse`], for the process that will act on the configuration: also refuses settings for
/// which it has no permission.
pub fn parse_to_act(
    sources: &Sources,
    host_name: &str,
    may_reboot: bool,
) -> Result<Config, ConfigError> {
    parse_with(Problems::new(sources), sources, host_name, may_reboot)
}

/// Like [`parse`], for a clean-up: the job must be demoted even if this version refuses settings
/// that the first release accepted.
pub fn parse_kept(sources: &Sources, host_name: &str) -> Result<Config, ConfigError> {
    let mut problems = Problems::new(sources);
    problems.has_run = true;
    parse_with(problems, sources, host_name, true)
}

fn parse_with<'s>(
    mut problems: Problems<'s>,
    sources: &'s Sources,
    host_name: &str,
    may_reboot: bool,
) -> Result<Config, ConfigError> {
    let documents = Documents::parse(sources, &mut problems);
    if problems.syntax_failed() {
        return Err(problems.into_error());
    }
    let config = check(&documents, sources, host_name, &mut problems);
    if !may_reboot {
        refuse_reboot(&documents.section("hooks"), &mut problems);
    }
    match config {
        Some(config) if problems.is_empty() => Ok(config),
        _ => Err(problems.into_error()),
    }
}

/// If there are problems, returns `None` or a configuration that is partly made of defaults.
fn check(
    documents: &Documents<'_>,
    sources: &Sources,
    host_name: &str,
    problems: &mut Problems<'_>,
) -> Option<Config> {
    let name = check_cluster_name(documents, problems);
    let listed = check_members(documents, problems);
    let timing = check_timing(&documents.section("timing"), problems);
    let election_table = documents.section("election");
    let roles = check_roles(&documents.repeated("role"), problems);
    let policy = Policy { roles, ..check_election(&election_table, problems) };
    let readmit = election_table.boolean("readmit", problems);
    let node_table = documents.section("node");
    let node = server::check_node(&node_table, &listed, host_name, sources, problems);
    let log = server::check_log(&documents.section("log"), problems);
    let control = server::check_control(
        &documents.section("control"),
        node.as_ref(),
        &sources.directory,
        problems,
    );
    let http = check_http(&documents.section("http"), problems);
    let tls = server::check_tls(&documents.section("tls"), &sources.directory, problems);
    let follows = node.as_ref().filter(|node| node.attach == Attach::Follows);
    let store =
        check_store(&documents.section("store"), &listed.heads, &sources.directory, problems);
    let discovery = check_discovery(&documents.section("discovery"), problems);
    // A leader may add servers that announce themselves.
    let discovery = if follows.is_some() { DiscoveryConfig::default() } else { discovery };
    let addresses = check_addresses(&documents.repeated("address"), &listed.heads, problems);
    check_listen(&node_table, &addresses, problems);
    check_place(&documents.repeated("member"), &listed.heads, &addresses, problems);
    let checks = check_checks(&documents.repeated("check"), &sources.directory, problems);
    let mut tasks =
        check_tasks(&documents.repeated("task"), &policy.roles, &sources.directory, problems);
    let hooks_table = documents.section("hooks");
    let hooks = check_hooks(&hooks_table, &sources.directory, problems);
    let fence = check_fence(&documents.section("fence"), &sources.directory, problems);
    let keepalived = check_keepalived(
        &documents.one_or_more("keepalived"),
        name.as_deref(),
        &sources.directory,
        problems,
    );
    tasks.extend(keepalived.readers());
    if let (Some(timing), Some(hooks)) = (&timing, &hooks) {
        check_fence_window(&hooks_table, hooks, timing.fence, problems);
    }
    if let (Some(members), Some(timing)) = (&listed.members, &timing) {
        check_lease(members, timing, &documents.section("timing"), problems);
    }
    let members = match follows {
        Some(me) => with_observer(&listed.members?, &me.name, None)?,
        None => listed.members?,
    };
    let mut state = ClusterState::unborn(members, timing?, policy);
    if readmit.is_some_and(|readmit| !readmit.value) {
        // Members with this key in their files know how members change.
        state.member_changes = MemberChanges::ByCommand;
    }
    let cluster = check_size(name?, state, problems);
    let files = std::iter::once(&sources.cluster).chain(&sources.node);
    let files = files.map(|source| source.path.clone()).collect();
    let (node, hooks) = (node?, hooks?);
    Some(Config {
        score_program: cluster.state.policy.script.clone(),
        files,
        cluster,
        node,
        log,
        control,
        http,
        tls,
        store,
        discovery,
        addresses,
        checks,
        tasks,
        hooks,
        fence,
        keepalived,
        checked: Checked,
    })
}

fn check_cluster_name(documents: &Documents<'_>, problems: &mut Problems<'_>) -> Option<String> {
    let table = documents.section("cluster");
    if !documents.mentions("cluster") {
        let help = "add [cluster] and, below it, name = \"web\"";
        problems.add_near(None, Mistake::new("has no section [cluster]", help));
    }
    Some(table.required("name", "\"web\"", parse_name, problems)?.value.to_owned())
}

/// The `[[member]]` sections: the name and address of each, and the complete list if it is valid.
pub(super) struct MemberSections {
    pub(super) heads: Vec<Head>,
    members: Option<Members>,
}

/// The name and address of a member; `None` if missing or invalid.
#[derive(Clone)]
pub(super) struct Head {
    pub(super) name: Option<NodeId>,
    pub(super) address: Option<Address>,
}

fn check_members(documents: &Documents<'_>, problems: &mut Problems<'_>) -> MemberSections {
    if !documents.mentions("member") {
        let help = "add a section [[member]] with name = \"alpha\" and address = \
                    \"10.0.0.1:26770\" for each server";
        problems.add_near(None, Mistake::new("has no [[member]]", help));
        return MemberSections { heads: Vec::new(), members: None };
    }
    let tables = documents.repeated("member");
    let before = problems.count();
    let (mut names, mut addresses) = (Unique::new("name"), Unique::new("address"));
    let mut heads = Vec::new();
    let mut complete = Vec::new();
    for (joined, table) in (0_u32..).zip(&tables) {
        let name = table.required("name", "\"alpha\"", parse_name, problems);
        let address =
            table.required("address", "\"10.0.0.1:26770\"", parse_member_address, problems);
        if let Some(name) = &name {
            names.note(name.value, &name.at, problems);
        }
        if let Some(address) = &address {
            addresses.note(&address.value.to_string(), &address.at, problems);
        }
        let kind = table.choice("kind", &KINDS.map(|kind| (kind.name(), kind)), problems);
        let priority = table.integer("priority", PRIORITIES, problems);
        let head = Head {
            name: name.map(|given| NodeId::new(given.value)),
            address: address.map(|given| given.value),
        };
        if let Head { name: Some(name), address: Some(address) } = head.clone() {
            let kind = kind.map_or(Kind::Voter, |given| given.value);
            let priority = priority.map_or(DEFAULT_PRIORITY, |given| given.value);
            let member = Member { priority, ..Member::new(address, kind, joined) };
            complete.push((name, member));
        }
        heads.push(head);
    }
    let right_so_far = problems.count() == before && !tables.is_empty();
    let members = if right_so_far { check_together(complete, &tables, problems) } else { None };
    MemberSections { heads, members }
}

fn check_together(
    list: Vec<(NodeId, Member)>,
    tables: &[Table<'_>],
    problems: &mut Problems<'_>,
) -> Option<Members> {
    let before = problems.count();
    check_member(&list, tables, problems);
    if problems.count() > before {
        return None;
    }
    let error = match Members::new(list) {
        Ok(members) => return Some(members),
        Err(error) => error,
    };
    let help = match error {
        MembersError::NoVoter => "set kind = \"voter\", the default, for at least one member",
        MembersError::TooManyVoters(_) => "set kind = \"observer\" for members that need no vote",
        MembersError::TooManyMembers(_) => "split the members into two clusters",
        MembersError::Twice(_) => "give each member a different name",
        MembersError::StoreIsNoServer(_) => "set kind = \"witness\" for it",
        MembersError::SeveralStores => "keep one of them",
    };
    let first_kind = tables.iter().find_map(|table| table.place_of("kind"));
    let at = match error {
        MembersError::NoVoter => first_kind.as_ref().or(tables[0].at()),
        _ => tables.last().and_then(Table::at),
    };
    problems.add_near(at, Mistake::new(error.to_string(), help));
    None
}

/// Finds values that occur twice.
struct Unique {
    key: &'static str,
    seen: BTreeMap<String, Location>,
}

impl Unique {
    fn new(key: &'static str) -> Self {
        Self { key, seen: BTreeMap::new() }
    }

    fn note(&mut self, value: &str, at: &Location, problems: &mut Problems<'_>) {
        let key = self.key;
        match self.seen.get(value) {
            None => {
                self.seen.insert(value.to_owned(), at.clone());
            }
            Some(first) => {
                let line = problems.line(first);
                let message =
                    format!("{key} {} is already used by the member on {line}", quoted(value));
                let help = format!("give each member a different {key}");
                problems.add(at, Mistake::new(message, help));
            }
        }
    }
}

fn check_election(table: &Table<'_>, problems: &mut Problems<'_>) -> Policy {
    let default = Policy::default();
    let (prefer, script) =
        check_prefer(table, problems).unwrap_or((default.prefer, default.script));
    let choices = [("keep", WhenAllFail::Keep), ("release", WhenAllFail::Release)];
    let when_all_fail = table.choice("when-all-fail", &choices, problems);
    let failback = table.choice("failback", &[("never", false), ("auto", true)], problems);
    let delay = table.time(
        "failback-delay",
        |text| parse_span_within(text, Span::ZERO, LONGEST_FAILBACK_DELAY),
        problems,
    );
    let auto = failback.is_some_and(|failback| failback.value);
    if let (Some(delay), false) = (&delay, auto) {
        let message = "`failback-delay` has no effect with failback = \"never\"";
        let help = "remove it, or write failback = \"auto\"";
        problems.add(&delay.at, Mistake::new(message, help));
    }
    let delay = delay.map_or(DEFAULT_FAILBACK_DELAY, |delay| delay.value);
    let hold_off = table.time(
        "hold-off",
        |text| parse_span_within(text, SHORTEST_HOLD_OFF, LONGEST_HOLD_OFF),
        problems,
    );
    Policy {
        prefer,
        failback: if auto { Failback::After(delay) } else { Failback::Never },
        script,
        when_all_fail: when_all_fail.map_or(WhenAllFail::Keep, |given| given.value),
        hold_off: hold_off.map_or(default.hold_off, |hold_off| hold_off.value),
        roles: default.roles,
    }
}

/// Returns the criteria, and the program of the one that has one.
fn check_prefer(
    table: &Table<'_>,
    problems: &mut Problems<'_>,
) -> Option<(Vec<Criterion>, Option<String>)> {
    let Located { value: list, at } = table.strings("prefer", problems)?;
    let criteria = Criterion::ALL.map(|criterion| (criterion.name(), criterion));
    if list.is_empty() {
        let help = "write prefer = [\"priority\", \"oldest\", \"lowest-address\"], the default";
        problems.add(&at, Mistake::new("`prefer` is empty", help));
    }
    let (mut prefer, mut script) = (Vec::new(), None);
    for Located { value: text, at } in list {
        let parsed = match text.strip_prefix(SCRIPT) {
            Some(path) => parse_script(path).map(|path| {
                script.get_or_insert(path);
                Criterion::Script
            }),
            None => parse_choice(text, &criteria),
        };
        let parsed = parsed.map_err(|wrong| in_key("prefer", wrong));
        let parsed = parsed.and_then(|criterion| {
            if prefer.contains(&criterion) {
                let what =
                    if criterion == Criterion::Script { SCRIPT.to_owned() } else { quoted(text) };
                let message = format!("`prefer` has {what} twice");
                return Err(Mistake::new(message, "the first one decides; remove the other"));
            }
            Ok(criterion)
        });
        prefer.extend(problems.accept(parsed, at).map(|given| given.value));
    }
    Some((prefer, script))
}

/// Parses the path of a program. The members compare it, so it must be a full one.
fn parse_script(path: &str) -> Result<String, Mistake> {
    if path.starts_with('/') && !path.ends_with('/') && !path.contains(char::is_control) {
        return Ok(path.to_owned());
    }
    let help = "write \"script:\" and the full path of a program that prints a number";
    Err(Mistake::new(format!("{} is not a full path", quoted(path)), help))
}

/// The criteria as they are written in the file.
pub(super) fn prefer_words(policy: &Policy) -> Vec<String> {
    let word = |criterion: &Criterion| match (criterion, &policy.script) {
        (Criterion::Script, Some(path)) => format!("{SCRIPT}{path}"),
        (criterion, _) => criterion.name().to_owned(),
    };
    policy.prefer.iter().map(word).collect()
}

/// A criterion begins with this if a program decides.
const SCRIPT: &str = "script:";

/// The canonical text travels in one message (PROTOCOL.md 6), so its length is limited.
fn check_size(name: String, state: ClusterState, problems: &mut Problems<'_>) -> ClusterConfig {
    let canonical = canonical_of(&name, &state);
    if canonical.len() > LONGEST_CANONICAL {
        let message = format!(
            "the cluster-wide part is {} bytes long with all defaults, but must be at most \
             {LONGEST_CANONICAL}",
            canonical.len()
        );
        let help = "shorten the members' names and host names, or use addresses";
        problems.add_near(None, Mistake::new(message, help));
    }
    ClusterConfig { name, state, canonical }
}

/// Parses a time that must be in a range.
pub(super) fn parse_span_within(text: &str, least: Span, most: Span) -> Result<Span, Mistake> {
    let span = parse_span(text)?;
    if (least..=most).contains(&span) {
        return Ok(span);
    }
    let help = format!("from {} to {}", format_span(least), format_span(most));
    Err(Mistake::new(format!("{} is out of range", quoted(text)), help))
}

const KINDS: [Kind; 3] = [Kind::Voter, Kind::Witness, Kind::Observer];
/// 0 and 255 are left out because other tools give them special meanings.
const PRIORITIES: (u8, u8) = (1, 254);
/// How long a better node must have been healthy, by default.
const DEFAULT_FAILBACK_DELAY: Span = Span::from_secs(30);
/// For longer delays there is `failback = "never"`.
const LONGEST_FAILBACK_DELAY: Span = Span::from_secs(24 * 3600);
/// With a shorter one, a node whose promote fails could take over again at once.
const SHORTEST_HOLD_OFF: Span = Span::from_millis(100);
