//! etcd's key-value store (MVCC): it keeps the history of every key.
//!
//! Every change increments the revision of the store and can write any number of keys. A read can
//! name a revision, back to the last compaction, and then sees the keys at that revision. A
//! transaction first compares, then reads and writes, all atomically. The store behaves like etcd
//! 3.6, including the order in which it checks for errors; comments point out surprising behaviour.
//!
//! A command should pass [`Command::check`] before it is proposed. The store does not rely on that:
//! it refuses an unchecked command, or executes its operations in order.
//!
//! A tree holds all versions, so reading or writing a key takes time logarithmic in their number.
//! Another holds all changes since the last compaction, which shows the next compaction which keys
//! to visit. Replies share the values of the store instead of copying them. A clone of the store
//! shares its trees, and takes constant time.
//!

mod alarms;
mod auth;
mod authorization;
mod change_list;
mod changes;
mod check;
mod checksum;
mod command;
mod duration;
mod earlier_formats;
mod first_key;
mod history;
mod keys;
mod leases;
mod range;
mod replies;
mod reply;
mod rewrites;
mod store;
mod text;
mod transfer;
mod txn;
mod version;
mod version_list;
mod weight;

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use bytes::Bytes;
use model::NodeId;
use replica::{Directory, Machine, MemberChange, MemberError};

pub use alarms::{Alarm, AlarmKind, MAX_ALARMS};
pub use auth::{Auth, AuthChange, AuthError, Permission, ROOT, User};
pub use check::{MAX_TXN_OPERATIONS, nested_limit};
pub use command::{
    Command, Compact, Compare, DeleteRange, LeaseCommand, Operand, Operation, Put, Query, Range,
    Relation, SortOrder, SortTarget, Txn,
};
pub use earlier_formats::{UniformEtcd, announce_uniform, client_urls};
pub use history::SKIPPED_REVISIONS;
pub use keys::Keys;
pub use leases::{MAX_TTL, MIN_TTL};
pub use replies::REPLY_TTL;
pub use reply::{
    DeleteRangeReply, Error, KeyValue, LeaseReply, OperationReply, PutReply, RangeReply, Reply,
    TxnReply,
};

use leases::Lease;
use store::Store;
pub use store::{
    COMPACTED_AT_ONCE, COMPACTED_PER_CHANGE, COMPACTED_PER_WRITE, QUICK_VERSIONS, ScanSteps, Steps,
};
pub use transfer::Part;
use version::Version;

/// The number of leases that expire at once, so that other commands need not wait if many do.
const EXPIRED_AT_ONCE: usize = 64;

/// etcd's key-value store.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Etcd {
    store: Store,
    directory: Directory,
    auth: Auth,
    alarms: BTreeSet<Alarm>,
}

impl Etcd {
    /// Returns an empty store with these steps instead of the usual ones.
    pub fn with_steps(steps: Steps) -> Etcd {
        Etcd { store: Store::with_steps(steps), ..Etcd::default() }
    }

    /// Returns the revision of the last change, or 1 if there was none.
    pub fn revision(&self) -> i64 {
        self.store.revision()
    }

    /// Returns the oldest readable revision, or -1 before the first compaction.
    pub fn compacted(&self) -> i64 {
        self.store.compacted()
    }

    /// Returns the approximate memory use in bytes. It is the same on all nodes.
    pub fn size(&self) -> u64 {
        self.store.size()
    }

    /// Returns whether the store still has versions that the last compaction must remove.
    pub fn is_compacting(&self) -> bool {
        self.store.is_compacting
    }

    /// Returns how much the store does at a time.
    pub fn steps(&self) -> Steps {
        self.store.steps
    }

    /// Forgets the replies to commands with idempotency keys. Only a mutant of the lab does that.
    pub fn forget_replies(&mut self) {
        self.store.replies = Default::default();
    }

    /// Returns the users and roles.
    pub fn auth(&self) -> &Auth {
        &self.auth
    }

    /// Returns the alarms that clients have raised. [`Directory::corrupt`] has further ones.
    pub fn alarms(&self) -> &BTreeSet<Alarm> {
        &self.alarms
    }

    /// Checks that a user may see all leases: the keys of each must be readable.
    ///
    /// # Errors
    /// Returns `PermissionDenied`.
    pub fn check_all_leases(&self, user: &str) -> Result<(), Error> {
        self.store.leases.from(0).try_for_each(|lease| self.check_lease(user, lease.id, false))
    }

    /// Checks that a user may read, or else write, all keys of a lease.
    fn check_lease(&self, user: &str, lease: i64, write: bool) -> Result<(), Error> {
        if self.auth.check_root(user).is_ok() {
            return Ok(());
        }
        let mut keys = self.store.leases.keys(lease);
        let check = |key| self.auth.check_keys(user, &Keys::One(key), write).map_err(Error::Auth);
        keys.try_for_each(check)
    }

    /// Returns the changes after one revision and up to another, in the order of the writes, each
    /// as the key-value pair that it wrote. A deleted key has version 0.
    ///
    /// # Errors
    /// Returns `Compacted` if changes after `after` are no longer known.
    pub fn changes(&self, after: i64, until: i64) -> Result<impl Iterator<Item = KeyValue>, Error> {
        self.store.changes(after, until)
    }

    /// Returns the pairs of a range in the order of their keys, without regard to its limit and
    /// filters.
    ///
    /// # Errors
    /// Returns `Compacted` or `FutureRevision` if the revision is not readable.
    pub fn pairs<'a>(
        &'a self,
        range: &'a Range,
    ) -> Result<impl Iterator<Item = KeyValue> + 'a, Error> {
        let at = range::revision_of(&self.store, self.revision(), range)?;
        Ok(self.store.live(&range.keys, at).map(|version| range::pair(&version, range)))
    }

    /// Returns about `at_once` of the changes from one revision up to another, and the last
    /// revision that they include. The changes of one revision stay together.
    ///
    /// # Errors
    /// Returns `Compacted` if some of the changes are no longer known.
    pub fn some_changes(
        &self,
        from: i64,
        until: i64,
        at_once: usize,
    ) -> Result<(Vec<KeyValue>, i64), Error> {
        let mut some: Vec<KeyValue> = Vec::new();
        for kv in self.changes(from - 1, until)? {
            let last = some.last().map_or(kv.mod_revision, |last| last.mod_revision);
            if some.len() >= at_once && kv.mod_revision > last {
                return Ok((some, last));
            }
            some.push(kv);
        }
        Ok((some, until))
    }

    /// Returns the id of the lease that expires first.
    pub fn first_to_expire(&self) -> Option<i64> {
        self.store.leases.first_to_expire().map(|lease| lease.id)
    }

    /// Returns the key-value pair that a change at this revision has replaced or deleted, if it
    /// existed and was not compacted.
    pub fn previous(&self, key: &[u8], revision: i64) -> Option<KeyValue> {
        let is_readable = revision > self.store.compacted();
        let previous = self.store.find(key, revision - 1).filter(|_| is_readable);
        previous.filter(Version::is_live).map(Version::to_kv)
    }

    fn change(&mut self, command: &Command, time: u64) -> Result<Reply, Error> {
        command.check_shape()?;
        match command {
            Command::Put(put) => {
                self.store.check_lease(put.lease)?;
                let mut write = self.store.write();
                let reply = write.put(put)?;
                write.commit();
                Ok(Reply::Put(reply))
            }
            Command::DeleteRange(delete) => {
                let mut write = self.store.write();
                let reply = write.delete(delete);
                write.commit();
                Ok(Reply::DeleteRange(reply))
            }
            Command::Txn(txn) => Ok(Reply::Txn(txn::apply(&mut self.store, txn)?)),
            Command::Compact(compact) => {
                self.store.compact(compact.revision)?;
                Ok(Reply::Compact(self.store.revision()))
            }
            Command::Lease(command) => self.change_lease(*command, time).map(Reply::Lease),
            Command::Expire => Ok(Reply::Lease(self.expire(time))),
            Command::Auth(change) => {
                self.auth.apply(change.clone()).map_err(Error::Auth)?;
                Ok(Reply::Auth(self.store.revision()))
            }
            Command::Authorized { revision, command } => {
                if self.auth.is_enabled && *revision < self.auth.revision {
                    return Err(Error::Auth(AuthError::OldRevision));
                }
                self.change(command, time)
            }
            Command::OfUser { user, command } => {
                command.visit_leases(&mut |lease, write| self.check_lease(user, lease, write))?;
                self.change(command, time)
            }
            Command::Once { key, command } => {
                if let Some(reply) = self.store.replies.find(key, time)? {
                    return Ok(reply);
                }
                let reply = self.change(command, time)?;
                self.store.replies.keep(key.clone(), &reply, time);
                Ok(reply)
            }
            Command::Member(change) => self.change_member(change).map(Reply::Member),
        }
    }

    fn change_member(&mut self, change: &MemberChange) -> Result<NodeId, Error> {
        match Alarm::in_change(change) {
            Some((alarm, is_raised)) => alarm.set(is_raised, &mut self.alarms).map(|()| NodeId(0)),
            None => self.directory.apply(change.clone()).map_err(Error::Member),
        }
    }

    fn read(&self, query: &Query) -> Result<Reply, Error> {
        query.check()?;
        match query {
            Query::Range(range) => {
                let reply = range::range(&self.store, self.store.revision(), range)?;
                Ok(Reply::Range(reply))
            }
            Query::Txn(txn) => Ok(Reply::Txn(txn::query(&self.store, txn)?)),
            Query::Leases => Ok(Reply::Leases {
                revision: self.store.revision(),
                ids: self.store.leases.ids_by_expiry().collect(),
            }),
        }
    }
}

impl Etcd {
    fn change_lease(&mut self, command: LeaseCommand, time: u64) -> Result<LeaseReply, Error> {
        let mut reply = LeaseReply { id: command.id(), ..LeaseReply::default() };
        match command {
            LeaseCommand::Grant { id, ttl } => {
                reply.ttl = self.store.leases.grant(id, ttl, time)?.ttl;
            }
            LeaseCommand::Revoke { id } => {
                let lease = self.store.leases.get(id).ok_or(Error::LeaseNotFound)?;
                self.revoke(lease);
            }
            // A lease that does not exist has no time left; that is no error.
            LeaseCommand::KeepAlive { id } => {
                reply.ttl = self.store.leases.renew(id, time).map_or(0, |lease| lease.ttl);
            }
            LeaseCommand::TimeToLive { id, keys } => {
                let lease = self.store.leases.get(id);
                reply.ttl = lease.map_or(-1, |lease| lease.remaining(time));
                reply.granted_ttl = lease.map_or(0, |lease| lease.ttl);
                if keys {
                    reply.keys = self.store.leases.keys(id).collect();
                }
            }
        }
        reply.revision = self.store.revision();
        Ok(reply)
    }

    /// Deletes the leases that have expired, up to a number, and continues a compaction.
    fn expire(&mut self, time: u64) -> LeaseReply {
        for _ in 0..EXPIRED_AT_ONCE {
            let first = self.store.leases.first_to_expire();
            let Some(lease) = first.filter(|lease| lease.expires_at <= time as i64) else { break };
            self.revoke(lease);
        }
        self.store.continue_compaction();
        LeaseReply { revision: self.store.revision(), ..LeaseReply::default() }
    }

    /// Deletes a lease with its keys, at a revision of their own if there are any.
    fn revoke(&mut self, lease: Lease) {
        let mut write = self.store.write();
        write.revoke(lease);
        write.commit();
    }
}

impl Machine for Etcd {
    type Command = Command;
    type Query = Query;
    type Reply = Reply;
    type Part = transfer::Part;

    fn part(&self, from: &Bytes) -> (transfer::Part, Option<Bytes>) {
        self.part_of_size(from, transfer::PART_SIZE)
    }

    fn add_part(&mut self, part: transfer::Part) {
        self.add(part);
    }

    fn apply(&mut self, command: Command, time: u64) -> Reply {
        self.change(&command, time).unwrap_or_else(Reply::Refused)
    }

    fn prefetch<'a>(&self, commands: impl Iterator<Item = &'a Command>) {
        self.store.versions.prefetch(commands.filter_map(Command::first_key), true);
    }

    fn prefetch_reads<'a>(&self, queries: impl Iterator<Item = &'a Query>) {
        self.store.versions.prefetch(queries.filter_map(Query::first_key), false);
    }

    fn query(&self, query: &Query) -> Reply {
        self.read(query).unwrap_or_else(Reply::Refused)
    }

    fn is_long(&self, command: &Command) -> bool {
        command.is_long(&self.store)
    }

    fn is_long_read(&self, query: &Query) -> bool {
        query.is_long(&self.store)
    }

    fn items(reply: &Reply) -> usize {
        match reply {
            Reply::Range(range) => range.count as usize,
            Reply::Txn(txn) => txn.keys_read(),
            Reply::Leases { ids, .. } => ids.len(),
            _ => 1,
        }
    }

    fn due(&self) -> Option<(u64, Command)> {
        if self.is_compacting() {
            return Some((0, Command::Expire));
        }
        let lease = self.store.leases.first_to_expire()?;
        Some((lease.expires_at as u64, Command::Expire))
    }

    fn skip_lost_history(&mut self, _: u64) -> Option<&'static str> {
        self.restart_history_at(self.revision().saturating_add(SKIPPED_REVISIONS));
        Some("the revision has jumped, and all earlier ones are compacted, so none is used again")
    }

    fn directory(&self) -> Option<&Directory> {
        Some(&self.directory)
    }

    fn member_change(change: MemberChange) -> Option<Command> {
        Some(Command::Member(change))
    }

    fn move_hint(urls: &str) -> Option<String> {
        Some(format!(
            "If it has moved, and `etcdctl member list` still shows the old URL, run: etcdctl \
             member update ID --peer-urls {urls}"
        ))
    }

    fn changed_member(reply: &Reply) -> Option<Result<NodeId, MemberError>> {
        match reply {
            Reply::Member(node) => Some(Ok(*node)),
            Reply::Refused(Error::Member(error)) => Some(Err(*error)),
            _ => None,
        }
    }

    fn weight(command: &Command) -> usize {
        command.weight()
    }

    fn size(&self) -> u64 {
        self.store.size()
    }
}
