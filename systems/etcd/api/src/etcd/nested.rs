//! Decodes transactions that are nested too deeply for `prost`, which stops after fifty.
//!
//! Each level is decoded by itself, with the transactions in it left as bytes.

use bytes::Bytes;
use prost::{Message, Oneof};
use store::etcd::Error as StoreError;
use tonic::Status;

use super::Error;
use super::etcdserverpb::request_op::Request;
use super::etcdserverpb::{
    Compare, DeleteRangeRequest, PutRequest, RangeRequest, RequestOp, TxnRequest,
};

/// The number of transactions that may be nested in each other, as in the store.
const MAX_NESTING: usize = 128;

/// The number of messages that may be nested in each other: two for each transaction, and two for
/// a response with its header or its pairs.
pub const MAX_MESSAGE_DEPTH: usize = 2 * MAX_NESTING + 2;

/// Decodes a message.
pub fn decode<M: Message + Default>(message: Bytes) -> Result<M, Status> {
    let malformed = |error| Status::internal(format!("grpc: error unmarshalling request: {error}"));
    M::decode(message).map_err(malformed)
}

/// Decodes a transaction.
pub fn decode_txn(message: Bytes) -> Result<TxnRequest, Status> {
    TxnRequest::decode(message.clone()).or_else(|_| decode_levels(message, MAX_NESTING))
}

fn decode_levels(message: Bytes, levels: usize) -> Result<TxnRequest, Status> {
    let levels = levels.checked_sub(1).ok_or(Error::Refused(StoreError::TooManyOperations))?;
    let Level { compare, success, failure } = decode(message)?;
    let branch = |operations: Vec<LevelOperation>| {
        let mut branch = Vec::with_capacity(operations.len());
        for operation in operations {
            let request = match operation.request {
                Some(LevelRequest::Range(range)) => Some(Request::RequestRange(range)),
                Some(LevelRequest::Put(put)) => Some(Request::RequestPut(put)),
                Some(LevelRequest::Delete(delete)) => Some(Request::RequestDeleteRange(delete)),
                Some(LevelRequest::Txn(txn)) => {
                    Some(Request::RequestTxn(decode_levels(txn, levels)?))
                }
                None => None,
            };
            branch.push(RequestOp { request });
        }
        Ok::<_, Status>(branch)
    };
    Ok(TxnRequest { compare, success: branch(success)?, failure: branch(failure)? })
}

/// One level of a [`TxnRequest`].
#[derive(Message)]
struct Level {
    #[prost(message, repeated, tag = "1")]
    compare: Vec<Compare>,
    #[prost(message, repeated, tag = "2")]
    success: Vec<LevelOperation>,
    #[prost(message, repeated, tag = "3")]
    failure: Vec<LevelOperation>,
}

#[derive(Message)]
struct LevelOperation {
    #[prost(oneof = "LevelRequest", tags = "1, 2, 3, 4")]
    request: Option<LevelRequest>,
}

#[derive(Oneof)]
enum LevelRequest {
    #[prost(message, tag = "1")]
    Range(RangeRequest),
    #[prost(message, tag = "2")]
    Put(PutRequest),
    #[prost(message, tag = "3")]
    Delete(DeleteRangeRequest),
    #[prost(bytes = "bytes", tag = "4")]
    Txn(Bytes),
}
