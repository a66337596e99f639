//! Tests what a member notices without a new connection.

use election::Incarnation;

use super::*;
use crate::tls::authority::Authority;
use crate::tls::{ClusterKind, cluster_ids};

#[tokio::test]
async fn a_new_and_a_removed_authority_are_noticed_although_no_other_observer_connects() {
    let listener = tokio::net::TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await;
    let [old, new] = [(); 2].map(|()| Authority::new().issue("web", "beta"));
    let mut both = old.clone();
    both.ca.pem.extend(&new.ca.pem);
    let cluster_ids = cluster_ids(&old.ca.pem, "web", ClusterKind::Real).expect("sound files");
    let files = watch::Sender::new(old);
    let own = Own {
        cluster: "web".to_owned(),
        cluster_ids,
        kind: ClusterKind::Real,
        me: NodeId::new("beta"),
        incarnation: Incarnation(2),
        tls: files.subscribe(),
        composed: watch::Sender::new(None).subscribe(),
    };
    let trust = Mutex::new(Trust::of(&own, &files.borrow()).into());
    let office = Arc::new(Office {
        own,
        attached: Arc::default(),
        bulletins: watch::Sender::new(Arc::new(Editor::default().last())),
        trust,
        removed: watch::Sender::new(Removed::default()),
    });
    tokio::spawn(accept(listener.expect("the loopback is up"), Arc::clone(&office)));
    for material in [both, new] {
        let before = office.trust();
        files.send_replace(material);
        let is_noticed = async {
            while Arc::ptr_eq(&office.trust(), &before) {
                clock::pause(Span::from_millis(5)).await.expect("a timer");
            }
        };
        timeout(PATIENCE, is_noticed).await.expect("the attached ones have to connect again");
    }
}

#[test]
fn observers_leave_descriptors_to_the_election() {
    assert_eq!([100, 1_024, 4_096, 524_288, u64::MAX].map(most_with), [0, 512, 3_584, MOST, MOST]);
}
