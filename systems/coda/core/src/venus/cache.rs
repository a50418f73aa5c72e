//! The blobs on the local disk.
//!
//! A blob is the beginning of a file of the cache. An append continues in the same file, so several
//! blobs can share one. Bytes that belong to a blob are never written again.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use files::Files;

use super::state::Cached;
use crate::version::Id;

/// The folder of the files.
const FOLDER: &str = "contents/";

/// The size of one read, where a whole blob is read.
pub const BLOCK_BYTES: u64 = 1 << 20;

/// The index of the cache.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Cache {
    pub entries: BTreeMap<Id, Entry>,
    /// The blobs, from the least recently used one on.
    pub by_use: BTreeMap<u64, Id>,
    files: BTreeMap<u64, CacheFile>,
    /// The bytes of all files that are in use.
    pub bytes: u64,
    pub last_file: u64,
    /// The files with blobs that are not durable yet.
    pub unsynced: BTreeSet<u64>,
    /// The files that are no longer in use, with their sizes. The durable part of the journal may
    /// still name them, so they are deleted only after the next sync.
    pub unused: BTreeMap<u64, u64>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Entry {
    pub cached: Cached,
    /// The number of open files that read it.
    pub pins: u32,
    /// Whether this process has seen that the bytes fit the checksum.
    pub is_verified: bool,
    used: u64,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
struct CacheFile {
    size: u64,
    /// The number of blobs and writers that use it.
    users: u32,
    has_writer: bool,
    is_download: bool,
}

/// The first bytes of a file.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub struct Prefix {
    pub size: u64,
    pub checksum: u32,
}

pub fn name(file: u64) -> String {
    format!("{FOLDER}{file}")
}

pub fn number(name: &str) -> Option<u64> {
    name.strip_prefix(FOLDER)?.parse().ok()
}

impl Prefix {
    pub fn add(&mut self, bytes: &[u8]) {
        self.size += bytes.len() as u64;
        self.checksum = crc32c::crc32c_append(self.checksum, bytes);
    }

    /// Reads on until it has `size` bytes, or the file ends.
    pub fn extend(&mut self, files: &impl Files, file: u64, size: u64) -> Result<(), files::Error> {
        while self.size < size {
            match files.read(&name(file), self.size, BLOCK_BYTES.min(size - self.size) as usize)? {
                bytes if bytes.is_empty() => break,
                bytes => self.add(&bytes),
            }
        }
        Ok(())
    }

    /// Reads on to the end of a blob, and returns whether its file has it.
    pub fn verify(&mut self, files: &impl Files, cached: &Cached) -> Result<bool, files::Error> {
        match self.extend(files, cached.file, cached.blob.size) {
            Err(files::Error::Missing) => Ok(false),
            read => read
                .map(|()| (self.size, self.checksum) == (cached.blob.size, cached.blob.checksum)),
        }
    }
}

impl Cache {
    /// Creates an empty file with a writer.
    pub fn create(&mut self, files: &mut impl Files) -> Result<u64, files::Error> {
        self.last_file += 1;
        files.create(&name(self.last_file))?;
        self.files.insert(
            self.last_file,
            CacheFile { users: 1, has_writer: true, ..CacheFile::default() },
        );
        Ok(self.last_file)
    }

    /// Gives the file of a blob a writer, if it has none and ends with that blob.
    pub fn continue_after(&mut self, cached: &Cached) -> bool {
        let file = self.files.get_mut(&cached.file);
        let file = file.filter(|it| !it.has_writer && it.size == cached.blob.size);
        file.map(|it| (it.users, it.has_writer) = (it.users + 1, true)).is_some()
    }

    /// Notes the size of a file.
    pub fn resize(&mut self, file: u64, size: u64) {
        let file = self.files.entry(file).or_default();
        self.bytes = self.bytes - file.size + size;
        file.size = size;
    }

    /// Notes that a file has a download. The journal records no eviction, so recovery trusts such
    /// a file if it finds it. It is therefore synced even if it is no longer in use.
    pub fn note_download(&mut self, file: u64) {
        self.files.entry(file).or_default().is_download = true;
    }

    /// Notes that the writer of a file has finished.
    pub fn end_writing(&mut self, file: u64) {
        self.files.entry(file).or_default().has_writer = false;
        self.release(file);
    }

    pub fn insert(&mut self, cached: Cached, is_verified: bool) {
        let file = self.files.entry(cached.file).or_default();
        file.users += 1;
        let size = file.size.max(cached.blob.size);
        self.resize(cached.file, size);
        self.remove(cached.blob.id);
        self.unsynced.insert(cached.file);
        self.entries.insert(cached.blob.id, Entry { cached, pins: 0, is_verified, used: 0 });
        self.touch(cached.blob.id);
    }

    /// Makes a blob the most recently used one.
    pub fn touch(&mut self, blob: Id) {
        let Some(entry) = self.entries.get_mut(&blob) else { return };
        self.by_use.remove(&entry.used);
        entry.used = self.by_use.last_key_value().map_or(0, |(used, _)| *used) + 1;
        self.by_use.insert(entry.used, blob);
    }

    pub fn remove(&mut self, blob: Id) {
        if let Some(entry) = self.entries.remove(&blob) {
            assert!(entry.pins == 0, "A blob stays in the cache while a file is open with it.");
            self.by_use.remove(&entry.used);
            self.release(entry.cached.file);
        }
    }

    /// Returns all blobs, from the least recently used one on.
    pub fn list(&self) -> Vec<Cached> {
        self.by_use.values().map(|blob| self.entries[blob].cached).collect()
    }

    pub fn uses(&self, file: u64) -> bool {
        self.files.contains_key(&file)
    }

    /// Returns whether its counts are exact, if only these files have writers.
    #[cfg(feature = "lab")]
    pub fn is_consistent(&self, written: &[u64]) -> bool {
        let is_counted = |(number, file): (&u64, &CacheFile)| {
            let blobs = || self.entries.values().filter(|it| it.cached.file == *number);
            let writers = written.iter().filter(|it| *it == number).count();
            writers == usize::from(file.has_writer)
                && file.users as usize == blobs().count() + writers
                && blobs().all(|it| it.cached.blob.size <= file.size)
        };
        self.files.iter().all(is_counted)
            && self.bytes == self.files.values().map(|it| it.size).sum::<u64>()
            && self.by_use.len() == self.entries.len()
    }

    fn release(&mut self, number: u64) {
        let file = self.files.get_mut(&number).expect("A file stays while it has users.");
        file.users -= 1;
        if file.users == 0 {
            self.bytes -= file.size;
            self.unused.insert(number, file.size);
            if !file.is_download {
                self.unsynced.remove(&number);
            }
            self.files.remove(&number);
        }
    }
}
