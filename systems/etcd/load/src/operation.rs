//! The requests that clients can repeat in a measurement.

use std::fmt::{self, Display};

use api::etcd::etcdserverpb::compare::{CompareResult, CompareTarget, TargetUnion};
use api::etcd::etcdserverpb::request_op::Request;
use api::etcd::etcdserverpb::{
    Compare, DeleteRangeRequest, PutRequest, RangeRequest, RequestOp, TxnRequest,
};
use bytes::Bytes;
use prost::Message;

/// The beginning of all keys that are written. They are deleted in the end.
const PREFIX: &str = "synod-bench/";

/// The number of keys that one request deletes. Millions would exceed its time limit.
const DELETED_AT_ONCE: u64 = 100_000;

/// The keys that a range has.
const RANGE: u64 = 100;
const LARGE_RANGE: u64 = 10_000;

/// A request that clients repeat with random keys.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Operation {
    /// Writes a key.
    Put,
    /// Reads a key, linearizably.
    Get,
    /// Reads a key from the state of the node that is asked, which may be old.
    LocalGet,
    /// Reads 100 keys, linearizably.
    Range,
    /// Reads the first 10,000 keys, linearizably.
    LargeRange,
    /// Compares the version of a key, and writes it.
    Txn,
}

impl Operation {
    /// All operations.
    pub const ALL: [Operation; 6] = [
        Operation::Put,
        Operation::Get,
        Operation::LocalGet,
        Operation::Range,
        Operation::LargeRange,
        Operation::Txn,
    ];

    /// Returns the name of the operation.
    pub fn name(self) -> &'static str {
        match self {
            Operation::Put => "put",
            Operation::Get => "get",
            Operation::LocalGet => "local-get",
            Operation::Range => "range",
            Operation::LargeRange => "large-range",
            Operation::Txn => "txn",
        }
    }

    /// Returns the method and the message of a request.
    pub(crate) fn request(self, number: u64, value: &Bytes) -> (&'static str, Vec<u8>) {
        let put = || PutRequest { key: key(number), value: value.clone(), ..<_>::default() };
        let get = RangeRequest { key: key(number), ..RangeRequest::default() };
        match self {
            Operation::Put => ("Put", put().encode_to_vec()),
            Operation::Get => ("Range", get.encode_to_vec()),
            Operation::LocalGet => {
                ("Range", RangeRequest { serializable: true, ..get }.encode_to_vec())
            }
            Operation::Range => {
                let range_end = key(number.saturating_add(RANGE));
                ("Range", RangeRequest { range_end, ..get }.encode_to_vec())
            }
            Operation::LargeRange => {
                let range = RangeRequest { key: key(0), range_end: key(LARGE_RANGE), ..get };
                ("Range", range.encode_to_vec())
            }
            Operation::Txn => {
                let compare = Compare {
                    result: CompareResult::Greater as i32,
                    target: CompareTarget::Version as i32,
                    key: key(number),
                    target_union: Some(TargetUnion::Version(0)),
                    ..Compare::default()
                };
                let success = vec![RequestOp { request: Some(Request::RequestPut(put())) }];
                let txn = TxnRequest { compare: vec![compare], success, failure: Vec::new() };
                ("Txn", txn.encode_to_vec())
            }
        }
    }

    /// Returns the methods and the messages of requests that delete all keys.
    pub(crate) fn clean(keys: u64) -> impl Iterator<Item = (&'static str, Vec<u8>)> {
        (0..keys.max(1)).step_by(DELETED_AT_ONCE as usize).map(move |first| {
            let end = first + DELETED_AT_ONCE;
            // The byte after the last one of the prefix ends the last range.
            let range_end = if end < keys { key(end) } else { PREFIX.replace('/', "0").into() };
            let request = DeleteRangeRequest { key: key(first), range_end, prev_kv: false };
            ("DeleteRange", request.encode_to_vec())
        })
    }
}

pub(crate) fn key(number: u64) -> Bytes {
    format!("{PREFIX}{number:010}").into()
}

impl Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}
