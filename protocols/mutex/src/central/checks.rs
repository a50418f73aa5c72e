//! The invariants, rules and coverage marks of [`Central`].

use alloc::format;
use alloc::string::String;

use model::{Event, Invariant, Mark, Protocol, Rule};

use super::{Central, Message, Mutant, Phase, SERVER};

impl Protocol for Central {
    type Mutant = Mutant;

    const INVARIANTS: &'static [Invariant<Self>] = &[
        Invariant { name: "queued nodes wait", holds: queued_nodes_wait },
        Invariant { name: "the node inside has the grant", holds: inside_has_grant },
    ];

    const RULES: &'static [Rule<Self>] = &[Rule {
        name: "requests wait in the order of their arrival",
        holds: |step| {
            let Some((from, Message::Request)) = step.received() else { return true };
            step.after.queue.back().is_none_or(|last| *last == from)
        },
    }];

    const MARKS: &'static [Mark<Self>] = &[
        Mark { name: "a node enters", seen: |_, node| node.phase == Phase::Inside },
        Mark { name: "a request waits in the queue", seen: |_, node| !node.queue.is_empty() },
        Mark {
            name: "a release grants the next request",
            seen: |event, node| {
                matches!(event, Event::Message(_, Message::Release)) && node.holder.is_some()
            },
        },
    ];
}

/// Every node in the queue waits for the grant: it has sent a request, and the server has not yet
/// granted it.
fn queued_nodes_wait(nodes: &[&Central]) -> Result<(), String> {
    for server in nodes {
        let is_wrong =
            |node: &&&Central| node.phase != Phase::Waiting && server.queue.contains(&node.me);
        if let Some(node) = nodes.iter().find(is_wrong) {
            return Err(format!("{} is in the queue, but does not wait.", node.me));
        }
    }
    Ok(())
}

fn inside_has_grant(nodes: &[&Central]) -> Result<(), String> {
    let holder = nodes.iter().find(|node| node.me == SERVER).map(|server| server.holder);
    let is_stray = |node: &&&Central| {
        node.phase == Phase::Inside && holder.is_some_and(|h| h != Some(node.me))
    };
    match nodes.iter().find(is_stray) {
        Some(node) => Err(format!("{} is inside, but does not have the grant.", node.me)),
        None => Ok(()),
    }
}
