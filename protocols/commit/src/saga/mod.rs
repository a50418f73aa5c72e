//! Sagas (Garcia-Molina and Salem, "Sagas", 1987; cited as `GS`).
//!
//! A long transaction, such as an order that reserves goods, charges a card and ships a parcel,
//! cannot hold locks for days. A saga is a sequence of short transactions instead, one per service.
//! Each commits at once, and has a *compensating* transaction that undoes it in the language of the
//! business: it releases the goods, or refunds the money. An orchestrator runs the steps in order.
//! If a service refuses its step, the orchestrator compensates the earlier ones, last first.
//!
//! The result is atomic in the end, but not isolated: others see the money charged before it is
//! refunded. In return no service ever waits for another one, which
//! [two-phase commit](super::two_phase) cannot avoid.
//!
//! Why it is safe: messages may be lost and repeated, so every step is *idempotent*. A service
//! keeps on disk what it has done and undone, and answers a repeated request without doing
//! anything. It also remembers steps that are undone, so that a late copy of a request does not do
//! them again. The orchestrator's position is on disk before it sends a request, so it continues
//! there after a crash. Otherwise it could forget a saga that is half done, or forget that it has
//! turned back, and go forward over steps that are undone.
//!
//! Cost: 2s messages for s steps; 4(s-1) + 2 messages if the last service refuses, one after
//! another.
//!
//! Model: asynchronous; any number of nodes crash and recover; fair-loss links. Safety always
//! holds; termination needs all nodes to be up in the end. No quorum.
//!
//! Left out: steps that run in parallel, and save-points, from which a saga can continue forward.

mod checks;
#[cfg(feature = "lab")]
pub(crate) mod exhibit;

use alloc::vec::Vec;
use core::fmt::{self, Display};
use core::time::Duration;

use model::{NodeId, Out, Process, named};
use serde::{Deserialize, Serialize};

use super::COORDINATOR;

/// A request of a client.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Request {
    /// Runs the saga. Only the orchestrator, `n0`, accepts it.
    Begin,
    /// Makes a service refuse its step, unless it has done it already.
    Refuse,
}

/// An indication to a client.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Indication {
    /// The service has done its step.
    Done,
    /// The service has compensated its step.
    Undone,
    /// All services have done their steps.
    Completed,
    /// A service has refused, and all others have undone their steps.
    Compensated,
}

/// A message between the orchestrator and a service.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Message {
    /// Asks a service to do its step.
    Do,
    /// The step is done.
    Done,
    /// The service will never do its step.
    Refused,
    /// Asks a service to compensate its step.
    Undo,
    /// The step is compensated.
    Undone,
    /// From a node to itself: the last change of its state is on disk.
    Saved,
}

/// The timer after which the orchestrator repeats a request without an answer.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Repeat;

/// The state of a node. Each change of it is saved.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum State {
    /// Nothing has happened.
    Idle,
    /// Service: its client has made it refuse.
    Refusing,
    /// Service: its step is done.
    Done,
    /// Service: its step is compensated.
    Undone,
    /// Orchestrator: it waits for this service to do its step.
    Forward(NodeId),
    /// Orchestrator: it waits for this service to compensate its step.
    Back(NodeId),
    /// Orchestrator: all steps are done.
    Completed,
    /// Orchestrator: no step is done.
    Compensated,
}

/// One node of a saga. `n0` is the orchestrator. The others are the services, and their steps
/// follow one another in the order of their numbers.
///
/// Invariants: the state of a service only rises. The orchestrator's timer is set exactly while it
/// waits for a service.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Saga {
    me: NodeId,
    /// The service with the last step.
    last: NodeId,
    /// The interval at which the orchestrator repeats a request.
    repeat: Duration,
    state: State,
    mutant: Option<Mutant>,
}

impl Process for Saga {
    type Request = Request;
    type Indication = Indication;
    type Message = Message;
    type Timer = Repeat;
    type Record = State;

    fn recover(&mut self, state: State) {
        self.state = state;
    }

    fn records(&self) -> Vec<State> {
        (self.state != State::Idle).then_some(self.state).into_iter().collect()
    }

    fn start(&mut self, out: &mut Out<Self>) {
        self.indicate_state(out);
        self.ask(out);
    }

    fn request(&mut self, request: Request, out: &mut Out<Self>) {
        let is_orchestrator = self.me == COORDINATOR;
        match request {
            _ if self.state != State::Idle => {}
            Request::Begin if is_orchestrator => {
                self.change(State::Forward(NodeId(1)), out);
                self.ask(out);
            }
            Request::Refuse if !is_orchestrator => self.change(State::Refusing, out),
            Request::Begin | Request::Refuse => {}
        }
    }

    fn message(&mut self, from: NodeId, message: Message, out: &mut Out<Self>) {
        match (message, self.state) {
            (Message::Saved, _) => self.indicate_state(out),
            // A service.
            (Message::Do, State::Idle) => self.change_and_answer(State::Done, from, out),
            (Message::Do, State::Undone) if self.mutant == Some(Mutant::DoAgain) => {
                self.change_and_answer(State::Done, from, out);
            }
            (Message::Undo, State::Done) => self.change_and_answer(State::Undone, from, out),
            // A copy of an earlier request: the first answer may have been lost.
            (Message::Do | Message::Undo, _) => self.answer(from, out),
            // The orchestrator. GS: the next step follows once the previous one is committed.
            (Message::Done, State::Forward(step)) if step == from => {
                self.change(self.next(step), out);
                self.ask(out);
            }
            // GS: a step that aborts is followed by the compensations of the earlier ones.
            (Message::Refused, State::Forward(step)) if step == from => {
                self.change(self.before(step), out);
                self.ask(out);
            }
            (Message::Undone, State::Back(step)) if step == from => {
                self.change(self.before(step), out);
                self.ask(out);
            }
            // A copy of an earlier answer.
            (Message::Done | Message::Refused | Message::Undone, _) => {}
        }
    }

    fn timer(&mut self, Repeat: Repeat, out: &mut Out<Self>) {
        if self.mutant != Some(Mutant::NeverRepeat) {
            self.ask(out);
        }
    }

    fn sends_early(&self, _: NodeId, message: &Message) -> bool {
        match self.mutant {
            Some(Mutant::EarlyDone) => matches!(message, Message::Done | Message::Saved),
            Some(Mutant::EarlyRequest) => matches!(message, Message::Do | Message::Undo),
            _ => false,
        }
    }
}

impl Saga {
    /// Returns node `me` of a saga with `n0` as the orchestrator and the services `n1` to
    /// `n(nodes-1)`. The orchestrator repeats requests without an answer after `repeat`.
    ///
    /// # Panics
    /// There is no service.
    pub fn new(me: NodeId, nodes: usize, repeat: Duration, mutant: Option<Mutant>) -> Saga {
        assert!(nodes > 1, "A saga needs a service.");
        Saga { me, last: NodeId(nodes as u16 - 1), repeat, state: State::Idle, mutant }
    }

    /// Returns the state of the orchestrator after this step is done.
    fn next(&self, step: NodeId) -> State {
        if step == self.last { State::Completed } else { State::Forward(NodeId(step.0 + 1)) }
    }

    /// Returns the state of the orchestrator after this step is refused or compensated.
    fn before(&self, step: NodeId) -> State {
        let is_first = step == NodeId(1) || self.mutant == Some(Mutant::NoCompensation);
        if is_first { State::Compensated } else { State::Back(NodeId(step.0 - 1)) }
    }

    /// Changes the state. The client learns of it once it is on disk: a node that forgot it would
    /// do the same again.
    fn change(&mut self, state: State, out: &mut Out<Self>) {
        self.state = state;
        out.save(state);
        out.send_durable(self.me, Message::Saved);
    }

    fn change_and_answer(&mut self, state: State, orchestrator: NodeId, out: &mut Out<Self>) {
        self.change(state, out);
        self.answer(orchestrator, out);
    }

    fn indicate_state(&self, out: &mut Out<Self>) {
        match self.state {
            State::Idle | State::Refusing | State::Forward(_) | State::Back(_) => {}
            State::Done => out.indicate(Indication::Done),
            State::Undone => out.indicate(Indication::Undone),
            State::Completed => out.indicate(Indication::Completed),
            State::Compensated => out.indicate(Indication::Compensated),
        }
    }

    /// Sends the request for the current step, and again until there is an answer. Durable, because
    /// the service acts on it: the orchestrator must continue from there.
    fn ask(&self, out: &mut Out<Self>) {
        let (step, request) = match self.state {
            State::Forward(step) => (step, Message::Do),
            State::Back(step) => (step, Message::Undo),
            State::Completed | State::Compensated => return out.cancel(Repeat),
            State::Idle | State::Refusing | State::Done | State::Undone => return,
        };
        out.send_durable(step, request);
        out.set(Repeat, self.repeat..self.repeat);
    }

    /// Answers a request with the state of this service. Durable, because the orchestrator relies
    /// on it.
    fn answer(&self, orchestrator: NodeId, out: &mut Out<Self>) {
        let message = match self.state {
            State::Done => Message::Done,
            State::Undone => Message::Undone,
            _ => Message::Refused,
        };
        out.send_durable(orchestrator, message);
    }
}

named! {
    /// A deliberate bug. Each variant breaks one rule of the protocol.
    pub enum Mutant {
        /// A late copy of a request does a step again that is undone.
        DoAgain,
        /// A service reports a step before it is on disk.
        EarlyDone,
        /// The orchestrator sends requests before its position is on disk.
        EarlyRequest,
        /// The orchestrator ends when a service refuses, without compensating earlier steps.
        NoCompensation,
        /// The orchestrator never repeats a request.
        NeverRepeat,
    }
}

impl Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Request::Begin => "begin",
            Request::Refuse => "refuse",
        })
    }
}

impl Display for Indication {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Indication::Done => "done",
            Indication::Undone => "undone",
            Indication::Completed => "completed",
            Indication::Compensated => "compensated",
        })
    }
}

impl Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // Variants without fields print as their names.
        fmt::Debug::fmt(self, f)
    }
}

impl Display for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            State::Idle => f.write_str("idle"),
            State::Refusing => f.write_str("refusing"),
            State::Done => f.write_str("done"),
            State::Undone => f.write_str("undone"),
            State::Forward(step) => write!(f, "at step {step}"),
            State::Back(step) => write!(f, "back at step {step}"),
            State::Completed => f.write_str("completed"),
            State::Compensated => f.write_str("compensated"),
        }
    }
}

impl Display for Repeat {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("repeat")
    }
}
