//! A file through which a test injects faults into the disk and the clock of a running node.
//!
//! An exclusive lock on the file stalls every sync. Its first byte is the state of the disk, and
//! the next eight are the offset of the clock. The eight after those are the free bytes that the
//! disk reports, unless they are 0. The last eight are the microseconds that each sync takes
//! longer. An empty file means no fault.

use std::fs::{File, OpenOptions};
use std::io;
use std::num::NonZeroU64;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::time::Duration;

use rustix::io::Errno;

/// The offset of the free bytes in the file.
const FREE_BYTES_AT: u64 = 9;

/// The offset of the delay of syncs.
const SYNC_DELAY_AT: u64 = 17;

/// The state of a disk.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum DiskState {
    /// The disk works.
    Healthy = 0,
    /// The disk reports no free space.
    Full = 1,
    /// Every sync fails.
    Failing = 2,
    /// Every sync takes 5 ms longer.
    Slow = 3,
}

/// The file with the injected faults of one node. All methods fail if the file cannot be used.
#[derive(Debug)]
pub struct Gate(File);

impl Gate {
    /// Opens the file, or creates it.
    pub fn open(path: &Path) -> io::Result<Gate> {
        OpenOptions::new().read(true).write(true).create(true).truncate(false).open(path).map(Gate)
    }

    /// Begins or ends a stall of the disk.
    pub fn stall(&self, stalls: bool) -> io::Result<()> {
        // A node holds the lock only for a moment before it syncs, so this does not wait for long.
        if stalls { self.0.lock() } else { self.0.unlock() }
    }

    /// Sets the state of the disk.
    pub fn set_disk(&self, disk: DiskState) -> io::Result<()> {
        self.0.write_all_at(&[disk as u8], 0)
    }

    /// Lets the disk report that it is huge and has only these bytes left, or its real size again.
    pub fn set_free_bytes(&self, free: Option<NonZeroU64>) -> io::Result<()> {
        self.0.write_all_at(&free.map_or(0, NonZeroU64::get).to_le_bytes(), FREE_BYTES_AT)
    }

    /// Returns the free bytes that the disk reports in place of its own.
    pub(crate) fn free_bytes(&self) -> Option<NonZeroU64> {
        NonZeroU64::new(u64::from_le_bytes(self.read(FREE_BYTES_AT)))
    }

    /// Lets every sync take this much longer.
    pub fn set_sync_delay(&self, delay: Duration) -> io::Result<()> {
        self.0.write_all_at(&(delay.as_micros() as u64).to_le_bytes(), SYNC_DELAY_AT)
    }

    /// Makes the clock jump by this many nanoseconds.
    pub fn move_clock(&self, by: i64) -> io::Result<()> {
        self.0.write_all_at(&self.clock_offset().saturating_add(by).to_le_bytes(), 1)
    }

    /// Returns the sum of the clock's jumps in nanoseconds.
    pub fn clock_offset(&self) -> i64 {
        i64::from_le_bytes(self.read(1))
    }

    /// Returns whether the disk is in this state.
    pub fn is(&self, disk: DiskState) -> bool {
        self.read(0) == [disk as u8]
    }

    /// Waits while the disk is stalled, and fails if it is failing. A sync calls this first.
    pub fn pass(&self) -> io::Result<()> {
        self.0.lock_shared().and_then(|()| self.0.unlock())?;
        if self.is(DiskState::Slow) {
            std::thread::park_timeout(Duration::from_millis(5));
        }
        let delay = Duration::from_micros(u64::from_le_bytes(self.read(SYNC_DELAY_AT)));
        if !delay.is_zero() {
            std::thread::park_timeout(delay);
        }
        if self.is(DiskState::Failing) { Err(Errno::IO.into()) } else { Ok(()) }
    }

    fn read<const N: usize>(&self, at: u64) -> [u8; N] {
        let mut bytes = [0; N];
        _ = self.0.read_at(&mut bytes, at); // Missing bytes count as zeros.
        bytes
    }
}
