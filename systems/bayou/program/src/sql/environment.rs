//! What a write of format 7 reads besides the database: the time, the time zone and random values.
//!
//! The replica that accepts a write fixes them, and the write carries them to all others.

use std::collections::BTreeMap;
use std::time::{SystemTime, UNIX_EPOCH};

use aws_lc_rs::digest::{SHA256, digest};
use serde::{Deserialize, Serialize};

use super::value::Value;
use crate::error::{Error, Result};

/// The conversions between time zones that a write records. Each takes about 60 bytes. A redo that
/// needs a conversion which is not recorded fails.
const MAX_LOCAL_TIMES: usize = 50_000;

/// A function for dates, and its arguments.
pub type Call = (String, Vec<Value>);

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Environment {
    /// The time of the acceptance, in milliseconds since 1970.
    pub time: u64,
    seed: [u8; 16],
    /// The results of the calls that have used the author's time zone.
    local_times: BTreeMap<Call, Value>,
    /// Whether a trigger can fire while it runs.
    pub has_recursion: bool,
}

/// The place in a write from which SQL runs.
#[derive(Clone, Copy, Default)]
pub struct Position {
    /// The index of the statement in its alternative. A check or a premise has none.
    pub statement: Option<usize>,
    /// The functions for dates that must not read the environment, as bits. An index could store
    /// their results, and would not find its entries at another time.
    pub stored_dates: u8,
}

/// An environment while its write runs.
pub struct Running {
    pub environment: Environment,
    pub position: Position,
    /// Whether this replica is about to accept the write, so that its time zone counts.
    is_author: bool,
    /// The blocks of random bytes that the statement has used.
    blocks: u64,
}

impl Environment {
    /// Returns the environment of a write that is accepted now.
    pub fn now() -> Result<Environment> {
        let mut seed = [0; 16];
        aws_lc_rs::rand::fill(&mut seed).map_err(|_| Error::Failed("no random numbers".into()))?;
        Ok(Environment { time: now(), seed, local_times: BTreeMap::new(), has_recursion: true })
    }
}

impl Running {
    pub fn new(environment: Environment, is_author: bool) -> Running {
        Running { environment, position: Position::default(), is_author, blocks: 0 }
    }

    /// Begins a statement. Its random values do not depend on how many the others have used.
    pub fn begin(&mut self, position: Position) {
        self.position = position;
        self.blocks = 0;
    }

    /// Fills a buffer with the next random bytes: SHA-256 of the seed and a counter.
    pub fn fill(&mut self, bytes: &mut [u8]) {
        let statement = self.position.statement.map_or(u64::MAX, |index| index as u64);
        for chunk in bytes.chunks_mut(SHA256.output_len()) {
            let counter = [statement.to_le_bytes(), self.blocks.to_le_bytes()];
            let block = digest(&SHA256, &[&self.environment.seed, counter.as_flattened()].concat());
            chunk.copy_from_slice(&block.as_ref()[..chunk.len()]);
            self.blocks += 1;
        }
    }

    /// Returns the result that a call has in the author's time zone, if the write has recorded it.
    /// Only the author calls `compute`.
    pub fn local_time(
        &mut self,
        call: &Call,
        compute: impl FnOnce() -> rusqlite::Result<Value>,
    ) -> rusqlite::Result<Option<Value>> {
        let recorded = &mut self.environment.local_times;
        if self.is_author && recorded.len() < MAX_LOCAL_TIMES && !recorded.contains_key(call) {
            recorded.insert(call.clone(), compute()?);
        }
        Ok(recorded.get(call).cloned())
    }
}

/// Returns this machine's time, in milliseconds since 1970.
pub fn now() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |time| time.as_millis() as u64)
}
