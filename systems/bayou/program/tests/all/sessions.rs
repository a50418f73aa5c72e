//! Keys that pass to other rows between a client's read and its write.

use std::fs;

use crate::workspace::Workspace;

const STALE: &str = "read the key again";
const SESSION: &str = "--session=mine";
const USERS: &str = "CREATE TABLE t (id INTEGER PRIMARY KEY, name UNIQUE COLLATE NOCASE, note);
    INSERT INTO t VALUES (1, 'ann', 'old'), (2, 'bob', 'old')";
const ALL: &str = "SELECT * FROM t";

#[test]
fn a_session_cannot_name_a_key_that_was_reused_after_its_read() {
    for replica in ["a", "p"] {
        let it = Workspace::with_writes(&[USERS]);
        it.ok("a", &["read", ALL, SESSION]);
        it.ok("p", &["write", "DELETE FROM t WHERE id = 2"]);
        it.ok("p", &["write", "INSERT INTO t VALUES (2, 'BOB', 'new')"]);
        it.carry("p", "a");
        for sql in ["DELETE FROM t WHERE id = 2", "DELETE FROM t WHERE name = 'bob'"] {
            it.refuses(replica, &["write", sql, SESSION], STALE);
        }
        for sql in [
            "DELETE FROM t WHERE name = 'ann'",
            "INSERT INTO t VALUES (1, 'ann', 'mine')",
            "UPDATE t SET note = 'hit' WHERE id = 1 AND name = 'ann'",
        ] {
            it.ok(replica, &["write", sql, SESSION]);
        }
        assert_eq!(it.rows(replica, &[ALL, SESSION]), "1:ann:hit 2:BOB:new");
        it.ok(replica, &["write", "DELETE FROM t WHERE name = 'bob'", SESSION]);
    }
}

#[test]
fn a_session_without_a_read_is_refused_only_keys_that_were_reused_after_its_writes() {
    let (delete, insert) = ("DELETE FROM t WHERE id = 2", "INSERT INTO t (id) VALUES (2)");
    let it = Workspace::with_writes(&[USERS, delete, insert]);
    let update = ["write", "UPDATE t SET note = 'hit' WHERE id = 2", SESSION];
    it.ok("a", &update);
    it.ok("a", &update);
    it.carry("a", "p");
    it.ok("p", &["write", delete]);
    it.ok("p", &["write", insert]);
    it.refuses("p", &update, STALE);
}

#[test]
fn the_primary_accepts_from_a_session_what_only_it_can() {
    let it = Workspace::with_writes(&[USERS]);
    it.ok("p", &["read", ALL, SESSION]);
    it.ok("p", &["write", "UPDATE t SET note = 'new'"]);
    let write = "WITH v AS (SELECT 1) DELETE FROM t WHERE id IN v; ALTER TABLE t RENAME TO u";
    it.refuses("a", &["write", write], "send it to the primary");
    it.ok("p", &["write", write, SESSION]);
}

#[test]
fn a_unique_value_that_a_redo_has_given_away_is_refused_at_every_replica() {
    let insert = "INSERT INTO t (name, note) VALUES ('n2', '@')";
    let compute = "INSERT INTO t (name, note) SELECT 'n' || count(*), '@' FROM t";
    let merge = format!(
        r#"{{"check": {{"query": "SELECT 1 FROM t WHERE name = 'n2'", "expect": []}},
            "update": "{insert}", "merge": [{{"update": "{}"}}]}}"#,
        insert.replace("n2", "n3")
    );
    let delete = "DELETE FROM t WHERE name = 'n2'";
    for write in [insert, compute, &merge, "UPDATE t SET name = 'n2' WHERE id = 1"] {
        let it = Workspace::with_writes(&[USERS]);
        it.ok("p", &["write", &insert.replace('@', "theirs")]);
        let file = if write == merge { "write.json" } else { "write.sql" };
        fs::write(it.path(file), write).unwrap();
        it.ok("a", &["write", "--file", file]);
        it.ok("a", &["read", ALL, SESSION]);
        it.carry("a", "p");
        it.refuses("p", &["write", delete, SESSION], STALE);
        it.carry("p", "a");
        it.refuses("a", &["write", delete], STALE);
        assert_eq!(it.rows("a", &["SELECT note FROM t WHERE name = 'n2'"]), "theirs");
        it.ok("a", &["write", delete]);
    }
}

#[test]
fn a_unique_value_that_keeps_its_row_needs_no_second_read() {
    let it = Workspace::with_writes(&[USERS]);
    it.ok("p", &["write", "INSERT INTO t (name) VALUES ('eve')"]);
    it.ok("a", &["write", "INSERT INTO t (name) VALUES ('cat')", SESSION]);
    it.carry("a", "p");
    it.ok("p", &["write", "UPDATE t SET note = 'hit' WHERE name = 'cat'", SESSION]);
    it.ok("a", &["write", "INSERT INTO t (name) SELECT value FROM json_each('[\"joe\"]')"]);
    it.carry("p", "a");
    it.ok("a", &["write", "UPDATE t SET note = 'hit' WHERE name = 'joe'"]);
    assert_eq!(it.rows("a", &["SELECT name FROM t WHERE note = 'hit'"]), "cat joe");
}
