//! The watches of a node's connections. They are not replicated: a client that moves to another
//! node sends them again.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::vec::Vec;

use super::interface::ConnectionId;
use crate::path;
use crate::request::WatchKind;
use crate::response::{Error, Event, EventKind};

/// The memory that the watches of one connection may take, in bytes: 300,000 watches on paths of 60
/// bytes. A Kafka controller has about one for each topic.
pub const MAX_WATCH_BYTES: usize = 64 << 20;

/// The memory of a watch in addition to the two copies of its path.
const WATCH_COST: usize = 96;

/// A set of kinds, with one bit for each.
type Kinds = u8;

const DATA: Kinds = 1;
const CHILDREN: Kinds = 2;
const PERSISTENT: Kinds = 4;
const RECURSIVE: Kinds = 8;

/// The watches of all connections.
///
/// Invariants: both maps have the same pairs of path and connection; no set in them is empty.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Watches {
    by_path: BTreeMap<String, BTreeMap<ConnectionId, Kinds>>,
    by_connection: BTreeMap<ConnectionId, Watched>,
    /// The number of recursive watches. Without any, an event needs no search among its ancestors.
    recursive: usize,
}

/// The paths that a connection watches.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
struct Watched {
    paths: BTreeSet<String>,
    bytes: usize,
}

impl Watches {
    /// Adds a watch.
    ///
    /// # Errors
    /// Fails if the connection has as many watches as it may.
    pub fn add(&mut self, owner: ConnectionId, path: &str, kind: WatchKind) -> Result<(), Error> {
        let old = self.kinds(owner, path);
        let bytes = self.by_connection.get(&owner).map_or(0, |watched| watched.bytes);
        if old == 0 && bytes + cost(path) > MAX_WATCH_BYTES {
            return Err(Error::QuotaExceeded);
        }
        self.replace(owner, path, old, old | bits(Some(kind)));
        Ok(())
    }

    /// Returns whether a connection has a watch of this kind, or of any.
    pub fn has(&self, owner: ConnectionId, path: &str, kind: Option<WatchKind>) -> bool {
        self.kinds(owner, path) & bits(kind) != 0
    }

    /// Removes the watch of this kind, or those of all. Returns whether there was one.
    pub fn remove(&mut self, owner: ConnectionId, path: &str, kind: Option<WatchKind>) -> bool {
        let old = self.kinds(owner, path);
        self.replace(owner, path, old, old & !bits(kind));
        old & bits(kind) != 0
    }

    /// Removes all watches of a connection.
    pub fn remove_all(&mut self, owner: ConnectionId) {
        let paths = self.by_connection.get(&owner).map(|watched| watched.paths.clone());
        paths.iter().flatten().for_each(|path| _ = self.remove(owner, path, None));
    }

    /// Returns the connections that an event concerns, each once, and removes the watches that fire
    /// only once.
    pub fn fire(&mut self, event: &Event) -> Vec<ConnectionId> {
        let (once, recursive) = match event.kind {
            EventKind::Created | EventKind::DataChanged => (DATA, RECURSIVE),
            EventKind::Deleted => (DATA | CHILDREN, RECURSIVE),
            EventKind::ChildrenChanged => (CHILDREN, 0),
        };
        let mut owners = Vec::from_iter(self.owners(&event.path, once | PERSISTENT));
        for &owner in &owners {
            let old = self.kinds(owner, &event.path);
            self.replace(owner, &event.path, old, old & !once);
        }
        if recursive != 0 && self.recursive > 0 {
            let paths = path::with_ancestors(&event.path);
            owners.extend(paths.flat_map(|path| self.owners(path, recursive)));
            owners.sort_unstable();
            owners.dedup();
        }
        owners
    }

    /// Returns the numbers of the connections with watches, of the watched paths, and of their
    /// pairs.
    pub fn counts(&self) -> (usize, usize, usize) {
        let pairs = self.by_connection.values().map(|watched| watched.paths.len()).sum();
        (self.by_connection.len(), self.by_path.len(), pairs)
    }

    /// Returns the paths that each connection watches.
    pub fn paths(&self) -> impl Iterator<Item = (ConnectionId, &BTreeSet<String>)> {
        self.by_connection.iter().map(|(owner, watched)| (*owner, &watched.paths))
    }

    /// Returns whether the invariants hold, and the counters are exact.
    pub fn is_consistent(&self) -> bool {
        let all = || self.by_path.values().flat_map(BTreeMap::values);
        let is_listed = |(owner, watched): (&ConnectionId, &Watched)| {
            watched.bytes > 0
                && watched.bytes == watched.paths.iter().map(|path| cost(path)).sum::<usize>()
                && watched.paths.iter().all(|path| self.kinds(*owner, path) != 0)
        };
        self.by_connection.iter().all(is_listed)
            && !self.by_path.values().any(BTreeMap::is_empty)
            && all().count() == self.counts().2
            && all().filter(|kinds| *kinds & RECURSIVE != 0).count() == self.recursive
    }

    fn owners(&self, path: &str, kinds: Kinds) -> impl Iterator<Item = ConnectionId> {
        let all = self.by_path.get(path).into_iter().flatten();
        all.filter(move |(_, own)| *own & kinds != 0).map(|(owner, _)| *owner)
    }

    fn kinds(&self, owner: ConnectionId, path: &str) -> Kinds {
        self.by_path.get(path).and_then(|owners| owners.get(&owner)).copied().unwrap_or(0)
    }

    fn replace(&mut self, owner: ConnectionId, path: &str, old: Kinds, new: Kinds) {
        if old == new {
            return;
        }
        self.recursive += usize::from(new & RECURSIVE != 0);
        self.recursive -= usize::from(old & RECURSIVE != 0);
        let owners = self.by_path.entry(path.into()).or_default();
        let watched = self.by_connection.entry(owner).or_default();
        if new != 0 {
            if owners.insert(owner, new).is_none() {
                watched.paths.insert(path.into());
                watched.bytes += cost(path);
            }
            return;
        }
        owners.remove(&owner);
        watched.paths.remove(path);
        watched.bytes -= cost(path);
        if owners.is_empty() {
            self.by_path.remove(path);
        }
        if watched.paths.is_empty() {
            self.by_connection.remove(&owner);
        }
    }
}

fn bits(kind: Option<WatchKind>) -> Kinds {
    match kind {
        Some(WatchKind::Data | WatchKind::Absent) => DATA,
        Some(WatchKind::Children) => CHILDREN,
        Some(WatchKind::Persistent) => PERSISTENT,
        Some(WatchKind::Recursive) => RECURSIVE,
        None => Kinds::MAX,
    }
}

fn cost(path: &str) -> usize {
    2 * path.len() + WATCH_COST
}
