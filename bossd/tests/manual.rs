//! Compares the manual pages with the program: options, variables and exit statuses of bossd.8, and
//! the contract of hooks in boss-hooks.7 and in the README of the hooks directory. The example
//! hooks of the manual are the files of etc/examples, and must pass script linters.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::process::Command;

use bossd::hooks::directory::Hook;
use bossd::hooks::plan::{Call, HookContext, HookEvent, HookState, plan};
use crosscheck::manual::{listed, options, plain, section};
use crosscheck::sources::variables;
use crosscheck::text;

fn call(event: HookEvent) -> Call {
    let facts = HookContext {
        cluster: String::new(),
        node: String::new(),
        state: HookState::Master,
        epoch: None,
        term: 0,
        current: None,
        current_address: None,
        previous: None,
        reason: String::new(),
        transition: String::new(),
        urgent: false,
        deadline_ms: 0,
        priority: 0,
        role: None,
        role_epoch: None,
        message: None,
        sender: None,
        members: Vec::new(),
        presence: None,
        dry_run: false,
        run_directory: String::new(),
    };
    let hook = Hook::new("10-a", "/10-a");
    plan(event, &[hook], &facts, None, &[]).remove(0)
}

#[test]
fn the_page_has_every_option_and_no_other() {
    let output = Command::new(env!("CARGO_BIN_EXE_bossd")).arg("--help").output();
    let help = String::from_utf8(output.expect("it runs").stdout).expect("UTF-8");
    let page = text("man/bossd.8");
    let mut listed_flags = BTreeSet::new();
    for line in listed(&page, ".It Fl ") {
        let names = line.split(' ').take_while(|word| !["Op", "Ar"].contains(word));
        listed_flags.extend(names.filter(|word| *word != ",").map(|word| format!("-{word}")));
    }
    assert_eq!(listed_flags, options(&help));
}

#[test]
fn the_page_has_every_exit_status_and_no_other() {
    let source = text("bossd/src/sysexits.rs");
    let mut known: BTreeSet<&str> = source
        .lines()
        .filter_map(|line| line.strip_prefix("pub const ")?.split_once(": u8 = "))
        .map(|(_, value)| value.trim_end_matches(';'))
        .collect();
    let usage = bossd::args::USAGE_STATUS.to_string();
    known.insert(&usage);
    let page = text("man/bossd.8");
    assert_eq!(listed(section(&page, ".Sh EXIT STATUS"), ".It "), known);
}

#[test]
fn every_variable_that_a_hook_gets_is_described_and_no_other() {
    let page = text("man/boss-hooks.7");
    let described = listed(section(&page, ".Ss Environment"), ".It Ev ");
    let readme = text("etc/hooks.d/README");
    let call = call(HookEvent::Promote);
    let given: BTreeSet<&str> = call.env.iter().map(|(name, _)| *name).collect();
    assert_eq!(described, given);
    for name in given {
        assert!(readme.contains(name), "{name} is not in etc/hooks.d/README");
    }
}

#[test]
fn the_document_has_the_names_of_the_variables() {
    let call = call(HookEvent::Promote);
    let document: serde_json::Value = serde_json::from_str(&call.stdin).expect("JSON");
    let keys: BTreeSet<String> = document.as_object().expect("an object").keys().cloned().collect();
    let names = call.env.iter().filter_map(|(name, _)| name.strip_prefix("BOSS_"));
    assert_eq!(keys, names.map(str::to_lowercase).collect());
}

#[test]
fn every_event_is_described_and_no_other() {
    let page = text("man/boss-hooks.7");
    let described = listed(section(&page, ".Ss Events"), ".It Cm ");
    let known: BTreeSet<&str> = HookEvent::ALL.iter().map(|event| event.as_str()).collect();
    assert_eq!(described, known);
    let readme = text("etc/hooks.d/README");
    for event in known {
        assert!(readme.contains(&format!("\n  {event:<10}")), "{event}");
    }
}

#[test]
fn the_examples_of_the_page_are_the_files() {
    let mut shown = worked_hooks();
    for file in ["20-postgresql.disabled", "40-cron.disabled", "on-boss"] {
        let text = text(&format!("etc/examples/{file}"));
        let at = shown.iter().position(|example| *example == text);
        shown.remove(at.unwrap_or_else(|| panic!("boss-hooks.7 does not show {file} as it is")));
    }
    assert!(shown.is_empty(), "{shown:?}");
}

/// The scripts of the page's examples, as a reader sees them.
fn worked_hooks() -> Vec<String> {
    let page = text("man/boss-hooks.7");
    let (_, examples) = page.split_once(".Sh EXAMPLES").expect("examples");
    let blocks = examples.split(".Bd -literal\n").skip(1);
    blocks.map(|block| plain(block.split(".Ed\n").next().unwrap_or_default())).collect()
}

#[test]
fn every_example_is_a_script_that_the_shell_understands() {
    let directory = crosscheck::path("etc/examples");
    let mut count = 0;
    for entry in fs::read_dir(&directory).expect("examples") {
        let path = entry.expect("an entry").path();
        let checked = Command::new("sh").arg("-n").arg(&path).status().expect("a shell");
        assert!(checked.success(), "{}", path.display());
        count += 1;
    }
    assert!(count > 0);
}

/// Runs a command on each script. Returns `None` if the command is not installed.
fn on_each(scripts: &[String], command: &[&str]) -> Option<Vec<String>> {
    let mut complaints = Vec::new();
    for script in scripts {
        let file = tempfile::NamedTempFile::new().expect("a file");
        fs::write(file.path(), script).expect("written");
        let run = Command::new(command[0]).args(&command[1..]).arg(file.path()).output().ok()?;
        if !run.status.success() {
            let said = [run.stdout, run.stderr].concat();
            complaints.push(String::from_utf8_lossy(&said).into_owned());
        }
    }
    Some(complaints)
}

#[test]
fn the_worked_hooks_of_the_page_are_sound_scripts() {
    let hooks = worked_hooks();
    assert!(hooks.len() >= 3);
    assert_eq!(on_each(&hooks, &["sh", "-n"]), Some(Vec::new()));
    let Some(complaints) = on_each(&hooks, &["shellcheck", "--shell=sh"]) else {
        println!("SKIPPED the_worked_hooks_of_the_page_are_sound_scripts: no shellcheck");
        return;
    };
    assert!(complaints.is_empty(), "{}", complaints.concat());
}

#[test]
fn every_variable_that_the_sources_read_is_described_and_no_other() {
    let of_libraries =
        [("sd_notify::notify(", "NOTIFY_SOCKET"), ("watchdog_enabled(", "WATCHDOG_USEC")];
    let read = variables(&crosscheck::path("bossd/src"), &of_libraries);
    let page = text("man/bossd.8");
    let described = listed(section(&page, ".Sh ENVIRONMENT"), ".It Ev ");
    assert_eq!(described, read.iter().map(String::as_str).collect());
}

#[test]
fn every_rule_that_the_code_cites_is_in_the_page_about_the_protocol() {
    let page = text("man/boss-protocol.7");
    let listed: BTreeSet<&str> =
        listed(&page, ".It ").into_iter().flat_map(|item| item.split(", ")).collect();
    let mut cited = BTreeSet::new();
    for directory in ["election/src", "bossd/src"] {
        rules(&crosscheck::path(directory), &mut cited);
    }
    assert!(cited.len() >= 25, "{cited:?}");
    let missing: Vec<_> = cited.iter().filter(|rule| !listed.contains(rule.as_str())).collect();
    assert!(missing.is_empty(), "boss-protocol(7) has no {missing:?}");
    let normative = text("election/PROTOCOL.md");
    let missing: Vec<_> =
        cited.iter().filter(|rule| !normative.contains(&format!("\n- **{rule}"))).collect();
    assert!(missing.is_empty(), "election/PROTOCOL.md has no {missing:?}");
}

/// Collects rule names such as V1 and X4.
fn rules(directory: &Path, found: &mut BTreeSet<String>) {
    for entry in fs::read_dir(directory).expect("sources") {
        let path = entry.expect("an entry").path();
        if path.is_dir() {
            rules(&path, found);
            continue;
        }
        let text = fs::read_to_string(&path).expect("a source");
        for word in text.split(|c: char| !c.is_ascii_alphanumeric()) {
            if let [letter, digit @ b'0'..=b'9'] = word.as_bytes()
                && b"TVPCEAKLRSWXMHGN".contains(letter)
                && (*digit != b'0' || *letter == b'T')
                // The store of Amazon is no rule.
                && word != "S3"
            {
                found.insert(word.to_owned());
            }
        }
    }
}

#[test]
fn every_command_of_bossd_that_a_text_recommends_exists_with_its_arguments() {
    let told = crosscheck::commands::told("bossd --");
    assert!(told.len() >= 10, "{told:#?}");
    let is_wrong = |command: &str| {
        // bossd starts these processes itself.
        !["bossd --stand-in", "bossd --gate"].contains(&command)
            && bossd::args::parse_args_from(crosscheck::commands::words(command))
                .is_err_and(|error| error.use_stderr())
    };
    let wrong: Vec<_> = told.iter().filter(|(_, command)| is_wrong(command)).collect();
    assert!(wrong.is_empty(), "{wrong:#?}");
}
