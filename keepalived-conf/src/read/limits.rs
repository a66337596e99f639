//! How much is read. A configuration of 10,000 usual lines is within these limits, and no input can
//! take more than a few megabytes or seconds.

/// The largest file, in bytes.
pub(super) const FILE: usize = 768 * 1024;
/// All text after includes and replacements, in bytes.
pub(super) const TEXT: usize = 1024 * 1024;
pub(super) const FILES: usize = 256;
/// Files that include each other.
pub(super) const INCLUDES: usize = 16;
/// Variables and sequences inside of each other.
pub(super) const REPLACEMENTS: usize = 32;
/// Blocks inside of each other.
pub(super) const BLOCKS: usize = 64;
/// The memory of all statements, in bytes.
pub(super) const SIZE: usize = 2560 * 1024;
/// Statements and braces.
pub(super) const PIECES: usize = 20_000;
/// Variables, and names after `@`.
pub(super) const NAMES: usize = 2000;
/// Each of them is searched in each line.
pub(super) const PASSWORDS: usize = 512;
/// One line in bytes. keepalived cuts lines after 1023.
pub(super) const LINE: usize = 8 * 1024;
