//! The hooks of the hosts: the harness's witness, one that sets the shared address, and a gate that
//! can hold a transition. And a check that fails when the test wants it.

use std::fs;
use std::path::Path;

use bossctl::playground::cluster::{Hook, HookContent};

use crate::lan::SHARED;
use crate::site::Site;

/// Takes and releases the shared address, as hooks do. It does not announce the address, as the client
/// asks all hosts.
pub(crate) fn address() -> Hook {
    script(
        "20-address",
        &format!(
            "#!/bin/sh\ncase $1 in\npromote | reassert) ip address replace {SHARED}/24 dev eth0 ;;\n\
             demote) ip address flush dev eth0 to {SHARED} ;;\nesac\n"
        ),
    )
}

/// Holds a transition while the file `hold-EVENT` is in the node's directory. If the file `stray`
/// is there, a promote fails and leaves a process in another session, which takes the shared
/// address again and again, whatever the demote does.
pub(crate) fn gate() -> Hook {
    let stray = format!(
        "while :; do ip address replace {SHARED}/24 dev eth0; echo >>\"$0/stray.log\"; sleep 0.01; done"
    );
    script(
        "50-gate",
        &format!(
            "#!/bin/sh\nat=\"${{0%/*}}/..\"\necho \"$1\" >>\"$at/gate.log\"\n: >\"$at/had-$1\"\n\
             while test -e \"$at/hold-$1\"; do sleep 0.02; done\n\
             if test \"$1\" = promote && test -e \"$at/stray\"; then\n\
             setsid sh -c '{stray}' \"$at\" >/dev/null 2>&1 &\nsleep 0.2\nexit 1\nfi\n"
        ),
    )
}

/// Returns the section of a check that fails while [`Site::set_ill`] says so.
pub(crate) fn health_check() -> String {
    format!("[[check]]\nname = \"health\"\nfile = \"{ILL}\"\n\n")
}

/// Creates a hook from a script.
pub fn script(name: &str, text: &str) -> Hook {
    Hook { name: name.to_owned(), content: HookContent::Script(text.to_owned()) }
}

impl Site {
    /// Holds the next transitions for this event at the gate, or lets them continue.
    pub fn hold(&self, host: usize, event: &str, held: bool) {
        set(&self.node(host).dir.join(format!("hold-{event}")), held);
    }

    /// Returns how many transitions for this event have reached the gate.
    pub fn at_gate(&self, host: usize, event: &str) -> usize {
        let log = fs::read_to_string(self.node(host).dir.join("gate.log")).unwrap_or_default();
        log.lines().filter(|line| *line == event).count()
    }

    /// Makes the [`health_check`] of a host fail, or succeed again.
    pub fn set_ill(&self, host: usize, ill: bool) {
        set(&self.node(host).dir.join(ILL), ill);
    }

    /// Makes the next promotes fail and leave a process behind, or not.
    pub fn set_stray(&self, host: usize, stray: bool) {
        set(&self.node(host).dir.join("stray"), stray);
    }

    /// Returns how often a leftover process on a host took the shared address.
    pub fn strays(&self, host: usize) -> u64 {
        fs::metadata(self.node(host).dir.join("stray.log")).map_or(0, |log| log.len())
    }
}

fn set(file: &Path, there: bool) {
    if there {
        fs::write(file, "").expect("the test's own directory");
    } else if let Err(error) = fs::remove_file(file) {
        assert_eq!(error.kind(), std::io::ErrorKind::NotFound, "{error}");
    }
}

/// In the directory of each node. bossd watches the directory of the file, in which nothing else
/// changes.
const ILL: &str = "health/ill";
