//! The number by which logs and peers name what a node runs.

use std::fmt;

/// A system with the protocol that orders its commands. A node opens only a log of its own engine,
/// and talks only to peers that have it.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Engine {
    /// The number of the system. Each system chooses one that no other has; the store has 0.
    pub system: u8,
    /// The protocol whose records and messages the system uses.
    pub protocol: Protocol,
}

/// A protocol that orders commands. Its number is stored in logs, so it never changes.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Protocol {
    /// Raft.
    #[default]
    Raft = 0,
    /// Multi-Paxos.
    MultiPaxos = 1,
    /// Zab.
    Zab = 2,
    /// Viewstamped Replication.
    Viewstamped = 3,
    /// PBFT.
    Pbft = 4,
    /// HotStuff.
    HotStuff = 5,
    /// The system has only a protocol of its own.
    Own = 255,
}

impl Engine {
    /// Returns the engine of a system with this protocol.
    pub const fn new(system: u8, protocol: Protocol) -> Engine {
        Engine { system, protocol }
    }

    /// Returns its number in logs and in the hellos of peers. The high byte is the system.
    pub fn number(self) -> u16 {
        u16::from_be_bytes([self.system, self.protocol as u8])
    }

    /// Returns the engine with this number, unless only a later version knows its protocol.
    pub fn from_number(number: u16) -> Option<Engine> {
        let [system, protocol] = number.to_be_bytes();
        let protocol = Protocol::ALL.into_iter().find(|known| *known as u8 == protocol)?;
        Some(Engine { system, protocol })
    }
}

impl Protocol {
    const ALL: [Protocol; 7] = [
        Protocol::Raft,
        Protocol::MultiPaxos,
        Protocol::Zab,
        Protocol::Viewstamped,
        Protocol::Pbft,
        Protocol::HotStuff,
        Protocol::Own,
    ];

    /// Returns the protocol whose `Display` is this name.
    pub fn named(name: &str) -> Option<Protocol> {
        Protocol::ALL.into_iter().find(|known| known.to_string() == name)
    }
}

impl fmt::Display for Protocol {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Protocol::Raft => "raft",
            Protocol::MultiPaxos => "multi-paxos",
            Protocol::Zab => "zab",
            Protocol::Viewstamped => "viewstamped",
            Protocol::Pbft => "pbft",
            Protocol::HotStuff => "hotstuff",
            Protocol::Own => "its system",
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_numbers_keep_their_meaning() {
        assert_eq!(Engine::from_number(0), Some(Engine::new(0, Protocol::Raft)));
        assert_eq!(Engine::from_number(1), Some(Engine::new(0, Protocol::MultiPaxos)));
        assert_eq!(Engine::from_number(2), Some(Engine::new(0, Protocol::Zab)));
        assert_eq!(Engine::from_number(3), Some(Engine::new(0, Protocol::Viewstamped)));
        assert_eq!(Engine::from_number(4), Some(Engine::new(0, Protocol::Pbft)));
        assert_eq!(Engine::from_number(5), Some(Engine::new(0, Protocol::HotStuff)));
        assert_eq!(Engine::from_number(254), None);
        assert_eq!(Engine::new(3, Protocol::Own).number(), 0x03ff);
    }
}
