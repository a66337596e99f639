//! Compares a cluster.toml with the cluster's settings, and computes the change that `apply`
//! publishes.

use std::path::{Path, PathBuf};

use control::comparison::{Comparison, Difference};
use control::interface::{Apply, Refusal, RefusalKind};
use election::{MemberChanges, Settings, Snapshot, Span, Standing};

use super::member_steps::steps;
use crate::config::{self, ClusterConfig, Source, Sources, canonical_of};
use crate::elector::orders::{ClusterCommand, MemberOrder};
use crate::elector::view::picture::Picture;
use crate::state::SettingsDoc;

/// Returns how the file differs, and the steps that change the members. `file` is its name, for
/// display only.
pub fn compare(picture: &Picture, file: &str, text: &str) -> Result<Comparison, Refusal> {
    let wanted = parse(picture, file, text)?;
    let is_same_cluster = wanted.name == picture.background.cluster();
    let members = is_same_cluster.then(|| steps(&picture.snapshot.state, &wanted.state));
    Ok(Comparison {
        file: file.to_owned(),
        differences: differences(picture, &wanted),
        members: members.unwrap_or_default(),
        outdated: !has_leader(&picture.snapshot),
    })
}

/// Returns whether a leader tells this node each change of the cluster, or is this node.
fn has_leader(snapshot: &Snapshot) -> bool {
    snapshot.standing == Standing::Leader
        || snapshot.leader.is_some() && snapshot.promise_left > Span::ZERO
}

/// Returns the commands that publish the settings of a file. If it belongs to another cluster, or
/// has other members and the caller does not expect that, this refuses the whole file.
pub fn commands(picture: &Picture, asked: &Apply) -> Result<Vec<ClusterCommand>, Refusal> {
    let Apply { file, text, settings_only } = asked;
    let wanted = parse(picture, file, text)?;
    let differing = differences(picture, &wanted);
    let may_differ = |key: &str| {
        config::is_order(key) || settings_only.unwrap_or(false) && config::is_of_members(key)
    };
    let stuck: Vec<&str> = differing
        .iter()
        .filter(|difference| !difference.applies && !may_differ(&difference.key))
        .map(|difference| difference.key.as_str())
        .collect();
    if !stuck.is_empty() {
        let text = if stuck.iter().all(|key| config::is_of_members(key)) {
            format!(
                "{file} also differs in {}: nothing was published. If the file is out of date, take \
                 the members from cluster.toml in the state directory. To change the members too, run \
                 \"bossctl apply\" on a terminal, or confirm the changes with --yes; see MEMBERS \
                 AND ADDRESSES in bossd(8)",
                stuck.join(", ")
            )
        } else {
            format!(
                "{file} belongs to cluster {}, and this is {}: nothing was published",
                wanted.name,
                picture.background.cluster()
            )
        };
        return Err(Refusal::new(RefusalKind::Refused, text));
    }
    let state = &picture.snapshot.state;
    let mut settings = Settings::of(&wanted.state);
    settings.priorities.retain(|member, _| state.members.find(member).is_some());
    let settings = ClusterCommand::Apply { settings: SettingsDoc::from(&settings) };
    // This may be refused, so it comes first.
    let readmit = wanted.state.member_changes != MemberChanges::ByCommand;
    let is_other = readmit != (state.member_changes != MemberChanges::ByCommand);
    let readmit = ClusterCommand::Member(MemberOrder::SetReadmit { readmit });
    Ok(is_other.then_some(readmit).into_iter().chain([settings]).collect())
}

fn parse(picture: &Picture, file: &str, text: &str) -> Result<ClusterConfig, Refusal> {
    let own = picture.background.config().files.first();
    let directory = own.and_then(|path| path.parent()).unwrap_or(Path::new("/"));
    let sources = Sources {
        cluster: Source { path: PathBuf::from(file), text: text.to_owned() },
        node: None,
        directory: directory.to_owned(),
        own_address: None,
    };
    // Only the cluster-wide part matters, so any member's name serves for parsing. If there is no
    // member, the parser reports that.
    let table: toml::Table = toml::from_str(text).unwrap_or_default();
    let member = table.get("member").and_then(|members| members.get(0));
    let name = member.and_then(|member| member.get("name")).and_then(toml::Value::as_str);
    match config::parse(&sources, name.unwrap_or_default()) {
        Ok(config) => Ok(config.cluster),
        Err(error) => Err(Refusal::new(RefusalKind::Refused, error.to_string())),
    }
}

fn differences(picture: &Picture, wanted: &ClusterConfig) -> Vec<Difference> {
    let agreed = canonical_of(picture.background.cluster(), &picture.snapshot.state);
    config::differences(&agreed, &wanted.canonical)
        .into_iter()
        .map(|(key, cluster, file)| {
            let applies = config::can_be_applied(&key);
            Difference { key, cluster, file, applies }
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::elector::view::explain::tests::beta_follows_alpha;

    /// The file of the cluster in these tests, with another text appended.
    fn file(more: &str) -> String {
        format!(
            "[cluster]\nname = \"web\"\n\
             [[member]]\nname = \"alpha\"\naddress = \"10.0.0.1:26770\"\npriority = 200\n\
             [[member]]\nname = \"beta\"\naddress = \"10.0.0.2:26770\"\n\
             [[member]]\nname = \"gamma\"\naddress = \"gamma.example.org:26770\"\n\
             kind = \"witness\"\n{more}"
        )
    }

    fn asked(text: &str, settings_only: bool) -> Apply {
        let settings_only = settings_only.then_some(true);
        Apply { file: "new.toml".to_owned(), text: text.to_owned(), settings_only }
    }

    fn names(picture: &Picture, asked: &Apply) -> Result<Vec<String>, String> {
        let commands = commands(picture, asked).map_err(|refusal| refusal.text)?;
        Ok(commands.iter().map(ToString::to_string).collect())
    }

    #[test]
    fn settings_are_published_without_members_only_if_the_caller_says_so() {
        let picture = beta_follows_alpha();
        let named = |text: &str, settings_only| names(&picture, &asked(text, settings_only));
        let same = compare(&picture, "new.toml", &file("")).expect("valid");
        assert_eq!((same.differences, same.members), (Vec::new(), Vec::new()));
        assert_eq!(named(&file(""), false), Ok(vec!["apply".to_owned()]));
        let more = file("[[member]]\nname = \"delta\"\naddress = \"10.0.0.4:26770\"\n");
        let why = named(&more, false).expect_err("another member");
        assert!(
            why.contains("member.delta: nothing was published") && why.contains("--yes"),
            "{why}"
        );
        assert_eq!(named(&more, true), Ok(vec!["apply".to_owned()]));
        let foreign = file("").replace("\"web\"", "\"db\"");
        let why = named(&foreign, true).expect_err("another cluster");
        assert!(why.contains("belongs to cluster db, and this is web"), "{why}");
        let steps = compare(&picture, "new.toml", &foreign).expect("valid").members;
        assert!(steps.is_empty(), "{steps:?}");
    }

    #[test]
    fn a_node_without_a_leader_says_that_its_list_may_be_outdated() {
        let mut snapshot = beta_follows_alpha().snapshot.clone();
        assert!(has_leader(&snapshot));
        snapshot.promise_left = Span::ZERO;
        assert!(!has_leader(&snapshot), "alpha is silent");
        snapshot.standing = Standing::Leader;
        assert!(has_leader(&snapshot));
    }

    #[test]
    fn readmission_is_a_command_of_its_own_and_comes_first() {
        let picture = beta_follows_alpha();
        let text = file("[election]\nreadmit = false\n");
        let wanted = ["readmit = false", "apply"].map(str::to_owned);
        assert_eq!(names(&picture, &asked(&text, false)), Ok(wanted.to_vec()));
        let key = &compare(&picture, "new.toml", &text).expect("valid").differences[0];
        assert_eq!((key.key.as_str(), key.applies), ("election.readmit", true));
    }
}
