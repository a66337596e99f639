//! The keywords of keepalived 2.2 to 2.4, and what each one is about. A keyword that has an effect
//! of its own, which no field of the model has, is marked: an import must say what becomes of it.

mod table;

use crate::nearest::nearest;

pub use table::{
    AUTHENTICATION, GLOBAL_DEFS, ROOT, SYNC_GROUP, TRACK_FILE, TRACK_PROCESS, VIRTUAL_SERVER,
    VRRP_INSTANCE, VRRP_SCRIPT,
};

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Keyword {
    pub name: &'static str,
    pub form: Form,
    pub about: About,
}

/// What follows a keyword.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Form {
    /// Words on the same line.
    Line,
    /// Lines in braces that are no keywords, such as addresses.
    List,
    /// These keywords, in braces.
    Block(&'static [Keyword]),
    /// Anything in braces. Its words are not checked.
    Any,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum About {
    /// [`crate::model`] has it.
    Model,
    /// The protocol between the routers (VRRP).
    Protocol,
    /// How neighbours are told of an address.
    Announcement,
    /// The processes, files and logs of keepalived itself.
    Process,
    /// How mail is sent. It matters only if mail is sent.
    Mail,
    /// Load balancing (LVS).
    Balancing,
    /// Something else that is missing without keepalived.
    Effect,
    /// A word of earlier versions, which keepalived ignores.
    Old,
}

/// Returns the keyword of a block with this name.
pub fn find(block: &'static [Keyword], name: &str) -> Option<&'static Keyword> {
    block.iter().find(|keyword| keyword.name == name)
}

/// Returns whether any block has a keyword with this name.
pub fn is_known(name: &str) -> bool {
    fn knows(block: &'static [Keyword], name: &str) -> bool {
        block.iter().any(|keyword| {
            keyword.name == name || matches!(keyword.form, Form::Block(below) if knows(below, name))
        })
    }
    knows(ROOT, name)
}

/// Returns whether a line can be in a list although it begins like a keyword of the block around
/// the list.
pub(crate) fn can_be_item(list: &str, line: &[String]) -> bool {
    // Routes and rules have words of their own, and some are the same as keywords.
    list.ends_with("_routes")
        || list.ends_with("_rules")
        || line.get(1).is_some_and(|word| word == "weight")
}

/// Returns the keyword of a block that was probably meant by a misspelt word.
pub fn nearest_in(block: &'static [Keyword], word: &str) -> Option<&'static Keyword> {
    nearest(word, block.iter().map(|keyword| keyword.name)).and_then(|name| find(block, name))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    fn check(block: &'static [Keyword], above: &str) {
        let names: BTreeSet<_> = block.iter().map(|keyword| keyword.name).collect();
        assert_eq!(names.len(), block.len(), "a keyword of {above} occurs twice");
        for keyword in block {
            if let Form::Block(below) = keyword.form {
                check(below, keyword.name);
            }
        }
    }

    #[test]
    fn each_keyword_occurs_once_in_its_block() {
        check(ROOT, "the file");
    }

    #[test]
    fn misspelt_keywords_of_public_files_are_recognised() {
        let global = |word| match find(ROOT, "global_defs").map(|keyword| keyword.form) {
            Some(Form::Block(block)) => nearest_in(block, word),
            _ => None,
        };
        for (found, meant) in [
            (nearest_in(ROOT, "vvrp_script"), "vrrp_script"),
            (global("vrrp_grap_interval"), "vrrp_garp_interval"),
            (nearest_in(VRRP_SCRIPT, "fail"), "fall"),
            (nearest_in(VRRP_SCRIPT, "raise"), "rise"),
            (nearest_in(VRRP_INSTANCE, "track_interfaces"), "track_interface"),
            (nearest_in(VRRP_INSTANCE, "virtual_ipadress"), "virtual_ipaddress"),
            (nearest_in(AUTHENTICATION, "auth_pas"), "auth_pass"),
        ] {
            assert_eq!(found.map(|keyword| keyword.name), Some(meant));
        }
        assert_eq!(nearest_in(VRRP_SCRIPT, "haproxy"), None);
    }
}
