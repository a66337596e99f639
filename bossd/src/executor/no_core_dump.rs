//! Lets the executor die without a core dump. Before a dump, the kernel waits for all threads, also for
//! one that a hanging disk holds. Until then it tells no other process of the death, so nothing would
//! demote (PROTOCOL.md 4, "The executor dies").
//!
//! The dump is switched off only at the last moment. That also hides /proc/PID/fd, which hooks use.
#![expect(unsafe_code, reason = "a handler of signals has no safe wrapper")]

use nix::libc::{self, c_int};
use nix::sys::prctl::set_dumpable;
use nix::sys::signal::{SaFlags, SigAction, SigHandler, SigSet, Signal, sigaction};

/// The signals that dump core by default.
const DUMPING: [Signal; 10] = [
    Signal::SIGABRT,
    Signal::SIGBUS,
    Signal::SIGFPE,
    Signal::SIGILL,
    Signal::SIGQUIT,
    Signal::SIGSEGV,
    Signal::SIGSYS,
    Signal::SIGTRAP,
    Signal::SIGXCPU,
    Signal::SIGXFSZ,
];

/// From now on, each of these signals still ends the process, unless it was ignored.
pub(super) fn begin() {
    // After an overflow of the stack, the handler needs the other one that each thread has.
    // SA_RESETHAND would let a second thread that crashes begin a dump before the handler has run.
    let flags = SaFlags::SA_NODEFER | SaFlags::SA_ONSTACK;
    let action = SigAction::new(SigHandler::Handler(die), flags, SigSet::empty());
    for signal in DUMPING {
        // SAFETY: the handler only makes system calls, and the earlier action is never called.
        let before = unsafe { sigaction(signal, &action) };
        if let Ok(before) = before
            && matches!(before.handler(), SigHandler::SigIgn)
        {
            // SAFETY: this action runs no code.
            let _ = unsafe { sigaction(signal, &before) };
        }
    }
}

extern "C" fn die(signal: c_int) {
    // After an error, the process ends with a dump.
    let _ = set_dumpable(false);
    // SAFETY: a handler may call these.
    unsafe {
        libc::signal(signal, libc::SIG_DFL);
        libc::raise(signal);
    }
    // The first process of a container survives that.
    let _ = set_dumpable(true);
}
