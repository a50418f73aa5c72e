//! The administration of instances and backups, and the renaming of tables.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt::{self, Display};

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::request::table_id;
use crate::schema::validate_id;
use crate::{Error, Name, Request, limits};

/// The characters of a table's ID that the ID of its staging table keeps. 19 more follow.
const STAGED_ID_BYTES: usize = limits::TABLE_ID_BYTES - 19;

/// An operation on the resource that [`Request::Administer`] names. Times are in microseconds.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[non_exhaustive]
#[allow(missing_docs, reason = "the variants describe their fields")]
pub enum Administration {
    /// Returns the instance in any state, as `Response::Instances`.
    GetInstance,
    /// Returns the instances whose names have this prefix, if they were created or hold something.
    ListInstances,
    /// Stores and returns the instance. It fails with `Aborted` if that has another version now.
    PutInstance(Instance),
    /// Deletes the instance with its tables, unless it has a backup or a protected table.
    DeleteInstance,
    /// Begins a backup of a table, and returns it as `Response::Backups`.
    CreateBackup { table: Name, expires_at: i64 },
    /// Creates and returns a backup with the content of another.
    CopyBackup { source: Name, expires_at: i64 },
    /// Returns the backup.
    GetBackup,
    /// Returns the backups whose names have this prefix.
    ListBackups,
    /// Changes the expiry of the backup, and returns it.
    UpdateBackup { expires_at: i64 },
    /// Deletes the backup, also before it is complete.
    DeleteBackup,
    /// Creates the table from a backup, without protection and without limits of age. Returns
    /// `Response::Table`.
    RestoreTable { backup: Name },
    /// Gives each first table the second name, all or none. With `may_replace`, it deletes the
    /// tables that have those names. The request's own name is empty.
    RenameTables { renames: Vec<(Name, Name)>, may_replace: bool },
}

/// A namespace of tables. Its settings and clusters only describe it.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Instance {
    /// Its whole name.
    pub name: Name,
    /// A number that grows with every change.
    pub version: u64,
    /// Whether a client has created or deleted it.
    pub state: InstanceState,
    /// The fields of Google's message `Instance` that a client has set.
    pub settings: Bytes,
    /// The fields of the message `Cluster`, by the ID of each cluster.
    pub clusters: BTreeMap<Name, Bytes>,
}

/// The state of an instance.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[non_exhaustive]
pub enum InstanceState {
    /// No client has created it. It exists all the same, and takes any ID for its cluster.
    #[default]
    Implicit,
    /// A client has created or changed it.
    Created,
    /// A client has deleted it, and it has no table.
    Deleted,
}

/// The description of a backup. Times are in microseconds.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Backup {
    /// Its whole name.
    pub name: Name,
    /// The name that its table had.
    pub table: Name,
    /// The backup of which it is a copy.
    pub source: Option<Name>,
    /// It has every write that was acknowledged before this time.
    pub started_at: i64,
    /// The time at which it was complete.
    pub ended_at: Option<i64>,
    /// The time at which it is deleted.
    pub expires_at: i64,
    /// The size of its rows in files, which it may share with tables and other backups.
    pub bytes: u64,
}

impl Administration {
    /// Returns the request for this operation on a resource.
    pub fn on(self, name: impl Into<Name>) -> Request {
        Request::Administer { name: name.into(), operation: self.into() }
    }

    pub(crate) fn is_read_only(&self) -> bool {
        use Administration::*;
        matches!(self, GetInstance | ListInstances | GetBackup | ListBackups)
    }

    pub(crate) fn validate(&self, name: &str) -> Result<(), Error> {
        match self {
            Administration::PutInstance(instance) => {
                limits::check(instance.size(), limits::INSTANCE_BYTES, "bytes in an instance")?;
                let mut ids = instance.clusters.keys();
                ids.try_for_each(|id| validate_id(id, limits::TABLE_ID_BYTES, "cluster"))
            }
            Administration::CreateBackup { .. } | Administration::CopyBackup { .. } => {
                let id = name.rsplit_once("/backups/").map_or(name, |(_, id)| id);
                validate_id(id, limits::TABLE_ID_BYTES, "backup")
            }
            Administration::RestoreTable { .. } => validate_table(name),
            Administration::RenameTables { renames, .. } => {
                limits::check(renames.len(), limits::TABLES, "tables to rename")?;
                let names = BTreeSet::from_iter(renames.iter().flat_map(|(old, new)| [old, new]));
                if names.len() < 2 * renames.len() {
                    return Err(Error::invalid("The old and the new names must all differ."));
                }
                names.into_iter().try_for_each(|name| validate_table(name))
            }
            _ => Ok(()),
        }
    }
}

impl Instance {
    /// Returns about as many bytes as it takes in a message.
    pub fn size(&self) -> usize {
        let clusters = self.clusters.iter().map(|(id, settings)| id.len() + settings.len());
        self.name.len() + self.settings.len() + clusters.sum::<usize>()
    }
}

/// Returns the name under which a restore prepares a table. `random` tells restores apart.
pub fn staging_name(table: &str, random: u32) -> Name {
    format!("{}{random:08x}", staging_prefix(table)).into()
}

/// Returns whether a restore of `table` may have given this name to a staging table.
pub fn is_staging_name(name: &str, table: &str) -> bool {
    let random = name.strip_prefix(&staging_prefix(table));
    random.is_some_and(|it| it.len() == 8 && it.bytes().all(|byte| byte.is_ascii_hexdigit()))
}

/// A long ID ends with its hash, so that it differs from others with the same beginning.
fn staging_prefix(table: &str) -> String {
    let id = table_id(table);
    if id.len() <= STAGED_ID_BYTES {
        return format!("{table}.restoring-");
    }
    let hash = id.bytes().fold(0_u32, |hash, byte| hash.wrapping_mul(31).wrapping_add(byte.into()));
    let kept = table.len() - id.len() + id.floor_char_boundary(STAGED_ID_BYTES - 8);
    format!("{}{hash:08x}.restoring-", &table[..kept])
}

fn validate_table(name: &str) -> Result<(), Error> {
    limits::check(name.len(), limits::TABLE_NAME_BYTES, "bytes in a table's name")?;
    validate_id(table_id(name), limits::TABLE_ID_BYTES, "table")
}

impl Display for Administration {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Administration::GetInstance => "describe the instance",
            Administration::ListInstances => "list instances",
            Administration::PutInstance(_) => "store the instance",
            Administration::DeleteInstance => "delete the instance",
            Administration::CreateBackup { .. } => "create the backup",
            Administration::CopyBackup { .. } => "copy to the backup",
            Administration::GetBackup => "describe the backup",
            Administration::ListBackups => "list backups",
            Administration::UpdateBackup { .. } => "update the backup",
            Administration::DeleteBackup => "delete the backup",
            Administration::RestoreTable { .. } => "restore",
            Administration::RenameTables { .. } => "rename tables",
        })
    }
}
