//! The invariants, rules and coverage marks of [`ThreePhaseCommit`].

use alloc::format;
use alloc::string::String;

use model::{Epoch, Event, Invariant, Mark, Protocol, Rule};

use super::{Message, Mutant, Role, State, ThreePhaseCommit, Timeout};
use crate::{COORDINATOR, Decision, Outcome, Vote};

impl Protocol for ThreePhaseCommit {
    type Mutant = Mutant;

    const INVARIANTS: &'static [Invariant<Self>] = &[
        Invariant { name: "counted answers were given", holds: counted_answers_were_given },
        Invariant { name: "no node commits while one is uncertain", holds: none_is_uncertain },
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
                let counts = |node| match after.role {
                    Role::Votes(votes) => votes.contains(node) && votes != after.nodes,
                    Role::Acks(_) => after.state == State::Committable,
                    _ => after.state == State::Decided(Decision::Commit),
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
            name: "a participant follows the latest coordinator",
            holds: |step| {
                let (before, after) = (step.before, &step.after);
                let Some((from, message)) = step.received() else { return true };
                let is_decided = matches!(after.state, State::Decided(_));
                let is_followed = match message {
                    Message::Decided(_) => is_decided,
                    Message::StateRequest => is_decided || step.sets(&Timeout),
                    Message::PreCommit if before.state == State::Uncertain => {
                        step.sets(&Timeout) && step.sends(|sent| *sent == Message::Ack)
                    }
                    _ => return true,
                };
                match from < before.coordinator {
                    true => step.is_ignored(),
                    false => is_followed && after.coordinator == from,
                }
            },
        },
        Rule {
            name: "a coordinator announces its decision",
            holds: |step| {
                let (before, after) = (step.before, &step.after);
                let (Role::States(_) | Role::Acks(_), State::Decided(decision)) =
                    (&before.role, after.state)
                else {
                    return true;
                };
                let is_told = matches!(step.received(), Some((_, Message::Decided(_))));
                is_told
                    || after.coordinator > after.me
                    || step.receivers(&Message::Decided(decision)) == after.higher()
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
            name: "a new coordinator finds a committable node",
            seen: |_, node| node.me != COORDINATOR && matches!(node.role, Role::Acks(_)),
        },
        Mark {
            name: "a new coordinator finds only uncertain nodes",
            seen: |event, node| {
                let is_state = matches!(event, Event::Message(_, Message::State(State::Uncertain)));
                is_state && node.state == State::Decided(Decision::Abort)
            },
        },
    ];

    const EPOCH_NAME: &'static str = "coordinator";

    fn epoch(&self) -> Option<Epoch> {
        let leads = self.me == self.coordinator;
        Some(Epoch { number: u64::from(self.coordinator.0), leads })
    }
}

/// Every vote that a coordinator counts was given by a node that has kept its promise, and every
/// acknowledgement by a node that is committable. A node that is down appears in its initial state,
/// and is not compared.
fn counted_answers_were_given(nodes: &[&ThreePhaseCommit]) -> Result<(), String> {
    for coordinator in nodes {
        let (counted, least) = match coordinator.role {
            Role::Votes(votes) => (votes, State::Uncertain),
            Role::Acks(acks) => (acks, State::Committable),
            Role::Participant | Role::States(_) => continue,
        };
        let is_wrong = |node: &&&ThreePhaseCommit| {
            let has_aborted = node.state == State::Decided(Decision::Abort);
            let has_answered = (node.state >= least && !has_aborted) || node.state == State::Active;
            node.me != coordinator.me && counted.contains(node.me) && !has_answered
        };
        if let Some(node) = nodes.iter().find(is_wrong) {
            return Err(format!(
                "{} counts an answer that {} never gave.",
                coordinator.me, node.me
            ));
        }
    }
    Ok(())
}

/// The property that makes the protocol non-blocking (Skeen): uncertain nodes can abort without
/// asking those that have crashed.
fn none_is_uncertain(nodes: &[&ThreePhaseCommit]) -> Result<(), String> {
    let find = |state: State| nodes.iter().find(|node| node.state == state);
    match (find(State::Decided(Decision::Commit)), find(State::Uncertain)) {
        (Some(committed), Some(uncertain)) => {
            Err(format!("{} has committed, but {} is uncertain.", committed.me, uncertain.me))
        }
        _ => Ok(()),
    }
}
