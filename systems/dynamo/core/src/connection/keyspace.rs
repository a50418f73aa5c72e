//! The requests of the commands that go through all keys of a database. They see no snapshot: each
//! partition answers at its own time, from one replica.

use alloc::vec;
use alloc::vec::Vec;
use core::iter::successors;
use core::mem::take;

use bytes::Bytes;
use dynamo_types::Kind;
use dynamo_types::commands::CURSOR_SHIFT;

use crate::key::{Layout, Partition};
use crate::request::{Action, Answer};

/// The most partitions that a scan asks at once.
const MAX_WIDTH: usize = 32;

/// The keys of one request or one reply.
pub struct Page {
    /// Their names and types.
    pub keys: Vec<(Bytes, Kind)>,
    /// The place at which to go on, unless the ring ends.
    pub next: Option<u64>,
}

/// The request for one page.
#[derive(Clone, Copy)]
pub struct PageRequest {
    from: u64,
    count: usize,
}

/// One `SCAN`. It asks ever more partitions at once, so that a sparse database takes few rounds.
pub struct Listing {
    layout: Layout,
    page_keys: usize,
    start: u64,
    count: usize,
    keys: Vec<(Bytes, Kind)>,
    from: u64,
    width: usize,
}

/// A pass through all keys of one partition, for `KEYS` or a flush.
pub struct Walk {
    page_keys: usize,
    next: Option<u64>,
    end: u64,
}

impl PageRequest {
    /// Returns its action, for any key of the database.
    pub fn action(self) -> Action {
        Action::Keys { from: self.from, count: self.count as u32 }
    }

    /// Returns the page in an answer, unless that does not fit the request.
    pub fn page(self, answer: Answer) -> Option<Page> {
        let Answer::Keys(keys, next) = answer else { return None };
        next.is_none_or(|next| next > self.from).then_some(Page { keys, next })
    }
}

impl Listing {
    /// Begins to list about `count` keys from a place on, with at most `page_keys` in a request.
    pub fn new(layout: Layout, page_keys: usize, start: u64, count: usize) -> Listing {
        Listing { layout, page_keys, start, count, keys: Vec::new(), from: start, width: 1 }
    }

    /// Iterates over the requests of the next round, which may run concurrently.
    pub fn requests(&self) -> impl Iterator<Item = PageRequest> + use<> {
        let layout = self.layout;
        let count = self.count.saturating_sub(self.keys.len()).clamp(1, self.page_keys);
        let places = successors(Some(self.from), move |place| following(layout, *place));
        places.take(self.width).map(move |from| PageRequest { from, count })
    }

    /// Takes the pages of a round in order. Returns the result, unless it needs another round.
    pub fn record(&mut self, pages: Vec<Page>) -> Option<Page> {
        for (PageRequest { from, count }, page) in self.requests().zip(pages) {
            self.keys.extend(page.keys);
            let Some(next) = page.next else {
                return Some(Page { keys: take(&mut self.keys), next: None });
            };
            let is_inside = Some(next) != following(self.layout, from);
            // A short page inside a partition has passed keys of other databases, which count too.
            let is_enough = self.keys.len() >= self.count || is_inside && count < self.page_keys;
            if is_enough && next >> CURSOR_SHIFT > self.start >> CURSOR_SHIFT {
                return Some(Page { keys: take(&mut self.keys), next: Some(next) });
            }
            self.from = next;
            if is_inside {
                self.width = 1;
                break;
            }
            self.width = (self.width + 3).min(MAX_WIDTH);
        }
        None
    }
}

impl Walk {
    /// Begins a partition, with at most `page_keys` in a request.
    pub fn new(layout: Layout, page_keys: usize, partition: Partition) -> Walk {
        let start = layout.start(partition);
        Walk { page_keys, next: Some(start), end: layout.partition_end(start) }
    }

    /// Returns the next request, unless the partition has ended.
    pub fn request(&self) -> Option<PageRequest> {
        let from = self.next.filter(|place| *place <= self.end)?;
        Some(PageRequest { from, count: self.page_keys })
    }

    /// Takes the page of that request, and returns its names.
    pub fn record(&mut self, page: Page) -> Vec<Bytes> {
        self.next = page.next;
        page.keys.into_iter().map(|(name, _)| name).collect()
    }
}

/// Returns the commands with which a flush deletes a key, so that it merges as `DEL` does.
pub fn deletion(name: Bytes) -> Vec<Vec<Bytes>> {
    vec![vec!["del".into(), name]]
}

/// Returns the first place of the next partition.
fn following(layout: Layout, place: u64) -> Option<u64> {
    layout.partition_end(place).checked_add(1)
}
