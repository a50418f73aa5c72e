//! What operators use: the console, changes of the members, and backups.

use std::fs;

use testkit::{Running, free_ports, request_json, wait_for};

use crate::client::{Client, gauge, get, wait_until_ready};
use crate::{PROGRAM, cluster, expect_output, run};

#[test]
fn the_console_shows_ranges_and_waits_with_names_as_text() {
    let cluster = cluster(1, &[]);
    let [mut holder, mut waiter] = [(); 2].map(|()| Client::new(&cluster.endpoint(0)));
    holder.rows(r#"CREATE TABLE "<b>" (id int PRIMARY KEY); INSERT INTO "<b>" VALUES (1)"#);
    holder.rows(r#"ALTER TABLE "<b>" SPLIT AT VALUES (1)"#);
    holder.rows(r#"BEGIN; SELECT * FROM "<b>" FOR UPDATE"#);
    waiter.query(r#"DELETE FROM "<b>""#).flush();
    let page = wait_for("a wait on the page", || {
        Some(get(cluster.base_port(), "/ranges")).filter(|page| page.contains("for locks: 1<"))
    });
    assert!(page.contains("ε is <b>") && page.contains("&lt;b>") && page.contains(">●"), "{page}");
    assert_eq!(page.matches("<b>").count(), 1, "{page}");
}

#[test]
fn the_console_shows_the_slow_statements_of_other_nodes_without_their_constants() {
    let cluster = cluster(2, &[]);
    let mut client = Client::new(&cluster.endpoint(1));
    client.rows(r"SELECT pg_sleep(0.1), 'geheim', E'geheim\'', $a$geheim$a$ /* geheim */ < 'b'");
    client.rows(&format!("SELECT pg_sleep(0.1), '{}'", "geheim".repeat(200)));
    let page = wait_for("both statements on the page", || {
        let page = get(cluster.base_port(), "/database");
        (page.matches("SELECT pg_sleep(?),").count() >= 2).then_some(page)
    });
    assert!(page.contains(">SELECT pg_sleep(?), ?, ?, ? &lt; ?<"), "{page}");
    assert!(page.contains(">SELECT pg_sleep(?), …<") && !page.contains("geheim"), "{page}");
}

#[test]
fn a_new_node_replaces_a_founder_while_a_client_writes() {
    let (mut cluster, folder, port) =
        (cluster(3, &[]), tempfile::tempdir().unwrap(), free_ports(1));
    let (mut client, mut count) = (Client::new(&cluster.endpoint(0)), 0);
    client.rows("CREATE TABLE t (id int PRIMARY KEY)");
    client.rows("ALTER TABLE t SPLIT AT VALUES (5), (10)");
    let mut write = || {
        count += 1;
        client.rows(&format!("INSERT INTO t VALUES ({count})"));
        std::thread::park_timeout(std::time::Duration::from_millis(50));
    };
    let (contact, data) = (cluster.peer_endpoint(0), folder.path().display());
    let listen = format!("--listen=127.0.0.1:{port}/127.0.0.1:{}", port + 1);
    let arguments = format!("serve --with-parent {listen} --join={contact} --data={data}");
    let mut new = Running::spawn(PROGRAM, &Vec::from_iter(arguments.split(' ').map(String::from)));
    new.wait_for("ready to serve");
    std::thread::scope(|scope| {
        let removal =
            scope.spawn(|| expect_output(&["members", &contact, "--remove=n2"], true, "n2"));
        wait_for("the removal", || {
            write();
            (removal.is_finished() && gauge(port, "members") == 3).then_some(())
        });
    });
    wait_for("all replicas", || (gauge(port, "replicas") == gauge(port, "ranges")).then_some(()));
    wait_until_ready(port);
    cluster.kill(0);
    let mut client = Client::new(&format!("127.0.0.1:{port}"));
    assert_eq!(client.rows("SELECT count(*) FROM t"), count.to_string());
}

#[test]
fn three_of_four_members_vote_and_the_spare_replaces_a_removed_voter() {
    let mut cluster = cluster(4, &["--voters=3"]);
    let base_port = cluster.base_port();
    let roles = |node: u16| {
        let admin = format!("127.0.0.1:{}", base_port + 10 * node + 2);
        let status = request_json(&admin, "GET /status", &[], "")?;
        Some(Vec::from_iter(status["members"].as_array()?.iter().map(|it| it["role"] == "learner")))
    };
    let spare = wait_for("a spare", || {
        let is_spare = roles(0).filter(|it| it.iter().filter(|it| **it).count() == 1)?;
        is_spare.iter().position(|it| *it)
    }) as u16;
    wait_until_ready(base_port + 10 * spare);
    let mut client = Client::new(&cluster.endpoint(spare));
    client.rows("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)");

    let voter = (spare + 1) % 4;
    cluster.kill(voter);
    let (contact, removal) = (cluster.peer_endpoint(spare), format!("--remove=n{voter}"));
    wait_for("three voters again", || {
        // The removal fails during an election, and once it has taken effect.
        run(&["members", &contact, &removal], "");
        (roles(spare)? == [false; 3]).then_some(())
    });
    assert_eq!(client.rows("TABLE t"), "1");
}

#[test]
fn simulated_members_keep_three_voters() {
    let words = "sim spanner --set=voters=3 --set=founders=5 --nodes=5 --runs=1 --threads=1";
    expect_output(&Vec::from_iter(words.split(' ')), true, "no violation");
}

#[test]
fn a_backup_has_one_timestamp_and_restores_only_whole_and_into_a_new_cluster() {
    let (old, new, folder) = (cluster(1, &[]), cluster(1, &[]), tempfile::tempdir().unwrap());
    let (mut client, path) = (Client::new(&old.endpoint(0)), folder.path().join("monday"));
    client.rows("CREATE TABLE t (id serial PRIMARY KEY, v int, large text)");
    client.rows(
        "INSERT INTO t (v, large) SELECT 0, repeat('x', 30000 * n) FROM generate_series(1, 6) n",
    );
    client.rows("CREATE TABLE u (v int); INSERT INTO u VALUES (0)");
    client.rows("ALTER TABLE t SPLIT AT VALUES (2), (4), (6)");
    let (name, from) = (path.to_str().unwrap(), format!("--endpoints={}", old.peer_endpoint(0)));
    std::thread::scope(|scope| {
        let backup = scope.spawn(|| expect_output(&["backup", name, &from], true, "keys, as of 2"));
        while !backup.is_finished() {
            client.rows("UPDATE t SET v = v + 1 WHERE id = 1; UPDATE u SET v = v - 1");
        }
    });
    expect_output(&["backup", name, &from], false, "exists already");

    let (into, whole) = (format!("--endpoints={}", new.peer_endpoint(0)), fs::read(&path).unwrap());
    let mut flipped = whole.clone();
    flipped[400_000] ^= 1;
    for damaged in [&flipped[..], &whole[..whole.len() - 8]] {
        fs::write(&path, damaged).unwrap();
        expect_output(&["restore", name, &into], false, "incomplete or damaged");
    }
    fs::write(&path, whole).unwrap();
    let mut restored = Client::new(&new.endpoint(0));
    assert_eq!(restored.query("SELECT * FROM t").responses(), "E:42P01 Z:I");
    expect_output(&["restore", name, &into], true, "The cluster has");
    assert_eq!(
        restored.rows("SELECT sum(t.v) + min(u.v), sum(length(large)) FROM t, u"),
        "0|630000"
    );
    assert_eq!(restored.rows("INSERT INTO t (v) VALUES (0) RETURNING id > 6"), "t");
    expect_output(&["restore", name, &into], false, "Restore into a new cluster");
}

#[test]
fn a_restore_has_the_large_values_and_the_defaults_that_rows_lack() {
    let [old, new] = [cluster(1, &[]), cluster(1, &[])];
    let mut client = Client::new(&old.endpoint(0));
    client.rows("CREATE TABLE t (id int PRIMARY KEY, body text)");
    client.rows("INSERT INTO t VALUES (1, 'short'), (2, repeat('0123456789', 300000))");
    client
        .rows("ALTER TABLE t ADD state text NOT NULL DEFAULT 'old', ADD tags jsonb DEFAULT '[1]'");
    client.rows("ALTER TABLE t ALTER state SET DEFAULT 'new'; INSERT INTO t VALUES (3)");
    let missing = "SELECT attname FROM pg_attribute WHERE atthasmissing ORDER BY attnum";
    assert_eq!(client.rows(missing), "state tags");

    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("backup");
    let name = path.to_str().unwrap();
    expect_output(&["backup", name, "--endpoints", &old.peer_endpoint(0)], true, "keys, as of 2");
    expect_output(
        &["restore", name, "--endpoints", &new.peer_endpoint(0)],
        true,
        "The cluster has",
    );
    let mut restored = Client::new(&new.endpoint(0));
    assert_eq!(restored.rows(missing), "state tags");
    restored.rows("INSERT INTO t VALUES (4); UPDATE t SET tags = '[2]' WHERE id = 2");
    assert_eq!(
        restored.rows("SELECT id, body = repeat('0123456789', 300000), state, tags FROM t"),
        "1|f|old|[1] 2|t|old|[2] 3|NULL|new|[1] 4|NULL|new|[1]"
    );
    assert_eq!(restored.rows("SELECT count(*) FROM t WHERE state = 'old'"), "2");
}
