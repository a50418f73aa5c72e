//! A node that gets SIGTERM while its clients write.

use std::io::Write;
use std::thread;

use testkit::{Cluster, wait_for};

use crate::connection::Connection;
use crate::{PROGRAM, cluster};

/// Increments a counter until the connection ends. Returns the number of replies.
fn count(mut client: Connection, pipeline: usize) -> u64 {
    let mut acknowledged = 0;
    loop {
        // The next read shows a closed connection.
        _ = client.0.get_mut().write_all("incr n\r\n".repeat(pipeline).as_bytes());
        for _ in 0..pipeline {
            match client.receive() {
                reply if reply == "closed" => return acknowledged,
                reply => assert!(reply.parse::<u64>().is_ok(), "{reply}"),
            }
            acknowledged += 1;
        }
    }
}

fn check_that_every_write_gets_a_reply_or_has_no_effect(cluster: &Cluster, node: u16) {
    let mut observer = Connection::new(cluster, (node + 1) % 3);
    let clients = [1, 1, 1, 1, 1, 1, 5, 5].map(|size| (Connection::new(cluster, node), size));
    let writers = clients.map(|(client, size)| thread::spawn(move || count(client, size)));
    wait_for("some writes", || observer.ask("get n").parse::<u64>().ok().filter(|it| *it > 100));
    cluster.terminate(node);
    let acknowledged: u64 = writers.into_iter().map(|it| it.join().unwrap()).sum();
    assert_eq!(wait_for("a read", || observer.ask("get n").parse::<u64>().ok()), acknowledged);
}

#[test]
fn a_leader_or_a_follower_leaves_no_write_in_doubt() {
    for distance in [0, 1] {
        let mut cluster = Cluster::new(PROGRAM, 3);
        let node = (cluster.leader_after(0).node + distance) % 3;
        check_that_every_write_gets_a_reply_or_has_no_effect(&cluster, node);
    }
}

#[test]
fn a_leaderless_node_leaves_no_write_in_doubt() {
    check_that_every_write_gets_a_reply_or_has_no_effect(&cluster(3, &[]), 0);
}
