//! The room that a cluster has for new bytes.

use crate::{Client, Error};

/// The header with which a request may use the reserve of full disks.
/// With the value `true`, a superuser may add names, and fill half of
/// `--reserved-bytes`. Other users may do so below the directories of `--reserve-for`.
pub const RESERVE_HEADER: &str = "synod-reserve";

/// The number of chunkservers that a write needs, if the cluster has as many.
const LEAST_REPLICAS: usize = 2;

/// The disk that decides whether a cluster takes writes: the second emptiest, or the only one.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
#[non_exhaustive]
pub struct Room {
    /// The bytes that chunks may still take.
    pub free: u64,
    /// The size of the disk in bytes.
    pub capacity: u64,
}

impl Room {
    /// Returns the room of one disk.
    pub fn new(free: u64, capacity: u64) -> Room {
        Room { free, capacity }
    }

    /// Returns the room of a cluster, unless too few chunkservers are alive. A dead one is `None`.
    pub fn of_cluster(disks: impl IntoIterator<Item = Option<Room>>) -> Option<Room> {
        let mut disks = Vec::from_iter(disks);
        disks.sort_unstable();
        *disks.get(disks.len().saturating_sub(LEAST_REPLICAS))?
    }
}

impl Error {
    /// Returns whether the cluster has refused a request because its disks are full.
    pub fn is_full(&self) -> bool {
        self.exception().is_some_and(|name| name.ends_with("DiskOutOfSpaceException"))
    }
}

impl Client {
    /// Returns the room of the cluster, unless too few chunkservers are alive for a write.
    pub fn room(&self) -> Result<Option<Room>, Error> {
        let staying = self.servers()?.into_iter().filter(|it| !it.is_draining);
        Ok(Room::of_cluster(staying.map(|it| it.is_alive.then(|| Room::new(it.free, it.capacity)))))
    }
}
