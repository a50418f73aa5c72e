//! All of Maelstrom's workloads on the store that `synod up` serves, so that Maelstrom checks what
//! clients of the store get. Each request of a client becomes one or more operations of the store.

use std::collections::BTreeMap;

use bytes::Bytes;
use model::Process;
use replica::{Indication, Request};
use serde_json::{Map, Value as Json, json};
use store::etcd::{
    Command, Compare, Keys, Operand, Operation as TxnOperation, OperationReply, Put, Query, Range,
    RangeReply, Relation, Reply, SortOrder, SortTarget, Txn,
};
use store::lab::{ServedStore, served_store};

use super::service::{Action, Identity, Operation, Service, operations};
use crate::{ErrorCode, Message};

/// An operation of the store.
type StoreOperation = replica::Operation<Command, Query>;

/// How often a conflicting transaction is retried before its client learns of the conflict. Each
/// time, another transaction has succeeded.
const RETRIES: u32 = 20;

/// The maximum number of messages of one key in a poll: a few kilobytes.
const POLL_LIMIT: i64 = 100;

/// The store as a node, with the requests of its clients.
pub(super) struct StoreService {
    identity: Identity,
    is_broadcast: bool,
    /// The number of the last operation of the store.
    last: u64,
    /// The pending requests, by the number of the operation that each waits for.
    pending: BTreeMap<u64, (Message, Task)>,
}

/// What a request waits for. Each kind of data has keys with a first letter of its own: `k` for the
/// values of keys, `s` for the elements of sets, `c` for additions to counters, `m` for the
/// messages of logs, `o` for committed offsets.
enum Task {
    /// `read` of a key.
    Read,
    /// `write`, `add` or `broadcast`, with the type of the response.
    Write(&'static str),
    /// `cas`.
    CompareAndSet,
    /// `read` of everything that was added.
    ReadAdded(Added),
    /// `txn` or `commit_offsets`.
    Txn(Transaction),
    /// `send`. The message's offset is the revision of its write.
    Send,
    /// `poll` of these keys.
    Poll(Vec<String>),
    /// `list_committed_offsets` of these keys.
    ListOffsets(Vec<String>),
}

/// What a read of everything that was added returns.
#[derive(Clone, Copy)]
enum Added {
    /// The sum.
    Counter,
    /// The elements, as `value`.
    Set,
    /// The elements, as `messages`.
    Broadcast,
}

/// A transaction of `r`, `w` and `append`; or of `commit`, which writes an offset if it is higher.
struct Transaction {
    operations: Vec<Operation>,
    /// How many retries are left.
    retries: u32,
    /// Its results, while it waits for the store to accept its writes.
    results: Option<Vec<Json>>,
    /// Whether it commits offsets, and has no results.
    is_commit: bool,
}

/// What follows from a reply of the store.
enum Next {
    /// A response to the client.
    Respond(Json),
    /// An error for the client.
    Fail(ErrorCode, String),
    /// Another operation of the store.
    Continue(StoreOperation),
}

impl Service for StoreService {
    type Process = ServedStore;

    fn new(identity: &Identity) -> StoreService {
        let (is_broadcast, last, pending) = (false, 0, BTreeMap::new());
        StoreService { identity: identity.clone(), is_broadcast, last, pending }
    }

    fn process(identity: &Identity) -> ServedStore {
        served_store(identity.me, identity.names.len())
    }

    fn handle_topology(&mut self) {
        self.is_broadcast = true;
    }

    fn handle_request(&mut self, request: Message) -> Vec<Action<ServedStore>> {
        self.is_broadcast |= request.kind() == "broadcast";
        match self.begin(&request) {
            Ok((task, first)) => vec![self.execute(request, task, first)],
            Err((code, text)) => vec![Action::Respond(request.error(code, &text))],
        }
    }

    fn handle_indication(
        &mut self,
        _: &str,
        indication: <ServedStore as Process>::Indication,
    ) -> Vec<Action<ServedStore>> {
        let Indication::Reply { id, reply } = indication else {
            return Vec::new();
        };
        let Some((request, mut task)) = self.pending.remove(&id) else {
            return Vec::new();
        };
        vec![match task.next(&reply) {
            Next::Respond(body) => Action::Respond(request.reply(body)),
            Next::Fail(code, text) => Action::Respond(request.error(code, &text)),
            Next::Continue(operation) => self.execute(request, task, operation),
        }]
    }
}

impl StoreService {
    fn execute(
        &mut self,
        request: Message,
        task: Task,
        operation: StoreOperation,
    ) -> Action<ServedStore> {
        self.last += 1;
        self.pending.insert(self.last, (request, task));
        Action::Request(String::new(), Request::Execute { id: self.last, operation })
    }

    /// Returns a name that no other request has, on any node and in any incarnation.
    fn unique(&self, request: &Message) -> Json {
        let Identity { me, incarnation, .. } = self.identity;
        json!([me.0, incarnation, request.src, request.body["msg_id"]])
    }

    /// Returns the task of a request, and its first operation.
    fn begin(&self, request: &Message) -> Result<(Task, StoreOperation), (ErrorCode, String)> {
        let body = &request.body;
        let malformed = |text: &str| (ErrorCode::Malformed, text.to_string());
        Ok(match request.kind() {
            "read" if !body["key"].is_null() => (Task::Read, get(key('k', &body["key"]))),
            "read" => {
                let what = match self.identity.is_counter {
                    true => Added::Counter,
                    false if self.is_broadcast => Added::Broadcast,
                    false => Added::Set,
                };
                (Task::ReadAdded(what), read_added(what))
            }
            "write" => (Task::Write("write_ok"), put(key('k', &body["key"]), &body["value"])),
            "cas" => {
                let key = key('k', &body["key"]);
                (Task::CompareAndSet, compare_and_set(key, &body["from"], &body["to"]))
            }
            "broadcast" => {
                let message = &body["message"];
                (Task::Write("broadcast_ok"), put(key('s', message), message))
            }
            "add" if !body["element"].is_null() => {
                let element = &body["element"];
                (Task::Write("add_ok"), put(key('s', element), element))
            }
            "add" => {
                // Each addition has a key of its own, so none is lost and none counts twice.
                (Task::Write("add_ok"), put(key('c', &self.unique(request)), &body["delta"]))
            }
            "txn" => begin_transaction(operations(request).map_err(malformed)?, false),
            "send" => {
                let name = format!("m{}/{}", body["key"], self.unique(request));
                (Task::Send, put(name.into(), &body["msg"]))
            }
            "poll" => {
                let offsets = body["offsets"].as_object();
                let offsets = offsets.ok_or_else(|| malformed("a poll must have offsets"))?;
                (Task::Poll(offsets.keys().cloned().collect()), poll(offsets))
            }
            "commit_offsets" => {
                let offsets = body["offsets"].as_object();
                let offsets = offsets.ok_or_else(|| malformed("a commit must have offsets"))?;
                let commit = |(key, offset): (&String, &Json)| Operation {
                    name: "commit".to_string(),
                    key: json!(key),
                    value: offset.clone(),
                };
                begin_transaction(offsets.iter().map(commit).collect(), true)
            }
            "list_committed_offsets" => {
                let keys = body["keys"].as_array();
                let keys = keys.ok_or_else(|| malformed("keys must be a list"))?;
                let gets = keys.iter().map(|name| Range::new(Keys::One(key('o', name))));
                let names = keys.iter().filter_map(Json::as_str).map(str::to_string).collect();
                (Task::ListOffsets(names), read_together(gets))
            }
            other => {
                let text = format!("this node does not support requests of type {other:?}");
                return Err((ErrorCode::NotSupported, text));
            }
        })
    }
}

impl Task {
    /// Returns what follows from the store's reply to the last operation.
    fn next(&mut self, reply: &Reply) -> Next {
        if let Reply::Refused(error) = reply {
            return Next::Fail(ErrorCode::Malformed, format!("{error}"));
        }
        let no_key = || Next::Fail(ErrorCode::NoKey, "the key does not exist".into());
        match (self, reply) {
            (Task::Write(kind), _) => Next::Respond(json!({ "type": kind })),
            (Task::Send, Reply::Put(put)) => {
                Next::Respond(json!({ "type": "send_ok", "offset": put.revision }))
            }
            (Task::Read, Reply::Range(range)) => match value(range) {
                Some(value) => Next::Respond(json!({ "type": "read_ok", "value": value })),
                None => no_key(),
            },
            (Task::CompareAndSet, Reply::Txn(txn)) if txn.succeeded => {
                Next::Respond(json!({ "type": "cas_ok" }))
            }
            (Task::CompareAndSet, Reply::Txn(txn)) => match &txn.responses[..] {
                [OperationReply::Range(range)] if range.kvs.is_empty() => no_key(),
                _ => Next::Fail(ErrorCode::Precondition, "the key has another value".into()),
            },
            (Task::ReadAdded(what), Reply::Range(range)) => Next::Respond(added(*what, range)),
            (Task::Txn(transaction), Reply::Txn(txn)) => {
                transaction.next(txn.succeeded, &txn.responses)
            }
            (Task::Poll(keys), Reply::Txn(txn)) => Next::Respond(polled(keys, &txn.responses)),
            (Task::ListOffsets(keys), Reply::Txn(txn)) => {
                let offsets = keys.iter().zip(&txn.responses).filter_map(|(key, response)| {
                    let OperationReply::Range(range) = response else { return None };
                    Some((key.clone(), value(range)?))
                });
                let offsets: Map<String, Json> = offsets.collect();
                Next::Respond(json!({ "type": "list_committed_offsets_ok", "offsets": offsets }))
            }
            _ => Next::Fail(ErrorCode::Timeout, "the store returned an unexpected reply".into()),
        }
    }
}

fn begin_transaction(operations: Vec<Operation>, is_commit: bool) -> (Task, StoreOperation) {
    let transaction = Transaction { operations, retries: RETRIES, results: None, is_commit };
    let reads = transaction.read_keys();
    (Task::Txn(transaction), reads)
}

/// Transactions are optimistic: read all keys, compute the writes, and write them if no key has
/// changed since.
impl Transaction {
    fn next(&mut self, succeeded: bool, responses: &[OperationReply]) -> Next {
        if let Some(results) = self.results.take() {
            if succeeded {
                return Next::Respond(self.response(results));
            }
            if self.retries == 0 {
                let text = "too many conflicts with other transactions";
                return Next::Fail(ErrorCode::Conflict, text.into());
            }
            self.retries -= 1;
            return Next::Continue(self.read_keys());
        }
        let mut compare = Vec::new();
        // Each key with its value, and whether this transaction writes it.
        let mut state: Vec<(Bytes, Json, bool)> = Vec::new();
        for (key, response) in self.keys().into_iter().zip(responses) {
            let OperationReply::Range(range) = response else { continue };
            let revision = range.kvs.first().map_or(0, |kv| kv.mod_revision);
            let (keys, relation) = (Keys::One(key.clone()), Relation::Equal);
            compare.push(Compare { keys, relation, operand: Operand::Mod(revision) });
            state.push((key, value(range).unwrap_or(Json::Null), false));
        }
        let mut results = Vec::new();
        for operation in &self.operations {
            let key = operation.store_key();
            let Some((_, value, is_written)) = state.iter_mut().find(|(other, ..)| *other == key)
            else {
                continue;
            };
            let argument = &operation.value;
            let result = match operation.name.as_str() {
                "r" => value.clone(),
                "commit" if value.as_i64() >= argument.as_i64() => continue,
                "append" => {
                    let mut list = value.as_array().cloned().unwrap_or_default();
                    list.push(argument.clone());
                    (*value, *is_written) = (Json::Array(list), true);
                    argument.clone()
                }
                _ => {
                    (*value, *is_written) = (argument.clone(), true);
                    argument.clone()
                }
            };
            results.push(json!([operation.name, operation.key, result]));
        }
        let written = state.iter().filter(|(.., is_written)| *is_written);
        let put = |(key, value, _): &(Bytes, Json, bool)| {
            TxnOperation::Put(Put::new(key.clone(), bytes(value)))
        };
        let success: Vec<TxnOperation> = written.map(put).collect();
        if success.is_empty() {
            return Next::Respond(self.response(results));
        }
        self.results = Some(results);
        let txn = Txn { compare, success, failure: Vec::new() };
        Next::Continue(StoreOperation::Update(Command::Txn(txn)))
    }

    fn response(&self, results: Vec<Json>) -> Json {
        match self.is_commit {
            true => json!({ "type": "commit_offsets_ok" }),
            false => json!({ "type": "txn_ok", "txn": results }),
        }
    }

    /// Returns the keys of all operations, each once.
    fn keys(&self) -> Vec<Bytes> {
        let mut keys: Vec<Bytes> = self.operations.iter().map(Operation::store_key).collect();
        keys.sort();
        keys.dedup();
        keys
    }

    /// Returns the operation that reads all keys at one revision.
    fn read_keys(&self) -> StoreOperation {
        read_together(self.keys().into_iter().map(|key| Range::new(Keys::One(key))))
    }
}

impl Operation {
    /// Returns the store's key for this operation.
    fn store_key(&self) -> Bytes {
        key(if self.name == "commit" { 'o' } else { 'k' }, &self.key)
    }
}

fn key(kind: char, name: &Json) -> Bytes {
    format!("{kind}{name}").into()
}

fn bytes(value: &Json) -> Bytes {
    value.to_string().into()
}

fn get(key: Bytes) -> StoreOperation {
    StoreOperation::Read(Query::Range(Range::new(Keys::One(key))))
}

fn put(key: Bytes, value: &Json) -> StoreOperation {
    StoreOperation::Update(Command::Put(Put::new(key, bytes(value))))
}

fn compare_and_set(key: Bytes, from: &Json, to: &Json) -> StoreOperation {
    let keys = Keys::One(key.clone());
    let compare = Compare { keys, relation: Relation::Equal, operand: Operand::Value(bytes(from)) };
    let success = vec![TxnOperation::Put(Put::new(key.clone(), bytes(to)))];
    let failure = vec![TxnOperation::Range(Range::new(Keys::One(key)))];
    StoreOperation::Update(Command::Txn(Txn { compare: vec![compare], success, failure }))
}

/// Returns an operation that reads all ranges at one revision.
fn read_together(ranges: impl Iterator<Item = Range>) -> StoreOperation {
    let success = ranges.map(TxnOperation::Range).collect();
    let (compare, failure) = (Vec::new(), Vec::new());
    StoreOperation::Read(Query::Txn(Txn { compare, success, failure }))
}

/// Returns an operation that reads everything that was added to sets or counters.
fn read_added(what: Added) -> StoreOperation {
    let (first, end) = match what {
        Added::Counter => ("c", "d"),
        Added::Set | Added::Broadcast => ("s", "t"),
    };
    let keys = Keys::Between(Bytes::from_static(first.as_bytes()), end.into());
    StoreOperation::Read(Query::Range(Range::new(keys)))
}

/// Returns an operation that reads each log from its offset on.
fn poll(offsets: &Map<String, Json>) -> StoreOperation {
    read_together(offsets.iter().map(|(name, offset)| {
        // A name ends with a quotation mark, so no name is a prefix of another. The range ends at
        // `0`, the character after `/`.
        let (first, end) = (format!("m{}/", json!(name)), format!("m{}0", json!(name)));
        let keys = Keys::Between(first.into(), end.into());
        Range {
            min_mod_revision: offset.as_i64().unwrap_or(0),
            limit: POLL_LIMIT,
            order: SortOrder::Ascend,
            target: SortTarget::Mod,
            ..Range::new(keys)
        }
    }))
}

fn polled(keys: &[String], responses: &[OperationReply]) -> Json {
    let logs = keys.iter().zip(responses).filter_map(|(key, response)| {
        let OperationReply::Range(range) = response else { return None };
        let pairs = range.kvs.iter().filter_map(|kv| {
            let message: Json = serde_json::from_slice(&kv.value).ok()?;
            Some(json!([kv.mod_revision, message]))
        });
        Some((key.clone(), pairs.collect()))
    });
    let messages: Map<String, Json> = logs.collect();
    json!({ "type": "poll_ok", "msgs": messages })
}

fn value(range: &RangeReply) -> Option<Json> {
    range.kvs.first().and_then(|kv| serde_json::from_slice(&kv.value).ok())
}

fn added(what: Added, range: &RangeReply) -> Json {
    let values = range.kvs.iter().filter_map(|kv| serde_json::from_slice::<Json>(&kv.value).ok());
    match what {
        Added::Counter => {
            let sum: i64 = values.filter_map(|delta| delta.as_i64()).sum();
            json!({ "type": "read_ok", "value": sum })
        }
        Added::Set => json!({ "type": "read_ok", "value": values.collect::<Vec<_>>() }),
        Added::Broadcast => json!({ "type": "read_ok", "messages": values.collect::<Vec<_>>() }),
    }
}
