//! When wrong passwords are forgotten, in the time of the log.
//!
//! The stored record of a principal with wrong passwords ends with that time. This index follows
//! from the records, so checkpoints omit it.

use alloc::string::String;
use alloc::vec::Vec;

use storage::tree::Position;

use super::{Table, put};
use crate::principal::Principal;

/// The [`Principal::failures_until`] of such a record. No node's clock reaches it.
pub const UNTIL_EXPIRED: i64 = i64::MAX;

/// The principals with wrong passwords, by their expiry.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Expiries(Table);

impl Expiries {
    /// Notes a record that is stored.
    pub fn add(&mut self, name: &[u8], record: &[u8]) {
        if let Some(key) = key(name, record) {
            put(&mut self.0, &key, &[]);
        }
    }

    /// Notes a record that is replaced or removed.
    pub fn remove(&mut self, name: &[u8], record: &[u8]) {
        if let Some(key) = key(name, record) {
            let was_listed = self.0.remove(Position { name: &key, revision: 0 });
            assert!(was_listed, "The index has every record with an expiry.");
        }
    }

    /// Returns the earliest expiry, with the name of its principal.
    pub fn first(&self) -> Option<(u64, String)> {
        let (time, name) = self.0.from(Position::FIRST).next()?.name.split_first_chunk()?;
        Some((u64::from_be_bytes(*time), String::from_utf8_lossy(name).into()))
    }
}

fn key(name: &[u8], record: &[u8]) -> Option<Vec<u8>> {
    let (_, expiry): (Principal, u64) = postcard::from_bytes(record).ok()?;
    Some([&expiry.to_be_bytes(), name].concat())
}
