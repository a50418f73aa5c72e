//! When the network is partitioned, and how.

use std::fmt::{self, Display};
use std::time::Duration;

use model::Random;

use super::config::Config;

/// Which nodes hear each other.
pub(super) struct Partition {
    /// The position of each node in a random order.
    positions: Vec<usize>,
    shape: Shape,
}

#[derive(Clone, Copy)]
enum Shape {
    /// So many nodes are cut off from the others.
    Split(usize),
    /// The nodes form a ring, and each hears the majority around it. No two hear the same nodes.
    Ring,
}

impl Partition {
    /// Returns whether a message between two nodes is lost.
    pub(super) fn drops(&self, from: usize, to: usize) -> bool {
        let (from, to, nodes) = (self.positions[from], self.positions[to], self.positions.len());
        match self.shape {
            Shape::Split(size) => (from < size) != (to < size),
            Shape::Ring => {
                let majority = nodes / 2 + 1;
                (from + nodes + majority / 2 - to) % nodes >= majority
            }
        }
    }
}

impl Display for Partition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut nodes: Vec<usize> = (0..self.positions.len()).collect();
        let names =
            |nodes: &[usize]| -> String { nodes.iter().map(|n| format!(" n{n}")).collect() };
        match self.shape {
            Shape::Split(size) => {
                nodes.sort_by_key(|&node| self.positions[node] >= size);
                write!(f, "partition:{} |{}", names(&nodes[..size]), names(&nodes[size..]))
            }
            Shape::Ring => {
                nodes.sort_by_key(|&node| self.positions[node]);
                write!(f, "partition: each node hears a majority in the ring{}", names(&nodes))
            }
        }
    }
}

/// Begins and ends partitions in turn, at random times and with Jepsen's four shapes. The first
/// partition leaves less to chance, so that a short test has a real one: it halves the nodes, and
/// lasts at least the average time.
pub(super) struct PartitionSchedule {
    nodes: usize,
    interval: Duration,
    random: Random,
    is_partitioned: bool,
    /// The time of the next change since clients began, or `None` in a test without partitions.
    pub(super) next_change: Option<Duration>,
    /// How many partitions have begun.
    pub(super) count: u64,
}

impl PartitionSchedule {
    /// Returns the schedule of a test with this average time between changes.
    pub(super) fn new(config: &Config, interval: Duration) -> PartitionSchedule {
        let has_partitions = config.partitions && config.nodes > 1;
        PartitionSchedule {
            nodes: config.nodes,
            interval,
            random: Random::child(config.seed, "partitions"),
            is_partitioned: false,
            next_change: has_partitions.then(|| interval.min(config.duration / 4)),
            count: 0,
        }
    }

    /// Makes the next change at this time. Returns the new partition, if one begins.
    pub(super) fn change(&mut self, now: Duration) -> Option<Partition> {
        let is_first = self.count == 0;
        let shortest = if is_first { self.interval } else { Duration::ZERO };
        self.next_change = Some(now + self.random.duration(&(shortest..self.interval * 2)));
        self.is_partitioned = !self.is_partitioned;
        if !self.is_partitioned {
            return None;
        }
        self.count += 1;
        let nodes = self.nodes;
        let shape = match if is_first { 0 } else { self.random.below(4) } {
            0 => Shape::Split(nodes / 2),
            1 => Shape::Split(((nodes - 1) / 3).max(1)),
            2 if nodes > 2 => Shape::Ring,
            _ => Shape::Split(1),
        };
        let mut positions: Vec<usize> = (0..nodes).collect();
        for last in 1..nodes {
            positions.swap(last, self.random.below(last as u64 + 1) as usize);
        }
        Some(Partition { positions, shape })
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::Workload;

    #[test]
    fn partitions_have_four_shapes() {
        let config = Config::new(Workload::Echo, "node".into(), Vec::new(), 7);
        let config = Config { partitions: true, ..config };
        let mut schedule = PartitionSchedule::new(&config, Duration::from_secs(10));
        assert_eq!(schedule.next_change, Some(config.duration / 4));
        let heard_by_each = |partition: Partition| {
            let heard = |to| (0..7).filter(|&from| !partition.drops(from, to)).count();
            assert!((0..7).all(|node| !partition.drops(node, node)), "{partition}");
            (0..7).map(heard).collect::<BTreeSet<usize>>().into_iter().collect::<Vec<_>>()
        };
        let partitions = (0..100).filter_map(|_| schedule.change(Duration::ZERO));
        let shapes: Vec<Vec<usize>> = partitions.map(heard_by_each).collect();
        assert_eq!((shapes.len(), &shapes[0]), (50, &vec![3, 4]));
        let all = [vec![1, 6], vec![2, 5], vec![3, 4], vec![4]];
        assert_eq!(BTreeSet::from_iter(shapes), BTreeSet::from(all));
    }
}
