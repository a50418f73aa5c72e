//! Distributed shared memory by invalidation, IVY (Li and Hudak, "Memory Coherence in Shared
//! Virtual Memory Systems", 1989; cited as `LH`).
//!
//! Programs on several machines read and write one memory, which is divided into *pages*. A page
//! has either one copy that its node may write, or many copies that may only be read. An access to
//! a local copy needs no message. Any other access is a *page fault*, and fetches the page.
//!
//! The *owner* of a page is the node that wrote it last. The *manager* of the page knows the owner
//! and the *copy set*, the other nodes that may read. It handles one fault of the page at a time:
//! - for a read, it asks the owner to send a copy. The owner may only read from then on;
//! - for a write, it *invalidates* the copy set and waits for all replies. Then it asks the owner
//!   to give the page away, and the writer is the new owner.
//!
//! The node with the fault confirms that it has the page, and the manager turns to the next fault.
//! Without the confirmation, an invalidation could overtake the copy that it should delete.
//!
//! Why it is sequentially consistent: a write happens only while no other node has a copy, so all
//! copies have the last written value. Every access thus takes effect at the moment at which it
//! touches the local copy. That is even linearizability, which the monitor checks for the whole
//! memory. Linearizability implies sequential consistency.
//!
//! Cost: four messages for a read fault, and two more for each copy that a write fault invalidates.
//! Two nodes that write one page in turns move it every time, even if they use different variables
//! in it: *false sharing*.
//!
//! Model: asynchronous, perfect links in any order, no faults: a crash loses the only copy of a
//! page. So plain `send` is enough for every message. No quorum.
//!
//! This is the monitor-like manager of LH. One node manages all pages, or each node a fixed share.
//! Left out: the copy set at the owner, which saves the confirmation, and the dynamic manager with
//! its probable owners. A page holds one value here.

mod checks;
#[cfg(feature = "lab")]
pub(crate) mod exhibit;

use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;
use core::fmt::{self, Display};

use model::{Never, NodeId, NodeSet, Out, Process, Value, named};
use serde::{Deserialize, Serialize};

use super::Indication;

/// An access to the memory. A node ignores requests while it waits for a page.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the comment of a variant explains its fields")]
pub enum Request<V> {
    /// Reads a page.
    Read { page: u64 },
    /// Writes a value to a page.
    Write { page: u64, value: V },
}

named! {
    /// What a node may do with its copy of a page. A writer may read, too.
    pub enum Access {
        /// It may read.
        Read,
        /// It may read and write.
        Write,
    }
}

named! {
    /// Which node manages a page.
    pub enum Managers {
        /// `n0` manages all pages.
        Central,
        /// The number of the page, modulo the number of nodes, is that of its manager.
        Fixed,
    }
}

/// A message about one page.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the comment of a variant explains its fields")]
pub enum Message<V> {
    /// To the manager: the sender needs this access.
    Fault { page: u64, access: Access },
    /// To a node of the copy set: asks it to delete its copy.
    Invalidate { page: u64 },
    /// Replies to Invalidate.
    Invalidated { page: u64 },
    /// To the owner: asks it to send the page to a node that needs this access.
    Forward { page: u64, access: Access, to: NodeId },
    /// To the node with the fault: the content of the page.
    Page { page: u64, access: Access, value: Option<V> },
    /// To the manager: the page has arrived.
    Confirm { page: u64 },
}

/// The configuration of a node, which never changes.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Setup<V> {
    /// This node.
    pub me: NodeId,
    /// The number of nodes.
    pub nodes: usize,
    /// Which node manages a page.
    pub managers: Managers,
    /// The first owners of the pages, from page 0 on. Further pages begin at their managers.
    pub owners: Vec<NodeId>,
    /// The first values of the pages, from page 0 on. Further pages begin empty.
    pub values: Vec<V>,
    /// A deliberate bug, for testing the tools that must catch it.
    pub mutant: Option<Mutant>,
}

/// One node: a processor with its page table, and perhaps a manager.
///
/// Invariants: if a node may write a page, no other node has a copy. All copies of a page are
/// equal. A page that is missing in a map is in its first state.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Ivy<V> {
    setup: Setup<V>,
    /// The page table: `PTable` in LH.
    table: BTreeMap<u64, Option<Frame<V>>>,
    /// The pages that this node manages: `Info` in LH.
    directory: BTreeMap<u64, Sharing>,
    /// The access that waits for its page.
    pending: Option<Request<V>>,
}

/// A local copy of a page.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Frame<V> {
    access: Access,
    is_owner: bool,
    value: Option<V>,
}

/// What a manager knows about a page.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Sharing {
    owner: NodeId,
    /// The other nodes that have a copy, or will get one.
    copy_set: NodeSet,
    /// The faults in the order of their arrival. The first one holds the lock of the page.
    faults: VecDeque<(NodeId, Access)>,
}

impl<V: Value> Process for Ivy<V> {
    type Request = Request<V>;
    type Indication = Indication<V>;
    type Message = Message<V>;
    type Timer = Never;
    type Record = Never;

    fn request(&mut self, request: Request<V>, out: &mut Out<Self>) {
        if self.pending.is_none() {
            self.access(request, out);
        }
    }

    fn message(&mut self, from: NodeId, message: Message<V>, out: &mut Out<Self>) {
        match message {
            // LH, read server and write server, at the manager: lock the page.
            Message::Fault { page, access } => {
                let faults = &mut self.sharing(page).faults;
                faults.push_back((from, access));
                if faults.len() == 1 {
                    self.serve_fault(page, out);
                }
            }
            // LH, invalidate server.
            Message::Invalidate { page } => {
                self.table.insert(page, None);
                out.send(from, Message::Invalidated { page });
            }
            Message::Invalidated { page } => {
                let copy_set = &mut self.sharing(page).copy_set;
                if copy_set.remove(from) && copy_set.is_empty() {
                    self.forward(page, out);
                }
            }
            // LH, read server and write server, at the owner.
            Message::Forward { page, access, to } => self.send_page(page, access, to, out),
            // LH, read fault handler and write fault handler: receive the page, and confirm.
            Message::Page { page, access, value } => {
                let is_owner = access == Access::Write;
                self.table.insert(page, Some(Frame { access, is_owner, value }));
                if self.setup.mutant != Some(Mutant::NoConfirmation) {
                    out.send(self.setup.manager(page), Message::Confirm { page });
                }
                if let Some(request) = self.pending.take() {
                    self.access(request, out);
                }
            }
            Message::Confirm { page } => self.unlock(page, out),
        }
    }
}

impl<V: Value> Setup<V> {
    /// Returns the configuration of node `me` among `n0` to `n(nodes-1)`, with a central manager
    /// that owns all pages. They are empty.
    pub fn new(me: NodeId, nodes: usize) -> Setup<V> {
        let (owners, values) = (Vec::new(), Vec::new());
        Setup { me, nodes, managers: Managers::Central, owners, values, mutant: None }
    }

    fn manager(&self, page: u64) -> NodeId {
        match self.managers {
            Managers::Central => NodeId(0),
            Managers::Fixed => NodeId((page % self.nodes as u64) as u16),
        }
    }

    fn first_owner(&self, page: u64) -> NodeId {
        let given = usize::try_from(page).ok().and_then(|index| self.owners.get(index));
        given.copied().unwrap_or(self.manager(page))
    }

    fn first_frame(&self, page: u64) -> Option<Frame<V>> {
        let value = usize::try_from(page).ok().and_then(|index| self.values.get(index)).cloned();
        let is_owner = self.first_owner(page) == self.me;
        is_owner.then_some(Frame { access: Access::Write, is_owner, value })
    }
}

impl<V: Value> Ivy<V> {
    /// Creates a node. Its page table lists the first `pages` pages from the start, and any other
    /// page from its first use.
    pub fn new(setup: Setup<V>, pages: u64) -> Ivy<V> {
        let table = (0..pages).map(|page| (page, setup.first_frame(page))).collect();
        Ivy { setup, table, directory: BTreeMap::new(), pending: None }
    }

    fn frame(&mut self, page: u64) -> &mut Option<Frame<V>> {
        self.table.entry(page).or_insert_with(|| self.setup.first_frame(page))
    }

    fn sharing(&mut self, page: u64) -> &mut Sharing {
        let owner = self.setup.first_owner(page);
        let first = || Sharing { owner, copy_set: NodeSet::EMPTY, faults: VecDeque::new() };
        self.directory.entry(page).or_insert_with(first)
    }

    /// Accesses the local copy, or reports a fault to the manager (LH, fault handlers).
    fn access(&mut self, request: Request<V>, out: &mut Out<Self>) {
        let (page, access) = match request {
            Request::Read { page } => (page, Access::Read),
            Request::Write { page, .. } => (page, Access::Write),
        };
        let Some(frame) = self.frame(page).as_mut().filter(|frame| frame.access >= access) else {
            self.pending = Some(request);
            return out.send(self.setup.manager(page), Message::Fault { page, access });
        };
        match request {
            Request::Read { .. } => out.indicate(Indication::ReadReturns(frame.value.clone())),
            Request::Write { value, .. } => {
                frame.value = Some(value);
                out.indicate(Indication::WriteReturns);
            }
        }
    }

    /// Begins to serve the first fault of a page at its manager. A write must wait until all other
    /// copies but the owner's are gone.
    fn serve_fault(&mut self, page: u64, out: &mut Out<Self>) {
        let mutant = self.setup.mutant;
        let Sharing { copy_set, faults, .. } = self.sharing(page);
        let Some(&(node, access)) = faults.front() else { return };
        if access == Access::Read {
            copy_set.insert(node);
            return self.forward(page, out);
        }
        copy_set.remove(node);
        copy_set.iter().for_each(|reader| out.send(reader, Message::Invalidate { page }));
        if mutant == Some(Mutant::NoWait) {
            *copy_set = NodeSet::EMPTY;
        }
        if copy_set.is_empty() {
            self.forward(page, out);
        }
    }

    /// Passes the first fault of a page to its owner. A writer is the next owner.
    fn forward(&mut self, page: u64, out: &mut Out<Self>) {
        let Sharing { owner, faults, .. } = self.sharing(page);
        let Some(&(to, access)) = faults.front() else { return };
        out.send(*owner, Message::Forward { page, access, to });
        if access == Access::Write {
            *owner = to;
        }
        if self.setup.mutant == Some(Mutant::NoConfirmation) {
            self.unlock(page, out);
        }
    }

    fn unlock(&mut self, page: u64, out: &mut Out<Self>) {
        self.sharing(page).faults.pop_front();
        self.serve_fault(page, out);
    }

    /// Sends the owner's page. The owner keeps a copy for reading, unless the receiver will write.
    fn send_page(&mut self, page: u64, access: Access, to: NodeId, out: &mut Out<Self>) {
        let keeps_writing = self.setup.mutant == Some(Mutant::KeepWriting);
        let entry = self.frame(page);
        let Some(frame) = entry else { return };
        out.send(to, Message::Page { page, access, value: frame.value.clone() });
        match access {
            Access::Read if keeps_writing => {}
            Access::Read => frame.access = Access::Read,
            Access::Write => *entry = None,
        }
    }
}

named! {
    /// A deliberate bug. Each variant breaks one rule of the protocol.
    pub enum Mutant {
        /// A manager does not wait for the replies to its invalidations.
        NoWait,
        /// A manager turns to the next fault without a confirmation.
        NoConfirmation,
        /// An owner that has sent a copy may still write.
        KeepWriting,
    }
}

impl<V: Display> Display for Request<V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Request::Read { page } => write!(f, "read page {page}"),
            Request::Write { page, value } => write!(f, "write {value} to page {page}"),
        }
    }
}

impl<V: Display> Display for Message<V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Message::Fault { page, access } => write!(f, "Fault page={page} {access}"),
            Message::Invalidate { page } => write!(f, "Invalidate page={page}"),
            Message::Invalidated { page } => write!(f, "Invalidated page={page}"),
            Message::Forward { page, access, to } => {
                write!(f, "Forward page={page} {access} to {to}")
            }
            Message::Page { page, access, value: Some(value) } => {
                write!(f, "Page page={page} {access} value={value}")
            }
            Message::Page { page, access, value: None } => {
                write!(f, "Page page={page} {access} value=nothing")
            }
            Message::Confirm { page } => write!(f, "Confirm page={page}"),
        }
    }
}
