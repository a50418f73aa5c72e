//! The state machine of etcd, and the replica that runs it.
//!
//! Invariant: no input makes this crate panic.
#![cfg_attr(not(feature = "lab"), no_std)]
extern crate alloc;

#[cfg(feature = "byzantine")]
pub mod byzantine;
pub mod etcd;
#[cfg(feature = "lab")]
pub mod lab;
pub mod services;
pub mod watched;

pub use replica::{
    COMMANDS_AT_ONCE, Checkpoint, Command, Directory, FORWARD_WEIGHT, ITEMS_AT_ONCE, Indication,
    Introductions, KEPT_WEIGHT, Limits, MAX_OPEN_BATCHES, Machine, Member, MemberChange,
    MemberError, Message, Operation, Origin, RETRY_INTERVAL, Record, Replica, ReplicaMutant,
    Request, StatePart, Timer, Work,
};
