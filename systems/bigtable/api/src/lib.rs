//! Google's API of Bigtable: its messages, a server and a client.
//!
//! The [`Server`] translates calls of gRPC into the requests of `bigtable-rows`, and passes them to
//! a [`Store`]. The [`Client`] translates the other way, and also works with Google's emulator.
//!
//! Invariant: an unknown outcome is a distinct error.

mod client;
mod memory;
mod messages;
mod server;
mod transport;
mod wire;

pub use client::{Client, ClientOptions};
pub use memory::MemoryStore;
pub use messages::fuzz;
pub use server::{Options, Server, Store};
