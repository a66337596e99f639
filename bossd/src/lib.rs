//! The daemon of boss: a shell around the [`election`] core, in two processes. The [`executor`]
//! starts hooks and other programs and has no network. The [`elector`] uses the network and has no
//! privileges. They exchange the messages in [`ipc`].
//!
//! | loop or thread | waits for | decides |
//! |---|---|---|
//! | [`elector::driver`], main loop of the elector | peers, executor, operators, timer | nothing: [`election::Node`] decides which node is boss |
//! | [`executor::daemon`], main loop of the executor | elector, hooks, signals, timer | nothing: [`election::Executor`] decides how long hooks may act |
//! | storage thread of the elector ([`state::directory`]) | the disk with the votes | nothing: reports the result of each write |
//! | control thread of the elector ([`elector::control`], [`elector::view`]) | clients of the control socket, facts from the main loop | which requests a client is allowed to make; composes the status for clients, log and other members |
//! | HTTP thread of the elector ([`elector::http`]) | browsers, load balancers and monitoring | nothing: shows the same status, and whether the permit lasts |
//! | thread of the elector for observers that are not members ([`elector::observers`]) | these observers, and the composed status | nothing: passes on what the leader says |
//! | store thread of the elector (`elector::store`) | the store with the third vote of two servers | nothing: carries out the requests of [`election::Proxy`] |
//! | discovery thread of the elector ([`elector::discovery`]) | announcements of other servers | nothing: reports their addresses |
//! | reload thread of each process, only during a reload | the new files, and the look-ups of their names | nothing: reports the files, or their errors |
//! | program thread of each process, once it has led or acted ([`memory`]) | the disk with the program | nothing: keeps all code in memory |
//! | log thread of each process ([`logging`]) | the journal or standard error | nothing |
//! | helper threads of the executor (`blocking`, `periodic_check`, `look_ups`, `record` and others) | disks and programs that may hang | nothing: the main loop never waits for them |
//! | network thread of the executor (`network`) | the kernel's messages about addresses and interfaces | nothing: sets, announces, restores and removes virtual addresses |
//! | worker process (`worker`) | checks, tasks and other programs that may hang | nothing: reports their results to the executor |
//! | stand-in process ([`executor::stand_in`]) | the end of the executor | nothing: demotes in its place |
//!
//! Start reading with `election/src/node.rs`, then [`elector::driver`] and [`executor::daemon`].
//!
//! Both processes use [`config`], [`hooks`], [`state`] and [`tls`], which read files. This library
//! exists for the binary, fuzzing, benches and tests.

pub mod account;
pub mod args;
pub mod check;
pub mod clock;
pub mod config;
pub mod elector;
pub mod executor;
pub mod hooks;
pub mod ipc;
mod job_thread;
pub mod journal;
mod local_task;
pub mod logging;
pub mod memory;
pub mod names;
pub mod own_program;
pub mod parent;
mod proc_stat;
mod program_store;
pub mod state;
pub mod store_check;
pub mod sys;
pub mod sysexits;
pub mod systemd;
#[cfg(test)]
mod testing;
pub mod tls;
