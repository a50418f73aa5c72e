//! Leaderless quorums in the lab.

use std::collections::BTreeMap;
use std::fmt::{self, Display};
use std::time::Duration;

use checker::{Bounds, Flushing};
use exhibit::{
    Card, ClosedLoop, Cost, Exhibit, Family, Formula, Lab, Pinned, Sketch, parameters, state_space,
};
use model::{NodeId, NodeSet, Process, Random};
use monitors::{Linearizable, Monitor, RegularRegister};
use serde::{Deserialize, Serialize};
use simulator::{Faults, Links, SystemModel};

use super::initial::InitialCopies;
use super::{Quorums, Record, Setup};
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
        let (regular, written) = (RegularRegister::default(), BTreeMap::new());
        let mut monitor = LatestWrites { regular, written, may_be_stale, atomic };
        let [_, _, writes] = lab.own.sizes(lab.nodes);
        for (value, is_complete) in lab.own.initial.writes(writes) {
            monitor.requested(NodeId(0), &Request::Write(value));
            if is_complete {
                let result = monitor.indicated(NodeId(0), &Indication::WriteReturns);
                result.expect("A write may always return.");
            } else {
                monitor.crashed(NodeId(0));
            }
        }
        monitor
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
        /// Whether fallback nodes replace primaries that do not answer.
        sloppy: bool = false,
        /// Whether the register must be linearizable, which it is not.
        atomic: bool = false,
        /// How many nodes are only fallback nodes, unless `initial` or a parameter above is set.
        /// The quorums are then sloppy, and stale reads are no violation.
        stand_ins: usize = 0 => [1, 2],
        /// The copies at the start, from n0 on, as VALUE@TIME or - for none: 10@5,10@5,8@3. A write
        /// counts as complete if W primaries have it or a later one.
        initial: InitialCopies = InitialCopies::default(),
        /// Whether a fallback node counts once for each primary, which is a deliberate bug.
        count_homes: bool = false,
    }
}

impl QuorumSizes {
    /// Returns the number of nodes that the parameter `stand_ins` takes from the homes.
    fn stand_ins(&self, nodes: usize) -> usize {
        let has_sizes = self.copies.or(self.r).or(self.w).is_some();
        let is_set = has_sizes || self.sloppy || self.atomic || self.initial.homes() > 0;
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
    regular: RegularRegister<Written>,
    /// How often clients have asked to write each value.
    written: BTreeMap<u64, u32>,
    may_be_stale: bool,
    atomic: Option<Linearizable<SequentialRegister>>,
}

/// One write of a value. [`RegularRegister`] tells writes apart by their values, but a client may
/// write the same value twice.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
struct Written {
    value: u64,
    /// The number of this write among those of the value, from 1.
    number: u32,
}

impl Display for Written {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.value)
    }
}

impl LatestWrites {
    /// Returns a write of this value that the read at `node` may return, or else the first one.
    fn source(&self, node: NodeId, value: Option<u64>) -> Option<Written> {
        let value = value?;
        let later = 2..=self.written.get(&value).copied().unwrap_or(0);
        let is_allowed =
            |write: &Written| self.regular.clone().read_returns(node, Some(*write)).is_ok();
        let found = later.map(|number| Written { value, number }).find(is_allowed);
        found.or(Some(Written { value, number: 1 }))
    }
}

impl Monitor<Request<u64>, Indication<u64>> for LatestWrites {
    fn requested(&mut self, node: NodeId, request: &Request<u64>) {
        match request {
            Request::Read => self.regular.read(node),
            &Request::Write(value) => {
                let number = self.written.entry(value).or_default();
                *number += 1;
                self.regular.write(node, Written { value, number: *number });
            }
        }
        self.atomic.iter_mut().for_each(|atomic| atomic.requested(node, request));
    }

    fn indicated(&mut self, node: NodeId, indication: &Indication<u64>) -> Result<(), String> {
        match indication {
            Indication::ReadReturns(value) if self.may_be_stale => {
                _ = self.regular.read_returns(node, self.source(node, *value));
            }
            Indication::ReadReturns(value) => {
                self.regular.read_returns(node, self.source(node, *value))?
            }
            Indication::WriteReturns => self.regular.write_returns(node),
        }
        self.atomic.iter_mut().try_for_each(|atomic| atomic.indicated(node, indication))
    }

    fn guarantee(&self, node: NodeId, indication: &Indication<u64>) -> Option<&'static str> {
        let mut regular = self.regular.clone();
        match indication {
            Indication::ReadReturns(value)
                if regular.read_returns(node, self.source(node, *value)).is_err() =>
            {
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
        let mut node = Quorums::new(Setup {
            me,
            nodes: lab.nodes,
            copies,
            reads,
            writes,
            is_sloppy: lab.own.sloppy || lab.own.stand_ins(lab.nodes) > 0,
            repeat_interval: Duration::from_millis(50),
            mutant: lab.mutant,
        });
        if let Some(version) = lab.own.initial.version(me) {
            if version.timestamp.writer == me {
                node.recover(Record::Chosen(version.timestamp.number));
            }
            node.recover(Record::Copy { home: me, version });
        }
        node.counting_homes(lab.own.count_homes)
    }

    fn check_parameters(lab: &Lab<Self>) -> Result<(), String> {
        let [copies, reads, writes] = lab.own.sizes(lab.nodes);
        let in_range = |name: &str, value, most| match (1..=most).contains(&value) {
            true => Ok(()),
            false => Err(format!("{name} must be from 1 to {most}, not {value}")),
        };
        in_range("copies", copies, lab.nodes)?;
        in_range("r", reads, copies)?;
        in_range("w", writes, copies)?;
        match lab.own.initial.homes() {
            given if given > copies => Err(format!(
                "initial lists {given} copies, but there are only {copies} replicas; list fewer, \
                 or use more nodes"
            )),
            _ => Ok(()),
        }
    }

    fn node_name(lab: &Lab<Self>, node: NodeId) -> Option<String> {
        let [copies, ..] = lab.own.sizes(lab.nodes);
        let name = if node.index() < copies { "replica" } else { "fallback" };
        (copies < lab.nodes).then(|| name.to_string())
    }

    fn sketch(&self) -> Sketch {
        let me = self.setup.me;
        let hints = self.copies.iter().map(|(home, _)| *home).filter(|home| *home != me);
        Sketch::default().badge(self.copies.get(&me)).arrows("has a copy for", hints)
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
