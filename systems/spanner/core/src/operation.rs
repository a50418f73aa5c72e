//! A client's request, checked against the limits and with its writes in order.

use alloc::format;
use alloc::vec::Vec;
use core::fmt::{self, Display};

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use spanner_keys::{Packed, Read, Refusal, Request, Span, Write};

use crate::portion::Portion;
use crate::range::Change;
use crate::settings::{MAX_KEY, MAX_SPAN_BYTES, MAX_VALUE};
use crate::spans::{Key, Keys};

/// A [`Request`] that is ready for the event loop. Sorting a million writes there would delay its
/// heartbeats, so the caller's thread does that.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Operation {
    /// The request, without its writes.
    pub(crate) request: Request,
    pub(crate) writes: Portion,
    /// The bytes of the keys and values that it sets.
    pub(crate) bytes: u64,
    /// Why it fails, whatever the state is.
    pub(crate) refusal: Option<Refusal>,
}

impl From<Request> for Operation {
    fn from(mut request: Request) -> Operation {
        let mut refusal = check(&request).err();
        let writes = match &mut request {
            Request::Commit { writes, .. } | Request::CommitPart { writes, .. } => {
                order(core::mem::take(writes))
            }
            _ => Ok(Portion::default()),
        };
        let writes = writes.map_err(|it| _ = refusal.get_or_insert(it)).unwrap_or_default();
        Operation { request, bytes: writes.set_bytes() as u64, writes, refusal }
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
                Write::Packed(block) => limit("A key", block.summary().longest_key, MAX_KEY)
                    .and(limit("A value", block.summary().longest_value, MAX_VALUE)),
                Write::Clear(it) | Write::Fence(it) => {
                    span_bytes += it.weight();
                    span(it).and(limit("The list of cleared spans", span_bytes, MAX_SPAN_BYTES))
                }
            })
        }
        Request::Split(it) => key(it),
        Request::RangeStarts(it) => span(it),
        Request::Abort(_) | Request::Withdraw(_) | Request::Now | Request::Mark => Ok(()),
        Request::Unlock(..) | Request::Downgrade(..) | Request::Locks(_) => Ok(()),
    }
}

/// Returns writes with the same effect, sorted and with each key once.
fn order(mut list: Vec<Write>) -> Result<Portion, Refusal> {
    if !may_keep_blocks(&list) {
        list = Write::unpack_all(list);
    }
    let (mut writes, mut changes) = (Portion::default(), Vec::with_capacity(list.len()));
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
            Write::Packed(block) => {
                writes.blocks.push_back(block);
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
        writes.changes.push_back(change);
    }
    Ok(writes)
}

/// Returns whether the packed blocks ascend, and no other write depends on their place in the list.
fn may_keep_blocks(list: &[Write]) -> bool {
    let mut blocks: Vec<&Packed> = Vec::new();
    let mut has_clears = false;
    for write in list {
        match write {
            Write::Clear(_) if !blocks.is_empty() => return false,
            Write::Clear(_) => has_clears = true,
            Write::Packed(block) if has_clears && block.summary().has_inserts => return false,
            Write::Packed(block) => blocks.push(block),
            _ => {}
        }
    }
    let is_among_blocks = |write: &Write| {
        let (Write::Put(key, _) | Write::Insert(key, _) | Write::Delete(key)) = write else {
            return false;
        };
        let place = blocks.partition_point(|block| block.summary().last < key);
        blocks.get(place).is_some_and(|block| block.summary().first <= key)
    };
    blocks.is_empty()
        || blocks.is_sorted_by(|one, next| one.summary().last < next.summary().first)
            && !list.iter().any(is_among_blocks)
}

impl Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.request {
            Request::Read { view, reads, .. } => write!(f, "{} reads {view:?}", reads.len()),
            Request::Commit { transaction, .. } => {
                write!(f, "commit {} with {} writes", transaction.number, self.writes.count())
            }
            Request::CommitPart { transaction, part, .. } => {
                let count = self.writes.count();
                write!(f, "{part:?} part of commit {} with {count} writes", transaction.number)
            }
            Request::Abort(number) => write!(f, "abort {number}"),
            Request::Withdraw(number) => write!(f, "withdraw {number}"),
            Request::Now => f.write_str("now"),
            Request::Mark => f.write_str("mark"),
            Request::Unlock(transaction, mark) => {
                write!(f, "unlock {} since {mark}", transaction.number)
            }
            Request::Downgrade(transaction, mark) => {
                write!(f, "downgrade {} since {mark}", transaction.number)
            }
            Request::Locks(_) => f.write_str("locks"),
            Request::RangeStarts(_) => f.write_str("range starts"),
            Request::Split(key) => write!(f, "split at {}", Key(key)),
        }
    }
}
