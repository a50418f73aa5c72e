//! Runs the served store as real processes, and injects the faults of a plan.
//!
//! The crate `faults` injects them. The module `store`, behind the feature of that name, adds the
//! store's clients and checks their history.

pub use faults::protocol;

/// Child processes: what they print, and how they exit.
pub mod process {
    pub use children::{Exit, Output, Process, kill};
}

#[cfg(feature = "store")]
pub mod store;
