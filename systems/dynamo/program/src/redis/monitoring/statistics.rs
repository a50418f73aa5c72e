//! What the clients of a node have done since its start, or since `CONFIG RESETSTAT`.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use dynamo_types::Reply;
use hdrhistogram::Histogram;
use node::responses::{self, Outcome};

use crate::redis::catalog::{self, Entry};

/// The most error codes that are counted apart. Scripts can invent any number.
const MAX_ERROR_CODES: usize = 128;
const MAX_CODE_BYTES: usize = 32;

/// The exact decimal digits of a latency, and the longest one in nanoseconds: 18 minutes.
const LATENCY_DIGITS: u8 = 2;
const MAX_LATENCY: u64 = 1 << 40;

/// The time between two samples. A rate covers one to two such periods.
const SAMPLE_PERIOD: Duration = Duration::from_secs(1);

/// The counts.
pub struct Statistics {
    pub connections: u64,
    pub totals: Totals,
    pub reads: u64,
    pub writes: u64,
    /// The keys for which a read has found something, and those for which it has found nothing.
    pub hits: u64,
    pub misses: u64,
    pub error_replies: u64,
    pub errors: BTreeMap<String, u64>,
    /// The largest size of the data at any sample.
    peak_bytes: u64,
    /// The process counts these since its start: its expired and its evicted keys at the reset.
    pub earlier_expired: u64,
    pub earlier_evicted: u64,
    /// The counts of each entry of the catalog.
    commands: Vec<Calls>,
    /// The last two samples, the older one first.
    samples: [(Instant, Totals); 2],
}

/// The counts of which `INFO` also shows rates.
#[derive(Clone, Copy, Default)]
pub struct Totals {
    pub commands: u64,
    pub input_bytes: u64,
    pub output_bytes: u64,
}

/// The counts of one command.
#[derive(Clone, Default)]
pub struct Calls {
    /// The number of those that have run, also with an error.
    pub count: u64,
    pub time: Duration,
    pub rejected: u64,
    pub failed: u64,
    /// Their durations in nanoseconds.
    pub latencies: Option<Histogram<u64>>,
}

impl Default for Statistics {
    fn default() -> Statistics {
        Statistics {
            connections: 0,
            totals: Totals::default(),
            reads: 0,
            writes: 0,
            hits: 0,
            misses: 0,
            error_replies: 0,
            errors: BTreeMap::new(),
            peak_bytes: 0,
            earlier_expired: 0,
            earlier_evicted: 0,
            commands: vec![Calls::default(); catalog::all().len()],
            samples: [(Instant::now(), Totals::default()); 2],
        }
    }
}

impl Statistics {
    /// Counts a command that has run.
    pub fn count_call(&mut self, entry: &Entry, reply: &Reply, time: Duration, is_tracked: bool) {
        self.totals.commands += 1;
        let calls = &mut self.commands[entry.id];
        calls.count += 1;
        calls.time += time;
        calls.failed += u64::from(reply.is_error());
        if is_tracked {
            let new = || Histogram::new(LATENCY_DIGITS).expect("The precision is valid.");
            let nanos = time.as_nanos().min(MAX_LATENCY.into()) as u64;
            let recorded = calls.latencies.get_or_insert_with(new).record(nanos);
            recorded.expect("The histogram grows as needed.");
        }
        self.count_error(reply);
        responses::count(&entry.name, outcome(reply));
    }

    /// Counts a command that was refused before it ran.
    pub fn count_rejection(&mut self, entry: Option<&Entry>, error: &Reply) {
        if let Some(entry) = entry {
            self.commands[entry.id].rejected += 1;
        }
        self.count_error(error);
        responses::count(entry.map_or(responses::OTHER, |entry| &entry.name), outcome(error));
    }

    /// Counts the hits and misses that the reply to a read of `keys` keys shows.
    pub fn count_lookups(&mut self, name: &str, keys: usize, reply: &Reply) {
        let keys = keys as u64;
        let found = match (name, reply) {
            (_, Reply::Error(_)) => return,
            ("mget", Reply::Array(values)) => {
                values.iter().filter(|value| **value != Reply::Null).count() as u64
            }
            ("exists" | "touch", Reply::Integer(count)) => *count as u64,
            ("ttl" | "pttl" | "expiretime" | "pexpiretime", Reply::Integer(-2))
            | ("hlen" | "llen" | "scard" | "zcard", Reply::Integer(0))
            | (_, Reply::Null | Reply::NullArray) => 0,
            ("type", Reply::Status(kind)) if kind == "none" => 0,
            (_, Reply::Array(items) | Reply::Set(items)) if items.is_empty() => 0,
            (_, Reply::Map(pairs) | Reply::Pairs(pairs)) if pairs.is_empty() => 0,
            _ => keys,
        };
        self.hits += found;
        self.misses += keys.saturating_sub(found);
    }

    /// Notes the size of the data, and returns the largest so far.
    pub fn note_size(&mut self, bytes: u64) -> u64 {
        self.peak_bytes = self.peak_bytes.max(bytes);
        self.peak_bytes
    }

    /// Takes a sample if one is due, given the size of the data.
    pub fn sample(&mut self, now: Instant, bytes: u64) {
        self.note_size(bytes);
        if now - self.samples[1].0 >= SAMPLE_PERIOD {
            self.samples = [self.samples[1], (now, self.totals)];
        }
    }

    /// Returns by how much a count has recently risen in a second.
    pub fn rate(&self, count: fn(&Totals) -> u64) -> f64 {
        let (time, earlier) = &self.samples[0];
        let seconds = time.elapsed().max(SAMPLE_PERIOD).as_secs_f64();
        (count(&self.totals) - count(earlier)) as f64 / seconds
    }

    /// Iterates over the commands that clients have sent.
    pub fn commands(&self) -> impl Iterator<Item = (&'static Entry, &Calls)> {
        catalog::all().iter().zip(&self.commands).filter(|(_, it)| it.count + it.rejected > 0)
    }

    fn count_error(&mut self, reply: &Reply) {
        let Reply::Error(text) = reply else { return };
        self.error_replies += 1;
        let word = text.split(' ').next().unwrap_or_default();
        let is_code = (1..=MAX_CODE_BYTES).contains(&word.len())
            && word.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
        let code = if is_code { word } else { "ERR" };
        if self.errors.len() < MAX_ERROR_CODES || self.errors.contains_key(code) {
            *self.errors.entry(code.into()).or_default() += 1;
        }
    }
}

fn outcome(reply: &Reply) -> Outcome {
    const FAILURES: [&str; 4] = ["NOREPLICAS ", "TRYAGAIN ", "UNKNOWN ", "OOM "];
    match reply {
        Reply::Error(text) if FAILURES.iter().any(|code| text.starts_with(code)) => Outcome::Failed,
        Reply::Error(_) => Outcome::Rejected,
        _ => Outcome::Ok,
    }
}
