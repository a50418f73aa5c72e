//! Tests of invalid connections: the node closes and counts them, and its peers are not affected.

use std::io::{ErrorKind, Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};

use model::NodeId;
use node::peers::{CloseReason, MAX_UNIDENTIFIED_CONNECTIONS, PeerEvent};

use super::{CLUSTER, TestCluster};

/// Encodes a hello as `peers/format.rs` describes it.
fn hello(version: u32, cluster_id: u64, from: u16, to: u16) -> Vec<u8> {
    hello_with_port(version, cluster_id, from, to, 0)
}

pub(super) fn hello_with_port(
    version: u32,
    cluster_id: u64,
    from: u16,
    to: u16,
    port: u16,
) -> Vec<u8> {
    let mut bytes = b"SYNODPER".to_vec();
    bytes.extend(version.to_le_bytes());
    bytes.extend(from.to_le_bytes());
    bytes.extend(to.to_le_bytes());
    bytes.extend(cluster_id.to_le_bytes());
    bytes.extend(port.to_le_bytes());
    bytes.extend([0; 2]);
    let sum = crc32c::crc32c(&bytes);
    bytes.extend(sum.to_le_bytes());
    bytes
}

/// Encodes a frame as `peers/format.rs` describes it.
pub(super) fn frame(payload: &[u8]) -> Vec<u8> {
    let length = (payload.len() as u32).to_le_bytes();
    let sum = crc32c::crc32c_append(crc32c::crc32c(&length), payload);
    [&sum.to_le_bytes()[..], &length, payload].concat()
}

pub(super) fn connect(cluster: &TestCluster, bytes: &[u8]) -> TcpStream {
    let mut stream = TcpStream::connect(cluster.addresses[0]).unwrap();
    stream.write_all(bytes).unwrap();
    stream.set_nonblocking(true).unwrap();
    stream
}

/// Returns whether the node has closed the connection, after reading what it sent before.
pub(super) fn is_closed(stream: &mut TcpStream) -> bool {
    match stream.read(&mut [0; 64]) {
        Ok(count) => count == 0,
        Err(error) => error.kind() != ErrorKind::WouldBlock,
    }
}

/// Sends `bytes` on a new connection to node 0, and returns the reason why the node closes it.
/// Checks that the node still receives the frames of its peer.
fn rejection_of(bytes: &[u8]) -> CloseReason {
    let mut cluster = TestCluster::connected(2);
    let before = cluster.node(0).counters();
    let mut stream = connect(&cluster, bytes);
    cluster.until("the connection is closed", |_| is_closed(&mut stream));
    let after = cluster.node(0).counters();
    assert_eq!(after.rejected, before.rejected + 1);
    // If the hello named the peer, the connection replaced that of the peer, which reconnects.
    cluster.until("a frame of the peer has arrived", |cluster| {
        cluster.send(1, 0, b"regular");
        !cluster.received[0].is_empty()
    });
    assert!(cluster.received[0].iter().all(|frame| *frame == (NodeId(1), b"regular".to_vec())));
    cluster.run_iteration();
    let reason = |event: &PeerEvent| match event {
        PeerEvent::InboundClosed(_, _, reason) if *reason != CloseReason::Replaced => {
            Some(reason.clone())
        }
        _ => None,
    };
    cluster.events.iter().find_map(reason).expect("The rejection is reported.")
}

#[test]
fn other_protocols_are_rejected_at_their_first_byte() {
    assert_eq!(rejection_of(b"GET / HTTP/1.1\r\n\r\n"), CloseReason::NotAPeer);
    assert_eq!(rejection_of(b"S\0"), CloseReason::NotAPeer);
    assert_eq!(rejection_of(&[0xff; 100_000]), CloseReason::NotAPeer);
}

#[test]
fn every_field_of_a_hello_is_checked() {
    assert_eq!(rejection_of(&hello(2, CLUSTER, 1, 0)), CloseReason::WrongVersion(2));
    assert_eq!(rejection_of(&hello(1, CLUSTER + 1, 1, 0)), CloseReason::WrongCluster(CLUSTER + 1));
    assert_eq!(rejection_of(&hello(1, CLUSTER, 7, 0)), CloseReason::WrongSender(NodeId(7)));
    assert_eq!(rejection_of(&hello(1, CLUSTER, 0, 0)), CloseReason::WrongSender(NodeId(0)));
    assert_eq!(rejection_of(&hello(1, CLUSTER, 1, 2)), CloseReason::WrongRecipient(NodeId(2)));
    let mut corrupted = hello(1, CLUSTER, 1, 0);
    corrupted[13] ^= 1;
    assert_eq!(rejection_of(&corrupted), CloseReason::NotAPeer);
}

#[test]
fn a_truncated_hello_is_rejected() {
    let mut cluster = TestCluster::connected(2);
    let mut stream = connect(&cluster, &hello(1, CLUSTER, 1, 0)[..31]);
    stream.shutdown(Shutdown::Write).unwrap();
    cluster.until("the connection is closed", |_| is_closed(&mut stream));
    assert_eq!(cluster.node(0).counters().rejected, 1);
    assert_eq!(cluster.node(0).counters().accepted, 1);
}

#[test]
fn invalid_frames_after_a_valid_hello_are_rejected() {
    let hello = hello(1, CLUSTER, 1, 0);
    let oversized = [0, 0, 0, 0, 1, 0, 0, 4];
    assert_eq!(
        rejection_of(&[&hello[..], &oversized].concat()),
        CloseReason::FrameTooLarge((64 << 20) + 1)
    );
    let mut corrupted = frame(b"payload");
    corrupted[10] ^= 4;
    assert_eq!(rejection_of(&[&hello[..], &corrupted].concat()), CloseReason::WrongChecksum);
}

#[test]
fn an_announced_frame_allocates_no_memory_in_advance() {
    let mut cluster = TestCluster::connected(2);
    let announced =
        [&hello(1, CLUSTER, 1, 0)[..], &[0, 0, 0, 0, 0, 0, 0, 4], b"beginning"].concat();
    let mut stream = connect(&cluster, &announced);
    cluster.until("the hello of the node arrives", |_| stream.read(&mut [0; 32]).is_ok());
    stream.shutdown(Shutdown::Write).unwrap();
    cluster.until("the half-closed connection is closed", |_| is_closed(&mut stream));
    assert_eq!(cluster.received[0], []);
}

#[test]
fn a_new_connection_of_a_peer_replaces_the_old_one() {
    let mut cluster = TestCluster::new(2);
    cluster.start(0);
    let hello = hello(1, CLUSTER, 1, 0);
    let mut old = connect(&cluster, &[&hello[..], &frame(b"one")].concat());
    cluster.until("the first frame has arrived", |cluster| cluster.received[0].len() == 1);
    let mut new = connect(&cluster, &[&hello[..], &frame(b"two")].concat());
    cluster.until("the second frame has arrived", |cluster| cluster.received[0].len() == 2);
    cluster.until("the old connection is closed", |_| is_closed(&mut old));
    assert_eq!((cluster.node(0).counters().accepted, cluster.node(0).counters().rejected), (1, 0));
    new.write_all(&frame(b"three")).unwrap();
    cluster.until("the third frame has arrived", |cluster| cluster.received[0].len() == 3);
    assert_eq!(cluster.received[0][2], (NodeId(1), b"three".to_vec()));
}

#[test]
fn frames_can_arrive_byte_by_byte() {
    let mut cluster = TestCluster::new(2);
    cluster.start(0);
    let mut stream = connect(&cluster, b"");
    for byte in [hello(1, CLUSTER, 1, 0), frame(b"slow"), frame(b"")].concat() {
        stream.write_all(&[byte]).unwrap();
        cluster.run_iteration();
    }
    cluster.until("both frames have arrived", |cluster| cluster.received[0].len() == 2);
    assert_eq!(cluster.received[0], [(NodeId(1), b"slow".to_vec()), (NodeId(1), vec![])]);
}

#[test]
fn each_part_of_a_long_frame_shows_once_that_its_sender_is_alive() {
    let mut cluster = TestCluster::new(2);
    cluster.start(0);
    let mut stream = connect(&cluster, &hello(1, CLUSTER, 1, 0));
    let frame = frame(&[7; 1000]);
    for part in [&frame[..100], &frame[100..200]] {
        stream.write_all(part).unwrap();
        cluster.until("a part has come", |it| it.node(0).take_partial_sender() == Some(NodeId(1)));
        cluster.run_iteration();
        assert_eq!(cluster.node(0).take_partial_sender(), None);
    }
}

#[test]
fn unidentified_connections_are_limited_in_number_and_in_time() {
    let mut cluster = TestCluster::new(2);
    cluster.start(0);
    let mut silent: Vec<TcpStream> =
        (0..MAX_UNIDENTIFIED_CONNECTIONS + 10).map(|_| connect(&cluster, b"SYN")).collect();
    let count_open = |silent: &mut Vec<TcpStream>| {
        silent.retain_mut(|stream| !is_closed(stream));
        silent.len()
    };
    cluster.until("the oldest connections are closed", |_| {
        count_open(&mut silent) == MAX_UNIDENTIFIED_CONNECTIONS
    });
    cluster.start(1);
    cluster.until("the peer is connected nevertheless", |cluster| {
        (cluster.node(0).counters().accepted, cluster.node(1).counters().connected) == (1, 1)
    });
    cluster.until("the other connections have timed out", |_| count_open(&mut silent) == 0);
    assert_eq!(cluster.node(0).counters().rejected, MAX_UNIDENTIFIED_CONNECTIONS as u64 + 10);
    assert_eq!(cluster.node(0).counters().accepted, 1);
    assert!(cluster.events.len() < 64, "{} events for one flood", cluster.events.len());
    cluster.until("the number of suppressed events is reported", |cluster| {
        cluster.events.iter().any(|event| matches!(event, PeerEvent::Suppressed(_)))
    });
}

#[test]
fn a_flood_of_frames_does_not_starve_other_peers() {
    let mut cluster = TestCluster::connected(3);
    let large = vec![1; 1 << 20];
    cluster.until("the first large frame has arrived", |cluster| {
        cluster.send(1, 0, &large);
        !cluster.received[0].is_empty()
    });
    cluster.send(2, 0, b"small");
    let mut iterations = 0;
    cluster.until("the small frame has arrived", |cluster| {
        iterations += 1;
        cluster.send(1, 0, &large);
        cluster.received[0].iter().any(|(from, _)| *from == NodeId(2))
    });
    assert!(iterations < 50, "it took {iterations} iterations");
}

#[test]
fn a_node_sends_nothing_to_the_wrong_peer() {
    let mut cluster = TestCluster::new(3);
    // Node 0 has the address of node 2 for node 1.
    cluster.addresses[1] = cluster.addresses[2];
    cluster.start(0);
    cluster.start(2);
    cluster.until("both nodes have checked the hello", |cluster| {
        let is_rejection = |event: &PeerEvent| {
            matches!(event, PeerEvent::InboundClosed(_, _, CloseReason::WrongRecipient(NodeId(1))))
        };
        cluster.events.iter().any(is_rejection) && cluster.node(0).counters().connected == 1
    });
    cluster.send(0, 1, b"secret");
    cluster.send(0, 2, b"open");
    cluster.until("the frame for node 2 has arrived", |cluster| !cluster.received[2].is_empty());
    assert_eq!(cluster.received[2], [(NodeId(0), b"open".to_vec())]);
}

#[test]
fn the_hello_of_the_accepting_node_is_checked() {
    for (cluster_id, from, to, reason) in [
        (CLUSTER + 1, 1, 0, CloseReason::WrongCluster(CLUSTER + 1)),
        (CLUSTER, 9, 0, CloseReason::WrongSender(NodeId(9))),
        (CLUSTER, 1, 9, CloseReason::WrongRecipient(NodeId(9))),
    ] {
        let mut cluster = TestCluster::new(2);
        let listener = TcpListener::bind(cluster.addresses[1]).unwrap();
        cluster.start(0);
        cluster.run_iteration();
        cluster.send(0, 1, b"secret");
        let (mut stream, _) = listener.accept().unwrap();
        stream.write_all(&hello(1, cluster_id, from, to)).unwrap();
        let is_rejection = |event: &PeerEvent| match event {
            PeerEvent::Disconnected(_, _, found) => *found == reason,
            _ => false,
        };
        cluster.until("the hello is rejected", |cluster| cluster.events.iter().any(is_rejection));
        let mut received = Vec::new();
        stream.read_to_end(&mut received).unwrap();
        let port = cluster.addresses[0].port();
        let sent = hello_with_port(1, CLUSTER, 0, 1, port);
        assert_eq!(received, sent, "The node sent its hello but no frame.");
        assert_eq!(cluster.node(0).counters().dropped, 1);
    }
}
