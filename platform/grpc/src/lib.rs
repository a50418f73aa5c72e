//! Servers and clients of gRPC, directly on HTTP/2.
//!
//! A [`server`] accepts calls, and a [`client`] makes them. Both read a call's [`headers`] and
//! [`Messages`]. Each system routes its calls and sets its limits, because it must answer as the
//! server that it stands in for does.

mod budget;
pub mod client;
mod error;
pub mod headers;
mod messages;
mod output;
pub mod server;

pub use budget::{Budget, Claim};
pub use client::Transport;
pub use error::Error;
pub use grpc_codec::{Code, prefix, protobuf};
pub use messages::{Message, Messages};
