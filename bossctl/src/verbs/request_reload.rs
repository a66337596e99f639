//! `bossctl reload`: makes the daemon reload its configuration and certificates.

use std::path::Path;

use control::reload::ReloadOutcome;

use super::connect;
use super::status::understood;
use crate::args;
use crate::exit::{Exit, Failure, answer};
use crate::render;

/// Requests the reload. With `--wait`, prints the changes, or all errors in the files.
pub fn reload(socket: &Path, args: &args::Reload) -> Result<Exit, Failure> {
    let document = connect(socket)?.reload(args.wait)?;
    if !args.wait {
        answer("reload requested; see the log for the result, or use --wait\n")?;
        return Ok(Exit::Done);
    }
    let text = args.json.then(|| format!("{document:#}\n"));
    let reload: ReloadOutcome = understood(document)?;
    if !reload.taken && text.is_none() {
        return Err(Failure::NotReloaded(render::problems(&reload)));
    }
    answer(&text.unwrap_or_else(|| render::reload(&reload)))?;
    Ok(if reload.taken { Exit::Done } else { Exit::No })
}
