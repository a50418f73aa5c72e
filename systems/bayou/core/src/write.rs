//! Writes, and the names of writes and replicas.

use alloc::format;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;
use core::fmt::{self, Display};
use core::str::FromStr;

use serde::{Deserialize, Serialize};

/// The name of a replica: the name of its creator, followed by the stamp of its creation write
/// (Petersen 1997, 4.3). The founder prints as `r0`, and a replica that it created as `r0.7`. A
/// later primary has no creator. It is named after its term, and prints as `r5` for the term 5.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default, Serialize, Deserialize)]
pub struct ReplicaId(pub Vec<u64>);

/// The name of a write, which prints as `12@r0.7`. Tentative writes are ordered by their names.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct WriteId {
    /// The accept stamp: a Lamport clock, above the stamps of all writes that the replica knew.
    pub stamp: u64,
    /// The replica that accepted the write.
    pub replica: ReplicaId,
}

/// An entry of the log.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Write<Operation> {
    /// Its name.
    pub id: WriteId,
    /// The digest of the previous write of the same replica, or 0 for its first one.
    pub previous: u64,
    /// A hash of this write and all earlier ones of its replica. Only that replica computes it. It
    /// reveals two copies of a replica that have given different writes the same name.
    pub digest: u64,
    /// Its content.
    pub action: Action<Operation>,
}

/// The content of a write.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Action<Operation> {
    /// Changes the database.
    Update(Operation),
    /// Creates the replica that is named after this write.
    Create,
    /// Retires the replica that accepted this write. It is that replica's last one.
    Retire,
    /// Creates the replica that accepted this write, and so begins its term. It is that replica's
    /// first one.
    TakeOver,
}

/// The name of a later primary is its term plus this number, which is above all stamps.
pub(crate) const TERM_BASE: u64 = 1 << 61;

/// The highest term. Its name stays below [`WriteId::MAX_STAMP`].
pub(crate) const MAX_TERM: u64 = TERM_BASE - 1;

impl ReplicaId {
    /// The replica that founds a database, and is its first primary.
    pub const PRIMARY: ReplicaId = ReplicaId(Vec::new());

    /// The maximum number of creators between the primary and a replica. Every write carries the
    /// name of its replica, which thus has at most 320 bytes.
    pub const MAX_DEPTH: usize = 32;

    /// Returns whether this is the first primary. [`State::is_primary`](crate::State::is_primary)
    /// tells whether a replica is the present one.
    pub fn is_primary(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the name of the primary of a term. The founder has the term 0.
    pub fn of_term(term: u64) -> ReplicaId {
        match term {
            0 => ReplicaId::PRIMARY,
            term => ReplicaId(vec![TERM_BASE + term.min(MAX_TERM)]),
        }
    }

    /// Returns the term after which this replica is named, unless it has a creator.
    pub fn term(&self) -> Option<u64> {
        let (term, creations) = self.ancestry();
        creations.is_empty().then_some(term)
    }

    /// Returns the stamp of its creation write, or 0 if it has no creator.
    pub fn creation_stamp(&self) -> u64 {
        self.ancestry().1.last().copied().unwrap_or(0)
    }

    /// Returns the term of the primary from which it descends, and the creations since.
    pub(crate) fn ancestry(&self) -> (u64, &[u64]) {
        match &self.0[..] {
            [first, rest @ ..] if (TERM_BASE + 1..=TERM_BASE + MAX_TERM).contains(first) => {
                (first - TERM_BASE, rest)
            }
            all => (0, all),
        }
    }
}

impl WriteId {
    /// The highest stamp. It leaves room to count on, and fits a signed integer.
    pub const MAX_STAMP: u64 = 1 << 62;

    /// Returns the name of the replica that this write creates, if it is a creation write.
    pub fn created(&self) -> ReplicaId {
        ReplicaId([&self.replica.0[..], &[self.stamp]].concat())
    }
}

impl Display for ReplicaId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (term, creations) = self.ancestry();
        write!(f, "r{term}")?;
        creations.iter().try_for_each(|stamp| write!(f, ".{stamp}"))
    }
}

impl Display for WriteId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}@{}", self.stamp, self.replica)
    }
}

impl FromStr for ReplicaId {
    type Err = String;

    fn from_str(text: &str) -> Result<ReplicaId, String> {
        let parse = || {
            let mut parts = text.strip_prefix('r')?.split('.');
            let term = parts.next()?.parse().ok().filter(|term| *term <= MAX_TERM)?;
            let mut name = ReplicaId::of_term(term);
            for part in parts {
                name.0.push(parse_stamp(part)?);
            }
            Some(name)
        };
        parse().ok_or_else(|| format!("{text:?} is not the name of a replica, such as r0.7"))
    }
}

impl FromStr for WriteId {
    type Err = String;

    fn from_str(text: &str) -> Result<WriteId, String> {
        let id = text.split_once('@').and_then(|(stamp, replica)| {
            Some(WriteId { stamp: parse_stamp(stamp)?, replica: replica.parse().ok()? })
        });
        id.ok_or_else(|| format!("{text:?} is not the name of a write, such as 12@r0.7"))
    }
}

fn parse_stamp(text: &str) -> Option<u64> {
    text.parse().ok().filter(|stamp| *stamp <= WriteId::MAX_STAMP)
}
