//! A client of any cluster with etcd's API.
//!
//! A [`Connection`] makes calls directly on HTTP/2, so that a benchmark leaves most of a machine to
//! the servers beside it. A [`Link`] opens one connection when it is first used, and limits the
//! time of each call. A [`Client`] has a link to every node, and fails over between them.

mod access;
mod connection;
mod failover;
mod failure;
mod link;

pub use access::Access;
pub use api::etcd::{etcdserverpb as pb, health, mvccpb};
pub use connection::{Connection, Stream};
pub use failover::Client;
pub use failure::Failure;
pub use link::{Link, Request};
