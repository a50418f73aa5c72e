//! A model of the map that `spanner-keys` describes, with wound-wait locks and random delays.
//!
//! It gives no more than that contract does: locks and fences cover exactly their keys, pages end
//! anywhere, and any transaction can lose its locks. It forgets a transaction that has aborted.

use std::collections::BTreeMap;

use model::{NodeId, Random};
use simulator::timed::{MICROS, MILLIS};
use spanner_keys::{
    GATE, Lock, Page, Part, Read, Refusal, Request, Response, Scan, Span, Timestamp, Transaction,
    TransactionNumber, View, Write,
};

use super::link::BEGINNING;
use super::mix::pick;
use super::versions::{Versions, overlap, span_of};

/// The time for which an older transaction waits before it wounds a younger one.
const PATIENCE: u64 = 10 * MILLIS;

type Outcome = Result<Response, Refusal>;
type Owner = (NodeId, TransactionNumber);

pub struct ModelMap {
    random: Random,
    versions: Versions,
    /// The latest time that was read or written.
    floor: Timestamp,
    lockers: BTreeMap<Owner, Locker>,
    calls: Vec<Waiting>,
    /// The writes of the commits whose last parts are yet to come. Only that one takes locks.
    parts: BTreeMap<Owner, Vec<Write>>,
    /// By the time of their arrival, and the number of their call.
    replies: BTreeMap<(u64, u64), (NodeId, Outcome)>,
    /// The longest delay of a call or a reply, in nanoseconds.
    max_delay: u64,
    /// The number of keys after which a page ends.
    page_keys: usize,
    /// The number of calls in a thousand that meet a fault.
    fault_rate: u64,
}

struct Locker {
    age: Timestamp,
    locks: Vec<(Span, Lock)>,
    is_wounded: bool,
}

struct Waiting {
    node: NodeId,
    id: u64,
    request: Request,
    arrival: u64,
    /// The time of its next attempt, unless it waits for an older transaction.
    due: Option<u64>,
}

/// The reason why a call has no response.
enum Stop {
    Refused(Refusal),
    /// It waits for a lock, at most until this time.
    Blocked(Option<u64>),
}

impl ModelMap {
    pub fn new(mut random: Random) -> ModelMap {
        ModelMap {
            max_delay: pick(&mut random, &[100 * MICROS, MILLIS, 5 * MILLIS]),
            page_keys: pick(&mut random, &[2, 5, usize::MAX, usize::MAX]),
            fault_rate: pick(&mut random, &[0, 0, 10, 60]),
            random,
            versions: Versions::default(),
            floor: Timestamp::default(),
            lockers: BTreeMap::new(),
            calls: Vec::new(),
            parts: BTreeMap::new(),
            replies: BTreeMap::new(),
        }
    }

    pub fn submit(&mut self, now: u64, node: NodeId, id: u64, request: Request) {
        match request {
            Request::Abort(number) => self.abort(now, |owner| owner == (node, number)),
            Request::Read { .. } | Request::Commit { .. } => {
                let arrival = now + self.delay();
                self.calls.push(Waiting { node, id, request, arrival, due: Some(arrival) });
            }
            Request::CommitPart { transaction, known, writes, part } => {
                let owner = (node, transaction.number);
                let mut all = self.parts.remove(&owner).unwrap_or_default();
                assert_eq!(all.is_empty(), part == Part::First, "The parts are in their order.");
                all.extend(writes);
                if part == Part::Last {
                    let writes = all;
                    return self.submit(
                        now,
                        node,
                        id,
                        Request::Commit { transaction, known, writes },
                    );
                }
                self.parts.insert(owner, all);
                let arrival = now + self.delay();
                self.replies.insert((arrival, id), (node, Ok(Response::Done)));
            }
            Request::Now => {
                let time = self.floor.max(Timestamp((BEGINNING + now) / MICROS));
                let arrival = now + self.delay();
                self.replies.insert((arrival, id), (node, Ok(Response::Now(time, time))));
            }
            Request::RangeStarts(_) => {
                self.replies.insert((now, id), (node, Ok(Response::RangeStarts(Vec::new()))));
            }
            // The model has none of these calls, and its clients need none.
            Request::Mark | Request::Unlock(..) | Request::Downgrade(..) | Request::Locks(_) => {
                let refusal = Refusal::Unavailable("the model lacks this call".into());
                self.replies.insert((now, id), (node, Err(refusal)));
            }
            // The model has no ranges, and each of its waits ends without a timeout.
            Request::Split(_) | Request::Withdraw(_) => {}
        }
    }

    /// Aborts the transactions of a node.
    pub fn crash(&mut self, now: u64, node: NodeId) {
        self.abort(now, |owner| owner.0 == node);
    }

    /// Returns the time at which it next has something to do.
    pub fn next(&self) -> Option<u64> {
        let reply = self.replies.first_key_value().map(|((time, _), _)| *time);
        self.calls.iter().filter_map(|it| it.due).chain(reply).min()
    }

    /// Serves the calls that are due.
    pub fn serve(&mut self, now: u64, has_healed: bool) {
        while let Some(place) = self.calls.iter().position(|it| it.due.is_some_and(|at| at <= now))
        {
            let mut call = self.calls.remove(place);
            let has_fault = !has_healed && self.random.chance(self.fault_rate, 1000);
            let outcome = match self.attempt(now, &call, has_fault) {
                Ok(response) => Ok(response),
                Err(Stop::Refused(refusal)) => Err(refusal),
                Err(Stop::Blocked(until)) => {
                    call.due = until;
                    self.calls.push(call);
                    continue;
                }
            };
            let is_commit = matches!(call.request, Request::Commit { .. });
            if let Some(owner) = call.owner()
                && (is_commit || matches!(outcome, Err(Refusal::Aborted(_))))
            {
                self.lockers.remove(&owner);
                self.wake_blocked(now);
            }
            self.reply(now, &call, outcome);
        }
    }

    /// Returns a reply that has arrived, with its node and the number of its call.
    pub fn take_reply(&mut self, now: u64) -> Option<(NodeId, u64, Outcome)> {
        let entry = self.replies.first_entry().filter(|it| it.key().0 <= now)?;
        let ((_, id), (node, outcome)) = entry.remove_entry();
        Some((node, id, outcome))
    }

    pub fn count_keys(&self) -> usize {
        self.versions.count_keys()
    }

    fn attempt(&mut self, now: u64, call: &Waiting, has_fault: bool) -> Result<Response, Stop> {
        self.floor = self.floor.max(Timestamp((BEGINNING + now) / MICROS));
        if has_fault {
            // A leader loses the locks of some transaction, or of this one.
            let owners = Vec::from_iter(self.lockers.keys().copied().map(Some).chain([None]));
            match (pick(&mut self.random, &owners), &call.request) {
                (Some(owner), _) => self.wound(now, owner),
                (
                    None,
                    Request::Read { view: View::At(time) | View::Unlocked(_, Some(time)), .. },
                ) => Err(Refusal::TooOld(*time))?,
                (None, _) if call.owner().is_some() => Err(aborted())?,
                (None, _) => {}
            }
        }
        match &call.request {
            Request::Read { view, known, reads } => self.read(now, call, *view, *known, reads),
            Request::Commit { transaction, known, writes } => {
                self.commit(now, call, *transaction, *known, writes)
            }
            _ => unreachable!("Only reads and commits wait."),
        }
    }

    fn read(
        &mut self,
        now: u64,
        call: &Waiting,
        view: View,
        known: Timestamp,
        reads: &[Read],
    ) -> Result<Response, Stop> {
        let at = view.time().unwrap_or(self.floor);
        self.floor = self.floor.max(at);
        let (mut pages, mut spans): (Vec<Page>, Vec<Span>) =
            reads.iter().map(|read| self.versions.read(read, at, self.page_keys)).unzip();
        spans.iter().try_for_each(|span| self.versions.check_fences(span, known, at))?;
        let Some((transaction, lock)) = view.locker() else {
            return Ok(Response::Read { at: Some(at), pages });
        };
        let owner = (call.node, transaction.number);
        if transaction.number & GATE != 0 {
            // Wound-wait prevents starvation, so the model ignores gates.
            return Ok(Response::Read { at: None, pages });
        } else if let (View::Present(..), [Read::Scan(Scan { limit: 0, .. })]) = (view, reads) {
            // The model searches for no deadlock, so this wait has the true age of its transaction.
            let age = self.lockers.get(&owner).map_or(transaction.age, |it| it.age);
            self.make_way(now, call, Transaction { age, ..transaction }, &spans, lock)?;
            return Ok(Response::Read { at: None, pages });
        } else if matches!(view, View::Present(..)) {
            let mut pages = pages.iter();
            spans.retain(|_| pages.next().is_some_and(|page| !page.rows.is_empty()));
        } else if let View::Lasting(.., since) = view {
            for page in &mut pages {
                page.rows.retain(|(key, _)| !self.versions.is_replaced(key, since));
            }
        }
        match self.lock(now, call, transaction, &spans, lock) {
            // The older transaction may wait for the session that has made this call.
            Err(Stop::Blocked(None)) if matches!(view, View::Tried(..) | View::Peeked(..)) => {
                Ok(Response::Read { at: None, pages: reads.iter().map(Page::skipped).collect() })
            }
            result => result.map(|()| Response::Read { at: None, pages }),
        }
    }

    fn commit(
        &mut self,
        now: u64,
        call: &Waiting,
        transaction: Transaction,
        known: Timestamp,
        writes: &[Write],
    ) -> Result<Response, Stop> {
        let writes = &Write::unpack_all(writes.to_vec());
        let spans = Vec::from_iter(writes.iter().map(span_of));
        self.lock(now, call, transaction, &spans, Lock::Exclusive)?;
        self.floor.0 += 1;
        spans.iter().try_for_each(|span| self.versions.check_fences(span, known, self.floor))?;
        self.versions.commit(writes, self.floor)?;
        Ok(Response::Committed(self.floor))
    }

    /// Locks all spans, or none.
    fn lock(
        &mut self,
        now: u64,
        call: &Waiting,
        transaction: Transaction,
        spans: &[Span],
        lock: Lock,
    ) -> Result<(), Stop> {
        self.make_way(now, call, transaction, spans, lock)?;
        let new = Locker { age: transaction.age, locks: Vec::new(), is_wounded: false };
        let locks = &mut self.lockers.entry((call.node, transaction.number)).or_insert(new).locks;
        locks.extend(spans.iter().map(|span| (span.clone(), lock)));
        Ok(())
    }

    /// Waits for the older holders of some locks, and wounds the younger ones.
    fn make_way(
        &mut self,
        now: u64,
        call: &Waiting,
        transaction: Transaction,
        spans: &[Span],
        lock: Lock,
    ) -> Result<(), Stop> {
        let owner = (call.node, transaction.number);
        if self.lockers.get(&owner).is_some_and(|it| it.is_wounded) {
            Err(aborted())?;
        }
        let conflicts = |(held, mode): &(Span, Lock)| {
            lock.max(*mode) == Lock::Exclusive && spans.iter().any(|span| overlap(span, held))
        };
        let rivals =
            self.lockers.iter().filter(|it| *it.0 != owner && it.1.locks.iter().any(conflicts));
        let rivals = Vec::from_iter(rivals.map(|(rival, locker)| (*rival, locker.age)));
        if rivals.iter().any(|&(rival, age)| (age, rival) < (transaction.age, owner)) {
            return Err(Stop::Blocked(None));
        } else if !rivals.is_empty() && now < call.arrival + PATIENCE {
            return Err(Stop::Blocked(Some(call.arrival + PATIENCE)));
        }
        rivals.into_iter().for_each(|(rival, _)| self.wound(now, rival));
        Ok(())
    }

    fn wound(&mut self, now: u64, owner: Owner) {
        let locker = self.lockers.get_mut(&owner).expect("It has locks.");
        locker.locks.clear();
        locker.is_wounded = true;
        self.wake_blocked(now);
    }

    fn abort(&mut self, now: u64, is_aborted: impl Fn(Owner) -> bool) {
        self.parts.retain(|owner, _| !is_aborted(*owner));
        self.lockers.retain(|owner, _| !is_aborted(*owner));
        let ended = self.calls.extract_if(.., |call| call.owner().is_some_and(&is_aborted));
        for call in Vec::from_iter(ended) {
            self.reply(now, &call, Err(aborted()));
        }
        self.wake_blocked(now);
    }

    fn wake_blocked(&mut self, now: u64) {
        self.calls.iter_mut().for_each(|call| call.due = Some(call.arrival.max(now)));
    }

    fn reply(&mut self, now: u64, call: &Waiting, outcome: Outcome) {
        let arrival = now + self.delay();
        self.replies.insert((arrival, call.id), (call.node, outcome));
    }

    /// Draws a delay. A few are long, so that whole transactions pass between two calls.
    fn delay(&mut self) -> u64 {
        let factor = if self.random.chance(1, 30) { 20 } else { 1 };
        MICROS + self.random.below(factor * self.max_delay)
    }
}

impl Waiting {
    fn owner(&self) -> Option<Owner> {
        match &self.request {
            Request::Read { view, .. } => view.locker().map(|it| (self.node, it.0.number)),
            Request::Commit { transaction, .. } => Some((self.node, transaction.number)),
            _ => None,
        }
    }
}

impl From<Refusal> for Stop {
    fn from(refusal: Refusal) -> Stop {
        Stop::Refused(refusal)
    }
}

fn aborted() -> Refusal {
    Refusal::Aborted("it has lost its locks".into())
}
