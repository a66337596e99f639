//! Tests of two servers with a record in a store as their third vote.

use bossd::config::{StoreConfig, store_of};

use super::*;

const ADDRESS: &str = "s3:https://s3.example.com/ha-witness/web";

/// Two servers and a store with this address, followed by `more`.
fn pair(address: &str, more: &str) -> String {
    let servers = MEMBERS.rsplit_once("[[member]]").expect("three").0;
    format!(
        "[cluster]\nname = \"web\"\n{servers}\n[[member]]\nname = \"tie\"\nkind = \"witness\"\n\
         address = \"{address}\"\n{more}"
    )
}

#[test]
fn a_store_is_a_witness_with_its_address_in_every_text() {
    let config = valid(&pair(ADDRESS, "[timing]\nprofile = \"pair\"\n"), None);
    assert_eq!(store_of(&config), Some(ADDRESS));
    assert_eq!(config.store, Some(StoreConfig::default()), "there is no file with credentials");
    assert!(config.cluster.canonical.contains(&format!("member.tie.address = {ADDRESS}\n")));
    let written = config::cluster_toml("web", &config.cluster.state);
    assert_eq!(valid(&written, None).cluster, config.cluster);
    assert_eq!(store_of(&valid(&with(""), None)), None);
}

#[test]
fn the_section_can_come_before_the_store_and_names_its_files() {
    assert_eq!(valid(&with(""), None).store, None);
    assert_eq!(valid(&with("[store]\n"), None).store, Some(StoreConfig::default()));
    let section = "[store]\ncredentials = \"bucket.key\"\nca = \"/ca\"\n";
    let store = valid(&pair(ADDRESS, section), None).store.expect("a section");
    assert_eq!(store.credentials, Some(PathBuf::from("/etc/boss/bucket.key")));
    assert_eq!((store.ca, store.user), (Some(PathBuf::from("/ca")), None));
    let section = "[store]\nuser = \"postgres:ssl\"\n";
    let store = valid(&pair("run:/usr/bin/tie web", section), None).store.expect("a section");
    assert_eq!(store.user.map(|user| user.to_string()).as_deref(), Some("postgres:ssl"));
}

#[test]
fn the_report_says_who_can_take_over_how_fast_and_that_nothing_was_asked() {
    let report = |more: &str| config::report(&valid(&pair(ADDRESS, more), None), None);
    let suited = report("[timing]\nprofile = \"pair\"\n");
    for line in [
        "  member tie             witness, a record in a store\n",
        "  quorum                 2 of 3 votes, survives the loss of 1 server\n",
        "  can take over          alpha or beta: the vote in tie replaces that of the other\n",
        "10.0 s more if the two could not reach each other before",
        "Both assume that the store answers within 50 ms.",
        "`bossctl store check` tests whether it can be a witness.\n",
    ] {
        assert!(suited.contains(line), "{line}{suited}");
    }
    assert!(!suited.contains("use profile = \"pair\""), "{suited}");
    assert!(report("").contains("The profile lan needs a store that is as fast"));
}

#[test]
fn a_store_that_is_lost_with_a_server_or_is_another_one_for_each_is_refused() {
    let refused = |address: &str, more: &str| {
        let error = parse(&pair(address, more), None).expect_err(address);
        let problem = &error.problems()[0];
        assert!(problem.place.is_some(), "{error}");
        problem.message.clone()
    };
    let moving = "[[address]]\naddress = \"10.0.0.9\"\n";
    let said = refused("s3:https://10.0.0.9/ha/web", moving);
    assert!(said.starts_with("tie is on 10.0.0.9, a virtual address of the boss"), "{said}");
    let said = refused("s3:https://127.0.0.1:9000/ha/web", "");
    assert!(said.contains("another host for each server"), "{said}");
    let said = refused("s3:somewhere", "");
    assert!(said.contains("is not the address of a store"), "{said}");
    // A cluster on one host is a trial.
    let trial = pair("s3:http://127.0.0.1:9000/ha/web", "").replace("10.0.0.", "127.0.0.");
    assert!(parse(&trial, None).is_ok());
}

#[test]
fn a_server_cannot_be_the_store() {
    let error = parse(&pair(ADDRESS, "[node]\nname = \"tie\"\n"), None).expect_err("no server");
    assert!(
        error.to_string().contains("this server is tie, but that member is a record"),
        "{error}"
    );
}

#[test]
fn a_server_that_joins_is_an_observer_beside_a_store_and_one_server() {
    let joins = |kind: &str| {
        let beta = "name = \"beta\"\n";
        pair(ADDRESS, "").replace(beta, &format!("{beta}kind = \"{kind}\"\n"))
    };
    assert!(parse(&joins("observer"), None).is_ok());
    let alone = pair(ADDRESS, "").replacen("name = \"beta\"\naddress = \"10.0.0.2:26770\"", "", 1);
    let alone = alone.replacen("[[member]]\n\n", "", 1);
    let error = parse(&alone, None).expect_err("one server");
    assert!(error.to_string().contains("there is only one server"), "{error}");
}
