//! The buckets of etcd's database, and the format of their rows.

use api::etcd::authpb;
use prost::Message;

/// Every version of every key, by revision.
pub const KEYS: &[u8] = b"key";
pub const LEASES: &[u8] = b"lease";
pub const USERS: &[u8] = b"authUsers";
pub const ROLES: &[u8] = b"authRoles";

pub const AUTH: &[u8] = b"auth";
pub const AUTH_ENABLED: &[u8] = b"authEnabled";
pub const AUTH_REVISION: &[u8] = b"authRevision";

pub const META: &[u8] = b"meta";
/// The last entry of the log that a member of etcd has applied.
pub const APPLIED_INDEX: &[u8] = b"consistent_index";
pub const FINISHED_COMPACTION: &[u8] = b"finishedCompactRev";
pub const SCHEDULED_COMPACTION: &[u8] = b"scheduledCompactRev";

/// The buckets that describe a cluster. A restore founds another one, so it needs none of them.
pub const CLUSTER_BUCKETS: [&[u8]; 4] = [b"alarm", b"cluster", b"members", b"members_removed"];

/// Everything that etcd has no place for. etcd keeps this bucket, and ignores it.
pub const OWN: &[u8] = b"synod";
pub const OWN_SECRET: &[u8] = b"secret";
pub const OWN_VERSION: &[u8] = b"version";

/// The version of Synod's backups. `earlier_formats` reads those of version 1.
pub const VERSION: u64 = 2;

/// The byte after the revision of a deletion.
pub const TOMBSTONE: u8 = b't';

/// The hash in the store that fits no password.
pub const UNUSABLE_HASH: &str = "!";

/// The type of a permission that permits nothing: etcd stores any number.
pub const NO_PERMISSION: i32 = 3;

#[derive(Clone, PartialEq, Message)]
pub struct LeaseRow {
    #[prost(int64, tag = "1")]
    pub id: i64,
    #[prost(int64, tag = "2")]
    pub ttl: i64,
}

#[derive(Clone, PartialEq, Message)]
pub struct UserRow {
    #[prost(string, tag = "1")]
    pub name: String,
    #[prost(bytes = "vec", tag = "2")]
    pub password: Vec<u8>,
    #[prost(string, repeated, tag = "3")]
    pub roles: Vec<String>,
    #[prost(message, optional, tag = "4")]
    pub options: Option<authpb::UserAddOptions>,
}

#[derive(Clone, PartialEq, Message)]
pub struct RoleRow {
    #[prost(string, tag = "1")]
    pub name: String,
    #[prost(message, repeated, tag = "2")]
    pub permissions: Vec<authpb::Permission>,
}

/// Encodes a revision and an index within it, so that they sort as bytes.
pub fn encode_revision(revision: i64, index: i64) -> Vec<u8> {
    [&revision.to_be_bytes()[..], b"_", &index.to_be_bytes()].concat()
}

/// Returns the revision, the index within it, and whether they belong to a deletion.
pub fn decode_revision(bytes: &[u8]) -> Option<(i64, i64, bool)> {
    let (revision, rest) = bytes.split_first_chunk()?;
    let (index, rest) = rest.strip_prefix(b"_")?.split_first_chunk()?;
    let (revision, index) = (i64::from_be_bytes(*revision), i64::from_be_bytes(*index));
    let is_valid = revision >= 0 && index >= 0 && matches!(rest, [] | [TOMBSTONE]);
    is_valid.then_some((revision, index, !rest.is_empty()))
}
