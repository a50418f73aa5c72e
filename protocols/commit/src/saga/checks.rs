//! The invariants, rules and coverage marks of [`Saga`].

use alloc::format;
use alloc::string::String;

use model::{Event, Invariant, Mark, NodeId, Protocol, Rule};

use super::{Message, Mutant, Request, Saga, State};
use crate::COORDINATOR;

impl Protocol for Saga {
    type Mutant = Mutant;

    const INVARIANTS: &'static [Invariant<Self>] =
        &[Invariant { name: "steps are done in order", holds: steps_are_in_order }];

    const RULES: &'static [Rule<Self>] = &[Rule {
        name: "a service acts when it is asked to",
        holds: |step| {
            let (before, after) = (step.before, &step.after);
            match (&step.event, before.state) {
                (Event::Request(Request::Refuse), State::Idle) => {
                    (after.state == State::Refusing) == (after.me != COORDINATOR)
                }
                (Event::Message(_, Message::Do), State::Idle) => {
                    step.sends(|reply| *reply == Message::Done)
                }
                (Event::Message(from, _), State::Forward(asked) | State::Back(asked)) => {
                    *from == asked || after.state == before.state
                }
                _ => true,
            }
        },
    }];

    const MARKS: &'static [Mark<Self>] = &[
        Mark { name: "a saga completes", seen: |_, node| node.state == State::Completed },
        Mark { name: "a step is compensated", seen: |_, node| node.state == State::Undone },
        Mark {
            name: "a late request finds a step that is undone",
            seen: |event, node| {
                matches!(event, Event::Message(_, Message::Do)) && node.state == State::Undone
            },
        },
    ];
}

/// The orchestrator's state says what the services have done: all steps before the current one are
/// done, and all steps after it are not. A node that is down appears as its disk would recover it.
fn steps_are_in_order(nodes: &[&Saga]) -> Result<(), String> {
    let Some(orchestrator) = nodes.iter().find(|node| node.me == COORDINATOR) else {
        return Ok(());
    };
    let (current, last) = match orchestrator.state {
        State::Forward(step) | State::Back(step) => (step, orchestrator.last),
        State::Completed => (NodeId(u16::MAX), orchestrator.last),
        State::Idle | State::Compensated => (COORDINATOR, orchestrator.last),
        _ => return Ok(()),
    };
    for service in nodes.iter().filter(|node| (NodeId(1)..=last).contains(&node.me)) {
        let is_done = service.state == State::Done;
        if service.me != current && is_done != (service.me < current) {
            let (me, state) = (service.me, service.state);
            let orchestrator = orchestrator.state;
            return Err(format!("{me} is {state}, but the orchestrator is {orchestrator}."));
        }
    }
    Ok(())
}
