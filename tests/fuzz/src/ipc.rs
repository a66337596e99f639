//! Fuzzes the channel between elector and executor. The executor has privileges and the elector
//! uses the network, so the permit machine must keep its rules whatever an elector sends.

use std::pin::pin;
use std::task::{Context, Poll, Waker};

use bossd::ipc::{self, ToElector, ToExecutor};
use election::{Epoch, Executor, Marker, Moment, Span};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::draw::Draw;

/// Any bytes: the first selects the direction, the rest is the content of the channel.
pub fn run(bytes: &[u8]) {
    let mut draw = Draw::new(bytes);
    let to_elector = draw.flag();
    let mut rest = draw.rest();
    if to_elector {
        while let Some(message) = read::<ToElector>(&mut rest) {
            comes_back(&message);
            if let ToElector::Report(word) = message {
                let _ = election::ExecutorReport::from(word);
            }
        }
    } else {
        obey(rest);
    }
}

/// Handles the messages of a channel as the executor does, until the channel ends.
fn obey(mut rest: &[u8]) {
    let mut now = Moment { boot: 5_000_000_000, raw: 4_000_000_000 };
    let (fence, escalation) = (Span::from_millis(800), Span::from_millis(200));
    let mut machine =
        Executor::start(now, Marker::Missing, None, fence, escalation, Span::from_secs(30));
    machine.handle_channel_opened();
    while let Some(message) = read::<ToExecutor>(&mut rest) {
        comes_back(&message);
        now = now.plus(Span::from_millis(10));
        let last = machine.last_epoch();
        match message {
            ToExecutor::Promote { permit, .. } => machine.handle_permit(now, permit.into()),
            ToExecutor::Extend { epoch, until } => {
                machine.handle_extend(now, Epoch(epoch), until.into());
            }
            ToExecutor::Demote { epoch, .. } => machine.handle_demote(now, Epoch(epoch)),
            ToExecutor::Revoke { epoch, .. } => machine.handle_revoke(now, Epoch(epoch)),
            ToExecutor::Serving
            | ToExecutor::StateOpened(_)
            | ToExecutor::Follow { .. }
            | ToExecutor::Reassert { .. }
            | ToExecutor::Status(_)
            | ToExecutor::Known { .. }
            | ToExecutor::Reload { .. }
            | ToExecutor::Token { .. }
            | ToExecutor::Taken(_)
            | ToExecutor::Fence(_)
            | ToExecutor::MaySleep
            | ToExecutor::OwnKind(_)
            | ToExecutor::CannotStart(_)
            | ToExecutor::LookUp { .. }
            | ToExecutor::Members { .. }
            | ToExecutor::Renewal(_)
            | ToExecutor::Task { .. }
            | ToExecutor::Message(_)
            | ToExecutor::Role(_)
            | ToExecutor::CopySettings(_)
            | ToExecutor::Store { .. }
            | ToExecutor::Left => {}
        }
        assert!(machine.last_epoch() >= last, "9.4: the epoch fell");
        if let Some(permit) = machine.permit() {
            let live = !permit.until.over_when_either(now);
            assert!(live || !machine.may_act(now, permit.epoch), "9.7: acts without a permit");
        }
        while machine.next_order().is_some() {}
    }
    machine.handle_channel_closed(now);
    assert!(
        machine.permit().is_none_or(|permit| !machine.may_act(now, permit.epoch)),
        "X2: acts on after the channel's end"
    );
}

/// Reads from memory, which never blocks.
fn read<T: DeserializeOwned>(stream: &mut &[u8]) -> Option<T> {
    let mut reading = pin!(ipc::read(stream));
    match reading.as_mut().poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(message) => message,
        Poll::Pending => panic!("a slice never waits"),
    }
}

fn comes_back<T: Serialize + DeserializeOwned>(message: &T) {
    let frame = ipc::to_frame(message);
    let again: T = read(&mut frame.as_slice()).expect("what is said is understood");
    assert_eq!(ipc::to_frame(&again), frame);
}
