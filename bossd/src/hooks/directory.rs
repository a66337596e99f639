//! Reads `hooks.d`: which hooks exist and in which order, which files are skipped, and which are
//! refused because another user could have changed them or because they cannot start. The caller
//! decides whether a refusal makes the node ineligible.

use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use super::kept::Kept;
use super::startable;
use super::trust::{self, Distrust};
use crate::account::Account;

/// An executable that transitions call.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Hook {
    /// The file name. Hooks run in the order of their names.
    pub name: String,
    /// The path in `hooks.d`, even if that is a link.
    pub path: PathBuf,
    /// The kind, which determines the arguments.
    pub kind: HookKind,
    /// The copy for its demote, from its promote on.
    pub kept: Option<Kept>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum HookKind {
    /// A file in `hooks.d`. Its argument is the event.
    File,
    /// Another script, for example for keepalived. It has its own arguments, and is not called for
    /// every event.
    Script {
        arguments: Vec<String>,
        /// The script that it passes to an interpreter. Other users must not be able to change that
        /// either.
        behind: Option<PathBuf>,
    },
    /// bossd itself, which starts and stops the units that follow the boss. It is called with these
    /// arguments and the event, for a promote, a demote and a reassert.
    Target(Vec<String>),
    /// No program, but a named pipe that gets a line. It always succeeds.
    Pipe {
        line: String,
        /// Owns the pipe if it has to be created; `None` for the user of bossd.
        owner: Option<Account>,
    },
}

impl Hook {
    /// Creates a hook of `hooks.d`.
    pub fn new(name: impl Into<String>, path: impl Into<PathBuf>) -> Self {
        let (name, path) = (name.into(), path.into());
        Self { name, path, kind: HookKind::File, kept: None }
    }

    /// Returns whether a process is needed for it.
    pub fn is_program(&self) -> bool {
        !matches!(self.kind, HookKind::Pipe { .. })
    }

    /// Returns the file that decides what the hook does: its own, or the script that it passes to an
    /// interpreter.
    pub fn script(&self) -> &Path {
        match &self.kind {
            HookKind::Script { behind: Some(behind), .. } => behind,
            _ => &self.path,
        }
    }

    /// Returns whether a program such as nice(1) executes the script, and no interpreter reads it.
    pub(crate) fn has_starter(&self) -> bool {
        let HookKind::Script { arguments, behind: Some(_) } = &self.kind else { return false };
        super::behind::is_executed(&self.path, arguments)
    }
}

/// A file that is not a hook, and why.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SkippedHook {
    pub path: PathBuf,
    /// Why it does not run.
    pub reason: &'static str,
    /// It is skipped because of its name.
    pub by_name: bool,
}

/// A hook, or the whole directory, that is not run because it cannot be trusted or cannot start.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RefusedHook {
    /// The file or the directory.
    pub path: PathBuf,
    /// The reason, with the remedy.
    pub reason: Distrust,
}

/// The content of `hooks.d`.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct HookDirectory {
    /// The hooks, ordered by the bytes of their names.
    pub hooks: Vec<Hook>,
    /// Skipped files that an operator might take for hooks. Dotfiles and READMEs are not listed.
    pub skipped: Vec<SkippedHook>,
    /// Any entry here makes the node ineligible.
    pub refused: Vec<RefusedHook>,
}

/// `hooks.d` could not be read at all.
#[derive(Debug, thiserror::Error)]
pub enum DirectoryError {
    #[error(
        "hooks.directory {} cannot be read: {source}; create it (mkdir -p {}) or correct the path",
        path.display(), path.display()
    )]
    Read { path: PathBuf, source: std::io::Error },
    #[error("{} holds more than {MAX_HOOKS} hooks; let one hook call the others", path.display())]
    TooMany { path: PathBuf },
    #[error("the name of {name:?} in {} is not valid UTF-8; rename it", path.display())]
    Name { path: PathBuf, name: std::ffi::OsString },
}

impl HookDirectory {
    /// Reads the directory `path`.
    pub fn read(path: &Path) -> Result<Self, DirectoryError> {
        let read_error = |source| DirectoryError::Read { path: path.to_owned(), source };
        let path = std::path::absolute(path).map_err(read_error)?;
        let names = names(&path).map_err(read_error)?;
        let mut found = Self::default();
        if let Err(reason) = check_directory(&path) {
            found.refused.push(RefusedHook { path, reason });
            return Ok(found);
        }
        for name in names {
            let name = match name.into_string() {
                Ok(name) => name,
                Err(name) => return Err(DirectoryError::Name { path, name }),
            };
            let path = path.join(&name);
            match kind_of(&path, &name) {
                Kind::Silent => {}
                Kind::Skipped { reason, by_name } => {
                    found.skipped.push(SkippedHook { path, reason, by_name });
                }
                Kind::Refused(reason) => found.refused.push(RefusedHook { path, reason }),
                Kind::Hook => found.hooks.push(Hook::new(name, path)),
            }
        }
        if found.hooks.len() > MAX_HOOKS {
            return Err(DirectoryError::TooMany { path });
        }
        Ok(found)
    }
}

enum Kind {
    Silent,
    Skipped { reason: &'static str, by_name: bool },
    Refused(Distrust),
    Hook,
}

fn kind_of(path: &Path, name: &str) -> Kind {
    if name.starts_with('.') || name.starts_with("README") {
        return Kind::Silent;
    }
    if let Some(reason) = passed_over_by_name(name) {
        return Kind::Skipped { reason, by_name: true };
    }
    match path.metadata() {
        Ok(meta) if !meta.is_file() => Kind::Skipped { reason: "it is not a file", by_name: false },
        Ok(meta) if meta.mode() & 0o111 == 0 => {
            Kind::Skipped { reason: "it is not executable", by_name: false }
        }
        // If the file cannot be read, the check reports where the link is broken.
        Ok(_) | Err(_) => match trust::check(path).and_then(|()| Ok(startable::check(path)?)) {
            Ok(()) => Kind::Hook,
            Err(reason) => Kind::Refused(reason),
        },
    }
}

fn passed_over_by_name(name: &str) -> Option<&'static str> {
    let ends_with = |ends: &[&str]| ends.iter().any(|end| name.ends_with(end));
    // Some package managers number their copies: x.pacsave.1.
    let has = |parts: &[&str]| parts.iter().any(|part| name.contains(part));
    if name.ends_with(".disabled") {
        Some("it is disabled by its name")
    } else if ends_with(OF_EDITORS) || (name.starts_with('#') && name.ends_with('#')) {
        Some("it is an editor's backup by its name")
    } else if ends_with(OF_PACKAGES) || has(NUMBERED_OF_PACKAGES) {
        Some("it is a package manager's copy by its name")
    } else if ends_with(OF_PEOPLE) {
        Some("it is a copy by its name")
    } else {
        None
    }
}

const OF_EDITORS: &[&str] = &["~", ".swp", ".swo", ".swn"];
const OF_PACKAGES: &[&str] = &[".rpmsave", ".rpmnew", ".rpmorig", ".apk-new"];
const NUMBERED_OF_PACKAGES: &[&str] = &[".dpkg-", ".ucf-", ".pacsave", ".pacnew", ".pacorig"];
const OF_PEOPLE: &[&str] = &[
    ".backup", ".bak", ".bkp", ".copy", ".new", ".old", ".orig", ".prev", ".rej", ".save",
    ".saved", ".tmp",
];

fn names(path: &Path) -> std::io::Result<Vec<std::ffi::OsString>> {
    let mut names = path
        .read_dir()?
        .map(|entry| Ok(entry?.file_name()))
        .collect::<std::io::Result<Vec<_>>>()?;
    // `OsString` orders by bytes, whatever the locale.
    names.sort();
    Ok(names)
}

/// Checks the directory more strictly than other paths: the sticky bit is not enough, because
/// another user could still add a hard link to a program of root.
fn check_directory(path: &Path) -> Result<(), Distrust> {
    trust::check(path)?;
    match path.metadata() {
        Ok(meta) => trust::check_mode(path, &meta),
        Err(error) => Err(Distrust::Unseen {
            path: path.to_owned(),
            asked: path.to_owned(),
            error: error.to_string(),
        }),
    }
}

/// Limits what one transition can run. A directory with more hooks is a mistake.
const MAX_HOOKS: usize = 256;

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;
    use std::os::unix::fs::{PermissionsExt, symlink};

    fn mode(path: &Path, mode: u32) {
        fs::set_permissions(path, fs::Permissions::from_mode(mode)).unwrap();
    }

    fn directory(names: &[&str]) -> tempfile::TempDir {
        let home = tempfile::tempdir().unwrap();
        mode(home.path(), 0o755);
        for name in names {
            fs::write(home.path().join(name), "#!/bin/sh\n").unwrap();
            mode(&home.path().join(name), 0o755);
        }
        home
    }

    fn names_of(found: &HookDirectory) -> Vec<&str> {
        found.hooks.iter().map(|hook| hook.name.as_str()).collect()
    }

    #[test]
    fn hooks_come_in_the_order_of_their_bytes() {
        let home = directory(&["20-b", "10-a", "9-c", "a", "Z"]);
        let found = HookDirectory::read(home.path()).unwrap();
        assert_eq!(names_of(&found), ["10-a", "20-b", "9-c", "Z", "a"]);
        assert!(found.refused.is_empty());
    }

    #[test]
    fn backup_files_are_not_hooks() {
        let leavings = [
            "a~",
            "b.dpkg-old",
            "c.rpmsave",
            "d.rpmnew",
            "e.disabled",
            "f.rpmorig",
            "g.ucf-old",
            "h.ucf-new",
            "i.ucf-dist",
            "j.pacsave",
            "k.pacsave.1",
            "l.pacnew",
            "m.pacorig",
            "n.bak",
            "o.old",
            "p.orig",
            "q.save",
            "r.tmp",
            "s.new",
            "#t#",
            "u.swp",
            "v.backup",
            "w.copy",
            "x.bkp",
            "y.prev",
            "z.saved",
        ];
        let hooks = ["10-a", "20-old", "30-bak.sh", "40-save", "50-backup", "60-copy"];
        let home = directory(&[&leavings[..], &[".f", "README", "README.md"], &hooks].concat());
        let found = HookDirectory::read(home.path()).unwrap();
        assert_eq!(names_of(&found), hooks);
        assert_eq!(found.skipped.len(), leavings.len());
        assert!(found.refused.is_empty());
    }

    #[test]
    fn what_is_not_executable_or_not_a_file_is_reported_as_skipped() {
        let home = directory(&["10-plain"]);
        mode(&home.path().join("10-plain"), 0o644);
        fs::create_dir(home.path().join("20-directory")).unwrap();
        let found = HookDirectory::read(home.path()).unwrap();
        let reasons: Vec<_> = found.skipped.iter().map(|skipped| skipped.reason).collect();
        assert_eq!(reasons, ["it is not executable", "it is not a file"]);
        assert!(found.hooks.is_empty());
    }

    #[test]
    fn one_hook_that_others_can_write_is_refused_and_the_others_stay() {
        let home = directory(&["10-a", "20-b"]);
        mode(&home.path().join("20-b"), 0o777);
        let found = HookDirectory::read(home.path()).unwrap();
        assert_eq!(names_of(&found), ["10-a"]);
        assert!(!found.refused.is_empty());
        assert!(found.refused[0].reason.to_string().contains("chmod go-w"));
    }

    #[test]
    fn one_hook_that_cannot_start_is_refused_and_the_others_stay() {
        let home = directory(&["10-a", "20-b"]);
        fs::write(home.path().join("20-b"), "#!/bin/sh\r\nexit 0\r\n").unwrap();
        let found = HookDirectory::read(home.path()).unwrap();
        assert_eq!(names_of(&found), ["10-a"]);
        assert!(found.refused[0].reason.to_string().contains("carriage return"));
    }

    #[test]
    fn a_link_to_a_file_that_others_can_write_and_a_link_to_nothing_are_refused() {
        let home = directory(&["10-a"]);
        let elsewhere = directory(&["target"]);
        mode(&elsewhere.path().join("target"), 0o757);
        symlink(elsewhere.path().join("target"), home.path().join("20-open")).unwrap();
        symlink("nowhere", home.path().join("30-broken")).unwrap();
        let found = HookDirectory::read(home.path()).unwrap();
        assert_eq!(names_of(&found), ["10-a"]);
        assert_eq!(found.refused.len(), 2);
    }

    #[test]
    fn a_directory_that_others_can_write_is_refused_even_when_sticky() {
        let home = directory(&["10-a"]);
        for open in [0o775, 0o1777] {
            mode(home.path(), open);
            let found = HookDirectory::read(home.path()).unwrap();
            assert!(found.hooks.is_empty());
            assert_eq!(found.refused[0].path, home.path());
        }
    }

    #[test]
    fn a_directory_that_is_not_there_is_named_with_the_remedy() {
        let text = HookDirectory::read(Path::new("/nowhere/hooks.d")).unwrap_err().to_string();
        assert!(text.contains("mkdir -p /nowhere/hooks.d"), "{text}");
    }
}
