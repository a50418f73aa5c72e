//! The workers of a cluster, as a part of its replicated state.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt::{self, Display};

use model::NodeId;
use serde::{Deserialize, Serialize};
use served::{FIRST_WORKER, MAX_WORKERS, is_worker};

use crate::{Machine, Member, MemberError};

/// The numbers that workers can get. The highest number of all belongs to no node.
const NUMBERS: u16 = u16::MAX - FIRST_WORKER.0;

/// The numbers that a survivor leaves out, because the others may have given them out.
const SKIPPED_NUMBERS: u16 = 1024;

/// The bytes of the names and URLs in a page. As JSON, it fits into an answer at a peer port.
const PAGE_BYTES: usize = 16 << 10;

/// The bytes that an entry takes in a page besides its name and its URLs.
const ENTRY_BYTES: usize = 100;

/// A machine whose state includes a [`Registry`].
pub trait HasWorkers: Machine {
    /// Whether a worker stays registered after its lease has expired, because it holds data.
    const KEEPS_EXPIRED: bool;

    /// Returns the workers.
    fn workers(&self) -> &Registry;

    /// Returns the command that calls [`Registry::apply`].
    fn worker_command(change: WorkerChange) -> Self::Command;

    /// Returns whether this is such a command.
    fn is_worker_command(command: &Self::Command) -> bool;

    /// Returns the query that calls [`Registry::page`].
    fn worker_query(first: NodeId) -> Self::Query;

    /// Returns the reply of the registry to such a command or query.
    fn worker_reply(reply: Self::Reply) -> Option<WorkerReply>;
}

/// The workers. Clones share their entries until they change.
///
/// Invariant: each registered or removed worker has an allocated number, and none is both.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(from = "Entries", into = "Entries")]
pub struct Registry(Arc<Entries>);

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
struct Entries {
    /// How many numbers were given out.
    allocated: u16,
    workers: BTreeMap<NodeId, Registration>,
    removed: BTreeSet<NodeId>,
}

/// A registered worker.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Registration {
    /// Its name and its URLs.
    pub member: Member,
    /// Whether its lease has expired.
    pub is_expired: bool,
}

/// A change of the registry.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum WorkerChange {
    /// Gives out a number. It registers nothing, so a lost reply leaves no trace.
    Allocate,
    /// Registers a worker, moves it, or ends its expiry.
    Publish(NodeId, Member),
    /// Notes that the lease of a worker has expired.
    Expire(NodeId),
    /// Drops the registration of a worker, which may return.
    Forget(NodeId),
    /// Removes a worker for good.
    Remove(NodeId),
}

/// A reply of the registry.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum WorkerReply {
    /// The number of the worker that a change concerns.
    Changed(Result<NodeId, MemberError>),
    /// Some workers, and the first one of the next page.
    Page(Vec<(NodeId, Registration)>, Option<NodeId>),
}

impl Registry {
    /// Returns whether no number was ever given out. Earlier versions can read such a state.
    pub fn is_unused(&self) -> bool {
        self.0.allocated == 0
    }

    /// Returns the registered workers in the order of their numbers.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = (NodeId, &Registration)> + Clone {
        self.0.workers.iter().map(|(node, it)| (*node, it))
    }

    /// Returns a registered worker.
    pub fn get(&self, node: NodeId) -> Option<&Registration> {
        self.0.workers.get(&node)
    }

    /// Returns the removed workers in ascending order.
    pub fn removed(&self) -> impl ExactSizeIterator<Item = NodeId> {
        self.0.removed.iter().copied()
    }

    /// Returns whether a worker has its number from this registry, and was not removed.
    pub fn admits(&self, node: NodeId) -> bool {
        is_worker(node)
            && node.0 - FIRST_WORKER.0 < self.0.allocated
            && !self.0.removed.contains(&node)
    }

    /// Returns the workers from this number on, as far as they fit into a page.
    pub fn page(&self, first: NodeId) -> WorkerReply {
        let (mut page, mut bytes) = (Vec::new(), 0);
        for (node, registration) in self.0.workers.range(first..) {
            if bytes >= PAGE_BYTES {
                return WorkerReply::Page(page, Some(*node));
            }
            bytes += weight(&registration.member);
            page.push((*node, registration.clone()));
        }
        WorkerReply::Page(page, None)
    }

    /// Executes a change.
    pub fn apply(&mut self, change: WorkerChange) -> WorkerReply {
        WorkerReply::Changed(self.change(change))
    }

    /// Prepares the registry of a survivor; see [`Machine::skip_lost_history`].
    pub fn skip_lost_history(&mut self) {
        if !self.is_unused() {
            let allocated = &mut Arc::make_mut(&mut self.0).allocated;
            *allocated = (*allocated + SKIPPED_NUMBERS).min(NUMBERS);
        }
    }

    fn change(&mut self, change: WorkerChange) -> Result<NodeId, MemberError> {
        let is_full = self.0.workers.len() >= MAX_WORKERS;
        match change {
            WorkerChange::Allocate if is_full || self.0.allocated == NUMBERS => {
                Err(MemberError::TooMany)
            }
            WorkerChange::Allocate => {
                let number = NodeId(FIRST_WORKER.0 + self.0.allocated);
                Arc::make_mut(&mut self.0).allocated += 1;
                Ok(number)
            }
            WorkerChange::Publish(node, _) if is_full && self.get(node).is_none() => {
                Err(MemberError::TooMany)
            }
            WorkerChange::Publish(node, member) => {
                let registration = Registration { member, is_expired: false };
                self.entries_for(node)?.workers.insert(node, registration);
                Ok(node)
            }
            WorkerChange::Expire(node) => {
                self.entries_for(node)?.workers.entry(node).and_modify(|it| it.is_expired = true);
                Ok(node)
            }
            WorkerChange::Forget(node) => {
                self.entries_for(node)?.workers.remove(&node);
                Ok(node)
            }
            WorkerChange::Remove(node) => {
                let entries = self.entries_for(node)?;
                entries.workers.remove(&node);
                entries.removed.insert(node);
                Ok(node)
            }
        }
    }

    fn entries_for(&mut self, node: NodeId) -> Result<&mut Entries, MemberError> {
        if self.admits(node) { Ok(Arc::make_mut(&mut self.0)) } else { Err(MemberError::NotFound) }
    }
}

fn weight(member: &Member) -> usize {
    let urls = member.peers.iter().chain(&member.clients).map(String::len);
    ENTRY_BYTES + member.name.len() + urls.sum::<usize>()
}

impl From<Entries> for Registry {
    fn from(entries: Entries) -> Registry {
        Registry(Arc::new(entries))
    }
}

impl From<Registry> for Entries {
    fn from(registry: Registry) -> Entries {
        Arc::unwrap_or_clone(registry.0)
    }
}

impl Display for WorkerChange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            WorkerChange::Allocate => f.write_str("number a worker"),
            WorkerChange::Publish(node, _) => write!(f, "register {node}"),
            WorkerChange::Expire(node) => write!(f, "expire {node}"),
            WorkerChange::Forget(node) => write!(f, "forget {node}"),
            WorkerChange::Remove(node) => write!(f, "remove worker {node}"),
        }
    }
}

impl Display for WorkerReply {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            WorkerReply::Changed(Ok(node)) => write!(f, "worker {node}"),
            WorkerReply::Changed(Err(error)) => error.fmt(f),
            WorkerReply::Page(workers, _) => write!(f, "{} workers", workers.len()),
        }
    }
}
