//! Tests that run real hooks: shell scripts in temporary directories.

mod examples;
mod files;
mod pipes;
mod restless;
mod scripts;
mod sequences;
mod trees;
mod version_1;
