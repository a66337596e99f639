//! Where a bossd has its files, unless the configuration says otherwise. An instance, which is one
//! of several clusters on a server, has directories with its name after an `@`: `/etc/boss@web`,
//! `/var/lib/boss@web` and `/run/boss@web`. The directory of its cluster.toml tells which one it
//! is.

use std::path::{Path, PathBuf};

/// The default directories of one bossd.
pub(super) struct DefaultDirectories {
    /// Holds the directories of the hooks and the certificates.
    pub(super) files: String,
    pub(super) state: String,
    pub(super) run: String,
}

impl DefaultDirectories {
    /// Returns those of the bossd whose cluster.toml is in `directory`.
    pub(super) fn of(directory: &Path) -> Self {
        let instance = directory.to_str().and_then(|path| path.strip_prefix(FILES));
        let own = instance.filter(|name| name.strip_prefix('@').is_some_and(is_name));
        let own = own.unwrap_or_default();
        Self {
            files: format!("{FILES}{own}"),
            state: format!("{STATE}{own}"),
            run: format!("{RUN}{own}"),
        }
    }
}

/// Returns the run directory of the bossd with this cluster.toml, unless its files name another one.
pub fn usual_run_directory(file: &Path) -> Option<PathBuf> {
    Some(DefaultDirectories::of(std::path::absolute(file).ok()?.parent()?).run.into())
}

/// Returns the cluster.toml of the instance that `bossd@NAME.service` runs. `/etc/boss/NAME.toml`,
/// if it exists, is from an earlier version, and names all its directories itself. An empty name
/// stands for the first cluster: a drop-in with `--instance=%i` is for `bossd.service` too.
pub fn file_of_instance(name: &str) -> Result<PathBuf, String> {
    if name.is_empty() {
        return Ok(PathBuf::from(format!("{FILES}/cluster.toml")));
    }
    if !is_name(name) {
        return Err(format!("{name:?} is not the name of an instance: write that of its cluster"));
    }
    let earlier = PathBuf::from(format!("{FILES}/{name}.toml"));
    let exists = earlier.symlink_metadata().is_ok();
    Ok(if exists { earlier } else { PathBuf::from(format!("{FILES}@{name}/cluster.toml")) })
}

/// Returns the name of the instance that has this configuration, as [`file_of_instance`] finds it.
pub fn instance_of(file: &Path) -> Option<&str> {
    let rest = file.to_str()?.strip_prefix(FILES)?;
    let name = match rest.strip_prefix('@') {
        Some(rest) => rest.strip_suffix("/cluster.toml")?,
        None => rest.strip_prefix('/')?.strip_suffix(".toml").filter(|name| *name != "cluster")?,
    };
    is_name(name).then_some(name)
}

fn is_name(name: &str) -> bool {
    !name.is_empty() && !name.contains(['/', '\0'])
}

const FILES: &str = "/etc/boss";
const STATE: &str = "/var/lib/boss";
const RUN: &str = "/run/boss";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_file_tells_the_instance() {
        for (file, wanted) in [
            ("/etc/boss@db/cluster.toml", Some("db")),
            ("/etc/boss/db.toml", Some("db")),
            ("/etc/boss/cluster.toml", None),
            ("/etc/boss/db/cluster.toml", None),
            ("/srv/boss@db/cluster.toml", None),
        ] {
            assert_eq!(instance_of(Path::new(file)), wanted, "{file}");
        }
    }

    #[test]
    fn only_the_directory_of_an_instance_changes_the_places() {
        let places = |directory: &str| {
            let DefaultDirectories { files, state, run } =
                DefaultDirectories::of(Path::new(directory));
            format!("{files} {state} {run}")
        };
        assert_eq!(places("/etc/boss@web"), "/etc/boss@web /var/lib/boss@web /run/boss@web");
        for usual in [
            "/etc/boss",
            "/etc/boss/web",
            "/etc/boss@",
            "/etc/boss@web/old",
            "/etc/boss-old",
            "/srv/boss@web",
            "/etc/boss/witness/web",
        ] {
            assert_eq!(places(usual), "/etc/boss /var/lib/boss /run/boss", "{usual}");
        }
    }

    #[test]
    fn an_instance_has_a_name_without_a_slash() {
        let file = file_of_instance("a-name-of-this-test").expect("a name");
        assert_eq!(file, Path::new("/etc/boss@a-name-of-this-test/cluster.toml"));
        assert_eq!(file_of_instance(""), Ok("/etc/boss/cluster.toml".into()));
        assert!(file_of_instance("../x").is_err());
    }
}
