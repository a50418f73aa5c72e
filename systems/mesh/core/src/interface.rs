//! The inputs, outputs and timers of an agent.

use alloc::string::String;
use alloc::vec::Vec;
use core::fmt::{self, Display};
use core::net::SocketAddr;
use core::time::Duration;

use model::named;
use protocols_detector::swim;
use serde::{Deserialize, Serialize};

use crate::gossip::{Entry, Message, State};
use crate::instance::{Check, Health, Instance, Target};
use crate::shared::{Chore, Update};

/// What the environment passes to an agent.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[expect(clippy::large_enum_variant, reason = "An input is never stored.")]
pub enum Input {
    /// A client's command, with the number that its reply carries.
    Call(u64, Command),
    /// The instances that the agent's files define from now on.
    Files(Vec<Instance>),
    /// The messages of a packet, with its sender.
    Packet(SocketAddr, Vec<Message>),
    /// Another member's whole list. The environment answers a request for an exchange with
    /// [`Gossip::list`](crate::gossip::Gossip::list), after this input.
    List(Vec<Entry>),
    /// The result of the probe with this number, and its reason. Each probe has one.
    Probed(u64, Health, String),
    /// The response to a request for the store. Each request has one.
    Store(StoreResponse),
    /// The agent is about to stop, and tells the group and the store so.
    Leave,
    /// News of the sessions and the external nodes.
    Shared(Update),
}

/// What a client asks of an agent.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Command {
    /// Adds or replaces an instance.
    Register {
        /// The instance.
        instance: Instance,
        /// Whether earlier checks stay, unless it has others with their IDs.
        keeps_checks: bool,
    },
    /// Removes the instance with this ID.
    Deregister(String),
    /// Adds a check to the instance with this ID, or with [`NODE`](crate::NODE) to the node.
    AddCheck(String, Check),
    /// Removes the check with this ID.
    RemoveCheck(String),
    /// Gives the check with this ID a result and its reason, and starts its time to live again.
    Report(String, Health, String),
    /// Replaces the tags of the instance with this ID, if it allows that.
    Retag(String, Vec<String>),
}

/// The reply to a command.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Reply {
    /// The store has the change.
    Done,
    /// The instance or check does not exist. Except after a report, the store lacks it too.
    NotFound,
    /// The command has no effect, for this reason.
    Invalid(String),
    /// The command has no effect, because the agent has not read its registrations yet, or stops.
    NotReady,
    /// The agent has made the change, and the store has not confirmed it. A restart may undo it.
    Unconfirmed,
}

/// What an agent asks of its environment.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Output {
    /// Answers the command with this number.
    Reply(u64, Reply),
    /// Sends messages over UDP.
    Packet(SocketAddr, Vec<Message>),
    /// Exchanges lists with the member at this `HOST:PORT`.
    Exchange(String),
    /// Probes a target within a time. The result carries the number.
    Probe(u64, Target, Duration),
    /// Calls the store.
    Store(StoreRequest),
    /// The agent has read its registrations back, and takes commands from now on.
    Recovered,
    /// Answers about this service, or about any, may have changed. The name is in lower case.
    Changed(Option<String>),
    /// A member has a new state.
    Member(String, State),
    /// A check of this agent has a new result: its ID, the result, and the reason.
    Checked(String, Health, String),
    /// A line for the operator.
    Warning(String),
    /// A session has begun or ended.
    SessionsChanged,
    /// Runs an [`Operation`](crate::shared::Operation) for a chore, unless one runs for it already.
    Chore(Chore),
}

/// A request for the store. Each agent has a *guard* there: a key that each of its writes changes.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum StoreRequest {
    /// Changes the agent's guard, and reads its instances, in one transaction.
    Claim,
    /// Changes the guard and some instances, in one transaction.
    Write {
        /// The revision that the guard must have.
        guard: Option<u64>,
        /// The new instances by ID. `None` removes one.
        changes: Vec<(String, Option<Instance>)>,
    },
    /// Waits a few seconds for the changes after a revision. Without one, it reads everything.
    Follow(Option<u64>),
    /// Marks the guard, which must have this revision: the agent has left. A claim clears the mark.
    Leave(u64),
}

/// The response to a [`StoreRequest`]. The numbers are revisions of the store.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum StoreResponse {
    /// The result of a claim.
    Claimed(u64, Vec<Instance>),
    /// A write has taken effect.
    Written(u64),
    /// A claim or a write has failed, for this reason. It may still take effect.
    Failed(String),
    /// The whole catalogue.
    Snapshot(u64, Vec<Change>),
    /// The next changes, in order.
    Changes(u64, Vec<Change>),
    /// The changes cannot be followed, for this reason.
    Interrupted(String),
}

/// The new value of one key of the store.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Change {
    /// The agent that owns the key.
    pub agent: String,
    /// The ID of the instance. It is empty for the guard.
    pub id: String,
    /// The instance, unless it was removed.
    pub instance: Option<Instance>,
    /// The revision of the change. It is 0 for the removal of a guard.
    pub revision: u64,
    /// Whether the key is a guard with the mark of an agent that has left.
    pub has_left: bool,
    /// The revision that has created the key, unless it was removed.
    #[serde(default)]
    pub created: u64,
}

/// The timers of an agent.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Timer {
    /// A timer of the failure detector.
    Swim(swim::Timer),
    /// The ping with this number, which another member has asked for, has no acknowledgement.
    Nack(u32),
    /// The check with this number is due, or its time to live is over.
    Check(u64),
    /// The check with this number has been critical for too long.
    Deregister(u64),
    /// Commands have waited too long for the store.
    Store,
    /// The chore with this number is due.
    Chore(u64),
    /// The new outputs of checks have waited long enough for a write.
    Outputs,
}

named! {
    /// A deliberate bug. Each variant breaks one rule of the agent.
    pub enum Mutant {
        /// A write does not compare the guard, so a late one overwrites a newer one.
        NoGuard,
        /// A command is acknowledged before the store has its change.
        EarlyReply,
        /// "Not found" does not wait for the removal that is still in flight.
        EarlyNotFound,
        /// The result of a probe counts for the check that has replaced its own.
        StaleProbe,
        /// The instances of a failed agent stay healthy.
        IgnoresFailures,
        /// A snapshot of the catalogue removes nothing.
        MergesSnapshot,
        /// A silent watch counts as proof that nothing has changed.
        TrustsSilence,
        /// The agent keeps asking a node of the store that has failed.
        NoFailover,
    }
}

impl Output {
    /// Returns the news that an instance of a service has changed. A node concerns all services.
    pub(crate) fn changed(service: String) -> Output {
        Output::Changed(Some(service).filter(|service| !service.is_empty()))
    }
}

impl Display for Input {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self:?}")
    }
}

impl Display for Output {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self:?}")
    }
}

impl Display for Timer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Timer::Swim(timer) => timer.fmt(f),
            Timer::Nack(number) => write!(f, "nack {number}"),
            Timer::Check(number) => write!(f, "check {number}"),
            Timer::Deregister(number) => write!(f, "deregister {number}"),
            Timer::Store => f.write_str("store"),
            Timer::Chore(number) => write!(f, "chore {number}"),
            Timer::Outputs => f.write_str("outputs"),
        }
    }
}
