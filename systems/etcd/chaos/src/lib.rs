//! Runs the served store as real processes, and injects the faults of a plan.
//!
//! The crate `faults` injects them. The module `store`, behind the feature of that name, adds the
//! store's clients and checks their history.

#[cfg(feature = "store")]
pub mod store;
