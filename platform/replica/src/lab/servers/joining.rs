//! Carries out the steps of a joiner on a simulated server.

use std::collections::BTreeMap;
use std::mem;
use std::time::Duration;

use model::{NodeId, Out};

use super::application::Application;
use super::disk::address_in;
use super::interface::{Indication, Packet, ServerProcess, Timer};
use crate::joiner::{Answer, Inquiry, Joiner, Place, Question, Record, Refusal, Response, Step};

/// The time limit of a question. It is shorter than that of a real node, so that many calls take
/// effect after the joiner has given them up.
const TIMEOUT: Duration = Duration::from_millis(700);

/// A joiner, and the answers to its current question.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct Joining {
    pub joiner: Joiner,
    /// The number of the question, while one is open. It is random, so that the answer to a
    /// question from before a crash is ignored.
    question: Option<u32>,
    /// The addresses that were asked, with their responses so far.
    responses: BTreeMap<NodeId, Option<Response>>,
}

/// What a server must do for its joiner.
pub(super) enum Outcome {
    /// Nothing, until a packet arrives or the timer fires.
    Waiting,
    Write(Record),
    Start(Place),
    Refuse(Refusal),
}

impl Joining {
    pub fn new(joiner: Joiner) -> Joining {
        Joining { joiner, question: None, responses: BTreeMap::new() }
    }

    /// Begins the joiner's current step.
    pub fn begin_step<A: Application>(&mut self, out: &mut Out<impl ServerProcess<A>>) -> Outcome {
        let (urls, inquiry) = match self.joiner.step().clone() {
            Step::Write(record) => return Outcome::Write(record),
            Step::Start(place) => return Outcome::Start(place),
            Step::Refuse(refusal) => return Outcome::Refuse(refusal),
            Step::Wait(time) => {
                out.set(Timer::Joiner, time..time);
                return Outcome::Waiting;
            }
            Step::Ask(Question::Call { contact, call }) => {
                (vec![contact], Inquiry::Call { cluster: None, call })
            }
            Step::Ask(Question::Probe { member, .. }) => (member.peers, Inquiry::Identity),
            Step::Ask(Question::Rosters(urls)) => (urls, Inquiry::Roster),
        };
        let id = *self.question.insert(out.choose(u32::MAX));
        for address in urls.iter().filter_map(|url| address_in(url)) {
            self.responses.insert(address, None);
            // A crash that makes the server forget this is harmless: a new joiner asks again.
            out.send(address, Packet::Ask(id, inquiry.clone()));
        }
        out.indicate(Indication::Asks);
        out.set(Timer::Joiner, TIMEOUT..TIMEOUT);
        Outcome::Waiting
    }

    /// Takes a response, and ends the step if it is the last one.
    pub fn receive<A: Application>(
        &mut self,
        id: u32,
        from: NodeId,
        response: Response,
        out: &mut Out<impl ServerProcess<A>>,
    ) -> Outcome {
        if self.question != Some(id) {
            return Outcome::Waiting;
        }
        self.responses.insert(from, Some(response));
        if self.responses.values().any(Option::is_none) {
            return Outcome::Waiting;
        }
        out.cancel(Timer::Joiner);
        self.end_step(out)
    }

    /// Ends a pause, or a question with the responses so far.
    pub fn end_step<A: Application>(&mut self, out: &mut Out<impl ServerProcess<A>>) -> Outcome {
        let responses = mem::take(&mut self.responses);
        self.question = None;
        let response = |url: &String| responses.get(&address_in(url)?)?.clone();
        let failure = |response| match response {
            Some(Response::Failed(reason)) => reason,
            _ => "no answer".to_string(),
        };
        let roster = |url: &String| match response(url) {
            Some(Response::Roster(roster)) => Ok(roster),
            other => Err(failure(other)),
        };
        let answer = match self.joiner.step() {
            Step::Ask(Question::Call { contact, .. }) => match response(contact) {
                Some(Response::Members(listing)) => Answer::Members(listing),
                other => Answer::Failed(failure(other)),
            },
            Step::Ask(Question::Probe { cluster, node, member }) => {
                let identity = |url| match response(url)? {
                    Response::Identity { cluster, node, .. } => Some((cluster, node)),
                    _ => None,
                };
                let mut identities = member.peers.iter().filter_map(identity);
                Answer::Running(identities.any(|it| it == (*cluster, *node)))
            }
            Step::Ask(Question::Rosters(urls)) => {
                Answer::Rosters(urls.iter().map(roster).collect())
            }
            _ => Answer::Done,
        };
        self.advance(answer, out)
    }

    /// Passes the result of a step to the joiner, and begins its next one.
    pub fn advance<A: Application>(
        &mut self,
        answer: Answer,
        out: &mut Out<impl ServerProcess<A>>,
    ) -> Outcome {
        self.joiner.advance(answer, out.now());
        self.begin_step(out)
    }
}
