//! The alarms that this node raises itself. It shows them, and tells them to the other members.

use control::model;
use election::{Moment, NodeId, Phase, Snapshot};

use crate::config::is_of_members;
use crate::elector::peers::LinkStatus;
use crate::elector::view::picture::{Background, ExecutorLife};
use crate::elector::view::store_status;
use crate::ipc::Part;

/// Returns the alarm about a member that cannot be told from another server.
fn other_authority(peer: &str) -> String {
    format!(
        "the server at the address of {peer} answers with a certificate of another authority: compare \
         `bossctl ca show` on both. One of them may have missed a replacement (bossctl(8), AUTHORITY)"
    )
}

/// Returns the alarm about a member that runs a cluster of its own (M8).
fn second_cluster(member: &str) -> String {
    format!(
        "{member} runs a second cluster, and may be boss there: stop bossd on {member} now. If \
         that one is the original cluster, stop the servers of this one instead. Then see \"Replacing \
         a server\" in bossd(8)"
    )
}

impl Background {
    pub(super) fn alarms(
        &self,
        now: Moment,
        snapshot: &Snapshot,
        links: &[LinkStatus],
    ) -> Vec<model::Alarm> {
        use model::Level::{Degraded, Unsafe};
        let stuck = "the demote failed: the job may still be active there. If you end it by hand, say \
                     so there with `bossd --clean-up --by-hand`";
        // Only without the timer of the kernel.
        let is_frozen = self.executor_life == ExecutorLife::SilentAndActing
            && snapshot.phase == Phase::Fencing
            && !snapshot.stuck;
        let frozen = "the main process of bossd stands still and has not demoted: the job may still be \
                      active there. Kill that process";
        let spares = "no other server could take over, so it avoids writes to its disk for now: no \
                      role moves, and no server gets a vote";
        let not_renewed = self.not_renewed.as_ref();
        let not_renewed = not_renewed.map(|why| format!("its certificate was not renewed: {why}"));
        let known = [
            (Unsafe, (snapshot.stuck && !self.lacks_record).then(|| stuck.to_owned())),
            (Unsafe, self.alarm.clone()),
            (Unsafe, is_frozen.then(|| frozen.to_owned())),
            // `explain` shows the first problem of a node that is not ready.
            (Degraded, self.runs_hooks().err()),
            (Degraded, self.room.clone().err()),
            (Degraded, self.fence_trouble.clone()),
            (Degraded, not_renewed),
            (Degraded, self.no_score(snapshot)),
            (Degraded, self.no_address(snapshot)),
        ];
        let spares = (Degraded, snapshot.spares_disk.then(|| spares.to_owned()));
        // Without the copy, cluster.toml matters after the loss of the state directory.
        let is_old = || self.file_differs(snapshot).iter().any(|key| is_of_members(key));
        let troubles = self.troubles.iter().filter(|(part, _)| match part {
            Part::SettingsCopy => is_old(),
            Part::Store => store_status::is_read_by(&snapshot.me, &snapshot.state),
            Part::RefusedStoreFiles => snapshot.state.members.store().is_some(),
            // A write that was refused is reported as such.
            Part::Disk => snapshot.facts.disk_ok,
            _ => true,
        });
        let troubles = troubles.map(|(_, text)| (Degraded, Some(text.clone())));
        let told =
            known.into_iter().chain(troubles).chain([spares]).chain(self.discovery_troubles());
        let told = told.filter_map(|(level, text)| Some((level, text?)));
        let (me, members) = (&snapshot.me, &snapshot.state.members);
        let leader = snapshot.leader.as_ref().filter(|it| *it != me && members.has_vote(me));
        let voters = links.iter().filter(|link| members.has_vote(&NodeId::new(&link.peer)));
        let gaps = voters.filter_map(|link| {
            // The alarm about an invalid message follows below.
            let refusal =
                link.refusal.as_ref().filter(|_| link.cut_off.is_none() && members.has_vote(me));
            let refusal = refusal.filter(|_| !self.second_clusters.contains(&link.peer));
            let refusal =
                refusal.map(|why| format!("{} runs, but is not connected; {why}", link.peer));
            let foreign = || link.is_foreign.then(|| other_authority(&link.peer));
            refusal.or_else(foreign).or_else(|| self.presences.gap(now, leader?, link))
        });
        let told = told.chain(gaps.map(|text| (Degraded, text)));
        let named = |(level, text)| model::Alarm { level, text: format!("{me}: {text}") };
        let mut alarms: Vec<_> = told.map(named).collect();
        alarms.extend(self.lagging.alarms(me).map(|text| model::Alarm { level: Degraded, text }));
        for link in links {
            // It does not begin with this node's name, because this node can still become boss.
            let is_refused = link.refusal.is_some() && members.has_vote(me);
            if is_refused && self.second_clusters.contains(&link.peer) {
                alarms.push(model::Alarm { level: Unsafe, text: second_cluster(&link.peer) });
            }
            if let Some(what) = &link.cut_off {
                let peer = &link.peer;
                let text = format!(
                    "{peer} was cut off because it sent {what}: check bossd on {peer}, and \
                     whether another machine has its key"
                );
                alarms.push(model::Alarm { level: Degraded, text });
            }
        }
        alarms
    }

    /// Returns the ways in which this node cannot announce itself. A name server that does not
    /// answer is no reason for an alarm, because connected members do not need it.
    fn discovery_troubles(&self) -> impl Iterator<Item = (model::Level, Option<String>)> {
        let ways = self.discovery.iter().filter(|way| way.by != "dns");
        ways.filter_map(|way| {
            let text = format!("cannot announce itself by {}: {}", way.by, way.trouble.as_ref()?);
            Some((model::Level::Degraded, Some(text)))
        })
    }
}
