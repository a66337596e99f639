//! Checks whether machines can be booted here, and says what is missing.

use std::path::PathBuf;
use std::thread;

use network::command::run;
use nix::unistd::geteuid;

use crate::machine::hosts;
use crate::packages::Packages;
use crate::tree::Tree;

/// Returns the tree and the packages, or why no machine can be booted here.
pub fn obstacle() -> Result<(Tree, Packages), String> {
    if !geteuid().is_root() {
        return Err("booted hosts need root".to_owned());
    }
    for (program, version, package) in [
        ("ip", "-V", "iproute2"),
        ("nft", "-V", "nftables"),
        ("debootstrap", "--version", "debootstrap"),
        ("systemd-nspawn", "--version", "systemd-container"),
        ("nsenter", "--version", "util-linux"),
        ("mount", "--version", "mount"),
    ] {
        run(program, &[version]).map_err(|error| format!("{error} (package {package})"))?;
    }
    let packages = Packages::find()?;
    overlays()?;
    Ok((tree()?, packages))
}

/// Returns the tree. If it must be created, creates that of Debian 13 at the same time: there is no
/// test yet that this would disturb.
pub fn tree() -> Result<Tree, String> {
    let trees = trees();
    if Tree::exists(&trees) {
        return Tree::ready(&trees);
    }
    thread::scope(|scope| {
        // `debian_13` reports an error of this one.
        scope.spawn(|| Tree::of_debian_13(&trees));
        Tree::ready(&trees)
    })
}

/// Returns a tree of Debian 13, or why it is missing.
pub fn debian_13() -> Result<Tree, String> {
    Tree::of_debian_13(&trees())
}

/// Returns the directory of the trees, which other checkouts use too.
fn trees() -> PathBuf {
    let given = |name: &str| std::env::var_os(name).map(PathBuf::from);
    let home = || given("HOME").map(|home| home.join(".cache"));
    let cache = given("BOSS_CACHE")
        .or_else(|| given("XDG_CACHE_HOME").or_else(home).map(|cache| cache.join("boss")));
    cache.unwrap_or_else(harness::target_directory).join("systemd-trees")
}

/// Checks that overlayfs works: each machine's disk is a layer over the tree.
fn overlays() -> Result<(), String> {
    let at = hosts().join(format!("{}-try", std::process::id()));
    let made = ["lower", "upper", "work", "root"]
        .iter()
        .try_for_each(|name| std::fs::create_dir_all(at.join(name)));
    made.map_err(|error| format!("{}: {error}", at.display()))?;
    let layers = format!("lowerdir={0}/lower,upperdir={0}/upper,workdir={0}/work", at.display());
    let root = at.join("root").display().to_string();
    let mounted = run("mount", &["-t", "overlay", "overlay", "-o", &layers, &root]);
    if mounted.is_ok() {
        run("umount", &[&root])?;
    }
    drop(std::fs::remove_dir_all(&at));
    mounted.map(drop).map_err(|error| format!("no overlayfs here: {error}"))
}
