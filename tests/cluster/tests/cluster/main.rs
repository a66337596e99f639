//! Tests of real bossd processes. Each test has its own cluster and waits for conditions. At the
//! end it judges what the witness hooks wrote.

mod anew;
mod apply;
mod bad_disk;
mod bossctl_task;
mod busy_manager;
mod check;
mod commands;
mod confined;
mod confirm_dead;
mod daemon_errors;
mod deaths;
mod demote_again;
mod demote_reasons;
mod disguised;
mod disk;
mod drain;
mod election;
mod escalation;
mod even;
mod failback;
mod fence;
mod first_release;
mod frozen;
mod health_checks;
mod held_hooks;
mod hooks;
mod hooks_under_fire;
mod http;
mod identity;
mod joining;
mod keepalived;
mod keepalived_users;
mod kept_hooks;
mod look_ups;
mod lost_state;
mod many_observers;
mod members;
mod messages;
mod monitoring;
mod network;
mod observer_faults;
mod observer_views;
mod orders;
mod page;
mod pair;
mod pair_authority;
mod pair_check;
mod pair_founding;
mod pair_move;
mod pair_outlook;
mod pair_store;
mod pause;
mod playground;
mod playground_screen;
mod preference;
mod presence;
mod public_scripts;
mod realtime;
mod reassert;
mod reloading;
mod remedies;
mod renewing;
mod restarts;
mod roles;
mod rotation;
mod run_directory;
mod running_hooks;
mod scores;
mod shadow;
mod signals;
mod slow_demote;
mod stand_in_escalates;
mod state;
mod state_directory;
mod steps;
mod stopped_disks;
mod stores;
mod stuck_log;
mod surface;
mod tasks;
mod troubles;
mod unstartable_hooks;
mod verbs;
mod watch;
mod witness;
mod worker;

use bossctl::playground::cluster::{Hook, HookContent, Plan};

/// Plans three voters of equal rank.
fn three() -> Plan {
    harness::plan(&["alpha", "beta", "gamma"])
}

/// Gives every member this script as a further hook.
fn with_script(mut plan: Plan, name: &str, script: &str) -> Plan {
    for member in &mut plan.members {
        let content = HookContent::Script(script.to_owned());
        member.hooks.push(Hook { name: name.to_owned(), content });
    }
    plan
}
