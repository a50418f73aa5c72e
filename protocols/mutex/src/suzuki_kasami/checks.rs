//! The invariants, rules and coverage marks of [`SuzukiKasami`].

use alloc::format;
use alloc::string::String;

use model::{Event, Invariant, Mark, Protocol, Rule};

use super::{Message, Mutant, Phase, SuzukiKasami};

impl Protocol for SuzukiKasami {
    type Mutant = Mutant;

    const INVARIANTS: &'static [Invariant<Self>] = &[
        Invariant { name: "at most one token", holds: one_token },
        Invariant { name: "known requests exist", holds: known_requests_exist },
        Invariant { name: "the queue holds only waiting nodes", holds: queued_nodes_wait },
    ];

    const RULES: &'static [Rule<Self>] = &[Rule {
        name: "the token serves its queue in order",
        holds: |step| {
            let first = step.before.token.as_ref().and_then(|token| token.queue.front());
            first.is_none_or(|first| step.sent().all(|(to, _)| to == *first))
        },
    }];

    const MARKS: &'static [Mark<Self>] = &[
        Mark {
            name: "a node enters without a message",
            seen: |event, node| matches!(event, Event::Request(_)) && node.phase == Phase::Inside,
        },
        Mark {
            name: "a node enters with others in the queue",
            seen: |_, node| node.token.as_ref().is_some_and(|token| !token.queue.is_empty()),
        },
        Mark {
            name: "a request arrives after it was served",
            seen: |event, node| {
                let (Event::Message(from, Message::Request(number)), Some(token)) =
                    (event, &node.token)
                else {
                    return false;
                };
                token.served[*from] >= *number
            },
        },
    ];
}

fn one_token(nodes: &[&SuzukiKasami]) -> Result<(), String> {
    let mut holders = nodes.iter().filter(|node| node.token.is_some());
    match (holders.next(), holders.next()) {
        (Some(first), Some(second)) => {
            Err(format!("{} and {} both have the token.", first.me, second.me))
        }
        _ => Ok(()),
    }
}

/// No node knows of a request that was not made. A node that is down appears in its initial state,
/// without requests, and cannot be compared.
fn known_requests_exist(nodes: &[&SuzukiKasami]) -> Result<(), String> {
    for node in nodes {
        for other in nodes.iter().filter(|other| other.requested[other.me] > 0) {
            let (known, made) = (node.requested[other.me], other.requested[other.me]);
            if known > made {
                return Err(format!(
                    "{} knows of request #{known} of {}, which has made only {made}.",
                    node.me, other.me
                ));
            }
        }
    }
    Ok(())
}

/// The token goes only to nodes that wait for it. A node that is down appears in its initial state,
/// without requests, and cannot be compared.
fn queued_nodes_wait(nodes: &[&SuzukiKasami]) -> Result<(), String> {
    for token in nodes.iter().filter_map(|node| node.token.as_ref()) {
        let is_idle = |node: &&&SuzukiKasami| {
            let is_up = node.requested[node.me] > 0;
            is_up && node.phase != Phase::Waiting && token.queue.contains(&node.me)
        };
        if let Some(node) = nodes.iter().find(is_idle) {
            return Err(format!("{} is in the token's queue, but does not wait.", node.me));
        }
    }
    Ok(())
}
