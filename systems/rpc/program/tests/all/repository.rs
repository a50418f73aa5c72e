//! The backup repository of all systems, with the lightest one.

use std::fs;
use std::path::Path;

use serde_json::Value;
use testkit::{Cluster, Running, free_ports, wait_for};

use crate::{PROGRAM, run};

fn binder_with_registrations() -> Cluster {
    let cluster = Cluster::new(PROGRAM, 1);
    let restore = format!("restore tests/samples/v1.backup --binder {}", cluster.endpoint(0));
    wait_for("the restore", || run(&restore).0.then_some(()));
    cluster
}

fn backups(place: &str) -> Vec<Value> {
    let (_, list) = run(&format!("repository list {place} --json"));
    serde_json::from_str::<Value>(&list).unwrap()["backups"].as_array().cloned().unwrap_or_default()
}

fn refuses(words: &str, advice: &str) {
    let (has_succeeded, text) = run(words);
    assert!(!has_succeeded && text.contains(advice), "{words}: {text}");
}

#[test]
fn a_schedule_keeps_recent_backups_and_admits_that_its_repository_is_gone() {
    let cluster = binder_with_registrations();
    let [place, away] = ["place", "away"].map(|it| cluster.data().join(it).display().to_string());
    assert!(run(&format!("repository init {place}")).0);
    let admin = format!("127.0.0.1:{}", free_ports(1));
    let words = format!(
        "backup --binder {} --repository {place} --every 1s --keep 1s --admin {admin}",
        cluster.endpoint(0)
    );
    let mut agent = Running::spawn(PROGRAM, &Vec::from_iter(words.split(' ').map(String::from)));
    agent.wait_for("has a backup");
    let first = backups(&place).remove(0);
    wait_for("the first backup to expire", || (!backups(&place).contains(&first)).then_some(()));

    let metric = |line: &str| {
        wait_for(line, || {
            testkit::request_text(&admin, "GET /metrics", &[], "")?.contains(line).then_some(())
        });
    };
    fs::rename(&place, &away).unwrap();
    metric("synod_healthy 0\n");
    assert!(!Path::new(&place).exists());
    fs::rename(&away, &place).unwrap();
    metric("synod_healthy 1\n");
    metric("synod_backup_interval_seconds 1\n");
    assert_eq!(agent.stop().code, Some(0));
}

#[test]
fn a_repository_refuses_another_binder_and_its_schedule_says_so() {
    let clusters = [(); 2].map(|()| binder_with_registrations());
    let [own, other] = clusters.each_ref().map(|it| format!("--binder {}", it.endpoint(0)));
    testkit::check_repository_refuses(PROGRAM, &own, &other);

    let place = clusters[0].data().join("place").display().to_string();
    assert!(run(&format!("repository init {place}")).0);
    assert!(run(&format!("backup {own} --repository {place}")).0);
    let admin = format!("127.0.0.1:{}", free_ports(1));
    let words = format!("backup {other} --repository {place} --every 6h --keep 1s --admin {admin}");
    let _agent = Running::spawn(PROGRAM, &Vec::from_iter(words.split(' ').map(String::from)));
    wait_for("the alert", || {
        let metrics = testkit::request_text(&admin, "GET /metrics", &[], "")?;
        metrics.contains("synod_healthy 0\n").then_some(())
    });
    assert_eq!(backups(&place).len(), 1);
}

#[test]
fn a_backup_is_good_only_if_it_is_intact_and_a_node_restores_it() {
    let cluster = binder_with_registrations();
    let [place, key] = ["place", "key"].map(|it| cluster.data().join(it).display().to_string());
    let from = format!("--binder {}", cluster.endpoint(0));
    let saved: Value =
        serde_json::from_str(&run(&format!("backup {place}.file {from} --json")).1).unwrap();
    testkit::check_pipe_and_repository(PROGRAM, &from, ("registrations", &saved["registrations"]));

    fs::write(&key, "0123456789abcdef".repeat(2)).unwrap();
    let with_key = format!("{place} --encryption-key-file {key}");
    assert!(run(&format!("repository init {with_key}")).0);
    let back_up = format!("backup {from} --repository {with_key}");
    assert!(run(&format!("{back_up} --verify")).0);
    refuses(&format!("{back_up} --verify --node-flag --absent"), "unexpected argument");
    let broken_node = format!("{back_up} --verify --node-flag --peer-token-file={key}.absent");
    refuses(&broken_node, "a node cannot restore it");
    refuses(&format!("{back_up} --continuous"), "no continuous backups");
    refuses(&format!("{back_up} file"), "cannot be used with");
    refuses(&format!("repository list {place}"), "it is encrypted");
    refuses(&format!("restore --repository {with_key} --at 2001-01-01T00:00Z"), "before its first");

    let [first, last] = &backups(&with_key)[..] else { panic!("Two backups were taken.") };
    assert_eq!([first, last].map(|it| it["warnings"][0].is_string()), [false, true]);
    let fetch = format!("repository fetch {with_key} {place}.fetched --at");
    assert!(run(&format!("{fetch} {}", first["time"].as_str().unwrap())).0);
    let [file, fetched] = ["file", "fetched"].map(|it| fs::read(format!("{place}.{it}")).unwrap());
    assert_eq!(file, fetched);
    let data = format!("{place}/backups/{}/data", last["name"].as_str().unwrap());
    fs::write(data, "rotten").unwrap();
    refuses(&format!("repository verify {with_key}"), "data is damaged");
}
