//! The parameters, requests and pinned results of the exhibit.

use std::prelude::rust_2024::*;
use std::{format, vec};

use checker::{Bounds, Flushing};
use exhibit::theory::Measure;
use exhibit::{
    Card, Exhibit, Family, Lab, Open, Pinned, Sketch, parameters, shortest, state_space,
};
use model::{Moment, NodeId, Random};
use simulator::timed::SECONDS;
use simulator::{Scale, SystemModel};

use super::computer::{Computer, node};
use super::interface::Request;
use super::jobs::Edit;
use super::monitor::Guarantees;
use super::store::{NODES, Store};
use super::{Node, STORE, checks, costs};
use crate::publisher::MAX_CHANGES;

parameters! {
    /// The requests of an exploration. They all go to n1, and name one instance.
    pub struct Usage {
        /// Whether two instances with probes replace each other: one works, and one is broken.
        probes: bool = false,
        /// The number of requests that deregister.
        removals: u8 = 1,
    }
}

parameters! {
    /// What agents do.
    pub struct Settings {
        /// Whether agents follow the catalogue. An exploration of their writes is smaller without.
        follow: bool = true,
        /// How many in a hundred random commands are for instances with TTL checks.
        edits: u64 = 50 => [0, 100],
        /// The maximum number of instances in one write to the store.
        max_batch: usize = MAX_CHANGES => [1, 2],
    }
}

/// The family of registries of services.
pub(super) struct Registries;

impl Family<Node> for Registries {
    const NAME: &'static str = "discovery";
    const GROWING: &'static [&'static str] = &["removals"];

    type Parameters = Usage;
    type Monitor = Guarantees;
    type Workload = Open;

    fn monitor(_: &Lab<Node>) -> Guarantees {
        Guarantees::default()
    }

    fn requests(lab: &Lab<Node>, node: NodeId) -> Vec<Request> {
        let registrations = if lab.usage.probes { vec![1, 2] } else { vec![3] };
        let calls = registrations.into_iter().chain(4..4 + u16::from(lab.usage.removals));
        let requests = calls.map(|call| Request::Change { call, id: 'a', registers: call < 4 });
        requests.filter(|_| node == NodeId(1)).collect()
    }

    fn request(lab: &Lab<Node>, node: NodeId, count: u64, random: &mut Random) -> Option<Request> {
        if node == STORE {
            return match random.below(8) {
                0 if lab.own.follow => Some(Request::Isolate(random.below(NODES as u64) as usize)),
                1..4 => Some(Request::Compact),
                _ => None,
            };
        }
        if random.chance(1, 8) {
            return Some(Request::Remove(NodeId(1 + random.below(lab.nodes as u64 - 1) as u16)));
        }
        let (id, registers) = (if random.chance(1, 4) { 'b' } else { 'a' }, random.chance(1, 2));
        let call = u16::try_from(count + 1).ok()?;
        if random.below(100) < lab.own.edits {
            return Some(Request::Edit(call, Edit::draw(random)));
        }
        Some(Request::Change { call, id, registers })
    }
}

impl Exhibit for Node {
    type Family = Registries;
    type Parameters = Settings;

    const CARD: Card = Card {
        name: "mesh",
        what: "agents of a service mesh: registrations in a store, health checks, and gossip",
        file: "systems/mesh/core/src/agent.rs",
        source: "HashiCorp's Consul; Das, Gupta, Motivala 2002",
        nodes: 4,
        sizes: (2, 9),
        ..Card::USUAL
    };
    const PINNED: Pinned = Pinned {
        states: &[state_space!(nodes = 2, settings = "quick", states = 11_064)],
        steps: &[
            shortest!(mutant = "no-guard", nodes = 2, settings = "follow=false", steps = 21),
            shortest!(mutant = "early-reply", nodes = 2, settings = "follow=false", steps = 11),
            shortest!(
                mutant = "early-not-found",
                nodes = 2,
                settings = "follow=false removals=2",
                steps = 15
            ),
            shortest!(
                mutant = "stale-probe",
                nodes = 2,
                settings = "follow=false probes=true removals=0",
                steps = 7
            ),
        ],
        runs: &[
            ("no-guard", 0),
            ("early-reply", 100),
            ("early-not-found", 400),
            ("stale-probe", 100),
            ("ignores-failures", 100),
            ("merges-snapshot", 200),
            ("trusts-silence", 100),
            ("no-failover", 100),
        ],
        sizes: &[2, 4],
        sound: 30,
        marks_from: 4,
        ..Pinned::USUAL
    };
    const THEORY_SIZES: &'static [usize] = &[3, 5, 9];

    fn theory(nodes: usize) -> Vec<Measure> {
        costs::measures(nodes)
    }

    fn process(lab: &Lab<Self>, node: NodeId) -> Self {
        match node {
            STORE => Node::Store(Store::default()),
            _ => {
                let mut computer = Computer::new(node, lab.nodes, lab.own.follow, lab.mutant);
                computer.agent.registry.publisher.max_changes = lab.own.max_batch;
                Node::Agent(computer.into())
            }
        }
    }

    fn check_parameters(lab: &Lab<Self>) -> Result<(), String> {
        if lab.own.max_batch == 0 {
            return Err("max_batch takes a number above 0".into());
        }
        Ok(())
    }

    /// One node may stay down, so that one of the two seeds of each agent is up.
    fn model(lab: &Lab<Self>) -> SystemModel {
        SystemModel { core: lab.nodes - 1, ..SystemModel::consensus(lab.nodes) }
    }

    /// Jumps then spare the clock by which the monitor measures a time to live.
    fn time_of_day(_: &Lab<Self>, _: NodeId) -> Option<Moment> {
        Some(Moment::ZERO)
    }

    /// A late write needs one timeout, and a restart shows what it has done.
    fn bounds(_: &Lab<Self>) -> Bounds {
        Bounds { crashes: 1, timeouts: Some(1), flushing: Flushing::Eager, ..Bounds::default() }
    }

    fn quick() -> (Lab<Self>, Bounds) {
        let lab = Lab::new(2).with("follow=false");
        let bounds = Self::bounds(&lab);
        (lab, bounds)
    }

    fn node_name(_: &Lab<Self>, node: NodeId) -> Option<String> {
        Some(if node == STORE { "store" } else { "agent" }.into())
    }

    fn sketch(&self) -> Sketch {
        let Node::Agent(computer) = self else { return Sketch::default() };
        let failed = computer.agent.gossip().members().filter(|(_, state)| !state.is_live());
        let badge = format!("{} healthy", checks::healthy(&computer.agent).len());
        Sketch::default().badge(Some(badge)).arrows("failed", failed.map(|it| node(it.0.address)))
    }

    /// A second has fifty periods.
    fn scale() -> Scale {
        Scale { faults: SECONDS, settle: 3 * SECONDS, operations: 100, max_faults: 20 }
    }
}
