//! The scripts that keepalived calls, and the hooks.

use keepalived_conf::model::{Fifo, User};

use super::*;

/// Returns the sections `[[keepalived]]` of cluster.toml, without their headers.
fn sections(import: &Import) -> Vec<&str> {
    let sections =
        import.config().split("\n\n").filter_map(|it| it.strip_prefix("[[keepalived]]\n"));
    sections.map(str::trim_end).collect()
}

fn as_user(line: &str, name: &str, group: Option<&str>) -> Command {
    let user = Some(User { name: name.to_owned(), group: group.map(str::to_owned) });
    Command { user, ..command(line) }
}

/// Returns the only hook with its name.
fn hook(import: &Import) -> (&str, &str) {
    let hooks = &import.clusters[0].files.hooks;
    assert_eq!(hooks.len(), 1, "{hooks:?}");
    let (name, text) = hooks.first_key_value().map(|(name, it)| (name, &it.text)).expect("one");
    (name, text)
}

#[test]
fn scripts_of_instances_and_groups_are_sections() {
    let mut one = instance("VI_1", 51, 100, &["192.0.2.10"]);
    one.scripts.master = Some(as_user("/m.sh 'to all' x", "mysql", Some("mysql")));
    one.scripts.any = Some(command("/any.sh"));
    let mut server = server(vec![one]);
    let mut edge = group("EDGE", &["VI_1"]);
    edge.scripts.backup = Some(as_user("/g.sh backup", "ops", None));
    edge.scripts.fault = Some(as_user("/g.sh fault", "ops", None));
    edge.scripts.reassert = Some(as_user("/g.sh again", "ops", None));
    server.groups = vec![edge];
    let found = import([server]);
    let wanted = [
        "instance = \"VI_1\"\nnotify = \"/any.sh\"\n\
         notify-master = { run = \"/m.sh 'to all' x\", user = \"mysql:mysql\" }",
        "group = \"EDGE\"\nuser = \"ops\"\nnotify-backup = \"/g.sh backup\"\n\
         notify-fault = \"/g.sh fault\"\nnotify-master-rx-lower-pri = \"/g.sh again\"",
    ];
    assert_eq!(sections(&found), wanted);
    assert!(found.tells(Kind::New, "keepalived does not wait for the scripts"));
    assert!(found.clusters[0].files.hooks.is_empty());
}

#[test]
fn a_pipe_has_one_reader() {
    let pipe = |path: &str| Fifo {
        at: at(11),
        path: path.to_owned(),
        reader: Some(as_user("/usr/local/bin/follow", "root", None)),
    };
    let first = instance("VI_1", 51, 150, &["192.0.2.1"]);
    let second = instance("VI_2", 52, 100, &["192.0.2.2"]);
    let fifos = vec![pipe("/run/a"), pipe("/run/b")];
    let found = import([Server { fifos, ..server(vec![first, second]) }]);
    let configs = found.clusters.iter().map(|cluster| &cluster.files.config);
    let reader = "notify-fifo = \"/run/a\"\nnotify-fifo-script = \"/usr/local/bin/follow\"\n";
    let readers: Vec<_> = configs.clone().map(|config| config.contains(reader)).collect();
    assert_eq!(readers, [true, false]);
    assert!(configs.clone().all(|config| config.contains("notify-fifo = \"/run/a\"\n")));
    assert!(found.tells(Kind::Lost, "Nothing comes through /run/b"));
    assert!(found.tells(Kind::New, "only the first one runs its reader"));
}

#[test]
fn without_addresses_the_scripts_are_a_hook() {
    let mut one = instance("floating", 51, 100, &[]);
    one.scripts = Scripts {
        any: None,
        master: Some(as_user("/attach.sh", "cloud", None)),
        backup: Some(command("/detach.sh")),
        fault: Some(command("/detach.sh")),
        stop: Some(command("/detach.sh --and-report")),
        reassert: Some(command("/attach.sh")),
    };
    let found = import([server(vec![one])]);
    let wanted = "#!/bin/sh\n\
        # Runs the scripts that are the job. The next boss starts when demote has ended.\n\
        case \"$1\" in\n\
        promote)\n    setpriv --reuid cloud --regid \"$(id -g cloud)\" --clear-groups -- /attach.sh\n    ;;\n\
        demote)\n    /detach.sh\n    ;;\n\
        reassert)\n    /attach.sh\n    ;;\n\
        stop)\n    /detach.sh --and-report\n    ;;\n\
        esac\n";
    assert_eq!(hook(&found), ("50-floating", wanted));
    assert!(sections(&found).is_empty());
    assert!(
        found.tells(Kind::New, "`fence-window`") && found.tells(Kind::New, "bossctl hooks run")
    );
}

#[test]
fn the_hook_runs_a_script_with_its_user_and_one_group_and_keeps_its_limits() {
    if !nix::unistd::Uid::effective().is_root() {
        return println!("SKIPPED the_hook_runs_a_script_with_its_user: not root");
    }
    let script =
        "/bin/grep -hE ^(Uid|Gid|Groups|Max.file.locks) /proc/self/status /proc/self/limits";
    for (group, gid) in [(None, "1"), (Some("bin"), "2")] {
        let mut one = instance("floating", 51, 100, &[]);
        one.scripts.master = Some(as_user(script, "daemon", group));
        let found = import([server(vec![one])]);
        let mut shell = std::process::Command::new("prlimit");
        shell.args(["--locks=1234:", "/bin/sh", "-c", hook(&found).1, "hook", "promote"]);
        let said = String::from_utf8(shell.output().expect("prlimit").stdout).expect("text");
        let said = said.split_whitespace().collect::<Vec<_>>().join(" ");
        let wanted =
            format!("Uid: 1 1 1 1 Gid: {gid} {gid} {gid} {gid} Groups: Max file locks 1234 ");
        assert!(said.starts_with(&wanted), "{said}");
    }
}

#[test]
fn the_general_script_of_a_job_without_addresses_is_told_the_state() {
    let mut one = instance("VI 1", 51, 100, &[]);
    one.scripts.any = Some(command("/any.sh"));
    one.scripts.master = Some(command("/master.sh"));
    let found = import([server(vec![one])]);
    let (_, text) = hook(&found);
    let promote =
        "promote)\n    /master.sh &&\n    /any.sh INSTANCE 'VI 1' MASTER \"$BOSS_PRIORITY\"\n";
    assert!(text.contains(promote), "{text}");
    let fault =
        "fault)\n    [ \"$BOSS_STATE\" = FAULT ] || exit 0\n    /any.sh INSTANCE 'VI 1' FAULT";
    assert!(text.contains(fault), "{text}");
}

#[test]
fn a_script_for_backup_that_fails_does_not_keep_the_others_from_running() {
    let mut one = instance("VI_1", 51, 100, &[]);
    one.scripts.backup = Some(command("/bin/false"));
    let mut server = server(vec![one]);
    let mut edge = group("EDGE", &["VI_1"]);
    edge.scripts.any = Some(command("/bin/echo"));
    server.groups = vec![edge];
    let found = import([server]);
    let mut shell = std::process::Command::new("sh");
    let ran = shell.args(["-c", hook(&found).1, "hook", "demote"]).output().expect("sh");
    assert_eq!((ran.status.code(), &ran.stdout[..]), (Some(1), &b"GROUP EDGE BACKUP 0\n"[..]));
    assert!(found.tells(Kind::Lost, "not at the start"));
}

#[test]
fn a_job_that_only_a_fault_or_a_stop_would_end_is_told() {
    let mut one = instance("VI_1", 51, 100, &["192.0.2.10"]);
    let is_told = |one: &Instance| {
        import([server(vec![one.clone()])]).tells(Kind::New, "has no script for BACKUP")
    };
    one.scripts.master = Some(command("/start.sh"));
    assert!(!is_told(&one), "nothing has ended it under keepalived either");
    one.scripts.fault = Some(command("/stop.sh"));
    assert!(is_told(&one));
    one.scripts.backup = Some(command("/stop.sh"));
    assert!(!is_told(&one));
}

#[test]
fn routes_and_rules_are_a_hook() {
    let mut one = instance("VI_1", 51, 100, &["192.0.2.10"]);
    let routes = [
        "0.0.0.0/0 gw 192.0.2.14 protocol static dev eth0 no_track",
        "2001:db8:1::/48 via 2001:db8::1",
    ];
    one.routes = routes.map(statement).to_vec();
    one.rules = vec![statement("from 192.0.2.0/24 table 100")];
    let found = import([server(vec![one])]);
    let wanted = "#!/bin/sh\n\
        # The routes and rules that only the boss has. ip(8) has nothing for `no_track`\n\
        # of keepalived.conf.\n\
        case \"$1\" in\n\
        promote | reassert)\n\
        \x20   ensure() {\n\
        \x20       said=$(LC_ALL=C \"$@\" 2>&1) && return\n\
        \x20       case $said in *\"File exists\"*) return 0 ;; esac\n\
        \x20       echo \"$said\" >&2 && return 1\n\
        \x20   }\n\
        \x20   ensure ip route prepend proto 18 0.0.0.0/0 via 192.0.2.14 dev eth0 &&\n\
        \x20   ensure ip -6 route prepend proto 18 2001:db8:1::/48 via 2001:db8::1 &&\n\
        \x20   { ip rule del from 192.0.2.0/24 table 100 2>/dev/null; \
                  ip rule add from 192.0.2.0/24 table 100; }\n\
        \x20   ;;\n\
        demote)\n\
        \x20   ip rule del from 192.0.2.0/24 table 100 2>/dev/null\n\
        \x20   ip route del proto 18 0.0.0.0/0 via 192.0.2.14 dev eth0 2>/dev/null\n\
        \x20   ip -6 route del proto 18 2001:db8:1::/48 via 2001:db8::1 2>/dev/null\n\
        \x20   exit 0\n\
        \x20   ;;\n\
        esac\n";
    assert_eq!(hook(&found), ("60-routes", wanted));
    assert!(found.tells(Kind::New, "The hook 60-routes does it"));
}

#[test]
fn the_interface_of_a_tracked_route_gets_a_check() {
    let mut one = instance("VI_1", 51, 100, &["192.0.2.10"]);
    let routes = [
        "10.1.0.0/16 dev eth0",
        "10.2.0.0/16 dev eth2",
        "10.3.0.0/16 via 10.2.0.1 dev eth2",
        "10.4.0.0/16 dev eth4 no_track",
    ];
    one.routes = routes.map(statement).to_vec();
    let config = import([server(vec![one])]).config().to_owned();
    assert_eq!(config.matches("[[check]]").count(), 1, "{config}");
    assert!(config.contains("name = \"eth2\"\ninterface = \"eth2\""), "{config}");
}

#[test]
fn a_password_in_the_arguments_is_copied_nowhere() {
    let secret = "/m.sh --password=kiwi77 x";
    let mut with_address = instance("VI_1", 51, 100, &["192.0.2.10"]);
    with_address.scripts.master = Some(as_user(secret, "ops", None));
    with_address.trackers = vec![script(secret, Weight::Fault)];
    let mut without = instance("VI_2", 52, 100, &[]);
    without.scripts.master = Some(command(secret));
    for one in [with_address, without] {
        let found = import([server(vec![one])]);
        let all = format!("{found:?}");
        assert!(!all.contains("kiwi77") && all.contains("has a password"), "{all}");
    }
}

#[test]
fn a_command_line_for_a_shell_lacks_only_its_password() {
    let mut one = instance("VI_1", 51, 100, &["192.0.2.10"]);
    let line = "mysql -uradmin -pkiwi77 -e 'select 1' > /dev/null 2>&1";
    one.trackers = vec![script(line, Weight::Fault)];
    let found = import([server(vec![one])]);
    let wanted = "TODO: this command, with its password in place of ***: mysql -uradmin *** -e \
                  'select 1' > /dev/null 2>&1";
    assert!(found.config().contains(wanted) && !found.config().contains("kiwi"), "{found:?}");
}

#[test]
fn the_address_of_the_other_server_in_an_argument_is_told() {
    let mut one = instance("VI_1", 51, 150, &["192.0.2.10"]);
    one.scripts.master = Some(command("/redis.sh 127.0.0.1 --to=192.0.2.2:6379 192.0.2.10"));
    let told = |import: &Import, ip: &str| import.tells(Kind::New, &format!("`{ip}` is in the"));
    let alone = import([server(vec![one.clone()])]);
    assert!(told(&alone, "192.0.2.2") && !told(&alone, "127.0.0.1") && !told(&alone, "192.0.2.10"));
    assert!(!told(&pair(one), "192.0.2.2"), "both files were given");
}

#[test]
fn words_for_a_shell_get_one() {
    let mut one = instance("VI_1", 51, 100, &["192.0.2.10"]);
    one.scripts.master = Some(command("/m.sh up >/tmp/log"));
    let found = import([server(vec![one])]);
    let wanted = "instance = \"VI_1\"\nnotify-master = \"/bin/sh -c '/m.sh up >/tmp/log'\"";
    assert_eq!(sections(&found), [wanted]);
    assert!(found.tells(Kind::New, "keepalived runs no shell"));
}

#[test]
fn mistakes_in_a_script_are_told_with_their_line() {
    let host = Table {
        files: vec![("/chk.sh", "#!/bin/sh\nsystemctl stop keepalived\n")],
        ..Table::default()
    };
    let trackers = vec![script("/chk.sh", Weight::Fault)];
    let server = server(vec![Instance { trackers, ..instance("VI", 51, 100, &["192.0.2.10"]) }]);
    let found = translate(&[source(server)], &host);
    let line = Place { file: Arc::from(Path::new("/chk.sh")), line: 2 };
    let told = found.findings.iter().find(|finding| finding.at.first() == Some(&line));
    let told = told.unwrap_or_else(|| panic!("{:?}", found.findings));
    assert!(told.text.starts_with("Look at /chk.sh. "), "{}", told.text);
}

#[test]
fn a_command_line_that_stops_or_starts_keepalived_is_told() {
    let told = |check: &str, fault: &str| {
        let mut one = instance("VI_1", 51, 100, &["192.0.2.10"]);
        one.trackers = vec![script(check, Weight::Fault)];
        one.scripts.fault = Some(command(fault));
        let found = import([server(vec![one])]);
        ["It stops keepalived", "It starts keepalived"].map(|text| found.tells(Kind::New, text))
    };
    let stops = "/bin/sh -c 'pidof nginx || systemctl stop keepalived'";
    assert_eq!(told(stops, "/etc/keepalived/fault.sh"), [true, false]);
    assert_eq!(told("killall -0 keepalived", "/etc/init.d/keepalived restart"), [false, true]);
}

#[test]
fn a_space_in_the_path_of_a_script_is_kept_if_only_that_file_exists() {
    let check = |files| {
        let host = Table { files, ..Table::default() };
        let trackers = vec![script("/etc/chk smtp.sh", Weight::Fault)];
        let one = Instance { trackers, ..instance("VI", 51, 100, &["192.0.2.10"]) };
        translate(&[source(server(vec![one]))], &host)
    };
    let split = check(Vec::new());
    assert!(split.config().contains("run = [\"/etc/chk\", \"smtp.sh\"]\n"), "{}", split.config());
    assert!(split.tells(Kind::New, "write that as one word"));
    let whole = check(vec![("/etc/chk smtp.sh", "exit 0")]);
    assert!(whole.config().contains("run = [\"/etc/chk smtp.sh\"]\n"), "{}", whole.config());
}

#[test]
fn a_default_route_for_ipv6_is_set_and_a_second_gateway_is_told_as_lost() {
    let mut one = instance("VI_1", 51, 100, &["192.0.2.10"]);
    let routes = ["default6 dev eth0", "203.0.113.0/25 via 192.0.2.1 or 192.0.2.2"];
    one.routes = routes.map(statement).to_vec();
    let found = import([server(vec![one])]);
    assert!(hook(&found).1.contains("ip -6 route prepend proto 18 default dev eth0"));
    assert!(found.tells(Kind::Lost, "without the gateway after `or`"));
}

#[test]
fn a_general_script_with_a_shell_gets_the_state() {
    let imported = |addresses| {
        let mut one = instance("VI_1", 51, 100, addresses);
        one.scripts.any = Some(command("/n.sh >>/tmp/log"));
        import([server(vec![one])])
    };
    let wanted = r#"/bin/sh -c '/n.sh >>/tmp/log "$@"' sh"#;
    let config = imported(&["192.0.2.10"]).config().replace("\\\"", "\"");
    assert!(config.contains(wanted), "{config}");
    assert!(hook(&imported(&[])).1.contains(&format!("{wanted} INSTANCE VI_1 MASTER")));
}
