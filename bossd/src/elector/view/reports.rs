//! Composes a status when something has changed, and reports it: to the log, the service manager,
//! the other members and the saved history. This happens on the control thread. The election's thread
//! publishes the facts, and composes no status itself.

use std::sync::Arc;

use election::{Moment, Span};
use tokio::sync::{Notify, watch};

use super::one_line::one_line;
use super::outlook::Outlook;
use super::picture::{HistoryRevision, Picture};
use crate::clock;
use crate::elector::peers::health::Health;
use crate::ipc::{self, ToExecutor};
use crate::state::directory::HistoryFile;

/// How often the status line is repeated, because a message may be lost. Each message wakes the
/// executor and the service manager.
const LINE_AGAIN: Span = Span::from_secs(10);

/// The side of the election's thread.
pub struct Reports {
    /// Asks for a report of the latest picture.
    pub news: Arc<Notify>,
    /// This node's health for the other members, or `None` before the first report.
    pub health: watch::Receiver<Option<Health>>,
    /// The latest picture whose status was composed.
    pub composed: watch::Receiver<Option<Arc<Picture>>>,
}

/// The side of the control thread.
pub struct Reporter {
    news: Arc<Notify>,
    pictures: watch::Receiver<Arc<Picture>>,
    health: watch::Sender<Option<Health>>,
    composed: watch::Sender<Option<Arc<Picture>>>,
    executor: ipc::Sender<ToExecutor>,
    outlook: Outlook,
    /// The last status line for the service manager, and its time.
    line: (String, Moment),
    history: HistoryFile,
    saved: HistoryRevision,
}

/// Creates both sides.
pub fn reports(
    pictures: watch::Receiver<Arc<Picture>>,
    executor: ipc::Sender<ToExecutor>,
    history: HistoryFile,
) -> (Reports, Reporter) {
    let news = Arc::new(Notify::new());
    let (health, latest) = watch::channel(None);
    let (composed, latest_composed) = watch::channel(None);
    let (outlook, line) = (Outlook::new(clock::now()), (String::new(), Moment::default()));
    let saved = pictures.borrow().history_revision();
    let reporter = Reporter {
        news: news.clone(),
        pictures,
        health,
        composed,
        executor,
        outlook,
        line,
        history,
        saved,
    };
    (Reports { news, health: latest, composed: latest_composed }, reporter)
}

impl Reporter {
    /// Reports until it is dropped. If several pictures were published meanwhile, only the latest
    /// is reported.
    pub async fn run(mut self) {
        loop {
            self.news.notified().await;
            // Not borrowed for longer, because the election's thread would wait for that.
            let picture = self.pictures.borrow().clone();
            self.report(clock::now(), &picture);
        }
    }

    fn report(&mut self, now: Moment, picture: &Arc<Picture>) {
        let status = picture.status();
        self.outlook.look(now, status);
        let line = one_line(status);
        let is_due = self.line.0 != line || self.line.1.plus(LINE_AGAIN).over_when_either(now);
        // A line that was dropped is due again in the next report.
        if is_due && self.executor.send_if_idle(ToExecutor::Status(line.clone())) {
            self.line = (line, now);
        }
        let health = Some(picture.health());
        if *self.health.borrow() != health {
            self.health.send_replace(health);
        }
        let revision = picture.history_revision();
        if std::mem::replace(&mut self.saved, revision) != revision {
            self.history.set(picture.saved_history());
        }
        self.composed.send_replace(Some(picture.clone()));
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::net::UnixStream;

    use super::*;
    use crate::elector::view::explain::tests::{background, snapshot};
    use crate::ipc::ToElector;

    #[tokio::test]
    async fn a_change_is_reported_to_the_service_manager_and_the_other_members() {
        let mut background = background(Ok(()));
        let picture = background.paint(clock::now(), snapshot(), Vec::new());
        let (pictures, latest) = watch::channel(Arc::new(picture));
        let (ours, theirs) = UnixStream::pair().expect("a pair");
        let (executor, _) = ipc::channel::<ToExecutor, ToElector>(ours).expect("a channel");
        let (_, messages) = ipc::channel::<ToElector, ToExecutor>(theirs).expect("a channel");
        let mut messages = messages.into_queue();
        let (mut reports, reporter) = reports(latest, executor, HistoryFile::default());
        tokio::spawn(reporter.run());
        for (why, is_ready) in [(Ok(()), true), (Err("20-db has no first line".to_owned()), false)]
        {
            background.hooks.ready = why;
            let picture = background.paint(clock::now(), snapshot(), Vec::new());
            pictures.send_replace(Arc::new(picture));
            reports.news.notify_one();
            reports.health.changed().await.expect("the reporter runs");
            let health = reports.health.borrow().clone().expect("reported");
            assert_eq!(health.ready, is_ready, "{health:?}");
        }
        let Some(ToExecutor::Status(line)) = messages.recv().await else { panic!("no line") };
        assert!(line.starts_with("follower; alpha is boss"), "{line}");
    }

    #[tokio::test]
    async fn a_status_line_that_was_dropped_stays_due() {
        let mut background = background(Ok(()));
        let picture = Arc::new(background.paint(clock::now(), snapshot(), Vec::new()));
        let (_pictures, latest) = watch::channel(Arc::clone(&picture));
        let (ours, _theirs) = UnixStream::pair().expect("a pair");
        let (executor, _) = ipc::channel::<ToExecutor, ToElector>(ours).expect("a channel");
        // The task that writes the queue does not run before this test waits.
        while executor.send_if_idle(ToExecutor::MaySleep) {}
        let (_reports, mut reporter) = reports(latest, executor, HistoryFile::default());
        reporter.report(clock::now(), &picture);
        assert!(reporter.line.0.is_empty(), "the executor never got it");
    }
}
