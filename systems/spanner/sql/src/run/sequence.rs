//! Sequences. Each step is a transaction of its own, so no transaction waits for another's end.
//!
//! A restart belongs to its transaction, and no value from before it may commit after it. Two keys
//! without values order them:
//! - Each step locks the *gate*, so it waits for a restart that has not ended.
//! - A transaction that takes values shares the lock of the *guard*, so a restart waits for it. One
//!   that writes the sequence's own table saves that call, because a restart fences the table.
//!
//! A session that holds values under `CACHE` returns those without waiting for a restart. As in
//! PostgreSQL, `setval` drops only the values of its own session.
//!
//! Every schema change drops the cached values. A rollback does not undo `setval`, so a statement
//! that has called it is never retried.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;

use bytes::Bytes;
use spanner_keys::Lock;
use spanner_values::{Result, Value, code, error, fail};

use super::SessionState;
use crate::catalog::{self, Relation, Sequence, index_prefix};
use crate::store::{Access, Mark, Restart, Transaction, prefix_span, refusal_error};

/// A session's view of the sequences.
#[derive(Default)]
pub struct Sequences {
    /// The number of rows for which the statement will need a value.
    pub expected: usize,
    reserved: HashMap<u32, VecDeque<i64>>,
    /// The version of the catalog under which they were reserved. Every restart changes it.
    version: u64,
    pub returned: Arc<Returned>,
    /// Whether the statement has set a sequence for all sessions, or used an advisory lock. A retry
    /// would take back the values that others have got since, or count the lock twice.
    pub has_set: bool,
}

/// The results of `currval` and `lastval`.
#[derive(Clone, Default)]
pub struct Returned {
    current: HashMap<u32, i64>,
    /// The sequence of the last `nextval`.
    last: Option<u32>,
}

impl Sequences {
    /// Drops the values that a statement has reserved, except those of a sequence with CACHE.
    pub fn release(&mut self, catalog: &catalog::Catalog) {
        self.expected = 1;
        self.reserved.retain(|oid, _| match catalog.relations.get(oid) {
            Some(Relation::Sequence(sequence)) => sequence.cache > 1,
            _ => false,
        });
    }

    /// Drops all reserved values, which may come from a restart that is rolled back.
    pub fn forget_all(&mut self) {
        self.reserved.clear();
    }

    /// Returns the values that are reserved under this version of the catalog.
    fn reserved(&mut self, oid: u32, version: u64) -> &mut VecDeque<i64> {
        if std::mem::replace(&mut self.version, version) != version {
            self.forget_all();
        }
        self.reserved.entry(oid).or_default()
    }
}

impl SessionState {
    /// Waits for the transactions that use a sequence, and keeps others from it.
    pub async fn lock_sequence(&mut self, oid: u32) -> Result<()> {
        // Those transactions need the gate until they end, so it comes second.
        self.transaction.lock_unseen(&guard_key(oid)).await?;
        self.transaction.gated.push(oid);
        self.transaction.lock_unseen(&gate_key(oid)).await.map(drop)
    }

    /// Guards the sequences whose tables a commit does not write after all, so that it would meet
    /// no fence. After a restart this fails, because the restart has changed that table.
    pub async fn guard_before_commit(&mut self) -> Result<()> {
        let transaction = &mut self.transaction;
        if transaction.base.is_some() || !transaction.buffer.is_empty() {
            transaction.take_released_guards(true).await?;
        }
        if transaction.has_catalog_lock || transaction.buffer.is_empty() {
            return Ok(());
        }
        let mut guards = Vec::new();
        for (sequence, table) in &transaction.unguarded {
            if !transaction.buffer.may_have_writes_in(&prefix_span(&table.to_be_bytes())) {
                guards.push(guard_key(*sequence));
            }
        }
        transaction.get_all(&guards, Lock::Shared).await.map(drop)
    }

    /// Sets the state of a new or locked sequence, as a part of the transaction.
    pub fn start_sequence(&mut self, oid: u32, value: i64, is_called: bool) -> Result<()> {
        assert!(self.transaction.base.is_some(), "A restart changes the catalog's version.");
        self.sequences.reserved.remove(&oid);
        self.note_restart(oid);
        self.transaction.buffer.write(state_key(oid), Some(encode_state(value, is_called)), false)
    }

    /// Removes the state of a sequence, as a part of the transaction.
    pub fn end_sequence(&mut self, oid: u32) {
        self.note_restart(oid);
        self.transaction.buffer.clear(&oid.to_be_bytes());
    }

    /// Takes back the writes and restarts after a savepoint, but no step of a sequence.
    pub fn roll_back_writes(&mut self, mark: Mark, restarts: usize) {
        let undone = self.transaction.restarts.split_off(restarts);
        let mut states = Vec::new();
        for &Restart { oid, .. } in &self.transaction.restarts {
            let next = undone.iter().find(|it| it.oid == oid);
            states.push((oid, next.map_or(self.buffered_state(oid), |it| it.previous.clone())));
        }
        self.transaction.buffer.roll_back(mark);
        for (oid, state) in states {
            if state.is_some() && state != self.buffered_state(oid) {
                self.transaction.buffer.write_back(state_key(oid), state);
            }
        }
    }

    pub(super) async fn sequence_call(&mut self, name: &str, arguments: &[Value]) -> Result<i64> {
        let undefined = || error!(PREREQUISITE, "{name} is not yet defined in this session");
        let relations = &self.transaction.snapshot.catalog.relations;
        let last = self.sequences.returned.last.filter(|it| relations.contains_key(it));
        let oid = arguments.first().map(|it| it.int() as u32).or(last).ok_or_else(undefined)?;
        let Some(Relation::Sequence(sequence)) =
            self.transaction.snapshot.catalog.relations.get(&oid).cloned()
        else {
            fail!(WRONG_OBJECT, "the relation with OID {oid} is not a sequence");
        };
        self.check_sequence_right(name, &sequence)?;
        if matches!(name, "currval" | "lastval") {
            return self.sequences.returned.current.get(&oid).copied().ok_or_else(undefined);
        }
        let is_shared = !self.transaction.snapshot.catalog.is_temporary(&sequence.properties);
        self.check_may_write(format_args!("{name}()"), is_shared)?;
        let value = match arguments {
            [_, Value::Int(value), rest @ ..] => {
                if !(sequence.min..=sequence.max).contains(value) {
                    fail!(
                        OUT_OF_RANGE,
                        "setval: value {value} is out of bounds for sequence \"{}\"",
                        sequence.name
                    );
                }
                let is_called = rest.iter().all(Value::is_true);
                self.step(&sequence, Some((*value, is_called))).await?;
                self.sequences.has_set |= self.buffered_state(oid).is_none();
                if is_called {
                    Arc::make_mut(&mut self.sequences.returned).current.insert(oid, *value);
                }
                return Ok(*value);
            }
            _ => loop {
                self.guard(&sequence).await?;
                match self.reserved(oid).pop_front() {
                    Some(value) => break value,
                    None => self.step(&sequence, None).await?,
                }
            },
        };
        let returned = Arc::make_mut(&mut self.sequences.returned);
        returned.current.insert(oid, value);
        returned.last = Some(oid);
        Ok(value)
    }

    /// Returns the last value of a sequence, and whether `nextval` has returned it.
    pub async fn sequence_state(&mut self, oid: u32) -> Result<(i64, bool)> {
        catalog::decode(&self.stored_state(oid).await?)
    }

    /// Returns the state from which a sequence goes on. Fails if a takeover has suspended it.
    pub async fn state_to_continue(&mut self, sequence: &Sequence) -> Result<(i64, bool)> {
        decode_unless_suspended(&self.stored_state(sequence.oid).await?, &sequence.name)
    }

    async fn stored_state(&mut self, oid: u32) -> Result<Bytes> {
        let mut stored = self.buffered_state(oid);
        if stored.is_none() {
            // Like its steps, this read is outside the transaction.
            let mut own = self.transaction.helper();
            stored = own.get_all(&[state_key(oid)], Access::Latest).await?.remove(0);
        }
        let missing = || error!(UNDEFINED_TABLE, "the sequence with OID {oid} does not exist");
        stored.ok_or_else(missing)
    }

    fn check_sequence_right(&self, function: &str, sequence: &Arc<Sequence>) -> Result<()> {
        use crate::catalog::privilege::{INSERT, SELECT, UPDATE, USAGE};
        let (names, role) = (&self.names, self.names.scope.role);
        if role == catalog::SUPERUSER {
            return Ok(());
        }
        // An identity column needs no right to its sequence.
        if function == "nextval"
            && let Some((table, column)) = sequence.owner
            && let Some(table) = names.catalog.relations.get(&table)
            && table.columns().get(column).is_some_and(|it| it.identity.is_some())
            && names.check_relation(role, table, &[INSERT, UPDATE]).is_ok()
        {
            return Ok(());
        }
        let any_of: &[char] = match function {
            "nextval" => &[USAGE, UPDATE],
            "setval" => &[UPDATE],
            _ => &[USAGE, SELECT],
        };
        names.check_relation(role, &Relation::Sequence(sequence.clone()), any_of)
    }

    fn note_restart(&mut self, oid: u32) {
        let previous = self.buffered_state(oid);
        self.transaction.restarts.push(Restart { oid, previous });
    }

    fn buffered_state(&self, oid: u32) -> Option<Bytes> {
        self.transaction.buffer.get_short(&state_key(oid))?.value.clone()
    }

    fn reserved(&mut self, oid: u32) -> &mut VecDeque<i64> {
        self.sequences.reserved(oid, self.transaction.snapshot.catalog.header.version)
    }

    /// Makes sure that the transaction does not commit after a restart that it does not know.
    async fn guard(&mut self, sequence: &Sequence) -> Result<()> {
        let transaction = &mut self.transaction;
        let is_own = transaction.snapshot.catalog.is_temporary(&sequence.properties)
            || transaction
                .base
                .as_ref()
                .is_some_and(|it| !it.relations.contains_key(&sequence.oid));
        if !is_own && !transaction.is_final_reader() && !transaction.guarded.contains(&sequence.oid)
        {
            transaction.begin_writing()?;
            transaction.lock_reads().await?;
            if let Some((table, _)) = sequence.owner
                && transaction.used.iter().any(|it| it.oid() == table)
            {
                transaction.unguarded.insert(sequence.oid, table);
            } else {
                transaction.take_guard(sequence.oid, guard_key(sequence.oid)).await?;
            }
        }
        // A restart changes the table that owns the sequence.
        transaction.check_listed(sequence.owner.map_or(sequence.oid, |it| it.0))
    }

    /// Sets the state, or reserves values. A sequence that this transaction has created or
    /// restarted changes with the transaction.
    async fn step(&mut self, sequence: &Sequence, state: Option<(i64, bool)>) -> Result<()> {
        let wanted = self.sequences.expected.max(sequence.cache as usize);
        let count = wanted.min(self.transaction.database.sizes.reserved_values);
        let values = match self.buffered_state(sequence.oid) {
            None => self.step_apart(sequence, state, count).await?,
            stored => advance(&mut self.transaction, sequence, stored, state, count)?,
        };
        *self.reserved(sequence.oid) = values;
        Ok(())
    }

    /// Takes a step in a transaction of its own.
    async fn step_apart(
        &mut self,
        sequence: &Sequence,
        state: Option<(i64, bool)>,
        count: usize,
    ) -> Result<VecDeque<i64>> {
        let caller = &mut self.transaction;
        let mut keys = Vec::new();
        // While the caller has the guard, only the caller itself can hold the gate.
        if caller.gated.contains(&sequence.oid) {
            // The release of its own lock of the gate may have failed.
            caller.take_released_guards(true).await?;
            if !caller.guarded.contains(&sequence.oid) {
                caller.take_guard(sequence.oid, guard_key(sequence.oid)).await?;
            }
        } else {
            keys.push(gate_key(sequence.oid));
        }
        keys.push(state_key(sequence.oid));
        let mut has_failed = false;
        loop {
            // It is as old as its caller, or it could wait behind every later transaction.
            let mut own = caller.helper();
            if has_failed && caller.id.is_patient() {
                // A wound of the step ends no deadlock, because the caller keeps its locks.
                own.become_patient();
            }
            let error = match own.get_all(&keys, Lock::Exclusive).await {
                Ok(mut stored) => {
                    // The fences have shown `own` every change of the sequence.
                    caller.check_base(&own.snapshot.catalog, sequence.oid)?;
                    // After a restart, the caller's statement begins again and wastes no value.
                    caller.catch_up()?;
                    // ALTER SEQUENCE may have committed while the step waited.
                    let sequence = match caller.snapshot.catalog.relations.get(&sequence.oid) {
                        Some(Relation::Sequence(latest)) => latest,
                        _ => sequence,
                    };
                    let values = advance(&mut own, sequence, stored.pop().flatten(), state, count)?;
                    match own.commit().await? {
                        Ok(_) => return Ok(values),
                        Err(refusal) => refusal_error(refusal),
                    }
                }
                Err(error) => error,
            };
            // A second `setval` would take back the values that others have got since the first.
            let leaves_gap = error.code == code::COMPLETION_UNKNOWN && state.is_none();
            if error.code != code::SERIALIZATION && !leaves_gap {
                return Err(error);
            }
            has_failed = true;
            caller.pause(std::time::Duration::from_millis(1)).await?;
        }
    }
}

/// Returns the gate. It is before the state, so a step that waits for it holds no lock.
fn gate_key(oid: u32) -> Bytes {
    Bytes::copy_from_slice(&oid.to_be_bytes())
}

fn state_key(oid: u32) -> Bytes {
    index_prefix(oid, 0).into()
}

fn guard_key(oid: u32) -> Bytes {
    index_prefix(oid, 1).into()
}

/// Encodes the last value, and whether it was returned.
fn encode_state(value: i64, is_called: bool) -> Bytes {
    catalog::encode(&(value, is_called))
}

/// Encodes a state that may be behind the rows. A further byte marks it, which `setval` and a
/// restart remove, and which other readers ignore.
pub fn suspended_state(value: i64, is_called: bool) -> Bytes {
    catalog::encode(&(value, is_called, true))
}

fn decode_unless_suspended(stored: &[u8], name: &str) -> Result<(i64, bool)> {
    let (value, is_called) = catalog::decode(stored)?;
    if stored == suspended_state(value, is_called) {
        let error = error!(PREREQUISITE, "sequence \"{name}\" may have lost steps in a takeover");
        return Err(error.with_hint("Call setval with the last of its values that is in use."));
    }
    Ok((value, is_called))
}

fn advance(
    transaction: &mut Transaction,
    sequence: &Sequence,
    stored: Option<Bytes>,
    state: Option<(i64, bool)>,
    count: usize,
) -> Result<VecDeque<i64>> {
    let name = &sequence.name;
    let stored =
        stored.ok_or_else(|| error!(UNDEFINED_TABLE, "relation \"{name}\" does not exist"))?;
    let ((mut last, mut is_called), mut values) =
        (state.map_or_else(|| decode_unless_suspended(&stored, name), Ok)?, VecDeque::new());
    while state.is_none() && values.len() < count {
        let next = last.checked_add(if is_called { sequence.increment } else { 0 });
        last = match next.filter(|it| (sequence.min..=sequence.max).contains(it)) {
            Some(next) => next,
            None if sequence.cycles => {
                if sequence.increment > 0 {
                    sequence.min
                } else {
                    sequence.max
                }
            }
            None if values.is_empty() => {
                fail!(SEQUENCE_LIMIT, "nextval: reached the limit of sequence \"{name}\" ({last})")
            }
            None => break,
        };
        values.push_back(last);
        is_called = true;
    }
    transaction.buffer.write(
        state_key(sequence.oid),
        Some(encode_state(last, is_called)),
        false,
    )?;
    Ok(values)
}
