//! The choice of the node of GFS for a request, and the retries of a request.
//!
//! All gateways send the requests for a file to the same node, its *home*. That node keeps them in
//! order, so a gateway sees the unstable writes of one that has just been killed.

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::ops::Range;
use core::time::Duration;

use gfs_names::FileId;

/// The times of retries. The default is what a gateway is served with.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Timing {
    /// The time for which a request is repeated. Linux repeats a call after the same time.
    pub patience: Duration,
    /// The silence after which an attempt has failed. A node fails a command after 7 s.
    pub timeout: Duration,
    /// The time for which a node that has failed is asked last.
    pub suspicion: Duration,
    /// The longest pause after every node has failed once. It doubles with each round.
    pub first_pause: Duration,
    /// The longest pause after any round.
    pub longest_pause: Duration,
}

/// What a gateway knows about the nodes of GFS, which have the same order at every gateway.
///
/// All times are those of one monotonic clock.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Router {
    timing: Timing,
    /// The time at which each node has failed, unless it has answered since.
    failures: Vec<Option<Duration>>,
}

/// The attempts of one request. It asks the nodes in rounds.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Route {
    file: FileId,
    began: Duration,
    phase: Phase,
    /// Whether every node has failed it once. Until then it does not give up, because the nodes
    /// that are silent could take all its time.
    has_asked_all: bool,
    next_pause: Duration,
}

/// The next step of a request that has no last reply.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Step {
    /// It goes to the node with this index.
    Ask(usize),
    /// It waits for a random time in this range, so that gateways do not return together.
    Pause(Range<Duration>),
    /// It ends with [`Response::Failed`](crate::Response::Failed).
    GiveUp,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
enum Phase {
    BeforeRound,
    /// These nodes remain in the round.
    Asking(VecDeque<usize>),
}

impl Default for Timing {
    fn default() -> Timing {
        Timing {
            patience: Duration::from_secs(60),
            timeout: Duration::from_secs(15),
            suspicion: Duration::from_secs(5),
            first_pause: Duration::from_millis(20),
            longest_pause: Duration::from_millis(500),
        }
    }
}

impl Router {
    /// Creates a router for a number of nodes.
    ///
    /// # Panics
    /// There is no node.
    pub fn new(nodes: usize, timing: Timing) -> Router {
        assert!(nodes > 0, "A gateway needs a node of GFS.");
        Router { timing, failures: alloc::vec![None; nodes] }
    }

    /// Begins a request for a file.
    pub fn begin(&self, file: FileId, now: Duration) -> Route {
        let next_pause = self.timing.first_pause;
        Route { file, began: now, phase: Phase::BeforeRound, has_asked_all: false, next_pause }
    }

    /// Returns the step of a request that begins, has failed at a node, or has paused.
    pub fn next(&self, route: &mut Route, now: Duration) -> Step {
        if matches!(&route.phase, Phase::Asking(remaining) if remaining.is_empty()) {
            route.has_asked_all = true;
        }
        if route.has_asked_all && now.saturating_sub(route.began) >= self.timing.patience {
            return Step::GiveUp;
        }
        let Phase::Asking(remaining) = &mut route.phase else {
            route.phase = Phase::Asking(self.order(route.file, now));
            return self.next(route, now);
        };
        if let Some(node) = remaining.pop_front() {
            return Step::Ask(node);
        }
        let pause = route.next_pause.min(self.timing.longest_pause);
        route.next_pause = 2 * pause;
        route.phase = Phase::BeforeRound;
        Step::Pause(pause / 2..pause)
    }

    /// Notes that a node has sent the last reply to a request.
    pub fn note_success(&mut self, node: usize) {
        self.failures[node] = None;
    }

    /// Notes that an attempt has ended without its last reply.
    pub fn note_failure(&mut self, node: usize, now: Duration) {
        self.failures[node] = Some(now);
    }

    /// Returns the nodes from the home of a file on, with the suspected ones last.
    fn order(&self, file: FileId, now: Duration) -> VecDeque<usize> {
        let mut order = Vec::from_iter(0..self.failures.len());
        order.rotate_left(home(file, self.failures.len()));
        let is_recent = |failure: Duration| now.saturating_sub(failure) < self.timing.suspicion;
        order.sort_by_key(|node| self.failures[*node].is_some_and(is_recent));
        order.into()
    }
}

/// Returns the index of a file's home among a number of nodes.
pub(crate) fn home(file: FileId, nodes: usize) -> usize {
    (file % nodes as u64) as usize
}
