//! No keyword of the model is forgotten.

use keepalived_conf::keywords::{About, Form, Keyword, ROOT};

use crate::facts::facts;
use crate::server;

/// Keywords that need other lines or a certain value. All others have the value 7, or a name in
/// braces.
const SPECIAL: &[(&str, &str, &str)] = &[
    ("notify_fifo_script", "notify_fifo /f", "/x"),
    ("vrrp_notify_fifo_script", "vrrp_notify_fifo /f", "/x"),
    ("state", "", "MASTER"),
    ("preempt", "nopreempt", ""),
    ("unicast_src_ip", "", "192.0.2.1"),
    ("mcast_src_ip", "", "192.0.2.1"),
    ("unicast_peer", "", "192.0.2.1"),
    ("virtual_ipaddress", "", "192.0.2.1"),
    ("virtual_ipaddress_excluded", "", "192.0.2.1"),
    ("no_virtual_ipaddress", "version 3", ""),
    ("accept", "version 3\nstrict_mode\nno_virtual_ipaddress", ""),
];

/// Returns a file with all blocks of the model, which has these lines in one of them.
fn file(name: &str, keyword: &Keyword, lines: &str) -> String {
    let file = if name == "vrrp_track_file" { name } else { "track_file" };
    let block = |block: &str, needed: &str| {
        // A line that is tried must be the only one of its kind.
        let needed = if needed.contains(keyword.name) && block == name { "" } else { needed };
        let lines = if block == name { lines } else { "" };
        let title = if block == "global_defs" { block.to_owned() } else { format!("{block} web") };
        format!("{title} {{\n{needed}\n{lines}\n}}\n")
    };
    let watch = "interface eth0\nvirtual_router_id 1\ntrack_script {\nweb\n}\ntrack_process {\nweb\n}\n\
                 track_file {\nweb\n}";
    let blocks = [
        block("global_defs", ""),
        block("vrrp_script", "script /x"),
        block("vrrp_track_process", "process x"),
        block(file, "file /x"),
        block("vrrp_instance", watch),
        block("vrrp_sync_group", "group {\nweb\n}"),
    ];
    // It needs no interface, so the default one makes a difference.
    let second = "vrrp_instance second {\nvirtual_router_id 2\nunicast_src_ip 192.0.2.1\nunicast_peer \
                 {\n192.0.2.2\n}\n}";
    format!("{}{second}", blocks.concat())
}

/// Returns whether a line with this keyword changes the model.
fn is_read(block: &str, keyword: &Keyword) -> bool {
    let special = SPECIAL.iter().find(|(name, ..)| *name == keyword.name);
    let is_list = keyword.form == Form::List;
    let usual = if is_list { "web" } else { "7" };
    let (_, needed, value) = special.copied().unwrap_or((keyword.name, "", usual));
    let value = if is_list { format!("{{\n{value}\n}}") } else { value.to_owned() };
    let model = |line: &str| {
        let text = file(block, keyword, &format!("{needed}\n{line}"));
        let mut facts = facts(&server(&text));
        facts.retain(|fact| !fact.starts_with("other "));
        facts
    };
    model("") != model(&format!("{} {value}", keyword.name))
}

#[test]
fn each_keyword_of_the_model_changes_it() {
    let mut unread = Vec::new();
    for block in ROOT.iter().filter(|block| block.about == About::Model) {
        let Form::Block(keywords) = block.form else { continue };
        for keyword in keywords.iter().filter(|keyword| keyword.about == About::Model) {
            if !is_read(block.name, keyword) {
                unread.push(format!("{} in {}", keyword.name, block.name));
            }
        }
    }
    // The name of a process alone says which one is meant.
    assert_eq!(unread, ["full_command in vrrp_track_process"]);
}
