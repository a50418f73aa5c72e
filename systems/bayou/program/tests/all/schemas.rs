//! What ordinary schemas use: the time, random values, deferred keys and recursive triggers.

use crate::workspace::Workspace;

const PAD: &str = "CREATE TABLE pad (a)";

#[test]
fn time_and_random_values_are_fixed_when_a_write_is_accepted() {
    let table =
        "CREATE TABLE t (id PRIMARY KEY DEFAULT (hex(randomblob(16))), n DEFAULT (random()),
        made DEFAULT CURRENT_TIMESTAMP, exact DEFAULT (unixepoch('subsec')),
        local DEFAULT (datetime('now', 'localtime')), day DEFAULT (date()), note)";
    let it = Workspace::with_writes(&[table, PAD]);
    let insert = "INSERT INTO t (note) VALUES (1), (2)";
    it.write("a", &[&format!("{insert}; {insert}"), insert]);
    let before = it.rows("a", &["SELECT * FROM t"]);
    let sound = "SELECT count(DISTINCT id), count(DISTINCT n), sum(length(id) = 32
        AND made = datetime(floor(exact), 'unixepoch') AND local = datetime(made, 'localtime')
        AND day = date(made) AND unixepoch() - exact BETWEEN -1 AND 3600) FROM t";
    assert_eq!(it.rows("a", &[sound]), "6:6:6");

    it.write("p", &["INSERT INTO pad VALUES (random())"]);
    it.send("p", "a");
    assert_eq!(it.rows("a", &["SELECT * FROM t"]), before);
    it.settle();
    assert_eq!(it.rows("p", &["SELECT * FROM t"]), before);
}

#[test]
fn a_local_time_that_the_author_has_not_converted_fails_the_write() {
    let it = Workspace::with_writes(&["CREATE TABLE t (at); INSERT INTO t VALUES ('2030-01-01')"]);
    it.write("a", &["UPDATE t SET at = datetime(at, 'localtime')"]);
    it.write("p", &["INSERT INTO t VALUES ('2030-07-01')"]);
    it.settle();
    assert!(it.ok("a", &["failed"]).contains("time zones"));
}

#[test]
fn a_deferred_key_is_checked_at_the_end_of_each_write() {
    let it = Workspace::with_writes(&["CREATE TABLE parent (id PRIMARY KEY);
        CREATE TABLE child (up REFERENCES parent DEFERRABLE INITIALLY DEFERRED);
        INSERT INTO parent VALUES ('old')"]);
    it.refuses("a", &["write", "INSERT INTO child VALUES ('none')"], "FOREIGN KEY");
    it.write(
        "a",
        &[
            "INSERT INTO child VALUES ('new'); INSERT INTO parent VALUES ('new')",
            "DELETE FROM parent WHERE id = 'old'",
            // The redo has all three in one transaction. This one must not hide the violation.
            "INSERT INTO parent SELECT 'old' WHERE 'old' NOT IN parent",
        ],
    );
    it.write("p", &["INSERT INTO child VALUES ('old')"]);
    it.settle();
    assert_eq!(it.rows("a", &["SELECT * FROM child"]), "old new");
    assert!(it.ok("a", &["failed"]).contains("FOREIGN KEY"));
}

#[test]
fn a_new_table_may_be_filled_before_its_parent_exists() {
    let dump = |id| {
        format!(
            "CREATE TABLE books (writer REFERENCES writers); INSERT INTO books VALUES (1);
             CREATE TABLE writers (id INTEGER PRIMARY KEY); INSERT INTO writers VALUES ({id})"
        )
    };
    let it = Workspace::with_writes(&[PAD]);
    it.refuses("a", &["write", &dump(2)], "FOREIGN KEY");
    let renamed = format!("{}; ALTER TABLE books RENAME TO b", dump(2));
    it.refuses("p", &["write", &renamed], "FOREIGN KEY");
    it.write("a", &[&dump(1)]);
    it.settle();
    assert_eq!(it.rows("p", &["SELECT * FROM books"]), "1");
    it.refuses("p", &["write", "INSERT INTO books VALUES (2)"], "FOREIGN KEY");
}

#[test]
fn the_parent_of_a_row_in_a_new_table_hides_no_other_orphan() {
    let key = "up REFERENCES parent DEFERRABLE INITIALLY DEFERRED";
    let schema = format!("CREATE TABLE parent (id PRIMARY KEY); CREATE TABLE child ({key})");
    let it = Workspace::with_writes(&[&schema]);
    let write = format!(
        "CREATE TABLE other ({key}); INSERT INTO other VALUES (7); INSERT INTO child VALUES (8);
         INSERT INTO parent VALUES (7)"
    );
    it.refuses("p", &["write", &write], "FOREIGN KEY");
    it.write("p", &[&format!("{write}, (8)")]);
}

#[test]
fn an_index_in_the_middle_of_a_write_gets_its_unique_values_followed() {
    let it = Workspace::with_writes(&["CREATE TABLE t (id PRIMARY KEY, name, note);
        INSERT INTO t VALUES (1, 'bob', 'old'); CREATE UNIQUE INDEX i ON t (name)"]);
    it.write("a", &["UPDATE t SET note = 'hit' WHERE name = 'bob'"]);
    it.write("p", &["DELETE FROM t", "INSERT INTO t VALUES (2, 'bob', 'new')"]);
    it.settle();
    assert_eq!(it.rows("a", &["SELECT note FROM t"]), "new");
}

#[test]
fn a_trigger_that_would_fire_itself_forever_runs_once() {
    let it = Workspace::with_writes(&["CREATE TABLE t (id PRIMARY KEY, name UNIQUE, version);
        CREATE TRIGGER count AFTER UPDATE ON t
        BEGIN UPDATE t SET version = version + 1 WHERE id = new.id; END;
        INSERT INTO t VALUES (1, 'a', 0), (2, 'b', 0); CREATE TABLE pad (a)"]);
    // The undo must also restore the row that this write replaces.
    it.write("a", &["UPDATE t SET name = 'c' WHERE id = 1; REPLACE INTO t VALUES (3, 'b', 0)"]);
    it.write("p", &["INSERT INTO pad SELECT count(*) FROM t WHERE id = 2"]);
    it.settle();
    assert_eq!(it.rows("a", &["SELECT * FROM t, pad"]), "1:c:1:1 3:b:0:1");
}

#[test]
fn a_recursion_that_ends_is_kept_or_refused() {
    let it = Workspace::with_writes(&["CREATE TABLE t (id INTEGER PRIMARY KEY, done);
        WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 150)
        INSERT INTO t SELECT i, 0 FROM n;
        CREATE TRIGGER next AFTER UPDATE ON t
        BEGIN UPDATE t SET done = 1 WHERE id = new.id + 1; END"]);
    it.refuses("p", &["write", "UPDATE t SET done = 1 WHERE id = 1"], "nested too deep");
    it.write("p", &["UPDATE t SET done = 1 WHERE id = 141"]);
    assert_eq!(it.rows("p", &["SELECT sum(done) FROM t"]), "10");
}

#[test]
fn mathematical_functions_work_in_writes_indexes_and_reads() {
    let it = Workspace::with_writes(&["CREATE TABLE t (x, y AS (floor(x)));
        CREATE INDEX i ON t (y); CREATE TABLE pad (a)"]);
    it.write(
        "a",
        &["INSERT INTO t VALUES (-1.5), (7), (pow('2', 3) + log(2, 8)), (sqrt(-1)), ('a')"],
    );
    it.write("p", &["INSERT INTO pad VALUES (mod(7, 4))"]);
    it.send("p", "a");
    assert_eq!(it.rows("a", &["SELECT y FROM t NOT INDEXED"]), "-2.0 7 11.0 NULL NULL");
}

#[test]
fn last_insert_rowid_follows_a_row_that_moves() {
    let it = Workspace::with_writes(&["CREATE TABLE notes (id INTEGER PRIMARY KEY, text);
        CREATE TABLE tags (note REFERENCES notes, tag)"]);
    let add = |text| {
        format!(
            "INSERT INTO notes (text) VALUES ('{text}');
             INSERT INTO tags VALUES (last_insert_rowid(), '{text}')"
        )
    };
    it.write("a", &[&add("draft"), "INSERT INTO notes (text) VALUES (last_insert_rowid())"]);
    it.write("p", &[&add("contract")]);
    it.settle();
    let tagged = "SELECT text, tag FROM notes LEFT JOIN tags ON id = note";
    assert_eq!(it.rows("a", &[tagged]), "contract:contract draft:draft 0:NULL");
}

#[test]
fn a_new_database_has_fixed_keys_which_never_move() {
    let it = Workspace::empty();
    it.ok("p", &["create"]);
    it.write(
        "p",
        &["CREATE TABLE notes (id INTEGER PRIMARY KEY AUTOINCREMENT, text DEFAULT 'd');
        CREATE TABLE tags (note REFERENCES notes)"],
    );
    it.open("p").invite(&it.path("a")).unwrap();
    let insert =
        "INSERT INTO \"notes\" (text) VALUES ('a'), ('b'); INSERT INTO notes DEFAULT VALUES;
        INSERT INTO notes VALUES (NULL, 'e'), (5, 'f'), (:id, 'g')";
    let fate: serde_json::Value =
        it.ok("a", &["write", insert, "-p", "id:=null", "--json"]).parse().unwrap();
    let keys: Vec<i64> = serde_json::from_value(fate["keys"]["notes"].clone()).unwrap();
    assert!(keys.is_sorted() && keys[0] > 1 << 32 && keys[4] < 1 << 53, "{keys:?}");
    it.write("a", &[&format!("INSERT INTO tags VALUES ({})", keys[1])]);
    it.write("p", &["INSERT INTO notes (text) VALUES ('office')"]);
    it.settle();
    let named =
        keys.iter().zip(["a", "b", "d", "e", "g"]).map(|(key, text)| format!(" {key}:{text}"));
    let expected = format!("1:office 5:f{}", String::from_iter(named));
    assert_eq!(it.rows("p", &["SELECT * FROM notes"]), expected);
    assert_eq!(it.rows("p", &["SELECT text FROM notes, tags WHERE id = note"]), "b");
}

#[test]
fn only_a_search_for_the_highest_key_turns_fixed_keys_off_and_the_response_says_so() {
    let it = Workspace::empty();
    it.ok("p", &["create", "--keys=fixed"]);
    it.write(
        "p",
        &["CREATE TABLE notes (id INTEGER PRIMARY KEY, place); CREATE TABLE log (n);
        CREATE VIEW numbers AS SELECT id AS n FROM notes"],
    );
    it.open("p").invite(&it.path("a")).unwrap();
    for (query, is_fixed) in [
        ("max(place) FROM notes", true),
        ("max(id, 7) FROM notes", true),
        ("id FROM notes ORDER BY notes.place DESC", true),
        ("max(rowid) FROM log", true),
        ("max(id) FROM notes", false),
        ("max(n) FROM numbers", false),
        ("id FROM notes ORDER BY place, 1 DESC", false),
    ] {
        let sql = format!(
            "INSERT INTO notes (place) VALUES ((SELECT max(id) FROM notes));
            INSERT INTO log SELECT {query} LIMIT 1"
        );
        let fate: serde_json::Value = it.ok("a", &["write", &sql, "--json"]).parse().unwrap();
        assert_eq!(fate["keys"]["notes"].is_array(), is_fixed, "{query}");
        let tentative = if is_fixed { "null" } else { r#"["notes"]"# };
        assert_eq!(fate["tentative_keys"].to_string(), tentative, "{query}");
    }
    let text = it.ok("a", &["write", "INSERT INTO notes (place) SELECT 1"]);
    assert!(text.contains("keys of notes can change"), "{text}");
}

#[test]
fn a_trigger_or_a_view_that_takes_the_highest_key_finds_the_row_of_its_own_write() {
    const LINKED_NOTES: &str = "CREATE TABLE notes (id INTEGER PRIMARY KEY, text);
        CREATE TABLE links (n); CREATE TABLE plans (number PRIMARY KEY);
        CREATE TABLE steps (plan REFERENCES plans ON DELETE CASCADE);
        CREATE VIEW latest AS SELECT id FROM notes ORDER BY id DESC LIMIT 1;
        INSERT INTO plans VALUES (1); INSERT INTO steps VALUES (1)";
    const OWN_LINK: &str = "INSERT INTO links VALUES (last_insert_rowid())";
    let link = "BEGIN INSERT INTO links SELECT max(id) FROM notes; END";
    let on_notes = "CREATE TRIGGER first AFTER INSERT ON notes";
    let on_steps = |event: &str| format!("CREATE TRIGGER second AFTER {event} ON steps {link}");
    for (schema, rest, is_fixed) in [
        (format!("{on_notes} {link}"), "", false),
        (format!("{on_notes} BEGIN INSERT INTO links SELECT id FROM latest; END"), "", false),
        (format!("{on_notes} BEGIN DELETE FROM steps; END; {}", on_steps("DELETE")), "", false),
        (on_steps("INSERT"), "INSERT INTO steps VALUES (1)", false),
        (on_steps("DELETE"), "DELETE FROM plans", false),
        ("SELECT 1".into(), "INSERT INTO links SELECT id FROM latest", false),
        // These triggers do not fire, or search no key of a note.
        (format!("CREATE TRIGGER t AFTER UPDATE ON notes {link}"), OWN_LINK, true),
        (format!("{on_notes} BEGIN SELECT max(plan) FROM steps; END"), OWN_LINK, true),
    ] {
        let it = Workspace::empty();
        it.ok("p", &["create", "--keys=fixed"]);
        it.write("p", &[LINKED_NOTES, &schema]);
        for replica in ["a", "b"] {
            it.open("p").invite(&it.path(replica)).unwrap();
        }
        let insert = format!("INSERT INTO notes (text) VALUES ('own'); {rest}");
        let fate: serde_json::Value = it.ok("a", &["write", &insert, "--json"]).parse().unwrap();
        it.write("b", &["INSERT INTO notes VALUES (1 << 52, 'other'); DELETE FROM links"]);
        it.write("b", &["DELETE FROM steps; INSERT INTO steps VALUES (1); DELETE FROM links"]);
        it.send("b", "p");
        it.send("a", "p");
        assert_eq!(
            it.rows("p", &["SELECT text FROM notes, links WHERE id = n"]),
            "own",
            "{schema}"
        );
        assert_eq!(fate["keys"]["notes"].is_array(), is_fixed, "{schema}");
    }
}

#[test]
fn readers_keep_the_tentative_rows_while_the_whole_database_is_redone() {
    let slow = "CREATE TABLE offline (n); INSERT INTO offline WITH RECURSIVE c (i) AS (
        SELECT 1 UNION ALL SELECT i + 1 FROM c WHERE i < 50000) SELECT count(*) FROM c";
    for gets_snapshot in [false, true] {
        let it = Workspace::with_writes(&[PAD]);
        it.write("a", &[slow]);
        it.write("p", &["INSERT INTO pad VALUES (1)"]);
        if gets_snapshot {
            it.ok("p", &["truncate"]);
        }
        let reader = rusqlite::Connection::open(it.path("a/tentative.db")).unwrap();
        let count = |table: &str| {
            reader.query_row(&format!("SELECT count(*) FROM {table}"), [], |row| row.get(0))
        };
        std::thread::scope(|scope| {
            let redo = scope.spawn(|| it.send("p", "a"));
            while !redo.is_finished() {
                assert_eq!(count("offline"), Ok(1));
            }
        });
        assert_eq!(["offline", "pad"].map(count), [Ok(1), Ok(1)]);
    }
}
