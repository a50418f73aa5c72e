//! Replicated state machines: the replica that runs one over any total order, and its members.
#![cfg_attr(not(feature = "lab"), no_std)]
extern crate alloc;

mod address_book;
mod buffer;
mod directory;
pub mod joiner;
#[cfg(feature = "lab")]
pub mod lab;
mod machine;
mod membership;
mod replica;
mod replicated;
mod sole_leader;
pub mod workers;

pub use address_book::{AddressBook, Whereabouts};
pub use buffer::EffectBuffer;
pub use directory::{Directory, Member, MemberChange, MemberError, seat};
pub use joiner::{Joiner, JoinerMutant};
pub use machine::{Machine, PREFETCHED_AT_ONCE};
pub use membership::{
    Membership, MembershipMutant, MembershipTimer, Setup, TakeoverReport, VoterLimit,
};
pub use replica::{
    COMMANDS_AT_ONCE, Checkpoint, Command, FORWARD_WEIGHT, ITEMS_AT_ONCE, Indication,
    Introductions, KEPT_WEIGHT, Limits, MAX_OPEN_BATCHES, Message, Operation, Origin,
    RETRY_INTERVAL, Record, Replica, ReplicaMutant, Request, StatePart, Timer, Tolerance, Work,
    journal,
};
pub use replicated::{
    Replicated, ReplicatedCommand, ReplicatedPart, ReplicatedQuery, ReplicatedReply,
};
pub use sole_leader::SoleLeader;
