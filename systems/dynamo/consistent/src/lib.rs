//! The consistent mode: the commands of `dynamo-types` as a state machine over one log.
//!
//! - Commands, transactions and scripts are atomic: a [`Batch`] is one entry of the log.
//! - Reads are linearizable: they wait for the leader's commit index.
//! - A key expires once, for everybody: the leader stamps each entry with its time. A read that
//!   finds a key expired only by its own clock goes through the log.
//! - Every replica gets the same effects of a script: only the leader runs it, and logs what it
//!   writes. See [`Engine`].
#![cfg_attr(not(feature = "lab"), no_std)]
extern crate alloc;

mod batch;
mod keyspace;
#[cfg(feature = "lab")]
pub mod lab;
mod limits;
mod machine;
mod server;
mod words;

pub use batch::{Action, Batch, Outcome, Watch, Words};
pub use keyspace::{Census, Notifications, has_command, is_read};
pub use machine::{Answer, Command, Ending, Engine, Host, Part, Query, Stamp, Store};
pub use server::{Call, Member, Ordered, Response, Server, Settings, Timer, Work};
pub use words::WordBuffer;

/// The version of what logs and checkpoints store. Format 2 has fields that expire. A cluster moves
/// to it with its first write.
pub const FORMAT: u64 = 2;
