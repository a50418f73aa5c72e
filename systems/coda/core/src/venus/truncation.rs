//! Files that a program has emptied, and is about to write.
//!
//! For `program > file`, a shell empties the file and closes a copy of its descriptor. The kernel
//! does not say whether a `close` is the last one. So a truncation without a write waits for the
//! end of its handle, or for `fsync`. Until then, a crash leaves the old version.

use files::Files;

use super::{Error, Venus};
use crate::version::Id;

impl<F: Files> Venus<F> {
    /// Makes the writes so far survive the process, when a program closes a descriptor.
    ///
    /// # Errors
    /// Fails as [`Venus::store`] does.
    pub fn flush(&mut self, id: Id) -> Result<(), Error> {
        let open = self.open.get_mut(&id).ok_or(Error::Stale)?;
        let is_empty = open.draft.as_ref().is_some_and(|draft| draft.size == 0);
        if is_empty && self.state.names.get(id).is_some() {
            open.is_emptied = true;
            return Ok(());
        }
        self.store(id).map(drop)
    }

    /// Returns whether a flush has left the truncation of an open file waiting.
    pub fn is_emptied(&self, id: Id) -> bool {
        self.open.get(&id).is_some_and(|it| it.is_emptied)
    }

    /// Returns the bytes of the emptied versions. The cache may exceed its limit by these, because
    /// only logging the truncation could free them.
    pub(super) fn emptied_bytes(&self) -> u64 {
        let emptied = self.open.values().filter(|it| it.is_emptied);
        let blobs = emptied.filter_map(|it| self.names().get(it.object.id)?.contents.blob());
        blobs.filter(|blob| self.is_cached(blob)).map(|blob| self.weight(&blob)).sum()
    }
}
