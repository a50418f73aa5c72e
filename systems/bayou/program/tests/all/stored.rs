//! Files of formats 1 to 11, which every later release must open.
//!
//! The replica `r0.2` has a truncated log and one tentative write. The transfer is its backup, and
//! the session has made that write.

use std::fs;

use crate::workspace::{Workspace, source};

const MEETINGS: &str = "SELECT * FROM meetings";
const NOTES_AND_POSTS: &str = "SELECT text, (SELECT count(*) FROM posts) FROM notes";

fn sample() -> Workspace {
    let it = Workspace::empty();
    it.copy(source("program/tests/samples/v1"), "old");
    it
}

#[test]
fn a_replica_a_session_and_a_backup_of_format_1_are_read() {
    let it = sample();
    fs::copy(source("program/tests/samples/v1.session"), it.path("session")).unwrap();
    assert_eq!(it.rows("old", &[MEETINGS, "--session=session"]), "10:Board 11:Budget");
    it.refuses("old", &["read", MEETINGS, "--committed", "--session=session"], "read-your-writes");
    fs::remove_file(it.path("old/tentative.db")).unwrap();
    assert_eq!(it.rows("old", &[MEETINGS]), "10:Board 11:Budget");
    it.ok("new", &["restore", &source("program/tests/samples/v1.transfer"), "--replace"]);
    assert_eq!(it.rows("new", &[MEETINGS, "--committed"]), "10:Board 11:Budget");
}

#[test]
fn a_session_of_format_2_remembers_which_keys_it_has_read() {
    // It has read `meetings` before the first two writes, and `unscheduled` before its own third.
    let it = sample();
    fs::copy(source("program/tests/samples/v2.session"), it.path("session")).unwrap();
    let delete = ["write", "DELETE FROM meetings WHERE hour = 10", "--session=session"];
    it.write("old", &["DELETE FROM meetings", "INSERT INTO meetings VALUES (10, 'New')"]);
    it.write("old", &["DELETE FROM unscheduled"]);
    it.refuses("old", &delete, "read the key again");
    assert_eq!(it.rows("old", &[MEETINGS, "--session=session"]), "10:New");
    it.ok("old", &delete);
}

#[test]
fn writes_of_format_1_keep_their_effects_and_their_failures_are_shown() {
    // A dropped table has deleted its children, a deletion has hit another row, and 5@r0.2 failed.
    let it = Workspace::empty();
    it.ok("p", &["restore", &source("program/tests/samples/v1-conflicts.transfer"), "--replace"]);
    assert_eq!(it.rows("p", &[NOTES_AND_POSTS]), "draft:0");
    for _ in 0..2 {
        assert!(it.ok("p", &["status"]).contains("failed     1: 5@r0.2"));
        assert!(it.ok("p", &["status", "5@r0.2"]).contains("INSERT INTO tags"));
        it.ok("p", &["write", "DELETE FROM tags"]);
    }
}

#[test]
fn a_backup_of_format_2_is_read() {
    // It has the same writes after a snapshot, and further ones with premises.
    let it = Workspace::empty();
    let status =
        it.ok("p", &["restore", &source("program/tests/samples/v2.transfer"), "--replace"]);
    assert!(status.contains("failed     7:"), "{status}");
    assert_eq!(it.rows("p", &[NOTES_AND_POSTS]), "contract:1 draft:1");
    // An update and a reference miss a row that has moved.
    it.ok("q", &["restore", &source("program/tests/samples/v2-moves.transfer"), "--replace"]);
    assert_eq!(it.rows("q", &[NOTES_AND_POSTS]), "contract:0 draft:0");
}

#[test]
fn a_backup_of_format_3_is_read() {
    // One deletion names a key that a query has computed, and one a key that an update has set.
    let it = Workspace::empty();
    let status =
        it.ok("p", &["restore", &source("program/tests/samples/v3.transfer"), "--replace"]);
    assert!(status.contains("failed     3:"), "{status}");
    assert_eq!(it.rows("p", &["SELECT * FROM notes"]), "1:old 2:contract 4:draft 7:letter");
}

#[test]
fn a_backup_of_format_4_is_read() {
    // Two deletions name keys that a query has given. The second key has gone to another row.
    let it = Workspace::empty();
    let status =
        it.ok("p", &["restore", &source("program/tests/samples/v4.transfer"), "--replace"]);
    assert!(status.contains("failed     1:"), "{status}");
    assert_eq!(it.rows("p", &["SELECT * FROM ranks"]), "2:b 3:c");
}

#[test]
fn a_log_of_format_5_and_its_backup_keep_the_digests_of_truncated_commits() {
    let it = Workspace::empty();
    it.copy(source("program/tests/samples/v5"), "old");
    it.ok("new", &["restore", &source("program/tests/samples/v4-digests.transfer"), "--replace"]);
    it.ok("empty", &["create"]);
    for replica in ["old", "new"] {
        assert_eq!(it.rows(replica, &["SELECT * FROM notes"]), "kept");
        assert!(it.ok(replica, &["stranded", "empty"]).contains("left the log: 2"));
    }
}

#[test]
fn writes_of_format_4_hit_a_reused_key_and_column_name_and_those_of_format_5_fail() {
    // All three samples have the same two tentative updates. The log has format 6.
    let it = Workspace::empty();
    it.ok("v4", &["restore", &source("program/tests/samples/v4-reuse.transfer"), "--replace"]);
    assert_eq!(it.rows("v4", &["SELECT * FROM users"]), "bob:hit:x:hit");
    it.ok("v5", &["restore", &source("program/tests/samples/v5.transfer"), "--replace"]);
    it.copy(source("program/tests/samples/v6"), "v6");
    for replica in ["v5", "v6"] {
        assert_eq!(it.rows(replica, &["SELECT * FROM users"]), "bob:new:x:NULL");
        assert!(it.ok(replica, &["status"]).contains("failed     2:"));
    }
}

#[test]
fn writes_of_format_5_hit_a_reused_value_and_a_swapped_table_and_those_of_format_6_fail() {
    // All three samples have the same two tentative updates. The log has format 7.
    let notes = "SELECT users.note, a.note FROM users, a";
    let it = Workspace::empty();
    it.ok("v5", &["restore", &source("program/tests/samples/v5-lookups.transfer"), "--replace"]);
    assert_eq!(it.rows("v5", &[notes]), "hit:hit");
    it.ok("v6", &["restore", &source("program/tests/samples/v6.transfer"), "--replace"]);
    it.copy(source("program/tests/samples/v7"), "v7");
    for replica in ["v6", "v7"] {
        assert_eq!(it.rows(replica, &[notes]), "new:b");
        assert!(it.ok(replica, &["status"]).contains("failed     2:"));
    }
}

#[test]
fn a_write_of_format_6_does_not_trust_the_values_that_older_writes_may_have_reused() {
    // In the transfer, a replica of format 5 deletes the user, and inserts another with the name.
    let it = Workspace::empty();
    it.copy(source("program/tests/samples/v7-mixed"), "a");
    // This write puts the update after those two.
    it.ok("a", &["write", "DELETE FROM other"]);
    it.ok("a", &["write", "UPDATE users SET note = 'hit' WHERE name = 'bob'"]);
    it.ok("a", &["import", &source("program/tests/samples/v5-mixed.transfer")]);
    assert_eq!(it.rows("a", &["SELECT note FROM users"]), "new");
}

#[test]
fn writes_of_format_6_have_no_clock_and_no_mathematical_functions() {
    // Two insertions have failed in triggers. The same ones work as new writes.
    let it = Workspace::empty();
    it.ok("p", &["restore", &source("program/tests/samples/v6-functions.transfer"), "--replace"]);
    let failed = it.ok("p", &["failed"]);
    assert!(failed.contains("no such function: floor") && failed.contains("clock"), "{failed}");
    it.ok("p", &["retry", "--all"]);
    assert_eq!(it.rows("p", &["SELECT * FROM t, u, v"]), "1.5:now:1");
}

#[test]
fn writes_of_format_7_keep_their_times_and_random_values() {
    // The primary has moved, and a write is retried. The log has format 8.
    let it = Workspace::empty();
    it.ok("v7", &["restore", &source("program/tests/samples/v7.transfer"), "--replace"]);
    it.copy(source("program/tests/samples/v8"), "v8");
    let expected = fs::read_to_string(source("program/tests/samples/v7.rows")).unwrap();
    for replica in ["v7", "v8"] {
        assert_eq!(it.rows(replica, &["SELECT t.* FROM t, f('a')"]), expected.trim());
        assert_eq!(it.ok(replica, &["failed"]), "");
    }
}

#[test]
fn a_write_of_format_7_fails_for_the_steps_of_a_full_text_index() {
    let it = Workspace::empty();
    it.ok("p", &["restore", &source("program/tests/samples/v7-steps.transfer"), "--replace"]);
    assert!(it.ok("p", &["failed"]).contains("interrupted"));
}

#[test]
fn a_write_of_format_8_keeps_the_write_that_it_has_salvaged() {
    // It is tentative. The log has format 9.
    let it = Workspace::empty();
    it.ok("v8", &["restore", &source("program/tests/samples/v8.transfer"), "--replace"]);
    it.copy(source("program/tests/samples/v9"), "v9");
    for replica in ["v8", "v9"] {
        it.ok(replica, &["retry", "--all"]);
        assert_eq!(it.rows(replica, &["SELECT * FROM notes"]), "offline");
    }
}

#[test]
fn a_write_of_format_8_may_use_both_kinds_of_index_and_one_of_format_9_fails() {
    // All three samples have the same tentative insertion, and triggers that reach both indexes.
    let it = Workspace::empty();
    it.ok("v8", &["restore", &source("program/tests/samples/v8-indexes.transfer"), "--replace"]);
    assert_eq!(it.rows("v8", &["SELECT search.text FROM search('fox'), bare('fox')"]), "fox");
    it.ok("v9", &["restore", &source("program/tests/samples/v9.transfer"), "--replace"]);
    it.copy(source("program/tests/samples/v10"), "v10");
    for replica in ["v9", "v10"] {
        assert!(it.ok(replica, &["failed"]).contains("contentless_delete"));
    }
}

#[test]
fn an_adopted_database_with_its_format_in_its_application_id_keeps_its_user_version() {
    // Its primary has adopted the first note. The second one is tentative.
    let it = Workspace::empty();
    it.copy(source("program/tests/samples/v10-adopted"), "old");
    it.ok("new", &["restore", &source("program/tests/samples/v9-adopted.transfer"), "--replace"]);
    for replica in ["old", "new"] {
        it.write(replica, &["INSERT INTO notes (text) VALUES ('later')"]);
        assert_eq!(it.rows(replica, &["SELECT text FROM notes"]), "adopted offline later");
        for file in ["committed.db", "tentative.db"] {
            let reader = rusqlite::Connection::open(it.path(replica).join(file)).unwrap();
            assert_eq!(reader.pragma_query_value(None, "user_version", |it| it.get(0)), Ok(42));
        }
    }
}

#[test]
fn a_replica_of_format_11_and_its_backup_keep_their_horizon() {
    // A deletion from before the horizon is tentative, and another row has got its key.
    let it = Workspace::empty();
    it.copy(source("program/tests/samples/v11"), "old");
    it.ok("new", &["restore", &source("program/tests/samples/v10.transfer"), "--replace"]);
    for replica in ["old", "new"] {
        assert_eq!(it.rows(replica, &["SELECT * FROM notes"]), "1:contract");
        assert!(it.ok(replica, &["failed"]).contains("are forgotten"));
    }
}

#[test]
fn a_changed_write_in_the_log_is_noticed() {
    let it = sample();
    let mut log = fs::read(it.path("old/log.db")).unwrap();
    let at = log.windows(6).position(|bytes| bytes == b"Budget").unwrap();
    log[at] = b'F';
    fs::write(it.path("old/log.db"), log).unwrap();
    assert_eq!(it.run(&["export", "file", "--data=old"]).0, Some(3));
}

/// Makes a sealed identity look like that of a release with an earlier SQLite.
fn make_older(sealed: &mut [u8]) {
    let (content, checksum) = sealed.split_last_chunk_mut().unwrap();
    let version = rusqlite::version().as_bytes();
    let at = content.windows(version.len()).position(|it| it == version).unwrap();
    content[at] = b'2';
    *checksum = crc32c::crc32c(content).to_le_bytes();
}

fn make_replica_older(it: &Workspace, replica: &str) {
    let log = rusqlite::Connection::open(it.path(replica).join("log.db")).unwrap();
    let mut state: Vec<u8> =
        log.query_row("SELECT content FROM replica", [], |it| it.get(0)).unwrap();
    make_older(&mut state);
    log.execute("UPDATE replica SET content = ?", [state]).unwrap();
}

#[test]
fn another_sqlite_needs_no_temporary_copy_to_open_a_replica() {
    for has_pending_redo in [false, true] {
        let it = Workspace::with_writes(&["CREATE TABLE pad (a)"]);
        it.write("a", &["CREATE TABLE offline (n); INSERT INTO offline VALUES (7)"]);
        fs::write(it.path("a/synod-bayou-partial-rebuild"), "").unwrap();
        if has_pending_redo {
            it.write("p", &["INSERT INTO pad VALUES (1)"]);
            it.open("a").import(&it.open("p").export(None).unwrap()).unwrap_err();
        }
        make_replica_older(&it, "a");
        it.send("a", "p");
        for replica in ["a", "p"] {
            assert_eq!(it.rows(replica, &["SELECT n FROM offline"]), "7");
        }
    }
}

#[test]
fn another_sqlite_never_executes_old_commits() {
    let it = Workspace::new(&["a"]);
    it.reserve("p", "Board");
    it.ok("p", &["export", "old"]);
    let mut transfer = fs::read(it.path("old")).unwrap();
    let header = "synod-bayou transfer 1\n".len() + 4;
    let length = usize::from(transfer[header - 4]);
    make_older(&mut transfer[header..header + length]);
    fs::write(it.path("old"), transfer).unwrap();
    it.refuses("a", &["import", "old"], "run the same release");
    make_replica_older(&it, "p");
    assert!(it.carry("p", "a").contains("the committed database"));
}
