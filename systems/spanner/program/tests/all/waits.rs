//! Statements that wait for locks, or for their client.

use std::time::{Duration, Instant};

use testkit::{Cluster, wait_for};

use crate::client::{Client, cancel, gauge};
use crate::cluster;

pub fn wait_for_waits(cluster: &Cluster, count: u64) {
    wait_for("the waits", || (gauge(cluster.base_port(), "lock_waits") == count).then_some(()));
}

/// Expects 57014, or 40003 if the disk has taken longer for the abort than a client waits.
/// Returns whether it was 57014.
#[track_caller]
fn expect_cancellation(client: &mut Client, began: Instant) -> bool {
    let end = client.responses();
    let is_late = began.elapsed() >= Duration::from_secs(3);
    assert!(end.contains("E:57014") || (is_late && end.contains("E:40003")), "{end}");
    end.contains("E:57014")
}

#[test]
fn a_commit_that_waits_ends_with_a_timeout_a_cancel_or_its_client() {
    let cluster = cluster(1, &[]);
    let address = cluster.endpoint(0);
    let mut holder = Client::new(&address);
    holder.rows("CREATE TABLE t (id int)");
    holder.rows("BEGIN; SELECT * FROM t FOR SHARE");
    let commits: [fn(&mut Client) -> &mut Client; 3] = [
        |it| it.query("INSERT INTO t VALUES (1)"),
        |it| it.query("BEGIN; INSERT INTO t VALUES (1); COMMIT"),
        |it| it.extended("INSERT INTO t VALUES (1)").send(b'H', "").send(b'S', ""),
    ];
    let mut has_cancelled = false;
    let mut has_timed_out = false;
    for commit in commits {
        let mut client = Client::new(&address);
        commit(&mut client).flush();
        wait_for_waits(&cluster, 1);
        let began = Instant::now();
        cancel(&address, client.key.unwrap());
        has_cancelled |= expect_cancellation(&mut client, began);

        assert_eq!(client.query("SET statement_timeout = 100").responses(), "C:SET Z:I");
        has_timed_out |= expect_cancellation(commit(&mut client), Instant::now());
        wait_for_waits(&cluster, 0);

        let mut leaving = Client::new(&address);
        commit(&mut leaving).flush();
        wait_for_waits(&cluster, 1);
        drop(leaving);
        wait_for_waits(&cluster, 0);
    }
    assert!(has_cancelled && has_timed_out, "No abort is confirmed in time.");
    assert_eq!(holder.rows("ROLLBACK; SELECT count(*) FROM t"), "0");
}

#[test]
fn a_client_that_does_not_read_loses_its_locks_at_the_timeout() {
    let cluster = cluster(1, &[]);
    let [mut deaf, mut other] = [(); 2].map(|()| Client::new(&cluster.endpoint(0)));
    deaf.rows("CREATE TABLE t (id int)");
    deaf.rows("BEGIN; SELECT * FROM t FOR SHARE; SET statement_timeout = 1000");
    deaf.query("SELECT repeat('x', 50000) FROM generate_series(1, 1000)").flush();
    assert_eq!(other.rows("INSERT INTO t VALUES (1) RETURNING id"), "1");
}

#[test]
fn nextval_waits_for_the_restart_of_another_transaction_and_never_for_its_own() {
    let cluster = cluster(1, &[]);
    let [mut loader, mut other] = [(); 2].map(|()| Client::new(&cluster.endpoint(0)));
    let insert = "INSERT INTO t DEFAULT VALUES RETURNING id";
    loader.rows("CREATE TABLE t (id serial)");
    assert_eq!(loader.rows(&format!("BEGIN; TRUNCATE t RESTART IDENTITY; {insert}")), "1");
    other.query(&format!("BEGIN; {insert}; COMMIT")).flush();
    wait_for_waits(&cluster, 1);
    loader.rows("COMMIT");
    assert!(other.responses().ends_with("D:2 C:INSERT_0_1 C:COMMIT Z:I"));

    loader.rows("BEGIN; SAVEPOINT p; TRUNCATE t RESTART IDENTITY; ROLLBACK TO p");
    assert_eq!(loader.rows(&format!("{insert}; ROLLBACK")), "3");

    loader.rows("CREATE TABLE a (id serial PRIMARY KEY); CREATE TABLE b (id serial PRIMARY KEY)");
    loader.rows("BEGIN; INSERT INTO a SELECT FROM generate_series(1, 3000)");
    loader.rows("INSERT INTO b DEFAULT VALUES; SELECT nextval('t_id_seq')");
    assert_eq!(loader.rows("INSERT INTO a DEFAULT VALUES RETURNING id; COMMIT"), "3001");
}

#[test]
fn a_transaction_reads_the_catalog_while_a_change_of_it_waits_for_that_transaction() {
    let cluster = cluster(1, &[]);
    let [mut holder, mut migrator] = [(); 2].map(|()| Client::new(&cluster.endpoint(0)));
    holder.rows("CREATE TABLE near (v text); CREATE TABLE t (id int PRIMARY KEY)");
    holder.rows("CREATE TABLE far (n int); ALTER TABLE t SPLIT AT VALUES (0)");
    // The large change has prepared a piece in the catalog's range, so it must give way.
    for rows in [0, 3] {
        holder.rows("BEGIN; SELECT FROM far FOR SHARE");
        migrator.rows(&format!(
            "BEGIN; ALTER TABLE t ADD v{rows} int; INSERT INTO far VALUES (1);
             INSERT INTO near SELECT repeat('x', 200000) FROM generate_series(1, {rows})"
        ));
        migrator.query("COMMIT").flush();
        wait_for_waits(&cluster, 1);
        if rows == 0 {
            // A session without locks wounds nobody, and need not wait either.
            Client::new(&cluster.endpoint(0)).rows("SELECT count(*) FROM pg_class");
        }
        assert_eq!(holder.rows("SELECT count(*) FROM pg_class WHERE relname = 't'; COMMIT"), "1");
        let end = migrator.responses();
        assert!(end == "E:40001 Z:I" || (rows == 0 && end == "C:COMMIT Z:I"), "{end}");
    }
}

#[test]
fn a_write_waits_for_a_transaction_that_would_discard_it() {
    let cluster = cluster(1, &[]);
    let [mut loader, mut writer] = [(); 2].map(|()| Client::new(&cluster.endpoint(0)));
    loader.rows("CREATE TABLE t (id int PRIMARY KEY); ALTER TABLE t SPLIT AT VALUES (5)");
    for change in [
        "TRUNCATE t",
        "DROP TABLE t; CREATE TABLE t (id int)",
        "ALTER TABLE t RENAME TO old; CREATE TABLE t (id int)",
        "ALTER TABLE t DROP id, ADD id int",
    ] {
        loader.rows(&format!("BEGIN; {change}"));
        writer.query("INSERT INTO t VALUES (7)").flush();
        wait_for_waits(&cluster, 1);
        loader.rows("COMMIT");
        assert_eq!(writer.responses(), "C:INSERT_0_1 Z:I", "{change}");
        assert_eq!(writer.rows("DELETE FROM t RETURNING id"), "7", "{change}");
        wait_for_waits(&cluster, 0);
    }
}

#[test]
fn a_build_in_batches_does_not_wait_for_one_that_its_transaction_has_rolled_back() {
    let cluster = cluster(1, &["--max-transaction-bytes", "1000000"]);
    let mut client = Client::new(&cluster.endpoint(0));
    // The estimate for these long keys is above the megabyte from which batches begin.
    client.rows("CREATE TABLE t (k text PRIMARY KEY, v int)");
    client.rows("INSERT INTO t SELECT repeat('k', 2000) || i, i FROM generate_series(1, 200) i");
    client
        .rows("BEGIN; SAVEPOINT s; CREATE INDEX ON t (v); ROLLBACK TO s; SET lock_timeout = '5s'");
    assert_eq!(client.query("CREATE INDEX ON t (v)").responses(), "C:CREATE_INDEX Z:T");
    assert_eq!(client.rows("COMMIT; SELECT count(*) FROM t WHERE v BETWEEN 3 AND 5"), "3");
}

#[test]
fn a_definition_waits_only_for_those_of_the_same_objects() {
    let cluster = cluster(1, &[]);
    let [mut holder, mut other] = [(); 2].map(|()| Client::new(&cluster.endpoint(0)));
    holder.rows("CREATE TABLE t (n int); CREATE TABLE u (n int); CREATE SEQUENCE s");
    for level in ["READ COMMITTED", "SERIALIZABLE"] {
        let begin = format!("BEGIN ISOLATION LEVEL {level}");
        holder.rows(&format!("{begin}; CREATE TEMP TABLE own (n int) ON COMMIT DROP"));
        holder.rows("ALTER TABLE t ADD a int; CREATE TABLE new (n int DEFAULT nextval('s'))");
        other.rows("CREATE TEMP TABLE own (n int); CREATE INDEX ON u (n); DROP TABLE own");
        other.query(&format!("{begin}; ALTER TABLE t DROP a; DROP TABLE new; COMMIT")).flush();
        wait_for_waits(&cluster, 1);
        holder.rows("COMMIT");
        assert!(other.responses().ends_with("C:DROP_TABLE C:COMMIT Z:I"));
    }
    // Only its result shows that this definition needs the sequence.
    holder.rows("BEGIN; DROP SEQUENCE s");
    other.query("BEGIN; CREATE TABLE new (n int DEFAULT nextval('s'))").flush();
    wait_for_waits(&cluster, 1);
    holder.rows("COMMIT");
    assert_eq!(other.responses(), "C:BEGIN E:42P01 Z:E");
}

#[test]
fn an_older_definition_waits_for_its_turn_to_commit() {
    let cluster = cluster(1, &[]);
    let [mut older, mut younger, mut observer] =
        [(); 3].map(|()| Client::new(&cluster.endpoint(0)));
    older.rows("BEGIN; CREATE TEMP TABLE own (n int)");
    younger.rows("BEGIN; CREATE TABLE t (n int); SELECT count(*) FROM pg_class");
    let began = Instant::now();
    older.query("COMMIT").flush();
    let commits = "SELECT count(*) FROM pg_stat_activity WHERE query = 'COMMIT'";
    wait_for("the commit", || (observer.rows(commits) == "1").then_some(()));
    let end = younger.query("COMMIT").responses();
    // After a second, the older one wounds it.
    assert!(end == "C:COMMIT Z:I" || began.elapsed() >= Duration::from_secs(1), "{end}");
    assert_eq!(older.responses(), "C:COMMIT Z:I");
}

#[test]
fn a_definition_lets_the_writer_that_it_waits_for_commit_its_own() {
    let cluster = cluster(1, &[]);
    let [mut writer, mut other] = [(); 2].map(|()| Client::new(&cluster.endpoint(0)));
    writer.rows("CREATE TABLE t (n int); INSERT INTO t VALUES (1)");
    other.rows("SET default_transaction_isolation = 'read committed'");
    let temporary = "CREATE TEMP TABLE own (n int) ON COMMIT DROP";
    for (work, definition, tag) in [
        (format!("{temporary}; UPDATE t SET n = 2"), "ALTER TABLE t ADD a int", "ALTER_TABLE"),
        (format!("UPDATE t SET n = 3; {temporary}"), "COMMENT ON TABLE t IS 'x'", "COMMENT"),
        (format!("{temporary}; DO 'BEGIN DELETE FROM t; END'"), "TRUNCATE t", "TRUNCATE_TABLE"),
    ] {
        writer.rows(&format!("BEGIN ISOLATION LEVEL READ COMMITTED; {work}"));
        other.query(definition).flush();
        wait_for_waits(&cluster, 1);
        assert_eq!(writer.query("COMMIT").responses(), "C:COMMIT Z:I");
        assert_eq!(other.responses(), format!("C:{tag} Z:I"));
    }
}

#[test]
fn a_deadlock_through_the_step_of_a_sequence_ends() {
    let cluster = cluster(1, &[]);
    let [mut older, mut younger] = [(); 2].map(|()| Client::new(&cluster.endpoint(0)));
    older.rows("CREATE TABLE t (id serial)");
    older.rows("BEGIN ISOLATION LEVEL SERIALIZABLE; TRUNCATE t RESTART IDENTITY");
    younger.rows("BEGIN ISOLATION LEVEL READ COMMITTED; CREATE TABLE u (n int)");
    older.query("CREATE TABLE u (n int); COMMIT").flush();
    wait_for_waits(&cluster, 1);
    younger.query("INSERT INTO t DEFAULT VALUES; COMMIT").flush();
    assert_eq!(older.responses(), "E:40P01 Z:E");
    assert_eq!(younger.responses(), "C:INSERT_0_1 C:COMMIT Z:I");
}

#[test]
fn an_update_of_one_key_that_has_waited_skips_a_new_row_with_that_key() {
    let cluster = cluster(1, &["--postgres"]);
    let [mut holder, mut waiter] = [(); 2].map(|()| Client::new(&cluster.endpoint(0)));
    holder.rows("CREATE TABLE t (k int PRIMARY KEY, v int); INSERT INTO t VALUES (1, 0)");
    let replacement = "DELETE FROM t WHERE k = 1; INSERT INTO t VALUES (1, 0)";
    for (change, statement, outcome) in [
        (replacement, "UPDATE t SET v = v + 1 WHERE k = 1", "C:UPDATE_0"),
        (replacement, "SELECT FROM t WHERE k = 1 FOR UPDATE", "C:SELECT_0"),
        ("UPDATE t SET v = 5", "UPDATE t SET v = v + 1 WHERE k = 1", "C:UPDATE_1"),
    ] {
        holder.rows(&format!("BEGIN; {change}"));
        waiter.query(statement).flush();
        wait_for_waits(&cluster, 1);
        holder.rows("COMMIT");
        let responses = waiter.responses();
        assert!(responses.contains(outcome), "{change}; {statement}: {responses}");
        wait_for_waits(&cluster, 0);
    }
    // A row that is replaced before a statement begins is an ordinary one.
    holder.rows(replacement);
    assert_eq!(waiter.rows("UPDATE t SET v = v + 1 WHERE k = 1 RETURNING v"), "1");
}
