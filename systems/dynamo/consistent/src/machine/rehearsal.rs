//! The leader runs the queue on a clone of the state, to learn what its scripts write.

use alloc::sync::Arc;
use alloc::vec::Vec;
use core::time::Duration;

use dynamo_types::Reply;

use super::entry::{Entry, Performance};
use super::execution::{Invocation, State};
use super::interface::Command;
use super::scripts::Engine;

/// The time of the performances after which a rehearsal ends, so that the clients of the first
/// scripts get their replies.
const ENOUGH_TIME: Duration = Duration::from_millis(20);

/// The time in the queue after which a script does not run. Its client has stopped waiting, and
/// without this limit a few endless scripts would hold up all writes for minutes.
const MAX_DELAY: Duration = Duration::from_secs(7);

const TOO_LATE: &str = "BUSY Earlier scripts have taken too long, so this one has not run.";

/// A clone of the state with its queue. Any thread can run it.
#[derive(Debug)]
pub struct Rehearsal {
    state: State,
    first: u64,
    queue: Vec<Arc<Entry>>,
    engine: Engine,
    /// The milliseconds since 1970 at its start.
    began: u64,
}

/// How far a rehearsal has come.
#[derive(Default)]
struct Progress {
    time: Duration,
    bytes: usize,
    /// Whether a script was stopped halfway, so that the clone is of no further use.
    is_spoilt: bool,
}

impl Rehearsal {
    pub(super) fn new(
        state: State,
        first: u64,
        queue: Vec<Arc<Entry>>,
        engine: Engine,
        began: u64,
    ) -> Rehearsal {
        assert!(queue.first().is_some_and(|it| it.has_script()), "A queue begins with a script.");
        Rehearsal { state, first, queue, engine, began }
    }

    /// Runs the first entries, and returns the command that lets all replicas do the same.
    pub fn run(self) -> Command {
        let Rehearsal { mut state, first, queue, engine, began } = self;
        let enough_bytes = state.keyspace.limits.rehearsed_bytes;
        let mut progress = Progress::default();
        let mut performances = Vec::new();
        for (ticket, entry) in (first..).zip(&queue) {
            let waited = Duration::from_millis(began.saturating_sub(entry.stamp.now));
            let mut own = Vec::new();
            state.execute(ticket, entry, |state, invocation| {
                let may_end = !own.is_empty() && !invocation.is_in_transaction;
                if progress.is_spoilt || may_end && progress.is_enough(enough_bytes) {
                    return None;
                }
                let performance = progress.perform(engine, state, invocation, waited);
                let reply = performance.reply.clone();
                own.push(performance);
                Some(reply)
            });
            performances.push(own);
            if progress.is_spoilt || progress.is_enough(enough_bytes) {
                break;
            }
        }
        Command::Rehearsed { first, performances }
    }
}

impl Progress {
    fn is_enough(&self, bytes: usize) -> bool {
        self.time >= ENOUGH_TIME || self.bytes >= bytes
    }

    fn perform(
        &mut self,
        engine: Engine,
        state: &mut State,
        invocation: Invocation<'_>,
        waited: Duration,
    ) -> Performance {
        if waited + self.time > MAX_DELAY {
            return Performance { effects: Vec::new(), reply: Reply::Error(TOO_LATE.into()) };
        }
        let (result, duration) = engine.perform(state, invocation, self.bytes);
        self.time += duration;
        self.is_spoilt = result.is_err();
        let performance = result.unwrap_or_else(|reply| Performance { effects: Vec::new(), reply });
        self.bytes += performance.bytes();
        performance
    }
}
