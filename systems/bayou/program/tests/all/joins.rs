//! Keys that a statement takes from other rows: those of `WITH`, a subquery, JSON or a table.

use crate::meaning::{expect, meet};
use crate::workspace::Workspace;

const USERS: &str = "CREATE TABLE t (id INTEGER PRIMARY KEY, name UNIQUE, note);
    INSERT INTO t VALUES (4, 'ann', 'old'), (5, 'bob', 'old'); CREATE TABLE seen (note);
    CREATE TABLE posts (author REFERENCES t (name));
    CREATE TABLE picks (number, who); INSERT INTO picks VALUES (5, 'bob')";
const REUSE: [&str; 2] = ["DELETE FROM t WHERE id = 5", "INSERT INTO t VALUES (5, 'bob', 'new')"];
const BOB: &str = "SELECT note, (SELECT count(*) FROM seen), (SELECT count(*) FROM posts) FROM t
    WHERE id = 5";

/// Checks that all writes fail if the key has passed to another row, and otherwise give `rows`.
#[track_caller]
fn expect_protection(writes: &[&str], rows: &str) {
    expect(&meet(USERS, &REUSE, writes), BOB, "new:0:0", writes.len());
    let harmless = ["INSERT INTO t VALUES (6, 'eve', 'new')", "DELETE FROM t WHERE id = 4"];
    expect(&meet(USERS, &harmless, writes), BOB, rows, 0);
}

#[test]
fn a_key_in_the_rows_that_a_statement_brings_along_names_its_row() {
    let read = "INSERT INTO seen SELECT note FROM t";
    let writes = [
        "WITH v (id) AS (VALUES (2 + 3)) UPDATE t SET note = 'hit' FROM v WHERE t.id = v.id",
        r#"UPDATE t SET note = value ->> 'to' FROM json_each('[{"who": "\u0062ob", "to": "hit"}]')
           WHERE name = value ->> 'who'"#,
        "INSERT INTO t (name) SELECT 'b' || value FROM json_each('[\"ob\"]') WHERE TRUE
         ON CONFLICT DO UPDATE SET note = 'hit'",
        "WITH v AS (SELECT 2 + 3, 'bo' || 'b', 'hit') REPLACE INTO t SELECT * FROM v",
        "INSERT INTO posts SELECT 'b' || 'ob' UNION SELECT NULL",
        &format!("WITH v (who) AS (VALUES ('bob')) {read} WHERE name IN v"),
        &format!("WITH v (who) AS (VALUES ('bob')) {read} WHERE name = (SELECT who FROM v)"),
        &format!("WITH v (name) AS (VALUES ('bob')) {read} JOIN v USING (name)"),
        &format!("{read} JOIN (VALUES ('bob')) ON name = column1"),
        &format!("{read}, json_each('[[5]]') a, json_each(a.value) b WHERE t.id = b.value"),
        &format!("{read} WHERE name IN (SELECT value FROM picks JOIN json_each('[\"bob\"]'))"),
        &format!("{read} WHERE (name, note) = (SELECT 'bob', 'hit')"),
        &format!("{read} WHERE 'bob' IN (note, name)"),
    ];
    expect_protection(&writes, "hit:8:2");
    let natural = format!("WITH v (name) AS (VALUES ('bob')) {read} NATURAL JOIN v");
    Workspace::with_writes(&[USERS]).refuses("a", &["write", &natural], "join with ON or USING");
}

#[test]
fn a_row_that_a_write_changes_by_a_key_from_another_table_stays_the_same() {
    let writes = [
        "UPDATE t SET note = 'hit' WHERE id IN (SELECT number FROM picks)",
        "UPDATE t SET note = 'hit' WHERE name = (SELECT who FROM picks)",
        "UPDATE t SET note = 'hit' FROM picks WHERE id = number",
        "UPDATE t SET note = 'hit' WHERE EXISTS (SELECT 1 FROM picks WHERE who = name)",
        "REPLACE INTO t SELECT *, 'hit' FROM picks",
    ];
    expect_protection(&writes, "hit:0:0");
}

#[test]
fn a_key_passes_through_other_names_and_through_each_path_to_a_trigger() {
    let triggers = "CREATE TABLE pairs (x, y); CREATE TABLE orders (who);
        CREATE TRIGGER part AFTER INSERT ON pairs BEGIN
            INSERT INTO orders VALUES (new.x); INSERT INTO orders VALUES (new.y); END;
        CREATE TRIGGER obey AFTER INSERT ON orders BEGIN
            INSERT INTO seen SELECT note FROM t WHERE name = new.who; END";
    let read = "INSERT INTO seen SELECT 1";
    let writes = [
        "INSERT INTO pairs VALUES ('joe', 'bob')",
        &format!("{read} FROM (SELECT name AS who FROM t) WHERE who = 'bob'"),
        &format!("WITH v (who) AS (SELECT name FROM t) {read} FROM v WHERE who = 'bob'"),
        &format!("{read} WHERE 'bob' IN (SELECT name FROM t)"),
        &format!("{read} FROM picks JOIN t ON name = 'bob' FULL JOIN posts"),
    ];
    let it = meet(&format!("{USERS}; {triggers}"), &REUSE, &writes);
    expect(&it, BOB, "new:0:0", writes.len());
}

#[test]
fn a_condition_applies_to_the_next_row_with_a_key() {
    let writes = [
        "UPDATE t SET note = note || 'a' WHERE id IN (SELECT id FROM t WHERE note > '')",
        "UPDATE t SET note = note || 'b' WHERE id NOT IN (SELECT number + 9 FROM picks)",
        "UPDATE t SET note = note || 'c' WHERE NOT EXISTS (SELECT 1 FROM seen WHERE note = name)",
        "UPDATE t SET note = note || (SELECT count(*) FROM picks WHERE number = id)",
    ];
    expect(&meet(USERS, &REUSE, &writes), BOB, "newabc1:0:0", 0);

    let schema = format!(
        "{USERS}; ALTER TABLE t ADD edits DEFAULT 0; CREATE TRIGGER tally AFTER UPDATE OF note ON t
         BEGIN UPDATE t SET edits = edits + 1 WHERE id = new.id; END;
         INSERT INTO posts SELECT name FROM t"
    );
    let reuse = [
        "DELETE FROM posts WHERE author = 'bob'; DELETE FROM t WHERE id = 5",
        "INSERT INTO t (id, name) VALUES (5, 'bob'); INSERT INTO posts VALUES ('bob')",
    ];
    let writes = ["UPDATE t SET note = 1", "UPDATE t SET note = 2 FROM posts WHERE name = author"];
    expect(&meet(&schema, &reuse, &writes), "SELECT edits FROM t", "2 2", 0);
}

#[test]
fn a_join_follows_its_rows_through_a_clash_of_rowids() {
    let schema = "CREATE TABLE orders (id INTEGER PRIMARY KEY, total);
        CREATE TABLE lines (order_id, price); CREATE TABLE bills (order_id UNIQUE, total)";
    let order = |price| {
        format!(
            "INSERT INTO orders DEFAULT VALUES;
             INSERT INTO lines SELECT max(id), {price} FROM orders;
             INSERT INTO bills SELECT max(id), 0 FROM orders"
        )
    };
    let offline = [
        &order(7),
        "UPDATE orders SET total = price FROM lines WHERE id = order_id",
        "UPDATE orders SET total = x.total FROM (SELECT * FROM orders) x WHERE orders.id = x.id",
        "UPDATE bills SET total = orders.total FROM orders WHERE order_id = id",
    ];
    expect(&meet(schema, &[&order(3)], &offline), "SELECT * FROM bills", "1:3 2:7", 0);
}

#[test]
fn a_plain_number_does_not_hit_the_row_that_has_taken_a_tentative_rowid() {
    let schema = "CREATE TABLE t (id INTEGER PRIMARY KEY, note); CREATE TABLE picks (number)";
    let insert = |note| format!("INSERT INTO t (note) VALUES ('{note}')");
    let it = Workspace::with_writes(&[schema]);
    it.write("p", &[&insert("theirs")]);
    it.write("a", &[&format!("{}; INSERT INTO picks VALUES (1)", insert("mine"))]);
    it.send("a", "p");
    it.write("p", &["DELETE FROM t WHERE id = 2"]);
    it.write("a", &["DELETE FROM t WHERE id IN (SELECT number FROM picks)"]);
    it.send("a", "p");
    it.send("p", "a");
    expect(&it, "SELECT note FROM t", "theirs", 1);
}

#[test]
fn a_plain_number_does_not_hit_another_row_after_a_rebuild_without_a_primary_key() {
    let schema = "CREATE TABLE t (note); INSERT INTO t VALUES ('a'), ('b'), ('c');
        CREATE TABLE picks (number); INSERT INTO picks VALUES (2)";
    let rebuild = "CREATE TABLE next (note); INSERT INTO next SELECT note FROM t; DROP TABLE t;
        ALTER TABLE next RENAME TO t";
    let shift = "DELETE FROM t WHERE note = 'a'; INSERT INTO t VALUES ('d')";
    let delete = "DELETE FROM t WHERE rowid IN picks";
    expect(&meet(schema, &[shift, rebuild], &[delete]), "SELECT * FROM t", "b c d", 1);
    expect(&meet(schema, &[shift], &[rebuild, delete]), "SELECT * FROM t", "b c d", 1);
}

#[test]
fn the_parts_of_a_key_in_one_row_do_not_multiply() {
    let rows = "WITH n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 1000)";
    let schema = format!(
        "CREATE TABLE t (a, b, note, PRIMARY KEY (a, b));
         {rows} INSERT INTO t SELECT i, -i, 0 FROM n"
    );
    let update = format!("{rows} UPDATE t SET note = 1 FROM n WHERE a = i AND b = -i");
    expect(&meet(&schema, &[], &[&update]), "SELECT sum(note) FROM t", "1000", 0);
}

#[test]
fn an_operand_may_fail_for_the_rows_that_its_statement_skips() {
    let update = r#"UPDATE t SET note = 'hit' FROM json_each('["x", {"who": "bob"}]')
        WHERE name = iif(type = 'object', value, '{}') ->> 'who' AND type = 'object'"#;
    let guarded = update.replace("iif(type = 'object', value, '{}')", "value");
    expect_protection(&[update, &guarded], "hit:0:0");
}

#[test]
fn a_generated_value_is_a_computed_one() {
    let schema = "CREATE TABLE t (id PRIMARY KEY, n, code AS ('c' || n) UNIQUE) WITHOUT ROWID";
    let insert = |id| format!("INSERT INTO t VALUES ('{id}', (SELECT count(*) FROM t))");
    let offline = [&insert("mine"), "DELETE FROM t WHERE code = 'c0'"];
    let it = meet(schema, &[&insert("theirs")], &offline);
    expect(&it, "SELECT id FROM t ORDER BY n", "theirs mine", 1);
}
