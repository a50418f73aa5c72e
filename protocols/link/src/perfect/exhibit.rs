//! Perfect links in the lab.

use std::time::Duration;

use checker::{Bounds, Flushing};
use exhibit::{Card, Exhibit, Formula, Lab, Pinned, parameters, shortest, state_space};
use model::{NodeId, Random};
use monitors::PerfectLinks;
use simulator::{Faults, Links, SystemModel, Timing};

use super::PerfectLink;
use crate::Send;

/// The retransmission timeout: longer than a round trip in a quiet data centre, so that a run
/// without losses has no retransmissions.
const TIMEOUT: Duration = Duration::from_millis(20);

parameters! {
    /// The layer below, and the timeout.
    pub struct LayerBelow {
        /// What the links below guarantee.
        links: Links = Links::FairLoss,
        /// The interval at which unacknowledged payloads are sent again.
        timeout: Duration = TIMEOUT => [Duration::from_millis(1), Duration::from_millis(200)],
    }
}

impl Exhibit for PerfectLink<u64> {
    type Family = crate::lab::Links<PerfectLinks<u64>>;
    type Parameters = LayerBelow;

    const CARD: Card = Card {
        name: "perfect-link",
        what: "reliable links by retransmission, over links that lose and duplicate messages",
        file: "protocols/link/src/perfect/mod.rs",
        source: "Cachin, Guerraoui, Rodrigues 2011, algorithms 2.1, 2.2",
        ..Card::USUAL
    };
    const NEEDS: &'static [&'static str] = &["links", "faults"];
    const PINNED: Pinned = Pinned {
        states: &[state_space!(nodes = 2, settings = "quick", states = 17_007, depth = 20)],
        steps: &[shortest!(mutant = "deliver-repeats", nodes = 2, settings = "quick", steps = 4)],
        runs: &[("never-repeat", 120), ("deliver-repeats", 2), ("acknowledge-all", 32)],
        needs: 1_000,
        sizes: &[2, 3, 5],
        sound: 100,
        ..Pinned::USUAL
    };

    fn process(lab: &Lab<Self>, _: NodeId) -> Self {
        PerfectLink::new(lab.own.timeout, lab.mutant)
    }

    fn model(lab: &Lab<Self>) -> SystemModel {
        SystemModel {
            links: lab.own.links,
            faults: Faults::CrashStop,
            most: lab.nodes - 1,
            core: 1,
            timing: Timing::Asynchronous,
            ..SystemModel::consensus(lab.nodes)
        }
    }

    /// Returns two payloads from each node to the next, so that they can be reordered.
    fn requests(lab: &Lab<Self>, node: NodeId) -> Vec<Send<u64>> {
        let to = NodeId((node.0 + 1) % lab.nodes as u16);
        [1, 2].map(|payload| Send { to, payload }).to_vec()
    }

    /// Every third payload is 0 or 1, because messages with equal payloads are different messages.
    fn request(lab: &Lab<Self>, _: NodeId, count: u64, random: &mut Random) -> Option<Send<u64>> {
        let to = NodeId(random.below(lab.nodes as u64) as u16);
        let payload = if count.is_multiple_of(3) { count % 2 } else { count };
        Some(Send { to, payload })
    }

    fn bounds(_: &Lab<Self>) -> Bounds {
        Bounds { timeouts: Some(3), flushing: Flushing::Eager, ..Bounds::default() }
    }

    fn quick() -> (Lab<Self>, Bounds) {
        let lab = Lab::new(2);
        let bounds = Self::bounds(&lab);
        (lab, bounds)
    }

    fn formulas(nodes: f64) -> Vec<Formula> {
        vec![Formula("messages per send", "2", if nodes > 1.0 { 2.0 } else { 0.0 })]
    }
}
