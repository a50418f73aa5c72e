//! A temporary file of rows, in blocks.
//!
//! The places and the checksums of the blocks stay in memory, so the file has only the rows.

use std::collections::VecDeque;
use std::io;
use std::ops::Range;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex};

use spanner_values::{Error, Result, Row, TransientFormat, code, error};

use super::{Transaction, row_bytes};
use crate::TemporaryFile;
use crate::sync::lock;

const CONFIGURATION_LIMIT_EXCEEDED: &str = "53400";
const IO_ERROR: &str = "58030";

/// The bytes of blocks that one call writes.
const WRITE_BYTES: usize = 256 << 10;

/// The decoded blocks that a file keeps. A window reads at its row, at both edges of its frame, and
/// at both sides of the rows that it excludes.
const CACHED_BLOCKS: usize = 6;

/// The temporary files of one session.
#[derive(Default)]
pub struct DiskUsage {
    /// The bytes of the files that exist.
    current: Arc<AtomicU64>,
    /// The bytes of all writes so far.
    written: AtomicU64,
}

/// The terms on which a statement writes to its files.
pub struct Disk<'a> {
    pub transaction: &'a Transaction,
    /// The memory of the rows after which a block ends.
    pub block_bytes: usize,
    /// The most bytes of all files of the session.
    pub limit: Option<u64>,
}

pub struct RowFile {
    file: Box<dyn TemporaryFile>,
    format: TransientFormat,
    blocks: Vec<Block>,
    row_count: usize,
    length: u64,
    usage: Arc<AtomicU64>,
    /// The memory of the rows of its largest block.
    pub largest_block: usize,
    /// The last blocks that were shared, with their numbers, from the latest.
    cache: Mutex<VecDeque<(usize, Arc<[Row]>)>>,
}

#[derive(Clone, Copy)]
struct Block {
    offset: u64,
    length: usize,
    checksum: u32,
    /// The number of rows before it.
    first_row: usize,
}

impl DiskUsage {
    pub fn written_bytes(&self) -> u64 {
        self.written.load(Relaxed)
    }
}

impl RowFile {
    pub async fn create(transaction: &Transaction) -> Result<RowFile> {
        let files = transaction.database.map.temporary_files();
        let files = files.expect("Without files, no step spills.");
        Ok(RowFile {
            file: transaction.race(files.create()).await?.map_err(file_error)?,
            format: TransientFormat::default(),
            blocks: Vec::new(),
            row_count: 0,
            length: 0,
            usage: transaction.signal.disk.current.clone(),
            largest_block: 0,
            cache: Mutex::default(),
        })
    }

    pub fn block_count(&self) -> usize {
        self.blocks.len()
    }

    pub fn row_count(&self) -> usize {
        self.row_count
    }

    /// Returns the number of the block with a row.
    pub fn block_of(&self, row: usize) -> usize {
        self.blocks.partition_point(|block| block.first_row <= row) - 1
    }

    /// Returns the numbers of the rows of a block.
    pub fn rows_of(&self, block: usize) -> Range<usize> {
        let end = self.blocks.get(block + 1).map_or(self.row_count, |next| next.first_row);
        self.blocks[block].first_row..end
    }

    /// Appends rows as new blocks, and returns the numbers of those. After a failure, the file has
    /// none of the rows.
    pub async fn append(&mut self, rows: &[Row], disk: &Disk<'_>) -> Result<Range<usize>> {
        let mut blocks = Vec::new();
        let mut bytes = Vec::new();
        let mut next = 0;
        while next < rows.len() {
            let start = bytes.len();
            let first = next;
            let mut memory = 0;
            while next < rows.len() && memory <= disk.block_bytes {
                memory += row_bytes(&rows[next]);
                self.format.encode(&rows[next], &mut bytes);
                next += 1;
            }
            self.largest_block = self.largest_block.max(memory);
            blocks.push(Block {
                offset: self.length + start as u64,
                length: bytes.len() - start,
                checksum: crc32c::crc32c(&bytes[start..]),
                first_row: self.row_count + first,
            });
            if bytes.len() >= WRITE_BYTES || next == rows.len() {
                self.write(std::mem::take(&mut bytes), disk).await?;
            }
        }
        let first = self.blocks.len();
        self.blocks.append(&mut blocks);
        self.row_count += rows.len();
        Ok(first..self.blocks.len())
    }

    pub async fn read(&self, number: usize, transaction: &Transaction) -> Result<Vec<Row>> {
        let Block { offset, length, checksum, .. } = self.blocks[number];
        let read = transaction.race(self.file.read(offset, length));
        let bytes = read.await?.map_err(file_error)?;
        if crc32c::crc32c(&bytes) != checksum {
            let error = error!(DATA_CORRUPTED, "a temporary file has a wrong checksum");
            return Err(error.with_hint("Check the disk of this node."));
        }
        let mut rest = &bytes[..];
        let mut rows = Vec::new();
        while !rest.is_empty() {
            let row = self.format.decode(&mut rest);
            rows.push(row.ok_or_else(|| error!(INTERNAL, "a temporary file has an invalid row"))?);
        }
        Ok(rows)
    }

    /// Reads a block through the cache.
    pub async fn share(&self, number: usize, transaction: &Transaction) -> Result<Arc<[Row]>> {
        let cached = {
            let mut cache = lock(&self.cache);
            cache.iter().position(|it| it.0 == number).and_then(|place| cache.remove(place))
        };
        let rows = match cached {
            Some((_, rows)) => rows,
            None => self.read(number, transaction).await?.into(),
        };
        let mut cache = lock(&self.cache);
        cache.push_front((number, rows.clone()));
        cache.truncate(CACHED_BLOCKS);
        Ok(rows)
    }

    async fn write(&mut self, bytes: Vec<u8>, disk: &Disk<'_>) -> Result<()> {
        let length = bytes.len() as u64;
        if let Some(limit) = disk.limit
            && self.usage.load(Relaxed) + length > limit
        {
            let message =
                format!("temporary file size exceeds temp_file_limit ({}kB)", limit >> 10);
            return Err(Error::new(CONFIGURATION_LIMIT_EXCEEDED, message));
        }
        // A write that is cancelled may still happen, so no other one ever gets its place.
        let offset = self.length;
        self.length += length;
        self.usage.fetch_add(length, Relaxed);
        disk.transaction.signal.disk.written.fetch_add(length, Relaxed);
        disk.transaction.race(self.file.write(offset, bytes)).await?.map_err(file_error)
    }
}

impl Drop for RowFile {
    fn drop(&mut self) {
        self.usage.fetch_sub(self.length, Relaxed);
    }
}

fn file_error(error: io::Error) -> Error {
    if matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded) {
        return Error::new(code::DISK_FULL, "the disk has no room for a temporary file")
            .with_hint("Free some space on this node, or divide the work into smaller parts.");
    }
    Error::new(IO_ERROR, format!("could not use a temporary file: {error}"))
}
