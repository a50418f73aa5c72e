//! Temporary files, as a [`Map`](crate::Map) provides them, and a kind that stays in memory.

use std::io;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex};

use crate::Task;
use crate::sync::lock;

/// The place where statements keep the rows for which they lack the memory.
pub trait TemporaryFiles: Send + Sync {
    /// Creates an empty file. Nothing is left of it once it is dropped, or its process has ended.
    fn create(&self) -> Task<'_, io::Result<Box<dyn TemporaryFile>>>;
}

/// A file of one statement or cursor. A session that is cancelled drops the task of a method.
pub trait TemporaryFile: Send + Sync {
    /// Writes bytes at an offset, which is after those of all earlier writes.
    fn write(&self, offset: u64, bytes: Vec<u8>) -> Task<'_, io::Result<()>>;
    /// Reads bytes that were written.
    fn read(&self, offset: u64, length: usize) -> Task<'_, io::Result<Vec<u8>>>;
}

/// Temporary files in memory, for tests and for the simulator. Its clones share them.
#[derive(Clone)]
pub struct MemoryFiles(Arc<Disk>);

struct Disk {
    capacity: u64,
    used: AtomicU64,
    written: AtomicU64,
}

struct MemoryFile {
    disk: Arc<Disk>,
    bytes: Mutex<Vec<u8>>,
}

impl MemoryFiles {
    /// Returns a disk that is full with this many bytes.
    pub fn new(capacity: u64) -> MemoryFiles {
        MemoryFiles(Arc::new(Disk { capacity, used: 0.into(), written: 0.into() }))
    }

    /// Returns the bytes of the files that exist.
    pub fn used_bytes(&self) -> u64 {
        self.0.used.load(Relaxed)
    }

    /// Returns the bytes of all writes so far.
    pub fn written_bytes(&self) -> u64 {
        self.0.written.load(Relaxed)
    }
}

impl TemporaryFiles for MemoryFiles {
    fn create(&self) -> Task<'_, io::Result<Box<dyn TemporaryFile>>> {
        let file = MemoryFile { disk: self.0.clone(), bytes: Mutex::default() };
        Box::pin(async { Ok(Box::new(file) as Box<dyn TemporaryFile>) })
    }
}

impl TemporaryFile for MemoryFile {
    fn write(&self, offset: u64, added: Vec<u8>) -> Task<'_, io::Result<()>> {
        Box::pin(async move {
            let mut bytes = lock(&self.bytes);
            assert!(offset >= bytes.len() as u64, "A file is written from its start to its end.");
            let growth = offset + added.len() as u64 - bytes.len() as u64;
            if self.disk.used.load(Relaxed) + growth > self.disk.capacity {
                return Err(io::ErrorKind::StorageFull.into());
            }
            self.disk.used.fetch_add(growth, Relaxed);
            self.disk.written.fetch_add(added.len() as u64, Relaxed);
            bytes.resize(offset as usize, 0);
            bytes.extend(added);
            Ok(())
        })
    }

    fn read(&self, offset: u64, length: usize) -> Task<'_, io::Result<Vec<u8>>> {
        Box::pin(async move { Ok(lock(&self.bytes)[offset as usize..][..length].to_vec()) })
    }
}

impl Drop for MemoryFile {
    fn drop(&mut self) {
        self.disk.used.fetch_sub(lock(&self.bytes).len() as u64, Relaxed);
    }
}
