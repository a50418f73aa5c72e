//! The invariants, rules and coverage marks of [`PaxosCommit`].

use alloc::format;
use alloc::string::String;

use model::{Epoch, Event, Invariant, Mark, Protocol, Rule};
use protocols_consensus::paxos::Ballot;

use super::{Accepted, Message, Mutant, PaxosCommit, Phase};
use crate::{Decision, Outcome};

impl Protocol for PaxosCommit {
    type Mutant = Mutant;

    const INVARIANTS: &'static [Invariant<Self>] = &[
        Invariant { name: "accepted votes were given", holds: accepted_were_given },
        Invariant { name: "counted acceptors have accepted", holds: counted_have_accepted },
    ];

    const RULES: &'static [Rule<Self>] = &[
        Rule {
            name: "an acceptor keeps its promise",
            holds: |step| {
                let (before, after) = (step.before, &step.after);
                let is_kept = match step.received().filter(|_| before.decided.is_none()) {
                    Some((
                        _,
                        &(Message::Prepare(ballot) | Message::Accept(Accepted { ballot, .. })),
                    )) => match ballot < before.promised {
                        true => step.is_ignored(),
                        false => after.promised == ballot,
                    },
                    Some((_, Message::Prepared)) if before.promised > Ballot::NONE => {
                        step.is_ignored()
                    }
                    Some((from, Message::Prepared)) => after.accepted.yes.contains(from),
                    _ => {
                        after.promised
                            >= before.promised.max(after.accepted.ballot).max(after.ballot)
                    }
                };
                is_kept
                    && step.waits_for_disk(|sent| {
                        before.decided.is_some() || !matches!(sent, Message::Decided(_))
                    })
            },
        },
        Rule {
            name: "a leader decides what a majority has accepted",
            holds: |step| {
                let (before, after) = (step.before, &step.after);
                match (step.received().filter(|_| before.decided.is_none()), before.phase) {
                    (Some((_, Message::Promise(ballot, _) | Message::Accepted(ballot))), _)
                        if *ballot != before.ballot =>
                    {
                        step.is_ignored()
                    }
                    (Some((_, &Message::Promise(_, new))), Phase::Promises(_, old)) => {
                        let yes = if old.ballot == new.ballot {
                            old.yes.union(new.yes)
                        } else {
                            old.max(new).yes
                        };
                        let (Phase::Promises(_, Accepted { yes: kept, .. })
                        | Phase::Acceptors(_, kept)) = after.phase;
                        kept == yes
                    }
                    (Some((from, Message::Accepted(_))), Phase::Acceptors(mut nodes, yes)) => {
                        nodes.insert(from);
                        let commits = after.decided.map(|decided| decided == Decision::Commit);
                        commits
                            == before
                                .setup
                                .acceptors
                                .has_majority(nodes)
                                .then_some(yes == before.setup.nodes)
                    }
                    _ => true,
                }
            },
        },
        Rule {
            name: "a vote reaches the client and the acceptors",
            holds: |step| {
                step.before.is_prepared == step.after.is_prepared
                    || (step.outputs(&Outcome::Prepared)
                        && step.receivers(&Message::Prepared) == step.after.setup.acceptors)
            },
        },
    ];

    const MARKS: &'static [Mark<Self>] = &[
        Mark {
            name: "a transaction commits",
            seen: |_, node| node.decided == Some(Decision::Commit),
        },
        Mark {
            name: "a leader replaces a missing vote by no",
            seen: |_, node| {
                let Phase::Acceptors(_, yes) = node.phase else { return false };
                yes != node.setup.nodes
            },
        },
        Mark {
            name: "a leader finishes what another one began",
            seen: |event, node| {
                let Event::Message(_, Message::Accepted(ballot)) = event else { return false };
                *ballot > Ballot::NONE && node.decided == Some(Decision::Commit)
            },
        },
    ];

    const EPOCH_NAME: &'static str = "ballot";

    fn epoch(&self) -> Option<Epoch> {
        let leads = self.ballot == self.promised && self.ballot > Ballot::NONE;
        Some(Epoch { number: self.promised.0, leads })
    }
}

// A node that has decided has replaced its other records, and is not compared.

/// Every yes that an acceptor has accepted was given by its participant, and is on its disk.
fn accepted_were_given(nodes: &[&PaxosCommit]) -> Result<(), String> {
    let undecided = || nodes.iter().filter(|node| node.decided.is_none());
    for acceptor in undecided() {
        let yes = acceptor.accepted.yes;
        if let Some(node) = undecided().find(|n| yes.contains(n.setup.me) && !n.is_prepared) {
            let (me, node) = (acceptor.setup.me, node.setup.me);
            return Err(format!("{me} has accepted a yes of {node}, which has not voted yes."));
        }
    }
    Ok(())
}

/// Every acceptor that a leader counts has accepted its values, or those of a later ballot.
fn counted_have_accepted(nodes: &[&PaxosCommit]) -> Result<(), String> {
    for leader in nodes {
        let Phase::Acceptors(counted, yes) = leader.phase else { continue };
        let has_accepted = |node: &PaxosCommit| {
            let Accepted { ballot, yes: accepted } = node.accepted;
            ballot > leader.ballot || (ballot == leader.ballot && accepted == yes)
        };
        let is_wrong = |node: &&&PaxosCommit| {
            counted.contains(node.setup.me) && node.decided.is_none() && !has_accepted(node)
        };
        if let Some(node) = nodes.iter().find(is_wrong) {
            let (leader, ballot) = (leader.setup.me, leader.ballot);
            return Err(format!(
                "{leader} counts {} in ballot {ballot}, but it has not accepted the values.",
                node.setup.me
            ));
        }
    }
    Ok(())
}
