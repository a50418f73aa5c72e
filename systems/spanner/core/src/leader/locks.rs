//! The table of locks of one range. Only its leader has it (§2.1).
//!
//! A leader gives each transaction a *token* with its first lock, and the commit presents the
//! tokens of its reads. Splits and transfers of the leadership carry up to 1 MiB of locks and
//! tokens in their entries. The client of a patient transaction expects no abort, so its locks come
//! first, and a split or a transfer waits up to a minute until they fit. Only a leader that stops
//! or is impaired does not wait. A crash of the leader loses all locks. A leader asks the gateways
//! about locks that are older than half a second, and releases those of transactions that have
//! ended or whose gateway is silent.
//!
//! Each lock remembers the call that has taken it, so a transaction can return to a savepoint.
//!
//! Locks cover keys or spans, and are shared or exclusive. A scan locks the part that it has
//! passed. Above 64 KiB of locks in one range, a transaction's further locks there become one
//! growing span for each index. So they never cover another table or a sequence. A patient
//! transaction locks further keys by [their hashes](super::hashed_keys) instead, while its node has
//! room for those.
//!
//! A leader ignores the request to return to a savepoint once it has served a later call, which may
//! count on the same locks.

use alloc::collections::btree_map::{BTreeMap, Entry};
use alloc::vec::Vec;
use core::ops::Bound::{Excluded, Included, Unbounded};
use core::ops::Range;

use bytes::Bytes;
use spanner_keys::{Lock, Span, Timestamp};

use super::hashed_keys::HashedKeys;
use crate::local::Local;
use crate::names::{CommitId, Contender, RangeId, Token, TransactionId};
use crate::range::{Holding, Target};
use crate::settings::{Settings, Ticks};
use crate::spans::Keys;

/// The call of a lock that only the end of its transaction releases.
pub const NO_CALL: u64 = 0;

/// The locks by key and by owner. Both views have the same locks.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Locks {
    pub owners: BTreeMap<TransactionId, Owner>,
    keys: BTreeMap<Bytes, Vec<(TransactionId, Lock)>>,
    spans: Vec<(Span, TransactionId, Lock)>,
    /// The locks that are in neither view.
    pub hashed: Vec<HashedKeys>,
    last_token: Token,
    /// The weight of a transaction's first locks, which no span of a later call absorbs.
    exact_bytes: usize,
}

/// A transaction that has locks.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Owner {
    pub age: Timestamp,
    pub token: Token,
    /// Whether the token may have covered keys that a later range has now.
    pub shares_token: bool,
    pub locks: Vec<(Target, Lock)>,
    /// For each of those locks, the first call that has needed it.
    calls: Vec<u64>,
    /// The latest call that has needed any of them.
    last_call: u64,
    /// A span that covers what it has read at this leader.
    pub read_span: Option<Span>,
    pub weight: usize,
    pub has_shared: bool,
    /// Its commit, once that is in the log or in flight. Only the outcome ends its locks then.
    pub promise: Option<Promise>,
    /// The number of commands that the leader had proposed with its last piece.
    pub last_command: u64,
    /// The tick at which its gateway is next asked about it.
    pub probe_at: Ticks,
    /// The tick at which its gateway was last told that it is wounded.
    pub wounded_at: Option<Ticks>,
}

/// A commit that a leader has prepared or proposed.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Promise {
    pub commit: CommitId,
    /// The transaction commits at this time or later.
    pub at: Timestamp,
    /// A key of the coordinator, unless the only command is this range's own commit.
    pub anchor: Option<Bytes>,
}

impl Locks {
    pub fn new(range: RangeId, term: u64, settings: &Settings) -> Locks {
        let (owners, keys, spans, hashed) = Default::default();
        let last_token = Token(range, term, 0);
        Locks { owners, keys, spans, hashed, last_token, exact_bytes: settings.lock_bytes }
    }

    /// Takes the locks that another leader has handed over.
    pub fn inherit(&mut self, holdings: &[Holding], now: Ticks) {
        for holding in holdings {
            let id = holding.owner.id;
            let is_first = !self.owners.contains_key(&id);
            let call = if is_first { NO_CALL } else { holding.owner.age.0 };
            let owner = self.enter(holding.owner, now);
            owner.token = holding.token;
            if call == NO_CALL {
                owner.shares_token = is_first;
            }
            owner.last_call = owner.last_call.max(call);
            for (target, mode) in &holding.locks {
                self.grant_to_call(id, target.clone(), *mode, call);
            }
        }
    }

    /// Returns the entry of a transaction, and creates it if there is none.
    pub fn enter(&mut self, contender: Contender, probe_at: Ticks) -> &mut Owner {
        self.owners.entry(contender.id).or_insert_with(|| {
            self.last_token.2 += 1;
            Owner {
                age: contender.age,
                token: self.last_token,
                shares_token: false,
                locks: Vec::new(),
                calls: Vec::new(),
                last_call: NO_CALL,
                read_span: None,
                weight: 0,
                has_shared: false,
                promise: None,
                last_command: 0,
                probe_at,
                wounded_at: None,
            }
        })
    }

    /// Returns the owners whose locks exclude this one. An owner may appear more than once.
    pub fn conflicts<'a>(
        &'a self,
        target: &'a Target,
        mode: Lock,
    ) -> impl Iterator<Item = TransactionId> + 'a {
        let end = match target {
            Target::Key(key) => Included(key),
            Target::Span(span) => {
                span.end.as_ref().map_or(Unbounded, |it| Excluded(it.max(&span.start)))
            }
        };
        let keys = self.keys.range::<Bytes, _>((Included(target.start()), end));
        let keys = keys.flat_map(|(_, holders)| holders.iter().copied());
        let spans = self.spans.iter().filter(|(span, ..)| target.overlaps(span));
        let hashed = self.hashed.iter().filter(|it| it.may_overlap(target));
        let held = keys.chain(spans.map(|(_, owner, held)| (*owner, *held)));
        let held = held.chain(hashed.map(|it| (it.owner, it.mode)));
        held.filter(move |(_, held)| mode.max(*held) == Lock::Exclusive).map(|(owner, _)| owner)
    }

    /// Returns the owners that a transaction must wait for. One may appear more than once.
    pub fn blockers<'a>(
        &'a self,
        (me, mode): (Contender, Lock),
        target: &'a Target,
    ) -> impl Iterator<Item = TransactionId> + 'a {
        self.conflicts(target, mode).filter(move |id| {
            let is_open_gate = id.is_gate() && me.age <= self.owners[id].age;
            *id != me.id && !me.id.is_gate() && !is_open_gate
        })
    }

    /// Returns whether the lock of another transaction excludes this one.
    pub fn is_contested(&self, id: TransactionId, target: &Target, mode: Lock) -> bool {
        self.conflicts(target, mode).any(|holder| holder != id)
    }

    /// Returns all locks of a transaction, with a span for each set of hashed keys.
    pub fn of(&self, id: TransactionId) -> Vec<(Target, Lock)> {
        let listed = self.owners.get(&id).into_iter().flat_map(|owner| owner.locks.clone());
        let hashed = self.hashed.iter().filter(|it| it.owner == id);
        listed.chain(hashed.map(HashedKeys::to_lock)).collect()
    }

    /// Returns whether a transaction locks its further keys by their hashes.
    pub fn hashes_keys(&self, id: TransactionId, local: &Local) -> bool {
        let is_heavy = self.owners.get(&id).is_some_and(|it| it.weight >= self.exact_bytes);
        is_heavy && id.is_patient() && local.hashed_locks < local.settings.hashed_locks
    }

    /// Returns the lock that a transaction must take for a target. Once its locks are heavy, that
    /// is one growing span for each prefix of keys, so that they stay small.
    pub fn escalate(
        &self,
        id: TransactionId,
        target: Target,
        mode: Lock,
        settings: &Settings,
    ) -> Target {
        let Some(owner) = self.owners.get(&id).filter(|it| it.weight >= settings.lock_bytes) else {
            return target;
        };
        let mut wide = target.to_span();
        let is_related = |(other, held): &&(Target, Lock)| {
            *held == mode && settings.may_share_lock(other.start(), target.start())
        };
        if let Some((Target::Span(span), _)) = owner.locks.iter().rev().find(is_related) {
            wide.widen(span);
        }
        Target::Span(wide)
    }

    /// Adds a lock that conflicts with none. The transaction must have entered.
    pub fn grant(&mut self, id: TransactionId, target: Target, mode: Lock) {
        self.grant_to_call(id, target, mode, NO_CALL);
    }

    /// Adds such a lock for a call, or for [`NO_CALL`]. A key may be kept as its hash.
    pub fn grant_compactly(
        &mut self,
        id: TransactionId,
        (target, mode): (Target, Lock),
        call: u64,
        local: &Local,
    ) {
        let key = match &target {
            Target::Key(key) if self.hashes_keys(id, local) => key,
            _ => return self.grant_to_call(id, target, mode, call),
        };
        let owner = self.owners.get_mut(&id).expect("A heavy transaction has entered.");
        owner.last_call = owner.last_call.max(call);
        owner.has_shared |= mode == Lock::Shared;
        let is_related = |it: &&mut HashedKeys| {
            it.owner == id && it.mode == mode && local.settings.may_share_lock(&it.span.start, key)
        };
        match self.hashed.iter_mut().find(is_related) {
            Some(keys) => keys.add(key, call),
            None => self.hashed.push(HashedKeys::new(id, key, mode, call)),
        }
    }

    /// Adds such a lock, which [`Self::release_calls`] can take back.
    fn grant_to_call(&mut self, id: TransactionId, target: Target, mode: Lock, mut call: u64) {
        let Some(owner) = self.owners.get_mut(&id) else { return };
        owner.last_call = owner.last_call.max(call);
        let own = || self.spans.iter().filter(|(_, holder, held)| *holder == id && *held >= mode);
        match &target {
            Target::Key(key) if own().any(|(span, ..)| span.contains(key)) => return,
            Target::Span(new) if own().any(|(span, ..)| span.covers(new)) => return,
            Target::Key(key) => {
                let holders = self.keys.entry(key.clone()).or_default();
                if holders.iter().any(|(holder, held)| *holder == id && *held >= mode) {
                    return;
                }
                holders.push((id, mode));
            }
            Target::Span(new) => {
                let mut earlier_weight = 0;
                let absorbed = owner.remove_locks(|(target, held), its_call| {
                    let may_absorb = its_call >= call || earlier_weight >= self.exact_bytes;
                    earlier_weight += target.weight();
                    let is_covered = matches!(target, Target::Span(span) if new.covers(span));
                    is_covered && *held <= mode && may_absorb
                });
                for ((target, held), its_call) in absorbed {
                    let span = target.to_span();
                    self.spans.retain(|it| (&it.0, it.1, it.2) != (&span, id, held));
                    call = call.min(its_call);
                }
                self.spans.push((new.clone(), id, mode));
            }
        }
        owner.weight += target.weight();
        owner.has_shared |= mode == Lock::Shared;
        owner.locks.push((target, mode));
        owner.calls.push(call);
    }

    /// Releases the locks that only these calls of a transaction have needed. A request for that
    /// may be late, so it has no effect once a later call counts on the locks.
    pub fn release_calls(&mut self, id: TransactionId, calls: Range<u64>) {
        let Some(owner) = self.owners.get_mut(&id) else { return };
        if owner.promise.is_some() || owner.last_call >= calls.end {
            return;
        }
        let is_released = |call: u64| call != NO_CALL && calls.contains(&call);
        self.hashed.retain(|it| it.owner != id || !is_released(it.call));
        let released = owner.remove_locks(|_, call| is_released(call));
        for ((target, mode), _) in released {
            self.remove_lock(id, target, mode);
        }
    }

    /// Makes the locks of a transaction shared, if its last call here is one of these. So a late
    /// request has no effect, also at a leader that has inherited the locks since.
    pub fn downgrade(&mut self, id: TransactionId, calls: Range<u64>) {
        let Some(owner) = self.owners.get_mut(&id) else { return };
        let last_call = owner.last_call;
        if owner.promise.is_some() || last_call == NO_CALL || !calls.contains(&last_call) {
            return;
        }
        self.hashed.iter_mut().filter(|it| it.owner == id).for_each(|it| it.mode = Lock::Shared);
        let exclusive = owner.remove_locks(|(_, mode), _| *mode == Lock::Exclusive);
        // All go first, because a grant has no effect while another lock covers its target.
        for ((target, mode), _) in &exclusive {
            self.remove_lock(id, target.clone(), *mode);
        }
        for ((target, _), call) in exclusive {
            self.owners.get_mut(&id).expect("It has entered.").backdate(&target, call);
            self.grant_to_call(id, target, Lock::Shared, call);
        }
    }

    /// Removes a transaction with all its locks.
    pub fn release(&mut self, id: TransactionId) {
        let Some(owner) = self.owners.remove(&id) else { return };
        self.spans.retain(|(_, holder, _)| *holder != id);
        self.hashed.retain(|it| it.owner != id);
        for (target, _) in owner.locks {
            if let Target::Key(key) = target {
                self.remove_holders(key, |(holder, _)| *holder == id);
            }
        }
    }

    /// Returns the weight of the patient transactions' locks within a span.
    pub fn patient_weight(&self, span: &Span) -> usize {
        let patient = self.owners.iter().filter(|(id, _)| id.is_patient());
        patient.map(|(_, owner)| owner.weight_in(span)).sum()
    }

    /// Returns the locks within a span for another leader, up to about `limit` bytes. The other
    /// transactions lose theirs, and abort.
    pub fn hand_over(&self, span: &Span, limit: usize) -> Vec<Holding> {
        let mut weight = 0;
        // A commit in flight is decided before the next leader begins.
        let is_open = |owner: &Owner| owner.promise.as_ref().is_none_or(|it| it.anchor.is_some());
        let mut open = Vec::from_iter(self.owners.iter().filter(|(_, owner)| is_open(owner)));
        open.sort_by_key(|(id, _)| !id.is_patient());
        let mut holdings = Vec::new();
        for (id, owner) in open {
            weight += if id.is_patient() { owner.weight_in(span) } else { owner.weight };
            if weight > limit {
                break;
            }
            holdings.extend(owner.holdings(*id, span, &self.hashed));
        }
        holdings
    }

    /// Notes that another range gets the tokens, with the last keys of this one.
    pub fn share_tokens(&mut self) {
        self.owners.values_mut().for_each(|owner| owner.shares_token = true);
    }

    /// Replaces the tokens from before a split. After a merge, they would otherwise vouch for locks
    /// that the other range has lost or never got.
    pub fn replace_shared_tokens(&mut self) {
        for owner in self.owners.values_mut().filter(|owner| owner.shares_token) {
            self.last_token.2 += 1;
            (owner.token, owner.shares_token) = (self.last_token, false);
        }
    }

    /// Removes a lock that its owner no longer lists.
    fn remove_lock(&mut self, id: TransactionId, target: Target, mode: Lock) {
        match target {
            Target::Key(key) => self.remove_holders(key, |holder| *holder == (id, mode)),
            Target::Span(span) => self.spans.retain(|it| (&it.0, it.1, it.2) != (&span, id, mode)),
        }
    }

    fn remove_holders(&mut self, key: Bytes, is_removed: impl Fn(&(TransactionId, Lock)) -> bool) {
        if let Entry::Occupied(mut entry) = self.keys.entry(key) {
            entry.get_mut().retain(|holder| !is_removed(holder));
            if entry.get().is_empty() {
                entry.remove();
            }
        }
    }
}

impl Owner {
    fn weight_in(&self, span: &Span) -> usize {
        let targets = self.locks.iter().map(|(target, _)| target);
        targets.filter(|target| target.overlaps(span)).map(Target::weight).sum()
    }

    /// Returns its locks within a span, in the form that [`Holding`] describes.
    fn holdings(&self, id: TransactionId, span: &Span, hashed: &[HashedKeys]) -> Vec<Holding> {
        let mut by_call = BTreeMap::from([(NO_CALL, Vec::new()), (self.last_call, Vec::new())]);
        for (lock, call) in self.locks.iter().zip(&self.calls) {
            if lock.0.overlaps(span) {
                by_call.entry(*call).or_default().push(lock.clone());
            }
        }
        for keys in hashed.iter().filter(|it| it.owner == id && it.span.overlaps(span)) {
            by_call.entry(keys.call).or_default().push(keys.to_lock());
        }
        let holding =
            |age, locks| Holding { owner: Contender { age, id }, token: self.token, locks };
        let mut holdings = Vec::from_iter(by_call.into_iter().map(|(call, locks)| {
            holding(if call == NO_CALL { self.age } else { Timestamp(call) }, locks)
        }));
        if !self.shares_token {
            holdings.insert(1, holding(Timestamp(NO_CALL), Vec::new()));
        }
        holdings
    }

    /// Lets the locks that cover a target last at least as long as those of a call. They may then
    /// stand for that call's lock.
    fn backdate(&mut self, target: &Target, call: u64) {
        let span = target.to_span();
        for ((held, _), its_call) in self.locks.iter().zip(&mut self.calls) {
            if held.to_span().covers(&span) {
                *its_call = call.min(*its_call);
            }
        }
    }

    /// Removes some locks from its own list, and returns them with their calls.
    fn remove_locks(
        &mut self,
        mut is_removed: impl FnMut(&(Target, Lock), u64) -> bool,
    ) -> Vec<((Target, Lock), u64)> {
        let mut removed = Vec::new();
        let locks = core::mem::take(&mut self.locks);
        for (lock, call) in locks.into_iter().zip(core::mem::take(&mut self.calls)) {
            if is_removed(&lock, call) {
                self.weight -= lock.0.weight();
                removed.push((lock, call));
            } else {
                self.locks.push(lock);
                self.calls.push(call);
            }
        }
        removed
    }
}
