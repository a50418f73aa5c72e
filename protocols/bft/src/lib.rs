//! Protocols that put commands into one order although f of n > 3f nodes are Byzantine.
//! [`model::order`] defines their interface and its properties, which hold for the correct nodes.
//!
//! | protocol | votes go to | proofs in the normal case | messages per block | delays |
//! |---|---|---|---|---|
//! | [`pbft`] | every node | MACs | 2n(n-1) | 3 |
//! | [`hotstuff`] | the leader | signatures, in one certificate | 2(n-1) | 7 |
//!
//! The two differ only in how they agree on the next [`Block`]. A [`Node`] adds what both need:
//! - Every node is also a client. It puts its commands into [`Bundle`]s that no other node can
//!   forge, and a leader that leaves them out is replaced.
//! - A pacemaker brings all correct nodes into the same term, and so to the same leader.
//! - Timeouts and the pauses between copies grow with the size of what is in flight.
//! - A node that lags takes a block once f+1 nodes have sent it.
//! - Checkpoints say which blocks may be discarded, and which states the layer above must keep.
//! - A clock in the log advances only as far as a correct node says.
//!
//! Links must be authenticated. Any number of correct nodes may crash, and recover from their
//! disks. A node with a [`Lie`] is Byzantine on purpose, in the lab or as a real process.
//!
//! Invariants: no Byzantine message makes a correct node panic, and a vote is on disk before it
//! leaves.
//!
//! A *claim* is the time that a node writes into a command. An *accomplice* is a further Byzantine
//! node that runs as twins, and shows each correct node the same side.
#![cfg_attr(not(feature = "lab"), no_std)]
extern crate alloc;

mod agreement;
mod block;
pub mod hotstuff;
#[cfg(feature = "lab")]
pub mod lab;
mod log;
mod message;
mod node;
mod outbox;
mod pacemaker;
mod pacing;
pub mod pbft;
mod pool;
mod replies;
mod setup;
mod shared;

pub use agreement::{Agreement, BlockOf, SharedOf};
pub use block::{Block, Bundle, Serial};
pub use hotstuff::HotStuff;
pub use log::Base;
pub use message::{Message, Record, Status, Tick};
pub use node::{Checked, Node};
pub use pbft::Pbft;
pub use replies::Replies;
pub use setup::{CLOCK_LEAD, Lie, MAX_COMMAND_WEIGHT, Mutant, Setup, quorum, tolerated};
pub use shared::Shared;
