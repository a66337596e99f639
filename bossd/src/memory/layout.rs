//! Where the linker has put the parts of the program, and the system calls on their pages.
#![expect(unsafe_code, reason = "calls on a range of memory have no safe wrapper")]

use std::ffi::c_void;
use std::ops::Range;
use std::ptr::{self, NonNull};

use nix::sys::mman::{MmapAdvise, madvise, mlock, munlock};

use super::CHANGING_LOCKS;

/// The ranges of addresses of this program's sections. All of them are read-only pages of its file.
#[derive(Debug)]
pub struct Layout {
    /// What a demote may need: all code, the constants, and the loader's tables for a new process.
    needed: [Range<usize>; 4],
    /// The code that a node at rest does not run, and the tables for the loader, for handshakes and for
    /// backtraces.
    seldom: [Range<usize>; 3],
}

impl Layout {
    /// Returns the layout, if `build.rs` has given one to the linker. Only the program bossd has its
    /// symbols, so this is inlined there and not compiled into the library.
    #[inline]
    pub fn of_bossd() -> Option<Self> {
        #[cfg(laid_out)]
        {
            macro_rules! between {
                ($start:ident, $end:ident) => {{
                    unsafe extern "C" {
                        static $start: u8;
                        static $end: u8;
                    }
                    (&raw const $start).addr()..(&raw const $end).addr()
                }};
            }
            Some(Self {
                needed: [
                    between!(boss_code, boss_code_end),
                    between!(boss_constants, boss_constants_end),
                    between!(boss_handshakes, boss_unwinding),
                    between!(boss_relocations, boss_relocations_end),
                ],
                seldom: [
                    between!(boss_seldom_code, boss_code_end),
                    between!(boss_relocations, boss_relocations_end),
                    between!(boss_handshakes, boss_unwinding_end),
                ],
            })
        }
        #[cfg(not(laid_out))]
        None
    }

    /// Maps a file until this process ends, as if it were the code.
    #[cfg(test)]
    pub(super) fn of_file(file: &std::fs::File) -> Self {
        use nix::sys::mman::{MapFlags, ProtFlags, mmap};

        let size = usize::try_from(file.metadata().expect("it is open").len()).expect("small");
        let length = size.try_into().expect("not empty");
        // SAFETY: the kernel chooses the address, and nothing reads there.
        let at =
            unsafe { mmap(None, length, ProtFlags::PROT_READ, MapFlags::MAP_PRIVATE, file, 0) };
        let start = at.expect("mapped").addr().get();
        Self { needed: [start..start + size, 0..0, 0..0, 0..0], seldom: Default::default() }
    }

    /// Reads all code and constants from the disk if necessary, and locks them.
    pub(super) fn lock_all(&self) -> nix::Result<()> {
        let _changing = CHANGING_LOCKS.lock();
        // SAFETY: a lock changes no content.
        self.needed.iter().filter_map(parts).try_for_each(|(at, size)| unsafe { mlock(at, size) })
    }

    pub(super) fn unlock_seldom(&self) {
        for (at, size) in self.seldom_pages() {
            // SAFETY: a lock changes no content. After an error, the pages only stay in memory.
            let _ = unsafe { munlock(at, size) };
        }
    }

    /// The kernel refuses this for pages that are locked.
    pub(super) fn give_back_seldom(&self) {
        for (at, size) in self.seldom_pages() {
            // The kernel maps up to 2 MB around a page that is used, but only within a range with the
            // same flags. So the first advice keeps these pages apart from their neighbours.
            for advice in [MmapAdvise::MADV_NOHUGEPAGE, MmapAdvise::MADV_DONTNEED] {
                // SAFETY: these pages are never written, so the kernel maps the same bytes of the file
                // again when they are used.
                let _ = unsafe { madvise(at, size, advice) };
            }
        }
    }

    /// Leaves out each page that a part shares with its neighbour.
    fn seldom_pages(&self) -> impl Iterator<Item = (NonNull<c_void>, usize)> {
        let whole =
            |range: &Range<usize>| range.start.next_multiple_of(PAGE)..range.end / PAGE * PAGE;
        self.seldom.iter().filter_map(move |range| parts(&whole(range)))
    }
}

/// Returns the start and the size of a range that is not empty.
fn parts(range: &Range<usize>) -> Option<(NonNull<c_void>, usize)> {
    let start = NonNull::new(ptr::without_provenance_mut(range.start))?;
    (!range.is_empty()).then_some((start, range.len()))
}

/// On x86-64, the only processor with a layout.
const PAGE: usize = 4096;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_whole_pages_of_a_part_are_given_back() {
        let seldom = [PAGE + 1..5 * PAGE - 1, 6 * PAGE..7 * PAGE, 8 * PAGE + 1..8 * PAGE + 9];
        let layout = Layout { needed: Default::default(), seldom };
        let pages: Vec<_> =
            layout.seldom_pages().map(|(at, size)| (at.addr().get(), size)).collect();
        assert_eq!(pages, [(2 * PAGE, 2 * PAGE), (6 * PAGE, PAGE)]);
    }
}
