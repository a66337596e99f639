//! The client against a server on 127.0.0.1.

mod server;
mod tls;

use std::rc::Rc;
use std::time::Duration;

use server::{Fault, Server, answer};
use store::check::{Unfit, check};
use store::{Failure, Object, Store, Swap};
use tokio::task::LocalSet;
use tokio::time::timeout;

fn done(swap: Result<Swap, Failure>) -> String {
    match swap {
        Ok(Swap::Done(tag)) => tag,
        other => panic!("the write was not carried out: {other:?}"),
    }
}

#[tokio::test]
async fn an_object_is_changed_only_by_whoever_knows_its_tag() {
    let server = Server::start(None);
    let client = server.client();
    assert_eq!(client.read().await, Ok(None));
    let first = done(client.swap(None, b"one").await);
    assert_eq!(client.swap(None, b"two").await, Ok(Swap::Changed));
    let second = done(client.swap(Some(&first), b"three").await);
    assert_eq!(client.swap(Some(&first), b"four").await, Ok(Swap::Changed));
    assert_eq!(client.read().await, Ok(Some(Object { tag: second, bytes: b"three".to_vec() })));

    let state = server.state();
    assert!(state.connections < state.requests.len(), "no connection was used again");
    assert!(state.requests[0].contains("\r\ncache-control: no-cache\r\n"));
}

#[tokio::test]
async fn a_second_connection_is_used_if_the_first_is_silent() {
    let server = Server::start(None);
    let client = server.client();
    let tag = done(client.swap(None, b"text").await);
    server.state().faults.push_back(Fault::Silent);
    assert_eq!(client.read().await, Ok(Some(Object { tag, bytes: b"text".to_vec() })));
    assert!(server.state().connections >= 2);
}

#[tokio::test]
async fn a_request_in_a_queue_is_sent_again_only_if_its_connection_is_lost() {
    let server = Server::start(None);
    let client = server.client();
    client.expect_queue(true);
    server.state().faults.push_back(Fault::SaysLast(String::new()));
    assert_eq!(client.read().await, Ok(None));
    server.state().faults.push_back(Fault::Silent);
    // A copy would be sent and answered after a third of this time.
    assert!(timeout(Duration::from_millis(900), client.read()).await.is_err());
    client.expect_queue(false);
    server.state().faults.push_back(Fault::Silent);
    assert_eq!(client.read().await, Ok(None));
}

#[tokio::test]
async fn a_forgotten_connection_and_one_error_do_not_fail_a_write() {
    let server = Server::start(None);
    let client = server.client();
    let tag = done(client.swap(None, b"old").await);
    server.state().faults.extend([Fault::Drops, unavailable()]);
    done(client.swap(Some(&tag), b"new").await);
    assert_eq!(server.state().requests.len(), 4);
}

/// Each of the earlier copies may have caused the change.
#[tokio::test]
async fn a_third_copy_that_finds_a_change_leaves_the_result_unknown() {
    let server = Server::start(None);
    let client = server.client();
    let tag = done(client.swap(None, b"old").await);
    server.state().faults.extend([Fault::Silent, unavailable()]);
    let result = client.swap(Some(&tag), b"new").await;
    assert!(matches!(&result, Err(Failure::Unknown(why)) if why.contains("503")), "{result:?}");
    assert_eq!(server.state().requests.len(), 4);
}

#[tokio::test]
async fn a_third_copy_that_is_refused_or_silent_does_not_hide_the_failure() {
    for third in [Fault::Says(answer(403, "", "")), Fault::Drops] {
        let server = Server::start(None);
        let client = server.client();
        done(client.swap(None, b"text").await);
        server.state().faults.extend([Fault::Drops, unavailable(), third]);
        let result = client.read().await;
        assert!(matches!(&result, Err(Failure::Unknown(why)) if why.contains("503")), "{result:?}");
    }
}

fn unavailable() -> Fault {
    Fault::Says(answer(503, "", ""))
}

/// The first write has landed, so that the second one finds another tag.
#[tokio::test]
async fn a_write_whose_answer_is_lost_is_not_reported_as_refused() {
    let server = Server::start(None);
    let client = server.client();
    let tag = done(client.swap(None, b"old").await);
    server.state().faults.push_back(Fault::Silent);
    let result = client.swap(Some(&tag), b"new").await;
    assert!(matches!(result, Err(Failure::Unknown(_))), "{result:?}");
    assert_eq!(client.read().await.unwrap().unwrap().bytes, b"new");
}

/// A second copy could land after the object was deleted.
#[tokio::test]
async fn a_write_that_creates_the_object_is_sent_only_once() {
    let server = Server::start(None);
    let client = server.client();
    // The connection is lost instead of an answer.
    server.state().faults.push_back(Fault::SaysLast(String::new()));
    let result = client.swap(None, b"text").await;
    assert!(matches!(result, Err(Failure::Unknown(_))), "{result:?}");
    assert_eq!(server.state().requests.len(), 1);
    assert_eq!(client.read().await, Ok(None));

    // The answer is late. Another request would be sent again after a third of this time.
    server.state().faults.push_back(Fault::Silent);
    let waited = timeout(Duration::from_secs(1), client.swap(None, b"text")).await;
    assert!(waited.is_err(), "{waited:?}");
    let puts = |head: &&String| head.starts_with("PUT ");
    assert_eq!(server.state().requests.iter().filter(puts).count(), 2);
}

#[tokio::test]
async fn hosts_that_fail_do_not_hide_one_that_works() {
    let errors = [503, 404, 403, 429].map(|status| Fault::Says(answer(status, "", "")));
    for fault in errors.into_iter().chain([Fault::SaysLast(String::new())]) {
        let hosts = [(); 3].map(|()| Server::start(None));
        for host in &hosts[..2] {
            host.state().faults.extend(vec![fault.clone(); 10]);
        }
        let client = hosts[0].client();
        client.set_addresses(hosts.iter().map(|host| host.address).collect());
        let mut results = Vec::new();
        for _ in 0..5 {
            results.push(client.read().await);
        }
        assert!(results[0].is_err(), "{results:?}");
        assert_eq!(results[2..], [Ok(None), Ok(None), Ok(None)]);
        assert_eq!(hosts[0].state().requests.len(), 1);
    }
}

#[tokio::test]
async fn a_host_that_fails_is_left_when_the_name_has_moved() {
    let [old, new] = [(); 2].map(|()| Server::start(None));
    old.state().faults.extend(vec![Fault::Says(answer(404, "", "")); 10]);
    let client = old.client();
    assert!(client.read().await.is_err());
    client.set_addresses(vec![new.address]);
    // This request may still take the open connection.
    drop(client.read().await);
    assert_eq!(client.read().await, Ok(None));
}

#[tokio::test]
async fn a_client_avoids_the_host_that_has_failed_for_another_one() {
    let [failing, working] = [(); 2].map(|()| Server::start(None));
    failing.state().faults.extend(vec![Fault::Says(answer(503, "", "")); 10]);
    let first = failing.client();
    first.set_addresses(vec![failing.address, working.address]);
    // This request is never sent twice.
    assert!(first.swap(None, b"text").await.is_err());
    assert_eq!(failing.client().with_addresses_of(&first).read().await, Ok(None));
}

#[tokio::test]
async fn a_connection_that_the_server_has_closed_is_replaced() {
    let server = Server::start(None);
    let client = server.client();
    let expected = Ok(Some(Object { tag: "\"a\"".to_owned(), bytes: b"text".to_vec() }));
    server.state().faults.push_back(Fault::SaysLast(answer(200, "\"a\"", "text")));
    assert_eq!(client.read().await, expected);
    assert_eq!(client.read().await, Ok(None));
}

#[tokio::test]
async fn requests_leave_no_tasks_behind() {
    let server = Server::start(None);
    let client = server.client();
    for _ in 0..100 {
        assert_eq!(client.read().await, Ok(None));
    }
    let tasks = async || {
        tokio::task::yield_now().await;
        tokio::runtime::Handle::current().metrics().num_alive_tasks()
    };
    assert_eq!(tasks().await, 1, "it closes the connection that is kept");
    drop(client);
    assert_eq!(tasks().await, 0);
}

#[tokio::test]
async fn a_store_that_has_answered_without_tls_is_not_said_to_expect_it() {
    for has_answered in [false, true] {
        let server = Server::start(None);
        let client = server.client();
        if has_answered {
            // This request is never sent twice, so it takes none of the faults.
            done(client.swap(None, b"text").await);
        }
        // The request is sent twice.
        server.state().faults.extend([String::new(), String::new()].map(Fault::SaysLast));
        let Err(Failure::Unknown(why)) = client.read().await else { panic!("there is no answer") };
        assert_eq!(why.contains("https://"), !has_answered, "{why}");
    }
}

#[tokio::test]
async fn a_body_can_come_in_chunks() {
    let server = Server::start(None);
    let text = "HTTP/1.1 200 OK\r\netag: \"a\"\r\ntransfer-encoding: chunked\r\n\r\n\
                3\r\nabc\r\n2;x=y\r\nde\r\n0\r\n\r\n";
    // A request whose answer is late is sent again.
    server.state().faults.extend(vec![Fault::Says(text.to_owned()); 2]);
    let object = server.client().read().await.unwrap().unwrap();
    assert_eq!(object.bytes, b"abcde");
}

#[tokio::test]
async fn an_answer_that_cannot_be_read_says_nothing() {
    let long = format!("HTTP/1.1 200 OK\r\nx: {}", "y".repeat(9000));
    for (text, reason) in [
        ("SSH-2.0-OpenSSH\r\n", "no HTTP"),
        ("HTTP/1.1 200 OK\r\netag: a\r\n\r\ntext", "does not say how long"),
        ("HTTP/1.1 200 OK\r\netag: a\r\ncontent-length: 9999999\r\n\r\n", "too long"),
        ("HTTP/1.1 200 OK\r\netag: a\r\ncontent-length: 5\r\n\r\ntex", "closed"),
        ("HTTP/1.1 200 OK\r\netag: a\r\ntransfer-encoding: chunked\r\n\r\nx\r\n", "chunk"),
        (long.as_str(), "head of its answer is too long"),
    ] {
        let server = Server::start(None);
        // The request is sent twice.
        let fault = Fault::SaysLast(text.to_owned());
        server.state().faults.extend([fault.clone(), fault]);
        let result = server.client().read().await;
        let Err(Failure::Unknown(why)) = &result else { panic!("{text}: {result:?}") };
        assert!(why.contains(reason), "{text}: {why}");
    }
}

#[tokio::test]
async fn a_redirect_is_refused_and_no_secret_is_shown() {
    let server = Server::start(None);
    let address = server.address;
    for head in [
        format!("307 Temporary Redirect\r\nlocation: http://{address}/other/web"),
        "403 Forbidden".to_owned(),
    ] {
        let text = format!("HTTP/1.1 {head}\r\ncontent-length: 0\r\n\r\n");
        // A request whose answer is late is sent again.
        server.state().faults = vec![Fault::Says(text); 2].into();
        let Err(Failure::Refused(why)) = server.client().read().await else { panic!("{head}") };
        assert!(!why.contains("hunter") && !why.contains("AKID"), "{why}");
    }
    let state = server.state();
    assert!(state.requests.iter().all(|head| head.starts_with("GET /bucket/web ")));
}

#[tokio::test]
async fn the_check_tells_a_good_store_from_one_that_ignores_conditions() {
    let server = Server::start(None);
    let figures = LocalSet::new().run_until(check(Rc::new(server.client()))).await.unwrap();
    assert!(figures.typical <= figures.longest);
    assert!(server.state().requests.iter().all(|head| !head.starts_with("DELETE")));

    server.state().ignores_conditions = true;
    let result = LocalSet::new().run_until(check(Rc::new(server.client()))).await;
    assert_eq!(result, Err(Unfit::IgnoresCondition));
}

#[tokio::test]
async fn a_store_passes_only_if_it_clearly_refuses_to_bring_back_a_missing_object() {
    let check_with = async |answers: &[u16]| {
        let server = Server::start(None);
        server.state().for_missing.extend(answers);
        LocalSet::new().run_until(check(Rc::new(server.client()))).await.err()
    };
    assert_eq!(check_with(&[503, 412]).await, None);
    assert_eq!(check_with(&[503, 200]).await, Some(Unfit::RevivesDeleted));
    // A proxy without a route says 404 too.
    for unclear in [503, 404] {
        let unfit = check_with(&[unclear; 5]).await;
        assert!(matches!(unfit, Some(Unfit::NoAnswer(_))), "{unclear}: {unfit:?}");
    }
}

#[tokio::test]
async fn after_a_refusal_the_requests_have_the_time_of_the_store_until_that_is_refused_too() {
    let server = Server::start(None);
    let client = server.client();
    let beside = server.client().with_addresses_of(&client);
    let far = "Wed, 21 Oct 2015 07:28:00 GMT";
    for (status, date, is_used) in [
        (503, far, false),
        (403, "noon", false),
        (403, far, true),
        (503, far, true),
        (403, far, false),
    ] {
        let text = format!("HTTP/1.1 {status} No\r\nDate: {date}\r\nContent-Length: 0\r\n\r\n");
        server.state().faults.push_back(Fault::Says(text));
        // These writes are sent only once, however busy the machine is.
        client.swap(None, b"text").await.expect_err("it is not repeated");
        for other in [&beside, &server.client().with_time_of(&client)] {
            other.swap(None, b"text").await.expect("it is answered");
            let head = server.state().requests.pop().expect("a request");
            assert_eq!(
                head.contains("x-amz-date: 20151021T07"),
                is_used,
                "{status} {date}: {head}"
            );
        }
    }
}
