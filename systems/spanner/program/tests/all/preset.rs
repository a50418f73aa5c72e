//! A cluster that is founded with PostgreSQL's defaults keeps them, and no other gets them.

use synod_spanner::protocol::backend::VERSION;
use testkit::{Running, free_ports};

use crate::client::{Client, gauge};
use crate::{PROGRAM, cluster, expect_output};

const LEVEL: &str = "SELECT replace(current_setting('transaction_isolation'), ' ', '-')";

fn lacks_data_limit(port: u16) -> bool {
    gauge(port, "max_data_bytes") > 1 << 50
}

#[test]
fn the_defaults_stay_with_the_data_and_pass_to_a_new_member() {
    let founder = cluster(1, &["--postgres"]);
    assert_eq!(Client::new(&founder.endpoint(0)).rows(LEVEL), "read-committed");
    assert!(lacks_data_limit(founder.base_port()));

    let folder = tempfile::tempdir().unwrap();
    let port = free_ports(1);
    let data = folder.path().display();
    let listen = format!("--listen=127.0.0.1:{port}/127.0.0.1:{}", port + 1);
    let join = format!("--join={}", founder.peer_endpoint(0));
    // The second start reads the stored mark, and the third overrides one default.
    for (flag, level) in [
        (join.as_str(), "read-committed"),
        ("--max-clients=9", "read-committed"),
        ("--default-transaction-isolation=serializable", "serializable"),
    ] {
        let arguments = format!("serve --with-parent {listen} --data={data} {flag}");
        let arguments = Vec::from_iter(arguments.split(' ').map(String::from));
        let mut node = Running::spawn(PROGRAM, &arguments);
        node.wait_for("ready to serve");
        assert_eq!(Client::new(&format!("127.0.0.1:{port}")).rows(LEVEL), level, "{flag}");
        assert!(lacks_data_limit(port));
        node.stop();
    }
}

#[test]
fn a_small_database_has_one_range_until_it_reaches_its_share_of_the_memory() {
    let flags = ["--postgres", "--range-bytes=100000", "--data-memory-bytes=4194304"];
    let founder = cluster(1, &flags);
    let (mut client, port) = (Client::new(&founder.endpoint(0)), founder.base_port());
    client.rows("CREATE TABLE t (v text)");
    while gauge(port, "ranges") == 1 {
        assert!(gauge(port, "range_bytes") < 64 << 20, "The range does not split.");
        client.rows("INSERT INTO t SELECT repeat('x', 1000) FROM generate_series(1, 5)");
    }
    assert!(gauge(port, "range_bytes") >= 1 << 20);
}

#[test]
fn a_large_value_fits_a_message_only_with_the_switch() {
    let value = vec![b'x'; 17 << 20];
    for (flags, responses) in [(&["--postgres"][..], "1 2 Z:I"), (&[], "1 E:54000 Z:I")] {
        let founder = cluster(1, flags);
        let mut client = Client::new(&founder.endpoint(0));
        client.parse("", "SELECT length($1::text)").bind("", "", 0, &[&value]);
        assert_eq!(client.sync(), responses);
    }
}

#[test]
fn a_large_message_counts_towards_the_memory_of_the_node_until_it_is_answered() {
    let founder = cluster(1, &["--postgres", "--max-work-bytes", "20000000"]);
    let mut client = Client::new(&founder.endpoint(0));
    for (mebibytes, responses) in [(17, "3 Z:I"), (20, "E:53200 Z:I"), (17, "3 Z:I")] {
        let close = format!("S{}\0", "x".repeat(mebibytes << 20));
        assert_eq!(client.send(b'C', &close).sync(), responses);
    }
}

#[test]
fn a_serializable_cluster_refuses_the_switch() {
    const REFUSAL: &str = "was founded without --postgres";
    let mut founder = cluster(1, &[]);
    assert_eq!(Client::new(&founder.endpoint(0)).rows(LEVEL), "serializable");
    assert!(!lacks_data_limit(founder.base_port()));

    let folder = tempfile::tempdir().unwrap();
    let port = free_ports(1);
    let listen = format!("--listen=127.0.0.1:{port}/127.0.0.1:{}", port + 1);
    let join = format!("--join={}", founder.peer_endpoint(0));
    let empty = format!("--data={}", folder.path().display());
    expect_output(&["serve", "--postgres", &listen, &join, &empty], false, REFUSAL);
    assert_eq!(gauge(founder.base_port(), "members"), 1);

    founder.stop();
    let own = format!("--data={}", founder.node_data(0).display());
    expect_output(&["serve", "--postgres", &listen, &own], false, REFUSAL);
    let all = format!("--data={}", founder.data().display());
    let base = format!("--base-port={port}");
    expect_output(&["up", "--postgres", "--nodes=1", &base, &all], false, REFUSAL);
}

#[test]
fn restored_databases_keep_their_default_level_unless_the_target_names_one() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("backup").display().to_string();
    let source = cluster(1, &[]);
    let mut client = Client::new(&source.endpoint(0));
    client.rows("CREATE DATABASE own");
    client.rows("ALTER DATABASE own SET default_transaction_isolation = 'repeatable read'");
    expect_output(&["backup", &file, "--endpoints", &source.peer_endpoint(0)], true, "keys");
    for (flag, printed, level) in [
        ("--postgres", "databases keep it", "serializable"),
        ("--default-transaction-isolation=read committed", "The cluster has", "read-committed"),
    ] {
        let target = cluster(1, &[flag]);
        expect_output(&["restore", &file, "--endpoints", &target.peer_endpoint(0)], true, printed);
        assert_eq!(Client::new(&target.endpoint(0)).rows(LEVEL), level, "{flag}");
        let mut own = Client::open(&target.endpoint(0));
        own.start(VERSION, &["user", "postgres", "database", "own"]).responses();
        assert_eq!(own.rows(LEVEL), "repeatable-read", "{flag}");
    }
}
