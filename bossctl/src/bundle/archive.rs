//! The file of a bundle: writes it, and checks everything in it when it is read.

use std::collections::BTreeMap;
use std::fs::{self, OpenOptions};
use std::io::{self, Read, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

use control::identity::{NameOf, check_name};

use super::{Bundle, BundleError, CA, CERTIFICATE, CONFIG, HOOKS, KEY, NODE, SECRET, tar};
use crate::cluster_files::HookFile;

/// The clusters of a server by the names of their instances. A server with one cluster has one
/// without a name instead.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Archive {
    pub clusters: BTreeMap<Option<String>, Bundle>,
}

impl From<Bundle> for Archive {
    fn from(only: Bundle) -> Self {
        Self { clusters: BTreeMap::from([(None, only)]) }
    }
}

impl Archive {
    /// Returns the content of the file.
    pub fn bytes(&self) -> Vec<u8> {
        let files = self.clusters.iter().flat_map(|(name, bundle)| {
            let directory = name.as_ref().map(|name| format!("{INSTANCE}{name}/"));
            let directory = directory.unwrap_or_default();
            let files = bundle.files().into_iter();
            files.map(move |(path, mode, text)| (format!("{directory}{path}"), mode, text))
        });
        let files: Vec<_> = files.collect();
        let files: Vec<_> = files
            .iter()
            .map(|(path, mode, text)| (path.as_str(), *mode, text.as_bytes()))
            .collect();
        tar::archive(&files)
    }

    /// Writes a new file that only the current user can read.
    pub fn write(&self, path: &Path) -> io::Result<()> {
        let made = self.bytes();
        let mut file = OpenOptions::new().write(true).create_new(true).mode(SECRET).open(path)?;
        let written = file.write_all(&made).and_then(|()| file.sync_all());
        if written.is_err() {
            // Do not leave an incomplete bundle behind.
            drop(fs::remove_file(path));
        }
        written
    }

    /// Reads a file that [`Archive::write`] has written.
    pub fn read(path: &Path) -> Result<Self, BundleError> {
        let no_bundle = |why: String| BundleError::NoBundle { path: path.to_owned(), why };
        let failed = |source| BundleError::Read { path: path.to_owned(), source };
        let mut bytes = Vec::new();
        let file = fs::File::open(path).map_err(failed)?;
        file.take(MAX_BUNDLE + 1).read_to_end(&mut bytes).map_err(failed)?;
        if bytes.len() as u64 > MAX_BUNDLE {
            return Err(no_bundle(format!("it is larger than {MAX_BUNDLE} bytes")));
        }
        tar::files(&bytes).and_then(Self::of).map_err(no_bundle)
    }

    fn of(files: tar::Files) -> Result<Self, String> {
        let mut clusters = BTreeMap::<_, Bundle>::new();
        for (path, (mode, bytes)) in files {
            let known = place(&path).and_then(|(name, file)| {
                let text = String::from_utf8_lossy(&bytes).into_owned();
                clusters.entry(name).or_default().add(file, text, mode)
            });
            known.ok_or_else(|| format!("it contains the unexpected file {path}"))?;
        }
        if clusters.is_empty() {
            return Err(format!("it contains no {CA}"));
        }
        if clusters.len() > 1 && clusters.contains_key(&None::<String>) {
            return Err("it contains files with and without the name of a cluster".to_owned());
        }
        for bundle in clusters.values() {
            let needed = [(CA, &bundle.ca), (CERTIFICATE, &bundle.certificate), (KEY, &bundle.key)];
            if let Some((path, _)) = needed.iter().find(|(_, text)| text.is_empty()) {
                return Err(format!("it contains no {path}"));
            }
        }
        Ok(Self { clusters })
    }
}

impl Bundle {
    /// Adds a file by its path in the directory of the cluster. Returns `None` if bundles have no
    /// such file.
    fn add(&mut self, path: &str, text: String, mode: u32) -> Option<()> {
        match path {
            CA => self.ca = text,
            CERTIFICATE => self.certificate = text,
            KEY => self.key = text,
            CONFIG => self.config = Some(text),
            NODE => self.node = Some(text),
            _ => {
                let name =
                    path.strip_prefix(HOOKS)?.strip_prefix('/').filter(|name| is_hook(name))?;
                self.hooks.insert(name.to_owned(), HookFile::new(text, mode));
            }
        }
        Some(())
    }
}

/// Splits a path in an archive into the name of the instance and the path in its directory.
fn place(path: &str) -> Option<(Option<String>, &str)> {
    let Some(named) = path.strip_prefix(INSTANCE) else { return Some((None, path)) };
    let (name, file) = named.split_once('/')?;
    check_name(NameOf::Cluster, name).ok()?;
    Some((Some(name.to_owned()), file))
}

/// Returns whether a bundle can have a hook with this name. Its path must not lead elsewhere.
pub fn is_hook(name: &str) -> bool {
    let is_visible = !name.is_empty() && !name.starts_with('.');
    is_visible && name.len() <= tar::LONGEST_NAME && !name.contains(['/', '\0'])
}

/// The beginning of the directory of an instance.
const INSTANCE: &str = "boss@";
/// The maximum size. bossd accepts a configuration of up to 1 MiB, and the other files are smaller.
const MAX_BUNDLE: u64 = 16 * 1024 * 1024;
