//! The store over PBFT and over HotStuff, with a node that lies.

use ::model::{Invariant, NodeId, Protocol, Random};
use exhibit::theory::Measure;
use exhibit::{Card, Lab, Pinned, parameters};
use protocols_bft::lab::{Adversary, Limits, Pipeline, Rotation};
use protocols_bft::{Agreement, HotStuff, Node, Pbft, Setup};
use replica::Tolerance;
use replica::lab::{Delays, ExhibitedMachine};
use simulator::SystemModel;

use super::history::LONG_TTL;
use super::{
    Compared, Ordered, StoreClients, StoreLimits, StoreOver, StoreRequest, costs, draw_request,
    machines_agree, requests,
};
use crate::byzantine;

parameters! {
    /// What a replica believes.
    pub struct Trust {
        /// A deliberate bug: a replica takes a state from a single node.
        trusts_one: bool = false,
    }
}

type Parameters<P> = ((Adversary, Trust), ((Limits, P), StoreLimits));

/// The usual results. The simulations of the orders catch their mutants, without the work of a
/// store.
const PINNED: Pinned =
    Pinned { runs: &[("*", 0)], sizes: &[4, 7], sound: 12, marks_from: 99, ..Pinned::USUAL };

impl ExhibitedMachine<Pbft<Ordered>> for Compared {
    type Clients = StoreClients;
    type Parameters = Parameters<Pipeline>;

    const CARD: Card = card("store-pbft", "the served store, replicated by PBFT while a node lies");
    const PINNED: Pinned = PINNED;
    const THEORY_SIZES: &'static [usize] = &[4, 7];

    fn theory(nodes: usize) -> Vec<Measure> {
        let honest = Lab::<StoreOver<Pbft<Ordered>>>::new(nodes).with("crashes=true");
        let formulas = Delays::of_update(
            ("pre-prepare, prepare, commit", 3.0),
            ("forward, pre-prepare, prepare, commit", 4.0),
        );
        costs::of_puts(&honest.into(), &formulas)
    }

    fn replica(
        own: &Self::Parameters,
        mutant: Option<<Pbft<Ordered> as Protocol>::Mutant>,
        node: NodeId,
        nodes: usize,
    ) -> StoreOver<Pbft<Ordered>> {
        let setup = Setup { open_blocks: own.1.0.1.open_blocks, ..setup(own, node, nodes) };
        replica(own, Pbft::mutated(setup, mutant))
    }

    fn check_parameters(own: &Self::Parameters, nodes: usize) -> Result<(), String> {
        let ((adversary, _), ((limits, protocol), _)) = own;
        adversary.check(nodes).and(limits.check()).and(protocol.check())
    }

    fn model(own: &Self::Parameters, nodes: usize) -> SystemModel {
        adversary(own).model(nodes)
    }

    fn invariants() -> Vec<Invariant<StoreOver<Pbft<Ordered>>>> {
        machines_agree()
    }

    fn requests(node: NodeId) -> Vec<StoreRequest> {
        requests(node)
    }

    fn request(_: &Self::Parameters, _: usize, count: u64, random: &mut Random) -> StoreRequest {
        draw_request(count, random)
    }
}

impl ExhibitedMachine<HotStuff<Ordered>> for Compared {
    type Clients = StoreClients;
    type Parameters = Parameters<Rotation>;

    const CARD: Card = Card {
        source: "Schneider 1990; Yin, Malkhi, Reiter, Gueta, Abraham 2019",
        ..card("store-hotstuff", "the served store, replicated by HotStuff while a node lies")
    };
    const PINNED: Pinned = PINNED;
    const THEORY_SIZES: &'static [usize] = &[4, 7];

    fn theory(nodes: usize) -> Vec<Measure> {
        let honest = Lab::<StoreOver<HotStuff<Ordered>>>::new(nodes).with("crashes=true");
        let formulas = Delays::of_update(
            ("3 × (propose, vote)", 6.0),
            ("forward, 3 × (propose, vote), decide", 8.0),
        );
        costs::of_puts(&honest.into(), &formulas)
    }

    fn replica(
        own: &Self::Parameters,
        mutant: Option<<HotStuff<Ordered> as Protocol>::Mutant>,
        node: NodeId,
        nodes: usize,
    ) -> StoreOver<HotStuff<Ordered>> {
        let setup = Setup { tenure: own.1.0.1.tenure, ..setup(own, node, nodes) };
        replica(own, HotStuff::mutated(setup, mutant))
    }

    fn check_parameters(own: &Self::Parameters, nodes: usize) -> Result<(), String> {
        let ((adversary, _), ((limits, protocol), _)) = own;
        adversary.check(nodes).and(limits.check()).and(protocol.check())
    }

    fn model(own: &Self::Parameters, nodes: usize) -> SystemModel {
        adversary(own).model(nodes)
    }

    fn invariants() -> Vec<Invariant<StoreOver<HotStuff<Ordered>>>> {
        machines_agree()
    }

    fn requests(node: NodeId) -> Vec<StoreRequest> {
        requests(node)
    }

    fn request(_: &Self::Parameters, _: usize, count: u64, random: &mut Random) -> StoreRequest {
        draw_request(count, random)
    }
}

const fn card(name: &'static str, what: &'static str) -> Card {
    let (file, source) =
        ("platform/replica/src/replica/byzantine.rs", "Schneider 1990; Castro, Liskov 2002");
    Card { name, what, file, source, nodes: 4, sizes: (4, 7), ..Card::USUAL }
}

/// Returns the adversary. Clients ask every node, so a liar must answer its own truthfully, as a
/// node with a lie does. It lies unless the run is to have only crashes.
fn adversary<P>(((adversary, _), _): &Parameters<P>) -> Adversary {
    Adversary { lies: adversary.lies || !adversary.crashes, ..adversary.clone() }
}

fn setup<P>(own: &Parameters<P>, node: NodeId, nodes: usize) -> Setup<Ordered> {
    let limits = &own.1.0.0;
    limits.apply(&adversary(own), byzantine::setup(limits.keys(node, nodes)))
}

fn replica<P, A>(((_, trust), (_, store)): &Parameters<P>, order: Node<A>) -> StoreOver<Node<A>>
where
    A: Agreement<Command = Ordered>,
{
    let (keys, usual) = (order.setup().keys.clone(), byzantine::tolerance(&order));
    let liars = if trust.trusts_one { 0 } else { usual.liars };
    let tolerance = Tolerance { liars, horizon: LONG_TTL as u64 * 1000, ..usual };
    store.replica(keys.me(), keys.nodes(), &Default::default(), order).distrusting(tolerance)
}
