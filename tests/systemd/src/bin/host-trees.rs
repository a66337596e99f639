//! Creates the file systems of the booted hosts, unless they exist. The first test would do that too.
//! `tests/run` calls this while the compiler works, because much of it is a wait for downloads.

fn main() {
    if let Err(why) = systemd::tree() {
        println!("SKIPPED host-trees: {why}");
    }
}
