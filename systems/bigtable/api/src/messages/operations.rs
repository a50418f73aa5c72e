//! Long-running operations. Only that of a backup is not done when its call returns.
//!
//! None is stored. Its name has a resource and a verb, and its response is that resource.

use bigtable_rows::{Administration, Code, Error, Request};

use super::calls::{Call, only_fields, text_at};
use super::responses::Shape;
use crate::wire::{Field, Reader, Writer, encode};

const TYPES: &str = "type.googleapis.com/google.bigtable.admin.v2";

/// The name of a message's type, and its fields.
pub type Typed<'a> = (&'a str, &'a dyn Fn(&mut Writer));

pub fn get_operation(message: Reader) -> Result<Call, Error> {
    only_fields(message, "GetOperationRequest", 1)?;
    look_up(text_at(message, 1)?)
}

/// Answers at once, which the API allows whatever the timeout is.
pub fn wait_operation(message: Reader) -> Result<Call, Error> {
    only_fields(message, "WaitOperationRequest", 2)?;
    look_up(text_at(message, 1)?)
}

fn look_up(name: &str) -> Result<Call, Error> {
    let path = name.strip_prefix("operations/").unwrap_or_default();
    let (resource, verb) = path.rsplit_once('/').unwrap_or_default();
    let parts = Vec::from_iter(resource.split('/').take(9));
    let get_instance = |cluster: Option<&str>| {
        let shape = Shape::Change { cluster: cluster.map(Into::into), verb: verb.into() };
        Call::new(Administration::GetInstance.on(parts[..4].join("/")), shape)
    };
    let get_table = |shape| Call::new(Request::GetTable { table: resource.into() }, shape);
    let method = verb.split('-').next().unwrap_or_default();
    match (parts.get(2..).unwrap_or_default(), method) {
        (["instances", _], "CreateInstance" | "UpdateInstance") => get_instance(None),
        (
            ["instances", _, "clusters", id],
            "CreateCluster" | "UpdateCluster" | "PartialUpdateCluster",
        ) => get_instance(Some(id)),
        (["instances", _, "clusters", _, "backups", _], "create") => {
            Call::new(Administration::GetBackup.on(resource), Shape::BackupOperation)
        }
        (["instances", _, "tables", _], "update") => get_table(Shape::Operation),
        (["instances", _, "tables", _], "restore") => get_table(Shape::Restored),
        _ => Err(Error::new(Code::NotFound, "No call has returned an operation with that name.")),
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
