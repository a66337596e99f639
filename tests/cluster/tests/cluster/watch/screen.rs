//! A real terminal (tmux), in which a test types keys and reads the screen.

use std::fs;
use std::path::Path;
use std::process::{Command, Output};

use harness::{Standstills, until, wait_for_turn};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

/// A terminal of 80 columns and 24 lines.
pub(crate) struct Screen {
    /// The working directory of the program.
    pub(crate) home: tempfile::TempDir,
    standstills: Standstills,
}

impl Screen {
    /// Returns `None` and prints a message if there is no tmux.
    pub(crate) fn new(test: &str) -> Option<Self> {
        if Command::new("tmux").arg("-V").output().is_err() {
            println!("SKIPPED {test}: tmux is not there");
            return None;
        }
        wait_for_turn();
        let home = tempfile::tempdir().expect("a directory");
        Some(Self { home, standstills: Standstills::from_now() })
    }

    /// Runs a command line, which begins with the variables of its environment.
    pub(crate) fn run(&self, command: &str) {
        // Ctrl-C goes to all processes in the foreground, but this shell must stay.
        self.run_script(&format!(
            "trap : INT QUIT\nstty -g >before\n{}\necho \"ended with $?\"\nstty -g >after\n\
             exec cat\n",
            noted(command)
        ));
    }

    /// Runs a script for `sh`.
    pub(crate) fn run_script(&self, script: &str) {
        let home = self.home.path();
        fs::write(home.join("run"), format!("cd '{}'\n{script}", home.display())).expect("written");
        let run = format!("sh '{}'", home.join("run").display());
        self.tmux(&["-f", "/dev/null", "new-session", "-d", "-x", "80", "-y", "24", &run]);
    }

    /// Sends a signal to the program.
    pub(crate) fn kill(&self, signal: Signal) {
        let pid = self.read("pid").trim().parse().expect("a number");
        kill(Pid::from_raw(pid), signal).expect("it runs");
    }

    /// Runs tmux with a server for this test alone.
    pub(crate) fn tmux(&self, arguments: &[&str]) -> Output {
        let output = tmux(self.home.path(), arguments);
        assert!(output.status.success(), "{arguments:?}: {output:?}");
        output
    }

    pub(crate) fn type_keys(&self, keys: &[&str]) {
        self.tmux(&[&["send-keys"], keys].concat());
    }

    pub(crate) fn resize(&self, width: u16, height: u16) {
        let (width, height) = (width.to_string(), height.to_string());
        self.tmux(&["resize-window", "-x", &width, "-y", &height]);
    }

    pub(crate) fn text(&self) -> String {
        String::from_utf8_lossy(&self.tmux(&["capture-pane", "-p"]).stdout).into_owned()
    }

    /// Waits until all of these texts are on the screen at once.
    #[track_caller]
    pub(crate) fn shows(&self, words: &[&str]) {
        self.becomes(&format!("with {words:?}"), |text| words.iter().all(|it| text.contains(it)));
    }

    /// Waits until the screen is like this.
    #[track_caller]
    pub(crate) fn becomes(&self, what: &str, is_so: impl Fn(&str) -> bool) {
        self.finds(what, |text| is_so(text).then_some(()));
    }

    /// Waits until `find` finds something on the screen, and returns it.
    #[track_caller]
    pub(crate) fn finds<T>(&self, what: &str, find: impl Fn(&str) -> Option<T>) -> T {
        let mut text = String::new();
        let found = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| {
            until(&format!("a screen {what}"), || {
                text = self.text();
                find(&text)
            })
        }));
        let Ok(found) = found else { panic!("no screen {what}:\n{text}") };
        found
    }

    /// Returns a file of the working directory, or nothing if it is missing.
    pub(crate) fn read(&self, name: &str) -> String {
        fs::read_to_string(self.home.path().join(name)).unwrap_or_default()
    }

    /// Waits until the program has ended, after these last words. The terminal must be as before.
    pub(crate) fn ended_well(&self, last: &str) {
        // Including what has scrolled off the screen.
        until("the end", || {
            let output = self.tmux(&["capture-pane", "-p", "-S", "-"]);
            let text = String::from_utf8_lossy(&output.stdout).into_owned();
            (text.contains(last) && text.contains("ended with 0")).then_some(())
        });
        self.is_restored("after");
    }

    /// Waits until the settings of the terminal are in this file. They must be those from before.
    pub(crate) fn is_restored(&self, file: &str) {
        until("the terminal's settings", || (!self.read(file).is_empty()).then_some(()));
        assert_eq!(self.read(file), self.read("before"));
        // tmux reports whether the alternate screen is active, and whether the cursor is visible.
        until("the normal screen with a cursor", || {
            let flags = self.tmux(&["display-message", "-p", "#{alternate_on} #{cursor_flag}"]);
            (String::from_utf8_lossy(&flags.stdout).trim() == "0 1").then_some(())
        });
    }
}

impl Drop for Screen {
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.standstills.report("");
        }
        // This sends SIGHUP to the program if it still runs.
        drop(tmux(self.home.path(), &["kill-server"]));
    }
}

/// Returns the line of a script that runs this command and notes its process id. The screen has
/// colours.
pub(crate) fn noted(command: &str) -> String {
    format!("sh -c 'echo $$ >pid; exec env -u NO_COLOR {command}'")
}

fn tmux(home: &Path, arguments: &[&str]) -> Output {
    let mut command = Command::new("tmux");
    command.arg("-S").arg(home.join("tmux")).args(arguments).env_remove("TMUX");
    command.output().expect("tmux")
}
