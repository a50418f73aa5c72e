//! The requests of the data API and of table administration, and their responses.

use alloc::boxed::Box;
use alloc::format;
use alloc::vec::Vec;
use core::fmt::{self, Display};

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::mutation::{no_mutations, validate_key};
use crate::row::Short;
use crate::schema::validate_id;
use crate::{
    Administration, Backup, Error, FamilyChange, Filter, Instance, Mutation, Name, Page, Read, Row,
    RowMutation, Rule, Schema, limits,
};

/// A call to a store. `table` is a table's name, and `key` a row key.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[allow(missing_docs, reason = "the variants describe their fields")]
pub enum Request {
    /// Returns the first [`Response::Page`] of a read.
    ReadRows(Read),
    /// Applies each entry atomically, and the entries in any order. Returns [`Response::Mutated`].
    MutateRows { table: Name, entries: Vec<RowMutation> },
    /// Applies `if_matched` if the predicate yields a cell of the row, and `otherwise` if not.
    /// Returns [`Response::Matched`].
    CheckAndMutateRow {
        table: Name,
        key: Bytes,
        predicate: Filter,
        if_matched: Vec<Mutation>,
        otherwise: Vec<Mutation>,
    },
    /// Applies rules in order. Returns the new cells as [`Response::Row`].
    ReadModifyWriteRow { table: Name, key: Bytes, rules: Vec<Rule> },
    /// Returns [`Response::Samples`].
    SampleRowKeys { table: Name },
    /// Creates a table whose tablets start at `splits`, which ascend. Returns [`Response::Table`].
    CreateTable { table: Name, schema: Schema, splits: Vec<Bytes> },
    /// Returns [`Response::Table`].
    GetTable { table: Name },
    /// Returns the names that start with `prefix` as [`Response::Tables`]. The prefix is
    /// `projects/P/instances/I/tables/`, or empty for the tables of all instances.
    ListTables { prefix: Name },
    /// Deletes a table unless it is protected. Returns [`Response::Done`].
    DeleteTable { table: Name },
    /// Applies all changes or none. Returns [`Response::Table`].
    ModifyFamilies { table: Name, changes: Vec<FamilyChange> },
    /// Turns the protection against deletion on or off. Returns [`Response::Table`].
    ProtectTable { table: Name, is_protected: bool },
    /// Deletes the rows whose keys start with `prefix`, which is empty for all rows. Returns
    /// [`Response::Done`].
    DropRowRange { table: Name, prefix: Bytes },
    /// Operates on the instance, backup or table with this name, or on those with this prefix.
    Administer { name: Name, operation: Box<Administration> },
}

/// The result of a request that has not failed as a whole.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Response {
    /// Rows, and where the read goes on.
    Page(Page),
    /// The result of each entry, in the order of the request.
    Mutated(Vec<Result<(), Error>>),
    /// Whether the predicate has yielded a cell.
    Matched(bool),
    /// The cells that rules have written.
    Row(Row),
    /// Keys that cut the table into parts, in ascending order. The last is the empty key.
    Samples(Vec<Sample>),
    /// The table's schema after the request.
    Table(Schema),
    /// Names of tables, in ascending order.
    Tables(Vec<Name>),
    /// The request has taken effect.
    Done,
    /// Instances, in ascending order of their names.
    Instances(Vec<Instance>),
    /// Backups, in ascending order of their names.
    Backups(Vec<Backup>),
}

/// A boundary between parts of a table.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Sample {
    /// A row key, or the empty key for the end of the table.
    pub key: Bytes,
    /// About how many bytes the rows before the key take.
    pub offset_bytes: u64,
}

impl Request {
    /// Returns the name of the request's table or other resource, or the prefix of a list.
    pub fn table(&self) -> &Name {
        match self {
            Request::ReadRows(Read { table, .. })
            | Request::MutateRows { table, .. }
            | Request::CheckAndMutateRow { table, .. }
            | Request::ReadModifyWriteRow { table, .. }
            | Request::SampleRowKeys { table }
            | Request::CreateTable { table, .. }
            | Request::GetTable { table }
            | Request::ListTables { prefix: table }
            | Request::DeleteTable { table }
            | Request::ModifyFamilies { table, .. }
            | Request::ProtectTable { table, .. }
            | Request::Administer { name: table, .. }
            | Request::DropRowRange { table, .. } => table,
        }
    }

    /// Returns whether the request changes nothing, so that it may always be repeated.
    pub fn is_read_only(&self) -> bool {
        use Request::*;
        match self {
            ReadRows(_) | SampleRowKeys { .. } | GetTable { .. } | ListTables { .. } => true,
            Administer { operation, .. } => operation.is_read_only(),
            _ => false,
        }
    }

    /// Refuses a request whose names or sizes are wrong. Filters are validated when they are
    /// compiled, and mutations when they are resolved.
    pub fn validate(&self) -> Result<(), Error> {
        let count = |count: usize| match count {
            0 => Err(no_mutations()),
            _ => limits::check(count, limits::MUTATIONS, "mutations in the request"),
        };
        limits::check(self.table().len(), limits::TABLE_NAME_BYTES, "bytes in a table's name")?;
        match self {
            Request::MutateRows { entries, .. } => {
                count(entries.iter().map(|entry| entry.mutations.len()).sum())?;
                count(entries.len())
            }
            Request::CheckAndMutateRow { key, if_matched, otherwise, .. } => {
                validate_key(key).and(count(if_matched.len().max(otherwise.len())))
            }
            Request::ReadModifyWriteRow { key, rules, .. } => {
                validate_key(key).and(count(rules.len()))
            }
            Request::CreateTable { table, splits, .. } => {
                validate_id(table_id(table), limits::TABLE_ID_BYTES, "table")?;
                limits::check(splits.len(), limits::SPLITS, "initial splits")?;
                if !splits.is_sorted_by(|a, b| a < b) {
                    return Err(Error::invalid("The initial splits must ascend."));
                }
                splits.iter().try_for_each(|key| validate_key(key))
            }
            Request::ModifyFamilies { changes, .. } if changes.is_empty() => {
                Err(Error::invalid("The request needs at least one modification."))
            }
            Request::ModifyFamilies { changes, .. } => {
                limits::check(changes.len(), limits::MODIFICATIONS, "modifications")
            }
            Request::DropRowRange { prefix, .. } => {
                limits::check(prefix.len(), limits::KEY_BYTES, "bytes in a prefix")
            }
            Request::Administer { name, operation } => operation.validate(name),
            _ => Ok(()),
        }
    }
}

/// Returns what follows `projects/P/instances/I/tables/`. A project may be called `tables` too.
pub(crate) fn table_id(name: &str) -> &str {
    name.splitn(6, '/').nth(5).unwrap_or(name)
}

impl Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let table = table_id(self.table());
        let more = |count: usize| if count > 1 { format!(" +{}", count - 1) } else { "".into() };
        match self {
            Request::ReadRows(read) => match read.rows.ranges() {
                [] => write!(f, "read {table}"),
                ranges => write!(f, "read {table} {}{}", ranges[0], more(ranges.len())),
            },
            Request::MutateRows { entries, .. } => {
                let key = Short(entries.first().map_or(&[], |entry| &entry.key));
                write!(f, "mutate {table} {key}{}", more(entries.len()))
            }
            Request::CheckAndMutateRow { key, .. } => {
                write!(f, "check and mutate {table} {}", Short(key))
            }
            Request::ReadModifyWriteRow { key, .. } => write!(f, "modify {table} {}", Short(key)),
            Request::SampleRowKeys { .. } => write!(f, "sample {table}"),
            Request::CreateTable { .. } => write!(f, "create {table}"),
            Request::GetTable { .. } => write!(f, "describe {table}"),
            Request::ListTables { .. } => f.write_str("list tables"),
            Request::DeleteTable { .. } => write!(f, "delete {table}"),
            Request::ModifyFamilies { .. } => write!(f, "modify families of {table}"),
            Request::ProtectTable { is_protected, .. } => {
                write!(f, "{} {table}", if *is_protected { "protect" } else { "unprotect" })
            }
            Request::DropRowRange { prefix, .. } => write!(f, "drop {table} {}*", Short(prefix)),
            Request::Administer { name, operation } => write!(f, "{operation} {name}"),
        }
    }
}

impl Display for Response {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Response::Page(Page { rows, .. }) if rows.len() == 1 => rows[0].fmt(f),
            Response::Page(page) => write!(f, "{} rows", page.rows.len()),
            Response::Mutated(results) => match results.iter().find_map(|it| it.as_ref().err()) {
                Some(error) => write!(f, "{:?}", error.code),
                None => f.write_str("ok"),
            },
            Response::Matched(true) => f.write_str("matched"),
            Response::Matched(false) => f.write_str("not matched"),
            Response::Row(row) => row.fmt(f),
            Response::Samples(samples) => write!(f, "{} samples", samples.len()),
            Response::Table(schema) => write!(f, "{} families", schema.families().len()),
            Response::Tables(names) => write!(f, "{} tables", names.len()),
            Response::Instances(instances) => write!(f, "{} instances", instances.len()),
            Response::Backups(backups) => write!(f, "{} backups", backups.len()),
            Response::Done => f.write_str("ok"),
        }
    }
}
