//! Transactions and their results in the messages of etcd's API.

use bigtable::database::{Comparison, Operation, StoredKey, Transacted, Transaction};
use bytes::Bytes;
use store_client::mvccpb::KeyValue;
use store_client::pb;
use store_client::pb::compare::{CompareResult, CompareTarget, TargetUnion};
use store_client::pb::request_op::Request;
use store_client::pb::response_op::Response;

pub fn encode(transaction: Transaction) -> pb::TxnRequest {
    pb::TxnRequest {
        compare: transaction.comparisons.into_iter().map(encode_comparison).collect(),
        success: transaction.operations.into_iter().map(encode_operation).collect(),
        failure: Vec::new(),
    }
}

pub fn decode(mut response: pb::TxnResponse) -> Transacted {
    let keys = match response.responses.pop().and_then(|it| it.response) {
        Some(Response::ResponseRange(range)) => range.kvs.into_iter().map(decode_key).collect(),
        _ => Vec::new(),
    };
    let revision = response.header.map_or(0, |header| header.revision as u64);
    Transacted { has_succeeded: response.succeeded, revision, keys }
}

fn encode_comparison(comparison: Comparison) -> pb::Compare {
    let (key, target, operand) = match comparison {
        Comparison::Revision(key, revision) => {
            (key, CompareTarget::Mod, TargetUnion::ModRevision(revision as i64))
        }
        Comparison::Value(key, value) => (key, CompareTarget::Value, TargetUnion::Value(value)),
    };
    pb::Compare {
        result: CompareResult::Equal.into(),
        target: target.into(),
        key: key.into(),
        range_end: Bytes::new(),
        target_union: Some(operand),
    }
}

fn encode_operation(operation: Operation) -> pb::RequestOp {
    let range = |key: String, range_end: Vec<u8>| {
        let (key, range_end) = (key.into(), range_end.into());
        Request::RequestRange(pb::RangeRequest { key, range_end, ..Default::default() })
    };
    let request = match operation {
        Operation::Get(key) => range(key, Vec::new()),
        Operation::GetPrefix(prefix) => {
            // No byte of UTF-8 is 255, so every key with the prefix is below this.
            let end = [prefix.as_bytes(), &[u8::MAX]].concat();
            range(prefix, end)
        }
        Operation::Put(key, value, lease) => {
            let (key, lease) = (key.into(), lease.unwrap_or(0));
            Request::RequestPut(pb::PutRequest { key, value, lease, ..Default::default() })
        }
        Operation::Nested(inner) => Request::RequestTxn(encode(inner)),
    };
    pb::RequestOp { request: Some(request) }
}

fn decode_key(key: KeyValue) -> StoredKey {
    StoredKey {
        name: String::from_utf8_lossy(&key.key).into(),
        // A slice would keep the whole buffer of the connection alive.
        value: Bytes::copy_from_slice(&key.value),
        revision: key.mod_revision as u64,
        version: key.version as u64,
        lease: (key.lease != 0).then_some(key.lease),
    }
}
