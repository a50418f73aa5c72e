//! What `serve` needs in every system to name its cluster, and to run as a new member of it.

use std::os::unix::process::CommandExt;
use std::process::Command;

use crate::failure::Failure;

/// Parses the number of a cluster.
pub fn parse_cluster(text: &str) -> Result<u64, &'static str> {
    u64::from_str_radix(text, 16).map_err(|_| "expected up to 16 hexadecimal digits")
}

/// Starts this program anew with the same arguments. Returns only if that fails.
pub fn start_again() -> Failure {
    let execute = |program| Command::new(program).args(std::env::args_os().skip(1)).exec();
    let error = std::env::current_exe().map_or_else(|error| error, execute);
    Failure::new(format!("cannot start again: {error}"))
}
