//! A znode, and its entry in the tree.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use storage::tree::{Entry, push_number, take_number};

use crate::acl::Acl;
use crate::path::is_built_in;
use crate::request::Lifetime;
use crate::response::{SessionId, Stat, Zxid};

/// The bytes of data that the entry of a znode holds itself. Each child that comes or goes writes
/// that entry again, so more are kept apart.
const MAX_SMALL_DATA: usize = 1024;

/// The versions and the sequence numbers that a znode skips after its cluster has lost writes: a
/// day of 190 changes a second. They have 31 bits, which suffice for 126 such jumps.
const SKIPPED_NUMBERS: i32 = 1 << 24;

/// The deadline of a znode, and whether it has large data.
pub(super) type Footprint = (Option<u64>, bool);

/// A znode without its data.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Znode {
    /// The transaction that created it.
    pub czxid: Zxid,
    /// The transaction that last set its data.
    pub mzxid: Zxid,
    /// The transaction that last created or deleted a child.
    pub pzxid: Zxid,
    /// The time of its creation, in milliseconds since 1970.
    pub ctime: i64,
    /// The time at which its data was last set.
    pub mtime: i64,
    /// The number of changes of its data.
    pub version: i32,
    /// The number of changes of its access control list.
    pub aversion: i32,
    /// The number of children that it has ever had: the suffix of the next sequential one.
    pub created_children: i32,
    /// The number of children that it has now.
    pub children: i32,
    /// How it ends.
    pub lifetime: Lifetime,
    /// Its session if it is ephemeral, and otherwise 0.
    pub owner: SessionId,
    /// The time of the log from which it is deleted as soon as it has no children.
    pub expiry: Option<u64>,
    /// Its access control list; empty for [`Acl::OPEN`].
    pub acl: Vec<Acl>,
    /// The length of its data, or `None` if that is `null`.
    pub length: Option<usize>,
}

impl Znode {
    /// Returns its stat. As in ZooKeeper, `cversion` counts creations and deletions.
    pub fn stat(&self) -> Stat {
        let Znode { czxid, mzxid, pzxid, ctime, mtime, version, aversion, children, .. } = *self;
        Stat {
            czxid,
            mzxid,
            ctime,
            mtime,
            version,
            cversion: self.created_children.wrapping_mul(2).wrapping_sub(children),
            aversion,
            ephemeral_owner: self.owner,
            data_length: self.length.unwrap_or(0) as i32,
            num_children: children,
            pzxid,
        }
    }

    /// Skips the versions and the sequence numbers that lost writes may have given out.
    pub fn skip_lost_numbers(&mut self, path: &str) {
        // A number takes at most half of its room, so it neither wraps nor becomes the wildcard -1.
        let skip = |number: i32| {
            let room = if number < 0 { -2 - number } else { i32::MAX - number };
            number + SKIPPED_NUMBERS.min(room / 2)
        };
        if path != "/" && is_built_in(path) {
            return;
        }
        self.version = skip(self.version);
        self.aversion = skip(self.aversion);
        // Otherwise an unused container would look like one that has lost its last child, and end.
        let is_unused = self.lifetime == Lifetime::Container && self.created_children == 0;
        if !is_unused && self.lifetime != Lifetime::Ephemeral {
            self.created_children = skip(self.created_children);
        }
    }

    /// Returns the time of the log at which it is deleted if nothing changes.
    pub(super) fn deadline(&self) -> Option<u64> {
        self.expiry.filter(|_| self.children == 0)
    }

    /// Returns the attributes of its entry. Most numbers are differences, which take one byte.
    pub(super) fn encode(&self) -> Vec<u8> {
        let (kind, argument) = match self.lifetime {
            Lifetime::Persistent => (0, 0),
            Lifetime::Ephemeral => (1, self.owner),
            Lifetime::Container => (2, 0),
            Lifetime::Ttl(ttl) => (3, ttl),
        };
        let numbers = [
            kind,
            self.length.map_or(0, |length| length as i64 + 1),
            argument,
            self.czxid,
            self.mzxid.wrapping_sub(self.czxid),
            self.pzxid.wrapping_sub(self.czxid),
            self.ctime,
            self.mtime.wrapping_sub(self.ctime),
            self.version.into(),
            self.aversion.into(),
            self.created_children.into(),
            self.children.into(),
            self.expiry.map_or(0, |time| time as i64 + 1),
        ];
        let mut bytes = Vec::with_capacity(64);
        numbers.into_iter().for_each(|number| push_number(&mut bytes, number));
        match self.acl.is_empty() {
            true => bytes,
            false => postcard::serialize_with_flavor(&self.acl, bytes).expect("A vector can grow."),
        }
    }

    pub(super) fn decode(entry: &Entry<'_>) -> Znode {
        let mut rest = entry.attributes;
        let mut next = || take_number(&mut rest);
        let (kind, length, argument, czxid) = (next(), next(), next(), next());
        let (mzxid, pzxid, ctime) =
            (czxid.wrapping_add(next()), czxid.wrapping_add(next()), next());
        let (lifetime, owner) = match kind {
            0 => (Lifetime::Persistent, 0),
            1 => (Lifetime::Ephemeral, argument),
            2 => (Lifetime::Container, 0),
            _ => (Lifetime::Ttl(argument), 0),
        };
        Znode {
            czxid,
            mzxid,
            pzxid,
            ctime,
            mtime: ctime.wrapping_add(next()),
            version: next() as i32,
            aversion: next() as i32,
            created_children: next() as i32,
            children: next() as i32,
            lifetime,
            owner,
            expiry: (next() as u64).checked_sub(1),
            acl: match rest.is_empty() {
                true => Vec::new(),
                false => postcard::from_bytes(rest).expect("`encode` has written the list."),
            },
            length: (length as usize).checked_sub(1),
        }
    }

    /// Returns which further entries it has.
    pub(super) fn footprint(&self) -> Option<Footprint> {
        Some((self.deadline(), self.has_large_data()))
    }

    /// Returns whether its data has an entry of its own.
    pub(super) fn has_large_data(&self) -> bool {
        self.length > Some(MAX_SMALL_DATA)
    }
}
