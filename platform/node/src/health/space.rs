//! The room on a file system, and the point from which it counts as full.

use std::io;
use std::path::Path;

use crate::gate::{DiskState, Gate};

/// The free bytes that writes leave for deletes. Until the members know of a full disk, 300 ms
/// pass, in which a log grows by 30 MiB at 100 MiB/s. Two segments of 8 MiB are prepared ahead.
const RESERVE: u64 = 64 << 20;

/// The size that [`Space::UNLIMITED`] claims: 1 PiB, so that the sum for a cluster fits 64 bits.
const UNLIMITED_BYTES: u64 = 1 << 50;

/// The size of a file system.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Space {
    /// The bytes that a user other than root may still write.
    pub free: u64,
    /// All bytes.
    pub total: u64,
}

impl Space {
    /// Stands for a file system that reports no size.
    pub const UNLIMITED: Space = Space { free: UNLIMITED_BYTES, total: UNLIMITED_BYTES };

    /// Measures the file system of a path. Returns `None` if it reports no size, as ramfs does. One
    /// without a free inode has no free bytes, because it takes no further file.
    ///
    /// # Errors
    /// Fails if the operating system does.
    pub fn measure(path: &Path, gate: Option<&Gate>) -> io::Result<Option<Space>> {
        let disk = rustix::fs::statvfs(path)?;
        let space = Space::of_blocks(disk.f_blocks, disk.f_bavail, disk.f_frsize);
        let lacks_inodes = space.is_some() && disk.f_files > 0 && disk.f_favail == 0;
        if lacks_inodes || gate.is_some_and(|gate| gate.is(DiskState::Full)) {
            return Ok(Some(Space { free: 0, ..space.unwrap_or(Space::UNLIMITED) }));
        }
        if let Some(free) = gate.and_then(Gate::free_bytes) {
            return Ok(Some(Space { free: free.get(), ..Space::UNLIMITED }));
        }
        Ok(space)
    }

    /// Returns whether writes must stop, so that the reserve and `needed` further bytes stay free.
    pub fn is_full(self, needed: u64) -> bool {
        self.free < RESERVE.min(self.total / 2).saturating_add(needed)
    }

    fn of_blocks(blocks: u64, free_blocks: u64, block_bytes: u64) -> Option<Space> {
        let total = blocks.saturating_mul(block_bytes);
        if total == 0 {
            return None;
        }
        Some(Space { free: free_blocks.saturating_mul(block_bytes), total })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_system_without_a_size_is_not_full() {
        assert_eq!(Space::of_blocks(0, 0, 4096), None);
        assert_eq!(Space::of_blocks(10, 2, 4096), Some(Space { free: 8192, total: 40_960 }));
    }

    #[test]
    fn the_reserve_takes_at_most_half_of_a_disk() {
        let is_full = |total, free, needed: u64| {
            Space::of_blocks(total, free, 1 << 20).unwrap().is_full(needed << 20)
        };
        assert_eq!([163, 164].map(|free| is_full(1000, free, 100)), [true, false]);
        assert_eq!([29, 30].map(|free| is_full(60, free, 0)), [true, false]);
    }
}
