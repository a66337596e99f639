//! The hooks in the report of `bossd --check`: which would run, and which would keep this server
//! from becoming boss. The checks are those of the daemon.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::io::ErrorKind;
use std::path::Path;

use election::Kind;

use super::directory::{DirectoryError, HookDirectory};
use super::trust::Distrust;
use super::{keepalived, startable};
use crate::account::{Account, NoAccount};
use crate::config::{CheckKind, Config};

#[derive(Debug)]
pub struct HooksReport {
    /// The section of the report.
    pub text: String,
    /// Why this server would never become boss, or would not run a check or a task.
    pub wrong: Vec<String>,
}

impl HooksReport {
    fn begun(config: &Config) -> Self {
        let mut report = Self { text: "\nhooks\n".to_owned(), wrong: Vec::new() };
        report.line("directory", &config.hooks.directory.display().to_string());
        for section in &config.keepalived.sections {
            if let Some(pipe) = &section.pipe {
                let name = keepalived::name_of_pipe(section);
                report.line(&name, &format!("{} gets a line for each change", pipe.display()));
            }
        }
        for script in config.keepalived.scripts() {
            let user = script.user.as_ref().map(Account::to_string);
            let user = user.unwrap_or_else(|| "the user of bossd".to_owned());
            report.line(&script.name, &format!("{} runs as {user}", script.path.display()));
        }
        for section in config.keepalived.sections.iter().filter(|it| it.misses_end_of_master()) {
            let name = format!("notify-backup{}", section.suffix);
            report.line(&name, "is not set: no script runs when this server stops being the boss");
        }
        if config.keepalived.scripts().next().is_some() {
            report.differences(config);
        }
        report
    }

    /// Says why a script that ran under keepalived can behave differently. Its file does not show
    /// that.
    fn differences(&mut self, config: &Config) {
        self.line("unlike in keepalived", "an exit status other than 0 is a failure");
        let timeout = config.hooks.timeout;
        self.line("", &format!("a script is killed after {timeout}, sooner in an urgent demote"));
        self.line("", "what it leaves in the background can be ended with it; see boss-hooks(7)");
    }

    /// Returns the report for another machine.
    pub fn elsewhere(config: &Config) -> Self {
        let mut report = Self::begun(config);
        report.line("not checked", "they are on another machine");
        report
    }

    fn line(&mut self, name: &str, what: &str) {
        let _ = writeln!(self.text, "  {name:<22} {what}");
    }
}

/// Checks the hooks for a member of this kind. This waits for their disks.
pub fn report(config: &Config, kind: Kind) -> HooksReport {
    let mut report = HooksReport::begun(config);
    let mut refused = keepalived::refused(&config.keepalived);
    refused.retain(|refused| !is_about_this_shell(&refused.reason));
    if kind == Kind::Witness && !std::mem::take(&mut refused).is_empty() {
        report.line("scripts", "some cannot run here, so none is called: a witness needs none");
    }
    let mut unread = None;
    if kind == Kind::Voter || config.hooks.directory.exists() {
        match HookDirectory::read(&config.hooks.directory) {
            Ok(found) => {
                for hook in &found.hooks {
                    report.line(&hook.name, "runs");
                }
                for skipped in &found.skipped {
                    let name = skipped.path.file_name().unwrap_or_default().to_string_lossy();
                    report.line(&name, &format!("does not run: {}", skipped.reason));
                }
                refused.extend(found.refused);
            }
            Err(DirectoryError::Read { source, .. })
                if source.kind() == ErrorKind::PermissionDenied =>
            {
                report.line("not checked", "you may not read them");
            }
            Err(error) => unread = Some(error.to_string()),
        }
    }
    report.wrong.extend(refused.iter().map(|refused| refused.reason.to_string()).chain(unread));
    // One file can be the script for all states.
    let mut seen = BTreeSet::new();
    report.wrong.retain(|why| seen.insert(why.clone()));
    for why in report.wrong.clone() {
        report.line("never becomes boss", &why);
    }
    if kind == Kind::Witness {
        // Its readers, checks and tasks decide nothing.
        return report;
    }
    for (name, why) in unstartable_checks(config) {
        report.line(&format!("check {name}"), &format!("would always fail: {why}"));
    }
    let readers = keepalived::useless_readers(&config.keepalived);
    let readers = readers.filter(|why| !is_about_this_shell(why)).map(|why| why.to_string());
    report.wrong.extend(readers.chain(without_user(config)));
    report
}

/// Returns whether only a bossd that runs as root can do something. The daemon may be one.
fn is_about_this_shell(why: &Distrust) -> bool {
    matches!(why, Distrust::NoAccount { why: NoAccount::OnlyRoot(_), .. })
}

/// Returns the checks whose program the kernel would not start, with the reason. That is no error, because
/// the program may be installed later.
fn unstartable_checks(config: &Config) -> impl Iterator<Item = (&String, String)> {
    config.checks.iter().filter_map(|check| {
        let CheckKind::Run(argv) = &check.kind else { return None };
        let why = startable::check(Path::new(argv.first()?)).err()?;
        Some((&check.name, why.to_string()))
    })
}

/// Returns the checks and tasks whose user does not exist on this host.
fn without_user(config: &Config) -> impl Iterator<Item = String> {
    let checks = config.checks.iter().map(|check| ("check", &check.name, &check.user));
    let tasks = config.tasks.iter().filter(|task| !task.is_reader());
    let all = checks.chain(tasks.map(|task| ("task", &task.name, &task.user)));
    all.filter_map(|(kind, name, user)| {
        let why = user.as_ref()?.find().err()?;
        Some(format!("[[{kind}]] {name} cannot run: {why}; correct its `user`"))
    })
}

#[cfg(test)]
mod tests {
    use std::fs;

    use std::os::unix::fs::PermissionsExt;

    use super::*;
    use crate::config::{self, Source, Sources};

    fn config(home: &Path) -> Config {
        config_with(home, "")
    }

    fn config_with(home: &Path, more: &str) -> Config {
        let source =
            |name: &str, text: &str| Source { path: home.join(name), text: text.to_owned() };
        let cluster = "[cluster]\nname = \"web\"\n[[member]]\nname = \"alpha\"\n\
                       address = \"127.0.0.1:26771\"\n";
        let node = "[node]\nrun-directory = \"run\"\n[hooks]\ndirectory = \"hooks.d\"\n";
        let node = &format!("{node}{more}");
        let sources = Sources {
            cluster: source("cluster.toml", cluster),
            node: Some(source("node.toml", node)),
            directory: home.to_owned(),
            own_address: None,
        };
        config::parse(&sources, "alpha").expect("a good configuration")
    }

    #[test]
    fn what_keeps_this_server_from_becoming_boss_is_named_before_it_starts() {
        let home = tempfile::tempdir().expect("a directory");
        let hooks = home.path().join("hooks.d");
        fs::create_dir(&hooks).expect("ours");
        for name in ["10-a", "20-b.bak"] {
            fs::write(hooks.join(name), "#!/bin/sh\n").expect("ours");
            fs::set_permissions(hooks.join(name), fs::Permissions::from_mode(0o755)).expect("ours");
        }
        let config = config(home.path());
        let HooksReport { text, wrong } = report(&config, config.kind_with(None));
        assert!(wrong.is_empty(), "{wrong:?}");
        assert!(text.contains("  10-a                   runs\n"), "{text}");
        assert!(text.contains("20-b.bak               does not run: it is a copy"), "{text}");
        assert!(!text.contains("never becomes boss"), "{text}");
        fs::write(hooks.join("10-a"), "").expect("ours");
        let found = report(&config, config.kind_with(None));
        assert!(found.text.contains("never becomes boss     "), "{found:?}");
        assert_eq!(found.wrong.len(), 1, "{found:?}");
        fs::remove_dir_all(&hooks).expect("ours");
        let found = report(&config, config.kind_with(None));
        assert!(found.wrong[0].contains("mkdir -p"), "{found:?}");
        assert!(HooksReport::elsewhere(&config).wrong.is_empty());
    }

    #[test]
    fn what_differs_from_keepalived_is_said_only_if_there_are_its_scripts() {
        let home = tempfile::tempdir().expect("a directory");
        let text = |more: &str| HooksReport::elsewhere(&config_with(home.path(), more)).text;
        let (with, without) = (text("[keepalived]\nnotify = \"/bin/true\"\n"), text(""));
        for part in ["exit status", "is killed after", "in the background"] {
            assert!(with.contains(part) && !without.contains(part), "{part}: {with}{without}");
        }
    }

    #[test]
    fn scripts_that_would_never_hear_of_the_end_of_master_are_named() {
        let home = tempfile::tempdir().expect("a directory");
        let is_named = |more: &str| {
            let lines =
                format!("[keepalived]\nnotify-master = \"/bin/true\"\n{more} = \"/bin/true\"");
            HooksReport::elsewhere(&config_with(home.path(), &lines)).text.contains("is not set")
        };
        assert_eq!(["notify-fault", "notify-backup", "notify"].map(is_named), [true, false, false]);
    }

    #[test]
    fn a_check_that_cannot_start_is_named_but_is_no_error() {
        let home = tempfile::tempdir().expect("a directory");
        fs::create_dir(home.path().join("hooks.d")).expect("ours");
        let script = home.path().join("web");
        let lines = format!("[[check]]\nname = \"web\"\nrun = [\"{}\"]\n", script.display());
        for (text, is_named) in [("pidof nginx\n", true), ("#!/bin/sh\npidof nginx\n", false)] {
            fs::write(&script, text).expect("ours");
            let HooksReport { text, wrong } =
                report(&config_with(home.path(), &lines), Kind::Voter);
            assert_eq!(
                text.contains("check web              would always fail"),
                is_named,
                "{text}"
            );
            assert_eq!(wrong, Vec::<String>::new());
        }
    }

    #[test]
    fn each_script_is_named_with_its_user_and_each_user_that_does_not_exist() {
        let home = tempfile::tempdir().expect("a directory");
        fs::create_dir(home.path().join("hooks.d")).expect("ours");
        let stranger = "user = \"nobody-has-this-name\"\n";
        let config = config_with(
            home.path(),
            &format!(
                "[[check]]\nname = \"web\"\nrun = [\"/bin/true\"]\n{stranger}\
                 [[task]]\nname = \"sync\"\nrun = [\"/bin/true\"]\nonce = true\n{stranger}\
                 [keepalived]\n{stranger}notify-fifo = \"/run/x\"\n\
                 notify = {{ run = \"/bin/true\", user = \"root\" }}\n\
                 notify-fifo-script = \"/bin/true\"\n"
            ),
        );
        let HooksReport { text, wrong } = report(&config, config.kind_with(None));
        assert!(text.contains("  notify                 /bin/true runs as root\n"), "{text}");
        assert!(text.contains("  notify-fifo            /run/x gets a line"), "{text}");
        assert!(!text.contains("never becomes boss"), "{text}");
        let told = |what: &str| {
            let is_it = |why: &&String| why.contains(what) && why.contains("nobody-has-this-name");
            wrong.iter().filter(is_it).count()
        };
        assert_eq!((told("[[check]] web"), told("[[task]] sync"), told("/bin/true")), (1, 1, 1));
        assert!(HooksReport::elsewhere(&config).text.contains("/bin/true runs as root"));
    }
}
