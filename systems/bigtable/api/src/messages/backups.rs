//! The requests for backups, and their responses.

use bigtable_rows::{Administration, Backup, Error, Name, Schema, limits};

use super::admin::{one_instance, read_mask};
use super::backup_query::BackupQuery;
use super::calls::{Call, check_name, only_fields, resource, text_at};
use super::operations::{Typed, read_micros, write_operation};
use super::responses::{Shape, write_named};
use super::schemas::{View, no_setting, write_duration};
use crate::wire::{Field, Reader, Writer, encode, push};

const CLUSTER: &[&str] = &["projects", "instances", "clusters"];
const BACKUP: &[&str] = &["projects", "instances", "clusters", "backups"];
const TABLE: &[&str] = &["projects", "instances", "tables"];

/// The values of `Backup.State`, and of `Backup.BackupType`.
const CREATING: i64 = 1;
const READY: i64 = 2;
const STANDARD: i64 = 1;

/// The last field of `Backup`.
const HOT_TO_STANDARD_TIME: u32 = 12;

/// The rest of a `RestoreTable`, which takes several requests to the store.
pub struct Restoration {
    pub table: Name,
    pub is_protected: bool,
}

pub fn create_backup(message: Reader) -> Result<Call, Error> {
    only_fields(message, "CreateBackupRequest", 3)?;
    let name = new_backup(message)?;
    let backup = message.required(3, "backup")?;
    // Every backup is as quick to restore as a hot one, so the type has no effect.
    only_fields(backup, "Backup", HOT_TO_STANDARD_TIME)?;
    let table = check_name(text_at(backup, 2)?, TABLE)?;
    if !name.split('/').take(4).eq(table.split('/').take(4)) {
        return Err(Error::invalid("The source_table must be in the instance of the backup."));
    }
    let expires_at = read_micros(backup.required(3, "expire_time")?)?;
    Call::new(Administration::CreateBackup { table, expires_at }.on(name), Shape::BackupOperation)
}

pub fn copy_backup(message: Reader) -> Result<Call, Error> {
    only_fields(message, "CopyBackupRequest", 4)?;
    let source = check_name(text_at(message, 3)?, BACKUP)?;
    let expires_at = read_micros(message.required(4, "expire_time")?)?;
    let copy = Administration::CopyBackup { source, expires_at };
    Call::new(copy.on(new_backup(message)?), Shape::BackupOperation)
}

pub fn get_backup(message: Reader) -> Result<Call, Error> {
    only_fields(message, "GetBackupRequest", 1)?;
    let name = check_name(text_at(message, 1)?, BACKUP)?;
    Call::new(Administration::GetBackup.on(name), Shape::Backup)
}

pub fn list_backups(message: Reader) -> Result<Call, Error> {
    only_fields(message, "ListBackupsRequest", 5)?;
    let cluster = check_name(text_at(message, 1)?, CLUSTER)?;
    one_instance(cluster.rsplit_once("/clusters/").unwrap_or_default().0.into())?;
    let prefix = cluster.strip_suffix("/-").map(|clusters| format!("{clusters}/"));
    let prefix = prefix.unwrap_or_else(|| format!("{cluster}/"));
    let size = message.find(4)?.map_or(Ok(0), Field::int)?;
    let query =
        BackupQuery::new(text_at(message, 2)?, text_at(message, 3)?, size, text_at(message, 5)?)?;
    Call::new(Administration::ListBackups.on(prefix), Shape::Backups(query))
}

pub fn update_backup(message: Reader) -> Result<Call, Error> {
    only_fields(message, "UpdateBackupRequest", 2)?;
    let backup = message.required(1, "backup")?;
    let name = check_name(text_at(backup, 1)?, BACKUP)?;
    let paths = message.find(2)?.map(read_mask).transpose()?.unwrap_or_default();
    if paths.is_empty() || paths.iter().any(|path| *path != "expire_time") {
        return Err(Error::invalid("The update_mask must be expire_time."));
    }
    let expires_at = read_micros(backup.required(3, "expire_time")?)?;
    Call::new(Administration::UpdateBackup { expires_at }.on(name), Shape::Backup)
}

pub fn delete_backup(message: Reader) -> Result<Call, Error> {
    only_fields(message, "DeleteBackupRequest", 1)?;
    let name = check_name(text_at(message, 1)?, BACKUP)?;
    Call::new(Administration::DeleteBackup.on(name), Shape::Empty)
}

pub fn restore_table(message: Reader) -> Result<Call, Error> {
    only_fields(message, "RestoreTableRequest", 6)?;
    let instance = one_instance(resource(message, false)?)?;
    let table = check_name(&format!("{instance}/tables/{}", text_at(message, 2)?), TABLE)?;
    let backup = check_name(text_at(message, 3)?, BACKUP)?;
    Administration::RestoreTable { backup: backup.clone() }.on(table.clone()).validate()?;
    let mut is_protected = false;
    for path in message.find(6)?.map(read_mask).transpose()?.unwrap_or_default() {
        match path.split('.').next().unwrap_or_default() {
            "deletion_protection" => {
                let flag = message.required(5, "table")?.find(9)?;
                is_protected = flag.map_or(Ok(false), Field::flag)?;
            }
            // These are only for output.
            "cluster_states" | "restore_info" | "effective_automated_backup_policy" => {}
            name @ "automated_backup_policy" => return Err(no_setting(name)),
            _ => return Err(Error::invalid("A restore can only set deletion_protection.")),
        }
    }
    let restoration = Restoration { table, is_protected };
    Call::new(Administration::GetBackup.on(backup), Shape::Restoration(restoration))
}

/// Reads the request of Synod's own method, with which `restore` replaces tables.
pub fn rename_tables(mut message: Reader) -> Result<Call, Error> {
    let (mut renames, mut may_replace) = (Vec::new(), false);
    while let Some(field) = message.next()? {
        match field.number {
            1 => {
                let name = |number| check_name(text_at(field.message()?, number)?, TABLE);
                push(&mut renames, (name(1)?, name(2)?), limits::TABLES, "or more tables")?;
            }
            2 => may_replace = field.flag()?,
            _ => return Err(field.unsupported("RenameTablesRequest")),
        }
    }
    Call::new(Administration::RenameTables { renames, may_replace }.on(""), Shape::Empty)
}

pub fn write_renames(out: &mut Writer, renames: &[(Name, Name)], may_replace: bool) {
    for (old, new) in renames {
        out.message(1, |out| {
            out.text(1, old);
            out.text(2, new);
        });
    }
    out.int(2, may_replace.into());
}

/// Writes the fields of a `Backup`.
pub fn write_backup(out: &mut Writer, backup: &Backup) {
    out.text(1, &backup.name);
    out.text(2, &backup.table);
    write_time(out, 3, backup.expires_at);
    write_time(out, 4, backup.started_at);
    // Google's client for Go refuses a whole list if one backup has no end.
    write_time(out, 5, backup.ended_at.unwrap_or(backup.started_at));
    out.int(6, backup.bytes as i64);
    out.int(7, if backup.ended_at.is_some() { READY } else { CREATING });
    // Google's clients expect the message. It names no encryption.
    out.bytes(9, &[]);
    out.text(10, backup.source.as_deref().unwrap_or_default());
    out.int(11, STANDARD);
}

pub fn write_backups(backups: &[Backup], next_page: &str) -> Vec<u8> {
    encode(|out| {
        backups.iter().for_each(|backup| out.message(1, |out| write_backup(out, backup)));
        out.text(2, next_page);
    })
}

/// Returns the operation that has created or copied a backup.
pub fn write_creation(backup: &Backup) -> Vec<u8> {
    let creation = |out: &mut Writer| {
        out.text(1, &backup.name);
        out.text(2, &backup.table);
        write_time(out, 3, backup.started_at);
        backup.ended_at.into_iter().for_each(|time| write_time(out, 4, time));
    };
    let copy = |out: &mut Writer| {
        out.text(1, &backup.name);
        out.message(2, |out| write_origin(out, backup.source.as_deref().unwrap_or(""), backup));
        out.message(3, |out| out.int(1, 100));
    };
    let metadata: Typed = match backup.source {
        None => ("CreateBackupMetadata", &creation),
        Some(_) => ("CopyBackupMetadata", &copy),
    };
    let response: Typed = ("Backup", &|out| write_backup(out, backup));
    write_operation(&backup.name, "create", metadata, backup.ended_at.and(Some(response)))
}

/// Returns the operation that has restored a table. Only its call knows the backup.
pub fn write_restoration(table: &str, schema: &Schema, backup: Option<&Backup>) -> Vec<u8> {
    // The type of the source is BACKUP, and the next field describes that.
    let write_source = |out: &mut Writer, number: u32| {
        out.int(number, 1);
        if let Some(backup) = backup {
            out.message(number + 1, |out| {
                write_origin(out, &backup.name, backup);
                out.text(10, backup.source.as_deref().unwrap_or_default());
            });
        }
    };
    let metadata = |out: &mut Writer| {
        out.text(1, table);
        write_source(out, 2);
        out.message(5, |out| out.int(1, 100));
    };
    let response = |out: &mut Writer| {
        write_named(out, table, schema, View::SCHEMA, &[]);
        out.message(6, |out| write_source(out, 1));
    };
    write_operation(
        table,
        "restore",
        ("RestoreTableMetadata", &metadata),
        Some(("Table", &response)),
    )
}

/// Writes the fields of a `BackupInfo`.
fn write_origin(out: &mut Writer, name: &str, backup: &Backup) {
    out.text(1, name);
    write_time(out, 2, backup.started_at);
    backup.ended_at.into_iter().for_each(|time| write_time(out, 3, time));
    out.text(4, &backup.table);
}

/// Writes a `Timestamp`, which has the fields of a `Duration`.
pub fn write_time(out: &mut Writer, number: u32, micros: i64) {
    out.message(number, |out| write_duration(out, micros));
}

/// Returns the name of the backup with the cluster in field 1, and the ID in field 2.
fn new_backup(message: Reader) -> Result<Name, Error> {
    let cluster = check_name(text_at(message, 1)?, CLUSTER)?;
    if cluster.split('/').any(|part| part == "-") {
        return Err(Error::invalid(format!("{cluster} stands for several clusters. Name one.")));
    }
    check_name(&format!("{cluster}/backups/{}", text_at(message, 2)?), BACKUP)
}
