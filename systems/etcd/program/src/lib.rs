//! The program `synod-etcd`: a store for any etcd v3 client, and the commands that operate it.
//!
//! The program `synod` has the same commands through [`StoreCommand`].
//!
//! Invariant: without the feature `lab`, this crate compiles no simulator.

mod access;
mod auth_flags;
mod backup;
mod bench;
mod bootstrap;
mod byzantine_flags;
#[cfg(feature = "lab")]
mod chaos;
mod config;
mod data_folder;
mod discovery;
mod download;
mod drill;
#[cfg(feature = "lab")]
mod engines;
mod export_flags;
mod feed;
mod founders;
mod keys;
mod limits;
mod migrate;
mod named;
mod program;
#[cfg(feature = "quorum")]
mod quorum;
mod restore;
mod serve;
mod settings;
mod tls;
mod top;
mod transport;
mod tuning;
mod up;

#[cfg(feature = "lab")]
pub use chaos::Chaos;
#[cfg(feature = "lab")]
pub use engines::{EngineFlags, EngineReport, Part};
#[doc(hidden)]
pub use feed::replay;
#[doc(hidden)]
pub use program::open_feed;
pub use program::{StoreCommand, command_line, long_version, main, run, serve};
pub use up::SERVERS;
