//! Failed writes that are listed, retried, corrected and discarded.

use crate::workspace::Workspace;

const VISITS: &str = "SELECT * FROM visits";

/// Returns replicas on which the write `3@r0.2` has failed, because its column was renamed.
fn renamed() -> Workspace {
    let it = Workspace::with_writes(&["CREATE TABLE visits (note)"]);
    it.write("a", &["INSERT INTO visits (note) VALUES ('work')"]);
    it.write("p", &["ALTER TABLE visits RENAME note TO report"]);
    it.settle();
    it
}

#[test]
fn a_failed_write_is_listed_until_it_is_corrected_or_discarded() {
    for (remedy, rows) in [("INSERT INTO visits VALUES ('work')", "work"), ("--discard", "")] {
        let it = renamed();
        let listed: serde_json::Value = it.ok("a", &["failed", "--json"]).parse().unwrap();
        assert_eq!(listed["content"]["update"], "INSERT INTO visits (note) VALUES ('work')");
        it.refuses("a", &["retry", "3@r0.2"], "no column named note");
        it.refuses("a", &["retry", "1@r0"], "has not failed");
        it.ok("a", &["retry", "3@r0.2", remedy]);
        it.settle();
        assert_eq!(it.rows("p", &[VISITS]), rows);
        assert_eq!(it.ok("p", &["failed"]), "");
        assert!(it.ok("p", &["status", "3@r0.2"]).contains("4@r0.2 has replaced it"));
        it.refuses("p", &["retry", "3@r0.2"], "nothing to retry");
    }
}

#[test]
fn two_replicas_that_retry_the_same_write_do_its_work_once() {
    let it = renamed();
    it.write("p", &["ALTER TABLE visits RENAME report TO note"]);
    it.ok("p", &["truncate"]);
    it.send("p", "a");
    it.ok("a", &["retry", "--all"]);
    it.ok("p", &["retry", "--all"]);
    it.settle();
    assert_eq!(it.rows("a", &[VISITS]), "work");
    assert_eq!(it.open("a").status().unwrap()["failed"], 0);
}

#[test]
fn a_retry_yields_if_its_original_succeeds_after_all() {
    let it = Workspace::with_writes(&["CREATE TABLE visits (note)"]);
    it.open("p").invite(&it.path("b")).unwrap();
    it.send("p", "a");
    it.write("a", &["ALTER TABLE visits RENAME note TO report"]);
    it.write("b", &["INSERT INTO visits (note) VALUES ('work')"]);
    it.send("b", "p");
    it.send("b", "a");
    it.ok("a", &["retry", "4@r0.3", "INSERT INTO visits VALUES ('work')"]);
    it.settle();
    assert_eq!(it.rows("a", &[VISITS]), "work");
    assert_eq!(it.ok("a", &["failed"]), "");
}

#[test]
fn a_retry_does_not_hit_the_row_of_another_user_unasked() {
    let it = Workspace::with_writes(&["CREATE TABLE notes (id INTEGER PRIMARY KEY, text)"]);
    it.write("a", &["INSERT INTO notes (text) VALUES ('draft')", "DELETE FROM notes WHERE id = 1"]);
    it.write("p", &["INSERT INTO notes (text) VALUES ('contract')"]);
    it.settle();
    it.refuses("p", &["retry", "--all"], "--force");
    assert_eq!(it.rows("p", &["SELECT text FROM notes"]), "contract draft");
    it.ok("p", &["retry", "--all", "--force"]);
    assert_eq!(it.rows("p", &["SELECT text FROM notes"]), "draft");
}
