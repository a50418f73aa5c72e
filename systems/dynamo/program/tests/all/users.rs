//! Users with `ACL`, and what operators see of a node.

use std::fs;
use std::io::Read;

use testkit::Cluster;

use crate::connection::Connection;
use crate::gauges::{ports, wait_for_gauges};
use crate::{PROGRAM, cluster};

fn log_in(cluster: &Cluster, node: u16) -> Connection {
    let mut client = Connection::new(cluster, node);
    client.expect(&[("auth ann secret", "OK")]);
    client
}

fn check_users(mut cluster: Cluster) {
    let mut admin = Connection::new(&cluster, 0);
    admin.expect(&[
        ("config set slowlog-log-slower-than 0", "OK"),
        ("acl setuser ann on >secret ~a* %R~r* &news +@all -@admin", "OK"),
        ("flushall", "OK"),
        ("select 16", "ERR"),
    ]);
    assert!(!(admin.ask("slowlog get") + &admin.ask("acl list")).contains("secret"));
    let mut ann = log_in(&cluster, 1);
    ann.expect(&[
        ("set a 1", "OK"),
        ("get r", "nil"),
        ("set r 1", "NOPERM"),
        ("copy b a", "NOPERM"),
        ("sort a store b", "NOPERM"),
        ("sort al get b*", "ERR GET option of SORT denied"),
        ("publish other x", "NOPERM"),
        ("config get x", "NOPERM"),
        ("eval \"return redis.call('get', KEYS[1])\" 1 a", "1"),
        ("eval \"return redis.call('get', 'b')\" 1 a", "ERR The user executing the script"),
        ("multi", "OK"),
        ("del a", "QUEUED"),
    ]);
    let mut blocked = log_in(&cluster, 1);
    let has_pops = admin.ask("info server").contains("synod_mode:consistent");
    if has_pops {
        blocked.send("blpop al 0");
    }
    admin.expect(&[("acl setuser ann resetkeys", "OK")]);
    if has_pops {
        assert!(blocked.receive().starts_with("NOPERM"));
    }
    blocked.wait_for("llen al", "NOPERM");
    ann.expect(&[("exec", "EXECABORT")]);
    admin.expect(&[("get a", "1"), ("acl setuser default >root", "OK")]);

    cluster.kill_all();
    cluster.start().unwrap();
    let mut admin = Connection::new(&cluster, 2);
    admin.expect(&[("ping", "NOAUTH"), ("auth wrong", "WRONGPASS"), ("auth root", "OK")]);
    let mut ann = log_in(&cluster, 0);
    admin.wait_for("acl deluser ann", "1");
    assert_eq!(ann.receive(), "closed");
}

#[test]
fn users_hold_at_every_leaderless_node_and_survive_a_restart() {
    check_users(cluster(3, &[]));
}

#[test]
fn users_hold_at_every_consistent_node_and_survive_a_restart() {
    check_users(Cluster::prepared(PROGRAM, 3, &["--consistent"], |_| {}));
}

fn wait_until_users_are_known(cluster: &Cluster) {
    cluster.nodes().for_each(|node| Connection::new(cluster, node).expect(&[("ping", "PONG")]));
}

/// Starts each of two nodes alone. With N = 1, one of them is no primary of the users.
fn check_each_alone(cluster: &mut Cluster, dialogue: &[(&str, &str)]) {
    cluster.kill_all();
    for node in cluster.nodes() {
        cluster.restart(node).unwrap();
        Connection::new(cluster, node).expect(dialogue);
        cluster.kill_all();
    }
}

#[test]
fn a_node_that_starts_alone_serves_a_cluster_without_users() {
    let mut cluster = cluster(2, &["--replicas=1"]);
    wait_until_users_are_known(&cluster);
    check_each_alone(&mut cluster, &[("set a 1", "OK")]);
}

#[test]
fn a_node_that_starts_alone_keeps_the_users_that_it_has_known() {
    let mut cluster = cluster(2, &["--replicas=1"]);
    let mut clients = [0, 1].map(|node| Connection::new(&cluster, node));
    // A connection that is first served after the change would need the password.
    clients[1].expect(&[("ping", "PONG")]);
    clients[0].expect(&[("acl setuser default >root", "OK")]);
    clients[1].expect(&[("acl users", "[default]")]);
    check_each_alone(&mut cluster, &[("ping", "NOAUTH"), ("auth root", "OK"), ("set a 1", "OK")]);
}

#[test]
fn a_node_that_has_missed_a_password_closes_the_clients_that_it_has_let_in() {
    let mut cluster = cluster(3, &[]);
    cluster.kill(2);
    Connection::new(&cluster, 0).expect(&[("acl setuser default >root", "OK")]);
    cluster.kill_all();
    cluster.restart(2).unwrap();
    let mut client = Connection::new(&cluster, 2);
    client.expect(&[("ping", "PONG")]);
    cluster.restart(0).unwrap();
    assert_eq!(client.0.read(&mut [0]).unwrap(), 0, "The node closes the connection.");
    Connection::new(&cluster, 2).expect(&[("ping", "NOAUTH")]);
}

#[test]
fn a_leaderless_cache_never_evicts_its_users() {
    let cluster = cluster(1, &["--max-data-bytes=20000", "--maxmemory-policy=allkeys-random"]);
    let mut client = Connection::new(&cluster, 0);
    client.expect(&[("acl setuser ann on", "OK")]);
    for key in 0..40 {
        client.expect(&[(&format!("setrange {key} 10000 a"), "10001")]);
    }
    client.expect(&[("acl users", "[ann default]")]);
}

#[test]
fn info_counts_keys_and_commands() {
    let cluster = cluster(1, &["--max-clients=77"]);
    let mut client = Connection::new(&cluster, 0);
    client.expect(&[
        ("config resetstat", "OK"),
        ("set a 1 ex 100", "OK"),
        ("set b 1", "OK"),
        ("mget a b c", "[1 1 nil]"),
        ("lrem a 0 x", "WRONGTYPE"),
        ("get", "ERR wrong number"),
        ("memory usage c", "nil"),
        ("config set maxclients 77", "OK"),
        ("config set maxclients 78", "ERR CONFIG SET failed"),
    ]);
    let info = client.ask("info all");
    let lines = [
        "db0:keys=2,expires=1,",
        "keyspace_hits:2\r",
        "cmdstat_set:calls=2,",
        "cmdstat_get:calls=0,usec=0,usec_per_call=0.00,rejected_calls=1,failed_calls=0",
        "errorstat_WRONGTYPE:count=1",
    ];
    lines.iter().for_each(|line| assert!(info.contains(line), "{line} is not in {info}"));
}

#[test]
fn a_password_holds_at_every_consistent_node_as_soon_as_it_is_set() {
    let cluster = Cluster::prepared(PROGRAM, 3, &["--consistent"], |_| {});
    let mut admin = Connection::new(&cluster, 0);
    let client = || Connection::new(&cluster, 1);
    for _ in 0..3 {
        admin.expect(&[("acl setuser ann on >secret", "OK")]);
        assert!(client().ask("hello 2 auth ann secret").contains("standalone"));
        admin.expect(&[("acl setuser ann <secret", "OK")]);
        client().expect(&[("auth ann secret", "WRONGPASS")]);
    }
}

#[test]
fn an_emptied_node_admits_nobody_until_it_has_read_the_users() {
    let mut cluster = cluster(3, &[]);
    Connection::new(&cluster, 0).expect(&[("acl setuser default >root", "OK")]);
    wait_for_gauges(&ports(&cluster), &[("keys", 3)]);
    Connection::new(&cluster, 0).expect(&[("auth root", "OK"), ("acl users", "[default]")]);
    cluster.kill_all();
    fs::remove_dir_all(cluster.node_data(2)).unwrap();
    cluster.restart(2).unwrap();
    Connection::new(&cluster, 2).expect(&[("ping", "LOADING")]);
    cluster.restart(0).unwrap();
    Connection::new(&cluster, 2).expect(&[("ping", "NOAUTH"), ("auth root", "OK")]);
}

#[test]
fn most_founders_of_a_new_cluster_admit_clients() {
    let mut cluster = cluster(3, &[]);
    cluster.kill_all();
    for node in [0, 1] {
        fs::remove_dir_all(cluster.node_data(node)).unwrap();
        cluster.restart(node).unwrap();
    }
    Connection::new(&cluster, 1).expect(&[("set a 1", "OK")]);
}

#[test]
fn emptied_founders_that_wait_for_the_others_admit_nobody() {
    let mut cluster = cluster(3, &["--wait-for-founders"]);
    let mut client = Connection::new(&cluster, 2);
    client.expect(&[("set a 1", "OK"), ("acl setuser default >root", "OK")]);
    client.expect(&[("dynamo.consistency w 3", "OK")]);
    wait_for_gauges(&ports(&cluster), &[("keys", 6), ("unsettled_keys", 0)]);
    client.expect(&[("set a 2", "OK")]);
    cluster.kill_all();
    for node in [0, 1] {
        fs::remove_dir_all(cluster.node_data(node)).unwrap();
        cluster.restart(node).unwrap();
    }
    Connection::new(&cluster, 1).expect(&[("get a", "LOADING")]);
    cluster.restart(2).unwrap();
    let mut client = Connection::new(&cluster, 1);
    client.expect(&[("get a", "NOAUTH"), ("auth root", "OK")]);
    client.wait_for("get a", "2");
}

#[test]
fn a_connection_ends_when_its_login_is_revoked() {
    let cluster = Cluster::new(PROGRAM, 2);
    let mut admin = Connection::new(&cluster, 0);
    admin.wait_for("acl setuser bob on >secret allchannels +@all", "OK");
    let mut kept = Connection::new(&cluster, 1);
    kept.expect(&[("auth bob secret", "OK")]);
    for rule in ["off", "<secret", "resetpass"] {
        admin.expect(&[("acl setuser ann on >secret >other allchannels +@all", "OK")]);
        let mut subscriber = log_in(&cluster, 1);
        subscriber.expect(&[("subscribe news", "[subscribe")]);
        admin.expect(&[(&format!("acl setuser ann {rule}"), "OK")]);
        assert_eq!(subscriber.receive(), "closed", "{rule}");
    }
    let mut anonymous = Connection::new(&cluster, 0);
    anonymous.expect(&[("ping", "PONG")]);
    admin.expect(&[("acl setuser default >root", "OK")]);
    assert_eq!(anonymous.receive(), "closed");
    admin.expect(&[("ping", "PONG")]);
    kept.expect(&[("acl setuser default resetpass >other", "OK")]);
    assert_eq!(admin.receive(), "closed");
}
