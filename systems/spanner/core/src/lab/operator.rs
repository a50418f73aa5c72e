//! The operator, who adds members and learners, removes them, and loses their disks.

use std::collections::VecDeque;

use model::{NodeId, NodeSet, Random};
use simulator::timed::{MILLIS, SECONDS};

use super::interface::{Action, Members, Request};
use super::script::Id;

/// The number of the operator's first request. Those of clients stay far below it.
const FIRST_ID: Id = 1_000_000;

/// The time after which a request without a response is repeated.
const TIMEOUT: u64 = SECONDS;

/// The same for a transaction. It follows the last crash, so it ends by itself, and a copy would
/// only wait for its locks.
const TRANSACTION_TIMEOUT: u64 = 600 * SECONDS;

/// The time after which a request that has failed is repeated.
const PAUSE: u64 = 100 * MILLIS;

/// The fewest members of which one may be lost.
const REDUNDANT: usize = 3;

/// Runs one procedure at a time, and repeats each of its requests until it succeeds.
pub(super) struct Operator {
    servers: u16,
    /// The members once the procedure has ended.
    pub(super) members: Members,
    /// The requests that are left, each with the members that can take it.
    tasks: VecDeque<(Members, Action)>,
    /// The attempts of the first task.
    attempts: std::ops::Range<Id>,
    due: u64,
}

impl Operator {
    pub(super) fn new(servers: u16, members: Members) -> Operator {
        Operator { servers, members, tasks: VecDeque::new(), attempts: FIRST_ID..FIRST_ID, due: 0 }
    }

    /// Returns the server of a member.
    pub(super) fn address_of(&self, member: u16) -> NodeId {
        NodeId(member % self.servers)
    }

    /// Returns the request that is left to do first.
    pub(super) fn task(&self) -> Option<&Action> {
        self.tasks.front().map(|(_, action)| action)
    }

    pub(super) fn next(&self) -> Option<u64> {
        self.task().map(|_| self.due)
    }

    /// Begins a procedure, unless one is in progress.
    pub(super) fn begin(&mut self, random: &mut Random) {
        if !self.tasks.is_empty() {
            return;
        }
        let (can_grow, can_shrink) =
            (self.members.len() < self.servers.into(), self.members.len() >= REDUNDANT);
        if can_shrink && (!can_grow || random.chance(1, 2)) {
            self.shrink(random.chance(1, 2));
            if self.members.len() < REDUNDANT || random.chance(1, 2) {
                self.grow(random.chance(1, 3));
            }
        } else if can_grow {
            self.grow(random.chance(1, 3));
        }
    }

    /// Adds a request that some member must answer after the others.
    pub(super) fn then(&mut self, members: Members, action: Action) {
        self.tasks.push_back((members, action));
    }

    /// Gives up all requests that are left.
    pub(super) fn give_up(&mut self) {
        self.tasks.clear();
        self.attempts.start = self.attempts.end;
    }

    /// Gives up the transactions that are left.
    pub(super) fn drop_audits(&mut self) {
        if matches!(self.task(), Some(Action::Run(_))) {
            self.attempts.start = self.attempts.end;
            self.due = 0;
        }
        self.tasks.retain(|(_, action)| !matches!(action, Action::Run(_)));
    }

    /// Returns whether all members run on these servers.
    pub(super) fn has_all_in(&self, servers: NodeSet) -> bool {
        self.members.clone().all(|member| servers.contains(self.address_of(member)))
    }

    /// Returns whether more than half of the members run on these servers.
    pub(super) fn has_majority_in(&self, servers: NodeSet) -> bool {
        let inside = self.members.clone().filter(|it| servers.contains(self.address_of(*it)));
        2 * inside.count() > self.members.len()
    }

    pub(super) fn act(&mut self, now: u64, up: NodeSet) -> Option<(NodeId, Request)> {
        let (members, action) = self.tasks.front().filter(|_| self.due <= now)?;
        let id = self.attempts.end;
        self.attempts.end += 1;
        let node = self.address_of(members.start + (id % members.len() as u64) as u16);
        let timeout = if matches!(action, Action::Run(_)) { TRANSACTION_TIMEOUT } else { TIMEOUT };
        self.due = now + if up.contains(node) { timeout } else { PAUSE };
        up.contains(node).then(|| (node, Request { id, action: action.clone() }))
    }

    pub(super) fn observe(&mut self, now: u64, id: Id, has_succeeded: bool) {
        if self.attempts.contains(&id) && has_succeeded {
            self.tasks.pop_front();
            (self.attempts.start, self.due) = (self.attempts.end, now);
        } else if id + 1 == self.attempts.end {
            self.due = self.due.min(now + PAUSE);
        }
    }

    /// Adds a member. A learner must first see that the others have kept all votes and replicas.
    fn grow(&mut self, is_learner: bool) {
        let (old, new) = (self.members.clone(), self.members.end);
        self.members.end += 1;
        let add = if is_learner { Action::AddLearner } else { Action::Add };
        self.then(old.clone(), add(NodeId(new)));
        self.then(new..new + 1, Action::Join(self.members.clone()));
        if is_learner {
            self.then(new..new + 1, Action::Inspect(old.clone()));
            self.then(old, Action::Promote(NodeId(new)));
        }
    }

    /// Removes the oldest member. The cluster tolerates one loss, so every member must first see
    /// that the last one was repaired.
    fn shrink(&mut self, loses_disk: bool) {
        let (all, old) = (self.members.clone(), self.members.start);
        self.members.start += 1;
        all.clone().for_each(|member| self.then(member..member + 1, Action::Inspect(all.clone())));
        if loses_disk {
            self.then(old..old + 1, Action::Wipe);
        }
        self.then(self.members.clone(), Action::Remove(NodeId(old)));
        if !loses_disk {
            self.then(old..old + 1, Action::Wipe);
        }
    }
}
