//! Stories in which a disk returns to an earlier state, rots, fails for a while or is replaced.

use exhibit::Lab;
use files::Image;
use gfs::Mutant;
use gfs::lab::{Action, Answer, Change, Server};
use model::NodeId;

use crate::network::Network;

/// The number of chunks before the one of a story. They keep the scrub away from it for 2 s.
const OTHER_CHUNKS: u64 = 20;

fn change(change: Change, letter: u8) -> Action {
    Action::Change { file: 0, change, letter, length: 2 }
}

fn read(only: Option<u16>) -> Action {
    Action::Read { file: 0, offset: 0, only: only.map(NodeId) }
}

fn cluster(nodes: usize, replication: u8) -> Network {
    let mut lab = Lab::<Server>::new(nodes);
    lab.own.replication = replication;
    lab.own.joins = false;
    with_other_chunks(lab)
}

fn with_other_chunks(lab: Lab<Server>) -> Network {
    let mut network = Network::of(lab);
    let length = OTHER_CHUNKS * 32;
    let fill = Action::Change { file: 1, change: Change::Stream, letter: b'z', length };
    assert_eq!(network.call(0, fill), Answer::Written(0));
    network
}

/// Checks that no replica returns other bytes, and that this many have them after the repairs.
#[track_caller]
fn expect(network: &mut Network, text: &str, replicas: usize) {
    let expected = Answer::Read(text.into());
    for node in (0..3).rev() {
        network.call(node, read(Some(node)));
        assert_eq!(network.call(node, read(None)), expected, "through n{node}");
    }
    network.run_for(3000);
    let sound = (0..3).filter(|node| network.call(*node, read(Some(*node))) == expected);
    assert_eq!(sound.count(), replicas);
    assert_eq!(network.violation, None);
}

/// Writes `aa`, and then `bb` under the same lease. Returns the files of a node between the two.
fn write_twice(network: &mut Network, how: Change, node: u16) -> Image {
    network.call(node, change(how, b'a'));
    let earlier = network.files(node);
    network.call(node, change(how, b'b'));
    earlier
}

fn offers_upgrade(packet: &str) -> bool {
    packet.starts_with("n2>n0 CanUpgrade")
}

/// Flips a bit in the last chunk.
fn with_rot(mut files: Image) -> Image {
    *files.values_mut().next_back().unwrap().last_mut().unwrap() ^= 1;
    files
}

#[test]
fn a_short_replica_takes_no_mutation() {
    for (how, writer) in [(Change::Stream, 0), (Change::Append, 0), (Change::Append, 2)] {
        let mut network = cluster(3, 3);
        let earlier = write_twice(&mut network, how, 2);
        network.restart(2, earlier);
        network.run_for(300);
        assert_eq!(network.call(0, Action::Snapshot { from: 0, to: 2 }), Answer::Done);
        let Answer::Written(offset) = network.call(writer, change(how, b'c')) else { panic!() };
        // The first attempt of a record may reach the replicas that still have their lease.
        expect(&mut network, if offset == 6 { "aabbcccc" } else { "aabbcc" }, 3);
    }
}

#[test]
fn a_short_replica_is_not_copied_on_write() {
    let mut network = cluster(3, 3);
    let earlier = write_twice(&mut network, Change::Stream, 2);
    network.call(0, Action::Snapshot { from: 0, to: 2 });
    network.restart(2, earlier);
    network.run_for(300);
    network.call(0, change(Change::Write(4), b'c'));
    expect(&mut network, "aabbcc", 3);
}

#[test]
fn a_short_replica_is_repaired_before_its_node_is_ready() {
    let mut network = cluster(3, 3);
    let earlier = write_twice(&mut network, Change::Stream, 2);
    network.restart(2, earlier);
    network.run_until(|network| network.is_ready(2));
    // The header of a copy has another watermark.
    let blocks = |node| network.files(node).into_iter().map(|(name, it)| (name, it[64..].to_vec()));
    assert!(blocks(2).eq(blocks(0)));
}

#[test]
fn a_replica_that_lacks_an_overwrite_is_never_read() {
    for (old, restarted) in [(2, &[][..]), (0, &[]), (2, &[1]), (0, &[1, 2]), (2, &[0, 1])] {
        let mut network = cluster(3, 3);
        let earlier = write_twice(&mut network, Change::Write(0), old);
        network.restart(old, earlier);
        restarted.iter().for_each(|node| network.restart(*node, network.files(*node)));
        expect(&mut network, "bb", 3);
    }
}

#[test]
fn a_lost_overwrite_is_noticed_without_a_restart_and_against_a_majority() {
    let rollbacks: [fn(&mut Network, Image); 2] = [
        |network, earlier| network.replace_files(2, earlier),
        |network, earlier| {
            network.restart(0, network.files(0));
            network.restart(1, earlier.clone());
            network.restart(2, earlier);
        },
    ];
    for roll_back in rollbacks {
        for mutant in [None, Some(Mutant::IgnoresWatermarks)] {
            let mut network = Network::new(mutant);
            let earlier = write_twice(&mut network, Change::Write(0), 2);
            roll_back(&mut network, earlier);
            if mutant.is_some() {
                assert_eq!(network.call(2, read(None)), Answer::Read(b"aa".into()));
            } else {
                expect(&mut network, "bb", 3);
            }
        }
    }
}

#[test]
fn a_read_fails_if_the_only_replica_has_lost_an_overwrite() {
    let mut network = Network::of(Lab::new(1));
    let earlier = write_twice(&mut network, Change::Write(0), 0);
    network.restart(0, earlier);
    network.run_for(2000);
    assert!(matches!(network.call(0, read(None)), Answer::Failed(_)));
}

#[test]
fn the_log_has_watermarks_only_once_all_members_can_read_them() {
    let mut network = Network::holding(Lab::new(3), offers_upgrade);
    for is_upgraded in [false, true] {
        let earlier = write_twice(&mut network, Change::Write(0), 0);
        (0..3).for_each(|node| network.restart(node, earlier.clone()));
        network.run_for(1000);
        assert_eq!(matches!(network.call(0, read(None)), Answer::Failed(_)), is_upgraded);
        network.release();
        network.run_for(200);
    }
}

#[test]
fn a_replica_that_lacks_an_overwrite_from_before_the_upgrade_is_never_read() {
    let mut network = Network::holding(Lab::new(3), offers_upgrade);
    let earlier = write_twice(&mut network, Change::Write(0), 2);
    network.release();
    network.run_for(20);
    network.restart(2, earlier);
    expect(&mut network, "bb", 3);
}

#[test]
fn a_replica_with_a_gap_from_before_the_upgrade_becomes_stale() {
    let mut network = Network::holding(Lab::new(3), |packet| {
        offers_upgrade(packet) || (packet.contains("Push") && packet.ends_with(" 2 bytes"))
    });
    let pieces = Action::Change { file: 0, change: Change::Stream, letter: b'b', length: 3 };
    let stream = network.begin(0, pieces);
    network.run_for(50);
    let earlier = network.files(2);
    network.hold_only(offers_upgrade);
    assert_eq!(network.finish(stream), Answer::Written(0));
    network.release();
    network.run_for(3000);
    let renewed = network.files(2);
    network.run_for(1000);
    assert_eq!(network.files(2), renewed, "One new version is enough.");
    network.restart(2, earlier);
    expect(&mut network, "bbb", 3);
}

#[test]
fn an_overwrite_gets_a_watermark_although_its_primary_has_not_heard_of_the_upgrade() {
    let mut network = Network::holding(Lab::new(3), offers_upgrade);
    network.call(2, Action::Change { file: 0, change: Change::Stream, letter: b'z', length: 4 });
    network.hold_only(|packet| packet.starts_with("n0>n2 Append"));
    network.run_for(10);
    let original = network.files(1);
    let first = network.begin(2, change(Change::Write(0), b'a'));
    network.run_for(20);
    let earlier = network.files(1);
    let second = network.begin(2, change(Change::Write(2), b'b'));
    network.run_for(20);
    assert!(original != earlier && earlier != network.files(1));
    network.release();
    assert_eq!([first, second].map(|it| network.finish(it)), [0, 2].map(Answer::Written));
    network.restart(1, earlier);
    expect(&mut network, "aabb", 3);
}

#[test]
fn a_replica_from_a_gap_between_the_pieces_of_a_stream_is_never_read() {
    let mut network = Network::new(None);
    network.holds = |packet| packet.contains("Push") && packet.ends_with(" 2 bytes");
    let pieces = Action::Change { file: 0, change: Change::Stream, letter: b'b', length: 3 };
    let stream = network.begin(0, pieces);
    network.run_for(50);
    let earlier = network.files(2);
    network.release();
    assert_eq!(network.finish(stream), Answer::Written(0));
    network.restart(2, earlier);
    expect(&mut network, "bbb", 3);
}

#[test]
fn a_replica_that_lacks_a_piece_of_an_open_stream_gets_no_zeros() {
    expect(&mut lose_a_piece(None), "aabbb", 3);
    let answer = lose_a_piece(Some(Mutant::TrustsRestarts)).call(2, read(Some(2)));
    assert_eq!(answer, Answer::Read(b"aa\0\0b".into()));
}

fn lose_a_piece(mutant: Option<Mutant>) -> Network {
    let mut network = with_other_chunks(Lab { mutant, ..Lab::new(3) });
    network.call(0, change(Change::Stream, b'a'));
    let earlier = network.files(2);
    network.holds = |packet| packet.contains("Push") && packet.ends_with(" 1 bytes");
    let pieces = Action::Change { file: 0, change: Change::Stream, letter: b'b', length: 3 };
    let stream = network.begin(0, pieces);
    network.run_for(50);
    network.restart(2, earlier);
    network.run_for(300);
    network.release();
    assert_eq!(network.finish(stream), Answer::Written(2));
    network
}

/// Lets n2 lose bytes that it has acknowledged and that the log does not count yet. `holds` must
/// hold back that count. Returns whether n2 notices the loss.
fn notices_an_unlogged_loss(holds: fn(&str) -> bool, lose: fn(Image, Image) -> Image) -> bool {
    let mut network = Network::new(None);
    network.call(1, read(None));
    network.holds = |packet| packet.starts_with("n0>n2 Append") || packet.contains("Push");
    network.begin(1, change(Change::Stream, b'a'));
    network.run_for(50);
    let earlier = network.files(2);
    network.hold_only(holds);
    network.run_for(50);
    let later = network.files(2);
    assert!(earlier.keys().eq(later.keys()) && earlier != later);
    network.replace_files(2, lose(earlier, later));
    network.run_for(1000);
    network.gauge(2, "damaged_replicas") > 0
}

#[test]
fn a_node_that_lags_notices_the_loss_of_what_it_has_synced() {
    let holds = |packet: &str| packet.starts_with("n0>n2 Append") || packet.contains("extend f");
    assert!(notices_an_unlogged_loss(holds, |earlier, _| earlier));
}

#[test]
fn a_node_notices_that_its_file_is_shorter_than_what_it_has_synced() {
    let cut = |earlier: Image, mut later: Image| {
        later.iter_mut().for_each(|(name, bytes)| bytes.truncate(earlier[name].len()));
        later
    };
    assert!(notices_an_unlogged_loss(|packet| packet.contains("extend f"), cut));
}

#[test]
fn a_record_that_a_node_loses_before_its_commit_is_written_again() {
    for (next_writer, mutant) in [(0, None), (2, None), (0, Some(Mutant::TrustsRestarts))] {
        let mut network = Network::new(mutant);
        network.call(1, change(Change::Append, b'a'));
        let earlier = network.files(2);
        network.holds = |packet| packet.starts_with("n1>n0") && packet.contains("commit c");
        let record = network.begin(1, change(Change::Append, b'b'));
        network.run_for(50);
        network.restart(2, earlier);
        network.run_for(300);
        network.call(next_writer, change(Change::Append, b'c'));
        network.release();
        assert!(matches!(network.finish(record), Answer::Written(_)));
        for node in 0..3 {
            assert!(matches!(network.call(node, read(Some(node))), Answer::Read(_)));
        }
        assert_eq!(network.violation.is_some(), mutant.is_some(), "{:?}", network.violation);
    }
}

#[test]
fn a_stream_fails_if_its_only_replica_loses_a_piece() {
    let mut network = cluster(3, 1);
    network.call(2, change(Change::Stream, b'a'));
    let earlier = [0, 1, 2].map(|node| network.files(node));
    network.holds = |packet| packet.contains("Push") && packet.ends_with(" 10 bytes");
    let pieces = Action::Change { file: 0, change: Change::Stream, letter: b'b', length: 40 };
    let stream = network.begin(0, pieces);
    network.run_for(50);
    let holder = (1..3).find(|node| network.files(*node) != earlier[usize::from(*node)]).unwrap();
    network.restart(holder, earlier[usize::from(holder)].clone());
    network.run_for(300);
    network.release();
    let answer = network.finish(stream);
    assert!(matches!(answer, Answer::Failed(_)), "{answer:?}");
}

#[test]
fn acknowledged_bytes_are_readable_at_once_after_all_nodes_have_crashed_in_a_write() {
    let outages: [fn(&str) -> bool; 2] =
        [|_| false, |packet| packet.starts_with("n2>") || packet.contains(">n2 ")];
    for (first, second) in [
        (Change::Write(0), Change::Write(1)),
        (Change::Stream, Change::Write(1)),
        (Change::Stream, Change::Stream),
        (Change::Append, Change::Append),
    ] {
        for outage in outages {
            let mut network = Network::new(None);
            network.call(0, change(first, b'a'));
            network.holds = |packet| packet.contains(" Apply ");
            network.begin(0, change(second, b'b'));
            network.run_for(50);
            assert_ne!(network.files(0), network.files(1));
            network.holds = outage;
            (0..3).for_each(|node| network.restart(node, network.files(node)));
            // This is less than an election and the repair delay.
            network.run_for(600);
            for node in 0..2 {
                let answer = network.call(node, read(Some(node)));
                let is_read = matches!(&answer, Answer::Read(bytes) if bytes[0] == b'a');
                assert!(is_read, "{first:?}, {second:?}, n{node}: {answer:?}");
            }
            assert_eq!(network.call(1, read(None)), network.call(1, read(Some(1))));
            assert_eq!(network.violation, None);
        }
    }
}

#[test]
fn no_sound_replica_is_dropped_for_a_rotten_or_a_short_one() {
    for (node, rots) in (0..3).flat_map(|node| [(node, false), (node, true)]) {
        let mut network = cluster(3, 3);
        let mut files = write_twice(&mut network, Change::Stream, node);
        if rots {
            files = with_rot(network.files(node));
        }
        network.restart(node, files);
        network.call(node, Action::Replicate { file: 0, replicas: 1 });
        network.run_for(1000);
        expect(&mut network, "aabb", 1);
    }
}

#[test]
fn each_check_of_a_replica_is_needed() {
    let cases = [
        (Mutant::IgnoresLengths, Change::Stream, change(Change::Stream, b'c'), "aabbcc"),
        (
            Mutant::UnverifiedTrim,
            Change::Stream,
            Action::Replicate { file: 0, replicas: 1 },
            "aabb",
        ),
    ];
    for (mutant, how, next, text) in cases {
        for mutant in [None, Some(mutant)] {
            let mut network = with_other_chunks(Lab { mutant, ..Lab::new(3) });
            let mut files = write_twice(&mut network, how, 2);
            if matches!(next, Action::Replicate { .. }) {
                files = with_rot(network.files(2));
            }
            network.restart(2, files);
            network.run_for(300);
            network.call(0, next);
            network.run_for(500);
            let answer = network.call(2, read(None));
            assert_eq!(answer == Answer::Read(text.into()), mutant.is_none(), "{mutant:?}");
        }
    }
}

/// The node that stays misses the version with which a snapshot revokes a lease.
#[test]
fn a_node_that_is_drained_never_gets_the_only_current_replica() {
    for mutant in [None, Some(Mutant::LoneVersion)] {
        let mut network = Network::of(Lab { mutant, ..Lab::new(2) });
        network.call(0, change(Change::Write(0), b'a'));
        network.holds = |packet| packet.contains(" Piece ");
        network.begin(0, Action::Outage { millis: 500 });
        network.call(0, Action::Drain { server: NodeId(1), drains: true });
        network.begin(0, Action::Snapshot { from: 0, to: 2 });
        network.run_for(400);
        network.restart(1, Image::new());
        network.run_for(2000);
        let answer = network.call(0, read(None));
        assert_eq!(answer == Answer::Read(b"aa".into()), mutant.is_none(), "{answer:?}");
    }
}

#[test]
fn one_io_error_is_no_damage() {
    let mut network = cluster(3, 3);
    network.call(2, change(Change::Stream, b'a'));
    network.begin(2, Action::Outage { millis: 20 });
    network.call(2, read(Some(2)));
    expect(&mut network, "aa", 3);
    assert_eq!(network.gauge(2, "damaged_replicas"), 0);
}

#[test]
fn the_only_replica_is_sound_again_after_a_long_outage() {
    let mut network = cluster(1, 1);
    network.call(0, change(Change::Stream, b'a'));
    network.begin(0, Action::Outage { millis: 2000 });
    assert!(matches!(network.call(0, read(None)), Answer::Failed(_)));
    network.run_for(2500);
    assert_eq!(network.call(0, change(Change::Stream, b'b')), Answer::Written(2));
    assert_eq!(network.call(0, read(None)), Answer::Read(b"aabb".into()));
}

#[test]
fn disks_that_are_replaced_in_turn_lose_nothing() {
    for (nodes, replication) in [(3, 3), (3, 2), (5, 3)] {
        let mut network = cluster(nodes.into(), replication);
        for node in 0..nodes {
            network.restart(node, Image::new());
            network.run_until(|network| network.is_ready(node));
            let replicas: i64 = (0..nodes).map(|node| network.gauge(node, "replicas")).sum();
            assert!(replicas >= OTHER_CHUNKS as i64 * i64::from(replication), "{replicas}");
        }
        for offset in (0..OTHER_CHUNKS).map(|chunk| chunk * 32) {
            let answer = network.call(0, Action::Read { file: 1, offset, only: None });
            assert!(matches!(answer, Answer::Read(_)), "{answer:?}");
        }
        assert_eq!(network.violation, None);
    }
}

#[test]
fn a_node_that_restarts_while_it_fills_is_not_ready_and_the_others_are() {
    let mut network = cluster(3, 3);
    network.holds = |packet| packet.contains(" Piece ");
    network.restart(1, network.files(1).into_iter().take(5).collect());
    network.restart(2, network.files(2));
    network.run_for(2000);
    assert_eq!([0, 1, 2].map(|node| network.is_ready(node)), [true, false, true]);
    network.release();
    network.run_until(|network| network.is_ready(1));
    assert_eq!(network.gauge(1, "replicas"), OTHER_CHUNKS as i64);
}

#[test]
fn only_the_checksum_keeps_a_flipped_bit_from_a_reader() {
    for mutant in [None, Some(Mutant::NoChecksums)] {
        let mut network = Network::new(mutant);
        network.call(2, change(Change::Write(0), b'a'));
        let mut files = network.files(2);
        files.values_mut().filter_map(|bytes| bytes.last_mut()).for_each(|last| *last ^= 4);
        network.replace_files(2, files);
        network.call(2, read(Some(2)));
        assert_eq!(network.violation.is_some(), mutant.is_some(), "{:?}", network.violation);
    }
}

#[test]
fn the_only_replica_stays_on_its_disk_if_that_returns_to_an_earlier_version() {
    let mut network = Network::new(None);
    network.call(0, read(None));
    network.call(0, Action::Replicate { file: 0, replicas: 1 });
    network.call(2, change(Change::Write(0), b'a'));
    let earlier = network.files(2);
    network.run_until(|network| network.files(2).keys().all(|name| !earlier.contains_key(name)));
    network.run_for(300);
    network.restart(2, earlier.clone());
    network.run_for(1000);
    assert_eq!(network.gauge(2, "replicas"), 1);
}
