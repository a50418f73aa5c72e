//! The folder of a log: its creation, its lock and its owner.
//!
//! A node's data directory has these files:
//!
//! - `LOCK`: locked (flock) by the process that has opened the log.
//! - `STALE-n2`: an empty file: member 2 has shown that this log lacks what its node has promised,
//!   so the node does not start.
//! - `0000000000000007.log`: segment 7: a file of fixed size, filled with zeros and overwritten
//!   from the start.
//! - `0000000000000008.next`: segment 8 in preparation; never contains a frame.
//! - `0000000000000005.first`: an empty marker: the log starts with segment 5, and earlier segments
//!   are being removed.
//! - `0000000000000412.checkpoint`: a checkpoint of all frames before frame 412.
//! - `0000000000000412.incomplete`: that checkpoint while it is written.
//! - `wal.json`: names the directory of the segments, and the owner of the log.
//! - `RESTORING`: marks an unfinished `synod restore`; the node does not start.
//! - `peers.json`: a copy of the members, with which a node finds them during a repair.
//! - `founders.json`, `member.json`, `place.json`: the node's number, its cluster ID, and the first
//!   members that it knew. `synod-etcd` has the first file for a founder and the second for a node
//!   that has joined; other systems have the third.
//! - `peer-url`: the peer URL of the last start, at which a copy of the directory looks for its
//!   original. It may be missing.
//! - `version.json`: the cluster's [version](crate::version), once that has risen.
//! - `FORMAT-6`: an empty marker of release 5, which this program neither writes nor reads.
//! - `keys.fingerprint`: identifies the keys of a Byzantine engine.
//! - `rejoining`, `learner`: empty markers: the node is rejoining as a new member; it was a learner
//!   before.
//! - `forced.json`: says that `--force-new-cluster` has taken effect.
//! - `tls/`: self-signed certificates.
//! - `damaged-1/`, `old-1/`: the files from before a repair, or from before the node rejoined; the
//!   node never reads them.
//!
//! A node refuses a directory with a higher version in a header or a file in JSON, with an unknown
//! protocol, or of another system. That directory stays as it is, also with `--join` and
//! `--rejoin`. The exit code is 2, not the 3 of a damaged log.

use std::fs::{File, TryLockError};
use std::path::{Path, PathBuf};

use super::error::LogError;
use super::format::{BadHeader, Identity, VERSION};
use super::segment;
use super::stale::StaleMark;
use super::wal_note::WalNote;
use crate::private;

/// The file that the process with the open log has locked.
pub const LOCK: &str = "LOCK";

/// Returns whether the data folder has a log, or names another folder that must have it.
///
/// # Errors
/// Fails if the folder cannot be read.
pub fn exists(dir: &Path) -> Result<bool, LogError> {
    let has_wal_folder = WalNote::path(dir).exists();
    Ok(has_wal_folder || !segment::list_numbers(dir, ".log")?.is_empty())
}

/// Returns the owner that the first intact header in the data folder names, or its `wal.json`.
pub fn owner(dir: &Path) -> Option<Identity> {
    let files = segment::list_files(dir, &[".log", ".checkpoint"]);
    let header = files.iter().find_map(|path| segment::read_header(path)?.ok());
    header.map(|header| header.identity).or_else(|| WalNote::read(dir).ok()??.owner())
}

/// Creates a data folder if necessary, and locks it until the file is closed. Refuses the folder of
/// a later version before it changes anything.
///
/// # Errors
/// Fails also if the folder is in use or cannot be written.
pub fn lock(dir: &Path) -> Result<File, LogError> {
    // An invalid note is reported when the node needs it.
    let wal = segment_folder(dir).ok().filter(|wal| wal != dir);
    if let Some((file, found)) = file_of_later_version(dir).or_else(|| file_of_later_version(&wal?))
    {
        let file = file.display();
        let reason = format!(
            "a later version has written it: {file} has {found}. Start it with that version"
        );
        return Err(LogError::refusal(dir, reason));
    }
    lock_unchecked(dir)
}

/// Locks a data folder and the folder of its segments. Returns the latter with the locks.
pub(super) fn lock_both(dir: &Path) -> Result<(PathBuf, Vec<File>), LogError> {
    let mut locks = vec![lock(dir)?];
    let wal = WalNote::segment_folder(dir)?;
    if wal != dir {
        locks.push(lock_unchecked(&wal)?);
    }
    Ok((wal, locks))
}

/// Creates a folder if necessary, and locks it until the file is closed.
pub(super) fn lock_unchecked(dir: &Path) -> Result<File, LogError> {
    create_dir(dir)?;
    let path = dir.join(LOCK);
    let opening = private::options().write(true).create(true).truncate(false).open(&path);
    let file = opening.map_err(LogError::io("open", &path))?;
    match file.try_lock() {
        Ok(()) => Ok(file),
        Err(TryLockError::WouldBlock) => Err(LogError::Locked { dir: dir.to_owned() }),
        Err(TryLockError::Error(source)) => Err(LogError::io("lock", &path)(source)),
    }
}

/// Creates the folder and its missing parents, and makes their names durable.
///
/// # Errors
/// Fails if the disk does.
pub fn create_dir(dir: &Path) -> Result<(), LogError> {
    let is_new = |dir: &&Path| !dir.as_os_str().is_empty() && !dir.exists();
    let created: Vec<&Path> = dir.ancestors().take_while(is_new).collect();
    private::create_dir_all(dir).map_err(LogError::io("create", dir))?;
    for parent in created.iter().filter_map(|dir| dir.parent()) {
        let is_current_dir = parent.as_os_str().is_empty();
        segment::sync_dir(if is_current_dir { Path::new(".") } else { parent })?;
    }
    Ok(())
}

/// Returns whether a folder has segments or checkpoints, or names a folder for its segments.
pub fn has_log(dir: &Path) -> bool {
    WalNote::path(dir).exists() || !segment::list_files(dir, &[".log", ".checkpoint"]).is_empty()
}

/// Returns the paths that the log uses in a data folder, except its lock. Some may not exist.
pub(crate) fn own_files(dir: &Path) -> Vec<PathBuf> {
    let suffixes = [".log", ".next", ".first", ".checkpoint", ".incomplete"];
    let mut files = segment::list_files(dir, &suffixes);
    files.push(WalNote::path(dir));
    if let Ok(Some(mark)) = StaleMark::find(dir) {
        files.push(mark.path);
    }
    files
}

/// Returns the folder that has the segments of a data folder.
///
/// # Errors
/// Fails if `wal.json` cannot be read.
pub fn segment_folder(dir: &Path) -> Result<PathBuf, LogError> {
    WalNote::segment_folder(dir)
}

/// Returns a segment or a checkpoint of a later version, and what shows that. A header has a
/// checksum, so damage does not look like a version.
pub fn file_of_later_version(dir: &Path) -> Option<(PathBuf, String)> {
    segment::list_files(dir, &[".log", ".checkpoint"]).into_iter().find_map(|file| {
        match segment::read_header(&file)?.err()? {
            BadHeader::Version(version) if version < VERSION => None,
            later @ (BadHeader::Version(_) | BadHeader::Order(_)) => {
                Some((file, later.to_string()))
            }
            BadHeader::Magic | BadHeader::Checksum => None,
        }
    })
}

/// Returns a path as one word of a shell.
pub fn quoted(path: &Path) -> String {
    let text = path.display().to_string();
    match text.chars().all(|c| c.is_alphanumeric() || "/._-+:@=,".contains(c)) {
        true => text,
        false => format!("'{}'", text.replace('\'', r"'\''")),
    }
}
