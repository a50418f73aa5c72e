//! The commands and queries of the store. Names and semantics are those of etcd's API.

mod nesting;

use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt::{self, Display};

use bytes::Bytes;
use replica::MemberChange;
use serde::{Deserialize, Serialize};

use super::auth::AuthChange;
use super::keys::Keys;
use super::text::{List, Text, WholeChange};

/// A request that changes the store, and is therefore replicated.
// `nesting.rs` repeats the variants.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Command {
    /// Writes one key.
    Put(Put),
    /// Deletes keys.
    DeleteRange(DeleteRange),
    /// Compares, then executes one of two lists of operations, atomically.
    Txn(Txn),
    /// Removes old revisions.
    Compact(Compact),
    /// Grants, prolongs or revokes a lease.
    Lease(LeaseCommand),
    /// Deletes the leases that have expired, and continues a compaction. The leader proposes it.
    Expire,
    /// Changes the members of the cluster.
    Member(MemberChange),
    /// Changes the users and roles.
    Auth(AuthChange),
    /// Executes a command that was permitted when the users and roles had this revision. If they
    /// have changed since, it is refused.
    Authorized {
        /// The revision of the users and roles.
        revision: u64,
        /// The command. The log, its records and the messages to all followers share it.
        #[serde(deserialize_with = "nesting::command")]
        command: Arc<Command>,
    },
    /// Executes a command that names leases, if a user may use all keys of these.
    OfUser {
        /// The name of the user.
        user: String,
        /// The command.
        #[serde(deserialize_with = "nesting::command")]
        command: Arc<Command>,
    },
    /// Executes a command unless one with the same key has taken effect within
    /// [`REPLY_TTL`](super::REPLY_TTL). In that case it returns the earlier reply.
    Once {
        /// The idempotency key.
        key: Bytes,
        /// The command.
        #[serde(deserialize_with = "nesting::command")]
        command: Arc<Command>,
    },
}

/// A request that only reads the store.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Query {
    /// Reads keys.
    Range(Range),
    /// Executes a transaction that only reads.
    Txn(Txn),
    /// Lists all leases.
    Leases,
}

/// A request about a lease. All of them are commands, because the result depends on the time of the
/// log.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum LeaseCommand {
    /// Grants a lease.
    Grant {
        /// Its id, which must be new.
        id: i64,
        /// The time after which it expires, in seconds.
        ttl: i64,
    },
    /// Deletes a lease with its keys.
    Revoke {
        /// Its id.
        id: i64,
    },
    /// Makes a lease last for its whole time again.
    KeepAlive {
        /// Its id.
        id: i64,
    },
    /// Returns the remaining time of a lease.
    TimeToLive {
        /// Its id.
        id: i64,
        /// Whether to return its keys, too.
        keys: bool,
    },
}

impl LeaseCommand {
    /// Returns the id of the lease.
    pub fn id(self) -> i64 {
        match self {
            Self::Grant { id, .. }
            | Self::Revoke { id }
            | Self::KeepAlive { id }
            | Self::TimeToLive { id, .. } => id,
        }
    }
}

impl Command {
    /// Returns whether the command can write a key, so that the store may grow.
    pub fn has_put(&self) -> bool {
        match self {
            Command::Put(_) => true,
            Command::Txn(txn) => txn.has_put(),
            // As in etcd, a full store accepts no new lease.
            Command::Lease(command) => matches!(command, LeaseCommand::Grant { .. }),
            Command::Authorized { command, .. }
            | Command::OfUser { command, .. }
            | Command::Once { command, .. } => command.has_put(),
            Command::DeleteRange(_)
            | Command::Compact(_)
            | Command::Expire
            | Command::Member(_)
            | Command::Auth(_) => false,
        }
    }
}

impl Command {
    /// Calls `see` with each lease that the command names, and with whether the command can write
    /// or delete its keys, until an error occurs.
    ///
    /// # Errors
    /// Returns the error.
    pub fn visit_leases<E>(
        &self,
        see: &mut impl FnMut(i64, bool) -> Result<(), E>,
    ) -> Result<(), E> {
        match self {
            Command::Put(put) => see(put.lease, true),
            Command::Txn(txn) => txn.visit_leases(see),
            Command::Lease(LeaseCommand::Grant { .. }) => Ok(()),
            Command::Lease(LeaseCommand::TimeToLive { id, keys }) => match keys {
                true => see(*id, false),
                false => Ok(()),
            },
            Command::Lease(command) => see(command.id(), true),
            _ => Ok(()),
        }
    }
}

impl Txn {
    fn visit_leases<E>(&self, see: &mut impl FnMut(i64, bool) -> Result<(), E>) -> Result<(), E> {
        self.operations().try_for_each(|operation| match operation {
            Operation::Put(put) => see(put.lease, true),
            Operation::Txn(txn) => txn.visit_leases(see),
            _ => Ok(()),
        })
    }
}

impl Query {
    /// Returns whether the client accepts a response from any node's own state, which can be stale.
    /// For a transaction, all of its reads must allow this, and there must be at least one.
    pub fn serializable(&self) -> bool {
        match self {
            Self::Range(range) => range.serializable,
            Self::Txn(txn) => txn.serializable().unwrap_or(false),
            Self::Leases => false,
        }
    }
}

/// Reads keys.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Range {
    /// The keys to read.
    pub keys: Keys,
    /// The maximum number of returned keys; 0 or less for no limit.
    pub limit: i64,
    /// The revision to read; 0 or less for the current one.
    pub revision: i64,
    /// The order of the returned keys.
    pub order: SortOrder,
    /// The field to sort by.
    pub target: SortTarget,
    /// Whether a node may respond from its own state, which can be stale. The store ignores this
    /// field; the caller has already chosen the kind of read.
    pub serializable: bool,
    /// Return no values.
    pub keys_only: bool,
    /// Return only the number of keys.
    pub count_only: bool,
    /// Omit keys that were last modified before this revision, unless it is 0.
    pub min_mod_revision: i64,
    /// Omit keys that were last modified after this revision, unless it is 0.
    pub max_mod_revision: i64,
    /// Omit keys that were created before this revision, unless it is 0.
    pub min_create_revision: i64,
    /// Omit keys that were created after this revision, unless it is 0.
    pub max_create_revision: i64,
}

impl Range {
    /// Returns whether the query omits keys because of their revisions.
    pub fn has_revision_filter(&self) -> bool {
        let Range { min_mod_revision, max_mod_revision, .. } = self;
        let Range { min_create_revision, max_create_revision, .. } = self;
        let filters =
            [min_mod_revision, max_mod_revision, min_create_revision, max_create_revision];
        filters.into_iter().any(|revision| *revision != 0)
    }

    /// Creates a query for the current state of `keys`, without filters.
    pub fn new(keys: Keys) -> Self {
        Self {
            keys,
            limit: 0,
            revision: 0,
            order: SortOrder::None,
            target: SortTarget::Key,
            serializable: false,
            keys_only: false,
            count_only: false,
            min_mod_revision: 0,
            max_mod_revision: 0,
            min_create_revision: 0,
            max_create_revision: 0,
        }
    }
}

/// The order of the keys that a range query returns.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub enum SortOrder {
    /// Ascending by key; with another target, the same as `Ascend`.
    #[default]
    None,
    /// Lowest first.
    Ascend,
    /// Highest first.
    Descend,
}

/// The field by which a range query sorts.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub enum SortTarget {
    /// The key.
    #[default]
    Key,
    /// The number of writes since the key was created.
    Version,
    /// The revision that created the key.
    Create,
    /// The revision that last wrote the key.
    Mod,
    /// The value.
    Value,
}

/// Writes one key.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Put {
    /// The key.
    pub key: Bytes,
    /// Its new value.
    pub value: Bytes,
    /// The lease that deletes the key when it expires; 0 for none.
    pub lease: i64,
    /// Return the previous key-value pair.
    pub prev_kv: bool,
    /// Keep the current value. The key must exist.
    pub ignore_value: bool,
    /// Keep the current lease. The key must exist.
    pub ignore_lease: bool,
}

impl Put {
    /// Creates a command that writes `value` to `key`.
    pub fn new(key: Bytes, value: Bytes) -> Self {
        Self { key, value, lease: 0, prev_kv: false, ignore_value: false, ignore_lease: false }
    }
}

/// Deletes keys.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct DeleteRange {
    /// The keys to delete.
    pub keys: Keys,
    /// Return the deleted key-value pairs.
    pub prev_kv: bool,
}

/// Executes `success` if all comparisons hold, else `failure`, atomically.
///
/// All comparisons, including those of nested transactions, see the state before the transaction.
/// Each operation sees the effects of the earlier ones.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Txn {
    /// The comparisons.
    pub compare: Vec<Compare>,
    /// The operations to execute if all comparisons hold.
    pub success: Vec<Operation>,
    /// The operations to execute otherwise.
    pub failure: Vec<Operation>,
}

impl Txn {
    fn has_put(&self) -> bool {
        self.operations().any(|operation| match operation {
            Operation::Put(_) => true,
            Operation::Txn(txn) => txn.has_put(),
            Operation::Range(_) | Operation::DeleteRange(_) => false,
        })
    }

    /// Returns whether an operation on any level attaches a key to a lease.
    pub fn uses_lease(&self) -> bool {
        self.operations().any(|operation| match operation {
            Operation::Put(put) => put.lease != 0,
            Operation::Txn(txn) => txn.uses_lease(),
            Operation::Range(_) | Operation::DeleteRange(_) => false,
        })
    }

    /// Returns whether no operation on any level writes.
    pub fn is_read_only(&self) -> bool {
        self.operations().all(|operation| match operation {
            Operation::Range(_) => true,
            Operation::Put(_) | Operation::DeleteRange(_) => false,
            Operation::Txn(txn) => txn.is_read_only(),
        })
    }

    /// Returns the operations of both branches, without those of nested transactions.
    pub fn operations(&self) -> impl Iterator<Item = &Operation> {
        self.success.iter().chain(&self.failure)
    }

    /// Returns whether all reads allow a stale response, or `None` if there are no reads.
    fn serializable(&self) -> Option<bool> {
        let flags = self.operations().filter_map(|operation| match operation {
            Operation::Range(range) => Some(range.serializable),
            Operation::Put(_) | Operation::DeleteRange(_) => Some(false),
            Operation::Txn(txn) => txn.serializable(),
        });
        flags.reduce(|all, next| all && next)
    }
}

/// An operation of a transaction.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Operation {
    /// Reads keys.
    Range(Range),
    /// Writes one key.
    Put(Put),
    /// Deletes keys.
    DeleteRange(DeleteRange),
    /// Executes a nested transaction.
    Txn(#[serde(deserialize_with = "nesting::txn")] Txn),
}

/// A comparison, which must hold for every key in the range. If there is no key, it must hold for a
/// key that was never written: its numbers are all 0, and comparisons with its value are always
/// false.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Compare {
    /// The keys to compare.
    pub keys: Keys,
    /// The relation between the key's field and the operand.
    pub relation: Relation,
    /// The field and the operand.
    pub operand: Operand,
}

/// The relation between a key's field and the operand.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Relation {
    /// The field equals the operand.
    Equal,
    /// The field is greater than the operand.
    Greater,
    /// The field is less than the operand.
    Less,
    /// The field differs from the operand.
    NotEqual,
}

/// The field that a comparison uses, with the operand.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Operand {
    /// The number of writes since the key was created.
    Version(i64),
    /// The revision that created the key.
    Create(i64),
    /// The revision that last wrote the key.
    Mod(i64),
    /// The value.
    Value(Bytes),
    /// The lease.
    Lease(i64),
}

/// Removes all versions that only revisions before this one need.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Compact {
    /// The oldest revision that stays readable.
    pub revision: i64,
}

impl Display for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Put(put) => put.fmt(f),
            Self::DeleteRange(delete) => delete.fmt(f),
            Self::Txn(txn) => txn.fmt(f),
            Self::Compact(compact) => write!(f, "Compact rev={}", compact.revision),
            Self::Lease(command) => command.fmt(f),
            Self::Expire => f.write_str("Expire leases"),
            Self::Member(change) => WholeChange(change).fmt(f),
            Self::Auth(change) => change.fmt(f),
            Self::Authorized { command, .. } | Self::OfUser { command, .. } => command.fmt(f),
            Self::Once { key, command } => write!(f, "{command} once as {}", Text(key)),
        }
    }
}

impl Display for Query {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Range(range) => range.fmt(f),
            Self::Txn(txn) => txn.fmt(f),
            Self::Leases => f.write_str("List leases"),
        }
    }
}

impl Display for LeaseCommand {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Grant { id, ttl } => write!(f, "Grant lease {id} for {ttl} s"),
            Self::Revoke { id } => write!(f, "Revoke lease {id}"),
            Self::KeepAlive { id } => write!(f, "Keep lease {id}"),
            Self::TimeToLive { id, keys: false } => write!(f, "Time of lease {id}"),
            Self::TimeToLive { id, keys: true } => write!(f, "Time and keys of lease {id}"),
        }
    }
}

impl Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Range(range) => range.fmt(f),
            Self::Put(put) => put.fmt(f),
            Self::DeleteRange(delete) => delete.fmt(f),
            Self::Txn(txn) => txn.fmt(f),
        }
    }
}

impl Display for Range {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Range {}", self.keys)?;
        let numbers = [
            ("rev", self.revision),
            ("limit", self.limit),
            ("mod>", self.min_mod_revision),
            ("mod<", self.max_mod_revision),
            ("create>", self.min_create_revision),
            ("create<", self.max_create_revision),
        ];
        for (name, number) in numbers.into_iter().filter(|(_, number)| *number != 0) {
            write!(f, " {name}={number}")?;
        }
        if (self.order, self.target) != (SortOrder::None, SortTarget::Key) {
            write!(f, " sort={:?}/{:?}", self.target, self.order)?;
        }
        let flags =
            [("stale", self.serializable), ("keys", self.keys_only), ("count", self.count_only)];
        for (name, _) in flags.into_iter().filter(|(_, set)| *set) {
            write!(f, " {name}")?;
        }
        Ok(())
    }
}

impl Display for Put {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Put {}={}", Text(&self.key), Text(&self.value))?;
        if self.lease != 0 {
            write!(f, " lease={}", self.lease)?;
        }
        let flags = [
            ("prev", self.prev_kv),
            ("same-value", self.ignore_value),
            ("same-lease", self.ignore_lease),
        ];
        for (name, _) in flags.into_iter().filter(|(_, set)| *set) {
            write!(f, " {name}")?;
        }
        Ok(())
    }
}

impl Display for DeleteRange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "DeleteRange {}{}", self.keys, if self.prev_kv { " prev" } else { "" })
    }
}

impl Display for Txn {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (then, otherwise) = (List(&self.success), List(&self.failure));
        // A story names a request by its line, and would fill a hidden part from a random example.
        write!(f, "Txn if {:#} then {then:#} else {otherwise:#}", List(&self.compare))
    }
}

impl Display for Compare {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let relation = match self.relation {
            Relation::Equal => "==",
            Relation::Greater => ">",
            Relation::Less => "<",
            Relation::NotEqual => "!=",
        };
        let keys = &self.keys;
        match &self.operand {
            Operand::Version(number) => write!(f, "{keys}.version{relation}{number}"),
            Operand::Create(number) => write!(f, "{keys}.create{relation}{number}"),
            Operand::Mod(number) => write!(f, "{keys}.mod{relation}{number}"),
            Operand::Value(value) => write!(f, "{keys}.value{relation}{}", Text(value)),
            Operand::Lease(number) => write!(f, "{keys}.lease{relation}{number}"),
        }
    }
}
