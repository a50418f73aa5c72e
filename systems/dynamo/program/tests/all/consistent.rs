//! The consistent mode: transactions and failovers.

use std::thread;

use testkit::{Cluster, free_ports, request_json, wait_for};

use crate::connection::Connection;
use crate::{PROGRAM, run};

fn cluster(nodes: u16) -> Cluster {
    Cluster::prepared(PROGRAM, nodes, &[], |_| {})
}

/// Returns what `EXEC` replies to a transaction that only pings.
fn exec(client: &mut Connection) -> String {
    client.expect(&[("multi", "OK"), ("ping", "QUEUED")]);
    client.ask("exec")
}

#[test]
fn a_watch_notices_every_change_of_its_key_at_any_node_and_nothing_else() {
    let cluster = cluster(3);
    let mut watcher = Connection::new(&cluster, 0);
    let mut other = Connection::new(&cluster, 1);
    let cases: [(&str, &[&str], &str); 10] = [
        ("there", &["sadd there b"], "nil"),
        ("there", &["sadd there a", "set another 1", "del another"], "[PONG]"),
        ("there", &["rename there away", "rename away there"], "nil"),
        ("there", &["swapdb 0 1", "swapdb 0 1"], "nil"),
        ("there", &["swapdb 2 3"], "[PONG]"),
        ("absent", &["set absent 1", "del absent"], "nil"),
        ("absent", &["set absent 1", "flushall"], "nil"),
        ("absent", &["swapdb 0 1", "flushall"], "[PONG]"),
        ("absent", &["swapdb 0 1", "select 1", "set absent 1", "select 0"], "[PONG]"),
        ("absent", &["select 1", "set absent 1", "swapdb 0 1", "swapdb 0 1", "flushdb"], "nil"),
    ];
    for (key, commands, expected) in cases {
        watcher.expect(&[
            ("flushall", "OK"),
            ("sadd there a", "1"),
            (&format!("watch {key}"), "OK"),
        ]);
        for command in commands {
            assert!(!other.ask(command).starts_with("ERR"), "{command}");
        }
        assert_eq!(exec(&mut watcher), expected, "{commands:?}");
    }
}

#[test]
fn transfers_at_all_nodes_keep_their_sum_and_survive_the_leader_and_the_whole_cluster() {
    const TRANSFERS: usize = 30;
    let mut cluster = cluster(3);
    Connection::new(&cluster, 0).expect(&[("mset from 1000 to 0", "OK")]);
    thread::scope(|scope| {
        for mut client in cluster.nodes().map(|node| Connection::new(&cluster, node)) {
            scope.spawn(move || {
                for _ in 0..TRANSFERS {
                    client.expect(&[
                        ("multi", "OK"),
                        ("decr from", "QUEUED"),
                        ("incr to", "QUEUED"),
                    ]);
                    for reply in [client.ask("exec"), client.ask("mget from to")] {
                        let numbers = reply.trim_matches(['[', ']']).split(' ');
                        assert_eq!(numbers.map(|it| it.parse::<i64>().unwrap()).sum::<i64>(), 1000);
                    }
                }
            });
        }
    });
    let leader = cluster.leader_after(0).node;
    cluster.kill(leader);
    let mut survivor = Connection::new(&cluster, (leader + 1) % 3);
    survivor.expect(&[("incr to", "91")]);
    cluster.kill_all();
    cluster.start().unwrap();
    Connection::new(&cluster, leader).expect(&[("mget from to", "[910 91]")]);
}

#[test]
fn a_pipeline_keeps_its_order_across_large_replies_and_commands_of_the_node() {
    let cluster = cluster(1);
    let mut client = Connection::new(&cluster, 0);
    client.expect(&[("setrange large 700000 x", "700001")]);
    let round = "incr n\r\nget large\r\nincr n\r\nselect 1\r\nincr n\r\nselect 0";
    client.send(&[round, "get large", "get large", round].join("\r\n"));
    let replies = Vec::from_iter((0..14).map(|_| client.receive()));
    let short = Vec::from_iter(replies.iter().filter(|it| it.len() < 9).map(String::as_str));
    assert_eq!(short, ["1", "2", "OK", "1", "OK", "3", "4", "OK", "2", "OK"]);
}

#[test]
fn a_blocked_client_gets_what_another_node_pushes() {
    let cluster = cluster(2);
    let mut worker = Connection::new(&cluster, 0);
    worker.send("blmove jobs taken left left 0");
    Connection::new(&cluster, 0).wait_for("info clients", "blocked_clients:1");
    Connection::new(&cluster, 1).expect(&[("rpush jobs first", "1")]);
    assert_eq!(worker.receive(), "first");
    worker.expect(&[("exists jobs", "0"), ("lrange taken 0 -1", "[first]")]);
}

#[test]
fn a_node_without_a_leader_refuses_writes_and_lets_no_transaction_follow_a_failed_watch() {
    let mut cluster = cluster(2);
    let mut client = Connection::new(&cluster, 0);
    client.expect(&[("set a 1", "OK")]);
    cluster.kill(1);
    client.wait_for("set a 2", "TRYAGAIN Nothing has changed");
    client.send("watch a\r\nmulti");
    assert!(client.receive().starts_with("TRYAGAIN"));
    assert_eq!(client.receive(), "closed");
}

#[test]
fn an_exec_that_is_refused_ends_its_transaction() {
    let cluster = cluster(1);
    let mut client = Connection::new(&cluster, 0);
    client.expect(&[("watch a", "OK"), ("set a 1", "OK"), ("multi", "OK"), ("del a", "QUEUED")]);
    client.expect(&[("exec now", "EXECABORT"), ("get a", "1")]);
    assert_eq!(exec(&mut client), "[PONG]");
}

/// Returns the members without a vote, if a node knows so many members.
fn spares(cluster: &Cluster, node: u16, count: usize) -> Option<Vec<u16>> {
    let admin = format!("127.0.0.1:{}", cluster.base_port() + 10 * node + 2);
    let status = request_json(&admin, "GET /status", &[], "")?;
    let members = status["members"].as_array().filter(|all| all.len() == count)?;
    let spares = (0..).zip(members).filter(|(_, member)| member["role"] == "learner");
    Some(spares.map(|(node, _)| node).collect())
}

#[test]
fn three_of_four_members_vote_and_the_spare_serves_and_replaces_one_that_is_removed() {
    let cluster = Cluster::prepared(PROGRAM, 4, &["--voters=3"], |_| {});
    let [spare] = wait_for("a spare", || <[u16; 1]>::try_from(spares(&cluster, 0, 4)?).ok());
    let mut client = Connection::new(&cluster, spare);
    client.wait_for("set a 1", "OK");
    let remove = format!("--remove=n{}", (spare + 1) % 4);
    wait_for("three voters", || {
        run(&["members", &cluster.peer_endpoint(spare), &remove]);
        spares(&cluster, spare, 3).filter(Vec::is_empty)
    });
    client.wait_for("get a", "1");

    let data = tempfile::tempdir().unwrap();
    let port = free_ports(1);
    let listen = format!("--listen=127.0.0.1:{port}/127.0.0.1:{}", port + 1);
    let (code, text) = run(&[
        "serve",
        "--leaderless",
        "--voters=3",
        &listen,
        "--data",
        data.path().to_str().unwrap(),
    ]);
    assert!(code == 2 && text.contains("Without a leader no node votes"), "{text}");
}
