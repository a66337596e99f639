//! Tests the search with directories of units below another root.

use std::os::unix::fs::symlink;

use tempfile::TempDir;

use super::*;

const PART: &str = "[Unit]\nPartOf=boss.target\n";

/// Writes files below `etc/systemd/system`, or below the root if their names begin with `/`.
fn host(files: &[(&str, &str)]) -> TempDir {
    let root = tempfile::tempdir().expect("a directory");
    for (name, text) in files {
        let name = name.strip_prefix('/').map_or(format!("etc/systemd/system/{name}"), Into::into);
        let file = root.path().join(name);
        fs::create_dir_all(file.parent().expect("below the root")).expect("writable");
        fs::write(file, text).expect("writable");
    }
    root
}

fn found(root: &TempDir, target: &str) -> Vec<String> {
    let mut found = UnitFiles::read(root.path()).expect("readable").followers_of(target);
    found.sort();
    found
}

#[test]
fn a_follower_that_the_end_of_another_one_starts_is_marked() {
    let first = format!("{PART}OnFailure=b.service mail.service\n");
    let root = host(&[("a.service", &first), ("b.service", PART), ("mail.service", "")]);
    let found = found(&root, "boss.target");
    assert_eq!(found, ["a.service", "b.service", "b.service.chained"]);
    assert!(!Followers::of("boss.target", &found).can_end_without_systemd());
}

#[test]
fn only_units_whose_valid_files_say_so_are_part_of_a_target() {
    let root = host(&[
        ("/usr/lib/systemd/system/a.service", PART),
        ("b.service.d/boss.conf", "[Unit]\nPartOf = x.target \\\n  boss.target\n"),
        ("c.service", "[Unit]\nStopPropagatedFrom=b.service\nPropagatesStopTo=d.service\n"),
        ("all@.service", PART),
        ("each@.service", "[Unit]\nPartOf=boss@%i.target\n"),
        ("other@shop.service", "[Unit]\nPartOf=boss@%i.target\n"),
        ("after.service", "[Unit]\nAfter=boss.target\n#PartOf=boss.target\n"),
        ("misplaced.service", "[Service]\nPartOf=boss.target\n"),
        ("old.service.d/boss.conf.bak", PART),
        ("old.service.bak", PART),
        ("/usr/lib/systemd/system/replaced.service", PART),
        ("replaced.service", "[Unit]\n"),
    ]);
    let wanted = ["a.service", "all@.service", "b.service", "c.service", "d.service"];
    assert_eq!(found(&root, "boss.target"), wanted);
    assert_eq!(found(&root, "boss@web.target"), ["each@web.service"]);
}

#[test]
fn drop_ins_of_aliases_and_prefixes_count_and_specifiers_are_replaced() {
    let root = host(&[
        ("/usr/lib/systemd/system/mariadb.service", ""),
        ("mysql.service.d/boss.conf", PART),
        ("shop-.service.d/boss.conf", PART),
        ("/usr/lib/systemd/system/shop-web-a.service.d/boss.conf", ""),
        ("shopping.service", ""),
        ("shop-replica.service.d/boss.conf", ""),
        ("/opt/nginx.service", PART),
        ("job-web.timer", "[Unit]\nPartOf=boss@%j.target\n[Timer]\nUnit=%N-now.service\n"),
        ("one@.service", ""),
        ("one@a.service.d/boss.conf", PART),
    ]);
    let place = root.path().join("etc/systemd/system");
    let real = "../../../usr/lib/systemd/system/mariadb.service";
    symlink(real, place.join("mysql.service")).expect("writable");
    symlink("one@.service", place.join("one@a.service")).expect("writable");
    // A link that leaves the directories of systemd is no alias.
    symlink("../../../opt/nginx.service", place.join("front.service")).expect("writable");
    let wanted = [
        "front.service",
        "mariadb.service",
        "mysql.service",
        "one@a.service",
        "shop-web-a.service",
    ];
    assert_eq!(found(&root, "boss.target"), wanted);
    assert_eq!(found(&root, "boss@web.target"), ["job-web-now.service", "job-web.timer"]);
}

#[test]
fn the_template_and_the_instance_of_a_prefix_have_drop_ins_too() {
    let root = host(&[
        ("shop-web@.service", ""),
        ("shop-web.service", ""),
        ("shop-@.service.d/boss.conf", PART),
        ("mail-in@.service", ""),
        ("mail-@web.service.d/boss.conf", "[Unit]\nPartOf=boss@web.target\n"),
    ]);
    assert_eq!(found(&root, "boss.target"), ["shop-web@.service"]);
    assert_eq!(found(&root, "boss@web.target"), ["mail-in@web.service"]);
}

#[test]
fn a_link_into_a_subdirectory_of_systemd_is_an_alias() {
    let root = host(&[("own/real.service", ""), ("alias.service.d/boss.conf", PART)]);
    let link = root.path().join("etc/systemd/system/alias.service");
    symlink("own/real.service", link).expect("writable");
    assert_eq!(found(&root, "boss.target"), ["alias.service", "real.service"]);
}

#[test]
fn what_a_target_starts_follows_it_with_what_that_triggers_or_delegates() {
    let root = host(&[
        ("boss.target.wants/backup.timer", ""),
        ("boss.target.requires/calls.socket", ""),
        ("boss.target.d/more.conf", "[Unit]\nWants=mail.path docker.service network.target\n"),
        ("calls.socket", "[Socket]\nAccept=true\n"),
        ("mail.path", "[Path]\nUnit=old.service\n"),
        ("mail.path.d/new.conf", "[Path]\nUnit=send.service\n"),
        ("docker.service", "[Service]\nDelegate=yes\nKillMode=process\n"),
        ("boss@.target.wants/each@.timer", ""),
        ("each@.timer", "[Timer]\nUnit=job@%i.service\n"),
    ]);
    let wanted = [
        "backup.service",
        "backup.timer",
        "calls.socket",
        "calls@.service",
        "docker-*.scope",
        "docker.service",
        "mail.path",
        "send.service",
    ];
    assert_eq!(found(&root, "boss.target"), wanted);
    assert_eq!(found(&root, "boss@web.target"), ["each@web.timer", "job@web.service"]);
}

#[test]
fn a_unit_needs_systemd_only_if_it_was_started() {
    let remains = format!("{PART}[Service]\nRemainAfterExit=yes\n");
    let lasts = format!("{remains}ExecStop=/usr/sbin/rpc.nfsd 0\n");
    let root = host(&[("a.service", &remains), ("nfs.service", &lasts), ("b.swap", PART)]);
    assert_eq!(found(&root, "boss.target"), ["a.service", "nfs.service"]);
    let invocations = root.path().join("run/systemd/units");
    fs::create_dir_all(&invocations).expect("writable");
    for unit in ["a.service", "nfs.service", "b.swap"] {
        symlink("4f1e", invocations.join(format!("invocation:{unit}"))).expect("writable");
    }
    let wanted = ["a.service", "b.swap", "nfs.service", "nfs.service.lasts"];
    assert_eq!(found(&root, "boss.target"), wanted);
}

#[test]
fn an_instance_that_only_its_stop_command_ends_is_found_by_its_template() {
    let lasts = "[Service]\nRemainAfterExit=yes\nExecStop=/usr/bin/wg-quick down %i\n";
    let root = host(&[("wg@.service", &format!("{PART}{lasts}")), ("other@.service", lasts)]);
    let invocations = root.path().join("run/systemd/units");
    fs::create_dir_all(&invocations).expect("writable");
    for unit in ["wg@a.service", "other@a.service"] {
        symlink("4f1e", invocations.join(format!("invocation:{unit}"))).expect("writable");
    }
    assert_eq!(found(&root, "boss.target"), ["wg@.service", "wg@a.service", "wg@a.service.lasts"]);
}

#[test]
fn a_file_counts_in_any_encoding_and_one_that_is_unreadable_fails_the_search() {
    let root = host(&[("a.service", "\u{feff}[Unit]\r\nPartOf=boss.target\r\n")]);
    let file = root.path().join("etc/systemd/system/b.service");
    fs::write(&file, [b"# Gr\xfc\xdfe\n", PART.as_bytes()].concat()).expect("writable");
    assert_eq!(found(&root, "boss.target"), ["a.service", "b.service"]);
    fs::remove_file(&file).and_then(|()| symlink(&file, &file)).expect("writable");
    let why = UnitFiles::read(root.path()).err().expect("a link to itself");
    assert!(why.contains("b.service"), "{why}");
}
