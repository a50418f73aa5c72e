//! The waits that an exploration or a story allows, as a parameter.

use exhibit::Setting;
use model::{NodeId, NodeSet};

/// A list of nodes, each with the nodes that it may wait for together. Written as `0-1-2,4-6`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Waits(Vec<(NodeId, NodeSet)>);

impl Waits {
    /// Returns the default list: `n0` may wait for `n1` and `n2`.
    pub fn usual() -> Waits {
        Waits(vec![(NodeId(0), NodeSet::from_iter([NodeId(1), NodeId(2)]))])
    }

    /// Returns the sets that a node may wait for in a cluster of this size.
    pub fn of(&self, node: NodeId, nodes: usize) -> impl Iterator<Item = NodeSet> {
        let all = NodeSet::first(nodes);
        let own = self.0.iter().filter(move |(from, _)| *from == node).map(|(_, waits)| *waits);
        own.filter(move |waits| waits.intersection(all) == *waits)
    }
}

impl Setting for Waits {
    fn show(&self) -> String {
        let list = |(node, waits): &(NodeId, NodeSet)| {
            let numbers = [*node].into_iter().chain(waits.iter()).map(|node| node.0.to_string());
            numbers.collect::<Vec<String>>().join("-")
        };
        self.0.iter().map(list).collect::<Vec<String>>().join(",")
    }

    fn read(text: &str) -> Result<Waits, String> {
        let lists = text.split(',').filter(|list| !list.is_empty());
        lists.map(read_list).collect::<Result<Vec<_>, _>>().map(Waits)
    }
}

fn read_list(text: &str) -> Result<(NodeId, NodeSet), String> {
    let (node, waits) = text.split_once('-').ok_or("takes lists such as 0-1-2")?;
    let waits = waits.split('-').map(|node| u16::read(node).map(NodeId));
    Ok((NodeId(u16::read(node)?), waits.collect::<Result<NodeSet, String>>()?))
}
