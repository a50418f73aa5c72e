//! The METADATA table (§5.1), as the master holds it in memory.
//!
//! It has a row for each table, tablet, log, instance and backup, and one for the version of all
//! schemas. A row has one cell, whose value is a [`Row`] in postcard's format.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use bigtable_rows::{Backup, Change, Instance, Name, Schema, StoredCell};
use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::descriptor::{Descriptor, File, FileId, LogPosition, Session, Table, TableId, TabletId};
use crate::format::edits::{self, Folded};
use crate::format::{Damaged, seal, unseal};
use crate::locks::encode;
use crate::memtable::Memtable;

/// The key in the lock service that locates METADATA.
pub const ROOT: &str = "root";

/// The value of that key: METADATA's only tablet is these files, and then this log.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Root {
    pub files: Vec<File>,
    pub log: LogPosition,
}

/// A row of METADATA, or its deletion.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Row {
    /// The version of all schemas. A new table takes it as its number.
    Version(u64),
    Table(TableId, Option<Table>),
    Tablet(TabletId, Option<Descriptor>),
    /// The position before which no tablet needs a server's log.
    Log(Session, Option<LogPosition>),
    /// Marks format 2, in which tables and backups can share files. It is permanent, because a
    /// master of format 1 would delete such files. That master cannot decode it, and never starts.
    Extended,
    Instance(Name, Option<Instance>),
    Backup(Name, Option<SavedTable>),
}

/// A backup. It has neither a schema nor tablets until it is complete.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct SavedTable {
    pub backup: Backup,
    pub table: TableId,
    pub schema: Schema,
    /// They have no owners and no logs.
    pub tablets: Vec<Descriptor>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Catalog {
    pub version: u64,
    pub tables: BTreeMap<TableId, Table>,
    pub names: BTreeMap<Name, TableId>,
    /// The tablets of each table cover its rows, and do not overlap.
    pub tablets: BTreeMap<TabletId, Descriptor>,
    pub logs: BTreeMap<Session, LogPosition>,
    is_extended: bool,
    pub instances: BTreeMap<Name, Instance>,
    pub backups: BTreeMap<Name, SavedTable>,
    /// The files that backups name, each with the number of times.
    pub saved_files: BTreeMap<FileId, usize>,
}

impl SavedTable {
    pub fn is_complete(&self) -> bool {
        self.backup.ended_at.is_some()
    }

    fn files(&self) -> impl Iterator<Item = FileId> {
        self.tablets.iter().flat_map(Descriptor::files).map(|file| file.id)
    }
}

impl Root {
    pub fn encode(&self) -> Bytes {
        let mut sealed = Vec::new();
        seal(0, &encode(self), &mut sealed);
        sealed.into()
    }

    pub fn decode(sealed: &[u8]) -> Result<Root, Damaged> {
        postcard::from_bytes(&unseal(sealed)?.1).map_err(|_| Damaged)
    }
}

impl Row {
    pub fn tablet(descriptor: Descriptor) -> Row {
        Row::Tablet(descriptor.id(), Some(descriptor))
    }

    /// Returns its row key and its edits. A deletion is a value too, until the next snapshot.
    pub fn encode(&self) -> (Vec<u8>, Bytes) {
        let (kind, number, rest): (u8, u64, &[u8]) = match self {
            Row::Version(_) => (b'v', 0, &[]),
            Row::Table(table, _) => (b's', *table, &[]),
            Row::Tablet((table, start), _) => (b't', *table, start),
            Row::Log(session, _) => (b'l', *session, &[]),
            Row::Extended => (b'e', 0, &[]),
            Row::Instance(name, _) => (b'i', 0, name.as_bytes()),
            Row::Backup(name, _) => (b'b', 0, name.as_bytes()),
        };
        let cell =
            StoredCell { family: 1, qualifier: Bytes::new(), timestamp: 0, value: encode(self) };
        ([&[kind], &number.to_be_bytes()[..], rest].concat(), edits::encode(&[Change::Put(cell)]))
    }

    /// Decodes the newest edits of a row.
    pub fn decode(edits: &Bytes) -> Result<Row, Damaged> {
        let cell = Folded::new([edits], |_, _| true)?.into_cells().next().ok_or(Damaged)?;
        postcard::from_bytes(&cell.value).map_err(|_| Damaged)
    }
}

impl Catalog {
    /// Returns the schema of METADATA.
    pub fn schema() -> Schema {
        Schema::with_families(&["m"]).expect("The name is valid.")
    }

    pub fn apply(&mut self, row: Row) {
        match row {
            Row::Version(version) => self.version = version,
            Row::Table(id, table) => {
                // A replay applies rows by key, so the name may belong to a newer table already.
                if let Some(old) = self.tables.remove(&id)
                    && self.names.get(&old.name) == Some(&id)
                {
                    self.names.remove(&old.name);
                }
                self.names.extend(table.iter().map(|table| (table.name.clone(), id)));
                self.tables.extend(table.map(|table| (id, table)));
            }
            Row::Tablet(id, Some(descriptor)) => _ = self.tablets.insert(id, descriptor),
            Row::Tablet(id, None) => _ = self.tablets.remove(&id),
            Row::Log(session, Some(start)) => _ = self.logs.insert(session, start),
            Row::Log(session, None) => _ = self.logs.remove(&session),
            Row::Extended => self.is_extended = true,
            Row::Instance(name, Some(instance)) => _ = self.instances.insert(name, instance),
            Row::Instance(name, None) => _ = self.instances.remove(&name),
            Row::Backup(name, saved) => self.replace_backup(name, saved),
        }
    }

    /// Returns the tables whose names have a prefix.
    pub fn tables_in(&self, prefix: &str) -> impl Iterator<Item = TableId> {
        self.names.iter().filter(move |(name, _)| name.starts_with(prefix)).map(|(_, id)| *id)
    }

    /// Returns the backups whose names have a prefix.
    pub fn backups_in(&self, prefix: &str) -> impl Iterator<Item = &Backup> {
        self.backups.values().map(|it| &it.backup).filter(move |it| it.name.starts_with(prefix))
    }

    pub fn tablets_of(&self, table: TableId) -> impl Iterator<Item = &Descriptor> {
        self.tablets
            .range((table, Bytes::new())..)
            .map(|(_, it)| it)
            .take_while(move |it| it.table == table)
    }

    /// Returns all rows, for a snapshot.
    pub fn to_memtable(&self) -> Memtable {
        let tables = self.tables.iter().map(|(id, table)| Row::Table(*id, Some(table.clone())));
        let logs = self.logs.iter().map(|(session, start)| Row::Log(*session, Some(*start)));
        let tablets = self.tablets.values().cloned().map(Row::tablet);
        let instances = self.instances.clone().into_iter();
        let backups = self.backups.iter();
        let extensions = (self.is_extended.then_some(Row::Extended).into_iter())
            .chain(instances.map(|(name, it)| Row::Instance(name, Some(it))))
            .chain(backups.map(|(name, it)| Row::Backup(name.clone(), Some(it.clone()))));
        let rows = tables.chain(logs).chain(tablets).chain(extensions);
        let mut memtable = Memtable::default();
        for row in rows.chain([Row::Version(self.version)]) {
            let (key, edits) = row.encode();
            memtable.add(&key, edits, 0);
        }
        memtable
    }

    fn replace_backup(&mut self, name: Name, saved: Option<SavedTable>) {
        for file in self.backups.remove(&name).iter().flat_map(SavedTable::files) {
            let count = self.saved_files.get_mut(&file).expect("Each file of a backup is counted.");
            *count -= 1;
            if *count == 0 {
                self.saved_files.remove(&file);
            }
        }
        if let Some(saved) = saved {
            saved.files().for_each(|file| *self.saved_files.entry(file).or_default() += 1);
            self.backups.insert(name, saved);
        }
    }
}
