//! Random requests from the whole grammar of the etcd machine, on few keys.

use ::model::Random;
use bytes::Bytes;
use replica::Operation as StoreOperation;

use crate::etcd::{
    Command, Compact, Compare, DeleteRange, Keys, LeaseCommand, Operand, Operation, Put, Query,
    Range, Relation, SortOrder, SortTarget, Txn,
};

/// Keys that are prefixes of each other, or differ only in a zero byte. One is longer than the
/// overhead that estimates of sizes assume.
pub(super) const KEYS: &[&str] =
    &["a", "a\0", "ab", "b", "c", "d\u{7f}/a/key/of/more/than/thirty-two/bytes"];

/// The ends of ranges. Some are before the start of a range, which is then empty.
const ENDS: &[&str] = &["\0", "a", "b", "c", "z"];

/// Values that several keys can have, so that sorting and comparing meet equal ones.
const COMMON_VALUES: &[&str] = &["", "x", "y", "zz, a value of more than thirty-two bytes"];

/// The ids of leases with their times in seconds: less than the shortest possible one, one that
/// expires during a run, one that does not, and one that is too long, so that it is never granted.
/// A lease always has the same time, because the check of a history could not tell otherwise which
/// of several unanswered requests has granted it. Clients may choose negative ids.
const LEASES: &[(i64, i64)] = &[(1, 0), (2, 4), (-3, 1_000_000), (4, 1 << 60)];

/// Changes of users and members come in groups of this many requests, because it takes several to
/// give somebody a permission. One group in `ADMINISTRATION` consists of them.
const GROUP: u64 = 32;
const ADMINISTRATION: u64 = 4;

/// The depth of transactions that are nested in a transaction.
const MAX_DEPTH: u32 = 2;

/// The part of the API on which a run concentrates. If all requests are equally likely, they undo
/// each other: deletions keep the store nearly empty, and compactions keep its history short.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Focus {
    Everything,
    /// Puts, so that ranges meet many keys with many versions.
    Versions,
    /// Leases with keys, on behalf of users.
    Leases,
    /// Transactions whose writes overlap.
    Transactions,
}

impl Focus {
    /// Returns the focus of a run.
    pub(super) fn of(seed: u64) -> Focus {
        let all = [Focus::Everything, Focus::Versions, Focus::Leases, Focus::Transactions];
        all[Random::child(seed, "focus").below(all.len() as u64) as usize]
    }
}

/// Draws requests. Each message of the API has a function of its own.
pub struct Grammar<'a> {
    pub(super) random: &'a mut Random,
    pub(super) focus: Focus,
    /// A revision that the store had recently. Requests name revisions near it, which can be
    /// invalid.
    revision: i64,
    /// The number from which unique values are made.
    unique: u64,
    /// The unique values drawn so far.
    values: u64,
}

impl Grammar<'_> {
    /// Creates a grammar for one request. No two requests may have the same `unique` number.
    pub fn new(random: &mut Random, revision: i64, unique: u64) -> Grammar<'_> {
        Grammar { random, focus: Focus::Everything, revision, unique, values: 0 }
    }

    /// Draws a request of a client. As in the server, a query that allows a stale reply is answered
    /// by the node itself.
    pub fn operation(&mut self) -> StoreOperation<Command, Query> {
        if self.random.chance(3, 5) {
            return StoreOperation::Update(self.command());
        }
        let query = self.query();
        match query.serializable() {
            true => StoreOperation::LocalRead(query),
            false => StoreOperation::Read(query),
        }
    }

    /// Draws a command.
    pub fn command(&mut self) -> Command {
        let is_administration = self.unique / GROUP % ADMINISTRATION == 1 && self.one_in(2);
        let command = match is_administration {
            true => self.administration(),
            false => self.change(),
        };
        self.on_behalf(command)
    }

    /// Draws a command that changes keys or leases.
    pub(super) fn change(&mut self) -> Command {
        let focus = self.focus;
        match focus {
            Focus::Versions if !self.one_in(16) => return Command::Put(self.put()),
            Focus::Leases if self.one_in(3) => return Command::Lease(self.lease()),
            Focus::Leases if self.one_in(2) => return Command::Put(self.put()),
            Focus::Leases if self.one_in(3) => return Command::Txn(self.late_failure()),
            Focus::Transactions if self.one_in(2) => {
                return Command::Txn(self.overlapping_writes());
            }
            _ => {}
        }
        match self.random.below(14) {
            0..5 => Command::Put(self.put()),
            5..7 => Command::DeleteRange(self.delete()),
            7..11 => Command::Txn(self.txn(true, MAX_DEPTH)),
            11 => Command::Compact(Compact { revision: self.revision() }),
            _ => Command::Lease(self.lease()),
        }
    }

    /// Draws a query.
    pub fn query(&mut self) -> Query {
        match self.random.below(12) {
            0 => Query::Leases,
            1..5 => {
                let writes = self.one_in(16); // A query that writes is refused.
                Query::Txn(self.txn(writes, MAX_DEPTH))
            }
            _ => Query::Range(self.range()),
        }
    }

    fn lease(&mut self) -> LeaseCommand {
        let (id, ttl) = self.pick(LEASES);
        match self.random.below(8) {
            0..4 => LeaseCommand::Grant { id, ttl },
            4 => LeaseCommand::Revoke { id },
            5 => LeaseCommand::TimeToLive { id, keys: self.one_in(2) },
            _ => LeaseCommand::KeepAlive { id },
        }
    }

    pub(super) fn one_in(&mut self, n: u64) -> bool {
        self.random.chance(1, n)
    }

    pub(super) fn pick<T: Clone>(&mut self, from: &[T]) -> T {
        from[self.random.below(from.len() as u64) as usize].clone()
    }

    fn text(&mut self, from: &[&'static str]) -> Bytes {
        Bytes::from_static(self.pick(from).as_bytes())
    }

    /// Draws a value. Half of the values are unique, so that a later read shows which request wrote
    /// them.
    fn value(&mut self) -> Bytes {
        if self.one_in(2) {
            return self.text(COMMON_VALUES);
        }
        self.values += 1;
        format!("{}.{}", self.unique, self.values).into()
    }

    /// Draws a key. Few requests name none, which is an error.
    fn key(&mut self) -> Bytes {
        if self.one_in(64) { Bytes::new() } else { self.text(KEYS) }
    }

    /// Draws a range of keys.
    pub(super) fn keys(&mut self) -> Keys {
        let key = self.key();
        let end = if self.one_in(2) { Bytes::new() } else { self.text(ENDS) };
        Keys::new(key, end)
    }

    fn revision(&mut self) -> i64 {
        self.random.below(self.revision as u64 + 4) as i64 - 2
    }

    fn bound(&mut self) -> i64 {
        if self.one_in(6) { self.revision() } else { 0 }
    }

    fn range(&mut self) -> Range {
        use SortOrder::{Ascend, Descend};
        use SortTarget::{Create, Key, Mod, Value, Version};
        let is_sorted = self.one_in(2);
        let is_wide = self.focus == Focus::Versions && self.one_in(2);
        let orders = [SortOrder::None, Ascend, Descend];
        Range {
            limit: if self.one_in(2) { self.random.below(5) as i64 - 1 } else { 0 },
            revision: if self.one_in(2) { self.revision() } else { 0 },
            order: if is_sorted { self.pick(&orders) } else { SortOrder::None },
            target: if is_sorted { self.pick(&[Key, Version, Create, Mod, Value]) } else { Key },
            serializable: self.one_in(2),
            keys_only: self.one_in(4),
            count_only: self.one_in(4),
            min_mod_revision: self.bound(),
            max_mod_revision: self.bound(),
            min_create_revision: self.bound(),
            max_create_revision: self.bound(),
            ..Range::new(if is_wide { Keys::From("a".into()) } else { self.keys() })
        }
    }

    fn put(&mut self) -> Put {
        // Both flags are errors together with what they ignore.
        let (ignore_value, ignore_lease) = (self.one_in(6), self.one_in(6));
        let is_wrong = self.one_in(16);
        let value = if ignore_value && !is_wrong { Bytes::new() } else { self.value() };
        let rarity = if self.focus == Focus::Leases { 2 } else { 6 };
        let has_lease = self.one_in(rarity) && (!ignore_lease || is_wrong);
        Put {
            lease: if has_lease { self.pick(LEASES).0 } else { 0 },
            prev_kv: self.one_in(2),
            ignore_value,
            ignore_lease,
            ..Put::new(self.key(), value)
        }
    }

    fn delete(&mut self) -> DeleteRange {
        DeleteRange { keys: self.keys(), prev_kv: self.one_in(2) }
    }

    fn compare(&mut self) -> Compare {
        use Relation::{Equal, Greater, Less, NotEqual};
        let number = self.pick(&[0, 0, 1, 2, self.revision - 1, self.revision]);
        let operands = [
            Operand::Version(number),
            Operand::Create(number),
            Operand::Mod(number),
            Operand::Lease(number),
            Operand::Value(self.text(COMMON_VALUES)),
        ];
        let relation = self.pick(&[Equal, Greater, Less, NotEqual]);
        Compare { keys: self.keys(), relation, operand: self.pick(&operands) }
    }

    fn txn(&mut self, writes: bool, depth: u32) -> Txn {
        Txn {
            compare: (0..self.random.below(3)).map(|_| self.compare()).collect(),
            success: self.branch(writes, depth),
            failure: self.branch(writes, depth),
        }
    }

    /// Draws a transaction that deletes several ranges, and puts a key that may be in one of them.
    fn overlapping_writes(&mut self) -> Txn {
        let mut success = vec![Operation::Put(self.put())];
        for _ in 0..2 + self.random.below(4) {
            let keys = Keys::new(self.text(KEYS), self.text(KEYS));
            success.push(Operation::DeleteRange(DeleteRange { keys, prev_kv: false }));
        }
        Txn { success, ..Txn::default() }
    }

    /// Draws a transaction that can fail after it has written: it deletes a key whose value it
    /// then wants to keep.
    fn late_failure(&mut self) -> Txn {
        let key = self.text(KEYS);
        let delete = DeleteRange { keys: Keys::From(key.clone()), prev_kv: false };
        let put = Put { ignore_value: true, ..Put::new(key, Bytes::new()) };
        Txn { success: vec![Operation::DeleteRange(delete), Operation::Put(put)], ..Txn::default() }
    }

    fn branch(&mut self, writes: bool, depth: u32) -> Vec<Operation> {
        let count = self.random.below(4);
        let operation = |_| match self.random.below(if depth > 0 { 6 } else { 5 }) {
            0 | 1 if writes => Operation::Put(self.put()),
            2 if writes => Operation::DeleteRange(self.delete()),
            5 => Operation::Txn(self.txn(writes, depth - 1)),
            _ => Operation::Range(self.range()),
        };
        (0..count).map(operation).collect()
    }
}
