//! The requests of table administration.

use bigtable_rows::{Error, FamilyChange, Name, Request, Schema, limits};
use bytes::Bytes;

use super::ALL_INSTANCES;
use super::calls::{Call, only_fields, resource};
use super::responses::{Shape, consistency_token};
use super::schemas::{View, no_setting, read_family, read_table, write_family, write_table};
use crate::wire::{Field, Reader, Writer, push};

pub fn create_table(whole: Reader) -> Result<Call, Error> {
    let (mut message, mut id, mut schema, mut splits) = (whole, "", Schema::default(), Vec::new());
    while let Some(field) = message.next()? {
        match field.number {
            1 => {}
            2 => id = field.text()?,
            3 => schema = read_table(field.message()?, true)?,
            4 => {
                let key = field.message()?.next_of("a split")?.map(Field::bytes).transpose()?;
                push(&mut splits, key.unwrap_or_default(), limits::SPLITS, "or more splits")?;
            }
            _ => return Err(field.unsupported("CreateTableRequest")),
        }
    }
    // The first tablet starts at the empty key anyway.
    splits.retain(|key| !key.is_empty());
    splits.sort();
    splits.dedup();
    let instance = resource(whole, false)?;
    if *instance == *ALL_INSTANCES {
        return Err(several_instances(&instance));
    }
    let table = format!("{instance}/tables/{id}").into();
    Call::new(Request::CreateTable { table, schema, splits }, Shape::Table(View::SCHEMA))
}

pub fn get_table(message: Reader) -> Result<Call, Error> {
    let table = table_of(message, "GetTableRequest", 2)?;
    let view = message.find(2)?.map_or(Ok(View::SCHEMA), |it| View::read(it, View::SCHEMA))?;
    Call::new(Request::GetTable { table }, Shape::Table(view))
}

pub fn list_tables(whole: Reader) -> Result<Call, Error> {
    let (mut message, mut view, mut after, mut size) = (whole, View::NAME, Name::default(), 0);
    while let Some(field) = message.next()? {
        match field.number {
            1 => {}
            2 => view = View::read(field, View::NAME)?,
            3 => after = field.text()?.into(),
            4 => size = field.count("page_size")?,
            _ => return Err(field.unsupported("ListTablesRequest")),
        }
    }
    if view.has_schema {
        return Err(Error::invalid("A list of tables has no schemas. Use GetTable."));
    }
    let prefix = match &*resource(whole, false)? {
        ALL_INSTANCES => Name::default(),
        instance => format!("{instance}/tables/").into(),
    };
    if !after.is_empty() && !after.starts_with(&*prefix) {
        return Err(Error::invalid("The page_token is not from a list of this instance."));
    }
    let size = if size == 0 { usize::MAX } else { size };
    Call::new(Request::ListTables { prefix }, Shape::Tables { view, after, size })
}

pub fn update_table(mut message: Reader) -> Result<Call, Error> {
    let (mut table, mut paths) = (None, Vec::new());
    while let Some(field) = message.next()? {
        match field.number {
            1 => table = Some(field.message()?),
            2 => paths = read_mask(field)?,
            // Synod has no warnings to ignore.
            3 => {}
            _ => return Err(field.unsupported("UpdateTableRequest")),
        }
    }
    let Some(table) = table.filter(|_| !paths.is_empty()) else {
        return Err(Error::invalid("The request needs a table and an update_mask."));
    };
    for path in paths {
        match path.split('.').next().unwrap_or_default() {
            "deletion_protection" => {}
            "column_families" => return Err(Error::unimplemented("Use ModifyColumnFamilies.")),
            name @ ("change_stream_config"
            | "automated_backup_policy"
            | "tiered_storage_config"
            | "row_key_schema") => return Err(no_setting(name)),
            _ => return Err(Error::invalid("Only deletion_protection can be updated.")),
        }
    }
    let is_protected = table.find(9)?.map_or(Ok(false), Field::flag)?;
    let request = Request::ProtectTable { table: resource(table, true)?, is_protected };
    Call::new(request, Shape::Operation)
}

pub fn delete_table(message: Reader) -> Result<Call, Error> {
    let table = table_of(message, "DeleteTableRequest", 1)?;
    Call::new(Request::DeleteTable { table }, Shape::Empty)
}

pub fn modify_column_families(whole: Reader) -> Result<Call, Error> {
    let table = table_of(whole, "ModifyColumnFamiliesRequest", 3)?;
    let (mut message, mut changes) = (whole, Vec::new());
    while let Some(field) = message.next()? {
        if field.number == 2 {
            let change = read_modification(field.message()?)?;
            push(&mut changes, change, limits::MODIFICATIONS, "or more modifications")?;
        }
    }
    Call::new(Request::ModifyFamilies { table, changes }, Shape::Table(View::SCHEMA))
}

fn read_modification(mut message: Reader) -> Result<FamilyChange, Error> {
    let (mut name, mut kind, mut paths) = (Name::default(), None, Vec::new());
    while let Some(field) = message.next()? {
        match field.number {
            1 => name = field.text()?.into(),
            2..=4 => kind = Some(field),
            6 => paths = read_mask(field)?,
            _ => return Err(field.unsupported("a modification")),
        }
    }
    match kind {
        Some(create @ Field { number: 2, .. }) => {
            let (gc, aggregator) = read_family(create)?;
            Ok(FamilyChange::Create { name, gc, aggregator })
        }
        Some(Field { number: 3, .. }) if paths.contains(&"value_type") => Err(Error::invalid(
            "Immutable fields 'value_type.aggregate_type' cannot be updated. Create a new family.",
        )),
        Some(Field { number: 3, .. }) if paths.iter().any(|path| *path != "gc_rule") => {
            Err(Error::invalid("Only the gc_rule of a family can be updated."))
        }
        Some(update @ Field { number: 3, .. }) => {
            Ok(FamilyChange::Update { name, gc: read_family(update)?.0 })
        }
        Some(drop) if drop.flag()? => Ok(FamilyChange::Drop { name }),
        _ => Err(Error::invalid("A modification must create, update or drop its family.")),
    }
}

pub fn drop_row_range(message: Reader) -> Result<Call, Error> {
    let table = table_of(message, "DropRowRangeRequest", 3)?;
    let prefix = match (message.find(2)?, message.find(3)?) {
        (Some(prefix), None) if !prefix.slice()?.is_empty() => prefix.bytes()?,
        (None, Some(all)) if all.flag()? => Bytes::new(),
        // Google defines `false` as a request that does nothing.
        (None, Some(_)) => return Call::new(Request::GetTable { table }, Shape::Empty),
        _ => {
            let message = "Give a row_key_prefix that is not empty, or delete_all_data_from_table.";
            return Err(Error::invalid(message));
        }
    };
    Call::new(Request::DropRowRange { table, prefix }, Shape::Empty)
}

pub fn generate_consistency_token(message: Reader) -> Result<Call, Error> {
    let table = table_of(message, "GenerateConsistencyTokenRequest", 1)?;
    Call::new(Request::GetTable { table }, Shape::Token)
}

/// Every read sees every acknowledged write, so each token is consistent at once, in both modes.
pub fn check_consistency(message: Reader) -> Result<Call, Error> {
    let table = table_of(message, "CheckConsistencyRequest", 4)?;
    let is_valid = message.find(2)?.map_or(Ok(""), Field::text)? == consistency_token(&table);
    Call::new(Request::GetTable { table }, Shape::Consistent { is_valid })
}

/// Returns the table that field 1 names, and refuses fields after `last`.
fn table_of(whole: Reader, name: &str, last: u32) -> Result<Name, Error> {
    only_fields(whole, name, last)?;
    resource(whole, true)
}

/// Returns the name of an instance, unless it is empty or stands for all instances.
pub fn one_instance(name: Name) -> Result<Name, Error> {
    if name.ends_with("/-") || name.ends_with('/') {
        return Err(several_instances(&name));
    }
    Ok(name)
}

fn several_instances(name: &str) -> Error {
    Error::invalid(format!("{name} stands for all instances. Name one."))
}

pub fn read_mask(field: Field<'_>) -> Result<Vec<&str>, Error> {
    let (mut message, mut paths) = (field.message()?, Vec::new());
    while let Some(path) = message.next_of("FieldMask")? {
        push(&mut paths, path.text()?, 100, "or more paths in a mask")?;
    }
    Ok(paths)
}

/// Writes a request of table administration, and returns the name of the method.
pub fn write_call(out: &mut Writer, request: &Request) -> &'static str {
    let name = request.table();
    let (instance, id) = name.rsplit_once("/tables/").unwrap_or((name, ""));
    match request {
        Request::CreateTable { schema, splits, .. } => {
            out.text(1, instance);
            out.text(2, id);
            out.message(3, |out| write_table(out, schema, View::SCHEMA, &[]));
            splits.iter().for_each(|key| out.message(4, |out| out.bytes(1, key)));
            "CreateTable"
        }
        Request::ListTables { .. } => {
            out.text(1, if name.is_empty() { ALL_INSTANCES } else { instance });
            "ListTables"
        }
        Request::ProtectTable { is_protected, .. } => {
            out.message(1, |out| {
                out.text(1, name);
                out.int(9, (*is_protected).into());
            });
            out.message(2, |out| out.text(1, "deletion_protection"));
            "UpdateTable"
        }
        Request::ModifyFamilies { changes, .. } => {
            out.text(1, name);
            changes.iter().for_each(|change| out.message(2, |out| write_change(out, change)));
            "ModifyColumnFamilies"
        }
        Request::DropRowRange { prefix, .. } => {
            out.text(1, name);
            if prefix.is_empty() {
                out.int(3, 1)
            } else {
                out.bytes(2, prefix)
            }
            "DropRowRange"
        }
        _ => {
            out.text(1, name);
            if matches!(request, Request::DeleteTable { .. }) { "DeleteTable" } else { "GetTable" }
        }
    }
}

fn write_change(out: &mut Writer, change: &FamilyChange) {
    use FamilyChange::{Create, Drop, Update};
    let (Create { name, .. } | Update { name, .. } | Drop { name }) = change;
    out.text(1, name);
    match change {
        Create { gc, aggregator, .. } => out.message(2, |out| write_family(out, gc, *aggregator)),
        Update { gc, .. } => out.message(3, |out| write_family(out, gc, None)),
        Drop { .. } => out.int(4, 1),
    }
}
