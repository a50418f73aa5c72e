//! A cluster of binders.

use rpc_runtime::binder::wire::{Mapping, port_mapper};
use rpc_runtime::{CallError, Cause, Client, Refusal};
use testkit::{Cluster, wait_for};

use crate::{PROGRAM, run, serve};

/// Repeats a command until it succeeds, because an election fails calls.
fn succeed(words: &str) -> String {
    wait_for(words, || Some(run(words)).filter(|it| it.0)).1
}

#[test]
fn every_node_finds_a_server_also_after_all_were_killed() {
    let mut cluster = Cluster::new(PROGRAM, 3);
    succeed(&format!("restore tests/samples/v1.backup --binder {}", cluster.endpoint(0)));
    let (_server, [tcp, _]) = serve(&format!("--binder {}", cluster.endpoint(0)));
    assert_eq!(succeed(&format!("example add 5 --binder {}", cluster.endpoint(1))), "5\n");
    cluster.kill_all();
    cluster.start().unwrap();
    assert_eq!(succeed(&format!("example add 2 --udp --binder {}", cluster.endpoint(2))), "7\n");

    let file = cluster.data().join("backup");
    succeed(&format!("backup {} --binder {}", file.display(), cluster.endpoint(1)));
    let mut bytes = std::fs::read(&file).unwrap();
    bytes[30] ^= 1;
    std::fs::write(&file, bytes).unwrap();
    let restore = format!("restore {} --binder {}", file.display(), cluster.endpoint(1));
    assert!(run(&restore).1.contains("the backup is damaged"));

    let mut client = port_mapper::Client(Client::tcp(cluster.endpoint(2).parse().unwrap()));
    let mapping = |program, port| Mapping { program, version: 1, protocol: 6, port };
    let port = wait_for("a port", || client.get_port(&mapping(0x2000_0001, 0)).ok());
    assert_eq!(port, u32::from(tcp.port()));
    assert_eq!(wait_for("a port", || client.get_port(&mapping(77, 0)).ok()), 1234);
    for taken in [mapping(77, 1), mapping(100_000, 1), mapping(78, 0), mapping(78, 70_000)] {
        assert!(!wait_for("an answer", || client.set(&taken).ok()), "{taken:?}");
    }
    for (version, indirect) in [(2, 5), (3, 5), (4, 5), (4, 10)] {
        let result = client.0.call_encoded(100_000, version, indirect, &Default::default());
        assert_eq!(
            result,
            Err(CallError::NotExecuted(Cause::Refused(Refusal::ProcedureUnavailable)))
        );
    }
}
