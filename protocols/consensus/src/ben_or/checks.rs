//! The invariants, rules and coverage marks of [`BenOr`].

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;

use model::{Epoch, Event, Invariant, Mark, NodeId, NodeMap, Protocol, Rule, Transition};

use super::{BenOr, Message, Mutant, Step};

impl Protocol for BenOr {
    type Mutant = Mutant;

    const INVARIANTS: &'static [Invariant<Self>] = &[
        Invariant { name: "counted messages were sent", holds: counted_messages_were_sent },
        Invariant { name: "a decision binds later rounds", holds: decision_binds },
        Invariant { name: "one proposed value per round", holds: one_proposed_value },
    ];

    const RULES: &'static [Rule<Self>] = &[
        Rule {
            name: "a node keeps no message of a finished round",
            holds: |step| {
                let after = &step.after;
                let mut rounds = after.reports.keys().chain(after.proposals.keys());
                rounds.all(|round| *round >= after.round && after.step != Step::Halted)
            },
        },
        Rule {
            name: "without a proposed value, a node may continue with either",
            holds: |step| {
                let (before, after) = (step.before, &step.after);
                let seen =
                    before.proposals.get(&before.round).into_iter().flat_map(NodeMap::values);
                let is_free = seen.flatten().count() == 0
                    && matches!(step.received(), Some((_, Message::Proposal { value: None, .. })));
                if !is_free || before.step != Step::Proposals || after.round == before.round {
                    return true;
                }
                // The time seeds the coin.
                let toss = |seed| Transition::new(before, step.event.clone(), model::Moment(seed));
                (0..32).any(|seed| toss(seed).after.value != after.value)
            },
        },
    ];

    const MARKS: &'static [Mark<Self>] = &[
        Mark { name: "a node decides", seen: |_, node| node.step == Step::Halted },
        Mark {
            name: "a node proposes no value",
            seen: |event, _| {
                matches!(event, Event::Message(_, Message::Proposal { value: None, .. }))
            },
        },
        Mark { name: "a second round begins", seen: |_, node| node.round > 1 },
    ];

    const EPOCH_NAME: &'static str = "round";

    fn epoch(&self) -> Option<Epoch> {
        Some(Epoch { number: u64::from(self.round), leads: false })
    }
}

impl BenOr {
    /// Returns whether the state of this node agrees with its having sent this message. A node that
    /// is down seems to be idle, and may have sent anything.
    fn may_have_sent(&self, message: Message) -> bool {
        let round = message.round();
        match (self.step, message) {
            (Step::Idle, _) => true,
            // Its last messages are those of the round after its decision.
            (Step::Halted, _) if round > self.round => {
                round == self.round + 1 && message.value() == Some(self.value)
            }
            _ if round != self.round => round < self.round,
            // Its value may have changed in the decision.
            (Step::Halted, _) => true,
            (_, Message::Report { value, .. }) => value == self.value,
            (Step::Reports, Message::Proposal { .. }) => false,
            (Step::Proposals, Message::Proposal { value: None, .. }) => true,
            (Step::Proposals, Message::Proposal { value: Some(value), .. }) => {
                let reports = self.reports.get(&round);
                let equal = reports.map_or(0, |reports| {
                    reports.values().filter(|&&report| report == value).count()
                });
                equal >= self.setup.members.majority()
            }
        }
    }
}

/// Every report and proposal that a node has received was sent by the node it came from: a node
/// reports its value when it begins a round, and proposes a value only if more than half of all
/// nodes reported it to this node.
fn counted_messages_were_sent(nodes: &[&BenOr]) -> Result<(), String> {
    for sender in nodes {
        let from = sender.setup.me;
        for node in nodes {
            let reports = node.reports.iter().filter_map(|(&round, reports)| {
                Some(Message::Report { round, value: *reports.get(&from)? })
            });
            let proposals = node.proposals.iter().filter_map(|(&round, proposals)| {
                Some(Message::Proposal { round, value: *proposals.get(&from)? })
            });
            let mut received = reports.chain(proposals);
            if let Some(message) = received.find(|&message| !sender.may_have_sent(message)) {
                let me = node.setup.me;
                return Err(format!("{me} counts {message} of {from}, which cannot have sent it."));
            }
        }
    }
    Ok(())
}

/// After a decision, all nodes begin the next round with the decided value: each of them has
/// received at least one of the `f + 1` proposals for it.
fn decision_binds(nodes: &[&BenOr]) -> Result<(), String> {
    for decided in nodes.iter().filter(|node| node.step == Step::Halted) {
        let (value, round) = (decided.value, decided.round);
        if let Some(node) = nodes.iter().find(|node| node.round > round && node.value != value) {
            let (me, node, later) = (decided.setup.me, node.setup.me, node.round);
            return Err(format!(
                "{me} decided {value} in round {round}, but {node} has {} in round {later}.",
                !value
            ));
        }
    }
    Ok(())
}

/// All proposals of a round are for the same value, as far as nodes have received them.
fn one_proposed_value(nodes: &[&BenOr]) -> Result<(), String> {
    let mut first: BTreeMap<u32, (NodeId, bool)> = BTreeMap::new();
    let received = nodes.iter().flat_map(|node| &node.proposals);
    for (&round, by_sender) in received {
        for (&sender, value) in by_sender.iter() {
            let Some(value) = *value else { continue };
            let (other, expected) = *first.entry(round).or_insert((sender, value));
            if expected != value {
                return Err(format!(
                    "In round {round}, {other} proposed {expected}, and {sender} {value}."
                ));
            }
        }
    }
    Ok(())
}
