//! The certificates and the key on the disk. They are read all together or not at all. While the
//! daemon runs they are checked repeatedly, so that the operator learns of unusable files before
//! the next start fails.

use std::fs;
use std::io::{self, ErrorKind, Read as _};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

use election::{Moment, Span};
use nix::fcntl::OFlag;
use rustls_pki_types::UnixTime;
use tracing::{error, info};

use super::periodic_check::PeriodicCheck;
use crate::config::{Config, TlsConfig};
use crate::journal;
use crate::state::settings_copy;
use crate::sys::is_of_the_disk;
use crate::tls::{CertFacts, TlsError, TlsFile, TlsMaterial, date, replacing};

/// A chain of certificates has some kilobytes. Three files of this size fit into one frame to the
/// elector.
const LONGEST_FILE: u64 = 256 * 1024;
/// Lower numbers are the accounts of services.
const FIRST_ORDINARY_USER: u32 = 1000;
/// How often the files are checked.
const EVERY: Span = Span::from_secs(5);

/// Reads the three files, or returns an error for each that cannot be read.
pub(crate) fn read(tls: &TlsConfig) -> Result<TlsMaterial, Vec<TlsError>> {
    let mut problems = Vec::new();
    let mut take = |path: &Path| match read_file(path, LONGEST_FILE) {
        Ok(pem) => TlsFile { path: path.to_owned(), pem },
        Err(error) => {
            let (file, why) = (path.to_owned(), error.to_string());
            problems.push(if is_of_the_disk(&error) {
                TlsError::OfTheDisk { path: file, why }
            } else {
                TlsError::Unreadable { path: file, why }
            });
            TlsFile { path: path.to_owned(), pem: Vec::new() }
        }
    };
    let material =
        TlsMaterial { ca: take(&tls.ca), certificate: take(&tls.certificate), key: take(&tls.key) };
    // A key that every user of the host can read proves nothing.
    if fs::metadata(&tls.key).is_ok_and(|key| key.mode() & 0o007 != 0) {
        problems.push(TlsError::OpenKey { path: tls.key.clone() });
    }
    if problems.is_empty() { Ok(material) } else { Err(problems) }
}

/// Returns what `bossd --check` prints about the files, or all reasons why bossd would not start
/// with them. If the user may not read them, the report says so. With `elsewhere`, they need not
/// exist on this machine.
pub fn report(config: &Config, elsewhere: bool) -> Result<String, String> {
    let tls = &config.tls;
    for path in [&tls.ca, &tls.certificate, &tls.key] {
        let Err(error) = fs::File::open(path) else { continue };
        let what = format!("{}: {error}", path.display());
        match error.kind() {
            ErrorKind::NotFound if !elsewhere => {
                return Err(format!(
                    "{what}; `bossctl install-bundle` installs it, and --elsewhere checks the \
                     configuration for another machine"
                ));
            }
            ErrorKind::NotFound | ErrorKind::PermissionDenied => {
                return Ok(format!("not checked: {what}; bossd needs it"));
            }
            _ => {}
        }
    }
    let lines = |problems: Vec<TlsError>| {
        problems.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n")
    };
    let now = UnixTime::now();
    let found = read(tls).map_err(lines)?;
    // A witness or an observer may run as another user, to whom the key belongs.
    if let Some(owner) = owner_beside_root(config)
        && settings_copy::kind(config) == election::Kind::Voter
    {
        let path = tls.key.display();
        return Err(format!(
            "{path} belongs to {owner}, who can read and change it; for a bossd that runs as \
             root: `chown root:root {path}`"
        ));
    }
    let facts = found
        .check(&config.cluster.name, config.node.name.as_str(), now)
        .map_err(|error| error.to_string())?;
    let signs = match &tls.authority {
        Some(directory) => {
            let offer = found.authorities().map_err(|error| error.to_string()).and_then(|ours| {
                replacing::offer(directory, &ours).map_err(|error| error.to_string())
            });
            offer.map_err(|why| format!("[tls] authority: {why}"))?;
            "; this server signs certificates for the members"
        }
        None => "",
    };
    let until = if facts.outlasts_authority() { ", until its authority expires" } else { "" };
    Ok(format!("valid for {} more days{until}{signs}", facts.days_left(now)))
}

/// Returns the owner of the key if bossd runs as root but the key belongs to another user.
fn owner_beside_root(config: &Config) -> Option<String> {
    let owner = fs::metadata(&config.tls.key).ok()?.uid();
    // An ordinary user can check the files of the host, which root owns and runs with.
    let is_roots = |file: &PathBuf| fs::metadata(file).is_ok_and(|file| file.uid() == 0);
    let is_for_root = nix::unistd::geteuid().is_root()
        || (owner >= FIRST_ORDINARY_USER && config.files.iter().all(is_roots));
    if owner == 0 || !is_for_root {
        return None;
    }
    let known = nix::unistd::User::from_uid(nix::unistd::Uid::from_raw(owner)).ok().flatten();
    Some(known.map_or_else(|| format!("uid {owner}"), |user| user.name))
}

/// Reads a plain file of at most `longest` bytes.
pub(super) fn read_file(path: &Path, longest: u64) -> io::Result<Vec<u8>> {
    // Does not block if the file is a named pipe.
    let open = fs::OpenOptions::new().read(true).custom_flags(OFlag::O_NONBLOCK.bits()).open(path);
    let file = open?;
    let found = file.metadata()?;
    if !found.is_file() {
        return Err(io::Error::other("it is not a plain file"));
    }
    let mut bytes = Vec::with_capacity(found.len().min(longest).try_into().unwrap_or(0));
    file.take(longest + 1).read_to_end(&mut bytes)?;
    if bytes.len() as u64 > longest {
        return Err(io::Error::other(format!("it is larger than {} KiB", longest / 1024)));
    }
    Ok(bytes)
}

/// Returns why the present files could not be used; `None` if they could. The expiry of the
/// certificates in use is reported separately.
fn trouble(config: &Config, in_use: &TlsMaterial, begin: &Begin) -> Option<String> {
    let found = match read(&config.tls) {
        Ok(found) if found == *in_use => return too_early(in_use, begin),
        Ok(found) => found,
        Err(problems) => return problems.first().map(|error| format!("{error}. {WOULD_FAIL}")),
    };
    let (error, restart) = check(config, &found, in_use).err()?;
    Some(format!("{error}. {}", restart.unwrap_or_else(|| WOULD_FAIL.to_owned())))
}

/// When the certificate in use and its authority begin, in seconds since 1970. They are parsed only once.
type Begin = OnceLock<(i64, i64)>;

/// Returns the problem if the clock was set back to before one of them. The text has no present time, so
/// that it is logged once.
fn too_early(in_use: &TlsMaterial, begin: &Begin) -> Option<String> {
    let now = UnixTime::now();
    let (begin, of_authority) = *begin.get_or_init(|| {
        in_use.facts(now).map_or_default(|facts| (facts.not_before, facts.authority_not_before))
    });
    let now_s = now.as_secs().cast_signed();
    if now_s < begin {
        return Some(format!(
            "{}: is not valid before {}, so a lost connection may not come back; set the clock of this \
             server, or run `bossctl ca renew NODE` if it is right. {WOULD_FAIL}",
            in_use.certificate.path.display(),
            date(begin)
        ));
    }
    (now_s < of_authority).then(|| {
        let (path, begin) = (in_use.ca.path.display(), date(of_authority));
        format!("{path}: is not valid before {begin}; set the clock of this server. {WOULD_FAIL}")
    })
}

/// Checks whether the `found` files can replace those in use. Otherwise returns the reason, and
/// whether and when a restart of bossd would help.
pub(super) fn check(
    config: &Config,
    found: &TlsMaterial,
    in_use: &TlsMaterial,
) -> Result<CertFacts, (TlsError, Option<String>)> {
    let now = UnixTime::now();
    found.check(&config.cluster.name, config.node.name.as_str(), now).map_err(|error| {
        let end = in_use.facts(now).ok().map(|facts| facts.not_after);
        (error, found.needs_restart(end))
    })
}

const WOULD_FAIL: &str = "The next start of bossd would fail";

/// Why the files on the disk cannot be used; `None` once they can again.
pub(super) struct Trouble(pub(super) Option<String>);

/// Checks the files every few seconds.
pub(super) struct TlsWatch {
    check: PeriodicCheck<Option<String>>,
    known: Option<String>,
    begin: Arc<Begin>,
}

impl Default for TlsWatch {
    fn default() -> Self {
        Self {
            check: PeriodicCheck::new("certificates", EVERY),
            known: None,
            begin: Arc::default(),
        }
    }
}

impl TlsWatch {
    /// Returns what has changed since the last report, if anything has.
    pub(super) fn look(
        &mut self,
        now: Moment,
        config: &Config,
        in_use: &TlsMaterial,
    ) -> Option<Trouble> {
        if self.check.is_due(now) {
            let (config, in_use, begin) = (config.clone(), in_use.clone(), Arc::clone(&self.begin));
            self.check.start(now, move || Some(trouble(&config, &in_use, &begin)));
        }
        self.check.seen().and_then(|found| self.tell(found))
    }

    /// Returns the last report, for a new elector.
    pub(super) fn known(&self) -> Option<String> {
        self.known.clone()
    }

    /// Ignores the running check, because the files are being replaced one by one.
    pub(super) fn forget(&mut self) {
        self.check.forget();
    }

    /// Other valid files are in use now.
    pub(super) fn renewed(&mut self) -> Option<Trouble> {
        self.check.forget();
        self.begin = Arc::default();
        self.tell(None)
    }

    fn tell(&mut self, found: Option<String>) -> Option<Trouble> {
        if found == self.known {
            return None;
        }
        if let Some(why) = &found {
            error!(
                message_id = journal::CERTIFICATES_UNUSABLE,
                "{why}. The present certificates stay in use"
            );
        } else {
            info!(
                message_id = journal::CERTIFICATES_USABLE,
                "the certificates on the disk can be used again"
            );
        }
        self.known.clone_from(&found);
        Some(Trouble(found))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tls::authority::{Authority, HOUR};

    /// A certificate keeps its beginning when the authority is replaced.
    #[test]
    fn a_clock_before_the_beginning_of_the_certificate_or_of_its_authority_is_a_problem() {
        let problem = |authority_from, from| {
            let files = Authority::beginning(authority_from).issue_between("web", "a", from, HOUR);
            let problem = too_early(&files, &Begin::default());
            assert_eq!(problem.is_some(), files.check("web", "a", UnixTime::now()).is_err());
            problem.unwrap_or_default()
        };
        assert_eq!(problem(-HOUR, -HOUR), "");
        assert!(problem(-HOUR, HOUR / 2).starts_with("node.crt: is not valid before"));
        assert!(problem(HOUR / 2, -HOUR).starts_with("ca.crt: is not valid before"));
    }

    #[test]
    fn every_unreadable_tls_file_is_named_and_a_pipe_or_a_large_file_blocks_nothing() {
        let directory = tempfile::tempdir().expect("a directory");
        let at = |name: &str| directory.path().join(name);
        let (ca, certificate, key) = (at("ca.crt"), at("node.crt"), at("node.key"));
        let tls = TlsConfig { ca, certificate, key, authority: None };
        let problems = read(&tls).expect_err("none is there");
        assert_eq!(problems.len(), 3, "{problems:?}");
        nix::unistd::mkfifo(&tls.ca, nix::sys::stat::Mode::from_bits_truncate(0o600))
            .expect("ours");
        fs::write(&tls.certificate, vec![b'a'; 300 * 1024]).expect("ours");
        fs::write(&tls.key, "a key").expect("ours");
        let mode = |mode| {
            use std::os::unix::fs::PermissionsExt;
            fs::set_permissions(&tls.key, fs::Permissions::from_mode(mode)).expect("ours");
        };
        mode(0o644);
        let told: Vec<_> =
            read(&tls).expect_err("all three").iter().map(ToString::to_string).collect();
        for (text, words) in told.iter().zip(["plain file", "256 KiB", "chmod 600"]) {
            assert!(text.contains(words), "{text}");
        }
        mode(0o600);
        assert_eq!(read(&tls).expect_err("two are left").len(), 2);
        // Reading this file from the start fails with an I/O error, like a broken disk.
        let tls = TlsConfig { key: "/proc/self/mem".into(), ..tls };
        let problems = read(&tls).expect_err("a file that cannot be read");
        assert!(problems[2].is_of_the_disk() && !problems[0].is_of_the_disk(), "{problems:?}");
    }
}
