//! The properties of the nodes that the simulator verifies beside the results.

use gfs_names::inodes::Error;
use model::{Event, Mark, Protocol};

use super::host::Host;
use super::interface::{Message, Timer};
use super::{Node, Role};
use crate::Mutant;

impl Protocol for Node {
    type Mutant = Mutant;

    const MARKS: &'static [Mark<Self>] = &[
        Mark {
            name: "a write is answered before it is durable",
            seen: |_, node| host(node).is_some_and(|it| it.gateway.counts().unstable_writes > 0),
        },
        Mark {
            name: "a client repeats a call",
            seen: |event, node| {
                matches!((event, &node.role), (Event::Timer(Timer::Retry), Role::Client(_)))
            },
        },
        Mark {
            name: "a gateway that has restarted takes a call",
            seen: |event, node| {
                matches!(event, Event::Message(_, Message::Call(..))) && node.journal.len() > 1
            },
        },
        Mark {
            name: "a write waits because too many are unstable",
            seen: |_, node| host(node).is_some_and(|it| it.gateway.is_holding_answers()),
        },
        Mark {
            name: "a COMMIT has reported a lost write",
            seen: |_, node| host(node).is_some_and(|it| it.gateway.has_reported_loss()),
        },
        Mark {
            name: "a read waits for a block",
            seen: |_, node| host(node).is_some_and(|it| it.gateway.is_awaiting_block()),
        },
        Mark {
            name: "a request is retried",
            seen: |event, _| match event {
                Event::Message(_, Message::Request(tag, ..)) => tag.attempt > 1,
                _ => false,
            },
        },
        Mark {
            name: "a gateway gives up a request",
            seen: |event, node| {
                matches!(event, Event::Timer(_)) && host(node).is_some_and(|it| it.has_given_up)
            },
        },
        Mark {
            name: "a retry overtakes a write at another server",
            seen: |event, node| match (event, &node.role) {
                (Event::Timer(_), Role::Storage(storage)) => storage.has_overtaken_write(),
                _ => false,
            },
        },
        Mark {
            name: "a stream holds up a change",
            seen: |event, _| match event {
                Event::Message(_, Message::Reply(_, reply, _)) => reply.result == Err(Error::Busy),
                _ => false,
            },
        },
    ];

    fn check_at_rest(nodes: &[&Self]) -> Result<(), String> {
        match nodes.iter().find(|node| host(node).is_some_and(|it| !it.is_idle())) {
            Some(node) => Err(format!("The gateway {} has a call that never ends.", node.me)),
            None => Ok(()),
        }
    }
}

fn host(node: &Node) -> Option<&Host> {
    if let Role::Gateway(host) = &node.role { Some(host) } else { None }
}
