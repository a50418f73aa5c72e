//! Counts the responses of this process by operation and outcome.
//!
//! A front end counts a request where it ends the request's span, because only it knows what its
//! protocol's errors mean. Unlike spans, the counts are not sampled. Counting takes no lock.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};

/// The most operations that are told apart. Redis has about 400 commands and subcommands.
const SLOTS: usize = 1024;

/// The slots in which an operation may be, from that of its hash on.
const MAX_PROBES: usize = 32;

/// The name of the operations that have found no slot, or that a front end does not know.
pub const OTHER: &str = "other";

static TABLE: [Slot; SLOTS] = [const { Slot::new() }; SLOTS];
static OVERFLOW: Slot = Slot::new();
static IS_LEADERLESS: AtomicBool = AtomicBool::new(false);

/// How a request has ended.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Outcome {
    /// It has succeeded.
    Ok,
    /// A healthy server would answer it with the same error: it is malformed, not permitted, in
    /// conflict with another request, or about something that does not exist.
    Rejected,
    /// The server could not serve it, for lack of a quorum, of time or of room.
    Failed,
}

/// The responses to one operation.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Tally {
    /// Its name.
    pub operation: &'static str,
    counts: [u64; Outcome::ALL.len()],
}

struct Slot {
    operation: OnceLock<Box<str>>,
    counts: [AtomicU64; Outcome::ALL.len()],
}

impl Outcome {
    /// All outcomes.
    pub const ALL: [Outcome; 3] = [Outcome::Ok, Outcome::Rejected, Outcome::Failed];

    /// Returns the outcome of a response of HTTP.
    pub fn of_http(status: u16) -> Outcome {
        match status {
            429 | 500 | 502.. => Outcome::Failed,
            400.. => Outcome::Rejected,
            _ => Outcome::Ok,
        }
    }

    /// Returns the outcome of a call of gRPC with this status code.
    pub fn of_grpc(code: i32) -> Outcome {
        const UNKNOWN: i32 = 2;
        const DEADLINE_EXCEEDED: i32 = 4;
        const RESOURCE_EXHAUSTED: i32 = 8;
        const INTERNAL: i32 = 13;
        const UNAVAILABLE: i32 = 14;
        const DATA_LOSS: i32 = 15;
        match code {
            0 => Outcome::Ok,
            UNKNOWN | DEADLINE_EXCEEDED | RESOURCE_EXHAUSTED => Outcome::Failed,
            INTERNAL | UNAVAILABLE | DATA_LOSS => Outcome::Failed,
            _ => Outcome::Rejected,
        }
    }

    /// Returns the outcome of a request that its client has given up, in a system with a leader.
    /// It has this one if it may have waited for another client, which needs a leader.
    pub fn unless_leaderless(self) -> Outcome {
        if IS_LEADERLESS.load(Relaxed) { Outcome::Failed } else { self }
    }

    /// Returns its label in metrics.
    pub fn name(self) -> &'static str {
        match self {
            Outcome::Ok => "ok",
            Outcome::Rejected => "rejected",
            Outcome::Failed => "failed",
        }
    }
}

impl Tally {
    /// Returns the number of responses with an outcome.
    pub fn of(&self, outcome: Outcome) -> u64 {
        self.counts[outcome as usize]
    }
}

impl Slot {
    const fn new() -> Slot {
        let counts = [const { AtomicU64::new(0) }; Outcome::ALL.len()];
        Slot { operation: OnceLock::new(), counts }
    }
}

/// Counts a response. The name becomes a label of the metrics, so it must not be a client's text.
pub fn count(operation: &str, outcome: Outcome) {
    let hash = operation.bytes().fold(0, |hash: usize, byte| hash.wrapping_mul(31) ^ byte as usize);
    let mut slots = (0..MAX_PROBES).map(|step| &TABLE[hash.wrapping_add(step) % SLOTS]);
    let is_own = |slot: &&Slot| **slot.operation.get_or_init(|| operation.into()) == *operation;
    let slot = if operation == OTHER { None } else { slots.find(is_own) };
    slot.unwrap_or(&OVERFLOW).counts[outcome as usize].fetch_add(1, Relaxed);
}

/// Notes whether the node of this process lacks a leader; see [`Outcome::unless_leaderless`].
pub fn set_leaderless(is_leaderless: bool) {
    IS_LEADERLESS.store(is_leaderless, Relaxed);
}

/// Returns the counts of all operations so far. [`OTHER`] is always among them.
pub fn tallies() -> Vec<Tally> {
    let tally = |operation, slot: &Slot| Tally {
        operation,
        counts: slot.counts.each_ref().map(|count| count.load(Relaxed)),
    };
    let named = TABLE.iter().filter_map(|slot| Some(tally(&**slot.operation.get()?, slot)));
    named.chain([tally(OTHER, &OVERFLOW)]).collect()
}
