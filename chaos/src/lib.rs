//! Runs clusters of real processes on this machine and injects the faults of a plan.
//!
//! ```text
//!                   simulator::Plan
//!                          │
//!      schedule            what happens when: faults, requests, the end of all faults
//!      [`FaultInjector`]   kills, pauses and damages nodes; [`LinkFaults`] tracks the network
//!             ┌────────────┴─────────────┐
//!      [`protocol`]                 `served`: any served system
//!      any protocol of the lab      proxies on all links
//!      nodes lose messages          break connections
//!      on purpose
//!      monitors check what          clients record a history,
//!      nodes report                 which is verified
//! ```
//!
//! Invariant: this crate signals only its own children.

mod fault_injector;
mod link_faults;
pub mod protocol;
mod schedule;
#[cfg(feature = "served")]
pub mod served;

pub use fault_injector::{FaultInjector, Target};
pub use link_faults::LinkFaults;
