//! What an engine of scripts gets, and what it returns.

use alloc::vec::Vec;
use core::hash::{Hash, Hasher};
use core::time::Duration;

use bytes::Bytes;
use dynamo_types::commands::{NOT_UPGRADED, grows, needs_upgrade};
use dynamo_types::{Reply, Tree};

use super::entry::{Effect, Performance};
use super::execution::{Invocation, State};
use crate::batch::Words;
use crate::keyspace::{self, is_read};

const TOO_LARGE: &str = "TOOLARGE The writes and the reply of a script have at most 48 MiB. \
    Nothing has changed.";

/// Executes the words of an [`Action::Script`](crate::Action::Script) with the rights of its user.
/// Only the leader calls it, on a clone of the state, so it need not be deterministic.
#[derive(Clone, Copy, Debug)]
pub struct Engine(pub fn(words: &[Bytes], rights: &Bytes, host: &mut Host<'_>) -> Ending);

/// How a script has ended.
pub struct Ending {
    /// Its reply, which may be an error. With `Err`, it was stopped, and its writes are dropped.
    pub result: Result<Reply, Reply>,
    /// The time that it has taken.
    pub duration: Duration,
}

/// The keys and the stored scripts, as one script sees them.
pub struct Host<'a> {
    state: &'a mut State,
    database: u8,
    seed: u64,
    refusal: Option<Reply>,
    /// The growth of the keys before its batch.
    grown: u64,
    has_written: bool,
    effects: Vec<Effect>,
    /// The size of the effects, and of the earlier performances of its batch.
    bytes: usize,
}

impl Ending {
    /// Returns the ending with this result.
    pub fn new(result: Result<Reply, Reply>, duration: Duration) -> Ending {
        Ending { result, duration }
    }
}

impl Host<'_> {
    /// Executes a command. One that would block replies at once. As in Redis, only the first write
    /// can be refused for lack of room.
    pub fn call(&mut self, words: Words) -> Reply {
        if !self.state.keyspace.is_upgraded && needs_upgrade(&words) {
            return Reply::Error(NOT_UPGRADED.into());
        }
        if is_read(&words) {
            let keyspace = &self.state.keyspace;
            if keyspace.reports_misses() && !keyspace.misses(self.database, &words).is_empty() {
                return self.record(Effect::Command(self.database, words));
            }
            self.seed = self.seed.wrapping_add(1);
            return keyspace::write(
                &mut self.state.keyspace,
                &mut self.database,
                &words,
                self.seed,
            );
        }
        if let Some(refusal) = &self.refusal
            && !self.has_written
            && grows(&words)
        {
            return refusal.clone();
        }
        if let Err(error) = self.state.check_growth(self.grown, &words) {
            return error;
        }
        self.has_written = true;
        self.record(Effect::Command(self.database, words))
    }

    /// Returns the error for commands that add data, if there is no room.
    pub fn refusal(&self) -> Option<&Reply> {
        self.refusal.as_ref()
    }

    /// Lets the script add data although there is no room.
    pub fn allow_growth(&mut self) {
        self.refusal = None;
    }

    /// Returns the source of each stored script, by its digest.
    pub fn scripts(&self) -> &Tree<Bytes, Bytes> {
        &self.state.scripts
    }

    /// Stores a script.
    pub fn keep_script(&mut self, digest: Bytes, source: Bytes) {
        if self.scripts().get(&digest).is_none() {
            // A word shares its memory with others.
            self.record(Effect::Keep(digest, Bytes::copy_from_slice(&source)));
        }
    }

    /// Removes a stored script.
    pub fn forget_script(&mut self, digest: Bytes) {
        self.record(Effect::Forget(digest));
    }

    /// Removes all stored scripts.
    pub fn forget_scripts(&mut self) {
        self.record(Effect::ForgetAll);
    }

    fn record(&mut self, effect: Effect) -> Reply {
        self.bytes += effect.bytes();
        // Evictions of scripts are few, and the engine waits for them to make room.
        if self.bytes > self.state.keyspace.limits.effect_bytes
            && !matches!(effect, Effect::Forget(_))
        {
            return Reply::Error(TOO_LARGE.into());
        }
        let reply = self.state.apply(&effect);
        self.effects.push(effect);
        reply
    }
}

impl Engine {
    /// Runs a script after others of its batch, whose performances have `earlier_bytes`. Returns
    /// its duration too. After an error, `state` has a part of its writes, and must be dropped.
    pub(super) fn perform(
        self,
        state: &mut State,
        invocation: Invocation<'_>,
        earlier_bytes: usize,
    ) -> (Result<Performance, Reply>, Duration) {
        let Invocation { words, rights, database, seed, refusal, grown, .. } = invocation;
        let effects = Vec::new();
        let bytes = earlier_bytes;
        let mut host =
            Host { state, database, seed, refusal, grown, has_written: false, effects, bytes };
        let Ending { result, duration } = self.0(words, rights, &mut host);
        let result = match result {
            Ok(reply) if host.bytes + reply.bytes() > host.state.keyspace.limits.effect_bytes => {
                Err(Reply::Error(TOO_LARGE.into()))
            }
            Ok(reply) => Ok(Performance { effects: host.effects, reply }),
            Err(error) => Err(error),
        };
        (result, duration)
    }
}

// The address of a function says nothing about the state of a node.
impl PartialEq for Engine {
    fn eq(&self, _: &Engine) -> bool {
        true
    }
}

impl Eq for Engine {}

impl Hash for Engine {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}
