//! Clients and servers of ONC RPC, for the stubs that `rpc-stubs` generates.
//!
//! [`Client`] and [`Server`] use threads, and call at most once. The module [`tasks`] serves
//! idempotent programs on tokio. The crate `rpc` makes every decision; this one moves the bytes.
//!
//! Invariants: this crate parses only its own copy of shared memory, and its unsafe code is in one
//! file.
//!
//! # Rare limits
//!
//! - Values nest at most 100 deep, where a linked list counts once. Deeper ones get `GARBAGE_ARGS`.
//! - A server keeps 65,536 sessions with 64 MiB of replies, and another 64 MiB for calls without a
//!   session. [`Server::with_limits`] changes that. It refuses the calls of an evicted session.
//! - A server closes a connection that is silent for 6 minutes, or sends an oversized message. An
//!   oversized result becomes a system error.
//! - A server that listens for UDP on all interfaces replies from the address that routing chooses.
//!   Clients that expect another need TCP.

// The stubs of the binder name this crate as those of any other program do.
extern crate self as rpc_runtime;

pub mod binder;
mod caller;
mod client;
mod link;
#[cfg_attr(not(target_os = "linux"), path = "local/unsupported.rs")]
mod local;
mod procedure;
mod server;
mod stream;
pub mod tasks;
mod trace;

pub use caller::{Caller, Transport};
pub use client::Client;
pub use procedure::{Procedure, Service};
pub use rpc::client::{CallError, Cause, Semantics};
pub use rpc::message::{AuthError, AuthSys, Credential, Refusal};
pub use rpc::record::MAX_RECORD;
pub use rpc::server::Limits;
pub use server::{Listener, Server};

/// The size of a message over UDP in bytes: what one datagram of IPv4 carries.
pub const MAX_DATAGRAM: usize = 65_507;

/// Returns a number that no other process has drawn.
fn random() -> u64 {
    getrandom::u64().expect("The operating system has random numbers.")
}
