//! The clients that use the protocol in a run.

use std::collections::VecDeque;

use model::{NodeId, NodeSet};
use monitors::InterfaceEvent;

use crate::plan::Plan;
use crate::schedule::Operation;

/// The result of checking the client history of a run.
#[derive(Clone, PartialEq, Eq, Debug)]
#[must_use]
pub enum HistoryVerdict {
    /// The history satisfies the guarantees to clients.
    Holds,
    /// The history violates a guarantee: what contradicts it, as a sentence.
    Violated(String),
    /// The history was too hard to check: how far the checker came, as a phrase. The protocol is
    /// not at fault. The limit must not depend on real time, so that a seed always has the same
    /// outcome.
    Undecided(String),
}

/// The clients of one run. Times are virtual, in nanoseconds.
///
/// Clients are part of the run, so they must be deterministic. Everything that they draw comes from
/// the plan's seed and the number of the current operation, never from the number of earlier
/// operations, so that shrinking can remove operations.
pub trait Clients<Request, Indication> {
    /// Returns the time of the next call to [`act`](Clients::act), if no event comes first.
    fn next(&self) -> Option<u64>;

    /// Returns the next request that is due, and its node. It is called again until it returns
    /// `None`. If [`next`](Clients::next) is then not in the future, the next call comes a
    /// millisecond later.
    fn act(&mut self, now: u64, up: NodeSet) -> Option<(NodeId, Request)>;

    /// Returns whether the clients need [`observe`](Clients::observe); runs are faster without it.
    fn listens(&self) -> bool {
        false
    }

    /// Handles an indication, a crash or a restart.
    fn observe(&mut self, now: u64, event: InterfaceEvent<Request, Indication>) {
        let _ = (now, event);
    }

    /// Reports that faults have healed and that the nodes of `core` are up. From now until the run
    /// ends, clients should keep sending requests, planned or not, because liveness is judged by
    /// the responses. [`act`](Clients::act) is not called in the last tenth of the settling span.
    ///
    /// If the [plan is quiet](Plan::quiet), clients make no new requests instead, and only complete
    /// what they have begun: a client in a critical section leaves it.
    fn healed(&mut self, now: u64, core: NodeSet) {
        let _ = (now, core);
    }

    /// Checks the history of the whole run, at its end.
    fn check_history(&self) -> HistoryVerdict {
        HistoryVerdict::Holds
    }

    /// Checks whether clients made progress, some time after faults healed.
    ///
    /// # Errors
    /// Returns which client made no progress, as a sentence.
    fn settled(&self) -> Result<(), String> {
        Ok(())
    }
}

/// Draws the request of an operation at a node, from the number of the operation in its run. Equal
/// arguments give equal requests.
pub type DrawRequest<'a, Request> = Box<dyn Fn(NodeId, u64) -> Option<Request> + 'a>;

/// The way in which clients use all protocols of one interface.
pub trait Workload<Request, Indication>: Send + Sync {
    /// Returns the clients of one run.
    fn clients<'a>(
        &self,
        plan: &Plan,
        draw: DrawRequest<'a, Request>,
    ) -> Box<dyn Clients<Request, Indication> + 'a>;

    /// Checks the events of a run that a story drives, as [Clients::check_history] does at the
    /// end of a simulated run. Only workloads whose clients check their history need it.
    fn check_history(
        &self,
        events: &[(u64, InterfaceEvent<Request, Indication>)],
    ) -> HistoryVerdict {
        let _ = events;
        HistoryVerdict::Holds
    }
}

/// A workload that sends requests at the planned times, without waiting for earlier ones. Each
/// operation sends its node the request that [`Subject::request`](crate::Subject::request) draws.
#[derive(Clone, Copy, Debug, Default)]
pub struct OpenLoop;

impl<Request: 'static, Indication> Workload<Request, Indication> for OpenLoop {
    fn clients<'a>(
        &self,
        plan: &Plan,
        draw: DrawRequest<'a, Request>,
    ) -> Box<dyn Clients<Request, Indication> + 'a> {
        Box::new(OpenClients {
            draw,
            nodes: plan.nodes,
            operations: plan.operations.iter().copied().collect(),
            probes: None,
            settle: plan.settle,
            is_quiet: plan.quiet,
        })
    }
}

/// The clients of [`OpenLoop`].
struct OpenClients<'a, Request> {
    draw: DrawRequest<'a, Request>,
    nodes: usize,
    operations: VecDeque<Operation>,
    /// The probes, once faults have healed.
    probes: Option<Probes>,
    settle: u64,
    is_quiet: bool,
}

/// Periodic requests to every node of the core, after faults have healed.
pub struct Probes {
    core: NodeSet,
    /// The nodes that have not received their request in this round.
    remaining: NodeSet,
    count: u64,
    next: u64,
    pause: u64,
}

impl Probes {
    /// The lower bound of the numbers of probes. Operations of a plan are numbered from 0 and stay
    /// far below it.
    pub const FIRST: u64 = 1 << 32;

    /// The number of rounds within the time in which liveness guarantees must hold.
    const ROUNDS: u64 = 20;

    /// Returns the probes from `now` on, the time at which faults heal; liveness guarantees must
    /// hold within `settle`.
    pub fn new(now: u64, core: NodeSet, settle: u64) -> Probes {
        let pause = (settle / Probes::ROUNDS).max(1);
        Probes { core, remaining: core, count: Probes::FIRST, next: now + pause, pause }
    }

    /// Returns the time of the next round.
    pub fn next(&self) -> u64 {
        self.next
    }

    /// Returns the node and the number of the next probe that is due, if any.
    pub fn due(&mut self, now: u64) -> Option<(NodeId, u64)> {
        if now < self.next {
            return None;
        }
        let Some(node) = self.remaining.iter().next() else {
            (self.remaining, self.next) = (self.core, now + self.pause);
            return None;
        };
        self.remaining.remove(node);
        self.count += 1;
        Some((node, self.count))
    }
}

impl<Request, Indication> Clients<Request, Indication> for OpenClients<'_, Request> {
    fn next(&self) -> Option<u64> {
        let operation = self.operations.front().map(|operation| operation.at);
        let probe = self.probes.as_ref().map(Probes::next);
        operation.into_iter().chain(probe).min()
    }

    fn act(&mut self, now: u64, up: NodeSet) -> Option<(NodeId, Request)> {
        while let Some(operation) = self.operations.pop_front_if(|next| next.at <= now) {
            let node = NodeId(operation.client % self.nodes as u16);
            if up.contains(node)
                && let Some(request) = (self.draw)(node, operation.count)
            {
                return Some((node, request));
            }
        }
        while let Some((node, count)) = self.probes.as_mut()?.due(now) {
            if let Some(request) = (self.draw)(node, count) {
                return Some((node, request));
            }
        }
        None
    }

    fn healed(&mut self, now: u64, core: NodeSet) {
        match self.is_quiet {
            true => self.operations.clear(),
            false => self.probes = Some(Probes::new(now, core, self.settle)),
        }
    }
}
