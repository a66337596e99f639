//! Look-ups of host names and groups. The elector may not open the system's files, so the executor
//! starts one short-lived process for each question (`bossd --look-up`). A name server or directory
//! service that does not answer blocks neither process.

mod services;

use std::ffi::CString;
use std::io;
use std::net::{SocketAddr, ToSocketAddrs};
use std::os::unix::process::CommandExt;
use std::process::{Command, Stdio};
use std::sync::mpsc;
use std::thread;
use std::time::Duration;

use nix::unistd::{Gid, Group, Uid, User, getgrouplist};
use serde::{Deserialize, Serialize};

use crate::own_program::{OWN_PROGRAM, own_name};
use crate::sysexits;

/// The option that makes a process answer one question.
pub const OPTION: &str = "--look-up";
/// By default, a resolver gives up after ten seconds.
const TIMEOUT: Duration = Duration::from_secs(10);
/// The most addresses that are used for one host name.
const MOST_ADDRESSES: usize = 16;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Question {
    /// The addresses of `HOST:PORT`.
    Host(String),
    /// The addresses of all servers in the SRV records of a name.
    Service(String),
    /// The id of a group.
    Group(String),
    /// The ids of all groups of a user.
    GroupsOf(u32),
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Found {
    /// The answer to [`Question::Host`] and [`Question::Service`]: at least one address.
    Addresses(#[serde(with = "as_texts")] Vec<SocketAddr>),
    /// The answer to [`Question::Group`]; `None` if the group does not exist.
    Group(Option<u32>),
    /// The answer to [`Question::GroupsOf`].
    Groups(Vec<u32>),
}

/// The result, or why it is missing at present.
pub type LookUpResult = Result<Found, String>;

impl Question {
    /// Looks it up in this process. This can take as long as the system's resolver does.
    pub fn answer(&self) -> LookUpResult {
        match self {
            Self::Host(host) => {
                let found = host.to_socket_addrs().map_err(|error| error.to_string())?;
                let found = best(found.collect(), MOST_ADDRESSES);
                if found.is_empty() {
                    return Err("it has no address".to_owned());
                }
                Ok(Found::Addresses(found))
            }
            Self::Service(name) => services::addresses(name).map(Found::Addresses),
            Self::Group(name) => {
                let group = Group::from_name(name).map_err(|errno| errno.to_string())?;
                Ok(Found::Group(group.map(|group| group.gid.as_raw())))
            }
            Self::GroupsOf(uid) => {
                let user =
                    User::from_uid(Uid::from_raw(*uid)).map_err(|errno| errno.to_string())?;
                let Some(user) = user else { return Ok(Found::Groups(Vec::new())) };
                let name = CString::new(user.name).map_err(|error| error.to_string())?;
                let groups = getgrouplist(&name, user.gid).map_err(|errno| errno.to_string())?;
                Ok(Found::Groups(groups.into_iter().map(Gid::as_raw).collect()))
            }
        }
    }

    /// Starts a process as `user` for the look-up and waits for its answer.
    pub fn ask(&self, user: Option<(u32, u32)>, started: impl FnOnce(u32)) -> LookUpResult {
        let question = serde_json::to_string(self).expect("it holds strings and numbers");
        let failed = |error: io::Error| format!("the look-up process failed: {error}");
        let mut command = Command::new(OWN_PROGRAM);
        command
            .arg0(own_name())
            .args([OPTION, &question])
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::null());
        if let Some((uid, gid)) = user {
            command.uid(uid).gid(gid);
        }
        let child = command.spawn().map_err(failed)?;
        started(child.id());
        let output = child.wait_with_output().map_err(failed)?;
        let answer = serde_json::from_slice(&output.stdout);
        answer.unwrap_or_else(|_| Err(format!("the look-up process ended: {}", output.status)))
    }
}

/// Returns the first addresses, those that are link-local last. For the name of this host, the system may
/// put them first, although other hosts get other ones.
fn best(mut found: Vec<SocketAddr>, most: usize) -> Vec<SocketAddr> {
    let is_link_local =
        |it: &mut SocketAddr| matches!(it, SocketAddr::V6(it) if it.ip().is_unicast_link_local());
    let last: Vec<_> = found.extract_if(.., is_link_local).collect();
    found.into_iter().chain(last).take(most).collect()
}

/// The binary form of an address would lose its interface, which a link-local one needs.
mod as_texts {
    use serde::de::Error;
    use serde::{Deserializer, Serializer};

    use super::{Deserialize, SocketAddr};

    pub(super) fn serialize<S: Serializer>(all: &[SocketAddr], to: S) -> Result<S::Ok, S::Error> {
        to.collect_seq(all.iter().map(ToString::to_string))
    }

    pub(super) fn deserialize<'d, D: Deserializer<'d>>(
        from: D,
    ) -> Result<Vec<SocketAddr>, D::Error> {
        let texts = Vec::<String>::deserialize(from)?;
        texts.iter().map(|text| text.parse().map_err(D::Error::custom)).collect()
    }
}

/// `bossd --look-up QUESTION`: writes the answer to standard output. Returns the exit status.
#[inline(never)]
pub fn run(question: &str) -> u8 {
    let Ok(question) = serde_json::from_str::<Question>(question) else { return sysexits::USAGE };
    let (sender, answers) = mpsc::channel();
    let thread = thread::Builder::new().spawn(move || sender.send(question.answer()));
    let answer = match thread {
        // The process ends with its main thread, even if the other thread still waits.
        Ok(_) => answers.recv_timeout(TIMEOUT).unwrap_or_else(|_| {
            Err(format!("no answer within {} s: check the name server", TIMEOUT.as_secs()))
        }),
        Err(error) => Err(error.to_string()),
    };
    let answer = serde_json::to_string(&answer).expect("it holds strings and numbers");
    println!("{answer}");
    sysexits::OK
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hosts_and_groups_are_looked_up_and_unknown_ones_are_reported() {
        let host = Question::Host("127.0.0.1:7".to_owned()).answer();
        assert_eq!(host, Ok(Found::Addresses(vec!["127.0.0.1:7".parse().expect("an address")])));
        assert_eq!(Question::Group("root".to_owned()).answer(), Ok(Found::Group(Some(0))));
        assert_eq!(Question::Group("no such group".to_owned()).answer(), Ok(Found::Group(None)));
        let groups = Question::GroupsOf(0).answer();
        assert!(matches!(&groups, Ok(Found::Groups(groups)) if groups.contains(&0)), "{groups:?}");
        assert_eq!(Question::GroupsOf(u32::MAX - 7).answer(), Ok(Found::Groups(Vec::new())));
        // Refused without a query to a name server.
        assert!(Question::Host("no port".to_owned()).answer().is_err());
    }

    #[test]
    fn a_link_local_address_comes_last_and_reaches_the_elector_with_its_interface() {
        let [local, first, second] = ["[fe80::5%3]:7", "192.0.2.1:7", "[2001:db8::1]:7"]
            .map(|text| text.parse::<SocketAddr>().expect("an address"));
        assert_eq!(best(vec![local, first, second], 2), [first, second]);
        let found = Found::Addresses(best(vec![local, first], 2));
        let bytes = postcard::to_vec(&found).expect("it has only texts");
        assert_eq!(postcard::from_bytes(&bytes), Ok(Found::Addresses(vec![first, local])));
    }
}
