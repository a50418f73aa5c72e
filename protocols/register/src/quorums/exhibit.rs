//! Leaderless quorums in the lab.

use std::time::Duration;

use checker::{Bounds, Flushing};
use exhibit::{
    Card, ClosedLoop, Cost, Exhibit, Family, Formula, Lab, Pinned, parameters, state_space,
};
use model::{NodeId, NodeSet, Process, Random};
use monitors::{Linearizable, Monitor, RegularRegister};
use simulator::{Faults, Links, SystemModel};

use super::{Quorums, Setup};
use crate::lab::{READ_COSTS, SequentialRegister, Usage, WRITE_COSTS, operation_costs};
use crate::{Indication, Request};

/// The family of registers whose reads return the latest complete write.
pub struct LatestWrite;

impl<P> Family<P> for LatestWrite
where
    P: Exhibit<Family = LatestWrite, Parameters = QuorumSizes>
        + Process<Request = Request<u64>, Indication = Indication<u64>>,
{
    const NAME: &'static str = "register";
    const GROWING: &'static [&'static str] = &["reads", "writes", "writers", "readers"];

    type Parameters = Usage;
    type Monitor = LatestWrites;
    type Workload = ClosedLoop;

    fn monitor(lab: &Lab<P>) -> LatestWrites {
        let atomic = lab.own.atomic.then(|| Linearizable::new(SequentialRegister::default()));
        let may_be_stale = lab.own.stand_ins(lab.nodes) > 0;
        LatestWrites { regular: RegularRegister::default(), may_be_stale, atomic }
    }

    fn requests(lab: &Lab<P>, node: NodeId) -> Vec<Request<u64>> {
        lab.usage.requests(lab.nodes, node)
    }

    fn request(
        lab: &Lab<P>,
        node: NodeId,
        count: u64,
        random: &mut Random,
    ) -> Option<Request<u64>> {
        lab.usage.request(node, count, random)
    }

    fn costs(lab: &Lab<P>) -> Vec<Cost> {
        operation_costs(lab, WRITE_COSTS)
    }
}

parameters! {
    /// The quorums.
    pub struct QuorumSizes {
        /// N, the number of nodes with a copy; by default all.
        copies: Option<usize> = None,
        /// R, the number of copies that a read needs; by default a majority.
        r: Option<usize> = None,
        /// W, the number of copies that a write needs; by default a majority.
        w: Option<usize> = None,
        /// Whether other nodes stand in for homes that do not answer.
        sloppy: bool = false,
        /// Whether the register must be linearizable, which it is not.
        atomic: bool = false,
        /// How many nodes only stand in for homes, unless one of the parameters above is set. The
        /// quorums are then sloppy, and stale reads are no violation.
        stand_ins: usize = 0 => [1, 2],
    }
}

impl QuorumSizes {
    /// Returns the number of nodes that the parameter `stand_ins` takes from the homes.
    fn stand_ins(&self, nodes: usize) -> usize {
        let is_set = self.copies.or(self.r).or(self.w).is_some() || self.sloppy || self.atomic;
        if is_set { 0 } else { self.stand_ins.min(nodes - 1) }
    }

    /// Returns N, R and W for this number of nodes.
    fn sizes(&self, nodes: usize) -> [usize; 3] {
        let copies = self.copies.unwrap_or(nodes - self.stand_ins(nodes));
        let majority = copies / 2 + 1;
        [copies, self.r.unwrap_or(majority), self.w.unwrap_or(majority)]
    }
}

/// Checks that reads return the latest complete write, and perhaps linearizability too.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct LatestWrites {
    regular: RegularRegister<u64>,
    may_be_stale: bool,
    atomic: Option<Linearizable<SequentialRegister>>,
}

impl Monitor<Request<u64>, Indication<u64>> for LatestWrites {
    fn requested(&mut self, node: NodeId, request: &Request<u64>) {
        match request {
            Request::Read => self.regular.read(node),
            Request::Write(value) => self.regular.write(node, *value),
        }
        self.atomic.iter_mut().for_each(|atomic| atomic.requested(node, request));
    }

    fn indicated(&mut self, node: NodeId, indication: &Indication<u64>) -> Result<(), String> {
        match indication {
            Indication::ReadReturns(value) if self.may_be_stale => {
                _ = self.regular.read_returns(node, *value);
            }
            Indication::ReadReturns(value) => self.regular.read_returns(node, *value)?,
            Indication::WriteReturns => self.regular.write_returns(node),
        }
        self.atomic.iter_mut().try_for_each(|atomic| atomic.indicated(node, indication))
    }

    fn guarantee(&self, node: NodeId, indication: &Indication<u64>) -> Option<&'static str> {
        let mut regular = self.regular.clone();
        match indication {
            Indication::ReadReturns(value) if regular.read_returns(node, *value).is_err() => {
                Some("latest write: a read returns no value that was replaced before it began")
            }
            _ => self.atomic.as_ref().and_then(|atomic| atomic.guarantee(node, indication)),
        }
    }

    fn crashed(&mut self, node: NodeId) {
        self.regular.crashed(node);
        let atomic = self.atomic.iter_mut();
        atomic.for_each(|atomic| Monitor::<Request<u64>, Indication<u64>>::crashed(atomic, node));
    }

    fn check_liveness(&self, correct: NodeSet) -> Result<(), String> {
        self.regular.check_liveness(correct)
    }
}

impl Exhibit for Quorums<u64> {
    type Family = LatestWrite;
    type Parameters = QuorumSizes;

    const CARD: Card = Card {
        name: "quorum-register",
        what: "leaderless copies: a read asks R of N, and a write W of them",
        file: "protocols/register/src/quorums/mod.rs",
        source: "Gifford 1979; DeCandia and others 2007",
        ..Card::USUAL
    };
    const NEEDS: &'static [&'static str] = &["disk"];
    const PINNED: Pinned = Pinned {
        states: &[state_space!(nodes = 3, settings = "readers=1", states = 6_481, depth = 21)],
        runs: &[("fewer-reads", 26), ("fewer-writes", 36), ("own-clock", 2), ("early-stored", 36)],
        needs: 2,
        ..Pinned::USUAL
    };

    fn process(lab: &Lab<Self>, me: NodeId) -> Self {
        let [copies, reads, writes] = lab.own.sizes(lab.nodes);
        Quorums::new(Setup {
            me,
            nodes: lab.nodes,
            copies,
            reads,
            writes,
            is_sloppy: lab.own.sloppy || lab.own.stand_ins(lab.nodes) > 0,
            repeat_interval: Duration::from_millis(50),
            mutant: lab.mutant,
        })
    }

    fn check_parameters(lab: &Lab<Self>) -> Result<(), String> {
        let [copies, reads, writes] = lab.own.sizes(lab.nodes);
        let in_range = |name: &str, value, most| match (1..=most).contains(&value) {
            true => Ok(()),
            false => Err(format!("{name} must be from 1 to {most}, not {value}")),
        };
        in_range("copies", copies, lab.nodes)?;
        in_range("r", reads, copies)?;
        in_range("w", writes, copies)
    }

    fn model(lab: &Lab<Self>) -> SystemModel {
        let [copies, reads, writes] = lab.own.sizes(lab.nodes);
        SystemModel {
            links: Links::FairLoss,
            faults: Faults::CrashRecovery,
            most: lab.nodes,
            core: lab.nodes - (copies - reads.max(writes)),
            ..SystemModel::faultless(lab.nodes)
        }
    }

    fn bounds(_: &Lab<Self>) -> Bounds {
        Bounds { crashes: 0, timeouts: Some(0), flushing: Flushing::Eager, ..Bounds::default() }
    }

    fn quick() -> (Lab<Self>, Bounds) {
        let lab = Lab::new(3).with("readers=1");
        let bounds = Self::bounds(&lab);
        (lab, bounds)
    }

    /// With explicit quorums, only clusters of the same size are comparable.
    fn resized(lab: &Lab<Self>, nodes: usize) -> Option<Lab<Self>> {
        let resized = Lab { nodes, ..lab.clone() };
        let is_valid = (1..=9).contains(&nodes) && Self::check_parameters(&resized).is_ok();
        is_valid.then_some(resized)
    }

    fn formulas(n: f64) -> Vec<Formula> {
        let [write_messages, write_delays] = WRITE_COSTS;
        let [read_messages, read_delays] = READ_COSTS;
        let delays = |count: f64| if n > 1.0 { count } else { 0.0 };
        vec![
            Formula(write_messages, "4(n-1)", 4.0 * (n - 1.0)),
            Formula(write_delays, "4, alone 0", delays(4.0)),
            Formula(read_messages, "2(n-1)", 2.0 * (n - 1.0)),
            Formula(read_delays, "2, alone 0", delays(2.0)),
        ]
    }
}
