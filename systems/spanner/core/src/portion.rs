//! The writes and claims of a commit that are not cut into pieces yet.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use spanner_keys::{Packed, Span};

use crate::message::Claim;
use crate::range::{Change, Changes, Writes};
use crate::spans::{Keys, clip, widen};

/// Writes and claims.
///
/// Invariant: `changes` and `blocks` each ascend, and no change lies among the keys of a block.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Portion {
    pub changes: VecDeque<Change>,
    pub blocks: VecDeque<Packed>,
    pub clears: Vec<Span>,
    pub fences: Vec<Span>,
    pub claims: Vec<Claim>,
}

impl Portion {
    pub fn new(Writes { changes, clears, fences }: Writes, claims: Vec<Claim>) -> Portion {
        let mut portion = Portion { clears, fences, claims, ..Portion::default() };
        match changes {
            Changes::Listed(list) => portion.changes = list.into(),
            Changes::Packed(block) => portion.blocks.push_back(block),
        }
        portion
    }

    /// Returns its first key, unless it is empty.
    pub fn start(&self) -> Option<&Bytes> {
        let spans = self.clears.iter().chain(&self.fences);
        let starts = spans.chain(self.claims.iter().map(|claim| &claim.span)).map(|it| &it.start);
        starts.chain(self.first_key()).min()
    }

    /// Returns the last key that it sets or removes.
    pub fn last_key(&self) -> Option<&Bytes> {
        let packed = self.blocks.back().map(|block| &block.summary().last);
        self.changes.back().map(|change| &change.key).max(packed)
    }

    /// Returns the number of keys that it sets or removes.
    pub fn count(&self) -> usize {
        self.changes.len() + self.blocks.iter().map(|block| block.summary().count).sum::<usize>()
    }

    pub fn has_writes(&self) -> bool {
        self.first_key().is_some() || !self.clears.is_empty() || !self.fences.is_empty()
    }

    pub fn has_removals(&self) -> bool {
        !self.clears.is_empty()
            || self.changes.iter().any(|change| change.value.is_none())
            || self.blocks.iter().any(|block| block.summary().has_removals)
    }

    /// Returns the weight of its writes.
    pub fn weight(&self) -> usize {
        let spans = self.clears.iter().chain(&self.fences).map(Keys::weight);
        let blocks = self.blocks.iter().map(Changes::weight_of);
        self.changes.iter().map(Change::weight).chain(blocks).chain(spans).sum()
    }

    /// Returns the bytes of the keys and values that it sets.
    pub fn set_bytes(&self) -> usize {
        let listed =
            self.changes.iter().filter_map(|it| Some(it.key.len() + it.value.as_ref()?.len()));
        listed.chain(self.blocks.iter().map(|block| block.summary().set_bytes)).sum()
    }

    /// Removes and returns the beginning: what lies in a range, up to about `limit` bytes. The span
    /// covers it, and no key of the rest. See [`Changes::new`] for `packed_from`.
    pub fn cut(
        &mut self,
        range: &Span,
        limit: usize,
        packed_from: usize,
    ) -> Option<(Span, Writes, Vec<Claim>)> {
        let changes = self.cut_changes(range, limit, packed_from);
        let next = self.first_key().filter(|key| range.contains(key));
        let taken = Span { start: range.start.clone(), end: next.or(range.end.as_ref()).cloned() };
        let clears = clip(&self.clears, &taken);
        let fences = clip(&self.fences, &taken);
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

    /// Removes the first block if it fits as it is, or else the first changes up to the next block.
    fn cut_changes(&mut self, range: &Span, limit: usize, packed_from: usize) -> Changes {
        let first = self.first_key().filter(|key| range.contains(key)).cloned();
        let is_next = |block: &mut Packed| first.as_ref() == Some(&block.summary().first);
        if let Some(block) = self.blocks.pop_front_if(is_next) {
            let fits = range.contains(&block.summary().last) && Changes::weight_of(&block) <= limit;
            if fits {
                return Changes::Packed(block);
            }
            for change in Change::unpack(&block).into_iter().rev() {
                self.changes.push_front(change);
            }
        }
        let next_block = self.blocks.front().map(|block| &block.summary().first);
        let mut weight = 0;
        let fits = |change: &&Change| {
            let fits = weight < limit.max(1) && range.contains(&change.key);
            weight += change.weight();
            fits && next_block.is_none_or(|next| change.key < next)
        };
        let count = self.changes.iter().take_while(fits).count();
        Changes::new(self.changes.drain(..count).collect(), packed_from)
    }

    fn first_key(&self) -> Option<&Bytes> {
        let packed = self.blocks.front().map(|block| &block.summary().first);
        self.changes.front().map(|change| &change.key).into_iter().chain(packed).min()
    }
}
