//! Advice about the number of votes: what to do when a majority is lost, with two voters, and with
//! other even numbers.

use control::model::{Kind, Member, Status};

use crate::elector::keepers::lost_state::{LOST, NO_SECOND};
use crate::elector::keepers::own_copy::OUTDATED;

/// Returns what to do while a majority is lost, or about the number of voters. Returns `None` if
/// there is nothing to do.
pub(super) fn advice(status: &Status) -> Option<String> {
    let outdated = format!("{}: {OUTDATED}", status.node);
    if status.alarms.iter().any(|alarm| alarm.text.starts_with(&outdated)) {
        // The voters in this status are not the present ones. That alarm says what to do.
        return None;
    }
    let quorum = status.quorum;
    if quorum.connected >= quorum.needed {
        let waits = status.members.iter().find(|it| it.returns_as.is_some());
        if let Some(third) = waits.filter(|_| quorum.voters == 2) {
            return Some(format!("two voters survive no loss: {} has no vote yet", third.name));
        }
        if quorum.voters == 2 && status.members.iter().any(|it| it.voter && it.store.is_some()) {
            // An attached observer lists itself, although it is no member.
            let observer =
                status.members.iter().find(|it| it.kind == Kind::Observer && !it.is_attached());
            let or =
                observer.map(|it| format!(", or run `bossctl member set-kind {} voter`", it.name));
            return Some(format!(
                "one server and a record survive no loss: add a second server, with `bossctl token \
                 create --for NAME --voter`{}",
                or.unwrap_or_default()
            ));
        }
        return about_number(quorum.voters);
    }
    if former_cluster(status).is_some() || status.reported_boss.is_some() {
        // Another finding says what to do.
        return None;
    }
    if let Some(tie) = record_of_former_servers(status) {
        return Some(format!(
            "both servers have other state directories than the record of {tie} names: see \"Both \
             servers have lost /var/lib/boss\" in boss-witness(7)"
        ));
    }
    let has_started = status.this.state_version.index > 0;
    let can_return = |member: &Member| match &member.store {
        // A pair starts only with both servers. N9: only a leader gives a vote to a record that has none.
        Some(store) => {
            has_started
                && member.incarnation.is_some()
                && !store.broke_its_word
                && !member.connected
        }
        None => !has_other_state(member),
    };
    let is_lost = |member: &&Member| member.voter && !member.votes_now() && can_return(member);
    let lost: Vec<_> = status.members.iter().filter(is_lost).map(|it| it.name.as_str()).collect();
    let (missing, names) = (quorum.needed - quorum.connected, lost.join(", "));
    let some = if lost.len() > missing as usize { format!("{missing} of ") } else { String::new() };
    if !has_started {
        if status
            .alarms
            .iter()
            .any(|alarm| alarm.text.contains(LOST) || alarm.text.contains(NO_SECOND))
        {
            // That alarm says what to do.
            return None;
        }
        if lost.is_empty() || status.member(&status.node).is_some_and(|me| !me.voter) {
            return Some(format!(
                "{} has never heard from a leader: `bossctl status` on a voter says what is missing",
                status.node
            ));
        }
        // There is no state with which a server could go on alone.
        return Some(format!(
            "the cluster has not started yet: run `systemctl start bossd` on {some}{names}, with the \
             cluster.toml of this server"
        ));
    }
    if lost.len() < missing as usize {
        return Some(without_way_back(status));
    }
    let cannot_write = |it: &&Member| it.connected && it.vote_lost.as_deref() == Some(CANNOT_WRITE);
    let running = status.members.iter().filter(is_lost).filter(cannot_write);
    let running: Vec<_> = running.map(|it| it.name.as_str()).collect();
    if running.len() >= missing as usize {
        let names = running.join(", ");
        return Some(format!(
            "free some space on the disk of {names}, or repair it: the log says why"
        ));
    }
    Some(format!(
        "bring back {some}{names}. Only if that is impossible for good, switch off all other servers: \
         `bossctl force-new-cluster` then makes one voter go on alone"
    ))
}

/// Returns what to do if the members that are lost are too few for a majority.
fn without_way_back(status: &Status) -> String {
    let new = status.members.iter().filter(|it| it.voter && has_other_state(it));
    let new: Vec<_> = new.map(|it| it.name.as_str()).collect();
    let names = new.join(", ");
    let first = if new.is_empty() {
        "Stop".to_owned()
    } else if new.contains(&status.node.as_str()) {
        format!(
            "Put the earlier state directory of {names} back. Only if it is lost for good, stop"
        )
    } else {
        format!(
            "If `bossctl status` on {names} shows a boss, the cluster has started anew: empty the \
             state directory here. Otherwise put the earlier one back there. Only if it is lost for \
             good, stop"
        )
    };
    format!(
        "too few votes can come back, because only a majority gives a vote to a new state directory or \
         a new record. {first} bossd on all servers but one that still has its state, and run `bossctl \
         force-new-cluster` there"
    )
}

/// Returns the problem of a voter that has lost its quorum to new state directories. If these have started
/// a new cluster, it counts on a vote that this voter never gives, and only this voter can tell it.
pub(super) fn outvoted(status: &Status) -> Option<String> {
    let me = &status.member(&status.node).filter(|me| me.voter && status.boss.is_none())?.name;
    let is_new =
        |it: &&Member| it.voter && it.store.is_none() && it.name != *me && has_other_state(it);
    let new: Vec<_> = status.members.iter().filter(is_new).map(|it| it.name.as_str()).collect();
    let (voters, needed) = (status.quorum.voters as usize, status.quorum.needed as usize);
    // The files, by which they found a cluster, may list fewer voters than this one knows.
    (new.len() >= 2 && voters.saturating_sub(new.len()) < needed).then(|| {
        format!(
            "{me} gives no vote to {}, whose state directories are new. If they have a boss, stop bossd \
             on {me}, empty its state directory, and start it again",
            new.join(", ")
        )
    })
}

/// Returns the problem of an observer that reaches only voters with new state directories. If they have
/// started a new cluster, its terms can be below those that the observer knows, so it ignores them.
pub(super) fn former_cluster(status: &Status) -> Option<String> {
    let me = status.member(&status.node).filter(|me| !me.voter && status.boss.is_none())?;
    let servers = status.members.iter().filter(|it| it.voter && it.connected && it.store.is_none());
    (servers.map(has_other_state).min() == Some(true)).then(|| {
        format!(
            "{0} reaches only voters with new state directories: see `bossctl status` on one of them. If \
             that shows a boss, stop bossd on {0}, empty its state directory, and start it again",
            me.name
        )
    })
}

/// Returns the name of the record of a pair whose servers have both lost their state directories.
fn record_of_former_servers(status: &Status) -> Option<&str> {
    let (records, servers): (Vec<_>, Vec<_>) =
        status.members.iter().filter(|it| it.voter).partition(|it| it.store.is_some());
    let are_new = servers.len() == 2 && servers.into_iter().all(has_other_state);
    Some(&records.first().filter(|_| are_new)?.name)
}

fn has_other_state(member: &Member) -> bool {
    member.vote_lost.as_ref().is_some_and(|why| why.contains(OTHER_STATE))
}

/// Why the vote of a member with a full or broken disk does not count.
pub(super) const CANNOT_WRITE: &str = "it cannot write its state file: look at its disk";
/// Why the vote of a member with a new state directory does not count.
pub(super) const OTHER_STATE: &str = "it has another state directory";

/// Returns the advice for an even number of voters.
pub(super) fn about_number(voters: u32) -> Option<String> {
    let witness = "`bossctl member add NAME ADDRESS --kind witness`";
    match voters {
        2 => Some(format!(
            "two voters survive no loss: add a witness on any third machine, with {witness}, or a \
             record in a store; a fence command does not replace the third vote. See boss-witness(7)"
        )),
        even if even > 2 && even.is_multiple_of(2) => Some(format!(
            "{even} voters survive no more losses than {}: one more would help, for example a \
             witness, with {witness}",
            even - 1
        )),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use control::model::{Alarm, Level, StoreStatus};
    use election::{Address, Kind, Members, Moment, NodeId, Snapshot};

    use super::*;
    use crate::elector::view::explain::explain;
    use crate::elector::view::explain::tests::{background, snapshot};

    /// Voters with these names, of which the first ones are connected.
    fn status(names: &[&str], connected: u32) -> Status {
        let golden = include_str!("../../../../control/tests/status.json");
        let mut status: Status = serde_json::from_str(golden).expect("the golden document");
        let member = |(at, name): (u32, &&str)| Member {
            name: (*name).to_owned(),
            voter: true,
            connected: at < connected,
            vote_lost: None,
            ..status.members[0].clone()
        };
        let members: Vec<_> = (0..).zip(names).map(member).collect();
        let voters = u32::try_from(members.len()).expect("few");
        (status.quorum.voters, status.quorum.needed) = (voters, voters / 2 + 1);
        (status.quorum.connected, status.members) = (connected, members);
        status
    }

    #[test]
    fn a_lost_majority_is_told_which_servers_to_bring_back() {
        let advised = |names: &[&str], connected| advice(&status(names, connected)).expect("told");
        let three = advised(&["a", "b", "c"], 1);
        assert!(three.starts_with("bring back 1 of b, c. Only if"), "{three}");
        assert!(three.contains("`bossctl force-new-cluster`"), "{three}");
        assert!(advised(&["a", "b"], 1).starts_with("bring back b. Only if"));
        assert!(advised(&["a", "b", "c", "d", "e"], 1).starts_with("bring back 2 of b, c, d, e."));
    }

    #[test]
    fn a_server_that_only_lacks_room_on_its_disk_is_not_to_be_brought_back() {
        let mut status = status(&["a", "b", "c"], 2);
        (status.members[1].vote_lost, status.quorum.connected) = (Some(CANNOT_WRITE.to_owned()), 1);
        let told = advice(&status).expect("told");
        assert!(told.starts_with("free some space on the disk of b,"), "{told}");
    }

    #[test]
    fn a_cluster_that_has_never_started_is_told_how_to_start() {
        let mut status = status(&["a", "b", "c"], 1);
        status.this.state_version.index = 0;
        let told = advice(&status).expect("told");
        assert!(told.contains("`systemctl start bossd` on 1 of b, c,"), "{told}");
        assert!(!told.contains("force-new-cluster"), "{told}");
        let text = format!("a: {LOST}, and what to do");
        status.alarms.push(Alarm { level: Level::Degraded, text });
        assert_eq!(advice(&status), None, "the alarm says it");
    }

    #[test]
    fn a_server_with_an_outdated_list_gives_no_advice_about_it() {
        for (outdated, gives_advice) in [("a", false), ("b", true)] {
            let mut status = status(&["a", "b", "c"], 1);
            status.node = "a".to_owned();
            let text = format!("{outdated}: {OUTDATED}, and what to do");
            status.alarms.push(Alarm { level: Level::Degraded, text });
            assert_eq!(advice(&status).is_some(), gives_advice);
        }
    }

    #[test]
    fn a_pair_that_has_lost_both_state_directories_is_not_told_to_bring_servers_back() {
        let mut status = status(&["a", "b", "tie"], 1);
        status.members[2].store = Some(StoreStatus::default());
        status.members[0].vote_lost = Some(OTHER_STATE.to_owned());
        assert!(advice(&status).expect("told").starts_with("bring back 1 of b, tie."));
        status.members[1].vote_lost = Some(OTHER_STATE.to_owned());
        assert!(advice(&status).expect("told").contains("Both servers have lost /var/lib/boss"));
    }

    #[test]
    fn a_pair_that_has_never_started_needs_its_other_server_and_not_the_store() {
        let mut status = status(&["a", "b", "tie"], 1);
        status.this.state_version.index = 0;
        status.members[2].store = Some(StoreStatus::default());
        let told = advice(&status).expect("told");
        assert!(told.contains("`systemctl start bossd` on b,"), "{told}");
        status.this.state_version.index = 7;
        let told = advice(&status).expect("told");
        assert!(told.starts_with("bring back 1 of b, tie."), "{told}");
        let without_vote: [fn(&mut Member); 3] = [
            |tie| tie.incarnation = None,
            |tie| tie.store.as_mut().expect("a store").broke_its_word = true,
            |tie| (tie.connected, tie.vote_lost) = (true, Some("it is new".to_owned())),
        ];
        for change in without_vote {
            let mut status = status.clone();
            change(&mut status.members[2]);
            let told = advice(&status).expect("told");
            assert!(told.starts_with("bring back b."), "{told}");
            status.members.remove(1);
            let told = advice(&status).expect("told");
            assert!(told.starts_with("too few votes can come back"), "{told}");
        }
        status.members.remove(1);
        assert!(advice(&status).expect("told").starts_with("bring back tie."));
    }

    #[test]
    fn a_server_with_a_new_state_directory_is_not_to_be_brought_back() {
        let mut status = status(&["a", "b", "c"], 2);
        (status.members[1].vote_lost, status.quorum.connected) = (Some(OTHER_STATE.to_owned()), 1);
        assert!(advice(&status).expect("told").starts_with("bring back c."));
        status.members[2] = Member { name: "c".to_owned(), ..status.members[1].clone() };
        for (node, wanted) in
            [("a", "status` on b, c shows a boss"), ("b", "directory of b, c back")]
        {
            node.clone_into(&mut status.node);
            let told = advice(&status).expect("told");
            assert!(told.contains(wanted), "{told}");
        }
    }

    #[test]
    fn a_voter_is_outvoted_only_if_the_other_state_directories_cost_the_quorum() {
        for (names, needed, wanted) in [
            (&["a", "b", "c"][..], 2, true),
            (&["a", "b", "c", "d"], 3, true),
            (&["a", "b", "c", "d", "e"], 3, false),
        ] {
            let mut status = status(names, 3);
            (status.node, status.boss, status.quorum.needed) = ("a".to_owned(), None, needed);
            status.members[1].vote_lost = Some(OTHER_STATE.to_owned());
            assert_eq!(outvoted(&status), None, "one cannot start a cluster of several");
            status.members[2].vote_lost = Some(OTHER_STATE.to_owned());
            assert_eq!(outvoted(&status).is_some(), wanted, "{names:?}");
        }
    }

    #[test]
    fn an_observer_that_knows_a_former_cluster_is_not_told_to_found_another() {
        let mut status = status(&["a", "b", "c"], 2);
        (status.boss, status.quorum.connected, status.members[0].voter) = (None, 0, false);
        "a".clone_into(&mut status.node);
        assert_eq!(former_cluster(&status), None);
        status.members[1].vote_lost = Some(OTHER_STATE.to_owned());
        assert_eq!(advice(&status), None);
        let told = crate::elector::view::posture::of_this_node(&status);
        assert!(told.iter().any(|(_, it)| it.contains("empty its state directory")), "{told:?}");
    }

    #[test]
    fn a_new_observer_does_not_know_whether_its_cluster_has_started() {
        let mut status = status(&["a", "b", "c"], 1);
        (status.this.state_version.index, status.members[0].voter) = (0, false);
        "a".clone_into(&mut status.node);
        assert!(advice(&status).expect("told").starts_with("a has never heard from a leader"));
    }

    #[test]
    fn only_even_numbers_of_voters_need_advice() {
        assert!(about_number(2).is_some_and(|text| text.starts_with("two voters survive no loss")));
        let four = about_number(4).expect("told");
        assert!(four.starts_with("4 voters survive no more losses than 3"), "{four}");
        assert_eq!([0, 1, 3, 5].map(about_number), [None, None, None, None]);
        assert_eq!(advice(&status(&["a", "b", "c"], 3)), None);
        assert_eq!(advice(&status(&["a", "b"], 2)), about_number(2));
        let mut alone = status(&["a", "b"], 2);
        alone.members[1].store = Some(StoreStatus::default());
        assert!(advice(&alone).is_some_and(|text| text.contains("add a second server")));
        let kind = control::model::Kind::Observer;
        alone.members.push(Member {
            name: "c".to_owned(),
            kind,
            voter: false,
            ..alone.members[0].clone()
        });
        let mut attached = alone.clone();
        attached.members[2].address = "127.0.0.1:0".to_owned();
        assert!(advice(&attached).is_some_and(|text| !text.contains("set-kind")));
        assert!(advice(&alone).is_some_and(|text| text.ends_with("set-kind c voter`")));
    }

    #[test]
    fn status_notes_an_even_number_of_voters_and_explain_says_what_to_do_without_a_majority() {
        let mut background = background(Ok(()));
        let mut told = |snapshot: &Snapshot| {
            let picture = background.paint(Moment::default(), snapshot.clone(), Vec::new());
            let explanation = explain(&picture, Moment::default(), "beta").expect("a member");
            let grounds = explanation.grounds.into_iter().map(|ground| ground.text);
            (picture.status().notes.clone(), grounds.collect::<Vec<_>>().join("\n"))
        };
        let mut snapshot = snapshot();
        let (notes, grounds) = told(&snapshot);
        assert_eq!(notes, Vec::<String>::new());
        assert!(grounds.contains("`bossctl force-new-cluster`"), "beta is alone: {grounds}");

        let address = Address::Host("delta.example.org".to_owned(), 26_770);
        let delta = (NodeId::new("delta"), election::Member::new(address, Kind::Voter, 3));
        let members = snapshot.state.members.iter().map(|(name, it)| (name.clone(), it.clone()));
        let members = Members::new(members.chain([delta]).collect::<Vec<_>>()).expect("valid");
        Arc::make_mut(&mut snapshot.state).members = members;
        let (notes, _) = told(&snapshot);
        assert!(notes.len() == 1 && notes[0].contains("no more losses than 3"), "{notes:?}");
    }
}
