//! Watches the authority that this server signs certificates with (`[tls] authority`): whether it can
//! be used, and how far its replacement is.

use std::fs;
use std::path::Path;

use authority::CA_CERTIFICATE;
use election::{Moment, Span};
use tracing::{error, info};

use super::periodic_check::PeriodicCheck;
use crate::journal;
use crate::tls::TlsMaterial;
use crate::tls::replacing::{self, Offer, Stage};

/// How often the directory is read. A replacement begins when `bossctl ca replace` has written there.
const EVERY: Span = Span::from_secs(5);

/// What the authority offers, or why it cannot be used. `None` if this server has none.
pub(super) type OfferResult = Result<Option<Offer>, String>;

pub(super) struct AuthorityWatch {
    check: PeriodicCheck<OfferResult>,
    known: OfferResult,
    /// The stage that every member has completed.
    completed: Option<Stage>,
}

impl Default for AuthorityWatch {
    fn default() -> Self {
        let check = PeriodicCheck::new("authority", EVERY);
        Self { check, known: Ok(None), completed: None }
    }
}

impl AuthorityWatch {
    /// Returns what has changed since the last report, if anything has.
    pub(super) fn look(
        &mut self,
        now: Moment,
        directory: Option<&Path>,
        in_use: &TlsMaterial,
    ) -> Option<OfferResult> {
        let found = match directory {
            None => {
                self.check.forget();
                Ok(None)
            }
            Some(directory) => {
                if self.check.is_due(now) {
                    let (directory, in_use) = (directory.to_owned(), in_use.clone());
                    let completed = self.completed;
                    self.check.start(now, move || Some(look(&directory, &in_use, completed)));
                }
                self.check.seen()?
            }
        };
        if found.is_ok() {
            self.completed = None;
        }
        if found == self.known {
            return None;
        }
        tell(&self.known, &found);
        self.known.clone_from(&found);
        Some(found)
    }

    /// Returns the last report, for a new elector.
    pub(super) fn known(&self) -> OfferResult {
        self.known.clone()
    }

    /// Every member has done what this stage asks for.
    pub(super) fn completed(&mut self, now: Moment, stage: Stage) {
        self.completed = Some(stage);
        self.check.hurry(now);
    }
}

fn look(directory: &Path, in_use: &TlsMaterial, completed: Option<Stage>) -> OfferResult {
    let trusted = in_use.authorities().map_err(|error| error.to_string())?;
    let offer = replacing::go_on(directory, completed)
        .and_then(|()| replacing::offer(directory, &trusted))
        .map_err(|error| format!("[tls] authority: {error}"))?;
    // A stage would change the trust of this server before the other members are ready for it.
    let (own, ca) = (directory.join(CA_CERTIFICATE), &in_use.ca.path);
    if offer.stage != Stage::Steady && fs::canonicalize(&own).ok() == fs::canonicalize(ca).ok() {
        return Err(format!(
            "[tls] ca: {} is the file of the authority itself, which is being replaced: copy it, and \
             set ca to the copy",
            ca.display()
        ));
    }
    Ok(Some(offer))
}

/// Logs a change.
fn tell(before: &OfferResult, found: &OfferResult) {
    if let Err(why) = found {
        let effect = "the members cannot renew their certificates here";
        error!(message_id = journal::AUTHORITY_UNUSABLE, "{why}. Meanwhile, {effect}");
        return;
    }
    let stage =
        |found: &OfferResult| found.as_ref().ok().copied().flatten().map(|offer| offer.stage);
    let text = match (stage(before), stage(found)) {
        (_, Some(Stage::Introduce(_))) => {
            "the authority is being replaced: first, every member learns to trust the new one"
        }
        (_, Some(Stage::Reissue)) => {
            "every member trusts the new authority: it signs the certificates from now on"
        }
        (_, Some(Stage::Retire)) => {
            "every member has a certificate of the new authority: the trust in the old one ends"
        }
        (Some(Stage::Retire), Some(Stage::Steady)) => {
            "the authority is replaced: keep a copy of its directory in a safe place"
        }
        (_, Some(Stage::Steady)) => "this server signs certificates for the members",
        (_, None) => "this server no longer signs certificates for the members",
    };
    info!(message_id = journal::AUTHORITY, "{text}");
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tls::authority::Authority;

    #[test]
    fn an_unusable_authority_is_reported_once_and_again_when_it_can_be_used() {
        let home = tempfile::tempdir().expect("a directory");
        let authority = Authority::new();
        let in_use = authority.issue("web", "alpha");
        let mut watch = AuthorityWatch::default();
        let mut wait = |seconds| {
            let now = Moment::default().plus(Span::from_secs(seconds));
            let begun = crate::clock::now();
            loop {
                let found = watch.look(now, Some(home.path()), &in_use);
                if found.is_some() || watch.check.is_due(now.plus(EVERY)) {
                    return found;
                }
                assert!(begun.elapsed(crate::clock::now()) < Span::from_secs(20), "it hangs");
                std::thread::yield_now();
            }
        };
        let why = wait(1).expect("news").expect_err("an empty directory");
        assert!(why.starts_with("[tls] authority: ") && why.contains("ca.crt"), "{why}");
        assert_eq!(wait(10), None, "once");
        authority.save(home.path());
        let offer = wait(20).expect("news").expect("it can be used").expect("an offer");
        assert_eq!(offer.stage, Stage::Steady);
        assert_eq!(wait(30), None);
    }
}
