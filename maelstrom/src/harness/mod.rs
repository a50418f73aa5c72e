//! Tests any program that is a Maelstrom node: with a network, faults, clients, checkers and
//! diagrams.
//!
//! ```text
//! run ── clients, kafka ── checker      what clients do, and what they must see
//!  ├──── partitions, topology           which nodes hear each other, and which are neighbours
//!  └──── network ─┬─ process ── line    messages in flight, the processes of nodes, their output
//!                 └─ services           key-value stores that nodes may use
//! ```
//!
//! Each client stays with one node, and has one request in flight. Client messages have neither
//! latency nor faults, and service messages only latency. For sets, counters and logs, new clients
//! finally read at every node, for at most 10 s, once the faults have ended and `--recovery` has
//! passed.
//!
//! # Differences from Maelstrom
//!
//! - The first partition begins after a quarter of the test at the latest, halves the nodes, and
//!   lasts at least the interval. Later ones have Jepsen's times and shapes: one node, a third, a
//!   half, or a ring of majorities. Nodes are never killed or paused.
//! - Half of the compare-and-set requests in `lin-kv` expect the last written value, so that a
//!   short test has some that succeed. If all fail with error 20 or 22, the answer is unknown.
//! - The replicas of `lww-kv` exchange their writes about every 16 requests. Maelstrom's never do.
//! - A service responds to an unknown type with error 10. A response to a client that has been
//!   replaced is ignored.
//! - In `kafka`, a commit counts as a request of its own, clients crash more often, and final polls
//!   name only unfinished logs and commit nothing. As in Maelstrom, committed offsets are not
//!   checked.
//! - Nodes are always `n0`, `n1` and so on, and run in the current directory. There is no `store`
//!   directory; `--diagram` draws the messages.

mod availability;
mod checker;
mod clients;
mod config;
mod kafka;
mod keys;
mod line;
mod network;
mod operation;
mod options;
mod partitions;
mod process;
mod report;
mod response_format;
mod run;
mod services;
mod setup;
mod topology;

pub use config::{Config, LatencyDistribution, MAX_NODES};
pub use options::{Concurrency, MAX_CLIENTS, Options};
pub use report::{Finding, Percentiles, Report};
pub use run::{run, run_with};
pub use topology::Topology;
