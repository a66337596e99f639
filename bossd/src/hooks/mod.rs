//! Finds the hooks and plans their calls. [`directory`] reads them, [`trust`] checks whether other
//! users could have changed them, [`access`] whether the user of a script may use it, and
//! [`startable`] whether they can start. [`report`] describes the result. [`kept`] copies what was
//! promoted, and [`plan`] decides what is called with which facts. Both processes use this, but only
//! the executor calls hooks.

pub(crate) mod access;
mod behind;
pub mod directory;
pub mod keepalived;
pub mod kept;
pub mod plan;
pub mod report;
mod run_as;
pub mod startable;
pub mod target;
pub mod trust;
