//! The words, the AdminServer, the metrics and the audit log. The conformance suite compares them
//! with ZooKeeper's.

use crate::client::{Client, EPHEMERAL, eventually, exchange};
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
fn mntr_counts_the_start_and_checkpoints_and_omits_what_is_not_measured() {
    let mut cluster = cluster(1, &[]);
    cluster.kill(0);
    cluster.restart_with(0, &["--checkpoint-bytes=100000".into()]).unwrap();
    let mntr = || exchange(&cluster.endpoint(0), "mntr");
    let mut client = Client::new(&cluster.endpoint(0));
    let text = mntr();
    assert!(text.contains("zk_cnt_dbinittime\t1\n") && text.contains("zk_cnt_snapshottime\t0\n"));
    assert!(!text.contains("stale_sessions_expired"), "{text}");
    if cluster.data().metadata().unwrap().created().is_ok() {
        client.create("/a", b"", 0).unwrap();
        eventually(|| {
            client.set("/a", &vec![0; 50_000]).unwrap();
            (!mntr().contains("zk_cnt_snapshottime\t0\n")).then_some(())
        });
    }
}
