//! The protocol of the control socket. bossd is the server, bossctl the client.
//!
//! - [`varlink`]: the framing of messages
//! - [`interface`]: methods and errors of `io.boss.Cluster`
//! - [`client`]: a blocking client
//! - [`model`]: the status document
//! - [`explanation`], [`history`], [`hooks`], [`reload`]: documents of the commands of these names
//! - [`preview`]: the predicted result of a command
//! - [`comparison`]: what `apply` would change
//! - [`member_change`]: a change of one member
//! - [`message`]: messages of operators to all members
//! - [`names`]: lists of names in a sentence
//! - [`report`]: the document of `config check`
//! - [`schema`]: descriptions of these documents
//! - [`task`]: the tasks of a node
//! - [`token`], [`joining`]: how a new server joins
//! - [`trust`]: which files bossd may run
#![forbid(unsafe_code)]

pub mod client;
pub mod comparison;
pub mod explanation;
pub mod history;
pub mod hooks;
pub mod host;
pub mod identity;
pub mod interface;
pub mod joining;
pub mod member_change;
pub mod message;
pub mod model;
pub mod names;
pub mod preview;
mod refusal;
pub mod reload;
pub mod report;
pub mod schema;
pub mod task;
pub mod token;
pub mod trust;
pub mod varlink;
