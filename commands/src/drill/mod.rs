//! `drill`: does to real processes, under load, what operators do, and checks their data.
//!
//! ```text
//!   command      the flags; one process for each procedure; the report
//!   procedures   the steps of each procedure, for any system
//!   impairments  those of the faults that leave a majority healthy
//!   shortages    those in which nodes lack bandwidth, time, descriptors or a working disk
//!   held_upgrade those of an upgrade that is taken back
//!   soak/        mixed load and faults for a long time   ── Slots: a system's second client
//!   restoration  those that prove a backup or a moment    ── Bank: its third client
//!   alerts       the conditions of the shipped alert rules
//!   cluster      starts, stops and probes the nodes      ── Runbook: a system's command lines
//!   load, audit  write numbered records, and read them   ── Records: a system's client
//!   ledger       what was acknowledged, and whether the nodes' answers fit it
//! ```

mod alerts;
mod audit;
mod bank;
mod catalog;
mod cluster;
mod command;
mod held_upgrade;
mod impairments;
mod ledger;
mod links;
mod load;
mod procedures;
mod records;
mod report;
mod restoration;
mod runbook;
mod shell;
mod shortages;
mod slots;
mod soak;
mod workers;

pub use bank::{Bank, BankConnector, Transfer};
pub use catalog::Procedure;
pub use command::Drill;
pub use records::{Connector, RecordError, Records, post};
pub use runbook::{Departure, Design, Machine, Runbook, Start};
pub use shell::{Shell, path_flag};
pub use slots::{SlotConnector, Slots};
