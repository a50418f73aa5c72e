//! Single steps of a Raft node whose log changes the members.

use model::order::Order;
use model::{Choices, NodeId, NodeSet, Out, Process, Random};
use protocols_order::raft::{Content, Entry, Members, Message, Raft, Record, Setup};

const LEADER: NodeId = NodeId(0);
const ME: NodeId = NodeId(3);

/// Returns n3 in term 1, with a log of these configurations. It is a founder if there are four.
fn node(founders: usize, vote: Option<NodeId>, log: &[Members]) -> Raft<u64> {
    let mut node = Raft::new(Setup::new(ME, founders));
    let entries = log.iter().map(|members| Entry { term: 1, content: Content::Members(*members) });
    node.recover(Record::Term { term: 1, vote });
    node.recover(Record::Entries { after: 0, entries: entries.collect() });
    node
}

fn as_learner() -> Members {
    Members { learners: [ME].into_iter().collect(), ..Members::voting(NodeSet::first(3)) }
}

fn as_voter() -> Members {
    Members::voting(NodeSet::first(4))
}

#[test]
fn only_a_node_that_has_never_voted_leaves_a_term_that_commits_beyond_its_log() {
    for (who, mut node, term) in [
        ("an empty joiner", node(0, None, &[]), 2),
        ("a learner", node(0, None, &[as_learner()]), 2),
        ("a voter", node(0, None, &[as_voter()]), 1),
        ("a learner that has voted", node(0, Some(LEADER), &[as_learner()]), 1),
        ("a founder that is a learner now", node(4, None, &[as_learner()]), 1),
    ] {
        let mut out = Out::new(Choices::Seeded(Random::new(0)));
        node.start(&mut out);
        node.message(LEADER, Message::Commit { term: 1, commit: 9 }, &mut out);
        assert_eq!(node.term(), term, "{who}");
    }
}

#[test]
fn the_previous_configuration_is_never_a_joint_one() {
    let [promotion, demotion] =
        [(as_learner(), as_voter()), (as_voter(), as_learner())].map(|(from, to)| from.towards(to));
    let log = [as_learner(), promotion, as_voter(), demotion, as_learner()];
    for (length, previous_slot) in [(1, 0), (2, 1), (3, 1), (4, 3), (5, 3)] {
        let found = node(0, None, &log[..length]).configurations().unwrap();
        assert_eq!((found.last_slot, found.previous_slot), (length as u64, previous_slot));
    }
}
