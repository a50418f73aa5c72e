//! The replicated state of a range: versions of its keys, prepared transactions and outcomes.

mod apply;
mod changes;
mod command;
mod evidence;
mod feed;
mod layers;
mod loader;
mod outcomes;
mod parts;
mod reads;
mod recent;
mod resizing;
mod salvage;
mod staging;
mod versions;
mod votes;

use alloc::collections::{BTreeMap, VecDeque};
use alloc::sync::Arc;
use alloc::vec::Vec;

use bytes::Bytes;
use lsm::tree::{FileId, Tree};
use serde::{Deserialize, Serialize};
use spanner_keys::{Lock, Span, Timestamp};

pub use changes::{Change, Changes};
pub use command::{Preparation, RangeCommand, Verdict, Writes};
pub use evidence::{Logs, Trace, traces};
pub use layers::TreeId;
pub use loader::{Loader, Rewriter, file_of, write_file};
pub use outcomes::{Outcomes, Settled};
pub use parts::RangePart;
pub use reads::{Budget, Scanner, Seen};
pub use salvage::{Rows, Salvage, SalvagedRows};
pub use staging::{Slice, Staged};
#[cfg(feature = "lab")]
pub use versions::Version;
pub use versions::{Portion, keep_all};
pub use votes::Vote;

use crate::names::{CommitId, Contender, RangeId, Token};
use crate::spans::{ITEM_BYTES, Keys};

/// One replica's state of a range. The default is the first range, with all keys.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Range {
    pub(crate) head: Head,
    pub(crate) prepared: BTreeMap<CommitId, Prepared>,
    prepared_bytes: u64,
    /// The open votes among the prepared transactions.
    pub(crate) votes: BTreeMap<CommitId, Vote>,
    /// The further writes of some prepared transactions.
    pub(crate) staged: BTreeMap<CommitId, Staged>,
    /// The files that commands have dropped. Recovery needs them until the node's log says that
    /// those commands are applied.
    pub(crate) dropped_files: Vec<FileId>,
    pub(crate) versions: Tree,
}

/// The small parts of the state.
///
/// Invariants: every later entry that prepares or commits has a timestamp after `closed`, and after
/// `lease` too if a later leader appends it. A prepared transaction commits no earlier than it was
/// prepared.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Head {
    pub span: Span,
    /// See [`Route::generation`](crate::Route::generation).
    pub generation: u64,
    /// The range that begins at the end of this one.
    pub next: Option<RangeId>,
    /// Whether a client has asked for the split at its start, so that it does not merge by itself.
    pub is_pinned: bool,
    /// Whether it takes no more commands, and waits for the range before it to absorb it.
    pub is_frozen: bool,
    /// The paper's safe time of Paxos (§4.1.3).
    pub closed: Timestamp,
    /// The time up to which a leader may serve reads (§4.1.1).
    pub lease: Timestamp,
    /// Versions that no read at this time or later sees may be gone.
    pub horizon: Timestamp,
    /// A time that the horizon must reach before no version is left to collect.
    pub changed: Timestamp,
    /// The key at which this replica continues to drop old versions.
    pub sweep: Option<Bytes>,
    /// Spans whose earlier versions are deleted.
    pub clears: Vec<Mark>,
    pub fences: Vec<Mark>,
    pub outcomes: Outcomes,
    /// The locks that the last command has handed to the next leader.
    pub inherited: Vec<Holding>,
}

/// A span, and the time of the commit that has cleared or fenced it.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Mark {
    pub span: Span,
    pub at: Timestamp,
}

/// A transaction that has promised to commit if its coordinator decides so (§4.2.1).
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Prepared {
    pub owner: Contender,
    /// A key of the coordinator.
    pub anchor: Bytes,
    /// The timestamp of its first piece.
    pub at: Timestamp,
    /// Its locks, with those of its reads.
    pub locks: Vec<(Target, Lock)>,
    /// The writes that are neither staged nor applied yet.
    pub pieces: VecDeque<Arc<Writes>>,
}

/// Some locks of a transaction, as one leader hands them to another.
///
/// The first holding of a transaction has its age. Each further one has the locks of one call, and
/// the number of that call in place of the age. The last one is that of the latest call, even if it
/// has no locks. A further one with the number 0 says that the token has never covered a key after
/// the range.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Holding {
    pub owner: Contender,
    pub token: Token,
    pub locks: Vec<(Target, Lock)>,
}

/// The keys of a lock.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Target {
    Key(Bytes),
    Span(Span),
}

impl Target {
    pub fn start(&self) -> &Bytes {
        match self {
            Target::Key(key) | Target::Span(Span { start: key, .. }) => key,
        }
    }

    pub fn overlaps(&self, span: &Span) -> bool {
        match self {
            Target::Key(key) => span.contains(key),
            Target::Span(own) => span.overlaps(own),
        }
    }

    pub fn to_span(&self) -> Span {
        match self {
            Target::Key(key) => crate::spans::between(key, key),
            Target::Span(span) => span.clone(),
        }
    }

    pub fn weight(&self) -> usize {
        match self {
            Target::Key(key) => ITEM_BYTES + key.len(),
            Target::Span(span) => span.weight(),
        }
    }
}

impl Range {
    /// Returns the keys of the range.
    pub fn span(&self) -> &Span {
        &self.head.span
    }

    /// Returns a copy for reads. It lacks the outcomes and votes, of which a busy range has many.
    pub(crate) fn copy_for_reads(&self) -> Range {
        let head = Head {
            span: self.head.span.clone(),
            sweep: self.head.sweep.clone(),
            clears: self.head.clears.clone(),
            fences: self.head.fences.clone(),
            outcomes: Outcomes::default(),
            inherited: Vec::new(),
            ..self.head
        };
        Range { head, versions: self.versions.clone(), ..Range::default() }
    }

    /// Returns the approximate bytes of its versions and of its prepared writes.
    pub fn bytes(&self) -> u64 {
        self.trees().map(|(_, tree)| tree.size()).sum::<u64>() + self.prepared_bytes
    }
}

fn weight_of_locks(locks: &[(Target, Lock)]) -> usize {
    locks.iter().map(|(target, _)| target.weight()).sum()
}
