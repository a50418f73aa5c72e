//! The requests, indications, packets, records and timers of a simulated server.

use std::fmt::{self, Display};

use model::{NodeId, Process};
use serde::{Deserialize, Serialize};
use served::{Exit, Hello};

use super::application::{Application, MemberOf};
use super::application::{CommandOf, MessageOf, QueryOf, ReplyOf, TimerOf};
use super::disk::{Files, Flags, Wipe};
use crate::joiner::{Inquiry, MemberCall, Response};
use crate::{Directory, Operation, Whereabouts};

/// A process with the interface of an application's server. The parts of a server emit their
/// effects for any such process, so that they do not depend on the whole.
pub(super) trait ServerProcess<A: Application>:
    Process<
        Request = Request<CommandOf<A>, QueryOf<A>>,
        Indication = Indication<ReplyOf<A>>,
        Message = Packet<MessageOf<A>>,
        Timer = Timer<TimerOf<A>>,
        Record = Record<<MemberOf<A> as Process>::Record>,
    >
{
}

/// A request of a client or of the operator.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Request<C, Q> {
    /// A client of this cluster calls.
    Execute {
        /// The number that the response carries.
        id: u64,
        /// The number of the cluster.
        cluster: u64,
        /// What the client asks for.
        operation: Operation<C, Q>,
    },
    /// The operator lists or changes the members.
    Members {
        /// The number that the response carries.
        id: u64,
        /// The call.
        call: MemberCall,
    },
    /// The operator stops the program, perhaps deletes files, and starts it with these flags.
    Restart {
        /// The number of this restart. The server ignores a restart that it has done before.
        id: u64,
        /// The files to delete.
        wipe: Wipe,
        /// The flags from now on, or `None` if the program stays off.
        flags: Option<Flags>,
    },
}

/// What clients and the operator see of a server.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Indication<R> {
    /// The reply to a client.
    Reply {
        /// The number of the request.
        id: u64,
        /// The machine's reply.
        reply: R,
        /// Whether the state of the server has shown that this member has started.
        has_started: bool,
    },
    /// The reply to the operator.
    Members {
        /// The number of the request.
        id: u64,
        /// The members after the call.
        view: View,
    },
    /// A request has no effect.
    Rejected {
        /// The number of the request.
        id: u64,
    },
    /// The result of a request is lost: it may have taken effect or not.
    Unknown {
        /// The number of the request.
        id: u64,
    },
    /// The server has started, or a restart is durable.
    Restarted {
        /// The number of the operator's last restart.
        id: u64,
        /// The flags, or `None` if the program stays off.
        flags: Option<Flags>,
    },
    /// The server's joiner asks other servers.
    Asks,
    /// The server runs as this member.
    Running(Identity),
    /// The member serves clients, and everything that it has saved before that is durable.
    Ready {
        /// The member.
        identity: Identity,
        /// Whether its state lists it as a learner.
        is_learner: bool,
    },
    /// The member connects to these addresses, which refuse it once it is removed.
    Peers(Vec<NodeId>),
    /// The member leads this term.
    Leads {
        /// The member.
        identity: Identity,
        /// The term, view or ballot.
        term: u64,
    },
    /// A call to this server has added a member.
    Added {
        /// The number of the cluster.
        cluster: u64,
        /// The number of the new member.
        member: NodeId,
        /// Whether it was added as a learner.
        is_learner: bool,
    },
    /// The member has acted on a message of this one, although it knows a later holder of its seat.
    Heard(NodeId),
    /// The program has ended.
    Stopped(Stop),
}

/// A member of a cluster, and the log with which it runs.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Identity {
    /// The number of the cluster.
    pub cluster: u64,
    /// The number of the member.
    pub member: NodeId,
    /// The number of logs that this server has created, this one included.
    pub log: u32,
}

/// The members as one server knows them after a call.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct View {
    /// The members in the server's state.
    pub directory: Directory,
    /// The member that the call has added, removed or promoted.
    pub changed: Option<NodeId>,
    /// Whether exactly the started voters of the directory vote in the order, up to their limit.
    pub is_settled: bool,
}

/// The reason why the program of a server has ended.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Stop {
    /// Its member has decided so.
    Exit(Exit),
    /// It has found no place, for this reason.
    Refused(String),
}

/// What a server sends to an address.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Packet<M> {
    /// A message of a member, with the hello of its connection.
    Frame(Hello, M),
    /// Opens a connection, or tests it.
    Hello(Hello),
    /// Accepts this hello. It has the last slot that the sender has applied.
    Welcome(Hello, u64),
    /// Refuses this hello, because its sender was removed.
    Removed(Hello),
    /// A message of a member to itself.
    Own(M),
    /// A question of a node that joins, with a random number.
    Ask(u32, Inquiry),
    /// The answer to the question with this number.
    Answer(u32, Response),
    /// A server sends this to itself. It arrives once the files that it has written are durable.
    Durable(u32),
    /// Does the same when its member is ready, and says whether that is a learner.
    Ready(bool),
    /// Asks the server at this URL where the members are. The answer has no URL.
    Where(Option<String>, Whereabouts),
    /// Says that the sender's connections also try the recipient's second URL.
    Dial,
}

/// A record of a server.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Record<R> {
    /// Replaces all files, and empties the log.
    Files(Box<Files>),
    /// A record in the log.
    Log(R),
}

/// A timer of a server.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Timer<T> {
    /// A timer of its member.
    Member(T),
    /// Tests the connections, and gives up old calls.
    Tick,
    /// Ends a pause or a question of the joiner.
    Joiner,
    /// Starts the program again after it has found no place, as a service manager does.
    Retry,
}

impl<C: Display, Q: Display> Display for Request<C, Q> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Request::Execute { id, operation, .. } => write!(f, "#{id} {operation}"),
            Request::Members { id, call } => write!(f, "#{id} {call}"),
            Request::Restart { id, wipe, flags: None } => write!(f, "#{id} stop{wipe}"),
            Request::Restart { id, wipe, flags: Some(flags) } => {
                write!(f, "#{id} stop{wipe}, start to {flags}")
            }
        }
    }
}

impl<R: Display> Display for Indication<R> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Indication::Reply { id, reply, .. } => write!(f, "#{id} {reply}"),
            Indication::Members { id, view } => write!(f, "#{id} {view}"),
            Indication::Rejected { id } => write!(f, "#{id} rejected"),
            Indication::Unknown { id } => write!(f, "#{id} unknown"),
            Indication::Restarted { flags: Some(flags), .. } => write!(f, "starts to {flags}"),
            Indication::Restarted { flags: None, .. } => f.write_str("is off"),
            Indication::Asks => f.write_str("looks for its place"),
            Indication::Running(identity) => write!(f, "runs as {identity}"),
            Indication::Ready { identity, is_learner } => {
                write!(f, "{identity} is ready as a {}", role(*is_learner))
            }
            Indication::Peers(addresses) => {
                f.write_str("connects to")?;
                addresses.iter().try_for_each(|address| write!(f, " {address}"))
            }
            Indication::Leads { identity, term } => write!(f, "{identity} leads term {term}"),
            Indication::Added { member, .. } => write!(f, "added m{}", member.0),
            Indication::Heard(member) => write!(f, "has heard m{}", member.0),
            Indication::Stopped(Stop::Exit(exit)) => served::Output::<R>::Exit(*exit).fmt(f),
            Indication::Stopped(Stop::Refused(reason)) => write!(f, "exit: {reason}"),
        }
    }
}

/// Writes members as `m3`, because `n3` is the address of a server.
impl Display for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "m{} of cluster {:x}", self.member.0, self.cluster)
    }
}

impl Display for View {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("members")?;
        for (number, member) in self.directory.members() {
            let state = if member.name.is_empty() { "unstarted " } else { "" };
            let (role, urls) = (role(member.is_learner), member.peers.join(","));
            write!(f, " [m{} {state}{role} at {urls}]", number.0)?;
        }
        f.write_str(if self.is_settled { "" } else { ", changing" })
    }
}

impl<M: Display> Display for Packet<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ends = |hello: &Hello| format!("(m{} to m{})", hello.from.0, hello.to.0);
        match self {
            Packet::Frame(hello, message) => write!(f, "{message} {}", ends(hello)),
            Packet::Hello(hello) => write!(f, "Hello {}", ends(hello)),
            Packet::Welcome(hello, _) => write!(f, "Welcome m{}", hello.from.0),
            Packet::Removed(hello) => write!(f, "Removed m{}", hello.from.0),
            Packet::Own(message) => message.fmt(f),
            Packet::Ask(id, Inquiry::Identity) => write!(f, "Ask {id:x} identity"),
            Packet::Ask(id, Inquiry::Call { call, .. }) => write!(f, "Ask {id:x} {call}"),
            Packet::Ask(id, Inquiry::Roster) => write!(f, "Ask {id:x} roster"),
            Packet::Answer(id, Response::Members(listing)) => write!(f, "Answer {id:x} {listing}"),
            Packet::Answer(id, Response::Identity { node, .. }) => {
                write!(f, "Answer {id:x} m{}", node.0)
            }
            Packet::Answer(id, Response::Roster(roster)) => write!(f, "Answer {id:x} {roster}"),
            Packet::Answer(id, Response::Failed(why)) => write!(f, "Answer {id:x} failed: {why}"),
            Packet::Where(Some(url), _) => write!(f, "Where (to {url})"),
            Packet::Where(None, _) => f.write_str("Whereabouts"),
            Packet::Dial => f.write_str("Dial"),
            Packet::Durable(_) => f.write_str("Durable"),
            Packet::Ready(_) => f.write_str("Ready"),
        }
    }
}

impl<R: Display> Display for Record<R> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Record::Files(files) => files.fmt(f),
            Record::Log(record) => record.fmt(f),
        }
    }
}

impl<T: Display> Display for Timer<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Timer::Member(timer) => timer.fmt(f),
            Timer::Tick => f.write_str("tick"),
            Timer::Joiner => f.write_str("joiner"),
            Timer::Retry => f.write_str("start again"),
        }
    }
}

fn role(is_learner: bool) -> &'static str {
    if is_learner { "learner" } else { "voter" }
}
