//! Recognises the data directories of other systems. A node would start empty in one, and a node
//! that joins would set its log aside.

use std::fs;
use std::path::Path;

use model::NodeId;

use crate::log::{self, LogError};

/// Checks that a directory has no data of a system other than the one with this number. Changes
/// nothing.
///
/// # Errors
/// Returns whose directory it is.
pub fn check(data: &Path, system: u8) -> Result<(), LogError> {
    if let Some(owner) = log::owner(data) {
        if owner.engine.system == system {
            return Ok(());
        }
        return Err(LogError::wrong_system(data, owner.engine.system, system));
    }
    // Recovery reports a log without an intact header as damaged.
    if log::has_log(data) {
        return Ok(());
    }
    let mut entries = fs::read_dir(data).into_iter().flatten().flatten();
    let Some(other) = entries.find_map(|entry| system_of(entry.file_name().to_str()?)) else {
        return Ok(());
    };
    let reason = format!("another system has written it ({other}). Choose another directory");
    Err(LogError::refusal(data, reason))
}

/// Returns the refusal of a directory whose member runs at this URL.
pub fn describe_copy(data: &Path, member: NodeId, url: &str) -> String {
    format!(
        "{} is a copy of {member}, which still runs at {url}. To move that node, stop it, and copy \
         its directory again. To add a node, start it with an empty directory",
        data.display()
    )
}

/// Returns the system that keeps its data in a file with this name instead of a log.
fn system_of(name: &str) -> Option<&'static str> {
    match name {
        "log.db" => Some("Bayou"),
        _ if name.ends_with(".spans") => Some("the trace collector"),
        _ => None,
    }
}
