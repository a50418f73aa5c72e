//! Workers: members without a seat. They store or compute, and hold no replicated state.
//!
//! The log gives a worker a number, and keeps its addresses in a [`Registry`]. The worker renews a
//! *lease* with the leader, and sends its calls there. It connects to another node only while it
//! has messages for that node. So its messages and its memory do not grow with the cluster.
//!
//! [`Role`] is the process of either kind of node, with the interface of a
//! [`Membership`](crate::Membership).
//!
//! **An update of a worker takes effect at most once.** The leader opens a *session* for each start
//! of a worker, and no session is opened twice. A worker sends an update in one session only, and
//! the leader executes each number of a session once. If the session ends first, the result is
//! unknown. No clock takes part in that: the lease only decides readiness and frees memory.

mod dialer;
mod message;
mod process;
mod registry;
mod relay;
mod serving;
mod uplink;

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::time::Duration;

use model::NodeId;
use model::order::Order;
use served::{Output, Peers};

pub use dialer::Outbox;
pub use message::{RoleMessage, RoleTimer, Seated, SessionId, WorkerMessage};
pub use registry::{HasWorkers, Registration, Registry, WorkerChange, WorkerReply};
pub use served::{FIRST_WORKER, MAX_WORKERS, is_worker};

use crate::{Command, Machine, Member, Membership, Operation, Replicated};
use dialer::Dialer;
use relay::Relay;
use uplink::Uplink;

/// The usual time between two ticks, and between two renewals of a lease.
pub const RENEWAL_INTERVAL: Duration = Duration::from_millis(500);

/// A number of ticks.
type Ticks = u64;

type CommandOf<M> = <Replicated<M> as Machine>::Command;
type OperationOf<M> = Operation<CommandOf<M>, <Replicated<M> as Machine>::Query>;
type ReplyOf<M> = <Replicated<M> as Machine>::Reply;

/// A message between a worker and a seated member of a cluster that replicates `M`.
pub type WorkerMessageOf<M> = WorkerMessage<OperationOf<M>, ReplyOf<M>>;

/// A node of a cluster that can have workers: a member with a seat, or a worker.
///
/// In a cluster without workers, it sends exactly the messages of its [`Membership`].
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Role<O: Order<Command = Command<CommandOf<M>>>, M: HasWorkers> {
    me: NodeId,
    kind: Kind<O, M>,
    dialer: Dialer,
    outbox: Outbox<WorkerMessageOf<M>>,
    interval: Duration,
    /// The ticks so far. They begin with the first worker.
    now: Option<Ticks>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
enum Kind<O: Order<Command = Command<CommandOf<M>>>, M: HasWorkers> {
    Seated(Box<Seat<O, M>>),
    Worker(Box<Uplink<M>>),
}

/// A member with a seat, which also executes the calls of workers.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Seat<O: Order<Command = Command<CommandOf<M>>>, M: HasWorkers> {
    member: Membership<O, Replicated<M>>,
    relay: Relay<M>,
    /// The calls to the member that have no reply, by number.
    pending: BTreeMap<u64, Asker>,
    last_call: u64,
    /// The last peers of the member.
    peers: Peers,
    /// The number of removed workers in the peers that the node has.
    removed: usize,
}

/// The receiver of the reply to a call at a seated member.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
enum Asker {
    /// The caller of this node, with the number of its call.
    Caller(u64),
    /// A worker, with the number of its call.
    Worker(NodeId, SessionId, u64),
    /// The relay, which changes the registration of this worker.
    Registration(NodeId),
}

/// A request of a [`Relay`] or an [`Uplink`] to its role.
enum Effect<M: HasWorkers> {
    Send(NodeId, WorkerMessageOf<M>),
    Execute(Asker, OperationOf<M>),
    Output(Output<ReplyOf<M>>),
}

type Effects<M> = Vec<Effect<M>>;

impl<O: Order<Command = Command<CommandOf<M>>>, M: HasWorkers> Role<O, M> {
    /// Creates a node with a seat. The member must not have started.
    pub fn seated(member: Membership<O, Replicated<M>>) -> Self {
        let me = member.id();
        let (relay, pending, peers) = Default::default();
        let seat = Seat { member, relay, pending, last_call: 0, peers, removed: 0 };
        Role::new(me, Kind::Seated(Box::new(seat)))
    }

    /// Creates a worker. It publishes `own`, and looks for the leader among `seated`.
    ///
    /// # Panics
    /// Panics unless `me` is the number of a worker.
    pub fn worker(me: NodeId, own: Member, seated: BTreeMap<NodeId, Member>) -> Self {
        assert!(is_worker(me), "A worker has a number from the registry.");
        Role::new(me, Kind::Worker(Box::new(Uplink::new(own, seated))))
    }

    fn new(me: NodeId, kind: Kind<O, M>) -> Self {
        let (dialer, outbox) = Default::default();
        Role { me, kind, dialer, outbox, interval: RENEWAL_INTERVAL, now: None }
    }

    /// Returns the same node with another time between its ticks.
    #[must_use]
    pub fn with_interval(self, interval: Duration) -> Self {
        Role { interval, ..self }
    }

    /// Returns the number of this node.
    pub fn id(&self) -> NodeId {
        self.me
    }

    /// Returns the member, unless this node is a worker.
    pub fn member(&self) -> Option<&Membership<O, Replicated<M>>> {
        match &self.kind {
            Kind::Seated(seat) => Some(&seat.member),
            Kind::Worker(_) => None,
        }
    }

    /// Returns the member for a takeover, unless this node is a worker.
    pub fn member_mut(&mut self) -> Option<&mut Membership<O, Replicated<M>>> {
        match &mut self.kind {
            Kind::Seated(seat) => Some(&mut seat.member),
            Kind::Worker(_) => None,
        }
    }

    /// Returns whether this node serves clients.
    pub fn is_ready(&self) -> bool {
        match &self.kind {
            Kind::Seated(seat) => seat.member.is_ready(),
            Kind::Worker(uplink) => uplink.is_ready(),
        }
    }

    /// Returns whether a message to a node can leave now. Otherwise this node begins to connect,
    /// and the caller keeps the message in an [`Outbox`] until the connections report news.
    pub fn reach(&mut self, node: NodeId) -> bool {
        let is_in_mesh = !is_worker(self.me) && !is_worker(node);
        is_in_mesh || self.dialer.demand(node, self.now.unwrap_or(0))
    }
}
