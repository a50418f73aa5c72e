//! Stops writes before GFS is full, because only a compaction frees the room of deleted rows.

use std::sync::{Arc, Mutex};

use bigtable_rows::{Administration, Mutation, Request};
use gfs_client::{Client, Room};
use node::health::{Health, Problem};
use node::request_queue::lock;

/// Writes leave a 32nd of a disk, and at most the room for the memtables of 16 servers.
const RESERVE_DIVISOR: u64 = 32;
const MAX_RESERVE: u64 = 1 << 30;

/// A write is stored twice for a while: in the commit log and in an SSTable.
const COPIES: u64 = 2;

/// The bytes that this server may still write.
#[derive(Default)]
pub struct Budget {
    /// The free bytes beyond the reserve, once GFS has told them.
    free: Option<u64>,
    /// The writes since that answer, and since the one before. An answer is half a second old.
    spent: u64,
    spent_before: u64,
    has_refused: bool,
}

impl Budget {
    /// Returns a budget that follows the room in GFS. That takes the place of the node's own disk.
    pub fn watch(gfs: &Client, health: &Arc<Health>) -> Arc<Mutex<Budget>> {
        let budget = Arc::<Mutex<Budget>>::default();
        let watched = budget.clone();
        health.ignore_disk();
        gfs_beside::watch(gfs, health, Problem::Unready, move |room| lock(&watched).renew(room));
        budget
    }

    /// Takes an answer of GFS. Returns whether writes are being refused.
    fn renew(&mut self, room: Room) -> bool {
        let free = room.free.saturating_sub(MAX_RESERVE.min(room.capacity / RESERVE_DIVISOR));
        self.free = Some(free);
        self.spent_before = std::mem::take(&mut self.spent);
        std::mem::take(&mut self.has_refused) || free == 0
    }

    /// Counts a write, and returns whether it fits.
    pub fn spend(&mut self, bytes: u64) -> bool {
        let spent = self.spent + COPIES * bytes;
        if self.free.is_some_and(|free| self.spent_before + spent >= free) {
            self.has_refused = true;
            return false;
        }
        self.spent = spent;
        true
    }
}

/// Returns whether a request may add a cell or a table.
pub fn adds_data(request: &Request) -> bool {
    use Mutation::{DeleteFromColumn, DeleteFromFamily, DeleteFromRow};
    let adds =
        |it: &_| !matches!(it, DeleteFromColumn { .. } | DeleteFromFamily { .. } | DeleteFromRow);
    match request {
        Request::MutateRows { entries, .. } => {
            entries.iter().flat_map(|it| &it.mutations).any(adds)
        }
        Request::CheckAndMutateRow { if_matched, otherwise, .. } => {
            if_matched.iter().chain(otherwise).any(adds)
        }
        Request::ReadModifyWriteRow { .. } | Request::CreateTable { .. } => true,
        Request::Administer { operation, .. } => {
            matches!(**operation, Administration::RestoreTable { .. })
        }
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn writes_leave_the_reserve_although_the_answers_of_gfs_lag() {
        const CAPACITY: u64 = 3200;
        for bytes in [1, 7, 400] {
            let mut budget = Budget::default();
            let (mut free, mut reported) = (CAPACITY, CAPACITY);
            for _ in 0..4 {
                budget.renew(Room::new(std::mem::replace(&mut reported, free), CAPACITY));
                while budget.spend(bytes) {
                    free -= COPIES * bytes;
                }
            }
            assert!((100..=100 + COPIES * bytes).contains(&free), "{free}");
            assert!(budget.renew(Room::new(CAPACITY, CAPACITY)));
            assert!(budget.spend(bytes));
        }
    }
}
