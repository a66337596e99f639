//! The file of the changes that operators have saved. Its disk may not answer, so it is read and written
//! on threads.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Read as _, Write as _};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use election::Span;
use nix::fcntl::OFlag;
use tokio::sync::Mutex;
use tracing::warn;

use super::saved::{SavedTask, SavedTasks};
use crate::config::TaskConfig;
use crate::executor::blocking::run_within;

#[derive(Debug)]
pub(super) struct SavedFile {
    path: PathBuf,
    /// What the file contains. It is locked during a write.
    content: Mutex<SavedTasks>,
}

impl SavedFile {
    /// Reads the file. If that is impossible, the configuration counts.
    pub(super) async fn read(state_directory: &Path) -> Self {
        let path = state_directory.join(FILE);
        let asked = path.clone();
        let found = run_within(PATIENCE, move || read(&asked)).await;
        let found = found.unwrap_or_else(|| Err(io::Error::other("its disk does not answer")));
        let content = found.unwrap_or_else(|error| {
            let path = path.display();
            warn!("{path}: {error}: the saved changes of tasks have no effect");
            SavedTasks::default()
        });
        Self { path, content: Mutex::new(content) }
    }

    /// Returns the saved changes.
    pub(super) async fn content(&self) -> SavedTasks {
        self.content.lock().await.clone()
    }

    /// Changes what is saved of one task, after earlier writes. Returns the result.
    pub(super) async fn save(
        &self,
        task: &str,
        change: impl FnOnce(SavedTask) -> SavedTask,
    ) -> Result<SavedTask, String> {
        let mut saved = SavedTask::default();
        let written = self.replace(|all| {
            saved = change(all.of(task));
            all.set(task, saved);
        });
        written.await.map(|()| saved).map_err(|error| format!("{}: {error}", self.path.display()))
    }

    /// Forgets the changes of tasks that are not in the configuration.
    pub(super) async fn retain(&self, tasks: &[TaskConfig]) {
        if let Err(error) = self.replace(|all| all.retain(tasks)).await {
            let path = self.path.display();
            warn!("{path}: {error}: it still has changes of tasks that were removed");
        }
    }

    async fn replace(&self, change: impl FnOnce(&mut SavedTasks)) -> io::Result<()> {
        let mut content = self.content.lock().await;
        let mut next = content.clone();
        change(&mut next);
        if next == *content {
            return Ok(());
        }
        let (path, text) = (self.path.clone(), next.to_json());
        let written = tokio::task::spawn_blocking(move || write(&path, &text)).await;
        written.unwrap_or_else(|error| Err(io::Error::other(error)))?;
        *content = next;
        Ok(())
    }
}

fn read(path: &Path) -> io::Result<SavedTasks> {
    // The directory may belong to another user: a pipe in place of the file must not block, and a
    // link must not make root open a device.
    let flags = OFlag::O_NONBLOCK | OFlag::O_NOFOLLOW;
    let mut options = OpenOptions::new();
    let file = match options.read(true).custom_flags(flags.bits()).open(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(SavedTasks::default()),
        opened => opened?,
    };
    let mut text = String::new();
    file.take(LONGEST).read_to_string(&mut text)?;
    Ok(SavedTasks::parse(&text)?)
}

/// Replaces the file. The directory may belong to another user, so no existing file is written to.
fn write(path: &Path, text: &str) -> io::Result<()> {
    let temporary = path.with_extension("new");
    match fs::remove_file(&temporary) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
        // An interrupted write has left it.
        _ => {}
    }
    let mut options = OpenOptions::new();
    let mut file = options.write(true).create_new(true).mode(0o600).open(&temporary)?;
    file.write_all(text.as_bytes())?;
    file.sync_all()?;
    fs::rename(&temporary, path)?;
    File::open(path.parent().unwrap_or(Path::new(".")))?.sync_all()
}

/// The file in the state directory.
const FILE: &str = "tasks.json";
/// Tasks do not start before the file was read, or for this long.
const PATIENCE: Span = Span::from_secs(2);
/// More than the changes of a thousand tasks.
const LONGEST: u64 = 256 * 1024;

#[cfg(test)]
mod tests {
    use super::*;

    const PAUSED: SavedTask = SavedTask { every_ms: None, paused: true };

    #[tokio::test]
    async fn saved_changes_are_there_after_a_restart_until_their_task_is_removed() {
        let directory = tempfile::tempdir().expect("a directory");
        let file = SavedFile::read(directory.path()).await;
        assert_eq!(file.content().await, SavedTasks::default());
        fs::write(directory.path().join("tasks.new"), "half a fi").expect("of a lost write");
        file.save("sync", |_| PAUSED).await.expect("writable");
        let again = SavedFile::read(directory.path()).await;
        assert_eq!(again.content().await.of("sync"), PAUSED);
        again.retain(&[]).await;
        let third = SavedFile::read(directory.path()).await;
        assert_eq!(third.content().await, SavedTasks::default());
    }

    #[tokio::test]
    async fn a_link_in_place_of_the_file_is_not_followed() {
        let directory = tempfile::tempdir().expect("a directory");
        let other = directory.path().join("other");
        fs::write(&other, r#"{"sync": {"paused": true}}"#).expect("ours");
        std::os::unix::fs::symlink(other, directory.path().join(FILE)).expect("ours");
        let file = SavedFile::read(directory.path()).await;
        assert_eq!(file.content().await, SavedTasks::default());
    }

    #[tokio::test]
    async fn a_file_that_cannot_be_read_is_replaced_by_the_next_change() {
        let directory = tempfile::tempdir().expect("a directory");
        fs::write(directory.path().join(FILE), "{").expect("ours");
        let file = SavedFile::read(directory.path()).await;
        assert_eq!(file.content().await, SavedTasks::default());
        file.save("sync", |_| PAUSED).await.expect("writable");
        assert_eq!(SavedFile::read(directory.path()).await.content().await.of("sync"), PAUSED);
        fs::remove_dir_all(directory.path()).expect("ours");
        assert!(file.save("sync", |_| SavedTask::default()).await.is_err());
        assert_eq!(file.content().await.of("sync"), PAUSED, "it is not saved");
    }
}
