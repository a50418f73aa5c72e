//! The words, the AdminServer, the metrics and the audit log. The conformance suite compares them
//! with ZooKeeper's.

use testkit::DEADLINE;

use crate::client::{Client, EPHEMERAL, eventually, exchange, new_session};
use crate::cluster;
use crate::site::Site;

#[test]
fn words_commands_and_metrics_show_the_same_session() {
    let mut site = Site::new();
    let mut client = site.start_alone(&format!(
        "admin.enableServer=true\nadmin.serverPort={}\nmetricsProvider.httpPort={}\n",
        site.port(1) + 3,
        site.port(1) + 4
    ));
    client.create("/lock", b"", EPHEMERAL).unwrap();
    client.get("/lock", true).unwrap();
    let session = format!("{:#x}", client.handshake.session);
    for (word, part) in [
        ("dump", format!("{session}:\n\t/lock\n")),
        ("wchc", format!("{session}\n\t/lock\n")),
        ("wchp", format!("/lock\n\t{session}\n")),
        ("cons", format!("sid={session},lop=GETD")),
        ("mntr", "zk_ephemerals_count\t1\n".into()),
        ("srst", "Server stats reset.\n".into()),
        ("srvr", "Mode: standalone\n".into()),
    ] {
        let text = site.ask(1, word);
        assert!(text.contains(&part), "{part} in {word}: {text}");
    }
    for (offset, path, host, part) in [
        (3, "/commands/ruok", "localhost", "\"error\" : null"),
        (3, "/commands/mntr", "localhost", "\"ephemerals_count\" : 1"),
        (3, "/commands/nothing", "localhost", "Unknown command: nothing"),
        (3, "/commands/dump", "rebound.example", "HTTP/1.1 403"),
        (3, "/metrics", "localhost", "synod_"),
        (4, "/metrics", "scraped.example", "\nephemerals_count 1"),
    ] {
        let request = format!("GET {path} HTTP/1.1\r\nHost: {host}\r\nConnection: close\r\n\r\n");
        let text = exchange(&site.address(1, offset), &request);
        assert!(text.contains(part), "{part} in {path}: {text}");
    }
}

#[test]
fn the_admin_server_hides_paths_from_those_who_would_need_a_login() {
    let mut site = Site::new();
    let jaas = site.folder.path().join("jaas");
    std::fs::write(&jaas, "Server { DigestLoginModule required user_app=\"secret\"; };").unwrap();
    site.start_alone(&format!(
        "admin.enableServer=true\nadmin.serverPort={}\n4lw.commands.whitelist=wchp\n\
         sessionRequireClientSASLAuth=true\njava.security.auth.login.config={}\n",
        site.port(1) + 3,
        jaas.display()
    ));
    for (command, status) in [("dump", 403), ("wchc", 403), ("wchp", 200)] {
        let request = format!("GET /commands/{command} HTTP/1.0\r\nHost: localhost\r\n\r\n");
        let text = exchange(&site.address(1, 3), &request);
        assert!(text.contains(&format!(" {status} ")), "{text}");
    }
}

#[test]
fn the_audit_log_has_each_write_and_no_password() {
    let mut site = Site::new();
    let mut client = site.start_alone("audit.enable=true\n");
    client.log_in("ann:hidden");
    client.create("/a result=failure", b"", 0).unwrap();
    client.set("/missing", b"").unwrap_err();
    let server = site.server(1);
    server.wait_for("operation=setData znode=/missing result=failure");
    let line = "user=127.0.0.1,ann ip=127.0.0.1 operation=create znode=\"/a result=failure\"";
    assert!(server.log().contains(line) && !server.log().contains("hidden"), "{}", server.log());
}

#[test]
fn mntr_counts_the_start_and_checkpoints() {
    let mut cluster = cluster(1, &[]);
    cluster.kill(0);
    cluster.restart_with(0, &["--checkpoint-bytes=100000".into()]).unwrap();
    let mntr = || exchange(&cluster.endpoint(0), "mntr");
    let mut client = Client::new(&cluster.endpoint(0));
    let text = mntr();
    assert!(text.contains("zk_cnt_dbinittime\t1\n") && text.contains("zk_cnt_snapshottime\t0\n"));
    if cluster.data().metadata().unwrap().created().is_err() {
        return eprintln!("SKIPPED: timing a snapshot needs a file system with creation times");
    }
    client.create("/a", b"", 0).unwrap();
    eventually(|| {
        client.set("/a", &vec![0; 50_000]).unwrap();
        (!mntr().contains("zk_cnt_snapshottime\t0\n")).then_some(())
    });
}

/// Waits until each of these metrics of a server has reached a value.
fn wait_for_metrics(site: &Site, id: u16, least: u64, names: &str) {
    for name in names.split_whitespace() {
        testkit::wait_for(name, || (site.metric(id, name) >= least).then_some(()));
    }
}

#[test]
fn mntr_measures_writes_sessions_and_members_that_catch_up() {
    const OBSERVER: u16 = 3;
    let mut site = Site::new();
    let observer = site.lines(&[OBSERVER]).replace(';', ":observer;");
    let settings = format!("{}{observer}minSessionTimeout=100\n", site.lines(&[1, 2]));
    site.start(1, &settings);
    site.start(2, &settings);
    let leads = |id: &u16| site.ask(*id, "srvr").contains("Mode: leader");
    let leader = eventually(|| [1, 2].into_iter().find(leads));
    let follower = 3 - leader;
    let mut client = site.client(follower);
    client.create("/a", b"", 0).unwrap();
    for _ in 0..9 {
        client.set("/a", b"").unwrap();
    }
    let everywhere = "cnt_proposal_ack_creation_latency cnt_propagation_latency \
        sum_sync_processor_batch_size";
    wait_for_metrics(&site, leader, 10, &format!("{everywhere} cnt_quorum_ack_latency"));
    let received = "cnt_proposal_latency cnt_commit_propagation_latency \
        learner_proposal_received_count learner_commit_received_count";
    wait_for_metrics(&site, follower, 10, &format!("{everywhere} {received}"));
    assert_eq!(site.metric(follower, "cnt_quorum_ack_latency"), 0);
    assert!(site.metric(follower, "max_propagation_latency") < DEADLINE.as_millis() as u64);
    wait_for_metrics(&site, follower, 1, "cnt_follower_sync_time");
    wait_for_metrics(&site, leader, 1, "diff_count max_inflight_diff_count");
    for name in ["snap_count", "revalidate_count", "stale_sessions_expired"] {
        assert_eq!(site.metric(leader, name), 0, "{name}");
    }

    drop(Client::resume(&site.address(follower, 0), &site.client(leader).handshake));
    drop(Client::resume(&site.address(leader, 0), &new_session(100)));
    wait_for_metrics(&site, leader, 1, "revalidate_count stale_sessions_expired");
    wait_for_metrics(&site, follower, 1, "connection_drop_count");

    // The leader keeps at most 8 MiB of its log for a node that is not connected.
    for _ in 0..12 {
        client.set("/a", &vec![0; 1_000_000]).unwrap();
    }
    let largest = site.metric(leader, "max_proposal_size");
    assert!((1_000_000..1_001_000).contains(&largest), "{largest}");
    assert!(site.metric(leader, "min_proposal_size") < 100);
    assert!(site.ask(leader, "srvr").contains(&format!("/{largest}\n")));
    site.ask(leader, "srst");
    assert!(!site.ask(leader, "srvr").contains(&format!("/{largest}\n")));
    site.start(OBSERVER, &settings);
    wait_for_metrics(&site, OBSERVER, 1, "cnt_observer_sync_time");
    wait_for_metrics(&site, leader, 1, "snap_count max_inflight_snap_count");

    let diffs = site.metric(leader, "diff_count");
    site.start(OBSERVER, &settings);
    wait_for_metrics(&site, leader, diffs + 1, "diff_count");
    wait_for_metrics(&site, OBSERVER, 1, "cnt_startup_snap_load_time cnt_startup_txns_load_time");
    site.start(follower, &settings);
    wait_for_metrics(&site, follower, 22, "sum_startup_txns_loaded");
}
