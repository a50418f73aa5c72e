//! The identity of a database, as the lock service and each node store it.

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::fmt::{self, Display};

use serde::{Deserialize, Serialize};

/// The revisions of an epoch. A lock service with a million writes a second needs 31 years for
/// them.
pub const EPOCH_REVISIONS: u64 = 1_000_000_000_000_000;

/// The number of epochs whose revisions fit into 64 bits.
const EPOCHS: u64 = u64::MAX / EPOCH_REVISIONS;

/// The value of the key `ROOT/database`, and the content of a node's file.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Identity {
    /// A random number. Each recovery adds 1 to it.
    pub database: u64,
    /// The cluster whose servers serve it. Those of another one could not talk to them.
    pub cluster: u64,
    /// A number that grows whenever the keys are recovered from GFS.
    pub epoch: u64,
}

impl Identity {
    /// The version of the key and of the file. Those of epoch 0 keep format 1, which has no epoch.
    pub const FORMAT: u64 = 2;

    /// The name of the key below the root, and of the file in a node's folder.
    pub const NAME: &str = "database";

    /// Parses what `Display` has written.
    ///
    /// # Errors
    /// Returns why the text is no identity, as a phrase.
    pub fn parse(text: &[u8]) -> Result<Identity, String> {
        let words = Vec::from_iter(str::from_utf8(text).unwrap_or_default().split(' '));
        let number = |index: usize| u64::from_str_radix(words.get(index)?, 16).ok();
        match (words[0], number(1), number(2), number(3)) {
            ("bigtable", Some(format), ..) if format > Identity::FORMAT => {
                Err(format!("it has format {format}, which needs a newer release"))
            }
            (_, format, Some(database), Some(cluster)) => {
                let epoch = if format == Some(2) { number(4).unwrap_or(0) } else { 0 };
                let identity = Identity { database, cluster, epoch };
                if epoch < EPOCHS && identity.to_string().as_bytes() == text {
                    Ok(identity)
                } else {
                    Err("it is damaged".into())
                }
            }
            _ => Err("it is damaged, or belongs to another program".into()),
        }
    }

    /// Returns the folder of the database's files, which is also the prefix of its keys.
    pub fn folder(&self, root: &str) -> String {
        folder(root, self.database)
    }

    /// Returns what the node adds to each revision of the lock service.
    pub(crate) fn first_revision(&self) -> u64 {
        self.epoch * EPOCH_REVISIONS
    }
}

impl Display for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = match *self {
            Identity { database, cluster, epoch: 0 } => {
                format!("bigtable 1 {database:016x} {cluster:016x}")
            }
            Identity { database, cluster, epoch } => {
                format!("bigtable 2 {database:016x} {cluster:016x} {epoch:x}")
            }
        };
        write!(f, "{text} {:08x}", crc32c::crc32c(text.as_bytes()))
    }
}

/// Returns the key that has the identity.
pub fn key(root: &str) -> String {
    format!("{root}/{}", Identity::NAME)
}

/// Returns whether recoveries, or none, can have turned one number of a database into another.
/// Unrelated databases have random numbers, which are that close once in 10¹⁵.
pub fn leads_to(earlier: u64, later: u64) -> bool {
    later.wrapping_sub(earlier) < EPOCHS
}

/// Returns the folder of the database with this number.
pub fn folder(root: &str, database: u64) -> String {
    format!("{root}/{database:016x}")
}
