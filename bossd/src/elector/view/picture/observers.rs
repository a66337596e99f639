//! What the status says about observers that are not members, and the latest messages of operators for
//! them.

use std::sync::Arc;

use control::model;
use election::Members;

use super::Background;
use crate::config::is_own_copy;
use crate::elector::observers::Observers;
use crate::elector::observers::attached::{ObserverList, Whereabouts, sum};
use crate::elector::observers::follow::DETACHED;
use crate::elector::peers::wire::Said;
use crate::elector::view::posture::detached;

/// The messages that observers can still get. Each picture passes on the latest ones.
const SAID: usize = 16;

impl Background {
    /// Adds up the observers of this member and those that the other members report. An observer does not
    /// know the others.
    pub(super) fn attached_observers(&self, members: &Members) -> model::Observers {
        sum(self.observer_lists(members).iter().map(|(member, list)| (member.clone(), &**list)))
    }

    /// Returns which observers are attached to these members.
    pub(in crate::elector) fn whereabouts(&self, members: &Members) -> Whereabouts {
        Whereabouts::of(self.observer_lists(members).iter().map(|(_, list)| &**list))
    }

    fn observer_lists(&self, members: &Members) -> Vec<(String, Arc<ObserverList>)> {
        let mut lists = match &self.observers {
            Observers::Accepts(attached) => vec![(self.me().to_string(), attached.told().list)],
            Observers::None | Observers::Follows(_) => Vec::new(),
        };
        for (name, _) in members.iter() {
            let bytes = self.healths.of(name).and_then(|health| health.observers.as_ref());
            let list = bytes.and_then(|bytes| ObserverList::of_bytes(bytes).ok());
            lists.extend(list.map(|list| (name.to_string(), Arc::new(list))));
        }
        lists
    }

    /// Returns the list of the observers of this member, for the others.
    pub(super) fn told_observers(&self) -> Option<Arc<[u8]>> {
        match &self.observers {
            Observers::Accepts(attached) => attached.told().bytes,
            Observers::None | Observers::Follows(_) => None,
        }
    }

    /// Returns a remark and an alarm of an observer.
    pub(super) fn following(&self, members: &Members) -> (Option<String>, Option<model::Alarm>) {
        let me = self.me();
        match &self.observers {
            Observers::Follows(following) => (following.note(), following.alarm(me.as_str())),
            _ if is_own_copy(members, me) => {
                let text = format!(
                    "{me} is {DETACHED}: its cluster.toml lists it as a member, but it has not heard \
                     that it was added. Run `bossctl member add {me} ADDRESS` on a member, or remove \
                     its section and restart bossd"
                );
                (None, Some(model::Alarm { level: model::Level::Degraded, text }))
            }
            Observers::None | Observers::Accepts(_) => (None, None),
        }
    }

    /// Returns an alarm if the member of this observer judges the cluster worse than `status` does. The
    /// member also knows the health checks, the disks and the store.
    pub(super) fn worse_verdict(&self, status: &model::Status) -> Option<model::Alarm> {
        let (member, level) = self.told_verdict.as_ref()?;
        (*level > status.posture.level && detached(status).is_none()).then(|| model::Alarm {
            level: *level,
            text: format!("{member} knows of a problem: `bossctl status` there names it"),
        })
    }

    /// Returns the latest messages of operators, newest first.
    pub(in crate::elector) fn said(&self) -> &[Said] {
        &self.said
    }

    pub(in crate::elector) fn note_said(&mut self, said: &Said) {
        if matches!(self.observers, Observers::Accepts(_)) {
            let latest = Arc::make_mut(&mut self.said);
            latest.insert(0, said.clone());
            latest.truncate(SAID);
        }
    }
}
