//! A write does on every replica what it did for its author, or it is reported and kept.

use std::fs;

use crate::workspace::{Workspace, join};

const NOTES: &str = "
    CREATE TABLE notes (id INTEGER PRIMARY KEY, text, done DEFAULT 0);
    CREATE TABLE comments (about REFERENCES notes, text);
    CREATE TABLE links (note_id, url)";
const CONTRACT: &str = "INSERT INTO notes (text) VALUES ('contract')";
const DRAFT: &str = "INSERT INTO notes (text) VALUES ('draft')";

const USERS: &str = "
    CREATE TABLE users (id INTEGER PRIMARY KEY, name); INSERT INTO users (name) VALUES ('a');
    CREATE TABLE posts (author REFERENCES users ON DELETE CASCADE); INSERT INTO posts VALUES (1);
    CREATE TABLE likes (fan REFERENCES users ON DELETE SET NULL); INSERT INTO likes VALUES (1)";
const COPY: &str = "CREATE TABLE next (id INTEGER PRIMARY KEY, name NOT NULL);
    INSERT INTO next SELECT id, name FROM users";
const SWAP: &str = "DROP TABLE \"Users\"; ALTER TABLE next RENAME TO users";

/// Lets the primary `p` and the replica `a` write apart from each other, and then meet.
pub fn meet(schema: &str, at_primary: &[&str], offline: &[&str]) -> Workspace {
    let it = Workspace::with_writes(&[schema]);
    it.write("a", offline);
    let (primary, other) = (it.open("p"), it.open("a"));
    primary.write(at_primary).unwrap();
    other.import(&primary.export(None).unwrap()).unwrap();
    primary.import(&other.export(None).unwrap()).unwrap();
    it
}

#[track_caller]
pub fn expect(it: &Workspace, query: &str, rows: &str, failed: usize) {
    assert_eq!(it.rows("p", &[query]), rows, "p");
    let other = it.open("a");
    assert_eq!(join(other.read(query).unwrap()), rows, "a");
    let status = other.status().unwrap();
    assert_eq!(status["failed"], failed, "{status}");
}

#[test]
fn a_key_that_has_gone_to_another_row_fails_every_write_that_names_it() {
    let schema = format!(
        "{NOTES}; CREATE VIEW open AS SELECT id AS number FROM notes;
         CREATE TRIGGER close INSTEAD OF DELETE ON open BEGIN
            UPDATE notes SET done = 9 WHERE id = old.number; END"
    );
    let offline = [
        DRAFT,
        "UPDATE notes SET done = 2 WHERE id = 1",
        "UPDATE notes SET done = 3 WHERE '1' = notes.rowid",
        "UPDATE notes SET done = 4 WHERE id BETWEEN 0 AND 1",
        "UPDATE notes SET done = 5 WHERE id IN (SELECT value FROM json_each('[1]'))",
        "UPDATE notes SET done = 7 WHERE id IS NOT DISTINCT FROM 1",
        "UPDATE notes SET done = 7 WHERE id LIKE '1'",
        "UPDATE notes SET done = 7 WHERE id = (SELECT 1)",
        "UPDATE notes SET done = 7 WHERE id = coalesce(0x1, 0)",
        "DELETE FROM open WHERE number = 1",
        "REPLACE INTO notes VALUES (1, 'edited', 0)",
        "INSERT INTO notes (id) VALUES (1) ON CONFLICT DO UPDATE SET done = 6",
        "INSERT INTO comments VALUES (1, 'mine')",
        "INSERT INTO comments SELECT id, text FROM notes WHERE id IN (8, 1)",
        "INSERT INTO links VALUES (1, 'mine')",
        "DELETE FROM comments WHERE about = 1",
        "DELETE FROM notes WHERE id = 1",
        "INSERT INTO notes (text) VALUES ('guess'); INSERT INTO comments VALUES (1, 'guess')",
    ];
    let it = meet(&schema, &[CONTRACT, "INSERT INTO comments VALUES (1, 'theirs')"], &offline);
    let all = "SELECT notes.*, comments.text, (SELECT count(*) FROM links) FROM notes, comments";
    expect(&it, all, "1:contract:0:theirs:0 2:draft:0:theirs:0", offline.len() - 1);
}

#[test]
fn writes_that_name_no_moved_key_apply() {
    let count = "INSERT INTO counts VALUES (1, 1) ON CONFLICT DO UPDATE SET n = n + 1";
    let offline = [
        DRAFT,
        "UPDATE notes SET done = 1 WHERE text = 'draft'",
        "INSERT INTO comments VALUES ((SELECT max(id) FROM notes), 1)",
        count,
        count,
        "INSERT INTO links (url) VALUES ('old')",
        "UPDATE links SET url = 'new' WHERE rowid = 1",
    ];
    let schema = format!("{NOTES}; CREATE TABLE counts (id INTEGER PRIMARY KEY, n)");
    let it = meet(&schema, &[CONTRACT, count], &offline);
    let all = "SELECT notes.*, about, n, url FROM notes, comments, counts, links";
    expect(&it, all, "1:contract:0:2:3:new 2:draft:1:2:3:new", 0);
}

#[test]
fn a_write_fails_if_it_misses_its_row_however_it_computes_the_key() {
    let schema = format!(
        "{NOTES}; CREATE TABLE orders (what); CREATE TRIGGER obey AFTER INSERT ON orders BEGIN
            UPDATE notes SET done = 9 WHERE id = new.what; END"
    );
    let offline = [
        DRAFT,
        "INSERT INTO comments VALUES (1, (SELECT count(id) FROM notes))",
        "INSERT INTO comments VALUES (length('x'), 'mine')",
        "INSERT INTO orders VALUES (1)",
        "UPDATE notes SET done = 2 WHERE 'n' || id = 'n1'",
        "UPDATE notes SET done = 3 WHERE id < 2",
        "DELETE FROM notes WHERE id NOT IN (SELECT value FROM json_each('[1]'))",
        "UPDATE notes SET done = 4 WHERE id = (SELECT min(id) FROM notes)",
    ];
    let all = "SELECT *, (SELECT count(*) FROM comments) FROM notes";
    let it = meet(&schema, &[CONTRACT], &offline);
    expect(&it, all, "1:contract:0:0 2:draft:0:0", offline.len() - 1);
}

#[test]
fn conditions_and_lookups_apply_after_a_clash_of_rowids() {
    let schema = format!(
        "{NOTES}; CREATE TABLE tags (id INTEGER PRIMARY KEY, name UNIQUE);
         CREATE TABLE uses (tag REFERENCES tags, n)"
    );
    let tag = "INSERT OR IGNORE INTO tags (name) VALUES ('x')";
    let offline = [
        &format!("{DRAFT}; {tag}"),
        "UPDATE notes SET done = 1 WHERE id>0",
        "UPDATE notes SET done = done + 1 WHERE id > -1 AND id BETWEEN 0 AND 7",
        "INSERT INTO uses (n, tag) VALUES (1, (SELECT id FROM tags WHERE name = 'x'))",
    ];
    let it = meet(&schema, &[&format!("{CONTRACT}; {tag}")], &offline);
    expect(&it, "SELECT * FROM notes, uses", "1:contract:2:1:1 2:draft:2:1:1", 0);
}

#[test]
fn a_key_from_before_a_synchronisation_is_refused() {
    let it = Workspace::with_writes(&[NOTES]);
    it.write("p", &[CONTRACT]);
    for _ in 0..3 {
        it.ok("a", &["write", DRAFT, "--session=mine"]);
    }
    let said = it.carry("p", "a");
    let comment = "INSERT INTO comments VALUES (2, (SELECT count(id) FROM notes))";
    it.ok("a", &["read", "SELECT * FROM comments"]);
    it.refuses("a", &["write", comment], "read the key again");
    assert!(said.contains("keys of notes have changed"), "{said}");
    for sql in [
        comment,
        "DELETE FROM notes WHERE id + 0 = 1",
        "INSERT INTO comments VALUES (length('x'), 'mine')",
    ] {
        it.refuses("a", &["write", sql], "read the key again");
    }
    it.write("a", &["UPDATE notes SET done = 1 WHERE text = 'draft'"]);
    it.ok("a", &["read", "SELECT * FROM notes"]);
    it.write("a", &["DELETE FROM notes WHERE id = 3"]);
    let delete = ["write", "DELETE FROM notes WHERE id = 1", "--session=mine"];
    it.refuses("a", &delete, "read the key again");
    assert_eq!(it.rows("a", &["SELECT id FROM notes", "--session=mine"]), "1 2 4");
    it.ok("a", &delete);
}

#[test]
fn an_old_row_does_not_come_to_refer_to_the_row_of_another_replica() {
    let schema = format!(
        "{NOTES}; CREATE TABLE pins (name PRIMARY KEY, target REFERENCES notes, n);
         INSERT INTO pins (name) VALUES ('top')"
    );
    let offline = [
        DRAFT,
        "INSERT INTO pins VALUES ('top', 1, 0) ON CONFLICT DO UPDATE SET target = excluded.target",
        "UPDATE pins SET (target, n) = (1, 5)",
    ];
    expect(&meet(&schema, &[CONTRACT], &offline), "SELECT target FROM pins", "NULL", 2);
}

#[test]
fn an_undeclared_identifier_refers_to_its_own_table_only_in_a_tree() {
    for (first, rows, failed) in [("1", "3", 0), ("NULL", "2", 1)] {
        let insert = |value| format!("INSERT INTO t (other_id) VALUES ({value})");
        let schema = "CREATE TABLE t (id INTEGER PRIMARY KEY, other_id)";
        let it = meet(schema, &[&insert(first)], &[&insert(first), &insert("1")]);
        expect(&it, "SELECT count(*) FROM t", rows, failed);
    }
}

/// Kinds of keys that two replicas can both take: the table, the insertion, and the condition.
const CLASHES: [(&str, &str, &str); 10] = [
    ("(id INTEGER PRIMARY KEY, text)", "VALUES (7, '#')", "id = 7"),
    ("(id INTEGER PRIMARY KEY, text)", "VALUES (7, '#')", "id + 1 = 8"),
    ("(id TEXT PRIMARY KEY, text)", "VALUES ('todo', '#')", "id = 'todo'"),
    ("(id, text, PRIMARY KEY (id)) WITHOUT ROWID", "VALUES (x'00', '#')", "id = x'00'"),
    ("(id INTEGER PRIMARY KEY AUTOINCREMENT, text)", "VALUES (NULL, '#')", "id = 1"),
    ("(id, text)", "VALUES (NULL, '#')", "oid = 1"),
    ("(id INTEGER PRIMARY KEY, text)", "SELECT ifnull(max(id), 0) + 1, '#' FROM @", "id = 1"),
    ("(id INTEGER PRIMARY KEY, text)", "SELECT count(*) + 1, '#' FROM @", "id = 1"),
    ("(id PRIMARY KEY, text)", "SELECT 'n' || count(*), '#' FROM @", "id = 'n0'"),
    ("(id PRIMARY KEY, text) WITHOUT ROWID", "SELECT 'n' || count(*), '#' FROM @", "id = 'n0'"),
];

/// The number of those whose second insertion fails.
const FAILED_INSERTIONS: usize = 4;

/// Fills in a template once for each kind of key. `@` stands for its table.
fn for_each_clash(template: &str, text: &str) -> Vec<String> {
    let all = CLASHES.iter().enumerate().map(|(number, (columns, rows, condition))| {
        let sql = template.replace("COLUMNS", columns).replace("ROWS", rows);
        sql.replace("KEY_MATCHES", condition).replace('#', text).replace('@', &format!("t{number}"))
    });
    all.collect()
}

/// Returns replicas that have each taken every kind of key, and have not met since.
fn clash() -> Workspace {
    let it = Workspace::with_writes(&[&for_each_clash("CREATE TABLE @ COLUMNS", "").join(";")]);
    it.ok("p", &["write", &for_each_clash("INSERT INTO @ ROWS", "theirs").join(";")]);
    let mine = for_each_clash("INSERT INTO @ ROWS", "mine");
    for statements in [&mine[..FAILED_INSERTIONS], &mine[FAILED_INSERTIONS..]] {
        it.ok("a", &["write", &statements.join(";"), "--session=mine"]);
    }
    it
}

#[test]
fn no_kind_of_key_lets_a_deletion_hit_the_row_of_another_replica() {
    let it = clash();
    for sql in for_each_clash("DELETE FROM @ WHERE KEY_MATCHES", "") {
        it.write("a", &[&sql]);
    }
    it.send("p", "a");
    it.send("a", "p");
    let theirs = for_each_clash("(SELECT count(*) FROM @ WHERE text = '#')", "theirs").join(",");
    expect(&it, &format!("SELECT {theirs}"), &["1"; CLASHES.len()].join(":"), CLASHES.len() + 1);
}

#[test]
fn every_kind_of_lost_key_is_refused_until_its_client_has_read_it() {
    let it = clash();
    it.send("a", "p");
    it.ok("p", &["truncate"]);
    it.send("p", "a");
    let deletions = for_each_clash("DELETE FROM @ WHERE KEY_MATCHES", "");
    it.refuses("p", &["write", &deletions[0], "--session=mine"], "read the key again");
    for sql in deletions.iter().chain(&deletions[..1]) {
        it.refuses("a", &["write", sql], "read the key again");
    }
    let keys = for_each_clash("SELECT text FROM @ WHERE KEY_MATCHES", "").join(" UNION ");
    assert_eq!(it.rows("a", &[&keys]), "theirs");
    it.refuses("a", &["write", &deletions[0], "--session=mine"], "read the key again");
    it.ok("a", &["read", &keys, "--session=mine"]);
    it.ok("a", &["write", &deletions.join(";"), "--session=mine"]);
}

#[test]
fn a_clash_is_followed_through_updates_references_and_migrations() {
    let schema = "CREATE TABLE users (id INTEGER PRIMARY KEY, name); CREATE TABLE posts (user);
        INSERT INTO users VALUES (1, 'old')";
    let offline = [
        "UPDATE users SET id = 6 WHERE id = 1",
        "DELETE FROM users WHERE id = 6",
        "INSERT INTO users VALUES (7, 'mine'), (8, 'mine')",
        "INSERT INTO posts VALUES (7)",
        &format!("{COPY}; {SWAP}"),
        "DELETE FROM users WHERE id = 7",
        "ALTER TABLE users RENAME TO people",
        "DELETE FROM people WHERE id = 8",
    ];
    let it = meet(schema, &["INSERT INTO users VALUES (6, 'a'), (7, 'b'), (8, 'c')"], &offline);
    expect(&it, "SELECT id FROM people UNION ALL SELECT * FROM posts", "1 6 7 8", 6);
}

#[test]
fn a_clash_is_noticed_among_more_keys_than_a_write_lists() {
    let import = "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 20)
        INSERT INTO t SELECT zeroblob(100000 + i) FROM n";
    let delete = "DELETE FROM t WHERE id = zeroblob(100020)";
    let theirs = "INSERT INTO t VALUES (zeroblob(100020))";
    let it = meet("CREATE TABLE t (id PRIMARY KEY) WITHOUT ROWID", &[theirs], &[import, delete]);
    it.refuses("a", &["write", delete], "read the key again");
    expect(&it, "SELECT count(*) FROM t", "1", 2);
}

#[test]
fn a_check_that_another_row_passes_does_not_hide_a_clash() {
    let it = Workspace::new(&["a"]);
    it.reserve("p", "Board");
    it.reserve("a", "Budget");
    let write = r#"{"check": {"query": "SELECT 1 FROM meetings WHERE hour = 10", "expect": [[1]]},
        "update": "DELETE FROM meetings WHERE hour = 10"}"#;
    fs::write(it.path("write.json"), write).unwrap();
    it.ok("a", &["write", "--file=write.json"]);
    assert!(it.carry("p", "a").contains("now gives another key"));
    assert_eq!(it.rows("a", &["SELECT * FROM meetings"]), "10:Board 11:Budget");
}

#[test]
fn common_names_of_references_need_no_foreign_key() {
    let schema = "CREATE TABLE categories (id INTEGER PRIMARY KEY, parent);
        CREATE TABLE items (category)";
    let root = "INSERT INTO categories DEFAULT VALUES";
    let offline = [root, "INSERT INTO categories VALUES (NULL, 1)", "INSERT INTO items VALUES (1)"];
    expect(&meet(schema, &[root], &offline), "SELECT * FROM items", "", 2);
}

#[test]
fn a_row_that_another_replica_has_deleted_is_not_taken_for_its_successor() {
    let schema = format!(
        "{NOTES}; {DRAFT}; CREATE TABLE tags (tag PRIMARY KEY, n); INSERT INTO tags VALUES ('x', 0)"
    );
    let offline = [
        "UPDATE notes SET text = 'x' WHERE 'n' || id = 'n1'",
        "DELETE FROM notes WHERE id = 1",
        "UPDATE tags SET n = 5 WHERE tag = 'x'",
    ];
    let it = meet(&schema, &["DELETE FROM notes; DELETE FROM tags", CONTRACT], &offline);
    expect(&it, "SELECT id, text FROM notes", "1:contract", 3);
}

#[test]
fn a_child_does_not_move_to_another_parent_of_the_same_name() {
    let schema = "CREATE TABLE lists (name PRIMARY KEY) WITHOUT ROWID;
        CREATE TABLE items (within REFERENCES lists)";
    let list = "INSERT INTO lists VALUES ('todo')";
    let it = meet(schema, &[list], &[list, "INSERT INTO items VALUES ('todo')"]);
    expect(&it, "SELECT * FROM items", "", 2);
}

#[test]
fn cancelling_a_reservation_that_has_moved_spares_the_one_in_its_place() {
    let it = Workspace::new(&["a"]);
    it.reserve("p", "Board");
    it.reserve("a", "Budget");
    it.write("a", &["UPDATE meetings SET title = 'Costs' WHERE title = 'Budget'"]);
    it.ok("a", &["write", "DELETE FROM meetings WHERE hour = :hour", "--param=hour:=10"]);
    it.send("a", "p");
    it.send("p", "a");
    expect(&it, "SELECT * FROM meetings", "10:Board 11:Costs", 1);
}

#[test]
fn a_rebuilt_table_keeps_its_children_and_the_meaning_of_its_keys() {
    let offline = ["UPDATE users SET name = 'b' WHERE id = 1"];
    let it = meet(USERS, &[&format!("{COPY}; {SWAP}")], &offline);
    for sql in [
        "DROP TABLE users",
        &format!("{COPY} WHERE id > 1; {SWAP}"),
        "ALTER TABLE users RENAME TO old; CREATE TABLE users (id PRIMARY KEY, name);
         INSERT INTO users SELECT * FROM old; DROP TABLE old",
    ] {
        it.refuses("p", &["write", sql], "refer to");
    }
    expect(&it, "SELECT * FROM users, posts, likes", "1:b:1:1", 0);
    it.write("p", &[&format!("{COPY}; {SWAP}; DELETE FROM users")]);
    assert_eq!(it.rows("p", &["SELECT count(*) FROM posts"]), "0");
}

#[test]
fn a_rebuild_drops_nothing_that_its_author_has_not_copied() {
    let schema = "CREATE TABLE users (id INTEGER PRIMARY KEY, name)";
    let widen = "ALTER TABLE users ADD phone; INSERT INTO users VALUES (1, 'a', 555)";
    let it = meet(schema, &[widen], &[&format!("{COPY}; {SWAP}")]);
    expect(&it, "SELECT * FROM users", "1:a:555", 1);
    let (create, fill) = COPY.split_once(';').unwrap();
    let it = meet(schema, &["INSERT INTO users VALUES (1, NULL)"], &[create, fill, SWAP]);
    expect(&it, "SELECT * FROM users", "1:NULL", 2);
}

#[test]
fn values_without_names_do_not_land_in_other_columns() {
    let offline = ["INSERT INTO t VALUES (1, 2)", "INSERT INTO t (a, b) VALUES (3, 4)"];
    let it =
        meet("CREATE TABLE t (a, b)", &["ALTER TABLE t DROP a; ALTER TABLE t ADD a"], &offline);
    expect(&it, "SELECT a, b FROM t", "3:4", 1);
    let schema = "CREATE TABLE t (a, b); CREATE TABLE u (a)";
    let change = "ALTER TABLE t DROP b; ALTER TABLE t ADD c; ALTER TABLE u RENAME a TO z";
    let it = meet(schema, &[change], &[offline[0], "INSERT INTO u VALUES (5)"]);
    expect(&it, "SELECT z, (SELECT count(*) FROM t) FROM u", "5:0", 1);
}

#[test]
fn a_failed_write_is_announced_once_and_outlasts_the_log() {
    let it = Workspace::with_writes(&["CREATE TABLE visits (note)"]);
    it.ok("a", &["write", "INSERT INTO visits (note) VALUES (:note)", "--param=note=a week"]);
    it.write("p", &["ALTER TABLE visits RENAME note TO report"]);
    assert!(it.carry("a", "p").contains("3@r0.2 is commit 4: failed"));
    it.ok("p", &["truncate"]);
    let (_server, url) = it.serve("p", &[]);
    assert!(it.ok("a", &["sync", &url]).contains("3@r0.2 is commit 4: failed"));
    assert!(!it.ok("a", &["sync", &url]).contains("failed"));
    assert!(it.ok("a", &["status"]).contains("failed     1: 3@r0.2"));
    let fate: serde_json::Value = it.ok("a", &["status", "3@r0.2", "--json"]).parse().unwrap();
    fs::write(it.path("again.json"), fate["content"].to_string().replace("(note)", "")).unwrap();
    it.ok("a", &["write", "--file=again.json"]);
    assert_eq!(it.rows("a", &["SELECT report FROM visits"]), "a week");
}

#[test]
fn a_conflict_is_announced_unless_its_author_has_seen_it() {
    let it = Workspace::new(&["a"]);
    let write = r#"{"check": {"query": "SELECT * FROM unscheduled", "expect": []},
        "update": "INSERT INTO unscheduled VALUES ('x')"}"#;
    fs::write(it.path("write.json"), write).unwrap();
    for replica in ["p", "a", "a"] {
        it.ok(replica, &["write", "--file=write.json"]);
    }
    assert_eq!(it.carry("p", "a").matches("is tentative: conflict").count(), 1);
}

#[test]
fn a_replace_that_would_cascade_is_refused() {
    let it = Workspace::with_writes(&[
        USERS,
        "CREATE TABLE inbox (name);
         CREATE TRIGGER file AFTER INSERT ON inbox
             BEGIN REPLACE INTO users VALUES (1, new.name); END;
         CREATE TABLE guests (name);
         CREATE TRIGGER admit AFTER INSERT ON guests BEGIN INSERT INTO users VALUES (1, 'g'); END;
         CREATE TABLE rooms (id INTEGER PRIMARY KEY, name NOT NULL ON CONFLICT REPLACE DEFAULT '');
         CREATE TABLE beds (room REFERENCES rooms ON DELETE CASCADE);
         CREATE TABLE teams (id INTEGER PRIMARY KEY ON CONFLICT REPLACE, name UNIQUE);
         CREATE TABLE seats (team REFERENCES teams ON DELETE SET NULL)",
    ]);
    for write in [
        "REPLACE INTO users VALUES (1, 'b')",
        "insert or replace into main.\"Users\" VALUES (1, 'b')",
        "UPDATE OR REPLACE users SET id = 1",
        "INSERT INTO inbox VALUES ('b')",
        "REPLACE INTO guests VALUES ('b')",
        "INSERT INTO teams VALUES (1, 'a')",
        "INSERT INTO teams VALUES (1, 'a') ON CONFLICT (name) DO NOTHING",
    ] {
        it.refuses("a", &["write", write], "would run the ON DELETE");
    }
    it.write(
        "a",
        &[
            "INSERT INTO users (id) VALUES (1)
             ON CONFLICT DO UPDATE SET name = replace(name, 'a', 'b')",
            "INSERT OR ABORT INTO teams VALUES (1, 'a'); REPLACE INTO posts VALUES (1)",
            "INSERT INTO rooms VALUES (1, NULL)",
        ],
    );
    assert_eq!(it.rows("a", &["SELECT name FROM users, posts WHERE id = author"]), "b b");
}
