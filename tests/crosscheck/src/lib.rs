//! Texts that tests compare with the program: the sources ([`sources`]), the manual and the help
//! ([`manual`]), the errors that a user can get ([`errors`]), the commands that all of them
//! recommend ([`commands`]), and the steps of the runbook ([`runbook`]). It only needs the
//! repository, so every crate can use it in its tests.
#![forbid(unsafe_code)]

pub mod commands;
pub mod errors;
pub mod manual;
pub mod runbook;
pub mod sources;

use std::env;
use std::fs;
use std::path::{Path, PathBuf};

/// Returns the path of a file or directory of the repository.
pub fn path(below: &str) -> PathBuf {
    Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../..")).join(below)
}

/// Reads a file of the repository.
pub fn text(below: &str) -> String {
    let path = path(below);
    fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

/// Checks that a file of the repository has this text. With `BLESS` in the environment, writes the
/// text first.
#[track_caller]
pub fn golden(below: &str, is: &str) {
    if env::var_os("BLESS").is_some() {
        fs::write(path(below), is).expect("written");
    }
    assert_eq!(is, text(below), "{below} differs:\n{is}");
}

#[cfg(test)]
mod tests {
    use super::*;

    /// In bytes. Larger pictures make the front page slow.
    const LARGEST: u64 = 200_000;

    #[test]
    fn each_picture_of_the_readme_is_there_and_small() {
        let readme = text("README.md");
        let pictures: Vec<_> = readme.split('"').filter(|it| it.starts_with("doc/")).collect();
        assert_eq!(pictures.len(), 4, "the page and `watch`, light and dark: {pictures:?}");
        for picture in pictures {
            let size = fs::metadata(path(picture)).map(|file| file.len());
            let size = size.unwrap_or_else(|_| panic!("there is no {picture}: run doc/pictures"));
            assert!((1..=LARGEST).contains(&size), "{picture} has {size} bytes");
        }
    }

    #[test]
    fn each_unit_of_bossd_sets_up_the_c_library_as_the_manual_says() {
        let manual = text("man/bossd.8");
        let value = manual.lines().find(|line| line.starts_with(".Li glibc.malloc."));
        let value = value.and_then(|line| line.split(' ').nth(1)).expect("the manual has it");
        let wanted = format!("Environment=GLIBC_TUNABLES={value}");
        for unit in ["bossd.service", "bossd-witness@.service"] {
            let has_it = text(&format!("packaging/systemd/{unit}")).lines().any(|it| it == wanted);
            assert!(has_it, "{unit} lacks {wanted}");
        }
    }

    #[test]
    fn no_manual_page_waits_for_a_figure() {
        for page in fs::read_dir(path("man")).expect("pages") {
            let page = page.expect("a page").path();
            let text = fs::read_to_string(&page).expect("UTF-8");
            assert!(!text.contains("??"), "{} has a gap: measure it", page.display());
        }
    }
}
