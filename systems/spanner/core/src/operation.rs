//! A client's request, checked against the limits and with its writes in order.

use alloc::collections::VecDeque;
use alloc::format;
use alloc::vec::Vec;
use core::fmt::{self, Display};

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use spanner_keys::{Read, Refusal, Request, Span, Write};

use crate::message::Claim;
use crate::range::{Change, Writes};
use crate::settings::{MAX_KEY, MAX_SPAN_BYTES, MAX_VALUE};
use crate::spans::{Key, Keys, clip, widen};

/// A [`Request`] that is ready for the event loop. Sorting a million writes there would delay its
/// heartbeats, so the caller's thread does that.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Operation {
    /// The request, without its writes.
    pub(crate) request: Request,
    pub(crate) writes: Writes,
    /// The bytes of the keys and values that it sets.
    pub(crate) bytes: u64,
    /// Why it fails, whatever the state is.
    pub(crate) refusal: Option<Refusal>,
}

/// Writes and claims that are not cut into pieces yet.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Portion {
    changes: VecDeque<Change>,
    clears: Vec<Span>,
    fences: Vec<Span>,
    claims: Vec<Claim>,
}

impl From<Request> for Operation {
    fn from(mut request: Request) -> Operation {
        let mut refusal = check(&request).err();
        let writes = match &mut request {
            Request::Commit { writes, .. } | Request::CommitPart { writes, .. } => {
                order(core::mem::take(writes))
            }
            _ => Ok(Writes::default()),
        };
        let writes = writes.map_err(|it| _ = refusal.get_or_insert(it)).unwrap_or_default();
        let sizes =
            writes.changes.iter().filter_map(|it| Some(it.key.len() + it.value.as_ref()?.len()));
        Operation { request, bytes: sizes.sum::<usize>() as u64, writes, refusal }
    }
}

impl Portion {
    pub fn new(Writes { changes, clears, fences }: Writes, claims: Vec<Claim>) -> Portion {
        Portion { changes: changes.into(), clears, fences, claims }
    }

    /// Returns its first key, unless it is empty.
    pub fn start(&self) -> Option<&Bytes> {
        self.spans().map(|span| &span.start).chain(self.changes.front().map(|it| &it.key)).min()
    }

    /// Removes and returns the beginning: what lies in a range, up to about `limit` bytes. The span
    /// covers it, and no key of the rest.
    pub fn cut(&mut self, range: &Span, limit: usize) -> Option<(Span, Writes, Vec<Claim>)> {
        let mut weight = 0;
        let fits = |change: &&Change| {
            let fits = weight < limit.max(1) && range.contains(&change.key);
            weight += change.weight();
            fits
        };
        let count = self.changes.iter().take_while(fits).count();
        let changes = Vec::from_iter(self.changes.drain(..count));
        let next = self.changes.front().map(|it| &it.key).filter(|key| range.contains(key));
        let taken = Span { start: range.start.clone(), end: next.or(range.end.as_ref()).cloned() };
        let (clears, fences) = (clip(&self.clears, &taken), clip(&self.fences, &taken));
        let clipped =
            |it: &Claim| Some(Claim { span: it.span.intersect(&taken)?, token: it.token });
        let claims = Vec::from_iter(self.claims.iter().filter_map(clipped));
        let shorten = |span: &mut Span| {
            let [_, rest] = span.without(&taken);
            rest.map(|rest| *span = rest).is_some()
        };
        self.clears.retain_mut(shorten);
        self.fences.retain_mut(shorten);
        self.claims.retain_mut(|claim| shorten(&mut claim.span));
        let writes = Writes { changes, clears, fences };
        let mut hull = writes.hull();
        claims.iter().for_each(|claim| widen(&mut hull, &claim.span));
        Some((hull?, writes, claims))
    }

    fn spans(&self) -> impl Iterator<Item = &Span> {
        self.clears.iter().chain(&self.fences).chain(self.claims.iter().map(|claim| &claim.span))
    }
}

fn check(request: &Request) -> Result<(), Refusal> {
    let limit = |what: &str, bytes: usize, limit: usize| match bytes <= limit {
        true => Ok(()),
        false => Err(Refusal::TooLarge(format!("{what} has {bytes} bytes. The limit is {limit}."))),
    };
    let key = |key: &Bytes| limit("A key", key.len(), MAX_KEY);
    // The key after the largest one has a byte more.
    let bound = |key: &Bytes| limit("The bound of a span", key.len(), MAX_KEY + 1);
    let span = |span: &Span| bound(&span.start).and(span.end.as_ref().map_or(Ok(()), bound));
    let mut span_bytes = 0;
    match request {
        Request::Read { reads, .. } => reads.iter().try_for_each(|read| match read {
            Read::Get(it) => key(it),
            Read::Scan(it) => span(&it.span).and(limit(
                "A filter",
                it.filter.as_ref().map_or(0, Bytes::len),
                MAX_SPAN_BYTES,
            )),
        }),
        Request::Commit { writes, .. } | Request::CommitPart { writes, .. } => {
            writes.iter().try_for_each(|write| match write {
                Write::Put(it, value) | Write::Insert(it, value) => {
                    key(it).and(limit("A value", value.len(), MAX_VALUE))
                }
                Write::Delete(it) => key(it),
                Write::Clear(it) | Write::Fence(it) => {
                    span_bytes += it.weight();
                    span(it).and(limit("The list of cleared spans", span_bytes, MAX_SPAN_BYTES))
                }
            })
        }
        Request::Split(it) => key(it),
        Request::RangeStarts(it) => span(it),
        Request::Abort(_) | Request::Withdraw(_) | Request::Now | Request::IsUpgraded => Ok(()),
        Request::HasFeed | Request::Mark | Request::Unlock(..) | Request::Locks(_) => Ok(()),
        Request::HasDowngrade | Request::Downgrade(..) | Request::HasRelease5 => Ok(()),
    }
}

/// Returns writes with the same effect, sorted and with each key once.
fn order(list: Vec<Write>) -> Result<Writes, Refusal> {
    let (mut writes, mut changes) = (Writes::default(), Vec::with_capacity(list.len()));
    for write in list {
        let (key, value, is_insert) = match write {
            Write::Put(key, value) => (key, Some(value), false),
            Write::Insert(key, value) => (key, Some(value), true),
            Write::Delete(key) => (key, None, false),
            Write::Clear(span) | Write::Fence(span) if span.is_empty() => continue,
            Write::Clear(span) => {
                writes.clears.push(span);
                continue;
            }
            Write::Fence(span) => {
                writes.fences.push(span);
                continue;
            }
        };
        // The number of clears before a change tells its place among them.
        changes.push((Change { key, value, is_insert }, writes.clears.len()));
    }
    changes.sort_by(|(one, _), (other, _)| one.key.cmp(&other.key));
    let mut waiting = Vec::from_iter(writes.clears.iter().enumerate());
    waiting.sort_by(|(_, one), (_, other)| other.start.cmp(&one.start));
    let (mut open, mut changes) = (Vec::new(), changes.into_iter().peekable());
    writes.changes.reserve_exact(changes.len());
    while let Some((mut change, mut place)) = changes.next() {
        open.extend(core::iter::from_fn(|| waiting.pop_if(|(_, it)| it.start <= change.key)));
        open.retain(|(_, span)| span.ends_after(&change.key));
        let is_cleared =
            |from: usize, to: usize| open.iter().any(|(it, _)| (from..to).contains(it));
        change.is_insert &= !is_cleared(0, place);
        while let Some((later, at)) = changes.next_if(|(later, _)| later.key == change.key) {
            if later.is_insert && change.value.is_some() && !is_cleared(place, at) {
                return Err(Refusal::Exists(later.key));
            }
            (change.value, place) = (later.value, at);
        }
        change.value.take_if(|_| is_cleared(place, usize::MAX));
        writes.changes.push(change);
    }
    Ok(writes)
}

impl Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.request {
            Request::Read { view, reads, .. } => write!(f, "{} reads {view:?}", reads.len()),
            Request::Commit { transaction, .. } => {
                write!(f, "commit {} with {} writes", transaction.number, self.writes.changes.len())
            }
            Request::CommitPart { transaction, part, .. } => {
                let count = self.writes.changes.len();
                write!(f, "{part:?} part of commit {} with {count} writes", transaction.number)
            }
            Request::Abort(number) => write!(f, "abort {number}"),
            Request::Withdraw(number) => write!(f, "withdraw {number}"),
            Request::Now => f.write_str("now"),
            Request::IsUpgraded => f.write_str("is upgraded"),
            Request::HasFeed => f.write_str("has feed"),
            Request::Mark => f.write_str("mark"),
            Request::Unlock(transaction, mark) => {
                write!(f, "unlock {} since {mark}", transaction.number)
            }
            Request::HasDowngrade => f.write_str("has downgrade"),
            Request::HasRelease5 => f.write_str("has release 5"),
            Request::Downgrade(transaction, mark) => {
                write!(f, "downgrade {} since {mark}", transaction.number)
            }
            Request::Locks(_) => f.write_str("locks"),
            Request::RangeStarts(_) => f.write_str("range starts"),
            Request::Split(key) => write!(f, "split at {}", Key(key)),
        }
    }
}
