//! Keys and column names that pass from one row or column to another.

use std::fs;

use crate::meaning::{expect, meet};
use crate::workspace::Workspace;

const USERS: &str = "CREATE TABLE users (name TEXT PRIMARY KEY, note);
    INSERT INTO users VALUES ('ann', 'old'), ('bob', 'old')";
const ALL: &str = "SELECT * FROM users ORDER BY name";
const DELETE: &str = "DELETE FROM users WHERE name = 'bob'";
const INSERT: &str = "INSERT INTO users VALUES ('bob', 'new')";
const RENAME: &str = "UPDATE users SET name = 'rob' WHERE name = 'bob'";
const UPDATE: &str = "UPDATE users SET note = 'hit' WHERE name = 'bob'";
const REBUILD: &str = "CREATE TABLE next (name TEXT PRIMARY KEY, note);
    INSERT INTO next SELECT * FROM users; DROP TABLE users; ALTER TABLE next RENAME TO users";

#[test]
fn a_write_does_not_hit_the_next_row_with_its_key() {
    let omit = REBUILD.replace("FROM users", "FROM users WHERE name < 'b'");
    let recreate = USERS.replace("'bob', 'old'", "'bob', 'new'");
    for (at_primary, rows) in [
        (&[DELETE, INSERT][..], "ann:old bob:new"),
        (&[RENAME, INSERT], "ann:old bob:new rob:old"),
        (&[&format!("{RENAME}; {INSERT}")], "ann:old bob:new rob:old"),
        (&[&format!("{DELETE}; UPDATE users SET name = 'bob'")], "bob:old"),
        (&[DELETE, INSERT, REBUILD], "ann:old bob:new"),
        (&[&omit, INSERT], "ann:old bob:new"),
        (&["DROP TABLE users", &recreate], "ann:old bob:new"),
        (&[RENAME], "ann:old rob:old"),
    ] {
        expect(&meet(USERS, at_primary, &[UPDATE, DELETE]), ALL, rows, 2);
    }
}

#[test]
fn a_unique_column_names_a_row_as_its_key_does() {
    let schema = "CREATE TABLE users (id INTEGER PRIMARY KEY, name TEXT UNIQUE, note);
        INSERT INTO users (name, note) VALUES ('ann', 'old'), ('bob', 'old')";
    let insert = "INSERT INTO users (name, note) VALUES ('bob', 'new')";
    let other = insert.replace("bob", "eve");
    let all = "SELECT name, note FROM users ORDER BY name";
    for (at_primary, rows, failures) in [
        (&[DELETE, insert][..], "ann:old bob:new", 1),
        (&[DELETE, &other, insert], "ann:old bob:new eve:new", 1),
        (&[RENAME, insert], "ann:old bob:new rob:old", 1),
        (&[RENAME], "ann:old rob:old", 1),
        (&[DELETE, &other], "ann:old eve:new", 0),
        (&[UPDATE, &other], "ann:old eve:new", 0),
    ] {
        expect(&meet(schema, at_primary, &[DELETE]), all, rows, failures);
    }
    // The name is the way to find an own row whose id may change.
    let own = [&other.replace("eve", "joe"), &UPDATE.replace("bob", "joe")];
    let it = meet(schema, &[&other], &own.map(String::as_str));
    expect(&it, all, "ann:old bob:old eve:new joe:hit", 0);
}

#[test]
fn every_kind_of_key_is_protected() {
    for (columns, old, new) in [
        ("(id INTEGER PRIMARY KEY, note)", "7", "7"),
        ("(id INTEGER PRIMARY KEY, note)", "NULL", "1"),
        ("(id TEXT PRIMARY KEY COLLATE NOCASE, note)", "'bob'", "'BOB'"),
        ("(id REAL, note, part DEFAULT 0, PRIMARY KEY (part, id)) WITHOUT ROWID", "7", "7"),
    ] {
        let insert = |key, note| format!("INSERT INTO t (id, note) VALUES ({key}, '{note}')");
        let schema = format!("CREATE TABLE t {columns}; {}", insert(old, "old"));
        let delete = format!("DELETE FROM t WHERE id = {new}");
        let it = meet(&schema, &["DELETE FROM t", &insert(new, "new")], &[&delete]);
        expect(&it, "SELECT note FROM t", "new", 1);
    }
}

#[test]
fn renumbered_rows_are_not_taken_for_each_other() {
    let schema = "CREATE TABLE t (id INTEGER PRIMARY KEY, note); CREATE TABLE pins (t_id);
        INSERT INTO t VALUES (1, 'a'), (2, 'b'), (3, 'c'); INSERT INTO pins VALUES (2)";
    let swap = "UPDATE t SET id = -id WHERE id < 3; UPDATE t SET id = id + 3 WHERE id < 0";
    let offline = [
        "DELETE FROM pins WHERE t_id = 2",
        "INSERT INTO pins VALUES (1)",
        "DELETE FROM t WHERE id = 1",
        "DELETE FROM t WHERE id = 3",
    ];
    expect(&meet(schema, &[swap], &offline), "SELECT * FROM t, pins", "1:b:2 2:a:2", 3);
}

#[test]
fn references_reads_upserts_and_merge_procedures_do_not_reach_the_next_row() {
    let schema = format!("{USERS}; CREATE TABLE posts (author REFERENCES users, text)");
    let it = Workspace::with_writes(&[&schema]);
    for sql in [DELETE, INSERT, "INSERT INTO posts VALUES ('bob', 'theirs')"] {
        it.write("p", &[sql]);
    }
    let merge = r#"{"check": {"query": "SELECT * FROM posts", "expect": []}, "update": "SELECT 1",
        "merge": [{"update": "UPDATE users SET note = 'hit' WHERE name = 'bob'"}]}"#;
    fs::write(it.path("write.json"), merge).unwrap();
    for write in [
        "--file=write.json",
        "DELETE FROM posts WHERE author = 'bob'",
        "INSERT INTO posts VALUES ('bob', 'mine')",
        "INSERT INTO posts SELECT NULL, note FROM users WHERE name = 'bob'",
        "INSERT INTO users VALUES ('bob', 'hit') ON CONFLICT DO UPDATE SET note = 'hit'",
        "REPLACE INTO users VALUES ('bob', 'hit')",
    ] {
        it.ok("a", &["write", write]);
    }
    it.send("a", "p");
    it.send("p", "a");
    expect(&it, "SELECT note, text FROM users, posts WHERE name = 'bob'", "new:theirs", 6);
}

#[test]
fn a_row_that_one_write_deletes_and_inserts_stays_the_same() {
    let at_primary = [
        "REPLACE INTO users VALUES ('bob', 'new')",
        &format!("{DELETE}; {INSERT}"),
        REBUILD,
        "ALTER TABLE users RENAME TO old; CREATE TABLE users (name TEXT PRIMARY KEY, note);
         INSERT INTO users SELECT * FROM old; DROP TABLE old",
        "DELETE FROM users WHERE name = 'ann'",
    ];
    let offline = [UPDATE, "DELETE FROM users WHERE name = 'ann'"];
    for history in [&[USERS][..], &[USERS, DELETE, INSERT]] {
        let it = Workspace::with_writes(history);
        it.write("p", &at_primary);
        it.write("a", &offline);
        it.send("a", "p");
        it.send("p", "a");
        expect(&it, ALL, "bob:hit", 0);
    }
}

#[test]
fn an_author_keeps_its_own_row_under_a_key_that_others_have_used() {
    let cat = |sql: &str| sql.replace("bob", "cat");
    let at_primary = [DELETE, &cat(INSERT), &cat(DELETE)];
    let offline = [DELETE, INSERT, UPDATE, &cat(INSERT), &cat(UPDATE)];
    expect(&meet(USERS, &at_primary, &offline), ALL, "ann:old bob:hit cat:hit", 0);
}

#[test]
fn an_author_can_bring_its_deleted_row_back_but_gets_no_other_in_its_place() {
    let replace = "REPLACE INTO users VALUES ('bob', 'mine')";
    let it = meet(USERS, &[DELETE], &[replace, replace, UPDATE]);
    expect(&it, ALL, "ann:old bob:hit", 0);
    let schema = "CREATE TABLE t (id PRIMARY KEY, note); INSERT INTO t VALUES (0, 'a'), (1, 'b')";
    let offline = ["INSERT INTO t SELECT count(*), 'c' FROM t", "DELETE FROM t WHERE id = 1"];
    let it = meet(schema, &[offline[1]], &offline);
    expect(&it, "SELECT * FROM t", "0:a 1:c", 1);
}

#[test]
fn a_reused_key_is_noticed_after_a_tentative_migration() {
    let rename = "ALTER TABLE users RENAME TO people";
    let offline = [REBUILD, rename, &DELETE.replace("users", "people")];
    let it = meet(USERS, &[DELETE, INSERT], &offline);
    expect(&it, "SELECT * FROM people", "ann:old bob:new", 1);
}

#[test]
fn a_reused_key_is_undone_and_outlasts_snapshots_and_restores() {
    let it = Workspace::with_writes(&[USERS]);
    it.ok("p", &["invite", "invitation"]);
    it.ok("b", &["create", "--from=invitation"]);
    it.write("a", &[DELETE]);
    it.write("a", &[INSERT]);
    // The update is committed first, so `a` must forget that it has reused the key.
    it.write("b", &[UPDATE]);
    it.send("b", "p");
    it.send("p", "a");
    expect(&it, "SELECT count(*) FROM users", "2", 0);
    it.write("b", &[DELETE]);
    it.send("a", "p");
    it.ok("p", &["truncate"]);
    assert!(it.carry("p", "b").contains("no longer names the row"));
    it.ok("b", &["backup", "backup"]);
    assert!(it.ok("restored", &["restore", "backup", "--replace"]).contains("failed     1:"));
    for replica in ["b", "restored"] {
        assert_eq!(it.rows(replica, &[ALL]), "ann:old bob:new");
    }
}

#[test]
fn a_write_does_not_hit_the_next_column_with_its_name() {
    let schema = "CREATE TABLE t (a, b, c); INSERT INTO t VALUES (1, 2, 3)";
    let swap = "ALTER TABLE t RENAME a TO x; ALTER TABLE t RENAME COLUMN b TO a;
        ALTER TABLE t RENAME x TO \"B\"";
    let offline = ["UPDATE t SET c = 4", "UPDATE t SET a = 9", "ALTER TABLE t DROP a"];
    for (at_primary, rows) in [
        (&[swap][..], "2:4"),
        (&["ALTER TABLE t DROP a; ALTER TABLE t RENAME b TO a"], "2:4"),
        (&["ALTER TABLE t RENAME a TO x; ALTER TABLE t ADD a"], "NULL:4"),
        (&["ALTER TABLE t DROP a", "ALTER TABLE t ADD a"], "NULL:4"),
    ] {
        expect(&meet(schema, at_primary, &offline), "SELECT a, c FROM t", rows, 2);
    }
}

#[test]
fn an_own_insertion_that_succeeds_after_all_does_not_take_the_place_of_a_named_row() {
    let schema = "CREATE TABLE t (id PRIMARY KEY, note)";
    for key in ["0", "(SELECT count(*) FROM t)"] {
        let it = Workspace::with_writes(&[schema]);
        it.write("p", &["INSERT INTO t VALUES (0, 'theirs')"]);
        it.write("a", &[&format!("INSERT INTO t VALUES ({key}, 'mine')")]);
        it.send("p", "a");
        assert_eq!(it.rows("a", &["SELECT note FROM t WHERE id = 0"]), "theirs");
        for replica in ["a", "p"] {
            it.write(replica, &["DELETE FROM t WHERE id = 0"]);
        }
        it.send("a", "p");
        it.send("p", "a");
        expect(&it, "SELECT * FROM t", "0:mine", 1);
    }
}
