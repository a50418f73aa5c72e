//! Replicas that meet, retire, lose files and are copied.

use std::fs;

use crate::workspace::{Workspace, source};

const MEETINGS: &str = "SELECT * FROM meetings";

#[test]
fn a_reservation_moves_until_it_is_committed() {
    let it = Workspace::new(&["a", "b"]);
    let (budget, design) = (it.reserve("a", "Budget"), it.reserve("b", "Design"));
    it.carry("a", "b");
    assert_eq!(it.rows("b", &[MEETINGS]), "10:Budget 11:Design");
    assert_eq!(it.rows("b", &[MEETINGS, "--committed"]), "");
    assert!(it.ok("b", &["status", &design]).ends_with("tentative: merged by alternative 1"));
    assert!(it.ok("p", &["status", &design]).contains("unknown"));
    it.reserve("p", "Board");
    it.carry("b", "p");
    assert_eq!(it.carry("p", "b"), "received 1 write and 2 commit notices");
    it.carry("b", "a");
    assert_eq!(it.rows("a", &[MEETINGS, "--committed"]), "10:Board 11:Budget");
    assert_eq!(it.rows("a", &["SELECT * FROM unscheduled"]), "Design");
    assert!(it.ok("a", &["status", &budget]).ends_with("commit 5: merged by alternative 1"));
}

#[test]
fn a_full_transfer_keeps_tentative_writes() {
    let it = Workspace::new(&["a"]);
    it.reserve("a", "Budget");
    it.carry("a", "p");
    it.reserve("a", "Design");
    it.ok("p", &["truncate"]);
    assert!(it.carry("p", "a").contains("the committed database"));
    assert_eq!(it.rows("a", &[MEETINGS]), "10:Budget 11:Design");
    assert_eq!(it.rows("a", &["SELECT * FROM unscheduled"]), "");
}

#[test]
fn a_retired_replica_leaves_the_vector() {
    let it = Workspace::new(&["a", "b"]);
    it.reserve("a", "Budget");
    it.ok("a", &["export", "old"]);
    it.ok("a", &["retire"]);
    it.refuses("a", &["write", "DELETE FROM meetings"], "has retired");
    it.refuses("p", &["retire"], "cannot retire");
    it.carry("a", "b");
    it.ok("b", &["import", "old"]);
    assert!(it.ok("b", &["status"]).ends_with("vector     3@r0 3@r0.3"));
    assert_eq!(it.rows("b", &[MEETINGS]), "10:Budget");
}

#[test]
fn sessions_are_refused_by_replicas_that_lag() {
    let it = Workspace::new(&["a", "b"]);
    let write = "INSERT INTO unscheduled VALUES ('x')";
    it.ok("a", &["write", write, "--session=writer"]);
    it.ok("a", &["read", MEETINGS, "--session=reader"]);
    it.ok("a", &["write", write, "--session=lax", "--guarantees=monotonic-reads"]);
    it.refuses("b", &["read", MEETINGS, "--session=writer"], "read-your-writes");
    it.refuses("b", &["write", write, "--session=writer"], "monotonic-writes");
    it.refuses("b", &["read", MEETINGS, "--session=reader"], "monotonic-reads");
    it.refuses("b", &["write", write, "--session=reader"], "writes-follow-reads");
    it.ok("b", &["read", MEETINGS, "--session=lax"]);
    it.carry("a", "b");
    it.ok("b", &["write", write, "--session=reader"]);
    it.refuses("b", &["read", MEETINGS, "--committed", "--session=writer"], "read-your-writes");
    it.ok("b", &["read", MEETINGS, "--session=writer"]);
}

#[test]
fn copies_and_strangers_are_refused() {
    let it = Workspace::new(&["a", "b"]);
    it.copy("a", "twin");
    it.reserve("a", "Budget");
    it.reserve("twin", "Design");
    it.carry("a", "p");
    it.ok("twin", &["export", "forked"]);
    it.refuses("p", &["import", "forked"], "two copies of the replica r0.2");
    it.reserve("p", "Board");
    it.carry("p", "a");
    it.refuses("b", &["import", "transfer"], "knows more");
    it.ok("stranger", &["create"]);
    it.refuses("stranger", &["import", "transfer"], "different databases");
    it.refuses("stranger", &["create"], "not empty");
}

#[test]
fn the_write_of_an_older_copy_is_not_taken_for_a_duplicate() {
    let it = Workspace::new(&["a", "b"]);
    it.copy("a", "old");
    it.reserve("old", "Design");
    it.ok("old", &["export", "forked"]);
    it.reserve("a", "Budget");
    it.ok("a", &["export", "early"]);
    it.reserve("a", "Board");
    for receiver in ["b", "p"] {
        it.carry("a", receiver);
        it.ok(receiver, &["import", "early"]);
        it.refuses(receiver, &["import", "forked"], "two copies of the replica r0.2");
    }
}

#[test]
fn the_commit_of_another_copys_write_is_not_taken_for_damage() {
    let it = Workspace::new(&["a", "b"]);
    it.copy("a", "twin");
    it.carry("p", "twin");
    it.reserve("twin", "Design");
    it.carry("twin", "b");
    it.reserve("a", "Budget");
    it.carry("a", "p");
    it.ok("p", &["export", "all"]);
    it.refuses("b", &["import", "all"], "two copies of the replica r0.2");
}

/// Lets `a` and its copy `twin` each make a write and retire. `b` has the writes of `a`.
fn retire_both_copies() -> Workspace {
    let it = Workspace::new(&["a", "b"]);
    it.copy("a", "twin");
    for (replica, title) in [("a", "Budget"), ("twin", "Design")] {
        it.reserve(replica, title);
        it.ok(replica, &["retire"]);
    }
    it.carry("a", "b");
    it
}

#[test]
fn the_last_file_of_a_retired_copy_is_refused() {
    let it = retire_both_copies();
    it.carry("a", "p");
    it.ok("p", &["truncate"]);
    it.ok("twin", &["export", "all"]);
    for receiver in ["b", "p"] {
        it.ok(receiver, &["export", "summary", "--summary"]);
        it.ok("twin", &["export", "last", "--for=summary"]);
        for file in ["last", "all"] {
            it.refuses(receiver, &["import", file], "two copies of the replica r0.2");
        }
        assert_eq!(it.carry("a", receiver), "received 0 writes and 0 commit notices");
    }
    assert!(it.ok("twin", &["stranded", "p"]).contains("Design"));
}

#[test]
fn the_last_synchronisation_of_a_retired_copy_is_refused() {
    let it = retire_both_copies();
    let (_server, url) = it.serve("b", &[]);
    it.refuses("twin", &["sync", &url], "two copies of the replica r0.2");
    it.ok("a", &["sync", &url]);
}

/// Commits so much that a transfer has a second batch.
fn fill_a_batch(it: &Workspace) {
    fs::write(it.path("large.sql"), format!("SELECT '{}'", "x".repeat(530_000))).unwrap();
    it.ok("p", &["write", "--file=large.sql"]);
    it.ok("p", &["write", "--file=large.sql"]);
    it.reserve("p", "Last");
}

#[test]
fn the_first_batch_of_a_file_does_not_commit_the_write_of_another_copy() {
    let it = Workspace::new(&["a", "b"]);
    it.copy("a", "twin");
    it.reserve("twin", "Design");
    it.reserve("twin", "Review");
    it.carry("twin", "b");
    it.reserve("a", "Budget");
    it.carry("a", "p");
    fill_a_batch(&it);
    it.ok("p", &["export", "all"]);
    it.refuses("b", &["import", "all"], "two copies");
    assert_eq!(it.rows("b", &[MEETINGS, "--committed"]), "");
}

#[test]
fn a_notice_in_the_first_batch_does_not_commit_the_write_of_another_copy() {
    for (ahead, behind) in [("twin", "a"), ("a", "twin")] {
        let it = Workspace::new(&["a", "b"]);
        it.copy("a", "twin");
        it.reserve(behind, "Budget");
        it.reserve(ahead, "Design");
        it.reserve(ahead, "Review");
        it.carry("twin", "b");
        it.carry("a", "p");
        fill_a_batch(&it);
        it.ok("b", &["export", "summary", "--summary"]);
        it.ok("p", &["export", "transfer", "--for=summary"]);
        it.refuses("b", &["import", "transfer"], "two copies");
        assert_eq!(it.rows("b", &[MEETINGS, "--committed"]), "", "{ahead} is ahead");
    }
}

#[test]
fn a_file_for_another_replica_does_not_continue_the_commits_of_another_primary() {
    let it = Workspace::new(&["a", "b"]);
    it.reserve("a", "Budget");
    it.reserve("b", "Design");
    it.copy("p", "old");
    // The two primaries commit the same writes in different orders.
    for (from, to) in [("a", "p"), ("b", "p"), ("b", "old"), ("a", "old"), ("old", "b")] {
        it.carry(from, to);
    }
    it.carry("p", "a");
    fill_a_batch(&it);
    it.carry("p", "a");
    let before = it.ok("b", &["status"]);
    it.refuses("b", &["import", "transfer"], "two copies");
    assert_eq!(it.ok("b", &["status"]), before);
}

#[test]
fn an_export_for_a_replica_with_more_commits_of_another_primary_ends() {
    let it = Workspace::new(&["a", "b"]);
    it.copy("p", "old");
    it.reserve("old", "Design");
    it.reserve("old", "Review");
    it.carry("old", "b");
    it.reserve("a", "Budget");
    it.carry("a", "p");
    it.carry("p", "a");
    it.ok("b", &["export", "summary", "--summary"]);
    it.refuses("a", &["export", "transfer", "--for=summary"], "two copies of the replica r0 ");
}

#[test]
fn a_snapshot_does_not_join_a_later_write_of_another_copy() {
    let it = Workspace::new(&["a", "b"]);
    it.copy("a", "twin");
    it.reserve("a", "Budget");
    it.carry("a", "p");
    it.carry("b", "twin");
    it.reserve("twin", "Design");
    it.carry("twin", "b");
    it.ok("p", &["truncate"]);
    it.ok("p", &["export", "all"]);
    it.refuses("b", &["import", "all"], "two copies of the replica r0.2");
}

#[test]
fn a_snapshot_does_not_replace_a_write_by_another_with_its_name() {
    let it = Workspace::new(&["a", "b"]);
    it.reserve("a", "Shared");
    it.copy("a", "old");
    it.reserve("old", "Design");
    it.carry("old", "b");
    it.reserve("a", "Budget");
    it.reserve("a", "Board");
    it.carry("a", "p");
    it.ok("p", &["truncate"]);
    // The digests pass through a replica that never had the commits in its log.
    it.carry("p", "a");
    it.ok("a", &["export", "all"]);
    it.refuses("b", &["import", "all"], "two copies of the replica r0.2");
    assert_eq!(it.rows("b", &[MEETINGS]), "10:Shared 11:Design");

    let stranded: serde_json::Value = it.ok("b", &["stranded", "a", "--json"]).parse().unwrap();
    assert_eq!(stranded["certain"], true);
    fs::write(it.path("again.json"), stranded["content"].to_string()).unwrap();
    it.ok("a", &["write", "--file=again.json"]);
    assert_eq!(it.rows("a", &["SELECT * FROM unscheduled"]), "Board Design");
}

#[test]
fn an_older_primary_that_has_run_ahead_replaces_no_commit() {
    let it = Workspace::new(&["a"]);
    it.copy("p", "old");
    it.reserve("p", "Board");
    it.carry("p", "a");
    it.reserve("old", "Budget");
    it.reserve("old", "Design");
    it.ok("old", &["truncate", "--keep=0"]);
    it.reserve("old", "Lunch");
    it.ok("old", &["export", "all"]);
    it.refuses("a", &["import", "all"], "two copies of the replica r0 ");
    assert_eq!(it.rows("a", &[MEETINGS, "--committed"]), "10:Board");

    it.ok("a", &["export", "summary", "--summary"]);
    it.refuses("old", &["import", "summary"], "outdated copy");
    it.refuses("old", &["truncate"], "outdated copy");
    let stranded = it.ok("old", &["stranded", "a"]);
    assert!(stranded.contains("Lunch") && stranded.contains("left the log: 2"), "{stranded}");
}

#[test]
fn the_true_primary_resumes_after_a_replica_of_its_copy_has_stopped_it() {
    let it = Workspace::new(&["a"]);
    it.copy("p", "old");
    it.reserve("old", "Design");
    it.carry("old", "a");
    it.reserve("p", "Board");
    it.reserve("p", "Budget");
    it.ok("a", &["export", "summary", "--summary"]);
    it.refuses("p", &["import", "summary"], "delete the file `superseded`");
    assert!(it.ok("a", &["stranded", "p"]).contains("Design"));

    fs::remove_file(it.path("p/superseded")).unwrap();
    it.reserve("p", "Design");
    assert_eq!(it.rows("p", &[MEETINGS, "--committed"]), "10:Board 11:Budget");
    assert_eq!(it.rows("p", &["SELECT * FROM unscheduled"]), "Design");
}

#[test]
fn a_backup_founds_a_new_database() {
    let it = Workspace::new(&["a"]);
    it.reserve("a", "Budget");
    it.ok("a", &["truncate"]);
    it.ok("a", &["backup", "backup"]);
    it.refuses("a", &["export", "backup", "--summary"], "is a backup");
    it.refuses("p", &["invite", "backup"], "is a backup");
    it.refuses("a", &["backup", "backup"], "--replace");
    it.ok("a", &["backup", "backup", "--replace"]);
    let bytes = fs::read(it.path("backup")).unwrap();
    fs::write(it.path("cut"), &bytes[..bytes.len() - 20]).unwrap();
    it.refuses("new", &["restore", "cut", "--replace"], "ends early");
    it.refuses("new", &["restore", "cut", "--check"], "ends early");
    assert!(it.ok("new", &["restore", "backup", "--check"]).contains("intact"));
    assert!(it.ok("new", &["restore", "backup", "--new-database"]).contains("(primary)"));
    it.reserve("new", "Design");
    assert_eq!(it.rows("new", &[MEETINGS, "--committed"]), "10:Budget 11:Design");
    it.refuses("new", &["backup", "backup", "--replace"], "no transfer of this database");
    it.refuses("new", &["import", "backup"], "different databases");
}

#[test]
fn the_log_restores_databases_that_have_lost_writes() {
    let it = Workspace::new(&["a"]);
    it.copy("a", "before");
    it.reserve("p", "Board");
    it.reserve("a", "Budget");
    it.carry("p", "a");
    for file in ["committed.db", "tentative.db"] {
        fs::copy(it.path("before").join(file), it.path("a").join(file)).unwrap();
        assert_eq!(it.rows("a", &[MEETINGS]), "10:Board 11:Budget");
        assert_eq!(it.rows("a", &[MEETINGS, "--committed"]), "10:Board");
    }
    it.ok("a", &["truncate"]);
    fs::remove_file(it.path("a/committed.db")).unwrap();
    assert_eq!(it.run(&["status", "--data=a"]).0, Some(3));
}

#[test]
fn old_leftovers_of_killed_processes_are_removed() {
    let it = Workspace::new(&[]);
    let names = [
        "p/synod-bayou-partial-restore",
        "p/synod-bayou-partial-image",
        "p/synod-bayou-partial-in-use",
    ];
    it.copy("p", "copy");
    fs::rename(it.path("copy"), it.path(names[0])).unwrap();
    names[1..].iter().for_each(|name| fs::write(it.path(name), "").unwrap());
    for name in &names[..2] {
        fs::File::open(it.path(name)).unwrap().set_modified(std::time::UNIX_EPOCH).unwrap();
    }
    it.ok("p", &["status"]);
    assert_eq!(names.map(|name| it.path(name).exists()), [false, false, true]);
}

#[test]
fn files_of_other_programs_stay_as_they_are() {
    let it = Workspace::new(&[]);
    let report = fs::File::create(it.path("p/partial-report")).unwrap();
    report.set_modified(std::time::UNIX_EPOCH).unwrap();
    it.ok("p", &["status"]);
    assert!(it.path("p/partial-report").exists());
    let other = rusqlite::Connection::open(it.path("log.db")).unwrap();
    other.execute_batch("CREATE TABLE events (text)").unwrap();
    let before = fs::read(it.path("log.db")).unwrap();
    assert!(it.run(&["status", "--data=."]).1.contains("belongs to no replica"));
    assert!(fs::read(it.path("log.db")).unwrap() == before);
}

#[test]
fn replicas_converge_although_processes_are_killed() {
    let (code, text) = Workspace::empty().run(&["chaos", "--meetings=40", "--json"]);
    assert_eq!(code, Some(0), "{text}");
    let report: serde_json::Value = text.parse().unwrap();
    assert!(report["kills"].as_u64() > Some(0), "{text}");
}

#[test]
fn the_stories_have_their_effects() {
    for (story, ending) in [("meeting-room", "m1@10h m2@11h"), ("no-undo", "know the same writes")]
    {
        let (code, text) = Workspace::empty().run(&["story", &format!("bayou/{story}")]);
        let story = source(&format!("stories/{story}.story"));
        assert_eq!(code, Some(0), "{text}");
        assert!(fs::read_to_string(story).unwrap().contains(ending));
    }
}
