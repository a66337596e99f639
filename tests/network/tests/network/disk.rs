//! A full disk when a vote has to be written.

use control::model::Status;
use network::{Options, Site};

use crate::{others, with};

fn site() -> Option<Site> {
    with(3, Options { small_disks: true, ..Options::default() })
}

#[test]
fn all_members_warn_of_a_full_disk_before_a_write_fails() {
    let Some(mut site) = site() else { return };
    let boss = site.boss();
    let follower = others(&site, &[boss.index])[0];
    let all_warn = |site: &mut Site, wanted: bool| {
        site.until("all to agree about the disk", |seen| {
            let warns = |status: &Status| {
                status.posture.reasons.iter().any(|reason| reason.contains("is full, and bossd"))
            };
            seen.iter().all(|it| it.status().map(warns) == Some(wanted)).then_some(())
        });
    };
    all_warn(&mut site, false);
    site.set_full(follower, true);
    all_warn(&mut site, true);
    site.set_full(follower, false);
    all_warn(&mut site, false);
    site.judge(Some(&boss));
}

#[test]
fn a_voter_with_a_full_disk_gives_no_vote_until_there_is_room() {
    let Some(mut site) = site() else { return };
    let before = site.boss();
    let rest = others(&site, &[before.index]);
    for host in &rest {
        site.set_full(*host, true);
    }
    site.power_off(before.index);
    // Neither can vote, not even for itself.
    site.until("two that cannot write", |seen| {
        let cannot = |host: &usize| Some(!seen[*host].status()?.this.disk_ok);
        let all: Option<Vec<_>> = rest.iter().map(cannot).collect();
        all.filter(|all| all.contains(&true))
    });
    site.judge(None);
    for host in &rest {
        site.set_full(*host, false);
    }
    let after = site.boss_after(&before);
    site.power_on(before.index);
    site.agree_on(&after);
    site.judge(Some(&after));
}

#[test]
fn a_boss_with_a_full_disk_does_not_keep_the_others_from_electing_one() {
    let Some(mut site) = site() else { return };
    let before = site.boss();
    site.set_full(before.index, true);
    // The boss can stay while nothing has to be written, but a handover needs a write.
    let resign = control::interface::Resign { force: None };
    let said = site.client(before.index).resign(&resign);
    let after = site.until("another boss", |seen| {
        harness::acting(seen).filter(|acting| acting.epoch > before.epoch)
    });
    assert_ne!(after.index, before.index, "{said:?}");
    site.set_full(before.index, false);
    let at_last = site.boss();
    site.judge(Some(&at_last));
}
