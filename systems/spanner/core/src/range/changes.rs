//! The changed keys of a piece of a commit: a list, or a block that is [`Packed`].
//!
//! A packed block is one string of bytes in messages, logs and prepared transactions. Its summary
//! tells a leader what to lock. A replica unpacks it once, into whole blocks of its memtable. So no
//! step allocates, locks or searches for a single key, unless the block has rivals: the locks of
//! others, or stored keys among its own.
//!
//! The alternative is to send sorted files, and to log their names. That needs a second way to
//! replicate, to repair and to collect garbage, and the files would lack the commit's timestamp.
//!
//! Both forms are stored as a list. A packed block is its only item, with a kind of value that
//! formats up to 5 lack.

use alloc::borrow::Cow;
use alloc::vec::Vec;
use core::fmt;

use bytes::Bytes;
use lsm::tree::Memtable;
use serde::de::{Error, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use spanner_keys::{KeyWrite, Packed, Span, Timestamp};

use super::versions::position;
use crate::spans::{Keys, between};

/// The bytes that a change counts besides its key and value.
const CHANGE_BYTES: usize = 16;

/// The new value of a key, or its removal.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Change {
    pub key: Bytes,
    pub value: Option<Bytes>,
    /// Whether the commit fails if the key has a value.
    pub is_insert: bool,
}

/// Changes in the order of their keys, each key once.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Changes {
    Listed(Vec<Change>),
    Packed(Packed),
}

/// An item of the stored list: a key, its value, and whether it is an insert.
#[derive(Serialize, Deserialize)]
struct Item<B, P>(B, Value<B, P>, bool);

/// The first two variants are encoded like an `Option`.
#[derive(Serialize, Deserialize)]
enum Value<B, P> {
    Removed,
    Set(B),
    Packed(P),
}

impl Change {
    pub fn weight(&self) -> usize {
        CHANGE_BYTES + self.key.len() + self.value.as_ref().map_or(0, Bytes::len)
    }

    /// Returns the changes of a block. They share one allocation.
    pub fn unpack(block: &Packed) -> Vec<Change> {
        block
            .unpack()
            .into_shared(|key, value, is_insert| Change { key, value, is_insert })
            .collect()
    }

    fn as_write(&self) -> KeyWrite<'_> {
        KeyWrite { key: &self.key, value: self.value.as_deref(), is_insert: self.is_insert }
    }
}

impl Changes {
    /// Packs a list if it has at least `packed_from` changes.
    pub fn new(list: Vec<Change>, packed_from: usize) -> Changes {
        let is_long = list.len() >= packed_from;
        if !is_long || list.iter().map(Change::weight).sum::<usize>() > Packed::MAX_BYTES {
            return Changes::Listed(list);
        }
        Packed::of(list.iter().map(Change::as_write)).map(Changes::Packed).unwrap_or_default()
    }

    /// Returns the weight of a block, which is that of its changes in a list.
    pub fn weight_of(block: &Packed) -> usize {
        let summary = block.summary();
        CHANGE_BYTES * summary.count + summary.key_bytes + summary.value_bytes
    }

    pub fn len(&self) -> usize {
        match self {
            Changes::Listed(list) => list.len(),
            Changes::Packed(block) => block.summary().count,
        }
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    pub fn weight(&self) -> usize {
        match self {
            Changes::Listed(list) => list.iter().map(Change::weight).sum(),
            Changes::Packed(block) => Changes::weight_of(block),
        }
    }

    pub fn key_bytes(&self) -> usize {
        match self {
            Changes::Listed(list) => list.iter().map(|it| it.key.len()).sum(),
            Changes::Packed(block) => block.summary().key_bytes,
        }
    }

    pub fn has_inserts(&self) -> bool {
        match self {
            Changes::Listed(list) => list.iter().any(|it| it.is_insert),
            Changes::Packed(block) => block.summary().has_inserts,
        }
    }

    /// Returns the first key and the last one.
    pub fn ends(&self) -> Option<[&Bytes; 2]> {
        match self {
            Changes::Listed(list) => Some([&list.first()?.key, &list.last()?.key]),
            Changes::Packed(block) => Some([&block.summary().first, &block.summary().last]),
        }
    }

    /// Returns the span from the first key to the last one.
    pub fn hull(&self) -> Option<Span> {
        self.ends().map(|[first, last]| between(first, last))
    }

    /// Returns the single changes. That takes a pass over a block.
    pub fn list(&self) -> Cow<'_, [Change]> {
        match self {
            Changes::Listed(list) => Cow::Borrowed(list),
            Changes::Packed(block) => Cow::Owned(Change::unpack(block)),
        }
    }

    /// Returns the keys. Those of a block are copies, so that a lock keeps no values in memory.
    pub fn keys(&self) -> Vec<Bytes> {
        match self {
            Changes::Listed(list) => list.iter().map(|it| it.key.clone()).collect(),
            Changes::Packed(block) => {
                block.unpack().iter().map(|it| Bytes::copy_from_slice(it.key)).collect()
            }
        }
    }

    pub fn has_key(&self, key: &[u8]) -> bool {
        self.ends().is_some_and(|[first, last]| **first <= *key && *key <= **last)
            && self.list().binary_search_by(|change| change.key[..].cmp(key)).is_ok()
    }

    /// Returns whether a key lies within a span.
    pub fn touches(&self, span: &Span) -> bool {
        let Some([first, last]) = self.ends() else { return false };
        if *last < span.start || !span.ends_after(first) {
            return false;
        }
        span.contains(first) || span.contains(last) || !within(&self.list(), span).is_empty()
    }

    /// Returns the changes within a span, in the same form.
    pub fn restricted(&self, span: &Span) -> Changes {
        if self.lies_within(span) {
            return self.clone();
        }
        if !self.touches(span) {
            return Changes::default();
        }
        let packed_from = if matches!(self, Changes::Packed(_)) { 1 } else { usize::MAX };
        Changes::new(within(&self.list(), span).to_vec(), packed_from)
    }

    pub fn lies_within(&self, span: &Span) -> bool {
        self.ends().into_iter().flatten().all(|key| span.contains(key))
    }

    /// Adds them to a memtable. A version of the same key and time is replaced.
    pub fn write(&self, memtable: &mut Memtable, at: Timestamp) {
        match self {
            Changes::Listed(list) => {
                memtable.add(list.iter().map(|it| (position(&it.key, at), it.value.as_deref())));
            }
            Changes::Packed(block) => {
                memtable.add(block.unpack().iter().map(|it| (position(it.key, at), it.value)));
            }
        }
    }
}

impl Default for Changes {
    fn default() -> Changes {
        Changes::Listed(Vec::new())
    }
}

impl Serialize for Changes {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Changes::Listed(list) => serializer.collect_seq(list.iter().map(|change| {
                let value = change.value.as_ref().map_or(Value::Removed, Value::Set);
                Item::<_, &Packed>(&change.key, value, change.is_insert)
            })),
            Changes::Packed(block) => {
                serializer.collect_seq([Item(Bytes::new(), Value::Packed(block), false)])
            }
        }
    }
}

impl<'de> Deserialize<'de> for Changes {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Changes, D::Error> {
        deserializer.deserialize_seq(ListVisitor)
    }
}

struct ListVisitor;

impl<'de> Visitor<'de> for ListVisitor {
    type Value = Changes;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a list of changes")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Changes, A::Error> {
        /// A length that a peer claims reserves at most this many places.
        const MAX_RESERVED: usize = 1 << 10;
        let mut list = Vec::with_capacity(items.size_hint().unwrap_or(0).min(MAX_RESERVED));
        while let Some(Item(key, value, is_insert)) = items.next_element()? {
            let value = match value {
                Value::Removed => None,
                Value::Set(value) => Some(value),
                Value::Packed(block) => {
                    let next: Option<Item<Bytes, Packed>> = items.next_element()?;
                    if !list.is_empty() || next.is_some() {
                        return Err(A::Error::custom("A packed block is the only item."));
                    }
                    return Ok(Changes::Packed(block));
                }
            };
            list.push(Change { key, value, is_insert });
        }
        Ok(Changes::Listed(list))
    }
}

fn within<'a>(list: &'a [Change], span: &Span) -> &'a [Change] {
    let rest = &list[list.partition_point(|change| change.key < span.start)..];
    &rest[..rest.partition_point(|change| span.ends_after(&change.key))]
}
