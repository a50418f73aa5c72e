//! A map in one process's memory, for tests. It keeps every version.
//!
//! It takes no locks. A commit aborts if a key that its transaction has read has changed since,
//! which gives the same serializable outcomes without waiting. It skips only the claim of an OID
//! that another transaction has.

use std::collections::{BTreeMap, HashMap};
use std::ops::Bound;
use std::sync::Mutex;
use std::time::Duration;

use bytes::Bytes;
use spanner_keys::*;

use super::{LockSpace, RowFilters};
use crate::sync::lock;
use crate::{Map, Task};

/// Pages are short, so that tests cross their ends.
const PAGE_KEYS: usize = 100;
/// It has no ranges, but names a start after this many keys, so that tests read in parts.
const RANGE_KEYS: usize = 3 * PAGE_KEYS;
/// The clock starts in 2026, and advances only by calls and sleeps.
const START: u64 = 1_767_225_600_000_000;

/// A transactional map in memory.
#[derive(Default)]
pub struct MemoryMap(Mutex<State>);

type Versions = Vec<(Timestamp, Option<Bytes>)>;

#[derive(Default)]
struct State {
    elapsed: u64,
    random: u64,
    keys: BTreeMap<Bytes, Versions>,
    fences: Vec<(Span, Timestamp)>,
    reads: HashMap<TransactionNumber, Vec<(Span, Timestamp)>>,
    /// The writes of the commits whose last parts are yet to come.
    parts: HashMap<TransactionNumber, Vec<Write>>,
}

impl Map for MemoryMap {
    fn call(&self, request: Request) -> Task<'_, Result<Response, Refusal>> {
        let mut state = lock(&self.0);
        state.elapsed += 1;
        let now = Timestamp(START + state.elapsed);
        Box::pin(std::future::ready(match request {
            Request::Read { view, known, reads } => {
                let at = view.time().unwrap_or(now);
                let pages = reads.into_iter().map(|read| state.read(read, view, at, known));
                let at = view.locker().is_none().then_some(at);
                pages.collect::<Result<_, _>>().map(|pages| Response::Read { at, pages })
            }
            Request::Commit { transaction, known, writes } => {
                state.commit(transaction.number, known, writes, now)
            }
            Request::CommitPart { transaction, known, writes, part } => {
                let mut all = state.parts.remove(&transaction.number).unwrap_or_default();
                assert_eq!(all.is_empty(), part == Part::First, "The first part has writes.");
                all.extend(writes);
                if part == Part::Last {
                    state.commit(transaction.number, known, all, now)
                } else {
                    state.parts.insert(transaction.number, all);
                    Ok(Response::Done)
                }
            }
            Request::Abort(number) => {
                state.parts.remove(&number);
                Ok(state.reads.remove(&number).map_or(Response::Done, |_| Response::Done))
            }
            Request::Now => Ok(Response::Now(now, now)),
            Request::Mark => Ok(Response::Mark(now.0)),
            Request::Locks(_) => Ok(Response::Locks(Box::default())),
            Request::RangeStarts(span) => {
                let keys = state.range(&span).step_by(RANGE_KEYS).skip(1);
                Ok(Response::RangeStarts(keys.map(|(key, _)| key.clone()).collect()))
            }
            Request::Unlock(transaction, mark) => {
                let reads = state.reads.entry(transaction.number).or_default();
                reads.retain(|(_, time)| time.0 < mark);
                Ok(Response::Done)
            }
            Request::Split(_) | Request::Withdraw(_) | Request::Downgrade(..) => Ok(Response::Done),
        }))
    }

    fn abort(&self, number: TransactionNumber) {
        let mut state = lock(&self.0);
        state.reads.remove(&number);
        state.parts.remove(&number);
    }

    fn now(&self) -> Timestamp {
        Timestamp(START + lock(&self.0).elapsed)
    }

    fn random(&self) -> u64 {
        let mut state = lock(&self.0);
        state.random = state
            .random
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1_442_695_040_888_963_407);
        state.random ^ state.random >> 32
    }

    fn sleep(&self, time: Duration) -> Task<'_, ()> {
        Box::pin(async move { lock(&self.0).elapsed += time.as_micros().min(1 << 40) as u64 + 1 })
    }
}

impl State {
    fn range(&self, span: &Span) -> impl DoubleEndedIterator<Item = (&Bytes, &Versions)> + use<'_> {
        let end = span.end.as_ref().map_or(Bound::Unbounded, Bound::Excluded);
        self.keys.range::<Bytes, _>((Bound::Included(&span.start), end))
    }

    fn check_fences(&self, span: &Span, known: Timestamp, at: Timestamp) -> Result<(), Refusal> {
        let is_before = |a: &Span, b: &Span| a.end.as_ref().is_some_and(|end| *end <= b.start);
        let mut unknown = self.fences.iter().rev().take_while(|fence| fence.1 > known);
        let found = unknown.find(|(fence, time)| {
            *time <= at && !is_before(fence, span) && !is_before(span, fence)
        });
        found.map_or(Ok(()), |fence| Err(Refusal::Fenced(fence.1)))
    }

    fn is_replaced(&self, row: &Bytes, since: Timestamp) -> bool {
        let keys = self.keys.range::<Bytes, _>(row..).take_while(|it| marks_replacement(it.0, row));
        keys.flat_map(|it| it.1).any(|(time, value)| *time > since && value.is_none())
    }

    fn is_read_by_other(&self, span: &Span, own: TransactionNumber) -> bool {
        let others = self.reads.iter().filter(|(number, _)| **number != own);
        others.flat_map(|(_, reads)| reads).any(|(read, _)| read == span)
    }

    fn read(
        &mut self,
        read: Read,
        view: View,
        at: Timestamp,
        known: Timestamp,
    ) -> Result<Page, Refusal> {
        if let Some(since) = feed::since(&read) {
            return Ok(self.read_feed(&read.span(), since, at));
        }
        let Scan { span, is_reversed, limit, filter } = match read {
            Read::Get(key) => {
                Scan { span: single(&key), is_reversed: false, limit: 1, filter: None }
            }
            Read::Scan(scan) => scan,
        };
        if let View::Tried(transaction, _) = view
            && LockSpace::Oid.name_of(&span.start).is_some()
            && self.is_read_by_other(&span, transaction.number)
        {
            return Ok(Page { rows: Vec::new(), rest: Some(span) });
        }
        self.check_fences(&span, known, at)?;
        if let View::Unchanged(_, since) = view
            && self.range(&span).any(|(_, versions)| versions.iter().any(|it| it.0 > since))
        {
            return Err(Refusal::Changed);
        }
        if let View::Locked(transaction, _)
        | View::Tried(transaction, _)
        | View::Lasting(transaction, ..) = view
        {
            self.reads.entry(transaction.number).or_default().push((span.clone(), at));
        }
        if let View::Lasting(.., since) = view
            && self.is_replaced(&span.start, since)
        {
            return Ok(Page::default());
        }
        let mut reducer = filter.as_deref().and_then(RowFilters::reducer);
        let (mut page, mut keys, mut seen) = (Page::default(), self.range(&span), 0);
        while limit > 0
            && let Some((key, versions)) = if is_reversed { keys.next_back() } else { keys.next() }
        {
            if page.rows.len() == limit as usize || seen == PAGE_KEYS {
                page.rest = Some(match is_reversed {
                    true => Span { start: span.start.clone(), end: single(key).end },
                    false => Span { start: key.clone(), end: span.end.clone() },
                });
                break;
            }
            seen += 1;
            let value = versions.iter().rfind(|it| it.0 <= at).and_then(|it| it.1.clone());
            if let Some(value) = value
                && reducer.as_mut().is_none_or(|it| it.keeps(&value))
            {
                page.rows.push((key.clone(), value));
            }
        }
        page.rows.extend(reducer.and_then(|mut it| it.finish()).map(|it| (Bytes::new(), it)));
        drop(keys);
        if let View::Present(transaction, _) = view
            && !page.rows.is_empty()
        {
            self.reads.entry(transaction.number).or_default().push((span, at));
        }
        Ok(page)
    }

    fn read_feed(&self, span: &Span, since: Timestamp, at: Timestamp) -> Page {
        let mut page = Page::default();
        for (key, versions) in self.range(span) {
            for (time, value) in versions.iter().filter(|it| since < it.0 && it.0 <= at) {
                page.rows.extend(value.as_ref().map(|it| (key.clone(), feed::encode(*time, it))));
            }
        }
        page
    }

    fn commit(
        &mut self,
        number: TransactionNumber,
        known: Timestamp,
        writes: Vec<Write>,
        now: Timestamp,
    ) -> Result<Response, Refusal> {
        for (span, at) in self.reads.remove(&number).unwrap_or_default() {
            if self.check_fences(&span, at, now).is_err()
                || self
                    .range(&span)
                    .any(|(_, versions)| versions.last().is_some_and(|it| it.0 > at))
            {
                return Err(Refusal::Aborted(
                    "another transaction has changed what it read".into(),
                ));
            }
        }
        let writes = Write::unpack_all(writes);
        for write in &writes {
            if let Write::Put(key, _) | Write::Insert(key, _) | Write::Delete(key) = write {
                self.check_fences(&single(key), known, now)?;
                let has_value =
                    self.keys.get(key).and_then(|it| it.last()).is_some_and(|it| it.1.is_some());
                if has_value && matches!(write, Write::Insert(..)) {
                    return Err(Refusal::Exists(key.clone()));
                }
            }
        }
        for write in writes {
            match write {
                Write::Put(key, value) | Write::Insert(key, value) => {
                    self.keys.entry(key).or_default().push((now, Some(value)))
                }
                Write::Delete(key) => self.keys.entry(key).or_default().push((now, None)),
                Write::Clear(span) => {
                    let keys: Vec<Bytes> = self.range(&span).map(|it| it.0.clone()).collect();
                    keys.into_iter()
                        .for_each(|key| self.keys.entry(key).or_default().push((now, None)));
                }
                Write::Fence(span) => self.fences.push((span, now)),
                Write::Packed(_) => unreachable!("It was unpacked."),
            }
        }
        Ok(Response::Committed(now))
    }
}

fn single(key: &Bytes) -> Span {
    Span { start: key.clone(), end: Some([key, &[0][..]].concat().into()) }
}
