//! Checks the estimates of the machine: which requests take long, and how much a command weighs.

use std::fmt::Display;

use replica::Machine;

use super::grammar::KEYS;
use super::reference::Reference;
use crate::etcd::{
    Command, Etcd, KeyValue, Keys, LeaseCommand, Operand, Operation, OperationReply, Query, Reply,
    Txn,
};

/// The most that an item of a command weighs without its keys and values, in bytes.
const MAX_OVERHEAD: usize = 32;

/// The parts of a command or a reply.
#[derive(Default)]
struct Content {
    /// The ranges that it reads or deletes. Single keys never take long.
    ranges: Vec<Keys>,
    /// The number of comparisons and operations, and one for the command itself.
    items: usize,
    /// The length of all keys and values.
    bytes: usize,
}

/// Checks the estimates for a command that comes next.
///
/// # Panics
/// An estimate is wrong.
pub fn check(etcd: &Etcd, reference: &Reference, command: &Command) {
    let mut content = Content { items: 1, ..Content::default() };
    content.add(command);
    content.check_weight(command, Etcd::weight(command));

    let (least, most) = match plain(command) {
        Command::DeleteRange(_) | Command::Txn(_) => versions_in(reference, &content.ranges),
        Command::Lease(LeaseCommand::Revoke { id } | LeaseCommand::TimeToLive { id, .. }) => {
            let keys = reference.keys_of(*id).len();
            (keys, keys)
        }
        Command::Expire => {
            let keys = etcd.first_to_expire().map_or(0, |id| reference.keys_of(id).len());
            (keys, keys)
        }
        _ => (0, 0),
    };
    check_duration(etcd, command, etcd.is_long(command), (least, most));
}

/// Checks the estimate for a query.
///
/// # Panics
/// The estimate is wrong.
pub fn check_query(etcd: &Etcd, reference: &Reference, query: &Query) {
    let (mut content, mut leases) = (Content::default(), 0);
    match query {
        Query::Range(range) => content.add_keys(&range.keys),
        Query::Txn(txn) => content.add_txn(txn),
        Query::Leases => leases = reference.leases().count(),
    }
    let (least, most) = versions_in(reference, &content.ranges);
    check_duration(etcd, query, etcd.is_long_read(query), (least + leases, most + leases));
}

/// Checks the weight of a reply.
///
/// # Panics
/// The weight is wrong.
pub fn check_reply(reply: &Reply) {
    let mut content = Content::default();
    match reply {
        Reply::Range(range) => content.add_pairs(&range.kvs),
        Reply::Put(put) => content.add_pairs(put.prev_kv.as_slice()),
        Reply::DeleteRange(delete) => content.add_pairs(&delete.prev_kvs),
        Reply::Txn(txn) => content.add_responses(&txn.responses),
        _ => return,
    }
    content.check_weight(reply, reply.weight());
}

/// Returns the least and the most versions that the machine can have in these ranges.
fn versions_in(reference: &Reference, ranges: &[Keys]) -> (usize, usize) {
    let existing = ranges.iter().map(|keys| reference.count(keys)).sum();
    let possible = |keys: &Keys| KEYS.iter().filter(|key| keys.contains(key.as_bytes())).count();
    // A key has at most one version for each revision after the first.
    (existing, ranges.iter().map(possible).sum::<usize>() * (reference.revision() as usize - 1))
}

/// Checks the estimate for a request that visits from `least` to `most` items.
fn check_duration(
    etcd: &Etcd,
    request: &dyn Display,
    is_long: bool,
    (least, most): (usize, usize),
) {
    let limit = etcd.steps().quick_versions;
    assert!(is_long || least <= limit, "{request} takes long, but the machine does not expect it.");
    assert!(!is_long || most > limit, "{request} is quick, but the machine does not expect it.");
}

/// Returns a command without the user who has requested it.
pub fn plain(command: &Command) -> &Command {
    match command {
        Command::OfUser { command, .. }
        | Command::Once { command, .. }
        | Command::Authorized { command, .. } => plain(command),
        _ => command,
    }
}

impl Content {
    fn check_weight(&self, whole: &dyn Display, weight: usize) {
        let is_right = weight > self.bytes && weight <= self.bytes + MAX_OVERHEAD * self.items;
        assert!(is_right, "The machine estimates that {whole} has {weight} bytes.");
    }

    fn add_pairs(&mut self, pairs: &[KeyValue]) {
        self.items += 1 + pairs.len();
        self.bytes += pairs.iter().map(|kv| kv.key.len() + kv.value.len()).sum::<usize>();
    }

    fn add_responses(&mut self, responses: &[OperationReply]) {
        self.items += 1;
        for response in responses {
            match response {
                OperationReply::Range(range) => self.add_pairs(&range.kvs),
                OperationReply::Put(put) => self.add_pairs(put.prev_kv.as_slice()),
                OperationReply::DeleteRange(delete) => self.add_pairs(&delete.prev_kvs),
                OperationReply::Txn(txn) => self.add_responses(&txn.responses),
            }
        }
    }

    fn add(&mut self, command: &Command) {
        match plain(command) {
            Command::Put(put) => self.bytes += put.key.len() + put.value.len(),
            Command::DeleteRange(delete) => self.add_keys(&delete.keys),
            Command::Txn(txn) => self.add_txn(txn),
            _ => {}
        }
    }

    fn add_keys(&mut self, keys: &Keys) {
        self.bytes += keys.first().len();
        match keys {
            Keys::One(_) => return,
            Keys::From(_) => {}
            Keys::Between(_, end) => self.bytes += end.len(),
        }
        self.ranges.push(keys.clone());
    }

    fn add_txn(&mut self, txn: &Txn) {
        for compare in &txn.compare {
            self.items += 1;
            self.add_keys(&compare.keys);
            if let Operand::Value(value) = &compare.operand {
                self.bytes += value.len();
            }
        }
        for operation in txn.success.iter().chain(&txn.failure) {
            self.items += 1;
            match operation {
                Operation::Range(range) => self.add_keys(&range.keys),
                Operation::Put(put) => self.bytes += put.key.len() + put.value.len(),
                Operation::DeleteRange(delete) => self.add_keys(&delete.keys),
                Operation::Txn(txn) => self.add_txn(txn),
            }
        }
    }
}
