//! The exhibit `mesh`: the served agent, with a model of the store and of the services.
//!
//! n0 is the store, and every other node runs an [`Agent`](crate::Agent). Clients register and
//! deregister instances of one service. The port of an instance is the number of the request that
//! has registered it, and decides how it behaves: see [`Behaviour`]. Other clients change the
//! checks of a second service: see [`jobs`].

mod checks;
mod computer;
mod costs;
mod exhibit;
mod interface;
mod jobs;
mod link;
mod locks;
mod monitor;
mod reference;
mod store;

use alloc::boxed::Box;
use alloc::vec::Vec;

use ::exhibit::{Entry, exhibit};
use model::{NodeId, Out, Process};

use computer::Computer;
use interface::{Indication, Message, Record, Request, Timer};
pub use locks::LOCKS;
use store::Store;

/// The entry of `mesh`.
pub const MESH: Entry = exhibit::<Node>();

/// The node of the store.
const STORE: NodeId = NodeId(0);

/// The name of the service.
const SERVICE: &str = "web";

/// A node of the exhibit.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
enum Node {
    Store(Store),
    Agent(Box<Computer>),
}

/// What the probes of an instance find.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Behaviour {
    Unchecked,
    Works,
    Broken,
}

impl Behaviour {
    fn of(port: u16) -> Behaviour {
        [Behaviour::Unchecked, Behaviour::Works, Behaviour::Broken][usize::from(port % 3)]
    }
}

impl Process for Node {
    type Request = Request;
    type Indication = Indication;
    type Message = Message;
    type Timer = Timer;
    type Record = Record;

    fn recover(&mut self, record: Record) {
        match (self, record) {
            (Node::Store(store), Record::Pair(pair)) => store.log.push(pair),
            (Node::Agent(computer), Record::Start(starts)) => computer.starts = starts,
            _ => {}
        }
    }

    fn records(&self) -> Vec<Record> {
        match self {
            Node::Store(store) => store.log.iter().cloned().map(Record::Pair).collect(),
            Node::Agent(it) => {
                (it.starts > 0).then_some(Record::Start(it.starts)).into_iter().collect()
            }
        }
    }

    fn start(&mut self, out: &mut Out<Self>) {
        if let Node::Agent(computer) = self {
            computer.start(out);
        }
    }

    fn request(&mut self, request: Request, out: &mut Out<Self>) {
        match (self, request) {
            (Node::Agent(computer), request) => computer.request(request, out),
            (Node::Store(store), Request::Isolate(node)) => _ = store.isolated.get_or_insert(node),
            (Node::Store(store), Request::Compact) => store.compact(out),
            (Node::Store(_), _) => {}
        }
    }

    fn message(&mut self, from: NodeId, message: Message, out: &mut Out<Self>) {
        match (self, message) {
            (Node::Store(store), Message::Request(id, at, it)) => {
                store.serve(from, id, at, it, out)
            }
            (Node::Store(_), _) => {}
            (Node::Agent(computer), message) => computer.message(from, message, out),
        }
    }

    fn timer(&mut self, timer: Timer, out: &mut Out<Self>) {
        if let Node::Agent(computer) = self {
            computer.timer(timer, out);
        }
    }
}
