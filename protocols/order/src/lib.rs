//! Protocols that put commands into one order: total-order broadcast. [`model::order`] defines
//! their interface and its properties.
//!
//! | protocol | faults | quorum | messages per entry | message delays until the leader commits |
//! |---|---|---|---|---|
//! | [`raft`] | crash-recovery | majority | 2(n-1), fewer with batches | 2 |
//! | [`zab`] | crash-recovery | majority | 3(n-1), fewer with batches | 2 |
//! | [`multi_paxos`] | crash-recovery | majority | 3(n-1), fewer with batches | 2 |
//! | [`reconfigurable`] | crash-recovery | majority of a configuration | as Multi-Paxos | 2 |
#![cfg_attr(not(feature = "lab"), no_std)]
extern crate alloc;

mod backoff;
#[cfg(feature = "lab")]
pub mod lab;
pub mod multi_paxos;
pub mod raft;
pub mod reconfigurable;
pub mod zab;
