//! The recipe of locks and elections.
//!
//! Each candidate creates a key with its lease below a common prefix. The one whose key is the
//! oldest has the lock, or leads; the others wait until all older keys are gone. The create
//! revision of a key grows from holder to holder, so it serves as a fencing token: a resource that
//! refuses lower tokens than it has seen is safe from a holder that was paused for longer than its
//! lease.
//!
//! A candidate that fails or is given up withdraws its key. Its client may have called again by
//! then, with the same lease and through any node. So every call writes the key, and withdraws it
//! only if no later call has written it.

use alloc::vec::Vec;
use alloc::{format, vec};
use core::mem;

use bytes::Bytes;

use super::watch::Watch;
use crate::etcd::{
    Command, Compare, DeleteRange, Error, KeyValue, Keys, LeaseCommand, Operand, Operation,
    OperationReply, Put, Range, Relation, Reply, SortOrder, SortTarget, Txn,
};

/// The time of the lease for a lock or a leadership without one of its own, in seconds, as in etcd.
const DEFAULT_TTL: i64 = 60;

/// A call that wants a lock, or to lead.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Candidate {
    name: Bytes,
    /// Its key. The revisions are 0 until it is written; the value is empty afterwards.
    own: KeyValue,
    /// Whether the lease exists only for this call.
    owns_lease: bool,
    phase: Phase,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
enum Phase {
    Granting,
    Entering,
    Waiting,
    /// No key was older at this revision. Its own may have ended with its lease.
    Confirming(i64),
}

/// The next thing that the driver of a [`Candidate`] does.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Step {
    /// Executes a command. The candidate needs the reply even if its client has given up.
    Write(Command),
    /// Reads a range.
    Read(Range),
    /// Waits until a watcher has an event or ends, and then reads a range.
    ReadAfter(Watch, Range),
    /// Tells the client that its key was the oldest at this revision.
    Won(KeyValue, i64),
    /// Fails the call with an error of the store.
    Refused(Error),
    /// Fails the call, because a reply does not fit its request.
    UnexpectedReply,
}

impl Candidate {
    /// Begins a call with the client's lease. If that is 0, it grants one with the id `new_lease`.
    pub fn begin(
        name: Bytes,
        value: Bytes,
        lease: i64,
        new_lease: impl FnOnce() -> i64,
    ) -> (Candidate, Step) {
        let owns_lease = lease == 0;
        let lease = if owns_lease { new_lease() } else { lease };
        let key = [&name[..], format!("/{lease:x}").as_bytes()].concat().into();
        let own = KeyValue { key, value, lease, create_revision: 0, mod_revision: 0, version: 0 };
        let mut candidate = Candidate { name, own, owns_lease, phase: Phase::Granting };
        let step = match owns_lease {
            true => {
                Step::Write(Command::Lease(LeaseCommand::Grant { id: lease, ttl: DEFAULT_TTL }))
            }
            false => candidate.enter(),
        };
        (candidate, step)
    }

    /// Takes the reply to the last step, and returns the next one.
    pub fn advance(&mut self, reply: Reply) -> Step {
        match (self.phase, reply) {
            (_, Reply::Refused(error)) => Step::Refused(error),
            (Phase::Granting, Reply::Lease(_)) => self.enter(),
            (Phase::Entering, Reply::Txn(mut reply)) => {
                let Some(OperationReply::Range(mut range)) = reply.responses.pop() else {
                    return Step::UnexpectedReply;
                };
                let Some(own) = range.kvs.pop() else { return Step::UnexpectedReply };
                self.own = KeyValue { lease: self.own.lease, ..own };
                self.phase = Phase::Waiting;
                Step::Read(self.predecessor())
            }
            (Phase::Waiting, Reply::Range(mut reply)) => {
                let Some(older) = reply.kvs.pop() else {
                    self.phase = Phase::Confirming(reply.revision);
                    return Step::Read(self.own_key());
                };
                let changes = Watch::new(Keys::One(older.key), reply.revision + 1);
                // The predecessor may only have given up, so there can be a still older key.
                Step::ReadAfter(Watch { puts: false, ..changes }, self.predecessor())
            }
            (Phase::Confirming(revision), Reply::Range(reply)) => match reply.kvs.first() {
                Some(kv) if kv.create_revision == self.own.create_revision => {
                    Step::Won(self.own.clone(), revision)
                }
                _ => Step::Refused(Error::LeaseNotFound),
            },
            _ => Step::UnexpectedReply,
        }
    }

    /// Returns the command that undoes a call which has failed, or whose client has not heard that
    /// it has won. It may be repeated. A key whose write had no reply ends with the client's lease.
    pub fn withdrawal(&self) -> Option<Command> {
        match self.phase {
            Phase::Granting => None,
            _ if self.owns_lease => {
                Some(Command::Lease(LeaseCommand::Revoke { id: self.own.lease }))
            }
            Phase::Entering => None,
            Phase::Waiting | Phase::Confirming(_) => {
                Some(Command::Txn(withdrawal(&self.name, &self.own)))
            }
        }
    }

    fn enter(&mut self) -> Step {
        self.phase = Phase::Entering;
        let value = mem::take(&mut self.own.value);
        let put = Put { lease: self.own.lease, ..Put::new(self.own.key.clone(), value) };
        let success = vec![Operation::Put(put), Operation::Range(self.own_key())];
        Step::Write(Command::Txn(Txn { success, ..Txn::default() }))
    }

    fn own_key(&self) -> Range {
        Range { keys_only: true, ..Range::new(Keys::One(self.own.key.clone())) }
    }

    /// Returns the range with the youngest of the older keys, so that a release wakes one call.
    fn predecessor(&self) -> Range {
        Range {
            keys_only: true,
            limit: 1,
            order: SortOrder::Descend,
            target: SortTarget::Create,
            max_create_revision: self.own.create_revision - 1,
            ..Range::new(candidates(&self.name))
        }
    }
}

/// Returns the transaction that deletes a candidate's key, unless a later call has written it.
fn withdrawal(name: &[u8], own: &KeyValue) -> Txn {
    let keys = Keys::One(own.key.clone());
    let operand = Operand::Mod(own.mod_revision);
    let delete = Txn {
        compare: vec![Compare { keys: keys.clone(), relation: Relation::Equal, operand }],
        success: vec![Operation::DeleteRange(DeleteRange { keys, prev_kv: false })],
        failure: Vec::new(),
    };
    if own.create_revision == own.mod_revision {
        return delete;
    }
    // An earlier call has created the key. If it is the oldest, that call may have won.
    let operand = Operand::Create(own.create_revision - 1);
    let is_oldest = Compare { keys: candidates(name), relation: Relation::Greater, operand };
    Txn { compare: vec![is_oldest], success: Vec::new(), failure: vec![Operation::Txn(delete)] }
}

/// Returns the keys of all candidates.
pub fn candidates(name: &[u8]) -> Keys {
    // `0` is the byte after `/`.
    Keys::Between([name, b"/"].concat().into(), [name, b"0"].concat().into())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::etcd::Etcd;
    use replica::Machine;

    fn get(state: &Etcd, key: &'static str) -> Option<KeyValue> {
        state.pairs(&Range::new(Keys::One(key.into()))).unwrap().next()
    }

    fn enter(state: &mut Etcd, key: &'static str) -> KeyValue {
        state.apply(Command::Put(Put::new(key.into(), Bytes::new())), 0);
        get(state, key).unwrap()
    }

    #[test]
    fn a_withdrawal_never_takes_the_lock_from_another_call_with_the_same_lease() {
        let mut state = Etcd::default();
        let withdraw = |state: &mut Etcd, own| state.apply(Command::Txn(withdrawal(b"l", own)), 0);
        let holder = ["l/1", "l/1"].map(|key| enter(&mut state, key));
        let waiter = ["l/2", "l/2"].map(|key| enter(&mut state, key));
        for call in [&holder[0], &holder[1], &waiter[0]] {
            withdraw(&mut state, call);
        }
        assert!(get(&state, "l/1").is_some() && get(&state, "l/2").is_some());
        withdraw(&mut state, &waiter[1]);
        assert_eq!(get(&state, "l/2"), None);
    }
}
