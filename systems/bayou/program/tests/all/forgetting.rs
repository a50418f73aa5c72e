//! A primary forgets deleted keys, and no write then hits another row.

use std::fs;

use crate::workspace::Workspace;

const SCHEMA: &str = "CREATE TABLE notes (id INTEGER PRIMARY KEY, text);
    CREATE TABLE tags (id INTEGER PRIMARY KEY, text); INSERT INTO tags VALUES (1, 'tag')";
const FILL: &str =
    "WITH RECURSIVE n (i) AS (SELECT 10 UNION ALL SELECT i + 1 FROM n WHERE i < 1100)
    INSERT INTO notes SELECT i, 'old' FROM n";
/// SQLite chooses the rowids from 1 to 1,100.
const FILL_CHOSEN: &str =
    "WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 1100)
    INSERT INTO notes (text) SELECT 'old' FROM n";
const LINKS: &str = "CREATE TABLE links (id INTEGER PRIMARY KEY, note REFERENCES notes)";
const EMPTY: &str = "DELETE FROM notes WHERE text != 'kept'";
const NOTES: &str = "SELECT * FROM notes";

fn forget(it: &Workspace) {
    let output = it.ok("p", &["truncate", "--keep=100", "--forget-after=0"]);
    assert!(output.contains("has forgotten deleted keys"), "{output}");
}

fn send(it: &Workspace, from: &str, to: &str) {
    let receiver = it.open(to);
    receiver.import(&it.open(from).export(Some(&receiver)).unwrap()).unwrap();
}

/// Returns the rows that the history has about keys and rowids.
fn entries(it: &Workspace, replica: &str) -> u32 {
    let database = rusqlite::Connection::open(it.path(replica).join("committed.db")).unwrap();
    let query = "SELECT count(*) + (SELECT count(*) FROM bayou_origins) FROM bayou_key_origins";
    database.query_row(query, [], |row| row.get(0)).unwrap()
}

fn log_format(it: &Workspace, replica: &str) -> u32 {
    let log = rusqlite::Connection::open(it.path(replica).join("log.db")).unwrap();
    log.pragma_query_value(None, "user_version", |row| row.get(0)).unwrap()
}

#[test]
fn the_history_of_a_lone_primary_does_not_grow_with_its_deleted_rows() {
    let it = Workspace::empty();
    it.ok("p", &["create"]);
    it.write("p", &["CREATE TABLE notes (id INTEGER PRIMARY KEY AUTOINCREMENT, text)"]);
    for _ in 0..3 {
        it.write("p", &[&FILL.replace("SELECT i, ", "SELECT NULL, "), EMPTY]);
        it.ok("p", &["truncate", "--keep=0"]);
        // These are the entry about all tables, and the mark.
        assert_eq!(entries(&it, "p"), 2);
    }
}

#[test]
fn a_plain_truncation_does_not_disturb_a_session() {
    let it = Workspace::empty();
    it.ok("p", &["create"]);
    it.write("p", &[SCHEMA, FILL]);
    it.ok("p", &["read", "SELECT * FROM notes WHERE id = 10", "--session=session"]);
    it.write("p", &["DELETE FROM notes WHERE id > 10"]);
    it.ok("p", &["truncate"]);
    it.ok("p", &["write", "UPDATE notes SET text = 'new' WHERE id = 10", "--session=session"]);
    assert_eq!(it.rows("p", &[NOTES]), "10:new");
}

#[test]
fn a_server_warns_if_it_is_told_to_forget_and_is_not_the_primary() {
    let it = Workspace::with_writes(&[SCHEMA]);
    let flag = "--forget-after=5";
    for (replica, warns) in [("p", false), ("a", true)] {
        let log = it.serve(replica, &[flag.into()]).0.stop().stderr;
        assert_eq!(log.contains("--forget-after"), warns, "{log}");
        let report = it.ok(replica, &["config", "check", "--", flag]);
        assert_eq!(report.contains("--forget-after"), warns, "{report}");
    }
}

#[test]
fn a_primary_with_other_replicas_forgets_only_when_it_is_told_to() {
    let it = Workspace::with_writes(&[SCHEMA, FILL]);
    it.write("p", &[EMPTY]);
    it.ok("p", &["truncate", "--keep=0"]);
    it.ok("p", &["truncate", "--forget-after=1"]);
    assert!(entries(&it, "p") > 1_000);
    it.refuses("a", &["truncate", "--forget-after=0"], "only the primary");
    forget(&it);
    send(&it, "p", "a");
    assert_eq!([entries(&it, "p"), entries(&it, "a")], [2, 2]);
}

#[test]
fn a_write_from_before_the_horizon_fails_only_if_it_names_a_row_of_a_forgetful_table() {
    let it = Workspace::with_writes(&[SCHEMA, FILL]);
    it.write(
        "a",
        &["DELETE FROM notes WHERE id = 10", "UPDATE tags SET text = 'new' WHERE id = 1"],
    );
    it.write(
        "a",
        &["INSERT INTO notes VALUES (1, 'a')", "UPDATE notes SET text = 'b' WHERE id = 1"],
    );
    it.write("p", &[EMPTY]);
    forget(&it);
    it.write("p", &["INSERT INTO notes VALUES (10, 'contract')"]);
    send(&it, "p", "a");
    send(&it, "a", "p");
    for replica in ["p", "a"] {
        assert_eq!(it.rows(replica, &[NOTES]), "1:b 10:contract");
        assert_eq!(it.rows(replica, &["SELECT text FROM tags"]), "new");
        assert!(it.ok(replica, &["status"]).contains("failed     1:"));
        assert!(it.ok(replica, &["failed"]).contains("are forgotten"));
    }
}

#[test]
fn a_write_fails_if_its_tentative_row_has_come_and_gone_before_the_horizon() {
    let it = Workspace::with_writes(&[SCHEMA, FILL]);
    it.write("a", &["INSERT INTO notes VALUES (1, 'draft')"]);
    send(&it, "a", "p");
    it.write("a", &["DELETE FROM notes WHERE id = 1"]);
    it.write("p", &[EMPTY]);
    forget(&it);
    it.write("p", &["INSERT INTO notes VALUES (1, 'contract')"]);
    send(&it, "a", "p");
    assert_eq!(it.rows("p", &[NOTES]), "1:contract");
    assert!(it.ok("p", &["failed"]).contains("are forgotten"));
}

#[test]
fn the_writes_of_a_replica_that_knew_the_horizon_succeed() {
    let it = Workspace::with_writes(&[SCHEMA, FILL]);
    it.write("p", &[EMPTY, "INSERT INTO notes VALUES (10, 'second')"]);
    send(&it, "p", "a");
    it.write("a", &["UPDATE notes SET text = 'a' WHERE id = 10"]);
    it.write(
        "a",
        &["INSERT INTO notes VALUES (11, '')", "UPDATE notes SET text = 'b' WHERE id = 11"],
    );
    forget(&it);
    send(&it, "a", "p");
    assert_eq!(it.rows("p", &[NOTES]), "10:a 11:b");
}

#[test]
fn a_write_that_knew_the_horizon_may_reuse_a_rowid_whose_origin_is_forgotten() {
    let it = Workspace::with_writes(&[SCHEMA, LINKS, FILL_CHOSEN, EMPTY]);
    it.write(
        "a",
        &["INSERT INTO notes VALUES (7, 'a')", "UPDATE notes SET text = 'b' WHERE id = 7"],
    );
    it.write("a", &["INSERT INTO links VALUES (1, 7)"]);
    forget(&it);
    it.settle();
    assert_eq!(it.rows("p", &["SELECT * FROM notes, links"]), "7:b:1:7");
}

#[test]
fn forgetting_uncovers_no_earlier_origin() {
    let (shrink, add) = ("DELETE FROM notes WHERE id > 1", "INSERT INTO notes VALUES (NULL, '')");
    let it = Workspace::with_writes(&[SCHEMA, LINKS, FILL_CHOSEN, shrink, add, add, add, shrink]);
    it.write("a", &["INSERT INTO notes VALUES (7, 'a')", "INSERT INTO links VALUES (1, 7)"]);
    it.write("a", &["UPDATE notes SET text = 'b' WHERE id = 7"]);
    forget(&it);
    it.settle();
    assert_eq!(it.rows("p", &["SELECT * FROM notes, links WHERE notes.id = note"]), "7:b:1:7");
    // Of the three later origins, only the first stays.
    let origins = it.dump("p/committed.db");
    assert_eq!(origins.iter().filter(|row| row.starts_with("bayou_origins")).count(), 2);
}

#[test]
fn two_origins_before_the_horizon_are_still_told_apart() {
    let marks = "CREATE TABLE marks (id INTEGER PRIMARY KEY, note_id)";
    let it = Workspace::with_writes(&[SCHEMA, marks, FILL, EMPTY]);
    it.write("a", &["INSERT INTO notes (text) VALUES ('mine')"]);
    it.write("p", &["INSERT INTO notes (text) VALUES ('other')"]);
    send(&it, "a", "p");
    it.write("a", &["INSERT INTO marks VALUES (5, 1)"]);
    forget(&it);
    it.settle();
    assert_eq!(it.rows("p", &[NOTES]), "1:other 2:mine");
    assert_eq!(it.rows("p", &["SELECT * FROM marks"]), "");
}

#[test]
fn an_upsert_that_knew_the_horizon_finds_the_successor_of_its_row() {
    let unique = "CREATE UNIQUE INDEX texts ON notes (text)";
    let (fill, add) = (FILL.replace("'old'", "'n' || i"), "INSERT INTO notes VALUES (1, 'n10')");
    let it = Workspace::with_writes(&[SCHEMA, unique, &fill, EMPTY, add]);
    let upsert = "INSERT INTO notes VALUES (3, 'n10') ON CONFLICT (text) DO UPDATE SET text = 'a'";
    it.write("a", &[upsert]);
    it.write("p", &["REPLACE INTO notes VALUES (2, 'n10')"]);
    it.ok("p", &["truncate", "--keep=100", "--forget-after=1"]);
    assert!(entries(&it, "p") < 10);
    it.settle();
    assert_eq!(it.rows("p", &[NOTES]), "2:a");
}

#[test]
fn a_forgotten_column_is_not_taken_for_a_later_one_with_its_name() {
    let it = Workspace::with_writes(&[SCHEMA, FILL, "ALTER TABLE notes ADD colour"]);
    it.write("a", &["INSERT INTO notes (id, colour) VALUES (1, 'red')"]);
    it.write("p", &[EMPTY, "ALTER TABLE notes DROP colour"]);
    forget(&it);
    it.write("p", &["ALTER TABLE notes ADD colour"]);
    send(&it, "a", "p");
    assert!(it.ok("p", &["failed"]).contains("has passed to another column"));
}

#[test]
fn a_session_from_before_the_horizon_must_read_its_keys_again() {
    let it = Workspace::with_writes(&[SCHEMA, FILL]);
    it.ok("p", &["read", NOTES, "--session=session"]);
    it.write("p", &[EMPTY]);
    forget(&it);
    it.write("p", &["INSERT INTO notes VALUES (10, 'contract')"]);
    let delete = ["write", "DELETE FROM notes WHERE id = 10", "--session=session"];
    it.refuses("p", &delete, "read the key again");
    assert_eq!(it.rows("p", &[NOTES, "--session=session"]), "10:contract");
    it.ok("p", &delete);
}

#[test]
fn a_revoked_write_forgets_nothing() {
    let it = Workspace::with_writes(&[SCHEMA, FILL, EMPTY]);
    forget(&it);
    it.ok("a", &["promote", "--force"]);
    send(&it, "a", "p");
    send(&it, "p", "a");
    assert!(entries(&it, "a") > 1_000 && entries(&it, "p") > 1_000);
}

#[test]
fn the_formats_rise_only_once_a_replica_has_forgotten_keys() {
    // The write reaches the replica either by itself, or inside a snapshot.
    for keep in ["--keep=100", "--keep=0"] {
        let it = Workspace::with_writes(&[SCHEMA, FILL, EMPTY]);
        let formats = |replica| {
            it.ok(replica, &["export", "file"]);
            let bytes = fs::read(it.path("file")).unwrap();
            let line = bytes.split(|byte| *byte == b'\n').next().unwrap();
            format!("log {}, {}", log_format(&it, replica), String::from_utf8_lossy(line))
        };
        assert_eq!(formats("p"), "log 10, synod-bayou transfer 9");
        forget(&it);
        it.ok("p", &["truncate", keep]);
        send(&it, "p", "a");
        for replica in ["p", "a"] {
            assert_eq!(formats(replica), "log 11, synod-bayou transfer 10");
        }
    }
}
