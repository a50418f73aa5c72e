//! Keys that expire, and the listings that show them. A *lease* is a key that is set once with an
//! expiry, and that at most one `PERSIST` makes permanent. An `APPEND` keeps the expiry.
//!
//! The clock of any node may decide that a key has expired. So a lease must show only while no
//! clock has reached its deadline, and must not show only once all clocks have passed it.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use dynamo_types::{Reply, Text};
use model::Random;
use served::Output;
use simulator::InterfaceEvent;

use super::machine::{CLOCK_UNIT_MS, reported_clock};
use super::operation::{Event, FINAL, Operation};
use crate::key::{Key, Layout};
use crate::request::{Action, Answer, Consistency, Quorum, Request};

const PREFIX: &str = "lease-";

/// The clients of the leases.
#[derive(Default)]
pub struct Leases {
    /// The last report of a clock. Without one, the run has no leases.
    pub clock: Option<u64>,
    /// The keys so far, each with whether it has had its `PERSIST`.
    keys: Vec<(Key, bool)>,
}

impl Leases {
    /// Draws a request in two of three cases, if the run has leases.
    pub fn draw(&mut self, random: &mut Random) -> Option<Request> {
        let clock = self.clock.filter(|_| random.chance(2, 3))?;
        let (choice, write) = (random.below(9), 2 + random.below(2) as u8);
        let age = random.below(if matches!(choice, 0 | 1 | 8) { 16 } else { 32 }) as usize;
        let mut consistency = Consistency { read: 2, write, quorum: Quorum::Strict };
        let (key, verb, rest) = match (choice, self.keys.iter_mut().rev().nth(age)) {
            (0 | 1, Some((key, has_persist @ false))) => {
                *has_persist = true;
                if write == 2 {
                    consistency.quorum = Quorum::Sloppy;
                }
                (key.clone(), "persist", Vec::new())
            }
            (2, Some((key, _))) => return Some(listing(key.place(), 1 + random.below(4) as u32)),
            (3, Some((key, _))) => {
                let start = Layout::SMALL.start(Layout::SMALL.partition(key.place()));
                return Some(listing(start, u32::MAX));
            }
            (4 | 5, Some((key, _))) => {
                consistency.read = 1 + random.below(2) as u8;
                // Even a sloppy quorum must not take a lease for absent or expired.
                consistency.quorum = Quorum::Sloppy;
                (key.clone(), "get", Vec::new())
            }
            (8, Some((key, _))) => (key.clone(), "append", vec!["+".into()]),
            _ => {
                let key = Key::new(0, format!("{PREFIX}{}", self.keys.len()).into());
                self.keys.push((key.clone(), false));
                // The middle of a unit, so that only a clock in that unit leaves a doubt.
                let expiry = (clock + 1 + random.below(40)) * CLOCK_UNIT_MS + CLOCK_UNIT_MS / 2;
                (key, "set", vec!["held".into(), "pxat".into(), expiry.to_string().into()])
            }
        };
        let action = Action::Commands(vec![[vec![verb.into(), key.name.clone()], rest].concat()]);
        Some(Request { key, action, consistency, past: None })
    }

    /// Returns the listings of all keys, if the run has leases.
    pub fn scan(&self) -> impl Iterator<Item = Request> {
        let partitions = Layout::SMALL.partitions().filter(|_| self.clock.is_some());
        partitions.map(|it| listing(Layout::SMALL.start(it), u32::MAX))
    }
}

/// Returns whether a request is about a lease, or is a listing.
pub fn concerns(request: &Request) -> bool {
    is_lease(&request.key) || matches!(request.action, Action::Keys { .. })
}

pub fn is_lease(key: &Key) -> bool {
    key.name.starts_with(PREFIX.as_bytes())
}

/// Checks the reads of leases, and each page of a listing. A scan is a sequence of such pages.
pub fn check(
    events: &[(u64, Event)],
    operations: &[Operation<'_>],
    lost_disks: usize,
) -> Result<(), String> {
    let with_verb = |verb: &'static [u8]| {
        let all = operations.iter().filter(move |it| it.verb() == verb);
        BTreeMap::from_iter(all.map(|it| (&it.request.key, it)))
    };
    let (sets, persists) = (with_verb(b"set"), with_verb(b"persist"));
    let appends = Vec::from_iter(operations.iter().filter(|it| it.verb() == b"append"));
    let context = Context { clocks: clocks(events), lost_disks };
    for read in operations {
        let Some((shown, places)) = shown(read) else { continue };
        let (id, mut rest) = (read.id, BTreeSet::new());
        if let Some(name) = shown.iter().find(|name| !rest.insert(*name)) {
            return Err(format!("#{id} lists {} twice.", Text(name)));
        }
        for (key, set) in sets.iter().filter(|(key, _)| places.contains(&key.place())) {
            let persist = persists.get(key).copied();
            if !rest.remove(&key.name) {
                if let Some(why) = context.why_it_must_show(set, persist, read) {
                    return Err(format!("#{id} lacks {key}, {why}."));
                }
            } else if context.has_expired(set, persist, read)
                && !appends.iter().any(|append| context.may_begin_key(set, append))
            {
                return Err(format!("#{id} shows {key}, which has expired on all clocks."));
            }
        }
        rest.retain(|name| appends.iter().all(|append| append.request.key.name != **name));
        if let Some(name) = rest.first() {
            return Err(format!("#{id} shows {}, which is not set or not asked for.", Text(name)));
        }
    }
    Ok(())
}

/// What decides whether a lease shows, besides its own operations.
struct Context {
    /// For each position in the history, the lowest clock then, and the highest one so far.
    clocks: Vec<(u64, u64)>,
    lost_disks: usize,
}

impl Context {
    fn has_expired(
        &self,
        set: &Operation<'_>,
        persist: Option<&Operation<'_>>,
        read: &Operation<'_>,
    ) -> bool {
        let may_be_permanent =
            persist.is_some_and(|it| it.began < read.end() && !has_reply(it, Reply::Integer(0)));
        let during = &self.clocks[read.began..=read.end()];
        !may_be_permanent && during.iter().all(|(lowest, _)| *lowest > deadline(set))
    }

    /// Returns whether an `APPEND` may have found no lease, and so have begun a permanent key.
    fn may_begin_key(&self, set: &Operation<'_>, append: &Operation<'_>) -> bool {
        let is_in_time = set.precedes(append)
            && append.answer().is_some()
            && self.clocks[append.end()].1 < deadline(set);
        append.request.key == set.request.key && !(is_in_time && self.lost_disks < 2)
    }

    fn why_it_must_show(
        &self,
        set: &Operation<'_>,
        persist: Option<&Operation<'_>>,
        read: &Operation<'_>,
    ) -> Option<&'static str> {
        let is_in_time = |it: &Operation<'_>| self.clocks[it.end()].1 < deadline(set);
        if self.reflects(read, set) && is_in_time(read) {
            return Some("which has not expired on any clock");
        }
        let persist = persist.filter(|it| has_reply(it, Reply::Integer(1)))?;
        (self.reflects(read, persist) && is_in_time(persist))
            .then_some("whose expiry was removed in time")
    }

    /// Returns whether a read must reflect a write. With R = 1 it reads one primary, which may not
    /// know yet that it was given up for dead.
    fn reflects(&self, read: &Operation<'_>, write: &Operation<'_>) -> bool {
        let is_on_all_primaries = write.request.consistency.write == 3 && self.lost_disks == 0;
        let is_quorum = read.request.consistency.read == 2;
        self.lost_disks < 2
            && write.precedes(read)
            && (is_quorum || is_on_all_primaries || read.id >= FINAL)
    }
}

fn listing(from: u64, count: u32) -> Request {
    let (key, action) = (Key::new(0, Bytes::new()), Action::Keys { from, count });
    Request { key, action, consistency: Consistency::default(), past: None }
}

/// Returns the leases that a read has shown, and the places that it speaks of.
fn shown(read: &Operation<'_>) -> Option<(Vec<Bytes>, std::ops::RangeInclusive<u64>)> {
    let (key, from) = (&read.request.key, read.request.place());
    let Answer::Keys(keys, next) = read.answer()? else {
        return Some((read.values()?.iter().map(|_| key.name.clone()).collect(), from..=from));
    };
    let names = keys.iter().map(|(name, _)| name.clone());
    let last = next.map_or(u64::MAX, |next| next - 1);
    Some((names.filter(|it| it.starts_with(PREFIX.as_bytes())).collect(), from..=last))
}

fn has_reply(operation: &Operation<'_>, reply: Reply) -> bool {
    matches!(operation.answer(), Some(Answer::Replies(replies, _)) if *replies == [reply])
}

/// Returns the unit of the clocks in which the key of a `SET` expires.
fn deadline(set: &Operation<'_>) -> u64 {
    let expiry = set.words().last().and_then(|it| str::from_utf8(it).ok()?.parse::<u64>().ok());
    expiry.map_or(u64::MAX, |expiry| expiry / CLOCK_UNIT_MS)
}

fn clocks(events: &[(u64, Event)]) -> Vec<(u64, u64)> {
    let (mut running, mut highest) = (BTreeMap::new(), 0);
    let bounds = events.iter().map(|(_, event)| {
        match event {
            InterfaceEvent::Indication(node, Output::Exit(_)) | InterfaceEvent::Crash(node) => {
                running.remove(node);
            }
            InterfaceEvent::Indication(node, output) => {
                if let Some(clock) = reported_clock(output) {
                    running.insert(*node, clock);
                    highest = highest.max(clock);
                }
            }
            _ => {}
        }
        (running.values().copied().min().unwrap_or(u64::MAX), highest)
    });
    bounds.collect()
}
