//! Keeps the counts of a node's subscribers in the log, and notices the nodes that are gone.
//!
//! A node has one announcement in flight, and repeats one every two seconds while it has
//! subscribers. The leader dismisses a node that stays silent. Both count ticks, and need no clock.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::mem::take;

use dynamo_types::channels::{Counts, MAX_TOPIC_BYTES, NodeNumber, Topic};

use crate::keyspace::{Announcement, Channels, Serial};

/// The ticks after which a node repeats an announcement.
pub(super) const RENEWAL_TICKS: u64 = 20;

/// The ticks without an announcement after which the subscribers of a node count as gone. Five
/// renewals fit, and so does an election.
const SILENCE_TICKS: u64 = 100;

/// The subscribers of this node.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Audience {
    counts: BTreeMap<Topic, u32>,
    /// That of the last announcement.
    serial: Serial,
    /// Whether the counts in the log may differ also for topics that have not changed.
    pub(super) is_unsure: bool,
    /// The changes that no announcement has yet, and those of the one in flight.
    pub(super) unsent: Changes,
    pub(super) sent: Option<Changes>,
    /// The ticks since it has sent an announcement, and since the log has had one.
    pub(super) since_sent: u64,
    since_logged: u64,
}

/// Some changes of the counts.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Changes {
    topics: BTreeSet<Topic>,
    /// The calls that wait until the log has them.
    pub calls: Vec<u64>,
    is_whole: bool,
}

/// For each listening node, its last announcement, and the ticks since this node has seen that.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Silences(BTreeMap<NodeNumber, (Serial, u64)>);

impl Audience {
    /// Returns the audience of a node that has just started.
    pub fn new(start: u64) -> Audience {
        Audience { serial: Serial { start, number: 0 }, is_unsure: true, ..Audience::default() }
    }

    /// Takes the new counts of a call.
    pub fn change(&mut self, call: u64, counts: Counts) {
        self.unsent.calls.push(call);
        for (topic, count) in counts {
            if count == 0 {
                self.counts.remove(&topic);
            } else {
                self.counts.insert(topic.clone(), count);
            }
            self.unsent.topics.insert(topic);
        }
    }

    /// Returns the announcement that is due. `is_listed` says that the log has this node listening.
    pub fn announce(&mut self, node: NodeNumber, is_listed: bool) -> Option<Announcement> {
        let is_old = self.since_sent >= RENEWAL_TICKS;
        let is_due = match &self.sent {
            Some(_) => is_old,
            None if self.counts.is_empty() => is_listed || !self.unsent.calls.is_empty(),
            None => is_old || self.is_unsure || !self.unsent.calls.is_empty(),
        };
        if !is_due {
            return None;
        }
        let mut changes = self.sent.take().unwrap_or_default();
        changes.topics.append(&mut self.unsent.topics);
        changes.calls.append(&mut self.unsent.calls);
        changes.is_whole |= take(&mut self.is_unsure) || self.counts.is_empty();
        changes.is_whole |=
            changes.topics.iter().map(Topic::bytes).sum::<usize>() > MAX_TOPIC_BYTES;
        let counts = if changes.is_whole {
            changes.topics.clear();
            self.counts.clone().into_iter().collect()
        } else {
            let count = |topic: &Topic| self.counts.get(topic).copied().unwrap_or(0);
            changes.topics.iter().map(|topic| (topic.clone(), count(topic))).collect()
        };
        let is_whole = changes.is_whole;
        self.sent = Some(changes);
        self.since_sent = 0;
        self.serial.number += 1;
        Some(Announcement { node, serial: self.serial, is_whole, counts })
    }

    /// Notes that the log has an announcement of this node. Returns the calls that have waited.
    pub fn confirm(&mut self, serial: Serial) -> Vec<u64> {
        if serial.start != self.serial.start {
            self.is_unsure = true;
            return Vec::new();
        }
        self.since_logged = 0;
        let confirmed = self.sent.take_if(|_| serial == self.serial);
        confirmed.map(|changes| changes.calls).unwrap_or_default()
    }

    /// Notes that the log may have lost the counts. Returns whether there are subscribers.
    pub fn note_gap(&mut self) -> bool {
        self.is_unsure = true;
        if self.sent.is_some() {
            // Its event may be among the missing ones.
            self.since_sent = RENEWAL_TICKS;
        }
        !self.counts.is_empty()
    }

    /// Drops the calls below a number.
    pub fn forget(&mut self, before: u64) {
        if let Some(sent) = &mut self.sent {
            sent.calls.retain(|call| *call >= before);
        }
    }

    /// Counts a tick. Returns whether the subscribers have just been cut off for too long.
    pub fn tick(&mut self) -> bool {
        self.since_sent += 1;
        self.since_logged = if self.counts.is_empty() { 0 } else { self.since_logged + 1 };
        self.since_logged > 0 && self.since_logged.is_multiple_of(SILENCE_TICKS)
    }
}

impl Silences {
    /// Counts a tick of the leader, and returns the nodes that it must dismiss.
    pub fn tick(
        &mut self,
        channels: &Channels,
        is_member: impl Fn(NodeNumber) -> bool,
    ) -> Vec<(NodeNumber, Serial)> {
        let earlier = take(&mut self.0);
        let mut gone = Vec::new();
        for (node, presence) in channels.nodes.iter().filter(|(_, it)| it.is_listening) {
            let limit = if is_member(*node) { SILENCE_TICKS } else { RENEWAL_TICKS };
            let ticks = match earlier.get(node) {
                Some((serial, ticks)) if *serial == presence.serial => ticks + 1,
                _ => 1,
            };
            if ticks.is_multiple_of(limit) {
                gone.push((*node, presence.serial));
            }
            self.0.insert(*node, (presence.serial, ticks));
        }
        gone
    }
}
