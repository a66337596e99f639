//! Tests a real server on a temporary socket, with small limits. The clients are the one that
//! bossctl uses, and sockets that misbehave.

mod bounds;
mod rights;
mod streams;
mod tasks;

use std::io::{Read, Write};
use std::ops::ControlFlow;
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::PathBuf;
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Duration;

use control::client::{Client, ClientError};
use control::explanation::Explanation;
use control::history::History;
use control::interface::{
    Description, Done, Drain, GET_INFO, GET_INTERFACE_DESCRIPTION, INTERFACE, Info, Refusal,
    RefusalKind, Switchover,
};
use control::message::Say;
use control::model::{Level, Status, Taken};
use control::preview::{OrderKind, Preview, PreviewOrder};
use control::reload::ReloadOutcome;
use control::varlink::{Call, Decoder, MAX_MESSAGE, MAX_REPLY, Reply, decode, encode};
use election::Span;
use nix::unistd::{getgid, getuid};
use serde_json::{Value, json};
use tokio::sync::{mpsc, watch};

use super::permissions::Access;
use super::{
    Channels, ControlLimits, ControlRequest, PreviewRequest, ReloadRequest, Request, SayRequest,
    spawn,
};
use crate::clock::now;
use crate::elector::joining::tokens::Tokens;
use crate::elector::look_ups::tests::here;
use crate::elector::orders::ClusterCommand;
use crate::elector::view::picture::Picture;

/// The time limit for all answers.
const PATIENCE: Duration = Duration::from_secs(20);

struct Bed {
    _directory: tempfile::TempDir,
    socket: PathBuf,
    pictures: watch::Sender<Arc<Picture>>,
    commands: Option<mpsc::Receiver<Request>>,
    reloads: mpsc::Receiver<ReloadRequest>,
    access: watch::Sender<Access>,
    server: Option<JoinHandle<std::io::Result<()>>>,
}

impl Bed {
    fn new(access: Access, limits: ControlLimits) -> Self {
        let directory = tempfile::tempdir().expect("a directory");
        let socket = directory.path().join("control.sock");
        let listener = UnixListener::bind(&socket).expect("a socket");
        let (pictures, seen) = watch::channel(Arc::new(picture(1)));
        let (sender, commands) = mpsc::channel(1);
        let (reload_sender, reloads) = mpsc::channel(1);
        let tokens = Tokens::new(|_, _| false);
        let (look_ups, tasks) = (here(), tasks::tasks());
        let channels =
            Channels { commands: sender, reloads: reload_sender, look_ups, tokens, tasks };
        let (give_access, access) = watch::channel(access);
        let server = spawn(listener, access, limits, seen, channels, std::future::ready(()));
        let server = server.expect("a thread");
        Self {
            _directory: directory,
            socket,
            pictures,
            commands: Some(commands),
            reloads,
            access: give_access,
            server: Some(server),
        }
    }

    fn client(&self) -> Client {
        Client::connect(&self.socket, PATIENCE).expect("the server listens")
    }

    fn raw(&self) -> UnixStream {
        let stream = UnixStream::connect(&self.socket).expect("the server listens");
        stream.set_read_timeout(Some(PATIENCE)).expect("a socket");
        stream.set_write_timeout(Some(PATIENCE)).expect("a socket");
        stream
    }

    /// Starts an election thread that answers each command with `answer`.
    fn elect(&mut self, answer: impl Fn(ControlRequest) + Send + 'static) {
        let mut commands = self.commands.take().expect("only once");
        std::thread::spawn(move || {
            while let Some(request) = commands.blocking_recv() {
                match request {
                    Request::Change(change) => answer(change),
                    Request::Preview(preview) => foresee(preview),
                    Request::Say(said) => hear(said),
                }
            }
        });
    }
}

/// Answers previews like a leader that would accept each command.
fn foresee(request: PreviewRequest) {
    let golden = include_str!("../../../../control/tests/preview.json");
    let mut preview: Preview = serde_json::from_str(golden).expect("the golden document");
    preview.order = format!("{} of uid {}", request.command, request.by.uid);
    request.reply.send(Ok(preview)).expect("awaited");
}

/// Answers messages like a node that is alone.
fn hear(request: SayRequest) {
    let text = format!("only beta has got \"{}\"", request.text);
    request.reply.send(Ok(Done { text, ..Done::default() })).expect("awaited");
}

impl Drop for Bed {
    fn drop(&mut self) {
        if self.commands.take().is_some() {
            let server = self.server.take().expect("only here");
            server.join().expect("no panic").expect("the server ends with its daemon");
        }
    }
}

fn picture(epoch: u64) -> Picture {
    let mut picture = crate::elector::view::explain::tests::beta_follows_alpha();
    let (now, status) = (now(), picture.status_mut());
    status.taken = Taken { boot_ns: now.boot, raw_ns: now.raw };
    status.boss.as_mut().expect("alpha").epoch = epoch;
    picture
}

fn owner() -> Access {
    Access { owners: vec![getuid().as_raw()], ..stranger() }
}

fn reader() -> Access {
    Access { readers: Some(getgid().as_raw()), ..stranger() }
}

fn stranger() -> Access {
    Access { owners: vec![], readers: None, operators: None, is_complete: true }
}

/// Limits that are short enough for tests.
fn impatient() -> ControlLimits {
    ControlLimits {
        stall: Span::from_secs(2),
        command: Span::from_millis(100),
        ..ControlLimits::default()
    }
}

fn replies(stream: &mut UnixStream, count: usize) -> Vec<Reply> {
    let mut decoder = Decoder::new(MAX_REPLY);
    let mut replies = Vec::new();
    let mut chunk = [0_u8; 4096];
    while replies.len() < count {
        match stream.read(&mut chunk).expect("in time") {
            0 => break,
            read => decoder.push(&chunk[..read]),
        }
        while let Some(message) = decoder.next_message().expect("short") {
            replies.push(decode(&message).expect("a reply"));
        }
    }
    replies
}

/// Reads until the server has closed the connection.
#[track_caller]
fn expect_closed(stream: &mut UnixStream) {
    let mut chunk = [0_u8; 8192];
    loop {
        match stream.read(&mut chunk) {
            Ok(0) => return,
            Ok(_) => {}
            Err(error) => {
                assert_eq!(error.kind(), std::io::ErrorKind::ConnectionReset);
                return;
            }
        }
    }
}

fn call(method: &str) -> Vec<u8> {
    encode(&Call::new(method, Value::Null), MAX_MESSAGE).expect("short")
}

#[test]
fn a_reader_gets_the_status_as_it_is_now_with_a_verdict() {
    let bed = Bed::new(reader(), ControlLimits::default());
    let mut client = bed.client();
    let status: Status =
        serde_json::from_value(client.status().expect("a status")).expect("understood");
    assert_eq!((status.node.as_str(), status.posture.level), ("beta", Level::Degraded));

    bed.pictures.send_replace(Arc::new(picture(2)));
    let status: Status =
        serde_json::from_value(client.status().expect("a status")).expect("understood");
    assert_eq!(status.boss.expect("alpha").epoch, 2);
}

#[test]
fn a_status_that_is_too_long_is_refused_with_the_reason() {
    let bed = Bed::new(reader(), ControlLimits::default());
    let mut long = picture(1);
    long.status_mut().notes.push("n".repeat(MAX_REPLY));
    bed.pictures.send_replace(Arc::new(long));
    let why = bed.client().status().expect_err("no client would accept it").to_string();
    assert!(why.contains("longer than 1 MB"), "{why}");
}

#[test]
fn a_reload_is_answered_when_it_is_done_or_at_once_and_is_not_for_readers() {
    let mut bed = Bed::new(owner(), ControlLimits::default());
    assert_eq!(bed.client().reload(false).expect("handed on"), Value::Null);
    let asked = bed.reloads.blocking_recv().expect("asked for");
    assert!(asked.reply.is_none(), "no client waits");
    let mut client = bed.client();
    let waits = std::thread::spawn(move || client.reload(true));
    let asked = bed.reloads.blocking_recv().expect("asked for");
    let node = "beta".to_owned();
    let outcome = ReloadOutcome { node, taken: true, ..ReloadOutcome::default() };
    asked.reply.expect("the client waits").send(outcome.clone()).expect("it still does");
    let told = waits.join().expect("no panic").expect("answered");
    assert_eq!(serde_json::from_value::<ReloadOutcome>(told).expect("understood"), outcome);

    let bed = Bed::new(reader(), ControlLimits::default());
    let refused = bed.client().reload(true).expect_err("not permitted");
    assert!(
        matches!(&refused, ClientError::Refused(Refusal { kind, .. })
            if *kind == RefusalKind::NotPermitted),
        "{refused}"
    );
}

fn kind_of(error: &ClientError) -> RefusalKind {
    let ClientError::Refused(Refusal { kind, .. }) = error else { panic!("{error}") };
    *kind
}

#[test]
fn the_service_describes_its_interfaces() {
    let bed = Bed::new(owner(), ControlLimits::default());
    let mut client = bed.client();
    let info: Info = client.call(GET_INFO, &Value::Null).expect("info");
    assert_eq!(info.product, "bossd");
    for interface in info.interfaces {
        let asked = json!({ "interface": interface });
        let reply: Description =
            client.call(GET_INTERFACE_DESCRIPTION, &asked).expect("a description");
        assert!(reply.description.contains(&format!("interface {interface}\n")), "{interface}");
    }
}

#[test]
fn a_permitted_change_reaches_the_election_thread_with_its_caller() {
    let mut bed = Bed::new(owner(), ControlLimits::default());
    bed.elect(|request| {
        let outcome = match request.command {
            ClusterCommand::Drain { node, reason, force: false, for_s: None } => Ok(Done {
                text: format!("{} drained {node} ({reason})", request.by.uid),
                ..Done::default()
            }),
            _ => Err(Refusal::new(RefusalKind::UnknownNode, "no member is called delta")),
        };
        request.reply.send(outcome).expect("awaited");
    });
    let mut client = bed.client();
    let drain = Drain { node: None, reason: Some("disk".to_owned()), ..Drain::default() };
    let done = client.drain(&drain).expect("done");
    assert_eq!(done.text, format!("{} drained beta (disk)", getuid()));

    let refused = client.switchover(&Switchover { to: "delta".to_owned() }).expect_err("refused");
    assert_eq!(refused.to_string(), "no member is called delta");
}

#[test]
fn a_preview_needs_the_same_rights_as_the_order() {
    let order = PreviewOrder { order: OrderKind::Resign, node: None, force: Some(true) };
    let mut bed = Bed::new(owner(), ControlLimits::default());
    bed.elect(|_| panic!("nothing is ordered"));
    let document = bed.client().preview(&order).expect("foreseen");
    let preview: Preview = serde_json::from_value(document).expect("a preview");
    assert_eq!(preview.order, format!("forced resign of uid {}", getuid()));

    let mut bed = Bed::new(reader(), ControlLimits::default());
    let refused = bed.client().preview(&order).expect_err("not permitted");
    assert!(
        matches!(&refused, ClientError::Refused(Refusal { kind, .. })
            if *kind == RefusalKind::NotPermitted),
        "{refused}"
    );
    let commands = bed.commands.as_mut().expect("not taken");
    assert!(commands.try_recv().is_err(), "the election thread never hears of it");
}

#[test]
fn a_message_is_checked_and_needs_the_right_to_change_something() {
    let say = |text: &str| Say { text: text.to_owned() };
    let mut bed = Bed::new(owner(), ControlLimits::default());
    bed.elect(|_| panic!("nothing is ordered"));
    let done = bed.client().say(&say("<b>five minutes</b>")).expect("sent");
    assert_eq!(done.text, "only beta has got \"<b>five minutes</b>\"");
    // bossctl checks the text too, but other clients may not.
    let refused = bed.client().say(&say("a\u{1b}[2J")).expect_err("a control character");
    assert!(refused.to_string().contains("u{1b}, which would change"), "{refused}");

    let mut bed = Bed::new(reader(), ControlLimits::default());
    let refused = bed.client().say(&say("hello")).expect_err("not permitted");
    assert!(
        matches!(&refused, ClientError::Refused(Refusal { kind, .. })
            if *kind == RefusalKind::NotPermitted),
        "{refused}"
    );
    let commands = bed.commands.as_mut().expect("not taken");
    assert!(commands.try_recv().is_err(), "the election thread never hears of it");
}

#[test]
fn pipelined_calls_are_answered_in_order_and_oneway_calls_not_at_all() {
    let bed = Bed::new(owner(), ControlLimits::default());
    let mut stream = bed.raw();
    let oneway = Call { oneway: true, ..Call::new(GET_INFO, Value::Null) };
    let mut calls = call("io.boss.Cluster.Explode");
    calls.extend(encode(&oneway, MAX_MESSAGE).expect("short"));
    calls.extend(call(GET_INFO));
    calls.extend(call("io.boss.Cluster.GetStatus"));
    stream.write_all(&calls).expect("written");

    let replies = replies(&mut stream, 3);
    assert_eq!(replies[0].error.as_deref(), Some("org.varlink.service.MethodNotFound"));
    assert!(replies[1].parameters.get("vendor").is_some());
    assert!(replies[2].parameters.get("status").is_some());
}

#[test]
fn a_stream_sends_each_change_and_ends_with_the_next_call() {
    let bed = Bed::new(owner(), ControlLimits::default());
    let mut next = 2;
    let seen = bed.client().watch(|status| {
        let epoch = status.boss.as_ref().expect("alpha").epoch;
        if epoch == 4 {
            return ControlFlow::Break(epoch);
        }
        bed.pictures.send_replace(Arc::new(picture(next)));
        next += 1;
        ControlFlow::Continue(())
    });
    assert_eq!(seen.expect("streamed"), 4);

    let mut stream = bed.raw();
    let more = Call { more: true, ..Call::new("io.boss.Cluster.GetStatus", Value::Null) };
    stream.write_all(&encode(&more, MAX_MESSAGE).expect("short")).expect("written");
    assert!(replies(&mut stream, 1)[0].continues);
    stream.write_all(&call(GET_INFO)).expect("written");
    let mut seen = vec![];
    while seen.last().is_none_or(|reply: &Reply| reply.parameters.get("vendor").is_none()) {
        seen.extend(replies(&mut stream, 1));
    }
    assert!(!seen[seen.len() - 2].continues, "the stream said that it ends");
}

#[test]
fn the_server_ends_with_the_election_thread() {
    let mut bed = Bed::new(owner(), ControlLimits::default());
    let mut open = bed.raw();
    open.write_all(&call(GET_INFO)).expect("written");
    assert_eq!(replies(&mut open, 1).len(), 1);
    drop(bed.commands.take());
    let server = bed.server.take().expect("not joined");
    server.join().expect("no panic").expect("an end in order");
    expect_closed(&mut open);
}
