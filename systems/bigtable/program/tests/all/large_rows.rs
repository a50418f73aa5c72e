//! Backups of rows that no single read returns.

use std::sync::atomic::{AtomicBool, Ordering};

use bigtable::RESTORE_QUALIFIER;
use bigtable_api::{MemoryStore, Options, Server, Store};
use bigtable_rows::{
    Code, Error, FamilyChange, Filter, GcRule, Mutation, Request, Response, RowMutation, TimeRange,
};
use tokio::net::TcpListener;

use crate::support::{Caller, TABLE, run, values};

const MAX_CELLS: usize = 8;

/// A store that returns only narrow rows. It deletes a cell while a wide one is read in parts.
#[derive(Default)]
struct NarrowStore {
    store: MemoryStore,
    has_deleted: AtomicBool,
}

impl Store for NarrowStore {
    async fn execute(&self, request: Request) -> Result<Response, Error> {
        if let Request::ReadRows(read) = &request
            && let Filter::Chain(filters) = &read.filter
            && matches!(filters[0], Filter::Interleave(_))
            && !self.has_deleted.swap(true, Ordering::SeqCst)
        {
            let deletion = Mutation::delete("f", "0", TimeRange::default());
            self.store.execute(mutate("row001", vec![deletion])).await?;
        }
        match self.store.execute(request).await? {
            Response::Page(page) if page.rows.iter().any(|row| row.cells.len() > MAX_CELLS) => {
                Err(Error::new(Code::FailedPrecondition, "A row is too large."))
            }
            response => Ok(response),
        }
    }
}

/// A store whose rows are all full.
#[derive(Default)]
struct FullStore(MemoryStore);

impl Store for FullStore {
    async fn execute(&self, request: Request) -> Result<Response, Error> {
        let is_marked = |entry: &RowMutation| match &entry.mutations[0] {
            Mutation::DeleteFromColumn { qualifier, .. } => qualifier == RESTORE_QUALIFIER,
            _ => false,
        };
        if let Request::MutateRows { entries, .. } = &request
            && !entries.iter().all(is_marked)
        {
            let full = Error::new(Code::FailedPrecondition, "The row has reached its limit.");
            return Ok(Response::Mutated(vec![Err(full); entries.len()]));
        }
        self.0.execute(request).await
    }
}

fn mutate(key: &'static str, mutations: Vec<Mutation>) -> Request {
    let entries = vec![RowMutation { key: key.into(), mutations }];
    Request::MutateRows { table: TABLE.into(), entries }
}

/// Serves a store until the tests end, and returns its address.
fn serve(store: impl Store) -> String {
    let runtime = commands::program::runtime().unwrap();
    let listener = runtime.block_on(TcpListener::bind("127.0.0.1:0")).unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let server = Server::new(store, Options::default());
    std::thread::spawn(move || runtime.block_on(server.listen(listener)));
    address
}

#[test]
fn rows_that_are_too_large_for_a_read_are_saved_as_of_one_moment_and_restored() {
    let store = NarrowStore::default();
    let source = Caller::new(&serve(store.store.clone()));
    source.create(&[]);
    source.write(&values(5, 1));
    for key in ["row001", "row004"] {
        let cells = (0..30).map(|it| Mutation::set("f", (it / 3).to_string(), it * 1_000, "v"));
        source.execute(mutate(key, cells.collect())).unwrap();
    }
    let later = FamilyChange::Create { name: "z".into(), gc: GcRule::Never, aggregator: None };
    source.execute(Request::ModifyFamilies { table: TABLE.into(), changes: vec![later] }).unwrap();
    // The longest qualifier does not fit into a filter twice.
    let cells =
        (0..30).map(|it| Mutation::set("z", vec![b'q'; (it / 15) << 14], it as i64 * 1_000, "v"));
    source.execute(mutate("row004", cells.collect())).unwrap();
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("backup").display().to_string();
    assert!(run(&["backup", &file, "--endpoints", &serve(store)]).unwrap().contains("Rows: 5."));
    let target = serve(FullStore::default());
    run(&["restore", &file, "--endpoints", &target]).unwrap();
    let restored = Caller::new(&target).rows(TABLE);
    assert_eq!(restored[1].cells.len(), 28);
    assert_eq!(restored, source.rows(TABLE));
}
