//! The invariants, rules and coverage marks of [`TwoPhaseCommit`].

use alloc::format;
use alloc::string::String;

use model::{Event, Invariant, Mark, Protocol, Rule};

use super::{Message, Mutant, State, Timeout, TwoPhaseCommit};
use crate::{COORDINATOR, Decision, Outcome, Vote};

impl Protocol for TwoPhaseCommit {
    type Mutant = Mutant;

    const INVARIANTS: &'static [Invariant<Self>] = &[
        Invariant { name: "counted votes were promises", holds: counted_votes_were_promises },
        Invariant { name: "a commit has every promise", holds: commit_has_every_promise },
    ];

    const RULES: &'static [Rule<Self>] = &[
        Rule {
            name: "the vote goes ahead while nothing fails",
            holds: |step| {
                let (before, after) = (step.before, &step.after);
                let is_coordinator = before.me == COORDINATOR;
                let promises = step.sends(|sent| *sent == Message::Yes)
                    && step.outputs(&Outcome::Prepared)
                    && step.sets(&Timeout);
                let counts = |node| {
                    let commits = after.state == State::Decided(Decision::Commit);
                    after.votes.contains(node) && commits == (after.votes == after.nodes)
                };
                match (&step.event, before.state) {
                    (Event::Request(Vote::Yes), State::Active) if is_coordinator => {
                        let asked = step.receivers(&Message::VoteRequest);
                        asked.len() + 1 == before.nodes.len() && counts(before.me)
                    }
                    (Event::Request(Vote::Yes), State::Active) => promises == before.is_asked,
                    (Event::Message(_, Message::VoteRequest), State::Active) => after.is_asked,
                    (Event::Message(_, Message::VoteRequest), State::Ready) => promises,
                    (Event::Message(from, Message::Yes), State::Ready) => counts(*from),
                    (Event::Message(_, Message::No), State::Ready) => {
                        after.state == State::Decided(Decision::Abort)
                    }
                    _ => true,
                }
            },
        },
        Rule {
            name: "the coordinator announces its decision to all",
            holds: |step| {
                let (before, after) = (step.before, &step.after);
                let is_told =
                    matches!(step.received(), Some((_, Message::Commit | Message::Abort)));
                match after.state {
                    State::Decided(decision) if before.state != after.state && !is_told => {
                        after.me != COORDINATOR || step.receivers(&decision.into()) == after.nodes
                    }
                    State::Uncertain => {
                        step.event != Event::Start || step.outputs(&Outcome::Prepared)
                    }
                    _ => true,
                }
            },
        },
        Rule {
            name: "votes and decisions wait for the disk",
            holds: |step| {
                step.waits_for_disk(|sent| {
                    !matches!(sent, Message::VoteRequest | Message::DecisionRequest)
                })
            },
        },
    ];

    const MARKS: &'static [Mark<Self>] = &[
        Mark {
            name: "a participant commits",
            seen: |_, node| {
                node.me != COORDINATOR && node.state == State::Decided(Decision::Commit)
            },
        },
        Mark {
            name: "the coordinator misses a vote and aborts",
            seen: |event, node| {
                let has_aborted = node.state == State::Decided(Decision::Abort);
                matches!(event, Event::Timer(_)) && node.me == COORDINATOR && has_aborted
            },
        },
        Mark {
            name: "an uncertain participant cannot help another",
            seen: |event, node| {
                let is_asked = matches!(event, Event::Message(_, Message::DecisionRequest));
                is_asked && node.state == State::Uncertain
            },
        },
        Mark {
            name: "a participant learns the decision from another one",
            seen: |event, node| {
                let Event::Message(from, Message::Commit | Message::Abort) = event else {
                    return false;
                };
                *from != COORDINATOR && *from != node.me
            },
        },
    ];
}

/// Every vote that the coordinator counts is a promise that the participant has kept: it can still
/// commit, unless it has learned that another node aborted. A node that is down appears as its disk
/// would recover it.
fn counted_votes_were_promises(nodes: &[&TwoPhaseCommit]) -> Result<(), String> {
    let Some(coordinator) = nodes.iter().find(|node| node.me == COORDINATOR) else {
        return Ok(());
    };
    let has_promised = |node: &TwoPhaseCommit| {
        node.me == COORDINATOR || !matches!(node.state, State::Active | State::Ready)
    };
    match nodes.iter().find(|node| coordinator.votes.contains(node.me) && !has_promised(node)) {
        Some(node) => Err(format!("The vote of {} counts, but it has promised nothing.", node.me)),
        None => Ok(()),
    }
}

/// Once a node has committed, no participant can abort: each has promised to commit.
fn commit_has_every_promise(nodes: &[&TwoPhaseCommit]) -> Result<(), String> {
    let commit = State::Decided(Decision::Commit);
    let Some(committed) = nodes.iter().find(|node| node.state == commit) else {
        return Ok(());
    };
    let can_abort = |node: &&&TwoPhaseCommit| {
        node.me != COORDINATOR && !matches!(node.state, State::Uncertain) && node.state != commit
    };
    match nodes.iter().find(can_abort) {
        Some(node) => Err(format!("{} has committed, but {} can abort.", committed.me, node.me)),
        None => Ok(()),
    }
}
