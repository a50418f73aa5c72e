//! What all programs share towards their clients, and as clients of each other.
//!
//! A connection arrives at a [`LimitedPort`], passes a [`tls::Acceptor`], and is served by an
//! [`http::Server`] or in a system's own protocol. A [`Token`] decides who may send requests. A
//! client chooses its endpoint with a [`Failover`], and paces its attempts with a [`Backoff`].
//!
//! Invariants: this crate knows no node, and compiles no cipher library. A connection above its
//! port's limit gets no task.

mod backoff;
pub mod bind;
mod failover;
#[cfg(feature = "http")]
pub mod http;
mod limited_port;
mod linger;
mod reloading;
#[cfg(feature = "http")]
pub mod socket_owner;
#[cfg(feature = "http")]
pub mod tls;
#[cfg(feature = "http")]
pub mod token;

pub use backoff::Backoff;
pub use failover::Failover;
pub use limited_port::{LimitedPort, next_connection};
pub use linger::linger;
pub use reloading::{Reloading, read_small_file};
#[cfg(feature = "http")]
pub use token::Token;
