//! Tests of regular use: exchange of frames, restarts, full queues and invalid arguments.

use std::time::Duration;

use mio::Poll;
use model::NodeId;
use node::peers::{CloseReason, MAX_FRAME, MAX_QUEUED_BYTES, PeerEvent, Peers, PeersError};

use super::{CLUSTER, TOKENS, TestCluster};

#[test]
fn three_nodes_exchange_frames_in_order() {
    let mut cluster = TestCluster::connected(3);
    for round in 0..200_u8 {
        for (from, to) in [(0, 1), (0, 2), (1, 0), (1, 2), (2, 0), (2, 1)] {
            cluster.send(from, to, &vec![round; usize::from(round) * 7]);
        }
        if round % 10 == 0 {
            cluster.run_iteration();
        }
    }
    cluster.until("all frames have arrived", |cluster| {
        cluster.received.iter().all(|frames| frames.len() == 400)
    });
    for (index, received) in cluster.received.iter().enumerate() {
        for from in (0..3_u16).filter(|from| usize::from(*from) != index) {
            let frames: Vec<_> = received.iter().filter(|(node, _)| node.0 == from).collect();
            let expected = |round: u8| vec![round; usize::from(round) * 7];
            assert!(frames.iter().zip(0..).all(|((_, frame), round)| *frame == expected(round)));
        }
    }
    for node in cluster.nodes.iter().flatten() {
        let counters = node.counters();
        assert_eq!((counters.sent, counters.received, counters.dropped), (400, 400, 0));
        assert_eq!(counters.rejected, 0);
    }
}

#[test]
fn frames_of_all_sizes_arrive() {
    let mut cluster = TestCluster::connected(2);
    let sizes = [0, 1, 65_527, 65_528, 65_529, 1 << 20, 3 << 20];
    for size in sizes {
        cluster.send(0, 1, &vec![size as u8; size]);
    }
    cluster.until("all sizes have arrived", |cluster| cluster.received[1].len() == sizes.len());
    assert!(cluster.received[1].iter().map(|(_, frame)| frame.len()).eq(sizes));
    cluster.send(0, 1, &vec![5; MAX_FRAME + 1]);
    assert_eq!(cluster.node(0).counters().dropped, 1);
    assert_eq!(cluster.node(0).queued(NodeId(1)), 0);
    let largest: Vec<u8> = (0..MAX_FRAME).map(|at| (at / 7) as u8).collect();
    cluster.send(0, 1, &largest);
    cluster
        .until("the largest has arrived", |cluster| cluster.received[1].len() == sizes.len() + 1);
    assert!(cluster.received[1].pop().is_some_and(|(_, frame)| frame == largest));
}

#[test]
fn a_node_reconnects_at_once_to_a_restarted_peer() {
    let mut cluster = TestCluster::connected(2);
    for round in 0..3_u8 {
        cluster.stop(1);
        cluster.until("the disconnection is noticed", |cluster| {
            cluster.node(0).counters().connected == 0
        });
        cluster.send(0, 1, b"lost");
        // Long enough for the delay between connection attempts to reach its maximum.
        let down_until = cluster.now + Duration::from_millis(700);
        cluster.until("the peer was down for a while", |cluster| cluster.now > down_until);
        cluster.received[1].clear();
        // A node that waits for its next attempt never connects now.
        cluster.is_clock_stopped = true;
        cluster.start(1);
        cluster.until("both are connected", |cluster| {
            cluster.nodes.iter().flatten().all(|node| node.counters().connected == 1)
        });
        cluster.is_clock_stopped = false;
        cluster.send(0, 1, &[round]);
        cluster.send(1, 0, &[round]);
        cluster.until("the frame has arrived", |cluster| cluster.received[1].len() == 1);
        assert_eq!(cluster.received[1], [(NodeId(0), vec![round])]);
    }
    let is_disconnect = |event: &&PeerEvent| matches!(event, PeerEvent::Disconnected(..));
    let reports = cluster.events.iter().filter(is_disconnect).count();
    assert!(reports <= 3 * 3, "Repeated failures are reported once, not {reports} times.");
    assert_eq!(cluster.node(0).counters().rejected, 0);
}

#[test]
fn a_peer_that_does_not_read_has_a_bounded_queue_and_is_disconnected() {
    let mut cluster = TestCluster::connected(2);
    cluster.paused.push(1);
    let frame = vec![9; 100_000];
    let mut max_queued = 0;
    cluster.until("frames are dropped", |cluster| {
        (0..20).for_each(|_| cluster.send(0, 1, &frame));
        max_queued = max_queued.max(cluster.node(0).queued(NodeId(1)));
        cluster.node(0).counters().dropped > 100
    });
    assert!(
        (MAX_QUEUED_BYTES..MAX_QUEUED_BYTES + 100_008).contains(&max_queued),
        "{max_queued} bytes were queued"
    );
    let sent = cluster.node(0).counters().sent;
    cluster.until("the connection is closed", |cluster| cluster.node(0).counters().connected == 0);
    assert!(
        cluster
            .events
            .iter()
            .any(|event| matches!(event, PeerEvent::Disconnected(_, _, CloseReason::Stalled)))
    );
    cluster.paused.clear();
    // The paused node has missed events of its poll, so it must be restarted.
    cluster.stop(1);
    cluster.start(1);
    cluster
        .until("the peer is connected again", |cluster| cluster.node(0).counters().connected == 1);
    assert_eq!(cluster.node(0).queued(NodeId(1)), 0);
    cluster.send(0, 1, b"new");
    cluster.until("the frame has arrived", |cluster| !cluster.received[1].is_empty());
    assert_eq!(cluster.received[1], [(NodeId(0), b"new".to_vec())]);
    let counters = cluster.node(0).counters();
    assert!(counters.sent > sent && counters.dropped > 100, "{counters:?}");
}

#[test]
fn every_frame_is_sent_or_dropped() {
    let mut cluster = TestCluster::connected(2);
    cluster.paused.push(1);
    let mut requested = 0;
    cluster.until("frames are dropped", |cluster| {
        (0..7).for_each(|_| cluster.send(0, 1, &[3; 70_001]));
        requested += 7;
        cluster.node(0).counters().dropped > 10
    });
    cluster.stop(1);
    cluster
        .until("the disconnection is noticed", |cluster| cluster.node(0).counters().connected == 0);
    let counters = cluster.node(0).counters();
    assert_eq!(counters.sent + counters.dropped, requested);
    assert!(counters.sent > 0);
}

#[test]
fn errors_name_a_port_in_use_and_invalid_arguments() {
    let taken = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let address = taken.local_addr().unwrap();
    let registry = || Poll::new().unwrap().registry().try_clone().unwrap();
    let open =
        |peers, listen, tokens| Peers::new(NodeId(0), CLUSTER, listen, peers, registry(), tokens);
    let error = open(vec![], address, 0..TOKENS).unwrap_err();
    assert!(error.to_string().contains(&address.to_string()), "{error}");
    let free = ports::reserve_address();
    let error = open(vec![], free, 0..5).unwrap_err();
    assert!(matches!(error, PeersError::TooFewTokens { given: 5, .. }), "{error}");
    let error = open(vec![(NodeId(0), address.into())], free, 0..TOKENS).unwrap_err();
    assert!(matches!(error, PeersError::InvalidPeer(NodeId(0))), "{error}");
}
