//! Bayou's version vectors, checked by the monitor of the lab's vector clocks.
//!
//! An event is a write, which may follow anti-entropy from another replica. Its timestamp is the
//! replica's vector after it. Replicas are created and retire, so entries come and go. They also
//! truncate their logs, so some transfers merge the vector of a snapshot. The primary stays.

use std::cmp::Ordering;
use std::fmt::{self, Display};

use bayou::{Replica, ReplicaId, Session, State, VersionVector};
use model::{NodeId, Random};
use monitors::{CausalTimestamps, Monitor};
use serde::{Deserialize, Serialize};

use crate::log::Log;

const WRITES: u64 = 70;

/// A limit on the batches of a transfer that lets it finish.
const ALL_BATCHES: usize = usize::MAX;

/// The number of a write, that of the sender's last write, and the timestamp.
type Event = (Option<u64>, Option<u64>, Timestamp);

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Timestamp(VersionVector);

struct Node {
    replica: Replica<Log>,
    last_write: Option<u64>,
    is_retired: bool,
}

#[derive(Debug, Default)]
struct Counts {
    retirements: usize,
    snapshots: usize,
}

#[test]
fn the_vectors_of_replicas_are_vector_clocks() {
    let mut counts = Counts::default();
    for seed in 1..=budget::quick_or_long(8, 100) {
        assert_eq!(run(seed, ALL_BATCHES, &mut counts), Ok(()), "seed {seed}");
    }
    assert!(counts.retirements > 0 && counts.snapshots > 0, "{counts:?}");
}

#[test]
fn the_monitor_catches_anti_entropy_that_stops_after_one_batch() {
    let why = run(1, 1, &mut Counts::default()).unwrap_err();
    assert!(why.contains("happened before") && why.contains("not comparable"), "{why}");
}

fn run(seed: u64, max_batches: usize, counts: &mut Counts) -> Result<(), String> {
    let mut random = Random::new(seed);
    let monitor = &mut CausalTimestamps::<u64, Timestamp>::new();
    let mut nodes = vec![Node::new(ReplicaId::PRIMARY)];
    let mut creator = None;
    for number in 0..WRITES {
        let active = Vec::from_iter((0..nodes.len()).filter(|&it| !nodes[it].is_retired));
        let mut draw = |count: usize| random.below(count as u64) as usize;
        // A new replica cannot write until it has its creation write.
        let (writer, sender, batches) = match creator.take() {
            Some(creator) => (nodes.len() - 1, creator, ALL_BATCHES),
            None => (active[draw(active.len())], draw(nodes.len()), max_batches),
        };
        let id = NodeId(writer as u16);
        let received = if let Ok([writer, sender]) = nodes.get_disjoint_mut([writer, sender]) {
            writer.pull(sender, batches, counts);
            sender.last_write
        } else {
            Monitor::<(), Event>::requested(monitor, id, &());
            None
        };
        let node = &mut nodes[writer];
        node.last_write = Some(number);
        if random.chance(1, 5) {
            node.replica.truncate(0).unwrap();
        }
        if random.chance(1, 8) {
            let created = node.replica.create_replica().unwrap();
            nodes.push(Node::new(created));
            creator = Some(writer);
        } else if !node.replica.state().is_primary() && random.chance(1, 10) {
            node.replica.retire().unwrap();
            node.is_retired = true;
            counts.retirements += 1;
        } else {
            node.replica.update((), &mut Session::default()).unwrap();
        }
        let timestamp = Timestamp(nodes[writer].replica.state().known.vector.clone());
        Monitor::<(), Event>::indicated(monitor, id, &(Some(number), received, timestamp))?;
    }
    Ok(())
}

impl Node {
    fn new(id: ReplicaId) -> Node {
        let replica = Replica::new(State::new(id), Log::default());
        Node { replica, last_write: None, is_retired: false }
    }

    /// Receives what it lacks, in batches of one item.
    fn pull(&mut self, sender: &mut Node, max_batches: usize, counts: &mut Counts) {
        let mut known = self.replica.state().known.clone();
        let next = || sender.replica.next_batch(&mut known, |_| true).unwrap();
        for batch in std::iter::from_fn(next).take(max_batches) {
            counts.snapshots += usize::from(batch.snapshot.is_some());
            self.replica.receive(batch).unwrap();
        }
    }
}

impl PartialOrd for Timestamp {
    fn partial_cmp(&self, other: &Timestamp) -> Option<Ordering> {
        let is_after = self.0.covers(&other.0);
        let is_before = other.0.covers(&self.0);
        (is_after || is_before).then_some(is_after.cmp(&is_before))
    }
}

impl Display for Timestamp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.0.stamps()).finish()
    }
}
