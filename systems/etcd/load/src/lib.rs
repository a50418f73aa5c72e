//! Measures any cluster with etcd's API under load.
//!
//! Clients call the servers on top of `h2`, without a gRPC library, so that they leave most of a
//! machine to the servers beside them. Each measurement has a [`Load`]: what the clients do, how
//! many there are, and whether they wait for each other's responses. Watchers and leases use
//! streams, and have measurements of their own.

mod access;
mod connection;
#[cfg(feature = "failover")]
mod failover;
mod leases;
mod measurement;
mod operation;
mod watchers;

pub use access::Access;
pub use connection::{Connection, Failure, Stream};
#[cfg(feature = "failover")]
pub use failover::Ended;
pub use measure::{Histogram, Measurement};
pub use measurement::{Cluster, Load, Pace, Task};
pub use operation::Operation;
