//! The connections of a simulated agent to the store. They do the I/O for the served [`Client`] and
//! [`Removal`]. The delays of the network stand for their pauses.

use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::time::Duration;

use model::{NodeId, Out};

use super::interface::{Call, Message, RequestId, Timer, Topic};
use super::store::NODES;
use super::{Node, STORE};
use crate::store::{Answer, Client, Removal, Step};
use crate::{Mutant, StoreRequest, StoreResponse};

const TIMEOUT: Duration = Duration::from_millis(150);

/// The time after which a watch counts as silent.
const SILENCE: Duration = Duration::from_millis(60);

/// A queue of requests, which has one call in flight.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Queue {
    Writes,
    Reads,
    Removals,
}

const QUEUES: [Queue; 3] = [Queue::Writes, Queue::Reads, Queue::Removals];

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct Links {
    /// Whether requests for the catalogue, and probes, reach the store.
    follows: bool,
    /// The clients for writes and for reads.
    clients: [Client; 2],
    removal: Option<Removal>,
    /// The next revision of the open watch, as the node of the store knows it.
    cursor: u64,
    pub last_id: RequestId,
    in_flight: [Option<(RequestId, Topic)>; QUEUES.len()],
}

impl Queue {
    fn timer(self) -> Timer {
        [Timer::Write, Timer::Follow, Timer::Remove][self as usize]
    }
}

impl Links {
    pub fn new(me: NodeId, follows: bool, mutant: Option<Mutant>) -> Links {
        let clients = [(); 2].map(|()| Client::new(me.to_string(), NODES, mutant));
        Links { follows, clients, removal: None, cursor: 0, last_id: (0, 0), in_flight: [None; _] }
    }

    pub fn begin(&mut self, request: StoreRequest, out: &mut Out<Node>) {
        let is_read = matches!(request, StoreRequest::Follow(_));
        if self.follows || !is_read {
            let queue = if is_read { Queue::Reads } else { Queue::Writes };
            let step = self.clients[queue as usize].begin(request);
            self.take_step(queue, step, out);
        }
    }

    /// Begins a removal, unless one is in flight. Returns whether it has.
    pub fn remove(&mut self, agent: String, guard: u64, out: &mut Out<Node>) -> bool {
        let is_free = self.removal.is_none();
        if is_free {
            self.continue_removal(Removal::new(agent, guard, NODES), out);
        }
        is_free
    }

    /// Takes an answer, unless its connection is closed. Returns what the agent gets.
    pub fn receive(
        &mut self,
        id: RequestId,
        answer: Answer,
        out: &mut Out<Node>,
    ) -> Option<StoreResponse> {
        let is_meant = |it: &Queue| self.in_flight[*it as usize].is_some_and(|it| it.0 == id);
        let queue = QUEUES.into_iter().find(is_meant)?;
        out.cancel(queue.timer());
        if let Answer::Events(pairs) = &answer {
            self.cursor = pairs.last().map_or(self.cursor, |pair| pair.revision + 1);
        }
        self.advance(queue, answer, out)
    }

    pub fn time_out(&mut self, queue: Queue, out: &mut Out<Node>) -> Option<StoreResponse> {
        let answer = match self.in_flight[queue as usize]? {
            (_, Topic::Watch) => Answer::Silence,
            _ => Answer::Failed("timeout".into()),
        };
        self.advance(queue, answer, out)
    }

    fn advance(
        &mut self,
        queue: Queue,
        answer: Answer,
        out: &mut Out<Node>,
    ) -> Option<StoreResponse> {
        self.in_flight[queue as usize] = None;
        if queue != Queue::Removals {
            let step = self.clients[queue as usize].advance(answer);
            return self.take_step(queue, step, out);
        }
        let mut removal = self.removal.take()?;
        if removal.advance(answer).is_none() {
            self.continue_removal(removal, out);
        }
        None
    }

    fn continue_removal(&mut self, removal: Removal, out: &mut Out<Node>) {
        let (node, transaction) = removal.transaction();
        self.removal = Some(removal);
        self.send(Queue::Removals, node, Call::Transact(transaction), out);
    }

    fn take_step(
        &mut self,
        queue: Queue,
        step: Step,
        out: &mut Out<Node>,
    ) -> Option<StoreResponse> {
        let call = match step {
            Step::Respond(response) | Step::Fail(response) => return Some(response),
            Step::Transact(transaction) => Call::Transact(transaction),
            Step::Watch(start) => {
                self.cursor = start;
                Call::Watch(start)
            }
            Step::Receive => Call::Watch(self.cursor),
        };
        if call.topic() == Topic::Probe && !self.follows {
            return self.advance(queue, Answer::Committed(0, Vec::new()), out);
        }
        // Without reads, no node is ever cut off, so explorations need not tell them apart.
        let node = if self.follows { self.clients[queue as usize].node() } else { 0 };
        self.send(queue, node, call, out);
        None
    }

    fn send(&mut self, queue: Queue, node: usize, call: Call, out: &mut Out<Node>) {
        self.last_id.1 += 1;
        self.in_flight[queue as usize] = Some((self.last_id, call.topic()));
        let limit = if call.topic() == Topic::Watch { SILENCE } else { TIMEOUT };
        out.send_durable(STORE, Message::Request(self.last_id, node, call));
        out.set(queue.timer(), limit..limit);
    }
}
