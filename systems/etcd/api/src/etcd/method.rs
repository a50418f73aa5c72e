//! The methods of the KV service, from the bytes of a request to those of its response.

use bytes::{BufMut, Bytes};
pub use grpc_codec::prefix::PREFIX_BYTES as MESSAGE_HEADER;
use prost::Message;
use store::etcd::{Command, Query, Reply};
use tonic::Status;

use super::etcdserverpb::{CompactionRequest, DeleteRangeRequest, PutRequest, RangeRequest};
use super::nested::{decode, decode_txn};
use super::{Error, Header, Limits, Request, compaction, delete_range, put, range, txn};

/// An operation of the replicated store.
type Operation = replica::Operation<Command, Query>;

/// A method of the KV service.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Method {
    /// Reads keys.
    Range,
    /// Writes one key.
    Put,
    /// Deletes keys.
    DeleteRange,
    /// Executes a transaction.
    Txn,
    /// Removes old revisions.
    Compact,
}

impl Method {
    /// All methods, in the order of their declaration.
    pub const ALL: [Method; 5] =
        [Method::Range, Method::Put, Method::DeleteRange, Method::Txn, Method::Compact];

    /// Returns the method with this path, unless it belongs to another service.
    pub fn from_path(path: &str) -> Option<Method> {
        Some(match path.strip_prefix("/etcdserverpb.KV/")? {
            "Range" => Method::Range,
            "Put" => Method::Put,
            "DeleteRange" => Method::DeleteRange,
            "Txn" => Method::Txn,
            "Compact" => Method::Compact,
            _ => return None,
        })
    }

    /// Decodes the message of a request, and converts it to an operation. Keys and values share the
    /// bytes of the message.
    ///
    /// # Errors
    /// Fails if the message is malformed or the request is invalid.
    pub fn operation(self, message: Bytes, limits: &Limits) -> Result<Operation, Status> {
        Ok(match self {
            Method::Range => query(range(decode::<RangeRequest>(message)?)?),
            Method::Put => Operation::Update(put(decode::<PutRequest>(message)?, limits)?),
            Method::DeleteRange => {
                Operation::Update(delete_range(decode::<DeleteRangeRequest>(message)?, limits)?)
            }
            Method::Txn => match txn(decode_txn(message)?, limits)? {
                Request::Command(command) => Operation::Update(command),
                Request::Query(query) => self::query(query),
            },
            Method::Compact => Operation::Update(compaction(decode::<CompactionRequest>(message)?)),
        })
    }

    /// Converts a reply to a response, and encodes it as a message with its header.
    ///
    /// # Errors
    /// Fails if the store refused the request.
    pub fn response(self, header: Header, reply: Reply) -> Result<Bytes, Error> {
        Ok(match self {
            Method::Range => encode(&header.range(reply)?),
            Method::Put => encode(&header.put(reply)?),
            Method::DeleteRange => encode(&header.delete_range(reply)?),
            Method::Txn => encode(&header.txn(reply)?),
            Method::Compact => encode(&header.compaction(reply)?),
        })
    }
}

/// Returns the operation that executes a query.
pub fn query(query: Query) -> Operation {
    match query.serializable() {
        true => Operation::LocalRead(query),
        false => Operation::Read(query),
    }
}

fn encode(message: &impl Message) -> Bytes {
    encode_start(message, &[], 0)
}

/// Encodes a message with its header and with further `fields` that are encoded already. The header
/// also counts the `following` bytes, which the caller sends afterwards.
pub(super) fn encode_start(message: &impl Message, fields: &[u8], following: usize) -> Bytes {
    let length = message.encoded_len() + fields.len();
    let mut bytes = Vec::with_capacity(MESSAGE_HEADER + length);
    bytes.put_u8(0); // Not compressed.
    bytes.put_u32((length + following) as u32);
    message.encode(&mut bytes).expect("The buffer has room for the message.");
    bytes.extend_from_slice(fields);
    bytes.into()
}
