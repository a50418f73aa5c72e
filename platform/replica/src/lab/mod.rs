//! The replica in the lab.

mod delays;
mod list_replica;
mod machine;
pub mod servers;

pub use delays::Delays;
use exhibit::{Entry, exhibit};
pub use machine::{ExhibitedMachine, StateMachine};

/// Returns the entries of this crate.
#[inline(never)] // Otherwise every caller compiles them again.
pub fn entries() -> &'static [Entry] {
    const { &[exhibit::<list_replica::ListReplica>()] }
}
