//! The two sides of a session: the map below it, and the client above it.

use std::time::Duration;

use bytes::Bytes;
use spanner_keys::{Refusal, Request, Response, Timestamp, TransactionNumber};
use spanner_values::{Report, Result};

use crate::{Encoding, Task, TemporaryFiles};

/// The transactional map, and the rest of a node's environment.
pub trait Map: Send + Sync {
    /// Makes a call. Once its task was polled, the call comes before any later [`Map::abort`]. A
    /// session that is cancelled drops the task.
    fn call(&self, request: Request) -> Task<'_, Result<Response, Refusal>>;
    /// Sends [`Request::Abort`], and does not wait for the response.
    fn abort(&self, number: TransactionNumber);
    /// Returns the node's own clock, for `now()` and the ages of transactions.
    fn now(&self) -> Timestamp;
    /// Returns the time for which an old version stays readable.
    fn retention(&self) -> Duration {
        Duration::from_secs(60)
    }
    /// Returns why statements must not add data now.
    fn lack_of_room(&self) -> Option<String> {
        None
    }
    /// Returns whether the cluster still has version 5, so that a node may run that release.
    fn is_upgrading(&self) -> bool {
        false
    }
    /// Returns the place for temporary files. Without one, a statement must fit into its memory.
    fn temporary_files(&self) -> Option<&dyn TemporaryFiles> {
        None
    }
    /// Returns the verifier of SCRAM for a password, or for a text that is a verifier already.
    fn password_verifier(&self, _password: &str) -> Option<String> {
        None
    }
    /// Returns whether the node's users file has a user, whose role's password it then overrides.
    fn lists_user(&self, _user: &str) -> bool {
        false
    }
    /// Returns the number of this node.
    fn node(&self) -> u16 {
        0
    }
    /// Returns the numbers of the other members, or `None` if it cannot tell now.
    fn peers(&self) -> Task<'_, Option<Vec<u16>>> {
        Box::pin(async { Some(Vec::new()) })
    }
    /// Passes a question to [`Database::answer`](crate::Database::answer) at another node.
    fn ask(&self, _node: u16, _question: Vec<u8>) -> Task<'_, Option<Vec<u8>>> {
        Box::pin(async { None })
    }
    /// Returns random bits.
    fn random(&self) -> u64;
    /// Waits.
    fn sleep(&self, time: Duration) -> Task<'_, ()>;
}

/// The connection of a session.
pub trait Client: Send {
    /// Appends a message to the connection's buffer.
    fn send(&mut self, message: Message<'_>);
    /// Sets the encoding for the strings of further messages. Rows and CopyData have it already.
    fn set_encoding(&mut self, _encoding: Encoding) {}
    /// Writes the buffer. A session calls it after about 64 KiB, and before it waits for COPY.
    fn flush(&mut self) -> Task<'_, Result<()>>;
    /// Returns the next CopyData, or `None` at CopyDone. CopyFail is an error.
    fn receive(&mut self) -> Task<'_, Result<Option<Bytes>>>;
}

/// A message of PostgreSQL's protocol that a statement causes.
#[derive(Clone, Copy, Debug)]
pub enum Message<'a> {
    /// RowDescription. Only a simple query sends it.
    Columns(&'a [Column]),
    /// The body of a DataRow: the number of fields, and each with its length.
    Row(&'a [u8]),
    /// CommandComplete, with its tag.
    Complete(&'a str),
    /// EmptyQueryResponse.
    Empty,
    /// PortalSuspended.
    Suspended,
    /// NoticeResponse, with a severity such as `NOTICE` or `WARNING`.
    Notice(&'static str, &'a Report),
    /// CopyInResponse for this number of columns, and whether they are binary.
    CopyIn(u16, bool),
    /// CopyOutResponse for this number of columns, and whether they are binary.
    CopyOut(u16, bool),
    /// CopyData.
    CopyData(&'a [u8]),
    /// CopyDone.
    CopyDone,
    /// NotificationResponse.
    Notification {
        /// The session that has sent it.
        process_id: i32,
        /// Its channel.
        channel: &'a str,
        /// Its text.
        payload: &'a str,
    },
}

/// A field of a RowDescription.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Column {
    /// Its name.
    pub name: String,
    /// The OID of the table that it comes from, or 0.
    pub table: u32,
    /// Its number in that table, or 0.
    pub number: i16,
    /// The OID of its type.
    pub type_oid: u32,
    /// The size of its type, or -1.
    pub type_size: i16,
    /// The modifier of its type, or -1.
    pub type_modifier: i32,
    /// 0 for text, 1 for binary.
    pub format: i16,
}

/// The status in ReadyForQuery.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Status {
    /// `I`: outside a transaction block.
    Idle,
    /// `T`: inside one.
    InTransaction,
    /// `E`: inside one that has failed.
    Failed,
}

/// The limits of memory, in bytes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Limits {
    /// The rows that one statement holds for sorts, joins, groups and results.
    pub statement_bytes: usize,
    /// The writes that one transaction buffers.
    pub transaction_bytes: usize,
    /// Both, over all sessions of the node.
    pub node_bytes: usize,
}

impl Default for Limits {
    /// A million rows of pgbench count about 200 MB as writes, and twice that in a sort.
    fn default() -> Self {
        Self { statement_bytes: 1 << 30, transaction_bytes: 1 << 30, node_bytes: 4 << 30 }
    }
}
