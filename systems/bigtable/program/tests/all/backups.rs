//! Backups, and the kept sample of their format.

use std::fs;
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, Mutex};

use bigtable_api::{MemoryStore, Options, Server, Store};
use bigtable_rows::{
    Aggregator, Code, Error, GcRule, Mutation, Request, Response, Row, RowMutation, Schema, Tables,
    staging_name,
};
use model::Random;
use synod_bigtable::fuzzing::decode;

use crate::support::{Caller, PROGRAM, Services, TABLE, run, values};

const SAMPLE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/samples/v1.backup");

/// The table of the sample.
pub const SAMPLE_TABLE: &str = "projects/p/instances/other/tables/sample";

/// Creates a protected table with versions, an aggregate and a rule of garbage collection.
pub fn create_sample(caller: &Caller) {
    let create = Request::CreateTable {
        table: SAMPLE_TABLE.into(),
        schema: schema(),
        splits: vec!["b".into()],
    };
    caller.create_table(create);
    let add = |input| Mutation::AddToCell {
        family: "sum".into(),
        qualifier: "n".into(),
        timestamp: 0,
        input,
    };
    let versions = (1..=3).map(|it| Mutation::set("f", "q", it * 1000, format!("v{it}")));
    let entries = vec![
        RowMutation { key: "a".into(), mutations: versions.collect() },
        RowMutation { key: b"b\xff"[..].into(), mutations: vec![add(40), add(2)] },
    ];
    caller.execute(Request::MutateRows { table: SAMPLE_TABLE.into(), entries }).unwrap();
}

pub fn expect_sample(caller: &Caller) {
    let rows = Vec::from_iter(caller.rows(SAMPLE_TABLE).iter().map(Row::to_string));
    assert_eq!(rows, ["a f:q@3000=v3 f:q@2000=v2", r"b\xff sum:n@0=\x00\x00\x00\x00\x00\x00\x00*"]);
    let found = caller.execute(Request::GetTable { table: SAMPLE_TABLE.into() });
    assert_eq!(found, Ok(Response::Table(schema())));
}

fn schema() -> Schema {
    let mut schema = Schema::default();
    schema.add_family("f".into(), GcRule::MaxVersions(2), None).unwrap();
    schema.add_family("sum".into(), GcRule::Never, Some(Aggregator::Sum)).unwrap();
    schema.is_protected = true;
    schema
}

#[test]
fn a_backup_recreates_its_tables_in_another_database() {
    let (services, folder) = (Services::start(), tempfile::tempdir().unwrap());
    let [from, into] = ["--root=/a", "--root=/b"].map(|root| services.cluster(1, &[root]));
    let (source, target) = (Caller::new(&from.endpoint(0)), Caller::new(&into.endpoint(0)));
    let (from, into) =
        (format!("--endpoints={}", from.endpoint(0)), format!("--endpoints={}", into.endpoint(0)));
    source.create(&["row020"]);
    source.write(&values(40, 1));
    let mutations = vec![Mutation::set("f", "\0synod/transient/a", 0, "")];
    let entries = vec![RowMutation { key: "not restored".into(), mutations }];
    source.execute(Request::MutateRows { table: TABLE.into(), entries }).unwrap();
    create_sample(&source);
    let [one, other] = ["one", "other"].map(|it| folder.path().join(it).display().to_string());
    assert!(run(&["backup", &one, &from, "--tables=t"]).unwrap().contains("Tables: 1. Rows: 41."));
    assert!(run(&["backup", &one, &from]).unwrap_err().contains("it exists"));
    let flags = format!("{from} --tables=t");
    testkit::check_pipe_and_repository(PROGRAM, &flags, ("rows", &41.into()));
    run(&["backup", &other, &from, "--tables=sample"]).unwrap();

    target.create(&[]);
    testkit::check_repository_refuses(PROGRAM, &from, &into);
    target.write(&values(50, 2));
    assert!(run(&["restore", &one, &into]).unwrap_err().contains("--replace"));
    let whole = fs::read(&one).unwrap();
    fs::write(&other, &whole[..whole.len() - 1]).unwrap();
    assert!(run(&["restore", &other, &into, "--replace"]).unwrap_err().contains("incomplete"));
    target.expect(&values(50, 2));
    // A pipe is empty after the check.
    let script = format!("cat {one} | {PROGRAM} restore /dev/stdin {into} --replace");
    let piped = Command::new("sh").args(["-c", &script]).output().unwrap();
    assert!(piped.status.success(), "{piped:?}");
    target.expect(&values(40, 1));
    let samples = target.execute(Request::SampleRowKeys { table: TABLE.into() });
    assert!(matches!(samples, Ok(Response::Samples(it)) if it[0].key == "row020"));

    run(&["restore", SAMPLE, &into]).unwrap();
    expect_sample(&target);

    assert!(run(&["restore", &one, &into, "--rename=x=y"]).unwrap_err().contains("no table"));
    run(&["restore", &one, &into, "--rename=t=copy"]).unwrap();
    let copy = "projects/p/instances/i/tables/copy";
    assert_eq!(target.rows(copy), target.rows(TABLE));
    let names = Response::Tables([copy, TABLE, SAMPLE_TABLE].map(Into::into).into());
    assert_eq!(target.execute(Request::ListTables { prefix: "".into() }), Ok(names));
}

/// Serves a store, and returns its address.
fn serve(store: impl Store) -> String {
    let runtime = commands::program::runtime().unwrap();
    let listener = runtime.block_on(tokio::net::TcpListener::bind("127.0.0.1:0")).unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let server = Server::new(store, Options::default());
    std::thread::spawn(move || runtime.block_on(server.listen(listener)));
    address
}

/// Returns tables with an empty one that has the name of the sample's, and the schema of that.
fn with_old_table() -> (MemoryStore, Schema) {
    let (tables, schema) = (MemoryStore::default(), Schema::with_families(&["old"]).unwrap());
    let table = SAMPLE_TABLE.into();
    let create = Request::CreateTable { table, schema: schema.clone(), splits: Vec::new() };
    commands::program::runtime().unwrap().block_on(tables.execute(create)).unwrap();
    (tables, schema)
}

/// Refuses every write of rows, and has no table to rename.
struct FullStore(MemoryStore);

impl Store for FullStore {
    async fn execute(&self, request: Request) -> Result<Response, Error> {
        match request {
            Request::MutateRows { .. } => Err(Error::new(Code::ResourceExhausted, "full")),
            Request::Administer { .. } => Err(Error::no_table("it")),
            other => self.0.execute(other).await,
        }
    }
}

#[test]
fn a_restore_that_fails_leaves_the_table_that_it_should_replace() {
    let (tables, schema) = with_old_table();
    let address = serve(tables.clone());
    let caller = Caller::new(&address);
    // A killed restore has left a table.
    let table = staging_name(SAMPLE_TABLE, 7);
    caller.create_table(Request::CreateTable { table, schema: schema.clone(), splits: Vec::new() });
    let full = serve(FullStore(tables));
    assert!(
        run(&["restore", SAMPLE, "--replace", "--endpoints", &full]).unwrap_err().contains("full")
    );
    // This store cannot rename.
    let refusal = run(&["restore", SAMPLE, "--replace", "--endpoints", &address]).unwrap_err();
    assert!(refusal.contains("--rename"), "{refusal}");
    let found = caller.execute(Request::GetTable { table: SAMPLE_TABLE.into() });
    assert_eq!(found, Ok(Response::Table(schema)));
    let listed = caller.execute(Request::ListTables { prefix: "".into() });
    assert_eq!(listed, Ok(Response::Tables(vec![SAMPLE_TABLE.into()])));
}

/// Tables in which a row changes after each read, while that is switched on.
#[derive(Clone, Default)]
struct BusyStore {
    tables: MemoryStore,
    writes: Arc<Mutex<Option<i64>>>,
}

impl Store for BusyStore {
    async fn execute(&self, request: Request) -> Result<Response, Error> {
        let (table, is_read) = (request.table().clone(), matches!(request, Request::ReadRows(_)));
        let response = self.tables.execute(request).await;
        let count = self.writes.lock().unwrap().as_mut().map(|count| {
            *count += 1;
            *count
        });
        if is_read && let Some(count) = count {
            let mutations = vec![Mutation::set("data", "q", count * 1000, "")];
            let entries = vec![RowMutation { key: "oracle".into(), mutations }];
            self.tables.execute(Request::MutateRows { table, entries }).await?;
        }
        response
    }
}

#[test]
fn a_backup_fails_if_a_table_with_transactions_changes_meanwhile() {
    let folder = tempfile::tempdir().unwrap();
    let store = BusyStore::default();
    let address = serve(store.clone());
    let tables = [
        ("accounts", &["data", "lock", "write"][..]),
        ("pages", &["data"]),
        ("percolator-oracle", &["data"]),
    ];
    for (id, families) in tables {
        let table = format!("projects/p/instances/i/tables/{id}").into();
        let schema = Schema::with_families(families).unwrap();
        Caller::new(&address).create_table(Request::CreateTable { table, schema, splits: vec![] });
    }
    let back_up = |name: &str, tables: &str| {
        let file = folder.path().join(name).display().to_string();
        run(&["backup", &file, "--endpoints", &address, "--tables", tables])
    };
    back_up("calm", "accounts,pages").unwrap();
    *store.writes.lock().unwrap() = Some(0);
    back_up("plain", "pages,percolator-oracle").unwrap();
    assert!(back_up("torn", "accounts,pages").unwrap_err().contains("half of a transaction"));
    assert!(!folder.path().join("torn").exists());
}

/// Tables whose clock stands at 0.
#[derive(Default)]
struct PastStore(Mutex<Tables>);

impl Store for PastStore {
    async fn execute(&self, request: Request) -> Result<Response, Error> {
        self.0.lock().unwrap().execute(&request, 0)
    }
}

#[test]
fn a_restore_warns_of_cells_that_have_expired_since_the_backup_and_can_keep_them() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("file").display().to_string();
    let mut schema = Schema::default();
    schema.add_family("f".into(), GcRule::MaxAge(1_000_000), None).unwrap();
    let past = serve(PastStore::default());
    let source = Caller::new(&past);
    source.create_table(Request::CreateTable { table: TABLE.into(), schema, splits: Vec::new() });
    let row = RowMutation { key: "a".into(), mutations: vec![Mutation::set("f", "q", 0, "old")] };
    source.execute(Request::MutateRows { table: TABLE.into(), entries: vec![row] }).unwrap();
    run(&["backup", &file, "--endpoints", &past]).unwrap();
    for (flag, rows) in [("--replace", 0), ("--keep-expired", 1)] {
        let address = serve(MemoryStore::default());
        let restore = ["restore", &file, flag, "--endpoints", &address];
        let output = Command::new(PROGRAM).args(restore).output();
        let notices = String::from_utf8(output.unwrap().stderr).unwrap();
        assert_eq!(notices.contains("expired since the backup: 1."), rows == 0, "{notices}");
        assert_eq!(Caller::new(&address).rows(TABLE).len(), rows);
    }
}

/// Executes every change, and loses every other response to one.
#[derive(Default)]
struct SlowStore {
    tables: MemoryStore,
    has_lost_last: AtomicBool,
}

impl Store for SlowStore {
    async fn execute(&self, request: Request) -> Result<Response, Error> {
        let is_lost = !request.is_read_only() && !self.has_lost_last.fetch_not(Relaxed);
        let response = self.tables.execute(request).await;
        if is_lost { Err(Error::unknown_outcome("too slow")) } else { response }
    }
}

#[test]
fn a_restore_retries_every_change_whose_outcome_is_unknown() {
    let address = serve(SlowStore::default());
    run(&["restore", SAMPLE, "--endpoints", &address]).unwrap();
    expect_sample(&Caller::new(&address));
}

#[test]
fn a_backup_of_a_directory_names_the_procedure() {
    assert!(run(&["backup", "file", "--data=n0"]).unwrap_err().contains("synod-gfs backup"));
}

#[test]
fn every_changed_bit_and_every_cut_of_a_backup_is_refused() {
    let sample = fs::read(SAMPLE).unwrap();
    assert!(decode(&sample));
    assert!(!decode(&[&sample[..], b"\0"].concat()));
    for index in 0..sample.len() {
        assert!(!decode(&sample[..index]), "{index}");
        for bit in 0..8 {
            let mut changed = sample.clone();
            changed[index] ^= 1 << bit;
            assert!(!decode(&changed), "{index} {bit}");
        }
    }
}

#[test]
fn random_keys_and_identities_are_parsed_or_refused() {
    let words =
        ["bigtable", " ", "1", "2", "00000000000000ff", "\\", "x", "n", "'", "é", "\0", "+"];
    let mut random = Random::new(1);
    for _ in 0..5_000 {
        let length = random.below(10);
        let text = String::from_iter((0..length).map(|_| words[random.below(12) as usize]));
        assert!(!decode(text.as_bytes()));
    }
}

#[test]
fn the_kept_backups_are_verified_without_a_cluster() {
    testkit::check_kept_backups(PROGRAM, &["v1.backup", "v2.backup"], ("rows", 2));
}
