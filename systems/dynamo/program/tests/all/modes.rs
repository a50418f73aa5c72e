//! How a cluster gets its mode, and keeps it.

use std::fs;
use std::path::Path;

use testkit::{Running, free_ports};

use crate::connection::Connection;
use crate::{LEADERLESS, PROGRAM, Single, run};

fn assert_mode(mut client: Connection, mode: &str) {
    let info = client.ask("info server");
    assert!(info.contains(&format!("synod_mode:{mode}\r")), "{info}");
}

fn assert_is_refused(data: &Path, flags: &[&str], why: &str) {
    let port = free_ports(1);
    let listen = format!("--listen=127.0.0.1:{port}/127.0.0.1:{}", port + 1);
    let own = ["serve", "--with-parent", &listen, "--data", data.to_str().unwrap()];
    let (code, text) = run(&[&own, flags].concat());
    assert!(code == 2 && text.contains(why), "{text}");
}

#[test]
fn a_directory_keeps_its_mode_and_a_node_that_joins_takes_that_of_its_cluster() {
    for (founding, mode, own_flag, other_mode) in [
        (&[][..], "consistent", "--voters=3", "--leaderless"),
        (LEADERLESS, "leaderless", "--weight=2", "--consistent"),
    ] {
        let [founder, joiner, empty] = [(); 3].map(|()| tempfile::tempdir().unwrap());
        let node = Single::with_usual_timers(founder.path(), founding);
        node.connect().expect(&[("set kept 1", "OK")]);
        drop(node);
        let why = format!("this cluster is {mode}");
        assert_is_refused(founder.path(), &[other_mode], &why);

        let node = Single::with_usual_timers(founder.path(), &[]);
        assert_mode(node.connect(), mode);
        let join = format!("--join=127.0.0.1:{}", node.port + 1);
        assert_is_refused(empty.path(), &[other_mode, &join], &why);
        let second = Single::with_usual_timers(joiner.path(), &[&join, own_flag]);
        assert_mode(second.connect(), mode);
        second.connect().wait_for("get kept", "1");
    }
}

#[test]
fn a_founder_that_has_lost_its_directory_takes_the_mode_of_the_others() {
    let top = tempfile::tempdir().unwrap();
    let ports = [free_ports(1), free_ports(1)];
    let members = ports.map(|port| format!("127.0.0.1:{port}/127.0.0.1:{}", port + 1)).join(",");
    let start = |node: usize, flags: &str| {
        let data = top.path().join(node.to_string());
        let line = format!(
            "serve --with-parent --cluster=1 --node={node} --members={members} --data={} {flags}",
            data.display()
        );
        let arguments = Vec::from_iter(line.split_whitespace().map(String::from));
        Running::spawn(PROGRAM, &arguments)
    };
    let [mut first, second] = [0, 1].map(|node| start(node, "--leaderless"));
    first.wait_for("ready to serve");
    Connection::to(&format!("127.0.0.1:{}", ports[0])).wait_for("set kept 1", "OK");
    drop(second);
    fs::remove_dir_all(top.path().join("1")).unwrap();
    let mut second = start(1, "");
    second.wait_for("ready to serve");
    assert_mode(Connection::to(&format!("127.0.0.1:{}", ports[1])), "leaderless");
}

#[test]
fn a_flag_of_the_ring_founds_no_consistent_cluster() {
    let data = tempfile::tempdir().unwrap();
    assert_is_refused(data.path(), &["--strict"], "found the cluster with --leaderless");
    assert_is_refused(data.path(), &["--consistent", "--leaderless"], "cannot be used with");
}
