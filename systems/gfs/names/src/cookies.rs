//! The order of the entries of a directory in a listing of NFS.
//!
//! A client continues a listing after the *cookie* of its last entry. A cookie is a hash of the
//! name, as in ext4. So a name keeps its place when its file is replaced, and new names do not all
//! come last, where they would prolong a listing forever.
//!
//! | bits | content |
//! |---|---|
//! | 62 | 1, unlike the cookies of `.` and `..` |
//! | 8..62 | the hash |
//! | 0..8 | the rank among the names of the directory with that hash, which is almost always 0 |

use alloc::vec::Vec;

use storage::tree::{NewEntry, Position, Tree};
use xxhash_rust::xxh3::xxh3_64;

use crate::contents::FileId;

/// The lowest cookie of a name.
pub const FIRST: u64 = 1 << 62;

const RANK_MASK: u64 = 0xff;

/// The size of a block of the index in bytes.
const BLOCK_SIZE: usize = 4096;

/// The entries of all directories by hash. The names determine it, so checkpoints do not store it.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Cookies(Tree<BLOCK_SIZE>);

impl Cookies {
    pub fn insert(&mut self, directory: FileId, name: &str, entry: FileId) {
        let name = &key(directory, hash(name));
        self.0.insert(NewEntry { name, revision: entry as i64, attributes: &[], value: &[] });
    }

    pub fn remove(&mut self, directory: FileId, name: &str, entry: FileId) {
        self.0.remove(Position { name: &key(directory, hash(name)), revision: entry as i64 });
    }

    /// Returns the hash and the number of each entry of a directory, from the hash of a cookie on.
    pub fn hashes(&self, directory: FileId, cookie: u64) -> impl Iterator<Item = (u64, FileId)> {
        let first = key(directory, without_rank(cookie));
        let rows = self.0.from(Position { name: &first, revision: i64::MAX });
        rows.map_while(move |row| {
            let hash = row.name.strip_prefix(&directory.to_be_bytes())?.first_chunk()?;
            Some((u64::from_be_bytes(*hash), row.revision as FileId))
        })
    }
}

/// Returns the cookie of a name with the rank 0. Clients keep cookies, so it never changes.
pub fn hash(name: &str) -> u64 {
    (FIRST | (xxh3_64(name.as_bytes()) % FIRST)) & !RANK_MASK
}

/// Returns the hash in a cookie.
pub fn without_rank(cookie: u64) -> u64 {
    cookie & !RANK_MASK
}

/// Turns ascending hashes into cookies, and returns the entries after a cookie.
pub fn ranked_after<T>(
    hashed: impl Iterator<Item = (u64, T)>,
    after: u64,
) -> impl Iterator<Item = (u64, T)> {
    let ranked = hashed.scan(0, |cookie: &mut u64, (hash, entry)| {
        *cookie = (*cookie + 1).clamp(hash, hash | RANK_MASK);
        Some((*cookie, entry))
    });
    ranked.skip_while(move |(cookie, _)| *cookie <= after)
}

fn key(directory: FileId, hash: u64) -> Vec<u8> {
    [directory, hash].map(u64::to_be_bytes).concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_listing_continues_between_entries_with_the_same_hash() {
        let mut cookies = Cookies::default();
        (1..=3).for_each(|entry| cookies.insert(7, "name", entry));
        cookies.insert(8, "name", 4);
        let next = |cookie| ranked_after(cookies.hashes(7, cookie), cookie).next();
        let pages = core::iter::successors(next(0), |(cookie, _)| next(*cookie));
        assert_eq!(Vec::from_iter(pages.map(|(_, entry)| entry)), [3, 2, 1]);
    }
}
