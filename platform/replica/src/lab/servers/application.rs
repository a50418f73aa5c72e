//! What a system provides so that its servers can be simulated.

use std::fmt::Debug;
use std::hash::Hash;

use exhibit::{Card, Pinned};
use model::order::Order;
use model::{Named, NodeId, NodeSet, Process, Protocol, Random};
use simulator::{HistoryVerdict, InterfaceEvent, ThreadSafe};

use super::history;
use crate::{Command, Indication, Machine, Membership, Operation, Request, SoleLeader};

/// A replicated state machine with members, and its clients. The type itself has no values of
/// interest: it only names the system.
pub trait Application: Clone + Eq + Hash + Debug + Send + Sync + 'static {
    /// The state machine. Its state includes a [`Directory`](crate::Directory).
    type Machine: Machine<Command: Shared, Query: Shared, Reply: Shared, Part: Shared> + Shared;
    /// The order, which can change its members.
    type Order: Order<Command = Command<CommandOf<Self>>, Base: Shared> + Protocol + ThreadSafe;

    /// The application's own mutants, or [`model::Never`]; see [`translate`](Self::translate).
    type Mutant: Named;

    /// The name, description and source of the exhibit. Its numbers of nodes are ignored.
    const CARD: Card;
    /// The results that tests expect of the exhibit.
    const PINNED: Pinned = Pinned { runs: &[("*", 0)], sizes: &[4], ..Pinned::USUAL };
    /// With this, the operator also loses majorities, and lets a survivor go on alone. The check of
    /// the history must then allow for [`Machine::skip_lost_history`].
    const SOLE_LEADER: Option<SoleLeader<Self::Order>> = None;
    /// Whether the operator also restarts servers at other URLs, where the others must find them.
    const MOVES: bool = false;
    /// The most servers that vote. A spare then replaces a voter that has been silent for 1 s. It
    /// must be at least 3, because the operator wipes a server.
    const MAX_VOTERS: Option<usize> = None;

    /// Creates the order of the member with this seat. A member that joins has no `founders`.
    fn order(seat: NodeId, founders: NodeSet) -> Self::Order;

    /// Draws the operation with this number. It must not change the members.
    fn operation(count: u64, random: &mut Random) -> OperationOf<Self>;

    /// Returns a query that reads the whole state, so that it notices any lost write.
    fn read() -> QueryOf<Self>;

    /// Returns what a server passes to its member for the operation of a client.
    fn translate(operation: OperationOf<Self>, mutant: Option<Self::Mutant>) -> OperationOf<Self> {
        let _ = mutant;
        operation
    }

    /// Checks the requests of clients and their replies. By default, the updates and reads must be
    /// linearizable, with the machine itself as the model. A machine whose replies depend on the
    /// time of the log needs a check of its own.
    fn check_history(events: &[(u64, ClientEvent<Self>)]) -> HistoryVerdict {
        history::check_linearizable::<Self::Machine>(events)
    }
}

/// A value that the threads of a campaign can share.
pub trait Shared: Send + Sync {}

impl<T: Send + Sync> Shared for T {}

/// A request of a client, a response to it, or the end of a member's program.
pub type ClientEvent<A> = InterfaceEvent<Request<CommandOf<A>, QueryOf<A>>, Indication<ReplyOf<A>>>;

/// A command of an application's machine.
pub type CommandOf<A> = <<A as Application>::Machine as Machine>::Command;

/// A query of an application's machine.
pub type QueryOf<A> = <<A as Application>::Machine as Machine>::Query;

/// A reply of an application's machine.
pub type ReplyOf<A> = <<A as Application>::Machine as Machine>::Reply;

/// An operation of an application's client.
pub type OperationOf<A> = Operation<CommandOf<A>, QueryOf<A>>;

/// The process that a node of an application serves.
pub type MemberOf<A> = Membership<<A as Application>::Order, <A as Application>::Machine>;

/// A message of that process.
pub type MessageOf<A> = <MemberOf<A> as Process>::Message;

/// A timer of that process.
pub type TimerOf<A> = <MemberOf<A> as Process>::Timer;
