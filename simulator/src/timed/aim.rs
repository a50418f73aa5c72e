//! Faults that are aimed at rare moments.
//!
//! A commit or a merge takes milliseconds of a run, so a fault at a random time almost never hits
//! one. Here a run picks some kinds of events and some coverage marks as its targets, and strikes
//! when one occurs. The n-th occurrence is hit with a chance of 1 in n + 1, so a kind that occurs
//! thousands of times draws only a few more faults than one that occurs twice.

use std::collections::BTreeMap;

use model::{Fingerprint, NodeId, NodeSet, Random};

use super::conditions::{Conditions, MILLIS, SECONDS};
use super::fault::{CrashPoint, Fault};
use super::network::Arrivals;
use crate::any::{AnyEvent, AnySubject, AnyValue};
use crate::failures::Failures;

/// One kind of events in this many is a target in a run.
const TARGET_RARITY: u64 = 12;

/// A long fault outlasts the timeouts after which nodes replace a leader.
const LONG_SPAN: u64 = 3 * SECONDS;

/// A short fault ends before other nodes notice it.
const SHORT_SPAN: u64 = 100 * MILLIS;

/// A kind of moments at which a fault may strike.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Target {
    /// A node has handled an event of this shape.
    Handled(u64),
    /// A node sends a message of this shape.
    Sent(u64),
    /// A node has reached the coverage mark with this number.
    Marked(u32),
}

/// The aimed faults of one run.
pub(super) struct Aim {
    subject: AnySubject,
    failures: Failures,
    seed: u64,
    random: Random,
    /// The time at which faults heal. No fault lasts beyond it.
    heal: u64,
    /// The time until which nothing strikes, so that the nodes get some work done.
    truce: u64,
    occurrences: BTreeMap<Target, u64>,
    /// The coverage marks that are targets, one bit each.
    pub(super) marks: u64,
    /// The node to strike after the current step.
    victim: Option<NodeId>,
}

impl Aim {
    pub(super) fn new(subject: &AnySubject, seed: u64, heal: u64) -> Aim {
        let mut random = Random::child(seed, "aimed faults");
        let half = random.bits();
        let quarter = half & random.bits();
        Aim {
            subject: subject.clone(),
            failures: subject.failures(),
            seed,
            // Otherwise most faults would hit the start of the cluster, where every event is new.
            truce: random.below(heal.min(2 * SECONDS) + 1),
            random,
            heal,
            occurrences: BTreeMap::new(),
            marks: subject.all_marks() & quarter,
            victim: None,
        }
    }

    /// Decides whether to strike the node that is about to handle an event, or its sender.
    pub(super) fn before_step(&mut self, node: NodeId, event: &AnyEvent) {
        if !self.hits(Target::Handled(self.subject.shape_of(event))) {
            return;
        }
        self.victim = match event {
            AnyEvent::Message(sender, _) if self.random.chance(1, 3) => Some(*sender),
            _ => Some(node),
        };
    }

    /// Returns the fault that follows a step which has reached `marks`.
    pub(super) fn after_step(&mut self, node: NodeId, marks: u64, now: u64) -> Option<Fault> {
        let mut reached = marks & self.marks;
        while reached != 0 {
            if self.hits(Target::Marked(reached.trailing_zeros())) {
                self.victim = Some(node);
            }
            reached &= reached - 1;
        }
        let victim = self.victim.take()?;
        if now < self.truce || now >= self.heal {
            return None;
        }
        let span = self.draw_span().min(self.heal - now);
        let fault = self.draw_fault(victim, span)?;
        self.truce = now + self.random.below(2 * span);
        Some(fault)
    }

    /// Lets a message, or a copy of it, arrive very late if it is hit. Returns whether it is.
    pub(super) fn delay(
        &mut self,
        message: &AnyValue,
        conditions: &Conditions,
        arrivals: &mut Arrivals,
    ) -> bool {
        let Some(at) = arrivals.first else { return false };
        if !self.failures.asynchrony || at >= self.heal {
            return false;
        }
        if !self.hits(Target::Sent(self.subject.shape_of_message(message))) {
            return false;
        }
        let delay =
            if self.random.chance(1, 3) { self.random.below(self.heal) } else { self.draw_span() };
        let late = self.heal.min(at + delay);
        // On an ordered link, only the second copy of a message may be overtaken.
        if !conditions.ordered && self.random.chance(1, 2) {
            arrivals.first = Some(late);
        } else if self.failures.duplication {
            arrivals.second = Some(late);
        } else {
            return false;
        }
        true
    }

    fn hits(&mut self, target: Target) -> bool {
        let mut choice = Random::new(Fingerprint::of(&(self.seed, target)));
        if !matches!(target, Target::Marked(_)) && !choice.chance(1, TARGET_RARITY) {
            return false;
        }
        let count = self.occurrences.entry(target).or_default();
        *count += 1;
        self.random.chance(1, *count + 1)
    }

    fn draw_span(&mut self) -> u64 {
        let longest = if self.random.chance(2, 3) { LONG_SPAN } else { SHORT_SPAN };
        MILLIS + self.random.below(longest)
    }

    /// Draws a fault of one node. Returns `None` if the system model rules it out.
    fn draw_fault(&mut self, node: NodeId, span: u64) -> Option<Fault> {
        let nodes = self.subject.nodes();
        let one = NodeSet::from_iter([node]);
        let others: NodeSet = NodeId::first(nodes).filter(|other| *other != node).collect();
        let Failures { crashes, recovery, loss, asynchrony, .. } = self.failures;
        let has_links = nodes > 1;
        match self.random.below(9) {
            0..=2 if recovery && crashes >= nodes => Some(self.draw_crash(node, span)),
            // The clients of an isolated node still reach it.
            3 | 4 if loss && has_links => {
                Some(Fault::Partition { from: one, to: others, both: true, span })
            }
            5 if asynchrony && has_links => Some(Fault::Block { from: one, to: others, span }),
            6 if asynchrony && has_links => Some(Fault::Block { from: others, to: one, span }),
            7 if asynchrony => Some(Fault::Pause { node, span }),
            8 if asynchrony => Some(Fault::StallDisk { node, span }),
            _ => None,
        }
    }

    fn draw_crash(&mut self, node: NodeId, down: u64) -> Fault {
        let count = 1 + self.random.below(3) as u32;
        let point = match self.random.below(6) {
            0 | 1 => CrashPoint::Events(1),
            2 => CrashPoint::Saves(count),
            3 => CrashPoint::Sends(count),
            4 => CrashPoint::Indications(1),
            _ => CrashPoint::Sync,
        };
        let keep = self.random.bits() as u8;
        let compacted = self.random.chance(1, 4);
        Fault::Crash { node, down, point, keep, compacted }
    }
}
