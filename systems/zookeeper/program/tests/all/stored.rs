//! The files that this repository keeps: a data folder of each format, and the stories.

use std::fs;
use std::path::Path;

use testkit::{Running, free_ports, wait_for};

use crate::client::{Client, SEQUENTIAL};
use crate::{PROGRAM, cluster, run};

/// The sample has a checkpoint, and a log with a transaction and a new ACL after it.
#[test]
fn the_sample_of_format_1_is_served() {
    serve_sample("v1", |client| assert_has_the_sample(client, 0));
}

/// The sample has a log with a `reconfig` that removes an observer, and a write after it.
#[test]
fn the_sample_of_format_2_is_served() {
    serve_sample("v2", |client| {
        let (data, stat) = client.get("/after", false).unwrap();
        assert_eq!((&data[..], stat.mzxid), (&b"kept"[..], 0x1_0000_0006));
    });
}

/// The sample has two sessions of ten minutes. The node still held one of them when it was killed.
#[test]
fn the_sample_of_format_3_is_served() {
    serve_sample("v3", |client| {
        for path in ["/released", "/held"] {
            assert_eq!(client.get(path, false).unwrap().0, b"kept");
        }
    });
}

/// The sample has a log that imports a znode with version -2, and then sets its data.
#[test]
fn the_sample_of_format_4_is_served() {
    serve_sample("v4", |client| {
        let (data, stat) = client.get("/v", false).unwrap();
        assert_eq!((&data[..], stat.version), (&b"kept"[..], 0));
    });
}

fn serve_sample(name: &str, check: fn(&mut Client)) {
    let (copy, port) = (tempfile::tempdir().unwrap(), free_ports(1));
    let sample = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/samples").join(name);
    for file in fs::read_dir(sample).unwrap().map(Result::unwrap) {
        fs::copy(file.path(), copy.path().join(file.file_name())).unwrap();
    }
    let listen = format!("--listen=127.0.0.1:{port}/127.0.0.1:{}", port + 1);
    let data = format!("--data={}", copy.path().display());
    let mut node = Running::spawn(PROGRAM, &["serve".into(), "--with-parent".into(), listen, data]);
    node.wait_for("ready to serve");
    let mut client = Client::new(&format!("127.0.0.1:{port}"));
    let mut config = || client.get("/zookeeper/config", false).ok();
    wait_for("no loopback address for clients", || config().filter(|it| !it.0.contains(&b';')));
    check(&mut client);
}

/// Checks the sample, whose versions and sequence numbers have jumped by `skipped`.
fn assert_has_the_sample(client: &mut Client, skipped: i32) {
    let (data, stat) = client.get("/app/config", false).unwrap();
    assert_eq!(
        (&data[..], stat.version, stat.mzxid),
        (&b"replicas=5"[..], 1 + skipped, 0x1_0000_000f)
    );
    assert_eq!(client.get("/app/large", false).unwrap().0, [b'x'; 2000]);
    assert_eq!(client.get("/app/leader", false), Err(-101));
    assert_eq!(client.set("/app/locks", b""), Err(-102));
    assert_eq!(client.get("/app/private", false), Err(-102));
    client.log_in("user:one");
    assert_eq!(client.get("/app/private", false).unwrap().0, b"secret");
    let job = client.create("/app/job-", b"", SEQUENTIAL).unwrap();
    assert_eq!(job, format!("/app/job-{:010}", 7 + skipped));
}

#[test]
fn the_kept_backup_is_restored() {
    let cluster = cluster(1, &["--await-import"]);
    let backup = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/samples/v1.backup");
    let (code, text) = run(&["restore", backup, "--endpoints", &cluster.peer_endpoint(0)]);
    assert_eq!(code, 0, "{text}");
    let mut client = Client::new(&cluster.endpoint(0));
    assert_has_the_sample(&mut client, 1 << 24);
    client.create("/new", b"", 0).unwrap();
    assert!(client.get("/new", false).unwrap().1.mzxid > 0x2_0000_0000);
}

#[test]
fn the_stories_replay_and_only_the_mutant_violates_a_guarantee() {
    for (name, has_violation) in [("event-first", false), ("late-events", true)] {
        let file = format!("{}/../stories/{name}.story", env!("CARGO_MANIFEST_DIR"));
        let (code, text) = run(&["story", &file]);
        assert_eq!((code, text.contains("violation:")), (0, has_violation), "{text}");
    }
}

/// A node saves the record of a commit lazily, so the last write may be in its log without one.
#[test]
fn a_backup_of_a_killed_node_has_its_last_write() {
    let mut old = cluster(1, &[]);
    let mut client = Client::new(&old.endpoint(0));
    client.create("/last", b"kept", 0).unwrap();
    old.kill_all();
    let directory = tempfile::tempdir().unwrap();
    let backup = directory.path().join("monday");
    let saved = testkit::back_up_directory(PROGRAM, &old.node_data(0), &backup, "");
    let data = format!("--data '{}'", old.node_data(0).display());
    testkit::check_pipe_and_repository(PROGRAM, &data, ("znodes", &saved["znodes"]));
    let new = cluster(1, &["--await-import"]);
    let endpoints = format!("--endpoints={},{}", old.peer_endpoint(0), new.peer_endpoint(0));
    let (code, text) = run(&["restore", backup.to_str().unwrap(), &endpoints]);
    assert_eq!(code, 0, "{text}");
    assert_eq!(Client::new(&new.endpoint(0)).get("/last", false).unwrap().0, b"kept");
}

#[test]
fn a_repository_refuses_another_cluster() {
    let clusters = [(); 2].map(|()| cluster(1, &[]));
    let [own, other] = clusters.each_ref().map(|it| format!("--endpoints {}", it.peer_endpoint(0)));
    testkit::check_repository_refuses(PROGRAM, &own, &other);
}

#[test]
fn a_repository_refuses_a_cluster_that_is_founded_again_with_its_number() {
    let mut cluster = cluster(1, &[]);
    let directory = tempfile::tempdir().unwrap();
    let place = directory.path().to_str().unwrap();
    let back_up = |cluster: &testkit::Cluster| {
        run(&["backup", "--repository", place, "--endpoints", &cluster.peer_endpoint(0)])
    };
    assert_eq!(run(&["repository", "init", place]).0, 0);
    let mut client = Client::new(&cluster.endpoint(0));
    for path in ["/a", "/b", "/c"] {
        client.create(path, b"", 0).unwrap();
    }
    assert_eq!(back_up(&cluster).0, 0);

    cluster.kill_all();
    fs::remove_dir_all(cluster.node_data(0)).unwrap();
    cluster.start().unwrap();
    let mut client = Client::new(&cluster.endpoint(0));
    assert!(back_up(&cluster).1.contains("this cluster is empty"));
    client.create("/a", b"", 0).unwrap();
    assert!(back_up(&cluster).1.contains("a shorter past"));
}
