//! The views for operators: status, posture, explanation and history, computed from facts. Nothing
//! is decided here.

pub(super) mod checks;
pub mod chronicle;
pub mod copy_on_write;
pub mod explain;
pub mod hooks;
pub mod member_log;
pub mod one_line;
mod outlook;
pub mod picture;
pub mod posture;
pub mod reports;
mod roles;
pub(super) mod saved_history;
pub mod store_status;
mod versions;
mod votes;
