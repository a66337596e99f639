//! Decides which users may read and change things over the control socket, by their user and group
//! ids. The socket's mode (0660) already limits access; this is the second check.
//!
//! Groups may come from a directory service, which can be slow or unavailable when a server starts.
//! Root and the daemon's own user do not need it, so they have access from the start.

use election::Span;
use nix::unistd::getuid;
use tokio::sync::watch;
use tokio::task::AbortHandle;
use tracing::{info, warn};

use crate::clock::pause;
use crate::elector::look_ups::LookUps;
use crate::names::{Found, Question};

/// The users and groups with rights.
#[derive(Clone, Debug)]
pub struct Access {
    /// Root and the daemon's own user.
    pub(super) owners: Vec<u32>,
    /// The group that may read.
    pub(super) readers: Option<u32>,
    /// The group that may also change things, with its name in the configuration.
    pub(in crate::elector) operators: Option<(String, u32)>,
    /// The groups were looked up.
    pub(super) is_complete: bool,
}

/// What a caller may do. Each includes the previous one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Rights {
    /// Only ask for the kind of the service.
    Nothing,
    Read,
    Change,
}

impl Access {
    /// Access for root and the daemon's own user only.
    pub fn of_owners() -> Self {
        let owners = vec![0, getuid().as_raw()];
        Self { owners, readers: None, operators: None, is_complete: false }
    }

    /// Looks up the groups. If a group does not exist, this is logged and the group has no rights.
    /// That is safe.
    pub async fn look_up(look_ups: &LookUps, operators: Option<&str>) -> Result<Self, NoAnswer> {
        let readers = group_id(look_ups, READERS).await?;
        let operators = match operators {
            Some(name) => group_id(look_ups, name).await?.map(|group| (name.to_owned(), group)),
            None => None,
        };
        Ok(Self { readers, operators, is_complete: true, ..Self::of_owners() })
    }

    /// Returns whether the user has all rights without a group.
    pub fn owns(&self, uid: u32) -> bool {
        self.owners.contains(&uid)
    }

    /// Returns the rights of a user in these groups.
    pub fn decide(&self, uid: u32, groups: &[u32]) -> Rights {
        let operates =
            self.operators.as_ref().is_some_and(|(_, operators)| groups.contains(operators));
        if self.owns(uid) || operates {
            Rights::Change
        } else if self.readers.is_some_and(|readers| groups.contains(&readers)) {
            Rights::Read
        } else {
            Rights::Nothing
        }
    }

    /// Returns which users could make a refused call, as a text for the caller.
    pub fn needed_for(&self, right: Rights) -> String {
        match (right, &self.operators) {
            (Rights::Change, Some((name, _))) => format!("root or the group {name}"),
            (Rights::Change, None) => {
                "root; the key `operators` of [control] can name a group that may do this too"
                    .to_owned()
            }
            (Rights::Read | Rights::Nothing, _) => "root or the group of the socket".to_owned(),
        }
    }
}

/// The group cannot be looked up at the moment.
#[derive(Debug, thiserror::Error)]
#[error("the group {name} cannot be looked up: {error}")]
pub struct NoAnswer {
    name: String,
    error: String,
}

/// Grants access to the owners at once, and to the groups as soon as they are known. The returned
/// task continues until then. A reload that has looked up the groups itself aborts it.
pub fn begin(look_ups: LookUps, operators: Option<String>) -> (watch::Sender<Access>, AbortHandle) {
    let (give, _) = watch::channel(Access::of_owners());
    let given = give.clone();
    let looking = tokio::spawn(async move {
        let mut logged = false;
        loop {
            match Access::look_up(&look_ups, operators.as_deref()).await {
                Ok(access) => {
                    given.send_replace(access);
                    return;
                }
                Err(NoAnswer { name, error }) if !std::mem::replace(&mut logged, true) => {
                    warn!("cannot look up the group {name} ({error}): until then it has no rights");
                }
                Err(_) => {}
            }
            let _ = pause(AGAIN).await;
        }
    });
    (give, looking.abort_handle())
}

/// Returns all groups of a user from the user database, or `None` if it does not answer. The
/// process id of the connection is not used, because it may belong to another process by now. The
/// user id cannot change.
pub async fn groups_of(
    look_ups: &LookUps,
    uid: u32,
    primary: u32,
    patience: Span,
) -> Option<Vec<u32>> {
    let answer = look_ups.ask(Question::GroupsOf(uid), patience).await.ok()?;
    let groups = if let Found::Groups(groups) = answer { groups } else { Vec::new() };
    Some(groups.into_iter().chain([primary]).collect())
}

async fn group_id(look_ups: &LookUps, name: &str) -> Result<Option<u32>, NoAnswer> {
    match look_ups.ask(Question::Group(name.to_owned()), PATIENCE).await {
        Ok(Found::Group(Some(group))) => Ok(Some(group)),
        Ok(_) => {
            info!("the group {name} does not exist, so it has no rights on the control socket");
            Ok(None)
        }
        Err(error) => Err(NoAnswer { name: name.to_owned(), error }),
    }
}

/// The group that may read the control socket.
const READERS: &str = "boss";
/// Long enough for a directory service on another host.
const PATIENCE: Span = Span::from_secs(12);
/// The time between two attempts.
const AGAIN: Span = Span::from_secs(5);

#[cfg(test)]
mod tests {
    use std::sync::{Arc, Mutex};

    use super::*;

    const ROOT: u32 = 0;
    const DAEMON: u32 = 990;
    const SOMEBODY: u32 = 1000;
    const READERS: u32 = 991;
    const OPERATORS: u32 = 992;

    fn access() -> Access {
        Access {
            owners: vec![ROOT, DAEMON],
            readers: Some(READERS),
            operators: Some(("boss-admin".to_owned(), OPERATORS)),
            is_complete: true,
        }
    }

    #[test]
    fn root_and_the_daemon_itself_may_do_everything_in_any_group() {
        assert_eq!(access().decide(ROOT, &[]), Rights::Change);
        assert_eq!(access().decide(DAEMON, &[5]), Rights::Change);
    }

    #[test]
    fn a_group_gives_its_rights_at_any_position_in_the_list() {
        assert_eq!(access().decide(SOMEBODY, &[5, READERS]), Rights::Read);
        assert_eq!(access().decide(SOMEBODY, &[OPERATORS, 5]), Rights::Change);
        assert_eq!(access().decide(SOMEBODY, &[READERS, OPERATORS]), Rights::Change);
        assert_eq!(access().decide(SOMEBODY, &[5]), Rights::Nothing);
    }

    #[test]
    fn members_of_the_group_root_have_no_rights() {
        assert_eq!(access().decide(SOMEBODY, &[0]), Rights::Nothing);
    }

    #[test]
    fn groups_that_do_not_exist_give_no_rights() {
        let access = Access { owners: vec![ROOT], ..Access::of_owners() };
        assert_eq!(access.decide(SOMEBODY, &[READERS, OPERATORS]), Rights::Nothing);
        assert!(access.needed_for(Rights::Change).contains("operators"));
    }

    #[tokio::test]
    async fn the_primary_group_of_the_connection_counts_even_for_an_unknown_user() {
        let look_ups = crate::elector::look_ups::tests::here();
        let groups = groups_of(&look_ups, u32::MAX - 7, READERS, PATIENCE).await;
        assert_eq!(groups, Some(vec![READERS]));
    }

    #[tokio::test]
    async fn a_directory_service_that_does_not_answer_keeps_neither_root_nor_the_start_waiting() {
        let asked = Arc::new(Mutex::new(Vec::new()));
        let noted = Arc::clone(&asked);
        let look_ups = LookUps::new(move |ask, question| {
            noted.lock().expect("whole").push((ask, question));
            true
        });
        let (give, _task) = begin(look_ups.clone(), Some("admins".to_owned()));
        assert_eq!(give.borrow().decide(ROOT, &[]), Rights::Change);
        assert_eq!(give.borrow().decide(SOMEBODY, &[READERS, OPERATORS]), Rights::Nothing);
        // The service answers from here on.
        let mut access = give.subscribe();
        while asked.lock().expect("whole").is_empty() {
            tokio::task::yield_now().await;
        }
        look_ups.answered(1, &Ok(Found::Group(Some(READERS))));
        while asked.lock().expect("whole").len() < 2 {
            tokio::task::yield_now().await;
        }
        assert_eq!(asked.lock().expect("whole")[1].1, Question::Group("admins".to_owned()));
        look_ups.answered(2, &Ok(Found::Group(Some(OPERATORS))));
        access.changed().await.expect("it is given");
        assert_eq!(access.borrow().decide(SOMEBODY, &[OPERATORS]), Rights::Change);
    }
}
