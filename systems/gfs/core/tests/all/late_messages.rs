//! Stories in which one message is late. Random runs rarely meet them.

use gfs::Mutant;
use gfs::lab::{Action, Answer, Change, Glitch, JobKind};
use model::NodeId;

use crate::network::Network;

const SNAPSHOT: Action = Action::Snapshot { from: 0, to: 2 };

fn write(file: u64, letter: u8) -> Action {
    Action::Change { file, change: Change::Write(0), letter, length: 2 }
}

fn read(file: u64, server: u16) -> Action {
    Action::Read { file, offset: 0, only: Some(NodeId(server)) }
}

/// Checks that only the mutant violates a guarantee. Before the story, n2 has written `aa`.
fn tell(mutant: Mutant, story: fn(&mut Network)) {
    for mutant in [None, Some(mutant)] {
        let mut network = Network::new(mutant);
        assert_eq!(network.call(2, write(0, b'a')), Answer::Written(0));
        story(&mut network);
        assert_eq!(network.violation.is_some(), mutant.is_some(), "{:?}", network.violation);
    }
}

#[test]
fn a_duplicate_of_a_write_does_not_undo_the_next_one() {
    tell(Mutant::RepeatsMutations, |network| {
        network.holds = |packet| packet.starts_with("n1>n2 Push") || packet.contains(" Write ");
        network.duplicates = true;
        network.call(1, write(0, b'b'));
        network.holds = |_| false;
        network.call(1, write(0, b'c'));
        network.release();
        network.run_for(20);
        network.call(0, read(0, 2));
    });
}

#[test]
fn a_replica_whose_answer_to_an_offer_is_late_becomes_stale() {
    tell(Mutant::PartialVersion, |network| {
        network.run_for(3000);
        // The watermark in the log would also show n2 that it has missed the write.
        network.holds =
            |packet| packet.starts_with("n2>n0 Advanced") || packet.starts_with("n0>n2 Append");
        assert_eq!(network.call(0, write(0, b'b')), Answer::Written(0));
        network.call(0, read(0, 2));
    });
}

#[test]
fn a_client_that_has_not_heard_of_a_snapshot_cannot_change_it() {
    tell(Mutant::NoRevocation, |network| {
        network.holds = |packet| packet.starts_with("n0>n2 Append");
        assert_eq!(network.call(0, SNAPSHOT), Answer::Done);
        let late = network.begin(2, write(0, b'b'));
        network.run_for(60);
        network.release();
        assert_eq!(network.finish(late), Answer::Written(0));
        network.call(0, read(2, 0));
    });
}

#[test]
fn a_slow_read_does_not_see_the_writes_to_a_snapshot() {
    tell(Mutant::TrustsOldPlaces, |network| {
        network.call(0, SNAPSHOT);
        network.holds = |packet| packet.starts_with("n0>n1 Fetch");
        let slow = network.begin(0, read(0, 1));
        network.run_for(1);
        network.call(0, write(0, b'b'));
        network.call(0, write(2, b'c'));
        network.release();
        assert!(matches!(network.finish(slow), Answer::Read(_)));
    });
}

#[test]
fn a_snapshot_waits_until_a_write_in_flight_has_reached_all_replicas() {
    let mut network = Network::new(None);
    network.call(2, write(0, b'a'));
    network.holds = |packet| packet.starts_with("n2>n1 Apply");
    network.begin(2, write(0, b'b'));
    let snapshot = network.begin(0, SNAPSHOT);
    network.run_for(100);
    network.release();
    assert_eq!(network.finish(snapshot), Answer::Done);
    for server in 0..3 {
        assert_eq!(network.call(0, read(2, server)), Answer::Read(b"bb".into()), "n{server}");
    }
}

#[test]
fn a_stalled_write_of_nfs_does_not_undo_what_follows_its_retry() {
    let once = Action::Change { file: 0, change: Change::WriteOnce(0), letter: b'b', length: 2 };
    let stalls: [fn(&str) -> bool; 2] = [
        |packet| packet.starts_with("n2>") || packet.contains(">n2 "),
        |packet| packet.contains("Push n2#"),
    ];
    for stall in stalls {
        let mut network = Network::new(None);
        network.call(2, write(0, b'a'));
        network.holds = stall;
        let stalled = network.begin(2, once);
        assert_eq!(network.call(1, once), Answer::Written(0));
        assert_eq!(network.call(1, write(0, b'c')), Answer::Written(0));
        network.release();
        network.finish(stalled);
        assert_eq!(network.call(0, read(0, 0)), Answer::Read(b"cc".into()));
    }
}

#[test]
fn a_write_of_nfs_that_is_late_at_the_primary_does_not_undo_what_follows_its_retry() {
    let once = Action::Change { file: 0, change: Change::WriteOnce(0), letter: b'b', length: 2 };
    for (mutant, expected) in [(None, b"cc"), (Some(Mutant::LateWrites), b"bb")] {
        let mut network = Network::new(mutant);
        network.call(0, write(0, b'a'));
        network.holds = |packet| packet.starts_with("n2>n0 Write");
        let late = network.begin(2, once);
        network.run_for(20);
        assert_eq!(network.call(1, once), Answer::Written(0));
        assert_eq!(network.call(1, write(0, b'c')), Answer::Written(0));
        network.release();
        network.finish(late);
        assert_eq!(network.call(0, read(0, 0)), Answer::Read(expected.into()));
    }
}

#[test]
fn a_write_of_nfs_that_is_late_at_the_log_does_not_lengthen_a_file_after_its_retry() {
    let once = Action::Change { file: 0, change: Change::WriteOnce(64), letter: b'b', length: 2 };
    let mut network = Network::new(None);
    network.call(2, write(0, b'a'));
    network.holds = |packet| packet.starts_with("n2>n0") && packet.contains("prepare");
    let late = network.begin(2, once);
    network.run_for(20);
    assert_eq!(network.call(1, once), Answer::Written(64));
    assert_eq!(network.call(1, Action::Resize { file: 0, length: 1 }), Answer::Done);
    network.release();
    network.finish(late);
    assert_eq!(network.call(0, read(0, 0)), Answer::Read(b"a".into()));
}

#[test]
fn two_copies_of_a_write_of_nfs_do_not_chase_each_other_across_chunks() {
    let once = Action::Change { file: 0, change: Change::WriteOnce(31), letter: b'b', length: 2 };
    let mut network = Network::new(None);
    network.call(0, Action::Change { file: 0, change: Change::Write(31), letter: b'a', length: 2 });
    // The first copy stalls in its second chunk, until the other has taken the first one from it.
    network.holds = |packet| packet.starts_with("n1>n0 Write") && packet.ends_with(" at 0");
    let first = network.begin(1, once);
    network.run_for(20);
    network.holds = |packet| packet.contains(">n0 Write") && packet.ends_with(" at 0");
    let second = network.begin(2, once);
    network.run_for(420);
    network.release();
    // Each now finds that the other was there first, and only one waits its whole time.
    network.run_for(300);
    assert!(network.is_answered(first) && network.is_answered(second));
    assert_eq!(network.violation, None);
}

#[test]
fn a_copy_of_a_write_of_nfs_that_fails_midway_leaves_the_replicas_alike() {
    let once = Action::Change { file: 0, change: Change::WriteOnce(0), letter: b'b', length: 2 };
    // The second copy meets the same lease, another lease, or another chunk.
    let interludes: [fn(&mut Network); 3] = [
        |_| {},
        |network| network.restart(2, network.files(2)),
        |network| _ = network.call(0, SNAPSHOT),
    ];
    let mut violations = Vec::new();
    for interlude in interludes {
        let mut network = Network::new(None);
        network.call(0, write(0, b'a'));
        network.holds = |packet| packet.contains("Apply n2#") || packet.contains("wrote");
        let first = network.begin(1, once);
        network.run_for(20);
        assert_eq!(network.call(0, write(0, b'c')), Answer::Written(0));
        interlude(&mut network);
        network.run_for(200);
        network.begin(2, once);
        network.run_for(100);
        assert!(!network.is_answered(first));
        network.hold_only(|packet| packet.contains("Apply n2#"));
        assert_eq!(network.finish(first), Answer::Written(0));
        for server in 0..3 {
            assert!(matches!(network.call(0, read(0, server)), Answer::Read(_)));
        }
        violations.push(network.violation);
    }
    assert_eq!(violations, [None, None, None]);
}

#[test]
fn a_silent_member_that_returns_before_its_removal_gets_no_chunk() {
    let mut network = Network::new(None);
    network.call(0, read(0, 0));
    assert_eq!(network.call(0, Action::Replicate { file: 0, replicas: 1 }), Answer::Done);
    network.holds = |packet| packet == "n2>n0 Heartbeat" || packet.contains("remove");
    network.run_for(500);
    let removal = network.begin(1, Action::Remove { server: NodeId(2) });
    network.run_for(50);
    network.hold_only(|packet| packet.contains("remove"));
    assert_eq!(network.call(2, write(0, b'a')), Answer::Written(0));
    network.release();
    assert_eq!(network.finish(removal), Answer::Done);
    network.run_for(500);
    let answer = network.call(0, Action::Read { file: 0, offset: 0, only: None });
    assert_eq!(answer, Answer::Read(b"aa".into()));
}

#[test]
fn a_copy_on_write_behind_a_failed_rename_does_not_blame_its_parent() {
    let mut network = Network::new(None);
    network.call(0, write(0, b'a'));
    network.call(0, SNAPSHOT);
    network.call(1, Action::Glitch(Glitch { job: JobKind::Advance, after: 1, is_full: true }));
    network.holds = |packet| packet.starts_with("n0>n1 Advance");
    network.begin(2, Action::Change { file: 0, change: Change::Append, letter: b'b', length: 2 });
    network.run_for(10);
    let copy = network.begin(0, write(2, b'c'));
    network.run_for(10);
    network.release();
    assert_eq!(network.finish(copy), Answer::Written(0));
    assert_eq!(network.gauge(1, "damaged_replicas"), 0);
}

#[test]
fn a_node_that_lags_puts_no_record_into_a_hole() {
    let record = |letter| Action::Change { file: 0, change: Change::Append, letter, length: 2 };
    let resize = |length| Action::Resize { file: 0, length };
    let far = Action::Change { file: 0, change: Change::Write(40), letter: b'c', length: 2 };
    for (growth, end) in [(resize(3), 3), (resize(20), 20), (resize(40), 40), (far, 42)] {
        let mut network = Network::new(None);
        network.call(2, record(b'A'));
        network.holds = |packet| packet.starts_with("n0>n2 Append");
        network.call(0, growth);
        let late = network.begin(2, record(b'B'));
        network.run_for(20);
        network.release();
        assert_eq!(network.finish(late), Answer::Written(end));
        let Answer::Read(bytes) = network.call(0, read(0, 0)) else { panic!("The read fails.") };
        assert_eq!(bytes[..3], *b"AA\0");
    }
}

#[test]
fn a_snapshot_of_an_unfinished_copy_on_write_waits_for_the_lease_of_its_parent() {
    let mut network = Network::new(None);
    network.call(2, write(0, b'a'));
    network.holds = |packet| packet.contains(" Yield ") || packet.contains(" Advance ");
    network.begin(0, SNAPSHOT);
    network.run_for(10);
    network.begin(0, write(0, b'b'));
    network.run_for(10);
    let second = network.begin(0, Action::Snapshot { from: 0, to: 3 });
    network.run_for(100);
    assert!(!network.is_answered(second), "n2 can still overwrite the bytes of /3");
    network.release();
    assert_eq!(network.finish(second), Answer::Done);
}

#[test]
fn a_late_offer_does_not_bring_the_lease_of_a_deleted_replica_back() {
    let mut network = Network::new(None);
    network.call(0, read(0, 0));
    network.call(0, Action::Replicate { file: 0, replicas: 1 });
    network.holds = |packet| packet.starts_with("n0>n2 Advance") || packet.contains("Granted n1");
    network.duplicates = true;
    network.call(2, write(0, b'a'));
    network.call(1, write(0, b'b'));
    network.call(0, Action::Drain { server: NodeId(2), drains: true });
    network.run_for(3000);
    assert_eq!(network.gauge(2, "replicas"), 0);
    network.release();
    network.run_for(10);
    assert_eq!(network.call(1, write(0, b'c')), Answer::Written(0));
    let answer = network.call(0, Action::Read { file: 0, offset: 0, only: None });
    assert_eq!(answer, Answer::Read(b"cc".into()));
}

#[test]
fn a_read_that_arrives_during_a_start_needs_no_timeout() {
    let mut network = Network::new(None);
    assert_eq!(network.call(2, write(0, b'a')), Answer::Written(0));
    network.holds = |packet| packet.starts_with("n2>n0 Forward");
    network.restart(2, network.files(2));
    network.run_for(200);
    let id = network.begin(0, read(0, 2));
    network.run_for(20);
    assert!(!network.is_answered(id));
    network.release();
    network.run_for(100);
    assert!(network.is_answered(id));
    assert_eq!(network.finish(id), Answer::Read(b"aa".into()));
}
