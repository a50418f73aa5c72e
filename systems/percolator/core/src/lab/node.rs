//! A simulated node: n0 is Bigtable, and all others are clients.
//!
//! The log of n0 stands for Bigtable's. A crash of n0 is the death of a tablet server: what was not
//! durable is lost, and nothing is answered for a while.

use bigtable_rows::{ByteRange, Response};
use model::{Event, Invariant, Mark, NodeId, Out, Process, Protocol};

use super::backup;
use super::bigtable::{Bigtable, COPIES, LISTS, SOURCES, decision_of};
use super::checks::{follows_primaries, is_atomic};
use super::client::Client;
use super::interface::{Indication, JobId, Message, Record, Request, Tag};
use super::operator::{Duty, Operator, Status};
use crate::read::{Query, Reading};
use crate::{Answer, Mutant, Operation, Purpose};

pub const BIGTABLE: NodeId = NodeId(0);

/// A late copy of a request of a registration or a removal follows one in so many writes.
const WRITES_PER_LATE_COPY: u32 = 6;

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Node {
    Bigtable(Box<Bigtable>, Box<Operator>),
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
            (Node::Bigtable(bigtable, operator), Record::Executed(operation)) => {
                _ = operator.execute(&operation, bigtable);
            }
            (Node::Bigtable(own, _), Record::Checkpoint(bigtable)) => **own = bigtable,
            (Node::Bigtable(_, own), Record::Operator(operator)) => *own = operator,
            (Node::Client(client), Record::Incarnation(count)) => client.incarnation = count,
            _ => unreachable!("A node keeps its role."),
        }
    }

    fn records(&self) -> Vec<Record> {
        match self {
            Node::Bigtable(bigtable, operator) => {
                let mut records = vec![Record::Checkpoint(Bigtable::clone(bigtable))];
                if operator.is_present {
                    records.push(Record::Operator(operator.clone()));
                }
                records
            }
            Node::Client(client) => vec![Record::Incarnation(client.incarnation)],
        }
    }

    fn start(&mut self, out: &mut Out<Self>) {
        match self {
            Node::Client(client) => client.start(out),
            Node::Bigtable(bigtable, _) => {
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
        match (self, request) {
            (Node::Bigtable(_, operator), Request::Operate(_, command)) => {
                operator.obey(command);
                out.save(Record::Operator(operator.clone()));
            }
            (Node::Bigtable(..), _) | (_, Request::Operate(..)) => {}
            (Node::Client(client), request) => client.request(request, out),
        }
    }

    fn message(&mut self, from: NodeId, message: Message, out: &mut Out<Self>) {
        match (self, message) {
            (Node::Bigtable(bigtable, operator), Message::Request(tag, operation)) => {
                serve(bigtable, operator, (from, tag), operation, out);
            }
            (Node::Bigtable(bigtable, operator), Message::Status(epoch, status)) => {
                if epoch == operator.orders.epoch && status != Status::Waiting {
                    operator.hear(status, bigtable);
                    out.save(Record::Operator(operator.clone()));
                }
                if epoch < operator.orders.epoch {
                    out.send_durable(from, Message::Orders(operator.orders));
                }
            }
            (Node::Client(client), Message::Orders(orders)) => client.obey(orders, out),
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
        Invariant {
            name: "ObserverUpkeep",
            holds: |nodes| operator_of(nodes).violation.clone().map_or(Ok(()), Err),
        },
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
        Mark {
            name: "an observer is removed",
            seen: |it, _| matches!(it, Event::Message(_, Message::Status(_, Status::Removed(_)))),
        },
        Mark {
            name: "a worker refuses its table",
            seen: |it, _| matches!(it, Event::Message(_, Message::Status(_, Status::Refused))),
        },
    ];

    fn is_periodic(message: &Message) -> bool {
        match message {
            Message::Request(_, Operation { purpose: Purpose::Register, request, .. }) => {
                request.is_read_only()
            }
            Message::Response(_, Purpose::Register, response) => {
                matches!(response, Ok(Response::Page(_)))
            }
            Message::Request(_, Operation { purpose, .. }) | Message::Response(_, purpose, _) => {
                *purpose == Purpose::Search
            }
            Message::Status(_, status) => *status == Status::Waiting,
            Message::Orders(_) => false,
        }
    }

    /// Every request has ended, and the observer has missed no change.
    fn check_at_rest(nodes: &[&Self]) -> Result<(), String> {
        let mut is_observed = false;
        for node in nodes {
            let Node::Client(client) = node else { continue };
            if let Some(number) = client.sessions.keys().next() {
                return Err(format!("#{number} never ends."));
            }
            is_observed |= client.is_observing;
        }
        let operator = operator_of(nodes);
        match operator.orders.duty {
            Duty::Remove => return Err("The removal of the observer never ends.".into()),
            Duty::Work if operator.is_stale => {
                return Err("No worker notices that its table was replaced.".into());
            }
            Duty::Work if is_observed => {}
            Duty::Work | Duty::Pause => return Ok(()),
        }
        let observed = if operator.is_present { SOURCES } else { LISTS };
        let mut bigtable = bigtable_of(nodes).clone();
        let now = bigtable.timestamp();
        bigtable.page_rows = None;
        let lists = ByteRange { start: "a".into(), end: None };
        let [lists, copies] = [observed, COPIES].map(|table| {
            let page = bigtable.run(Reading::new(Query::rows(table, lists.clone()), now));
            page.map(|page| Vec::from_iter(page.cells.into_iter().map(|it| (it.row, it.value))))
        });
        if lists == copies { Ok(()) } else { Err("The observer has missed a change.".into()) }
    }
}

/// Executes a request at n0, and answers it unless the operator has stopped its task.
fn serve(
    bigtable: &mut Bigtable,
    operator: &mut Operator,
    (client, tag): (NodeId, Tag),
    operation: Operation,
    out: &mut Out<Node>,
) {
    let is_write = !operation.request.is_read_only();
    if is_write && !operator.kept.is_empty() && out.choose(WRITES_PER_LATE_COPY) == 0 {
        let copy = operator.kept[out.choose(operator.kept.len() as u32) as usize].clone();
        _ = operator.execute(&copy, bigtable);
        out.save(Record::Executed(copy));
    }
    if tag.epoch < operator.orders.replaced_at {
        return out.send_durable(client, Message::Orders(operator.orders));
    }
    let result = operator.execute(&operation, bigtable);
    if result == Ok(Response::Matched(true))
        && is_of_script(&operation)
        && let Some((start, commit)) = decision_of(&operation)
    {
        out.indicate(Indication::Decided(start, commit));
    }
    let purpose = operation.purpose;
    if purpose == Purpose::ListVersions
        && let Err(why) = follows_primaries(bigtable)
    {
        out.indicate(Indication::Damaged(why));
    }
    if is_write || purpose == Purpose::ListVersions {
        out.save(Record::Executed(operation));
    }
    if tag.epoch < operator.orders.epoch {
        out.send_durable(client, Message::Orders(operator.orders));
    } else {
        out.send_durable(client, Message::Response(tag, purpose, result));
    }
}

fn bigtable_of<'a>(nodes: &[&'a Node]) -> &'a Bigtable {
    let Node::Bigtable(bigtable, _) = nodes[0] else { unreachable!("n0 is Bigtable.") };
    bigtable
}

fn operator_of<'a>(nodes: &[&'a Node]) -> &'a Operator {
    let Node::Bigtable(_, operator) = nodes[0] else { unreachable!("n0 is Bigtable.") };
    operator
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
