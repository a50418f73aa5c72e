//! Percolator for Rust: transactions with snapshot isolation, and observers, on any Bigtable.
//!
//! The crate `percolator` makes every decision. This one sends its requests, on Tokio. Any future
//! may be dropped: that is the same as the death of a client, and others clean up after it.
//! `examples/transfer.rs` is a whole program.

mod client;
mod link;
mod transaction;
mod watermark;
mod worker;

pub use bigtable_api::{Client as Bigtable, ClientOptions as BigtableOptions};
pub use bigtable_rows::ByteRange;
pub use bytes::Bytes;
pub use client::{Client, Settings, Tracer};
pub use percolator::cleanup::Fate;
pub use percolator::collection::Collected;
pub use percolator::layout::{LockedCell, TransactionId};
pub use percolator::observer::{Listed, Observer};
pub use percolator::read::{Entries, Entry, Query};
pub use percolator::worker::Change;
pub use percolator::{Address, Error, Operation, Purpose, Timestamp};
pub use transaction::Transaction;
pub use worker::{Outcome, Worker};
