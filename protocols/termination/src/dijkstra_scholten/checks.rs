//! The invariants, rules and coverage marks of [`DijkstraScholten`].

use alloc::format;
use alloc::string::String;

use model::{Invariant, Mark, Protocol, Rule};

use super::{DijkstraScholten, Message, Mutant};
use crate::Indication;

impl Protocol for DijkstraScholten {
    type Mutant = Mutant;

    const INVARIANTS: &'static [Invariant<Self>] = &[
        Invariant { name: "parents wait for their children", holds: parents_wait },
        Invariant { name: "active nodes are engaged", holds: active_are_engaged },
    ];

    const RULES: &'static [Rule<Self>] = &[Rule {
        name: "an active node assigns tasks, and a task activates",
        holds: |step| {
            let after = &step.after;
            crate::runs_tasks(step, after.me, &Message::Task, |node| node.is_active)
                && (!step.outputs(&Indication::Terminated) || after.has_terminated)
        },
    }];

    const MARKS: &'static [Mark<Self>] = &[
        Mark { name: "a node has a parent", seen: |_, node| node.parent.is_some() },
        Mark {
            name: "a passive node waits for signals",
            seen: |_, node| !node.is_active && node.unanswered > 0,
        },
        Mark { name: "the termination is detected", seen: |_, node| node.has_terminated },
    ];
}

/// The engaged nodes form a tree: each parent is engaged, and counts the task of its child as not
/// answered.
fn parents_wait(nodes: &[&DijkstraScholten]) -> Result<(), String> {
    for parent in nodes {
        let children = nodes.iter().filter(|node| node.parent == Some(parent.me)).count() as u64;
        if children > parent.unanswered || (children > 0 && !parent.is_engaged()) {
            let (me, unanswered) = (parent.me, parent.unanswered);
            return Err(format!(
                "{me} is the parent of {children} nodes, but waits for {unanswered} signals."
            ));
        }
    }
    Ok(())
}

/// Every active node is engaged, and so is every node that waits for signals.
fn active_are_engaged(nodes: &[&DijkstraScholten]) -> Result<(), String> {
    let is_wrong =
        |node: &&&DijkstraScholten| (node.is_active || node.unanswered > 0) && !node.is_engaged();
    match nodes.iter().find(is_wrong) {
        Some(node) => Err(format!("{} is active or has tasks, but is not engaged.", node.me)),
        None => Ok(()),
    }
}
