//! The order of requests, sessions and watches, in a cluster without faults.

use std::time::Instant;

use synod_zookeeper::wire::jute::Reader;
use synod_zookeeper::wire::opcode as op;
use zookeeper::acl::{ALL, Acl, Id};
use zookeeper::database::Handshake;

use crate::client::{Client, EPHEMERAL, eventually, new_session};
use crate::cluster;

const DELETED: i32 = 2;
const DATA_CHANGED: i32 = 3;
const BAD_ARGUMENTS: i32 = -8;
const NO_NODE: i32 = -101;

#[test]
fn pipelined_reads_see_exactly_the_writes_before_them() {
    let cluster = cluster(3, &[]);
    for node in cluster.nodes() {
        let (mut client, path) = (Client::new(&cluster.endpoint(node)), format!("/{node}"));
        client.create(&path, b"", 0).unwrap();
        for version in 0..600 {
            client.send(op::SET_DATA, |it| it.text(&path).buffer(None).int(version));
            if version % 7 == 0 {
                client.send(op::EXISTS, |it| it.text(&path).bool(false));
            }
        }
        for version in 0..600 {
            for _ in 0..if version % 7 == 0 { 2 } else { 1 } {
                assert_eq!(
                    Reader(&client.response().unwrap()).stat().unwrap().version,
                    version + 1
                );
            }
        }
    }
}

#[test]
fn a_session_moves_with_its_password_and_gets_the_events_that_it_has_missed() {
    let cluster = cluster(3, &[]);
    let [mut first, mut other] = [0, 1].map(|node| Client::new(&cluster.endpoint(node)));
    first.create("/lock", b"", EPHEMERAL).unwrap();
    first.get("/lock", true).unwrap();
    let (resume, seen) = (first.handshake.clone(), first.handshake.seen);
    let thief = Client::resume(&cluster.endpoint(2), &Handshake { password: [7; 16], ..resume });
    assert_eq!((thief.handshake.session, thief.handshake.timeout), (0, 0));

    let mut second = Client::resume(&cluster.endpoint(2), &resume);
    assert_eq!(first.frame(), None, "The old connection ends.");
    other.set("/lock", b"new").unwrap();
    assert_eq!(second.get("/lock", false).unwrap().1.ephemeral_owner, resume.session);
    second
        .call(op::SET_WATCHES, |it| it.long(seen).texts(&["/lock".into()]).int(0).int(0))
        .unwrap();
    assert_eq!(second.events, [(DATA_CHANGED, "/lock".into())]);

    other.get("/lock", true).unwrap();
    second.call(op::CLOSE_SESSION, |it| it).unwrap();
    assert_eq!(other.get("/lock", false), Err(NO_NODE));
    assert_eq!(other.events, [(DELETED, "/lock".into())], "The event precedes the response.");
}

#[test]
fn a_restored_watch_reports_nothing_of_a_znode_that_its_client_may_not_read() {
    let cluster = cluster(1, &[]);
    let [mut owner, mut other] = [0, 0].map(|node| Client::new(&cluster.endpoint(node)));
    owner.log_in("owner:secret");
    owner.create_with("/private", b"", &[Acl { permissions: ALL, id: Id::Creator }], 0).unwrap();
    let paths = ["/private".to_string()];
    for client in [&mut owner, &mut other] {
        client
            .call(op::SET_WATCHES, |it| it.long(0).texts(&paths).texts(&paths).texts(&paths))
            .unwrap();
    }
    assert_eq!(owner.events.len(), 3);
    assert_eq!(other.events, []);

    other.log_in("owner:secret");
    other.set("/private", b"new").unwrap();
    assert_eq!(other.events, [(DATA_CHANGED, "/private".into())], "The watch has stayed.");
}

#[test]
fn a_path_that_is_not_utf8_is_invalid_like_any_other() {
    let cluster = cluster(1, &[]);
    let mut client = Client::new(&cluster.endpoint(0));
    let path = Some(&b"/caf\xe9"[..]);
    assert_eq!(client.call(op::EXISTS, |it| it.buffer(path).bool(false)), Err(NO_NODE));
    let created = client.call(op::CREATE, |it| it.buffer(path).int(0).acl(&[Acl::OPEN]).int(0));
    assert_eq!(created, Err(BAD_ARGUMENTS));
}

#[test]
fn a_silent_session_expires_after_its_timeout() {
    for millis in [2_000, 6_000, 18_000] {
        let cluster = cluster(3, &[format!("--min-session-timeout={millis}").as_str()]);
        let mut watcher = Client::new(&cluster.endpoint(1));
        watcher.call(op::ADD_WATCH, |it| it.text("/").int(1)).unwrap();
        let began = Instant::now();
        let mut silent = Client::resume(&cluster.endpoint(0), &new_session(1));
        let sent = Instant::now();
        silent
            .send(op::CREATE, |it| it.text("/lock").buffer(None).acl(&[Acl::OPEN]).int(EPHEMERAL));
        if silent.frame().is_some_and(|response| response.ends_with(b"/lock")) {
            while watcher.events.len() < 2 {
                watcher.next();
            }
            assert_eq!(watcher.events[1], (DELETED, "/lock".into()));
            assert_eq!(
                Client::resume(&cluster.endpoint(2), &silent.handshake).handshake.session,
                0
            );
            assert!(sent.elapsed().as_millis() >= millis);
            return;
        }
        // On a busy machine, the node may close the silent connection before its request.
        assert!(began.elapsed().as_millis() >= millis);
    }
    panic!("No session outlasts its first request.");
}

#[test]
fn a_client_from_the_future_is_not_served() {
    let cluster = cluster(1, &[]);
    let handshake = Client::new(&cluster.endpoint(0)).handshake;
    let later = Handshake { seen: 1 << 40, ..handshake };
    assert!(Client::attempt(&cluster.endpoint(0), &later, false).is_none());
}

#[test]
fn the_opcode_decides_whether_a_single_create_makes_a_container() {
    const CONTAINER: i32 = 4;
    let cluster = cluster(1, &[]);
    let mut client = Client::new(&cluster.endpoint(0));
    // The znodes are emptied in this order, so a container among the first would go first.
    let creations = [
        ("/plain", op::CREATE, CONTAINER),
        ("/with-stat", op::CREATE2, CONTAINER),
        ("/container", op::CREATE_CONTAINER, 0),
        ("/not-ephemeral", op::CREATE_CONTAINER, EPHEMERAL),
    ];
    for (path, opcode, mode) in creations {
        let data = Some(&b"kept"[..]);
        client.call(opcode, |it| it.text(path).buffer(data).acl(&[Acl::OPEN]).int(mode)).unwrap();
        let child = client.create(&format!("{path}/child"), b"", 0).unwrap();
        client.call(op::DELETE, |it| it.text(&child).int(-1)).unwrap();
    }
    for path in ["/container", "/not-ephemeral"] {
        eventually(|| (client.get(path, false).err() == Some(NO_NODE)).then_some(()));
    }
    for path in ["/plain", "/with-stat"] {
        assert_eq!(client.get(path, false).unwrap().0, b"kept");
    }
}
