//! Tests the declared symmetry during the exploration.
//!
//! A step must have the same effects before and after a renaming, except for the names. Invariants
//! and monitors must not distinguish a state from a renamed one. The first steps are all tested,
//! and later ones are sampled.

use ::simulator::any::{AnyEvent, AnyMonitor, AnyProcess, AnyValue, BoxedProcess};
use model::NodeId;
use monitors::Monitor;

use super::local::{Branch, Effects, Input, LocalState};
use super::protocol::InternedProtocol;
use super::tables::Tables;
use crate::protocol::computation::{MonitorStep, Observation};
use crate::protocol::symmetry::wrong_symmetry;
use crate::system::{StateCheck, Violation};

impl InternedProtocol<'_> {
    /// Tests that an input has the same effects on a renamed node, except for the names; returns
    /// the violation if not.
    pub(super) fn test_action(
        &self,
        tables: &mut Tables,
        node: &LocalState,
        input: &Input,
        branches: &[Branch],
    ) -> Option<Violation> {
        let symmetry = self.symmetry.as_ref()?;
        let renaming = &symmetry.reduction.renamings[symmetry.draw(tables)?];
        let input = match input {
            Input::Event(AnyEvent::Message(from, message)) => {
                Input::Event(AnyEvent::Message(renaming.node(*from), message.renamed(renaming)))
            }
            Input::Event(AnyEvent::Timer(timer)) => {
                Input::Event(AnyEvent::Timer(timer.renamed(renaming)))
            }
            Input::Event(AnyEvent::Request(request)) => {
                Input::Event(AnyEvent::Request(request.renamed(renaming)))
            }
            Input::Event(AnyEvent::Start) => Input::Event(AnyEvent::Start),
            Input::Event(AnyEvent::Flush) => Input::Event(AnyEvent::Flush),
            Input::Sync => Input::Sync,
            Input::Crash => Input::Crash,
            Input::Restart => Input::Restart,
            Input::Repair => Input::Repair,
        };
        let other = symmetry.node(node, renaming);
        let mut others = self.branches(&other, &input);
        for branch in branches {
            let renamed = branch.result.as_ref().ok().map(|e| symmetry.effects(e, renaming));
            let index = others.iter().position(|other| is_same(&renamed, other));
            let Some(index) = index else {
                return Some(wrong_symmetry(format!(
                    "The nodes are declared interchangeable, but {} reacts to {input} in another \
                     way than {} does with renamed nodes.",
                    other.me, node.me
                )));
            };
            others.swap_remove(index);
        }
        (!others.is_empty()).then(|| {
            wrong_symmetry(format!("{} has more choices at {input} than {}.", other.me, node.me))
        })
    }

    /// Tests that an observation has the same effect on a renamed monitor; returns the violation if
    /// not.
    pub(super) fn test_observation(
        &self,
        tables: &mut Tables,
        (monitor, node, observation): MonitorStep,
        result: &Result<AnyMonitor, String>,
    ) -> Option<Violation> {
        let symmetry = self.symmetry.as_ref()?;
        let renaming = &symmetry.reduction.renamings[symmetry.draw(tables)?];
        let mut other = self.subject.renamed_monitor(tables.monitors.value(monitor), renaming);
        let other_node = renaming.node(node);
        let mut observed = Ok(());
        match observation {
            Observation::Request(index) => {
                let request = self.requests[node.index()][index as usize].renamed(renaming);
                other.requested(other_node, &request);
            }
            Observation::Crash => other.crashed(other_node),
            Observation::Indications(list) => {
                observed = tables.indications.value(list).1.iter().try_for_each(|indication| {
                    other.indicated(other_node, &indication.renamed(renaming))
                });
            }
        }
        let renamed = result.as_ref().ok().map(|m| self.subject.renamed_monitor(m, renaming));
        (renamed != observed.ok().map(|()| other)).then(|| {
            wrong_symmetry(format!("The monitor treats {other_node} differently from {node}."))
        })
    }

    /// Tests that the invariants do not distinguish renamed processes; returns the violation if
    /// they do.
    pub(super) fn test_invariants(
        &self,
        processes: &[&dyn AnyProcess],
        check: &StateCheck,
    ) -> Option<Violation> {
        let symmetry = self.symmetry.as_ref()?;
        let renaming = symmetry.draw(&mut self.tables())?;
        let sources = &symmetry.reduction.sources[renaming];
        let renaming = &symmetry.reduction.renamings[renaming];
        let others: Vec<BoxedProcess> = sources
            .iter()
            .map(|&source| self.subject.renamed_process(processes[source], renaming))
            .collect();
        let other = self.check_invariants(&others.iter().map(|other| &**other).collect::<Vec<_>>());
        let is_same = match (check, &other) {
            (StateCheck::Violated(a), StateCheck::Violated(b)) => a.property == b.property,
            (a, b) => a == b,
        };
        (!is_same).then(|| {
            let text = "An invariant or the bounds distinguish renamed nodes.";
            wrong_symmetry(text.to_owned())
        })
    }
}

/// Returns whether a branch has these effects. The order of messages to different nodes does not
/// matter, since they leave the node together.
fn is_same(effects: &Option<Effects>, branch: &Branch) -> bool {
    let messages = |effects: &Effects| {
        let mut messages: Vec<(NodeId, AnyValue)> = effects.messages.clone();
        messages.sort_by_key(|(to, _)| *to);
        messages
    };
    match (effects, &branch.result) {
        (None, Err(_)) => true,
        (Some(effects), Ok(other)) => {
            effects.node == other.node
                && effects.indications == other.indications
                && messages(effects) == messages(other)
        }
        _ => false,
    }
}
