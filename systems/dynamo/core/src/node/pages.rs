//! The pages of anti-entropy: how a node makes one of a snapshot, and merges one.
//!
//! The Merkle trees have 65,536 leaves in all, and anti-entropy sends each leaf that differs as a
//! whole. So a missed write costs that share of the cluster's data.

use alloc::boxed::Box;
use alloc::vec::Vec;

use dynamo_types::VersionVector;
use model::{NodeId, Out};

use super::message::{Message, Page};
use super::transfers::{Outline, Transfer};
use super::{Mutant, Node};
use crate::key::Key;
use crate::store::{Resident, Slot, Snapshot, State};

/// A node's question for a page: see [`Message::Pull`].
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct Pull {
    pub by: NodeId,
    pub number: u64,
    pub from: u64,
    pub digests: Vec<u64>,
}

/// The place at which the merge of a page has stopped.
#[derive(Clone, Copy)]
pub(super) struct Stop {
    pub place: u64,
    /// Whether it waits for the transfer of a key. Otherwise the step had no room for all keys.
    pub is_waiting: bool,
}

impl Node {
    /// Answers a pull, once the keys of its page are in memory.
    pub(super) fn answer_pull(&mut self, pull: Pull, out: &mut Out<Self>) {
        match self.snapshot_for(pull.by, self.partition(pull.from)) {
            Some(snapshot) if snapshot.has_files() => self.read_page(pull, snapshot),
            snapshot => self.send_page(&pull, snapshot.as_deref(), out),
        }
    }

    /// Sends a page of a snapshot whose leaves have all keys of that page.
    pub(super) fn send_page(
        &self,
        request: &Pull,
        snapshot: Option<&Snapshot>,
        out: &mut Out<Self>,
    ) {
        let (to, pull) = (request.by, request.number);
        let message = match snapshot.map(|snapshot| self.page(request, snapshot)) {
            Some((page, outlines)) if !outlines.is_empty() => {
                Transfer::Page { pull, page, outlines }.into()
            }
            other => Message::Page { pull, page: other.map(|(page, _)| Box::new(page)) },
        };
        out.send_durable(to, message);
    }

    /// Merges the keys of a page, and removes those that it lacks. Returns where it has stopped.
    pub(super) fn merge_page(
        &mut self,
        from: NodeId,
        page: Page,
        mut outlines: Vec<Outline>,
        out: &mut Out<Self>,
    ) -> Option<Stop> {
        let (absent, postponed) = self.absent_keys(&page, &outlines);
        let Page { seen, mut states, .. } = page;
        if let Some(place) = postponed {
            states.retain(|state| state.key.place() < place);
            outlines.retain(|outline| outline.key.place() < place);
        }
        let empty = |key| State { key, entries: Vec::new(), context: VersionVector::default() };
        if !self.is(Mutant::KeepsDeleted) {
            states.extend(absent.into_iter().map(empty));
        }
        states.sort_by(|one, other| one.key.cmp(&other.key));
        for mut state in states {
            let place = state.key.place();
            if self.is_step_full() {
                return Some(Stop { place, is_waiting: false });
            }
            // The keys that the page lacks may be packed.
            self.store.use_key(&state.key);
            let is_settled = state.context.is_empty();
            state.context.join(&seen);
            if self.needs_transfer(&state) {
                self.begin_transfer(from, state.key, true, out);
                return Some(Stop { place, is_waiting: true });
            }
            // An equal key needs no record, because the end of the pull gives it that context.
            let update = self.merger(state).filter(|it| !(is_settled && it.change.is_empty()));
            if let Some(update) = update {
                self.repairs.by_anti_entropy += u64::from(!update.change.is_empty());
                self.absorb(update.into(), Some(from), out);
            }
        }
        for mut outline in outlines {
            let place = outline.key.place();
            outline.context.join(&seen);
            if !self.take_outline(from, outline, Some(from), out) {
                return Some(Stop { place, is_waiting: true });
            }
        }
        postponed.map(|place| Stop { place, is_waiting: false })
    }

    /// Returns this node's keys that a page lacks, and the place of the first one for which there
    /// is no room. The merge opens them, and a short page can cover a whole partition.
    fn absent_keys(&self, page: &Page, outlines: &[Outline]) -> (Vec<Key>, Option<u64>) {
        let mut absent: Vec<Key> = Vec::new();
        let mut opened_bytes = 0;
        for &(first, last) in &page.ranges {
            let Some(replica) = self.store.replica(first) else { continue };
            let mut own = Vec::from_iter(replica.keys_in_memory(first, last));
            own.sort_by_key(|resident| resident.place());
            for resident in own {
                let key = resident.key();
                if page.states.binary_search_by(|it| it.key.cmp(&key)).is_ok()
                    || outlines.iter().any(|it| it.key == *key)
                {
                    continue;
                }
                // Keys with one place stay together, because a pull cannot begin between them.
                let is_next_place = absent.last().is_some_and(|it| it.place() != key.place());
                if opened_bytes >= self.settings.page_bytes && is_next_place {
                    return (absent, Some(key.place()));
                }
                opened_bytes += resident.saved_bytes();
                absent.push(key.into_owned());
            }
        }
        (absent, None)
    }

    /// Returns the keys from a place on, in the leaves whose digests differ from the given ones.
    /// A large key ends a page.
    fn page(
        &self,
        &Pull { from, ref digests, .. }: &Pull,
        snapshot: &Snapshot,
    ) -> (Page, Vec<Outline>) {
        let layout = self.settings.layout;
        let (actor, seen) = (snapshot.header.actor, snapshot.header.seen.clone());
        let mut page =
            Page { actor, seen, ranges: Vec::new(), states: Vec::new(), next: Some(from) };
        let mut outlines = Vec::new();
        let mut bytes = 0;
        while bytes < self.settings.page_bytes {
            let Some(first) = page.next else { break };
            let (leaf, mut last) = (layout.leaf(first), layout.leaf_end(first));
            if digests.get(leaf) != snapshot.digests.get(leaf) {
                let keys = snapshot.leaves.between(first, last).filter(|it| !it.is_empty());
                for slot in keys.map(Resident::slot) {
                    let place = slot.key.place();
                    if place > last {
                        break;
                    }
                    let (key, context) = (slot.key.clone(), slot.extra.clone());
                    if self.is_large(&slot.object) {
                        outlines.push(Outline { key, digest: slot.object.digest(), context });
                        bytes += self.settings.page_bytes;
                    } else {
                        bytes += bytes_in_page(&slot);
                        page.states.push(State { key, entries: slot.object.entries(), context });
                    }
                    if bytes >= self.settings.page_bytes {
                        last = place;
                    }
                }
                page.ranges.push((first, last));
            }
            page.next = (last < layout.partition_end(from)).then(|| last + 1);
        }
        (page, outlines)
    }
}

/// Returns the bytes that a key counts in a page. A large key fills a page in any case.
pub(super) fn bytes_in_page(slot: &Slot) -> usize {
    slot.key.name.len() + slot.object.bytes() + size_of::<State>()
}
