//! Tests of the report of `--check`, and of the differences between two configurations.

use super::*;

#[test]
fn the_report_tells_what_is_survived_and_what_to_expect() {
    let report = config::report(&valid(&with(""), None), Some(1_000));
    let expected = "
cluster
  name                   web
  this server            \
                    alpha, listens on 10.0.0.1:26770
  member alpha           voter, \
                    10.0.0.1:26770, priority 100
  member beta            voter, 10.0.0.2:26770, \
                    priority 100
  member gamma           voter, 10.0.0.3:26770, priority 100
  \
                    preferred as boss      alpha, then beta, then gamma
  failback               \
                    never: a healthy boss stays
  hold-off               60.0 s after a failed \
                    promote
  quorum                 2 of 3 votes, survives the loss of 1 \
                    server
                         Without a quorum there is no boss. If it is lost for good, see \
                    \"A lost majority\" in bossd(8).

timing
  profile                lan
  heartbeat              80 ms
  \
                    lease                  400 ms
  promise                409 ms, which outlasts \
                    a lease
  fence window           800 ms
  a successor            waits 813 ms, \
                    which outlasts a fence window
  clock rate error       up to 0.5 %
  between \
                    candidates     15 ms

what to expect, without the time of the promote hooks
  \
                    host lost              the next boss starts after 1302 ms at worst, 1142 ms at \
                    least
  process crashed        825 ms at worst, 75 ms after the demote hooks
  \
                    planned switchover     45 ms after the demote hooks
  window without a boss  \
                    1302 ms at worst when its host is lost, 982 ms when it is cut off
  stall \
                    tolerated        320 ms of the boss's process or host
  urgent demote          \
                    hooks get 750 ms, then an alarm
  main process frozen    killed 200 ms after \
                    its lease ends; with 1000 processes on this server, its stand-in runs the \
                    demote hooks 80 ms later, and they get 520 ms
  planned demote         30.0 s at most
";
    assert_eq!(report, expected);
}

#[test]
fn two_votes_and_even_votes_are_warned_of() {
    let only = |names: &[&str]| {
        let members = names
            .iter()
            .enumerate()
            .map(|(n, name)| {
                format!("[[member]]\nname = \"{name}\"\naddress = \"10.0.0.1:{}\"\n", n + 1)
            })
            .collect::<Vec<_>>()
            .concat();
        config::report(&valid(&format!("cluster.name = \"web\"\n{members}"), None), None)
    };
    let two = only(&["alpha", "beta"]);
    assert!(two.contains("2 of 2 votes, survives no loss\n"), "{two}");
    assert!(two.contains("Two votes survive no loss. A witness on any third machine"), "{two}");
    let four = only(&["alpha", "beta", "gamma", "delta"]);
    assert!(four.contains("3 of 4 votes, survives the loss of 1 server\n"), "{four}");
    assert!(four.contains("the cluster survives the loss of 2 servers."), "{four}");
    assert!(only(&["alpha"]).contains("Only one member can become boss"));
}

#[test]
fn differences_are_told_with_both_and_a_member_that_one_side_lacks_as_one() {
    let ours = valid(&with("[timing]\nlease = \"500ms\""), None).cluster.canonical;
    let less = MEMBERS.rsplit_once("[[member]]").expect("three").0;
    let theirs = format!("[cluster]\nname = \"web\"\n{less}\n");
    let theirs = valid(&theirs, None).cluster.canonical;
    let text = |text: &str| Some(text.to_owned());
    assert_eq!(
        differences(&theirs, &ours),
        [
            ("member.gamma".to_owned(), None, text("10.0.0.3:26770")),
            ("timing.lease".to_owned(), text("400ms"), text("500ms")),
        ]
    );
}

#[test]
fn a_member_with_the_other_version_of_ip_is_named_with_the_remedy() {
    let report = |line: &str| {
        let text = format!(
            "cluster.name = \"web\"\n{line}\nmember = [{{ name = \"alpha\", address = \"10.0.0.1:7\" }}, \
             {{ name = \"beta\", address = \"[fd00::2]:7\" }}]\n"
        );
        config::report(&valid(&text, None), None).split_whitespace().collect::<Vec<_>>().join(" ")
    };
    let (said, remedy) = (report(""), "listen = \"[::]:7\"");
    assert!(said.contains("beta cannot be reached") && said.contains(remedy), "{said}");
    assert!(!report(&format!("node.{remedy}")).contains("cannot be reached"));
}

#[test]
fn a_member_on_loopback_beside_members_on_other_hosts_is_named() {
    let report = |text: &str| config::report(&valid(text, None), None);
    let warning = "beta has a loopback address";
    assert!(report(&with("").replace("10.0.0.2", "127.0.0.1")).contains(warning));
    assert!(!report(&with("").replace("10.0.0.", "127.0.0.")).contains("loopback"));
}

#[test]
fn a_state_directory_that_holds_the_configuration_is_named() {
    let report = |directory: &str| {
        let node = format!("[node]\nstate-directory = \"{directory}\"\n");
        let mut sources = sources(&with(""), Some(&node));
        sources.cluster.path = "/etc/boss/cluster.toml".into();
        config::report(&config::parse(&sources, "alpha").expect("valid"), None)
    };
    for directory in [".", "/etc/boss/", "/etc"] {
        assert!(report(directory).contains("holds the configuration"), "{directory}");
    }
    assert!(!report("state").contains("holds the configuration"));
}
