//! Lets the crate of a state machine exhibit its replica. That crate cannot implement [`Exhibit`]
//! itself, because neither the trait nor [`Replica`] is its own.

use exhibit::linearizability::NoMonitor;
use exhibit::theory::Measure;
use exhibit::{Card, Exhibit, Family, Lab, Parameters, Pinned};
use model::order::Order;
use model::{Invariant, NodeId, Process, Protocol, Random};
use simulator::{SystemModel, ThreadSafe, Workload};

use crate::{Command, Indication, Machine, Replica, ReplicaMutant, Request};

exhibit::words!(ReplicaMutant);

/// A machine whose replica over the order `O` is simulated. It is not explored, because a real
/// machine has too many states. The items mean what they mean in [`Exhibit`].
pub trait ExhibitedMachine<O>: Machine
where
    O: Protocol + Order<Command = Command<Self::Command>>,
{
    /// The parameters of the order, the replica and the machine.
    type Parameters: Parameters;
    /// The clients of a random run. They check their own history.
    type Clients: Workload<Request<Self::Command, Self::Query>, Indication<Self::Reply>>
        + Default
        + 'static;

    /// Its name, description and source in the registry.
    const CARD: Card;
    /// The assumptions of its system model that it needs.
    const NEEDS: &'static [&'static str] = &[];
    /// The results that tests expect.
    const PINNED: Pinned;
    /// The numbers of nodes for which its costs are shown.
    const THEORY_SIZES: &'static [usize] = &[3, 5, 7];

    /// Creates the replica of one of `nodes` nodes.
    fn replica(
        own: &Self::Parameters,
        mutant: Option<O::Mutant>,
        node: NodeId,
        nodes: usize,
    ) -> Replica<O, Self>;

    /// Checks the parameters for a cluster of so many nodes.
    ///
    /// # Errors
    /// A parameter is invalid. The error begins with its name.
    fn check_parameters(own: &Self::Parameters, nodes: usize) -> Result<(), String> {
        let _ = (own, nodes);
        Ok(())
    }

    /// Returns measured costs with their formulas, for this number of nodes.
    fn theory(nodes: usize) -> Vec<Measure> {
        let _ = nodes;
        Vec::new()
    }

    /// Returns its system model.
    fn model(own: &Self::Parameters, nodes: usize) -> SystemModel;

    /// Returns the invariants that are checked in addition to those of every replica.
    fn invariants() -> Vec<Invariant<Replica<O, Self>>>;

    /// Returns the requests that stories may make at a node.
    fn requests(node: NodeId) -> Vec<Request<Self::Command, Self::Query>>;

    /// Returns the request with this number, for drivers without clients.
    fn request(
        own: &Self::Parameters,
        nodes: usize,
        count: u64,
        random: &mut Random,
    ) -> Request<Self::Command, Self::Query>;
}

/// The family of replicated state machines.
pub struct StateMachine;

impl<O, M> Family<Replica<O, M>> for StateMachine
where
    O: Protocol + Order<Command = Command<M::Command>>,
    M: ExhibitedMachine<O>,
    Replica<O, M>: Simulated<O, M>,
{
    const NAME: &'static str = "state machine";

    type Parameters = ();
    type Monitor = NoMonitor;
    type Workload = M::Clients;

    fn monitor(_: &Lab<Replica<O, M>>) -> NoMonitor {
        NoMonitor
    }

    fn requests(_: &Lab<Replica<O, M>>, node: NodeId) -> Vec<Request<M::Command, M::Query>> {
        M::requests(node)
    }

    fn request(
        lab: &Lab<Replica<O, M>>,
        _: NodeId,
        count: u64,
        random: &mut Random,
    ) -> Option<Request<M::Command, M::Query>> {
        Some(M::request(&lab.own, lab.nodes, count, random))
    }
}

impl<O, M> Exhibit for Replica<O, M>
where
    O: Protocol + Order<Command = Command<M::Command>>,
    M: ExhibitedMachine<O>,
    Replica<O, M>: Simulated<O, M>,
{
    type Family = StateMachine;
    type Parameters = M::Parameters;

    const CARD: Card = M::CARD;
    const NEEDS: &'static [&'static str] = M::NEEDS;
    const PINNED: Pinned = M::PINNED;
    const EXPLORED: bool = false;
    const THEORY_SIZES: &'static [usize] = M::THEORY_SIZES;

    fn theory(nodes: usize) -> Vec<Measure> {
        M::theory(nodes)
    }

    fn process(lab: &Lab<Self>, node: NodeId) -> Self {
        M::replica(&lab.own, lab.mutant, node, lab.nodes)
    }

    fn check_parameters(lab: &Lab<Self>) -> Result<(), String> {
        M::check_parameters(&lab.own, lab.nodes)
    }

    fn invariants() -> Vec<Invariant<Self>> {
        Self::INVARIANTS.iter().copied().chain(M::invariants()).collect()
    }

    fn model(lab: &Lab<Self>) -> SystemModel {
        M::model(&lab.own, lab.nodes)
    }
}

/// A replica that the threads of a campaign can share.
pub trait Simulated<O: Protocol, M: Machine>:
    ThreadSafe
    + Protocol<Mutant = O::Mutant>
    + Process<Request = Request<M::Command, M::Query>, Indication = Indication<M::Reply>>
{
}

impl<O: Protocol, M: Machine, P> Simulated<O, M> for P where
    P: ThreadSafe
        + Protocol<Mutant = O::Mutant>
        + Process<Request = Request<M::Command, M::Query>, Indication = Indication<M::Reply>>
{
}
