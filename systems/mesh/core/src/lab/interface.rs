//! The requests, indications, messages, timers and records of the exhibit.

use alloc::string::String;
use alloc::vec::Vec;
use core::fmt::{self, Display};

use serde::{Deserialize, Serialize};

use crate::gossip::{self, Entry};
use crate::{Change, Instance, Reply, StoreRequest, StoreResponse};

/// A client registers or deregisters an instance.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub(super) struct Request {
    pub call: u16,
    pub id: char,
    pub registers: bool,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub(super) enum Indication {
    Reply(u16, Reply),
    /// The IDs and ports of the instances that an agent has found after its start.
    Recovered(Vec<(String, u16)>),
}

/// The number of a request for the store: the start of its agent, and its count since then. A real
/// response cannot reach a later start either, because its connection has ended.
pub(super) type RequestId = (u32, u32);

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub(super) enum Message {
    Packet(Vec<gossip::Message>),
    Push(Vec<Entry>),
    Pull(Vec<Entry>),
    Request(RequestId, StoreRequest),
    Response(RequestId, StoreResponse),
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub(super) enum Timer {
    Agent(crate::Timer),
    /// The probe with this number ends, at the instance with this port.
    Probe(u64, u16),
    /// A claim or a write has no response.
    Write,
    /// A request for changes has no response.
    Follow,
    /// The store tells its watchers that nothing has changed.
    Progress,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[expect(clippy::large_enum_variant, reason = "Most records are changes.")]
pub(super) enum Record {
    Change(Change),
    Start(u32),
}

impl Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let verb = if self.registers { "register" } else { "deregister" };
        write!(f, "#{} {verb} {}", self.call, self.id)
    }
}

impl Display for Indication {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Indication::Reply(call, reply) => write!(f, "#{call} {reply:?}"),
            Indication::Recovered(instances) => {
                f.write_str("recovered")?;
                instances.iter().try_for_each(|(id, port)| write!(f, " {id}:{port}"))
            }
        }
    }
}

impl Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Message::Packet(messages) => {
                messages.iter().take(1).try_for_each(|first| first.fmt(f))?;
                messages.iter().skip(1).try_for_each(|rumor| write!(f, " {rumor}"))
            }
            Message::Push(list) => write!(f, "Push {} members", list.len()),
            Message::Pull(list) => write!(f, "Pull {} members", list.len()),
            Message::Request(_, StoreRequest::Claim) => f.write_str("Claim"),
            Message::Request(_, StoreRequest::Write { guard, changes }) => {
                f.write_str("Write")?;
                changes.iter().try_for_each(|(id, it)| write_instance(f, id, it.as_ref()))?;
                guard.iter().try_for_each(|guard| write!(f, " if guard={guard}"))
            }
            Message::Request(_, StoreRequest::Leave(at)) => write!(f, "Leave if guard={at}"),
            Message::Request(_, StoreRequest::Follow(None)) => f.write_str("Read"),
            Message::Request(_, StoreRequest::Follow(Some(at))) => write!(f, "Follow {at}"),
            Message::Response(_, StoreResponse::Claimed(guard, instances)) => {
                write!(f, "Claimed guard={guard}")?;
                instances.iter().try_for_each(|it| write_instance(f, &it.id, Some(it)))
            }
            Message::Response(_, StoreResponse::Written(at)) => write!(f, "Written guard={at}"),
            Message::Response(_, StoreResponse::Snapshot(at, _)) => write!(f, "Snapshot {at}"),
            Message::Response(_, StoreResponse::Changes(at, _)) => write!(f, "Changes {at}"),
            Message::Response(..) => f.write_str("Refused"),
        }
    }
}

impl Display for Timer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Timer::Agent(timer) => timer.fmt(f),
            Timer::Probe(_, port) => write!(f, "probe :{port}"),
            Timer::Write => f.write_str("write"),
            Timer::Follow => f.write_str("follow"),
            Timer::Progress => f.write_str("progress"),
        }
    }
}

impl Display for Record {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Record::Start(starts) => write!(f, "start {starts}"),
            Record::Change(it) if it.id.is_empty() => {
                write!(f, "{} guard={}", it.agent, it.revision)
            }
            Record::Change(Change { agent, id, instance, .. }) => {
                f.write_str(agent)?;
                write_instance(f, id, instance.as_ref())
            }
        }
    }
}

fn write_instance(
    f: &mut fmt::Formatter<'_>,
    id: &str,
    instance: Option<&Instance>,
) -> fmt::Result {
    match instance {
        Some(instance) => write!(f, " {id}:{} {}", instance.port, instance.health().name()),
        None => write!(f, " {id} removed"),
    }
}
