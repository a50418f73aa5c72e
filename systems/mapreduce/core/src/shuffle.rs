//! The shuffle: which outputs of maps a reduce fetches, from where, and when it gives up.

use alloc::collections::VecDeque;
use alloc::string::String;
use alloc::vec::Vec;

use crate::Mutant;
use crate::names::AttemptId;

/// The number of connections in a row that must bring no map before the rest counts as lost.
const TRIES: u32 = 3;

/// The shuffle of one attempt of a reduce. `R` is what it holds of one map: its runs.
///
/// Each map of the assignment is either fetched or pending, and never both.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Shuffle<R> {
    /// The workers that have pending maps. The first one is being asked.
    sources: VecDeque<Source>,
    /// The number of maps of the job.
    maps: usize,
    fetched: Vec<(AttemptId, R)>,
    /// The connections to the first source that have failed in a row without a map.
    failures: u32,
    /// Whether the open connection has brought a map.
    has_advanced: bool,
    mutant: Option<Mutant>,
}

/// A worker that has outputs of maps.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Source {
    /// Its address.
    pub address: String,
    /// Whether it runs the reduce itself, which then reads the outputs in place.
    pub is_own: bool,
    /// Its pending maps, at least one. They arrive in this order.
    pub maps: VecDeque<AttemptId>,
}

/// What has become of the first pending map of a [`Source`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Outcome<R> {
    /// Its runs are on this worker's disk.
    Fetched(R),
    /// The source does not have it.
    Missing,
    /// Its bytes do not match their checksum.
    Damaged,
    /// The connection has failed, or could not be opened.
    Disconnected,
}

/// What the driver of a shuffle does after an [`Outcome`].
#[derive(Clone, PartialEq, Eq, Debug)]
#[must_use]
pub enum Next {
    /// Takes the next map from the same source, over the same connection.
    Continue,
    /// Closes the connection, and turns to [`Shuffle::source`].
    NextSource,
    /// Pauses, and asks the same source for its pending maps over a new connection.
    Retry,
    /// Ends the attempt, which lacks these maps.
    GiveUp(Vec<AttemptId>),
}

impl<R> Shuffle<R> {
    /// Begins the shuffle of a partition on the worker with the address `own`.
    pub fn new(
        partition: u32,
        sources: &[(String, Vec<AttemptId>)],
        own: &str,
        mutant: Option<Mutant>,
    ) -> Shuffle<R> {
        let mut queue = VecDeque::new();
        for (address, maps) in sources.iter().filter(|(_, maps)| !maps.is_empty()) {
            let maps = maps.iter().copied().collect();
            queue.push_back(Source { address: address.clone(), is_own: address == own, maps });
        }
        // Each reduce begins with another worker, so that they do not all wait for the same disk.
        queue.rotate_left(partition as usize % queue.len().max(1));
        Shuffle {
            maps: queue.iter().map(|source| source.maps.len()).sum(),
            sources: queue,
            fetched: Vec::new(),
            failures: 0,
            has_advanced: false,
            mutant,
        }
    }

    /// Returns the worker to fetch from, or `None` once all maps are fetched.
    pub fn source(&self) -> Option<&Source> {
        self.sources.front()
    }

    /// Records the outcome for the first pending map of the present source.
    ///
    /// # Panics
    /// No map is pending.
    pub fn record(&mut self, outcome: Outcome<R>) -> Next {
        let source = self.sources.front_mut().expect("An outcome belongs to a pending map.");
        let map = source.maps[0];
        match outcome {
            Outcome::Fetched(runs) => {
                self.fetched.push((map, runs));
                source.maps.pop_front();
                self.failures = 0;
                self.has_advanced = !source.maps.is_empty();
                if self.has_advanced {
                    return Next::Continue;
                }
                self.sources.pop_front();
                Next::NextSource
            }
            // A worker that lacks one output has restarted, and so lacks the others too.
            Outcome::Missing if !source.is_own => Next::GiveUp(source.maps.clone().into()),
            Outcome::Missing | Outcome::Damaged => Next::GiveUp([map].into()),
            Outcome::Disconnected => {
                if !core::mem::take(&mut self.has_advanced) {
                    self.failures += 1;
                }
                if self.failures == TRIES {
                    return Next::GiveUp(source.maps.clone().into());
                }
                if self.mutant == Some(Mutant::SkipsBrokenMap) && source.maps.len() > 1 {
                    source.maps.pop_front();
                    self.maps -= 1;
                }
                Next::Retry
            }
        }
    }

    /// Returns the runs in the order of their maps, which keeps the values of a key in the order of
    /// the input.
    ///
    /// # Panics
    /// A map is pending.
    pub fn into_runs(mut self) -> impl Iterator<Item = R> {
        assert_eq!(self.fetched.len(), self.maps, "A reduce reads one output of each map.");
        if self.mutant != Some(Mutant::MergesAsFetched) {
            self.fetched.sort_by_key(|(map, _)| *map);
        }
        self.fetched.into_iter().map(|(_, runs)| runs)
    }
}
