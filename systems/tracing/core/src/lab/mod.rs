//! Tracing in the lab: services that call each other in a chain, and collectors with real stores.

mod collector;
mod costs;
mod interface;
mod monitor;
mod node;
mod reader;
mod service;

use checker::{Bounds, Flushing};
use exhibit::theory::Measure;
use exhibit::{
    Card, Entry, Exhibit, Lab, Pinned, Standalone, exhibit, parameters, shortest, state_space,
};
use model::{NodeId, Random};
use simulator::{Scale, SystemModel};

use crate::index::Steps;
use collector::Collector;
use interface::Request;
use monitor::Traces;
use node::Node;
use service::Service;

/// Returns the exhibits of tracing.
#[inline(never)] // Otherwise every caller compiles them again.
pub fn entries() -> &'static [Entry] {
    const { &[exhibit::<Node>()] }
}

parameters! {
    /// The settings of the services and the collectors.
    pub struct Settings {
        /// The number of collectors, which are the first nodes. At least one node is a service.
        collectors: u16 = 1 => [2, 3],
        /// One request in this many is traced.
        sampling: u64 = 1 => [2, 3],
        /// The bytes of a segment. A block has about 170, and a collector keeps four segments.
        segment: u64 = 400 => [200, 100_000],
        /// The number of moments in a commit at which the power may fail. 0 is only between two.
        cuts: u32 = 5,
        /// The bytes after which an extent of the index ends.
        extent: u64 = Steps::default().extent_bytes => [1, 300],
        /// The bytes after which a collector answers a search, and says where to continue.
        search: usize = Steps::default().search_bytes => [1, 500],
    }
}

fn count_collectors(lab: &Lab<Node>) -> u16 {
    lab.own.collectors.clamp(1, lab.nodes as u16 - 1)
}

impl Exhibit for Node {
    type Family = Standalone<Traces>;
    type Parameters = Settings;

    const CARD: Card = Card {
        name: "tracing",
        what: "traces of requests, sampled at the root, and collected out of band",
        file: "systems/tracing/core/src/store.rs",
        source: "Sigelman et al. 2010",
        sizes: (2, 9),
        ..Card::USUAL
    };
    const AIMS_FAULTS: bool = true;
    const PINNED: Pinned = Pinned {
        states: &[state_space!(nodes = 2, settings = "cuts=1", states = 1_672)],
        steps: &[shortest!(mutant = "shows-repeats", nodes = 2, settings = "cuts=0", steps = 7)],
        runs: &[("*", 200)],
        sizes: &[4],
        sound: 80,
        ..Pinned::USUAL
    };

    fn process(lab: &Lab<Self>, node: NodeId) -> Self {
        let collectors = count_collectors(lab);
        match node.0 < collectors {
            true => Node::Collector(Box::new(Collector::new(&lab.own, lab.mutant))),
            false => {
                let next = Some(NodeId(node.0 + 1)).filter(|next| next.index() < lab.nodes);
                Node::Service(Service::new(node, next, collectors, lab.own.sampling, lab.mutant))
            }
        }
    }

    fn check_parameters(lab: &Lab<Self>) -> Result<(), String> {
        if lab.own.search == 0 {
            return Err("search takes a number above 0".into());
        }
        Ok(())
    }

    /// These collectors make no copies, so all collectors must return in the end.
    fn model(lab: &Lab<Self>) -> SystemModel {
        SystemModel { core: lab.nodes, ..SystemModel::consensus(lab.nodes) }
    }

    fn requests(lab: &Lab<Self>, node: NodeId) -> Vec<Request> {
        let is_first = node.0 == count_collectors(lab);
        let requests = [Request::Serve(lab.own.sampling), Request::Show(0, lab.own.sampling)];
        requests.into_iter().filter(|_| is_first).collect()
    }

    fn request(lab: &Lab<Self>, node: NodeId, count: u64, random: &mut Random) -> Option<Request> {
        if node.0 < count_collectors(lab) {
            return match random.below(8) {
                0..=1 => Some(Request::Fill),
                2 => Some(Request::Rot(random.below(1 << 10))),
                _ => None,
            };
        }
        Some(match random.below(7) {
            0..=1 => Request::Show(count, count.saturating_sub(random.below(12)) + 1),
            2 => Request::Search(count, if random.chance(1, 2) { 3 } else { 100 }),
            3 => Request::ServeSlowly(count + 1),
            _ => Request::Serve(count + 1),
        })
    }

    fn bounds(_: &Lab<Self>) -> Bounds {
        let (flushing, timeouts) = (Flushing::Eager, Some(2));
        Bounds { flushing, timeouts, crashes: 1, recovery: true, ..Bounds::default() }
    }

    fn quick() -> (Lab<Self>, Bounds) {
        let lab = Lab::new(2).with("cuts=1");
        (lab.clone(), Self::bounds(&lab))
    }

    fn node_name(lab: &Lab<Self>, node: NodeId) -> Option<String> {
        Some(if node.0 < count_collectors(lab) { "collector" } else { "service" }.into())
    }

    fn scale() -> Scale {
        Scale { faults: 3_000_000_000, operations: 120, ..Scale::default() }
    }

    const THEORY_SIZES: &'static [usize] = &[2, 3, 5, 9];

    fn theory(nodes: usize) -> Vec<Measure> {
        costs::measures(nodes)
    }
}
