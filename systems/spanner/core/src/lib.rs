//! Spanner's transactional map of keys to values (Corbett et al., "Spanner: Google's
//! Globally-Distributed Database", 2012; cited as `§`).
//!
//! The keys are divided into *ranges*, and each range is a consensus group that stores versions of
//! its keys. A [`Node`] has three roles:
//! - As a **replica** it applies the logs of some ranges (`range/`).
//! - As the **leader** of a range it keeps the locks, assigns timestamps, and takes part in
//!   commits across ranges (`leader/`).
//! - As the **gateway** of its own clients it routes their calls, drives their commits, and does
//!   the commit wait (`gateway/`).
//!
//! Each replica is an LSM tree. What does not fit into memory is in files (`node/files/`).
//!
//! Transactions are externally consistent for three reasons. The order of timestamps agrees with
//! the order of locks. A commit's timestamp is at least TrueTime's `latest` at the start of the
//! call. And no client learns of a version, by a commit or by a read, before its timestamp has
//! passed.
//!
//! Invariant: this crate knows no SQL.
//!
//! # Timestamps
//!
//! A leader gives each entry a timestamp above its *floor*: every timestamp that it has assigned or
//! read at. It reads no clock for that. The gateway passes TrueTime's `latest` from the start of
//! the call, and that is the least timestamp of a commit, or the time of a strong read. A node
//! whose clock has no bound therefore serves no client, but its replicas and leaders go on for the
//! other gateways. Those leaders take the age of old versions from their range's last timestamp.
//!
//! **A lease is a log entry, and bounds timestamps.** A leader serves reads up to its end, and the
//! next leader's floor begins there. So the timestamps of leaders are disjoint (§4.1.1), and a read
//! within a lease is right even at a leader that was deposed. Only a range that is read renews its
//! lease. After a crash, writes wait for the rest of the lease, at most 2 s. A leader that hands
//! its role over ends its lease first.
//!
//! **The gateway does the commit wait.** The wait begins with the call, so it overlaps the rounds
//! of the log. Leaders release locks when they learn of a commit, earlier than in the paper.
//! Each read therefore returns the latest timestamp that it reflects, and its gateway waits for
//! that too. So no client learns of a version before its timestamp has passed.
//!
//! Histories are strictly serializable, because each transaction has a place within its own call:
//!
//! - One with writes is at its timestamp. That is after the start of the call, before the reply,
//!   and after every conflicting lock.
//! - One with locks and no writes is at the start of its commit call. It held all locks then, and
//!   the check raises each floor to that time.
//! - One without locks is at its start, or at the latest version that it saw. Its reads do not
//!   change from there to its timestamp.
//!
//! A read without locks waits only for commits on its own keys. Any replica serves a time up to the
//! last timestamp in its log, unless a transaction was prepared at or before that time (§4.1.3). A
//! follower with stale readers asks a leader in another region for a later timestamp once half of
//! their staleness is used up.
//!
//! # The cost of a call
//!
//! | call | round trips to leaders | rounds of a log before the reply |
//! |---|---|---|
//! | a read | one, or none if the node leads | none; one if the lease has run out |
//! | a locking read of a recent commit | one more, to the ranges read before | the same |
//! | a read at a past time | none, or one within the region | none |
//! | a commit in one range | one | one |
//! | a small commit in several ranges | one | one; see `gateway/votes.rs` |
//! | any other commit in several ranges | two | two |
//! | a commit without writes | one, which checks the locks | none |
//!
//! A gateway that has one of three replicas saves a round trip, because the last round of the log
//! brings it the outcome or the votes. A participant logs the outcome of a small commit with its
//! next entry; see `leader/early_release.rs`.
//!
//! Idle ranges send and save nothing. While others are written, they log their safe time at most
//! once a second. Snapshots travel in parts of 256 KiB, and share a window of 5 MiB per peer with
//! entries, which leaves room for heartbeats.
//!
//! # Limits
//!
//! - A key of the map has at most 16 KiB, and counts 16 more bytes towards its transaction's size.
//! - A range keeps a mark of some 50 bytes for each span that was ever fenced, so for each table
//!   that was ever changed or dropped there.
//! - A deleted replica leaves a small record permanently.
//! - The pieces and pages of one call have a window, but those of different calls share none. Many
//!   large calls at once can fill the queue to a peer; the dropped messages are then sent again.
//! - The records have a format number, `spanner::FORMAT`. A node refuses to start from a log of a
//!   later format.
#![cfg_attr(not(feature = "lab"), no_std)]
extern crate alloc;

mod gateway;
mod interface;
#[cfg(feature = "lab")]
pub mod lab;
mod leader;
mod local;
mod locality;
mod message;
mod mutant;
mod names;
mod node;
mod operation;
mod portion;
mod range;
mod registry;
mod routes;
mod settings;
mod spans;
mod stored;
mod work;

pub use groups::Settings as GroupSettings;
pub use interface::{Call, FORMAT, MemberOperation, Overview, Record, Reply, Timer, Wait};
pub use local::Counts;
pub use locality::Locality;
pub use message::{Advice, Message};
pub use mutant::Mutant;
pub use names::{RangeId, TransactionId};
pub use node::Node;
pub use operation::Operation;
pub use range::{Range, Rows, Salvage, SalvagedRows};
pub use registry::{Member, Ordered, Registry, RegistryCommand};
pub use routes::Route;
pub use settings::{Batches, MAX_KEY, MAX_SPAN_BYTES, MAX_VALUE, Settings, Ticks};
pub use stored::StoredNode;
pub use work::{Directory, Disk, Work};
