//! The preview: before a change that can take the role of boss away from a node, bossctl asks the
//! leader for the expected result. If the leader would refuse the change, bossctl does not request
//! it. With `--dry-run` it never does.

use std::io::{self, Write};
use std::path::Path;

use control::client::ClientError;
use control::interface::{Refusal, RefusalKind};
use control::preview::{Preview, PreviewOrder};

use super::connect;
use super::status::understood;
use crate::args::How;
use crate::exit::{Exit, Failure, answer};
use crate::render;

/// The result of the preview.
pub(super) enum Ahead {
    /// The leader would accept the change, which is to be requested next.
    Order(Preview),
    /// The preview was printed because of `--dry-run`. Nothing else is to be done.
    Shown(Exit),
}

/// Asks the leader for a preview. If the leader would refuse the change, prints why each candidate
/// cannot be boss, and returns the refusal as an error.
pub(super) fn look_ahead(socket: &Path, order: &PreviewOrder, how: &How) -> Result<Ahead, Failure> {
    let document = connect(socket)?.preview(order)?;
    let preview: Preview = understood(document.clone())?;
    if how.dry_run {
        let text = if how.json { format!("{document:#}\n") } else { render::preview(&preview) };
        answer(&text)?;
        let refused = refusal(&preview).map(|refusal| Failure::from(ClientError::Refused(refusal)));
        return Ok(Ahead::Shown(refused.map_or(Exit::Done, |failure| failure.exit())));
    }
    match refusal(&preview) {
        None => Ok(Ahead::Order(preview)),
        Some(refusal) => {
            let mut told = io::stderr().lock();
            // If stderr is closed, the exit status still reports the refusal.
            drop(told.write_all(render::candidates(&preview).as_bytes()));
            Err(ClientError::Refused(refusal).into())
        }
    }
}

/// Returns the refusal that the change would get, or `None` if it would be accepted.
pub(super) fn refusal(preview: &Preview) -> Option<Refusal> {
    if preview.accepted {
        return None;
    }
    let name = preview.refusal.as_deref().unwrap_or_default();
    let known = RefusalKind::ALL.into_iter().find(|kind| kind.name() == name);
    Some(Refusal::new(known.unwrap_or(RefusalKind::Refused), preview.text.clone()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_negative_preview_becomes_the_refusal_of_the_order() {
        let golden = include_str!("../../../control/tests/preview.json");
        let mut preview: Preview = serde_json::from_str(golden).expect("golden");
        let told = refusal(&preview).expect("refused");
        assert_eq!(told.kind, RefusalKind::Refused);
        assert_eq!(told.text, "gamma cannot take over: it is a witness");
        preview.refusal = Some("NoQuorum".to_owned());
        assert_eq!(refusal(&preview).expect("refused").kind, RefusalKind::NoQuorum);
        preview.refusal = Some("OfALaterVersion".to_owned());
        assert_eq!(refusal(&preview).expect("refused").kind, RefusalKind::Refused);
        preview.accepted = true;
        assert_eq!(refusal(&preview), None);
    }
}
