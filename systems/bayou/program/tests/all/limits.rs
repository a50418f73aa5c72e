//! Writes at the limits of SQLite and of a replica. None may stop a replica from synchronising.

use crate::workspace::Workspace;

const NUMBERS: &str = "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 300)";

fn columns(count: usize) -> String {
    Vec::from_iter((0..count).map(|number| format!("c{number}"))).join(",")
}

#[test]
fn rows_that_sql_cannot_insert_again_are_restored() {
    for schema in [
        "CREATE TABLE t (c0); INSERT INTO t VALUES ('no JSON');
         ALTER TABLE t ADD a AS (c0 ->> 'a')",
        "CREATE TABLE t (c0); INSERT INTO t VALUES (zeroblob(4194290));
         ALTER TABLE t ADD note DEFAULT 'this makes the row too large'",
        &format!("CREATE TABLE t ({}); INSERT INTO t (c0) VALUES (1)", columns(2_000)),
    ] {
        let cascade = "CREATE TABLE parent (id INTEGER PRIMARY KEY); INSERT INTO parent VALUES (1);
            CREATE TABLE child (id REFERENCES parent ON DELETE CASCADE);
            INSERT INTO child VALUES (1)";
        let it = Workspace::with_writes(&[schema, cascade]);
        it.write("a", &["DELETE FROM t"]);
        it.ok(
            "p",
            &[
                "write",
                "INSERT INTO parent SELECT count(*) + 10 FROM t; DELETE FROM parent WHERE id = 1",
            ],
        );
        it.send("p", "a");
        let counts =
            "SELECT id, (SELECT count(*) FROM t), (SELECT count(*) FROM child) FROM parent";
        assert_eq!(it.rows("a", &[counts]), "11:0:0");
    }
}

#[test]
fn a_table_whose_rows_cannot_be_tracked_is_refused() {
    let (it, key) = (Workspace::new(&[]), columns(1_001));
    let table = format!("CREATE TABLE t ({key}, PRIMARY KEY ({key})) WITHOUT ROWID");
    it.refuses("p", &["write", &table], "too many arguments");
    it.reserve("p", "Board");
}

#[test]
fn no_write_reaches_the_highest_rowid() {
    let it = Workspace::with_writes(&[
        "CREATE TABLE counted (id INTEGER PRIMARY KEY AUTOINCREMENT, name UNIQUE)",
        "CREATE TABLE parent (id INTEGER PRIMARY KEY); INSERT INTO parent VALUES (1);
         CREATE TABLE child (id REFERENCES parent ON DELETE CASCADE); INSERT INTO child VALUES (1);
         CREATE TABLE t (a); CREATE TRIGGER note AFTER DELETE ON child BEGIN
            INSERT INTO t (rowid) VALUES (9223372036854775807); END",
    ]);
    let exhaust = "INSERT INTO counted VALUES (9223372036854775806, 'a');
        INSERT OR IGNORE INTO counted (name) VALUES ('a')";
    it.refuses("p", &["write", exhaust], "rowid");
    it.refuses("p", &["write", "DELETE FROM parent"], "rowid");
    it.write("p", &["DROP TABLE t; DROP TABLE child; DROP TABLE parent"]);
}

#[test]
fn large_rows_count_as_steps_on_every_replica() {
    let it = Workspace::new(&["a"]);
    let pad = "UPDATE meetings SET title = zeroblob(5000)";
    let padding = it.ok("a", &["write", pad]).split(' ').next().unwrap().to_string();
    it.write("p", &[&format!("{NUMBERS} INSERT INTO meetings SELECT i, 'x' FROM n")]);
    for (from, to) in [("p", "a"), ("a", "p"), ("p", "a")] {
        it.send(from, to);
        assert!(it.ok(to, &["status", &padding]).contains("more than 100000 steps"));
        assert_eq!(it.rows(to, &["SELECT sum(length(title)) FROM meetings"]), "300");
    }
    it.write("p", &[&format!("{pad} WHERE hour <= 150")]);
    let generated = "CREATE TABLE t (a, b AS (zeroblob(a)) STORED); INSERT INTO t VALUES (2000000)";
    it.refuses("p", &["write", generated], "more than 100000 steps");
    it.refuses("p", &["write", "CREATE TABLE t AS SELECT (1) AS a"], "INSERT ... SELECT");
}

#[test]
#[cfg(target_os = "linux")]
fn a_write_with_large_temporary_files_is_refused() {
    let it = Workspace::new(&[]);
    let sql = format!(
        "{NUMBERS} INSERT INTO unscheduled SELECT zeroblob(500000) FROM n, (VALUES (1), (2))"
    );
    it.refuses("p", &["write", &sql], "64 MiB of temporary files");
}

#[test]
fn a_large_dump_is_refused_unread() {
    let it = Workspace::new(&[]);
    std::fs::write(it.path("dump.sql"), "BEGIN;".repeat(1 << 20)).unwrap();
    it.refuses("p", &["write", "--file=dump.sql"], "larger than 1 MiB");
}
