//! A served system as real processes, with real logs and a proxy on every link.
//!
//! A [`Run`] starts the nodes, injects the faults of a plan, and waits for the recovery. The system
//! brings its own clients, and checks their history. The report names every part of the plan that
//! cannot be injected into real processes.

mod cluster;
mod proxies;
mod report;
mod run;
mod unsupported;
mod verdict;

pub use cluster::{Cluster, Joining, Notice, Program};
pub use report::{Class, Report, Violation};
pub use run::{DAMAGED_LOG, FAILED, Requests, Run};
pub use verdict::check_history;
