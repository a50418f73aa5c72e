//! The approximate sizes of commands and replies in a message or in the log.

use super::{
    Command, Compare, DeleteRange, KeyValue, Keys, Operand, Operation, OperationReply, Put, Reply,
    Txn, TxnReply,
};

/// The size of an operation in bytes without its keys and values: tags, lengths, numbers and flags.
const OVERHEAD: usize = 16;

impl Command {
    /// Returns the approximate size in bytes.
    pub fn weight(&self) -> usize {
        match self {
            Command::Put(put) => put.weight(),
            Command::DeleteRange(delete) => delete.weight(),
            Command::Txn(txn) => txn.weight(),
            Command::Authorized { command, .. }
            | Command::OfUser { command, .. }
            | Command::Once { command, .. } => command.weight(),
            Command::Compact(_)
            | Command::Lease(_)
            | Command::Expire
            | Command::Member(_)
            | Command::Auth(_) => OVERHEAD,
        }
    }
}

impl Put {
    fn weight(&self) -> usize {
        OVERHEAD + self.key.len() + self.value.len()
    }
}

impl DeleteRange {
    fn weight(&self) -> usize {
        OVERHEAD + self.keys.weight()
    }
}

impl Txn {
    fn weight(&self) -> usize {
        let compare: usize = self.compare.iter().map(Compare::weight).sum();
        let operations: usize = self.operations().map(Operation::weight).sum();
        OVERHEAD + compare + operations
    }
}

impl Operation {
    fn weight(&self) -> usize {
        match self {
            Operation::Range(range) => 2 * OVERHEAD + range.keys.weight(),
            Operation::Put(put) => put.weight(),
            Operation::DeleteRange(delete) => delete.weight(),
            Operation::Txn(txn) => txn.weight(),
        }
    }
}

impl Compare {
    fn weight(&self) -> usize {
        let operand = match &self.operand {
            Operand::Value(value) => value.len(),
            _ => 0,
        };
        OVERHEAD + self.keys.weight() + operand
    }
}

impl Keys {
    fn weight(&self) -> usize {
        match self {
            Keys::One(key) | Keys::From(key) => key.len(),
            Keys::Between(first, end) => first.len() + end.len(),
        }
    }
}

impl Reply {
    /// Returns the approximate size in bytes.
    pub fn weight(&self) -> usize {
        match self {
            Reply::Range(range) => weight_of(&range.kvs),
            Reply::Put(put) => weight_of(put.prev_kv.as_slice()),
            Reply::DeleteRange(delete) => weight_of(&delete.prev_kvs),
            Reply::Txn(txn) => txn.weight(),
            _ => OVERHEAD,
        }
    }
}

impl TxnReply {
    fn weight(&self) -> usize {
        let weights = self.responses.iter().map(|reply| match reply {
            OperationReply::Range(range) => weight_of(&range.kvs),
            OperationReply::Put(put) => weight_of(put.prev_kv.as_slice()),
            OperationReply::DeleteRange(delete) => weight_of(&delete.prev_kvs),
            OperationReply::Txn(txn) => txn.weight(),
        });
        OVERHEAD + weights.sum::<usize>()
    }
}

fn weight_of(pairs: &[KeyValue]) -> usize {
    OVERHEAD + pairs.iter().map(|kv| OVERHEAD + kv.key.len() + kv.value.len()).sum::<usize>()
}
