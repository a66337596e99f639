//! Lists the hooks of this node, and predicts which of them an event would call. The answers come
//! from the executor's last report and from the same plan that the executor uses. No hook runs: if
//! one hook did not know that a promote is only a test, the result would be a second boss.

use std::path::Path;

use control::hooks::{Hooks, Plan, PlannedCall};
use control::model::{Check, CheckState, Phase};

use super::picture::Picture;
use crate::hooks::directory::Hook;
use crate::hooks::keepalived;
use crate::hooks::plan::{HookContext, HookEvent, HookState, plan};
use crate::hooks::target::{self, is_target};
use crate::ipc::{ListedMember, transition_id};

#[must_use]
pub fn hooks(picture: &Picture) -> Hooks {
    let ready = &picture.background.hooks.ready;
    let mut files = picture.background.hooks.files.clone();
    if picture.status().shadow {
        for file in files.iter_mut().filter(|file| file.runs) {
            (file.runs, file.why_not) = (false, Some("a shadow runs no hooks".to_owned()));
        }
    }
    Hooks {
        node: picture.status().node.clone(),
        directory: picture.background.config().hooks.directory.display().to_string(),
        ready: ready.is_ok(),
        why_not: ready.as_ref().err().cloned(),
        runner: picture.status().this.runner.clone(),
        events: HookEvent::ALL.iter().map(|event| event.as_str().to_owned()).collect(),
        files,
    }
}

/// Returns the calls that this event would make now.
#[must_use]
pub fn planned(picture: &Picture, event: HookEvent) -> Plan {
    let files = picture.background.hooks.files.iter().filter(|file| file.runs);
    let scripts = &picture.background.config().keepalived;
    let is_script = |name: &str| keepalived::is_of(scripts, name);
    let hooks: Vec<Hook> = files
        .filter(|file| !is_script(&file.hook))
        .map(|file| {
            let is_of_directory =
                Path::new(&file.path).starts_with(&picture.background.config().hooks.directory);
            if is_target(&file.hook) && !is_of_directory {
                target::hook(&file.hook, &file.path)
            } else {
                Hook::new(file.hook.clone(), &file.path)
            }
        })
        .collect();
    let mut notes = vec![
        "values that are known only when the event happens are empty: BOSS_REASON, BOSS_PREVIOUS \
         and, for a promote, the epoch"
            .to_owned(),
    ];
    let would_run = match (&picture.background.hooks.ready, event) {
        (Ok(()), _) => true,
        (Err(why), HookEvent::Demote) => {
            notes.push(format!("{why}: it would not run, and the demote would count as failed"));
            true
        }
        (Err(why), _) => {
            notes.push(format!("no hook would run: {why}"));
            false
        }
    };
    if picture.status().shadow {
        notes.insert(
            0,
            "this bossd is a shadow and runs nothing; without --shadow it would do this".to_owned(),
        );
    }
    match event {
        HookEvent::Demote => notes.push(
            "a demote calls the hooks that the last promote called, also if these are others now; \
             after a crash, it calls all"
                .to_owned(),
        ),
        HookEvent::Reassert => {
            notes.push("a reassert calls the hooks that the last promote called".to_owned());
        }
        HookEvent::Members => notes.push(
            "members waits for all other events except message, and comes at most once a second"
                .to_owned(),
        ),
        HookEvent::Role => {
            notes.push("role waits for all other events except members and message".to_owned());
        }
        HookEvent::Message => notes.push(
            "message waits for all other events, and is not repeated if one of them ends it"
                .to_owned(),
        ),
        HookEvent::Fault | HookEvent::Recover => notes.push(
            "a boss that hands over because of a fault demotes first, and is then called with fault"
                .to_owned(),
        ),
        HookEvent::Promote | HookEvent::Follow | HookEvent::Stop => {}
    }
    let facts = facts(picture, event);
    let notified = match event {
        HookEvent::Reassert => keepalived::calls_to_reassert(scripts, facts.priority),
        HookEvent::Members | HookEvent::Role | HookEvent::Message => Vec::new(),
        HookEvent::Fault | HookEvent::Recover if facts.state == HookState::Master => Vec::new(),
        _ => keepalived::calls(scripts, facts.state, facts.priority),
    };
    if event == HookEvent::Follow && !notified.is_empty() {
        notes.push(
            "the scripts of [keepalived] are called once, not again after a demote".to_owned(),
        );
    }
    let shadow = picture.status().shadow;
    let calls = if would_run { plan(event, &hooks, &facts, None, &notified) } else { vec![] };
    let shown = calls.into_iter().map(|call| PlannedCall {
        hook: call.hook.name,
        path: call.hook.path.display().to_string(),
        arguments: call.args,
        environment: call.env.iter().map(|(name, value)| format!("{name}={value}")).collect(),
    });
    Plan {
        node: picture.status().node.clone(),
        event: event.as_str().to_owned(),
        would_run: would_run && !shadow,
        notes,
        calls: shown.collect(),
    }
}

/// Returns the facts that are known before the event happens.
fn facts(picture: &Picture, event: HookEvent) -> HookContext {
    let (status, config) = (picture.status(), picture.background.config());
    let node = status.node.clone();
    let known = status.boss.as_ref().filter(|_| event != HookEvent::Promote);
    let epoch = known.map(|boss| boss.epoch);
    let members = &status.members;
    let me = members.iter().find(|member| member.name == node);
    // A role ends before the daemon stops.
    let role = me.and_then(|me| me.role.as_ref()).filter(|_| event != HookEvent::Stop);
    let itself = event == HookEvent::Promote;
    let decides = |check: &Check| check.weight.is_none() && check.state == CheckState::Failing;
    let is_in_fault = me.is_some_and(|me| me.checks.iter().any(decides));
    let at_rest = if is_in_fault { HookState::Fault } else { HookState::Backup };
    HookContext {
        cluster: status.cluster.clone(),
        transition: epoch.map_or_default(|epoch| transition_id(&node, epoch, event.as_str())),
        state: match event {
            HookEvent::Promote | HookEvent::Reassert => HookState::Master,
            HookEvent::Members
            | HookEvent::Fault
            | HookEvent::Recover
            | HookEvent::Role
            | HookEvent::Message
                if status.this.phase == Phase::Boss =>
            {
                HookState::Master
            }
            HookEvent::Fault => HookState::Fault,
            HookEvent::Follow | HookEvent::Members | HookEvent::Role | HookEvent::Message => {
                at_rest
            }
            HookEvent::Demote | HookEvent::Recover => HookState::Backup,
            HookEvent::Stop => HookState::Stop,
        },
        epoch,
        term: status.this.term,
        current: if itself { Some(node.clone()) } else { known.map(|boss| boss.node.clone()) },
        current_address: if itself {
            me.map(|me| me.address.clone())
        } else {
            known.map(|boss| boss.address.clone())
        },
        node,
        previous: None,
        reason: String::new(),
        urgent: false,
        deadline_ms: config.hooks.timeout.as_millis(),
        priority: me.map_or(election::DEFAULT_PRIORITY, |me| me.priority),
        role: role.map(|role| role.name.clone()),
        role_epoch: role.map(|role| role.epoch),
        message: None,
        sender: None,
        members: members.iter().map(|member| member.name.clone()).collect(),
        presence: (event == HookEvent::Members).then(|| {
            let members = members.iter().map(ListedMember::of);
            members.map(|member| (member.name.clone(), member.state())).collect()
        }),
        dry_run: false,
        run_directory: config.node.run_directory.display().to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::super::explain::tests::beta_follows_alpha;
    use super::*;

    fn names(plan: &Plan) -> Vec<&str> {
        plan.calls.iter().map(|call| call.hook.as_str()).collect()
    }

    #[test]
    fn the_hooks_are_those_of_the_golden_document() {
        let golden = include_str!("../../../../control/tests/hooks.json");
        let golden: Hooks = serde_json::from_str(golden).expect("the golden document");
        assert_eq!(hooks(&beta_follows_alpha()), golden);
    }

    #[test]
    fn a_follow_is_planned_as_in_the_golden_document() {
        let mut picture = beta_follows_alpha();
        picture.background.hooks.ready = Ok(());
        picture.background.hooks.files.truncate(1);
        picture.status_mut().members[1].role = None;
        let golden = include_str!("../../../../control/tests/plan.json");
        let golden: Plan = serde_json::from_str(golden).expect("the golden document");
        assert_eq!(planned(&picture, HookEvent::Follow), golden);
    }

    #[test]
    fn a_hook_that_is_refused_keeps_all_from_running_but_in_a_demote() {
        let picture = beta_follows_alpha();
        let promote = planned(&picture, HookEvent::Promote);
        assert!(!promote.would_run && promote.calls.is_empty());
        assert!(promote.notes.iter().any(|note| note.contains("chmod go-w")), "{promote:?}");
        let demote = planned(&picture, HookEvent::Demote);
        assert!(demote.would_run);
        assert_eq!(names(&demote), ["40-cron", "10-address"]);
    }

    #[test]
    fn a_planned_call_has_the_role_of_this_node() {
        let mut picture = beta_follows_alpha();
        picture.background.hooks.ready = Ok(());
        let role = control::model::MemberRole { name: "green".to_owned(), epoch: 9, ending: false };
        picture.status_mut().members[1].role = Some(role);
        let environment = &planned(&picture, HookEvent::Role).calls[0].environment;
        for wanted in ["BOSS_ROLE=green", "BOSS_ROLE_EPOCH=9"] {
            assert!(environment.iter().any(|it| it == wanted), "{wanted} in {environment:?}");
        }
    }

    #[test]
    fn a_planned_promote_names_this_node_and_no_epoch() {
        let mut picture = beta_follows_alpha();
        picture.background.hooks.ready = Ok(());
        let promote = planned(&picture, HookEvent::Promote);
        assert_eq!(names(&promote), ["10-address", "40-cron"]);
        let environment = &promote.calls[0].environment;
        for wanted in ["BOSS_STATE=MASTER", "BOSS_CURRENT=beta", "BOSS_EPOCH="] {
            assert!(environment.iter().any(|it| it == wanted), "{wanted} in {environment:?}");
        }
    }
}
