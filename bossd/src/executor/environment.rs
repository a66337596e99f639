//! What the executor works with: its configuration, the instance's lock, the runner of hooks, and
//! what an elector needs. All steps of the start that can fail are taken here, before any hook runs.

use std::fs;
use std::io;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::rc::Rc;

use control::hooks::RunnerInUse;
use nix::fcntl::Flock;
use tokio::runtime::Handle;
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::sync::oneshot;
use tracing::{info, warn};

use super::error::{ExecutorError, file, system};
use super::followers::Target;
use super::network::{Network, NetworkConfig, NetworkNews};
use super::record::remembered::{self, ConfigSaver, SavedConfig};
use super::runner::Runner;
use super::runner::choice::{self, Circumstances};
use super::runner::direct::Direct;
use super::runner::groups::HookGroups;
use super::runner::systemd::Systemd;
use super::runner::tree::{Spared, become_subreaper};
use super::serving::{Serving, serving};
use super::stand_in::StandIn;
use super::supervise::StartedElector;
use super::{Effects, lock, stamp};
use crate::config::{self, Clashes, Config, Sources};
use crate::state::own_address::with_own_address;
use crate::{journal, logging, sys};

/// What the executor works with.
pub(super) struct Environment {
    pub(super) config: Rc<Config>,
    /// The configuration files as read at the start.
    pub(super) sources: Sources,
    /// The configuration files of the last successful reload.
    pub(super) reloaded: Option<Sources>,
    pub(super) host_name: String,
    pub(super) saver: ConfigSaver,
    pub(super) runner: Rc<Runner>,
    pub(super) runner_in_use: RunnerInUse,
    pub(super) spared: Spared,
    /// Sets and removes the virtual addresses.
    pub(super) network: Network,
    pub(super) network_news: UnboundedReceiver<NetworkNews>,
    /// The systemd target of this instance, which other units follow; `None` if it has none.
    pub(super) target: Option<Rc<Target>>,
    /// `None` in a clean-up, which starts no elector.
    pub(super) serving: Option<Serving>,
    /// The process that demotes if this one dies. It runs once this node can become boss. `None` in a
    /// clean-up.
    pub(super) stand_in: Option<StandIn>,
    pub(super) is_clean_up: bool,
    // One lock for the executor and the clean-up (X5).
    pub(super) _lock: Flock<fs::File>,
}

impl Environment {
    /// Takes every step of the start that can fail, before any hook runs.
    pub(super) fn prepare(
        path: &Path,
        is_clean_up: bool,
        effects: Effects,
    ) -> Result<Self, ExecutorError> {
        let host_name = config::host_name().map_err(system("reading the host's name"))?;
        let files = if is_clean_up {
            remembered::kept(path, &host_name)?
        } else {
            SavedConfig::of(with_own_address(config::read(path)?, &host_name), &host_name)
        };
        // A clean-up demotes with the rights that it has. If it cannot reboot, the escalation fails.
        let may_reboot = is_clean_up || effects == Effects::None || sys::may_reboot();
        let config = if is_clean_up {
            files.parse()?
        } else {
            config::parse_to_act(&files.sources, &files.host_name, may_reboot)?
        };
        let SavedConfig { sources, host_name, .. } = files;
        let config = if effects == Effects::None { config.in_shadow() } else { config };
        logging::init(config.log.level);
        if config.node.shadow && !is_clean_up {
            warn!(
                message_id = journal::SHADOW,
                "SHADOW: this bossd takes part in elections but runs no hooks, so no service is active"
            );
            if remembered::may_stand(&config.node.run_directory) {
                warn!(
                    message_id = journal::NOT_CLEANED_UP,
                    "an earlier bossd without --shadow has not demoted. When this service stops, its \
                     clean-up runs those demote hooks and removes the virtual addresses. So stop \
                     keepalived on this server before bossd: see SHADOW MODE in bossd(8)"
                );
            }
        }
        stamp::remove();
        become_subreaper().map_err(system("becoming the subreaper of the hooks' processes"))?;
        let (network, network_news) = Network::new(config.node.realtime);
        // A clean-up has the interfaces in its record.
        let network = if is_clean_up { network } else { network.with_present_address(&config) };
        network.configure(NetworkConfig::of(&config)).map_err(system("starting a thread"))?;
        let mut lock = lock::take(&config.node.run_directory)?;
        if is_clean_up {
            lock::mark_as_clean_up(&mut lock);
        }
        let record = config.node.record_directory();
        fs::DirBuilder::new()
            .recursive(true)
            .mode(0o755)
            .create(&record)
            .map_err(file(&record, "bossd must be able to create its run directory"))?;
        let serving = if is_clean_up { None } else { Some(serving(&config)?) };
        let spared = Spared::default();
        let (runner, runner_in_use) = runner(&config, &spared, is_clean_up)?;
        // After all that can fail: the clean-up of a failed start needs the earlier configuration.
        let saver = ConfigSaver::new(&config.node.run_directory);
        if !is_clean_up {
            saver.save(SavedConfig::of(sources.clone(), &host_name));
            // A shadow has run no clean-up.
            let is_left = |it: &PathBuf| !config.node.shadow && *it != config.node.run_directory;
            for left in remembered::earlier_run_directories(path).filter(is_left) {
                remembered::forget_role(&left, path, &host_name);
            }
            // The other cluster may be out of use, so this one starts.
            let clashes = Clashes::of(&config, &sources, &host_name);
            for clash in clashes.all() {
                warn!("{clash}");
            }
            if let Some(lost) = config::lost_node_file(path) {
                warn!("{lost}");
            }
        }
        let target = Target::of_instance(&config).map(Rc::new);
        let stand_in =
            serving.as_ref().map(|serving| StandIn::new(&config, path, &spared, &serving.starter));
        if let Some(stand_in) = stand_in.as_ref().filter(|_| config.may_be_boss()) {
            // Nothing is promoted before the stand-in runs.
            let _ = stand_in.start_once().map(oneshot::Receiver::blocking_recv);
        }
        Ok(Self {
            runner: Rc::new(runner),
            runner_in_use,
            config: Rc::new(config),
            sources,
            reloaded: None,
            host_name,
            saver,
            spared,
            network,
            network_news,
            target,
            serving,
            stand_in,
            is_clean_up,
            _lock: lock,
        })
    }

    /// Starts the process of an elector on the starter's thread.
    pub(super) fn start_elector(
        &self,
    ) -> io::Result<oneshot::Receiver<io::Result<StartedElector>>> {
        let serving = self.serving.as_ref().ok_or(io::ErrorKind::Unsupported)?;
        let (user, control) = (serving.user.clone(), serving.control.try_clone()?);
        let (spared, runtime) = (self.spared.clone(), Handle::current());
        Ok(serving.starter.run(move || {
            let _runtime = runtime.enter();
            StartedElector::spawn(user.as_ref(), &control, &spared)
        }))
    }
}

/// Chooses how hooks are started.
fn runner(
    config: &Config,
    spared: &Spared,
    is_clean_up: bool,
) -> Result<(Runner, RunnerInUse), ExecutorError> {
    let present = Circumstances::now(config.cluster.state.timing.profile);
    let chosen = choice::choose(config.hooks.runner, present);
    let in_use = chosen.map_err(ExecutorError::Runner)?;
    info!("runner {}: {}", in_use.runner, in_use.why);
    let groups = HookGroups::of_unit(is_clean_up);
    let runner = if in_use.runner == choice::SYSTEMD {
        let systemd = Systemd::new(&config.node.run_directory, spared.clone(), groups);
        Runner::Systemd(Box::new(systemd.map_err(system("finding the program of bossd"))?))
    } else {
        let direct = Direct::new(spared.clone()).map_err(system("starting a thread"))?;
        let direct = direct.in_groups(groups);
        let ends_background = choice::ends_background(config.hooks.runner, present);
        Runner::Direct(if ends_background { direct.ending_background() } else { direct })
    };
    Ok((runner, in_use))
}
