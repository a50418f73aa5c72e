//! The whole program of a served system: [`main`] gives any [`System`] its commands.
//!
//! | a system writes | and gets |
//! |---|---|
//! | a [`Replication`], such as [`OverRaft`] | `up`, `serve`, `members`, `top`, the admin port |
//! | [`System::serve`], its protocol for one connection | the port for clients, with a limit |
//! | a [`Client`] of that protocol | `bench` and `chaos` |
//! | [`System::exhibit`] | `sim`, `trace` and the other commands of the lab |
//!
//! docs/internals/adding-a-system.md walks through an example.

mod addresses;
mod bench;
#[cfg(feature = "lab")]
mod chaos;
mod client;
mod client_threads;
mod definition;
mod drill;
mod drill_profile;
mod forced;
mod formats;
mod interfaces;
mod join;
mod logins;
mod lone_node;
mod members;
mod modes;
mod moves;
mod node_flags;
mod offered;
mod operator;
mod over_order;
mod peer_tls;
mod place;
mod preset;
mod program;
mod release;
mod running;
mod salvage;
mod security;
mod serve;
mod served_order;
#[cfg(feature = "lab")]
mod simulated;
mod survey;
mod tolerance;
mod top;
mod up;
mod worker_watch;
mod workers;

pub use client::{Call, CallError, Client};
pub use client_threads::ClientThreads;
pub use definition::{Replication, Surroundings, System};
pub use drill_profile::{DrillProfile, KeyRecords, SetRecords};
pub use formats::raise_format;
pub use join::{answer_member_question, change_members};
pub use logins::Logins;
pub use lone_node::LoneNode;
pub use members::STILL_DRAINING;
pub use modes::{SecondMode, main_with_modes};
pub use operator::{Contact, Operator};
pub use over_order::{
    MemberProcess, Ordered, OverOrder, OverRaft, OverZab, ReplicatedState, ThreadSafeMachine,
};
pub use preset::Preset;
pub use program::{OwnCommand, main, main_with};
pub use security::{only_reads_members, searches_for_members};
pub use served_order::ServedOrder;
#[cfg(feature = "lab")]
pub use simulated::SimulatedMachine;
pub use survey::{all_members_answer, ask_members};
pub use worker_watch::watch_workers;
pub use workers::answer_with_workers;
