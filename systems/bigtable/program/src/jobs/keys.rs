//! The parts of transactions of the lock service.

use api::etcd::etcdserverpb as pb;
use api::etcd::etcdserverpb::compare::{CompareResult, CompareTarget, TargetUnion};
use api::etcd::etcdserverpb::request_op::Request;
use api::etcd::etcdserverpb::response_op::Response;
use api::etcd::mvccpb::KeyValue;
use bytes::Bytes;

/// Returns a transaction that does nothing if a comparison fails.
pub fn transaction(compare: Vec<pb::Compare>, operations: Vec<Request>) -> pb::TxnRequest {
    let success = operations.into_iter().map(|it| pb::RequestOp { request: Some(it) }).collect();
    pb::TxnRequest { compare, success, failure: Vec::new() }
}

/// Compares the revision of a key's last change. It is 0 if the key does not exist.
pub fn has_revision(key: &str, revision: u64) -> pb::Compare {
    equals(key, CompareTarget::Mod, TargetUnion::ModRevision(revision as i64))
}

pub fn has_value(key: &str, value: &str) -> pb::Compare {
    equals(key, CompareTarget::Value, TargetUnion::Value(bytes(value)))
}

pub fn get(key: &str) -> Request {
    Request::RequestRange(pb::RangeRequest { key: bytes(key), ..Default::default() })
}

/// Reads all keys with a prefix, which is not empty.
pub fn get_prefix(prefix: &str) -> Request {
    // No byte of UTF-8 is 255, so every key with the prefix is below this.
    let range_end = [prefix.as_bytes(), &[u8::MAX]].concat().into();
    Request::RequestRange(pb::RangeRequest { key: bytes(prefix), range_end, ..Default::default() })
}

/// Writes a key. It ends with the lease, unless that is 0.
pub fn put(key: &str, value: impl Into<Bytes>, lease: i64) -> Request {
    let (key, value) = (bytes(key), value.into());
    Request::RequestPut(pb::PutRequest { key, value, lease, ..Default::default() })
}

/// Returns the revision of the whole store after a transaction.
pub fn revision_of(response: &pb::TxnResponse) -> u64 {
    response.header.as_ref().map_or(0, |header| header.revision as u64)
}

/// Returns the keys that the last operation of a transaction has read.
pub fn last_read(mut response: pb::TxnResponse) -> Vec<KeyValue> {
    match response.responses.pop().and_then(|it| it.response) {
        Some(Response::ResponseRange(range)) => range.kvs,
        _ => Vec::new(),
    }
}

fn equals(key: &str, target: CompareTarget, operand: TargetUnion) -> pb::Compare {
    pb::Compare {
        result: CompareResult::Equal.into(),
        target: target.into(),
        key: bytes(key),
        range_end: Bytes::new(),
        target_union: Some(operand),
    }
}

fn bytes(text: &str) -> Bytes {
    Bytes::copy_from_slice(text.as_bytes())
}
