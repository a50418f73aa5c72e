//! The neighbours that the broadcast workload suggests to nodes.

use std::str::FromStr;

use model::{Named, named};

named! {
    /// How nodes are arranged. The network connects all nodes regardless.
    pub enum Topology {
        /// The smallest square that holds all nodes, filled row by row.
        Grid,
        /// One line.
        Line,
        /// Every node is a neighbour of every other.
        Total,
        /// A binary tree, filled level by level.
        Tree2,
        /// A tree in which nodes have three children.
        Tree3,
        /// A tree in which nodes have four children.
        Tree4,
    }
}

impl Topology {
    /// Returns the neighbours of a node, in Maelstrom's order.
    pub(super) fn neighbours(self, node: usize, nodes: usize) -> Vec<usize> {
        let tree = |width: usize| {
            let parent = node.checked_sub(1).map(|before| before / width);
            [parent]
                .into_iter()
                .chain((1..=width).map(|child| Some(node * width + child)))
                .collect()
        };
        let candidates: Vec<Option<usize>> = match self {
            Topology::Grid => {
                let side = (nodes - 1).isqrt() + 1;
                let column = node % side;
                let right = (column + 1 < side).then_some(node + 1);
                let left = (column > 0).then(|| node - 1);
                vec![Some(node + side), node.checked_sub(side), right, left]
            }
            Topology::Line => vec![node.checked_sub(1), Some(node + 1)],
            Topology::Total => (0..nodes).filter(|&other| other != node).map(Some).collect(),
            Topology::Tree2 => tree(2),
            Topology::Tree3 => tree(3),
            Topology::Tree4 => tree(4),
        };
        candidates.into_iter().flatten().filter(|&other| other < nodes).collect()
    }
}

impl FromStr for Topology {
    type Err = String;

    fn from_str(name: &str) -> Result<Topology, String> {
        Topology::from_name(if name == "tree" { "tree2" } else { name }).ok_or_else(|| {
            format!("a topology can be grid, line, total, tree2, tree3 or tree4, not {name:?}")
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nodes_have_the_neighbours_that_maelstrom_gives_them() {
        let cases: &[(&str, &[&[usize]])] = &[
            ("grid", &[&[]]),
            ("grid", &[&[2, 1], &[3, 0], &[0, 3], &[1, 2]]),
            ("grid", &[&[3, 1], &[4, 2, 0], &[1], &[0, 4], &[1, 3]]),
            ("line", &[&[1], &[0, 2], &[1]]),
            ("total", &[&[1, 2], &[0, 2], &[0, 1]]),
            ("tree", &[&[1, 2], &[0, 3, 4], &[0], &[1], &[1]]),
            ("tree3", &[&[1, 2, 3], &[0, 4], &[0], &[0], &[1]]),
            ("tree4", &[&[1, 2, 3, 4], &[0, 5], &[0], &[0], &[0], &[1]]),
        ];
        for (name, expected) in cases {
            let topology: Topology = name.parse().expect("The topology exists.");
            let nodes = expected.len();
            let all: Vec<_> = (0..nodes).map(|node| topology.neighbours(node, nodes)).collect();
            assert_eq!(all, *expected, "{name}");
        }
        assert_eq!(Topology::Grid.neighbours(4, 9), [7, 1, 5, 3]);
    }
}
