//! Finds the keyword that a line was meant to have.

use crate::finding::{Kind, quote};
use crate::keywords::{Form, Keyword, find, nearest_in};
use crate::tree::Statement;

use super::numbers;
use super::remarks::Remarks;

/// Returns the keyword of a line in this block, and whether it is spelt correctly.
pub(super) fn recognise(
    block: &'static [Keyword],
    line: &Statement,
) -> Option<(&'static Keyword, bool)> {
    let word = line.keyword();
    let known = find(block, word);
    let small = word.to_lowercase();
    let other = OTHER_NAMES.iter().find(|(name, _)| *name == small);
    let other = other.and_then(|(_, meant)| find(block, meant)).filter(|meant| fits(meant, line));
    match (known, other) {
        // `instance NAME {` is not the keyword `instance`, which has no block.
        (Some(known), Some(other)) if known.form == Form::Line && line.block.is_some() => {
            Some((other, false))
        }
        (Some(known), _) => Some((known, true)),
        (None, Some(other)) => Some((other, false)),
        (None, None) => {
            nearest_in(block, word).filter(|meant| fits(meant, line)).map(|meant| (meant, false))
        }
    }
}

/// Says what keepalived makes of an unknown word, and what was made of it here. `block` is what a user
/// calls the block; it is empty outside of all blocks.
pub(super) fn tell(block: &str, line: &Statement, meant: Option<&Keyword>, remarks: &mut Remarks) {
    let word = line.keyword();
    // What is unknown can be a part of a password.
    if word.contains("***") {
        return;
    }
    let place = if block.is_empty() { String::new() } else { format!(" in {}", quote(block)) };
    let ignored = if block.starts_with("vrrp_instance") && line.block.is_some() {
        "It ends the instance at the next `}`, so what follows there never counted."
    } else if line.block.is_some() {
        "It ignores the block."
    } else {
        "It ignores the line."
    };
    let (kind, made) = match meant {
        Some(meant) => (Kind::Repaired, format!("It was read as `{}`.", meant.name)),
        None => (Kind::Note, "It was left out.".to_owned()),
    };
    let text = format!("keepalived does not know {}{place}. {ignored} {made}", quote(word));
    remarks.add(kind, text, &line.at);
}

/// Returns whether what follows the word can belong to this keyword.
pub(super) fn fits(keyword: &Keyword, line: &Statement) -> bool {
    let has_block = line.block.is_some();
    let has_form = match keyword.form {
        Form::Line => !has_block,
        Form::List => has_block || line.words.len() > 1,
        Form::Block(_) | Form::Any => has_block,
    };
    let has_number = || line.words.get(1).is_some_and(|word| numbers::begins(word));
    has_form && (!numbers::KEYWORDS.contains(&keyword.name) || has_number())
}

/// What else keywords are called. Only words that are too different for the search by spelling.
const OTHER_NAMES: [(&str, &str); 52] = [
    ("vrrp_priority", "priority"),
    ("prio", "priority"),
    ("vrid", "virtual_router_id"),
    ("router_id", "virtual_router_id"),
    ("virtual_id", "virtual_router_id"),
    ("dev", "interface"),
    ("device", "interface"),
    ("iface", "interface"),
    ("nic", "interface"),
    ("advertisement_interval", "advert_int"),
    ("vip", "virtual_ipaddress"),
    ("vips", "virtual_ipaddress"),
    ("virtual_ip", "virtual_ipaddress"),
    ("virtual_ips", "virtual_ipaddress"),
    ("virtual_address", "virtual_ipaddress"),
    ("virtual_addresses", "virtual_ipaddress"),
    ("peer", "unicast_peer"),
    ("peers", "unicast_peer"),
    ("src_ip", "unicast_src_ip"),
    ("source_ip", "unicast_src_ip"),
    ("unicast_ip", "unicast_src_ip"),
    ("notify_up", "notify_master"),
    ("notify_active", "notify_master"),
    ("notify_down", "notify_backup"),
    ("notify_slave", "notify_backup"),
    ("notify_standby", "notify_backup"),
    ("vrrp_track_script", "track_script"),
    ("vrrp_track_interface", "track_interface"),
    ("instances", "group"),
    ("command", "script"),
    ("cmd", "script"),
    ("exec", "script"),
    ("check_interval", "interval"),
    ("retry", "fall"),
    ("retries", "fall"),
    ("max_fails", "fall"),
    ("instance", "vrrp_instance"),
    ("vrrp", "vrrp_instance"),
    ("virtual_instance", "vrrp_instance"),
    ("sync_group", "vrrp_sync_group"),
    ("vrrp_group", "vrrp_sync_group"),
    ("script", "vrrp_script"),
    ("check_script", "vrrp_script"),
    ("track_script", "vrrp_script"),
    ("track_process", "vrrp_track_process"),
    ("global", "global_defs"),
    ("globals", "global_defs"),
    ("script_user", "user"),
    ("script_security", "enable_script_security"),
    ("strict", "vrrp_strict"),
    ("email", "notification_email"),
    ("emails", "notification_email"),
];
