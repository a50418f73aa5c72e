//! Checks each step of a node against the arguments of the design.
//!
//! A broken argument shows to clients only if a rare fault follows at once. The audit needs no such
//! fault: it keeps its own account of what the node has received, and asks whether that justifies
//! what the node does.

mod acknowledgements;
mod actors;
mod catch_up;
mod durability;
mod expiries;
mod freshness;
mod quorums;
mod repetitions;
mod stamps;

use std::ops::RangeInclusive;

use model::{Effect, Moment, NodeId, NodeSet, Out};

use crate::Node;
use crate::node::Message;
use crate::store::{Layering, Record, Update};

/// The bits of a version's tag that are those of its request.
const REQUEST_BITS: u64 = (1 << 60) - 1;

/// The account of one node since its start.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Audit {
    /// The first step that was not justified.
    pub violation: Option<String>,
    /// Whether the node has condemned a hole, also before its start.
    pub has_condemned: bool,
    /// The places of a patch that the machine has not checked yet.
    pub patched: Option<RangeInclusive<u64>>,
    pub catch_up: catch_up::CatchUp,
    acknowledgements: acknowledgements::Acknowledgements,
    actors: actors::Actors,
    durability: durability::Durability,
    expiries: expiries::Expiries,
    freshness: freshness::Freshness,
    quorums: quorums::Quorums,
    repetitions: repetitions::Repetitions,
    stamps: stamps::Stamps,
}

/// A node after a step, with the effects of that step.
struct Step<'a> {
    node: &'a Node,
    effects: &'a [Effect<Node>],
    now: Moment,
    /// The other members that it can reach.
    reachable: NodeSet,
}

impl Audit {
    /// Notes a record that the node recovers.
    pub fn recover(&mut self, record: &Record) {
        self.has_condemned |= matches!(layering(record), Some(Layering::Condemn(_)));
        self.actors.recover(record);
        self.stamps.note_record(record);
        self.catch_up.note_record(record);
    }

    /// Notes a message before the node handles it.
    pub fn receive(&mut self, node: &Node, from: NodeId, message: &Message, now: Moment) {
        let message = message.without_warning();
        self.acknowledgements.receive(message);
        self.actors.receive(from, message);
        self.catch_up.receive(node, from, message);
        self.durability.receive(message);
        self.expiries.receive(node, from, message);
        self.freshness.receive(node, from, message, now);
        self.quorums.receive(node, from, message);
        self.stamps.receive(node, from, message, now);
    }

    /// Checks the effects of a step. Returns whether it has saved a record.
    pub fn check_step(&mut self, node: &Node, out: &mut Out<Node>) -> bool {
        let effects = Vec::from_iter(out.drain());
        let step =
            Step { node, effects: &effects, now: out.now(), reachable: node.reachable_peers() };
        let results = [
            self.acknowledgements.check(&step),
            self.actors.check(&step),
            self.catch_up.check(&step),
            self.durability.check(&step),
            self.expiries.check(&step),
            self.freshness.check(&step),
            self.quorums.check(&step),
            self.repetitions.check(&step),
            self.stamps.check(&step),
        ];
        results.into_iter().for_each(|result| self.report(node, result));
        for layering in step.records().filter_map(layering) {
            match layering {
                Layering::Condemn(_) => self.has_condemned = true,
                Layering::Patch(patch) => self.patched = Some(patch.first..=patch.last),
                _ => {}
            }
        }
        let has_saved = step.records().next().is_some();
        for effect in effects {
            match effect {
                Effect::Send(to, message) => out.send(to, message),
                Effect::SendDurable(to, message) => out.send_durable(to, message),
                Effect::Save(record) => out.save(record),
                Effect::Set(timer, range) => out.set(timer, range),
                Effect::Cancel(timer) => out.cancel(timer),
                Effect::Indicate(output) => out.indicate(output),
            }
        }
        has_saved
    }

    /// Checks what a node believes after a tick, and forgets the operations that have ended.
    pub fn check_tick(&mut self, node: &Node) {
        self.durability.forget_ended(node);
        self.freshness.forget_ended(node);
        self.quorums.forget_ended(node);
        self.repetitions.forget_ended(node);
        let result = self.catch_up.check_beliefs(node);
        self.report(node, result);
    }

    pub fn report(&mut self, node: &Node, result: Result<(), String>) {
        if let Err(problem) = result {
            self.violation.get_or_insert_with(|| format!("{} {problem}.", node.me()));
        }
    }
}

fn layering(record: &Record) -> Option<&Layering> {
    if let Record::Layering(_, step) = record { Some(step) } else { None }
}

impl Step<'_> {
    /// Iterates over the writes that the node has executed.
    fn own_writes(&self) -> impl Iterator<Item = &Update> {
        self.records().filter_map(|record| self.own_write(record))
    }

    fn own_write<'a>(&self, record: &'a Record) -> Option<&'a Update> {
        let (Record::Update(update) | Record::Removal(update, _)) = record else { return None };
        let replica = self.node.store().replica(update.key.place())?;
        (update.dot?.actor == replica.header().actor).then_some(update)
    }

    fn records(&self) -> impl Iterator<Item = &Record> {
        self.effects.iter().filter_map(|effect| match effect {
            Effect::Save(record) => Some(record),
            _ => None,
        })
    }
}
