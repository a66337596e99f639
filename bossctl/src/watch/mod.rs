//! `bossctl watch`: the cluster on the whole screen, with keys to move the boss and to drain
//! members. [`feeds`] asks the daemon, [`view`] draws what it said, and [`desk`] changes the
//! cluster.

mod changes;
mod desk;
mod details;
mod feeds;
mod filter;
mod keys;
mod order;
mod situation;
mod view;

use std::io::{self, IsTerminal};
use std::path::Path;

use control::client::{Client, PATIENCE};
use control::model::Status;

use crate::exit::{Exit, Failure, answer};
use crate::render::{colour_wanted, plain};
use crate::screen::Broken;
use crate::screen::canvas::Canvas;
use crate::screen::interrupt::Interrupt;
use crate::screen::paint::Paint;
use crate::screen::terminal::{self, Keyboard, Seat, can_be_painted_on};
use crate::screen::view::Sheet;
use crate::verbs::status::understood;
use desk::Desk;
use feeds::{Feeds, Heard};
use filter::Filter;
use keys::Key;
use order::Order;
use view::{Picture, listed};

pub(crate) use feeds::if_lost;

/// Shows the cluster until the user quits.
pub fn watch(socket: &Path) -> Result<Exit, Failure> {
    let on_terminal = io::stdin().is_terminal() && io::stdout().is_terminal();
    if !on_terminal || !can_be_painted_on(std::env::var_os("TERM").as_deref()) {
        return Err(Failure::NoTerminal);
    }
    // An error such as a missing permission is easier to read without the full screen.
    let status: Status = understood(Client::connect(socket, PATIENCE)?.status()?)?;
    let interrupt = Interrupt::listen()?;
    terminal::restore_on_panic(|| {});
    let colour = colour_wanted(true, std::env::var_os("NO_COLOR").as_deref());
    let mut live = Live {
        chosen: status.node.clone(),
        feeds: Feeds::start(socket, status),
        desk: Desk::new(socket),
        filter: Filter::default(),
        help: false,
        scrolled: 0,
    };
    live.run(Paint { colour }, &interrupt)?;
    if let Some(said) = live.desk.finish(&interrupt) {
        answer(&format!("{}\n", plain(&said)))?;
    }
    Ok(Exit::Done)
}

struct Live {
    /// The name of the chosen member. Others can come and go.
    chosen: String,
    feeds: Feeds,
    desk: Desk,
    filter: Filter,
    help: bool,
    /// How far the help or the question is scrolled.
    scrolled: usize,
}

impl Live {
    fn run(&mut self, paint: Paint, interrupt: &Interrupt) -> Result<(), Broken> {
        let mut seat = Seat::for_screen()?;
        let (mut canvas, mut keyboard) = (Canvas::new()?, Keyboard::default());
        while !interrupt.was_caught() && terminal::is_ours() {
            let heard = self.feeds.heard();
            self.desk.listen();
            self.draw(&heard, paint, &mut canvas)?;
            let press = keyboard.wait(DRAW_EVERY_MS)?.and_then(|press| self.filter.take(press));
            match press.and_then(keys::read) {
                None => {}
                Some(Key::Redraw) => canvas = Canvas::new()?,
                Some(Key::Suspend) => {
                    let Some(again) = seat.suspend(interrupt)? else { break };
                    (seat, canvas) = (again, Canvas::new()?);
                }
                Some(Key::End) => break,
                Some(Key::Quit) if self.sheet().is_none() => break,
                Some(key) if self.sheet().is_some() => self.press_in_sheet(key, &heard.status),
                Some(key) => self.press(key, &heard.status),
            }
        }
        Ok(())
    }

    fn draw(&mut self, heard: &Heard, paint: Paint, canvas: &mut Canvas) -> Result<(), Broken> {
        let (chosen, filter, sheet) = (&self.chosen, &self.filter, self.sheet());
        let said = self.desk.said();
        let picture = Picture { now_s: now_s(), heard, chosen, filter, sheet, said };
        canvas.draw(|buffer| view::draw(&picture, paint, buffer))?;
        self.scrolled = picture.sheet.map_or(0, |sheet| sheet.scrolled.get());
        Ok(())
    }

    /// Returns what covers the panels: a question, or the help.
    fn sheet(&self) -> Option<Sheet> {
        let help =
            || Sheet { heading: "keys".to_owned(), lines: keys::sentences(), ..Sheet::default() };
        let sheet = self.desk.sheet().or_else(|| self.help.then(help));
        sheet.map(|sheet| Sheet { scrolled: self.scrolled.into(), ..sheet })
    }

    /// Handles a key while a question or the help is shown.
    fn press_in_sheet(&mut self, key: Key, status: &Status) {
        match key {
            Key::Up => self.scrolled = self.scrolled.saturating_sub(1),
            Key::Down => self.scrolled += 1,
            Key::Yes => self.desk.confirm(status),
            Key::No | Key::Quit | Key::Help => {
                self.desk.close();
                self.help = false;
            }
            _ => {}
        }
    }

    fn press(&mut self, key: Key, status: &Status) {
        self.scrolled = 0;
        let (members, at) = listed(status, &self.chosen, &self.filter);
        let Some(member) = members.get(at) else { return };
        let (node, all) = (member.name.clone(), members.len());
        let choose = match key {
            Key::Up => (at + all - 1) % all,
            Key::Down => (at + 1) % all,
            Key::Choose(index) => index,
            _ => at,
        };
        if let Some(member) = members.get(choose) {
            self.chosen.clone_from(&member.name);
        }
        match key {
            Key::Move => self.desk.ask(Order::Move { to: node }, status),
            Key::Drain if member.drained.is_some() => {
                self.desk.ask(Order::Undrain { node }, status);
            }
            Key::Drain => self.desk.ask(Order::Drain { node }, status),
            Key::Filter => self.filter.begin(),
            Key::No => self.filter = Filter::default(),
            Key::Help => self.help = true,
            _ => {}
        }
    }
}

/// Returns the present time, in seconds since 1970.
fn now_s() -> u64 {
    u64::try_from(jiff::Timestamp::now().as_second()).unwrap_or_default()
}

/// Short enough to appear immediate.
const DRAW_EVERY_MS: u8 = 100;
