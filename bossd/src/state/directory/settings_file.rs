//! The file `cluster.toml` in the state directory: the cluster's present settings, for operators.
//! bossd writes it at each change, and never reads it.

use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::{fs, io};

use tracing::warn;

use super::{StateDir, replace_unsynced};
use crate::config::cluster_toml;

const FILE: &str = "cluster.toml";
const TEMPORARY: &str = "cluster.toml.new";

/// The file of a running elector.
#[derive(Debug)]
pub(super) struct SettingsFile {
    cluster: String,
    directory: PathBuf,
    /// What the file contains.
    written: String,
    /// The last write has failed, which was logged.
    fails: bool,
}

impl StateDir {
    /// Writes the settings of this cluster to a file of their own from now on, unless this is the
    /// directory of the `configuration`, whose file has the same name.
    #[must_use]
    pub fn with_settings_file(mut self, cluster: &str, configuration: &Path) -> Self {
        let identity = |path: &Path| path.metadata().ok().map(|found| (found.dev(), found.ino()));
        if identity(configuration).is_some_and(|it| Some(it) == identity(&self.path)) {
            return self;
        }
        self.settings = Some(SettingsFile {
            cluster: cluster.to_owned(),
            directory: self.path.clone(),
            written: fs::read_to_string(self.path.join(FILE)).unwrap_or_default(),
            fails: false,
        });
        self
    }

    /// Writes the file if the settings have changed. An error affects nothing else.
    pub(super) fn write_settings(&mut self) {
        let state = &self.stored.hard.state;
        // The cluster has not agreed on anything yet, or a disk was mounted over the directory.
        if state.is_unborn() || self.place.check().is_err() {
            return;
        }
        let Some(file) = &mut self.settings else { return };
        let text = format!("{}{}", head(&file.cluster), cluster_toml(&file.cluster, state));
        if text == file.written {
            return;
        }
        match file.write(&text) {
            Ok(()) => (file.written, file.fails) = (text, false),
            Err(error) if !file.fails => {
                let path = file.directory.join(FILE);
                warn!("{}: {error}: it shows earlier settings of the cluster", path.display());
                file.fails = true;
            }
            Err(_) => {}
        }
    }
}

impl SettingsFile {
    fn write(&self, text: &str) -> io::Result<()> {
        // The next start writes the file again if its text is wrong.
        replace_unsynced(&self.directory.join(TEMPORARY), &self.directory.join(FILE), 0o644, text)
    }
}

fn head(cluster: &str) -> String {
    format!(
        "# The present settings of cluster {cluster}. bossd writes this file at each change.\n\
         # It lacks the sections of one server, such as [[address]], [[check]] and [hooks]. Move those\n\
         # from /etc/boss/cluster.toml to node.toml before you replace that file with this one.\n\n"
    )
}
