//! Removals of members that have, or could get, the only replica of a chunk.

use exhibit::Lab;
use gfs::Metadata;
use gfs::departure::{Departure, Step};
use gfs::lab::{Action, Answer, Change};
use gfs::message::Removal;
use gfs::metadata::{Applied, Command, FORMAT};
use model::NodeId;
use replica::Machine;

use crate::network::Network;

const READ: Action = Action::Read { file: 0, offset: 0, only: None };
const REMOVE: Action = Action::Remove { server: NodeId(2) };

fn change(change: Change, letter: u8) -> Action {
    Action::Change { file: 0, change, letter, length: 2 }
}

fn with_one_replica() -> Network {
    let mut network = Network::new(None);
    network.call(0, READ);
    assert_eq!(network.call(0, Action::Replicate { file: 0, replicas: 1 }), Answer::Done);
    network
}

fn lose_n2(network: &mut Network) {
    assert_eq!(network.files(2).len(), 1);
    network.holds = |packet| packet.starts_with("n2>");
    network.run_for(500);
}

#[test]
fn a_file_takes_records_after_the_loss_of_its_empty_chunk() {
    let mut network = with_one_replica();
    network.holds = |packet| packet.starts_with("n0>n2 Granted");
    network.begin(2, change(Change::Append, b'A'));
    network.run_for(50);
    lose_n2(&mut network);
    assert_eq!(network.call(0, REMOVE), Answer::Done);
    assert_eq!(network.call(0, change(Change::Append, b'B')), Answer::Written(0));
    assert_eq!(network.call(1, READ), Answer::Read(b"BB".into()));
}

#[test]
fn a_member_stays_if_it_has_the_bytes_of_an_unfinished_copy_on_write() {
    let mut network = with_one_replica();
    network.call(2, change(Change::Write(0), b'a'));
    network.call(0, Action::Snapshot { from: 0, to: 2 });
    lose_n2(&mut network);
    network.begin(0, change(Change::Write(2), b'b'));
    network.run_for(50);
    network.call(0, Action::Delete { file: 2 });
    network.run_for(1500);
    assert_eq!(network.call(0, REMOVE), Answer::Refused("Loses(1)".into()));
}

fn drain(network: &mut Network, server: u16, drains: bool) {
    assert_eq!(network.call(0, Action::Drain { server: NodeId(server), drains }), Answer::Done);
}

#[test]
fn a_member_stays_while_all_others_are_being_drained() {
    let mut network = with_one_replica();
    drain(&mut network, 0, true);
    drain(&mut network, 1, true);
    assert_eq!(network.call(0, REMOVE), Answer::Refused("Draining(0)".into()));
    drain(&mut network, 1, false);
    assert_eq!(network.call(0, REMOVE), Answer::Done);
}

/// Holds back the last step of n2's removal while `meanwhile` runs, and then writes at n2.
fn write_during_a_removal(meanwhile: fn(&mut Network)) {
    let mut network = with_one_replica();
    network.holds = |packet| packet.starts_with("n1>n0 Forward") && packet.contains("remove");
    let removal = network.begin(1, REMOVE);
    network.run_for(100);
    meanwhile(&mut network);
    assert_eq!(network.call(2, change(Change::Write(0), b'a')), Answer::Written(0));
    assert!(!network.is_answered(removal));
    network.release();
    assert_eq!(network.finish(removal), Answer::Done);
    network.run_for(500);
    assert_eq!(network.call(0, READ), Answer::Read(b"aa".into()));
}

#[test]
fn a_member_gets_no_chunk_if_all_others_are_drained_during_a_long_removal() {
    write_during_a_removal(|network| {
        drain(network, 0, true);
        drain(network, 1, true);
        network.run_for(10_000);
    });
}

#[test]
fn a_member_gets_no_chunk_if_its_drain_is_cancelled_during_its_removal() {
    write_during_a_removal(|network| {
        let answer = network.call(0, Action::Drain { server: NodeId(2), drains: false });
        assert_eq!(answer, Answer::Refused("being removed".into()));
    });
}

#[test]
fn the_only_member_is_refused_before_a_node_can_join() {
    let mut network = Network::of(Lab::new(1));
    let answer = network.call(0, Action::Remove { server: NodeId(0) });
    assert_eq!(answer, Answer::Refused("OnlyMember".into()));
}

/// Returns an attempt to remove n2 that the log has noted.
fn begin(state: &mut Metadata) -> Departure {
    let mut departure = Departure::new(NodeId(2), FORMAT);
    let Step::Log(command) = departure.note_checked(Removal::Safe) else { panic!("It logs.") };
    departure.note_logged(&state.apply(command, 0));
    departure
}

#[test]
fn a_drain_can_be_cancelled_once_every_removal_is_abandoned() {
    let mut state = Metadata::default();
    for departure in [begin(&mut state), begin(&mut state)] {
        assert_eq!(state.apply(Command::Drain(NodeId(2), false), 0), Applied::BeingRemoved);
        assert!(state.is_draining(NodeId(2)));
        state.apply(departure.abandon().unwrap(), 0);
    }
    assert!(!state.is_draining(NodeId(2)));
}

#[test]
fn a_master_that_knows_only_an_earlier_removal_is_asked_again() {
    let mut state = Metadata::default();
    begin(&mut state);
    let mut second = begin(&mut state);
    assert_eq!(second.note_checked(Removal::Safe), Step::Check(0));
    assert_eq!(second.note_checked(Removal::SafeAfter(1)), Step::Check(0));
    assert_eq!(second.note_checked(Removal::SafeAfter(2)), Step::Remove);
}
