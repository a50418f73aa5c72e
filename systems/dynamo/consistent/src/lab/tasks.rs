//! The tasks of clients, and the steps of which they consist.

use bytes::Bytes;
use dynamo_types::Reply;
use model::{NodeId, Random};
use simulator::timed::MILLIS;

use super::commands::{FIELD_WRITES, READS, Vocabulary, WRITES, action};
use super::history::{Completion, JOURNAL_DATABASE, Request};
use super::reference::Key;
use super::subscribers::CHANNEL;
use crate::{Action, Batch, Call, Outcome, Watch};

/// The usual limit for the time between two steps: about a round trip.
pub const STEP_PAUSE: u64 = 12 * MILLIS;

/// The size of an element of which three fill more than one part of a state.
const LARGE_BYTES: usize = 150 << 10;

/// What a client does next.
pub enum Step {
    /// It draws a new task.
    Begin,
    /// It sends a batch to any node.
    Send(Request, Task),
    /// It makes a call outside the history at this node.
    Call(NodeId, Task, Call),
    /// It waits at a node, after a pop at this position with this number of writes.
    Wait { node: NodeId, key: Key, position: usize, since: u64 },
}

/// The purpose of a call, which decides the next step.
pub enum Task {
    Single,
    /// It takes the lock, and releases it.
    Lock,
    /// It watches this key, and sends a transaction.
    Watch(Key),
    /// It pops from this list, and waits if that is empty.
    Pop(Key),
    /// It waits for this list, which was empty at this position.
    Wait(Key, usize),
    /// It reads a stream as a consumer, outside the history.
    Consume,
    /// It adds data although a disk is nearly full, outside the history.
    Overfill,
    /// It has so many commands of all kinds, outside the history.
    Mixed(usize),
    /// It watches the position of a follower, and then repeats some writes of a Redis.
    Follow,
    /// It reads, and then captures the state for a backup that has come so far.
    Backup(Option<u64>),
    /// It is not in the history.
    Unchecked,
}

/// A call without a response.
pub struct Pending {
    pub node: NodeId,
    pub task: Task,
    /// The number of its step.
    pub count: u64,
    pub time: u64,
    /// The position that replies of its node had shown before it.
    pub passed: usize,
}

/// Checks that a batch for a full disk has added nothing, and has not been told otherwise.
pub fn check_refused(id: u64, outcome: &Outcome) -> Result<(), String> {
    let is_refused = match outcome {
        Outcome::Aborted(reply) => reply.is_error(),
        Outcome::Done { replies, .. } => {
            replies[0].is_error() && replies.get(1).is_none_or(|it| *it == Reply::Integer(0))
        }
    };
    if is_refused { Ok(()) } else { Err(format!("#{id} adds data to a full disk: {outcome}.")) }
}

/// Draws the first batch of a task.
pub fn draw(words: &mut Vocabulary<'_>) -> (Request, Task) {
    let database = u8::from(words.random.chance(1, 16));
    let single = |line: String| Request { database, lines: vec![line], ..Request::default() };
    match words.random.below(40) {
        0 => (single(words.draw(&["flushdb", "swapdb 0 1", "swapdb 0 1"])), Task::Single),
        1..5 => (single(words.draw(&["set lock V nx px T"])), Task::Lock),
        5..9 => {
            let name = words.draw(&["K", "K", "K", "h"]);
            (single(format!("watch {name}")), Task::Watch((database, name)))
        }
        9..12 => {
            let name = words.draw(&["L"]);
            (single(format!("lpop {name}")), Task::Pop((database, name)))
        }
        12 => {
            // No key expires between two commands of a batch.
            let lines = ["get lock", "set lock V nx px T", "get lock"].map(|it| words.draw(&[it]));
            (Request { database, lines: lines.into(), ..Request::default() }, Task::Single)
        }
        13..22 => (several(database, &[READS], words), Task::Single),
        22..26 => (single(format!("publish {CHANNEL} {}", words.draw(&["V"]))), Task::Single),
        26..30 => (single(words.draw(FIELD_WRITES)), Task::Single),
        _ => (several(database, &[READS, WRITES, WRITES], words), Task::Single),
    }
}

/// Draws a pipeline or a transaction with these kinds of commands.
fn several(database: u8, kinds: &[&[&str]], words: &mut Vocabulary<'_>) -> Request {
    let count = 1 + words.random.below(4);
    let forms = kinds.concat();
    let lines = (0..count).map(|_| words.draw(&forms)).collect();
    Request { database, lines, is_transaction: words.random.chance(1, 3), watches: Vec::new() }
}

/// Returns the step that follows a batch whose outcome has this number of writes.
pub fn continue_task(
    call: &Pending,
    completion: &Completion,
    writes: u64,
    words: &mut Vocabulary<'_>,
) -> Option<Step> {
    let position = completion.position;
    match (&call.task, completion.replies.first()?) {
        (Task::Lock, Reply::Status(_)) if words.random.chance(2, 3) => {
            let lines = vec![words.draw(&["unlock lock V"])];
            Some(Step::Send(Request { lines, ..Request::default() }, Task::Single))
        }
        (Task::Watch((database, name)), Reply::Integer(version)) => {
            let watch = Watch::new(*database, name.clone().into(), *version as u64, writes);
            let mut request = several(*database, &[READS, WRITES], words);
            request.is_transaction = true;
            request.watches.push((watch, position));
            Some(Step::Send(request, Task::Single))
        }
        (Task::Pop(key), Reply::Null) => {
            Some(Step::Wait { node: call.node, key: key.clone(), position, since: writes })
        }
        _ => None,
    }
}

pub fn pop(key: Key) -> Step {
    let lines = vec![format!("lpop {}", key.1)];
    Step::Send(Request { database: key.0, lines, ..Request::default() }, Task::Pop(key))
}

/// Returns the batch with one command of each form, outside the databases of the model.
pub fn pipeline(forms: &[&str], words: &mut Vocabulary<'_>) -> Batch {
    let actions = forms.iter().map(|form| action(&words.draw(&[form])));
    Batch::new(JOURNAL_DATABASE, actions.collect())
}

/// Returns the call that makes a list too large for one part of a state.
pub fn large_write() -> Call {
    let element = Bytes::from(vec![b'x'; LARGE_BYTES]);
    let words = vec!["rpush".into(), "large".into(), element.clone(), element.clone(), element];
    Call::Execute(Batch::new(JOURNAL_DATABASE, vec![Action::Command(words)]))
}

/// Draws the time until the next step of a client.
pub fn pause(random: &mut Random) -> u64 {
    let limit = if random.chance(1, 4) { 40 * STEP_PAUSE } else { STEP_PAUSE };
    random.below(limit)
}
