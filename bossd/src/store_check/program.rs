//! A store behind a program (`run:` in cluster.toml), for the check. Each request is one run of it, with
//! `read`, or with `swap` and the tag of the record that it may replace.

use std::path::PathBuf;
use std::process::{ExitStatus, Stdio};
use std::time::Duration;

use store::{Failure, MOST_BYTES, Object, Store, Swap};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWriteExt};
use tokio::process::Command;

use crate::account::{Account, Ids};
use crate::executor::store_files;
use crate::hooks::plan::PATH;
use crate::hooks::trust;
use crate::ipc::store::{complaint, object_in};

pub(super) struct DirectProgramStore {
    path: PathBuf,
    arguments: Vec<String>,
    /// `None` for the user of this process.
    ids: Option<Ids>,
    environment: Vec<(&'static str, String)>,
}

/// What a run has left.
struct Ended {
    status: ExitStatus,
    output: Vec<u8>,
    /// The last lines of its errors.
    complaint: String,
}

impl DirectProgramStore {
    /// `argv` has the full path and the arguments.
    pub(super) fn new(
        argv: &[String],
        user: Option<&Account>,
        environment: &[(&'static str, String)],
    ) -> Result<Self, String> {
        let (path, arguments) = argv.split_first().ok_or("the address names no program")?;
        store_files::check_program(path)?;
        let ids = user.map(Account::to_change).transpose().map_err(|why| why.to_string())?;
        let (path, ids) = (PathBuf::from(path), ids.flatten());
        if ids.is_none_or(Ids::has_own_rights) {
            // It has the rights of this process, so no other user may be able to change it.
            trust::check(&path).map_err(|why| why.to_string())?;
        }
        Ok(Self { path, arguments: arguments.to_vec(), ids, environment: environment.to_vec() })
    }

    async fn run(&self, request: &[&str], input: &[u8]) -> Result<Ended, Failure> {
        let mut command = Command::new(&self.path);
        command
            .args(&self.arguments)
            .args(request)
            .env_clear()
            .env("PATH", PATH)
            .envs(self.environment.clone())
            .current_dir("/")
            .kill_on_drop(true)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        if let Some(ids) = self.ids {
            // This also takes all other groups away.
            command.uid(ids.uid.as_raw()).gid(ids.gid.as_raw());
        }
        let told = |why: &dyn std::fmt::Display| format!("{}: {why}", self.path.display());
        let mut child = command.spawn().map_err(|error| Failure::Refused(told(&error)))?;
        let (stdin, stdout, stderr) =
            (child.stdin.take(), child.stdout.take(), child.stderr.take());
        let write = async move {
            if let Some(mut stdin) = stdin {
                // A program that needs no input may end before it has read it.
                let _ = stdin.write_all(input).await;
            }
        };
        let all = async { tokio::join!(write, read(stdout), read(stderr), child.wait()) };
        let ended = tokio::time::timeout(PATIENCE, all).await;
        let ((), output, errors, status) = ended.map_err(|_| {
            Failure::Unknown(match child.try_wait() {
                Ok(Some(_)) => {
                    told(&"has left a process with its output: redirect that to /dev/null")
                }
                _ => told(&format!("did not end within {} s", PATIENCE.as_secs())),
            })
        })?;
        if output.len().max(errors.len()) as u64 == MOST_OUTPUT {
            return Err(Failure::Unknown(told(&format!(
                "wrote more than {} KiB",
                MOST_BYTES / 1024
            ))));
        }
        let status = status.map_err(|error| Failure::Unknown(told(&error)))?;
        let errors = String::from_utf8_lossy(&errors);
        Ok(Ended { status, output, complaint: complaint(errors.lines()) })
    }

    /// Returns the output of a success, and `None` for "no".
    fn judge(&self, ended: Ended) -> Result<Option<Vec<u8>>, Failure> {
        match ended.status.code() {
            Some(0) => Ok(Some(ended.output)),
            Some(1) if ended.output.is_empty() && ended.complaint.is_empty() => Ok(None),
            _ => {
                let (path, status) = (self.path.display(), ended.status);
                Err(Failure::Unknown(format!("{path} ended with {status}: {}", ended.complaint)))
            }
        }
    }

    /// Splits the tag from what follows it.
    fn split(&self, output: Vec<u8>) -> Result<Object, Failure> {
        let why = || format!("{} printed no tag in its first line", self.path.display());
        object_in(output).ok_or_else(|| Failure::Unknown(why()))
    }
}

impl Store for DirectProgramStore {
    async fn read(&self) -> Result<Option<Object>, Failure> {
        let ended = self.run(&["read"], b"").await?;
        self.judge(ended)?.map(|output| self.split(output)).transpose()
    }

    async fn swap(&self, expected: Option<&str>, bytes: &[u8]) -> Result<Swap, Failure> {
        let ended = self.run(&["swap", expected.unwrap_or_default()], bytes).await?;
        let Some(output) = self.judge(ended)? else { return Ok(Swap::Changed) };
        Ok(Swap::Done(self.split(output)?.tag))
    }
}

/// Reads what a program writes. One that writes too much is cut off.
async fn read(pipe: Option<impl AsyncRead + Unpin>) -> Vec<u8> {
    let mut bytes = Vec::new();
    if let Some(pipe) = pipe {
        // What was read before an error counts.
        let _ = pipe.take(MOST_OUTPUT).read_to_end(&mut bytes).await;
    }
    bytes
}

/// As for the other stores.
const PATIENCE: Duration = Duration::from_secs(5);
/// A record and its tag.
const MOST_OUTPUT: u64 = MOST_BYTES as u64 + 1_024;

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn the_check_reads_the_first_line_as_the_daemon_does() {
        let found = async |script: &str| {
            let argv = ["/bin/sh", "-c", script].map(str::to_owned);
            DirectProgramStore::new(&argv, None, &[]).expect("a shell").read().await
        };
        let object = Object { tag: "7".to_owned(), bytes: b"text".to_vec() };
        assert_eq!(found("printf '7 \\ntext'").await, Ok(Some(object)));
        let blank = found("printf ' \\ntext'").await;
        assert!(matches!(blank, Err(Failure::Unknown(_))), "{blank:?}");
        for (script, why) in [("yes", "wrote more than"), ("sleep 7 &", "has left a process")] {
            let failure = found(script).await.expect_err("no answer").to_string();
            assert!(failure.contains(why), "{failure}");
        }
    }
}
