//! Recognises folders in which a node must not start: those of etcd, of a later Synod, of a whole
//! cluster, and of an unfinished restore. The node would be empty there, or take them for damaged.

use std::fs;
use std::path::{Path, PathBuf};

use node::log::{LogError, file_of_later_version, has_log, quoted, segment_folder};
use node::{Engine, foreign_folder, program};

use crate::order::StoreOrder;

/// The file that exists while a restore writes a folder.
pub(crate) const RESTORING: &str = "RESTORING";

/// The files in JSON that a node or `synod up` depends on. A field `version` names the format.
const JSON_FILES: [&str; 5] =
    ["member.json", "founders.json", "forced.json", "wal.json", "cluster.json"];

/// The version of those files, which they have without that field.
const JSON_VERSION: u64 = 1;

/// Checks that the data folder of a node is its own or new. Changes nothing.
///
/// # Errors
/// Returns what the folder is, and what to do with it.
pub(crate) fn check_folder(dir: &Path) -> Result<(), LogError> {
    let flags = "--name NAME --initial-cluster NAME=PEER_URL";
    check_folder_with(dir, flags)?;
    check_is_one_node(dir, flags)
}

/// Checks that a folder belongs to no other system, nor to a later Synod, nor to an unfinished
/// restore. `flags` are those with which `synod restore` prepares what the caller wants to start.
///
/// # Errors
/// Returns what the folder is, and what to do with it.
pub fn check_folder_with(dir: &Path, flags: &str) -> Result<(), LogError> {
    let program = program::name();
    if dir.join(RESTORING).exists() {
        let reason = format!(
            "a restore into it has not finished. If none runs, remove the directory, and run \
             `{program} restore` again"
        );
        return Err(LogError::refusal(dir, reason));
    }
    check_versions(dir)?;
    foreign_folder::check(dir, Engine::from(StoreOrder::default()).system)?;
    // An invalid note is reported when the node needs it.
    let wal = segment_folder(dir).ok().filter(|wal| wal != dir);
    wal.map_or(Ok(()), |wal| check_versions(&wal))?;
    // A node that has a log beside the files of etcd goes on with it.
    if has_log(dir) || dir.join("cluster.json").exists() {
        return Ok(());
    }
    let reason = match etcd_database(dir) {
        Some(file) => format!(
            "it is a data directory of etcd, which Synod leaves as it is. Stop etcd, copy its data \
             with `{program} restore {} --skip-hash-check --data-dir {} {flags}`, and start with \
             the directories of that command. All nodes of a cluster must restore the same file. \
             While etcd runs, `{program} migrate URL` copies its data as well. A node that joins a \
             cluster needs only an empty directory",
            quoted(&file),
            quoted(&dir.join("synod")),
        ),
        // --wal-dir may name the place at which etcd has its own log.
        None if has_etcd_log(&dir.join("member/wal")) || dir.join("member/snap").is_dir() => {
            format!(
                "it is a data directory of etcd that lacks member/snap/db. Prepare another \
                 directory with `{program} restore BACKUP`, or with `{program} migrate URL` while \
                 etcd runs"
            )
        }
        None => return check_segment_folder(dir),
    };
    Err(LogError::refusal(dir, reason))
}

/// Refuses the folder of `synod up` as that of one node.
pub(crate) fn check_is_one_node(dir: &Path, flags: &str) -> Result<(), LogError> {
    if has_log(dir) || !dir.join("cluster.json").exists() {
        return Ok(());
    }
    let program = program::name();
    let reason = format!(
        "it has the directories of a whole cluster. Start that with `{program} up --data {}`. To \
         prepare the directory of this node from a backup, add these flags to `{program} restore`: \
         {flags}",
        quoted(dir)
    );
    Err(LogError::refusal(dir, reason))
}

/// Checks that a folder has neither the log of etcd nor that of a later Synod.
pub(super) fn check_segment_folder(dir: &Path) -> Result<(), LogError> {
    check_versions(dir)?;
    if has_log(dir) || !has_etcd_log(dir) {
        return Ok(());
    }
    let program = program::name();
    let reason = format!(
        "it has the write-ahead log of etcd, which Synod leaves as it is. Choose another \
         directory, and copy the data with `{program} restore BACKUP` or `{program} migrate URL`"
    );
    Err(LogError::refusal(dir, reason))
}

fn has_etcd_log(dir: &Path) -> bool {
    let mut files = fs::read_dir(dir).into_iter().flatten().flatten();
    files.any(|file| file.path().extension() == Some("wal".as_ref()))
}

/// Returns the database of etcd, if the folder is that of a member or one within it.
fn etcd_database(dir: &Path) -> Option<PathBuf> {
    let inner = dir.ends_with("snap").then_some("db");
    let places = ["member/snap/db", "snap/db"].into_iter().chain(inner);
    places.map(|place| dir.join(place)).find(|file| file.is_file())
}

/// Refuses a folder with a file of a later version.
fn check_versions(dir: &Path) -> Result<(), LogError> {
    let binary = file_of_later_version(dir);
    let json = JSON_FILES.iter().map(|name| dir.join(name)).find_map(|file| {
        let content: serde_json::Value = serde_json::from_slice(&fs::read(&file).ok()?).ok()?;
        let version = content["version"].as_u64().filter(|version| *version > JSON_VERSION)?;
        Some((file, format!("format version {version} (this program supports {JSON_VERSION})")))
    });
    let Some((file, found)) = binary.or(json) else { return Ok(()) };
    let reason = format!(
        "a later version of Synod has written it: {} has {found}. Start it with that version. To \
         return to this one, run `etcdctl snapshot save backup.db` against that version, and then \
         `{} restore backup.db` with another --data-dir",
        file.display(),
        program::name()
    );
    Err(LogError::refusal(dir, reason))
}
