//! A simulated node: the first ones are collectors, and the others services.

use model::{Event, Invariant, Mark, NodeId, Out, Process, Protocol};

use super::collector::Collector;
use super::interface::{Disk, Indication, Message, Request, Timer};
use super::service::Service;
use crate::Mutant;
use crate::store::Store;

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Node {
    Collector(Box<Collector>),
    Service(Service),
}

impl Process for Node {
    type Request = Request;
    type Indication = Indication;
    type Message = Message;
    type Timer = Timer;
    type Record = Disk;

    fn recover(&mut self, disk: Disk) {
        if let Node::Collector(collector) = self {
            collector.saved = disk;
        }
    }

    fn records(&self) -> Vec<Disk> {
        match self {
            Node::Collector(it) if it.saved != Disk::default() => vec![it.saved.clone()],
            _ => Vec::new(),
        }
    }

    fn start(&mut self, _: &mut Out<Self>) {
        if let Node::Collector(collector) = self {
            collector.start();
        }
    }

    fn request(&mut self, request: Request, out: &mut Out<Self>) {
        match (self, request) {
            (Node::Service(service), Request::Serve(trace)) => service.serve(trace, out),
            (Node::Service(service), Request::ServeSlowly(trace)) => {
                service.serve_slowly(trace, out)
            }
            (Node::Service(service), Request::Show(read, trace)) => service.show(read, trace, out),
            (Node::Service(service), Request::Search(read, limit)) => {
                service.search(read, limit, out)
            }
            (Node::Collector(collector), Request::Fill) => collector.is_full = true,
            (Node::Collector(collector), Request::Rot(place)) => collector.rot(place, out),
            _ => {}
        }
    }

    fn message(&mut self, from: NodeId, message: Message, out: &mut Out<Self>) {
        match self {
            Node::Collector(collector) => collector.receive(from, message, out),
            Node::Service(service) => service.receive(from, message, out),
        }
    }

    fn timer(&mut self, _: Timer, out: &mut Out<Self>) {
        match self {
            Node::Collector(collector) => collector.end_commit(out),
            Node::Service(service) => service.retry(out),
        }
    }
}

impl Protocol for Node {
    type Mutant = Mutant;

    const INVARIANTS: &'static [Invariant<Self>] = &[Invariant {
        name: "BoundedAndIntact",
        holds: |nodes| {
            nodes.iter().try_for_each(|node| match node {
                Node::Collector(collector) => collector.check_files(),
                Node::Service(_) => Ok(()),
            })
        },
    }];

    const MARKS: &'static [Mark<Self>] = &[
        Mark {
            name: "a segment is deleted",
            seen: |_, node| node.has(|it| it.index().segments().all(|it| it.number > 1)),
        },
        Mark { name: "a torn commit is discarded", seen: |_, it| it.has(|it| it.discarded > 0) },
        Mark {
            name: "a read finds several spans",
            seen: |event, _| match event {
                Event::Message(_, Message::Answer(_, _, answer, _)) => {
                    crate::otlp::spans(&answer.bytes).count() > 1
                }
                _ => false,
            },
        },
        Mark {
            name: "several exports share a commit",
            seen: |_, node| matches!(node, Node::Collector(it) if it.count_committing() > 1),
        },
        Mark {
            name: "a commit finds the disk full",
            seen: |_, node| matches!(node, Node::Collector(it) if it.was_full()),
        },
        Mark {
            name: "a read meets damage",
            seen: |event, _| match event {
                Event::Message(_, Message::Answer(_, _, answer, _)) => answer.damaged > 0,
                _ => false,
            },
        },
    ];

    fn check_at_rest(nodes: &[&Self]) -> Result<(), String> {
        match nodes.iter().any(|node| matches!(node, Node::Service(it) if !it.is_idle())) {
            true => Err("An export or a read never ends.".into()),
            false => Ok(()),
        }
    }
}

impl Node {
    fn has(&self, is_wanted: fn(&Store) -> bool) -> bool {
        let Node::Collector(collector) = self else { return false };
        collector.store().is_some_and(is_wanted)
    }
}
