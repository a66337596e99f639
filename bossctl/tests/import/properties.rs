//! What holds for the import of any configuration.

use std::collections::BTreeMap;
use std::path::Path;

use crate::run::{Desk, files_in};

/// The directories with configurations of our own.
const DIRECTORIES: [&str; 2] = ["keepalived-conf/samples", "bossctl/tests/import/own"];
/// A password in the arguments of a script.
const IN_ARGUMENTS: &str = "Geheim77";

/// Imports each configuration as it is, and after `change`. Both results must be the same.
fn unchanged_by(change: fn(&[u8]) -> Vec<u8>) {
    for directory in DIRECTORIES {
        let files = files_in(&crosscheck::path(directory));
        let is_config = |name: &str| Path::new(name).extension().is_some_and(|it| it == "conf");
        let changed = files.iter().map(|(name, bytes)| {
            let bytes = if is_config(name) { change(bytes) } else { bytes.clone() };
            (name.clone(), bytes)
        });
        let changed: BTreeMap<_, _> = changed.collect();
        let (before, after) = (Desk::with(&files), Desk::with(&changed));
        let names = files.keys().filter(|name| is_config(name) && !name.contains('/'));
        for name in names {
            let files = [name.as_str()];
            assert_eq!(before.import(&files), after.import(&files), "{name}");
        }
    }
}

#[test]
fn the_same_files_give_the_same_result() {
    unchanged_by(<[u8]>::to_vec);
}

#[test]
fn line_endings_change_nothing() {
    unchanged_by(|bytes| {
        let text = String::from_utf8(bytes.to_vec()).expect("UTF-8");
        let unix = text.replace("\r\n", "\n");
        let changed = if unix == text { unix.replace('\n', "\r\n") } else { unix };
        changed.into_bytes()
    });
}

/// Returns the part of a line that is a password.
fn password(line: &str) -> Option<&str> {
    let (_, value) = line.split_once("auth_pass")?;
    let value = value.trim_start_matches([' ', '\t', '=']);
    value.split([';', '}', '\r']).next().map(str::trim_end)
}

/// Returns a password with the same length and the same quotes and other special characters.
fn another(password: &str) -> String {
    password.chars().map(|char| if char.is_alphanumeric() { 'x' } else { char }).collect()
}

/// If another password gives the same result, no part of it is in the result.
#[test]
fn the_result_does_not_depend_on_any_password() {
    unchanged_by(|bytes| {
        let text = String::from_utf8(bytes.to_vec()).expect("UTF-8");
        let lines = text.split('\n').map(|line| match password(line) {
            Some(password) => line.replace(password, &another(password)),
            None => line.to_owned(),
        });
        lines.collect::<Vec<_>>().join("\n").into_bytes()
    });
}

#[test]
fn no_password_is_in_the_result() {
    let mut found = 0;
    for directory in DIRECTORIES {
        let desk = Desk::copy_of(directory);
        for (name, bytes) in files_in(&crosscheck::path(directory)) {
            let text = String::from_utf8(bytes).expect("UTF-8");
            let passwords: Vec<_> = text.lines().filter_map(password).collect();
            if passwords.is_empty() {
                continue;
            }
            let all = desk.import(&[name.as_str()]).all();
            for password in passwords.into_iter().chain([IN_ARGUMENTS]) {
                let password = password.trim_matches('"');
                assert!(!all.contains(password), "{name}: {password}: {all}");
                found += 1;
            }
        }
    }
    assert!(found >= 20, "{found} passwords");
}

#[test]
fn a_password_of_any_server_is_not_copied_as_an_argument() {
    let file = |password: &str| {
        let text = format!(
            "$A={password}\n\
             vrrp_script web {{\n script \"/x.sh ${{A}} 1111 2222 192.0.2.1:81111\"\n}}\n\
             vrrp_instance VI {{\n interface eth0\n virtual_router_id 51\n\
             authentication {{\n auth_pass $A\n}}\n\
             virtual_ipaddress {{\n 192.0.2.10\n}}\n track_script {{\n web\n}}\n\
             notify_master \"/y.sh ${{A}} | logger\"\n}}\n\
             virtual_server 192.0.2.10 80 {{\n quorum_up \"/z.sh ${{A}}\"\n}}\n"
        );
        text.into_bytes()
    };
    let files = [("a.conf".to_owned(), file("1111")), ("b.conf".to_owned(), file("2222"))];
    let all = Desk::with(&BTreeMap::from(files)).import(&["a.conf", "b.conf"]).all();
    assert!(all.contains("192.0.2.1:81111") && all.contains("looks like a password"), "{all}");
    let all = all.replace("81111", "");
    assert!(!all.contains("1111") && !all.contains("2222"), "{all}");
}
