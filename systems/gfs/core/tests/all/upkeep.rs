//! The scrub and the repairs, on nodes that restart, disks that fail for a while and slow links.

use std::time::Duration;

use exhibit::Lab;
use files::Image;
use gfs::lab::{Action, Answer, Change, Server};
use gfs::message::{Message, ToMaster};
use model::Process;

use crate::network::Network;

fn stream(length: u64) -> Action {
    Action::Change { file: 0, change: Change::Stream, letter: b'a', length }
}

fn rot_last_replica(network: &mut Network) {
    let mut files = network.files(0);
    *files.values_mut().next_back().unwrap().last_mut().unwrap() ^= 1;
    network.restart(0, files);
}

#[test]
fn a_node_that_restarts_often_scrubs_its_last_replica() {
    let mut network = Network::of(Lab::new(1));
    // A scrub of these bytes takes 4 s.
    network.call(0, stream(1600));
    rot_last_replica(&mut network);
    for _ in 0..10 {
        network.run_for(1500);
        if network.gauge(0, "damaged_replicas") > 0 {
            return;
        }
        let files = network.server(0).files();
        network.restart(0, files);
    }
    panic!("The damage is never found.");
}

#[test]
fn the_scrub_reads_many_small_replicas_in_a_tick() {
    let mut lab = Lab::<Server>::new(1);
    lab.own.piece = 640;
    let mut network = Network::of(lab);
    // A scrub of these 60 chunks takes three ticks of 50 ms.
    network.call(0, stream(60 * 32));
    rot_last_replica(&mut network);
    network.run_for(1500);
    assert_eq!(network.gauge(0, "damaged_replicas"), 1);
}

#[test]
fn a_repair_finishes_over_a_link_on_which_every_whole_piece_times_out() {
    // A piece has 20 bytes, and its first timeout is 300 ms.
    for millis in [20, 100] {
        let mut network = Network::new(None);
        network.call(0, stream(64));
        network.byte_time = Duration::from_millis(millis);
        network.restart(2, Image::new());
        network.run_until(|network| network.gauge(2, "replicas") == 2);
        let read = Action::Read { file: 0, offset: 30, only: Some(model::NodeId(2)) };
        assert!(matches!(network.call(2, read), Answer::Read(bytes) if bytes.starts_with(b"aaaa")));
        assert_eq!(network.violation, None);
    }
}

#[test]
fn read_errors_are_damage_only_if_they_last() {
    // A step has 600 ms.
    for (millis, is_damage) in [(500, false), (1500, true)] {
        let mut network = Network::new(None);
        network.call(0, stream(2));
        network.run_for(500);
        network.begin(2, Action::Outage { millis });
        network.run_for(3000);
        assert_eq!(network.gauge(2, "damaged_replicas") > 0, is_damage, "{millis} ms");
    }
}

#[test]
fn a_new_master_says_that_it_has_not_counted_the_replicas_yet() {
    let mut network = Network::new(None);
    network.call(0, stream(1));
    assert_eq!(network.gauge(0, "uncounted_chunks"), 0);
    network.holds = |packet| packet.starts_with("n2>");
    network.restart(0, network.files(0));
    network.run_until(|network| network.master().is_some());
    let master = network.master().unwrap();
    assert!(network.gauge(master, "uncounted_chunks") > 0);
    network.run_until(|network| network.gauge(master, "endangered_chunks") > 0);
    assert_eq!(network.gauge(master, "uncounted_chunks"), 0);
}

#[test]
fn chunks_that_cannot_be_copied_do_not_keep_others_out_of_a_full_queue() {
    let mut lab = Lab::<Server>::new(4);
    lab.own.replication = 2;
    lab.own.max_entries = 2;
    let mut network = Network::of(lab);
    network.call(1, stream(12 * 32));
    network.run_for(500);
    let survivors = network.gauge(0, "replicas");
    assert!((1..=10).contains(&survivors), "{survivors} of 12 chunks keep a replica");
    for node in 1..4 {
        network.restart(node, Image::new());
    }
    network.run_until(|network| {
        (0..4).map(|node| network.gauge(node, "replicas")).sum::<i64>() == 2 * survivors
    });
}

/// Lets each of three nodes tell the master that its replica of the first chunk is damaged.
fn report_damage(network: &mut Network) {
    type Packet = <Server as Process>::Message;
    for node in 0..3 {
        let report = Message::Master(ToMaster::Damaged(1));
        network.forge(node, 0, Packet::Node(gfs::node::Message::Chunks(report)));
    }
}

#[test]
fn the_verdicts_of_an_audit_do_not_count_for_the_next_one_in_the_same_tick() {
    let mut network = Network::new(None);
    // The write and the first audit together take less than a tick.
    network.call(0, stream(2));
    network.holds = |packet| packet.contains(" Verified ");
    network.duplicates = true;
    report_damage(&mut network);
    network.run_until_held(2);

    network.duplicates = false;
    network.holds = |packet| packet.contains(" Verif");
    report_damage(&mut network);
    // Only the duplicates could now make the master believe in the replicas of n1 and n2.
    network.hold_only(|packet| {
        [" Verify ", " Inventory", " Copy "].iter().any(|name| packet.contains(name))
    });
    network.run_for(400);
    assert_eq!(network.gauge(0, "endangered_chunks"), 1);
}
