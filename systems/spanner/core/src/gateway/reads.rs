//! The reads of one call.

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::mem;

use bytes::Bytes;
use lsm::tree::{Pins, Reader};
use model::NodeId;
use served::Version;
use spanner_keys::changes::TimeBounds;
use spanner_keys::{Lock, Page, Read, Refusal, Response, Timestamp, Transaction, View};

use super::{Context, Ending, Flight, Gateway, Requests};
use crate::interface::Parent;
use crate::local::Local;
use crate::message::{
    Answer, Attempt, Confirmation, EarlierLocks, Message, RangeRequest, Reads, RequestId,
};
use crate::mutant::Mutant;
use crate::names::Contender;
use crate::range::Budget;
use crate::routes::{Route, Routes};
use crate::spans::{ITEM_BYTES, Keys};
use crate::work;

/// The periods of retention for which a scan of changes may lag and still keep its versions. So a
/// follower that asks for the same changes again and again does not stop the collection for ever.
const MAX_HELD_RETENTIONS: u32 = 10;

/// A call that reads.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct Reading {
    locker: Option<(Contender, Lock)>,
    attempt: Option<Attempt>,
    /// The time after which none of its keys may have changed.
    unchanged_since: Option<Timestamp>,
    at: Timestamp,
    now: Timestamp,
    known: Timestamp,
    /// Whether the client has named the time.
    is_past: bool,
    /// Whether a follower in this region has declined a read.
    needs_leaders: bool,
    reads: Vec<Read>,
    pages: Vec<Page>,
    /// The places of the reads that are neither answered nor in flight.
    todo: VecDeque<usize>,
    /// The latest commit that the pages reflect.
    newest: Timestamp,
}

impl Reading {
    /// Returns a call without reads, or `None` if its time has not come yet.
    pub fn new(
        view: View,
        known: Timestamp,
        now: Timestamp,
        cx: &Context<'_, impl Parent>,
    ) -> Result<Option<Reading>, Refusal> {
        let lease = cx.local.settings.lease.as_micros() as u64;
        let at = match view.time() {
            // §4.1.4: every acknowledged commit is before `latest`.
            None => now,
            Some(at) if at <= now => at,
            Some(at) if at.0 - now.0 <= lease => return Ok(None),
            Some(_) => {
                return Err(Refusal::Unavailable("The time of the read is in the future.".into()));
            }
        };
        let contender = |it: Transaction| Contender { age: it.age, id: cx.name(it.number) };
        Ok(Some(Reading {
            locker: view.locker().map(|(transaction, lock)| (contender(transaction), lock)),
            attempt: match view {
                View::Tried(..) => Some(Attempt::Take),
                View::Peeked(..) => Some(Attempt::Peek),
                View::Present(..) => Some(Attempt::Present),
                View::Lasting(.., since) if cx.local.version >= Version::CURRENT => {
                    Some(Attempt::Lasting(since))
                }
                _ => None,
            },
            unchanged_since: if let View::Unchanged(_, time) = view { Some(time) } else { None },
            at,
            now,
            known,
            is_past: view.time().is_some(),
            needs_leaders: false,
            reads: Vec::new(),
            pages: Vec::new(),
            todo: VecDeque::new(),
            newest: Timestamp(0),
        }))
    }

    pub fn of(self, reads: Vec<Read>) -> Reading {
        let has_keys =
            |place: &usize| !matches!(&reads[*place], Read::Scan(it) if it.span.is_empty());
        let mut todo = Vec::from_iter((0..reads.len()).filter(has_keys));
        todo.sort_by_key(|place| start(&reads[*place]));
        Reading {
            pages: alloc::vec![Page::default(); reads.len()],
            todo: todo.into(),
            reads,
            ..self
        }
    }

    /// Lets reads be sent again.
    pub fn take_back(&mut self, places: &[usize]) {
        places.iter().rev().for_each(|place| self.todo.push_front(*place));
    }

    /// Returns the follower that should get the reads of a range whose leader is in another region.
    fn nearby_replica(&self, route: &Route, cx: &Context<'_, impl Parent>) -> Option<NodeId> {
        let (me, localities) = (cx.local.me, &cx.local.localities);
        let is_stale = self.is_past && self.locker.is_none() && self.attempt.is_none();
        if !is_stale || self.needs_leaders || localities.share_region(me, route.leader)? {
            return None;
        }
        let is_near = |node: &NodeId| {
            localities.share_region(me, *node) == Some(true) && cx.groups.is_live(*node)
        };
        route.replicas.iter().copied().filter(is_near).min_by_key(|node| *node != me)
    }

    /// Serves the next read from this node's own replica, if that is recent enough (§4.1.3).
    fn read_locally(
        &mut self,
        route: &Route,
        budget: &mut Budget,
        cx: &mut Context<'_, impl Parent>,
    ) -> Option<Result<(), Ending>> {
        let place = *self.todo.front().filter(|_| self.is_past && !budget.is_spent())?;
        let range = cx.groups.get(route.range)?.machine();
        let is_safe = range.is_safe(self.at) || cx.is_mutant(Mutant::IgnoresSafeTime);
        if !is_safe {
            return None;
        }
        // The leader serves a read that lacks a block, which this replica then has for the next.
        let no_pins = Pins::new();
        let mut reader = Reader::new(cx.engine.cache(), &no_pins);
        let seen = range.read(&self.reads[place], (self.at, cx.local.scanner), budget, &mut reader);
        let fetches = reader.into_fetches();
        work::fetch(cx.engine, fetches, None);
        let seen = seen.ok()??;
        let refusal = range.refusal(&seen.passed, self.known, self.at);
        if let Some((refusal, newest)) = refusal.or(range.feed_refusal(&self.reads[place])) {
            return Some(Err((Err(refusal), newest)));
        }
        self.todo.pop_front();
        (self.pages[place], self.newest) = (seen.page, self.newest.max(seen.newest));
        cx.counts.local_reads += 1;
        Some(Ok(()))
    }
}

impl Gateway {
    /// Sends the reads that can be sent, and returns the result once all are answered.
    pub(super) fn send_reads(
        &mut self,
        reading: &mut Reading,
        requests: &mut Requests,
        cx: &mut Context<'_, impl Parent>,
    ) -> Option<Ending> {
        let (local, mut budget) = (cx.local, Budget::new(&cx.local.settings));
        while requests.flights.len() < local.settings.batches.reads
            && let Some(&first) = reading.todo.front()
        {
            let route = self.route(route_of(&reading.reads[first], &local.routes))?;
            let nearby = reading.nearby_replica(route, cx);
            if nearby.is_none() {
                match reading.read_locally(route, &mut budget, cx) {
                    Some(Ok(())) => continue,
                    Some(Err(ending)) => return Some(ending),
                    None => {}
                }
            }
            let mut weight = 0;
            let fits = |place: &&usize| {
                let (read, is_first) = (&reading.reads[**place], weight == 0);
                weight += weight_of(read);
                is_first
                    || weight <= local.settings.groups.part_bytes / local.settings.batches.reads
                        && route_of(read, &local.routes).is_some_and(|it| it.range == route.range)
            };
            let count = reading.todo.iter().take_while(fits).count();
            let places = Vec::from_iter(reading.todo.drain(..count));
            let Reading { locker, at, now, known, .. } = *reading;
            let reads = places.iter().map(|place| reading.reads[*place].clone()).collect();
            if let Some(open) = locker.and_then(|(it, _)| self.transactions.get_mut(&it.id.number))
            {
                open.visit(route);
            }
            let reads = Arc::new(Reads { locker, at, now, known, reads });
            if let Some(follower) = nearby {
                let id = requests.add(route, RangeRequest::Read(reads.clone()), places, cx).id;
                // Harmless to forget, as any request is. Only its repetitions go to the leader.
                cx.out.send(follower, Message::StaleRead(route.range, id, reads));
                continue;
            }
            if let Some(earlier) = self.earlier_locks(reading, route, local) {
                let id = requests.add(route, RangeRequest::Read(reads.clone()), places, cx).id;
                // Harmless to forget, as any request is. Its repetitions are plain reads.
                cx.out.send(route.leader, Message::ConfirmingRead(route.range, id, reads, earlier));
                continue;
            }
            let request = match reading.attempt {
                Some(attempt) => RangeRequest::Try(reads, attempt),
                None => RangeRequest::Read(reads),
            };
            requests.send(route, request, places, cx);
        }
        if !reading.todo.is_empty() || !requests.flights.is_empty() {
            return None;
        }
        if !cx.is_mutant(Mutant::TornReads) && !self.confirm_locks(reading, requests, cx) {
            return None;
        }
        if reading.unchanged_since.is_some_and(|since| reading.newest > since) {
            return Some((Err(Refusal::Changed), reading.newest));
        }
        if reading.is_past {
            self.holds[0] = self.holds[0].into_iter().chain([reading.at]).min();
        }
        let at = reading.locker.is_none().then_some(reading.at);
        Some((Ok(Response::Read { at, pages: mem::take(&mut reading.pages) }), reading.newest))
    }

    /// Keeps the versions of a scan of changes while it waits.
    pub(super) fn hold_changes(&mut self, reading: &Reading, local: &Local) {
        // A call does not mix such scans with other reads.
        let Some(TimeBounds { since, .. }) = reading.reads.first().and_then(TimeBounds::of) else {
            return;
        };
        let longest = local.settings.retention.saturating_mul(MAX_HELD_RETENTIONS);
        if u128::from(reading.at.0.saturating_sub(since.0)) <= longest.as_micros() {
            self.holds[0] = self.holds[0].into_iter().chain([since]).min();
        }
    }

    pub(super) fn take_pages(
        &mut self,
        reading: &mut Reading,
        flight: &Flight,
        answer: Answer,
    ) -> Option<Ending> {
        let (pages, newest, claim) = match answer {
            Answer::Read(pages, newest, claim) => (pages, newest, claim),
            Answer::Refused(refusal, newest) => return Some((Err(refusal), newest)),
            _ => Default::default(),
        };
        let open = reading.locker.and_then(|(it, _)| self.transactions.get_mut(&it.id.number));
        if let Some((open, claim)) = open.zip(claim) {
            if !open.claim(claim.clone()) {
                return Some(lost_lock());
            }
            open.read_set.add(claim, reading.now.max(newest));
            if reading.locker.is_some_and(|(owner, _)| !owner.id.is_patient()) {
                open.read_set.advance(newest);
            }
        }
        reading.needs_leaders |= pages.is_empty();
        reading.take_back(flight.places.get(pages.len()..).unwrap_or_default());
        flight.places.iter().zip(pages).for_each(|(place, page)| reading.pages[*place] = page);
        reading.newest = reading.newest.max(newest);
        None
    }

    pub(super) fn take_confirmation(
        &mut self,
        flight: Flight,
        answer: Answer,
        requests: &mut Requests,
    ) -> Option<Ending> {
        let (RangeRequest::Read(asked), Answer::Read(_, _, Some(range))) =
            (&flight.request, answer)
        else {
            return Some(lost_lock());
        };
        let (owner, _) = asked.locker.expect("Only a transaction with locks confirms them.");
        let read_set = &mut self.transactions.get_mut(&owner.id.number)?.read_set;
        if !read_set.unconfirmed().any(|span| span.overlaps(&range.span)) {
            // The range has split or merged. The request waits for its new route.
            self.needs_routes = true;
            requests.flights.push(flight);
            return None;
        }
        if read_set.confirm(&range, asked.at) { None } else { Some(lost_lock()) }
    }

    /// Takes the confirmations that have come with the answer to a read. After one with another
    /// token, the read asks again, and fails.
    pub fn take_confirmations(&mut self, id: RequestId, confirmations: &[Confirmation]) {
        let Some(task) = self.tasks.get(&id.1) else { return };
        if task.requests.flights.iter().any(|flight| flight.id == id)
            && let Some(open) = task.transaction.and_then(|it| self.transactions.get_mut(&it))
        {
            for Confirmation { claim, until, .. } in confirmations {
                open.read_set.confirm(claim, *until);
            }
        }
    }

    /// Returns the locks that the leader of a route may confirm along with a read. That saves
    /// nothing within this node, and the reads of a patient transaction need no confirmation.
    fn earlier_locks(
        &self,
        reading: &Reading,
        route: &Route,
        local: &Local,
    ) -> Option<Box<EarlierLocks>> {
        let (owner, _) = reading.locker?;
        if route.leader == local.me || owner.id.is_patient() || reading.attempt.is_some() {
            return None;
        }
        let mut earlier = EarlierLocks { ranges: Vec::new(), until: Timestamp(u64::MAX) };
        let spans = self.transactions.get(&owner.id.number)?.read_set.spans();
        for (span, until) in spans.take(local.settings.batches.confirmations) {
            let Some(other) = local.routes.find(&span.start) else { continue };
            // The read itself confirms the locks in its own range.
            if other.leader == route.leader && other.range != route.range {
                earlier.until = earlier.until.min(until);
                if !earlier.ranges.contains(&other.range) {
                    earlier.ranges.push(other.range);
                }
            }
        }
        if earlier.ranges.is_empty() { None } else { Some(Box::new(earlier)) }
    }

    /// Returns whether all reads of the transaction are known to be of one state. Otherwise it asks
    /// the leaders of the doubtful ones whether they still have its locks.
    fn confirm_locks(
        &mut self,
        reading: &Reading,
        requests: &mut Requests,
        cx: &mut Context<'_, impl Parent>,
    ) -> bool {
        let Reading { locker, now, known, .. } = *reading;
        let Some((owner, _)) = locker else { return true };
        let Some(open) = self.transactions.get_mut(&owner.id.number) else { return false };
        if reading.reads.is_empty() {
            open.read_set.advance(now);
        }
        let at = now.max(open.read_set.time());
        let routes = &cx.local.routes;
        for span in open.read_set.unconfirmed() {
            let Some(route) = routes.find(&span.start) else {
                self.needs_routes = true;
                continue;
            };
            if requests.flights.len() == cx.local.settings.batches.confirmations {
                break;
            }
            if requests.flights.iter().all(|flight| flight.range != route.range) {
                let reads = Reads { locker, at, now, known, reads: Vec::new() };
                requests.send(route, RangeRequest::Read(Arc::new(reads)), Vec::new(), cx);
            }
        }
        open.read_set.unconfirmed().next().is_none()
    }
}

fn lost_lock() -> Ending {
    (Err(Refusal::Aborted(crate::leader::LOST_LOCK.into())), Timestamp(0))
}

fn start(read: &Read) -> &Bytes {
    match read {
        Read::Get(key) => key,
        Read::Scan(scan) => &scan.span.start,
    }
}

fn route_of<'a>(read: &Read, routes: &'a Routes) -> Option<&'a Route> {
    match read {
        Read::Scan(scan) if scan.is_reversed => routes.before(scan.span.end.as_deref()),
        _ => routes.find(start(read)),
    }
}

fn weight_of(read: &Read) -> usize {
    match read {
        Read::Get(key) => ITEM_BYTES + key.len(),
        Read::Scan(scan) => scan.span.weight() + scan.filter.as_ref().map_or(0, Bytes::len),
    }
}
