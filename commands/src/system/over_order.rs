//! A state machine that an order replicates, among members that join and leave.

use std::marker::PhantomData;

use model::{NodeId, NodeSet};
use node::health::NoRoom;
use node::request_queue::RequestError;
use node::{Config, Handle, Protocol, Timing};
use protocols_order::raft::Raft;
use protocols_order::zab::Zab;
use replica::joiner::Place;
use replica::workers::{HasWorkers, RENEWAL_INTERVAL, Role, is_worker};
use replica::{
    Command, Machine, Member, Membership, Operation, Replica, Replicated, ReplicatedCommand,
    ReplicatedQuery, ReplicatedReply, Setup, TakeoverReport, VoterLimit, seat,
};
use served::Peer;

use super::definition::Replication;
use super::join::answer_member_question;
use super::served_order::ServedOrder;

/// The replication of the machine `M` by the order `O`. Every node takes every operation, and
/// applies each update exactly once.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct OverOrder<M, O>(PhantomData<fn() -> (M, O)>);

/// The replication of the machine `M` by Raft.
pub type OverRaft<M> = OverOrder<M, Raft<Ordered<M>>>;

/// The replication of the machine `M` by Zab.
pub type OverZab<M> = OverOrder<M, Zab<Ordered<M>>>;

/// The machine of a cluster, as the clients of one node reach it.
pub struct ReplicatedState<M, O = Raft<Ordered<M>>>(Handle<MemberProcess<M, O>>)
where
    M: ThreadSafeMachine,
    O: ServedOrder<Command = Ordered<M>>;

/// A machine that threads can share. Every such machine has this trait.
pub trait ThreadSafeMachine:
    Machine<Command: Send + Sync, Query: Send + Sync, Reply: Send + Sync, Part: Send + Sync>
    + Send
    + Sync
{
}

impl<M> ThreadSafeMachine for M where
    M: Machine<Command: Send + Sync, Query: Send + Sync, Reply: Send + Sync, Part: Send + Sync>
        + Send
        + Sync
{
}

/// The commands that the order of the machine `M` carries.
pub type Ordered<M> = Command<<Replicated<M> as Machine>::Command>;

/// The process of a member that replicates the machine `M` by the order `O`.
pub type MemberProcess<M, O> = Membership<O, Replicated<M>>;

impl<M: ThreadSafeMachine, O: ServedOrder<Command = Ordered<M>>> OverOrder<M, O> {
    /// Creates the process of a member before it has read its log. `own` has its name and URLs.
    pub fn member(place: &Place, own: &Member, config: &Config) -> MemberProcess<M, O> {
        let me = place.node;
        let mut setup = if place.has_joined {
            let others = place.members.iter().filter(|(member, _)| **member != me);
            let others = others.map(|(&member, it)| Peer { member, urls: it.peers.clone() });
            Setup::joiner(me, own.clone(), others.collect())
        } else {
            Setup {
                own: own.clone(),
                ..Setup::founder(me, place.members.values().cloned().collect())
            }
        };
        setup.sole_founder_of = place.is_sole_founder().then_some(place.cluster);
        let founders = NodeSet::first(setup.founders.len());
        let order = Self::order(seat(me), founders, config.timing);
        Membership::new(setup, Replica::new(seat(me), founders, order).recording_time())
            .with_voter_limit(config.max_voters.map(VoterLimit::new))
    }

    /// Creates the process of a member or of a worker, in a system that can have workers.
    pub fn role(place: &Place, own: &Member, config: &Config) -> Role<O, M>
    where
        M: HasWorkers,
    {
        let role = if is_worker(place.node) {
            Role::worker(place.node, own.clone(), place.members.clone())
        } else {
            Role::seated(Self::member(place, own, config))
        };
        role.with_interval(RENEWAL_INTERVAL.max(config.election_timeout().start))
    }

    /// Creates the order of the member with this seat, both when it is served and when it is
    /// simulated. A member that joins has no `founders`.
    pub fn order(seat: NodeId, founders: NodeSet, timing: Option<Timing>) -> O {
        O::served(seat, founders, timing, |command| Replicated::<M>::weight(&command.body))
    }
}

impl<M, O> Default for OverOrder<M, O> {
    fn default() -> Self {
        OverOrder(PhantomData)
    }
}

impl<M: ThreadSafeMachine, O: ServedOrder<Command = Ordered<M>>> Replication for OverOrder<M, O> {
    const PROTOCOL: Protocol = O::PROTOCOL;
    const NEEDS_LEADER: bool = true;
    const LIMITS_VOTERS: bool = true;

    type Process = MemberProcess<M, O>;
    type State = ReplicatedState<M, O>;

    fn process(&self, place: &Place, own: &Member, config: &Config) -> MemberProcess<M, O> {
        Self::member(place, own, config)
    }

    fn take_over(process: &mut Self::Process, is_repeated: bool) -> Result<TakeoverReport, String> {
        let leader = O::SOLE_LEADER.ok_or("its order cannot go on alone. Restore a backup")?;
        Ok(process.take_over(&leader, is_repeated))
    }

    fn state(
        &self,
        node: Handle<MemberProcess<M, O>>,
        _: &Member,
        _: &Config,
    ) -> ReplicatedState<M, O> {
        ReplicatedState(node)
    }

    async fn answer(
        question: &[u8],
        config: &Config,
        node: &Handle<MemberProcess<M, O>>,
    ) -> Vec<u8> {
        answer_member_question::<M, _>(question, config, node).await
    }
}

impl<M: ThreadSafeMachine, O: ServedOrder<Command = Ordered<M>>> ReplicatedState<M, O> {
    /// Checks that the disks have room. A system calls it before an update that adds data.
    ///
    /// # Errors
    /// Fails with the reason for the client.
    pub fn check_room(&self) -> Result<(), NoRoom> {
        self.0.status().health().check_room()
    }

    /// Executes an operation, and returns the machine's reply.
    ///
    /// # Errors
    /// Fails if the node is overloaded or stops, or if no majority answers in time. An update may
    /// then still take effect.
    pub async fn execute(
        &self,
        operation: Operation<M::Command, M::Query>,
    ) -> Result<M::Reply, RequestError> {
        let bytes =
            if let Operation::Update(command) = &operation { M::weight(command) } else { 0 };
        match self.0.call(with_members(operation), bytes).await? {
            ReplicatedReply::Machine(reply) => Ok(reply),
            other => unreachable!("An operation of the machine has the reply {other}."),
        }
    }
}

/// Returns an operation of a machine as one of that machine with its members.
pub(super) fn with_members<C, Q>(
    operation: Operation<C, Q>,
) -> Operation<ReplicatedCommand<C>, ReplicatedQuery<Q>> {
    match operation {
        Operation::Update(command) => Operation::Update(ReplicatedCommand::Machine(command)),
        Operation::Read(query) => Operation::Read(ReplicatedQuery::Machine(query)),
        Operation::LocalRead(query) => Operation::LocalRead(ReplicatedQuery::Machine(query)),
    }
}
