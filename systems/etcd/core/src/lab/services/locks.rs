//! Checks locks and elections.
//!
//! A winner's key must be the oldest at a revision within its call. Each revision has one oldest
//! key, and later ones were created later: that is mutual exclusion, with growing fencing tokens.
//! The key must then stay until its client releases it or its lease ends.

use std::collections::{BTreeMap, BTreeSet};

use super::history::History;
use super::interface::{Call, CallId, Outcome, Tenure};
use crate::etcd::{KeyValue, LeaseCommand, MAX_TTL};

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct LockCheck {
    calls: BTreeMap<CallId, CallRecord>,
    won: BTreeSet<Tenure>,
    /// The keys that a node has deleted by itself.
    withdrawn: BTreeSet<Tenure>,
    /// The leases that outlast a run.
    lasting: BTreeSet<i64>,
    /// The leases that clients revoke. That request may reach its node before the grant does.
    revoked: BTreeSet<i64>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct CallRecord {
    call: Call,
    /// The latest revision when it began.
    began_at: i64,
    /// The pair that it has written, or the last one that it has observed.
    pair: Option<KeyValue>,
    is_given_up: bool,
    is_done: bool,
}

impl LockCheck {
    pub fn begin(&mut self, id: CallId, call: Call, began_at: i64) {
        let record = CallRecord { call, began_at, pair: None, is_given_up: false, is_done: false };
        self.calls.insert(id, record);
    }

    pub fn note_lease(&mut self, command: LeaseCommand) {
        match command {
            LeaseCommand::Grant { id, ttl: MAX_TTL } => _ = self.lasting.insert(id),
            LeaseCommand::Revoke { id } => _ = self.revoked.insert(id),
            _ => {}
        }
    }

    pub fn give_up(&mut self, id: CallId) {
        if let Some(record) = self.calls.get_mut(&id) {
            record.is_given_up = true;
        }
    }

    /// Checks the change that follows the history. `leases` exist after it.
    pub fn check_change(
        &mut self,
        kv: &KeyValue,
        leases: &[i64],
        history: &History,
    ) -> Result<(), String> {
        if kv.version == 0 {
            return history
                .get(&kv.key, i64::MAX)
                .map_or(Ok(()), |it| self.check_deletion(it, leases));
        }
        let Some(id) = writer(kv) else { return Ok(()) };
        let Some(record) = self.calls.get_mut(&id) else { return Ok(()) };
        record.pair = Some(kv.clone());
        let is_own = match &record.call {
            Call::Campaign { lease: 0, .. } => kv.lease == id as i64,
            Call::Campaign { lease, .. } => kv.lease == *lease,
            Call::Proclaim { tenure, .. } => *tenure == Tenure::of(kv) && kv.lease != 0,
            _ => false,
        };
        if is_own { Ok(()) } else { Err(format!("Call {id} writes {kv} outside its tenure.")) }
    }

    fn check_deletion(&mut self, kv: &KeyValue, leases: &[i64]) -> Result<(), String> {
        let Some(last) = writer(kv).and_then(|id| self.calls.get(&id)) else { return Ok(()) };
        let tenure = Tenure::of(kv);
        let is_released = self.calls.values().filter(|it| !it.is_done).any(|it| match &it.call {
            Call::Unlock(key) => *key == tenure.key,
            Call::Resign(resigned) => *resigned == tenure,
            _ => false,
        });
        let has_lease = leases.contains(&kv.lease);
        if !has_lease && self.lasting.contains(&kv.lease) && !self.revoked.contains(&kv.lease) {
            return Err(format!("The lease of {tenure} ends, but its client has not revoked it."));
        }
        if is_released || !has_lease {
            return Ok(());
        }
        if self.won.contains(&tenure) || !last.is_given_up {
            return Err(format!("The key {tenure} is deleted while its client relies on it."));
        }
        self.withdrawn.insert(tenure);
        Ok(())
    }

    /// Checks what a call tells its client. The error continues a sentence about the call.
    pub fn check_outcome(
        &mut self,
        id: CallId,
        outcome: &Outcome,
        history: &History,
    ) -> Result<(), String> {
        let Some(record) = self.calls.get_mut(&id) else { return Ok(()) };
        let own = record.pair.as_ref().map(Tenure::of);
        match (outcome, &record.call) {
            (Outcome::Won(kv, at), Call::Campaign { name, .. }) => {
                let tenure = Tenure::of(kv);
                let holder = history.holder(name, *at).filter(|it| it.lease == kv.lease);
                if own.as_ref() != Some(&tenure) || holder.map(Tenure::of) != own {
                    return Err(format!("wins {tenure}, which is not the oldest key at {at}"));
                }
                if *at <= record.began_at || self.withdrawn.contains(&tenure) {
                    return Err(format!("wins {tenure}, which it no longer has"));
                }
                self.won.insert(tenure);
            }
            (Outcome::Leader(kv, at), Call::Observe { name }) => {
                let before = record.pair.replace(kv.clone());
                let is_new = before.as_ref() != Some(kv) && *at >= record.began_at;
                if !is_new || history.holder(name, *at) != Some(kv) {
                    return Err(format!("reports {kv}, which is no new leader at revision {at}"));
                }
            }
            (Outcome::Lost, _) if own.is_some_and(|own| history.lasts(&own)) => {
                return Err("fails, although it has its key".into());
            }
            (Outcome::Lost, Call::Campaign { lease: 0, .. }) if record.pair.is_none() => {
                return Err("fails, although its lease is new".into());
            }
            (Outcome::Done, _) => {
                record.is_done = true;
                if !record.is_complete(history) {
                    return Err(format!("{}, and ends with its key unchanged", record.call));
                }
            }
            _ => {}
        }
        Ok(())
    }

    /// Returns whether a call has a reason to wait at this revision.
    pub fn may_sleep(&self, id: CallId, revision: i64, history: &History) -> bool {
        let Some(CallRecord { call, pair, .. }) = self.calls.get(&id) else { return true };
        match call {
            Call::Campaign { name, .. } => {
                let keys = history.holder(name, revision).zip(pair.as_ref());
                keys.is_some_and(|(holder, own)| holder.create_revision < own.create_revision)
            }
            Call::Observe { name } => {
                history.holder(name, revision).is_none_or(|leader| Some(leader) == pair.as_ref())
            }
            _ => false,
        }
    }
}

impl CallRecord {
    /// Returns whether a call that has not won leaves the store as it should.
    fn is_complete(&self, history: &History) -> bool {
        match (&self.call, &self.pair) {
            (Call::Resign(tenure), _) | (Call::Proclaim { tenure, .. }, None) => {
                !history.lasts(tenure)
            }
            (Call::Campaign { name, .. }, Some(own)) => {
                // An earlier call with the same lease may have won with that key.
                let may_be_held = own.version > 1 && history.holder(name, i64::MAX) == Some(own);
                may_be_held || history.get(&own.key, i64::MAX) != Some(own)
            }
            _ => true,
        }
    }
}

fn writer(kv: &KeyValue) -> Option<CallId> {
    str::from_utf8(&kv.value).ok()?.parse().ok()
}
