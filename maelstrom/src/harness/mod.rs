//! Tests any program that is a Maelstrom node: with a network, faults, clients, checkers and
//! diagrams.
//!
//! ```text
//! run ── clients, kafka ── checker      what clients do, and what they must see
//!  ├──── partitions, topology           which nodes hear each other, and which are neighbours
//!  └──── network ─┬─ process ── line    messages in flight, the processes of nodes, their output
//!                 └─ services           key-value stores that nodes may use
//! ```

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
