//! The protocols that can order the commands of the served store.

use std::fmt;
use std::str::FromStr;

use node::{Engine, Protocol};

/// The protocol that puts the commands of the store into one order. All nodes of a cluster use the
/// same one, and the log of a node is of no use to another protocol.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum OrderProtocol {
    /// Raft, whose members can change while the cluster runs.
    #[default]
    Raft,
    /// Multi-Paxos, whose members are the founders of the cluster.
    MultiPaxos,
}

impl OrderProtocol {
    /// All protocols. The position of each is its number in logs and in the hellos of peers.
    const ALL: [OrderProtocol; 2] = [OrderProtocol::Raft, OrderProtocol::MultiPaxos];

    /// The names of all protocols, which are those of `synod list`.
    pub const NAMES: [&str; 2] = ["raft", "multi-paxos"];

    /// Returns the protocol's number in logs and in the hellos of peers.
    pub fn number(self) -> u16 {
        self as u16
    }

    /// Returns the protocol with this number.
    pub fn from_number(number: u16) -> Option<OrderProtocol> {
        OrderProtocol::ALL.get(usize::from(number)).copied()
    }

    /// Returns whether members can join and leave while the cluster runs.
    pub fn changes_members(self) -> bool {
        self == OrderProtocol::Raft
    }
}

impl From<OrderProtocol> for Engine {
    fn from(order: OrderProtocol) -> Engine {
        match order {
            OrderProtocol::Raft => Engine::new(0, Protocol::Raft),
            OrderProtocol::MultiPaxos => Engine::new(0, Protocol::MultiPaxos),
        }
    }
}

impl fmt::Display for OrderProtocol {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(OrderProtocol::NAMES[*self as usize])
    }
}

impl FromStr for OrderProtocol {
    type Err = String;

    fn from_str(text: &str) -> Result<OrderProtocol, String> {
        let named = OrderProtocol::ALL.into_iter().find(|order| order.to_string() == text);
        named.ok_or_else(|| format!("it must be one of {}", OrderProtocol::NAMES.join(", ")))
    }
}
