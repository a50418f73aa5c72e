//! Tells the first home of a key that another node, a *rival*, coordinates the key too.
//!
//! A rival's increment undoes the resets that it has missed, unless they expect a rival. So a
//! replica remembers the keys that a rival has read, and says so in its answers to the first home.
//! A reset that expects no rival needs a majority of answers without that warning. The rival has
//! read one of those replicas after it had the reset, and so has not missed it.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;

use dynamo_types::commands;
use model::{NodeId, Out};

use super::Node;
use super::message::Message;
use super::operation::Operation;
use crate::key::Key;
use crate::request::Failure;

/// The ticks for which a rival may write after its read. After half of them it reads again.
const RIVAL_TICKS: u64 = 10;

/// The recent reads of rivals.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Rivals {
    /// The tick of the last read of each key, by its place.
    reads: BTreeMap<u64, u64>,
    /// The tick of the last change of the members, or 0 for the start. It knows no earlier rivals.
    since: u64,
}

impl Node {
    /// Returns whether a rival may still write a key that it has read here.
    pub(super) fn has_rival(&self, key: &Key) -> bool {
        self.may_have_missed_rivals() || self.rivals.reads.contains_key(&key.place())
    }

    /// Notes that a coordinator reads a key at this node.
    pub(super) fn note_reader(&mut self, coordinator: NodeId, key: &Key) {
        if !self.is_first_home(coordinator, key) {
            self.rivals.reads.insert(key.place(), self.ticks);
        }
    }

    /// Notes that keys may have other first homes than before.
    pub(super) fn doubt_first_homes(&mut self) {
        self.rivals.since = self.ticks;
    }

    pub(super) fn tick_rivals(&mut self) {
        self.rivals.reads.retain(|_, tick| self.ticks < *tick + RIVAL_TICKS);
    }

    /// Adds a warning to the answer for a coordinator that may take itself for the only one.
    pub(super) fn warn_of_rival(&self, to: NodeId, key: &Key, answer: Message) -> Message {
        let needs_warning =
            self.may_have_missed_rivals() || (self.has_rival(key) && self.is_first_home(to, key));
        if needs_warning && self.peers.get(&to).is_some_and(|peer| peer.knows_rivals) {
            Message::BesideRival(Box::new(answer))
        } else {
            answer
        }
    }

    /// Returns whether an acknowledgement must wait for a heartbeat, which shows whether the
    /// coordinator's program can read a warning.
    pub(super) fn cannot_warn_yet(&self, coordinator: NodeId) -> bool {
        self.may_have_missed_rivals()
            && self.peers.get(&coordinator).is_some_and(|peer| peer.clock.is_none())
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
        !self.is_first_home(self.me, &request.key)
            && request.action.commands().iter().any(|words| commands::is_increment(words))
    }

    fn may_have_missed_rivals(&self) -> bool {
        self.ticks < self.rivals.since + RIVAL_TICKS
    }

    fn is_first_home(&self, node: NodeId, key: &Key) -> bool {
        self.ring.homes(self.partition(key.place())).first() == Some(&node)
    }
}
