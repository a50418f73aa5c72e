//! Stories of groups. Spanner's tests and simulations run them under random faults.

mod network;

use groups::{GroupId, Settings};
use model::NodeId;
use network::{FIRST, Message, Network, SPLIT};

#[test]
fn idle_groups_send_only_beats_and_elect_new_leaders_when_their_leader_dies() {
    let mut network = Network::new(&[0, 1, 2]);
    (SPLIT..SPLIT + 20).for_each(|split| assert!(network.propose(FIRST, split)));
    network.run(20);
    network.sent.clear();
    network.run(50);
    assert!(network.sent.len() == 50 * 6 && network.sent.iter().all(|it| it.2.is_periodic()));
    network.nodes.remove(&0);
    network.run(50);
    assert!((SPLIT..SPLIT + 20).all(|id| network.propose(GroupId(id), 7)));
}

#[test]
fn a_split_is_replayed_before_the_records_of_its_new_group() {
    let mut network = Network::new(&[0, 1, 2]);
    assert!(network.propose(FIRST, SPLIT));
    assert!((1..3).all(|command| network.propose(GroupId(SPLIT), command)));
    network.start(1);
    assert!(network.list(1, GroupId(SPLIT)).unwrap().starts_with(&[0, SPLIT, 1]));
}

#[test]
fn a_node_that_has_skipped_a_split_gets_the_new_group_without_a_leader() {
    let mut network = Network::new(&[0, 1, 2]);
    network.nodes.remove(&2);
    assert!(network.propose(FIRST, SPLIT));
    network.run(20);
    network.loses = |text| text.starts_with("n0>n2 r1000");
    network.start(2);
    network.run(20);
    assert_eq!(
        [FIRST, GroupId(SPLIT)].map(|id| network.list(2, id)),
        [Some(&[0, SPLIT][..]), None]
    );
    network.nodes.remove(&0);
    network.run(80);
    assert!(network.propose(GroupId(SPLIT), 7));
    assert_eq!(network.list(2, GroupId(SPLIT)), Some(&[0, SPLIT, 7][..]));
}

#[test]
fn a_checkpoint_in_the_middle_of_a_transfer_keeps_its_parts() {
    let mut network = Network::new(&[0, 1, 2, 3]);
    assert!((1..5).all(|command| network.propose(FIRST, command)));
    network.loses = |text| text.contains("Part 3");
    network.with(0, |groups, _| groups.change(FIRST, &[0, 1, 3].map(NodeId)));
    network.run(4);
    let records = network.nodes[&3].checkpoint().collect();
    network.disks.insert(3, records);
    network.loses = |_| false;
    network.change(&[0, 1, 3]);
    network.start(3);
    assert_eq!(network.list(3, FIRST), Some(&[0, 1, 2, 3, 4][..]));
}

#[test]
fn a_late_founder_keeps_the_whole_state_that_it_has_begun_to_receive() {
    let mut network = Network::without_groups(&[0, 1, 2]);
    network.nodes.remove(&2);
    [1, 0].into_iter().for_each(|node| network.found(node));
    network.run(3);
    assert!((1..5).all(|command| network.propose(FIRST, command)));
    network.run(20);
    network.loses = |text| text.contains("Part 3");
    network.start(2);
    network.run(4);
    assert!(network.sent.iter().any(|it| it.2.to_string().contains("Stored 3")));
    network.found(2);
    network.loses = |_| false;
    network.run(80);
    network.start(2);
    assert_eq!(network.list(2, FIRST), Some(&[0, 1, 2, 3, 4][..]));
}

#[test]
fn a_node_that_has_left_refuses_a_state_without_what_it_has_acknowledged() {
    let mut network = Network::new(&[0, 1, 2]);
    network.loses = |text| text.starts_with("n0>n2 r1");
    assert!(network.propose(FIRST, 1));
    network.with(1, |groups, out| groups.leave(FIRST, out));
    network.nodes.remove(&0);
    network.start(1);
    network.run(80);
    assert!(network.sent.iter().any(|it| matches!(it, (2, 1, Message::Part(_)))));
    assert!(network.list(1, FIRST).is_none() && !network.propose(FIRST, 2));
    network.loses = |_| false;
    network.start(0);
    network.run(80);
    assert!((0..3).all(|node| network.list(node, FIRST) == Some(&[0, 1])));
}

#[test]
fn a_node_that_has_left_keeps_its_vote() {
    let mut network = Network::new(&[0, 1, 2]);
    assert!(network.propose(FIRST, 1));
    network.with(1, |groups, out| groups.leave(FIRST, out));
    network.nodes.remove(&0);
    network.loses = |text| text.contains("PreVoteReply");
    network.run(40);
    assert_eq!(network.list(1, FIRST), Some(&[0, 1][..]));
    let votes = network.nodes[&1].checkpoint().map(|record| record.to_string());
    let votes = Vec::from_iter(votes.filter(|text| text.contains("vote")));
    assert!(matches!(&votes[..], [only] if only.contains("n0")), "{votes:?}");
}

#[test]
fn a_late_split_does_not_create_a_group_again_that_the_node_has_left() {
    let mut network = Network::new(&[0, 1, 2]);
    network.loses = |text| text.starts_with("n0>n2 r1 ");
    assert!(network.propose(FIRST, SPLIT) && network.propose(GroupId(SPLIT), 7));
    assert_eq!(network.list(2, GroupId(SPLIT)), Some(&[0, SPLIT, 7][..]));
    network.with(2, |groups, out| groups.leave(GroupId(SPLIT), out));
    for (from, to, message) in network.sent.clone() {
        if to == 2 && matches!(message, Message::Raft(FIRST, _)) {
            network.with(2, |groups, out| groups.message(NodeId(from), message, out));
        }
    }
    assert_eq!(
        [FIRST, GroupId(SPLIT)].map(|id| network.list(2, id)),
        [Some(&[0, SPLIT][..]), None]
    );
}

#[test]
fn a_state_after_a_split_waits_until_the_new_group_has_a_quorum() {
    let mut network = Network::new(&[0, 1, 2]);
    network.nodes.remove(&2);
    network.loses = |text| text.contains(" r1000 ");
    assert!(network.propose(FIRST, SPLIT));
    network.run(20);
    network.start(2);
    network.run(20);
    assert_eq!(network.list(2, FIRST), Some(&[0][..]));
    network.loses = |_| false;
    network.run(80);
    assert_eq!(network.list(2, FIRST), Some(&[0, SPLIT][..]));
}

#[test]
fn a_later_holder_of_a_seat_counts_and_the_earlier_one_does_not() {
    let mut network = Network::new(&[0, 1, 2, 65]);
    network.change(&[0, 2]);
    network.change(&[0, 65, 2]);
    network.nodes.remove(&2);
    assert!(network.propose(FIRST, 1));
    assert_eq!(network.list(65, FIRST), Some(&[0, 1][..]));
    network.loses = |text| text.starts_with("n65>n0 r1");
    assert!(network.propose(FIRST, 2));
    let mut sent = network.sent.iter().rev();
    let reply =
        sent.find(|it| it.0 == 65 && it.2.to_string().contains("matched")).unwrap().2.clone();
    for (sender, length) in [(1, 2), (65, 3)] {
        network.with(0, |groups, out| groups.message(NodeId(sender), reply.clone(), out));
        assert_eq!(network.list(0, FIRST).unwrap().len(), length);
    }
}

#[test]
fn a_full_window_stops_large_messages_until_the_peer_answers() {
    let mut network = Network::new(&[0, 1, 2]);
    let window = Settings::default().window_bytes as usize;
    for _ in 0..2 {
        network.with(0, |groups, out| {
            let sizes = [window / 2, window / 2, window / 2, 100];
            assert_eq!(sizes.map(|it| groups.admit(NodeId(1), it, out)), [true, true, false, true]);
        });
        network.run(1);
    }
}

#[test]
fn an_early_trim_postpones_the_next_periodic_one() {
    for phase in 0..5 {
        let mut network = Network::new(&[0, 1, 2]);
        let is_logged = |it: &Network| it.nodes[&0].get(FIRST).unwrap().logged_commands().eq(&[7]);
        network.run(phase);
        network.with(0, |groups, _| groups.trim());
        assert!(network.propose(FIRST, 7));
        network.with(0, |groups, _| groups.trim());
        network.run(4);
        assert!(is_logged(&network), "{phase}");
        network.run(1);
        assert!(!is_logged(&network), "{phase}");
    }
}
