//! The served store as real processes, with real logs and clients whose history is verified.
//!
//! ```text
//! Plan -> run: cluster (processes) · a proxy for each link · workload (recorded clients)
//!      -> faults at their times -> heal -> every node accepts a write -> check -> Report
//! ```
//!
//! The plan is the one that `simulator` runs and [`faults::protocol`] performs on any protocol. The
//! report names every part of it that cannot be injected into real processes.

mod client;
mod collections;
mod config;
mod final_checks;
mod history;
mod liar;
mod resize;
mod run;
mod verdict;
mod workload;

pub use children::{MAX_NODES, PORTS_PER_NODE, free_ports};
pub use client::Client;
pub use config::{Config, Scenario, WorkloadConfig};
pub use faults::served::{Class, Report, Violation};
pub use final_checks::read_everything;
pub use history::{Event, History};
pub use liar::Liar;
pub use resize::{NODES as RESIZED_NODES, remaining as remaining_nodes};
pub use run::run;
pub use verdict::{Verdict, check};
pub use workload::Workload;
