//! The messages of `google.bigtable.v2` and `google.bigtable.admin.v2`, by their field numbers.
//!
//! A field of a request is obeyed or refused. An unknown field of a response is skipped.

pub mod admin;
pub mod backup_query;
pub mod backups;
pub mod calls;
pub mod chunks;
pub mod filters;
pub mod instances;
pub mod mutations;
pub mod operations;
pub mod responses;
pub mod schemas;

use bytes::Bytes;

use crate::wire::Reader;

/// The path of the methods of the data API.
pub const DATA: &str = "/google.bigtable.v2.Bigtable/";
/// The path of the methods of table administration.
pub const ADMIN: &str = "/google.bigtable.admin.v2.BigtableTableAdmin/";
/// The path of the methods of instance administration.
pub const INSTANCES: &str = "/google.bigtable.admin.v2.BigtableInstanceAdmin/";
/// The path of the methods for long-running operations.
pub const OPERATIONS: &str = "/google.longrunning.Operations/";
/// The path of the methods that only Synod has.
pub const OWN: &str = "/synod.bigtable.v1.Tables/";
/// The method whose response has the number of the database, as the `int64` with the number 1.
pub const GET_DATABASE: &str = "/synod.bigtable.v1.Tables/GetDatabase";
/// The instance that stands for all of them in `ListTables`.
pub const ALL_INSTANCES: &str = "projects/-/instances/-";

/// Passes bytes to every decoder, and executes the requests among them on a small table.
#[doc(hidden)]
pub fn fuzz(bytes: &[u8]) {
    use bigtable_rows::{Filter, Mutation, Read, Request, RowMutation, Schema, Sketch, Tables};
    let (bytes, mut tables) = (Bytes::copy_from_slice(bytes), Tables::default());
    let table = || "projects/p/instances/i/tables/t".into();
    let schema = Schema::with_families(&["f"]).unwrap_or_default();
    let row = RowMutation { key: "a".into(), mutations: vec![Mutation::set("f", "q", 0, "v")] };
    _ = tables.execute(&Request::CreateTable { table: table(), schema, splits: vec![] }, 0);
    _ = tables.execute(&Request::MutateRows { table: table(), entries: vec![row] }, 0);
    for (_, _, decode) in calls::METHODS {
        if let Ok(calls::Call { request: Some(request), shape }) = decode(Reader::new(&bytes)) {
            _ = tables.execute(&request, 0).and_then(|it| shape.encode(request.table(), it, &[]));
            _ = responses::decode(&request, std::slice::from_ref(&bytes));
        }
    }
    if let Ok(text) = str::from_utf8(&bytes) {
        _ = backup_query::BackupQuery::new(text, "", 0, "");
        _ = backup_query::BackupQuery::new("", "", 0, text);
    }
    let read = Read::row(table(), b"a", Filter::ValueRegex(bytes.clone()));
    _ = tables.execute(&Request::ReadRows(read), 0);
    let mut sketch = Sketch::default();
    if sketch.merge(&bytes).is_ok() {
        assert_eq!(Sketch::default().merge(&sketch.encode()), Ok(()));
    }
    _ = chunks::RowReader::default().push(&bytes);
}
