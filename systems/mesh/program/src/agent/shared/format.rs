//! The rows of the shared state as keys of the store, and its calls as transactions.
//!
//! The keys begin with `ROOT.shared/`. They lie outside `ROOT/`, of which every agent has a copy.
//! A value is one line, `{"format":1,"version":2,"value":...}`. The bytes of an entry follow that
//! line. Both numbers mean what they do [in the catalogue](crate::agent::store). Version 2 has
//! added `version`, and gives external nodes and their instances the fields of version 3 there.

use bytes::Bytes;
use mesh::shared::{Condition, Row, Select, Span, Value, Write};
use pb::compare::{CompareResult, CompareTarget, TargetUnion};
use pb::request_op::Request;
use pb::response_op::Response;
use serde::{Deserialize, Serialize};
use store_client::mvccpb::KeyValue;
use store_client::pb;

/// The newest version of the values.
pub const FORMAT: u64 = 2;

/// The earliest format whose readers may use them.
const FIRST_FORMAT: u64 = 1;

/// The operations that the store allows in a transaction.
const MAX_OPERATIONS: usize = 128;

/// The parts into which a larger one is split. The largest commit has fewer than 400 conditions and
/// 1,230 reads and writes, which fill 15.
const MAX_PARTS: usize = 16;

/// The conditions or operations of a part. The store subtracts those of its parent from the limit.
const PART: usize = MAX_OPERATIONS - MAX_PARTS;

/// The store's error for a read at a revision that it has not reached.
const FUTURE_REVISION: &str = "required revision is a future revision";

/// The beginning of all keys.
pub struct Layout(pub String);

#[derive(Serialize, Deserialize)]
struct Stored<T> {
    format: u64,
    #[serde(default)]
    version: u64,
    value: T,
}

impl Layout {
    pub fn range(&self, span: &Span) -> (Bytes, Bytes) {
        (self.key(&span.start), self.key(&span.end))
    }

    pub fn read(&self, selects: &[Select], is_stale: bool) -> pb::TxnRequest {
        let ranges = Vec::from_iter(selects.iter().map(|select| self.select(select, is_stale)));
        if ranges.len() <= MAX_OPERATIONS {
            return transaction(Vec::new(), ranges);
        }
        transaction(Vec::new(), split(&ranges).collect())
    }

    /// Returns the transaction of a commit, which reads `selects` before it writes. A large one
    /// reports a conflict as an error, which [`is_conflict`] recognises.
    pub fn commit(
        &self,
        selects: &[Select],
        conditions: &[Condition],
        writes: Vec<Write>,
    ) -> pb::TxnRequest {
        let reads = selects.iter().map(|select| self.select(select, false));
        let writes = writes.into_iter().map(|write| match write {
            Write::Put(key, value, lease) => Request::RequestPut(pb::PutRequest {
                key: self.key(key.as_bytes()),
                value: encode(value).into(),
                lease: lease.unwrap_or(0) as i64,
                ..Default::default()
            }),
            Write::Delete(span) => {
                let (key, range_end) = self.range(&span);
                Request::RequestDeleteRange(pb::DeleteRangeRequest {
                    key,
                    range_end,
                    prev_kv: false,
                })
            }
        });
        let requests = Vec::from_iter(reads.chain(writes));
        let compares = Vec::from_iter(conditions.iter().map(|it| self.compare(it)));
        if compares.len().max(requests.len()) <= MAX_OPERATIONS {
            return transaction(compares, requests);
        }
        let assertions = compares.chunks(PART).map(|part| self.assertion(part));
        transaction(Vec::new(), assertions.chain(split(&requests)).collect())
    }

    /// Returns the rows that a transaction has read.
    pub fn rows(&self, response: pb::TxnResponse) -> Vec<Row> {
        let mut rows = Vec::new();
        for part in response.responses.into_iter().filter_map(|part| part.response) {
            match part {
                Response::ResponseRange(it) => rows.extend(it.kvs.iter().map(|it| self.row(it))),
                Response::ResponseTxn(nested) => rows.extend(self.rows(nested)),
                _ => {}
            }
        }
        rows
    }

    pub fn row(&self, pair: &KeyValue) -> Row {
        let whole = String::from_utf8_lossy(&pair.key);
        let value = if pair.version == 0 {
            Value::Removed
        } else if pair.value.is_empty() {
            Value::Mark
        } else {
            let unreadable = |why| format!("the key {whole:?} of the store cannot be read: {why}");
            decode_shared(&pair.value).unwrap_or_else(|why| Value::Unreadable(unreadable(why)))
        };
        let key = whole.strip_prefix(&self.0).unwrap_or_default().into();
        Row { key, revision: pair.mod_revision as u64, value }
    }

    fn key(&self, own: &[u8]) -> Bytes {
        [self.0.as_bytes(), own].concat().into()
    }

    fn select(&self, Select { span, limit, has_values }: &Select, is_stale: bool) -> Request {
        let (key, range_end) = self.range(span);
        Request::RequestRange(pb::RangeRequest {
            key,
            range_end,
            limit: limit.unwrap_or(0) as i64,
            keys_only: !has_values,
            serializable: is_stale,
            ..Default::default()
        })
    }

    /// Returns a nested transaction that aborts its parent unless all comparisons hold.
    ///
    /// The comparisons of a part only choose its own branch. But the store checks the chosen
    /// operations of all parts before it writes, and refuses all if one reads a future revision.
    fn assertion(&self, compares: &[pb::Compare]) -> Request {
        let abort = pb::RangeRequest { key: self.key(b""), revision: i64::MAX, ..<_>::default() };
        Request::RequestTxn(pb::TxnRequest {
            compare: compares.into(),
            success: Vec::new(),
            failure: vec![pb::RequestOp { request: Some(Request::RequestRange(abort)) }],
        })
    }

    fn compare(&self, condition: &Condition) -> pb::Compare {
        let ((key, range_end), result, revision) = match condition {
            Condition::Revision(key, revision) => {
                ((self.key(key.as_bytes()), Bytes::new()), CompareResult::Equal, *revision)
            }
            Condition::NoneAfter(span, last) => (self.range(span), CompareResult::Less, last + 1),
        };
        pb::Compare {
            key,
            range_end,
            result: result.into(),
            target: CompareTarget::Mod.into(),
            target_union: Some(TargetUnion::ModRevision(revision as i64)),
        }
    }
}

/// Returns whether a commit has failed, without any effect, because a condition does not hold.
pub fn is_conflict(why: &str) -> bool {
    why.contains(FUTURE_REVISION)
}

/// Reads a value of the shared state.
///
/// # Errors
/// Fails if it is invalid, or has another format.
pub fn decode_shared(bytes: &Bytes) -> Result<Value, String> {
    let end = bytes.iter().position(|byte| *byte == b'\n').ok_or("it has no first line")?;
    let stored: Stored<serde_json::Value> =
        serde_json::from_slice(&bytes[..end]).map_err(|error| error.to_string())?;
    if !(FIRST_FORMAT..=FORMAT).contains(&stored.format) {
        return Err(format!("it has the format {}, and this program {FORMAT}", stored.format));
    }
    let mut value = Value::deserialize(stored.value).map_err(|error| error.to_string())?;
    match &mut value {
        Value::Entry(content) => content.value = bytes.slice(end + 1..),
        Value::Instance(instance) => instance.validate()?,
        _ => {}
    }
    Ok(value)
}

fn encode(mut value: Value) -> Vec<u8> {
    let tail = match &mut value {
        Value::Entry(content) => std::mem::take(&mut content.value),
        _ => Bytes::new(),
    };
    let line = serde_json::to_vec(&Stored { format: FIRST_FORMAT, version: FORMAT, value });
    [&line.expect("A row is valid JSON.")[..], b"\n", &tail].concat()
}

/// Groups operations into nested transactions.
fn split(requests: &[Request]) -> impl Iterator<Item = Request> {
    requests.chunks(PART).map(|part| Request::RequestTxn(transaction(Vec::new(), part.into())))
}

fn transaction(compare: Vec<pb::Compare>, requests: Vec<Request>) -> pb::TxnRequest {
    let success = requests.into_iter().map(|it| pb::RequestOp { request: Some(it) }).collect();
    pb::TxnRequest { compare, success, failure: Vec::new() }
}
