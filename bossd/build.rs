//! Tells the linker to put the functions of `at-rest.txt` together, and to mark where the parts of the
//! program are. `src/memory.rs` says what for. The program works without this, with more memory.

use std::path::PathBuf;
use std::{env, fs};

const LIST: &str = "at-rest.txt";

fn main() {
    println!("cargo::rerun-if-changed={LIST}");
    println!("cargo::rustc-check-cfg=cfg(laid_out)");
    if !is_possible() {
        return;
    }
    let list = fs::read_to_string(LIST).expect("the list is beside this file");
    let path = PathBuf::from(variable("OUT_DIR")).join("layout.ld");
    fs::write(&path, script(&list)).expect("cargo has made the directory");
    println!("cargo::rustc-link-arg-bins=-T{}", path.display());
    println!("cargo::rustc-cfg=laid_out");
}

/// The list has the names of an optimised build with the option of `.cargo/config.toml`. Of all
/// linkers, only the two that Rust uses by default understand the script.
fn is_possible() -> bool {
    let flags = variable("CARGO_ENCODED_RUSTFLAGS");
    let has_own_linker = !variable("RUSTC_LINKER").is_empty()
        || ["linker=", "fuse-ld", "ld-path"].iter().any(|option| flags.contains(option));
    variable("PROFILE") == "release"
        && variable("TARGET") == "x86_64-unknown-linux-gnu"
        && flags.contains("symbol-mangling-version=v0")
        && !has_own_linker
}

/// Each function has a section, whose name begins with `.text.` or `.text.unlikely.`. The
/// assembler code that encrypts packets has no such names. Two large tables of the cryptography are
/// needed only for handshakes.
fn script(list: &str) -> String {
    let patterns = list.lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
    let sections: Vec<_> =
        patterns.map(|pattern| format!("*(.text.{pattern} .text.unlikely.{pattern})")).collect();
    let sections = sections.join("\n");
    format!(
        "SECTIONS {{ .at_rest : {{ *aes*(.text) *ghash*(.text) {sections} }} }} INSERT BEFORE .text;
        SECTIONS {{ .handshakes : {{ *(.rodata.*nistz256_precomputed .rodata.*k25519Precomp) }} }}
            INSERT BEFORE .eh_frame_hdr;
        boss_handshakes = ADDR(.handshakes);
        boss_code = ADDR(.at_rest);
        boss_seldom_code = ADDR(.text);
        boss_code_end = ADDR(.text) + SIZEOF(.text);
        boss_constants = ADDR(.rodata);
        boss_constants_end = ADDR(.rodata) + SIZEOF(.rodata);
        boss_relocations = ADDR(.rela.dyn);
        boss_relocations_end = ADDR(.rela.dyn) + SIZEOF(.rela.dyn);
        boss_unwinding = ADDR(.eh_frame_hdr);
        boss_unwinding_end = ADDR(.eh_frame) + SIZEOF(.eh_frame);\n"
    )
}

fn variable(name: &str) -> String {
    env::var(name).unwrap_or_default()
}
