//! A cut link between two chunkservers, and a slow disk.

use gfs::lab::{Action, Answer, Change, JobKind};

use crate::network::Network;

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
    let mut network = Network::new(None);
    network.call(0, append(b'a'));
    // The node reports a stall whose request has an even number.
    let stall = network.begin(2, Action::Stall { job: JobKind::Write, millis: u16::MAX });
    assert_eq!(stall % 2, 0);
    network.run_for(200);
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
