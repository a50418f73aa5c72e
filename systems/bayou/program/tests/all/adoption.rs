//! Databases that begin with the tables of an SQLite file or dump.

use std::fs;

use rusqlite::Connection;

use crate::workspace::Workspace;

const OLD: &str =
    "CREATE TABLE books (writer REFERENCES writers DEFERRABLE INITIALLY DEFERRED, title);
    CREATE TABLE writers (id INTEGER PRIMARY KEY AUTOINCREMENT, made DEFAULT CURRENT_TIMESTAMP);
    CREATE VIRTUAL TABLE search USING fts5 (title, content = books);
    INSERT INTO writers (id) VALUES (1), (9); DELETE FROM writers WHERE id = 9;
    INSERT INTO books (rowid, writer, title) VALUES (7, 1, 'two\r\nlines');
    INSERT INTO search (search) VALUES ('rebuild'); ANALYZE;";

fn check_adopted(it: &Workspace) {
    it.open("p").invite(&it.path("a")).unwrap();
    assert_eq!(it.rows("a", &["SELECT rowid, * FROM search('lines')"]), "7:two\r\nlines");
    it.write("p", &["INSERT INTO writers DEFAULT VALUES"]);
    it.write("a", &["INSERT INTO books VALUES (1, 'new')"]);
    it.settle();
    assert_eq!(it.rows("a", &["SELECT id FROM writers"]), "1 10");
}

#[test]
fn a_file_in_use_is_adopted_with_its_rowids_and_counters() {
    let it = Workspace::empty();
    let old = Connection::open(it.path("old.db")).unwrap();
    old.execute_batch("PRAGMA page_size = 512; PRAGMA journal_mode = WAL; PRAGMA user_version = 3")
        .unwrap();
    old.execute_batch(&format!("{OLD} BEGIN; INSERT INTO writers (id) VALUES (5)")).unwrap();
    it.ok("p", &["adopt", "old.db"]);
    check_adopted(&it);

    it.ok("p", &["backup", "backup"]);
    it.ok("restored", &["restore", "backup", "--replace"]);
    it.ok("again", &["adopt", "a/committed.db"]);
    fs::remove_file(it.path("p/tentative.db")).unwrap();
    for replica in ["restored", "again", "p", "a"] {
        assert_eq!(it.rows(replica, &["SELECT count(*) FROM books"]), "2");
        for file in ["committed.db", "tentative.db"] {
            let reader = Connection::open(it.path(replica).join(file)).unwrap();
            let pragma = |name| reader.pragma_query_value(None, name, |row| row.get(0));
            assert_eq!(pragma("user_version"), Ok(3), "{replica}/{file}");
            assert_eq!(pragma("application_id"), Ok(u32::from_be_bytes(*b"BAY\x09")));
        }
    }
}

#[test]
fn the_parent_of_adopted_orphans_stops_no_replica() {
    let it = Workspace::empty();
    let old = "CREATE TABLE parent (id INTEGER PRIMARY KEY);
        CREATE TABLE child (up REFERENCES parent DEFERRABLE INITIALLY DEFERRED);
        INSERT INTO parent VALUES (1); INSERT INTO child VALUES (7), (7), (7);";
    fs::write(it.path("old.sql"), old).unwrap();
    it.ok("p", &["adopt", "old.sql"]);
    it.open("p").invite(&it.path("a")).unwrap();
    it.write("a", &["INSERT INTO child VALUES (7); INSERT INTO parent VALUES (7)"]);
    // The redo has both in one transaction. The first must not hide the violation of this one.
    it.write("a", &["INSERT INTO child VALUES (1)"]);
    it.write("p", &["DELETE FROM parent WHERE id = 1"]);
    it.settle();
    assert_eq!(it.rows("a", &["SELECT * FROM child"]), "7 7 7 7");
}

#[test]
fn a_dump_is_adopted() {
    let it = Workspace::empty();
    fs::write(it.path("old.sql"), format!("\u{feff}BEGIN;\n{OLD}\nCOMMIT;\n")).unwrap();
    it.ok("p", &["adopt", "old.sql"]);
    check_adopted(&it);
}

#[test]
fn a_refusal_says_why_and_leaves_nothing() {
    let it = Workspace::empty();
    for (dump, why) in [
        ("BEGIN;\nCREATE TABLE t (a);", "without its COMMIT"),
        ("BEGIN;\nCREATE TABLE t (a);\nROLLBACK; -- due to errors", "line 3: the dump rolls back"),
        ("CREATE TABLE t (a);\n\nINSERT INTO t VALUES ('cut", "line 3: 'cut lacks"),
        ("CREATE TABLE t (a);\nINSERT INTO u VALUES (1)", "line 2: no such table"),
        ("ATTACH 'other.db' AS other", "not authorized"),
        ("-- nothing", "no tables"),
        ("CREATE TABLE bayou_committed (a)", "reserved"),
        ("CREATE VIRTUAL TABLE t USING fts4 (a)", "only fts5"),
        ("CREATE TABLE t (a); INSERT INTO t (rowid) VALUES (9223372036854775807)", "too high"),
        ("SQLite format 3\0 and then no more", "not a database"),
    ] {
        fs::write(it.path("old"), dump).unwrap();
        it.refuses("p", &["adopt", "old"], why);
        assert_eq!(it.path("p").read_dir().unwrap().count(), 0, "{dump}");
    }
    assert!(!it.path("other.db").exists());
}

#[test]
fn what_will_fail_later_is_announced() {
    let it = Workspace::empty();
    let dump = "CREATE TABLE p (id PRIMARY KEY); CREATE TABLE c (up REFERENCES p);
        INSERT INTO c VALUES (1); CREATE TABLE t (a DEFAULT (uuid()))";
    fs::write(it.path("old.sql"), dump).unwrap();
    let text = it.ok("p", &["adopt", "old.sql"]);
    assert!(text.contains("from c that have no parent: 1") && text.contains("uuid"), "{text}");
}

#[test]
fn a_row_is_adopted_only_if_a_write_can_update_it() {
    let it = Workspace::empty();
    let adopt = |table: &str, bytes: u32| {
        let dump = format!(
            "CREATE TABLE t {table};
            INSERT INTO t (id, a) VALUES (1, ''), (7, hex(zeroblob({bytes} / 2)))"
        );
        fs::write(it.path("old.sql"), dump).unwrap();
        it.run(&["adopt", "old.sql", "--data=p"])
    };
    for (table, bytes, row) in [
        ("(id INTEGER PRIMARY KEY, a)", 4 << 20, "the row 7 of t"),
        ("(id INTEGER PRIMARY KEY, a, b AS (a) STORED)", 2 << 20, "the row 7 of t"),
        ("(id PRIMARY KEY, a) WITHOUT ROWID", 4 << 20, "a row of t"),
    ] {
        let (code, text) = adopt(table, bytes);
        assert!(code == Some(2) && text.contains(row) && text.contains("4 MiB"), "{text}");
    }
    assert_eq!(adopt("(id INTEGER PRIMARY KEY, a, b)", (4 << 20) - 100).0, Some(0));
    it.open("p").invite(&it.path("a")).unwrap();
    it.write("a", &["UPDATE t SET b = 1 WHERE id = 7"]);
    it.settle();
    assert_eq!(it.rows("p", &["SELECT b FROM t WHERE id = 7"]), "1");
}

#[test]
fn triggers_on_the_tables_of_a_full_text_index_are_dropped_with_a_warning() {
    // `sqlite-utils enable-counts` creates such a trigger for every table.
    let counts = "CREATE TABLE counts (n); CREATE TRIGGER counted AFTER INSERT ON Search_data
        BEGIN INSERT INTO counts VALUES (1); END";
    let it = Workspace::empty();
    fs::write(it.path("old.sql"), format!("{OLD} {counts}")).unwrap();
    assert!(it.ok("p", &["adopt", "old.sql"]).contains("trigger counted is not kept"));
    check_adopted(&it);
}
