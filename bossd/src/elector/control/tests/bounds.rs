//! Clients that stall, do not read, send without end or are too many. Each is disconnected or
//! refused, and the others do not wait.

use super::*;

#[test]
fn an_unanswered_command_ends_with_try_again() {
    let bed = Bed::new(owner(), impatient());
    // The first command gets no answer, and the second finds the channel full, which holds one.
    for why in ["no answer in time", "too many commands wait"] {
        let refused = bed.client().drain(&Drain::default()).expect_err("no answer arrives");
        let ClientError::Refused(refusal) = refused else { panic!("{refused}") };
        assert_eq!(refusal.kind, RefusalKind::TryAgain);
        assert!(refusal.text.contains(why), "{}", refusal.text);
    }
}

#[test]
fn a_client_that_stalls_in_a_call_is_dropped_while_another_is_served() {
    let bed = Bed::new(owner(), impatient());
    let mut stalled = bed.raw();
    stalled.write_all(b"{\"method\":").expect("written");
    let mut silent = bed.raw();

    let mut other = bed.client();
    for _ in 0..20 {
        other.status().expect("served");
    }
    expect_closed(&mut stalled);
    expect_closed(&mut silent);
    bed.client().status().expect("still served");
}

#[test]
fn a_client_that_does_not_read_is_dropped_while_another_is_served() {
    let bed = Bed::new(owner(), impatient());
    let mut deaf = bed.raw();
    let flood = call("io.boss.Cluster.GetStatus").repeat(50);
    // The client writes until the server, which can no longer answer, closes the connection.
    while deaf.write_all(&flood).is_ok() {}
    bed.client().status().expect("still served");
}

#[test]
fn a_call_above_the_size_limit_closes_the_connection() {
    let bed = Bed::new(owner(), ControlLimits::default());
    let mut flood = bed.raw();
    let mut written = 0;
    while written < 100 * MAX_MESSAGE {
        match flood.write(&[b'a'; 4096]) {
            Ok(count) => written += count,
            Err(_) => break,
        }
    }
    // The rest is in the socket's own buffer.
    assert!(written < 20 * MAX_MESSAGE, "{written} bytes were taken");
    bed.client().status().expect("still served");
}

#[test]
fn garbage_ends_the_connection_without_an_answer() {
    let bed = Bed::new(owner(), ControlLimits::default());
    let mut garbage = bed.raw();
    garbage.write_all(b"\0GET / HTTP/1.1\0").expect("written");
    expect_closed(&mut garbage);
}

#[test]
fn a_connection_above_the_limit_is_refused_until_another_one_closes() {
    let bed = Bed::new(reader(), ControlLimits::default());
    let mut open: Vec<Client> = (0..56).map(|_| bed.client()).collect();
    for client in &mut open {
        client.status().expect("there is room");
    }
    let refused = bed.client().status().expect_err("full");
    let ClientError::Refused(refusal) = refused else { panic!("{refused}") };
    assert_eq!(refusal.kind, RefusalKind::TryAgain);

    open.truncate(10);
    let deadline = now().plus(Span::from_secs(20));
    while bed.client().status().is_err() {
        assert!(!deadline.over_when_both(now()), "no place was freed");
        std::thread::yield_now();
    }
}

#[test]
fn a_new_cluster_is_given_up_only_if_its_client_hangs_up() {
    let limits = ControlLimits { command: Span::from_secs(600), ..ControlLimits::default() };
    let mut bed = Bed::new(owner(), limits);
    let (sender, requests) = std::sync::mpsc::channel();
    bed.elect(move |request| sender.send(request).expect("awaited"));
    let cluster = picture(1).background.cluster().to_owned();
    let ask = |oneway| {
        let call = Call::new(control::interface::FORCE_NEW_CLUSTER, json!({ "cluster": cluster }));
        let mut client = bed.raw();
        let bytes = encode(&Call { oneway, ..call }, MAX_MESSAGE).expect("short");
        client.write_all(&bytes).expect("written");
        (client, requests.recv_timeout(PATIENCE).expect("it is passed on").reply)
    };
    let [(mut half_closed, to_half_closed), (oneway, to_oneway), (gone, to_gone)] =
        [false, true, false].map(ask);
    half_closed.shutdown(std::net::Shutdown::Write).expect("a socket");
    drop((oneway, gone));

    let deadline = now().plus(Span::from_secs(20));
    while !to_gone.is_closed() {
        assert!(!deadline.over_when_both(now()), "the command still waits");
        std::thread::yield_now();
    }
    to_oneway.send(Ok(Done::default())).expect("it is carried out");
    to_half_closed.send(Ok(Done::default())).expect("it is carried out");
    assert!(replies(&mut half_closed, 1)[0].error.is_none());
}
