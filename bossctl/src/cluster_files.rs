//! The files of a cluster for all its servers, in one directory. `bossctl import` writes them, an
//! operator completes them, and a bundle takes those of its server:
//!
//! ```text
//! cluster.toml         the same on every server
//! nodes/alpha.toml     node.toml of the server alpha
//! hooks.d/50-routes    a hook
//! ```
//!
//! If a server has several clusters, each one has such a directory, with the name of its instance.

use std::collections::BTreeMap;
use std::fs::{self, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};

#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct ClusterFiles {
    /// The text of cluster.toml, which all servers share.
    pub config: String,
    /// node.toml of some servers, by the names of the members.
    pub nodes: BTreeMap<String, String>,
    /// The hooks, by name.
    pub hooks: BTreeMap<String, HookFile>,
}

/// A file in hooks.d. Its mode says whether it runs, and who may read it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct HookFile {
    pub text: String,
    mode: u32,
}

impl HookFile {
    /// Takes from `mode` only the rights to read and to execute, because bossd refuses a hook that
    /// others could write.
    pub fn new(text: String, mode: u32) -> Self {
        Self { text, mode: mode & EXECUTABLE | 0o600 }
    }

    /// Returns a hook that every user may read and run.
    pub fn program(text: String) -> Self {
        Self::new(text, EXECUTABLE)
    }

    pub fn mode(&self) -> u32 {
        self.mode
    }
}

impl ClusterFiles {
    /// Reads the files in a directory.
    pub fn read(dir: &Path) -> io::Result<Self> {
        let nodes = texts(&dir.join(NODES))?.into_iter();
        let nodes = nodes.filter_map(|(file, text)| {
            let node = file.strip_suffix(".toml")?;
            Some((node.to_owned(), text))
        });
        let nodes = nodes.collect();
        let hooks = texts(&dir.join(HOOKS))?.into_iter().map(|(name, text)| {
            let path = dir.join(HOOKS).join(&name);
            let mode = path.metadata().map_err(|error| at(&path, &error))?.permissions().mode();
            Ok((name, HookFile::new(text, mode)))
        });
        let hooks = hooks.collect::<io::Result<_>>()?;
        Ok(Self { config: text(&dir.join(CONFIG))?, nodes, hooks })
    }

    /// Writes the files to a directory, and returns their paths. If one of them exists, none is
    /// written.
    pub fn write(&self, dir: &Path) -> io::Result<Vec<PathBuf>> {
        let nodes = self.nodes.iter();
        let nodes = nodes.map(|(node, text)| (format!("{NODES}/{node}.toml"), text, PLAIN));
        let hooks = self.hooks.iter();
        let hooks = hooks.map(|(name, hook)| (format!("{HOOKS}/{name}"), &hook.text, hook.mode));
        let config = std::iter::once((CONFIG.to_owned(), &self.config, PLAIN));
        let files = config.chain(nodes).chain(hooks);
        let files: Vec<_> = files.map(|(path, text, mode)| (dir.join(path), text, mode)).collect();
        if let Some((path, ..)) = files.iter().find(|(path, ..)| path.symlink_metadata().is_ok()) {
            return Err(at(path, &io::ErrorKind::AlreadyExists.into()));
        }
        for (path, text, mode) in &files {
            write_new(path, text, *mode).map_err(|error| at(path, &error))?;
        }
        Ok(files.into_iter().map(|(path, ..)| path).collect())
    }
}

/// Reads the clusters in a directory: the only one of its servers, which has no name, or several by
/// the names of their instances. The path of a file is that of a cluster.toml without other files.
pub fn read_clusters(dir: &Path) -> io::Result<BTreeMap<Option<String>, ClusterFiles>> {
    // It can also be a pipe, as in `--config <(make-config)`.
    if !dir.is_dir() {
        let alone = ClusterFiles { config: text(dir)?, ..ClusterFiles::default() };
        return Ok(BTreeMap::from([(None, alone)]));
    }
    if dir.join(CONFIG).exists() {
        return Ok(BTreeMap::from([(None, ClusterFiles::read(dir)?)]));
    }
    let mut clusters = BTreeMap::new();
    for entry in dir.read_dir().map_err(|error| at(dir, &error))? {
        let entry = entry.map_err(|error| at(dir, &error))?;
        if let Ok(name) = entry.file_name().into_string()
            && entry.path().join(CONFIG).exists()
        {
            clusters.insert(Some(name), ClusterFiles::read(&entry.path())?);
        }
    }
    if clusters.is_empty() {
        return Err(at(&dir.join(CONFIG), &io::ErrorKind::NotFound.into()));
    }
    Ok(clusters)
}

/// Returns the path of a server's node.toml, in the directory of the cluster.toml at `config`.
pub fn node_file(config: &Path, node: &str) -> PathBuf {
    config.with_file_name(NODES).join(format!("{node}.toml"))
}

/// Returns a line for each entry of the hooks.d beside `config` that will not be on the servers, or is a
/// script that will not run there.
pub fn hook_remarks(config: &Path) -> Vec<String> {
    let entries = config.with_file_name(HOOKS).read_dir().into_iter().flatten().flatten();
    let mut remarks: Vec<_> = entries.filter_map(|entry| hook_remark(&entry.path())).collect();
    remarks.sort();
    remarks
}

fn hook_remark(path: &Path) -> Option<String> {
    let shown = path.display();
    let why = match (path.metadata(), path.file_name()?.to_str()) {
        (Err(_), _) => "it is a link without a target here",
        (Ok(it), _) if !it.is_file() => "it is no regular file",
        (_, None) => "its name is not in UTF-8",
        (_, Some(name)) if name.starts_with('.') => "its name begins with a dot",
        (Ok(it), _) => {
            let is_off = it.permissions().mode() & 0o111 == 0 && text(path).ok()?.starts_with("#!");
            return is_off.then(|| format!("{shown} is not executable, so it will not run.\n"));
        }
    };
    Some(format!("{shown} is left out, because {why}. If the job needs it, copy it yourself.\n"))
}

fn write_new(path: &Path, text: &str, mode: u32) -> io::Result<()> {
    if let Some(directory) = path.parent() {
        fs::create_dir_all(directory)?;
    }
    let mut file = OpenOptions::new().write(true).create_new(true).mode(mode).open(path)?;
    // A bundle keeps the mode of a hook, which may have to run as another user.
    if mode == EXECUTABLE {
        file.set_permissions(fs::Permissions::from_mode(mode))?;
    }
    file.write_all(text.as_bytes())
}

/// Returns the visible files of a directory by name; none if it does not exist.
fn texts(dir: &Path) -> io::Result<BTreeMap<String, String>> {
    let entries = match dir.read_dir() {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(BTreeMap::new()),
        entries => entries.map_err(|error| at(dir, &error))?,
    };
    let mut texts = BTreeMap::new();
    for entry in entries {
        let entry = entry.map_err(|error| at(dir, &error))?;
        let name = entry.file_name().into_string().ok().filter(|name| !name.starts_with('.'));
        if let Some(name) = name.filter(|_| entry.path().is_file()) {
            texts.insert(name, text(&entry.path())?);
        }
    }
    Ok(texts)
}

fn text(path: &Path) -> io::Result<String> {
    fs::read_to_string(path).map_err(|error| at(path, &error))
}

/// Adds the path to an error.
fn at(path: &Path, error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("{}: {error}", path.display()))
}

const CONFIG: &str = "cluster.toml";
const NODES: &str = "nodes";
const HOOKS: &str = "hooks.d";
const PLAIN: u32 = 0o644;
const EXECUTABLE: u32 = 0o755;

#[cfg(test)]
mod tests {
    use super::*;

    fn files(name: &str) -> ClusterFiles {
        let one = |key: &str| BTreeMap::from([(key.to_owned(), format!("{key} of {name}\n"))]);
        let hooks = [("50-routes".to_owned(), HookFile::program(format!("hook of {name}\n")))];
        ClusterFiles { config: format!("{name}\n"), nodes: one("alpha"), hooks: hooks.into() }
    }

    #[test]
    fn the_files_are_read_as_they_were_written_and_never_overwritten() {
        let home = tempfile::tempdir().expect("a directory");
        let written = files("web").write(home.path()).expect("written");
        assert_eq!(written.len(), 3);
        let hook = home.path().join("hooks.d/50-routes").metadata().expect("there");
        assert_eq!(hook.permissions().mode() & 0o100, 0o100);
        let only = BTreeMap::from([(None, files("web"))]);
        assert_eq!(read_clusters(home.path()).expect("read"), only);
        let alone = ClusterFiles { config: "web\n".to_owned(), ..ClusterFiles::default() };
        let found = read_clusters(&home.path().join("cluster.toml")).expect("read");
        assert_eq!(found, BTreeMap::from([(None, alone)]));
        let device = read_clusters(Path::new("/dev/null")).expect("it need not be a regular file");
        assert_eq!(device, BTreeMap::from([(None, ClusterFiles::default())]));
        fs::remove_file(home.path().join("cluster.toml")).expect("ours");
        let told = files("db").write(home.path()).expect_err("two are there").to_string();
        assert!(told.contains("nodes/alpha.toml"), "{told}");
        assert!(!home.path().join("cluster.toml").exists());
    }

    #[test]
    fn several_clusters_have_directories_with_their_names() {
        let home = tempfile::tempdir().expect("a directory");
        assert!(read_clusters(home.path()).expect_err("none").to_string().contains("cluster.toml"));
        let names = ["db", "web"];
        for name in names {
            files(name).write(&home.path().join(name)).expect("written");
        }
        fs::create_dir(home.path().join("notes")).expect("ours");
        let wanted = names.map(|name| (Some(name.to_owned()), files(name)));
        assert_eq!(read_clusters(home.path()).expect("read"), BTreeMap::from(wanted));
    }
}
