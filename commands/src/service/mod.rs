//! What a program needs to run as a service, whatever it serves and however it replicates.
//!
//! | module | content |
//! |---|---|
//! | [`program`] | the trait `Service`, and the commands that every program has |
//! | [`servers`] | the start of a command that runs until it is stopped |
//! | [`settings`], [`flag_file`], [`config`] | files and variables as flags, and `config check` |
//! | `repository` | backups in a directory or a bucket, on a schedule, and through pipes |
//! | [`launch`] | the life of a node, from its place in a cluster to its end |
//! | [`log`], [`export`] | events and spans |
//! | [`lifetime`], [`stop`], [`systemd`] | readiness, and requests to stop |
//! | [`hold`] | the flag that keeps the way back to the previous release open |
//! | [`ports`], [`open_files`], [`memory`], [`preflight`] | what a server takes from its machine |

pub mod config;
pub mod endpoints;
pub mod export;
pub mod flag_file;
pub mod hold;
pub mod launch;
pub mod lifetime;
pub mod log;
pub mod membership;
pub mod memory;
pub mod open_files;
pub mod peer_token;
pub mod ports;
pub mod preflight;
pub mod program;
mod repository;
pub mod servers;
pub mod settings;
pub mod stop;
pub mod systemd;
#[cfg(feature = "completions")]
mod tools;
pub(crate) mod without_lab;
