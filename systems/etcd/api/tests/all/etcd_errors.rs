//! Tests of the exact errors that clients receive, and of invalid requests.

use api::etcd::etcdserverpb as pb;
use api::etcd::{self, Error, Limits, Request};
use bytes::Bytes;
use prost::Message;
use store::etcd::{Error as StoreError, Operand, Query};
use tonic::{Code, Status};

fn bytes(text: &'static str) -> Bytes {
    Bytes::from_static(text.as_bytes())
}

fn put(key: &'static str) -> pb::RequestOp {
    let request = pb::PutRequest { key: bytes(key), ..Default::default() };
    pb::RequestOp { request: Some(pb::request_op::Request::RequestPut(request)) }
}

fn read(key: &'static str) -> pb::RequestOp {
    let request = pb::RangeRequest { key: bytes(key), ..Default::default() };
    pb::RequestOp { request: Some(pb::request_op::Request::RequestRange(request)) }
}

fn nested_txn(txn: pb::TxnRequest) -> pb::RequestOp {
    pb::RequestOp { request: Some(pb::request_op::Request::RequestTxn(txn)) }
}

fn then(success: Vec<pb::RequestOp>) -> pb::TxnRequest {
    pb::TxnRequest { success, ..Default::default() }
}

fn nested(depth: usize) -> pb::TxnRequest {
    (1..depth).fold(then(vec![put("a")]), |txn, _| then(vec![nested_txn(txn)]))
}

fn refused<T>(error: StoreError) -> Result<T, Error> {
    Err(Error::Refused(error))
}

#[test]
fn every_error_has_the_code_and_text_of_etcd() {
    use Code::*;
    use Error::*;
    use StoreError::*;
    let cases = [
        (Refused(EmptyKey), InvalidArgument, "key is not provided"),
        (Refused(KeyNotFound), InvalidArgument, "key not found"),
        (Refused(ValueProvided), InvalidArgument, "value is provided"),
        (Refused(LeaseProvided), InvalidArgument, "lease is provided"),
        (Refused(LeaseNotFound), NotFound, "requested lease not found"),
        (Refused(TooManyOperations), InvalidArgument, "too many operations in txn request"),
        (Refused(DuplicateKey), InvalidArgument, "duplicate key given in txn request"),
        (Refused(Compacted), OutOfRange, "mvcc: required revision has been compacted"),
        (Refused(FutureRevision), OutOfRange, "mvcc: required revision is a future revision"),
        (InvalidSortOption, InvalidArgument, "invalid sort option"),
        (RequestTooLarge, InvalidArgument, "request is too large"),
        (Error::TooManyRequests, ResourceExhausted, "too many requests"),
        (NoSpace, ResourceExhausted, "mvcc: database space exceeded"),
        (NoLeader, Unavailable, "no leader"),
        (NotLeader, FailedPrecondition, "not leader"),
        (LeaderChanged, Unavailable, "leader changed"),
        (Stopped, Unavailable, "server stopped"),
        (TimedOut, Unavailable, "request timed out"),
        (
            TimedOutLeaderFailed,
            Unavailable,
            "request timed out, possibly due to previous leader failure",
        ),
        (TimedOutConnectionLost, Unavailable, "request timed out, possibly due to connection lost"),
        (
            TimedOutCatchingUp,
            Unavailable,
            "request timed out, waiting for the applied index took too long",
        ),
        (Unhealthy, Unavailable, "unhealthy cluster"),
        (Corrupt, DataLoss, "corrupt cluster"),
        (NotSupportedForLearner, FailedPrecondition, "rpc not supported for learner"),
    ];
    for (error, code, text) in cases {
        let status = Status::from(error);
        assert_eq!((status.code(), status.message()), (code, &*format!("etcdserver: {text}")));
    }
}

#[test]
fn ranges_with_an_empty_key_or_an_unknown_order_are_refused() {
    let request = || pb::RangeRequest { key: bytes("a"), ..Default::default() };
    assert_eq!(etcd::range(Default::default()), refused(StoreError::EmptyKey));
    for unknown in [-1, 3, i32::MAX] {
        let order = pb::RangeRequest { sort_order: unknown, ..request() };
        assert_eq!(etcd::range(order), Err(Error::InvalidSortOption));
    }
    let target = pb::RangeRequest { sort_target: 5, ..request() };
    assert_eq!(etcd::range(target), Err(Error::InvalidSortOption));
    let both = pb::RangeRequest { sort_target: 5, ..Default::default() };
    assert_eq!(etcd::range(both), refused(StoreError::EmptyKey), "The key is checked first.");
}

#[test]
fn writes_without_a_key_or_with_contradictory_flags_are_refused() {
    let request = || pb::PutRequest { key: bytes("a"), value: bytes("b"), ..Default::default() };
    assert_eq!(etcd::put(Default::default(), &Limits::USUAL), refused(StoreError::EmptyKey));
    let value = pb::PutRequest { ignore_value: true, ..request() };
    assert_eq!(etcd::put(value, &Limits::USUAL), refused(StoreError::ValueProvided));
    let lease = pb::PutRequest { ignore_lease: true, lease: 1, ..request() };
    assert_eq!(etcd::put(lease, &Limits::USUAL), refused(StoreError::LeaseProvided));
    assert_eq!(
        etcd::delete_range(Default::default(), &Limits::USUAL),
        refused(StoreError::EmptyKey)
    );
}

#[test]
fn a_transaction_is_refused_for_its_first_error() {
    let empty = pb::RequestOp { request: None };
    let cases = [
        (vec![put("a"), empty.clone()], StoreError::KeyNotFound),
        (vec![empty.clone(), put("")], StoreError::KeyNotFound),
        (vec![put(""), empty.clone()], StoreError::EmptyKey),
        (vec![read(""), put("a")], StoreError::EmptyKey),
        (vec![put("a"), put("a")], StoreError::DuplicateKey),
        (vec![put("a"), put("a"), empty.clone()], StoreError::KeyNotFound),
        (vec![empty; 129], StoreError::TooManyOperations),
        (vec![nested_txn(then(vec![put("")]))], StoreError::EmptyKey),
    ];
    for (branch, error) in cases {
        assert_eq!(etcd::txn(then(branch.clone()), &Limits::USUAL), refused(error));
        let failure = pb::TxnRequest { failure: branch, ..Default::default() };
        assert_eq!(etcd::txn(failure, &Limits::USUAL), refused(error));
    }
    let compare = pb::Compare { result: 9, ..Default::default() };
    let txn = pb::TxnRequest { compare: vec![compare], ..Default::default() };
    assert_eq!(etcd::txn(txn, &Limits::USUAL), refused(StoreError::EmptyKey));
}

#[test]
fn unknown_comparisons_are_refused() {
    let convert = |compare| {
        let txn = pb::TxnRequest { compare: vec![compare], ..Default::default() };
        etcd::txn(txn, &Limits::USUAL)
    };
    let known = || pb::Compare { key: bytes("a"), ..Default::default() };
    assert!(convert(known()).is_ok());
    for unknown in [-1, 4, i32::MIN] {
        let compare = pb::Compare { result: unknown, ..known() };
        assert_eq!(convert(compare), Err(Error::InvalidCompare));
    }
    let compare = pb::Compare { target: 5, ..known() };
    assert_eq!(convert(compare), Err(Error::InvalidCompare));
    let status = Status::from(Error::InvalidCompare);
    assert_eq!(status.code(), Code::InvalidArgument);
}

#[test]
fn an_operand_that_does_not_match_its_target_counts_as_0_or_empty() {
    let operand = |target, target_union| {
        let compare = pb::Compare { key: bytes("a"), target, target_union, ..Default::default() };
        let txn = pb::TxnRequest { compare: vec![compare], ..Default::default() };
        match etcd::txn(txn, &Limits::USUAL) {
            Ok(Request::Query(Query::Txn(txn))) => txn.compare[0].operand.clone(),
            other => panic!("{other:?}"),
        }
    };
    let five = || Some(pb::compare::TargetUnion::Lease(5));
    assert_eq!(operand(0, five()), Operand::Version(0));
    assert_eq!(operand(1, five()), Operand::Create(0));
    assert_eq!(operand(2, five()), Operand::Mod(0));
    assert_eq!(operand(3, None), Operand::Value(Bytes::new()));
    assert_eq!(operand(4, None), Operand::Lease(0));
}

#[test]
fn nesting_is_limited_by_the_number_of_operations() {
    assert!(etcd::txn(nested(128), &Limits::USUAL).is_ok());
    assert_eq!(etcd::txn(nested(129), &Limits::USUAL), refused(StoreError::TooManyOperations));
    assert_eq!(etcd::txn(nested(2000), &Limits::USUAL), refused(StoreError::TooManyOperations));
    // The decoder of received messages has a lower limit.
    let sent = nested(2000).encode_to_vec();
    assert!(pb::TxnRequest::decode(&sent[..]).is_err());
}

#[test]
fn only_replicated_requests_are_limited_in_size() {
    let sized = |size: usize| pb::PutRequest {
        key: bytes("a"),
        // The key takes 3 bytes. The value takes 1 for its field number and 3 for its length.
        value: vec![0; size - 7].into(),
        ..Default::default()
    };
    assert_eq!(sized(Limits::USUAL.request_bytes).encoded_len(), Limits::USUAL.request_bytes);
    assert!(etcd::put(sized(Limits::USUAL.request_bytes), &Limits::USUAL).is_ok());
    assert_eq!(
        etcd::put(sized(Limits::USUAL.request_bytes + 1), &Limits::USUAL),
        Err(Error::RequestTooLarge)
    );
    let long: Bytes = vec![0; Limits::USUAL.request_bytes].into();
    let delete = pb::DeleteRangeRequest { key: long.clone(), ..Default::default() };
    assert_eq!(etcd::delete_range(delete, &Limits::USUAL), Err(Error::RequestTooLarge));
    let range = pb::RangeRequest { key: long.clone(), ..Default::default() };
    let operation = |range: pb::RangeRequest| pb::RequestOp {
        request: Some(pb::request_op::Request::RequestRange(range)),
    };
    let read_and_write = then(vec![operation(range.clone()), put("a")]);
    assert_eq!(etcd::txn(read_and_write, &Limits::USUAL), Err(Error::RequestTooLarge));
    assert!(etcd::txn(then(vec![operation(range.clone())]), &Limits::USUAL).is_ok());
    assert!(etcd::range(range).is_ok());
}

/// Decodes and converts every prefix of a valid message, and the message with each byte changed.
/// None of them may cause a panic.
#[test]
fn damaged_messages_do_not_panic() {
    let compare = pb::Compare {
        result: 1,
        target: 3,
        key: bytes("key"),
        target_union: Some(pb::compare::TargetUnion::Value(bytes("value"))),
        range_end: bytes("kez"),
    };
    let txn = pb::TxnRequest {
        compare: vec![compare],
        success: vec![put("a"), read("b"), nested_txn(then(vec![put("c")]))],
        failure: vec![read("d")],
    };
    let whole = txn.encode_to_vec();
    let mut outcomes = [0; 3];
    let mut count_outcome = |bytes: &[u8]| {
        let outcome = match pb::TxnRequest::decode(bytes) {
            Err(_) => 0,
            Ok(request) => 1 + usize::from(etcd::txn(request, &Limits::USUAL).is_ok()),
        };
        outcomes[outcome] += 1;
    };
    for at in 0..whole.len() {
        count_outcome(&whole[..at]);
        for change in 1..=255 {
            let mut damaged = whole.clone();
            damaged[at] ^= change;
            count_outcome(&damaged);
        }
    }
    assert!(outcomes.iter().all(|&n| n > 50), "not decoded, refused, accepted: {outcomes:?}");
}
