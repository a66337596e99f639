//! The playground on the full screen: a loop that collects the state, draws it and handles a key.
//! [`Watch`] and [`LogFeeds`] collect the data, a [`PlaygroundPicture`] holds the
//! contents, and [`panels`] draws them.

use std::os::unix::process::ExitStatusExt;
use std::process::ExitStatus;

use super::cluster::Cluster;
use super::desk::NodeControls;
use super::feeds::LogFeeds;
use super::keys::{self, PlaygroundKey};
use super::panels;
use super::picture::{self, Hands, PlaygroundPicture, ShownReign};
use super::timeline::{Entry, Timeline};
use super::watch::Watch;
use super::{PlaygroundError, TIME_OF_DAY, boot_ms, time_of_day};
use crate::screen::canvas::Canvas;
use crate::screen::interrupt::Interrupt;
use crate::screen::overview::Overview;
use crate::screen::paint::Paint;
use crate::screen::terminal::{self, Keyboard, Seat};

/// Starts the nodes and handles keys until the user quits.
pub(super) fn run(
    cluster: &mut Cluster,
    paint: Paint,
    interrupt: &Interrupt,
) -> Result<(), PlaygroundError> {
    let _seat = Seat::for_screen()?;
    let mut canvas = Canvas::new()?;
    cluster.start_all()?;
    let mut live = PlaygroundScreen::new(cluster);
    let mut keyboard = Keyboard::default();
    while !interrupt.was_caught() && terminal::is_ours() {
        let picture = live.look();
        canvas.draw(|buffer| panels::draw(&picture, paint, buffer))?;
        match keyboard.wait(DRAW_EVERY_MS)?.and_then(keys::read) {
            Some(PlaygroundKey::Quit) => break,
            Some(PlaygroundKey::Help) => {
                live.help = !live.help;
                live.said.extend(super::text::other_terminal(live.desk.cluster));
            }
            Some(PlaygroundKey::Choose(index)) => live.desk.choose(index),
            Some(PlaygroundKey::Next) => live.desk.choose_next(),
            Some(PlaygroundKey::Previous) => live.desk.choose_previous(),
            Some(PlaygroundKey::Do(action)) => {
                live.said.push(format!("real cluster: {}", live.desk.act(action)));
            }
            None => {}
        }
        live.desk.start_again()?;
    }
    Ok(())
}

struct PlaygroundScreen<'a> {
    watch: Watch,
    feeds: LogFeeds,
    desk: NodeControls<'a>,
    said: Vec<String>,
    help: bool,
    /// The time of day at which the boot clock was zero. It is read only once, so that displayed
    /// times do not change.
    zero: jiff::Timestamp,
}

impl<'a> PlaygroundScreen<'a> {
    fn new(cluster: &'a mut Cluster) -> Self {
        let (watch, feeds) = (Watch::start(cluster), LogFeeds::of(cluster));
        let zero = jiff::Timestamp::now() - jiff::SignedDuration::from_millis(signed(boot_ms()));
        let said = super::text::other_terminal(cluster).into();
        Self { watch, feeds, desk: NodeControls::new(cluster), said, help: false, zero }
    }

    fn look(&mut self) -> PlaygroundPicture {
        self.feeds.look();
        self.said.extend(self.desk.answers());
        let surplus = self.said.len().saturating_sub(MOST_SAID);
        self.said.drain(..surplus);
        let hands: Vec<_> = (0..self.desk.cluster.size()).map(|index| self.hands(index)).collect();
        let (heard, now_ms) = (self.watch.heard(), boot_ms());
        let seer = picture::seer(&heard.sights, &hands);
        let seer = seer.and_then(|at| heard.sights[at].as_ref());
        let status = seer.map(|sight| &sight.status);
        let rows = hands.iter().zip(&heard.sights);
        let rows = rows.map(|(it, sight)| picture::row(it, sight.as_ref(), status, now_ms));
        let reigns = self.reigns(&heard.timeline, now_ms);
        let overview = picture::overview(seer, &reigns, rows.collect());
        PlaygroundPicture {
            overview: Overview { now: time_of_day(), chosen: self.desk.chosen(), ..overview },
            reigns,
            nobody_for_ms: heard.timeline.nobody_for_ms(now_ms),
            calls: self.feeds.calls.iter().cloned().collect(),
            log: self.feeds.log.iter().cloned().collect(),
            said: self.said.clone(),
            help: self.help,
        }
    }

    fn hands(&mut self, index: usize) -> Hands {
        let cluster = &mut *self.desk.cluster;
        let isolated = cluster.is_isolated(index);
        let node = cluster.node_mut(index);
        Hands {
            name: node.name.clone(),
            running: node.is_running(),
            frozen: node.is_frozen(),
            isolated,
            ended: node.ended().map(how),
        }
    }

    fn reigns(&self, timeline: &Timeline, now_ms: u64) -> Vec<ShownReign> {
        let at = |ms: u64| {
            let at = self.zero + jiff::SignedDuration::from_millis(signed(ms));
            at.strftime(TIME_OF_DAY).to_string()
        };
        let reign = |entry: Entry| ShownReign {
            from: at(entry.from_ms),
            until: entry.until_ms.map(at),
            for_ms: entry.until_ms.unwrap_or(now_ms).saturating_sub(entry.from_ms),
            entry,
        };
        timeline.entries().into_iter().map(reign).collect()
    }
}

fn signed(ms: u64) -> i64 {
    i64::try_from(ms).unwrap_or(i64::MAX)
}

/// Formats the exit status of a daemon in a few characters.
fn how(status: ExitStatus) -> String {
    match (status.code(), status.signal()) {
        (Some(code), _) => format!("status {code}"),
        (None, Some(signal)) => format!("signal {signal}"),
        (None, None) => status.to_string(),
    }
}

/// Short enough to appear immediate.
const DRAW_EVERY_MS: u8 = 100;
/// More than any screen shows.
const MOST_SAID: usize = 20;
