//! Redis' protocol, RESP2 and RESP3. Each connection stays on one of the threads, and all
//! share the [`front`].
//!
//! A command passes through [`decoder`], [`connection`] and [`dispatch`], [`batch`] or
//! [`pipeline`]. All three let [`gate`] check and count it. [`caller`] turns it into requests to
//! the cluster, and [`encoder`] writes the reply.
//!
//! # Rare differences from Redis
//!
//! - A score of `-0` is `0`, and hexadecimal floats are refused.
//! - `XTRIM ~` counts its blocks of 100 entries or 4 KiB from the first entry. A group's `lag`
//!   stays exact where Redis 7.0 miscounts. `PFCOUNT` stores no count, so `EVAL_RO` may call it.
//! - `WATCH` aborts for a change of a stream's group, and may abort if its key is missing during
//!   16,384 deletions of others.
//! - `TIME` within `MULTI` has only milliseconds. Scripts cannot call `COMMAND` or `SLOWLOG`, and
//!   `COMMAND` has no flag `noscript`.
//! - In a script, `TIME` is the clock of the node that runs it, and `INFO` has only versions, modes
//!   and the role. A call passes about 7,900 strings, and replies nest 100 deep.
//! - In `INFO`, a read that returns nothing counts as a miss. Without a leader, `Keyspace` counts
//!   the keys of which the node is a primary.
//! - `CONFIG SET` changes `slowlog-*`, `latency-tracking*` and `acllog-max-len`, and accepts the
//!   current value of any setting.
//!
//! # Rare limits
//!
//! - The commands that wait while their client reads no replies or is blocked have at most 62 MiB.
//!   Then the connection closes, after 30 s if it is not blocked.
//! - One command reads at most 256 MiB again from keys that it names several times.
//! - The product of the lengths in `LCS` is at most 2^24.
//! - The name of a consumer or of its group has at most 1 KiB.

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
