//! Turns the statements of one server into what they mean, as keepalived would.
//!
//! 1. `arrange` puts each line into the block where it belongs.
//! 2. `lines` finds the keyword of each line in a block, with `unknown`, `one_line` and `signs` for
//!    what is misspelt.
//! 3. `global`, `definitions` (`script`, `process`, `file`), `instance`, `group` and `balancing` read
//!    one kind of block each.
//! 4. `complete` checks what is only known when all blocks are read.
//!
//! `remarks` collects the findings.

mod address;
mod arrange;
mod balancing;
mod command;
mod complete;
mod definitions;
mod file;
mod global;
mod group;
mod instance;
mod lines;
mod list;
mod names;
mod numbers;
mod one_line;
mod preference;
mod process;
mod remarks;
mod script;
mod signs;
mod track;
mod unknown;
mod weight;

use crate::keywords::About;
use crate::model::Server;
use crate::tree::Tree;

use arrange::Block;
use definitions::Definitions;
use global::Globals;
use lines::Line;
use remarks::Remarks;

/// Returns what the files of a server mean. Whatever is in them, there is an answer.
pub fn of(tree: &Tree) -> Server {
    let mut remarks = Remarks::new(&tree.findings);
    let mut server = Server::default();
    let blocks = arrange::blocks(&tree.statements, &mut remarks);
    let globals = global::read(&blocks, &mut server, &mut remarks);
    let definitions = Definitions::read(&blocks, &globals, tree.lacks_files, &mut remarks);
    // The memory of each block is free for what the next one means.
    for (position, block) in blocks.into_iter().enumerate() {
        add(&mut server, &block, position, &globals, &definitions, &mut remarks);
    }
    complete::check(&mut server, &globals, &mut remarks);
    definitions.tell_unused(&server, &mut remarks);
    (server.findings, server.refused, server.others) = remarks.into_parts();
    server
}

/// Adds a block that is no definition.
fn add(
    server: &mut Server,
    block: &Block,
    position: usize,
    globals: &Globals,
    definitions: &Definitions,
    remarks: &mut Remarks,
) {
    match block.keyword.name {
        "vrrp_instance" => {
            let (mut instance, tracked) = instance::read(block, globals, remarks);
            complete::track(&mut instance, &tracked, definitions, position, remarks);
            server.instances.push(instance);
        }
        "vrrp_sync_group" => {
            let (mut group, tracked) = group::read(block, globals, remarks);
            let trackers = tracked.iter();
            let trackers = trackers.filter_map(|it| definitions.tracker(it, position, remarks));
            group.trackers = trackers.collect();
            server.groups.push(group);
        }
        _ if block.keyword.about == About::Balancing && block.has_braces => {
            server.balancing.push(balancing::read(block, remarks));
        }
        // `global` and `definitions` have read the rest of the model.
        _ if block.keyword.about != About::Model => {
            let statement = block.statement();
            remarks.keep(Line { keyword: block.keyword, statement }, None);
        }
        _ => {}
    }
}
