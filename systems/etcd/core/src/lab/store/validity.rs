//! A naive check of requests: which ones the store refuses whatever its state is.

use bytes::Bytes;

use crate::etcd::{Command, Error, Keys, MAX_TXN_OPERATIONS, Operation, Put, Query, Txn};

/// Returns why a client's command must not enter the log, if there is a reason.
pub fn check(command: &Command) -> Result<(), Error> {
    check_shape(command)?;
    if let Command::Txn(txn) = command {
        Writes::of(&txn.success)?;
        Writes::of(&txn.failure)?;
    }
    Ok(())
}

/// Returns why the store refuses a command in every state, if there is a reason.
pub fn check_shape(command: &Command) -> Result<(), Error> {
    match command {
        Command::Put(put) => check_put(put),
        Command::DeleteRange(delete) => check_keys(&delete.keys),
        Command::Txn(txn) => check_txn(txn, 0),
        Command::Authorized { command, .. }
        | Command::OfUser { command, .. }
        | Command::Once { command, .. } => check_shape(command),
        _ => Ok(()),
    }
}

/// Returns why the store refuses a query in every state, if there is a reason.
pub fn check_query(query: &Query) -> Result<(), Error> {
    match query {
        Query::Range(range) => check_keys(&range.keys),
        Query::Txn(txn) => {
            check_txn(txn, 0)?;
            if has_write(txn) { Err(Error::WriteInQuery) } else { Ok(()) }
        }
        Query::Leases => Ok(()),
    }
}

/// Returns whether a node may answer a query from its own state: it consists of ranges, and all of
/// them allow that.
pub fn may_be_stale(query: &Query) -> bool {
    let mut open: Vec<&Operation> = match query {
        Query::Range(range) => return range.serializable,
        Query::Txn(txn) => txn.operations().collect(),
        Query::Leases => return false,
    };
    let mut has_range = false;
    while let Some(operation) = open.pop() {
        match operation {
            Operation::Range(range) if range.serializable => has_range = true,
            Operation::Txn(txn) => open.extend(txn.operations()),
            _ => return false,
        }
    }
    has_range
}

fn check_keys(keys: &Keys) -> Result<(), Error> {
    if keys.first().is_empty() { Err(Error::EmptyKey) } else { Ok(()) }
}

fn check_put(put: &Put) -> Result<(), Error> {
    check_keys(&Keys::One(put.key.clone()))?;
    if put.ignore_value && !put.value.is_empty() {
        return Err(Error::ValueProvided);
    }
    if put.ignore_lease && put.lease != 0 { Err(Error::LeaseProvided) } else { Ok(()) }
}

/// Checks a transaction. `outer` is the number of operations in the transactions around it.
fn check_txn(txn: &Txn, outer: usize) -> Result<(), Error> {
    let lengths = [txn.compare.len(), txn.success.len(), txn.failure.len()];
    let operations = outer + lengths.into_iter().max().unwrap_or(0);
    if operations > MAX_TXN_OPERATIONS {
        return Err(Error::TooManyOperations);
    }
    txn.compare.iter().try_for_each(|compare| check_keys(&compare.keys))?;
    txn.operations().try_for_each(|operation| match operation {
        Operation::Range(range) => check_keys(&range.keys),
        Operation::Put(put) => check_put(put),
        Operation::DeleteRange(delete) => check_keys(&delete.keys),
        Operation::Txn(txn) => check_txn(txn, operations),
    })
}

fn has_write(txn: &Txn) -> bool {
    txn.operations().any(|operation| match operation {
        Operation::Range(_) => false,
        Operation::Put(_) | Operation::DeleteRange(_) => true,
        Operation::Txn(txn) => has_write(txn),
    })
}

/// The keys that a branch of a transaction may put, and the ranges that it may delete. etcd refuses
/// a put after another write of its key, where all deletes of a level count as earlier, and nested
/// transactions come before the puts.
#[derive(Default)]
struct Writes {
    puts: Vec<Bytes>,
    deletes: Vec<Keys>,
}

impl Writes {
    fn of(branch: &[Operation]) -> Result<Writes, Error> {
        let mut writes = Writes::default();
        for operation in branch {
            match operation {
                // etcd misses the deletes of a range without an end.
                Operation::DeleteRange(delete) if !matches!(delete.keys, Keys::From(_)) => {
                    writes.deletes.push(delete.keys.clone());
                }
                _ => {}
            }
        }
        for operation in branch {
            let Operation::Txn(txn) = operation else { continue };
            let (then, otherwise) = (Writes::of(&txn.success)?, Writes::of(&txn.failure)?);
            let mut puts = [then.puts, otherwise.puts].concat();
            puts.sort();
            puts.dedup();
            puts.into_iter().try_for_each(|key| writes.put(key))?;
            writes.deletes.extend(then.deletes.into_iter().chain(otherwise.deletes));
        }
        for operation in branch {
            let Operation::Put(put) = operation else { continue };
            writes.put(put.key.clone())?;
        }
        Ok(writes)
    }

    fn put(&mut self, key: Bytes) -> Result<(), Error> {
        let is_deleted = self.deletes.iter().any(|keys| keys.contains(&key));
        if is_deleted || self.puts.contains(&key) {
            return Err(Error::DuplicateKey);
        }
        self.puts.push(key);
        Ok(())
    }
}
