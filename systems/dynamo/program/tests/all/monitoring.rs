//! What the admin port says about the commands of clients, and about the limit of the data.

use testkit::{Cluster, wait_for};

use crate::connection::Connection;
use crate::{LEADERLESS, PROGRAM};

fn get(cluster: &Cluster, path: &str) -> String {
    let mut admin = Connection::to(&format!("127.0.0.1:{}", cluster.base_port() + 2));
    admin.send(&format!("GET {path} HTTP/1.0\r\nhost: localhost\r\n"));
    std::io::read_to_string(admin.0).unwrap()
}

#[test]
fn a_full_node_counts_its_refusals_as_failures_and_is_unhealthy() {
    for mode in [LEADERLESS, &[]] {
        let flags = [mode, &["--max-data-bytes=100000"]].concat();
        let cluster = Cluster::prepared(PROGRAM, 1, &flags, |_| {});
        let mut client = Connection::new(&cluster, 0);
        client.wait_for("setrange large 200000 x", "200001");
        client.expect(&[("append large x", "OOM"), ("lrem large 0 x", "WRONGTYPE")]);
        client.expect(&[("strlen large", "200001"), ("exists missing", "0")]);
        let metrics = get(&cluster, "/metrics");
        for (operation, outcome) in [("append", "failed"), ("lrem", "rejected"), ("strlen", "ok")] {
            let line = format!("{{operation=\"{operation}\",outcome=\"{outcome}\"}} 1\n");
            assert!(metrics.contains(&line), "{line}{metrics}");
        }
        wait_for("the reason", || get(&cluster, "/health").find("has reached its limit"));
        let page = get(&cluster, "/commands");
        assert!(page.contains("50.0 % of 2 reads") && page.contains("<td>strlen"), "{page}");
    }
}

#[test]
fn a_monitor_sees_the_commands_of_others_but_no_password() {
    let cluster = Cluster::prepared(PROGRAM, 1, &["--consistent"], |_| {});
    let [mut monitor, mut client] = [0, 0].map(|node| Connection::new(&cluster, node));
    monitor.expect(&[("monitor", "OK")]);
    client.expect(&[("select 3", "OK"), (r#"set a "x\n\"\xff""#, "OK"), ("config get save", "[")]);
    client.expect(&[("auth ann secret", "WRONGPASS")]);
    for words in
        [r#""select" "3""#, r#""set" "a" "x\n\"\xff""#, r#""auth" "(redacted)" "(redacted)""#]
    {
        let line = monitor.receive();
        assert!(line.contains(" [3 127.0.0.1:") && line.ends_with(&format!("] {words}")), "{line}");
    }
    client.expect(&[("multi", "OK"), ("get a", "QUEUED"), ("select 4", "QUEUED"), ("exec", "[")]);
    for database in [3, 3, 4, 4] {
        let line = monitor.receive();
        assert!(line.contains(&format!(" [{database} 127.0.0.1:")), "{line}");
    }
    assert!(client.ask("client list").contains(" flags=O "));
    client.expect(&[("select 3", "OK")]);
    monitor.receive();
    monitor.expect(&[("reset", "RESET")]);
    client.expect(&[("get a", "x")]);
    monitor.expect(&[("ping", "PONG")]);
}
