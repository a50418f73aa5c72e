//! Carries a step and its outcome through the port for peers, whose questions and answers are too
//! small for them. The command appends the step to a buffer of the node, runs it, and fetches the
//! outcome from that buffer.

use std::collections::VecDeque;
use std::sync::Mutex;

use bytes::Bytes;
use commands::system::Contact;
use node::peers::MAX_QUESTION;
use node::request_queue::lock;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use spanner_sql::{Database, Map};

use super::calls::{Call, Reply};
use super::facts::{DefaultIsolation, Facts};
use super::steps::{Failed, Outcome, Step};
use crate::scram::random;

/// The first byte of these questions. Those about members are JSON.
pub const QUESTION: u8 = 2;

/// The bytes of a buffer that one question or answer carries.
pub const SLICE: usize = MAX_QUESTION - 64;

/// The buffers that a node keeps. A further one replaces the oldest, whose step is then repeated.
const MAX_BUFFERS: usize = 4;

/// The greatest size of a step: a block, or the whole catalog.
const MAX_STEP_BYTES: usize = 256 << 20;

#[derive(Serialize, Deserialize)]
enum Question {
    /// Appends to a buffer that has this length.
    Append(u64, usize, Bytes),
    /// Replaces the step in a buffer with its outcome, and returns the first slice.
    Run(u64),
    /// Returns the slice at this offset. One that is not full is the last.
    Fetch(u64, usize),
    /// Like `Run`, for a call.
    Call(u64),
    /// Returns the [`Facts`] in one slice. A node of release 5 returns no slice.
    Facts,
}

/// The buffers of a node, each with the random number that its command has chosen.
#[derive(Default)]
pub struct Buffers(Mutex<VecDeque<(u64, Vec<u8>)>>);

/// Runs a step at a node.
pub fn ask(contact: &Contact, step: &Step) -> Outcome {
    exchange(contact, step, Question::Run)
}

/// Runs a call at a node.
pub fn call(contact: &Contact, call: &Call) -> Result<Reply, Failed> {
    exchange(contact, call, Question::Call)
}

/// Returns the facts that a node knows.
pub fn facts(contact: &Contact) -> Result<Facts, Failed> {
    match send(contact, &Question::Facts)? {
        Some(outcome) => postcard::from_bytes(&outcome).map_err(invalid)?,
        None => Ok(Facts::default()),
    }
}

fn send(contact: &Contact, question: &Question) -> Result<Option<Bytes>, Failed> {
    let bytes = postcard::serialize_with_flavor(question, vec![QUESTION]);
    let answer = contact.ask(&bytes.expect("A question has an encoding."));
    postcard::from_bytes(&answer.map_err(Failed::ForNow)?).map_err(invalid)
}

fn invalid<E>(_: E) -> Failed {
    Failed::ForGood("its answer is invalid. Use the same version of Synod".into())
}

fn exchange<T: DeserializeOwned>(
    contact: &Contact,
    request: &impl Serialize,
    run: fn(u64) -> Question,
) -> Result<T, Failed> {
    let ask = |question: Question| send(contact, &question)?.ok_or_else(no_room);
    let number = u64::from_ne_bytes(random());
    let request = postcard::to_vec(request).expect("A request has an encoding.");
    for (index, slice) in request.chunks(SLICE).enumerate() {
        ask(Question::Append(number, index * SLICE, Bytes::copy_from_slice(slice)))?;
    }
    let (mut outcome, mut question) = (Vec::new(), run(number));
    loop {
        let slice = ask(question)?;
        outcome.extend_from_slice(&slice);
        if slice.len() < SLICE {
            return postcard::from_bytes(&outcome).map_err(invalid)?;
        }
        question = Question::Fetch(number, outcome.len());
    }
}

fn no_room() -> Failed {
    Failed::ForNow("it has no room for the request".into())
}

impl Buffers {
    /// Answers a question, which is given without its first byte.
    pub async fn answer(
        &self,
        question: &[u8],
        map: &dyn Map,
        database: &Database,
        isolation: &DefaultIsolation,
    ) -> Vec<u8> {
        let slice = async {
            match postcard::from_bytes(question).ok()? {
                Question::Append(number, length, bytes) => {
                    let mut buffer = self.take(number).unwrap_or_default();
                    (buffer.len() == length && length < MAX_STEP_BYTES).then_some(())?;
                    buffer.extend_from_slice(&bytes);
                    self.keep(number, buffer);
                    Some(Bytes::new())
                }
                Question::Run(number) => {
                    let step: Step = postcard::from_bytes(&self.take(number)?).ok()?;
                    let outcome = step.run(map, database.begin()).await;
                    self.slice(number, postcard::to_vec(&outcome).ok()?, 0)
                }
                Question::Call(number) => {
                    let outcome = match self.take(number) {
                        Some(call) => {
                            postcard::from_bytes::<Call>(&call).ok()?.run(map, database).await
                        }
                        None => Err(no_room()),
                    };
                    self.slice(number, postcard::to_vec(&outcome).ok()?, 0)
                }
                Question::Facts => {
                    let lead = database.measure_clock_lead().await.map_err(Failed::from);
                    let facts = lead.map(|lead| Facts { lead, isolation: Some(isolation.clone()) });
                    postcard::to_vec(&facts).ok().map(Bytes::from)
                }
                Question::Fetch(number, offset) => self.slice(number, self.take(number)?, offset),
            }
        };
        postcard::to_vec(&slice.await).unwrap_or_default()
    }

    /// Returns a slice of a buffer, and keeps that if more may follow.
    pub fn slice(&self, number: u64, buffer: Vec<u8>, offset: usize) -> Option<Bytes> {
        let rest = buffer.get(offset..)?;
        let slice = Bytes::copy_from_slice(&rest[..rest.len().min(SLICE)]);
        if slice.len() == SLICE {
            self.keep(number, buffer);
        }
        Some(slice)
    }

    /// Removes a buffer.
    pub fn take(&self, number: u64) -> Option<Vec<u8>> {
        let mut buffers = lock(&self.0);
        let index = buffers.iter().position(|(other, _)| *other == number)?;
        buffers.remove(index).map(|(_, buffer)| buffer)
    }

    fn keep(&self, number: u64, buffer: Vec<u8>) {
        let mut buffers = lock(&self.0);
        buffers.push_front((number, buffer));
        buffers.truncate(MAX_BUFFERS);
    }
}
