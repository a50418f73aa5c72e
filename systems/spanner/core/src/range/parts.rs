//! The state in parts, for checkpoints, transfers and merges.
//!
//! The head comes first, and then the prepared transactions. A checkpoint goes on with the layers,
//! the oldest first, and only names the files. Another node gets the versions of all layers.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::fmt::{self, Display};
use core::ops::ControlFlow;

use bytes::Bytes;
use files::Files;
use lsm::tree::{Bounds, File, FileId, Memtable, Stream, Unreadable};
use serde::{Deserialize, Serialize};
use spanner_keys::Timestamp;

use super::versions::{self, Entry, Version, position};
use super::{Head, Prepared, Range, weight_of_locks};
use crate::message::CommitId;
use crate::spans::{ITEM_BYTES, Shown};

/// A part of a range.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum RangePart {
    Head(Box<Head>),
    /// A prepared transaction with at most one of its pieces.
    Prepared(CommitId, Prepared),
    Versions(Vec<Version>),
    /// The files of a checkpoint.
    Files(Vec<File>),
    /// The versions so far are a checkpoint's sealed memtable.
    Seal(FileId, Bounds),
}

/// The beginning of a part after the first.
#[derive(Serialize, Deserialize)]
enum Place {
    Prepared(CommitId, usize),
    /// A version of the memtable, or of all layers if the part is for another node.
    Versions(Bytes, Timestamp),
    Files,
    Sealed(Bytes, Timestamp),
    Seal,
}

/// Gathers the versions of one part.
struct Gatherer {
    room: usize,
    versions: Vec<Version>,
    /// The first version that has no room.
    next: Option<(Bytes, Timestamp)>,
}

const LATEST: Timestamp = Timestamp(u64::MAX);

impl RangePart {
    pub fn weight(&self) -> usize {
        match self {
            RangePart::Head(head) => ITEM_BYTES * (1 + head.clears.len() + head.fences.len()),
            RangePart::Prepared(_, it) => {
                weight_of_locks(&it.locks) + it.pieces.iter().map(|it| it.weight()).sum::<usize>()
            }
            RangePart::Versions(versions) => versions.iter().map(Version::weight).sum(),
            RangePart::Files(files) => ITEM_BYTES * files.len(),
            RangePart::Seal(..) => ITEM_BYTES,
        }
    }
}

impl Range {
    /// Returns a part of a checkpoint.
    pub(super) fn own_part(&self, from: &Bytes, limit: usize) -> (RangePart, Option<Bytes>) {
        let tree = &self.versions;
        let memtable = first_version(tree.memtable().size());
        let (part, next) = match postcard::from_bytes(from) {
            Ok(Place::Files) => {
                let sealed = tree.sealed().map(|_| Place::Sealed(Bytes::new(), LATEST));
                (RangePart::Files(tree.files().to_vec()), sealed.or(memtable))
            }
            Ok(Place::Sealed(key, at)) => {
                let (sealed, ..) = tree.sealed().expect("Only a sealed range names this place.");
                let (part, next) = Gatherer::of_memtable(sealed, &key, at, limit);
                (part, Some(next.map_or(Place::Seal, |(key, at)| Place::Sealed(key, at))))
            }
            Ok(Place::Seal) => {
                let (_, id, keys) = tree.sealed().expect("Only a sealed range names this place.");
                (RangePart::Seal(id, keys.clone()), memtable)
            }
            place if tree.is_only_memtable() => self.common_part(place.ok(), memtable, limit),
            place => self.common_part(place.ok(), Some(Place::Files), limit),
        };
        (part, next.map(encode))
    }

    /// Returns a part for another node, unless that needs the files.
    pub(super) fn portable_part(
        &self,
        from: &Bytes,
        limit: usize,
    ) -> Option<(RangePart, Option<Bytes>)> {
        let place = postcard::from_bytes(from).ok();
        let has_layers = !self.versions.is_only_memtable();
        if has_layers && matches!(place, Some(Place::Versions(..))) {
            return None;
        }
        let first = first_version(self.versions.size());
        let (mut part, next) = self.common_part(place, first, limit);
        if let RangePart::Head(head) = &mut part
            && has_layers
        {
            // The sweep has passed only the memtable.
            head.sweep = Some(head.span.start.clone());
        }
        Some((part, next.map(encode)))
    }

    /// Returns any part for another node.
    pub(crate) fn read_part(
        &self,
        from: &Bytes,
        limit: usize,
        files: &impl Files,
    ) -> Result<(RangePart, Option<Bytes>), Unreadable> {
        if let Some(part) = self.portable_part(from, limit) {
            return Ok(part);
        }
        let Ok(Place::Versions(key, at)) = postcard::from_bytes(from) else {
            unreachable!("Only versions are in files.");
        };
        let mut gatherer = Gatherer::new(limit);
        Stream::new(&self.versions, position(&key, at)).run(files, |it| gatherer.add(it))?;
        let next = gatherer.next.map(|(key, at)| encode(Place::Versions(key, at)));
        Ok((RangePart::Versions(gatherer.versions), next))
    }

    /// Returns all parts for another node, if the range is only a memtable.
    pub(crate) fn parts(&self, limit: usize) -> Option<Vec<RangePart>> {
        all_parts(|from| self.portable_part(from, limit).ok_or(())).ok()
    }

    /// Returns all parts for another node.
    pub(crate) fn read_parts(
        &self,
        limit: usize,
        files: &impl Files,
    ) -> Result<Vec<RangePart>, Unreadable> {
        all_parts(|from| self.read_part(from, limit, files))
    }

    pub(super) fn take_part(&mut self, part: &RangePart) {
        match part {
            RangePart::Head(head) => self.head = Head::clone(head),
            RangePart::Prepared(commit, prepared) => self.add_prepared(*commit, prepared.clone()),
            RangePart::Versions(all) => versions::import(self.versions.memtable_mut(), all),
            RangePart::Files(files) => self.versions.set_files(files.clone()),
            RangePart::Seal(id, keys) => self.versions.seal(*id, keys.clone()),
        }
    }

    /// Returns the head, a prepared piece, or versions of the memtable. `sequel` follows the last
    /// prepared piece.
    fn common_part(
        &self,
        place: Option<Place>,
        sequel: Option<Place>,
        limit: usize,
    ) -> (RangePart, Option<Place>) {
        let after = |commit: Option<&CommitId>| commit.map(|it| Place::Prepared(*it, 0)).or(sequel);
        match place {
            Some(Place::Prepared(commit, index)) => {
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
            Some(Place::Versions(key, at)) => {
                let (part, next) = Gatherer::of_memtable(self.versions.memtable(), &key, at, limit);
                (part, next.map(|(key, at)| Place::Versions(key, at)))
            }
            _ => (RangePart::Head(Box::new(self.head.clone())), after(self.prepared.keys().next())),
        }
    }
}

impl Gatherer {
    fn new(limit: usize) -> Gatherer {
        Gatherer { room: limit.max(1), versions: Vec::new(), next: None }
    }

    /// Returns the versions of about `limit` bytes from a place on, and the place after them.
    fn of_memtable(
        memtable: &Memtable,
        key: &[u8],
        at: Timestamp,
        limit: usize,
    ) -> (RangePart, Option<(Bytes, Timestamp)>) {
        let mut gatherer = Gatherer::new(limit);
        _ = memtable.versions(position(key, at)).try_for_each(|entry| gatherer.add(entry));
        (RangePart::Versions(gatherer.versions), gatherer.next)
    }

    fn add(&mut self, entry: Entry<'_>) -> ControlFlow<()> {
        let version = Version::of(entry);
        if self.room == 0 {
            self.next = Some((version.key, version.at));
            return ControlFlow::Break(());
        }
        self.room = self.room.saturating_sub(version.weight());
        self.versions.push(version);
        ControlFlow::Continue(())
    }
}

fn all_parts<E>(
    part_at: impl Fn(&Bytes) -> Result<(RangePart, Option<Bytes>), E>,
) -> Result<Vec<RangePart>, E> {
    let mut parts = Vec::new();
    let mut place = Some(Bytes::new());
    while let Some(from) = place {
        let (part, next) = part_at(&from)?;
        parts.push(part);
        place = next;
    }
    Ok(parts)
}

/// Returns the place of the first version in layers of this size.
fn first_version(size: u64) -> Option<Place> {
    (size > 0).then_some(Place::Versions(Bytes::new(), LATEST))
}

fn encode(place: Place) -> Bytes {
    postcard::to_allocvec(&place).expect("A place can be encoded.").into()
}

impl Display for RangePart {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            RangePart::Head(head) => Shown(&head.span).fmt(f),
            RangePart::Prepared(commit, _) => write!(f, "prepared {commit}"),
            RangePart::Versions(versions) => write!(f, "{} versions", versions.len()),
            RangePart::Files(files) => write!(f, "{} files", files.len()),
            RangePart::Seal(id, _) => write!(f, "sealed for {id}"),
        }
    }
}
