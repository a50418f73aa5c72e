//! The messages of HashiCorp's memberlist, without their encoding.

use alloc::string::String;
use core::fmt::{self, Display};
use core::net::{IpAddr, SocketAddr};

use bytes::Bytes;
use protocols_detector::Status;
use serde::{Deserialize, Serialize};

/// What a member says about itself.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Member {
    /// Its name, which no other member has.
    pub name: String,
    /// Its port for gossip, over UDP and TCP.
    pub address: SocketAddr,
    /// Bytes for the program that it runs, such as Serf's tags.
    pub meta: Bytes,
    /// The lowest, the highest and the current version of memberlist, and of that program.
    pub versions: Bytes,
}

/// The state of a member, in the order of memberlist's numbers.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum State {
    /// It answers.
    Alive,
    /// It has missed a ping, and has some time to refute that.
    Suspected,
    /// That time is over.
    Failed,
    /// It has announced its own end.
    Left,
}

/// One line of a member's whole list.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Entry {
    /// The member.
    pub member: Member,
    /// Its incarnation.
    pub incarnation: u32,
    /// Its state in that incarnation.
    pub state: State,
}

/// A claim that a member is suspected or has failed.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Accusation {
    /// The name of the member.
    pub name: String,
    /// Its incarnation.
    pub incarnation: u32,
    /// The member that has made the claim. A member that accuses itself leaves.
    pub from: String,
}

/// A part of a packet.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Message {
    /// Asks the member with this name for an acknowledgement with this number.
    Ping(u32, String),
    /// Asks the receiver to ping another member.
    IndirectPing {
        /// The number of the acknowledgement.
        number: u32,
        /// The name of that member.
        target: String,
        /// Its address.
        address: SocketAddr,
        /// Whether the sender wants to hear of a failure too.
        wants_nack: bool,
    },
    /// The target of the ping with this number is up.
    Ack(u32),
    /// The target of the indirect ping with this number has not answered.
    Nack(u32),
    /// A rumor that a member is alive in this incarnation.
    Alive(Member, u32),
    /// A rumor of a suspicion.
    Suspect(Accusation),
    /// A rumor of a failure.
    Dead(Accusation),
}

impl Member {
    /// Returns its host. An address of IPv4 may have been advertised in the form of IPv6.
    pub fn host(&self) -> IpAddr {
        self.address.ip().to_canonical()
    }
}

impl State {
    /// Returns whether the member's instances get traffic. Most suspicions are refuted.
    pub fn is_live(self) -> bool {
        matches!(self, State::Alive | State::Suspected)
    }

    /// Returns its name for people.
    pub fn name(self) -> &'static str {
        ["alive", "suspected", "failed", "left"][self as usize]
    }

    pub(super) fn status(self) -> Status {
        [Status::Alive, Status::Suspected, Status::Failed, Status::Failed][self as usize]
    }
}

impl Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Message::Ping(number, _) => write!(f, "Ping #{number}"),
            Message::IndirectPing { number, target, .. } => write!(f, "PingReq #{number} {target}"),
            Message::Ack(number) => write!(f, "Ack #{number}"),
            Message::Nack(number) => write!(f, "Nack #{number}"),
            Message::Alive(member, incarnation) => {
                write!(f, "[{}@{incarnation} alive]", member.name)
            }
            Message::Suspect(it) => write!(f, "[{}@{} suspected]", it.name, it.incarnation),
            Message::Dead(it) => write!(f, "[{}@{} failed]", it.name, it.incarnation),
        }
    }
}
