//! Stories in which the disks have only their reserve left. The clients of n1 may use it.

use gfs::lab::{Action, Answer, Change};
use gfs::{Failure, Settings};

use crate::network::Network;

fn change(file: u64, change: Change) -> Action {
    Action::Change { file, change, letter: b'a', length: 2 }
}

fn no_space() -> Answer {
    Answer::Failed(Failure::NoSpace.to_string())
}

fn resize(network: &mut Network, capacities: [u64; 3]) {
    for (node, capacity) in (0..).zip(capacities) {
        network.server(node).set_capacity(capacity);
    }
    network.run_for(300);
}

/// Returns nodes that have a lease for the records of file 0.
fn cluster() -> Network {
    let mut network = Network::new(None);
    network.server(1).allow_reserve();
    assert_eq!(network.call(1, change(0, Change::Append)), Answer::Written(0));
    network
}

#[test]
fn only_writes_that_ask_for_the_reserve_get_it() {
    for how in [Change::Append, Change::Stream, Change::Write(0)] {
        let mut network = cluster();
        resize(&mut network, [Settings::default().reserve; 3]);
        for file in [0, 1] {
            assert_eq!(network.call(2, change(file, how)), no_space());
            assert!(matches!(network.call(1, change(file, how)), Answer::Written(_)), "{how:?}");
        }
        assert_eq!(network.violation, None);
    }
}

#[test]
fn half_of_the_reserve_stays_free() {
    let (mut network, reserve) = (cluster(), Settings::default().reserve);
    resize(&mut network, [reserve / 2, reserve, reserve]);
    assert!(matches!(network.call(1, change(0, Change::Append)), Answer::Written(_)));
    resize(&mut network, [reserve / 2; 3]);
    assert_eq!(network.call(1, change(0, Change::Append)), no_space());
    resize(&mut network, [2 * reserve; 3]);
    assert!(matches!(network.call(2, change(0, Change::Append)), Answer::Written(_)));
    assert_eq!(network.violation, None);
}

#[test]
fn the_reserve_serves_while_a_disk_with_room_is_out_of_reach() {
    let (mut network, reserve) = (cluster(), Settings::default().reserve);
    network.holds = |packet| packet.starts_with("n2>") || packet.contains(">n2 ");
    resize(&mut network, [2 * reserve, reserve, 2 * reserve]);
    assert!(matches!(network.call(1, change(0, Change::Append)), Answer::Written(_)));
    assert_eq!(network.violation, None);
}

#[test]
fn a_fast_writer_does_not_run_into_the_reserve() {
    let (mut network, reserve) = (cluster(), Settings::default().reserve);
    let used = |network: &Network| network.files(0).values().map(Vec::len).sum::<usize>() as u64;
    let limit = used(&network) + 2;
    resize(&mut network, [reserve + limit; 3]);
    assert_eq!(network.call(2, change(0, Change::Append)), Answer::Written(2));
    assert_eq!(network.call(2, change(0, Change::Append)), no_space());
}
