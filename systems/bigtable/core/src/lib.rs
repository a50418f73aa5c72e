//! Bigtable's master, tablet server and client, as a deterministic node.
#![cfg_attr(not(feature = "lab"), no_std)]
extern crate alloc;

mod interface;
mod job;
mod overview;
mod settings;

pub use interface::{Call, MAX_ROW_BYTES, Reply};
pub use job::{Done, Fault, Job, JobId, Key, LeaseId};
pub use overview::{
    Compacted, CompactionKind, Counters, FileStatus, Member, Overview, ServerStatus, TabletStatus,
};
pub use settings::{Description, Settings};

/// The version of the messages between nodes.
pub const FORMAT: u64 = 1;
