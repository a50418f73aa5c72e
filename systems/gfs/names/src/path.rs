//! Absolute paths, such as `/logs/today`.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use crate::limits::{MAX_DEPTH, MAX_NAME, MAX_PATH};
use crate::refusal::{Refusal, Result, refusal, refuse};

/// The name under which a directory shows its snapshots.
pub const SNAPSHOTS: &str = ".snapshot";

/// The beginning of the name of a folder in which a backup or a restore keeps its tree. A path
/// through it may be twice as long as others, so that a tree at the limits fits below it.
pub const STAGING: &str = ".synod-partial-";

/// Returns the names of a path, from the root down. A slash at the end is allowed.
pub fn split(path: &str) -> Result<Vec<&str>> {
    let is_staged = || path.split('/').any(|name| name.starts_with(STAGING));
    let exceeds = |count: usize, limit: usize| count > limit && (count > 2 * limit || !is_staged());
    if exceeds(path.chars().count(), MAX_PATH) {
        return Err(too_long());
    }
    let Some(rest) = path.strip_prefix('/') else {
        refuse!(InvalidPath, "Invalid path name {path}: a path begins with a slash.");
    };
    let names = Vec::from_iter(rest.split_terminator('/'));
    if exceeds(names.len(), MAX_DEPTH) {
        return Err(too_long());
    }
    if !names.iter().all(|name| is_name(name)) {
        refuse!(
            InvalidPath,
            "Invalid path name {path}: a name must not be empty, \".\" or \"..\", or contain a \
             colon or a NUL."
        );
    }
    Ok(names)
}

/// Returns the path with these names.
pub fn join(names: &[&str]) -> String {
    format!("/{}", names.join("/"))
}

/// Returns the path of an entry of a directory.
pub fn child(directory: &str, name: &str) -> String {
    format!("{}/{name}", directory.trim_end_matches('/'))
}

pub(crate) fn too_long() -> Refusal {
    refusal!(Io, "Pathname too long.  Limit {MAX_PATH} characters, {MAX_DEPTH} levels.")
}

/// Checks the name of a new entry or snapshot of a directory.
pub(crate) fn check_new_name(directory: &[&str], name: &str) -> Result<()> {
    if name == SNAPSHOTS || (directory.is_empty() && name == ".reserved") {
        refuse!(IllegalArgument, "\"{name}\" is a reserved name.");
    }
    if !is_name(name) {
        refuse!(IllegalArgument, "\"{name}\" is not a valid name.");
    }
    if name.len() > MAX_NAME {
        refuse!(
            PathComponentTooLong,
            "The maximum path component name limit of {name} in directory {} is exceeded: \
             limit={MAX_NAME} length={}",
            join(directory),
            name.len()
        );
    }
    Ok(())
}

pub(crate) fn is_name(name: &str) -> bool {
    !matches!(name, "" | "." | "..") && !name.contains(['/', ':', '\0'])
}
