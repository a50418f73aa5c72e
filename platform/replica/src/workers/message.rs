//! The messages and timers of a [`Role`](super::Role).

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::fmt::{self, Debug, Display};
use core::marker::PhantomData;

use model::NodeId;
use serde::de::value::{EnumAccessDeserializer, U32Deserializer};
use serde::de::{DeserializeSeed, EnumAccess, VariantAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use served::Peer;

use crate::{Member, MembershipTimer};

/// The number of the variant [`RoleMessage::Workers`] in a frame. A replica has far fewer variants.
const WORKERS_VARIANT: u32 = 100;

/// The name of a session. A term has one leader, and a leader that restarts needs a new term.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct SessionId {
    pub(super) term: u64,
    pub(super) count: u64,
}

/// The members with a seat.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Seated {
    /// The number of changes of their directory.
    pub(super) changes: u64,
    pub(super) members: BTreeMap<NodeId, Member>,
}

/// A message between a worker and a seated member, with operations `O` and replies `R`.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum WorkerMessage<O, R> {
    /// A worker asks for a lease. It has drawn `boot` at its start, knows the directory after so
    /// many `changes`, and waits for no call below `oldest`.
    Renew { boot: u32, own: Box<Member>, changes: u64, oldest: u64 },
    /// The leader grants it. It adds the members if the worker knows others.
    Granted { boot: u32, session: SessionId, seated: Option<Seated> },
    /// A member names the leader.
    Referral { term: u64, leader: NodeId, seated: Seated },
    /// A worker calls, or repeats a call.
    Call { session: SessionId, number: u64, oldest: u64, operation: O },
    /// The leader replies, or says that the result is unknown.
    Reply { session: SessionId, number: u64, reply: Option<R> },
    /// A worker asks where other workers are.
    Locate(Vec<NodeId>),
    /// The answer.
    Located(Vec<Peer>),
}

/// A message of a role. In postcard's format, `Member` has the bytes of the enum `M` alone, so
/// nodes that know no workers can be peers.
#[derive(Clone, PartialEq, Eq, Hash)]
#[allow(clippy::large_enum_variant)] // Both variants are frequent.
pub enum RoleMessage<M, W> {
    /// A message between seated members.
    Member(M),
    /// A message from or to a worker.
    Workers(W),
}

/// A timer of a role.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum RoleTimer<O> {
    /// A timer of a seated member.
    Member(MembershipTimer<O>),
    /// The timer that leases are counted by.
    Tick,
}

impl<M: Serialize, W: Serialize> Serialize for RoleMessage<M, W> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            RoleMessage::Member(message) => message.serialize(serializer),
            RoleMessage::Workers(it) => {
                serializer.serialize_newtype_variant("RoleMessage", WORKERS_VARIANT, "Workers", it)
            }
        }
    }
}

impl<'de, M: Deserialize<'de>, W: Deserialize<'de>> Deserialize<'de> for RoleMessage<M, W> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_enum("RoleMessage", &[], ByVariant(PhantomData))
    }
}

/// Reads the number of a variant, and chooses the type by it.
struct ByVariant<M, W>(PhantomData<(M, W)>);

/// An enum whose number of the variant has been read already.
struct Begun<V>(u32, V);

impl<'de, M: Deserialize<'de>, W: Deserialize<'de>> Visitor<'de> for ByVariant<M, W> {
    type Value = RoleMessage<M, W>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a message of a member or a worker")
    }

    fn visit_enum<A: EnumAccess<'de>>(self, data: A) -> Result<Self::Value, A::Error> {
        let (number, content) = data.variant::<u32>()?;
        if number == WORKERS_VARIANT {
            return content.newtype_variant().map(RoleMessage::Workers);
        }
        M::deserialize(EnumAccessDeserializer::new(Begun(number, content))).map(RoleMessage::Member)
    }
}

impl<'de, V: VariantAccess<'de>> EnumAccess<'de> for Begun<V> {
    type Error = V::Error;
    type Variant = V;

    fn variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<(S::Value, V), V::Error> {
        Ok((seed.deserialize(U32Deserializer::new(self.0))?, self.1))
    }
}

/// Shows only the inner message, after which traces name their spans.
impl<M: Debug, W: Debug> Debug for RoleMessage<M, W> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            RoleMessage::Member(message) => message.fmt(f),
            RoleMessage::Workers(message) => message.fmt(f),
        }
    }
}

impl<M: Display, W: Display> Display for RoleMessage<M, W> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            RoleMessage::Member(message) => message.fmt(f),
            RoleMessage::Workers(message) => message.fmt(f),
        }
    }
}

impl<O: Display, R: Display> Display for WorkerMessage<O, R> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            WorkerMessage::Renew { .. } => f.write_str("Renew"),
            WorkerMessage::Granted { session, .. } => {
                write!(f, "Session {}.{}", session.term, session.count)
            }
            WorkerMessage::Referral { term, leader, .. } => write!(f, "Referral {leader} {term}"),
            WorkerMessage::Call { number, operation, .. } => write!(f, "Call {number} {operation}"),
            WorkerMessage::Reply { number, reply: Some(it), .. } => {
                write!(f, "Reply {number} {it}")
            }
            WorkerMessage::Reply { number, reply: None, .. } => write!(f, "Reply {number} unknown"),
            WorkerMessage::Locate(nodes) => write!(f, "Locate {} workers", nodes.len()),
            WorkerMessage::Located(peers) => write!(f, "Located {} workers", peers.len()),
        }
    }
}

impl<O: Display> Display for RoleTimer<O> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            RoleTimer::Member(timer) => timer.fmt(f),
            RoleTimer::Tick => f.write_str("leases"),
        }
    }
}
