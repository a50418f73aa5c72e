//! The ways in which blobs enter and leave the cache: downloads and eviction.

use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};

use files::Files;

use super::cache::{self, Prefix};
use super::state::{Cached, Record};
use super::{Error, Venus};
use crate::mutant::Mutant;
use crate::object::{Blob, PIECE_BYTES, Piece};
use crate::version::Id;

/// The share of the cache that an eviction frees beyond the need: one in this many bytes.
const SPARE: u64 = 16;

/// The cache leaves that share of its disk to its journal and to other programs, up to these bytes.
const MAX_DISK_RESERVE: u64 = 64 << 20;

/// A blob that is being downloaded. It holds its room in the cache until it has ended.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
#[must_use = "it must be passed to `end_download`"]
pub struct Download {
    cached: Cached,
    received: Prefix,
}

impl Download {
    /// Returns the piece that it needs next.
    pub fn next_piece(&self) -> Option<Piece> {
        let (blob, size) = (self.cached.blob, self.received.size);
        (size < blob.size).then_some(Piece { blob, index: (size / PIECE_BYTES) as u32 })
    }

    /// Writes that piece.
    ///
    /// # Errors
    /// Fails if the disk does, or if the piece has another size than it should.
    pub fn add(&mut self, files: &mut impl Files, bytes: &[u8]) -> Result<(), Error> {
        if self.next_piece().map(|piece| piece.size()) != Some(bytes.len()) {
            return Err(Error::Disk("GFS has a piece of another size than was written".into()));
        }
        files.write(&cache::name(self.cached.file), self.received.size, bytes)?;
        self.received.add(bytes);
        Ok(())
    }
}

impl<F: Files> Venus<F> {
    /// Returns whether the cache has a blob.
    pub fn is_cached(&self, blob: &Blob) -> bool {
        self.cache.entries.contains_key(&blob.id)
    }

    /// Makes room for the blob of an object.
    ///
    /// # Errors
    /// Fails if the cache has none.
    pub fn begin_download(&mut self, object: Id, blob: Blob) -> Result<Download, Error> {
        if blob.size > self.settings.limit {
            return Err(Error::TooLarge);
        }
        self.make_room(blob.size)?;
        let file = self.cache.create(&mut self.files)?;
        self.cache.resize(file, blob.size);
        Ok(Download { cached: Cached { blob, file, object }, received: Prefix::default() })
    }

    /// Adds a complete download to the cache, and drops any other.
    ///
    /// # Errors
    /// Fails if the bytes do not fit their checksum.
    pub fn end_download(&mut self, download: Download) -> Result<(), Error> {
        let Download { cached, received } = download;
        let result = match received.size == cached.blob.size {
            true if received.checksum != cached.blob.checksum => {
                Err(Error::Disk("GFS has other bytes than were written".into()))
            }
            true if !self.is_cached(&cached.blob) && self.needs(&cached) => {
                self.cache.note_download(cached.file);
                self.record(Record::Downloaded(cached))
            }
            _ => Ok(()),
        };
        self.cache.end_writing(cached.file);
        result
    }

    /// Returns the bytes of a piece that the sealed transaction uploads.
    ///
    /// That transaction cannot change, so a damaged blob blocks it. Once the user has overwritten
    /// or removed the file, zeros stand in. They fail the checksum, so no program reads them, and
    /// the next transaction replaces them.
    ///
    /// # Errors
    /// Fails if the blob is damaged and its file still has it.
    pub fn read_piece(&mut self, piece: Piece) -> Result<Vec<u8>, Error> {
        if self.is_intact(piece.blob)? {
            return self.peek(piece);
        }
        let mut changes = self.state.sealed.iter().flat_map(|it| it.changes());
        let id = changes.find(|it| it.new_blob() == Some(piece.blob)).and_then(|it| it.id());
        let file = self.names().get(id.ok_or(Error::NotCached(piece.blob))?);
        let file = file.filter(|it| it.contents.blob() == Some(piece.blob));
        if let Some(link) = file.and_then(|mut it| it.links.pop_first()) {
            return Err(Error::Disk(format!(
                "the cache has damaged the only copy of /{}: overwrite or remove that file",
                String::from_utf8_lossy(&self.names().path(&link))
            )));
        }
        self.cache.remove(piece.blob.id);
        Ok(vec![0; piece.size()])
    }

    /// Does the same without a look at the checksum.
    pub(crate) fn peek(&self, piece: Piece) -> Result<Vec<u8>, Error> {
        let entry = self.cache.entries.get(&piece.blob.id).ok_or(Error::NotCached(piece.blob))?;
        self.read_exactly(entry.cached.file, piece.range().start, piece.size())
    }

    /// Checks a blob when it is first used after a start. A damaged one leaves the cache.
    pub(super) fn verify(&mut self, blob: Blob) -> Result<(), Error> {
        if self.is_intact(blob)? {
            return Ok(());
        }
        if self.state.is_dirty(blob.id) {
            return Err(Error::Disk("the cache has damaged the only copy of a file".into()));
        }
        self.cache.remove(blob.id);
        Err(Error::NotCached(blob))
    }

    fn is_intact(&mut self, blob: Blob) -> Result<bool, Error> {
        let Some(entry) = self.cache.entries.get_mut(&blob.id) else { return Ok(false) };
        entry.is_verified =
            entry.is_verified || Prefix::default().verify(&self.files, &entry.cached)?;
        Ok(entry.is_verified)
    }

    /// Evicts blobs until further bytes fit into the cache and onto its disk.
    pub(super) fn make_room(&mut self, bytes: u64) -> Result<(), Error> {
        let limit = self.settings.limit;
        let disk = self.files.space()?;
        let needed = bytes + MAX_DISK_RESERVE.min(disk.capacity / SPARE);
        if disk.free < needed {
            let after_sync = disk.free + self.cache.unused.values().sum::<u64>();
            self.evict((self.cache.bytes + after_sync).saturating_sub(needed));
            // The caller syncs, which deletes the unused files, and then tries again.
            if disk.free < bytes && !self.cache.unused.is_empty() {
                return Err(Error::NoSpace);
            }
        }
        if self.cache.bytes + bytes <= limit {
            return Ok(());
        }
        self.evict((limit - limit / SPARE).saturating_sub(bytes));
        let replaced_bytes = self.arrivals.replaced_bytes + self.emptied_bytes();
        let fits = self.cache.bytes + bytes <= limit.saturating_add(replaced_bytes);
        if fits || bytes == 0 { Ok(()) } else { Err(Error::NoSpace) }
    }

    /// Evicts the least recently used blobs until the cache has at most `target` bytes. It spares
    /// those that are open, hoarded or not at the servers yet.
    fn evict(&mut self, target: u64) {
        let hoarded = self.names().resolve_all(self.hoard());
        let mut next = 0;
        while self.cache.bytes > target
            && let Some((&used, &blob)) = self.cache.by_use.range(next..).next()
        {
            next = used + 1;
            let entry = &self.cache.entries[&blob];
            let is_dirty = self.state.is_dirty(blob) && !self.has(Mutant::EvictsDirty);
            if entry.pins == 0
                && !is_dirty
                && !self.arrivals.wanted.contains_key(&entry.cached.blob)
                && !self.names().is_within(entry.cached.object, &hoarded)
            {
                self.cache.remove(blob);
            }
        }
    }
}
