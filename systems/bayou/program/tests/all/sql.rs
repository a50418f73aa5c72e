//! The SQL that a write may contain.

use crate::workspace::Workspace;

#[test]
fn sql_that_could_differ_between_replicas_is_refused() {
    let it = Workspace::new(&[]);
    let endless = "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n)";
    for (sql, why) in [
        ("INSERT INTO unscheduled VALUES (changes())", "can differ"),
        ("SELECT 1 FROM meetings a JOIN meetings b ON total_changes()", "can differ"),
        ("SELECT load_extension('x')", "can differ"),
        ("CREATE TABLE t (a DEFAULT (\"sqlite_version\"/**/()))", "reserved"),
        ("CREATE TABLE t (a DEFAULT (\"changes\"/**/()))", "can differ"),
        ("CREATE TABLE t (a, b AS (date(a))); INSERT INTO t VALUES (x'6e6f7700')", "clock"),
        (
            "CREATE INDEX i ON meetings (time(title)); INSERT INTO meetings VALUES (1, 'NOW')",
            "clock",
        ),
        (
            "INSERT INTO meetings VALUES (1, 'now'); CREATE INDEX i ON meetings (date(title))",
            "clock",
        ),
        ("SELECT randomblob(5000000)", "too big"),
        ("INSERT INTO meetings VALUES (9223372036854775807, 'x')", "rowid"),
        ("ATTACH 'other.db' AS other", "cannot begin"),
        ("PRAGMA foreign_keys = OFF", "cannot begin"),
        ("SELECT 1; COMMIT", "cannot begin"),
        ("CREATE VIRTUAL TABLE t USING rtree(a, b, c)", "only fts5"),
        ("CREATE VIRTUAL TABLE temp.t USING fts5(a)", "temporary"),
        ("CREATE TABLE temp.t (a)", "temporary"),
        ("SELECT rootpage FROM sqlite_schema", "differs"),
        ("SELECT count(*) FROM dbstat", "differs"),
        ("SELECT * FROM pragma_database_list", "differs"),
        ("CREATE VIEW t AS SELECT rootpage FROM 'sqlite_master'", "reserved"),
        ("DELETE FROM 'bayou_committed'", "differs"),
        ("ALTER TABLE meetings RENAME TO bayou_meetings", "reserved"),
        ("SELECT 1 FROM (SELECT 2 AS rootpage) NATURAL JOIN sqlite_master", "reserved"),
        ("SELECT 1 FROM (SELECT 2 AS pageno) JOIN dbstat USING (pageno)", "reserved"),
        ("SELECT 1 FROM (SELECT 2 AS stamp) JOIN 'bayou_tentative' USING (stamp)", "reserved"),
        ("INSERT INTO unscheduled VALUES ('x') RETURNING rowid", "returns no rows"),
        ("SELECT ?", "as :name"),
        ("SELECT :a", "no value"),
        ("SELECT zeroblob(5000000)", "too big"),
        (&format!("{endless} INSERT INTO unscheduled SELECT i FROM n"), "100000 steps"),
        ("INSERT INTO meetings VALUES (1, NULL)", "NOT NULL"),
    ] {
        it.refuses("p", &["write", sql], why);
    }
    assert!(it.ok("p", &["status"]).contains("committed  1,"));
    for sql in ["DELETE FROM meetings", "ATTACH 'x' AS x", "VACUUM INTO 'x'", "SELECT 1; SELECT 2"]
    {
        it.refuses("p", &["read", sql], "one SELECT");
    }
}

#[test]
fn ordinary_sql_is_accepted() {
    let it = Workspace::new(&["a"]);
    for sql in [
        "CREATE TABLE changes (\"a;b\" TEXT, day AS (date(\"a;b\", '+1 day'))) -- ; comment",
        "CREATE TABLE trigger (title); DELETE FROM trigger WHERE 1 IN
            (SELECT meetings._rowid_ FROM meetings JOIN unscheduled USING (title))",
        "CREATE INDEX by_day ON changes (day); CREATE VIEW days AS SELECT day FROM changes",
        "CREATE TRIGGER copy AFTER INSERT ON changes BEGIN
            INSERT INTO unscheduled SELECT CASE 1 WHEN 1 THEN new.day END; END; SELECT 1",
        "INSERT INTO changes SELECT value FROM json_each('[\"2024-02-28\"]')",
        "ALTER TABLE changes ADD COLUMN n DEFAULT 1 CHECK (n > 0); ALTER TABLE changes RENAME TO c",
        "ALTER TABLE c RENAME COLUMN n TO m; ALTER TABLE meetings DROP COLUMN title",
        "UPDATE c SET m = (SELECT count(*) OVER () + ('{\"a\":2}' ->> 'a')); DROP TABLE meetings",
    ] {
        assert!(it.ok("a", &["write", sql]).ends_with("applied"), "{sql}");
    }
    it.send("a", "p");
    assert_eq!(it.rows("p", &["SELECT m, title FROM c, unscheduled"]), "3:2024-02-29");
    assert_eq!(it.rows("p", &["SELECT :a, :b + 1", "-p", "a=007", "-p", "b:=1.5"]), "007:2.5");
}

#[test]
fn a_write_that_fails_when_it_is_redone_changes_nothing() {
    let it = Workspace::new(&["a"]);
    let take = "INTO meetings VALUES (10, 'Budget')";
    for sql in [
        "INSERT OR FAIL INTO meetings VALUES (9, 'Early'), (10, 'Budget')".to_string(),
        format!("INSERT INTO unscheduled VALUES ('first'); INSERT {take}"),
        format!("CREATE TABLE more (a); INSERT {take}"),
        format!("INSERT OR ROLLBACK {take}"),
    ] {
        it.write("a", &[&sql]);
        it.write("a", &["INSERT INTO unscheduled VALUES ('last')"]);
        it.reserve("p", "Board");
        for (from, to) in [("p", "a"), ("a", "p")] {
            it.send(from, to);
            assert_eq!(it.rows(to, &["SELECT * FROM meetings, unscheduled"]), "10:Board:last");
            it.refuses(to, &["read", "SELECT * FROM more"], "no such table");
        }
        it.write("p", &["DELETE FROM meetings; DELETE FROM unscheduled"]);
        it.send("p", "a");
    }
}

#[test]
fn a_write_that_exceeds_its_steps_later_fails_everywhere() {
    let it = Workspace::new(&["a"]);
    let grow = "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 300)
        INSERT INTO meetings SELECT i + 100, '' FROM n";
    let cube = "INSERT INTO unscheduled SELECT 'x' FROM meetings a, meetings b, meetings c";
    it.reserve("a", "Before");
    let costly = it.ok("a", &["write", cube]).split(' ').next().unwrap().to_string();
    it.reserve("a", "After");
    it.write("p", &[grow]);
    for (from, to) in [("p", "a"), ("a", "p"), ("p", "a")] {
        it.send(from, to);
        assert!(it.ok(to, &["status", &costly]).contains("more than 100000 steps"));
        assert_eq!(it.rows(to, &["SELECT * FROM meetings LIMIT 2"]), "10:Before 11:After");
        assert_eq!(it.rows(to, &["SELECT * FROM unscheduled"]), "");
    }
}

#[test]
fn a_quoted_name_never_becomes_a_string() {
    let it = Workspace::new(&["a"]);
    it.reserve("p", "Board");
    it.write("a", &["DELETE FROM meetings WHERE \"title\" != 'Board'"]);
    it.write("p", &["ALTER TABLE meetings RENAME title TO subject"]);
    it.send("a", "p");
    assert_eq!(it.rows("p", &["SELECT * FROM meetings"]), "10:Board");
    it.refuses("p", &["write", "CREATE INDEX i ON meetings (hour) WHERE \"b\""], "no such column");
}

#[test]
fn numbers_in_json_are_exact() {
    let it = Workspace::new(&[]);
    let write = r#"{
        "check": {"query": "SELECT 51.248178375505404", "expect": [[51.248178375505404]]},
        "update": "INSERT INTO meetings VALUES (:hour, :title)",
        "params": {"hour": -1, "title": "\" 1.5 \\"}}"#;
    std::fs::write(it.path("write.json"), write).unwrap();
    assert!(it.ok("p", &["write", "--file=write.json"]).ends_with("applied"));
    let read = ["SELECT *, :a FROM meetings", "--param=a:=9.412345678901237e-1"];
    assert_eq!(it.rows("p", &read), r#"-1:" 1.5 \:0.9412345678901237"#);
}
