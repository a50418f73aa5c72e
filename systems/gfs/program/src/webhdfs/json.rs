//! The replies of the namespace as HDFS's JSON.

use gfs_names::acl::{Entry, STICKY};
use gfs_names::limits::MAX_SNAPSHOTS;
use gfs_names::path::{self, SNAPSHOTS};
use gfs_names::{Deleted, Difference, Snapshot, Snapshottable, Special, Status, Summary};
use serde::Serialize;
use serde_json::{Value, json};

/// The status of a path. It is no `Value`, because listings have very many.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub struct FileStatus<'a> {
    access_time: u64,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    acl_bit: bool,
    block_size: u64,
    children_num: u32,
    file_id: u64,
    group: &'a str,
    length: u64,
    modification_time: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    other_names: Option<u32>,
    owner: &'a str,
    path_suffix: &'a str,
    permission: String,
    replication: u8,
    #[serde(skip_serializing_if = "Option::is_none")]
    set_id: Option<u16>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    snapshot_enabled: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    special: Option<String>,
    storage_policy: u8,
    #[serde(skip_serializing_if = "Option::is_none")]
    symlink: Option<&'a str>,
    r#type: &'static str,
}

/// The responses that consist of statuses.
#[derive(Serialize)]
pub enum Document<'a> {
    FileStatus(FileStatus<'a>),
    FileStatuses {
        #[serde(rename = "FileStatus")]
        all: Vec<FileStatus<'a>>,
    },
    #[serde(rename_all = "camelCase")]
    DirectoryListing {
        partial_listing: Box<Document<'a>>,
        remaining_entries: u64,
    },
}

/// Writes JSON. It holds the name of the superuser, who owns what has no other owner.
#[derive(Clone, Copy)]
pub struct Format<'a>(pub &'a str);

impl<'a> Format<'a> {
    pub fn status(self, status: &'a Status) -> FileStatus<'a> {
        FileStatus {
            access_time: status.accessed,
            acl_bit: status.has_acl,
            block_size: status.layout.map_or(0, |layout| layout.chunk_size),
            children_num: status.children,
            file_id: status.origin,
            group: &status.group,
            length: status.length,
            modification_time: status.modified,
            other_names: Some(status.other_names).filter(|count| *count > 0),
            owner: self.owner(status),
            path_suffix: &status.name,
            permission: format!("{:o}", status.mode),
            replication: status.layout.map_or(0, |layout| layout.replication),
            set_id: Some(status.set_id >> 9).filter(|bits| *bits > 0),
            snapshot_enabled: status.is_snapshottable,
            special: status.special.as_ref().map(Special::to_string),
            storage_policy: 0,
            symlink: status.special.as_ref().and_then(Special::target),
            r#type: kind(status),
        }
    }

    pub fn listing(self, batch: &'a [Status]) -> Document<'a> {
        Document::FileStatuses { all: batch.iter().map(|status| self.status(status)).collect() }
    }

    pub fn acl(self, status: &'a Status, entries: &[Entry]) -> Value {
        json!({ "AclStatus": {
            "entries": Vec::from_iter(entries.iter().map(Entry::to_string)),
            "group": status.group,
            "owner": self.owner(status),
            "permission": format!("{:o}", status.mode),
            "stickyBit": status.mode & STICKY != 0,
        } })
    }

    pub fn snapshots(self, directory: &str, all: &'a [Snapshot]) -> Value {
        let snapshot = |it: &'a Snapshot| {
            json!({
                "deletionStatus": "ACTIVE",
                "dirStatus": self.status(&it.status),
                "fullPath": snapshot_path(directory, &it.status.name),
                "snapshotID": it.id,
            })
        };
        json!({ "SnapshotList": Vec::from_iter(all.iter().map(snapshot)) })
    }

    pub fn snapshottable(self, all: &'a [Snapshottable]) -> Value {
        let directory = |it: &'a Snapshottable| {
            json!({
                "dirStatus": self.status(&it.status),
                "parentFullPath": it.parent,
                "snapshotNumber": it.snapshots,
                "snapshotQuota": MAX_SNAPSHOTS,
            })
        };
        json!({ "SnapshottableDirectoryList": Vec::from_iter(all.iter().map(directory)) })
    }

    pub fn trash_root(self, path: &str, status: &'a Status) -> Value {
        json!({
            "access_time": status.accessed,
            "block_replication": 0,
            "blocksize": 0,
            "group": status.group,
            "isdir": status.is_directory(),
            "length": status.length,
            "modification_time": status.modified,
            "owner": self.owner(status),
            "path": path,
            "permission": format!("{:o}", status.mode),
        })
    }

    fn owner(self, status: &'a Status) -> &'a str {
        if status.owner.is_empty() { self.0 } else { &status.owner }
    }
}

pub fn snapshot_path(directory: &str, name: &str) -> String {
    path::child(&path::child(directory, SNAPSHOTS), name)
}

pub fn content_summary(summary: Summary) -> Value {
    json!({ "ContentSummary": {
        "directoryCount": summary.directories,
        "ecPolicy": if summary.directories == 0 { "Replicated" } else { "" },
        "fileCount": summary.files,
        "length": summary.length,
        "quota": -1,
        "spaceConsumed": summary.space,
        "spaceQuota": -1,
        "typeQuota": {},
    } })
}

pub fn quota_usage(summary: Summary) -> Value {
    json!({ "QuotaUsage": {
        "fileAndDirectoryCount": summary.files + summary.directories,
        "quota": -1,
        "spaceConsumed": summary.space,
        "spaceQuota": -1,
        "typeQuota": {},
    } })
}

pub fn differences(directory: &str, [from, to]: [&str; 2], all: &[Difference]) -> Value {
    let entry = |difference: &Difference| match difference {
        Difference::Modified(path) => json!({ "sourcePath": path, "type": "MODIFY" }),
        Difference::Created(path) => json!({ "sourcePath": path, "type": "CREATE" }),
        Difference::Deleted(path) => json!({ "sourcePath": path, "type": "DELETE" }),
        Difference::Renamed(old, new) => {
            json!({ "sourcePath": old, "targetPath": new, "type": "RENAME" })
        }
    };
    json!({ "SnapshotDiffReport": {
        "diffList": Vec::from_iter(all.iter().map(entry)),
        "fromSnapshot": from,
        "snapshotRoot": directory,
        "toSnapshot": to,
    } })
}

pub fn deleted(all: &[Deleted]) -> Value {
    let entry = |it: &Deleted| {
        json!({
            "deletionTime": it.time,
            "id": it.id,
            "length": it.status.length,
            "path": it.path,
            "type": kind(&it.status),
        })
    };
    json!({ "Deleted": Vec::from_iter(all.iter().map(entry)) })
}

fn kind(status: &Status) -> &'static str {
    match status.special {
        Some(Special::Symlink(_)) => "SYMLINK",
        _ if status.is_directory() => "DIRECTORY",
        _ => "FILE",
    }
}
