//! Which keys a cache gives up when it is full: the policies of Redis, and its measures of use.
//!
//! A node evicts the least valuable eighth of a random sample, and so needs no order of all keys.

use alloc::vec::Vec;
use core::fmt::{self, Display};

use bytes::Bytes;
use model::{Fingerprint, Random};
use serde::{Deserialize, Serialize};

use crate::commands::{find, integer, is};

/// The keys that a sample has for each victim.
const KEYS_PER_VICTIM: usize = 8;

/// The sizes of a sample. The largest takes about a millisecond, and yields 1,024 victims.
const MIN_SAMPLE: usize = 64;
const MAX_SAMPLE: usize = 8_192;

/// Eviction begins this far below the limit, and ends twice as far below it. So one round frees
/// many keys, and the next writes have room meanwhile.
const MAX_HEADROOM: u64 = 256 << 10;
const HEADROOM_SHARE: u64 = 64;

/// The frequency of a new key, which must not be the first victim.
const NEW_FREQUENCY: u8 = 5;

/// The uses that a frequency needs to grow by one, for each step above that of a new key. A million
/// uses then reach the highest frequency. Redis has the same default.
const USES_PER_STEP: u64 = 10;

/// The milliseconds without a use in which a frequency falls by one.
const DECAY_MILLIS: u64 = 60_000;

/// The commands that look at a key without using it.
const INSPECTIONS: &[&str] =
    &["exists", "type", "ttl", "pttl", "expiretime", "pexpiretime", "object", "memory"];

/// What a node does when its data reaches the limit.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub enum Policy {
    /// It refuses the commands that add data.
    #[default]
    NoEviction,
    /// It evicts any keys.
    AllKeys(Criterion),
    /// It evicts only keys that have an expiry.
    Volatile(Criterion),
}

/// Which keys are evicted first.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Criterion {
    /// Those that were used least recently.
    Recency,
    /// Those that are used least often.
    Frequency,
    /// Any.
    Chance,
    /// Those that expire first.
    Expiry,
}

/// The millisecond of the last use of a key, and in the low byte a logarithm of its frequency.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Usage(u64);

/// Keys that may be evicted. `K` names one.
pub struct Sample<K> {
    candidates: Vec<Candidate<K>>,
    wanted: usize,
}

/// A key in a sample.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub struct Candidate<K> {
    /// The result of [`Policy::merit`].
    pub merit: u64,
    /// The key.
    pub key: K,
    /// The memory that its eviction frees.
    pub bytes: usize,
}

impl Policy {
    /// All policies, with their names in Redis.
    pub const ALL: [(&str, Policy); 8] = [
        ("noeviction", Policy::NoEviction),
        ("allkeys-lru", Policy::AllKeys(Criterion::Recency)),
        ("allkeys-lfu", Policy::AllKeys(Criterion::Frequency)),
        ("allkeys-random", Policy::AllKeys(Criterion::Chance)),
        ("volatile-lru", Policy::Volatile(Criterion::Recency)),
        ("volatile-lfu", Policy::Volatile(Criterion::Frequency)),
        ("volatile-random", Policy::Volatile(Criterion::Chance)),
        ("volatile-ttl", Policy::Volatile(Criterion::Expiry)),
    ];

    /// Returns the policy with a name.
    pub fn named(name: &str) -> Option<Policy> {
        Policy::ALL.into_iter().find(|(known, _)| *known == name).map(|(_, policy)| policy)
    }

    /// Returns its criterion, if it evicts.
    pub fn criterion(self) -> Option<Criterion> {
        match self {
            Policy::NoEviction => None,
            Policy::AllKeys(criterion) | Policy::Volatile(criterion) => Some(criterion),
        }
    }

    /// Returns whether reads count for it.
    pub fn tracks_usage(self) -> bool {
        matches!(self.criterion(), Some(Criterion::Recency | Criterion::Frequency))
    }

    /// Returns how much a key deserves to stay, at a time in milliseconds since 1970. `hash` is
    /// that of its name.
    pub fn merit(self, hash: u64, usage: Usage, expiry: Option<u64>, now: u64) -> u64 {
        match self.criterion() {
            Some(Criterion::Recency) => usage.time(),
            Some(Criterion::Frequency) => u64::from(usage.frequency(now)) << 56 | usage.time(),
            Some(Criterion::Expiry) => expiry.unwrap_or(u64::MAX),
            Some(Criterion::Chance) | None => Fingerprint::of(&(hash, now)),
        }
    }

    /// Returns the bytes to evict from data of a size.
    pub fn excess(self, size: u64, limit: u64) -> u64 {
        let headroom = (limit / HEADROOM_SHARE).min(MAX_HEADROOM);
        if self == Policy::NoEviction || size < limit - headroom {
            return 0;
        }
        size - (limit - 2 * headroom)
    }
}

impl Usage {
    /// Returns the usage of a key that is created at a time in milliseconds since 1970.
    pub fn new(now: u64) -> Usage {
        Usage::of(now, NEW_FREQUENCY)
    }

    /// Returns the usage that [`Usage::to_bits`] has encoded.
    pub fn from_bits(bits: u64) -> Usage {
        Usage(bits)
    }

    /// Returns it as one number.
    pub fn to_bits(self) -> u64 {
        self.0
    }

    /// Returns the usage that the options of a `RESTORE` ask for, if these words are one.
    pub fn restored(words: &[Bytes], now: u64) -> Option<Usage> {
        if !is(words.first()?, "restore") {
            return None;
        }
        let value = |name| {
            let option = words.get(4..)?.windows(2).rfind(|it| is(&it[0], name))?;
            u64::try_from(integer(&option[1]).ok()?).ok()
        };
        let idle_millis = value("idletime").unwrap_or(0).saturating_mul(1_000);
        let frequency = value("freq").and_then(|it| it.try_into().ok()).unwrap_or(NEW_FREQUENCY);
        Some(Usage::of(now.saturating_sub(idle_millis), frequency))
    }

    /// Returns the usage after further uses. `seed` decides whether they raise the frequency.
    #[must_use]
    pub fn after(self, uses: u16, now: u64, seed: u64) -> Usage {
        if self == Usage::default() {
            return Usage::new(now);
        }
        let mut frequency = self.frequency(now);
        let mut random = Random::new(Fingerprint::of(&(seed, self.0)));
        for _ in 0..uses {
            let steps = u64::from(frequency.saturating_sub(NEW_FREQUENCY));
            if random.chance(1, steps * USES_PER_STEP + 1) {
                frequency = frequency.saturating_add(1);
            }
        }
        Usage::of(now, frequency)
    }

    /// Returns the milliseconds since its last use.
    pub fn idle_millis(self, now: u64) -> u64 {
        now.saturating_sub(self.time())
    }

    /// Returns what `OBJECT FREQ` shows.
    pub fn frequency(self, now: u64) -> u8 {
        let decay = u8::try_from(self.idle_millis(now) / DECAY_MILLIS).unwrap_or(u8::MAX);
        (self.0 as u8).saturating_sub(decay)
    }

    fn of(time: u64, frequency: u8) -> Usage {
        Usage(time << 8 | u64::from(frequency))
    }

    fn time(self) -> u64 {
        self.0 >> 8
    }
}

impl<K: Ord> Sample<K> {
    /// Begins a sample that should free some bytes, if keys have an average size.
    pub fn new(excess: u64, key_bytes: u64) -> Sample<K> {
        let victims = usize::try_from(excess.div_ceil(key_bytes.max(1))).unwrap_or(usize::MAX);
        let wanted = victims.saturating_mul(KEYS_PER_VICTIM).clamp(MIN_SAMPLE, MAX_SAMPLE);
        Sample { candidates: Vec::new(), wanted }
    }

    /// Returns the number of keys that it should get.
    pub fn wanted(&self) -> usize {
        self.wanted
    }

    /// Adds a key, which it may have already.
    pub fn add(&mut self, candidate: Candidate<K>) {
        self.candidates.push(candidate);
    }

    /// Returns the keys to evict. They free the excess, unless that would take keys of merit.
    pub fn into_victims(self, excess: u64) -> Vec<Candidate<K>> {
        let mut candidates = self.candidates;
        candidates.sort_unstable();
        candidates.dedup();
        let mut freed = 0;
        let mut count = 0;
        while count < candidates.len().div_ceil(KEYS_PER_VICTIM) && freed < excess {
            freed += candidates[count].bytes as u64;
            count += 1;
        }
        candidates.truncate(count);
        candidates
    }
}

/// Returns whether a command counts as a use of its keys.
pub fn is_use(words: &[Bytes]) -> bool {
    words.first().is_some_and(|first| !INSPECTIONS.iter().any(|name| is(first, name)))
}

/// Iterates over the keys that a command uses.
pub fn used_keys(words: &[Bytes]) -> impl Iterator<Item = &Bytes> {
    let command = if is_use(words) { find(&words[0]) } else { None };
    command.into_iter().flat_map(|command| command.keys_of(words))
}

impl Display for Policy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let named = Policy::ALL.into_iter().find(|(_, policy)| policy == self);
        f.write_str(named.map_or("allkeys-ttl", |(name, _)| name))
    }
}
