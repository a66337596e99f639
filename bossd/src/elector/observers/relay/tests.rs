//! Tests what a member notices without a new connection.

use election::Incarnation;

use super::*;
use crate::tls::ClusterKind;
use crate::tls::authority::Authority;

#[tokio::test]
async fn a_new_authority_is_noticed_although_no_other_observer_connects() {
    let listener = tokio::net::TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await;
    let files = watch::Sender::new(Authority::new().issue("web", "beta"));
    let own = Own {
        cluster: "web".to_owned(),
        cluster_ids: vec![7],
        kind: ClusterKind::Real,
        me: NodeId::new("beta"),
        incarnation: Incarnation(2),
        tls: files.subscribe(),
        composed: watch::Sender::new(None).subscribe(),
    };
    let ids: Arc<[u128]> = own.ids(&files.borrow().clone()).into();
    let office = Arc::new(Office {
        own,
        attached: Arc::default(),
        bulletins: watch::Sender::new(Arc::new(Editor::default().last())),
        ids: Mutex::new(Arc::clone(&ids)),
        removed: watch::Sender::new(Removed::default()),
    });
    tokio::spawn(accept(listener.expect("the loopback is up"), Arc::clone(&office)));
    files.send_replace(Authority::new().issue("web", "beta"));
    let is_noticed = async {
        while office.ids() == ids {
            clock::pause(Span::from_millis(5)).await.expect("a timer");
        }
    };
    timeout(PATIENCE, is_noticed).await.expect("the attached ones have to connect again");
}

#[test]
fn observers_leave_descriptors_to_the_election() {
    assert_eq!([100, 1_024, 4_096, 524_288, u64::MAX].map(most_with), [0, 512, 3_584, MOST, MOST]);
}
