//! Chord in the lab.

use std::time::Duration;

use checker::{Bounds, Flushing, Network};
use exhibit::theory::Measure;
use exhibit::{Card, Exhibit, Family, Lab, Open, Pinned, parameters, shortest, state_space};
use model::{NodeId, Process, Random};
use monitors::RingLookup;
use simulator::any::AnyValue;
use simulator::timed::{Conditions, MILLIS, SECONDS, Simulation};
use simulator::{AnySubject, Faults, InterfaceEvent, Scale, SystemModel, Timing};

use super::{Chord, Indication, Request, Ring, Settings};

/// The family of Chord: this protocol alone.
pub struct Lookups;

parameters! {
    /// The ring and its members.
    pub struct RingSettings {
        /// The number of bits of a place. With few bits, two hashes may be the same.
        bits: u32 = 16,
        /// The places of the first nodes; those of all others are hashes.
        places: Vec<u64> = Vec::new() => [vec![0, 2, 65_535, 32_768, 1, 3]],
        /// How many nodes are members from the beginning, and never leave.
        base: usize = 4 => [1, 2, 3],
        /// The length of a successor list.
        successors: usize = 3,
        /// The time from one stabilization to the next.
        period: Duration = Duration::from_millis(10),
    }
}

/// The number of crashes that the ring survives: one of the base, so that the others keep it
/// together.
const CRASHES: usize = 1;

impl<P> Family<P> for Lookups
where
    P: Exhibit<Family = Lookups, Parameters = RingSettings>
        + Process<Request = Request, Indication = Indication>,
{
    const NAME: &'static str = "partition";

    type Parameters = ();
    type Monitor = RingLookup;
    type Workload = Open;

    fn monitor(lab: &Lab<P>) -> RingLookup {
        let ring = ring(&lab.own);
        let places = NodeId::first(lab.nodes).map(|node| ring.place(node)).collect();
        RingLookup::new(places, lab.own.base.min(lab.nodes))
    }

    /// The nodes outside of the base join and leave, and the first node looks for the place of the
    /// last.
    fn requests(lab: &Lab<P>, node: NodeId) -> Vec<Request> {
        let last = NodeId(lab.nodes as u16 - 1);
        match node {
            NodeId(0) => vec![Request::Lookup(ring(&lab.own).place(last)), Request::Lookup(50)],
            node if node.index() >= lab.own.base => vec![Request::Join, Request::Leave],
            _ => Vec::new(),
        }
    }

    fn request(lab: &Lab<P>, _: NodeId, _: u64, random: &mut Random) -> Option<Request> {
        Some(match random.below(10) {
            0 | 1 => Request::Join,
            2 | 3 => Request::Leave,
            // The responsible node changes right after the place of a member.
            4 | 5 => {
                let place = ring(&lab.own).place(NodeId(random.below(lab.nodes as u64) as u16));
                Request::Lookup(place.wrapping_add(random.below(2)) % (1 << lab.own.bits.min(63)))
            }
            _ => Request::Lookup(random.below(1 << lab.own.bits.min(63))),
        })
    }
}

fn ring(RingSettings { bits, places, .. }: &RingSettings) -> Ring {
    Ring { bits: *bits, places: places.clone() }
}

impl Exhibit for Chord {
    type Family = Lookups;
    type Parameters = RingSettings;

    const CARD: Card = Card {
        name: "chord",
        what: "finds the node of a key in O(log n) hops, while nodes join and leave",
        file: "protocols/partition/src/chord/mod.rs",
        source: "Stoica and others 2001; Zave 2017",
        nodes: 6,
        ..Card::USUAL
    };
    const LARGE_SIZES: &'static [usize] = &[9];
    const NEEDS: &'static [&'static str] = &["links", "timing"];
    const PINNED: Pinned = Pinned {
        states: &[state_space!(nodes = 4, settings = "quick", states = 2_022, depth = 20)],
        steps: &[shortest!(mutant = "keep-keys", nodes = 4, settings = "quick", steps = 4)],
        // Without stabilization, lookups take a step back for each new member, but are right.
        runs: &[("keep-keys", 4), ("keep-successor", 0)],
        marks_from: 6,
        sizes: &[1, 3, 5, 6, 9],
        ..Pinned::USUAL
    };

    fn process(lab: &Lab<Self>, node: NodeId) -> Self {
        let RingSettings { base, successors, period, .. } = lab.own;
        let (ring, base) = (ring(&lab.own), base.clamp(1, lab.nodes));
        Chord::new(node, Settings { ring, base, successors, period }, lab.mutant)
    }

    fn check_parameters(lab: &Lab<Self>) -> Result<(), String> {
        match lab.own.bits {
            1..=64 => Ok(()),
            _ => Err("bits takes a number from 1 to 64".to_string()),
        }
    }

    fn model(lab: &Lab<Self>) -> SystemModel {
        let faultless = SystemModel {
            ordered: true,
            timing: Timing::Synchronous,
            ..SystemModel::faultless(lab.nodes)
        };
        match lab.nodes.min(lab.own.base) > 2 {
            true => SystemModel {
                faults: Faults::CrashStop,
                most: CRASHES,
                core: lab.nodes - CRASHES,
                ..faultless
            },
            false => faultless,
        }
    }

    /// Without timers, the ring changes only by nodes that join and leave.
    fn bounds(_: &Lab<Self>) -> Bounds {
        let (network, flushing) = (Network::Fifo { copies: 1 }, Flushing::Eager);
        Bounds { network, timeouts: Some(0), flushing, ..Bounds::default() }
    }

    fn quick() -> (Lab<Self>, Bounds) {
        let lab = Lab::new(4).with("base=2 bits=6 places=8,42,14,21");
        let bounds = Self::bounds(&lab);
        (lab, bounds)
    }

    /// Faults last for only 25 stabilizations, so that joins and departures often overlap.
    fn scale() -> Scale {
        Scale { faults: SECONDS / 4, settle: SECONDS, ..Scale::default() }
    }

    const THEORY_SIZES: &'static [usize] = &[16, 128, 1_000];

    fn theory(nodes: usize) -> Vec<Measure> {
        let mut lab = Lab::<Self>::new(nodes);
        (lab.own.bits, lab.own.base) = (63, nodes);
        lab.own.period = Duration::from_secs(100);
        let measure = Measure::mean(
            nodes,
            "hops per lookup",
            "messages to the responsible node; 2,000 random keys from random nodes",
            &hops(&lab),
            (
                "½ log₂ n + 1: half of the bits, and the last step",
                0.5 * (nodes as f64).log2() + 1.0,
            ),
        );
        let distance = measure.interval.unwrap_or_default() + 0.5;
        vec![measure.within(distance)]
    }
}

/// Returns the numbers of hops of lookups of random keys at random nodes.
fn hops(lab: &Lab<Chord>) -> Vec<f64> {
    let subject: AnySubject = lab.clone().into();
    let mut simulation = Simulation::new(&subject, 1, Conditions::calm(), u32::MAX, 0);
    let mut random = Random::new(1);
    let mut hops = Vec::new();
    simulation.listen();
    for number in 1..=2_000 {
        simulation.run(2 * MILLIS + number * 20 * MILLIS);
        let node = NodeId(random.below(lab.nodes as u64) as u16);
        let lookup = Request::Lookup(random.below(1 << lab.own.bits));
        simulation.request(node, AnyValue::new(lookup));
        simulation.run(simulation.now() + 20 * MILLIS);
        for event in simulation.client_events() {
            if let InterfaceEvent::Indication(_, found) = event
                && let Indication::Found { hops: count, .. } = found.expect()
            {
                hops.push(f64::from(*count));
            }
        }
    }
    assert_eq!(simulation.violation(), None, "Lookups are right.");
    assert_eq!(hops.len(), 2_000, "Every lookup has an answer.");
    hops
}
