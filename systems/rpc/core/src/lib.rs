//! Remote procedure calls (Birrell and Nelson 1984), on the wire of ONC RPC (RFC 5531).
//!
//! A client repeats a call until it gets a reply. The server executes the first copy, and answers
//! later ones from a cache. That cache is bounded, and a crash empties it, so the server must tell
//! a new call from one that it has forgotten. A client therefore *binds* first: the server gives it
//! a session, whose number is never used again, not even by a later incarnation. A call in a
//! session that the server does not know is never executed.
//!
//! | module | what it decides |
//! |---|---|
//! | [`record`], [`message`] | bytes to calls and replies, and back |
//! | [`client`] | when a call is sent again, and whether it may have been executed |
//! | [`server`] | whether a call is executed, and whether it is an orphan |
//! | [`binder`] | at which address a program is served |
#![cfg_attr(not(feature = "lab"), no_std)]
extern crate alloc;

pub mod binder;
pub mod client;
#[cfg(feature = "lab")]
pub mod lab;
mod mutant;
pub mod server;

pub use mutant::Mutant;
pub use onc::{message, record};
