//! Starts a kept copy in place of the hook. The run directory is usually mounted with noexec. In
//! that case a script's interpreter reads the copy, and a program is started from memory.

use std::ffi::OsStr;
use std::fs::{self, File};
use std::io::{self, Write};
use std::os::fd::AsRawFd;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;

use nix::sys::memfd::{MFdFlags, memfd_create};

use crate::hooks::startable::first_line::{SEEN, Start, read};

/// Replaces this process by the copy of the hook `own`, or returns the error. `become_program`
/// executes a program with these first arguments, and adds those of the call.
pub(crate) fn become_copy(
    copy: &Path,
    own: &Path,
    become_program: impl Fn(&Path, &[&OsStr]) -> io::Error,
) -> io::Error {
    let error = become_program(copy, &[own.as_os_str()]);
    if error.kind() != io::ErrorKind::PermissionDenied {
        return error;
    }
    let text = match fs::read(copy) {
        Ok(text) => text,
        Err(error) => return error,
    };
    if let Start::Script { interpreter, argument } = read(&text[..text.len().min(SEEN)]) {
        let interpreter = OsStr::from_bytes(interpreter);
        let argument = argument.map(OsStr::from_bytes);
        let words: Vec<_> =
            [interpreter].into_iter().chain(argument).chain([copy.as_os_str()]).collect();
        return become_program(&Path::new("/").join(interpreter), &words);
    }
    match in_memory(&text) {
        Ok(program) => {
            // The descriptor is closed on exec. Until then the program has this path.
            let path = format!("/proc/self/fd/{}", program.as_raw_fd());
            become_program(path.as_ref(), &[own.as_os_str()])
        }
        Err(error) => error,
    }
}

/// Returns the interpreter of a script and its argument, or nothing for another file.
pub(super) fn interpreter(text: &[u8]) -> Vec<String> {
    let Start::Script { interpreter, argument } = read(&text[..text.len().min(SEEN)]) else {
        return Vec::new();
    };
    let words = [interpreter].into_iter().chain(argument);
    words.map(|word| String::from_utf8_lossy(word).into_owned()).collect()
}

fn in_memory(text: &[u8]) -> io::Result<File> {
    let mut program = File::from(memfd_create("boss-hook", MFdFlags::MFD_CLOEXEC)?);
    program.write_all(text)?;
    // The kernel does not execute a file that is open for writing.
    File::open(format!("/proc/self/fd/{}", program.as_raw_fd()))
}
