//! A directory and the conflicts of a volume, as an operator sees them.

use alloc::vec::Vec;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::namespace::Namespace;
use crate::object::Object;

/// The entries, and the objects with conflicts, that a listing has at most.
const MAX_LISTED: usize = 200;

/// The beginning of a directory, and the first conflicts of its volume.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Listing {
    /// The names in order with their objects, unless the path leads to no directory.
    pub entries: Option<Vec<(Bytes, Object)>>,
    /// The name of the first entry that is left out.
    pub next: Option<Bytes>,
    /// The paths of objects with conflicts, as [`Namespace::path`] writes them, and the objects.
    pub in_conflict: Vec<(Bytes, Object)>,
}

impl Listing {
    /// Lists the directory at a path from a name on. The objects have no extended attributes.
    pub(crate) fn new(names: &Namespace, path: &[u8], first: &[u8]) -> Listing {
        let with_path = |object: Object| {
            let path = object.links.first().map(|link| names.path(link)).unwrap_or_default();
            (path.into(), object.without_xattrs())
        };
        let in_conflict = names.in_conflict().take(MAX_LISTED).map(with_path).collect();
        let folder = names.resolve(path).and_then(|id| names.get(id)).filter(Object::is_folder);
        let Some(folder) = folder else {
            return Listing { entries: None, next: None, in_conflict };
        };
        let mut rest = names.entries_from(folder.id, first);
        let entries = rest.by_ref().take(MAX_LISTED).filter_map(|(name, id)| {
            Some((Bytes::copy_from_slice(name), names.get(id)?.without_xattrs()))
        });
        let entries = Some(entries.collect());
        let next = rest.next().map(|(name, _)| Bytes::copy_from_slice(name));
        Listing { entries, next, in_conflict }
    }
}
