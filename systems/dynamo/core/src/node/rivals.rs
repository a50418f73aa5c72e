//! Tells the first primary of a key that another node, a *rival*, coordinates the key too.
//!
//! A rival's increment undoes the resets that it has missed, unless they expect a rival. So a
//! replica remembers the keys that a rival has read, and says so in its answers to the first
//! primary. A reset that expects no rival needs a majority of answers without that warning. The
//! rival has read one of those replicas after it had the reset, and so has not missed it.
//!
//! A slow reset can reach a replica long after the rival has written. Only its coordinator knows
//! that it is slow. So a replica also reports earlier rivals, which then count as a warning.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use core::time::Duration;

use dynamo_types::commands;
use model::{NodeId, Out};

use super::Node;
use super::coordinator::OPERATION_TICKS;
use super::message::Message;
use super::operation::Operation;
use crate::key::Key;
use crate::request::Failure;

/// The ticks for which a rival may write after its read. After half of them it reads again.
const RIVAL_TICKS: u64 = 10;

/// The ticks for which a replica remembers a rival: until all resets that it has missed have ended.
const MEMORY_TICKS: u64 = RIVAL_TICKS + OPERATION_TICKS;

/// The ticks after which a reset is slow. A rival that writes after it has read at most five ticks
/// before it, and stamps can be off by one. A replica counts at least nine whole ticks.
const SLOW_RESET_TICKS: u64 = 3;

/// The recent reads of rivals.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Rivals {
    /// The tick of the last read of each key, by its place.
    reads: BTreeMap<u64, u64>,
    /// The tick of its restart, or of the last change of the members. It knows no earlier rivals.
    since: Option<u64>,
}

impl Node {
    /// Returns whether a rival may still write a key that it has read here.
    pub(super) fn has_rival(&self, key: &Key) -> bool {
        self.may_have_missed_rivals(RIVAL_TICKS) || self.has_rival_read(key, RIVAL_TICKS)
    }

    /// Notes that a coordinator reads a key at this node.
    pub(super) fn note_reader(&mut self, coordinator: NodeId, key: &Key) {
        if !self.is_first_primary(coordinator, key) {
            self.rivals.reads.insert(key.place(), self.ticks);
        }
    }

    /// Notes that keys may have other first primaries than before.
    pub(super) fn doubt_first_primaries(&mut self) {
        self.rivals.since = Some(self.ticks);
    }

    /// Notes that it has fetched a key. A founder that lacks keys may have lost its disk.
    pub(super) fn note_fetched(&mut self, key: &Key) {
        if self.rivals.since.is_none() && self.standing(key.place()).is_none() {
            self.doubt_first_primaries();
        }
    }

    pub(super) fn tick_rivals(&mut self) {
        self.rivals.reads.retain(|_, tick| self.ticks < *tick + MEMORY_TICKS);
    }

    /// Adds a warning to the answer for a coordinator that may take itself for the only one.
    pub(super) fn warn_of_rival(&self, to: NodeId, key: &Key, answer: Message) -> Message {
        let needs_warning = |ticks| {
            self.may_have_missed_rivals(ticks)
                || (self.has_rival_read(key, ticks) && self.is_first_primary(to, key))
        };
        if !needs_warning(MEMORY_TICKS) {
            answer
        } else if needs_warning(RIVAL_TICKS) {
            Message::BesideRival(Box::new(answer))
        } else if matches!(answer, Message::Stored { .. }) {
            Message::AfterRival(Box::new(answer))
        } else {
            answer
        }
    }

    /// Returns whether an answer is that to a slow reset which expects no rival.
    pub(super) fn answers_slow_reset(&self, answer: &Message, out: &Out<Self>) -> bool {
        let Message::Stored { operation: id, .. } = answer else { return false };
        self.operations.get(id).is_some_and(|it| self.is_exposed_for(it, SLOW_RESET_TICKS, out))
    }

    /// Returns whether replicas may have forgotten the rivals of a reset. It takes a pause.
    pub(super) fn has_outlasted_warnings(&self, operation: &Operation, out: &Out<Self>) -> bool {
        self.is_exposed_for(operation, OPERATION_TICKS, out)
    }

    /// Takes the warning of an answer. Returns whether the answer still counts.
    pub(super) fn take_warning(
        &mut self,
        from: NodeId,
        answer: &Message,
        out: &mut Out<Self>,
    ) -> bool {
        let (Message::Checked { operation: id, .. } | Message::Stored { operation: id, .. }) =
            answer
        else {
            return false;
        };
        let Some(mut operation) = self.operations.remove(id) else { return true };
        self.rivals.reads.insert(operation.request.key.place(), self.ticks);
        let counts = !operation.may_be_undone;
        if !counts {
            if operation.request.action.is_plain_set() {
                self.rewrite(operation, out);
                return false;
            }
            operation.warned_by.insert(from);
            if operation.warned_by.len() + self.majority() > self.ring.replicas() {
                self.finish(&operation, Err(Failure::Unknown), out);
                return false;
            }
        }
        self.operations.insert(*id, operation);
        counts
    }

    /// Returns whether an operation is the increment of a rival, which never uses old answers.
    pub(super) fn is_rival_increment(&self, Operation { request, .. }: &Operation) -> bool {
        !self.is_first_primary(self.me, &request.key)
            && request.action.commands().iter().any(|words| commands::may_increment(words))
    }

    /// Returns whether a reset that expects no rival is older than some ticks.
    fn is_exposed_for(&self, operation: &Operation, ticks: u64, out: &Out<Self>) -> bool {
        let age = Duration::from_micros(ticks * self.tick_micros());
        operation.may_be_undone && operation.reset_at.is_some_and(|time| time + age < out.now())
    }

    fn has_rival_read(&self, key: &Key, ticks: u64) -> bool {
        self.rivals.reads.get(&key.place()).is_some_and(|tick| self.ticks < tick + ticks)
    }

    fn may_have_missed_rivals(&self, ticks: u64) -> bool {
        !self.peers.is_empty() && self.rivals.since.is_some_and(|tick| self.ticks < tick + ticks)
    }

    fn is_first_primary(&self, node: NodeId, key: &Key) -> bool {
        self.ring.primaries(self.partition(key.place())).first() == Some(&node)
    }
}
