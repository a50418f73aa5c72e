//! Advisory locks. Each is a lock of the map, which a transaction of its own holds.
//!
//! Such a lock is lost with its leader. So the session confirms its locks before statements and
//! while it is idle, and ends if one is gone. A commit that writes first locks the *witness* of
//! each lock, and then confirms. A new holder passes that witness, so no write of the old one
//! follows.

use std::collections::{BTreeMap, BTreeSet};

use spanner_keys::{Lock, Timestamp};
use spanner_values::{Error, Result, Value, code, error, fail};

use super::SessionState;
use crate::store::{Isolation, LockSpace, Transaction};

const MAX_LOCKS: usize = 10_000;

/// The most locks that are confirmed before one statement. They take turns.
pub const CONFIRMED_AT_ONCE: usize = 16;

/// The advisory locks of a session, by their names.
#[derive(Default)]
pub struct Advisory {
    held: BTreeMap<Vec<u8>, Held>,
    /// The locks of the transaction, in the order in which it has taken them.
    of_transaction: Vec<(Vec<u8>, Lock)>,
    /// The locks that only shared holds are left of, and that may still be exclusive in the map.
    downgrades: BTreeSet<Vec<u8>>,
    /// Whether the session has lost a lock of its own, so that it must end.
    is_lost: bool,
}

struct Held {
    holder: Transaction,
    /// The strongest mode among its holds.
    mode: Lock,
    /// How often the session holds it, shared and exclusively.
    session_counts: [usize; 2],
    transaction_counts: [usize; 2],
    confirmed_at: Timestamp,
}

impl Advisory {
    pub fn is_empty(&self) -> bool {
        self.held.is_empty() && !self.is_lost
    }

    /// Fails if the session must end.
    pub fn check(&self) -> Result<()> {
        if self.is_lost { Err(lost_lock()) } else { Ok(()) }
    }

    /// Returns the argument with which [`Self::roll_back`] returns to the present state.
    pub fn mark(&self) -> usize {
        self.of_transaction.len()
    }

    /// Gives up the transaction's locks since a mark. Returns the holders, whose end frees them.
    pub fn roll_back(&mut self, mark: usize) -> Vec<Transaction> {
        let mut holders = Vec::new();
        for (name, mode) in self.of_transaction.split_off(mark) {
            if let Some(held) = self.held.get_mut(&name) {
                let count = &mut held.transaction_counts[place(mode)];
                *count = count.saturating_sub(1);
            }
            holders.extend(self.weaken(&name));
        }
        holders
    }

    /// Gives up the locks of the session, as [`Self::roll_back`] does those of the transaction.
    pub fn unlock_all(&mut self) -> Vec<Transaction> {
        self.held.values_mut().for_each(|held| held.session_counts = [0; 2]);
        let names = Vec::from_iter(self.held.keys().cloned());
        names.iter().filter_map(|name| self.weaken(name)).collect()
    }

    /// Lets others share the locks whose exclusive holds have ended. Its caller may drop it.
    pub async fn downgrade(&mut self) {
        while let Some(name) = self.downgrades.first() {
            if let Some(held) = self.held.get(name)
                && !Box::pin(held.holder.downgrade_name(LockSpace::Advisory.key(name))).await
            {
                return;
            }
            self.downgrades.pop_first();
        }
    }

    /// Fits a lock to the holds that are left. Returns its holder if there is none.
    fn weaken(&mut self, name: &[u8]) -> Option<Transaction> {
        let held = self.held.get_mut(name)?;
        let has =
            |mode| held.session_counts[place(mode)] + held.transaction_counts[place(mode)] > 0;
        if has(Lock::Exclusive) {
            return None;
        } else if !has(Lock::Shared) {
            self.downgrades.remove(name);
            return self.held.remove(name).map(|held| held.holder);
        }
        if std::mem::replace(&mut held.mode, Lock::Shared) == Lock::Exclusive {
            self.downgrades.insert(name.to_vec());
        }
        None
    }
}

impl SessionState {
    /// Confirms some advisory locks. The loss of one ends its transaction, or else the session.
    pub async fn confirm_advisory_locks(&mut self, most: usize) -> Result<()> {
        let advisory = &mut self.advisory;
        let mut names = Vec::from_iter(advisory.held.keys().cloned());
        names.sort_by_key(|name| advisory.held[name].confirmed_at);
        for name in names.into_iter().take(most) {
            let held = advisory.held.get_mut(&name).expect("It is listed.");
            if held.holder.has_kept_locks().await {
                held.confirmed_at = self.transaction.database.map.now();
                continue;
            }
            advisory.is_lost |= held.session_counts != [0; 2];
            advisory.held.remove(&name);
            self.transaction.give_up();
            return advisory.check().and(self.transaction.check_alive());
        }
        advisory.check()
    }

    /// Makes sure that the writes of the transaction commit before anyone else gets its locks.
    pub async fn fence_advisory_locks(&mut self) -> Result<()> {
        if self.transaction.buffer.is_empty() && self.transaction.base.is_none() {
            return Ok(());
        }
        for (name, held) in &self.advisory.held {
            self.transaction.lock_name(LockSpace::Witness.key(name), held.mode, true).await?;
        }
        self.confirm_advisory_locks(usize::MAX).await
    }

    /// Runs one of the functions whose names have "advisory".
    pub(super) async fn advisory_call(&mut self, function: &str, key: &[Value]) -> Result<Value> {
        // A statement that began again would count its locks twice.
        self.sequences.has_set = true;
        let mut name = self.transaction.database.login.database.to_be_bytes().to_vec();
        name.extend(key.iter().flat_map(|part| part.int().to_be_bytes()));
        let mode = if function.ends_with("_shared") { Lock::Shared } else { Lock::Exclusive };
        if function.ends_with("_all") {
            release(self.advisory.unlock_all()).await;
            self.advisory.downgrade().await;
            return Ok("".into());
        } else if function.contains("unlock") {
            return Ok(self.unlock_advisory(&name, mode).await.into());
        }
        let waits = !function.contains("_try_");
        if !self.lock_advisory(&name, mode, waits).await? {
            return Ok(false.into());
        }
        let held = self.advisory.held.get_mut(&name).expect("It has the lock.");
        if function.contains("_xact_") {
            held.transaction_counts[place(mode)] += 1;
            self.advisory.of_transaction.push((name, mode));
        } else {
            held.session_counts[place(mode)] += 1;
        }
        Ok(if waits { "".into() } else { true.into() })
    }

    async fn lock_advisory(&mut self, name: &[u8], mode: Lock, waits: bool) -> Result<bool> {
        if self.advisory.held.len() >= MAX_LOCKS {
            fail!(LIMIT_EXCEEDED, "a session may have at most {MAX_LOCKS} advisory locks");
        }
        let mut passer = self.patient_helper();
        let mut new = self.patient_helper();
        let holder = match self.advisory.held.get_mut(name) {
            Some(held) if held.mode >= mode => return Ok(true),
            Some(held) => &mut held.holder,
            None => &mut new,
        };
        holder.deadline = passer.deadline;
        holder.lock_timeout = passer.lock_timeout;
        if !holder.lock_name(LockSpace::Advisory.key(name), mode, waits).await? {
            return Ok(false);
        }
        passer.lock_name(LockSpace::Witness.key(name), mode, true).await?;
        let confirmed_at = self.transaction.database.map.now();
        let held = Held {
            holder: new,
            mode,
            session_counts: [0; 2],
            transaction_counts: [0; 2],
            confirmed_at,
        };
        self.advisory.held.entry(name.to_vec()).or_insert(held).mode = mode;
        self.advisory.downgrades.remove(name);
        Ok(true)
    }

    async fn unlock_advisory(&mut self, name: &[u8], mode: Lock) -> bool {
        let held = self.advisory.held.get_mut(name);
        let count = held.map(|it| &mut it.session_counts[place(mode)]);
        let Some(count) = count.filter(|count| **count > 0) else {
            let kind = if mode == Lock::Shared { "ShareLock" } else { "ExclusiveLock" };
            self.warn(code::WARNING, format!("you don't own a lock of type {kind}"));
            return false;
        };
        *count -= 1;
        release(Vec::from_iter(self.advisory.weaken(name))).await;
        self.advisory.downgrade().await;
        true
    }

    /// Returns a transaction that nobody wounds, and that keeps its locks if a wait is cancelled.
    fn patient_helper(&self) -> Transaction {
        let mut helper = self.transaction.helper();
        helper.set_isolation(Isolation::ReadCommitted);
        helper
    }
}

/// Frees locks, and waits until others can take them.
pub async fn release(holders: Vec<Transaction>) {
    for mut holder in holders {
        holder.deadline = None;
        // A holder that fails has aborted, which frees its lock too.
        _ = holder.commit().await;
    }
}

/// Returns the place of a mode in the counts of holds.
fn place(mode: Lock) -> usize {
    usize::from(mode == Lock::Exclusive)
}

fn lost_lock() -> Error {
    error!(TERMINATED, "terminating connection because it has lost an advisory lock")
        .with_hint("Another session may have the lock now. Connect again, and take it anew.")
}
