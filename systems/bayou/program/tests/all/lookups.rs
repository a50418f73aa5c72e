//! Rows that writes find by any unique key, and names that pass from one table to another.

use crate::meaning::{expect, meet};
use crate::workspace::Workspace;

const ROWS: &str = "INSERT INTO t (org, name, note) VALUES (1, 'ann', 'old'), (1, 'bob', 'old')";
const INSERT: &str = "INSERT INTO t (org, name, note) VALUES (1, 'bob', 'new')";
const DELETE: &str = "DELETE FROM t WHERE org = 1 AND name = 'bob'";
const UPDATE: &str = "UPDATE t SET note = 'hit' WHERE org = 1 AND name = 'bob'";
const BOB: &str = "SELECT note FROM t WHERE name = 'bob'";
const COMPOSITE: &str = "(id INTEGER PRIMARY KEY, org DEFAULT 1, name, note, UNIQUE (org, name))";
const KEYLESS: &str = "(org, name UNIQUE, note)";

fn table(columns: &str) -> String {
    format!("CREATE TABLE seen (note); CREATE TABLE t {columns}; {ROWS}")
}

fn rebuild(columns: &str, results: &str) -> String {
    format!(
        "CREATE TABLE next {columns}; INSERT INTO next SELECT {results} FROM t; DROP TABLE t;
         ALTER TABLE next RENAME TO t"
    )
}

#[test]
fn every_unique_key_names_a_row() {
    for columns in [
        COMPOSITE,
        KEYLESS,
        "(org, name, note); CREATE UNIQUE INDEX i ON t (org, lower(name))",
        "(org, name, note); CREATE UNIQUE INDEX i ON t (name) WHERE org > 0",
    ] {
        let reuse = format!("{DELETE}; {INSERT}");
        expect(&meet(&table(columns), &[&reuse], &[UPDATE, DELETE]), BOB, "new", 2);
    }
}

#[test]
fn a_key_names_its_row_however_a_statement_spells_it() {
    let chain = Vec::from_iter((1..900).map(|it| format!("(org = {it} AND name = 'bob{it}')")));
    let offline = [
        "INSERT INTO seen SELECT note FROM t WHERE org = 1 AND name = 'bob'",
        "INSERT INTO seen SELECT x.note FROM t AS x WHERE (x.name, x.org) IN (VALUES ('bob', 1))",
        "INSERT INTO seen SELECT note FROM t WHERE 'b' || 'ob' = name
         AND org = (SELECT max(org) FROM t)",
        r#"DELETE FROM t WHERE org = 1 AND name IN (SELECT value FROM json_each('["bob"]'))"#,
        "WITH given (who) AS (VALUES ('bob')) DELETE FROM t WHERE org = 1 AND name IN given",
        "INSERT INTO t (name) VALUES ('bob') ON CONFLICT DO UPDATE SET note = 'hit'",
        &format!("DELETE FROM t WHERE {} OR (org = 1 AND name = 'bob')", chain.join(" OR ")),
    ];
    // Each write must find the row, so each goes to a replica of its own.
    let (reads, changes) = offline.split_at(3);
    let all = "SELECT note, (SELECT count(*) FROM seen) FROM t WHERE name = 'bob'";
    for columns in [COMPOSITE, "(org DEFAULT 1, name, note, PRIMARY KEY (org, name))"] {
        for writes in changes.chunks(1).chain([reads]) {
            expect(&meet(&table(columns), &[DELETE, INSERT], writes), all, "new:0", writes.len());
        }
    }
}

#[test]
fn a_unique_value_outlasts_replacements_and_rebuilds_without_a_primary_key() {
    let replace = "REPLACE INTO t (org, name, note) VALUES (1, 'bob', 'new')";
    let at_primary = [replace, "DELETE FROM t WHERE name = 'ann'", &rebuild(KEYLESS, "*")];
    expect(&meet(&table(KEYLESS), &at_primary, &[UPDATE]), BOB, "hit", 0);
    // With a primary key, the replacement is another row. Only a replacement may take it.
    let mine = replace.replace("new", "mine");
    expect(&meet(&table(COMPOSITE), &[replace], &[UPDATE, &mine]), BOB, "mine", 1);
}

#[test]
fn an_upsert_means_the_row_with_its_value_and_a_computed_value_does_not() {
    let cat = |sql: &str| sql.replace("bob", "cat");
    let upsert = cat(INSERT) + " ON CONFLICT DO UPDATE SET note = note || '+'";
    let all = "SELECT note FROM t WHERE name GLOB 'c*'";
    expect(&meet(&table(KEYLESS), &[&upsert], &[&upsert, &upsert]), all, "new++", 0);
    let compute = "INSERT INTO t SELECT 1, 'c' || count(*), 'n' || count(*) FROM t";
    let delete = "DELETE FROM t WHERE name = 'c2'";
    expect(&meet(&table(KEYLESS), &[compute], &[compute, delete]), all, "n2 n3", 1);
    expect(&meet(&table(KEYLESS), &[compute], &[&format!("{compute}; {delete}")]), all, "n2", 1);
}

#[test]
fn a_tentative_index_protects_its_rows_too() {
    let offline = ["CREATE UNIQUE INDEX i ON t (name)", DELETE];
    expect(&meet(&table("(org, name, note)"), &[DELETE, INSERT], &offline), BOB, "new", 1);
}

#[test]
fn a_value_that_is_no_longer_unique_still_names_its_row() {
    let schema = table("(org, name, note); CREATE UNIQUE INDEX i ON t (name)");
    expect(&meet(&schema, &["DROP INDEX i", DELETE, INSERT], &[DELETE]), BOB, "new", 1);
}

#[test]
fn a_value_that_a_failed_write_has_lost_is_refused_until_it_is_read() {
    let it = meet(&format!("CREATE TABLE t {KEYLESS}"), &[INSERT], &[INSERT]);
    it.refuses("a", &["write", DELETE], "read the key again");
    expect(&it, BOB, "new", 1);
    it.write("a", &[DELETE]);
}

const PAIR: &str = "CREATE TABLE a (id PRIMARY KEY, note); INSERT INTO a VALUES (1, 'a');
    CREATE TABLE b (id PRIMARY KEY, note); INSERT INTO b VALUES (1, 'b')";
const SWAP: &str =
    "ALTER TABLE a RENAME TO c; ALTER TABLE b RENAME TO a; ALTER TABLE c RENAME TO b";

#[test]
fn a_write_does_not_hit_the_next_table_with_its_name() {
    let offline =
        ["DELETE FROM a WHERE id = 1", "DELETE FROM a", "INSERT INTO a VALUES (2, 'new')"];
    expect(&meet(PAIR, &[SWAP], &offline), "SELECT * FROM a", "1:b", 3);
    let replace = "DROP TABLE a; ALTER TABLE b RENAME TO a";
    expect(&meet(PAIR, &[replace], &offline), "SELECT * FROM a", "1:b 2:new", 2);
}

#[test]
fn the_history_of_keys_follows_an_own_swap() {
    let reuse = ["DELETE FROM b", "INSERT INTO b VALUES (1, 'new')"];
    let updates = ["a", "b"].map(|it| format!("UPDATE {it} SET note = 'hit' WHERE id = 1"));
    let it = meet(PAIR, &reuse, &[SWAP, &updates[0], &updates[1]]);
    expect(&it, "SELECT a.note, b.note FROM a, b", "new:hit", 1);
    let it = meet(PAIR, &reuse, &[&format!("{SWAP}; {}", updates[0])]);
    expect(&it, "SELECT a.note, b.note FROM a, b", "a:new", 1);
}

#[test]
fn a_rebuild_that_computes_keys_or_values_makes_other_rows() {
    let columns = "(org, name PRIMARY KEY, note)";
    let swapped = "org, iif(name = 'bob', 'ann', 'bob'), name";
    for columns in [columns, KEYLESS] {
        expect(&meet(&table(columns), &[&rebuild(columns, swapped)], &[DELETE]), BOB, "ann", 1);
    }
    let renumber = ["DELETE FROM t WHERE name = 'ann'", &rebuild(KEYLESS, "*")];
    expect(&meet(&table(KEYLESS), &renumber, &["DELETE FROM t WHERE rowid = 2"]), BOB, "old", 1);
}

#[test]
fn a_migration_cannot_take_its_keys_from_a_with_clause() {
    let delete = "WITH given (k) AS (VALUES (1)) DELETE FROM a WHERE id IN given";
    let it = Workspace::with_writes(&[PAIR]);
    it.refuses("a", &["write", &format!("{delete}; ALTER TABLE a RENAME TO c")], "split it");
}

#[test]
fn a_copy_of_a_reused_key_is_another_row() {
    let reuse = ["DELETE FROM b", "INSERT INTO b VALUES (1, 'new')"];
    let offline = ["DELETE FROM a", "INSERT INTO a SELECT * FROM b", "DELETE FROM a WHERE id = 1"];
    expect(&meet(PAIR, &reuse, &offline), "SELECT * FROM a", "1:new", 1);
}

#[test]
fn a_rowid_that_a_query_has_given_to_another_single_row_fails_its_write() {
    let schema = table(KEYLESS) + "; CREATE TABLE copies (id INTEGER PRIMARY KEY, name, note)";
    let copy = "INSERT INTO copies (name) SELECT name FROM t WHERE name > 'b'";
    let update = "UPDATE copies SET note = 'hit' WHERE id = 1";
    let it = meet(&schema, &[DELETE, &INSERT.replace("bob", "eve")], &[copy, update]);
    expect(&it, "SELECT * FROM copies", "1:eve:NULL", 1);
}

#[test]
fn a_reference_by_a_unique_value_outlasts_a_rebuild_that_renumbers_its_row() {
    let schema = table(KEYLESS) + "; CREATE TABLE posts (author REFERENCES t (name))";
    let renumber = ["DELETE FROM t WHERE name = 'ann'", &rebuild(KEYLESS, "*")];
    let post = ["INSERT INTO posts VALUES ('bob')"];
    expect(&meet(&schema, &renumber, &post), "SELECT * FROM posts", "bob", 0);
    let reuse = [DELETE, INSERT, &rebuild(KEYLESS, "*")];
    expect(&meet(&schema, &reuse, &post), "SELECT * FROM posts", "", 1);
}

#[test]
fn seeded_runs_of_random_sql_find_no_violation() {
    // The first three runs reach all marks.
    let runs = format!("--runs={}", budget::quick_or_long(3, 300));
    let (code, text) = Workspace::empty().run(&["sim-sql", &runs, "--json"]);
    assert_eq!(code, Some(0), "{text}");
    let report: serde_json::Value = text.parse().unwrap();
    let marks = report["marks"].as_object().unwrap();
    assert!(marks.values().all(|count| count != 0), "{text}");
}
