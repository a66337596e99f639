//! `bossctl join`: passes the arguments to [`crate::join`], and prints the next steps.

use std::fmt::Write as _;
use std::io;
use std::path::Path;

use control::model::Kind;
use control::token::Token;

use super::install::overlooked;
use crate::args;
use crate::exit::{Exit, Failure, answer};
use crate::instances::{Daemon, Server, host_name};
use crate::join::{self, JoinError, Outcome, Wish};
use crate::render::{named, plain};

pub fn join(args: &args::Join) -> Result<Exit, Failure> {
    let text = if args.token == "-" {
        let mut line = String::new();
        io::stdin()
            .read_line(&mut line)
            .map_err(|source| JoinError::System { what: "standard input", source })?;
        line
    } else {
        args.token.clone()
    };
    let token = Token::parse(&text).map_err(JoinError::from)?;
    let host = host_name();
    let name = args.name.as_deref().unwrap_or(&host);
    let own = || Server::this().new_files(args.instance.as_deref());
    let dir = args.dir.clone().unwrap_or_else(own);
    let outcome = join::join(&Wish {
        member: &args.member,
        token: &token,
        name,
        name_differs: name != host,
        address: args.address.as_deref(),
        kind: args.becomes.kind(),
        dir: &dir,
    })?;
    let mut text = told(&outcome);
    if let Outcome::Now { keeps_config: true, identity, .. } = &outcome {
        let config = dir.join("cluster.toml");
        let _ = writeln!(text, "{} is unchanged.", config.display());
        if name != host {
            let _ = writeln!(
                text,
                "The host name of this server is {host}: add this to node.toml beside it, unless \
                 it is there:\n  [node]\n  name = \"{}\"",
                identity.node()
            );
        }
    }
    text.push_str(&next_steps(&dir));
    answer(&named(&text))?;
    Ok(Exit::Done)
}

/// Returns the commands that start the daemon.
fn next_steps(dir: &Path) -> String {
    let server = Server::this();
    match server.with_files(dir) {
        Some(daemon @ Daemon::Instance(_)) => {
            let (overlooked, unit) = (overlooked(&server, &daemon), daemon.unit());
            let name = daemon.name().unwrap_or_default();
            format!(
                "{overlooked}Next:\n  bossd --instance {name} --check\n  \
                 systemctl enable --now {unit}\n"
            )
        }
        Some(_) => "Next:\n  bossd --check\n  systemctl enable --now bossd\n".to_owned(),
        None => {
            let config = dir.join("cluster.toml").display().to_string();
            format!(
                "Next: set the directories of this bossd in [node] and [hooks] of node.toml beside \
                 it, then run\n  bossd --check {config}\n  bossd --config {config}\n"
            )
        }
    }
}

fn told(outcome: &Outcome) -> String {
    let mut text = String::new();
    match outcome {
        Outcome::Before(identity) => {
            let node = identity.node();
            let _ = writeln!(
                text,
                "This server is {identity} already: nothing has changed.\nIf it was removed from the \
                 cluster or is only attached to it, add it on a member: `bossctl member add {node} ADDRESS`."
            );
        }
        Outcome::Now { identity, kind, address, installed, wanted, lacking, program, .. } => {
            let becomes = match kind {
                Kind::Observer => "an observer",
                Kind::Voter => "an observer, and a voter as soon as it has caught up",
                Kind::Witness => "an observer, and a witness as soon as it has caught up",
            };
            let _ = writeln!(text, "This server is {identity} now: {becomes}. Installed:");
            for file in &installed.files {
                let _ = writeln!(text, "  {}", file.display());
            }
            let address = plain(address);
            let _ = writeln!(text, "The members reach it at {address} (UDP).");
            if let Some(wanted) = wanted {
                let node = identity.node();
                let _ = writeln!(
                    text,
                    "The cluster had this address for it already. To change it, run `bossctl member \
                     set-address {node} {wanted}` on a member, and set listen = \"{wanted}\" in [node] of \
                     node.toml here."
                );
            } else if let Some(ip) = lacking {
                let node = identity.node();
                let _ = writeln!(
                    text,
                    "This server does not have {ip}, so bossd cannot listen there. Behind NAT, set \
                     listen in [node] of node.toml to the server's own address and port. If the address \
                     is wrong, correct it in cluster.toml here, and run `bossctl member set-address \
                     {node} ADDRESS:PORT` on a member."
                );
            }
            if let Some(program) = program {
                let _ = writeln!(
                    text,
                    "The store of the cluster is a program: {}\nWith a vote, this server runs it as root, \
                     unless you set user in [store]. Copy that section from another server.",
                    plain(program)
                );
            }
            if *kind == Kind::Voter {
                let _ = writeln!(
                    text,
                    "It can become the boss: install the hooks and services of the other servers first."
                );
            }
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use control::identity::Identity;

    use super::*;
    use crate::bundle::Installed;

    #[test]
    fn a_new_server_is_told_of_an_address_that_it_lacks_and_of_a_program_that_it_will_run() {
        let text = |lacking| {
            told(&Outcome::Now {
                identity: Identity::new("web", "delta").expect("valid"),
                kind: Kind::Observer,
                address: "203.0.113.9:26770".to_owned(),
                installed: Installed { files: Vec::new() },
                keeps_config: false,
                wanted: None,
                lacking,
                program: lacking.map(|_| "/usr/bin/tie web".to_owned()),
            })
        };
        assert!(text(None).ends_with("reach it at 203.0.113.9:26770 (UDP).\n"));
        let warned = text(Some([203, 0, 113, 9].into()));
        assert!(warned.contains("does not have 203.0.113.9,"), "{warned}");
        assert!(warned.contains("`bossctl member set-address delta ADDRESS:PORT`"), "{warned}");
        assert!(warned.contains("is a program: /usr/bin/tie web\n"), "{warned}");
    }
}
