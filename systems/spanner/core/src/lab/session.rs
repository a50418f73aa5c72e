//! A transaction in progress. It makes the calls that the SQL of a served node would make.

use std::ops::Range;

use bytes::Bytes;
use spanner_keys::{
    GATE, Lock, PATIENT, Page, Part, Read, Refusal, Request, Response, Scan, Span, Timestamp,
    Transaction, TransactionNumber, View, feed,
};

use super::feeds::Feed;
use super::followers::Follower;
use super::script::{
    Change, Id, Key, Mode, Observations, Outcome, Script, Step, Waiting, decode, encode, span,
    value,
};

/// The bit in the number of a transaction that unlocks or downgrades.
pub(super) const HAS_SAVEPOINTS: TransactionNumber = GATE >> 1;

/// The bytes that a key counts towards the size of its transaction, besides its own.
const KEY_WEIGHT: usize = 16;

/// A script, and how far it has come.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct Session {
    id: Id,
    pub(super) script: Script,
    /// The view of its reads, once it has asked for the time.
    view: Option<View>,
    /// The time up to which it knows the fences.
    pub(super) known: Timestamp,
    /// The number of steps that it has completed.
    step: usize,
    /// The rest of the current scan, and its rows so far.
    rest: Option<Span>,
    rows: Vec<(Key, Id)>,
    pub(super) seen: Observations,
    savepoint: Savepoint,
    /// The current read of a feed, and those that are complete.
    feed: Option<Feed>,
    pub(super) feeds: Vec<Feed>,
    /// The current scan of changes, and those that are complete.
    follower: Option<Follower>,
    pub(super) followers: Vec<Follower>,
    /// The number of parts of its commit that have succeeded.
    pub(super) parts: usize,
    /// TrueTime's `latest` at the start of its last call, or 0 if the node had no time.
    pub(super) called_at: Timestamp,
    /// Whether the node is taking that call now, so that only its own replicas can have served it.
    pub(super) is_calling: bool,
}

/// The progress of a step that unlocks or downgrades.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
enum Savepoint {
    Unmarked,
    /// The next call reads.
    Marked(u64),
    /// The next call goes back to this mark.
    Read(u64),
}

impl Session {
    pub(super) fn new(id: Id, script: Script, known: Timestamp) -> Session {
        let view = (script.mode == Mode::Strong).then_some(View::Strong);
        Session {
            id,
            script,
            view,
            known,
            step: 0,
            rest: None,
            rows: Vec::new(),
            seen: Vec::new(),
            savepoint: Savepoint::Unmarked,
            feed: None,
            feeds: Vec::new(),
            follower: None,
            followers: Vec::new(),
            parts: 0,
            called_at: Timestamp(0),
            is_calling: false,
        }
    }

    /// Returns the number of its transaction.
    pub(super) fn number(&self) -> TransactionNumber {
        let goes_back = |step: &Step| matches!(step, Step::Undo(_) | Step::Downgrade(_));
        let has_savepoints = self.script.steps.iter().any(goes_back);
        let number = if has_savepoints { self.id | HAS_SAVEPOINTS } else { self.id };
        let number = if self.script.is_gate { number | GATE } else { number };
        if self.script.is_patient { number | PATIENT } else { number }
    }

    /// Returns the weight of the keys and values that its commit sets. Its removals add to that.
    pub(super) fn least_weight(&self) -> u64 {
        let set = self.script.writes(self.id).into_iter().filter(|(_, it)| it.is_some());
        set.map(|(key, _)| (KEY_WEIGHT + encode(key).len() + value(self.id).len()) as u64).sum()
    }

    /// Returns that weight for the parts of its commit up to the current one.
    pub(super) fn least_weight_so_far(&self) -> u64 {
        let changes = self.script.parts()[..=self.parts].concat();
        Session::new(self.id, Script { changes, ..self.script.clone() }, self.known).least_weight()
    }

    /// Returns whether the next call is the commit, or a part of it.
    pub(super) fn is_writing(&self) -> bool {
        matches!(self.view, Some(View::Locked(..))) && self.step == self.script.steps.len()
    }

    /// Returns whether the next call can commit the transaction.
    pub(super) fn is_committing(&self) -> bool {
        self.is_writing() && self.parts + 1 == self.script.parts().len()
    }

    /// Returns the next call.
    pub(super) fn call(&self) -> Request {
        let (Some(view), known) = (self.view, self.known) else { return Request::Now };
        let reads = match (self.script.steps.get(self.step), view) {
            (None, View::Locked(transaction, _)) => return self.commit(transaction),
            (Some(Step::RollBack), _) => return Request::Abort(self.number()),
            (None, _) => Vec::new(),
            (Some(step @ (Step::Undo(keys) | Step::Downgrade(keys))), View::Locked(it, _)) => {
                match (self.savepoint, step) {
                    (Savepoint::Unmarked, _) => return Request::Mark,
                    (Savepoint::Marked(_), _) => gets(keys),
                    (Savepoint::Read(mark), Step::Undo(_)) => return Request::Unlock(it, mark),
                    (Savepoint::Read(mark), _) => return Request::Downgrade(it, mark),
                }
            }
            (Some(Step::Get(keys) | Step::Undo(keys) | Step::Downgrade(keys)), _) => gets(keys),
            (Some(Step::GetPresent(key)), View::Locked(transaction, lock)) => {
                let view = if transaction.is_patient() && key.is_multiple_of(2) {
                    View::Lasting(transaction, lock, transaction.age)
                } else {
                    View::Present(transaction, lock)
                };
                return Request::Read { view, known, reads: gets(&[*key]) };
            }
            (Some(Step::Glance(keys)), _) => {
                let view = View::Unlocked(self.id, None);
                return Request::Read { view, known, reads: gets(keys) };
            }
            (Some(Step::GetPresent(key)), _) => gets(&[*key]),
            (Some(Step::Unchanged { key, millis }), _) => {
                let view = View::Unchanged(self.id, self.feed_times(*millis).start);
                return Request::Read { view, known, reads: gets(&[*key]) };
            }
            (Some(Step::Changes { keys, millis }), _) => {
                Vec::from_iter(self.current_follower(keys, *millis).read())
            }
            (Some(Step::Feed { keys, millis }), _) => vec![Read::Scan(Scan {
                span: self.rest.clone().unwrap_or_else(|| span(keys)),
                is_reversed: false,
                limit: 1,
                filter: Some(feed::filter(self.feed_times(*millis).start)),
            })],
            (Some(Step::Scan { keys, limit, is_reversed, is_filtered }), _) => {
                vec![Read::Scan(Scan {
                    span: self.rest.clone().unwrap_or_else(|| span(keys)),
                    is_reversed: *is_reversed,
                    limit: limit - self.rows.len() as u32,
                    filter: is_filtered.then(Bytes::new),
                })]
            }
        };
        let view = match view {
            View::Locked(transaction, _)
                if matches!(self.script.steps[self.step], Step::Downgrade(_)) =>
            {
                View::Locked(transaction, Lock::Exclusive)
            }
            View::Locked(transaction, lock) if self.script.waiting == Waiting::Skips => {
                View::Tried(transaction, lock)
            }
            _ => view,
        };
        Request::Read { view, known, reads }
    }

    fn commit(&self, transaction: Transaction) -> Request {
        let (parts, known) = (self.script.parts(), self.known);
        let writes = Change::writes(parts[self.parts], self.id);
        let part = match self.parts {
            _ if parts.len() == 1 => return Request::Commit { transaction, known, writes },
            0 => Part::First,
            _ if self.is_committing() => Part::Last,
            _ => Part::Middle,
        };
        Request::CommitPart { transaction, known, writes, part }
    }

    /// Returns the time after which a feed begins, and the time of its read.
    fn feed_times(&self, millis: u16) -> Range<Timestamp> {
        let Some(View::At(at)) = self.view else { panic!("A feed needs a time in the past.") };
        Timestamp(at.0.saturating_sub(u64::from(millis) * 1_000))..at
    }

    fn current_follower(&self, keys: &Range<Key>, millis: u16) -> Follower {
        let times = self.feed_times(millis);
        self.follower.clone().unwrap_or_else(|| Follower::new(keys.clone(), times.start, times.end))
    }

    /// Takes a page of changes.
    fn follow(&mut self, mut follower: Follower, page: &Page) -> Result<(), String> {
        follower.add(page)?;
        if follower.read().is_some() {
            self.follower = Some(follower);
        } else {
            self.follower = None;
            self.followers.push(follower);
            self.leave_step();
        }
        Ok(())
    }

    /// Takes the result of the last call, and returns the outcome if the transaction has ended.
    pub(super) fn answer(&mut self, result: Result<Response, Refusal>) -> Option<Outcome> {
        let (is_writing, is_committing) = (self.is_writing(), self.is_committing());
        match result {
            Ok(Response::Now(earliest, latest)) if self.view.is_none() => {
                self.view = Some(match self.script.mode {
                    Mode::Locked(lock) => {
                        let number = self.number();
                        View::Locked(Transaction { number, age: latest, session: self.id }, lock)
                    }
                    Mode::Past(millis) => {
                        View::At(Timestamp(earliest.0.saturating_sub(u64::from(millis) * 1_000)))
                    }
                    Mode::At(time) => View::At(time),
                    Mode::Strong => View::Strong,
                });
                None
            }
            Ok(Response::Read { pages, .. }) if self.has_skipped(&pages) => self.leave_step(),
            Err(Refusal::Busy) if self.script.waiting != Waiting::Withdraws => {
                Some(Outcome::Malformed("a call fails as withdrawn, and was not".into()))
            }
            Err(Refusal::Busy) if !is_writing => self.leave_step(),
            Ok(Response::Mark(mark)) if self.savepoint == Savepoint::Unmarked => {
                self.savepoint = Savepoint::Marked(mark);
                None
            }
            Ok(Response::Done) if matches!(self.savepoint, Savepoint::Read(_)) => self.leave_step(),
            Ok(Response::Done) if is_writing && !is_committing => {
                self.parts += 1;
                None
            }
            Err(Refusal::Changed)
                if matches!(self.script.steps.get(self.step), Some(Step::Unchanged { .. })) =>
            {
                self.leave_step()
            }
            Ok(Response::Read { at: Some(at), .. })
                if let Some(&Step::Unchanged { key, millis }) =
                    self.script.steps.get(self.step) =>
            {
                self.feeds.push(Feed::unchanged(key, self.feed_times(millis).start, at));
                self.leave_step()
            }
            Ok(Response::Read { at: Some(_), .. })
                if matches!(self.script.steps.get(self.step), Some(Step::Glance(_))) =>
            {
                self.leave_step()
            }
            Ok(Response::Read { at, pages }) if !is_writing => {
                self.read(at, &pages).unwrap_or_else(|why| Some(Outcome::Malformed(why)))
            }
            Ok(Response::Committed(at)) if is_committing => Some(self.done(at)),
            Ok(Response::Done) if self.script.steps.get(self.step) == Some(&Step::RollBack) => {
                Some(Outcome::Failed("rolled back".into()))
            }
            Ok(other) => Some(Outcome::Malformed(format!("{other:?} answers another call"))),
            Err(Refusal::Fenced(at)) if at <= self.known => {
                Some(Outcome::Malformed(format!("the fence at {} was known", at.0)))
            }
            Err(Refusal::Fenced(at)) => {
                self.known = at;
                is_writing.then(|| Outcome::Failed("fenced".into()))
            }
            Err(Refusal::Unknown(_)) if is_committing => Some(Outcome::Unknown),
            Err(refusal) => Some(Outcome::Failed(format!("{refusal:?}"))),
        }
    }

    /// Returns whether the last call has skipped a read, and was allowed to.
    fn has_skipped(&self, pages: &[Page]) -> bool {
        let Request::Read { view: View::Tried(..), reads, .. } = self.call() else { return false };
        pages.iter().zip(&reads).any(|(page, read)| page.is_skipped(read))
    }

    /// Goes on after the last read of a step, even without its results. The earlier ones must stay
    /// valid.
    fn leave_step(&mut self) -> Option<Outcome> {
        if let Savepoint::Marked(mark) = self.savepoint {
            self.savepoint = Savepoint::Read(mark);
            return None;
        }
        self.savepoint = Savepoint::Unmarked;
        self.step += 1;
        self.rest = None;
        self.rows.clear();
        None
    }

    fn done(&self, at: Timestamp) -> Outcome {
        Outcome::Done { at, known: self.known, seen: self.seen.clone() }
    }

    fn read(&mut self, at: Option<Timestamp>, pages: &[Page]) -> Result<Option<Outcome>, String> {
        match (self.view, at) {
            (Some(View::Strong), Some(at)) => self.view = Some(View::At(at)),
            (Some(View::At(asked)), Some(at)) if asked == at => {}
            (Some(View::Locked(..)), None) => {}
            (view, at) => return Err(format!("a read of {view:?} has the time {at:?}")),
        }
        match (self.script.steps.get(self.step).cloned(), pages) {
            (Some(Step::GetPresent(_)), [page]) => {
                self.seen.extend(rows_of(page)?.into_iter().map(|(key, id)| (key, Some(id))));
                self.leave_step();
            }
            (Some(Step::Undo(_)), _) => _ = self.leave_step(),
            (Some(Step::Changes { keys, millis }), [page]) => {
                self.follow(self.current_follower(&keys, millis), page)?;
            }
            (Some(Step::Feed { keys, millis }), [page]) => {
                let times = self.feed_times(millis);
                self.feed.get_or_insert(Feed::new(keys, times.start, times.end)).add(page)?;
                self.rest.clone_from(&page.rest);
                if self.rest.is_none() {
                    self.feeds.extend(self.feed.take());
                    self.leave_step();
                }
            }
            (Some(Step::Get(keys) | Step::Downgrade(keys)), _) if keys.len() == pages.len() => {
                for (key, page) in keys.into_iter().zip(pages) {
                    match rows_of(page)?[..] {
                        [] => self.seen.push((key, None)),
                        [(found, writer)] if found == key => self.seen.push((key, Some(writer))),
                        _ => return Err(format!("a read of key {key} returns {page:?}")),
                    }
                }
                self.leave_step();
            }
            (Some(Step::Scan { keys, limit, is_reversed, is_filtered }), [page]) => {
                self.rows.extend(rows_of(page)?);
                self.rest.clone_from(&page.rest);
                if self.rest.is_none() || self.rows.len() >= limit as usize {
                    self.end_scan(keys, limit as usize, is_reversed, is_filtered)?;
                }
            }
            (None, []) => {}
            _ => return Err(format!("a read returns {} pages", pages.len())),
        }
        match self.view {
            Some(View::At(at)) if self.step == self.script.steps.len() => Ok(Some(self.done(at))),
            _ => Ok(None),
        }
    }

    /// Notes every key that a scan has passed, also those without a value: they could be phantoms.
    fn end_scan(
        &mut self,
        keys: Range<Key>,
        limit: usize,
        is_reversed: bool,
        is_filtered: bool,
    ) -> Result<(), String> {
        let mut keys = Vec::from_iter(keys.filter(|key| !is_filtered || key % 2 == 1));
        if is_reversed {
            keys.reverse();
        }
        let (rows, mut matched) = (std::mem::take(&mut self.rows), 0);
        for key in keys {
            if matched == limit {
                break;
            }
            let writer = rows.get(matched).filter(|row| row.0 == key).map(|row| row.1);
            matched += usize::from(writer.is_some());
            self.seen.push((key, writer));
        }
        (self.step, self.rest) = (self.step + 1, None);
        if matched == rows.len() { Ok(()) } else { Err(format!("a scan returns {rows:?}")) }
    }
}

/// Returns the number of the request that runs a transaction.
pub(super) fn id_of(number: TransactionNumber) -> Id {
    number & !(PATIENT | GATE | HAS_SAVEPOINTS)
}

fn gets(keys: &[Key]) -> Vec<Read> {
    keys.iter().map(|key| Read::Get(encode(*key))).collect()
}

fn rows_of(page: &Page) -> Result<Vec<(Key, Id)>, String> {
    let rows = page.rows.iter().map(|(key, value)| decode(key).zip(decode(value)));
    rows.collect::<Option<_>>().ok_or_else(|| format!("nobody has written {:?}", page.rows))
}
