//! Measures any cluster with etcd's API under load.
//!
//! Each measurement has a [`Load`]: what the clients do, how many there are, and whether they wait
//! for each other's responses. Watchers and leases use streams, and have measurements of their own.

#[cfg(feature = "failover")]
mod failover;
mod leases;
mod measurement;
mod operation;
mod watchers;

#[cfg(feature = "failover")]
pub use failover::Ended;
pub use measurement::{Cluster, Load, Pace, Task};
pub use operation::Operation;
