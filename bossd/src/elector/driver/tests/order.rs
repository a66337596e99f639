//! The order in which the loop takes its events. Busy peers must not delay the timer, the disk or the
//! executor, and nothing else may delay the peers.

use std::future::poll_fn;
use std::pin::pin;
use std::task::Poll;

use tokio::signal::unix::{SignalKind, signal};

use super::*;

#[tokio::test]
async fn the_timer_the_disk_and_the_executor_come_before_the_peers_and_a_clean_up_after_them() {
    let (mut driver, _messages, _directory) = restarted_beta();
    let ((disk, storage), (cleaned, cleanings)) =
        (mpsc::unbounded_channel(), mpsc::unbounded_channel());
    let (peers, peer_events) = mpsc::channel(1);
    (driver.storage_events, driver.peer_events) = (storage, peer_events);
    let (executor, messages) = mpsc::channel(1);
    let life = signal(SignalKind::user_defined2()).expect("a signal");
    let mut sources = EventSources::new(messages, life, cleanings);
    // Waits until the timer wakes this task, without taking its event.
    let mut is_set = false;
    poll_fn(|context| {
        if std::mem::replace(&mut is_set, true) {
            return Poll::Ready(());
        }
        assert!(pin!(driver.next_event(&mut sources)).poll(context).is_pending());
        driver.alarm.set(Moment::default()).expect("a valid time");
        Poll::Pending
    })
    .await;

    cleaned.send(true).expect("it is open");
    let peer = PeerEvent::Connected { peer: "alpha".to_owned(), incarnation: 1 };
    assert!(peers.try_send(peer).is_ok());
    drop(executor);
    disk.send(StorageEvent::Shortage(None)).expect("it is open");

    assert!(matches!(driver.next_event(&mut sources).await, DriverEvent::Time));
    assert!(matches!(driver.next_event(&mut sources).await, DriverEvent::Storage(_)));
    assert!(matches!(driver.next_event(&mut sources).await, DriverEvent::Executor(None)));
    driver.background.executor_gone = true;
    assert!(matches!(driver.next_event(&mut sources).await, DriverEvent::Peer(_)));
    assert!(matches!(driver.next_event(&mut sources).await, DriverEvent::CleanedUp(true)));
}
