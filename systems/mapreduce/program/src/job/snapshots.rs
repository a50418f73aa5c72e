//! Snapshots of a job's inputs in GFS, which its maps read in their place.
//!
//! GFS tells an append from an overwrite by neither a time nor a version. A snapshot costs one
//! command for each file, and copies no bytes. A job that can have none relies on checksums.
//!
//! The snapshots are private to the client's user, so a job has them only in these cases:
//!
//! - Its output is in GFS, and the workers have the client's user, or only that user may write in
//!   the staging directory. They are in that directory.
//! - Its output is local, and it has no cluster, or the client and the workers name the same
//!   `--gfs-user` without a token or a certificate. They are in `/tmp/_staging-…` or `/_staging-…`
//!   of GFS.

use std::io;

use super::inputs::InputFile;
use crate::plan::Plan;
use crate::storage::{Entry, Location, Storage, UNAVAILABLE};

/// The directories of GFS that may take the snapshots of a job whose output is local.
const TEMPORARY: [&str; 2] = ["/tmp", ""];

/// Takes the snapshots if it can, and notes their place in the plan and their lengths in `files`.
/// `is_workers_user` says that the workers have this client's user in GFS.
pub fn take(
    plan: &mut Plan,
    files: &mut [InputFile],
    storage: &Storage,
    is_workers_user: bool,
) -> io::Result<()> {
    if !files.iter().any(|file| file.location.is_in_gfs) {
        return Ok(());
    }
    for folder in places(plan, storage, is_workers_user)? {
        plan.snapshots = Some(folder.clone());
        match copy(plan, files, storage) {
            Ok(lengths) => {
                files.iter_mut().zip(lengths).for_each(|(file, length)| file.length = length);
                return Ok(());
            }
            Err(error) if error.kind() == UNAVAILABLE => return Err(error),
            // GFS has refused it for lack of rights or of room.
            Err(_) if storage.entry(&folder).is_ok_and(|it| it.is_some()) => {
                storage.remove(&folder)?
            }
            Err(_) => {}
        }
        plan.snapshots = None;
    }
    Ok(())
}

/// Returns the folders in which the workers could read a file that is private to this client.
fn places(plan: &Plan, storage: &Storage, is_workers_user: bool) -> io::Result<Vec<Location>> {
    let mut places = Vec::new();
    if plan.staging.is_in_gfs {
        // Workers write there. If only its owner may, they are that user or the superuser.
        if is_workers_user || storage.is_written_by_owner_only(&plan.staging)? {
            places.push(plan.staging.join("inputs"));
        }
    } else if is_workers_user {
        for path in TEMPORARY {
            let parent = Location { is_in_gfs: true, path: path.into() };
            if storage.entry(&parent)? == Some(Entry::Folder) {
                places.push(parent.join(plan.staging.name()));
            }
        }
    }
    Ok(places)
}

/// Takes the snapshots, and returns the length that the job reads of each file.
fn copy(plan: &Plan, files: &[InputFile], storage: &Storage) -> io::Result<Vec<u64>> {
    // A snapshot keeps the mode of its file, but not the directories that have protected it.
    plan.snapshots.iter().try_for_each(|folder| storage.create_private_folder(folder))?;
    let copy_one = |file: &InputFile| match plan.snapshot(&file.location, file.identity) {
        Some(snapshot) => storage.snapshot(&file.location, &snapshot),
        None => Ok(file.length),
    };
    files.iter().map(copy_one).collect()
}
