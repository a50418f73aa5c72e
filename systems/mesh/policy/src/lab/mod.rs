//! The exhibit `sidecar`: a service with a few workers calls two others through its proxy.
//!
//! n0 is the service `front`. Each of its requests needs a worker, which waits for one call: to
//! `catalog`, which is n1, or to `reviews`, whose instances are the other nodes. The proxy of n0 is
//! the [`Upstream`](crate::Upstream) that is served. An instance treats each request in one of four
//! ways. It is slow while its messages are in flight.

mod checks;
mod connections;
mod costs;
mod exhibit;
mod front;
mod interface;
mod monitor;

use ::exhibit::{Entry, exhibit};
use model::{Never, NodeId, Out, Process};

use crate::Outcome;
use front::Front;
use interface::{Indication, Message, Request, Timeout};

/// The entry of `sidecar`.
pub const SIDECAR: Entry = exhibit::<Node>();

/// What an instance may do with a request. A story chooses by the index.
const BEHAVIOURS: [Outcome; 4] =
    [Outcome::Success, Outcome::Unavailable, Outcome::Unsent, Outcome::Stale];

/// The only behaviour during an outage.
const OUTAGE: &[Outcome] = &[Outcome::Unavailable];

/// A node of the exhibit.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Node {
    /// Only n0 has it. An instance has no state.
    front: Option<Front>,
    /// The behaviours that an instance shows.
    behaviours: &'static [Outcome],
}

impl Process for Node {
    type Request = Request;
    type Indication = Indication;
    type Message = Message;
    type Timer = Timeout;
    type Record = Never;

    fn request(&mut self, request: Request, out: &mut Out<Self>) {
        if let Some(front) = &mut self.front {
            front.request(request, out);
        }
    }

    fn message(&mut self, from: NodeId, message: Message, out: &mut Out<Self>) {
        match (message, &mut self.front) {
            (Message::Call { id, attempt, is_idempotent, meets_close: true }, None) => {
                if !is_idempotent {
                    out.indicate(Indication::Raced(id));
                }
                out.send(from, Message::Reply { id, attempt, outcome: Outcome::Stale });
            }
            (Message::Call { id, attempt, is_idempotent, .. }, None) => {
                let outcome = self.behaviours[out.choose(self.behaviours.len() as u32) as usize];
                if outcome != Outcome::Unsent && !is_idempotent {
                    out.indicate(Indication::Executed(id));
                }
                out.send(from, Message::Reply { id, attempt, outcome });
            }
            (Message::Reply { id, attempt, outcome }, Some(front)) => {
                front.reply(id, Some(attempt), outcome, out);
            }
            _ => {}
        }
    }

    fn timer(&mut self, Timeout(id): Timeout, out: &mut Out<Self>) {
        if let Some(front) = &mut self.front {
            front.reply(id, None, Outcome::TimedOut, out);
        }
    }
}
