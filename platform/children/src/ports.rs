//! The ports of a cluster on one machine.

/// The maximum number of nodes on one machine.
pub const MAX_NODES: usize = 9;

/// How many ports each node has: one for clients, the next for peers, and spare ones.
pub const PORTS_PER_NODE: u16 = 10;

/// Reserves [`PORTS_PER_NODE`] adjacent ports for each node, and returns the first. No other caller
/// on this machine gets them, also while no node listens.
pub fn free_ports(nodes: u16) -> u16 {
    ports::reserve(PORTS_PER_NODE * nodes)
}
