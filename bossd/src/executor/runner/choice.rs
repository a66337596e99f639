//! Chooses the runner for hooks when the process starts. The log and bossctl show the choice and
//! its reason.
#![allow(clippy::disallowed_methods, reason = "nothing here runs on the permit's loop")]

use control::hooks::RunnerInUse;
use election::Profile;
use nix::unistd::Uid;

use super::groups;
use crate::config::RunnerSetting;

/// What the choice depends on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "four independent facts")]
pub struct Circumstances {
    /// This process is root.
    pub root: bool,
    /// systemd is the service manager of this host.
    pub host: bool,
    /// This process belongs to a unit of bossd.
    pub unit: bool,
    /// The timing is that of the profile `fast`.
    pub fast: bool,
}

impl Circumstances {
    /// Returns the present circumstances.
    pub fn now(profile: Profile) -> Self {
        Self {
            root: Uid::effective().is_root(),
            host: host_has_systemd(),
            unit: groups::is_in_own_unit(),
            fast: profile == Profile::Fast,
        }
    }
}

/// Returns whether systemd is the service manager of this host. Only then can a hook run as a unit.
pub fn host_has_systemd() -> bool {
    std::path::Path::new("/run/systemd/system").is_dir()
}

/// Returns whether background processes end with their hook, if hooks are children of the executor.
/// In the first release, `auto` ran hooks as units under the same circumstances, and systemd ended
/// those processes. Otherwise they continue to run, as they did in that release.
pub fn ends_background(wanted: RunnerSetting, present: Circumstances) -> bool {
    wanted == RunnerSetting::Auto && present.unit && present.root && !present.fast
}

/// Returns the runner for the configured setting, or an error if it is not possible.
pub fn choose(wanted: RunnerSetting, present: Circumstances) -> Result<RunnerInUse, String> {
    let chosen = |runner: &str, why: &str| {
        Ok(RunnerInUse { runner: runner.to_owned(), why: why.to_owned() })
    };
    match wanted {
        RunnerSetting::Direct => chosen(DIRECT, "the configuration says so"),
        RunnerSetting::Systemd if !present.host => {
            Err("systemd is not the service manager of this host: set runner = \"auto\" or \
                 \"direct\""
                .to_owned())
        }
        RunnerSetting::Systemd if !present.root => {
            Err("bossd does not run as root, so it cannot start units: set runner = \"auto\" or \
                 \"direct\""
                .to_owned())
        }
        RunnerSetting::Systemd => chosen(SYSTEMD, "the configuration says so"),
        RunnerSetting::Auto if ends_background(wanted, present) => {
            chosen(DIRECT, "auto: background processes end with their hook")
        }
        RunnerSetting::Auto => {
            chosen(DIRECT, "auto: background processes of a promote end with the demote")
        }
    }
}

/// Hooks run as children of the executor.
pub const DIRECT: &str = "direct";
/// Hooks run as systemd units.
pub const SYSTEMD: &str = "systemd";

#[cfg(test)]
mod tests {
    use super::*;

    const UNIT: Circumstances = Circumstances { root: true, host: true, unit: true, fast: false };

    fn chosen(wanted: RunnerSetting, it: Circumstances) -> Result<String, String> {
        choose(wanted, it).map(|it| it.runner)
    }

    #[test]
    fn auto_is_direct_everywhere() {
        for (root, host) in [(true, true), (false, true), (true, false), (false, false)] {
            let it = Circumstances { root, host, ..UNIT };
            assert_eq!(chosen(RunnerSetting::Auto, it).as_deref(), Ok(DIRECT), "{it:?}");
        }
    }

    #[test]
    fn background_processes_end_with_their_hook_where_the_first_release_ran_units() {
        assert!(ends_background(RunnerSetting::Auto, UNIT));
        assert!(!ends_background(RunnerSetting::Direct, UNIT));
        for other in [
            Circumstances { root: false, ..UNIT },
            Circumstances { unit: false, ..UNIT },
            Circumstances { fast: true, ..UNIT },
        ] {
            assert!(!ends_background(RunnerSetting::Auto, other), "{other:?}");
        }
    }

    #[test]
    fn a_configured_runner_is_used_or_refused() {
        assert_eq!(chosen(RunnerSetting::Direct, UNIT).as_deref(), Ok(DIRECT));
        assert_eq!(chosen(RunnerSetting::Systemd, UNIT).as_deref(), Ok(SYSTEMD));
        for other in [Circumstances { root: false, ..UNIT }, Circumstances { host: false, ..UNIT }]
        {
            assert!(
                chosen(RunnerSetting::Systemd, other).is_err_and(|why| why.contains("\"auto\""))
            );
        }
    }
}
