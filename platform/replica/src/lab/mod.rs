//! The replica in the lab.

mod list_replica;
mod machine;
pub mod servers;

use exhibit::{Entry, exhibit};
pub use machine::{ExhibitedMachine, StateMachine};

/// The entries of this crate.
pub const PROTOCOLS: &[Entry] = &[exhibit::<list_replica::ListReplica>()];
