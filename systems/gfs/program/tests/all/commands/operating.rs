//! Servers that fail, join and leave.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use gfs_client::CreateOptions;
use testkit::{Running, free_ports};

use super::{CHUNK, PROGRAM, SMALL_CHUNKS, Shell, noise, wait_until};

/// Returns the files of the replicas in a node's folder.
fn replicas(folder: &Path) -> Vec<PathBuf> {
    let entries = |it: PathBuf| fs::read_dir(it).into_iter().flatten().map(|it| it.unwrap().path());
    let tops = entries(folder.into()).filter(|it| it.to_string_lossy().contains("/chunks-"));
    tops.flat_map(entries).flat_map(entries).collect()
}

#[test]
fn fsck_finds_a_rotten_replica_and_the_chunks_of_a_dead_server() {
    let mut it = Shell::new(3);
    let (client, bytes) = (it.client(), noise(CHUNK));
    client.write("/file", &bytes, SMALL_CHUNKS).unwrap();
    assert!(it.ok("fsck --compare").starts_with("1 file, 1 chunk, 64.0 KiB: 0 missing"));
    let replica = replicas(&it.cluster.node_data(1)).remove(0);
    let mut rotten = fs::read(&replica).unwrap();
    rotten[CHUNK as usize / 2] ^= 1;
    fs::write(replica, rotten).unwrap();
    let (code, text) = it.run("fsck --compare");
    assert!(code == 4 && text.contains("damaged: /file") && text.contains("n1"), "{text}");
    assert!(client.read("/file").unwrap() == bytes);
    wait_until("repair", || it.run("fsck --compare").0 == 0);

    client.write("/single", b"x", CreateOptions { replication: Some(1), ..SMALL_CHUNKS }).unwrap();
    it.cluster.kill(client.chunks("/single", 0..1).unwrap()[0].servers[0] as u16);
    wait_until("dead server", || it.ok("servers").contains(" down "));
    let (code, text) = it.run("fsck");
    assert!(code == 1 && text.contains("missing: /single"), "{text}");
    let (code, text) = it.run("fsck /file");
    assert!(code == 4 && text.contains("2 of 3 replicas"), "{text}");
}

#[test]
fn a_node_joins_and_another_is_drained_and_removed() {
    let it = Shell::new(3);
    let (client, bytes) = (it.client(), noise(6 * CHUNK));
    client.write("/file", &bytes, SMALL_CHUNKS).unwrap();
    it.refuses("drain n2 --no-wait", "could keep only 2 replicas");
    assert!(!it.ok("servers").contains("drain"));
    it.ok("drain n2 --no-wait --accept-fewer-replicas");
    it.ok("drain n2 --cancel");
    let (port, peer) = (free_ports(1), it.cluster.peer_endpoint(0));
    let words = format!(
        "serve --with-parent --superuser=admin --trust-user-name --name=new --join={peer} \
         --listen=127.0.0.1:{port}/127.0.0.1:{} --data={}",
        port + 1,
        it.path("new").display()
    );
    let mut joiner = Running::spawn(PROGRAM, &Vec::from_iter(words.split(' ').map(Into::into)));
    joiner.wait_for("ready to serve");
    wait_until("fourth server", || it.ok("servers").matches(" up ").count() == 4);

    it.refuses("drain n9", "is no server");
    it.refuses("drain n1 --user guest", "uperuser");
    assert!(it.ok("drain n1").contains("members PEER --remove n1"));
    assert!(it.ok("servers").contains(" drained "));
    it.ok(&format!("members {peer} --remove n1"));
    wait_until("removal", || client.servers().unwrap().iter().all(|server| server.node != 1));
    assert!(it.ok("fsck --compare").contains("All are healthy"));
    assert_eq!(replicas(&it.path("new")).len(), 6);
    assert!(client.read("/file").unwrap() == bytes);
}

#[test]
fn a_member_with_the_only_replica_is_drained_before_it_is_removed() {
    let mut it = Shell::new(3);
    let client = it.client();
    client.write("/file", b"x", CreateOptions { replication: Some(1), ..SMALL_CHUNKS }).unwrap();
    let holder = client.chunks("/file", 0..1).unwrap()[0].servers[0] as u16;
    let peer = it.cluster.peer_endpoint((holder + 1) % 3);
    let remove = format!("members {peer} --remove n{holder}");
    it.cluster.kill(holder);
    wait_until("refusal", || {
        let (code, text) = it.run(&remove);
        assert_eq!(code, 2, "{text}");
        text.contains("it is down")
    });
    it.cluster.restart_with(holder, &["--trust-user-name".into()]).unwrap();
    wait_until("removal", || {
        it.run(&remove);
        client.servers().unwrap().len() == 2
    });
    assert_eq!(client.read("/file").unwrap(), b"x");
}

#[test]
fn a_member_takes_chunks_again_after_its_removal_is_refused() {
    let mut it = Shell::new(3);
    wait_until("three servers", || it.ok("servers").matches(" up ").count() == 3);
    it.cluster.kill(2);
    wait_until("a dead server", || it.run("servers").1.contains(" down "));
    let (code, text) = it.run(&format!("members {} --remove n1", it.cluster.peer_endpoint(0)));
    assert!(code == 2 && text.contains("would lack a majority"), "{text}");
    assert_eq!(it.ok("servers").matches(" up ").count(), 2);
}

#[test]
fn the_last_member_that_takes_chunks_is_not_removed() {
    let it = Shell::new(3);
    wait_until("three servers", || it.ok("servers").matches(" up ").count() == 3);
    it.ok("drain n0 --no-wait --accept-fewer-replicas");
    it.ok("drain n1 --no-wait --accept-fewer-replicas");
    let (code, text) = it.run(&format!("members {} --remove n2", it.cluster.peer_endpoint(0)));
    assert!(code == 2 && text.contains("all other servers are being drained"), "{text}");
    assert_eq!(it.ok("servers").matches(" up ").count(), 1);
}

#[test]
fn acknowledged_records_survive_crashes_full_disks_and_flipped_bits() {
    // A bit flips only while a chunk has three replicas, which a slow run need not reach.
    for _ in 0..5 {
        let folder = tempfile::tempdir().unwrap();
        let mut chaos = Command::new(PROGRAM);
        chaos.args(["chaos", "--seed=1"]).current_dir(&folder).env_remove("HADOOP_USER_NAME");
        let output = chaos.output().unwrap();
        assert!(output.status.success(), "{output:?}");
        let history = fs::read_to_string(folder.path().join("synod-history.jsonl")).unwrap();
        for event in ["crash n", "is full", r#""value":true"#] {
            assert!(history.contains(event), "the history has no {event}");
        }
        if history.contains("a bit flips") {
            return;
        }
    }
    panic!("No run flips a bit.");
}
