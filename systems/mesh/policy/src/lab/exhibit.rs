//! The parameters, requests and pinned results of the exhibit.

use std::time::Duration;

use checker::{Bounds, Flushing, Network};
use exhibit::theory::Measure;
use exhibit::{
    Card, Exhibit, Family, Lab, Open, Pinned, Sketch, parameters, shortest, state_space,
};
use model::{NodeId, Random};
use simulator::timed::{MILLIS, SECONDS};
use simulator::{Clocks, Faults, Scale, SystemModel};

use super::connections::Pools;
use super::front::Front;
use super::interface::{FRONT, Request, Service};
use super::monitor::Guarantees;
use super::{BEHAVIOURS, Node, OUTAGE, checks, costs};
use crate::Policy;

parameters! {
    /// The settings of the proxy.
    pub struct Settings {
        /// The size of each bulkhead. `front` has one worker more.
        bulkhead: u8 = 2 => [1, 8],
        /// The failures in a row that open a breaker.
        failures: u8 = 1 => [2, 5],
        /// The milliseconds until an open breaker admits a probe.
        pause: u8 = 1 => [20, 200],
        /// How often an idempotent request is repeated.
        retries: u8 = 1 => [3],
        /// The retries that a full budget holds.
        reserve: u8 = 1 => [8],
        /// What instances may do: 1 succeed, 2 also fail, 3 also refuse, 4 also disconnect.
        behaviours: u8 = 4,
        /// Whether a request is refused while every breaker is open.
        fail_fast: bool = true => [false],
        /// Whether attempts reuse connections, which instances close after 2 s of idle time.
        pools: bool = false => [true],
        /// Whether instances fail every request, whatever `behaviours` says.
        outage: bool = false,
    }
}

parameters! {
    /// The requests of an exploration. They are numbered in this order.
    pub struct Usage {
        /// The number of GET requests for `reviews`.
        gets: u8 = 1,
        /// The number of POST requests for `reviews`.
        posts: u8 = 1,
        /// The number of GET requests for `catalog`.
        neighbours: u8 = 0,
        /// Whether a client may leave.
        cancel: bool = true,
        /// Whether discovery may remove an instance.
        removal: bool = false,
    }
}

/// The family of proxies.
pub struct Proxies;

impl Family<Node> for Proxies {
    const NAME: &'static str = "proxy";
    const GROWING: &'static [&'static str] = &["gets", "posts", "neighbours", "removal"];

    type Parameters = Usage;
    type Monitor = Guarantees;
    type Workload = Open;

    fn monitor(lab: &Lab<Node>) -> Guarantees {
        Guarantees::new(lab.own.fail_fast)
    }

    fn requests(lab: &Lab<Node>, node: NodeId) -> Vec<Request> {
        let Usage { gets, posts, neighbours, cancel, removal } = lab.usage;
        let kinds = (0..gets).map(|_| (Service::Reviews, true));
        let kinds = kinds.chain((0..posts).map(|_| (Service::Reviews, false)));
        let kinds = kinds.chain((0..neighbours).map(|_| (Service::Catalog, true)));
        let call = |(id, (service, is_idempotent))| Request::Call { id, service, is_idempotent };
        let others =
            [cancel.then_some(Request::Cancel), removal.then_some(Request::Toggle(NodeId(2)))];
        let all = (1..).zip(kinds).map(call).chain(others.into_iter().flatten());
        all.filter(|_| node == FRONT).collect()
    }

    fn request(lab: &Lab<Node>, node: NodeId, count: u64, random: &mut Random) -> Option<Request> {
        let service = if random.chance(1, 4) { Service::Catalog } else { Service::Reviews };
        (node == FRONT).then(|| match random.below(20) {
            0 => Request::Toggle(NodeId(2 + random.below(lab.nodes as u64 - 2) as u16)),
            1..=3 => Request::Cancel,
            4 => Request::Reload,
            kind => Request::Call { id: count + 1, service, is_idempotent: kind > 8 },
        })
    }
}

impl Exhibit for Node {
    type Family = Proxies;
    type Parameters = Settings;

    const CARD: Card = Card {
        name: "sidecar",
        what: "the proxy of a service: retries within a budget, circuit breakers and bulkheads",
        file: "systems/mesh/policy/src/upstream.rs",
        source: "Nygard 2007",
        nodes: 4,
        sizes: (3, 9),
        ..Card::USUAL
    };
    const PINNED: Pinned = Pinned {
        states: &[
            state_space!(nodes = 3, states = 4_206, depth = 12),
            state_space!(nodes = 4, settings = "removal=true", states = 196_617),
            state_space!(nodes = 3, settings = "gets=0 posts=3 behaviours=2", states = 7_937),
            state_space!(nodes = 3, settings = "fail_fast=false", states = 18_148),
        ],
        steps: &[
            shortest!(
                mutant = "unprotected",
                nodes = 3,
                settings = "gets=2 neighbours=1",
                steps = 4
            ),
            shortest!(mutant = "retries-everything", nodes = 4, steps = 4),
            shortest!(mutant = "trusts-stale", nodes = 4, steps = 4),
            shortest!(mutant = "no-budget", nodes = 4, settings = "gets=2 failures=2", steps = 4),
            shortest!(mutant = "many-probes", nodes = 3, settings = "gets=2", steps = 5),
            shortest!(mutant = "endless-probe", nodes = 3, settings = "gets=2", steps = 5),
            shortest!(mutant = "keeps-probe", nodes = 3, steps = 5),
            shortest!(mutant = "leaks-place", nodes = 3, steps = 2),
            shortest!(mutant = "late-success", nodes = 3, steps = 5),
            shortest!(
                mutant = "closes-service",
                nodes = 3,
                settings = "fail_fast=false",
                steps = 3
            ),
        ],
        runs: &[("*", 200)],
        sizes: &[3, 5],
        sound: 30,
        ..Pinned::USUAL
    };
    const THEORY_SIZES: &'static [usize] = &[3, 5, 9];

    fn theory(nodes: usize) -> Vec<Measure> {
        costs::measures(nodes)
    }

    fn process(lab: &Lab<Self>, node: NodeId) -> Self {
        let Settings { bulkhead, failures, pause, retries, reserve, fail_fast, pools, .. } =
            lab.own;
        let policy = Policy {
            timeout: Duration::from_millis(100),
            attempt_timeout: Duration::from_millis(40),
            retries: retries.into(),
            retry_reserve: reserve.into(),
            breaker_failures: failures.into(),
            breaker_pause: Duration::from_millis(pause.into()),
            fail_fast,
            max_requests: bulkhead.into(),
            ..Policy::default()
        };
        let workers = usize::from(bulkhead) + 1;
        let mut front =
            (node == FRONT).then(|| Front::new(lab.nodes, workers, &policy, lab.mutant));
        if pools && let Some(front) = &mut front {
            front.pools = Some(Pools::new(lab.mutant));
        }
        let behaviours =
            if lab.own.outage { OUTAGE } else { &BEHAVIOURS[..lab.own.behaviours.into()] };
        Node { front, behaviours }
    }

    fn check_parameters(lab: &Lab<Self>) -> Result<(), String> {
        match (1..=BEHAVIOURS.len()).contains(&lab.own.behaviours.into()) {
            true => Ok(()),
            false => Err(format!("behaviours takes 1 to {}", BEHAVIOURS.len())),
        }
    }

    /// Returns perfect links, because TCP duplicates nothing. A call to a node that is down gets no
    /// reply.
    fn model(lab: &Lab<Self>) -> SystemModel {
        let (faults, clocks) = (Faults::CrashRecovery, Clocks::Steady);
        SystemModel { faults, clocks, ..SystemModel::crash_stop(lab.nodes, lab.nodes - 1) }
    }

    /// One tick ends the pause of a breaker.
    fn bounds(_: &Lab<Self>) -> Bounds {
        let network = Network::Reliable { copies: 1 };
        Bounds { ticks: 1, network, flushing: Flushing::Eager, ..Bounds::default() }
    }

    fn node_name(_: &Lab<Self>, node: NodeId) -> Option<String> {
        Some(["front", "catalog", "reviews"][node.index().min(2)].into())
    }

    fn sketch(&self) -> Sketch {
        let Some(front) = &self.front else { return Sketch::default() };
        let sketch = Sketch::default().badge(Some(format!("{} busy", front.running.len())));
        let waiting = front.waiting.len();
        let sketch = sketch.badge((waiting > 0).then(|| format!("{waiting} waiting")));
        let shut = checks::instances(self).filter(|instance| !instance.breaker.is_closed());
        shut.fold(sketch, |sketch, it| sketch.arrows(it.breaker.state.name(), [it.address]))
    }

    /// Requests follow each other within milliseconds, so that bulkheads fill.
    fn scale() -> Scale {
        Scale { faults: 100 * MILLIS, settle: 60 * SECONDS, operations: 1000, max_faults: 10 }
    }
}
