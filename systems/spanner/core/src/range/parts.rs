//! The state in parts, for checkpoints, transfers and merges.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::fmt::{self, Display};

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use spanner_keys::Timestamp;

use super::versions::Version;
use super::{Head, Prepared, Range, weight_of_locks};
use crate::message::CommitId;
use crate::spans::{ITEM_BYTES, Shown};

/// A part of a range. The head comes first, then the prepared transactions, then the versions.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum RangePart {
    Head(Box<Head>),
    /// A prepared transaction with at most one of its pieces.
    Prepared(CommitId, Prepared),
    Versions(Vec<Version>),
}

/// The beginning of a part after the first.
#[derive(Serialize, Deserialize)]
enum Place {
    Prepared(CommitId, usize),
    Versions(Bytes, Timestamp),
}

impl RangePart {
    pub fn weight(&self) -> usize {
        match self {
            RangePart::Head(head) => ITEM_BYTES * (1 + head.clears.len() + head.fences.len()),
            RangePart::Prepared(_, it) => {
                weight_of_locks(&it.locks) + it.pieces.iter().map(|it| it.weight()).sum::<usize>()
            }
            RangePart::Versions(versions) => versions.iter().map(Version::weight).sum(),
        }
    }
}

impl Range {
    /// Returns all parts.
    pub(crate) fn parts(&self, limit: usize) -> Vec<RangePart> {
        let (mut parts, mut place) = (Vec::new(), Some(Bytes::new()));
        while let Some(from) = place {
            let (part, next) = self.part_at(&from, limit);
            parts.push(part);
            place = next;
        }
        parts
    }

    pub(super) fn part_at(&self, from: &Bytes, limit: usize) -> (RangePart, Option<Bytes>) {
        let after = |commit: Option<&CommitId>| match commit {
            Some(commit) => Some(Place::Prepared(*commit, 0)),
            None if self.versions.size() == 0 => None,
            None => Some(Place::Versions(Bytes::new(), Timestamp(u64::MAX))),
        };
        let (part, next) = match postcard::from_bytes(from) {
            Err(_) => {
                (RangePart::Head(Box::new(self.head.clone())), after(self.prepared.keys().next()))
            }
            Ok(Place::Prepared(commit, index)) => {
                let whole = &self.prepared[&commit];
                let part = Prepared {
                    anchor: whole.anchor.clone(),
                    locks: if index == 0 { whole.locks.clone() } else { Vec::new() },
                    pieces: whole.pieces.get(index).cloned().into_iter().collect(),
                    ..*whole
                };
                let next = match index + 1 < whole.pieces.len() {
                    true => Some(Place::Prepared(commit, index + 1)),
                    false => after(self.prepared.range(commit..).nth(1).map(|(next, _)| next)),
                };
                (RangePart::Prepared(commit, part), next)
            }
            Ok(Place::Versions(key, at)) => {
                let (versions, next) = self.versions.export(&key, at, limit);
                (RangePart::Versions(versions), next.map(|it| Place::Versions(it.key, it.at)))
            }
        };
        let encode = |place| postcard::to_allocvec(&place).expect("A place can be encoded.").into();
        (part, next.map(encode))
    }

    pub(super) fn take_part(&mut self, part: &RangePart) {
        match part {
            RangePart::Head(head) => self.head = Head::clone(head),
            RangePart::Prepared(commit, prepared) => self.add_prepared(*commit, prepared.clone()),
            RangePart::Versions(versions) => self.versions.import(versions),
        }
    }
}

impl Display for RangePart {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            RangePart::Head(head) => Shown(&head.span).fmt(f),
            RangePart::Prepared(commit, _) => write!(f, "prepared {commit}"),
            RangePart::Versions(versions) => write!(f, "{} versions", versions.len()),
        }
    }
}
