//! Redis' protocol, RESP2 and RESP3. Each connection stays on one of the threads, and all
//! share the [`front`].
//!
//! A command passes through [`decoder`], [`connection`] and [`dispatch`], [`batch`] or
//! [`pipeline`]. All three let [`gate`] check and count it. [`caller`] turns it into requests to
//! the cluster, and [`encoder`] writes the reply.

mod access;
mod acl;
mod batch;
mod blocking;
mod caller;
mod catalog;
mod categories;
mod client;
mod clients;
mod cluster;
mod connection;
mod decoder;
mod departures;
mod dispatch;
mod encoder;
mod extensions;
mod front;
pub mod fuzzing;
mod gate;
mod input;
mod keys;
mod keyspace;
mod limits;
mod linearizable;
mod mailbox;
mod monitoring;
mod own;
mod patience;
mod pauses;
mod pipeline;
mod port;
mod publishing;
mod registry;
mod scripts;
mod series;
mod server;
mod streams;
mod subscribing;
mod table;
mod transaction;
mod waiting;

pub use access::Flags;
pub use cluster::{Census, Cluster, ConsistentNode};
pub use front::Options;
pub use limits::{ClientLimit, Limits};
pub use port::Port;
pub use scripts::{ENGINE, LEADERLESS_ENGINE};
