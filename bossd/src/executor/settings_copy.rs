//! Writes the copy of the cluster's settings beside the certificate (PROTOCOL.md M8) on a thread,
//! because its disk may hang. The log and the status say if that fails.

use std::path::{Path, PathBuf};

use election::{Moment, Span};
use tracing::warn;

use super::periodic_check::PeriodicCheck;
use crate::state::settings_copy::{path, write};

/// The pause after a failed attempt.
const AGAIN: Span = Span::from_secs(60);

/// Why the copy cannot be written; `None` once it can.
pub(super) struct CopyProblem(pub(super) Option<String>);

/// An attempt that has ended.
struct CopyAttempt {
    certificate: PathBuf,
    text: String,
    /// Why the text could not be written.
    problem: Option<String>,
}

pub(super) struct CopyKeeper {
    work: PeriodicCheck<CopyAttempt>,
    /// What the file has to contain, until it does.
    wanted: Option<String>,
    /// The certificate beside which the file is, and its text.
    written: Option<(PathBuf, String)>,
    known: Option<String>,
}

impl Default for CopyKeeper {
    fn default() -> Self {
        let work = PeriodicCheck::new("settings", AGAIN);
        Self { work, wanted: None, written: None, known: None }
    }
}

impl CopyKeeper {
    /// Sets the text, which is written as soon as possible.
    pub(super) fn keep(&mut self, now: Moment, text: String) {
        self.wanted = Some(text);
        self.work.hurry(now);
    }

    /// Writes the text if that is due. Returns what has changed since the last report, if anything
    /// has.
    pub(super) fn look(&mut self, now: Moment, certificate: &Path) -> Option<CopyProblem> {
        let ended = self.work.seen();
        if let Some(CopyAttempt { certificate, text, problem: None }) = &ended {
            self.wanted.take_if(|wanted| *wanted == *text);
            self.written = Some((certificate.clone(), text.clone()));
        }
        // A reload can name another certificate, and the next start looks beside that one.
        if let Some((_, text)) = self.written.take_if(|(beside, _)| beside.as_path() != certificate)
        {
            self.wanted = self.wanted.take().or(Some(text));
            self.work.hurry(now);
        }
        if self.work.is_due(now)
            && let Some(text) = self.wanted.clone()
        {
            let certificate = certificate.to_owned();
            self.work.start(now, move || {
                let failed = write(&certificate, &text).err();
                let problem = failed.map(|error| {
                    format!(
                        "{}: {error}: if the state directory of this server is lost, it starts \
                         with the members in cluster.toml, which must be the present ones",
                        path(&certificate).display()
                    )
                });
                Some(CopyAttempt { certificate, text, problem })
            });
        }
        let why = ended?.problem;
        if why == self.known {
            return None;
        }
        if let Some(why) = &why {
            warn!("{why}");
        }
        self.known.clone_from(&why);
        Some(CopyProblem(why))
    }

    /// Returns the last text that an elector has sent, for the next one. The file may be older.
    pub(super) fn latest(&self) -> Option<&String> {
        self.wanted.as_ref().or(self.written.as_ref().map(|(_, text)| text))
    }

    /// Returns the last report, for a new elector.
    pub(super) fn known(&self) -> Option<String> {
        self.known.clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_copy_is_written_and_a_problem_is_told_once_until_it_has_ended() {
        let home = tempfile::tempdir().expect("a directory");
        let certificate = home.path().join("tls/node.crt");
        let mut keeper = CopyKeeper::default();
        let mut now = Moment::default();
        let mut told = |keeper: &mut CopyKeeper| {
            now = now.plus(AGAIN);
            // The first call starts an attempt, and a later one sees its end.
            let mut found = keeper.look(now, &certificate);
            while found.is_none() && !keeper.work.is_due(now.plus(AGAIN)) {
                std::thread::yield_now();
                found = keeper.look(now, &certificate);
            }
            found.map(|CopyProblem(why)| why)
        };
        assert_eq!(told(&mut keeper), None, "there is nothing to write");
        keeper.keep(Moment::default(), "one".to_owned());
        let why = told(&mut keeper).flatten().expect("there is no such directory");
        assert!(why.contains("tls/node.cluster: "), "{why}");
        assert_eq!(told(&mut keeper), None, "again");
        std::fs::create_dir(home.path().join("tls")).expect("ours");
        assert_eq!(told(&mut keeper), Some(None));
        let written = std::fs::read_to_string(path(&certificate)).expect("written");
        assert_eq!((written.as_str(), keeper.wanted), ("one", None));
    }

    #[test]
    fn after_a_reload_with_another_certificate_the_copy_is_beside_that_one() {
        let home = tempfile::tempdir().expect("a directory");
        let (mut keeper, now) = (CopyKeeper::default(), Moment::default());
        keeper.keep(now, "one".to_owned());
        for name in ["before.crt", "after.crt"] {
            let certificate = home.path().join(name);
            keeper.look(now, &certificate);
            while !keeper.work.is_due(now.plus(AGAIN)) {
                std::thread::yield_now();
                keeper.look(now, &certificate);
            }
            let written = std::fs::read_to_string(path(&certificate)).ok();
            assert_eq!(written.as_deref(), Some("one"), "{name}");
        }
    }
}
