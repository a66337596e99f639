//! What an elector does after its executor has died (PROTOCOL.md 4). If no effect of this node can
//! be active, it leaves. Otherwise it holds the lease until another process has cleaned up.

use election::{Command, ExecutorReport, Marker, Phase, Span};
use tokio::process;
use tokio::sync::mpsc;
use tracing::{error, info};

use crate::clock;
use crate::elector::driver::Driver;
use crate::own_program::OWN_PROGRAM;
use crate::{journal, sysexits};

/// What to do if the demote hooks cannot succeed.
const BY_HAND: &str = "If a demote hook fails, stop by hand what the hooks have started, then run \
                       `bossd --clean-up --by-hand`";
/// The time between two attempts to clean up after a dead executor while the lease is held.
const CLEAN_UP_AGAIN: Span = Span::from_secs(1);
/// The time between two checks of the marker while another process is to clean up. The next boss
/// waits for this.
const MARKER_AGAIN: Span = Span::from_millis(10);

impl Driver {
    /// Handles the end of the executor. Its effects may still be active, so the lease is held until
    /// they are cleaned up. This process does that only if no other process will and it has the
    /// rights.
    #[inline(never)]
    pub(crate) fn handle_executor_gone(&mut self, cleaned: &mpsc::UnboundedSender<bool>) {
        self.background.executor_gone = true;
        self.pictured = None;
        let has_left = self.node.has_left();
        self.node.handle_role_orphaned(clock::now());
        if has_left {
            self.end = Some(sysexits::OK);
        } else if matches!(self.node.snapshot(clock::now()).phase, Phase::Idle | Phase::Waiting) {
            // Each permit has ended, so this node could only delay the others.
            error!(
                message_id = journal::EXECUTOR_GONE,
                "the executor is gone, and no effect of this node is active: leaving (exit 70)"
            );
            let _ = self.node.handle_command(clock::now(), 0, Command::Leave);
        } else if self.background.cleans_up {
            error!(
                message_id = journal::EXECUTOR_GONE,
                "the executor is gone: cleaning up the effects that it may have left active"
            );
            self.clean_up(cleaned, Span::ZERO);
        } else {
            let is_shadow = self.background.config().node.shadow;
            let command =
                if is_shadow { "`bossd --clean-up --shadow`" } else { "`bossd --clean-up`" };
            let is_blind = self.marker.read() == Marker::Unreadable;
            let blind = is_blind.then(|| {
                format!(
                    ". This process cannot read the record of the clean-up: when that command has \
                     succeeded, end it with `kill -9 {}`",
                    std::process::id()
                )
            });
            let blind = blind.unwrap_or_default();
            let text = format!(
                "the executor is gone, and its effects may still be active: a lease that it still \
                 has is held until its stand-in or the service manager has cleaned up. If neither \
                 does, run {command} as root, then start bossd again. {BY_HAND}{blind}"
            );
            error!(message_id = journal::NOT_CLEANED_UP, "{text}");
            self.background.alarm = Some(text);
            self.watch_marker(cleaned);
        }
    }

    /// Waits for the marker "idle", which any clean-up leaves: that of the stand-in, the service
    /// manager or an operator (X5). If the executor died before it promoted under the last permit,
    /// no process has to clean up, and the marker names an earlier epoch.
    fn watch_marker(&self, cleaned: &mpsc::UnboundedSender<bool>) {
        let marker = self.marker.clone();
        let (last, executor) = (self.node.last_permit(), self.parent.clone());
        let cleaned = cleaned.clone();
        tokio::spawn(async move {
            while clock::pause(MARKER_AGAIN).await.is_ok() {
                // Before the marker is read. A thread that a disk holds may still write "acting", but
                // no effect follows without the main thread.
                let is_dead = executor.has_ended();
                if matches!(marker.read(), Marker::Idle { epoch } if is_dead || epoch >= last) {
                    let _ = cleaned.send(true);
                    return;
                }
            }
        });
    }

    fn clean_up(&self, cleaned: &mpsc::UnboundedSender<bool>, delay: Span) {
        let cleaned = cleaned.clone();
        let config_file = self.background.config().files.first().cloned().unwrap_or_default();
        let node = &self.background.config().node;
        let (shadow, run_directory) = (node.shadow, node.run_directory.clone());
        tokio::spawn(async move {
            let _ = clock::pause(delay).await;
            let mut command = process::Command::new(OWN_PROGRAM);
            command.arg0(std::env::args_os().next().unwrap_or_else(|| "bossd".into()));
            command.arg("--clean-up").arg("--config").arg(config_file);
            // As systemd sets it: the disk with the configuration may not answer.
            command.env("RUNTIME_DIRECTORY", run_directory);
            if shadow {
                command.arg("--shadow");
            }
            command.stdin(std::process::Stdio::null());
            command.stdout(std::process::Stdio::null());
            let success = command.status().await.is_ok_and(|status| status.success());
            let _ = cleaned.send(success);
        });
    }

    pub(crate) fn handle_cleaned_up(
        &mut self,
        success: bool,
        cleaned: &mpsc::UnboundedSender<bool>,
    ) {
        if !success {
            let text = format!(
                "the executor is gone, and cleaning up failed: its effects may still be active, and \
                 a lease that it still has is held. The clean-up is tried again every second. \
                 {BY_HAND}"
            );
            error!(message_id = journal::NOT_CLEANED_UP, "{text}");
            self.background.alarm = Some(text);
            return self.clean_up(cleaned, CLEAN_UP_AGAIN);
        }
        info!(message_id = journal::CLEANED_UP, "cleaned up: handing over, then ending (exit 70)");
        let now = clock::now();
        self.withdraw_alarms(now);
        let epoch = self.node.last_permit();
        self.node.handle_hook_outcome(now, ExecutorReport::Idle { epoch });
        let _ = self.node.handle_command(now, 0, Command::Leave);
    }
}
