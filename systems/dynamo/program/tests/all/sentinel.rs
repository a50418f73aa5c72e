//! Sentinel's discovery, and the health checks of a node without a leader.

use std::time::Instant;

use testkit::{Cluster, wait_for};

use crate::connection::Connection;
use crate::{PROGRAM, cluster};

/// Returns the node that a sentinel names as the master.
fn master(cluster: &Cluster, sentinel: &mut Connection) -> Option<u16> {
    let reply = sentinel.ask("sentinel get-master-addr-by-name mymaster");
    cluster.nodes().find(|node| reply == format!("[{}]", cluster.endpoint(*node).replace(':', " ")))
}

/// Waits until all nodes name the same master.
fn agreed_master(cluster: &Cluster, sentinels: &mut [Connection; 3]) -> u16 {
    wait_for("one master", || {
        let [first, others @ ..] = sentinels.each_mut().map(|it| master(cluster, it));
        if others == [first; 2] { first } else { None }
    })
}

#[test]
fn every_node_names_the_leader_and_announces_its_successor() {
    let mut cluster = Cluster::prepared(PROGRAM, 3, &["--consistent"], |_| {});
    let mut sentinels = [0, 1, 2].map(|node| Connection::new(&cluster, node));
    let leader = agreed_master(&cluster, &mut sentinels);
    let other = (leader + 1) % 3;
    let sentinel = &mut sentinels[usize::from(other)];
    assert!(sentinel.ask("sentinel masters").contains("flags master num-slaves 2"));
    assert_eq!(sentinel.ask("sentinel sentinels mymaster").matches("flags sentinel").count(), 2);
    assert_eq!(sentinel.ask("sentinel replicas mymaster").matches("flags slave").count(), 2);
    let mut listener = Connection::new(&cluster, other);
    listener
        .expect(&[("subscribe +switch-master", "[subscribe"), ("subscribe +slave", "[subscribe")]);
    cluster.kill(leader);
    let old =
        format!("[message +switch-master mymaster {} ", cluster.endpoint(leader).replace(':', " "));
    wait_for("the announcement", || listener.receive().starts_with(&old).then_some(()));
    let replica = format!("[message +slave slave {} ", cluster.endpoint(leader));
    assert!(listener.receive().starts_with(&replica));
    assert_ne!(master(&cluster, sentinel), Some(leader));
    sentinel.wait_for("sentinel replicas mymaster", "s_down,slave,disconnected");
}

#[test]
fn a_node_without_a_majority_fails_health_checks_and_sends_sentinels_clients_away() {
    for uses_sentinel in [false, true] {
        let mut cluster = Cluster::prepared(PROGRAM, 3, &["--consistent"], |_| {});
        let mut client = Connection::new(&cluster, 0);
        if uses_sentinel {
            let mut sentinel = Connection::new(&cluster, 1);
            wait_for("a master", || master(&cluster, &mut sentinel));
            // This write follows the note about Sentinel's clients.
            sentinel.wait_for("set a 1", "OK");
        }
        client.wait_for("set a 1", "OK");
        cluster.kill(1);
        cluster.kill(2);
        if uses_sentinel {
            assert_eq!(client.receive(), "closed");
            client = Connection::new(&cluster, 0);
            client.expect(&[("hello 3", "LOADING")]);
        }
        client.wait_for("ping", "MASTERDOWN");
        client.expect(&[("role", "[slave"), ("sentinel ckquorum mymaster", "NOQUORUM")]);
        assert!(client.ask("info replication").contains("role:slave\r\nmaster_link_status:down"));
        assert_eq!(master(&cluster, &mut client), None);
        cluster.restart(1).unwrap();
        client.wait_for("ping", "PONG");
    }
}

#[test]
fn a_leaderless_node_without_a_quorum_sends_only_sentinels_clients_away() {
    for uses_sentinel in [false, true] {
        let mut cluster = cluster(3, &[]);
        let mut client = Connection::new(&cluster, 0);
        if uses_sentinel {
            // redis-py finds its master with this command.
            client.wait_for("sentinel masters", "flags master");
        } else {
            // StackExchange.Redis sends these to any server.
            client.expect(&[("config get databases", "[databases")]);
            client.wait_for("sentinel masters", "flags master");
        }
        cluster.kill(1);
        cluster.kill(2);
        if uses_sentinel {
            assert_eq!(client.receive(), "closed");
            client = Connection::new(&cluster, 0);
            client.expect(&[("ping", "MASTERDOWN"), ("role", "[slave"), ("hello 3", "LOADING")]);
        } else {
            client.wait_for("set a 1", "NOREPLICAS");
            // A node sends clients away after 2 s without a quorum.
            let began = Instant::now();
            wait_for("3 s", || {
                (client.ask("ping") != "PONG" || began.elapsed().as_secs() >= 3).then_some(())
            });
            client.expect(&[("ping", "PONG"), ("dynamo.consistency r 1 w 1", "")]);
            client.expect(&[("set a 1", "OK")]);
        }
        client.expect(&[("sentinel ckquorum mymaster", "NOQUORUM")]);
        assert_eq!(master(&cluster, &mut client), None);
        cluster.restart(1).unwrap();
        client.wait_for("ping", "PONG");
        wait_for("a master", || master(&cluster, &mut client));
    }
}

#[test]
fn a_leaderless_node_names_itself_under_its_own_names() {
    let cluster = cluster(1, &["--sentinel-name=cache", "--sentinel-name=jobs"]);
    Connection::new(&cluster, 0).expect(&[
        ("sentinel get-master-addr-by-name jobs", "[127.0.0.1 "),
        ("sentinel get-master-addr-by-name mymaster", "nil"),
        ("sentinel master mymaster", "ERR No such master"),
        ("sentinel masters", "[[name cache "),
        ("sentinel failover cache", "ERR unknown subcommand"),
    ]);
}
