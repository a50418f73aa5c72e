//! Percolator (Peng and Dabek, 2010), without any I/O: transactions with snapshot isolation, and
//! observers, as clients of Bigtable.
//!
//! Percolator has no servers. Each thing that a client does is a [`Task`]: a state machine that
//! emits Bigtable's requests and receives their responses. A driver sends the requests. Every
//! request may be lost, repeated, or executed at any later time, and a client may die at any step.
//!
//! | module | content |
//! |---|---|
//! | [`layout`] | how values, locks and commits are stored in cells |
//! | [`oracle`] | timestamps, in batches |
//! | [`read`] | reads of a snapshot |
//! | [`transaction`], [`commit`] | buffered writes, and two-phase commit |
//! | [`cleanup`] | what a client does with the lock of another one |
//! | [`collection`] | the deletion of old versions |
//! | [`observer`], [`worker`] | observed columns, and the runs of observers |
//! | [`tables`] | the creation and deletion of tables |
//! | [`watermark`] | the check that an observed table was not replaced |
//!
//! Invariants: this crate uses only Bigtable's public requests, and the primary cell alone decides
//! a transaction.

#![cfg_attr(not(feature = "lab"), no_std)]

extern crate alloc;

mod adoption;
pub mod cleanup;
pub mod collection;
pub mod commit;
mod error;
#[cfg(feature = "lab")]
pub mod lab;
pub mod layout;
pub mod limits;
mod listing;
mod mutant;
pub mod observer;
pub mod oracle;
mod purge;
pub mod read;
mod restored;
mod settlement;
mod survey;
pub mod tables;
mod task;
pub mod transaction;
mod unfinished;
pub mod watermark;
pub mod worker;

pub use error::Error;
pub use layout::{Address, Timestamp};
pub use mutant::Mutant;
pub use task::{Answer, Call, Context, Operation, Purpose, Replies, Reply, Step, Task};
