//! Tests what an observer makes of a member whose view is outdated or older than its own. Each test takes
//! the steps of [`Follower::run`] itself.

use election::{Snapshot, Term};
use tokio::time::timeout;

use super::*;
use crate::elector::observers::tests::{PATIENCE, Served, picture};
use crate::elector::observers::wire;
use crate::elector::peers::MAX_FRAME;
use crate::elector::view::explain::tests::background;

fn show(served: &Served, snapshot: Snapshot) {
    let picture = background(Ok(())).paint(clock::now(), snapshot, Vec::new());
    served.pictures.send_replace(Some(Arc::new(picture)));
}

/// Takes the news of the member up to a frame of this kind.
async fn hear(follower: &mut Follower, wanted: u16) {
    loop {
        let news = timeout(PATIENCE, follower.inbox.recv()).await.expect("in time");
        let (member, heard) = news.expect("it has a sender");
        let is_wanted = matches!(&heard, Heard::News(frame) if frame.kind == wanted);
        follower.take(&member, heard).await;
        if is_wanted {
            return;
        }
    }
}

/// Beta was cut off, and does not know that delta has replaced it.
#[tokio::test]
async fn the_voters_of_the_file_count_until_a_member_knows_a_leader() {
    let mut served = Served::start();
    let led = picture(5).snapshot.clone();
    show(&served, led.clone());
    let mut other = served.attach("web-9").await.expect("it is no member");
    while wire::read(&mut other, MAX_FRAME).await.expect("news").kind != kind::LEADER {}
    show(&served, Snapshot { leader: None, ..led.clone() });
    while wire::read(&mut other, MAX_FRAME).await.expect("news").kind != kind::NO_LEADER {}

    let (mut follower, _events) = served.follower(Arc::default());
    follower.listed.insert("delta".to_owned(), "127.0.0.1:4".to_owned());
    follower.dial();
    hear(&mut follower, kind::NO_LEADER).await;
    assert!(follower.merged.has().is_some(), "beta has sent its last state");
    assert!(follower.listed.contains_key("delta"));
    show(&served, led);
    hear(&mut follower, kind::LEADER).await;
    assert!(follower.listed.is_empty());
}

#[tokio::test]
async fn an_observer_that_is_ahead_of_the_cluster_says_what_to_do() {
    let mut served = Served::start();
    let real = picture(5).snapshot.clone();
    let mut other = Snapshot { term: Term(real.term.0 + 100), ..real.clone() };
    Arc::make_mut(&mut other.state).version.term = other.term;
    show(&served, other);
    let following = Arc::<Following>::default();
    let (mut follower, _events) = served.follower(Arc::clone(&following));
    follower.dial();
    hear(&mut follower, kind::LEADER).await;
    let now = clock::now();
    let alarm_after = |follower: &mut Follower, span| {
        follower.look_at_term(now.plus(span));
        following.alarm("web-7").map(|alarm| alarm.text)
    };
    assert_eq!(alarm_after(&mut follower, Span::ZERO), None);
    assert_eq!(alarm_after(&mut follower, AHEAD), None, "its term is that of the leader");

    show(&served, real);
    hear(&mut follower, kind::LEADER).await;
    assert_eq!(alarm_after(&mut follower, AHEAD), None, "a member may be late for a moment");
    let text = alarm_after(&mut follower, AHEAD.times(2)).expect("it lasts");
    assert!(text.contains("empty state directory"), "{text}");
}
