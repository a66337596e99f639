//! Tests of the sections that can occur more than once on a server: `[[address]]`, `[[check]]` and
//! `[[task]]`.

use bossd::config::{AddressOptions, CheckKind, Repeat, TaskTime};
use election::{Criterion, WhenAllFail};

use super::*;

#[test]
fn a_few_lines_are_enough_for_an_address_that_follows_a_service() {
    let config = valid(
        &with(
            "[[address]]\naddress = \"192.0.2.10\"\n\
             [[check]]\nname = \"haproxy\"\nprocess = \"haproxy\"\n\
             [[task]]\nname = \"sync\"\nrun = [\"bin/sync\", \"now\"]\nevery = \"10s\"\n",
        ),
        None,
    );
    let [address] = config.addresses.as_slice() else { panic!("{:?}", config.addresses) };
    assert_eq!(address.addresses[0].to_string(), "192.0.2.10/32");
    assert_eq!((&address.interface, &address.options), (&None, &AddressOptions::default()));
    let [check] = config.checks.as_slice() else { panic!("{:?}", config.checks) };
    assert_eq!(check.kind, CheckKind::Process("haproxy".to_owned()));
    assert_eq!((check.interval, check.timeout), (Span::from_secs(1), Span::from_secs(1)));
    assert_eq!((check.rise, check.fall, check.weight), (1, 1, None));
    let [task] = config.tasks.as_slice() else { panic!("{:?}", config.tasks) };
    assert_eq!(task.when, TaskTime::Boss);
    assert_eq!(task.repeat, Repeat::Every(Span::from_secs(10)));
    assert_eq!(task.argv, ["/etc/boss/bin/sync", "now"]);
    let report = config::report(&config, None);
    for line in [
        "192.0.2.10             on the interface with this member's own address\n",
        "haproxy                process haproxy; while it fails, this server cannot be boss\n",
        "sync                   /etc/boss/bin/sync now; when boss, every 10.0 s\n",
    ] {
        assert!(report.contains(line), "{line}{report}");
    }
}

#[test]
fn an_entry_of_node_toml_changes_the_one_with_its_name_or_is_another_one() {
    let cluster = with(
        "[[address]]\naddress = [\"192.0.2.10\", \"2001:db8::10\"]\ninterface = \"eth0\"\n\
         [[check]]\nname = \"web\"\nunit = \"nginx\"\nfall = 3\n",
    );
    let node = "[[address]]\naddress = [\"192.0.2.10\", \"2001:db8::10\"]\ninterface = \"ens3\"\n\
                [[check]]\nname = \"web\"\nweight = -50\n\
                [[check]]\nname = \"inside\"\ninterface = \"ens4\"\n";
    let config = valid(&cluster, Some(node));
    assert_eq!(config.addresses.len(), 1);
    assert_eq!(config.addresses[0].interface.as_deref(), Some("ens3"));
    let checks: Vec<_> = config.checks.iter().map(|it| (it.name.as_str(), it.fall)).collect();
    assert_eq!(checks, [("web", 3), ("inside", 1)]);
    assert_eq!(config.checks[0].weight, Some(-50));
    assert_eq!(config.checks[0].kind, CheckKind::Unit("nginx.service".to_owned()));

    let spelt = "[[address]]\naddress = [\"2001:DB8:0::10\", \"192.0.2.10/32\"]\nlabel = \"web\"\n";
    let [address] = valid(&cluster, Some(spelt)).addresses.try_into().expect("one section");
    assert_eq!(address.interface.as_deref(), Some("eth0"));
    let error =
        parse(&cluster, Some("[[address]]\naddress = \"192.0.2.10\"\n")).expect_err("twice");
    assert!(error.to_string().contains("is already on line 17 of cluster.toml"), "{error}");
}

#[test]
fn mistakes_are_answered_with_a_remedy() {
    let task = "[[task]]\nname = \"a\"\nrun = [\"/bin/x\"]\n";
    let both = format!("{task}every = \"1s\"\nonce = true\n");
    for (more, message, help) in [
        ("[[address]]\n", "has no `address`", "add address"),
        ("[[address]]\naddress = []\n", "`address` is empty", "or remove the section"),
        ("[[address]]\naddress = \"10.0.0.2\"\n", "is the own address of beta", "no server has"),
        (
            "[[address]]\naddress = [\"192.0.2.1\", \"192.0.2.1/24\"]\n",
            "192.0.2.1 is already on line 17",
            "remove one",
        ),
        (
            "[[address]]\naddress = \"2001:db8::1\"\nlabel = \"web\"\n",
            "`label` has no effect on IPv6",
            "remove it",
        ),
        ("[[address]]\naddress = \"192.0.2.255/24\"\n", "is the broadcast address", "clients"),
        (
            "[[address]]\naddress = \"192.0.2.1\"\nbroadcast = true\n",
            "`broadcast` has no effect",
            "192.0.2.10/24",
        ),
        (
            "[[address]]\naddress = \"192.0.2.1\"\n[node]\nlisten = \"192.0.2.1:7\"\n",
            "only the boss has",
            "own address",
        ),
        (
            "[[check]]\nname = \"a\"\nprocess = \"x\"\nuser = \"www\"\n",
            "`user` has no effect on a check with `process`",
            "only for `run`",
        ),
        ("[node]\nstate-directory = \"/run/boss/\"\n", "is the run directory too", "of its own"),
        ("[[check]]\nname = \"a\"\n", "does not say what to look at", "process ="),
        (
            "[[check]]\nname = \"a\"\nprocess = \"x\"\nunit = \"x\"\n",
            "`unit` is the second",
            "another [[check]]",
        ),
        (
            "[[check]]\nname = \"a\"\nunit = \"x\"\n[[check]]\nname = \"a\"\nunit = \"y\"\n",
            "the check on line 17 is already called `a`",
            "its own name",
        ),
        ("[[check]]\nname = \"a\"\nrun = [\"curl\"]\n", "`curl` is not a path", "the full path"),
        ("[[task]]\nname = \"a\"\nonce = true\n", "does not say what to run", "write run ="),
        (task, "does not say how often", "every = \"10s\""),
        (both.as_str(), "does not run once", "remove one"),
        ("[election]\nprefer = [\"script:lag\"]\n", "`lag` is not a full path", "prints a number"),
    ] {
        let error = parse(&with(more), None).expect_err(more);
        let problem = &error.problems()[0];
        assert!(problem.message.contains(message) && problem.help.contains(help), "{error}");
    }
}

#[test]
fn a_program_as_a_criterion_is_a_part_of_the_settings_of_the_cluster() {
    let plain = valid(&with(""), None).cluster;
    let lag = "[election]\nprefer = [\"script:/usr/bin/lag\", \"priority\"]\n";
    let with_lag = valid(&with(lag), None).cluster;
    assert_eq!(with_lag.state.policy.prefer, [Criterion::Script, Criterion::Priority]);
    assert_eq!(with_lag.state.policy.script.as_deref(), Some("/usr/bin/lag"));
    let line = "election.prefer = script:/usr/bin/lag priority\n";
    assert!(with_lag.canonical.contains(line), "{}", with_lag.canonical);
    let release = valid(&with("[election]\nwhen-all-fail = \"release\"\n"), None).cluster;
    assert_eq!(release.state.policy.when_all_fail, WhenAllFail::Release);
    assert_eq!(differing_keys(&plain.canonical, &release.canonical), ["election.when-all-fail"]);
    let text = config::cluster_toml("web", &with_lag.state);
    assert_eq!(valid(&text, None).cluster.canonical, with_lag.canonical);
}

#[test]
fn the_report_tells_if_weights_can_never_move_the_job() {
    let report = |weight: i16, more: &str| {
        let check = "[[check]]\nname = \"web\"\nunit = \"nginx\"\n";
        let text = with(&format!("{check}weight = {weight}\n{more}"));
        let (address, priority) = ("address = \"10.0.0.1:26770\"\n", "priority = 150\n");
        let text = text.replace(address, &format!("{address}{priority}"));
        config::report(&valid(&text, None), None)
    };
    let never = "The weights never move the job away from alpha: it has at least priority 130, and the \
                 next server at most 100.";
    assert!(report(-20, "").contains(never), "{}", report(-20, ""));
    assert!(report(-50, "").contains("at least priority 100"), "the same priority is not enough");
    assert!(!report(-51, "").contains("The weights"), "{}", report(-51, ""));
    assert!(!report(60, "").contains("The weights"), "{}", report(60, ""));
    let without = "[election]\nprefer = [\"oldest\"]\n";
    assert!(report(-51, without).contains("The weights have no effect"));
}

#[test]
fn the_first_example_of_the_readme_is_a_whole_file_of_fifteen_lines() {
    let readme = crosscheck::text("README.md");
    let (_, section) = readme.split_once("## An address that follows").expect("the section");
    let lines = section.lines().skip_while(|line| !line.starts_with("    "));
    let lines: Vec<&str> = lines.map_while(|line| line.strip_prefix("    ")).collect();
    assert_eq!(lines.len(), 15, "{lines:#?}");
    let config = valid(&lines.join("\n"), None);
    assert_eq!((config.addresses.len(), config.checks.len()), (1, 1));
}
