//! The worst inputs take little memory. This is the only test of its program, because the kernel
//! counts for the whole process.

use std::fs;

use keepalived_conf::files::Disk;
use keepalived_conf::meaning;
use keepalived_conf::read::read;

/// Without the limits of the reader, some of these inputs would take gigabytes.
const MOST_KB: u64 = 64 * 1024;

/// Returns the most memory that this process has had so far, in kilobytes.
fn peak_kb() -> u64 {
    let status = fs::read_to_string("/proc/self/status").expect("Linux");
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:")).expect("it is counted");
    line.split_whitespace().next().and_then(|size| size.parse().ok()).expect("a number")
}

#[test]
fn no_input_takes_much_memory() {
    let home = tempfile::tempdir().expect("a directory");
    let path = home.path().join("keepalived.conf");
    let many = "~SEQ(a, 0, 99999999) ~SEQ(b, 0, 255)";
    let long = format!("vrrp_script s {{\nscript \"/x {}\"\n}}\n", "a ".repeat(3000));
    let inputs = [
        "a b\n".repeat(300_000),
        "a b c d e f g h i j\n".repeat(20_000),
        "}\n".repeat(400_000),
        "$A=$A$A$A$A x\n${A}".to_owned(),
        format!("{many} x$b"),
        format!("vrrp_instance A {{\nvirtual_ipaddress {{\n{many} 10.0.$a.$b\n}}\n}}"),
        "~SEQ(a, 1, 99999) vrrp_instance I$a { virtual_router_id 1 }".to_owned(),
        format!("{long}~SEQ(a, 1, 3000) vrrp_instance I$a {{ track_script {{ s }} }}"),
    ];
    let before = peak_kb();
    for (index, text) in inputs.iter().enumerate() {
        fs::write(&path, text).expect("our own directory");
        let tree = read(&Disk, &path, Some("alpha")).expect("it is there");
        drop(meaning::of(&tree));
        let taken = peak_kb().saturating_sub(before);
        assert!(taken < MOST_KB, "input {index} takes {taken} kB");
    }
}
