//! TrueTime (Corbett et al., "Spanner: Google's Globally-Distributed Database", 2012, section 3):
//! a clock that returns an interval.
//!
//! Spanner needs one property of it: **an `earliest` that any node has returned is never after a
//! `latest` that any node returns later.** The paper gets it from GPS receivers and atomic clocks.
//! This crate has two sources.
//!
//! [`Source::Peers`] needs no reference clock. Each voter runs a clock in software, and each node
//! bounds the clocks of the voters with NTP's round trips. `earliest` is a time that a majority of
//! those clocks has passed. `latest` is a time that a majority has not passed. Two majorities share
//! a voter, and its clock does not go back, which gives the property. So the true time is the
//! median of the clocks, and no election follows the death of a node. The clocks slew towards each
//! other and towards the time of day, but only the width of the interval depends on that.
//!
//! A clock must jump when its node restarts, or when it is far from the others. Two rules make that
//! safe. A measurement expires after a [lease](Settings::lease), and a voter hides its clock for
//! that long before it sets it. A voter also keeps a *ceiling* on disk: no node assumes that the
//! clock has passed it, and a new clock starts above it.
//!
//! [`Source::Machine`] trusts the machine's time service, and its bound on the error. A node serves
//! only while its interval overlaps those of a majority.
//!
//! Each measurement must overlap the one before it. If it does not, one of two clocks has left its
//! bound, and the node ignores that voter for a lease. A faulty node thereby loses its majority and
//! stops, while the others lose one voter. These faults are not detected:
//! - one in the time before the next round trip, such as the first reading after a suspension;
//! - an error below the uncertainty of the comparison, which is a round trip and both errors;
//! - one that a majority shares, such as a wrong time service for all machines.
//!
//! Cost: two messages for each voter and period, two records for each lease, and no message for a
//! reading.
//!
//! Model: crash-recovery; messages may be lost, duplicated and reordered. Monotonic clocks drift at
//! most by a known rate. With [`Source::Peers`], the time of day may jump. Quorum: a majority of
//! the voters.
#![cfg_attr(not(feature = "lab"), no_std)]
extern crate alloc;

mod interface;
#[cfg(feature = "lab")]
pub mod lab;
mod measurement;
mod node;
mod reading;
mod steering;

pub use interface::{
    Interval, MachineTime, Message, Mutant, Record, Reply, Request, Settings, Source, Status,
    Timer, Voters,
};
pub use node::TrueTime;
pub use protocols_time::Drift;
