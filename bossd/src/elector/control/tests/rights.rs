//! Who may read and who may change things, also while the groups are unknown or change.

use super::*;

#[test]
fn rights_can_change_while_a_connection_is_open() {
    let mut bed = Bed::new(reader(), ControlLimits::default());
    let mut client = bed.client();
    client.status().expect("a reader");
    assert!(client.reload(false).is_err(), "not an operator");
    bed.access.send_replace(owner());
    client.reload(false).expect("one now");
    bed.reloads.try_recv().expect("asked for");
    bed.access.send_replace(stranger());
    assert!(client.status().is_err() && client.reload(false).is_err());
}

#[test]
fn a_reader_is_not_turned_away_for_good_before_the_groups_are_known() {
    let mut at_start = Access::of_owners();
    at_start.owners.clear();
    let bed = Bed::new(at_start, ControlLimits::default());
    let mut client = bed.client();
    assert_eq!(kind_of(&client.status().expect_err("unknown")), RefusalKind::TryAgain);
    bed.access.send_replace(reader());
    client.status().expect("a reader");
}

/// As in a unit with `SupplementaryGroups=`.
#[test]
fn a_group_that_only_the_process_of_the_caller_has_is_enough_to_read() {
    const GROUP: u32 = 61_234;
    let operators = Some(("admins".to_owned(), GROUP - 1));
    let access = Access { readers: Some(GROUP), operators, ..stranger() };
    let bed = Bed::new(access, ControlLimits::default());
    assert_eq!(kind_of(&bed.client().status().expect_err("not yet")), RefusalKind::NotPermitted);
    let socket = bed.socket.clone();
    let asks = std::thread::spawn(move || {
        let groups: Vec<u32> = (GROUP - 100..=GROUP).collect();
        // SAFETY: the kernel only reads the list. Unlike the C library, it changes only this thread.
        #[expect(unsafe_code, reason = "nix sets the groups of all threads")]
        let failed =
            unsafe { nix::libc::syscall(nix::libc::SYS_setgroups, groups.len(), groups.as_ptr()) };
        (failed == 0).then(|| Client::connect(&socket, PATIENCE).expect("it listens"))
    });
    match asks.join().expect("no panic") {
        Some(mut client) => {
            client.status().expect("a reader");
            assert_eq!(
                kind_of(&client.reload(false).expect_err("no more")),
                RefusalKind::NotPermitted
            );
        }
        None => println!("SKIPPED supplementary-groups: only root may set them"),
    }
}

#[test]
fn only_readers_may_get_explanations_and_the_history() {
    let bed = Bed::new(reader(), ControlLimits::default());
    let of = |node: Option<&str>| bed.client().explanation(node);
    let explained = |node| {
        let document = of(node).expect("explained");
        serde_json::from_value::<Explanation>(document).expect("understood").verdict
    };
    assert_eq!(explained(None), "beta is not the boss: alpha is, epoch 1");
    assert_eq!(explained(Some("alpha")), "alpha is the boss, epoch 1");
    let refused = of(Some("delta")).expect_err("no member");
    assert!(
        matches!(&refused, ClientError::Refused(Refusal { kind: RefusalKind::UnknownNode, text })
            if text.contains("alpha, beta, gamma")),
        "{refused}"
    );
    let history = bed.client().history().expect("told");
    let history: History = serde_json::from_value(history).expect("understood");
    assert_eq!((history.node.as_str(), history.entries.len()), ("beta", 1));

    let bed = Bed::new(stranger(), ControlLimits::default());
    for asked in [bed.client().explanation(None), bed.client().history()] {
        let refused = asked.expect_err("not permitted");
        assert!(
            matches!(&refused, ClientError::Refused(Refusal { kind, .. })
                if *kind == RefusalKind::NotPermitted),
            "{refused}"
        );
    }
}

#[test]
fn a_reader_may_not_change_anything() {
    let mut bed = Bed::new(reader(), ControlLimits::default());
    let refused = bed.client().drain(&Drain::default()).expect_err("not permitted");
    assert!(
        matches!(&refused, ClientError::Refused(Refusal { kind: RefusalKind::NotPermitted, text })
            if text.contains("operators")),
        "{refused}"
    );
    let commands = bed.commands.as_mut().expect("not taken");
    assert!(commands.try_recv().is_err(), "the election thread never hears of it");
}

#[test]
fn a_stranger_learns_only_what_kind_of_service_this_is() {
    let bed = Bed::new(stranger(), ControlLimits::default());
    let mut client = bed.client();
    let info: Info = client.call(GET_INFO, &Value::Null).expect("info");
    assert!(info.interfaces.contains(&INTERFACE.to_owned()));
    let refused = client.status().expect_err("not permitted");
    let ClientError::Refused(Refusal { kind, .. }) = refused else { panic!("{refused}") };
    assert_eq!(kind, RefusalKind::NotPermitted);
}
