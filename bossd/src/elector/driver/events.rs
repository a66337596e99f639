//! Waits for the next event of the loop. Nearly all events come from peers. The other sources are polled
//! only after one of them has woken the loop, because a heartbeat would otherwise poll each of them twice.

use std::future::poll_fn;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, Wake, Waker};

use tokio::signal::unix::Signal;
use tokio::sync::mpsc;

use super::Driver;
use super::apply_reload::CheckedFiles;
use crate::elector::control::{ReloadRequest, Request};
use crate::elector::peers::PeerEvent;
use crate::elector::store::StoreNews;
use crate::ipc::ToElector;
use crate::state::directory::StorageEvent;

pub(super) enum DriverEvent {
    Peer(PeerEvent),
    /// `None` if the executor has ended.
    Executor(Option<ToElector>),
    Storage(StorageEvent),
    Operator(Request),
    Reload(ReloadRequest),
    Checked(CheckedFiles),
    CleanedUp(bool),
    Store(StoreNews),
    Time,
}

/// The sources that only the running loop has.
pub(super) struct EventSources {
    executor: mpsc::Receiver<ToElector>,
    life: Signal,
    cleanings: mpsc::UnboundedReceiver<bool>,
    before_peers: Seldom,
    after_peers: Seldom,
}

impl EventSources {
    pub(super) fn new(
        executor: mpsc::Receiver<ToElector>,
        life: Signal,
        cleanings: mpsc::UnboundedReceiver<bool>,
    ) -> Self {
        let (before_peers, after_peers) = Default::default();
        Self { executor, life, cleanings, before_peers, after_peers }
    }
}

impl Driver {
    /// Returns the event of the first source in this order that has one. No source may be replaced while
    /// the loop runs: the new one would not wake it.
    pub(super) async fn next_event(&mut self, sources: &mut EventSources) -> DriverEvent {
        let EventSources { executor, life, cleanings, before_peers, after_peers } = sources;
        let has_executor = !self.background.executor_gone;
        poll_fn(|context| {
            let urgent = |context: &mut Context<'_>| {
                ready(self.alarm.poll_fired(context))
                    .map(|_| DriverEvent::Time)
                    .or_else(|| sent(self.storage_events.poll_recv(context), DriverEvent::Storage))
                    .or_else(|| sent(self.store.poll_news(context), DriverEvent::Store))
                    .or_else(|| has_executor.then(|| of_executor(executor, life, context))?)
            };
            let patient = |context: &mut Context<'_>| {
                sent(cleanings.poll_recv(context), DriverEvent::CleanedUp)
                    .or_else(|| {
                        sent(self.reloading.checked.poll_recv(context), DriverEvent::Checked)
                    })
                    .or_else(|| sent(self.reloads.poll_recv(context), DriverEvent::Reload))
                    .or_else(|| sent(self.operators.poll_recv(context), DriverEvent::Operator))
            };
            before_peers
                .poll(context, urgent)
                .or_else(|| sent(self.peer_events.poll_recv(context), DriverEvent::Peer))
                .or_else(|| after_peers.poll(context, patient))
                .map_or(Poll::Pending, Poll::Ready)
        })
        .await
    }
}

fn of_executor(
    channel: &mut mpsc::Receiver<ToElector>,
    life: &mut Signal,
    context: &mut Context<'_>,
) -> Option<DriverEvent> {
    ready(channel.poll_recv(context))
        .or_else(|| ready(life.poll_recv(context)).map(|_| None))
        .map(DriverEvent::Executor)
}

/// Returns the message of a channel as an event. A channel that is closed has none.
fn sent<T>(polled: Poll<Option<T>>, event: fn(T) -> DriverEvent) -> Option<DriverEvent> {
    ready(polled)?.map(event)
}

fn ready<T>(polled: Poll<T>) -> Option<T> {
    match polled {
        Poll::Ready(value) => Some(value),
        Poll::Pending => None,
    }
}

/// A group of sources that seldom have an event. They get a waker of their own.
#[derive(Default)]
struct Seldom(Option<Arc<GroupWaker>>);

struct GroupWaker {
    /// A source of the group may have an event.
    is_due: AtomicBool,
    task: Waker,
}

impl Seldom {
    /// Calls `sources` unless it has found nothing before, and none of them has woken the task since.
    fn poll<T>(
        &mut self,
        context: &Context<'_>,
        sources: impl FnOnce(&mut Context<'_>) -> Option<T>,
    ) -> Option<T> {
        self.0.take_if(|group| !group.task.will_wake(context.waker()));
        let group = self.0.get_or_insert_with(|| {
            Arc::new(GroupWaker { is_due: true.into(), task: context.waker().clone() })
        });
        if !group.is_due.swap(false, Ordering::AcqRel) {
            return None;
        }
        let event = sources(&mut Context::from_waker(&Arc::clone(group).into()))?;
        // This source has not kept the waker, and those after it were not polled.
        group.is_due.store(true, Ordering::Release);
        Some(event)
    }
}

impl Wake for GroupWaker {
    fn wake(self: Arc<Self>) {
        self.is_due.store(true, Ordering::Release);
        self.task.wake_by_ref();
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::sync::atomic::AtomicUsize;

    use super::*;

    /// A task that counts how often it was woken.
    #[derive(Default)]
    struct Task(AtomicUsize);

    impl Wake for Task {
        fn wake(self: Arc<Self>) {
            self.0.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// A group with one channel.
    struct Group {
        seldom: Seldom,
        source: mpsc::UnboundedReceiver<u8>,
    }

    impl Group {
        fn new() -> (mpsc::UnboundedSender<u8>, Self) {
            let (sender, source) = mpsc::unbounded_channel();
            (sender, Self { seldom: Seldom::default(), source })
        }

        /// Returns the event, and whether the channel was polled.
        fn poll(&mut self, task: &Waker) -> (Option<u8>, bool) {
            let is_polled = Cell::new(false);
            let event = self.seldom.poll(&Context::from_waker(task), |context| {
                is_polled.set(true);
                ready(self.source.poll_recv(context))?
            });
            (event, is_polled.get())
        }
    }

    #[test]
    fn a_group_is_polled_only_from_a_wake_up_until_it_is_empty() {
        let task = Arc::new(Task::default());
        let waker = Arc::clone(&task).into();
        let (sender, mut group) = Group::new();
        for round in 1..=2 {
            assert_eq!(group.poll(&waker), (None, true));
            assert_eq!(group.poll(&waker), (None, false));
            for event in [7, 8] {
                sender.send(event).expect("it is open");
            }
            assert_eq!(task.0.load(Ordering::Relaxed), round);
            assert_eq!(group.poll(&waker), (Some(7), true));
            assert_eq!(group.poll(&waker), (Some(8), true), "it came without a wake-up");
        }
    }

    #[test]
    fn a_group_wakes_the_task_that_has_polled_it_last() {
        let tasks = [(); 2].map(|()| Arc::new(Task::default()));
        let (sender, mut group) = Group::new();
        for task in &tasks {
            assert_eq!(group.poll(&Arc::clone(task).into()), (None, true));
        }
        sender.send(7).expect("it is open");
        assert_eq!(tasks.map(|task| task.0.load(Ordering::Relaxed)), [0, 1]);
    }

    #[test]
    fn a_wake_up_during_the_poll_is_not_lost() {
        let waker = Arc::new(Task::default()).into();
        let (mut group, context) = (Seldom::default(), Context::from_waker(&waker));
        let only_rings = |context: &mut Context<'_>| {
            context.waker().wake_by_ref();
            None::<u8>
        };
        assert_eq!(group.poll(&context, only_rings), None);
        assert_eq!(group.poll(&context, |_| Some(7)), Some(7));
    }
}
