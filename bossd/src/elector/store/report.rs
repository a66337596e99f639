//! Logs when this server can no longer use the record in the store, and when it can again. The end of
//! its credentials is logged once a day.

use election::{Moment, NodeId, Span};
use tracing::{error, info, warn};

use super::remote::NO_ADDRESS;
use crate::elector::view::store_status::{MISSING, REPLACE, StoreFacts};
use crate::journal;

/// A failed request is repeated several times within this time.
const PATIENCE: Span = Span::from_secs(3);
const DAY: Span = Span::from_secs(24 * 60 * 60);

/// What was logged.
#[derive(Default)]
pub(super) struct LoggedState {
    /// Since when the record cannot be used.
    since: Option<Moment>,
    is_lost: bool,
    /// A look-up has failed during this loss.
    lacks_address: bool,
    unfit: Option<String>,
    has_broken: bool,
    /// The last warning about the credentials, with its time.
    credentials: Option<(String, Moment)>,
}

#[derive(Debug, PartialEq, Eq)]
enum Change {
    Lost,
    Back,
}

impl LoggedState {
    pub(super) fn tell(&mut self, now: Moment, store: &NodeId, facts: &StoreFacts) {
        let StoreFacts { view, unfit, .. } = facts;
        if let Some(why) = unfit.as_ref().filter(|_| self.unfit != *unfit) {
            error!(message_id = journal::STORE_UNFIT, "{store} cannot be a witness: {why}");
        }
        self.unfit.clone_from(unfit);
        if view.broke_its_word && !self.has_broken {
            error!(
                message_id = journal::STORE_BROKE_ITS_WORD,
                "{store} has lost a change that it had confirmed: was it restored, or deleted? It has \
                 no vote until both servers are connected"
            );
        }
        self.has_broken = view.broke_its_word;
        if let Some(warning) = self.due(now, facts.credentials_warning.as_deref()) {
            warn!(
                message_id = journal::STORE_CREDENTIALS_END,
                "this server needs new credentials for {store}, because {warning}: {REPLACE}"
            );
        }
        let trouble = view.trouble.as_deref().or(facts.is_missing.then_some(MISSING));
        match (self.look(now, trouble), trouble) {
            (Some(Change::Lost), Some(why)) => {
                warn!(
                    message_id = journal::STORE_LOST,
                    "{store} has no vote for this server: {why}"
                );
            }
            (Some(Change::Back), _) => {
                info!(message_id = journal::STORE_BACK, "{store} can be used again");
            }
            _ => {}
        }
    }

    /// Returns the warning about the credentials if it is new, or was last logged a day ago.
    fn due<'w>(&mut self, now: Moment, warning: Option<&'w str>) -> Option<&'w str> {
        self.credentials.take_if(|(logged, at)| {
            warning != Some(logged.as_str()) || at.plus(DAY).over_when_either(now)
        });
        let due = warning.filter(|_| self.credentials.is_none())?;
        self.credentials = Some((due.to_owned(), now));
        Some(due)
    }

    fn look(&mut self, now: Moment, trouble: Option<&str>) -> Option<Change> {
        let Some(why) = trouble else {
            (self.since, self.lacks_address) = (None, false);
            return std::mem::take(&mut self.is_lost).then_some(Change::Back);
        };
        if why.contains(NO_ADDRESS) && !std::mem::replace(&mut self.lacks_address, true) {
            // This cause is known only after the first line.
            self.is_lost = false;
        }
        let since = *self.since.get_or_insert(now);
        let is_new = !self.is_lost && since.plus(PATIENCE).over_when_either(now);
        self.is_lost |= is_new;
        is_new.then_some(Change::Lost)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_end_of_the_credentials_is_logged_once_a_day_and_when_it_has_come() {
        let mut told = LoggedState::default();
        for (hours, warning, is_logged) in [
            (0, None, false),
            (1, Some("expires"), true),
            (24, Some("expires"), false),
            (25, Some("expires"), true),
            (26, Some("expired"), true),
            (27, None, false),
            (28, Some("expired"), true),
        ] {
            let now = Moment::default().plus(Span::from_secs(hours * 3_600));
            assert_eq!(told.due(now, warning).is_some(), is_logged, "{hours}");
        }
    }

    #[test]
    fn only_a_lasting_trouble_is_logged_once_and_so_is_its_end() {
        let mut told = LoggedState::default();
        let mut look =
            |seconds, trouble| told.look(Moment::default().plus(Span::from_secs(seconds)), trouble);
        for (seconds, trouble, change) in [
            (10, Some("late"), None),
            (12, None, None),
            (13, Some("late"), None),
            (16, Some("late"), Some(Change::Lost)),
            (17, Some("late"), None),
            (23, Some(NO_ADDRESS), Some(Change::Lost)),
            (24, Some(NO_ADDRESS), None),
            (28, None, Some(Change::Back)),
            (29, None, None),
        ] {
            assert_eq!(look(seconds, trouble), change, "{seconds}");
        }
    }
}
