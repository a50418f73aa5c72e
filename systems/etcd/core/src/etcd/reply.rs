//! The replies of the store.

use alloc::vec::Vec;
use core::fmt::{self, Display};

use bytes::Bytes;
use model::NodeId;
use replica::MemberError;
use serde::{Deserialize, Serialize};

use super::auth::AuthError;
use super::text::{List, Text};

/// The reply to a command or a query.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Reply {
    /// The reply to a range query.
    Range(RangeReply),
    /// The reply to a put.
    Put(PutReply),
    /// The reply to a delete.
    DeleteRange(DeleteRangeReply),
    /// The reply to a transaction.
    Txn(TxnReply),
    /// The reply to a compaction, with the current revision.
    Compact(i64),
    /// The reply to a request about a lease.
    Lease(LeaseReply),
    /// The ids of all leases.
    Leases {
        /// The current revision of the store.
        revision: i64,
        /// The ids, in order.
        ids: Vec<i64>,
    },
    /// The reply to a change of the members, with the number of the member.
    Member(NodeId),
    /// The reply to a change of the users and roles, with the current revision of the store.
    Auth(i64),
    /// The request was refused and changed nothing.
    Refused(Error),
}

/// A key-value pair at some revision.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct KeyValue {
    /// The key.
    pub key: Bytes,
    /// The value; empty if the query asked only for keys.
    pub value: Bytes,
    /// The revision that created the key.
    pub create_revision: i64,
    /// The revision that last wrote the key.
    pub mod_revision: i64,
    /// The number of writes since the key was created; 1 for a new key.
    pub version: i64,
    /// The lease that deletes the key when it expires; 0 for none.
    pub lease: i64,
}

/// The result of a range query.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct RangeReply {
    /// The current revision of the store, even if the query read an older one.
    pub revision: i64,
    /// The key-value pairs, in the requested order.
    pub kvs: Vec<KeyValue>,
    /// Whether the range contains more keys than the limit allows.
    pub more: bool,
    /// The number of keys in the range, regardless of limit and filters.
    pub count: i64,
}

/// The result of a put.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct PutReply {
    /// The revision of the write.
    pub revision: i64,
    /// The previous key-value pair, if it was requested and existed.
    pub prev_kv: Option<KeyValue>,
}

/// The result of a delete.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct DeleteRangeReply {
    /// The revision of the delete, or the current one if nothing was deleted.
    pub revision: i64,
    /// The number of deleted keys.
    pub deleted: i64,
    /// The deleted key-value pairs, if they were requested.
    pub prev_kvs: Vec<KeyValue>,
}

/// The result of a transaction.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct TxnReply {
    /// The revision of its writes, or the current one if it wrote nothing. It is 0 for a nested
    /// transaction, as in etcd.
    pub revision: i64,
    /// Whether all comparisons held.
    pub succeeded: bool,
    /// The replies to the operations of the executed branch, in order.
    pub responses: Vec<OperationReply>,
}

/// The reply to an operation of a transaction.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum OperationReply {
    /// The reply to a range query.
    Range(RangeReply),
    /// The reply to a put.
    Put(PutReply),
    /// The reply to a delete.
    DeleteRange(DeleteRangeReply),
    /// The reply to a nested transaction.
    Txn(TxnReply),
}

/// The result of a request about a lease.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct LeaseReply {
    /// The current revision of the store.
    pub revision: i64,
    /// The lease.
    pub id: i64,
    /// The time that it has left, in seconds. If there is no such lease, this is 0 for one that was
    /// to be prolonged, and -1 for one whose time was asked, as in etcd.
    pub ttl: i64,
    /// The time for which it was granted, if its time was asked.
    pub granted_ttl: i64,
    /// Its keys, if they were asked.
    pub keys: Vec<Bytes>,
}

/// The reason why a request was refused. It is the same on every node.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Error {
    /// A key is empty.
    EmptyKey,
    /// A put asks to keep the current value or lease of a key that does not exist.
    KeyNotFound,
    /// A put contains a value, but also asks to keep the current one.
    ValueProvided,
    /// A put contains a lease, but also asks to keep the current one.
    LeaseProvided,
    /// The lease does not exist.
    LeaseNotFound,
    /// Another lease has the same id.
    LeaseExists,
    /// A lease cannot last that long.
    LeaseTooLong,
    /// A transaction has too many comparisons or operations, or is nested too deeply.
    TooManyOperations,
    /// A transaction writes a key twice.
    DuplicateKey,
    /// The requested revision was compacted.
    Compacted,
    /// The requested revision is in the future.
    FutureRevision,
    /// A query contains a write.
    WriteInQuery,
    /// A change of the members was refused.
    Member(MemberError),
    /// A change of the users and roles was refused, or the user lacks a permission.
    Auth(AuthError),
    /// The reply would take too much memory.
    ReplyTooLarge,
    /// An earlier command with the same idempotency key has taken effect, but its reply was too
    /// large to keep.
    ReplyNotKept,
    /// The store has no room for another idempotency key.
    TooManyRequests,
}

impl core::error::Error for Error {}

impl Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::EmptyKey => "key is not provided",
            Self::KeyNotFound => "key not found",
            Self::ValueProvided => "value is provided",
            Self::LeaseProvided => "lease is provided",
            Self::LeaseNotFound => "requested lease not found",
            Self::LeaseExists => "lease already exists",
            Self::LeaseTooLong => "too large lease TTL",
            Self::TooManyOperations => "too many operations in txn request",
            Self::DuplicateKey => "duplicate key given in txn request",
            Self::Compacted => "mvcc: required revision has been compacted",
            Self::FutureRevision => "mvcc: required revision is a future revision",
            Self::WriteInQuery => "write in a read-only request",
            Self::ReplyTooLarge => "the response is too large; read fewer keys at once",
            Self::ReplyNotKept => "the request has taken effect, but its response was not kept",
            Self::TooManyRequests => "too many requests",
            Self::Member(error) => return error.fmt(f),
            Self::Auth(error) => return error.fmt(f),
        })
    }
}

impl Display for Reply {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Range(range) => range.fmt(f),
            Self::Put(put) => put.fmt(f),
            Self::DeleteRange(delete) => delete.fmt(f),
            Self::Txn(txn) => txn.fmt(f),
            Self::Compact(revision) => write!(f, "Compacted rev={revision}"),
            Self::Lease(lease) => lease.fmt(f),
            Self::Leases { revision, ids } => write!(f, "Leases rev={revision} {ids:?}"),
            Self::Member(node) => write!(f, "Member {node}"),
            Self::Auth(revision) => write!(f, "Users changed rev={revision}"),
            Self::Refused(error) => write!(f, "Refused: {error}"),
        }
    }
}

impl Display for OperationReply {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Range(range) => range.fmt(f),
            Self::Put(put) => put.fmt(f),
            Self::DeleteRange(delete) => delete.fmt(f),
            // Only the lengths: nested lists would not fit into one short line.
            Self::Txn(TxnReply { succeeded, responses, .. }) => {
                let branch = if *succeeded { "then" } else { "else" };
                write!(f, "Done {branch} {}", responses.len())
            }
        }
    }
}

impl Display for LeaseReply {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Lease {} rev={} {} s", self.id, self.revision, self.ttl)?;
        if !self.keys.is_empty() {
            write!(f, ", {} keys", self.keys.len())?;
        }
        Ok(())
    }
}

impl Display for KeyValue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}={}@{}", Text(&self.key), Text(&self.value), self.mod_revision)
    }
}

impl Display for RangeReply {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let more = if self.more { " more" } else { "" };
        write!(f, "Read rev={} count={} {}{more}", self.revision, self.count, List(&self.kvs))
    }
}

impl Display for PutReply {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Written rev={}", self.revision)?;
        match &self.prev_kv {
            Some(kv) => write!(f, " prev={kv}"),
            None => Ok(()),
        }
    }
}

impl Display for DeleteRangeReply {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Deleted rev={} count={}", self.revision, self.deleted)?;
        match &self.prev_kvs[..] {
            [] => Ok(()),
            kvs => write!(f, " prev={}", List(kvs)),
        }
    }
}

impl Display for TxnReply {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let branch = if self.succeeded { "then" } else { "else" };
        write!(f, "Done rev={} {branch} {}", self.revision, List(&self.responses))
    }
}
