//! The invariants, rules and coverage marks of [`PhaseKing`].

use alloc::format;
use alloc::string::String;

use model::{Epoch, Event, Invariant, Mark, NodeSet, Protocol, Rule};
use protocols_consensus::Propose;

use super::{Message, Mutant, PhaseKing, king};
use crate::RoundEnds;

impl Protocol for PhaseKing {
    type Mutant = Mutant;

    const INVARIANTS: &'static [Invariant<Self>] = &[
        Invariant { name: "received values were sent", holds: received_values_were_sent },
        Invariant { name: "counted values exist", holds: counted_values_exist },
        Invariant { name: "nodes agree after a correct king", holds: agree_after_king },
    ];

    const RULES: &'static [Rule<Self>] = &[
        Rule {
            name: "a node keeps the values of this round and the next, and no others",
            holds: |step| {
                let (node, round) = (&step.after, step.after.round);
                let is_kept = match step.received() {
                    Some((from, Message::Value { phase, .. }))
                        if round % 2 == 0 && *phase == round / 2 + 1 =>
                    {
                        node.received
                            .get(&(round + 1))
                            .is_some_and(|values| values.contains_key(&from))
                    }
                    _ => true,
                };
                is_kept && node.received.keys().all(|kept| (round..=round + 1).contains(kept))
            },
        },
        Rule {
            name: "only node k-1 leads phase k",
            holds: |step| {
                let node = &step.after;
                let is_its_turn = node.round.div_ceil(2) == u32::from(node.setup.me.0) + 1;
                node.epoch().is_some_and(|epoch| epoch.leads == is_its_turn)
                    && (is_its_turn || !step.sends(|sent| matches!(sent, Message::King { .. })))
            },
        },
        Rule {
            name: "a node that misses the first round stays out",
            holds: |step| {
                step.event != Event::Start || {
                    let missed = step.then(Event::Timer(RoundEnds));
                    missed.after.round > 2 * missed.after.phases()
                        && missed.then(Event::Request(Propose(true))).is_ignored()
                }
            },
        },
    ];

    const MARKS: &'static [Mark<Self>] = &[
        Mark {
            name: "a node keeps its value against the king",
            seen: |event, node| node.has_counted(event) && node.keeps_value(),
        },
        Mark {
            name: "a node adopts the king's value",
            seen: |event, node| node.has_counted(event) && !node.keeps_value(),
        },
    ];

    /// The phase.
    const EPOCH_NAME: &'static str = "phase";

    fn epoch(&self) -> Option<Epoch> {
        Some(Epoch { number: u64::from(self.round.div_ceil(2)), leads: self.is_king() })
    }
}

impl PhaseKing {
    /// Returns whether this event ended the first round of a phase.
    fn has_counted(&self, event: &Event<Self>) -> bool {
        matches!(event, Event::Timer(_)) && self.round > 0 && self.round.is_multiple_of(2)
    }
}

/// Every value that a node has received from a correct node is the one that the sender has in that
/// phase; in the second round, only the king sends one. A node that has not begun is not compared.
fn received_values_were_sent(nodes: &[&PhaseKing]) -> Result<(), String> {
    for node in nodes {
        let me = node.setup.me;
        for (&round, received) in &node.received {
            let (phase, is_kings) = (round.div_ceil(2), round % 2 == 0);
            let mut senders = received.iter().map(|(&from, _)| from);
            if let Some(from) = senders.find(|&from| is_kings && from != king(phase)) {
                return Err(format!(
                    "{me} has received the king's value of phase {phase} from {from}."
                ));
            }
            for sender in nodes.iter().filter(|sender| (1..=2 * phase).contains(&sender.round)) {
                let Some(&value) = received.get(&sender.setup.me) else { continue };
                let own = if is_kings { Some(sender.counted.0) } else { sender.value };
                if sender.round < round || own != Some(value) {
                    let from = sender.setup.me;
                    return Err(format!(
                        "{me} has received {value} from {from} in phase {phase}, which {from} has \
                         not sent."
                    ));
                }
            }
        }
    }
    Ok(())
}

/// A node counts a value at most as often as there are nodes that can have sent it: Byzantine
/// nodes, and correct ones with that value. A correct node keeps its value until the phase ends.
fn counted_values_exist(nodes: &[&PhaseKing]) -> Result<(), String> {
    for node in nodes.iter().filter(|node| node.round > 0 && node.round.is_multiple_of(2)) {
        let ((value, count), phase) = (node.counted, node.round.div_ceil(2));
        let has_other = |other: &&&PhaseKing| {
            (1..=2 * phase).contains(&other.round) && other.value != Some(value)
        };
        let most = node.setup.members.len() - nodes.iter().filter(has_other).count();
        if count > most {
            let me = node.setup.me;
            return Err(format!(
                "{me} counts {value} {count} times in phase {phase}, but at most {most} nodes can \
                 have sent it."
            ));
        }
    }
    Ok(())
}

/// After the first phase with a correct king, all correct nodes have the same value.
fn agree_after_king(nodes: &[&PhaseKing]) -> Result<(), String> {
    // Byzantine nodes are not among the nodes that invariants see.
    let correct: NodeSet = nodes.iter().map(|node| node.setup.me).collect();
    let Some(phase) = (1..=NodeSet::CAPACITY as u32).find(|&p| correct.contains(king(p))) else {
        return Ok(());
    };
    let mut first = None;
    for node in nodes.iter().filter(|node| node.round > 2 * phase) {
        let Some(value) = node.value else { continue };
        let (other, expected) = *first.get_or_insert((node.setup.me, value));
        if expected != value {
            let (me, king) = (node.setup.me, king(phase));
            return Err(format!(
                "{king} is correct and was king of phase {phase}, but {other} has the value \
                 {expected}, and {me} has {value}."
            ));
        }
    }
    Ok(())
}
