//! What a panic leaves behind: nothing.

use std::path::PathBuf;

use super::directory;
use crate::screen::terminal;

/// Installs a panic hook for all threads. It restores the terminal, kills the processes of `dir`
/// and removes it, because bossctl then ends without dropping anything.
pub(super) fn tidy_up_on_panic(dir: PathBuf) {
    terminal::restore_on_panic(move || directory::remove(&dir));
}

#[cfg(test)]
mod tests {
    use std::fs::{self, File};
    use std::io::Read;
    use std::os::unix::process::CommandExt;
    use std::process::{Command, Stdio};

    use nix::pty::openpty;
    use nix::sys::termios::tcgetattr;

    use super::super::processes::{self, MARK};
    use super::*;
    use crate::screen::terminal::Seat;

    /// Set for the process that is to panic, to the directory of its playground.
    const PANICS_IN: &str = "BOSS_TEST_PANICS_IN";

    /// The test runs itself again on a separate terminal, because only a process that panics shows
    /// what remains of it.
    #[test]
    fn a_panic_gives_the_terminal_back_and_ends_and_removes_all() {
        if let Some(dir) = std::env::var_os(PANICS_IN) {
            tidy_up_on_panic(dir.into());
            let _seat = Seat::for_screen().expect("a terminal");
            panic!("as the test wants it");
        }
        let parent = tempfile::tempdir().expect("a directory");
        let dir = parent.path().join("boss-playground-panics");
        fs::create_dir(&dir).expect("made");
        let mut daemon = Command::new("/bin/sh")
            .args(["-c", "echo; read -r line"])
            .env(MARK, dir.join("alpha"))
            .process_group(0)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .expect("a process");
        // While a process is being loaded, the kernel does not show its environment.
        daemon.stdout.take().expect("piped").read_exact(&mut [0]).expect("it runs");
        assert_eq!(processes::of(&dir).len(), 1);
        let pair = openpty(None, None).expect("a terminal");
        let before = tcgetattr(&pair.slave).expect("a terminal");
        let end = || Stdio::from(pair.slave.try_clone().expect("an end"));
        let status = Command::new(std::env::current_exe().expect("this test"))
            .args(["--exact", "--nocapture"])
            .arg(concat!(
                "playground::crash::tests::",
                "a_panic_gives_the_terminal_back_and_ends_and_removes_all"
            ))
            .env(PANICS_IN, &dir)
            .env("RUST_BACKTRACE", "0")
            .stdin(end())
            .stdout(end())
            .stderr(end())
            .status()
            .expect("it runs");
        assert!(!status.success());
        assert!(!dir.exists());
        assert!(processes::of(&dir).is_empty());
        assert!(!daemon.wait().expect("reaped").success());
        let after = tcgetattr(&pair.slave).expect("a terminal");
        assert_eq!(after.local_flags, before.local_flags);
        assert_eq!(after.input_flags, before.input_flags);
        assert_eq!(after.control_chars, before.control_chars);
        drop(pair.slave);
        let mut said = Vec::new();
        // Reading from a closed terminal returns the remaining output, then an error.
        drop(File::from(pair.master).read_to_end(&mut said));
        let said = String::from_utf8_lossy(&said);
        let at = |what: &str| said.find(what).unwrap_or_else(|| panic!("no {what:?} in {said:?}"));
        // The commands for the alternate screen.
        let (on, off) = ("\x1b[?1049h", "\x1b[?1049l");
        assert!(at(on) < at(off), "{said:?}");
        assert!(at(off) < at("as the test wants it"), "told where it can be read: {said:?}");
    }
}
