//! The exhibit `mesh-locks`: the served keys, sessions and locks, with a model of the store.
//!
//! n0 is the store, and every other node runs an [`Agent`](crate::Agent) with one check of its
//! node. Clients create, renew and destroy sessions, compete for a few keys, and fail that check.

mod costs;
mod exhibit;
mod interface;
mod machine;
mod monitor;
mod store;

use alloc::boxed::Box;
use alloc::vec::Vec;

use ::exhibit::{Entry, exhibit};
use model::{NodeId, Out, Process};

use interface::{Indication, Message, Record, Request, Timer};
use machine::Machine;
use store::Store;

/// The entry of `mesh-locks`.
pub const LOCKS: Entry = exhibit::<Node>();

/// The ID of the check that every agent has.
const CHECK: &str = "disk";

/// A node of the exhibit.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
enum Node {
    Store(Box<Store>),
    Agent(Box<Machine>),
}

impl Process for Node {
    type Request = Request;
    type Indication = Indication;
    type Message = Message;
    type Timer = Timer;
    type Record = Record;

    fn recover(&mut self, record: Record) {
        match (self, record) {
            (Node::Store(store), record) => store.apply(record),
            (Node::Agent(machine), Record::Start(starts)) => machine.starts = starts,
            (Node::Agent(_), _) => {}
        }
    }

    fn records(&self) -> Vec<Record> {
        match self {
            Node::Store(store) => store.log.clone(),
            Node::Agent(machine) if machine.starts == 0 => Vec::new(),
            Node::Agent(machine) => [Record::Start(machine.starts)].into(),
        }
    }

    fn start(&mut self, out: &mut Out<Self>) {
        match self {
            Node::Store(store) => store.start(out),
            Node::Agent(machine) => machine.start(out),
        }
    }

    fn request(&mut self, request: Request, out: &mut Out<Self>) {
        if let Node::Agent(machine) = self {
            machine.request(request, out);
        }
    }

    fn message(&mut self, from: NodeId, message: Message, out: &mut Out<Self>) {
        match self {
            Node::Store(store) => store.message(from, message, out),
            Node::Agent(machine) => machine.message(from, message, out),
        }
    }

    fn timer(&mut self, timer: Timer, out: &mut Out<Self>) {
        match (self, timer) {
            (Node::Store(store), Timer::Lease(lease)) => store.expire(lease, out),
            (Node::Store(_), _) => {}
            (Node::Agent(machine), timer) => machine.timer(timer, out),
        }
    }
}
