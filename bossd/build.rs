//! Tells the linker to put the functions of `at-rest.txt` together, and to mark where the parts of the
//! program are. `src/memory.rs` says what for. The program works without this, with more memory.

use std::path::PathBuf;
use std::{env, fs};

const LIST: &str = "at-rest.txt";
const ONLY_THE_BOSS: &str = "[boss]";
/// The cryptography has variants for different processors. The list names only those of the processor
/// that it was made on.
const OF_OTHER_PROCESSORS: [&str; 3] =
    ["*4ring4aead7aes_gcm*", "*4ring4aead3gcm*", "*8chacha208backends*"];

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

/// The list has the names of an optimised build. Of all linkers, only the two that Rust uses by
/// default understand the script.
fn is_possible() -> bool {
    let flags = variable("CARGO_ENCODED_RUSTFLAGS");
    let has_own_linker = !variable("RUSTC_LINKER").is_empty()
        || ["linker=", "fuse-ld", "ld-path"].iter().any(|option| flags.contains(option));
    variable("PROFILE") == "release"
        && variable("TARGET") == "x86_64-unknown-linux-gnu"
        && !has_own_linker
}

/// The list names what followers run, and then what only the boss or a follower with units runs. A follower
/// gives that part back.
/// The assembler code that encrypts packets and renews their keys is selected by its files. Two large
/// tables of the cryptography are needed only for handshakes.
fn script(list: &str) -> String {
    let mut patterns = list.lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
    let followers = patterns.by_ref().take_while(|line| *line != ONLY_THE_BOSS);
    let followers = sections(followers.chain(OF_OTHER_PROCESSORS));
    let boss = sections(patterns);
    format!(
        "SECTIONS {{
            .at_rest : {{ *aes*(.text) *ghash*(.text) {followers} *sha512*(.text) }}
            .of_the_boss : {{ {boss} }}
        }} INSERT BEFORE .text;
        SECTIONS {{ .handshakes : {{ *(.rodata.*nistz256_precomputed .rodata.*k25519Precomp) }} }}
            INSERT BEFORE .eh_frame_hdr;
        boss_handshakes = ADDR(.handshakes);
        boss_code = ADDR(.at_rest);
        boss_seldom_code = ADDR(.at_rest) + SIZEOF(.at_rest);
        boss_code_end = ADDR(.text) + SIZEOF(.text);
        boss_constants = ADDR(.rodata);
        boss_constants_end = ADDR(.rodata) + SIZEOF(.rodata);
        boss_relocations = ADDR(.rela.dyn);
        boss_relocations_end = ADDR(.rela.dyn) + SIZEOF(.rela.dyn);
        boss_unwinding = ADDR(.eh_frame_hdr);
        boss_unwinding_end = ADDR(.eh_frame) + SIZEOF(.eh_frame);\n"
    )
}

/// Each function has a section, whose name begins with `.text.` or `.text.unlikely.`.
fn sections<'a>(patterns: impl Iterator<Item = &'a str>) -> String {
    let section = |pattern| format!("*(.text.{pattern} .text.unlikely.{pattern})");
    patterns.map(section).collect::<Vec<_>>().join("\n")
}

fn variable(name: &str) -> String {
    env::var(name).unwrap_or_default()
}
