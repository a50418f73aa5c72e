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

use std::time::Duration;

use api::etcd::Error;
use api::etcd::watch::Watch;
use bytes::Bytes;
use store::etcd::{
    Command, Compare, DeleteRange, KeyValue, Keys, LeaseCommand, Operand, Operation,
    OperationReply, Put, Query, Range, Relation, Reply, SortOrder, SortTarget, Txn,
};
use tokio::sync::oneshot;
use tonic::{Code, Status};

use super::leases::next_lease_id;
use crate::clients::auth::Caller;
use crate::clients::shared::EtcdService;
use crate::clients::shared::tasks::spawn;
use crate::clients::transport::outgoing::cancelled;
use crate::watches::Delivery;

/// The time of the lease for a lock or a leadership without one of its own, in seconds, as in etcd.
const DEFAULT_TTL: i64 = 60;

/// The number of attempts to withdraw a key. They outlast a minute without a leader.
const WITHDRAWAL_ATTEMPTS: usize = 10;

/// The pause between two of them.
const WITHDRAWAL_PAUSE: Duration = Duration::from_secs(1);

/// A call that wants a lock, or to lead.
pub struct Candidacy {
    pub service: EtcdService,
    pub caller: Caller,
    pub name: Bytes,
    /// The client's lease, or 0 for a new one.
    pub lease: i64,
}

impl Candidacy {
    /// Writes the candidate's key, and waits until it is the oldest. Returns it with the store's
    /// revision.
    ///
    /// # Errors
    /// Fails if the store refuses the key, or if the key is gone when its turn comes.
    pub async fn win(self, value: Bytes) -> Result<(KeyValue, i64), Status> {
        let (mut client, result) = oneshot::channel();
        // The task outlives this call, because a write that was begun must be undone.
        spawn(async move {
            let own = match self.enter(value).await {
                Ok(own) => own,
                Err(status) => return drop(client.send(Err(status))),
            };
            let turn = tokio::select! {
                turn = self.wait_for_turn(&own) => turn,
                () = client.closed() => Err(cancelled()),
            };
            let has_won = turn.is_ok();
            let is_received = client.send(turn.map(|revision| (own.clone(), revision))).is_ok();
            if !(has_won && is_received) {
                self.withdraw(&own).await;
            }
        });
        result.await.map_err(|_| Error::Stopped)?
    }

    /// Writes the candidate's key, and returns it without its value.
    async fn enter(&self, value: Bytes) -> Result<KeyValue, Status> {
        let lease = match self.lease {
            0 => {
                let grant = LeaseCommand::Grant { id: next_lease_id(), ttl: DEFAULT_TTL };
                self.service.lease(&self.caller, grant).await?.id
            }
            lease => lease,
        };
        let key = Bytes::from([&self.name[..], format!("/{lease:x}").as_bytes()].concat());
        let get = Range { keys_only: true, ..Range::new(Keys::One(key.clone())) };
        let put = Put { lease, ..Put::new(key, value) };
        let success = vec![Operation::Put(put), Operation::Range(get)];
        let txn = Txn { compare: Vec::new(), success, failure: Vec::new() };
        if let Reply::Txn(mut reply) = self.service.write(&self.caller, Command::Txn(txn)).await?
            && let Some(OperationReply::Range(mut range)) = reply.responses.pop()
            && let Some(own) = range.kvs.pop()
        {
            return Ok(KeyValue { lease, ..own });
        }
        Err(Error::UnexpectedReply.into())
    }

    /// Waits until no candidate is older than this one. Returns the store's revision.
    async fn wait_for_turn(&self, own: &KeyValue) -> Result<i64, Status> {
        let (order, target) = (SortOrder::Descend, SortTarget::Create);
        let max_create_revision = own.create_revision - 1;
        let all = Range { keys_only: true, ..Range::new(candidates(&self.name)) };
        let older = Range { order, target, max_create_revision, ..all };
        let revision = loop {
            match self.service.first_of(&self.caller, older.clone()).await? {
                (Some(older), revision) => self.wait_for_deletion(older.key, revision + 1).await?,
                (None, revision) => break revision,
            }
        };
        // The key is gone if its lease has expired while this candidate waited.
        let key = Range { keys_only: true, ..Range::new(Keys::One(own.key.clone())) };
        match self.service.first_of(&self.caller, key).await? {
            (Some(kv), _) if kv.create_revision == own.create_revision => Ok(revision),
            _ => Err(Error::Refused(store::etcd::Error::LeaseNotFound).into()),
        }
    }

    /// Waits until a key is deleted at this revision or later.
    async fn wait_for_deletion(&self, key: Bytes, start: i64) -> Result<(), Status> {
        let watch = Watch { puts: false, ..Watch::new(Keys::One(key), start) };
        let (stream, mut responses) = self.service.watches.open();
        self.service.queue.wake();
        stream.create(watch);
        while let Some(Delivery { response, .. }) = responses.recv().await {
            if response.has_events() || response.is_canceled() {
                return Ok(());
            }
        }
        Err(Error::Stopped.into())
    }

    /// Undoes [`Self::enter`]. If that is not possible, the key ends with its lease.
    async fn withdraw(&self, own: &KeyValue) {
        let command = match self.lease {
            0 => Command::Lease(LeaseCommand::Revoke { id: own.lease }),
            _ => Command::Txn(withdrawal(&self.name, own)),
        };
        for _ in 0..WITHDRAWAL_ATTEMPTS {
            // The node does this by itself, because the client's token may have ended.
            match self.service.update(command.clone()).await.map_err(|e| e.code()) {
                Err(Code::Unavailable | Code::ResourceExhausted) => {}
                _ => return,
            }
            tokio::time::sleep(WITHDRAWAL_PAUSE).await;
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

impl EtcdService {
    /// Returns the first pair of a range, and the store's revision.
    pub(crate) async fn first_of(
        &self,
        caller: &Caller,
        range: Range,
    ) -> Result<(Option<KeyValue>, i64), Status> {
        match self.query_as(caller, Query::Range(Range { limit: 1, ..range })).await? {
            Reply::Range(mut reply) => Ok((reply.kvs.pop(), reply.revision)),
            Reply::Refused(error) => Err(Error::from(error).into()),
            _ => Err(Error::UnexpectedReply.into()),
        }
    }

    /// Executes a command, and refuses what the store refuses.
    pub(crate) async fn write(&self, caller: &Caller, command: Command) -> Result<Reply, Status> {
        command.check().map_err(Error::from)?;
        match self.update_as(caller, command).await? {
            Reply::Refused(error) => Err(Error::from(error).into()),
            reply => Ok(reply),
        }
    }
}

#[cfg(test)]
mod tests {
    use store::Machine;
    use store::etcd::Etcd;

    use super::*;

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
