//! Tests of what the properties of units mean for the boss.

use super::super::processes::tests::process_of;
use super::*;

fn unit(name: &str, more: &[(&str, &str)]) -> (String, Properties) {
    let properties = more.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
    (name.to_owned(), properties.collect())
}

fn judged(properties: &[(String, Properties)]) -> Look {
    let names = properties.iter().map(|(name, _)| name.clone());
    let names: Vec<_> = names.filter(|name| name != "boss.target").collect();
    let mut followers = Followers::of("boss.target", &names);
    for (name, about) in properties {
        followers.learn(name, about);
    }
    judge(&followers, &properties.iter().cloned().collect(), &[], "boss.target")
}

#[test]
fn a_unit_that_a_boot_starts_as_well_is_named_with_what_to_do() {
    let look = judged(&[
        unit("a.service", &[("WantedBy", "boss.target multi-user.target")]),
        unit("b.service", &[("WantedBy", "boss.target a.service"), ("RequiredBy", "")]),
    ]);
    let problems = trouble(&look, "boss.target", true).expect("one is enabled elsewhere");
    assert!(
        problems.starts_with("a.service follows the boss by boss.target, but multi-user.target")
    );
    assert!(problems.contains("systemctl disable a.service"), "{problems}");
    assert!(!problems.contains("b.service"), "what follows may need one another: {problems}");
}

#[test]
fn a_unit_that_starts_a_follower_but_does_not_follow_is_named() {
    for by in ["TriggeredBy", "BoundBy", "UpheldBy", "OnFailureOf", "OnSuccessOf"] {
        let follows = unit("docker.service", &[("WantedBy", "boss.target"), (by, "docker.socket")]);
        let problems = trouble(&judged(std::slice::from_ref(&follows)), "boss.target", false);
        let problems = problems.unwrap_or_else(|| panic!("{by}"));
        assert!(problems.contains("docker.socket also starts it"), "{problems}");
        assert!(problems.ends_with("systemctl disable --now docker.socket"), "{problems}");
        // If both follow the target, there is nothing to report.
        let both = [follows, unit("docker.socket", &[])];
        assert_eq!(trouble(&judged(&both), "boss.target", false), None);
    }
}

#[test]
fn a_unit_that_cannot_start_is_reported_before_a_promote_fails() {
    let look = judged(&[
        unit("boss.target", &[("Wants", "a.service")]),
        unit("a.service", &[("LoadState", "masked")]),
    ]);
    let problems = trouble(&look, "boss.target", true).expect("it is masked");
    assert!(problems.contains("every promote on this node fails"), "{problems}");
    assert!(problems.ends_with("systemctl unmask a.service"), "{problems}");
}

#[test]
fn a_service_that_leaves_virtual_machines_running_is_named_with_what_to_do() {
    let look = judged(&[unit("libvirtd.service", &[]), unit("docker.service", &[])]);
    let what = look.outlived.as_deref().expect("one leaves its machines running");
    assert!(what.starts_with("libvirtd.service follows the boss by boss.target"), "{what}");
    assert!(what.contains("machine-*.scope") && what.contains("demote hook"), "{what}");
    assert!(!what.contains("docker"), "its containers end with it: {what}");
    assert_eq!(trouble(&look, "boss.target", false), None, "a hook may stop them");
}

#[test]
fn a_follower_that_the_end_of_another_one_starts_is_named() {
    for (by, key) in [("OnSuccess", "OnSuccess="), ("OnFailure", "OnFailure=")] {
        let look = judged(&[
            unit("dump.service", &[(by, "up.service mail.service")]),
            unit("up.service", &[]),
        ]);
        let what = look.outlived.expect("a demote ends the first one");
        assert!(what.starts_with("up.service") && !what.contains("mail.service"), "{what}");
        assert!(what.contains(key), "{what}");
    }
}

#[test]
fn a_check_that_began_before_the_hooks_ended_does_not_count() {
    assert!(tells_of_now((0, Some(3)), (0, Some(3)), false), "idle all the time");
    assert!(!tells_of_now((0, Some(3)), (0, None), false), "a promote has begun");
    assert!(!tells_of_now((0, None), (0, None), false), "its hooks run");
    assert!(!tells_of_now((0, None), (1, None), true), "they have ended since");
    assert!(tells_of_now((1, None), (1, None), true));
}

#[test]
fn a_unit_that_starts_the_target_itself_is_named() {
    let look = judged(&[
        unit("boss.target", &[("WantedBy", "multi-user.target"), ("RequiredBy", "a.service")]),
        unit("a.service", &[]),
    ]);
    let problems = trouble(&look, "boss.target", false).expect("a boot starts it");
    assert!(problems.starts_with("multi-user.target starts boss.target"), "{problems}");
}

#[test]
fn a_running_unit_is_reported_only_if_this_node_is_not_the_boss() {
    let look = judged(&[unit("a.service", &[("ActiveState", "active")])]);
    assert_eq!(trouble(&look, "boss.target", false), None);
    let problems = trouble(&look, "boss.target", true).expect("it runs");
    assert!(problems.contains("systemctl stop a.service"), "{problems}");
}

#[test]
fn a_process_that_outlived_its_unit_is_reported_if_this_node_is_not_the_boss() {
    let home = tempfile::tempdir().expect("a directory");
    let mut job = process_of(home.path(), "a.service");
    let followers = Followers::of("boss.target", &["a.service".to_owned()]);
    let running = Processes::at(home.path()).of(&followers);
    let properties = |state| UnitProperties::from([unit("a.service", &[("ActiveState", state)])]);
    let look = |state| judge(&followers, &properties(state), &running, "boss.target");
    let problems = trouble(&look("inactive"), "boss.target", true).expect("it runs");
    assert_eq!(
        problems,
        format!(
            "process {} (sleep) of a.service runs although this node is not the boss: end it",
            job.id()
        )
    );
    assert_eq!(trouble(&look("inactive"), "boss.target", false), None);
    // For an active unit, the processes are not reported separately.
    let problems = trouble(&look("active"), "boss.target", true).expect("it runs");
    assert!(!problems.contains("process"), "{problems}");
    job.kill().and_then(|()| job.wait()).expect("our child");
}
