//! From the files of two clusters to the directories of their servers, with the real `bossctl` and
//! `bossd`.

use std::fs;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::Path;
use std::process::{Command, Stdio};

use bossctl::cluster_files::{ClusterFiles, HookFile};

/// Runs bossctl in this directory, and returns what it prints.
#[track_caller]
fn bossctl(home: &Path, line: &str) -> String {
    let mut command = Command::new(env!("CARGO_BIN_EXE_bossctl"));
    command.args(line.split(' ')).env_clear().env("TMPDIR", home).current_dir(home);
    let output = command.stdin(Stdio::null()).output().expect("it runs");
    let said = String::from_utf8([output.stdout, output.stderr].concat()).expect("text");
    assert!(output.status.success(), "{line}: {said}");
    said
}

/// Returns the files of a cluster with these members, which have other names than their hosts.
fn files(cluster: &str, port: u16, members: &[&str]) -> ClusterFiles {
    let member = |(index, name): (usize, &&str)| {
        format!("[[member]]\nname = \"{name}\"\naddress = \"10.0.0.{}:{port}\"\n", index + 1)
    };
    let all: String = members.iter().enumerate().map(member).collect();
    let node = |name: &&str| ((*name).to_owned(), format!("[node]\nname = \"{name}\"\n"));
    let hook = format!("#!/bin/sh\n# of {cluster}\n");
    ClusterFiles {
        config: format!("[cluster]\nname = \"{cluster}\"\n{all}"),
        nodes: members.iter().map(node).collect(),
        hooks: [("50-job".to_owned(), HookFile::program(hook))].into(),
    }
}

#[test]
fn a_server_gets_the_files_of_all_its_clusters_with_one_bundle() {
    let home = tempfile::tempdir().expect("a directory");
    let home = home.path();
    for (cluster, port, members) in
        [("db", 26_780, &["beta", "gamma"][..]), ("web", 26_770, &["alpha", "beta"])]
    {
        let to = home.join("boss-import").join(cluster);
        files(cluster, port, members).write(&to).expect("written");
    }
    bossctl(home, "ca init web db");
    let issue = |node| {
        let line = format!("ca issue {node} --bundle {node}.bundle --config boss-import");
        bossctl(home, &line)
    };
    let told = issue("alpha");
    assert!(
        told.contains("The cluster db is left out, because alpha is no member of it"),
        "{told}"
    );
    assert!(!issue("beta").contains("left out"));

    for server in ["alpha", "beta", "one"] {
        fs::create_dir(home.join(server)).expect("ours");
    }
    let told = bossctl(home, "install-bundle --to alpha/boss alpha.bundle");
    assert!(told.contains("Installed node alpha of cluster web:\n  alpha/boss@web/tls/"), "{told}");
    assert!(told.contains("  bossd --check alpha/boss@web/cluster.toml\n"), "{told}");
    assert!(!home.join("alpha/boss@db").exists());

    bossctl(home, "install-bundle --to beta/boss beta.bundle");
    for cluster in ["db", "web"] {
        let at = home.join(format!("beta/boss@{cluster}"));
        let read = |file: &str| fs::read_to_string(at.join(file)).expect("installed");
        assert!(read("cluster.toml").contains(&format!("name = \"{cluster}\"")));
        assert!(read("hooks.d/50-job").contains(&format!("# of {cluster}")));
        assert_eq!(read("node.toml"), "[node]\nname = \"beta\"\n");
    }
    let told = bossctl(home, "-i web install-bundle --to one/boss beta.bundle");
    assert!(told.contains("of cluster web") && !told.contains("of cluster db"), "{told}");
}

#[test]
fn a_bundle_for_the_name_in_node_toml_is_not_called_wrong() {
    let home = tempfile::tempdir().expect("a directory");
    let home = home.path();
    bossctl(home, "ca init web");
    bossctl(home, "ca issue edge-77 --bundle edge.bundle");
    let install = || bossctl(home, "install-bundle --force --to own edge.bundle");
    let told = install();
    assert!(told.contains("wrong bundle") && told.contains("--check own/cluster.toml"), "{told}");
    fs::write(home.join("own/node.toml"), "[node]\nname = \"edge-77\"\n").expect("ours");
    assert!(!install().contains("wrong bundle"));
}

#[test]
fn hooks_keep_their_modes_and_what_will_not_run_is_named() {
    let home = tempfile::tempdir().expect("a directory");
    let (home, hooks) = (home.path(), home.path().join("web/hooks.d"));
    files("web", 26_770, &["alpha"]).write(&home.join("web")).expect("written");
    let made = [
        ("10-off", "#!/bin/sh\n", 0o664, 0o644),
        ("20-private", "#!/bin/sh\n", 0o700, 0o700),
        ("db.env", "PASSWORD=1\n", 0o600, 0o600),
    ];
    for (name, text, mode, _) in made {
        fs::write(hooks.join(name), text).expect("ours");
        fs::set_permissions(hooks.join(name), fs::Permissions::from_mode(mode)).expect("ours");
    }
    fs::create_dir(hooks.join("lib"))
        .and_then(|()| fs::write(hooks.join(".env"), ""))
        .expect("ours");
    symlink(home.join("only-on-the-servers"), hooks.join("30-link")).expect("ours");
    bossctl(home, "ca init web");
    let told = bossctl(home, "ca issue alpha --bundle alpha.bundle --config web");
    let named: Vec<_> = told.lines().filter_map(|it| it.strip_prefix("web/hooks.d/")).collect();
    let named: Vec<_> = named.iter().filter_map(|line| line.split(',').next()).collect();
    let wanted =
        [".env is left out", "10-off is not executable", "30-link is left out", "lib is left out"];
    assert_eq!(named, wanted, "{told}");
    bossctl(home, "install-bundle --to own alpha.bundle");
    for (name, _, _, wanted) in made {
        let installed = home.join("own/hooks.d").join(name).metadata().expect("installed");
        assert_eq!(installed.permissions().mode() & 0o7777, wanted, "{name}");
    }
}

#[test]
fn a_forced_installation_names_the_files_of_the_node_or_cluster_before() {
    let home = tempfile::tempdir().expect("a directory");
    let home = home.path();
    files("web", 26_770, &["alpha", "beta"]).write(&home.join("web")).expect("written");
    bossctl(home, "ca init web");
    bossctl(home, "ca issue beta --bundle beta.bundle --config web");
    bossctl(home, "ca issue alpha --bundle alpha.bundle");
    bossctl(home, "ca init --dir of-db db");
    bossctl(home, "ca issue alpha --dir of-db --bundle db.bundle");
    let install = |name| bossctl(home, &format!("install-bundle --force --to own {name}.bundle"));
    for _ in 0..2 {
        assert!(!install("beta").contains("has replaced"));
    }
    let told = install("alpha");
    assert!(told.contains("them first:\n  own/node.toml\n") && !told.contains("50-job"), "{told}");
    let told = install("db");
    assert!(told.contains("second boss") && told.contains("  own/hooks.d/50-job\n"), "{told}");
}
