//! Checks whether another user may run a script, by the owners and modes of its path. The script
//! belongs to no further group, as under keepalived.

use std::fs::Metadata;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use super::startable;
use super::trust::Distrust;
use crate::account::{Account, Ids};

/// Checks a program that runs as this account.
pub(crate) fn check_program(path: &Path, account: &Account, ids: Ids) -> Result<(), Distrust> {
    if path.metadata().is_ok_and(|meta| !meta.is_file()) {
        return Err(Distrust::NotExecutable { path: path.to_owned() });
    }
    // An interpreter reads its script itself.
    let rights = if startable::is_script(path) { "rx" } else { "x" };
    check(path, rights, account, ids)
}

/// Checks a file that such a program reads.
pub(super) fn check_file(path: &Path, account: &Account, ids: Ids) -> Result<(), Distrust> {
    check(path, "r", account, ids)
}

/// The rights are written as for chmod(1).
fn check(path: &Path, rights: &str, account: &Account, ids: Ids) -> Result<(), Distrust> {
    let unseen = |error: std::io::Error| Distrust::Unseen {
        path: path.to_owned(),
        asked: path.to_owned(),
        error: error.to_string(),
    };
    // The file behind a link has other directories above it.
    let file = path.canonicalize().map_err(unseen)?;
    let directories = path.ancestors().skip(1).chain(file.ancestors().skip(1));
    let directories = directories.filter(|directory| directory.is_absolute());
    for (path, rights) in directories.map(|it| (it, "x")).chain([(file.as_path(), rights)]) {
        let meta = path.metadata().map_err(unseen)?;
        if let Some(whose) = lacks(&meta, rights, ids) {
            let (path, mode) = (path.to_owned(), meta.mode() & 0o7777);
            let right = format!("{whose}+{rights}");
            return Err(Distrust::Closed { path, account: account.clone(), mode, right });
        }
    }
    Ok(())
}

/// Returns whose part of the mode lacks one of the rights. Only one part counts for a user.
fn lacks(meta: &Metadata, rights: &str, ids: Ids) -> Option<char> {
    let (whose, shift) = if meta.uid() == ids.uid.as_raw() {
        ('u', 6)
    } else if meta.gid() == ids.gid.as_raw() {
        ('g', 3)
    } else {
        ('o', 0)
    };
    let has = |right: char| {
        let bit = if right == 'r' { 0o4 } else { 0o1 };
        (meta.mode() >> shift) & bit != 0
    };
    (!ids.uid.is_root() && !rights.chars().all(has)).then_some(whose)
}

#[cfg(test)]
mod tests {
    use std::fs::{self, Permissions, create_dir, set_permissions};
    use std::os::unix::fs::{PermissionsExt, symlink};
    use std::path::PathBuf;

    use nix::unistd::{Gid, Uid};

    use super::*;

    #[test]
    fn a_user_needs_the_file_and_every_directory_above_it() {
        let home = tempfile::tempdir().expect("a directory");
        let (own, other) = (home.path().join("own"), home.path().join("other"));
        let (script, link) = (own.join("notify.sh"), other.join("link"));
        let mode = |path: &Path, mode| {
            set_permissions(path, Permissions::from_mode(mode)).expect("ours");
        };
        create_dir(&own).and_then(|()| create_dir(&other)).expect("ours");
        fs::write(&script, "#!/bin/sh\n").and_then(|()| symlink(&script, &link)).expect("ours");
        for open in [home.path(), &own, &other, &script] {
            mode(open, 0o755);
        }
        let account = Account::of("guest");
        let ids = Ids { uid: Uid::from_raw(4711), gid: Gid::from_raw(4712) };
        let closed = |path: &PathBuf| match check_program(path, &account, ids) {
            Err(Distrust::Closed { path, right, .. }) => Some((path, right)),
            other => other.map(|()| None).expect("it is there"),
        };
        assert_eq!((closed(&script), closed(&link)), (None, None));
        mode(&script, 0o711);
        let right = |right: &str| right.to_owned();
        let wanted = Some((script.clone(), right("o+rx")));
        assert_eq!(closed(&script), wanted, "the shell has to read it");
        mode(&script, 0o755);
        mode(&own, 0o700);
        assert_eq!(closed(&link), Some((own.clone(), right("o+x"))));
        let text = check_file(&script, &account, ids).expect_err("closed").to_string();
        assert!(text.contains(&format!("chmod o+x {}", own.display())), "{text}");
    }

    #[test]
    fn only_one_part_of_a_mode_counts() {
        let file = tempfile::NamedTempFile::new().expect("a file");
        set_permissions(file.path(), Permissions::from_mode(0o705)).expect("ours");
        let meta = file.path().metadata().expect("it is there");
        let own = (meta.uid(), meta.gid());
        let lacks = |uid, gid, rights| {
            lacks(&meta, rights, Ids { uid: Uid::from_raw(uid), gid: Gid::from_raw(gid) })
        };
        assert_eq!((lacks(own.0, own.1, "rx"), lacks(4711, 4712, "rx")), (None, None));
        assert_eq!(lacks(4711, own.1, "x"), Some('g'), "its group is shut out");
    }
}
