//! A cluster of binders.

use std::sync::atomic::{AtomicBool, Ordering};

use rpc::binder::to_universal;
use rpc_runtime::binder::wire::{AddressItem, Mapping, RpcbindCall, port_mapper, rpcbind};
use rpc_runtime::{CallError, Cause, Client, Listener, Refusal, Server, Service, Transport};
use testkit::{Cluster, Running, free_ports, wait_for};

use crate::{PROGRAM, loopback, run, serve};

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
    let listed = succeed(&format!("registrations --json --binder {}", cluster.endpoint(0)));
    cluster.kill_all();
    let data = cluster.node_data(0);
    let file = cluster.data().join("salvaged");
    let other = format!("backup {} --data {} --host 192.0.2.1", file.display(), data.display());
    assert!(run(&other).1.contains("are [127.0.0.1]"));
    let saved = testkit::back_up_directory(PROGRAM, &data, &file, "");
    assert_eq!(saved["registrations"], listed.lines().filter(|it| !it.contains("100000")).count());
    cluster.start().unwrap();
    assert_eq!(succeed(&format!("example add 2 --udp --binder {}", cluster.endpoint(2))), "7\n");

    let other = cluster.data().join("cluster.json");
    let mistake = format!("backup {} --binder {}", other.display(), cluster.endpoint(1));
    assert!(run(&mistake).1.contains("is no backup"));
    let file = cluster.data().join("backup");
    std::fs::copy("tests/samples/v1.backup", &file).unwrap();
    let again = format!("backup {} --binder {}", file.display(), cluster.endpoint(1));
    assert!(run(&again).1.contains("--replace"));
    succeed(&format!("{again} --replace"));
    let mut bytes = std::fs::read(&file).unwrap();
    bytes[30] ^= 1;
    std::fs::write(&file, bytes).unwrap();
    let restore = format!("restore {} --binder {}", file.display(), cluster.endpoint(1));
    assert!(run(&restore).1.contains("incomplete or damaged"));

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

/// The first release has written the sample. It has a checkpoint within the registrations of the
/// programs 100 to 159. The log then removes the first, and adds program 77.
#[test]
fn the_data_directory_of_format_1_is_served() {
    const TCP: u32 = 6;
    const UDP: u32 = 17;
    let copy = tempfile::tempdir().unwrap();
    for file in std::fs::read_dir("tests/samples/v1").unwrap().map(Result::unwrap) {
        std::fs::copy(file.path(), copy.path().join(file.file_name())).unwrap();
    }
    let port = free_ports(1);
    let listen = format!("--listen=127.0.0.1:{port}/127.0.0.1:{}", port + 1);
    let data = format!("--data={}", copy.path().display());
    let mut node = Running::spawn(PROGRAM, &["serve".into(), "--with-parent".into(), listen, data]);
    node.wait_for("have format 2");
    let mut client = port_mapper::Client(Client::tcp(([127, 0, 0, 1], port).into()));
    let kept = (101..160).map(|program| (program, TCP, 2000 + program));
    for (program, protocol, port) in kept.chain([(100, TCP, 0), (77, UDP, 1234)]) {
        let mapping = Mapping { program, version: 1, protocol, port: 0 };
        assert_eq!(wait_for("a port", || client.get_port(&mapping).ok()), port, "{mapping:?}");
    }
}

fn listen(service: Service) -> (Server, Listener) {
    let server = Server::new(vec![service]).unwrap();
    let listener = server.listen_tcp(loopback()).unwrap();
    (server, listener)
}

/// Starts a server of a program whose procedures all succeed.
fn listen_as(program: u32) -> (Server, Listener) {
    listen(Service::new(program, 1, |_, _| Ok(Default::default())))
}

#[test]
fn a_server_that_leaves_does_not_unregister_its_successor() {
    let cluster = Cluster::new(PROGRAM, 1);
    succeed(&format!("registrations --binder {}", cluster.endpoint(0)));
    let binder = cluster.endpoint(0).parse().unwrap();
    let (old, new) = (listen_as(7), listen_as(7));
    let mut client = port_mapper::Client(Client::tcp(binder));
    let mapping = Mapping { program: 7, version: 1, protocol: 6, port: 0 };
    old.0.register(&old.1, binder).unwrap();
    let before = rpcbind::Client(Client::tcp(binder)).dump().unwrap();
    new.0.register(&new.1, binder).unwrap();
    // Through this proxy, the successor has registered between the old server's DUMP and UNSET.
    let (_, proxy) =
        listen(Service::new(rpcbind::PROGRAM, rpcbind::VERSION, move |caller, arguments| {
            match RpcbindCall::decode(caller.procedure, &mut xdr::Decoder::new(arguments)) {
                Some(Ok(RpcbindCall::Unset(own))) => {
                    rpcbind::UNSET.reply(&rpcbind::Client(Client::tcp(binder)).unset(&own).unwrap())
                }
                _ => rpcbind::DUMP.reply(&before),
            }
        }));
    let port = new.1.address().port();
    for (leaving, through, port) in
        [(&old, proxy.address(), port), (&old, binder, port), (&new, binder, 0)]
    {
        leaving.0.unregister(&leaving.1, through).unwrap();
        assert_eq!(wait_for("a port", || client.get_port(&mapping).ok()), u32::from(port));
    }
}

#[test]
fn a_server_that_cannot_register_names_its_binder() {
    let (_, other) = listen_as(7);
    let (has_succeeded, output) = run(&format!("example serve --binder {}", other.address()));
    let expected = format!("cannot register with the binder {}", other.address());
    assert!(!has_succeeded && output.contains(&expected), "{output}");
}

#[test]
fn a_registration_outlasts_an_election() {
    let has_leader = AtomicBool::new(false);
    let (_, binder) = listen(Service::new(rpcbind::PROGRAM, rpcbind::VERSION, move |_, _| {
        let has_leader = has_leader.swap(true, Ordering::Relaxed);
        if has_leader { rpcbind::SET.reply(&true) } else { Err(Refusal::SystemError) }
    }));
    let (server, listener) = listen_as(7);
    server.register(&listener, binder.address()).unwrap();
}

#[test]
fn a_client_passes_over_the_registration_of_a_dead_server() {
    // Another program has taken the dead server's port.
    let servers = [listen_as(8), listen_as(7)];
    let list = Vec::from_iter(servers.iter().map(|(_, listener)| AddressItem {
        address: to_universal(listener.address()).into(),
        network: "tcp".into(),
        semantics: 3,
        family: "inet".into(),
        protocol: "tcp".into(),
    }));
    let (_, binder) = listen(Service::new(rpcbind::PROGRAM, rpcbind::VERSION, move |caller, _| {
        match caller.procedure == rpcbind::GET_ADDRESS.number {
            true => rpcbind::GET_ADDRESS.reply(&list[0].address),
            false => rpcbind::GET_ADDRESS_LIST.reply(&list),
        }
    }));
    let mut client = Client::find(binder.address(), 7, 1, Transport::Tcp).unwrap();
    client.call_encoded(7, 1, 1, &Default::default()).unwrap();
}

#[test]
#[cfg(target_os = "linux")]
fn a_registration_belongs_to_the_user_of_its_socket() {
    use std::os::unix::fs::MetadataExt;

    use rpc::binder::owner;

    let cluster = Cluster::new(PROGRAM, 1);
    succeed(&format!("restore tests/samples/v1.backup --binder {}", cluster.endpoint(0)));
    let binder = cluster.endpoint(0).parse().unwrap();
    let (server, listener) = listen_as(7);
    server.register(&listener, binder).unwrap();
    let mut client = rpcbind::Client(Client::tcp(binder));
    let all = wait_for("the list", || client.dump().ok());
    let user = |program| {
        let item = all.iter().find(|it| it.binding.program == program).unwrap();
        owner::user(item.binding.owner.as_str().unwrap())
    };
    let me = cluster.data().metadata().unwrap().uid();
    assert_eq!(user(7), Some(me));
    assert_eq!(user(77), if me == owner::ROOT { None } else { Some(me) });
}

#[test]
fn the_kept_backups_are_verified_without_a_cluster() {
    testkit::check_kept_backups(PROGRAM, &["v1.backup", "v2.backup"], ("registrations", 1));
}
