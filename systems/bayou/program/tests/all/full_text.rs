//! Tables of FTS5.

use model::Random;

use crate::workspace::Workspace;

/// The schema that SQLite's manual gives for an index of another table.
const NOTES: &str = "CREATE TABLE notes (id INTEGER PRIMARY KEY, text UNIQUE);
    CREATE VIRTUAL TABLE search USING fts5 (text, content = notes, content_rowid = id);
    CREATE TRIGGER added AFTER INSERT ON notes
    BEGIN INSERT INTO search (rowid, text) VALUES (new.id, new.text); END;
    CREATE TRIGGER removed AFTER DELETE ON notes
    BEGIN INSERT INTO search (search, rowid, text) VALUES ('delete', old.id, old.text); END;
    CREATE VIRTUAL TABLE pages USING fts5 (text, tokenize = porter)";

#[test]
fn an_index_follows_rows_that_are_undone_and_redone() {
    let it = Workspace::with_writes(&[NOTES]);
    it.write("a", &["INSERT INTO notes (text) VALUES ('red fox')"]);
    it.write(
        "a",
        &["INSERT INTO pages VALUES ('running'); INSERT INTO notes (text) VALUES ('cat')"],
    );
    it.write("p", &["INSERT INTO notes (text) VALUES ('cat')"]);
    it.settle();
    assert_eq!(it.rows("a", &["SELECT rowid, text FROM search('fox') ORDER BY rank"]), "2:red fox");
    assert_eq!(it.rows("a", &["SELECT count(*) FROM pages('run')"]), "0");
}

#[test]
fn replicas_have_the_same_pages_however_their_writes_were_batched() {
    let it =
        Workspace::with_writes(&[NOTES, "INSERT INTO pages (pages, rank) VALUES ('pgsz', 64)"]);
    let replicas = [it.open("p"), it.open("a")];
    let mut random = Random::new(1);
    for step in 0..100 {
        let word = random.below(8);
        let sql = match random.below(12) {
            0..=3 => format!("INSERT INTO pages VALUES ('w{word} ' || hex(randomblob(40))), ('')"),
            4 => format!("DELETE FROM pages WHERE pages MATCH 'w{word}'"),
            5 => "INSERT INTO pages (pages) VALUES ('rebuild')".into(),
            6 => format!("INSERT INTO search (search, rank) VALUES ('automerge', {})", word + 2),
            7 => format!("DELETE FROM notes WHERE text LIKE 'w{word} %'"),
            _ => format!("REPLACE INTO notes (text) VALUES ('w{word} x{}')", step % 3),
        };
        let replica = &replicas[random.below(2) as usize];
        replica.read("SELECT * FROM notes").unwrap();
        replica.write(&[&sql]).unwrap();
        if step % 5 == 4 {
            let from = usize::from(step % 30 == 29);
            let (sender, receiver) = (&replicas[from], &replicas[1 - from]);
            receiver.import(&sender.export(Some(receiver)).unwrap()).unwrap();
        }
    }
    drop(replicas);
    it.settle();
    for table in ["pages", "search"] {
        it.write(
            "p",
            &[&format!("INSERT INTO {table} ({table}, rank) VALUES ('integrity-check', 1)")],
        );
    }
}

#[test]
fn a_write_that_finds_an_index_inconsistent_fails_and_stops_no_replica() {
    let it = Workspace::with_writes(&[NOTES, "INSERT INTO notes VALUES (1, 'fox')"]);
    it.write("a", &["INSERT INTO search (search, rank) VALUES ('integrity-check', 1)"]);
    it.write("p", &["UPDATE notes SET text = 'dog'"]);
    it.settle();
    assert!(it.ok("a", &["failed"]).contains("rebuild it"));
}

#[test]
fn a_table_can_be_renamed_and_dropped_offline() {
    let it = Workspace::with_writes(&[NOTES]);
    let contentless = "CREATE VIRTUAL TABLE c USING fts5 (a, content = '', contentless_delete = 1)";
    it.write(
        "a",
        &["INSERT INTO pages VALUES ('a'); ALTER TABLE pages RENAME TO old", contentless],
    );
    it.write(
        "a",
        &["INSERT INTO old VALUES ('b')", "INSERT INTO c (rowid, a) SELECT rowid, text FROM old"],
    );
    it.write("p", &["INSERT INTO pages VALUES ('c')"]);
    it.settle();
    assert_eq!(it.rows("p", &["SELECT * FROM old"]), "c a b");
    it.write("a", &["DELETE FROM c WHERE c MATCH 'a'; DROP TABLE old"]);
    it.settle();
    assert_eq!(it.rows("p", &["SELECT rowid FROM c"]), "1 3");
}

#[test]
fn what_could_differ_between_replicas_is_refused() {
    let it = Workspace::with_writes(&[NOTES, "INSERT INTO pages VALUES ('fox')"]);
    for (sql, why) in [
        ("DELETE FROM pages_data", "may not be modified"),
        ("DROP TABLE pages_idx", "may not be dropped"),
        ("DELETE FROM pages WHERE rowid = 1", "may differ"),
        ("SELECT text FROM pages('fox') ORDER BY rank", "rank"),
        ("INSERT INTO notes (text) SELECT pages FROM pages", "only before MATCH"),
        ("SELECT pages FROM pages WHERE pages MATCH 'fox'", "only before MATCH"),
        ("SELECT bm25(pages) FROM pages('fox')", "can differ"),
    ] {
        it.refuses("a", &["write", sql], why);
    }
    let highest = format!("INSERT INTO pages (rowid, text) VALUES ({}, 'last')", i64::MAX);
    it.refuses("p", &["write", &highest], "cannot be above");
    it.write("p", &["DELETE FROM pages WHERE rowid = 1"]);
}

#[test]
fn the_steps_of_the_index_itself_decide_no_outcome() {
    // Their count depends on what a connection has run before. Here they pass the trial's limit.
    let it = Workspace::empty();
    let schema = "CREATE TABLE size (n); INSERT INTO size VALUES (1);
        CREATE VIEW numbers AS WITH RECURSIVE c (i) AS (SELECT 1 UNION ALL
            SELECT i + 1 FROM c WHERE i < (SELECT n FROM size))
            SELECT 1 AS id, max(i) AS text FROM c;
        CREATE VIRTUAL TABLE search USING fts5 (text, content = numbers, content_rowid = id);";
    std::fs::write(it.path("old.sql"), schema).unwrap();
    it.ok("p", &["adopt", "old.sql", "--max-steps=1000"]);
    it.open("p").invite(&it.path("a")).unwrap();
    let rebuild = "INSERT INTO search (search) VALUES ('rebuild')";
    it.write("a", &[rebuild]);
    it.write("p", &["UPDATE size SET n = 600000"]);
    it.send("p", "a");
    assert_eq!(it.ok("a", &["failed"]), "");
    assert_eq!(it.rows("a", &["SELECT rowid FROM search('600000')"]), "1");
    it.refuses("a", &["write", rebuild], "--max-steps");
}

/// An index of a view, and one whose pages can differ between replicas.
const TWO_KINDS: &str = "CREATE TABLE notes (id INTEGER PRIMARY KEY, text);
    CREATE VIEW shown AS SELECT * FROM notes;
    CREATE VIRTUAL TABLE search USING fts5 (text, content = 'Shown', content_rowid = id);
    CREATE VIRTUAL TABLE bare USING fts5 (text, content = '', contentless_delete = 1)";

#[test]
fn no_statement_uses_both_an_index_of_a_view_and_one_with_contentless_delete() {
    let indirect = "CREATE VIRTUAL TABLE words USING fts5vocab (bare, row);
        CREATE VIEW terms AS SELECT 1 AS rowid, term FROM words;
        CREATE VIRTUAL TABLE nested USING fts5 (term, content = terms);
        CREATE VIRTUAL TABLE short USING fts5 (text, content = '', contentless = 1);
        CREATE TABLE events (text); CREATE TRIGGER joined AFTER DELETE ON events
        BEGIN SELECT 1 FROM search JOIN bare USING (text); END";
    let it = Workspace::with_writes(&[TWO_KINDS, indirect]);
    let primary = it.open("p");
    for (sql, why) in [
        ("INSERT INTO bare SELECT text FROM search", "search, which indexes a view, and bare"),
        ("SELECT count(*) FROM SEARCH, short", "and short"),
        ("SELECT 1 FROM search NATURAL JOIN bare", "and bare"),
        ("INSERT INTO nested (nested) VALUES ('rebuild')", "nested, which indexes a view"),
        ("DELETE FROM events", "and bare"),
        ("INSERT INTO events SELECT block FROM bare_data", "cannot read bare_data"),
    ] {
        let error = primary.write(&[sql]).unwrap_err().to_string();
        assert!(error.contains(why), "{sql}: {error}");
    }
    let apart = "INSERT INTO events VALUES ('bare'); INSERT INTO notes VALUES (1, 'search');
        INSERT INTO search (search) VALUES ('rebuild'); INSERT INTO bare SELECT text FROM shown";
    primary.write(&[apart]).unwrap();
    assert_eq!(primary.read("SELECT text FROM search('search')").unwrap(), [["search"]]);
}

#[test]
fn a_write_fails_everywhere_if_a_new_trigger_makes_it_use_both_kinds_of_index() {
    let trigger = |table: &str| {
        format!(
            "CREATE TRIGGER to_{table} AFTER INSERT ON notes
             BEGIN INSERT INTO {table} (rowid, text) VALUES (new.id, new.text); END"
        )
    };
    let it = Workspace::with_writes(&[TWO_KINDS, &trigger("search")]);
    it.write("a", &["INSERT INTO notes (text) VALUES ('fox')"]);
    it.write("p", &[&trigger("bare")]);
    it.settle();
    assert!(it.ok("a", &["failed"]).contains("contentless_delete"));
    it.write("a", &["DROP TRIGGER to_bare"]);
    it.ok("a", &["retry", "--all"]);
    assert_eq!(it.rows("a", &["SELECT text FROM search('fox')"]), "fox");
}
