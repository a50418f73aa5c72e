//! Termination detection in the lab: what its protocols share.

use checker::{Bounds, Flushing, Network};
use exhibit::theory::{Measure, faultless_run};
use exhibit::{
    Card, Cost, Entry, Exhibit, Family, Formula, Lab, Open, Pinned, compare, exhibit, parameters,
    shortest, state_space,
};
use model::{NodeId, NodeSet, Process, Random};
use monitors::{Monitor, Termination};
use simulator::SystemModel;
use simulator::timed::MILLIS;
use simulator::trace::Trace;

use crate::dijkstra_scholten::DijkstraScholten;
use crate::safra::Safra;
use crate::{Indication, ROOT, Request};

/// Returns the protocols of this family.
#[inline(never)] // Otherwise every caller compiles them again.
pub fn entries() -> &'static [Entry] {
    const { &[exhibit::<DijkstraScholten>(), exhibit::<Safra>()] }
}

/// The family of protocols with the interface of [`crate`].
pub struct TerminationDetection;

parameters! {
    /// How clients use termination detection in an exploration.
    pub struct ExplorationRequests {
        /// How often each node may give a task to the next node, and become passive.
        tasks: usize = 2,
    }
}

impl<P> Family<P> for TerminationDetection
where
    P: Exhibit<Family = TerminationDetection> + Process<Request = Request, Indication = Indication>,
{
    const NAME: &'static str = "termination";
    const GROWING: &'static [&'static str] = &["tasks"];

    type Parameters = ExplorationRequests;
    type Monitor = TrueState;
    type Workload = Open;

    fn monitor(_: &Lab<P>) -> TrueState {
        TrueState(Termination::new(ROOT))
    }

    fn requests(lab: &Lab<P>, node: NodeId) -> Vec<Request> {
        let next = NodeId((node.0 + 1) % lab.nodes as u16);
        let pairs = (0..lab.usage.tasks).flat_map(|_| [Request::Assign(next), Request::Finish]);
        pairs.collect()
    }

    /// Draws as many tasks as ends, so that most computations terminate soon: a task for a node
    /// that is active anyway does not prolong them.
    fn request(lab: &Lab<P>, _: NodeId, _: u64, random: &mut Random) -> Option<Request> {
        let to = NodeId(random.below(lab.nodes as u64) as u16);
        Some(if random.chance(1, 2) { Request::Assign(to) } else { Request::Finish })
    }

    fn costs(lab: &Lab<P>) -> Vec<Cost> {
        let trace = tasks_for_all(lab);
        let (all, tasks) = (trace.messages(), trace.messages_called("Task"));
        let convention = "the root gives every other node a task, and each of them gives one to \
                          the root";
        vec![Cost("control messages", convention, (all - tasks) as f64)]
    }
}

/// Compares the terminations that nodes report with the true states and tasks.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct TrueState(Termination);

impl Monitor<Request, Indication> for TrueState {
    fn indicated(&mut self, node: NodeId, indication: &Indication) -> Result<(), String> {
        match *indication {
            Indication::Assigned(to) => self.0.assigned(node, to),
            Indication::Received(from) => self.0.received(node, from),
            Indication::Finished => {
                self.0.finished(node);
                Ok(())
            }
            Indication::Terminated => self.0.terminated(node),
        }
    }

    fn guarantee(&self, _: NodeId, indication: &Indication) -> Option<&'static str> {
        (*indication == Indication::Terminated).then_some(
            "no false detection: the termination is reported only if all nodes are passive and no \
             task is in flight",
        )
    }

    fn crashed(&mut self, node: NodeId) {
        self.0.finished(node);
    }

    fn check_liveness(&self, _: NodeSet) -> Result<(), String> {
        self.0.check_liveness()
    }
}

/// Returns a run in which the root gives every other node a task, each of them gives one back, and
/// all become passive, the root first.
pub(crate) fn tasks_for_all<P>(lab: &Lab<P>) -> Trace
where
    P: Exhibit<Family = TerminationDetection> + Process<Request = Request, Indication = Indication>,
{
    let others = || NodeId::first(lab.nodes).skip(1);
    let given = others().map(|node| (MILLIS, ROOT, Request::Assign(node)));
    let returned = others().map(|node| (20 * MILLIS, node, Request::Assign(ROOT)));
    let ends = NodeId::first(lab.nodes).map(|node| (40 * MILLIS, node, Request::Finish));
    let requests: Vec<_> = given.chain(returned).chain(ends).collect();
    faultless_run(lab, 1, &requests, 1)
}

/// Returns the bounds of explorations: no message is lost, and as many equal messages may be in
/// flight as nodes can send.
pub(crate) fn bounds() -> Bounds {
    let network = Network::Reliable { copies: 4 };
    Bounds { network, flushing: Flushing::Eager, ..Bounds::default() }
}

impl Exhibit for DijkstraScholten {
    type Family = TerminationDetection;
    type Parameters = ();

    const CARD: Card = Card {
        name: "dijkstra-scholten",
        what: "termination detection by a tree of the nodes that were given tasks",
        file: "protocols/termination/src/dijkstra_scholten/mod.rs",
        source: "Dijkstra, Scholten 1980",
        ..Card::USUAL
    };
    const NEEDS: &'static [&'static str] = &["links", "faults"];
    const PINNED: Pinned = Pinned {
        states: &[state_space!(nodes = 3, states = 36_264, depth = 25)],
        steps: &[shortest!(mutant = "ignore-own-tasks", nodes = 3, steps = 2)],
        runs: &[("ignore-own-tasks", 8), ("replace-parent", 10)],
        needs: 14,
        ..Pinned::USUAL
    };

    fn process(lab: &Lab<Self>, node: NodeId) -> Self {
        DijkstraScholten::new(node, lab.mutant)
    }

    fn model(lab: &Lab<Self>) -> SystemModel {
        SystemModel::faultless(lab.nodes)
    }

    fn bounds(_: &Lab<Self>) -> Bounds {
        bounds()
    }

    fn formulas(n: f64) -> Vec<Formula> {
        vec![Formula("control messages", "one per task, 2(n-1)", 2.0 * (n - 1.0))]
    }
}

impl Exhibit for Safra {
    type Family = TerminationDetection;
    type Parameters = ();

    const CARD: Card = Card {
        name: "safra",
        what: "termination detection by a token that counts messages on a ring",
        file: "protocols/termination/src/safra/mod.rs",
        source: "Dijkstra 1987, EWD998",
        ..Card::USUAL
    };
    const NEEDS: &'static [&'static str] = &["links", "faults"];
    const PINNED: Pinned = Pinned {
        states: &[state_space!(nodes = 3, states = 85_603, depth = 25)],
        steps: &[
            shortest!(mutant = "stay-white", nodes = 3, steps = 11),
            shortest!(mutant = "ignore-counts", nodes = 3, steps = 5),
        ],
        runs: &[("stay-white", 330), ("ignore-counts", 290)],
        needs: 6,
        ..Pinned::USUAL
    };

    fn process(lab: &Lab<Self>, node: NodeId) -> Self {
        Safra::new(node, lab.nodes, lab.mutant)
    }

    fn model(lab: &Lab<Self>) -> SystemModel {
        SystemModel::faultless(lab.nodes)
    }

    fn bounds(_: &Lab<Self>) -> Bounds {
        bounds()
    }

    fn theory(nodes: usize) -> Vec<Measure> {
        let laps = [Formula("control messages", "3n", 3.0 * nodes as f64)];
        let measures = compare(&Lab::<Self>::new(nodes), &laps);
        measures.into_iter().map(Measure::at_most).collect()
    }
}
