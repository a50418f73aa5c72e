//! Many consensus groups in one process. Each group is a [`Machine`] that Raft replicates.
//!
//! All groups of a node share its log, its syncs and its connections. A step touches only the
//! groups that had input, and an idle group has no timer and sends no message:
//! - **Heartbeats are merged.** A node sends each peer one beat in each tick. It names the groups
//!   that it leads only when that list has changed. A follower starts no election while a live
//!   peer's list has its group; see `replicas/peers.rs`.
//! - **A split is a command.** Every replica creates the new group when it applies the command. The
//!   record that replays the split is saved before any record of the new group.
//! - **A node may leave a group at any time.** It keeps its term, its vote and the end of its log.
//!   It votes again only with a state that is at least as up to date, so to Raft it was merely
//!   down.
//! - **States travel in parts,** and large messages share a window for each peer; see
//!   `replicas/transfer.rs`.
//! - **A follower that waits for an entry may commit it** before its leader does; see
//!   `replicas/early_commit.rs`.
//! - **A machine may keep its state in files;** see `replicas/storage.rs`.
//!
//! Members are known by their numbers, and inside Raft by their seats; see `group.rs`. The process
//! that embeds [`Groups`] decides on members, leaders and departures. It has no summary of its
//! groups, so a node with a damaged log must join again as a new member.
#![no_std]
extern crate alloc;

mod group;
mod interface;
mod limits;
mod machine;
mod replicas;

pub use group::{Group, seat};
pub use interface::{
    Beat, Entry, Event, Farewell, GroupId, Message, Origin, Record, Settings, StatePart, Ticks,
};
pub use limits::Limits;
pub use machine::{Machine, Parent};
pub use replicas::{Groups, PartRequest};
