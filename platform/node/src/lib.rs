//! Runs one node of a served system. This crate knows nothing of what the system does.

mod address;
pub mod bind;
mod connect;
pub mod contacts;
mod engine;
mod error;
mod gate;
mod guarded;
pub mod log;
pub mod long_commands;
pub mod peers;
pub mod private;
pub mod request_queue;
mod srv;
mod timing;
pub mod tls;
pub mod traffic;
mod url;

pub use address::{Address, Resolver};
pub use engine::{Engine, Protocol};
pub use error::Error;
pub use gate::{DiskState, Gate};
pub use guarded::guarded;
pub use srv::NameServers;
pub use timing::{ELECTION_TIMEOUT, Timing, request_timeout};
pub use url::{Location, Url};
