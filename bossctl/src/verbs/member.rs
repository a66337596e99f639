//! `bossctl member`: lists the members, and makes one change at a time. The leader checks whether
//! the change is safe.

use std::collections::BTreeSet;
use std::path::Path;

use control::interface::ChangeMember;
use control::model::Status;
use serde_json::{Value, json};

use super::change::finish;
use super::status::understood;
use super::{connect, handover};
use crate::args;
use crate::exit::{Exit, Failure, answer};
use crate::render::{self, Selection};

pub fn member(socket: &Path, args: &args::Member) -> Result<Exit, Failure> {
    let change = match args {
        args::Member::List(list) => return self::list(socket, list),
        args::Member::Add(add) => {
            ChangeMember::add(&add.name, &add.address, add.kind, add.priority)
        }
        args::Member::Remove(remove) => ChangeMember::remove(&remove.node),
        args::Member::SetKind(set) => ChangeMember::set_kind(&set.node, set.kind),
        args::Member::SetAddress(set) => ChangeMember::set_address(&set.node, &set.address),
    };
    let answered = connect(socket)?.change_member(&change);
    let done = match answered {
        Err(error) if handover::is_needed(&error) => handover::change_leader(socket, &change, &[])?,
        answered => answered?,
    };
    finish(socket, &done, None)
}

/// Prints the selected members as text, or as the daemon sent them.
fn list(socket: &Path, args: &args::MemberList) -> Result<Exit, Failure> {
    let document = connect(socket)?.status()?;
    let members = document["members"].clone();
    let status: Status = understood(document)?;
    let selection = Selection { names: &args.names, kind: args.kind, trouble: args.trouble };
    if !args.json {
        answer(&render::members(&status, &selection))?;
        return Ok(Exit::Done);
    }
    let names: BTreeSet<_> =
        selection.members(&status).into_iter().map(|member| member.name.as_str()).collect();
    let is_selected = |it: &&Value| it["name"].as_str().is_some_and(|name| names.contains(name));
    let members: Vec<_> = members.as_array().into_iter().flatten().filter(is_selected).collect();
    answer(&format!("{:#}\n", json!(members)))?;
    Ok(Exit::Done)
}
