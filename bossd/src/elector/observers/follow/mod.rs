//! The side of the observer: keeps it attached to two members, and gives their news to the driver.

pub mod link;
pub mod merged;
pub mod places;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use control::model::{Alarm, CheckState, Level};
use election::{ClusterId, Moment, Span};
use tokio::sync::{mpsc, watch};
use tokio::task::AbortHandle;
use tracing::{info, warn};

use self::link::{Heard, Link};
use self::merged::Merged;
use self::places::{Ending, Places};
use super::wire::{Report, cut_trouble, kind};
use super::{Beginning, Own};
use crate::elector::look_ups::LookUps;
use crate::elector::peers::PeerEvent;
use crate::elector::peers::wire::kind::SAY;
use crate::elector::view::checks::of_it;
use crate::elector::view::picture::Picture;
use crate::elector::view::posture::ends;
use crate::{clock, journal};

/// Part of the alarm of an observer without a connection.
pub const DETACHED: &str = "attached to no member of the cluster";
/// The messages of both connections that can wait.
const WAITING: usize = 64;
/// A member that sends without end must not keep back the heartbeat.
const MOST_BEFORE_BEAT: usize = 1_024;
/// How often an observer without a connection looks whether another attempt is due.
const SOON: Span = Span::from_millis(100);
/// A member that is late, or whose host is lost, names an earlier leader for less than this.
const AHEAD: Span = Span::from_secs(30);

/// What the status shows.
#[derive(Debug, Default)]
pub struct Following(Mutex<Attachments>);

/// The members to which this observer is attached, and why the last attempt has failed.
#[derive(Debug, Default, Clone)]
struct Attachments {
    to: Vec<String>,
    trouble: Option<String>,
    /// The state of this observer has been newer than the leader's for long.
    is_ahead: bool,
}

impl Following {
    /// Returns a remark for the status.
    pub fn note(&self) -> Option<String> {
        let shown = self.lock().clone();
        let to = shown.to.join(" and ");
        let trouble = shown.trouble.filter(|_| shown.to.len() == 1);
        let only = trouble.map_or_default(|why| format!(", but not to {why}"));
        (!to.is_empty()).then(|| {
            format!("this server is not a member: as an observer, it is attached to {to}{only}")
        })
    }

    /// Returns the problem if this observer is attached to no member, or cannot follow their leader.
    pub fn alarm(&self, me: &str) -> Option<Alarm> {
        let shown = self.lock().clone();
        if shown.is_ahead && !shown.to.is_empty() {
            let text = format!(
                "{me} cannot follow the leader, because it has followed another cluster with this \
                 name: restart bossd there with an empty state directory"
            );
            return Some(Alarm { level: Level::Degraded, text });
        }
        let why = shown.trouble.as_deref().unwrap_or("its first attempt has no answer yet");
        let text = format!("{me} is {DETACHED}, and hears of no new boss: {why}");
        shown.to.is_empty().then_some(Alarm { level: Level::Degraded, text })
    }

    fn lock(&self) -> MutexGuard<'_, Attachments> {
        // A panic aborts the process, so the data behind this lock is always consistent.
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

pub struct Follower {
    own: Own,
    look_ups: LookUps,
    events: mpsc::Sender<PeerEvent>,
    shown: Arc<Following>,
    places: Places,
    merged: Merged,
    /// The voters in cluster.toml with their addresses, until the state is that of a present leader. The voters
    /// on the disk may all have been replaced while this server was off, and one that was cut off may not know.
    listed: BTreeMap<String, String>,
    links: BTreeMap<String, MemberConnection>,
    inbox: mpsc::Receiver<(String, Heard)>,
    outbox: mpsc::Sender<(String, Heard)>,
    next_beat: Moment,
    /// A member has sent something since the last heartbeat.
    has_news: bool,
    /// Messages of operators wait for the heartbeat, because the hooks for a new boss would end theirs.
    said: Vec<PeerEvent>,
    trouble: Option<String>,
    ahead_since: Option<Moment>,
}

struct MemberConnection {
    task: AbortHandle,
    report: watch::Sender<Report>,
}

impl Follower {
    pub fn new(own: Own, beginning: Beginning, shown: Arc<Following>) -> Self {
        let Beginning { state, listed, look_ups, events } = beginning;
        let listed = merged::voters(&listed).map(|(name, address)| (name.to_owned(), address));
        let listed: BTreeMap<_, _> = listed.collect();
        let (now, cluster) = (clock::now(), own.cluster_ids.first().copied().unwrap_or_default());
        let merged =
            Merged::new(own.me.clone(), own.incarnation, ClusterId(cluster), (*state).clone());
        let mut places = Places::new(own.me.as_str(), now);
        places.set_voters(merged.voters().map(|(name, _)| name), listed.keys().map(String::as_str));
        let (outbox, inbox) = mpsc::channel(WAITING);
        Self {
            own,
            look_ups,
            events,
            shown,
            places,
            merged,
            listed,
            links: BTreeMap::new(),
            inbox,
            outbox,
            next_beat: now,
            has_news: false,
            said: Vec::new(),
            trouble: None,
            ahead_since: None,
        }
    }

    /// Runs until the driver ends.
    pub async fn run(mut self) {
        let mut composed = self.own.composed.clone();
        while !self.events.is_closed() {
            if let Some(member) = self.places.in_minority(clock::now()) {
                self.end(&member, Ending::NoLeader, "it knows no leader; another voter may").await;
            }
            let overdue = self.merged.overdue(clock::now());
            self.tell(overdue.into_iter().collect()).await;
            if self.has_news || self.next_beat.over_when_either(clock::now()) {
                self.catch_up().await;
                self.beat().await;
                self.look_at_term(clock::now());
            }
            self.dial();
            let left = self.next_beat.left_until_either(clock::now());
            let left = if self.places.is_alone() { left.min(SOON) } else { left };
            tokio::select! {
                Some((member, heard)) = self.inbox.recv() => self.take(&member, heard).await,
                changed = composed.changed() => {
                    if changed.is_err() {
                        return;
                    }
                    let picture = composed.borrow_and_update().clone();
                    self.trouble = picture.and_then(|picture| trouble(&picture));
                    self.report();
                }
                _ = clock::pause(left) => {}
            }
        }
    }

    /// Notices a state that is ahead of the cluster. Terms come from the wall clock, so a cluster that was
    /// founded by mistake can have a higher one.
    fn look_at_term(&mut self, now: Moment) {
        self.ahead_since = self.merged.is_ahead().then(|| self.ahead_since.unwrap_or(now));
        let is_ahead = self.ahead_since.is_some_and(|it| it.plus(AHEAD).over_when_both(now));
        if !std::mem::replace(&mut self.shown.lock().is_ahead, is_ahead) && is_ahead {
            warn!(
                message_id = journal::DETACHED,
                "the leader has a lower term than this observer: restart bossd with an empty state directory"
            );
        }
    }

    /// Connects to the next member if that is due.
    fn dial(&mut self) {
        let (now, random) = (clock::now(), crate::elector::seed());
        let Some(member) = self.places.due(now, random) else { return };
        let voter = self.merged.voters().find(|(name, _)| *name == member);
        let listed = self.listed.get(&member).cloned();
        let mut addresses: Vec<_> = voter.map(|it| it.1).into_iter().chain(listed).collect();
        addresses.dedup();
        let is_first = self.places.is_alone();
        let (report, reports) = watch::channel(Report { is_first, trouble: self.trouble.clone() });
        let link = Link {
            own: self.own.clone(),
            look_ups: self.look_ups.clone(),
            member: member.clone(),
            addresses,
            has: self.merged.has(),
            report: reports,
            heard: self.outbox.clone(),
        };
        let task = tokio::spawn(link.run()).abort_handle();
        self.links.insert(member, MemberConnection { task, report });
    }

    /// Takes all that has arrived. After a pause of this host, the hooks must not follow each boss of
    /// that time.
    async fn catch_up(&mut self) {
        for _ in 0..MOST_BEFORE_BEAT {
            if self.inbox.is_empty() {
                // The connections read their sockets meanwhile.
                tokio::task::yield_now().await;
            }
            let Ok((member, heard)) = self.inbox.try_recv() else { return };
            self.take(&member, heard).await;
        }
    }

    async fn take(&mut self, member: &str, heard: Heard) {
        // The rest of a connection that was given up.
        if !self.links.contains_key(member) {
            return;
        }
        match heard {
            Heard::Attached { incarnation } => self.attached(member, incarnation).await,
            Heard::News(frame) => {
                let is_state = frame.kind == kind::STATE;
                if [kind::LEADER, kind::NO_LEADER].contains(&frame.kind) {
                    self.places.heard(clock::now(), member, frame.kind == kind::LEADER);
                }
                match self.merged.hear(clock::now(), member, frame) {
                    Ok(mut events) => {
                        self.said.extend(events.extract_if(.., |event| is_said(event)));
                        self.tell(events).await;
                    }
                    Err(error) => {
                        return self.end(member, Ending::Other, &format!("it sent {error}")).await;
                    }
                }
                if self.merged.is_listed() {
                    return self.end(member, Ending::Other, "this server is a member now").await;
                }
                if !self.listed.is_empty() && self.merged.is_current() {
                    self.listed.clear();
                    self.follow_voters().await;
                } else if is_state && self.merged.has().is_some() {
                    self.follow_voters().await;
                }
                self.has_news = true;
            }
            Heard::Ended(ending, why) => self.end(member, ending, &why).await,
        }
    }

    /// Uses the voters of the state that a member has sent, and those that are still `listed`.
    async fn follow_voters(&mut self) {
        let (voters, spare) = (self.merged.voters().map(|(name, _)| name), self.listed.keys());
        for other in self.places.set_voters(voters, spare.map(String::as_str)) {
            self.end(&other, Ending::Other, "it has no vote any more").await;
        }
        let is_of_a_voter =
            |why: &str| self.merged.voters().any(|(name, _)| why.starts_with(&format!("{name}: ")));
        if !self.places.is_alone() {
            self.shown.lock().trouble.take_if(|why| !is_of_a_voter(why));
        }
    }

    async fn attached(&mut self, member: &str, incarnation: u128) {
        info!("attached to {member}");
        let event = self.merged.attached(member, incarnation);
        self.tell(vec![event]).await;
        let surplus = self.places.attached(clock::now(), member, crate::elector::seed());
        if let Some(other) = surplus {
            info!("detached from {other}: {member} is preferred");
            if let Some(connection) = self.links.remove(&other) {
                connection.task.abort();
            }
            let reason = format!("{other} is not needed any more");
            let events = self.merged.lost(clock::now(), &other, reason);
            self.tell(events).await;
        }
        self.show(None);
    }

    async fn end(&mut self, member: &str, ending: Ending, why: &str) {
        if let Some(connection) = self.links.remove(member) {
            connection.task.abort();
        }
        self.places.ended(clock::now(), member, ending, crate::elector::seed());
        let reason = format!("{member}: {why}");
        if self.merged.is_attached(member) {
            info!("detached from {reason}");
        }
        let events = self.merged.lost(clock::now(), member, reason.clone());
        self.tell(events).await;
        self.show(Some(reason));
    }

    /// Updates the status and the reports to the members, after a change of the connections.
    fn show(&mut self, trouble: Option<String>) {
        let to: Vec<String> = self.places.working().cloned().collect();
        let mut shown = self.shown.lock();
        let is_known = shown.to.is_empty() && shown.trouble.is_some();
        if let Some(why) = trouble.as_ref().filter(|_| to.is_empty() && !is_known) {
            warn!(message_id = journal::DETACHED, "{DETACHED}: {why}");
        }
        (shown.to, shown.trouble) = (to, trouble);
        drop(shown);
        self.report();
    }

    /// Tells each member whether it is the first choice, and what is wrong here.
    fn report(&self) {
        let first = self.places.working().next();
        for (member, connection) in &self.links {
            let is_first = first.is_none_or(|first| first == member);
            let report = Report { is_first, trouble: self.trouble.clone() };
            connection.report.send_if_modified(|last| {
                let is_new = *last != report;
                *last = report;
                is_new
            });
        }
    }

    /// Passes a heartbeat of the leader on, if a member knows one.
    async fn beat(&mut self) {
        self.next_beat = clock::now().plus(self.merged.every());
        let beat = self.merged.beat();
        // The right to a role refers to the heartbeat before, which may be old or of another leader.
        let second = std::mem::take(&mut self.has_news).then(|| self.merged.beat()).flatten();
        let said = std::mem::take(&mut self.said);
        self.tell(beat.into_iter().chain(second).chain(said).collect()).await;
    }

    async fn tell(&self, events: Vec<PeerEvent>) {
        for event in events {
            // This fails if the driver has ended.
            let _ = self.events.send(event).await;
        }
    }
}

fn is_said(event: &PeerEvent) -> bool {
    matches!(event, PeerEvent::Received { frame, .. } if frame.kind == SAY)
}

/// Returns the worst problem of this server, for the members.
fn trouble(picture: &Picture) -> Option<String> {
    let health = picture.health();
    let worst = health.alarms.iter().max_by_key(|alarm| alarm.is_unsafe);
    let text = worst.map(|alarm| alarm.text.clone());
    let of_check = || {
        let status = picture.status();
        let checks = &status.member(&status.node)?.checks;
        checks.iter().find(|check| check.state == CheckState::Failing).map(of_it)
    };
    let of_certificate = || ends(picture.status()).into_iter().next().map(|end| end.text);
    let text = text.or_else(of_check).or_else(of_certificate)?;
    Some(cut_trouble(&text))
}
