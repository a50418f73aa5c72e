//! Primaries that move, and that are lost and restored.

use std::fs;

use crate::workspace::{Workspace, source};

const SCHEMA: &str = "CREATE TABLE notes (id INTEGER PRIMARY KEY, text)";
const NOTES: &str = "SELECT text FROM notes";
const SORTED_NOTES: &str = "SELECT text FROM notes ORDER BY text";

fn add(text: &str) -> String {
    format!("INSERT INTO notes (text) VALUES ('{text}')")
}

/// Restores `p` from a backup that lacks some commits, which `a` has.
fn lose(commits: &[&str]) -> Workspace {
    let it = Workspace::with_writes(&[SCHEMA]);
    it.ok("p", &["backup", "nightly"]);
    it.write("p", commits);
    it.send("p", "a");
    fs::remove_dir_all(it.path("p")).unwrap();
    assert!(it.ok("p", &["restore", "nightly", "--replace"]).contains("(primary)"));
    it
}

#[test]
fn the_primary_moves_without_a_full_transfer() {
    let it = Workspace::with_writes(&[SCHEMA]);
    it.open("p").invite(&it.path("away")).unwrap();
    it.write("away", &[&add("offline")]);
    it.refuses("a", &["promote"], "may still commit");
    it.refuses("a", &["resign"], "not the primary");
    it.ok("p", &["resign"]);
    assert!(it.ok("p", &["write", &add("between")]).contains("tentative"));
    assert!(it.ok("p", &["status"]).contains("primary    none"));
    it.send("p", "a");
    assert!(it.ok("a", &["promote"]).contains("(primary)"));
    it.send("away", "a");
    let text = it.carry("a", "away");
    assert!(text.contains("the primary of away is now") && !text.contains("database"), "{text}");
    it.send("a", "p");
    it.ok("p", &["retire"]);
    assert_eq!(it.rows("away", &[NOTES, "--committed"]), "between offline");
}

#[test]
fn a_restored_primary_takes_the_commits_that_its_backup_lacks_as_they_are() {
    let it = lose(&[&add("noon")]);
    it.write("a", &["UPDATE notes SET text = 'edited' WHERE id = 1"]);
    it.ok("a", &["export", "stick"]);
    it.ok("p", &["import", "stick"]);
    it.ok("p", &["export", "stick"]);
    it.ok("a", &["import", "stick"]);
    assert_eq!(it.rows("a", &[NOTES, "--committed"]), "edited");
}

#[test]
fn revoked_commits_come_home_and_hit_no_other_row() {
    for first in [("a", "p"), ("p", "a")] {
        let it = lose(&[&add("noon"), &add("wrong"), "DELETE FROM notes WHERE id = 2"]);
        it.write("a", &[&add("offline"), "UPDATE notes SET text = 'hit' WHERE id = 1"]);
        it.write("p", &[&format!("{}; {}", add("x"), add("y"))]);
        it.ok("p", &["export", "all"]);
        it.refuses("a", &["import", "all"], "made for this replica");
        it.send(first.0, first.1);
        it.settle();
        assert_eq!(it.rows("a", &[NOTES]), "x y offline");
        assert_eq!(it.ok("a", &["failed"]).matches("lost with a primary").count(), 4);
        it.refuses("a", &["write", "DELETE FROM notes WHERE id = 1"], "read the key again");
        it.refuses("p", &["retry", "--all"], "--force");
        assert_eq!(it.rows("p", &[NOTES]), "x y offline noon wrong");
    }
}

#[test]
fn a_crash_cannot_bring_revoked_commits_back() {
    let it = lose(&[&add("1"), &add("2"), &add("3"), &add("4")]);
    it.copy("a", "before");
    it.write("p", &[&add("x")]);
    it.send("p", "a");
    fs::copy(it.path("before/tentative.db"), it.path("a/tentative.db")).unwrap();
    assert_eq!(it.rows("a", &[NOTES]), "x");
    it.settle();
}

#[test]
fn a_replica_that_has_lost_commits_only_as_data_can_take_over() {
    let it = lose(&[&add("noon")]);
    it.ok("a", &["truncate"]);
    it.write("a", &[&add("offline")]);
    it.write("p", &[&add("x")]);
    let (_server, url) = it.serve("p", &[]);
    it.refuses("a", &["sync", &url], "force the promotion");
    it.ok("a", &["promote", "--force"]);
    it.ok("a", &["sync", &url]);
    it.ok("a", &["retry", "--all"]);
    it.ok("a", &["sync", &url]);
    assert_eq!(it.rows("p", &[NOTES, "--committed"]), "noon offline x");
}

#[test]
fn a_primary_that_was_taken_for_lost_follows_its_successor() {
    let it = Workspace::with_writes(&[SCHEMA]);
    it.ok("a", &["promote", "--force"]);
    it.write("a", &[&add("new")]);
    it.write("p", &[&add("old")]);
    let (_server, url) = it.serve("p", &[]);
    it.ok("a", &["sync", &url]);
    assert!(it.ok("p", &["write", &add("later")]).contains("tentative"));
    it.ok("p", &["retire"]);
    it.ok("a", &["sync", &url]);
    assert_eq!(it.rows("a", &[NOTES, "--committed"]), "new later");
    assert!(it.ok("a", &["failed"]).contains("'old'"));
}

#[test]
fn rivals_that_follow_a_primary_with_a_fast_clock_agree_on_one_of_them() {
    let it = Workspace::with_writes(&[SCHEMA]);
    it.open("p").invite(&it.path("b")).unwrap();
    it.open("p").invite(&it.path("fast")).unwrap();
    it.open("fast").promote(1 << 50).unwrap();
    for rival in ["a", "b"] {
        it.send("fast", rival);
        it.ok(rival, &["promote", "--force"]);
        it.write(rival, &[&add(rival)]);
    }
    for (from, to) in [("a", "b"), ("b", "a"), ("a", "b")] {
        it.send(from, to);
    }
    let is_primary = |rival| it.ok(rival, &["status"]).contains("(primary)");
    assert_ne!(is_primary("a"), is_primary("b"));
    assert_eq!(it.rows("a", &[NOTES]), it.rows("b", &[NOTES]));
}

#[test]
fn a_file_for_the_new_primary_shows_the_old_one_no_copy() {
    let it = Workspace::with_writes(&[SCHEMA]);
    it.open("p").invite(&it.path("b")).unwrap();
    it.ok("a", &["promote", "--force"]);
    it.carry("b", "a");
    it.write("p", &[&add("later")]);
    it.refuses("p", &["import", "transfer"], "knows more");
}

#[test]
fn a_replica_of_an_earlier_release_follows_a_restored_primary() {
    let it = Workspace::empty();
    it.copy(source("program/tests/samples/v1"), "a");
    it.ok("p", &["restore", &source("program/tests/samples/v1.transfer"), "--replace"]);
    it.write("a", &["INSERT INTO unscheduled VALUES ('offline')"]);
    it.settle();
    assert_eq!(it.rows("p", &["SELECT * FROM unscheduled"]), "offline");
}

/// Leaves `a` and `p` with commits that the other lacks, only as data. `b` has a whole log, and
/// the offline work of `a`.
fn truncate_both() -> Workspace {
    let it = lose(&[&add("noon")]);
    it.open("a").invite(&it.path("b")).unwrap();
    it.ok("a", &["truncate"]);
    it.write("a", &[&add("offline"), "UPDATE notes SET text = 'hit' WHERE id = 1"]);
    it.send("a", "b");
    it.write("p", &[&add("x")]);
    it.ok("p", &["truncate"]);
    it
}

#[test]
fn offline_work_is_salvaged_if_both_sides_have_truncated() {
    let it = truncate_both();
    let (_server, url) = it.serve("p", &[]);
    it.refuses("a", &["sync", &url], "salvage");
    fs::rename(it.path("a"), it.path("old")).unwrap();
    it.ok("a", &["create", "--from", &url]);
    assert!(it.ok("a", &["salvage", "old"]).contains("salvaged writes: 2"));
    assert!(it.ok("a", &["salvage", "old"]).contains("salvaged writes: 0"));
    // The primary salvages and retries the same writes, and has not heard of it.
    it.ok("p", &["salvage", "old"]);
    for replica in ["a", "p"] {
        it.refuses(replica, &["retry", "--all"], "--force");
    }
    it.settle();
    assert_eq!(it.rows("a", &[NOTES]), "x offline");
    // The originals arrive after all.
    it.send("b", "p");
    it.settle();
    assert_eq!(it.rows("a", &[NOTES]), "x offline");
    let failed = it.ok("a", &["failed"]);
    assert!(failed.contains("'hit'") && !failed.contains("'offline'"), "{failed}");
}

#[test]
fn a_write_that_has_arrived_meanwhile_is_not_salvaged() {
    let it = truncate_both();
    fs::rename(it.path("a"), it.path("old")).unwrap();
    it.open("p").invite(&it.path("a")).unwrap();
    it.ok("a", &["salvage", "old"]);
    it.refuses("a", &["retry", "--all"], "--force");
    it.refuses("p", &["salvage", "b"], "synchronise");
    it.send("b", "p");
    it.settle();
    assert_eq!(it.rows("a", &[NOTES]), "x offline");
    assert!(!it.ok("a", &["failed"]).contains("'offline'"));
}

#[test]
fn a_salvaged_correction_keeps_the_place_of_its_original() {
    let it = lose(&["CREATE UNIQUE INDEX once ON notes (text)"]);
    it.open("a").invite(&it.path("b")).unwrap();
    it.write("b", &[&add("twice")]);
    it.write("a", &["SELECT 1", &add("twice")]);
    it.send("b", "a");
    let failed = it.ok("a", &["failed"]);
    it.ok("a", &["retry", failed.split(' ').next().unwrap(), &add("corrected")]);
    it.ok("a", &["truncate"]);
    it.write("p", &[&add("x")]);
    it.ok("p", &["salvage", "a"]);
    it.ok("p", &["retry", "--all"]);
    assert_eq!(it.rows("p", &[NOTES]), "x twice corrected");
}

#[test]
fn a_lost_write_that_arrives_after_its_salvaged_correction_has_no_effect() {
    let it = Workspace::with_writes(&[SCHEMA, "CREATE UNIQUE INDEX once ON notes (text)"]);
    it.ok("p", &["backup", "nightly"]);
    it.write("a", &[&add("twice")]);
    it.write("p", &[&add("twice")]);
    it.settle();
    it.open("a").invite(&it.path("b")).unwrap();
    fs::remove_dir_all(it.path("p")).unwrap();
    it.ok("p", &["restore", "nightly", "--replace"]);
    let failed = it.ok("a", &["failed"]);
    it.ok("a", &["retry", failed.split(' ').next().unwrap(), &add("corrected")]);
    it.ok("a", &["truncate"]);
    it.write("p", &[&add("x")]);
    assert!(it.ok("p", &["salvage", "a"]).contains("salvaged writes: 1"));
    it.ok("p", &["retry", "--all"]);
    it.send("b", "p");
    assert_eq!(it.rows("p", &[NOTES]), "x corrected");
}

#[test]
fn a_lost_write_does_not_run_beside_a_salvaged_retry_of_its_retry() {
    // The last retry is tentative, or it too has failed and left the log.
    for taken in [&["first", "second"][..], &["first", "second", "third"]] {
        let it = Workspace::with_writes(&[SCHEMA, "CREATE UNIQUE INDEX once ON notes (text)"]);
        it.ok("p", &["backup", "nightly"]);
        it.write("a", &[&add("first")]);
        it.open("a").invite(&it.path("b")).unwrap();
        for (text, correction) in taken.iter().zip([Some("second"), Some("third"), None]) {
            it.write("p", &[&add(text)]);
            it.settle();
            let Some(correction) = correction else { break };
            let failed = it.ok("a", &["failed"]);
            it.ok("a", &["retry", failed.split(' ').next().unwrap(), &add(correction)]);
        }
        it.ok("a", &["truncate"]);
        fs::remove_dir_all(it.path("p")).unwrap();
        it.ok("p", &["restore", "nightly", "--replace"]);
        it.write("p", &[&add("x")]);
        assert!(it.ok("p", &["salvage", "a"]).contains("salvaged writes: 1"));
        it.ok("p", &["retry", "--all"]);
        it.send("b", "p");
        assert_eq!(it.rows("p", &[NOTES]), "x third");
    }
}

#[test]
fn a_write_whose_outcome_is_forgotten_is_not_salvaged() {
    let it = truncate_both();
    fs::rename(it.path("a"), it.path("old")).unwrap();
    it.open("p").invite(&it.path("a")).unwrap();
    it.ok("a", &["salvage", "old"]);
    it.refuses("a", &["retry", "--all"], "--force");
    it.send("b", "p");
    it.write("p", &[&add("later")]);
    it.ok("p", &["truncate"]);
    // A further 100,000 commits would delete these rows.
    let forget = "DELETE FROM bayou_committed
        WHERE number < (SELECT max(number) FROM bayou_committed)";
    for file in ["p/committed.db", "p/tentative.db"] {
        rusqlite::Connection::open(it.path(file)).unwrap().execute(forget, []).unwrap();
    }
    it.send("p", "a");
    let tentative = it.rows("a", &[NOTES]);
    it.settle();
    assert_eq!(it.rows("p", &[NOTES]), "x offline later");
    assert_eq!(tentative, "x offline later");
    assert!(!it.ok("a", &["failed"]).contains("'offline'"));
}

#[test]
fn a_restore_and_its_server_warn_before_they_replace_the_primary() {
    let it = Workspace::with_writes(&[SCHEMA]);
    it.ok("p", &["backup", "nightly"]);
    let warns = |text: String| text.contains("--new-database");
    assert!(!warns(it.ok("copy", &["restore", "nightly", "--new-database"])));
    it.refuses("successor", &["restore", "nightly"], "would depose the primary");
    assert!(!it.path("successor").exists());
    assert!(warns(it.ok("successor", &["restore", "nightly", "--replace"])));
    assert!(warns(it.serve("successor", &[]).0.stop().stderr));
    assert!(!warns(it.serve("copy", &[]).0.stop().stderr));
}

#[test]
fn the_check_of_a_restored_primary_warns_and_writes_nothing() {
    let it = Workspace::with_writes(&[SCHEMA]);
    let restored = "what? #1 %41";
    it.ok("p", &["backup", "nightly"]);
    it.ok(restored, &["restore", "nightly", "--replace"]);
    let warns = |replica| it.ok(replica, &["config", "check", "--"]).contains("--new-database");
    let files = || {
        let paths = it.path(restored).read_dir().unwrap().map(|file| file.unwrap().path());
        Vec::from_iter(paths.map(|path| (path.metadata().unwrap().modified().unwrap(), path)))
    };
    let before = files();
    assert!(warns(restored));
    assert_eq!(files(), before);
    assert!(!warns("p"));
    let _server = it.serve(restored, &[]);
    assert!(warns(restored));
    it.write(restored, &["CREATE TABLE later (id)"]);
    assert!(!warns(restored));
}

/// Returns the live primary `b`. The replica `a` follows a lost one, whose clock was fast.
fn lose_rival_with_fast_clock() -> Workspace {
    let it = Workspace::with_writes(&[SCHEMA]);
    it.open("p").invite(&it.path("b")).unwrap();
    it.open("p").invite(&it.path("fast")).unwrap();
    it.open("fast").promote(1 << 50).unwrap();
    it.write("fast", &[&add("lost")]);
    it.send("fast", "a");
    it.write("a", &[&add("offline")]);
    it.ok("b", &["promote", "--force"]);
    it.write("b", &[&add("live")]);
    it
}

#[test]
fn a_lost_primary_that_wins_by_its_clock_loses_no_write() {
    for (one, other) in [("a", "b"), ("b", "a")] {
        let it = lose_rival_with_fast_clock();
        let notices = [it.carry(one, other), it.carry(other, one)].concat();
        assert!(notices.contains("the primary of b is now"), "{notices}");
        for replica in ["a", "b"] {
            assert!(it.ok(replica, &["failed"]).contains("'live'"));
        }
        it.ok("b", &["promote", "--force"]);
        it.ok("b", &["retry", "--all"]);
        it.send("b", "a");
        assert_eq!(it.rows("a", &[SORTED_NOTES, "--committed"]), "live lost offline");
    }
}

#[test]
fn a_primary_with_a_truncated_log_replaces_a_rival_that_it_has_met_whatever_the_clocks_show() {
    let it = lose_rival_with_fast_clock();
    it.ok("b", &["truncate"]);
    it.refuses("b", &["promote", "--force"], "the primary already");
    let (_server, url) = it.serve("a", &[]);
    it.refuses("b", &["sync", &url], "force the promotion");
    it.refuses("b", &["promote"], "the primary already");
    it.ok("b", &["promote", "--force"]);
    it.ok("b", &["sync", &url]);
    it.ok("b", &["retry", "--all"]);
    it.ok("b", &["sync", &url]);
    assert_eq!(it.rows("a", &[SORTED_NOTES, "--committed"]), "live lost offline");
    it.refuses("b", &["promote", "--force"], "the primary already");
}

#[test]
fn a_follower_with_a_truncated_log_replaces_a_primary_with_a_fast_clock() {
    let it = lose_rival_with_fast_clock();
    it.open("b").invite(&it.path("c")).unwrap();
    it.ok("c", &["truncate"]);
    let (_server, url) = it.serve("a", &[]);
    it.refuses("c", &["sync", &url], "force the promotion");
    it.ok("c", &["promote", "--force"]);
    it.ok("c", &["sync", &url]);
    assert_eq!(it.rows("a", &[SORTED_NOTES, "--committed"]), "live offline");
    assert!(it.ok("a", &["failed"]).contains("'lost'"));
}

#[test]
fn an_absurd_term_in_a_header_does_not_spoil_a_promotion() {
    let it = Workspace::with_writes(&[SCHEMA]);
    it.open("p").invite(&it.path("absurd")).unwrap().promote((1 << 61) - 2).unwrap();
    it.ok("absurd", &["export", "--summary", "header"]);
    it.ok("a", &["import", "header"]);
    it.send("p", "a");
    it.ok("a", &["promote", "--force"]);
    it.write("a", &[&add("new")]);
    it.send("a", "p");
    assert_eq!(it.rows("p", &[NOTES, "--committed"]), "new");
}

#[test]
fn a_kept_met_term_lets_a_primary_take_a_new_term() {
    let it = Workspace::with_writes(&[SCHEMA]);
    it.refuses("p", &["promote", "--force"], "the primary already");
    std::fs::write(it.path("p/met-term"), "4102444800000\n").unwrap();
    it.ok("p", &["promote", "--force"]);
    it.refuses("p", &["promote", "--force"], "the primary already");
}

#[test]
fn a_damaged_met_term_stops_a_promotion_before_it_changes_anything() {
    let it = Workspace::with_writes(&[SCHEMA]);
    let before = it.open("p").status().unwrap()["replica"].clone();
    for content in [&b"text"[..], b"\xff", u64::MAX.to_string().as_bytes()] {
        std::fs::write(it.path("p/met-term"), content).unwrap();
        it.refuses("p", &["promote", "--force"], "delete it");
        assert_eq!(it.open("p").status().unwrap()["replica"], before);
    }
}

#[test]
fn a_repository_refuses_another_cluster() {
    let it = Workspace::with_writes(&[SCHEMA]);
    it.ok("other", &["create"]);
    let [own, other] = ["p", "other"].map(|name| format!("--data {}", it.path(name).display()));
    testkit::check_repository_refuses(env!("CARGO_BIN_EXE_synod-bayou"), &own, &other);
}
