//! Sets up the terminal for single keys and, for the full screen, switches to the alternate screen.
//! The terminal is restored when the [`Seat`] is dropped, and also by the panic hook, because a
//! panic drops nothing.

use std::ffi::OsStr;
use std::io;
use std::os::fd::AsFd;
use std::sync::Mutex;
use std::thread;
use std::time::Duration;

use nix::errno::Errno;
use nix::libc::_POSIX_VDISABLE;
use nix::poll::{PollFd, PollFlags, poll};
use nix::sys::signal::{Signal, kill};
use nix::sys::termios::{
    InputFlags, LocalFlags, SetArg, SpecialCharacterIndices, Termios, tcgetattr, tcsetattr,
};
use nix::unistd::{Pid, getpgrp, read, tcgetpgrp, write};
use ratatui::crossterm::Command;
use ratatui::crossterm::cursor::{Hide, MoveTo, Show};
use ratatui::crossterm::style::ResetColor;
use ratatui::crossterm::terminal::{Clear, ClearType, EnterAlternateScreen, LeaveAlternateScreen};

use super::Broken;
use super::interrupt::Interrupt;
use super::keys::{Press, Reader};

/// Returns whether a terminal of this type can move the cursor. An unknown type counts as no.
pub(crate) fn can_be_painted_on(term: Option<&OsStr>) -> bool {
    term.is_some_and(|term| !term.is_empty() && term != "dumb")
}

/// Exclusive use of the terminal. Dropping it restores the terminal.
#[derive(Debug)]
pub(crate) struct Seat(());

/// The settings to restore.
struct Taken {
    before: Termios,
    whole: bool,
}

/// Global, because any thread may panic.
static TAKEN: Mutex<Option<Taken>> = Mutex::new(None);

impl Seat {
    /// Reads single keys without echo. Output continues as normal lines.
    pub(crate) fn for_lines() -> Result<Self, Broken> {
        take(false)
    }

    /// Reads single keys without echo, and uses the alternate screen.
    pub(crate) fn for_screen() -> Result<Self, Broken> {
        let seat = take(true)?;
        put(&commands(&[&EnterAlternateScreen, &Hide]));
        Ok(seat)
    }

    /// Restores the terminal and stops, as Ctrl-Z does. Takes the terminal again when the shell
    /// continues the job in the foreground. Returns `None` if the program is to end before that.
    pub(crate) fn suspend(self, interrupt: &Interrupt) -> Result<Option<Self>, Broken> {
        drop(self);
        // The whole job stops, because a script that waits for this process would block the shell.
        // Linux stops this thread, the first of the process, before `kill` returns. A job without a
        // shell that could continue it does not stop.
        let _ = kill(Pid::from_raw(0), Signal::SIGTSTP);
        // In the background, a change of the terminal would stop this process again.
        while tcgetpgrp(io::stdin()).is_ok_and(|foreground| foreground != getpgrp()) {
            if interrupt.was_caught() {
                return Ok(None);
            }
            thread::sleep(IN_BACKGROUND);
        }
        Self::for_screen().map(Some)
    }
}

impl Drop for Seat {
    fn drop(&mut self) {
        give_back();
    }
}

fn take(whole: bool) -> Result<Seat, Broken> {
    let failed = Broken::at("switch the terminal to single keys");
    let before = tcgetattr(io::stdin()).map_err(&failed)?;
    let mut single = before.clone();
    // Signals stay enabled, so that Ctrl-C works.
    single.local_flags.remove(LocalFlags::ICANON | LocalFlags::ECHO);
    if whole {
        // Ctrl-Z is read as a key, because the shell would write on the alternate screen.
        single.control_chars[SpecialCharacterIndices::VSUSP as usize] = _POSIX_VDISABLE;
        // Ctrl-S would block the next output, and with it the reaction to signals.
        single.input_flags.remove(InputFlags::IXON);
    }
    *taken() = Some(Taken { before, whole });
    let seat = Seat(());
    tcsetattr(io::stdin(), SetArg::TCSANOW, &single).map_err(failed)?;
    Ok(seat)
}

/// Restores the terminal, once.
fn give_back() {
    let Some(Taken { before, whole }) = taken().take() else { return };
    if whole {
        // A console without an alternate screen is cleared, so that the prompt is not in the
        // picture.
        let (clear, home) = (Clear(ClearType::All), MoveTo(0, 0));
        put(&commands(&[&ResetColor, &clear, &home, &LeaveAlternateScreen, &Show]));
    }
    // An error is ignored, because the terminal may be gone.
    let _ = tcsetattr(io::stdin(), SetArg::TCSANOW, &before);
}

/// Returns whether the terminal is still in use by this program.
pub(crate) fn is_ours() -> bool {
    taken().is_some()
}

fn taken() -> std::sync::MutexGuard<'static, Option<Taken>> {
    // No code panics while it holds this lock. Even then, the terminal must be restored.
    TAKEN.lock().unwrap_or_else(std::sync::PoisonError::into_inner)
}

/// Installs a panic hook for all threads. It restores the terminal before the message, and then
/// calls `tidy_up`, because bossctl ends without dropping anything.
pub(crate) fn restore_on_panic(tidy_up: impl Fn() + Send + Sync + 'static) {
    let usual = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        give_back();
        usual(panic);
        tidy_up();
    }));
}

pub(crate) fn clear() {
    put(&commands(&[&Clear(ClearType::All)]));
}

/// Returns the bytes of terminal commands.
fn commands(commands: &[&dyn Ansi]) -> String {
    let mut text = String::new();
    for command in commands {
        command.add_to(&mut text);
    }
    text
}

/// A terminal command of any type.
trait Ansi {
    fn add_to(&self, text: &mut String);
}

impl<C: Command> Ansi for C {
    fn add_to(&self, text: &mut String) {
        // Writing to a string cannot fail.
        let _ = self.write_ansi(text);
    }
}

/// Writes directly to the file descriptor, because a panicking thread may not be able to lock the
/// standard library's output.
fn put(text: &str) {
    let _ = write(io::stdout(), text.as_bytes());
}

#[derive(Debug, Default)]
pub(crate) struct Keyboard(Reader);

impl Keyboard {
    /// Returns a key if one is pressed within `limit_ms`.
    pub(crate) fn wait(&mut self, limit_ms: u8) -> Result<Option<Press>, Broken> {
        let stdin = io::stdin();
        let mut polled = [PollFd::new(stdin.as_fd(), PollFlags::POLLIN)];
        let mut limit = limit_ms;
        loop {
            // A signal also ends the wait, so that the caller can check for it.
            if poll(&mut polled, limit).unwrap_or(0) == 0 {
                return Ok(self.0.pause());
            }
            let mut byte = [0];
            // Bypass the standard library's buffer, which `poll` cannot see.
            match read(stdin.as_fd(), &mut byte) {
                Ok(0) | Err(Errno::EIO) => return Ok(Some(Press::Gone)),
                Ok(_) => {
                    if let Some(press) = self.0.push(byte[0]) {
                        return Ok(Some(press));
                    }
                }
                Err(Errno::EINTR) => return Ok(None),
                Err(errno) => return Err(Broken::at("read a key")(errno)),
            }
            limit = SEQUENCE_MS;
        }
    }
}

/// How long to wait for the rest of an escape sequence. A terminal sends it in one piece, which a
/// network may split.
const SEQUENCE_MS: u8 = 50;
/// How often a job in the background looks whether it has the terminal. No signal tells that.
const IN_BACKGROUND: Duration = Duration::from_millis(100);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_terminal_without_cursor_control_gets_plain_lines() {
        for painted in ["xterm-256color", "linux", "screen"] {
            assert!(can_be_painted_on(Some(OsStr::new(painted))), "{painted}");
        }
        for lines in [None, Some(OsStr::new("")), Some(OsStr::new("dumb"))] {
            assert!(!can_be_painted_on(lines), "{lines:?}");
        }
    }
}
