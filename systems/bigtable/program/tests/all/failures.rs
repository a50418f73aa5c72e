//! Servers that die, pause, join and leave.

use std::net::SocketAddr;
use std::process::Command;
use std::thread;
use std::time::Duration;

use bigtable_api::{Client, ClientOptions};
use bigtable_rows::{Read, Request, Response, RowSet};
use testkit::{Cluster, wait_for, wait_for_console};

use crate::support::{
    Caller, LONG_LEASE, PROGRAM, SHORT_LEASE, Services, TABLE, run, serve, tablets, values,
    write_request,
};

#[test]
fn up_starts_what_it_stands_on_and_keeps_its_rows() {
    let mut cluster = Cluster::prepared(PROGRAM, 1, &[LONG_LEASE], |_| {});
    let caller = Caller::new(&cluster.endpoint(0));
    caller.create(&["row010"]);
    caller.write(&values(20, 1));
    cluster.stop();
    cluster.start().unwrap();
    Caller::new(&cluster.endpoint(0)).expect(&values(20, 1));

    // A server that has moved asks this.
    let address = cluster.peer_endpoint(0).parse().unwrap();
    let engine = node::log::owner(&cluster.node_data(0)).unwrap().engine;
    let answer = node::peers::ask(&address, None, engine, b"addresses {}", testkit::DEADLINE);
    assert!(answer.unwrap().starts_with(b"addresses "));
}

#[test]
fn rows_survive_the_death_of_all_but_one_server_and_then_of_every_process() {
    let mut services = Services::start();
    let mut cluster = services.cluster(3, &["--tiny", SHORT_LEASE]);
    let caller = Caller::new(&cluster.endpoint(2));
    caller.create(&[]);
    caller.write(&values(300, 1));
    tablets(&cluster.peer_endpoint(2), "tablets that have split and moved", |all| {
        all.iter().any(|it| it["server"] != 2) && all.iter().any(|it| it["files"] != 0)
    });
    // These rows are only in commit logs.
    let mut expected = values(300, 1);
    let changed = values(300, 2).into_iter().step_by(20).collect();
    caller.write(&changed);
    expected.extend(changed);
    cluster.kill(0);
    cluster.kill(1);
    caller.expect(&expected);

    caller.write(&values(10, 3));
    expected.extend(values(10, 3));
    cluster.kill_all();
    for service in [&mut services.gfs, &mut services.locks] {
        service.kill_all();
        service.restart(0).unwrap();
    }
    // A server needs nothing from its folder.
    std::fs::remove_dir_all(cluster.node_data(1)).unwrap();
    cluster.restart(1).unwrap();
    Caller::new(&cluster.endpoint(1)).expect(&expected);
}

#[test]
fn a_paused_server_neither_reads_nor_writes_for_the_tablet_that_it_has_lost() {
    let services = Services::start();
    let cluster = services.cluster(2, &[SHORT_LEASE]);
    Caller::new(&cluster.endpoint(0)).create(&[]);
    let owner = tablets(&cluster.peer_endpoint(0), "a tablet", |_| true)[0]["server"].as_u64();
    let (paused, other) = if owner == Some(0) { (0, 1) } else { (1, 0) };
    let [reader, writer, survivor] =
        [paused, paused, other].map(|it| Caller::new(&cluster.endpoint(it)));
    writer.write(&values(1, 1));
    reader.expect(&values(1, 1));
    let signal = |name: &str| {
        let script = format!("kill -{name} {}", cluster.pids()[&paused]);
        assert!(Command::new("sh").args(["-c", &script]).status().unwrap().success());
    };
    signal("STOP");
    survivor.write(&values(1, 2));
    let late = values(2, 3).split_off("row001");
    let written = thread::scope(|scope| {
        let read = scope.spawn(|| reader.read());
        let written = scope.spawn(|| writer.execute(write_request(&late)));
        // The requests reach the sockets of the paused server during this round trip.
        survivor.expect(&values(1, 2));
        signal("CONT");
        assert_eq!(read.join().unwrap()["row000"], values(1, 2)["row000"]);
        written.join().unwrap()
    });
    // It may pass the write on to the new server. It must not acknowledge it from its old log.
    if written == Ok(Response::Mutated(vec![Ok(())])) {
        assert_eq!(survivor.read().get("row001"), late.get("row001"));
    }
    writer.write(&values(2, 4));
    survivor.expect(&values(2, 4));
}

#[test]
fn a_server_joins_and_replaces_the_founder_while_a_client_writes() {
    let (services, folder) = (Services::start(), tempfile::tempdir().unwrap());
    let (mut founder, [first, first_peers]) = serve(&folder.path().join("a"), &services.flags());
    founder.wait_for("\"serving\"");
    let caller = Caller::new(&first);
    caller.create(&[]);
    caller.write(&values(30, 0));
    let members = |more: &[&str]| run(&[&["members", &first_peers], more].concat());
    assert!(members(&["--remove", "n0"]).is_err(), "The last server must stay.");

    let joining = [&services.flags()[..], &[format!("--join={first_peers}")]].concat();
    let (mut joiner, [second, peers]) = serve(&folder.path().join("b"), &joining);
    joiner.wait_for("\"serving\"");
    wait_for("the new member", || members(&[]).ok().filter(|it| it.contains("n1001")));
    let order = |words: &[&str]| run(&[words, &["--endpoints", &peers]].concat());
    assert!(order(&["compact", "u"]).unwrap_err().contains("there is no table \"u\""));
    order(&["split", "t", r"row01\x00"]).unwrap();
    tablets(&peers, "a split", |all| all.len() == 2 && all[1]["start"] == r"row01\x00");
    // A tablet that moves forgets the order to compact.
    tablets(&peers, "the balance", |all| all[0]["server"] != all[1]["server"]);
    order(&["compact", "t"]).unwrap();
    tablets(&peers, "a compaction", |all| all.iter().all(|it| it["files"] == 1));
    assert!(order(&["split", "t", ""]).unwrap_err().contains("the empty key"));
    assert!(order(&["move", "t", "a", "--to=n7"]).unwrap_err().contains("n7 holds no lock"));

    let caller = Caller::new(&second);
    let last = thread::scope(|scope| {
        assert!(members(&["--remove", "n0"]).unwrap_err().contains("one more node"));
        members(&["--remove", "n0", "--accept-no-fault-tolerance"]).unwrap();
        let exit = scope.spawn(|| founder.wait_for_exit());
        let last = (1..).inspect(|it| caller.write(&values(30, *it))).find(|_| exit.is_finished());
        assert_eq!(exit.join().unwrap().code, Some(0));
        last.unwrap()
    });
    caller.expect(&values(30, last));
    tablets(&peers, "one server", |all| all.iter().all(|it| it["server"] == 1001));
    let admin = second.parse::<SocketAddr>().unwrap().port() + 2;
    wait_for_console(admin, "a console without the founder", |it| !it.to_string().contains(&first));
}

#[test]
fn an_operator_moves_a_tablet_and_tells_tables_of_one_id_apart() {
    let services = Services::start();
    let cluster = services.cluster(2, &[]);
    let (caller, peers) = (Caller::new(&cluster.endpoint(0)), cluster.peer_endpoint(0));
    caller.create(&[]);
    caller.write(&values(5, 1));
    // With one tablet, the master has no reason to move it back.
    let to = 1 - tablets(&peers, "a tablet", |_| true)[0]["server"].as_u64().unwrap();
    let order = ["move", "t", "row001", &format!("--to=n{to}"), "--endpoints", &peers];
    wait_for("the second server", || run(&order).ok());
    tablets(&peers, "a move", |all| all[0]["server"] == to);
    caller.expect(&values(5, 1));

    let list = || run(&["tablets", "--endpoints", &peers]).unwrap();
    assert!(!list().contains(TABLE));
    let table = "projects/p/instances/other/tables/t".into();
    caller.create_table(Request::CreateTable { table, schema: <_>::default(), splits: vec![] });
    assert!(list().contains(TABLE));
}

#[test]
fn rows_stay_linearizable_while_servers_and_the_nodes_of_both_services_fail() {
    let folder = tempfile::tempdir().unwrap();
    let history = folder.path().join("history").display().to_string();
    // A slow machine needs more than the default 2 s to renew a lease, and to acknowledge a write.
    let flags = ["chaos", "--seed=1", "--think-time=150", "--timeout=5000", SHORT_LEASE];
    let report = run(&[&flags[..], &["--history", &history]].concat()).unwrap();
    assert!(report.contains("no violation"), "{report}");
    let history = std::fs::read_to_string(history).unwrap();
    for event in ["of GFS is paused", "of the lock service is killed", r#""f":"append""#] {
        assert!(history.contains(event), "The history has no {event}.");
    }
}

#[test]
fn a_copy_of_the_only_server_answers_nothing_until_its_original_has_gone() {
    let (services, folder) = (Services::start(), tempfile::tempdir().unwrap());
    let [data, copied] = ["original", "copy"].map(|name| folder.path().join(name));
    let (original, [clients, _]) = serve(&data, &services.flags());
    let caller = Caller::new(&clients);
    caller.create(&[]);
    caller.write(&values(5, 1));

    assert!(Command::new("cp").arg("-a").args([&data, &copied]).status().unwrap().success());
    let (mut copy, [clients, _]) = serve(&copied, &services.flags());
    copy.wait_for("the database is");
    caller.write(&values(10, 2));
    let timeout = Duration::from_millis(500);
    let options = ClientOptions { endpoints: vec![clients.clone()], timeout, ..Default::default() };
    let impatient = Client::new(options);
    let read = Request::ReadRows(Read::new(TABLE, RowSet::all()));
    for request in [read, write_request(&values(1, 3))] {
        match caller.runtime.block_on(impatient.execute(request)) {
            Ok(Response::Mutated(results)) => assert!(results[0].is_err()),
            other => assert!(other.is_err(), "{other:?}"),
        }
    }
    caller.expect(&values(10, 2));

    assert_eq!(original.stop().code, Some(0));
    let successor = Caller::new(&clients);
    successor.write(&values(1, 2));
    successor.expect(&values(10, 2));
}

#[test]
fn a_node_without_clients_counts_no_requests() {
    let cluster = Cluster::prepared(PROGRAM, 1, &[LONG_LEASE], |_| {});
    testkit::check_counts_only_clients(&cluster, "tablets");
}
