//! Transactions: compare first, then read and write, atomically.

use alloc::vec::{self, Vec};
use core::cmp::Ordering;

use super::command::{Compare, Operand, Operation, Put, Range, Relation, Txn};
use super::range::{check_revision, range};
use super::reply::{Error, OperationReply, TxnReply};
use super::store::{Store, Write};
use super::version::Version;

/// The number of pairs in a reply after which a transaction may read no further range. They take
/// 400 MB. Without a limit, one request could ask for all keys 128 times.
const MAX_PAIRS: usize = if cfg!(test) { 64 } else { 1 << 22 };

/// The progress of a transaction.
struct Plan {
    /// Whether the comparisons of the remaining nested transactions hold.
    results: vec::IntoIter<bool>,
    /// The number of pairs that its ranges have returned.
    pairs: usize,
}

/// Executes a transaction. If one operation fails, the transaction changes nothing.
pub(super) fn apply(store: &mut Store, txn: &Txn) -> Result<TxnReply, Error> {
    let mut plan = Vec::new();
    let succeeded = decide(store, txn, &mut plan)?;
    let mut write = store.write();
    match execute(&mut write, txn, succeeded, &mut Plan::new(plan)) {
        Ok(responses) => Ok(TxnReply { revision: write.commit(), succeeded, responses }),
        // This happens if a put keeps a value that an earlier operation of the transaction has
        // deleted, or if the reply becomes too large.
        Err(error) => {
            write.undo();
            Err(error)
        }
    }
}

/// Executes a transaction that only reads.
pub(super) fn query(store: &Store, txn: &Txn) -> Result<TxnReply, Error> {
    let mut plan = Vec::new();
    let succeeded = decide(store, txn, &mut plan)?;
    let responses = read(store, txn, succeeded, &mut Plan::new(plan))?;
    Ok(TxnReply { revision: store.revision(), succeeded, responses })
}

/// Evaluates the comparisons, and checks the operations of the chosen branch against the current
/// state, in order.
///
/// All comparisons must be evaluated before the first write. This function therefore also evaluates
/// those of the nested transactions in the chosen branch, and appends their results to `plan`, in
/// depth-first order.
fn decide(store: &Store, txn: &Txn, plan: &mut Vec<bool>) -> Result<bool, Error> {
    let succeeded = txn.compare.iter().all(|compare| holds(store, compare));
    for operation in if succeeded { &txn.success } else { &txn.failure } {
        match operation {
            Operation::Range(range) => check_revision(store, range)?,
            Operation::DeleteRange(_) => {}
            Operation::Put(put) => check_put(store, put)?,
            Operation::Txn(nested) => {
                let index = plan.len();
                plan.push(false);
                plan[index] = decide(store, nested, plan)?;
            }
        }
    }
    Ok(succeeded)
}

fn check_put(store: &Store, put: &Put) -> Result<(), Error> {
    store.check_lease(put.lease)?;
    let needs_key = put.ignore_value || put.ignore_lease;
    if needs_key && !store.contains(&put.key) { Err(Error::KeyNotFound) } else { Ok(()) }
}

fn execute(
    write: &mut Write<'_>,
    txn: &Txn,
    succeeded: bool,
    plan: &mut Plan,
) -> Result<Vec<OperationReply>, Error> {
    let branch = if succeeded { &txn.success } else { &txn.failure };
    let steps = branch.iter().map(|operation| {
        Ok(match operation {
            Operation::Range(read) => plan.range(write.store(), write.revision(), read)?,
            Operation::Put(put) => OperationReply::Put(write.put(put)?),
            Operation::DeleteRange(delete) => OperationReply::DeleteRange(write.delete(delete)),
            Operation::Txn(nested) => {
                let succeeded = plan.next_result();
                let responses = execute(write, nested, succeeded, plan)?;
                OperationReply::Txn(TxnReply { revision: 0, succeeded, responses })
            }
        })
    });
    steps.collect()
}

fn read(
    store: &Store,
    txn: &Txn,
    succeeded: bool,
    plan: &mut Plan,
) -> Result<Vec<OperationReply>, Error> {
    let branch = if succeeded { &txn.success } else { &txn.failure };
    let steps = branch.iter().map(|operation| {
        Ok(match operation {
            Operation::Range(read) => plan.range(store, store.revision(), read)?,
            Operation::Put(_) | Operation::DeleteRange(_) => return Err(Error::WriteInQuery),
            Operation::Txn(nested) => {
                let succeeded = plan.next_result();
                let responses = read(store, nested, succeeded, plan)?;
                OperationReply::Txn(TxnReply { revision: 0, succeeded, responses })
            }
        })
    });
    steps.collect()
}

impl Plan {
    fn new(results: Vec<bool>) -> Plan {
        Plan { results: results.into_iter(), pairs: 0 }
    }

    /// Returns whether the comparisons of the next nested transaction hold.
    fn next_result(&mut self) -> bool {
        self.results.next().expect("The plan covers every nested transaction.")
    }

    /// Reads a range, unless the reply is too large already.
    fn range(
        &mut self,
        store: &Store,
        current: i64,
        read: &Range,
    ) -> Result<OperationReply, Error> {
        if self.pairs > MAX_PAIRS {
            return Err(Error::ReplyTooLarge);
        }
        let reply = range(store, current, read)?;
        self.pairs += reply.kvs.len();
        Ok(OperationReply::Range(reply))
    }
}

/// Returns whether a comparison holds in the current state.
fn holds(store: &Store, compare: &Compare) -> bool {
    let mut live = store.live(&compare.keys, store.revision()).peekable();
    if live.peek().is_none() {
        return holds_for(compare, None);
    }
    live.all(|version| holds_for(compare, Some(version)))
}

/// Returns whether a comparison holds for one version of a key. All numbers of a key that does not
/// exist are 0, but it has no value.
fn holds_for(compare: &Compare, version: Option<Version<'_>>) -> bool {
    let number = |of: fn(Version<'_>) -> i64| version.map_or(0, of);
    let ordering = match &compare.operand {
        Operand::Version(other) => number(|version| version.version).cmp(other),
        Operand::Create(other) => number(|version| version.create_revision).cmp(other),
        Operand::Mod(other) => number(|version| version.mod_revision).cmp(other),
        Operand::Lease(other) => number(|version| version.lease).cmp(other),
        Operand::Value(other) => match version {
            Some(version) => version.value.cmp(other),
            None => return false,
        },
    };
    match compare.relation {
        Relation::Equal => ordering == Ordering::Equal,
        Relation::Greater => ordering == Ordering::Greater,
        Relation::Less => ordering == Ordering::Less,
        Relation::NotEqual => ordering != Ordering::Equal,
    }
}
