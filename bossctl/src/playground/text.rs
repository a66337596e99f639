//! The fixed texts of the playground: the introduction, the hook, and the steps for a cluster of
//! three real servers.

use super::cluster::{Cluster, Plan};
use crate::shell_word::quoted;

/// Returns the introduction, which is printed before any node starts.
pub(super) fn opening(plan: &Plan, cluster: &Cluster, script: bool) -> String {
    let dir = cluster.dir().display();
    let socket = first_socket(cluster);
    let nodes = match plan.members.len() {
        1 => "one node".to_owned(),
        count => format!("{count} nodes"),
    };
    let and_then = if script {
        "a tour then breaks it and checks it"
    } else {
        "you then break it with single keys"
    };
    format!(
        "This starts a temporary cluster of {nodes} on loopback, with its own authority; \
         {and_then}.\nIt writes only to {dir}, which is removed at the end.\n\n  \
           daemon     {bossd}\n  \
           logs       {dir}/NODE/log\n  \
           hooks      {dir}/hooks.log lists their calls\n  \
           configs    {dir}/NODE/cluster.toml and node.toml\n  \
           sockets    {dir}/NODE/run/control.sock; from another terminal:\n             \
           bossctl --socket {socket} status\n\n\
         Times are UTC, as in the logs.\n\n",
        bossd = plan.bossd.display(),
    )
}

/// Returns the lines that tell how to use bossctl beside the full screen, which covers the introduction.
pub(super) fn other_terminal(cluster: &Cluster) -> [String; 2] {
    let export = format!("export BOSS_SOCKET={}", first_socket(cluster));
    ["For bossctl in another terminal (h shows this again):".to_owned(), export]
}

fn first_socket(cluster: &Cluster) -> String {
    quoted(&cluster.node(0).socket().to_string_lossy())
}

/// The hook of every node. It adds one line per event to the playground's hooks.log, two
/// directories above the hook.
pub(super) const HOOK: &str = "#!/bin/sh\n\
    line=\"$(date -u +%H:%M:%S) $BOSS_NODE $1 epoch $BOSS_EPOCH\"\n\
    test -z \"$BOSS_URGENT\" || line=\"$line urgent\"\n\
    echo \"$line\" >> \"${0%/*}/../../hooks.log\"\n";

/// Returns the steps for a cluster of real servers.
pub(super) fn three_real_servers() -> String {
    "\n\
     The same with three real servers, alpha, beta and gamma:\n\n  \
       on your own machine\n    \
         bossctl ca init web --dir boss-ca\n    \
         for n in alpha beta gamma; do bossctl ca issue $n --dir boss-ca; done\n  \
       on each server, after copying bossd, bossctl and the files of boss-ca/NAME to it\n    \
         install -d -m 0755 /etc/boss/tls /etc/boss/hooks.d\n    \
         install -m 0644 ca.crt node.crt /etc/boss/tls/\n    \
         install -m 0600 node.key /etc/boss/tls/\n    \
         $EDITOR /etc/boss/cluster.toml       # names and addresses; the same file everywhere\n    \
         $EDITOR /etc/boss/hooks.d/50-my-job  # what starts and stops the job; executable\n    \
         bossd --check\n    \
         bossd --config /etc/boss/cluster.toml\n  \
       on any of them\n    \
         bossctl status\n"
        .to_owned()
}
