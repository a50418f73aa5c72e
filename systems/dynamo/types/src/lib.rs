//! Redis' types as CRDTs, with their commands. This crate knows one key on one node.
//!
//! Every type is the same CRDT: a map from [fields](Field) to concurrent [versions](Version), each
//! with the [`Dot`] of the write that made it. A write removes the versions that it has seen, and
//! adds its own. A version survives a merge unless the other side has seen and removed it.
//!
//! | type | a field is | concurrent writes |
//! |---|---|---|
//! | string | the value | are siblings; the latest stamp shows; increments add up |
//! | hash | a field | the same, for each field |
//! | set | a member | an addition wins over a removal |
//! | sorted set | a member | the same; the latest score shows |
//! | list | a position | both insertions stay, in the order of their positions |
//!
//! If concurrent writes give a key several types, the first in this table wins, unless it was
//! created by nodes that lacked the key's history.
//!
//! Under one log nothing is concurrent. A key then has the same fields in a [`compact`] form.
//!
//! Invariants: a merge is commutative, associative and idempotent. No command of a client, and no
//! stored or received [`Object`], makes this crate panic.
#![no_std]
extern crate alloc;

mod causality;
pub mod channels;
pub mod clocks;
pub mod commands;
pub mod compact;
mod counters;
mod earlier_formats;
mod edit;
mod entry;
pub mod eviction;
mod fences;
mod few;
mod field_times;
mod flags;
mod markers;
pub mod memory;
mod object;
mod outage;
mod ranges;
mod reply;
mod splice;
mod subtotals;
mod tally;
mod tree;
mod view;

pub use causality::{Actor, Dot, VersionVector};
pub use edit::{Author, Edit};
pub use entry::{Change, Content, Entry, Field, Kind, Stamp, Version};
pub use object::{Object, Part, Position, Remains, Section, Summary};
pub use reply::{Reply, Text};
pub use splice::Splice;
pub use tree::Tree;
