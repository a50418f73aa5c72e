//! A cut link between two chunkservers, and a slow disk.

use gfs::lab::{Action, Answer, Change, JobKind, NOTICED_BY_LOG, NOTICED_BY_REPLICAS, Server};
use gfs::message::{self, ToMaster};
use gfs::node;
use model::{NodeId, Process};

use crate::network::Network;

type Message = <Server as Process>::Message;

fn append(letter: u8) -> Action {
    Action::Change { file: 0, change: Change::Append, letter, length: 1 }
}

#[test]
fn both_ends_of_a_cut_link_append_to_one_chunk_on_three_replicas() {
    let cuts: [fn(&str) -> bool; 2] = [
        |packet| packet.starts_with("n1>n2") || packet.starts_with("n2>n1"),
        |packet| packet.starts_with("n1>n2"),
    ];
    for cut in cuts {
        let mut network = Network::new(None);
        network.holds = cut;
        for node in [1, 2, 0, 1] {
            let answer = network.call(node, append(b'a'));
            assert!(matches!(answer, Answer::Written(_)), "{answer:?}");
        }
        assert_eq!([0, 1, 2].map(|node| network.files(node).len()), [1; 3]);

        network.release();
        network.run_for(1000);
        network.holds = |packet| packet.contains("Relayed") || packet.contains(" for n");
        assert!(matches!(network.call(2, append(b'b')), Answer::Written(_)));
        assert_eq!(network.violation, None);
    }
}

#[test]
fn appends_leave_a_slow_disk_out_and_it_gets_its_replica_when_they_end() {
    leave_out_and_repair(NOTICED_BY_LOG);
}

#[test]
fn a_disk_without_the_log_is_compared_with_those_of_the_other_replicas() {
    leave_out_and_repair(NOTICED_BY_REPLICAS);
}

#[test]
fn no_disk_is_slow_if_all_are() {
    let mut network = Network::new(None);
    for node in 0..3 {
        stall(&mut network, node, JobKind::Remove, NOTICED_BY_REPLICAS);
    }
    for _ in 0..20 {
        assert!(matches!(network.call(0, append(b'a')), Answer::Written(_)));
        network.run_for(150);
        assert!((1..3).all(|node| network.files(node).keys().eq(network.files(0).keys())));
    }
}

/// Stalls all jobs of one kind. `remainder` chooses how the node notices that.
fn stall(network: &mut Network, node: u16, job: JobKind, remainder: u64) {
    loop {
        let id = network.begin(0, append(b'a'));
        network.finish(id);
        if (id + 1) % 4 == remainder {
            network.begin(node, Action::Stall { job, millis: u16::MAX });
            return;
        }
    }
}

fn leave_out_and_repair(remainder: u64) {
    let mut network = Network::new(None);
    stall(&mut network, 2, JobKind::Write, remainder);
    network.run_for(2000);
    assert!(matches!(network.call(0, append(b'b')), Answer::Written(_)));
    for _ in 0..5 {
        let append = network.begin(0, append(b'c'));
        network.run_for(40);
        assert!(network.is_answered(append));
    }
    assert_ne!(network.files(2).keys().next(), network.files(0).keys().next());
    network.run_until(|network| network.files(2).keys().eq(network.files(0).keys()));
    assert_eq!(network.violation, None);
}

#[test]
fn appends_leave_out_the_node_whose_links_carry_no_bytes() {
    let mut network = Network::new(None);
    network.holds = |packet| packet.contains("n0 Push") || packet.starts_with("n0>n1 Push");
    // The master's own report blames a healthy node, and is outvoted.
    for (from, to) in [(0, 1), (1, 0), (2, 0)] {
        let report = message::Message::Master(ToMaster::LinkStalled(NodeId(to)));
        network.forge(from, 0, Message::Node(node::Message::Chunks(report)));
    }
    for node in [1, 2] {
        let append = network.begin(node, append(b'a'));
        network.run_for(300);
        assert!(matches!(network.finish(append), Answer::Written(_)));
    }
    assert_eq!([0, 1, 2].map(|node| network.files(node).len()), [0, 1, 1]);
    network.release();
    network.run_until(|network| network.files(0).keys().eq(network.files(1).keys()));
    assert_eq!(network.violation, None);
}
