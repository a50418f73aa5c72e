//! What operators use: words, the console, observers and changes of the members.

use std::io::{ErrorKind, Write};
use std::net::TcpStream;

use rustix::process::{Pid, Signal, kill_process};
use synod_zookeeper::wire::jute::Reader;
use synod_zookeeper::wire::opcode as op;
use testkit::{Cluster, Running, free_ports, wait_for};
use zookeeper::acl::{ALL, Acl, Id};

use crate::client::{Client, eventually, exchange, new_session};
use crate::{PROGRAM, SLOW_TIMERS, cluster, run};

/// The id of the scheme digest for `super:secret`.
const SUPER: &str = "--super-digest=super:lK75jTNcA+U9vtVEw5vB51mj/w4=";

/// Waits until the `mntr` of one of these nodes has all these lines.
fn wait_for_metrics(cluster: &Cluster, nodes: &[u16], lines: &[&str]) {
    wait_for(&lines.join(", "), || {
        let mut texts = nodes.iter().map(|node| exchange(&cluster.endpoint(*node), "mntr"));
        texts.find(|text| lines.iter().all(|line| text.contains(&format!("zk_{line}\n"))))
    });
}

#[test]
fn the_leader_counts_neither_a_paused_nor_a_dead_follower() {
    let mut cluster = Cluster::new(PROGRAM, 3);
    let expect = |cluster: &Cluster, nodes: &[u16], count: u32| {
        let [alive, synced] = ["learners", "synced_followers"].map(|it| format!("{it}\t{count}"));
        wait_for_metrics(cluster, nodes, &[&alive, &synced, "quorum_size\t3"]);
    };
    expect(&cluster, &[0, 1, 2], 2);
    let pid = Pid::from_raw(cluster.pids()[&0].cast_signed()).unwrap();
    kill_process(pid, Signal::STOP).unwrap();
    expect(&cluster, &[1, 2], 1);
    kill_process(pid, Signal::CONT).unwrap();
    expect(&cluster, &[0, 1, 2], 2);
    cluster.kill(0);
    expect(&cluster, &[1, 2], 1);
}

#[test]
fn the_configuration_loses_its_client_addresses_when_the_flag_is_added() {
    let mut cluster = cluster(2, &[]);
    let expect = |cluster: &Cluster, addresses: usize| {
        wait_for("the configuration", || {
            let data = Client::new(&cluster.endpoint(0)).get("/zookeeper/config", false).ok()?.0;
            let text = String::from_utf8(data).unwrap();
            (text.lines().count() == 3 && text.matches(';').count() == addresses).then_some(())
        });
    };
    expect(&cluster, 2);
    for node in cluster.nodes() {
        cluster.kill(node);
        cluster.restart_with(node, &["--hide-client-addresses".into()]).unwrap();
    }
    expect(&cluster, 0);
}

#[test]
fn words_are_answered_as_far_as_the_list_allows() {
    let cluster = cluster(1, &["--four-letter-words=ruok,wchs"]);
    let ask = |word| exchange(&cluster.endpoint(0), word);
    let mut client = Client::new(&cluster.endpoint(0));
    client.get("/", true).unwrap();
    assert_eq!(ask("ruok"), "imok");
    assert_eq!(ask("wchs\n"), "1 connections watching 1 paths\nTotal watches:1\n");
    assert_eq!(ask("cons"), "cons is not executed because it is not in the whitelist.\n");
}

#[test]
fn the_console_shows_what_everybody_may_read_as_text() {
    let cluster = cluster(1, &[]);
    let mut client = Client::new(&cluster.endpoint(0));
    client.create("/<b>'&", b"<script>", 0).unwrap();
    let private = Acl { permissions: ALL, id: Id::Ip("127.0.0.1".into()) };
    client.create_with("/private", b"secret", &[private], 0).unwrap();
    let get = |query: &str, host: &str| {
        let request = format!("GET /znodes{query} HTTP/1.1\r\nhost: {host}\r\n\r\n");
        exchange(&format!("127.0.0.1:{}", cluster.base_port() + 2), &request)
    };
    assert!(
        get("", "localhost:1").contains("<a href='?path=%2F%3Cb%3E%27%26'>&lt;b>&#39;&amp;</a>")
    );
    assert!(get("?path=%2F%3Cb%3E%27%26", "127.0.0.1").contains("<pre>\n&lt;script></pre>"));
    let private = get("?path=/private", "[::1]");
    assert!(private.contains("does not let everybody") && !private.contains("secret"));
    assert!(get("", "elsewhere.example").starts_with("HTTP/1.1 403"));
}

#[test]
fn an_observer_serves_clients_and_reconfig_gives_it_a_vote() {
    let flags = ["--reconfig-enabled", SUPER];
    let (cluster, folder) = (cluster(3, &flags), tempfile::tempdir().unwrap());
    let port = free_ports(1);
    let (address, peers) = (format!("127.0.0.1:{port}"), format!("127.0.0.1:{}", port + 1));
    let arguments = format!(
        "serve --with-parent --learner --listen={address}/{peers} --join={} --data={}",
        cluster.peer_endpoint(0),
        folder.path().display()
    );
    let mut observer = Running::spawn(
        PROGRAM,
        &Vec::from_iter(arguments.split(' ').chain(SLOW_TIMERS).map(String::from)),
    );
    observer.wait_for("ready to serve");
    Client::new(&address).create("/a", b"", 0).unwrap();
    assert!(exchange(&address, "srvr").contains("Mode: observer"));
    wait_for_metrics(&cluster, &[0, 1, 2], &["synced_followers\t2", "synced_observers\t1"]);

    let mut client = Client::new(&cluster.endpoint(0));
    let config =
        |client: &mut Client| String::from_utf8(client.get("/zookeeper/config", false).unwrap().0);
    eventually(|| config(&mut client).unwrap().contains(":observer;").then_some(()));
    let joining = format!("server.4={peers}:1:participant;{address}");
    let reconfig = |client: &mut Client, joining: &str, version| {
        client.call(op::RECONFIG, |it| it.text(joining).text("2").buffer(None).long(version))
    };
    assert_eq!(reconfig(&mut client, &joining, -1), Err(-102));
    client.log_in("super:secret");
    assert_eq!(reconfig(&mut client, &joining, 5), Err(-103));
    assert_eq!(reconfig(&mut client, "server.5=127.0.0.1:1:2;3", -1), Err(-13));
    let body = eventually(|| reconfig(&mut client, &joining, -1).ok());
    let lines = Vec::from_iter(Reader(&body).text().unwrap().lines());
    assert_eq!(
        Vec::from_iter(lines.iter().map(|it| &it[..8])),
        ["server.1", "server.3", "server.4", "version="]
    );
    assert!(lines[2].contains(":participant;"), "{lines:?}");

    // The client removes its own server and one more. Both may be killed after the response.
    client.get("/zookeeper/config", true).unwrap();
    let body = client.call(op::RECONFIG, |it| it.buffer(None).text("1,3").buffer(None).long(-1));
    assert!(Reader(&body.unwrap()).text().unwrap().starts_with("server.4="));
    assert_eq!(client.events.len(), 1);
    drop(cluster);
    Client::new(&address).create("/b", b"", 0).unwrap();
}

#[test]
fn a_backup_restores_into_a_new_cluster_and_a_damaged_one_does_not() {
    let (old, new, folder) =
        (cluster(1, &[]), cluster(1, &["--await-import"]), tempfile::tempdir().unwrap());
    let (mut client, backup) = (Client::new(&old.endpoint(0)), folder.path().join("monday"));
    let large = Vec::from_iter((0..700_000).map(|index| (index % 251) as u8));
    let paths = [&large[..], b"", b"small"].map(|data| client.create("/job-", data, 2).unwrap());
    let (name, into) = (backup.to_str().unwrap(), format!("--endpoints={}", new.peer_endpoint(0)));
    let (code, text) = run(&["backup", name, "--endpoints", &old.peer_endpoint(0)]);
    assert!(code == 0 && text.contains("has 7 znodes"), "{text}");

    assert!(Client::attempt(&new.endpoint(0), &client.handshake, false).is_none());
    assert!(Client::attempt(&new.endpoint(0), &new_session(4_000), false).is_none());
    let admin = format!("127.0.0.1:{}", new.base_port() + 2);
    let readiness = || exchange(&admin, "GET /readyz HTTP/1.1\r\nhost: localhost\r\n\r\n");
    eventually(|| readiness().contains("waits for `migrate`").then_some(()));
    assert!(exchange(&new.endpoint(0), "srvr").contains("not currently serving"));
    let files = std::fs::read_dir(backup.join("version-2")).unwrap().map(|it| it.unwrap().path());
    let snapshot = files.max().unwrap();
    let mut bytes = std::fs::read(&snapshot).unwrap();
    for expected in ["incomplete or damaged", "The cluster has 7 znodes"] {
        bytes[350_000] ^= 1; // The second time, this repairs the file.
        std::fs::write(&snapshot, &bytes).unwrap();
        let (_, text) = run(&["restore", name, &into]);
        assert!(text.contains(expected), "{text}");
    }
    let mut restored = Client::new(&new.endpoint(0));
    assert!(readiness().starts_with("HTTP/1.1 200"));
    for path in paths {
        let (data, mut stat) = client.get(&path, false).unwrap();
        // A stat counts each sequence number twice.
        stat.cversion += 2 << 24;
        stat.version += 1 << 24;
        stat.aversion += 1 << 24;
        assert!(restored.get(&path, false) == Ok((data, stat)), "{path} differs");
    }
    assert_eq!(restored.create("/job-", b"", 2).unwrap(), format!("/job-{:010}", (1 << 24) + 3));
}

#[test]
fn a_node_without_clients_counts_no_requests() {
    testkit::check_counts_only_clients(&Cluster::new(PROGRAM, 1), "znodes");
}

#[test]
fn a_node_that_waits_for_its_ensemble_answers_a_probe_before_it_refuses_a_session() {
    let folder = tempfile::tempdir().unwrap();
    let ports = [free_ports(1), free_ports(1)];
    let members = ports.map(|port| format!("127.0.0.1:{port}/127.0.0.1:{}", port + 1)).join(",");
    let words = format!(
        "serve --with-parent --cluster=1 --node=0 --members={members} \
         --four-letter-words=ruok --data={}",
        folder.path().display()
    );
    let mut node = Running::spawn(PROGRAM, &Vec::from_iter(words.split(' ').map(String::from)));
    node.wait_for("listening");
    let address = format!("127.0.0.1:{}", ports[0]);
    let mut session = TcpStream::connect(&address).unwrap();
    session.write_all(&44_u32.to_be_bytes()).unwrap();
    for _ in 0..2 {
        assert_eq!(exchange(&address, "ruok"), "imok");
    }
    session.set_nonblocking(true).unwrap();
    assert_eq!(session.peek(&mut [0]).map_err(|it| it.kind()), Err(ErrorKind::WouldBlock));
}
