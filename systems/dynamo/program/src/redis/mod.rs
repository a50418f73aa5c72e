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
//!   current value of any setting. Those changes hold for one node, until it restarts.
//! - Reported durations include replication.
//! - `RESTORE` takes the payloads of both modes, and those of Redis up to 8.4, except modules. Only
//!   a consistent cluster takes fields that expire and, outside of scripts, later payloads.
//! - `INCRBYFLOAT` and `HINCRBYFLOAT` add decimally, and beyond 10^21 or 17 places as doubles.
//! - `RENAME`, `RENAMENX`, `MOVE` and `SMOVE` get `OOM` while the memory is full. For eviction, a
//!   renamed key counts as new.
//! - Only the blocked clients at a pusher's own node are sure to be served before its next command.
//! - Without a leader, `WAIT` returns the connection's lowest W, less one.
//! - `SCRIPT KILL` only waits, and `redis.set_repl` has no effect: replicas must stay equal.
//! - `EXEC` aborts if a permission was revoked.
//!
//! # Rare limits
//!
//! - The commands that wait while their client reads no replies or is blocked have at most 62 MiB.
//!   Then the connection closes, after 30 s if it is not blocked.
//! - One command reads at most 256 MiB again from keys that it names several times.
//! - The product of the lengths in `LCS` is at most 2^24.
//! - The name of a consumer or of its group has at most 1 KiB.
//! - A command has at most 16 KiB before `AUTH`. Each word counts 32 extra bytes towards the size
//!   of a command, and each element up to 80 towards that of a collection.
//! - Without a leader, a command reads at most 256 MiB from several keys.
//! - Once a consistent transaction or script has added 1 GiB, its further additions get `TOOLARGE`.
//! - A blocking command waits for at most 1,024 keys.
//! - A node's channels and patterns have at most 16 MiB, and so have a connection's watched keys.
//! - A script has at most 1 MiB. `SCRIPT LOAD` keeps 10,000 or 32 MiB, and `EVAL` 500 or 8 MiB.
//! - A subscriber is disconnected when 32 MiB wait for it. A consistent node also disconnects it
//!   after a snapshot transfer or 10 s without the leader, and a leaderless node when it loses or
//!   finds a member, or a message between nodes is lost.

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
mod errors;
mod extensions;
mod following;
mod front;
pub mod fuzzing;
mod gate;
mod input;
mod journal;
mod keys;
mod keyspace;
mod limits;
mod linearizable;
mod mailbox;
mod monitoring;
mod own;
mod patience;
mod pauses;
mod peer_port;
mod pipeline;
mod port;
mod publishing;
mod reads;
mod registry;
mod scripts;
mod sentinel;
mod series;
mod server;
mod snapshot;
mod streams;
mod subscribing;
mod table;
mod transaction;
mod waiting;
mod writes;

pub use access::Flags;
pub use acl::storage::users_in;
pub use cluster::{Census, Cluster, ConsistentNode};
pub use front::Options;
pub use limits::{ClientLimit, Limits};
pub use port::Port;
pub use scripts::{ENGINE, LEADERLESS_ENGINE};
