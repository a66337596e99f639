//! `bossctl status`: prints the cluster as one daemon sees it, or all clusters of this server. The
//! exit code is the posture, the worst one if there are several.

use std::fmt::Write as _;
use std::io::{self, IsTerminal};
use std::path::Path;
use std::sync::mpsc;
use std::thread;
use std::time::{Duration, Instant};

use control::client::{Client, ClientError};
use control::model::Status;
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::connect;
use crate::args::{self, Args};
use crate::exit::{Exit, Failure, answer};
use crate::instances::{Daemon, Server};
use crate::render;

/// Prints the status of one cluster if the command line is about one, else of all on this server.
pub fn status(args: &Args, status: &args::Status) -> Result<Exit, Failure> {
    let is_about_one = status.json || status.node.is_some() || args.named().is_some();
    let server = Server::this();
    let all = if is_about_one { Vec::new() } else { server.daemons() };
    if matches!(all[..], [] | [Daemon::First]) {
        return one(&args.daemon()?, status);
    }
    let (text, worst) = several(&server, all, status);
    answer(&text)?;
    Ok(worst)
}

/// Prints the status as text, or as the JSON document of the daemon.
fn one(socket: &Path, args: &args::Status) -> Result<Exit, Failure> {
    let document = connect(socket)?.status()?;
    let json = format!("{document:#}\n");
    let status: Status = understood(document)?;
    let text = match &args.node {
        _ if args.json => json,
        None => whole(&status, args),
        Some(name) => {
            let member =
                status.member(name).ok_or_else(|| Failure::NoSuchMember(status.no_member(name)))?;
            render::member(&status, member, colour())
        }
    };
    answer(&text)?;
    Ok(status.posture.level.into())
}

fn whole(status: &Status, args: &args::Status) -> String {
    if args.details {
        render::in_detail(status, colour())
    } else {
        render::status(status, colour())
    }
}

/// Returns the status of each cluster below the name of its unit, and the worst exit code. The
/// daemons are asked at the same time, so that several that do not answer cost no more than one.
fn several(server: &Server, all: Vec<Daemon>, args: &args::Status) -> (String, Exit) {
    let deadline = Instant::now() + TOGETHER;
    let ask = |daemon: Daemon| {
        let (socket, (sender, receiver)) = (server.socket(&daemon), mpsc::channel());
        let at = socket.clone();
        // The timeouts of the client apply to each read, and not to the connection.
        thread::spawn(move || {
            sender.send(Client::connect(&at, TOGETHER).and_then(|mut client| client.status()))
        });
        (daemon, socket, receiver)
    };
    let asked: Vec<_> = all.into_iter().map(ask).collect();
    let (mut text, mut worst) = (String::new(), Exit::Done);
    for (daemon, socket, receiver) in asked {
        let left = deadline.saturating_duration_since(Instant::now());
        let silent = |_| Err(ClientError::Silent { socket, limit: TOGETHER });
        let document = receiver.recv_timeout(left).unwrap_or_else(silent);
        render::about(&daemon);
        let status = document.map_err(Failure::from).and_then(understood::<Status>);
        let (told, exit) = match &status {
            Ok(status) => (whole(status, args), Exit::from(status.posture.level)),
            Err(failure) => (failure.told(), failure.exit()),
        };
        let space = if text.is_empty() { "" } else { "\n" };
        let _ = write!(text, "{space}== {} ==\n{told}", daemon.unit());
        if exit as u8 > worst as u8 {
            worst = exit;
        }
    }
    (text, worst)
}

/// How long to wait for all clusters together. The user wants to see the others.
const TOGETHER: Duration = Duration::from_secs(2);

/// Parses a document from the daemon.
pub(crate) fn understood<D: DeserializeOwned>(document: Value) -> Result<D, Failure> {
    serde_json::from_value(document)
        .map_err(|error| ClientError::NotUnderstood { why: error.to_string() }.into())
}

fn colour() -> bool {
    render::colour_wanted(io::stdout().is_terminal(), std::env::var_os("NO_COLOR").as_deref())
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::io::{Read, Write};
    use std::os::unix::net::UnixListener;

    use control::varlink::{MAX_REPLY, Reply, encode};
    use serde_json::json;

    use super::*;

    /// Answers one request for the status.
    fn serve(listener: &UnixListener) {
        let (mut stream, _) = listener.accept().expect("a client");
        let mut byte = [0];
        // A call ends with a NUL byte.
        while stream.read(&mut byte).expect("a call") == 1 && byte[0] != 0 {}
        let golden = include_str!("../../../control/tests/status.json");
        let status: Value = serde_json::from_str(golden).expect("golden");
        let reply = encode(&Reply::last(json!({ "status": status })), MAX_REPLY);
        stream.write_all(&reply.expect("short")).expect("taken");
    }

    #[test]
    fn each_cluster_is_shown_below_its_unit_and_the_worst_one_counts() {
        let home = tempfile::tempdir().expect("a directory");
        let server = Server::below(home.path());
        let all = ["db", "web"].map(|name| Daemon::Instance(name.to_owned()));
        let socket = server.socket(&all[1]);
        fs::create_dir_all(socket.parent().expect("a directory")).expect("ours");
        let listener = UnixListener::bind(&socket).expect("a socket");
        let daemon = thread::spawn(move || serve(&listener));
        let args = args::Status { node: None, details: false, json: false };
        let (text, worst) = several(&server, all.to_vec(), &args);
        daemon.join().expect("no panic");
        assert_eq!(worst, Exit::NotThere);
        assert!(text.starts_with("== bossd@db ==\nbossctl: cannot connect to bossd at "), "{text}");
        assert!(text.contains("`systemctl start bossd@db`"), "{text}");
        assert!(text.contains("\n\n== bossd@web ==\ncluster  web, as beta sees it"), "{text}");
    }
}
