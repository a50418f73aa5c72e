//! Converts requests to commands and queries.
//!
//! The nesting of transactions needs no limit here: the decoder accepts at most 128 levels,
//! and every level counts against the limit on operations.
//!
//! Errors are checked in the same order as in etcd, so that a request with several errors gets the
//! same response.

use bytes::Bytes;
use prost::Message;
use store::etcd::{
    Command, Compact, Compare, DeleteRange, Error as StoreError, Keys, Operand, Operation, Put,
    Query, Range, Relation, SortOrder, SortTarget, Txn, nested_limit,
};

use super::etcdserverpb as pb;
use super::{Error, Limits};
use pb::compare::{CompareResult, CompareTarget, TargetUnion};
use pb::range_request as sort;

/// The result of converting a transaction.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Request {
    /// The transaction can write, so it must be replicated.
    Command(Command),
    /// The transaction only reads.
    Query(Query),
}

/// Converts a range request to a query.
///
/// # Errors
/// Fails if the key is empty, or if the sort order or target is unknown.
pub fn range(request: pb::RangeRequest) -> Result<Query, Error> {
    Ok(Query::Range(range_of(request)?))
}

/// Converts a put request to a command.
///
/// # Errors
/// Fails if the key is empty, if the request contains a value or a lease although it asks to keep
/// the old one, or if the request is too large.
pub fn put(request: pb::PutRequest, limits: &Limits) -> Result<Command, Error> {
    let size = request.encoded_len();
    let put = put_of(request)?;
    check_size(size, limits)?;
    Ok(Command::Put(put))
}

/// Converts a delete request to a command.
///
/// # Errors
/// Fails if the key is empty or the request is too large.
pub fn delete_range(request: pb::DeleteRangeRequest, limits: &Limits) -> Result<Command, Error> {
    let size = request.encoded_len();
    let delete = delete_of(request)?;
    check_size(size, limits)?;
    Ok(Command::DeleteRange(delete))
}

/// Converts a transaction request to a command, or to a query if it only reads.
///
/// # Errors
/// Fails if an operation is invalid or missing, if the relation or target of a comparison is
/// unknown, if there are too many operations, if two operations write the same key, or if the
/// request is too large.
pub fn txn(request: pb::TxnRequest, limits: &Limits) -> Result<Request, Error> {
    let size = request.encoded_len();
    let txn = txn_of(request, limits.txn_operations)?;
    if txn.is_read_only() {
        return Ok(Request::Query(Query::Txn(txn)));
    }
    let command = Command::Txn(txn);
    command.check()?;
    check_size(size, limits)?;
    Ok(Request::Command(command))
}

/// Converts a compaction request to a command. Its flag `physical` has no effect: compacted
/// revisions become unreadable at once, and the following writes free their memory step by step.
pub fn compaction(request: pb::CompactionRequest) -> Command {
    Command::Compact(Compact { revision: request.revision })
}

fn check_size(size: usize, limits: &Limits) -> Result<(), Error> {
    if size > limits.request_bytes { Err(Error::RequestTooLarge) } else { Ok(()) }
}

fn range_of(request: pb::RangeRequest) -> Result<Range, Error> {
    let keys = Keys::new(request.key, request.range_end);
    keys.check()?;
    let order = match sort::SortOrder::try_from(request.sort_order) {
        Ok(sort::SortOrder::None) => SortOrder::None,
        Ok(sort::SortOrder::Ascend) => SortOrder::Ascend,
        Ok(sort::SortOrder::Descend) => SortOrder::Descend,
        Err(_) => return Err(Error::InvalidSortOption),
    };
    let target = match sort::SortTarget::try_from(request.sort_target) {
        Ok(sort::SortTarget::Key) => SortTarget::Key,
        Ok(sort::SortTarget::Version) => SortTarget::Version,
        Ok(sort::SortTarget::Create) => SortTarget::Create,
        Ok(sort::SortTarget::Mod) => SortTarget::Mod,
        Ok(sort::SortTarget::Value) => SortTarget::Value,
        Err(_) => return Err(Error::InvalidSortOption),
    };
    Ok(Range {
        keys,
        limit: request.limit,
        revision: request.revision,
        order,
        target,
        serializable: request.serializable,
        keys_only: request.keys_only,
        count_only: request.count_only,
        min_mod_revision: request.min_mod_revision,
        max_mod_revision: request.max_mod_revision,
        min_create_revision: request.min_create_revision,
        max_create_revision: request.max_create_revision,
    })
}

/// The size in bytes up to which stored keys and values are copied. A received value is a slice of
/// a network buffer, usually of 8 KiB, and keeps the whole buffer alive: a value of 100 bytes would
/// take eighty times its size. A value of at least half a buffer wastes at most its own size again,
/// which is cheaper than a copy.
const MAX_COPIED_BYTES: usize = 4096;

/// Copies `bytes` if they are small, so that they do not keep the network buffer alive.
fn detach(bytes: Bytes) -> Bytes {
    if bytes.len() <= MAX_COPIED_BYTES { Bytes::copy_from_slice(&bytes) } else { bytes }
}

fn put_of(request: pb::PutRequest) -> Result<Put, Error> {
    let put = Put {
        key: detach(request.key),
        value: detach(request.value),
        lease: request.lease,
        prev_kv: request.prev_kv,
        ignore_value: request.ignore_value,
        ignore_lease: request.ignore_lease,
    };
    put.check()?;
    Ok(put)
}

fn delete_of(request: pb::DeleteRangeRequest) -> Result<DeleteRange, Error> {
    let keys = Keys::new(detach(request.key), detach(request.range_end));
    keys.check()?;
    Ok(DeleteRange { keys, prev_kv: request.prev_kv })
}

fn txn_of(request: pb::TxnRequest, limit: usize) -> Result<Txn, Error> {
    let pb::TxnRequest { compare, success, failure } = request;
    let nested = nested_limit(limit, compare.len(), success.len(), failure.len())?;
    // Missing keys are checked first: etcd reports them, but accepts unknown comparisons.
    for compare in &compare {
        if compare.key.is_empty() {
            return Err(StoreError::EmptyKey.into());
        }
    }
    let compare = compare.into_iter().map(compare_of).collect::<Result<_, _>>()?;
    let branch = |operations: Vec<pb::RequestOp>| {
        let operations = operations.into_iter().map(|operation| operation_of(operation, nested));
        operations.collect::<Result<_, Error>>()
    };
    Ok(Txn { compare, success: branch(success)?, failure: branch(failure)? })
}

fn operation_of(operation: pb::RequestOp, limit: usize) -> Result<Operation, Error> {
    use pb::request_op::Request;
    Ok(match operation.request {
        Some(Request::RequestRange(request)) => Operation::Range(range_of(request)?),
        Some(Request::RequestPut(request)) => Operation::Put(put_of(request)?),
        Some(Request::RequestDeleteRange(request)) => Operation::DeleteRange(delete_of(request)?),
        Some(Request::RequestTxn(request)) => Operation::Txn(txn_of(request, limit)?),
        // etcd returns the same error, although it does not describe the problem.
        None => return Err(StoreError::KeyNotFound.into()),
    })
}

/// Converts a comparison. If the operand does not match the target, it counts as 0 or empty.
fn compare_of(compare: pb::Compare) -> Result<Compare, Error> {
    let relation = match CompareResult::try_from(compare.result) {
        Ok(CompareResult::Equal) => Relation::Equal,
        Ok(CompareResult::Greater) => Relation::Greater,
        Ok(CompareResult::Less) => Relation::Less,
        Ok(CompareResult::NotEqual) => Relation::NotEqual,
        Err(_) => return Err(Error::InvalidCompare),
    };
    let operand = match (CompareTarget::try_from(compare.target), compare.target_union) {
        (Ok(CompareTarget::Version), Some(TargetUnion::Version(n))) => Operand::Version(n),
        (Ok(CompareTarget::Version), _) => Operand::Version(0),
        (Ok(CompareTarget::Create), Some(TargetUnion::CreateRevision(n))) => Operand::Create(n),
        (Ok(CompareTarget::Create), _) => Operand::Create(0),
        (Ok(CompareTarget::Mod), Some(TargetUnion::ModRevision(n))) => Operand::Mod(n),
        (Ok(CompareTarget::Mod), _) => Operand::Mod(0),
        (Ok(CompareTarget::Value), Some(TargetUnion::Value(value))) => Operand::Value(value),
        (Ok(CompareTarget::Value), _) => Operand::Value(Default::default()),
        (Ok(CompareTarget::Lease), Some(TargetUnion::Lease(n))) => Operand::Lease(n),
        (Ok(CompareTarget::Lease), _) => Operand::Lease(0),
        (Err(_), _) => return Err(Error::InvalidCompare),
    };
    Ok(Compare { keys: Keys::new(compare.key, compare.range_end), relation, operand })
}
