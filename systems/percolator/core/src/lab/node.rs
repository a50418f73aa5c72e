//! A simulated node: n0 is Bigtable, and all others are clients.
//!
//! The log of n0 stands for Bigtable's. A crash of n0 is the death of a tablet server: what was not
//! durable is lost, and nothing is answered for a while.

use bigtable_rows::{ByteRange, Response};
use model::{Event, Invariant, Mark, NodeId, Out, Process, Protocol};

use super::backup;
use super::bigtable::{Bigtable, COPIES, LISTS, decision_of};
use super::checks::{follows_primaries, is_atomic};
use super::client::Client;
use super::interface::{Indication, JobId, Message, Record, Request};
use crate::read::{Query, Reading};
use crate::{Answer, Mutant, Operation, Purpose};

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
        match self {
            Node::Client(client) => client.start(out),
            Node::Bigtable(bigtable) => {
                if bigtable.is_restored() {
                    out.indicate(Indication::Restored(backup::places()));
                }
                if bigtable.has_granted() {
                    let commits =
                        bigtable.commits().iter().map(|(start, commit)| (*start, *commit));
                    out.indicate(Indication::Recovered(commits.collect()));
                }
            }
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
                let result = bigtable.execute(&operation);
                if result == Ok(Response::Matched(true))
                    && is_of_script(&operation)
                    && let Some((start, commit)) = decision_of(&operation)
                {
                    out.indicate(Indication::Decided(start, commit));
                }
                let response = Message::Response(tag, operation.purpose, result);
                if operation.purpose == Purpose::ListVersions
                    && let Err(why) = follows_primaries(bigtable)
                {
                    out.indicate(Indication::Damaged(why));
                }
                if !operation.request.is_read_only() || operation.purpose == Purpose::ListVersions {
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

    const INVARIANTS: &'static [Invariant<Self>] = &[
        Invariant { name: "Atomicity", holds: |nodes| is_atomic(bigtable_of(nodes)) },
        Invariant { name: "PrimaryDecides", holds: |nodes| follows_primaries(bigtable_of(nodes)) },
    ];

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
        Mark { name: "a primary lock is renewed", seen: |it, _| had_effect(it, Purpose::Renew) },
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
        bigtable.page_rows = None;
        let lists = ByteRange { start: "a".into(), end: None };
        let [lists, copies] = [LISTS, COPIES].map(|table| {
            let page = bigtable.run(Reading::new(Query::rows(table, lists.clone()), now));
            page.map(|page| Vec::from_iter(page.cells.into_iter().map(|it| (it.row, it.value))))
        });
        if lists == copies { Ok(()) } else { Err("The observer has missed a change.".into()) }
    }
}

fn bigtable_of<'a>(nodes: &[&'a Node]) -> &'a Bigtable {
    let Node::Bigtable(bigtable) = nodes[0] else { unreachable!("n0 is Bigtable.") };
    bigtable
}

fn is_of_script(operation: &Operation) -> bool {
    use bigtable_rows::Request::CheckAndMutateRow;
    matches!(&operation.request, CheckAndMutateRow { key, .. } if key[0].is_ascii_digit())
}

fn had_effect(event: &Event<Node>, wanted: Purpose) -> bool {
    let Event::Message(_, Message::Response(_, purpose, Ok(response))) = event else {
        return false;
    };
    *purpose == wanted && *response != Response::Matched(false)
}
