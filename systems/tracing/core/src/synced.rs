//! The file that records which segments exist, and how far each is synced.
//!
//! A damaged last commit looks exactly like a torn one. A segment that has lost its end looks like
//! a shorter one, and a lost segment like one that was too old. So a commit is acknowledged only
//! after a second sync has recorded its end, and the store erases a record before it deletes the
//! segment.
//!
//! On a copy-on-write disk even that needs room, which only the deletion can make. The store then
//! first removes the empty file `synced.exact`. Without that file, a record of a segment before all
//! existing ones is *stale*, and shows no loss. The file returns once such records are erased.
//!
//! The file `synced` is a row of slots. Each lies in one sector, so it is never torn. A slot
//! whose checksum is wrong is free.
//!
//! | bytes | content of a slot, with numbers in little-endian order |
//! |---|---|
//! | 4 | the version, which is 1 |
//! | 8 | the number of the segment |
//! | 8 | its synced bytes |
//! | 1 | 1 if a start has reported damage in it, and otherwise 0 |
//! | 7 | zeros |
//! | 4 | the CRC-32C of the 28 bytes above. Every version keeps this field and the first |

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use crc32c::crc32c;
use files::{Error, Files};

use crate::index::Segment;

pub const FILE: &str = "synced";

/// The file that exists while no record is stale.
pub const EXACT_FILE: &str = "synced.exact";

pub const VERSION: u32 = 1;

const SLOT_BYTES: usize = 32;
const CHECKED_BYTES: usize = SLOT_BYTES - 4;

/// The content of a slot.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Record {
    pub version: u32,
    pub segment: u64,
    pub end: u64,
    /// Whether a start has reported damage in the segment, so that an operator may remove it.
    pub is_reported: bool,
}

/// The slots of the file. A written record is durable after [`sync`].
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Slots {
    used: BTreeMap<u64, Slot>,
    free: Vec<u64>,
    /// Whether [`EXACT_FILE`] exists.
    is_exact: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
struct Slot {
    offset: u64,
    record: Record,
}

impl Slots {
    /// Reads the file, which a folder of an earlier format lacks.
    pub fn read(files: &impl Files) -> Result<Slots, Error> {
        // This comes first, because a running store creates it after it has erased stale records.
        let is_exact = match files.read(EXACT_FILE, 0, 0) {
            Err(Error::Missing) => false,
            read => read.map(|_| true)?,
        };
        let bytes = match files.read(FILE, 0, usize::MAX) {
            Err(Error::Missing) => Vec::new(),
            bytes => bytes?,
        };
        let mut slots = Slots { is_exact, ..Slots::default() };
        for (offset, slot) in (0..).step_by(SLOT_BYTES).zip(bytes.as_chunks().0) {
            match Record::decode(slot) {
                Some(record) if slots.get(record.segment).is_none() => {
                    slots.used.insert(record.segment, Slot { offset, record });
                }
                _ => slots.free.push(offset),
            }
        }
        Ok(slots)
    }

    /// Returns the record of a segment.
    pub fn get(&self, segment: u64) -> Option<Record> {
        self.used.get(&segment).map(|slot| slot.record)
    }

    /// Returns whether the absence of a segment is a loss, given the oldest one that has a file.
    pub fn expects(&self, segment: u64, oldest: Option<u64>) -> bool {
        let is_stale = !self.is_exact && oldest.is_some_and(|oldest| segment < oldest);
        self.used.contains_key(&segment) && !is_stale
    }

    /// Iterates over all records.
    pub fn records(&self) -> impl Iterator<Item = Record> {
        self.used.values().map(|slot| slot.record)
    }

    /// Records that all bytes of a segment are synced.
    pub fn write(&mut self, files: &mut impl Files, segment: &Segment) -> Result<(), Error> {
        let record = Record {
            version: VERSION,
            segment: segment.number,
            end: segment.totals.bytes,
            is_reported: segment.totals.damaged > 0,
        };
        let own = self.used.get(&segment.number).copied();
        if own.is_some_and(|slot| slot.record == record) {
            return Ok(());
        }
        let after_last = ((self.used.len() + self.free.len()) * SLOT_BYTES) as u64;
        let unused = self.free.last().copied().unwrap_or(after_last);
        let offset = own.map_or(unused, |slot| slot.offset);
        match files.write(FILE, offset, &record.encode()) {
            Err(Error::Missing) => {
                files.create(FILE)?;
                files.sync_name(FILE)?;
                files.write(FILE, offset, &record.encode())?;
            }
            written => written?,
        }
        if own.is_none() {
            self.free.pop();
        }
        self.used.insert(segment.number, Slot { offset, record });
        Ok(())
    }

    /// Erases the record of a segment durably, if it has one.
    pub fn erase(&mut self, files: &mut impl Files, segment: u64) -> Result<(), Error> {
        let Some(&Slot { offset, .. }) = self.used.get(&segment) else { return Ok(()) };
        ignore_missing(files.write(FILE, offset, &[0; SLOT_BYTES]))?;
        sync(files)?;
        self.used.remove(&segment);
        self.free.push(offset);
        Ok(())
    }

    /// Makes sure that the deletion of the oldest segment will not count as a loss.
    pub fn prepare_deletion(&mut self, files: &mut impl Files, segment: u64) -> Result<(), Error> {
        match self.erase(files, segment) {
            Err(Error::Full) => self.allow_stale(files),
            erased => erased,
        }
    }

    fn allow_stale(&mut self, files: &mut impl Files) -> Result<(), Error> {
        self.is_exact = false;
        ignore_missing(files.remove(EXACT_FILE))?;
        files.sync_name(EXACT_FILE)
    }

    /// Erases the stale records, given the oldest segment that has a file.
    pub fn erase_stale(&mut self, files: &mut impl Files, oldest: u64) -> Result<(), Error> {
        if self.is_exact {
            return Ok(());
        }
        for segment in Vec::from_iter(self.used.range(..oldest).map(|(segment, _)| *segment)) {
            self.erase(files, segment)?;
        }
        files.create(EXACT_FILE)?;
        files.sync_name(EXACT_FILE)?;
        self.is_exact = true;
        Ok(())
    }
}

/// Makes the changes of the slots durable.
pub fn sync(files: &mut impl Files) -> Result<(), Error> {
    ignore_missing(files.sync(FILE))
}

fn ignore_missing(result: Result<(), Error>) -> Result<(), Error> {
    if result == Err(Error::Missing) { Ok(()) } else { result }
}

impl Record {
    fn encode(self) -> Vec<u8> {
        let mut bytes = Vec::from(self.version.to_le_bytes());
        bytes.extend(self.segment.to_le_bytes());
        bytes.extend(self.end.to_le_bytes());
        bytes.push(self.is_reported.into());
        bytes.resize(CHECKED_BYTES, 0);
        bytes.extend(crc32c(&bytes).to_le_bytes());
        bytes
    }

    fn decode(slot: &[u8; SLOT_BYTES]) -> Option<Record> {
        let (checked, checksum) = slot.split_at(CHECKED_BYTES);
        if checksum != crc32c(checked).to_le_bytes() {
            return None;
        }
        let (version, rest) = checked.split_first_chunk()?;
        let (segment, rest) = rest.split_first_chunk()?;
        let (end, rest) = rest.split_first_chunk()?;
        Some(Record {
            version: u32::from_le_bytes(*version),
            segment: u64::from_le_bytes(*segment),
            end: u64::from_le_bytes(*end),
            is_reported: rest[0] != 0,
        })
    }
}
