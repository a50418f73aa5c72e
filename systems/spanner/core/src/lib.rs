//! Spanner's transactional map of keys to values (Corbett et al., "Spanner: Google's
//! Globally-Distributed Database", 2012; cited as `§`).
//!
//! The keys are divided into *ranges*, and each range is a consensus group that stores versions of
//! its keys. A [`Node`] has three roles:
//! - As a **replica** it applies the logs of some ranges (`range/`).
//! - As the **leader** of a range it keeps the locks, assigns timestamps, and takes part in
//!   two-phase commit (`leader/`).
//! - As the **gateway** of its own clients it routes their calls, drives their commits, and does
//!   the commit wait (`gateway/`).
//!
//! Each replica is an LSM tree. What does not fit into memory is in files (`node/files/`).
//!
//! Transactions are externally consistent for three reasons. The order of timestamps agrees with
//! the order of locks. A commit's timestamp is at least TrueTime's `latest` at the start of the
//! call. And no client learns of a version, by a commit or by a read, before its timestamp has
//! passed. `docs/systems/spanner/design.md` has the whole argument.
#![cfg_attr(not(feature = "lab"), no_std)]
extern crate alloc;

mod blocks;
mod gateway;
#[cfg(feature = "lab")]
pub mod lab;
mod leader;
mod locality;
mod message;
mod mutant;
mod node;
mod range;
mod registry;
mod routes;
mod settings;
mod spans;
mod stored;
mod work;

pub use gateway::Operation;
pub use groups::Settings as GroupSettings;
pub use locality::Locality;
pub use message::{Message, RangeId, TransactionId};
pub use mutant::Mutant;
pub use node::{
    Advice, Call, Counts, FORMAT, Member, MemberOperation, Node, Ordered, Overview, Record, Reply,
    Timer, Wait,
};
pub use range::{Range, Rows, Salvage, SalvagedRows};
pub use registry::{Registry, RegistryCommand};
pub use routes::Route;
pub use settings::{Batches, MAX_KEY, MAX_SPAN_BYTES, MAX_VALUE, Settings, Ticks};
pub use stored::StoredNode;
pub use work::{Directory, Disk, Work};
