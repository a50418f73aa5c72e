//! Long-running operations. Only that of a backup is not done when its call returns.

use bigtable_rows::{Administration, Code, Error};

use super::calls::{Call, only_fields, text_at};
use super::responses::Shape;
use crate::wire::{Field, Reader, Writer, encode};

const TYPES: &str = "type.googleapis.com/google.bigtable.admin.v2";

/// The name of a message's type, and its fields.
pub type Typed<'a> = (&'a str, &'a dyn Fn(&mut Writer));

pub fn get_operation(message: Reader) -> Result<Call, Error> {
    only_fields(message, "GetOperationRequest", 1)?;
    let path = text_at(message, 1)?.strip_prefix("operations/").unwrap_or_default();
    match path.rsplit_once('/') {
        Some((backup, "create")) if backup.contains("/backups/") => {
            Call::new(Administration::GetBackup.on(backup), Shape::BackupOperation)
        }
        _ => Err(Error::new(
            Code::NotFound,
            "Only the operations of backups are kept. All others are done when they are returned.",
        )),
    }
}

/// Returns an `Operation`, which is done if it has a response.
pub fn write_operation(
    resource: &str,
    verb: &str,
    metadata: Typed,
    response: Option<Typed>,
) -> Vec<u8> {
    let write_any = |out: &mut Writer, number, (kind, write): Typed| {
        out.message(number, |out| {
            out.text(1, &format!("{TYPES}.{kind}"));
            out.message(2, write);
        });
    };
    encode(|out| {
        out.text(1, &format!("operations/{resource}/{verb}"));
        write_any(out, 2, metadata);
        if let Some(response) = response {
            out.int(3, 1);
            write_any(out, 5, response);
        }
    })
}

/// Reads a `Timestamp` or a `Duration`, in microseconds.
pub fn read_micros(message: Reader) -> Result<i64, Error> {
    let part = |number| message.find(number)?.map_or(Ok(0), Field::int);
    Ok(part(1)?.saturating_mul(1_000_000).saturating_add(part(2)? / 1_000))
}
