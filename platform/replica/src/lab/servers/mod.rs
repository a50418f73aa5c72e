//! Servers that join, leave, lose their data and are replaced, with the code that is served.
//!
//! Elsewhere in the lab, a node is a member for the whole run. Here it is a [`Server`]: a computer
//! with an address and a disk. Its program runs a [`Joiner`](crate::Joiner), and then a
//! [`Membership`](crate::Membership) as some member of some cluster. Traces write addresses as `n3`
//! and members as `m3`. An operator adds, promotes, removes, wipes and replaces servers under the
//! usual faults, while clients read and write.
//!
//! | what is checked | where |
//! |---|---|
//! | replies are linearizable, so no acknowledged write is lost | [`Application::check_history`] |
//! | numbers, readiness and roles | [`MemberGuarantees`] |
//! | clusters with the same number have the same history | `checks.rs` |
//! | after faults, procedures end, removed servers stop, and members reply | `clients.rs` |
//!
//! A system implements [`Application`], and registers `exhibit::<Server<It>>()`.

mod application;
mod checks;
mod clients;
mod connections;
mod disk;
mod guarantees;
mod history;
mod interface;
mod inventory;
mod joining;
mod moves;
mod mutant;
mod operator;
mod procedures;
mod running;
mod server;
mod setup;

use exhibit::theory::Measure;
use exhibit::{Card, Exhibit, Family, Lab, Pinned, parameters};
use model::{NodeId, NodeSet, Random};
use simulator::timed::SECONDS;
use simulator::{AnyValue, Scale, SystemModel};

use application::OperationOf;
pub use application::{Application, ClientEvent, Shared};
use clients::{FIRST_REPLACEMENT, OperatedClients, RequestOf};
use disk::{Flags, Mode};
pub use guarantees::MemberGuarantees;
use interface::Request;
pub use server::Server;
use setup::Setup;

use super::delays::Delays;
use crate::joiner::MemberCall;
use crate::{KEPT_WEIGHT, Operation, VoterLimit};

/// The maximum number of replacements in a row. Each takes up to 1,000 events, and a run may have
/// two million.
const MAX_REPLACEMENTS: u64 = 1_000;

/// The operations of clients among which `theory` looks for an update.
const MAX_DRAWS: u64 = 100;

/// The family of servers whose members change.
pub struct Servers;

parameters! {
    /// The founders, the limits of the replicas, and the work of the operator.
    pub struct Deployment {
        /// How many servers found the cluster, from n0 on. The others start empty.
        founders: u16 = 3 => [1, 2],
        /// Whether founders are given their numbers instead of names.
        numbered: bool = false => [true],
        /// The weight of the applied commands that a member keeps for others. It is low, so that a
        /// server that joins often needs a state.
        log_weight: usize = 500 => [1, KEPT_WEIGHT],
        /// Whether connections refuse removed members. If not, those may go on, and the members
        /// themselves must ignore them.
        refusals: bool = true => [false],
        /// How many members the operator replaces in a row; with 0, it draws its tasks.
        replacements: u64 = 0,
    }
}

impl<A: Application> Family<Server<A>> for Servers {
    const NAME: &'static str = "membership";

    type Parameters = ();
    type Monitor = MemberGuarantees;
    type Workload = OperatedClients<A>;

    fn monitor(lab: &Lab<Server<A>>) -> MemberGuarantees {
        MemberGuarantees::new(lab.own.founders)
    }

    /// Returns a list of the members and a read.
    fn requests(_: &Lab<Server<A>>, node: NodeId) -> Vec<RequestOf<A>> {
        let (id, cluster) = (u64::from(node.0) * 10, disk::DERIVED_CLUSTER);
        let read = Request::Execute { id: id + 2, cluster, operation: Operation::Read(A::read()) };
        vec![Request::Members { id: id + 1, call: MemberCall::List }, read]
    }

    /// Draws requests for drivers without clients, and says how many replacements a run has.
    fn request(
        lab: &Lab<Server<A>>,
        _: NodeId,
        count: u64,
        random: &mut Random,
    ) -> Option<RequestOf<A>> {
        let (id, cluster) = (count + 1, disk::DERIVED_CLUSTER);
        match count.checked_sub(FIRST_REPLACEMENT) {
            Some(done) => (done < lab.own.replacements)
                .then_some(Request::Members { id, call: MemberCall::List }),
            None => Some(Request::Execute { id, cluster, operation: A::operation(count, random) }),
        }
    }
}

impl<A: Application> Exhibit for Server<A> {
    type Family = Servers;
    type Parameters = Deployment;

    const CARD: Card = Card { nodes: 4, sizes: (3, 7), ..A::CARD };
    const PINNED: Pinned = A::PINNED;
    /// A server has too many states.
    const EXPLORED: bool = false;
    const THEORY_SIZES: &'static [usize] = &[3, 5, 7];

    fn theory(nodes: usize) -> Vec<Measure> {
        let servers = Lab::<Self>::new(nodes).with(&format!("founders={nodes}")).into();
        let measure = |formulas: Delays, operation: OperationOf<A>| {
            let cluster = disk::DERIVED_CLUSTER;
            let request = |id| Request::Execute { id, cluster, operation: operation.clone() };
            formulas.measure(&servers, &|id| AnyValue::new(request(id)))
        };
        let mut random = Random::new(1);
        let mut operations = (0..MAX_DRAWS).map(|count| A::operation(count, &mut random));
        let mut measures = Vec::new();
        if let Some(update) = operations.find(|it| matches!(it, Operation::Update(_))) {
            measures.extend(measure(Delays::MAJORITY_UPDATE, update));
        }
        measures.extend(measure(Delays::MAJORITY_READ, Operation::Read(A::read())));
        measures
    }

    fn process(lab: &Lab<Self>, address: NodeId) -> Self {
        let Deployment { numbered: is_numbered, log_weight: kept_weight, .. } = lab.own;
        let (founders, mutant) = (lab.own.founders, lab.mutant.map(|mutant| mutant.index));
        let mode = if is_numbered { Mode::Numbered(founders) } else { Mode::Found(founders) };
        let flags = Flags { mode, contacts: NodeSet::EMPTY, rejoins: false, is_away: false };
        let refuses_removed = lab.own.refusals;
        let voter_limit = A::MAX_VOTERS.map(|voters| VoterLimit { voters, patience: 0 });
        let setup =
            Setup { address, is_numbered, refuses_removed, kept_weight, voter_limit, mutant };
        Server::new(setup, (address.0 < founders).then_some(flags))
    }

    fn check_parameters(lab: &Lab<Self>) -> Result<(), String> {
        let Deployment { founders, log_weight, replacements, .. } = lab.own;
        if !(1..=lab.nodes).contains(&founders.into()) {
            return Err(format!("founders takes 1 to {} with this many nodes", lab.nodes));
        }
        if log_weight == 0 {
            return Err("log_weight takes a number above 0".into());
        }
        match replacements <= MAX_REPLACEMENTS {
            true => Ok(()),
            false => Err(format!("replacements takes at most {MAX_REPLACEMENTS}")),
        }
    }

    /// Returns the model of consensus. All servers recover in the end, because any of them may be
    /// the only voter. Only the operator deletes data, and no more than the cluster tolerates.
    fn model(lab: &Lab<Self>) -> SystemModel {
        SystemModel { core: lab.nodes, ..SystemModel::consensus(lab.nodes) }
    }

    /// Returns no variant with fewer servers than founders.
    fn resized(lab: &Lab<Self>, nodes: usize) -> Option<Lab<Self>> {
        let nodes = Self::CARD.size(Some(nodes)).ok()?;
        (nodes >= usize::from(lab.own.founders)).then(|| Lab { nodes, ..lab.clone() })
    }

    /// Gives each replacement time for an election, even if none succeeds before faults heal.
    fn scale_of(lab: &Lab<Self>) -> Scale {
        let usual = Scale::default();
        Scale { settle: usual.settle + lab.own.replacements * SECONDS / 2, ..usual }
    }
}
