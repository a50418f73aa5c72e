//! Removed objects, which a user can restore for as long as their tombstones stay.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::namespace::Namespace;
use crate::object::Time;
use crate::version::Id;

/// The number of objects that one command restores: below 1 MiB, with the longest paths of Linux.
pub const RESTORED_AT_ONCE: usize = 250;

/// A removed object.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Removed {
    /// The place to which it returns.
    pub place: Restoration,
    /// Whether it is a directory.
    pub is_folder: bool,
    /// The bytes of its contents.
    pub size: u64,
    /// The time of its last modification.
    pub modified: Time,
}

/// An order to bring one object back.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Restoration {
    /// The object.
    pub id: Id,
    /// The version of the volume at its removal. A late duplicate thus undoes no later removal.
    pub version: u64,
    /// Its path from the root.
    pub path: Bytes,
}

/// Returns whether a path is another one, or below it.
pub fn is_within(path: &[u8], top: &[u8]) -> bool {
    top.is_empty() || matches!(path.strip_prefix(top), Some([] | [b'/', ..]))
}

/// Chooses what restores the tree at `path` to `target`: for each free name the object that was
/// removed last. A directory comes before its entries.
pub fn plan(names: &Namespace, all: &[Removed], path: &[u8], target: &[u8]) -> Vec<Restoration> {
    let mut chosen = BTreeMap::<Bytes, Restoration>::new();
    for Removed { place, is_folder, .. } in all {
        let path: Bytes = if is_within(&place.path, path) {
            let parts = [target, &place.path[path.len()..]];
            let names = parts.iter().flat_map(|it| it.split(|byte| *byte == b'/'));
            Vec::from_iter(names.filter(|name| !name.is_empty())).join(&b'/').into()
        } else if *is_folder && is_within(target, &place.path) {
            place.path.clone()
        } else {
            continue;
        };
        let is_newer = chosen.get(&path).is_none_or(|other| other.version < place.version);
        if is_newer && names.resolve(&path).is_none() {
            chosen.insert(path.clone(), Restoration { path, ..*place });
        }
    }
    if !chosen.keys().any(|it| is_within(it, target)) {
        return Vec::new();
    }
    chosen.into_values().collect()
}
