//! Status streams with clients that misbehave: one that stalls, one that floods and one that sends
//! garbage. Each is disconnected or answered, and the others do not wait.

use std::os::fd::AsFd;

use nix::poll::{PollFd, PollFlags, PollTimeout, poll};

use super::*;

/// Limits for a stream that sends without a pause, even if nothing has changed.
fn eager(stall: Span) -> ControlLimits {
    let always = Span::from_millis(1);
    ControlLimits { stall, stream_pause: always, stream_quiet: always, ..ControlLimits::default() }
}

fn more() -> Vec<u8> {
    let call = Call { more: true, ..Call::new("io.boss.Cluster.GetStatus", Value::Null) };
    encode(&call, MAX_MESSAGE).expect("short")
}

/// Waits until the server has closed the connection, without reading or writing.
#[track_caller]
fn expect_dropped(stream: &UnixStream) {
    let mut waits = [PollFd::new(stream.as_fd(), PollFlags::empty())];
    let timeout = PollTimeout::try_from(PATIENCE).expect("short");
    poll(&mut waits, timeout).expect("a socket can be waited for");
    let happened = waits[0].revents().expect("known");
    assert!(happened.contains(PollFlags::POLLHUP), "it is still open: {happened:?}");
}

/// Reads replies until `found` returns true.
fn read_until(stream: &mut UnixStream, mut found: impl FnMut(&[Reply]) -> bool) -> Vec<Reply> {
    let mut decoder = Decoder::new(MAX_REPLY);
    let mut replies = Vec::new();
    let mut chunk = [0_u8; 4096];
    while !found(&replies) {
        let count = stream.read(&mut chunk).expect("in time");
        assert_ne!(count, 0, "closed after {} replies", replies.len());
        decoder.push(&chunk[..count]);
        while let Some(message) = decoder.next_message().expect("short") {
            replies.push(decode(&message).expect("a reply"));
        }
    }
    replies
}

fn agreeable(bed: &mut Bed) {
    bed.elect(|request| {
        let done = Done { text: request.command.to_string(), ..Done::default() };
        request.reply.send(Ok(done)).expect("awaited");
    });
}

#[test]
fn a_client_that_stops_reading_its_stream_is_dropped() {
    let bed = Bed::new(owner(), eager(Span::from_secs(2)));
    let mut deaf = bed.raw();
    deaf.write_all(&more()).expect("written");
    // The unread data fills the socket, so the client stalls.
    expect_dropped(&deaf);
    bed.client().status().expect("others are served");
}

#[test]
fn stalled_streams_do_not_delay_other_clients() {
    let stall = Span::from_secs(15);
    let mut bed = Bed::new(owner(), eager(stall));
    agreeable(&mut bed);
    let deaf: Vec<UnixStream> = (0..40)
        .map(|_| {
            let mut deaf = bed.raw();
            deaf.write_all(&more()).expect("written");
            deaf
        })
        .collect();
    let from = now();
    let mut seen = 0;
    let watched = bed.client().watch(|_| {
        seen += 1;
        if seen == 20 { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    });
    watched.expect("a stream beside theirs");
    for _ in 0..20 {
        assert_eq!(bed.client().resume().expect("carried out").text, "resume");
        bed.client().status().expect("served");
    }
    // If another client had to wait for one of them, it would have waited for the whole time limit.
    assert!(from.elapsed(now()) < stall, "it took {}", from.elapsed(now()));
    drop(deaf);
}

#[test]
fn each_new_stream_ends_the_one_before_it() {
    const CALLS: usize = 200;
    let bed = Bed::new(owner(), ControlLimits::default());
    let mut flood = bed.raw();
    flood.write_all(&more().repeat(CALLS)).expect("written");
    // Each call ends the stream before it with a last reply that does not continue.
    let ended = |replies: &[Reply]| replies.iter().filter(|reply| !reply.continues).count();
    let replies = read_until(&mut flood, |replies| {
        ended(replies) == CALLS - 1 && replies.last().is_some_and(|last| last.continues)
    });
    assert!(replies.iter().all(|reply| reply.error.is_none()));
    bed.client().status().expect("others are served");
}

#[test]
fn garbage_in_a_stream_ends_it_and_the_connection() {
    let bed = Bed::new(owner(), ControlLimits::default());
    for garbage in [&b"\x00"[..], b"{\x00", b"GET / HTTP/1.1\r\n\r\n\x00", b"[]\x00"] {
        let mut stream = bed.raw();
        stream.write_all(&more()).expect("written");
        assert!(replies(&mut stream, 1)[0].continues);
        stream.write_all(garbage).expect("written");
        expect_closed(&mut stream);
    }
    bed.client().status().expect("others are served");
}

#[test]
fn a_call_above_the_size_limit_ends_a_stream() {
    let bed = Bed::new(owner(), ControlLimits::default());
    let mut stream = bed.raw();
    stream.write_all(&more()).expect("written");
    assert!(replies(&mut stream, 1)[0].continues);
    let mut written = 0;
    while written < 100 * MAX_MESSAGE {
        match stream.write(&[b'a'; 4096]) {
            Ok(count) => written += count,
            Err(_) => break,
        }
    }
    assert!(written < 20 * MAX_MESSAGE, "{written} bytes were taken");
    bed.client().status().expect("others are served");
}
