//! MapReduce (Dean and Ghemawat, 2004), without any I/O.
//!
//! A job has map tasks, which each read one split of the input, and reduce tasks, which each read
//! one partition of the output of all maps. The [`Master`] gives attempts of tasks to each
//! [`Worker`], and repeats those that fail, straggle or are lost. Attempts can overlap, so each
//! writes a file of its own, and the master lets one attempt of a task commit. A last task then
//! [publishes](publication) the committed files by one rename.
//!
//! [`shuffle`] decides how a reduce gets its input. [`streaming`] has the rules by which lines
//! become records, and records are ordered.
//!
//! Invariant: only a running attempt commits, although any heartbeat or order may be lost,
//! duplicated or late.

#![cfg_attr(not(feature = "lab"), no_std)]

extern crate alloc;

pub mod interface;
#[cfg(feature = "lab")]
pub mod lab;
pub mod master;
mod mutant;
pub mod names;
pub mod publication;
pub mod shuffle;
pub mod status;
pub mod streaming;
mod worker;

pub use master::Master;
pub use mutant::Mutant;
pub use worker::{Action, Worker};
