//! `drill`: does to real processes, under load, what operators do, and checks their data.
//!
//! ```text
//!   command      the flags; one process for each procedure; the report
//!   procedures   the steps of each procedure, for any system
//!   impairments  those of the faults that leave a majority healthy
//!   cluster      starts, stops and probes the nodes      ── Runbook: a system's command lines
//!   load, audit  write numbered records, and read them   ── Records: a system's client
//!   ledger       what was acknowledged, and whether the nodes' answers fit it
//! ```

mod audit;
mod catalog;
mod cluster;
mod command;
mod impairments;
mod ledger;
mod links;
mod load;
mod procedures;
mod records;
mod report;
mod runbook;
mod shell;
mod workers;

pub use catalog::Procedure;
pub use command::Drill;
pub use records::{Connector, RecordError, Records, post};
pub use runbook::{Departure, Design, Machine, Runbook, Start};
pub use shell::{Shell, path_flag};
