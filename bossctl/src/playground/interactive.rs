//! The playground on a terminal without cursor control: single keys break and repair the cluster,
//! and each change is printed as a line. [`keys`] defines the keys, [`ChangeReporter`] the lines.

use std::io::Write;

use super::cluster::Cluster;
use super::desk::NodeControls;
use super::keys::{self, PlaygroundKey};
use super::view::ChangeReporter;
use super::{PlaygroundError, say};
use crate::render::plain;
use crate::screen::interrupt::Interrupt;
use crate::screen::terminal::{Keyboard, Seat};

/// Starts the nodes and handles keys until the user quits.
pub(super) fn run(
    cluster: &mut Cluster,
    out: &mut dyn Write,
    interrupt: &Interrupt,
) -> Result<(), PlaygroundError> {
    let _seat = Seat::for_lines()?;
    cluster.start_all()?;
    let mut view = ChangeReporter::of(cluster);
    let (mut desk, mut keyboard) = (NodeControls::new(cluster), Keyboard::default());
    help(&desk, out)?;
    while !interrupt.was_caught() {
        // The lines may contain text from daemons, so control characters are replaced.
        for line in view.look(desk.cluster).into_iter().chain(desk.answers()) {
            say(out, &format!("{}\n", plain(&line)))?;
        }
        match keyboard.wait(LOOK_EVERY_MS)?.and_then(keys::read) {
            Some(PlaygroundKey::Quit) => return Ok(()),
            Some(PlaygroundKey::Help) => help(&desk, out)?,
            Some(PlaygroundKey::Choose(index)) => {
                choose(&mut desk, out, |desk| desk.choose(index))?;
            }
            Some(PlaygroundKey::Next) => choose(&mut desk, out, NodeControls::choose_next)?,
            Some(PlaygroundKey::Previous) => choose(&mut desk, out, NodeControls::choose_previous)?,
            Some(PlaygroundKey::Do(action)) => {
                say(out, &format!("real cluster: {}\n", desk.act(action)))?;
            }
            None => {}
        }
        desk.start_again()?;
    }
    Ok(())
}

fn help(desk: &NodeControls<'_>, out: &mut dyn Write) -> Result<(), PlaygroundError> {
    let nodes = 0..desk.cluster.size();
    let names: Vec<_> = nodes.map(|index| desk.cluster.node(index).name.as_str()).collect();
    say(out, &format!("{}chosen: {}\n", keys::help(&names), desk.chosen_name()))
}

fn choose<'a>(
    desk: &mut NodeControls<'a>,
    out: &mut dyn Write,
    how: impl FnOnce(&mut NodeControls<'a>),
) -> Result<(), PlaygroundError> {
    how(desk);
    say(out, &format!("chosen: {}\n", desk.chosen_name()))
}

/// Short enough to appear immediate. Three nodes reply within a few milliseconds.
const LOOK_EVERY_MS: u8 = 100;
