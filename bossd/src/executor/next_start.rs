//! Checks every few seconds whether bossd could start again with the configuration on the disk, so
//! that the operator learns of a wrong edit before a restart fails.

mod parsed;

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

use election::{Moment, Span};
use rustls_pki_types::UnixTime;
use tracing::{error, info};

use self::parsed::ParsedConfig;
use super::periodic_check::PeriodicCheck;
use super::runner::choice::{self, Circumstances};
use super::store_files::PresentStore;
use super::tls_files;
use crate::args::DEFAULT_FILE;
use crate::config::{self, Config, ConfigError, Place};
use crate::hooks::report::report;
use crate::state::settings_copy;
use crate::tls::TlsError;
use crate::{journal, sys};

/// How often the files are read.
const EVERY: Span = Span::from_secs(5);
/// An editor may not have written the whole file yet, so an error counts if it is still there after
/// this time.
const AGAIN: Span = Span::from_millis(500);

/// Why bossd could not start again; `None` once it could.
pub(super) struct NextStartProblem(pub(super) Option<String>);

/// Checks the files every few seconds.
pub(super) struct NextStart {
    check: PeriodicCheck<Option<String>>,
    /// The result of the last check.
    found: Option<String>,
    known: Option<String>,
    /// Only the thread of the check locks this.
    parsed: Arc<Mutex<ParsedFiles>>,
}

/// What the last check has parsed.
#[derive(Default)]
struct ParsedFiles {
    config: ParsedConfig,
    store: PresentStore,
}

impl Default for NextStart {
    fn default() -> Self {
        Self {
            check: PeriodicCheck::new("configuration", EVERY),
            found: None,
            known: None,
            parsed: Arc::default(),
        }
    }
}

impl NextStart {
    /// Returns what has changed since the last report, if anything has.
    pub(super) fn look(
        &mut self,
        now: Moment,
        file: &Path,
        in_use: &Config,
    ) -> Option<NextStartProblem> {
        if self.check.is_due(now) {
            let (file, in_use, parsed) = (file.to_owned(), in_use.clone(), self.parsed.clone());
            self.check.start(now, move || Some(trouble(&file, &in_use, &mut *parsed.lock().ok()?)));
        }
        let found = self.check.seen()?;
        self.judge(now, found)
    }

    /// Returns the last report, for a new elector.
    pub(super) fn known(&self) -> Option<String> {
        self.known.clone()
    }

    fn judge(&mut self, now: Moment, found: Option<String>) -> Option<NextStartProblem> {
        let before = std::mem::replace(&mut self.found, found.clone());
        if found == self.known {
            return None;
        }
        if found.is_some() && found != before {
            self.check.hurry(now.plus(AGAIN));
            return None;
        }
        if let Some(why) = &found {
            error!(
                message_id = journal::CONFIGURATION_UNUSABLE,
                "{why}. The present configuration stays in use"
            );
        } else {
            info!(
                message_id = journal::CONFIGURATION_USABLE,
                "the configuration on the disk can be used again"
            );
        }
        self.known.clone_from(&found);
        Some(NextStartProblem(found))
    }
}

/// Returns the first problem of the files, with its place and the command that shows all.
fn trouble(file: &Path, in_use: &Config, parsed: &mut ParsedFiles) -> Option<String> {
    let problem = match check(file, in_use, &mut parsed.config) {
        Err(why) => format!("a restart of bossd would fail: {why}"),
        Ok(found) => {
            if let Some(lost) = parsed.store.lost_credentials(found, in_use) {
                return Some(format!(
                    "after a restart, this server would have no credentials for the store: it uses those \
                     of {}. Put them back, or run `bossctl reload` if the store needs none",
                    lost.display()
                ));
            }
            let why = parsed.store.check(found).err()?;
            format!("with its present files, this server cannot use the store: {why}")
        }
    };
    let check = match file.to_str() {
        Some(DEFAULT_FILE) => "bossd --check".to_owned(),
        _ => format!("bossd --check {}", absolute(file).display()),
    };
    Some(format!("{problem}. Correct it, and run `{check}`"))
}

/// Checks the files like a start, and returns what they say.
fn check<'p>(
    file: &Path,
    in_use: &Config,
    parsed: &'p mut ParsedConfig,
) -> Result<&'p Config, String> {
    let (sources, found) = parsed.read(file, in_use.node.shadow || sys::may_reboot())?;
    check_values(found, in_use).map_err(|Wrong { section, key, why }| {
        let place = config::place_of(&sources, section, key);
        place.map_or_else(|| why.clone(), |(file, place)| at(&file, Some(&place), &why))
    })?;
    Ok(found)
}

/// A valid value with which bossd would not work on this server.
struct Wrong {
    section: &'static str,
    key: &'static str,
    why: String,
}

/// Checks the values that differ from those in use. Other checks watch those in use.
fn check_values(found: &Config, in_use: &Config) -> Result<(), Wrong> {
    let wrong = |section, key| move |why| Wrong { section, key, why };
    let (node, tls, hooks) = (&found.node, &found.tls, &found.hooks);
    choice::choose(hooks.runner, Circumstances::now(found.cluster.state.timing.profile))
        .map_err(wrong("hooks", "runner"))?;
    if node.listen != in_use.node.listen {
        check_listen(&node.listen).map_err(wrong("node", "listen"))?;
    }
    if node.name != in_use.node.name {
        check_certificate(found).map_err(wrong("node", "name"))?;
    }
    if found.cluster.name != in_use.cluster.name {
        check_certificate(found).map_err(wrong("cluster", "name"))?;
    }
    let old = &in_use.tls;
    for (key, is_new) in [
        ("ca", tls.ca != old.ca),
        ("certificate", tls.certificate != old.certificate),
        ("key", tls.key != old.key),
    ] {
        if is_new {
            check_certificate(found).map_err(wrong("tls", key))?;
        }
    }
    if hooks.directory != in_use.hooks.directory && !in_use.node.shadow {
        let first = report(found, settings_copy::kind(found)).wrong.into_iter().next();
        first.map_or(Ok(()), Err).map_err(wrong("hooks", "directory"))?;
    }
    Ok(())
}

fn check_certificate(found: &Config) -> Result<(), String> {
    let first = |problems: Vec<TlsError>| problems[0].to_string();
    let tls = tls_files::read(&found.tls).map_err(first)?;
    let checked = tls.check(&found.cluster.name, found.node.name.as_str(), UnixTime::now());
    checked.map(drop).map_err(|error| error.to_string())
}

/// Checks whether this host has the address. A host name is looked up only at the start.
fn check_listen(listen: &str) -> Result<(), String> {
    let lacking = control::host::lacking(listen);
    lacking.map_or(Ok(()), |ip| Err(format!("{ip} is not an address of this host")))
}

/// Returns the first problem, and the number of the others.
fn first_of(error: &ConfigError) -> String {
    let problems = error.problems();
    let first = &problems[0];
    let text = at(&first.file, first.place.as_ref(), &first.message);
    match problems.len() - 1 {
        0 => text,
        others => format!("{text} (and {others} more)"),
    }
}

fn at(file: &Path, place: Option<&Place>, what: &str) -> String {
    let file = absolute(file);
    match place {
        Some(Place { line, column, .. }) => format!("{}:{line}:{column}: {what}", file.display()),
        None => format!("{}: {what}", file.display()),
    }
}

fn absolute(file: &Path) -> PathBuf {
    std::path::absolute(file).unwrap_or_else(|_| file.to_owned())
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;
    use std::fs;
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    const CLUSTER: &str = "[cluster]\nname = \"web\"\n\
                           [[member]]\nname = \"alpha\"\naddress = \"127.0.0.1:26771\"\n";

    struct Files(tempfile::TempDir, RefCell<ParsedFiles>);

    impl Files {
        fn new() -> Self {
            let files = Self(tempfile::tempdir().expect("a directory"), RefCell::default());
            fs::create_dir(files.0.path().join("hooks.d")).expect("ours");
            fs::write(files.cluster(), CLUSTER).expect("ours");
            files
        }

        fn cluster(&self) -> PathBuf {
            self.0.path().join("cluster.toml")
        }

        fn set_node(&self, more: &str) {
            let text = format!("[node]\nname = \"alpha\"\n{more}");
            fs::write(self.0.path().join("node.toml"), text).expect("ours");
        }

        fn trouble(&self, in_use: &Config) -> Option<String> {
            trouble(&self.cluster(), in_use, &mut self.1.borrow_mut())
        }
    }

    #[test]
    fn errors_of_the_next_start_are_named_with_file_line_and_remedy() {
        let files = Files::new();
        files.set_node("");
        let sources = config::read(&files.cluster()).expect("readable");
        let in_use = config::parse(&sources, "alpha").expect("valid");
        assert_eq!(files.trouble(&in_use), None);
        for (more, place, why) in [
            ("[hook]\n", "node.toml:3:2: ", "hook"),
            ("listen = \"192.0.2.1:7\"\n", "node.toml:3:10: ", "192.0.2.1 is not an address"),
            ("[tls]\ncertificate = \"a.crt\"\n", "node.toml:4:15: ", "cannot be read"),
            ("[hooks]\ndirectory = \"nowhere\"\n", "node.toml:4:13: ", "nowhere"),
        ] {
            files.set_node(more);
            let told = files.trouble(&in_use).unwrap_or_else(|| panic!("{more} is accepted"));
            assert!(told.contains(place) && told.contains(why), "{told}");
            let remedy = format!("`bossd --check {}`", files.cluster().display());
            assert!(told.ends_with(&remedy), "{told}");
        }
        files.set_node("listen = \"0.0.0.0:7\"\n[log]\nlevel = \"debug\"\n");
        assert_eq!(files.trouble(&in_use), None, "a restart would take it");
        fs::remove_file(files.cluster()).expect("ours");
        assert!(files.trouble(&in_use).is_some_and(|told| told.contains("there is no such file")));
    }

    #[test]
    fn credentials_and_a_program_that_have_become_unusable_are_named() {
        let files = Files::new();
        files.set_node("[tls]\ncertificate = \"node.crt\"\n");
        let copy = crate::state::settings_copy::path(&files.0.path().join("node.crt"));
        let (key, program) = (files.0.path().join("store.key"), files.0.path().join("tie"));
        for (address, file, text, (good, bad)) in [
            ("etcd:http://127.0.0.1:9/web".into(), &key, "user = a\npassword = b", (0o600, 0o644)),
            (format!("run:{} web", program.display()), &program, "#!/bin/sh\n", (0o755, 0o644)),
        ] {
            let more = format!(
                "[[member]]\nname = \"beta\"\naddress = \"127.0.0.1:26772\"\n\
                 [[member]]\nname = \"tie\"\nkind = \"witness\"\naddress = \"{address}\"\n"
            );
            fs::write(files.cluster(), [CLUSTER, &more].concat()).expect("ours");
            fs::write(file, text).expect("ours");
            let sources = config::read(&files.cluster()).expect("readable");
            let in_use = config::parse(&sources, "alpha").expect("valid");
            let with_mode = |mode| {
                fs::set_permissions(file, fs::Permissions::from_mode(mode)).expect("ours");
                files.trouble(&in_use)
            };
            assert_eq!(with_mode(good), None);
            let told = with_mode(bad).unwrap_or_default();
            assert!(told.contains("cannot use the store") && told.contains("chmod"), "{told}");
            // The store of the cluster counts, not that of the file.
            let set_copy = |more: &str| fs::write(&copy, ["# cluster 7\n", CLUSTER, more].concat());
            set_copy("").expect("ours");
            assert_eq!(with_mode(bad), None);
            set_copy(&more).expect("ours");
            fs::write(files.cluster(), [CLUSTER, "[store]\n"].concat()).expect("ours");
            assert_eq!(with_mode(bad), Some(told));
            fs::remove_file(&copy).and_then(|()| fs::remove_file(file)).expect("ours");
        }
    }

    #[test]
    fn each_change_of_the_files_of_a_store_is_noticed_although_the_configuration_stays() {
        let files = Files::new();
        files.set_node("[tls]\ncertificate = \"node.crt\"\n[store]\nca = \"ca.pem\"\n");
        let more = "[[member]]\nname = \"beta\"\naddress = \"127.0.0.1:26772\"\n\
                    [[member]]\nname = \"tie\"\nkind = \"witness\"\n\
                    address = \"etcd:https://127.0.0.1:9/web\"\n";
        fs::write(files.cluster(), [CLUSTER, more].concat()).expect("ours");
        let sources = config::read(&files.cluster()).expect("readable");
        let in_use = config::parse(&sources, "alpha").expect("valid");
        let after = |name: &str, text: &[u8]| {
            let path = files.0.path().join(name);
            fs::write(&path, text).expect("ours");
            fs::set_permissions(&path, fs::Permissions::from_mode(0o600)).expect("ours");
            files.trouble(&in_use).unwrap_or_default()
        };
        let pem = crate::tls::authority::Authority::new().issue("web", "alpha").ca.pem;
        assert_eq!(after("ca.pem", &pem), "");
        assert!(after("ca.pem", b"nothing").contains("ca.pem: there is no certificate"));
        assert_eq!(after("ca.pem", &pem), "");
        assert!(after("store.key", b"usr = a").contains("store.key: line 1"));
        assert_eq!(after("store.key", b"user = a\npassword = b"), "");
        let with_key = config::parse(&sources, "alpha").expect("valid");
        assert_eq!(files.trouble(&with_key), None);
        fs::remove_file(files.0.path().join("store.key")).expect("ours");
        assert_eq!(files.trouble(&in_use), None, "etcd may need no credentials");
        assert!(files.trouble(&with_key).is_some_and(|why| why.contains("store.key. Put them")));
    }

    #[test]
    fn an_incomplete_file_is_not_reported_and_each_change_is_reported_once() {
        let mut next_start = NextStart::default();
        let now = Moment::default();
        let mut judge = |found: Option<&str>| {
            let verdict = next_start.judge(now, found.map(str::to_owned));
            verdict.map(|NextStartProblem(why)| why)
        };
        assert_eq!(judge(None), None);
        assert_eq!(judge(Some("half")), None, "it may be incomplete");
        assert_eq!(judge(None), None);
        assert_eq!(judge(Some("wrong")), None);
        assert_eq!(judge(Some("wrong")), Some(Some("wrong".to_owned())));
        assert_eq!(judge(Some("wrong")), None, "once");
        assert_eq!(judge(None), Some(None), "at once");
    }
}
