//! A script on one key runs within one write of its coordinator, as a transaction does.
//!
//! Before it runs, its request counts as the most demanding one: see [`commands::script`]. What
//! depends on the single command is checked when the script calls that. A refusal stops the script,
//! and undoes its changes.

use core::hash::{Hash, Hasher};
use core::time::Duration;

use bytes::Bytes;
use dynamo_types::{Edit, Object, Reply, commands};

use super::outage::IncrementCheck;
use crate::connection::errors::explain;
use crate::request::Failure;

/// The time limits after which a node runs no more scripts until its next tick. With the last
/// script, a heartbeat is at most three ticks late. Others suspect the node after about ten.
const LIMITS_PER_TICK: u32 = 2;

const BUSY: &str = "BUSY Earlier scripts have taken too long, so this one has not run. Try again.";

/// Executes the words that follow the key in a [`commands::script`]. Only the coordinator calls it,
/// once, so it need not be deterministic.
#[derive(Clone, Copy, Debug)]
pub struct Engine(pub fn(words: &[Bytes], host: &mut Host<'_, '_>) -> Ending);

/// How a script has ended.
pub struct Ending {
    /// Its reply, which may be an error. With `Err`, it was stopped, and its writes are undone.
    pub result: Result<Reply, Reply>,
    /// The time that it has taken.
    pub duration: Duration,
}

/// The key of a script, as the engine sees it.
pub struct Host<'a, 'b> {
    edit: &'a mut Edit<'b>,
    runner: &'a Runner,
    /// The key before the script, if increments are checked.
    before: Option<Object>,
    may_write: bool,
    has_overwritten: bool,
}

/// Runs the commands of one request, and knows what its scripts may do.
pub(super) struct Runner {
    engine: Option<Engine>,
    time_limit: Duration,
    /// The time of all scripts since the last tick.
    pub spent: Duration,
    pub increments: Option<IncrementCheck>,
    /// Whether an increment without room for its subtotal is refused.
    pub needs_subtotals: bool,
    /// Whether a command has replaced the value and the expiry of the key.
    pub has_overwritten: bool,
}

impl Ending {
    /// Returns the ending with this result.
    pub fn new(result: Result<Reply, Reply>, duration: Duration) -> Ending {
        Ending { result, duration }
    }
}

impl Host<'_, '_> {
    /// Executes a command that names no other key. With `Err`, the engine must stop the script.
    pub fn call(&mut self, words: &[Bytes]) -> Result<Reply, Reply> {
        if !self.may_write && commands::writes(words) {
            return Err(commands::error("Write commands are not allowed from read-only scripts."));
        }
        let increments = self.runner.increments.zip(self.before.as_ref());
        if increments.is_some_and(|(check, before)| check.refuses(words, before))
            || self.runner.needs_subtotals && self.edit.lacks_room_for_subtotal(words)
        {
            return Err(explain(Failure::Unavailable));
        }
        self.has_overwritten |= commands::overwrites(words);
        Ok(commands::execute(words, self.edit))
    }

    /// Returns the time after which the engine must stop the script. The node does nothing else
    /// meanwhile.
    pub fn time_limit(&self) -> Duration {
        self.runner.time_limit
    }
}

impl Runner {
    /// Returns the runner of a node with this tick, whose scripts have spent some time in it.
    pub fn new(engine: Option<Engine>, tick: Duration, spent: Duration) -> Runner {
        Runner {
            engine,
            time_limit: tick,
            spent,
            increments: None,
            needs_subtotals: false,
            has_overwritten: false,
        }
    }

    /// Executes a command, which may be a script.
    pub fn execute(&mut self, words: &[Bytes], edit: &mut Edit<'_>) -> Reply {
        match self.engine {
            Some(engine) if commands::is_script(words) => self.run(engine, words, edit),
            _ => {
                self.has_overwritten |= commands::overwrites(words);
                commands::execute(words, edit)
            }
        }
    }

    fn run(&mut self, engine: Engine, words: &[Bytes], edit: &mut Edit<'_>) -> Reply {
        if self.spent >= LIMITS_PER_TICK * self.time_limit {
            return Reply::Error(BUSY.into());
        }
        let result = edit.attempt(|edit| {
            let before = self.increments.map(|_| edit.object().clone());
            let may_write = commands::is_writing_script(words);
            let mut host = Host { edit, runner: self, before, may_write, has_overwritten: false };
            let Ending { result, duration } = engine.0(&words[2..], &mut host);
            let has_overwritten = host.has_overwritten;
            self.spent += duration;
            self.has_overwritten |= has_overwritten && result.is_ok();
            result
        });
        result.unwrap_or_else(|error| error)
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
