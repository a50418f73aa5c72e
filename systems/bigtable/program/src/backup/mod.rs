//! `backup` and `restore`: copy the tables of a running cluster to a file, and back. Both are
//! ordinary clients.

pub mod file;
mod instant;
mod pages;
mod plan;
mod restore;
mod retry;
mod save;

use std::time::Duration;

pub use file::FORMAT;
pub use restore::Restore;
pub use save::Backup;

const USUAL_ADDRESS: &str = "127.0.0.1:8086";

/// The time for which a request is tried: several recoveries of a dead server's tablets.
const PATIENCE: Duration = Duration::from_secs(20);
