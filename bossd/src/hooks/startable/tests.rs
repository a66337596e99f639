//! Tests that the kernel starts each file that is accepted, and that refusals name the remedy.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::process::{Command, Stdio};

use nix::errno::Errno;

use super::*;

fn file(home: &Path, text: &[u8]) -> PathBuf {
    let path = home.join("10-job");
    fs::write(&path, text).expect("ours");
    fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).expect("ours");
    path
}

#[test]
fn each_fault_is_named_with_its_remedy() {
    let home = tempfile::tempdir().expect("a directory");
    let cases: [(&[u8], &str); 12] = [
        (b"", "is empty"),
        (b"#!/bin/sh\r\nexit 0\r\n", "sed -i 's/\\r$//'"),
        (b"#!/bin/sh -e\r\n", "carriage return"),
        (b"\xef\xbb\xbf#!/bin/sh\n", "byte-order mark"),
        (b"exit 0\n", "no first line like #!/bin/sh"),
        (b"#!\n", "no first line like"),
        (b"#!/usr/bin/no-such-shell -e\n", "names /usr/bin/no-such-shell, which does not exist"),
        (b"#!/etc/passwd\n", "not an executable program"),
        (b"#!/etc\n", "not an executable program"),
        (b"#!/usr/bin/env no-such-shell\n", "names \"no-such-shell\", which env does not find"),
        (b"#!/usr/bin/env sh -e\n", "option -S"),
        (b"#!sh\n", "names sh, which does not exist"),
    ];
    for (text, wanted) in cases {
        let path = file(home.path(), text);
        let said = check(&path).expect_err("it cannot be started").to_string();
        assert!(said.contains(wanted) && said.contains("10-job"), "{said}");
    }
}

#[test]
fn scripts_and_programs_that_can_start_are_accepted() {
    let home = tempfile::tempdir().expect("a directory");
    let texts: [&[u8]; 7] = [
        b"#!/bin/sh\n",
        b"#! /bin/sh -e \nexit 0\r\n",
        b"#!/usr/bin/perl -w\r\nexit 0;\r\n",
        b"#!/bin/sh",
        b"#!/usr/bin/env sh\n",
        b"#!/usr/bin/env -S sh -e\n",
        b"#!/usr/bin/env A=1\n",
    ];
    for text in texts {
        assert_eq!(check(&file(home.path(), text)), Ok(()), "{}", String::from_utf8_lossy(text));
    }
    assert_eq!(check(Path::new("/bin/sh")), Ok(()));
    // An interpreter may be a script, but not its own interpreter.
    let inner = file(home.path(), b"#!/bin/sh\n");
    let outer = home.path().join("20-job");
    fs::write(&outer, format!("#!{}\n", inner.display())).expect("ours");
    assert_eq!(check(&outer), Ok(()));
    fs::write(&inner, format!("#!{}\n", inner.display())).expect("ours");
    assert!(check(&outer).is_err());
}

/// Combines parts of first lines at random, with a fixed seed.
#[test]
fn the_check_of_the_first_line_agrees_with_the_kernel() {
    const PIECES: [&[u8]; 14] = [
        b"#!",
        b" ",
        b"\t",
        b"/bin/true",
        b"/bin/true",
        b"/bin/true",
        b"/bin/not-there",
        b"-x",
        b"\n",
        b"\n",
        b"\0",
        b"x",
        b"\xef\xbb\xbf",
        &[b' '; 250],
    ];
    let home = tempfile::tempdir().expect("a directory");
    let mut random = 0x2545_f491_4f6c_dd1d_u64;
    let mut next = |most: usize| {
        random ^= random << 13;
        random ^= random >> 7;
        random ^= random << 17;
        usize::try_from(random % most as u64).expect("small")
    };
    let (mut passed, mut refused) = (0, 0);
    for _ in 0..600 {
        let start: &[u8] = if next(8) == 0 { b"" } else { b"#!" };
        let pieces = (0..next(6)).flat_map(|_| PIECES[next(PIECES.len())]);
        let text: Vec<u8> = start.iter().chain(pieces).copied().collect();
        let path = file(home.path(), &text);
        let started = starts(&path);
        let checked = check(&path);
        let shown = String::from_utf8_lossy(&text);
        assert_eq!(checked.is_ok(), started, "{shown:?}: {checked:?}");
        *(if started { &mut passed } else { &mut refused }) += 1;
    }
    assert!(passed > 20 && refused > 20, "{passed} and {refused}");
}

fn starts(path: &Path) -> bool {
    loop {
        let tried = Command::new(path).current_dir("/").stdin(Stdio::null()).status();
        match tried {
            // Another test has just forked and inherited the open descriptor.
            Err(error) if error.raw_os_error() == Some(Errno::ETXTBSY as i32) => {}
            tried => return tried.is_ok(),
        }
    }
}
