//! The requests of the data API, and the list of all methods.

use bigtable_rows::{
    Administration, ByteRange, Error, Filter, Mutation, Name, Read, Request, RowMutation, RowSet,
    limits,
};
use bytes::Bytes;

use super::filters::{read_filter, read_row_range, read_rows, write_filter, write_rows};
use super::mutations::{MutationReader, write_mutations, write_rule};
use super::responses::Shape;
use super::{ADMIN, DATA, INSTANCES, OPERATIONS, OWN, admin, backups, instances, operations};
use crate::wire::{self, Field, Reader, Writer, push};

/// A call whose message has been read.
pub struct Call {
    /// The request for the store, unless the call needs none.
    pub request: Option<Request>,
    /// The form of the response.
    pub shape: Shape,
}

/// Reads the message of one method.
pub type Decoder = fn(Reader) -> Result<Call, Error>;

/// The service, name and decoder of each method that Synod has.
pub const METHODS: &[(&str, &str, Decoder)] = &[
    (DATA, "ReadRows", read_rows_call),
    (DATA, "MutateRow", mutate_row),
    (DATA, "MutateRows", mutate_rows),
    (DATA, "CheckAndMutateRow", check_and_mutate_row),
    (DATA, "ReadModifyWriteRow", read_modify_write_row),
    (DATA, "SampleRowKeys", sample_row_keys),
    (DATA, "PingAndWarm", ping_and_warm),
    (ADMIN, "CreateTable", admin::create_table),
    (ADMIN, "GetTable", admin::get_table),
    (ADMIN, "ListTables", admin::list_tables),
    (ADMIN, "UpdateTable", admin::update_table),
    (ADMIN, "DeleteTable", admin::delete_table),
    (ADMIN, "ModifyColumnFamilies", admin::modify_column_families),
    (ADMIN, "DropRowRange", admin::drop_row_range),
    (ADMIN, "GenerateConsistencyToken", admin::generate_consistency_token),
    (ADMIN, "CheckConsistency", admin::check_consistency),
    (ADMIN, "CreateBackup", backups::create_backup),
    (ADMIN, "CopyBackup", backups::copy_backup),
    (ADMIN, "GetBackup", backups::get_backup),
    (ADMIN, "ListBackups", backups::list_backups),
    (ADMIN, "UpdateBackup", backups::update_backup),
    (ADMIN, "DeleteBackup", backups::delete_backup),
    (ADMIN, "RestoreTable", backups::restore_table),
    (INSTANCES, "CreateInstance", instances::create_instance),
    (INSTANCES, "GetInstance", instances::get_instance),
    (INSTANCES, "ListInstances", instances::list_instances),
    (INSTANCES, "UpdateInstance", instances::update_instance),
    (INSTANCES, "PartialUpdateInstance", instances::partial_update_instance),
    (INSTANCES, "DeleteInstance", instances::delete_instance),
    (INSTANCES, "CreateCluster", instances::create_cluster),
    (INSTANCES, "GetCluster", instances::get_cluster),
    (INSTANCES, "ListClusters", instances::list_clusters),
    (INSTANCES, "UpdateCluster", instances::update_cluster),
    (INSTANCES, "PartialUpdateCluster", instances::partial_update_cluster),
    (INSTANCES, "DeleteCluster", instances::delete_cluster),
    (OPERATIONS, "GetOperation", operations::get_operation),
    (OPERATIONS, "WaitOperation", operations::wait_operation),
    (OWN, "RenameTables", backups::rename_tables),
];

/// Returns the decoder of the method with a path.
pub fn decoder(path: &str) -> Result<Decoder, Error> {
    let found = METHODS.iter().find(|(service, name, _)| path.strip_prefix(service) == Some(name));
    found.map(|method| method.2).ok_or_else(|| {
        Error::unimplemented(format!(
            "{path} is not supported. Synod reads and writes rows, and administers tables, \
             backups, instances and clusters."
        ))
    })
}

impl Call {
    pub fn new(request: Request, shape: Shape) -> Result<Call, Error> {
        request.validate().map(|()| Call { request: Some(request), shape })
    }
}

/// Returns field 1 of a message, which must have the form `projects/P/instances/I`, and then
/// `/tables/T` if `is_table`.
pub fn resource(message: Reader, is_table: bool) -> Result<Name, Error> {
    let kinds = &["projects", "instances", "tables"][..2 + usize::from(is_table)];
    check_name(text_at(message, 1)?, kinds)
}

/// Returns a name that has these kinds of resources, each followed by an ID.
pub fn check_name(name: &str, kinds: &[&str]) -> Result<Name, Error> {
    let mut parts = name.split('/');
    let has_parts = kinds.iter().all(|kind| parts.next() == Some(kind) && parts.next().is_some());
    let is_printable = name.bytes().all(|byte| byte.is_ascii_graphic());
    if has_parts && parts.next().is_none() && is_printable {
        limits::check(name.len(), limits::TABLE_NAME_BYTES, "bytes in a name")?;
        return Ok(name.into());
    }
    let part = |kind: &&str| format!("{kind}/{}", kind.trim_end_matches('s').to_uppercase());
    let form = Vec::from_iter(kinds.iter().map(part)).join("/");
    Err(Error::invalid(format!("The name must be {form}.")))
}

/// Returns a string of a message, which is empty if it is not set.
pub fn text_at<'a>(message: Reader<'a>, number: u32) -> Result<&'a str, Error> {
    message.find(number)?.map_or(Ok(""), Field::text)
}

/// Refuses the fields after `last` in the message `name`.
pub fn only_fields(mut message: Reader, name: &str, last: u32) -> Result<(), Error> {
    while let Some(field) = message.next()? {
        if field.number > last {
            return Err(field.unsupported(name));
        }
    }
    Ok(())
}

/// Accepts the fields that every request of the data API has, and refuses all others.
///
/// An application profile chooses among clusters, and there is only one. `views` are the numbers of
/// the fields that name an authorized or a materialized view.
fn common_field(field: Field, name: &str, profile: u32, views: &[u32]) -> Result<(), Error> {
    match field.number {
        number if number == 1 || number == profile => Ok(()),
        number if !views.contains(&number) => Err(field.unsupported(name)),
        _ if field.slice()?.is_empty() => Ok(()),
        _ => Err(Error::unimplemented("Views are not supported. Name a table.")),
    }
}

fn read_rows_call(whole: Reader) -> Result<Call, Error> {
    let (mut message, mut read) = (whole, Read::new(Name::default(), RowSet::all()));
    let mut has_stats = false;
    while let Some(field) = message.next()? {
        match field.number {
            2 => read.rows = read_rows(field.message()?)?,
            3 => read.filter = read_filter(field)?,
            4 => read.limit = field.count::<u64>("rows_limit")?,
            6 if (0..=2).contains(&field.int()?) => has_stats = field.int()? == 2,
            7 => read.is_reversed = field.flag()?,
            _ => common_field(field, "ReadRowsRequest", 5, &[9, 11])?,
        }
    }
    read.table = resource(whole, true)?;
    read.limit = if read.limit == 0 { u64::MAX } else { read.limit };
    Call::new(Request::ReadRows(read), Shape::Rows { has_stats })
}

fn mutate_row(whole: Reader) -> Result<Call, Error> {
    let other = |field: Field| common_field(field, "MutateRowRequest", 4, &[6]);
    let entries = vec![read_entry(whole, [2, 3, 8], &mut MutationReader::default(), other)?];
    Call::new(Request::MutateRows { table: resource(whole, true)?, entries }, Shape::Empty)
}

fn mutate_rows(whole: Reader) -> Result<Call, Error> {
    let (mut message, mut entries, mut reader) = (whole, Vec::new(), MutationReader::default());
    while let Some(field) = message.next()? {
        if field.number != 2 {
            common_field(field, "MutateRowsRequest", 3, &[5])?;
            continue;
        }
        let other = |field: Field| Err(field.unsupported("MutateRowsRequest.Entry"));
        let entry = read_entry(field.message()?, [1, 2, 3], &mut reader, other)?;
        push(&mut entries, entry, limits::MUTATIONS, "or more entries in the request")?;
    }
    Call::new(Request::MutateRows { table: resource(whole, true)?, entries }, Shape::Plain)
}

/// Reads the fields with the key, the mutations and the idempotency token of a row.
fn read_entry(
    mut message: Reader,
    [key, mutations, idempotency]: [u32; 3],
    reader: &mut MutationReader,
    other: fn(Field) -> Result<(), Error>,
) -> Result<RowMutation, Error> {
    let mut entry = RowMutation { key: Bytes::new(), mutations: Vec::new() };
    let mut has_token = false;
    while let Some(field) = message.next()? {
        match field.number {
            number if number == key => entry.key = field.bytes()?,
            number if number == mutations => reader.read(field, &mut entry.mutations)?,
            number if number == idempotency => has_token = field.message()?.size() > 0,
            _ => other(field)?,
        }
    }
    // A token promises nothing for other mutations.
    let is_aggregate = |it: &Mutation| {
        use Mutation::*;
        matches!(it, AddToCell { .. } | MergeToCell { .. } | MergeSketch { .. })
    };
    if has_token && entry.mutations.iter().any(is_aggregate) {
        let message = "Idempotency tokens are not supported. A retried sum would count twice.";
        return Err(Error::unimplemented(message));
    }
    Ok(entry)
}

fn check_and_mutate_row(whole: Reader) -> Result<Call, Error> {
    let (mut message, mut reader) = (whole, MutationReader::default());
    let (mut key, mut predicate) = (Bytes::new(), Filter::PassAll);
    let (mut if_matched, mut otherwise) = (Vec::new(), Vec::new());
    while let Some(field) = message.next()? {
        match field.number {
            2 => key = field.bytes()?,
            4 => reader.read(field, &mut if_matched)?,
            5 => reader.read(field, &mut otherwise)?,
            6 => predicate = read_filter(field)?,
            _ => common_field(field, "CheckAndMutateRowRequest", 7, &[9])?,
        }
    }
    let table = resource(whole, true)?;
    let request = Request::CheckAndMutateRow { table, key, predicate, if_matched, otherwise };
    Call::new(request, Shape::Plain)
}

fn read_modify_write_row(whole: Reader) -> Result<Call, Error> {
    let (mut message, mut reader) = (whole, MutationReader::default());
    let (mut key, mut rules) = (Bytes::new(), Vec::new());
    while let Some(field) = message.next()? {
        match field.number {
            2 => key = field.bytes()?,
            3 => push(&mut rules, reader.read_rule(field)?, limits::MUTATIONS, "or more rules")?,
            _ => common_field(field, "ReadModifyWriteRowRequest", 4, &[6])?,
        }
    }
    let table = resource(whole, true)?;
    Call::new(Request::ReadModifyWriteRow { table, key, rules }, Shape::Plain)
}

fn sample_row_keys(whole: Reader) -> Result<Call, Error> {
    let (mut message, mut range, mut end) = (whole, ByteRange::default(), Bytes::new());
    while let Some(field) = message.next()? {
        match field.number {
            6 => (range, end) = read_row_range(field.message()?)?,
            _ => common_field(field, "SampleRowKeysRequest", 2, &[4, 5])?,
        }
    }
    let shape = Shape::Samples { start: range.start, end };
    Call::new(Request::SampleRowKeys { table: resource(whole, true)? }, shape)
}

fn ping_and_warm(whole: Reader) -> Result<Call, Error> {
    let mut message = whole;
    while let Some(field) = message.next()? {
        common_field(field, "PingAndWarmRequest", 2, &[])?;
    }
    resource(whole, false).map(|_| Call { request: None, shape: Shape::Empty })
}

/// Returns the path of a request's method, and its message.
pub fn encode(request: &Request) -> Result<(String, Vec<u8>), Error> {
    if let Request::Administer { operation, .. } = request {
        let Administration::RenameTables { renames, may_replace } = &**operation else {
            let text = format!("This client cannot {operation}. Use one of Google's.");
            return Err(Error::unimplemented(text));
        };
        let message = wire::encode(|out| backups::write_renames(out, renames, *may_replace));
        return Ok(([OWN, "RenameTables"].concat(), message));
    }
    let size = |entry: &RowMutation| {
        entry.key.len() + 16 + entry.mutations.iter().map(|it| it.size() + 16).sum::<usize>()
    };
    let capacity = match request {
        Request::MutateRows { entries, .. } => entries.iter().map(size).sum(),
        _ => 0,
    };
    let mut out = Writer::new(capacity + 256);
    let (service, method) = match write_call(&mut out, request) {
        Some(method) => {
            out.text(1, request.table());
            (DATA, method)
        }
        None => (ADMIN, admin::write_call(&mut out, request)),
    };
    Ok(([service, method].concat(), out.finish()))
}

/// Writes a request of the data API without its table, and returns the name of the method.
fn write_call(out: &mut Writer, request: &Request) -> Option<&'static str> {
    Some(match request {
        Request::ReadRows(read) => {
            out.message(2, |out| write_rows(out, &read.rows));
            if read.filter != Filter::PassAll {
                out.message(3, |out| write_filter(out, &read.filter));
            }
            out.int(4, read.limit.try_into().unwrap_or(0));
            out.int(7, read.is_reversed.into());
            "ReadRows"
        }
        Request::MutateRows { entries, .. } => {
            for entry in entries {
                out.message(2, |out| {
                    out.bytes(1, &entry.key);
                    write_mutations(out, 2, &entry.mutations);
                });
            }
            "MutateRows"
        }
        Request::CheckAndMutateRow { key, predicate, if_matched, otherwise, .. } => {
            out.bytes(2, key);
            write_mutations(out, 4, if_matched);
            write_mutations(out, 5, otherwise);
            out.message(6, |out| write_filter(out, predicate));
            "CheckAndMutateRow"
        }
        Request::ReadModifyWriteRow { key, rules, .. } => {
            out.bytes(2, key);
            rules.iter().for_each(|rule| out.message(3, |out| write_rule(out, rule)));
            "ReadModifyWriteRow"
        }
        Request::SampleRowKeys { .. } => "SampleRowKeys",
        _ => return None,
    })
}
