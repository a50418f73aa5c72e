//! A simulated node: n0 is Bigtable, and all others are clients.
//!
//! The log of n0 stands for Bigtable's. A crash of n0 is the death of a tablet server: what was not
//! durable is lost, and nothing is answered for a while.

use bigtable_rows::{ByteRange, Response};
use model::{Event, Invariant, Mark, NodeId, Out, Process, Protocol};

use super::application::{COPIES, LISTS};
use super::bigtable::Bigtable;
use super::client::Client;
use super::interface::{Indication, JobId, Message, Record, Request};
use crate::read::{Query, Reading};
use crate::{Answer, Mutant, Purpose};

pub const BIGTABLE: NodeId = NodeId(0);

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Node {
    Bigtable(Bigtable),
    Client(Box<Client>),
}

impl Process for Node {
    type Request = Request;
    type Indication = Indication;
    type Message = Message;
    type Timer = JobId;
    type Record = Record;

    fn recover(&mut self, record: Record) {
        match (self, record) {
            (Node::Bigtable(own), Record::Executed(operation)) => _ = own.execute(&operation),
            (Node::Bigtable(own), Record::Checkpoint(bigtable)) => *own = bigtable,
            (Node::Client(client), Record::Incarnation(count)) => client.incarnation = count,
            _ => unreachable!("A node keeps its role."),
        }
    }

    fn records(&self) -> Vec<Record> {
        vec![match self {
            Node::Bigtable(bigtable) => Record::Checkpoint(bigtable.clone()),
            Node::Client(client) => Record::Incarnation(client.incarnation),
        }]
    }

    fn start(&mut self, out: &mut Out<Self>) {
        if let Node::Client(client) = self {
            client.start(out);
        }
    }

    fn request(&mut self, request: Request, out: &mut Out<Self>) {
        if let Node::Client(client) = self {
            client.request(request, out);
        }
    }

    fn message(&mut self, from: NodeId, message: Message, out: &mut Out<Self>) {
        match (self, message) {
            (Node::Bigtable(bigtable), Message::Request(tag, operation)) => {
                let response =
                    Message::Response(tag, operation.purpose, bigtable.execute(&operation));
                if !operation.request.is_read_only() {
                    out.save(Record::Executed(operation));
                }
                out.send_durable(from, response);
            }
            (Node::Client(client), Message::Response(tag, _, result)) => {
                client.receive(tag, result.map(Answer::Response).map_err(Into::into), out);
            }
            _ => {}
        }
    }

    fn timer(&mut self, job: JobId, out: &mut Out<Self>) {
        if let Node::Client(client) = self {
            client.time_out(job, out);
        }
    }
}

impl Protocol for Node {
    type Mutant = Mutant;

    const INVARIANTS: &'static [Invariant<Self>] =
        &[Invariant { name: "Atomicity", holds: is_atomic }];

    const MARKS: &'static [Mark<Self>] = &[
        Mark { name: "a commit succeeds", seen: |it, _| had_effect(it, Purpose::CommitPrimary) },
        Mark {
            name: "a primary is rolled back",
            seen: |it, _| had_effect(it, Purpose::RollBackPrimary),
        },
        Mark { name: "a lock is rolled back", seen: |it, _| had_effect(it, Purpose::RollBack) },
        Mark {
            name: "a lock is rolled forward",
            seen: |it, _| had_effect(it, Purpose::RollForward),
        },
        Mark { name: "versions are collected", seen: |it, _| had_effect(it, Purpose::Collect) },
        Mark { name: "a notification is cleared", seen: |it, _| had_effect(it, Purpose::Clear) },
    ];

    fn is_periodic(message: &Message) -> bool {
        match message {
            Message::Request(_, operation) => operation.purpose == Purpose::Search,
            Message::Response(_, purpose, _) => *purpose == Purpose::Search,
        }
    }

    /// Every request has ended, and the observer has missed no change.
    fn check_at_rest(nodes: &[&Self]) -> Result<(), String> {
        let (mut tables, mut is_observed) = (None, false);
        for node in nodes {
            match node {
                Node::Bigtable(bigtable) => tables = Some(bigtable.clone()),
                Node::Client(client) => match client.sessions.keys().next() {
                    Some(number) => return Err(format!("#{number} never ends.")),
                    None => is_observed |= client.is_observing,
                },
            }
        }
        let Some(mut bigtable) = tables.filter(|_| is_observed) else { return Ok(()) };
        let now = bigtable.timestamp();
        let [lists, copies] = [LISTS, COPIES].map(|table| {
            let page = bigtable.run(Reading::new(Query::rows(table, ByteRange::default()), now));
            page.map(|page| Vec::from_iter(page.cells.into_iter().map(|it| (it.row, it.value))))
        });
        if lists == copies { Ok(()) } else { Err("The observer has missed a change.".into()) }
    }
}

fn is_atomic(nodes: &[&Node]) -> Result<(), String> {
    let Node::Bigtable(bigtable) = nodes[0] else { return Ok(()) };
    bigtable.torn_transaction().map_or(Ok(()), |start| {
        Err(format!("The transaction that began at {start} is both committed and rolled back."))
    })
}

fn had_effect(event: &Event<Node>, wanted: Purpose) -> bool {
    let Event::Message(_, Message::Response(_, purpose, Ok(response))) = event else {
        return false;
    };
    *purpose == wanted && *response != Response::Matched(false)
}
