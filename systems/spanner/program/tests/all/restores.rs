//! Restores that are interrupted, or whose steps are repeated, and the data of survivors.

use std::sync::Arc;

use bytes::Bytes;
use spanner_keys::{Request, Span, Timestamp, Write};
use spanner_sql::{
    CATALOG_END, Client, Database, Import, ImportPlace, Limits, Map, MemoryMap, Message, Result,
    Task, review_recent_rows, review_survivor,
};
use synod_spanner::{Outcome, Step};

/// A client that ignores all responses.
struct Deaf;

impl Client for Deaf {
    fn send(&mut self, _: Message<'_>) {}

    fn flush(&mut self) -> Task<'_, Result<()>> {
        Box::pin(async { Ok(()) })
    }

    fn receive(&mut self) -> Task<'_, Result<Option<Bytes>>> {
        Box::pin(async { Ok(None) })
    }
}

struct Node(Arc<MemoryMap>, Database);

impl Node {
    fn new() -> Node {
        let map = Arc::new(MemoryMap::default());
        Node(map.clone(), Database::new(map, Limits::default()))
    }

    fn step(&self, step: Step) -> Outcome {
        wait(step.run(&*self.0, self.1.begin()))
    }

    fn rows(&self, span: &Span) -> Vec<(Bytes, Bytes)> {
        self.step(Step::Read(None, span.clone())).unwrap().1.rows
    }

    fn put(&self, rows: Vec<(Bytes, Bytes)>) {
        let writes = rows.into_iter().map(|(key, value)| Write::Put(key, value)).collect();
        let known = Timestamp(u64::MAX);
        wait(self.0.call(Request::Commit { transaction: self.1.begin(), known, writes })).unwrap();
    }

    fn holds(&self, condition: &str) -> bool {
        self.query(&format!("SELECT 1 / ({condition})::int")).is_ok()
    }

    fn query(&self, text: &str) -> Result<(), &'static str> {
        wait(self.1.connect(&[]).unwrap().query(text, &mut Deaf)).map_err(|error| error.code)
    }
}

fn wait<T>(task: impl Future<Output = T>) -> T {
    tokio::runtime::Builder::new_current_thread().build().unwrap().block_on(task)
}

#[test]
fn no_table_inherits_the_rows_of_a_restore_and_its_end_can_be_repeated() {
    let (old, new) = (Node::new(), Node::new());
    old.query("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)").unwrap();
    let all = old.step(Step::Read(None, Span::default())).unwrap().1.rows;
    let (catalog, rows): (Vec<_>, _) = all.iter().cloned().partition(|it| it.0[..] < *CATALOG_END);
    new.step(Step::Begin(1)).unwrap();
    new.step(Step::Load(1, rows)).unwrap();
    assert_eq!(new.query("CREATE TABLE u (id int PRIMARY KEY)"), Err("55000"));

    new.step(Step::Publish(1, catalog.clone())).unwrap();
    new.step(Step::Publish(1, catalog.clone())).unwrap();
    new.step(Step::Publish(2, catalog)).unwrap_err();
    assert_eq!(new.step(Step::Read(None, Span::default())).unwrap().1.rows, all);
    assert_eq!(new.query("INSERT INTO t VALUES (1)"), Err("23505"));
    new.query("CREATE TABLE u (id int PRIMARY KEY)").unwrap();
}

#[test]
fn a_restore_has_every_kind_of_object() {
    let (old, new) = (Node::new(), Node::new());
    old.query("CREATE DATABASE other").unwrap();
    old.query(
        "DROP SCHEMA public; CREATE SCHEMA s; CREATE ROLE r; CREATE TYPE s.e AS ENUM ('a');
         CREATE DOMAIN s.d int CHECK (VALUE > 0); CREATE TABLE s.t (e s.e, d s.d);
         INSERT INTO s.t VALUES ('a', 1)",
    )
    .unwrap();
    let all = old.rows(&Span::default()).into_iter();
    let (catalog, rows): (Vec<_>, _) = all.partition(|it| it.0[..] < *CATALOG_END);
    for step in [Step::Begin(1), Step::Load(1, rows), Step::Publish(1, catalog)] {
        new.step(step).unwrap();
    }
    assert_eq!(new.query("UPDATE s.t SET d = 0 WHERE e = 'a'"), Err("23514"));
    assert_eq!(new.query("SET ROLE r; TABLE s.t"), Err("42501"));
    assert_eq!(new.query("CREATE DATABASE other"), Err("42P04"));
    assert_eq!(new.query("CREATE TABLE public.t ()"), Err("3F000"));
}

#[test]
fn a_survivor_skips_the_lost_steps_of_sequences_and_refuses_the_rows_of_a_lost_table() {
    let [current, lagging] = [Node::new(), Node::new()];
    for node in [&current, &lagging] {
        node.query("CREATE TABLE t (id serial PRIMARY KEY, n int, other int)").unwrap();
        node.query("CREATE SEQUENCE down INCREMENT -5").unwrap();
    }
    for _ in 0..3 {
        current.query("INSERT INTO t (n, other) VALUES (nextval('down'), 1000)").unwrap();
    }
    let review = || {
        let rows = current.rows(&Span::default());
        review_recent_rows(rows.iter().map(|(key, value)| (key, value)), |span| lagging.rows(span))
    };
    let states = review().unwrap();
    assert_eq!(states.len(), 2);
    lagging.put(states);
    assert!(lagging.holds("nextval('t_id_seq') > 3 AND nextval('down') < -11"));
    current.query("CREATE TABLE u (id int); INSERT INTO u VALUES (1)").unwrap();
    assert_eq!(review(), None);
}

#[test]
fn a_survivor_skips_the_transaction_ids_that_it_may_have_lost() {
    let lagging = Node::new();
    lagging.query("SELECT txid_current()").unwrap();
    let states = review_recent_rows(std::iter::empty(), |span| lagging.rows(span)).unwrap();
    let [(key, skipped)] = &states[..] else { panic!("Only the counter changes: {states:?}") };
    let rows = lagging.rows(&Span::default());
    assert!(rows.iter().any(|(own, state)| own == key && state != skipped));
}

/// Checks that a survivor with the schema and the later rows continues a sequence within bounds.
fn assert_that_sequence_is_repaired(schema: &str, later: &str, [least, most]: [i64; 2]) {
    let [current, lagging] = [Node::new(), Node::new()];
    current.query(schema).unwrap();
    lagging.query(schema).unwrap();
    current.query(later).unwrap();
    let rows = current.rows(&Span::default());
    let recent = rows.iter().map(|(key, value)| (key, value));
    let states = review_recent_rows(recent, |span| lagging.rows(span)).unwrap();
    lagging.put(states);
    lagging.query("CREATE TABLE drawn AS SELECT nextval('s') n").unwrap();
    assert!(lagging.holds(&format!("SELECT n BETWEEN {least} AND {most} FROM drawn")));
}

#[test]
fn an_unrelated_integer_does_not_exhaust_the_sequence_of_a_survivor() {
    assert_that_sequence_is_repaired(
        "CREATE TABLE t (id smallserial, balance int); ALTER SEQUENCE t_id_seq RENAME TO s",
        "SELECT setval('s', 399); INSERT INTO t (balance) VALUES (32767)",
        [401, 401],
    );
}

#[test]
fn a_small_sequence_that_may_be_behind_its_rows_waits_for_setval() {
    let [current, lagging] = [Node::new(), Node::new()];
    for node in [&current, &lagging] {
        node.query("CREATE TABLE t (id text PRIMARY KEY); CREATE SEQUENCE s MAXVALUE 99").unwrap();
    }
    current
        .query("INSERT INTO t SELECT 'No. ' || nextval('s') FROM generate_series(1, 5)")
        .unwrap();
    let rows = current.rows(&Span::default());
    let recent = rows.iter().map(|(key, value)| (key, value));
    let review = review_survivor(rows.iter().cloned(), |span| current.rows(span), |_| false);
    assert_eq!(review.unwrap().rows, [], "A current state stays.");
    lagging.put(review_recent_rows(recent, |span| lagging.rows(span)).unwrap());
    assert_eq!(lagging.query("SELECT nextval('s')"), Err("55000"));
    assert_eq!(lagging.query("ALTER SEQUENCE s CACHE 2"), Err("55000"));
    lagging.query("TABLE s; SELECT setval('s', 5)").unwrap();
    assert!(lagging.holds("nextval('s') = 6"));
}

#[test]
fn a_survivor_skips_the_values_that_no_integer_column_shows() {
    assert_that_sequence_is_repaired(
        "CREATE TABLE t (id text PRIMARY KEY); CREATE SEQUENCE s",
        "INSERT INTO t SELECT md5(nextval('s')::text) FROM generate_series(1, 5)",
        [6, 1 << 25],
    );
}

/// Returns the import of the table `t` of a node as `copy`, and the rows of that node.
fn import_of(node: &Node, number: u64) -> (Import, Vec<(Bytes, Bytes)>) {
    let all = node.rows(&Span::default()).into_iter();
    let mut import = Import::default();
    let rows;
    (import.catalog, rows) = all.partition(|it| it.0[..] < *CATALOG_END);
    import.number = number;
    import.database = "postgres".into();
    import.table = Some("t".into());
    import.name = "copy".into();
    (import, rows)
}

/// Begins an import, and loads its rows.
fn load(node: &Node, import: &Import, rows: &[(Bytes, Bytes)]) -> ImportPlace {
    let place = wait(node.1.begin_import(import)).unwrap();
    let moved = rows.iter().filter_map(|row| place.renumber(row.clone()));
    wait(node.1.load_import(place.schema, moved.collect())).unwrap();
    place
}

#[test]
fn each_step_of_an_import_can_be_repeated_and_only_the_last_shows_the_table() {
    let node = Node::new();
    node.query("CREATE TABLE t (id serial PRIMARY KEY); INSERT INTO t DEFAULT VALUES").unwrap();
    let (import, rows) = import_of(&node, 1);
    let place = load(&node, &import, &rows);
    node.query("CREATE TABLE meanwhile (id serial PRIMARY KEY)").unwrap();
    assert_eq!(load(&node, &import, &rows).schema, place.schema);
    assert_eq!(node.query("TABLE copy"), Err("42P01"));
    assert_eq!(wait(node.1.load_import(place.schema, rows)).unwrap_err().code, "XX000");
    wait(node.1.end_import(&import, &place)).unwrap();
    wait(node.1.end_import(&import, &place)).unwrap();
    wait(node.1.load_import(place.schema, Vec::new())).unwrap_err();
    wait(node.1.abandon_import(import.number)).unwrap();
    assert!(node.holds("(SELECT count(*) FROM copy) = 1 AND NOT EXISTS (TABLE meanwhile)"));
}

#[test]
fn an_import_that_has_lost_its_name_or_its_lease_leaves_no_row() {
    let node = Node::new();
    node.query("CREATE TABLE t (id serial PRIMARY KEY); INSERT INTO t DEFAULT VALUES").unwrap();
    let count = node.rows(&Span::default()).len();
    let (import, rows) = import_of(&node, 1);
    let place = load(&node, &import, &rows);
    node.query("CREATE VIEW copy AS SELECT").unwrap();
    assert_eq!(wait(node.1.end_import(&import, &place)).unwrap_err().code, "42P07");
    wait(node.1.abandon_import(import.number)).unwrap();
    node.query("DROP VIEW copy").unwrap();
    assert_eq!(node.rows(&Span::default()).len(), count);

    let place = load(&node, &import, &rows);
    wait(node.1.review_temporary_schemas(true));
    wait(node.1.load_import(place.schema, Vec::new())).unwrap();
    wait(node.0.sleep(std::time::Duration::from_secs(301)));
    wait(node.1.review_temporary_schemas(true));
    assert_eq!(node.rows(&Span::default()).len(), count);
    assert_eq!(wait(node.1.load_import(place.schema, Vec::new())).unwrap_err().code, "55000");
    assert_eq!(wait(node.1.end_import(&import, &place)).unwrap_err().code, "55000");
}
