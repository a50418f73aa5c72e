//! Measures any cluster with etcd's API under load.
//!
//! Clients call the KV service on top of `h2`, without a gRPC library, so that they leave most of a
//! machine to the servers beside them. Each measurement has a [`Load`]: what the clients do, how
//! many there are, and whether they wait for each other's responses.

mod access;
mod connection;
mod measurement;
mod operation;

pub use access::Access;
pub use measure::{Histogram, Measurement};
pub use measurement::{Cluster, Load};
pub use operation::Operation;
