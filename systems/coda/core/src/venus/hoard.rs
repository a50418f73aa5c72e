//! The hoard: the trees that stay in the cache.
//!
//! A pull takes effect only once the cache has the hoarded files that it brings. So whenever the
//! network goes, programs find the whole hoard, as it was at one moment.

use alloc::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use files::Files;

use super::state::{Objects, Record};
use super::{Error, Venus};
use crate::namespace::Namespace;
use crate::object::{Blob, Object};
use crate::version::Id;

/// The number of hoarded paths. Each eviction resolves them all.
const MAX_HOARDED_PATHS: usize = 10_000;

/// The hoarded blobs of changes that programs do not see yet.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Arrivals {
    /// The blobs, each with its file. The cache keeps them.
    pub wanted: BTreeMap<Blob, Id>,
    /// Those that cannot be had.
    pub forgone: BTreeSet<Blob>,
}

impl<F: Files> Venus<F> {
    /// Returns the paths of the trees that stay in the cache.
    pub fn hoard(&self) -> &BTreeSet<Bytes> {
        &self.state.hoard
    }

    /// Replaces those paths.
    ///
    /// # Errors
    /// Fails if new paths do not fit into the cache.
    pub fn set_hoard(&mut self, paths: BTreeSet<Bytes>) -> Result<(), Error> {
        let bytes = || self.names().blobs_below(&paths).iter().map(|it| it.1.size).sum::<u64>();
        if !paths.is_subset(self.hoard())
            && (paths.len() > MAX_HOARDED_PATHS || bytes() > self.settings.limit)
        {
            return Err(Error::TooLarge);
        }
        self.record(Record::Hoard(paths))
    }

    /// Returns the downloads for which a pull waits, each with its file.
    pub fn awaited(&self) -> impl Iterator<Item = (Id, Blob)> {
        let wanted = self.arrivals.wanted.iter().map(|(blob, id)| (*id, *blob));
        wanted.filter(|(_, blob)| !self.is_cached(blob) && !self.arrivals.forgone.contains(blob))
    }

    /// Lets pulls go on without a blob that does not fit into the cache, or that GFS has lost.
    pub fn forgo(&mut self, blob: Blob) {
        self.arrivals.forgone.insert(blob);
    }

    /// Keeps the blobs that these changes bring into the hoard, in place of those of the last call.
    pub(super) fn expect_arrivals(&mut self, changed: &Objects) {
        let wanted = self.find_arrivals(changed);
        self.arrivals.forgone.retain(|blob| wanted.contains_key(blob));
        for blob in core::mem::replace(&mut self.arrivals.wanted, wanted).into_keys() {
            self.release(blob.id);
        }
    }

    fn find_arrivals(&self, changed: &Objects) -> BTreeMap<Blob, Id> {
        if self.hoard().is_empty() {
            return BTreeMap::new();
        }
        let old = self.names();
        let mut new = old.clone();
        new.update(changed.iter().map(|(id, object)| (*id, object.as_ref())));
        let moves_tree =
            |it: &Object| it.is_folder() && old.get(it.id).is_some_and(|was| was.links != it.links);
        let mut blobs = if changed.values().flatten().any(moves_tree) {
            new.blobs_below(self.hoard())
        } else {
            let tops = new.resolve_all(self.hoard());
            let hoarded = changed.values().flatten().filter(|it| new.is_within(it.id, &tops));
            hoarded.filter_map(|it| Some((it.id, it.contents.blob()?))).collect()
        };
        let tops = old.resolve_all(self.hoard());
        blobs.retain(|(id, blob)| {
            old.get(*id).and_then(|it| it.contents.blob()) != Some(*blob)
                || !old.is_within(*id, &tops)
        });
        blobs.into_iter().map(|(id, blob)| (blob, id)).collect()
    }
}

impl Namespace {
    /// Returns the files with contents at or below some paths.
    pub fn blobs_below(&self, paths: &BTreeSet<Bytes>) -> BTreeSet<(Id, Blob)> {
        let objects =
            paths.iter().filter_map(|path| self.resolve(path)).flat_map(|top| self.tree(top));
        objects.filter_map(|object| Some((object.id, object.contents.blob()?))).collect()
    }

    pub(super) fn resolve_all(&self, paths: &BTreeSet<Bytes>) -> BTreeSet<Id> {
        paths.iter().filter_map(|path| self.resolve(path)).collect()
    }

    pub(super) fn is_within(&self, id: Id, tops: &BTreeSet<Id>) -> bool {
        let links = self.get(id).filter(|_| !tops.is_empty()).into_iter().flat_map(|it| it.links);
        tops.contains(&id)
            || links.flat_map(|it| self.ancestors(it.parent)).any(|it| tops.contains(&it.id))
    }
}
