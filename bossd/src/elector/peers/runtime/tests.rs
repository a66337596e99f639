use std::future::poll_fn;

use super::*;
use crate::testing::{alone, waits};

const HOUR: Duration = Duration::from_secs(3_600);

fn ms(count: u64) -> Duration {
    Duration::from_millis(count)
}

fn runtime() -> QuicRuntime {
    QuicRuntime::new().expect("a timer")
}

/// Returns a timer that waits in the queue.
fn waiting(runtime: &QuicRuntime, at: Instant) -> Pin<Box<dyn AsyncTimer>> {
    let mut timer = runtime.new_timer(at);
    let _ = timer.as_mut().poll(&mut Context::from_waker(Waker::noop()));
    timer
}

/// Waits in a task of its own, which only the timer can wake.
async fn fired(mut timer: Pin<Box<dyn AsyncTimer>>) -> Instant {
    let task = tokio::spawn(async move {
        poll_fn(|context| timer.as_mut().poll(context)).await;
        Instant::now()
    });
    let ended = tokio::time::timeout(Duration::from_secs(60), task).await;
    ended.expect("the timer has fired").expect("no panic")
}

#[test]
fn a_timer_that_was_moved_does_not_wake_the_thread_at_the_old_time() {
    alone(|| {
        let waits = waits(async {
            let (runtime, begun) = (runtime(), Instant::now());
            let mut timer = waiting(&runtime, begun + ms(10));
            timer.as_mut().reset(begun + HOUR);
            assert!(timer.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_pending());
            clock::pause(Span::from_millis(40)).await.expect("a timer");
        });
        assert!(waits <= 1, "only until the pause is over: {waits}");
    });
}

#[tokio::test]
async fn a_timer_that_was_moved_fires_at_the_new_time() {
    let runtime = runtime();
    // The last move is too small to set the alarm anew.
    for (old, new) in [(HOUR, ms(5)), (ms(5), ms(40)), (ms(20), ms(20) + EARLY)] {
        let begun = Instant::now();
        let mut timer = waiting(&runtime, begun + old);
        timer.as_mut().reset(begun + new);
        assert!(fired(timer).await >= begun + new);
    }
}

#[tokio::test]
async fn each_of_many_timers_fires_and_none_too_early() {
    let (runtime, begun) = (runtime(), Instant::now());
    let _last = waiting(&runtime, begun + HOUR);
    // Many have the same time.
    let ends = (0..200).map(|number| begun + ms(number * 7 % 30));
    let timers: Vec<_> = ends.map(|at| (at, tokio::spawn(fired(runtime.new_timer(at))))).collect();
    for (at, timer) in timers {
        assert!(timer.await.expect("no panic") >= at);
    }
    assert_eq!(runtime.timers.queue().waiting.len(), 1);
}

#[tokio::test]
async fn a_timer_fires_after_the_one_before_it_was_dropped() {
    let (runtime, begun) = (runtime(), Instant::now());
    let first = waiting(&runtime, begun + ms(20));
    let second = waiting(&runtime, begun + ms(20) + EARLY);
    drop(first);
    assert!(runtime.timers.queue().waiting.len() <= 1);
    assert!(fired(second).await >= begun + ms(20) + EARLY);
}

#[tokio::test]
async fn a_runtime_that_is_dropped_closes_its_alarm() {
    let timers = Arc::downgrade(&runtime().timers);
    tokio::task::yield_now().await;
    assert_eq!(timers.strong_count(), 0);
}

/// Returns how often each heartbeat sets the alarm. `moves` are the times to which QUIC moves the timers
/// of all connections in one heartbeat, in ms from its beginning.
fn calls(connections: usize, moves: [u64; 2]) -> usize {
    let (mut queue, mut places, begun) =
        (Queue::default(), vec![None; connections], Instant::now());
    let mut heartbeat = |at: Instant| {
        let mut calls = 0;
        for due in moves.map(|it| at + ms(it)) {
            for place in &mut places {
                *place = Some(queue.enter(*place, due, Waker::noop()));
                calls += usize::from(queue.new_alarm(*place).is_some());
                assert!(queue.armed.is_some_and(|armed| at < armed && armed <= due));
            }
        }
        calls
    };
    heartbeat(begun);
    heartbeat(begun + ms(80))
}

#[test]
fn a_follower_sets_the_alarm_once_and_a_boss_twice_if_its_answers_arrive_together() {
    // The late acknowledgement of what has arrived, and the probe for what was sent.
    let (received, sent) = (110, 117);
    assert_eq!(calls(1, [received, sent]), 1);
    for followers in [1, 2, 30] {
        assert_eq!(calls(followers, [sent, received]), 2, "{followers}");
    }
}

#[test]
fn the_alarm_is_not_early_for_a_timer_that_has_not_moved() {
    let (mut queue, begun) = (Queue::default(), Instant::now());
    queue.enter(None, begun + ms(113), Waker::noop());
    let mut place = None;
    for (due, alarm) in [(110, 110), (117, 113)] {
        place = Some(queue.enter(place, begun + ms(due), Waker::noop()));
        assert_eq!(queue.new_alarm(place), Some(begun + ms(alarm)));
    }
}
