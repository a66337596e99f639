//! Everything that instances and groups can track, by its name.

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::finding::{Kind, quote};
use crate::model::{Never, Server, Tracker, Watched};
use crate::place::Place;
use crate::tree::Statement;

use super::arrange::Block;
use super::global::Globals;
use super::lines::Line;
use super::remarks::Remarks;
use super::track::{Tracked, What};
use super::weight::Written;
use super::{file, list, names, numbers, process, script};

#[derive(Debug, Default)]
pub(super) struct Definitions {
    all: BTreeMap<(What, String), Definition>,
    /// How long an interface must be down, and how long it must be up.
    delays: BTreeMap<String, (Duration, Duration)>,
    /// A file that can have more of them was not found.
    lacks_files: bool,
    /// So much memory was taken for the blocks that track something.
    copied: Cell<usize>,
}

#[derive(Debug)]
struct Definition {
    at: Place,
    /// Which one of the blocks it is.
    position: usize,
    watched: Watched,
    weight: Written,
    weight_at: Option<Place>,
    never: Option<Never>,
    /// How much memory its longest line takes, in bytes.
    size: usize,
}

/// A definition with its name.
type Entry<'d> = (&'d (What, String), &'d Definition);

impl Definitions {
    pub(super) fn read(
        blocks: &[Block],
        globals: &Globals,
        lacks_files: bool,
        remarks: &mut Remarks,
    ) -> Self {
        let mut definitions = Self { lacks_files, ..Self::default() };
        for (position, block) in blocks.iter().enumerate() {
            let (what, read) = match block.keyword.name {
                "vrrp_script" => (What::Script, script::read(block, globals, remarks)),
                "vrrp_track_process" => (What::Process, process::read(block, remarks)),
                "track_file" | "vrrp_track_file" => (What::File, file::read(block, remarks)),
                "interface_up_down_delays" => {
                    definitions.add_delays(block, remarks);
                    continue;
                }
                _ => continue,
            };
            let key = (what, block.name(remarks));
            let Some((watched, weight)) = read else { continue };
            let (at, never) = (block.head.at.clone(), never(block, &watched, globals));
            let size = block.lines.iter().map(Statement::size).max().unwrap_or_default();
            let mut lines = block.lines.iter();
            let weight_at = lines.find(|line| line.keyword() == "weight");
            let weight_at = weight_at.map(|line| line.at.clone());
            let definition = Definition { at, position, watched, weight, weight_at, never, size };
            definitions.all.insert(key, definition);
        }
        definitions
    }

    fn add_delays(&mut self, block: &Block, remarks: &mut Remarks) {
        let line = Line { keyword: block.keyword, statement: block.statement() };
        for item in list::items(&line, remarks) {
            let delay =
                |index: usize| item.words.get(index).and_then(|word| numbers::seconds(word));
            let delays = (delay(1).unwrap_or_default(), delay(2).unwrap_or_default());
            self.delays.insert(item.keyword().to_owned(), delays);
        }
    }

    /// Returns what a name means in a list of an instance or a group, whose block has this position.
    /// `None` if nothing like it is defined.
    pub(super) fn tracker(
        &self,
        tracked: &Tracked,
        position: usize,
        remarks: &mut Remarks,
    ) -> Option<Tracker> {
        let Tracked { what, name, at, .. } = tracked;
        if *what == What::Interface {
            return self.has_room(0, at, remarks).then(|| self.interface(tracked));
        }
        let exact = self.all.get_key_value(&(*what, name.clone()));
        let Some(((_, meant), definition)) = exact.or_else(|| self.nearest(*what, name)) else {
            self.tell_undefined(name, at, remarks);
            return None;
        };
        if meant != name {
            let text = format!(
                "{} is tracked, but defined nowhere. It was read as {}.",
                quote(name),
                quote(meant)
            );
            remarks.add(Kind::Repaired, text, at);
        }
        if !self.has_room(definition.size, at, remarks) {
            return None;
        }
        let is_later = definition.position > position;
        let never = if meant != name || tracked.is_overlooked {
            Some(Never::Other)
        } else {
            definition.never.or(is_later.then_some(Never::DefinedLater))
        };
        Some(Tracker {
            name: meant.clone(),
            at: at.clone(),
            defined_at: definition.at.clone(),
            watched: definition.watched.clone(),
            // Only a file has a weight by itself.
            weight: tracked.weight.or(definition.weight, i16::from(*what == What::File)),
            weight_at: definition.weight_at.clone(),
            never,
        })
    }

    /// Counts a tracker whose definition has this size. Returns `false` if it is too much.
    fn has_room(&self, size: usize, at: &Place, remarks: &mut Remarks) -> bool {
        self.copied.set(self.copied.get() + size_of::<Tracker>() + size);
        let has_room = self.copied.get() <= MOST_COPIED;
        if !has_room {
            let text = "The trackers of all instances take more than 1.5 MiB of memory. Not all \
                        were read.";
            remarks.add(Kind::Lost, text, at);
        }
        has_room
    }

    fn tell_undefined(&self, name: &str, at: &Place, remarks: &mut Remarks) {
        let name = quote(name);
        if self.lacks_files {
            let text = format!(
                "{name} is tracked, but not defined in these files. It is probably in the file that \
                 `include` does not find. Copy that file too, and import again."
            );
            remarks.add(Kind::Lost, text, at);
        } else {
            let text = format!(
                "{name} is tracked, but defined nowhere. keepalived ignores it, and it was left out."
            );
            remarks.add(Kind::Note, text, at);
        }
    }

    /// Finds the definition that was probably meant by a misspelt name.
    fn nearest(&self, what: What, name: &str) -> Option<Entry<'_>> {
        let alike = self.all.keys().filter(|(kind, _)| *kind == what);
        let meant = names::meant(name, alike.map(|(_, name)| name.as_str()))?;
        self.all.get_key_value(&(what, meant.to_owned()))
    }

    /// Returns whether an interface must be down or up for a time before it counts.
    pub(super) fn has_delays(&self, interface: &str) -> bool {
        self.delays.contains_key(interface)
    }

    pub(super) fn interface(&self, tracked: &Tracked) -> Tracker {
        let Tracked { name, at, weight, .. } = tracked;
        let (down_for, up_for) = self.delays.get(name).copied().unwrap_or_default();
        Tracker {
            name: name.clone(),
            at: at.clone(),
            defined_at: at.clone(),
            watched: Watched::Interface { down_for, up_for },
            weight: weight.or(Written::default(), 0),
            weight_at: None,
            never: tracked.is_overlooked.then_some(Never::Other),
        }
    }

    /// Names definitions that no instance or group tracks.
    pub(super) fn tell_unused(&self, server: &Server, remarks: &mut Remarks) {
        let of_instances = server.instances.iter().flat_map(|instance| &instance.trackers);
        let of_groups = server.groups.iter().flat_map(|group| &group.trackers);
        let used: BTreeSet<_> =
            of_instances.chain(of_groups).map(|tracker| &tracker.defined_at).collect();
        for ((_, name), Definition { at, .. }) in &self.all {
            if !used.contains(at) {
                let text = format!(
                    "{} is defined, but tracked nowhere, so keepalived never uses it. It was left \
                     out. If it should count, let an instance track it, and import again.",
                    quote(name)
                );
                remarks.add(Kind::Note, text, at);
            }
        }
    }
}

/// Returns why keepalived has never used a definition.
fn never(block: &Block, watched: &Watched, globals: &Globals) -> Option<Never> {
    let has_no_user = matches!(watched, Watched::Script { command, .. } if command.user.is_none());
    if block.is_misspelt {
        Some(Never::Misspelt)
    } else {
        (has_no_user && globals.security.is_some()).then_some(Never::NoUser)
    }
}

/// It is enough for 255 instances with eight usual scripts each. It is in bytes.
const MOST_COPIED: usize = 1536 * 1024;
