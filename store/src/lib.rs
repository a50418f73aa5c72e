//! Replicated state machines, and the replica that runs one over any total order.
#![no_std]
extern crate alloc;

mod directory;
pub mod etcd;
mod machine;
mod replica;
mod tree;
pub mod watched;

pub use directory::{Directory, Member, MemberChange, MemberError};
pub use machine::Machine;
pub use replica::{
    COMMANDS_AT_ONCE, Checkpoint, Command, FORWARD_WEIGHT, ITEMS_AT_ONCE, Indication,
    Introductions, KEPT_WEIGHT, Limits, MAX_OPEN_BATCHES, Message, Operation, Origin,
    RETRY_INTERVAL, Record, Replica, ReplicaMutant, Request, StatePart, Timer, Work,
};
