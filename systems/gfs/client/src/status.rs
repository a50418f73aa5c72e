//! The descriptions of files, chunks and servers that a cluster returns.

use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize};

/// A file or a directory.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct FileStatus {
    /// The name in a listing. It is empty in the status of a path.
    #[serde(rename(deserialize = "pathSuffix"))]
    pub name: String,
    /// Whether it is a file or a directory.
    #[serde(rename = "type")]
    pub kind: FileType,
    /// A number that stays through renames, and that no other file ever gets.
    pub file_id: u64,
    /// The length in bytes.
    pub length: u64,
    /// The user who owns it.
    pub owner: String,
    /// Its group.
    pub group: String,
    /// The permission bits, such as `0o644`.
    #[serde(deserialize_with = "octal")]
    pub permission: u16,
    /// Whether it has an ACL beyond these bits.
    #[serde(rename(deserialize = "aclBit"), default)]
    pub has_acl: bool,
    /// Whether it is a directory that allows read-only snapshots.
    #[serde(rename(deserialize = "snapshotEnabled"), default)]
    pub allows_snapshots: bool,
    /// The time of the last change, in milliseconds since 1970.
    pub modification_time: u64,
    /// The time of the last access, in milliseconds since 1970.
    pub access_time: u64,
    /// The number of replicas that each chunk should have. It is 0 for a directory.
    pub replication: u8,
    /// The size of a full chunk in bytes. It is 0 for a directory.
    #[serde(rename(deserialize = "blockSize"))]
    pub chunk_size: u64,
    /// What it is, if it is neither a regular file nor a directory: `symlink:TARGET`, `fifo`,
    /// `socket`, `block:MAJOR:MINOR` or `character:MAJOR:MINOR`. Its kind is then a file, which has
    /// no bytes and cannot be opened.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub special: Option<String>,
    /// The number of its other names. They all have the same `file_id`.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub other_names: u32,
    /// The set-ID bits of its mode: 4 for the user, plus 2 for the group.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub set_id: u32,
}

impl FileStatus {
    /// Returns whether it is a directory.
    pub fn is_directory(&self) -> bool {
        self.kind == FileType::Directory
    }
}

/// The kinds of entries in a directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub enum FileType {
    /// A file, a symbolic link or a special file.
    #[serde(alias = "SYMLINK")]
    File,
    /// A directory.
    Directory,
}

/// A part of a file, and the servers that hold it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Chunk {
    /// The offset of its first byte in the file.
    pub start: u64,
    /// Its length in bytes.
    pub length: u64,
    /// Its number, which the paper calls the chunk handle.
    pub chunk: u64,
    /// Its version.
    pub version: String,
    /// The number of replicas that it should have.
    pub replication: u8,
    /// Whether it consists of zeros that were never written, and so needs no replica.
    pub is_hole: bool,
    /// The live servers with a current and sound replica.
    pub servers: Vec<u64>,
    /// The servers whose replica has failed a checksum.
    pub damaged: Vec<u64>,
}

/// A chunkserver.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Server {
    /// Its number among the members.
    pub node: u64,
    /// Its name.
    pub name: String,
    /// Its WebHDFS port, as `HOST:PORT`.
    pub address: String,
    /// Its rack.
    pub rack: String,
    /// Whether the master receives its heartbeats.
    pub is_alive: bool,
    /// Whether its replicas are being moved to other servers.
    pub is_draining: bool,
    /// The number of its replicas.
    pub chunks: u64,
    /// The size of its disk in bytes.
    pub capacity: u64,
    /// The free bytes of its disk.
    pub free: u64,
}

/// A file or a tree that was deleted, and is still kept.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Deleted {
    /// The number that tells it from others with the same path.
    pub id: u64,
    /// The path that it had.
    pub path: String,
    /// The time of the deletion, in milliseconds since 1970.
    pub deletion_time: u64,
    /// Whether it is a file or a directory.
    #[serde(rename = "type")]
    pub kind: FileType,
    /// The length in bytes.
    pub length: u64,
}

/// The totals of a tree.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Summary {
    /// The number of files.
    pub file_count: u64,
    /// The number of directories, its root included.
    pub directory_count: u64,
    /// The sum of the lengths of its files, in bytes.
    pub length: u64,
}

/// The part of an ACL that the permission bits do not show.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
pub struct Acl {
    /// Entries such as `user:reports:r-x` and `default:group::r--`.
    pub entries: Vec<String>,
}

fn is_zero(number: &u32) -> bool {
    *number == 0
}

fn octal<'de, D: Deserializer<'de>>(deserializer: D) -> Result<u16, D::Error> {
    u16::from_str_radix(&String::deserialize(deserializer)?, 8).map_err(D::Error::custom)
}
