//! The roles and the requests of the exhibit of locks.

use exhibit::theory::Measure;
use exhibit::{Card, Exhibit, Lab, Pinned, Standalone, parameters};
use gfs_names::inodes::sharing::{Lock, Span};
use model::{Moment, NodeId, Random};
use simulator::timed::SECONDS;
use simulator::{Scale, SystemModel};

use super::client::Client;
use super::interface::{Request, Style};
use super::monitor::Exclusion;
use super::servers::{Host, Master};
use super::{Node, Role};
use crate::lab::GFS;
use crate::lab::exhibit::{client, gateways, node_name};

parameters! {
    /// The limits of the gateways.
    pub struct Limits {
        /// A cap on the sessions, stateids and held calls that a gateway remembers.
        max_entries: usize = usize::MAX => [1, 2],
    }
}

impl Exhibit for Node {
    type Family = Standalone<Exclusion>;
    type Parameters = Limits;

    const CARD: Card = Card {
        name: "nfs-locks",
        what: "the leases and byte-range locks that the served gateways keep in GFS",
        file: "systems/gfs/names/src/inodes/sharing/mod.rs",
        source: "RFC 8881; Gray, Cheriton 1989",
        nodes: 6,
        sizes: (4, 9),
        ..Card::USUAL
    };
    const EXPLORED: bool = false;
    const AIMS_FAULTS: bool = true;
    const PINNED: Pinned =
        Pinned { runs: &[("*", 200)], sizes: &[4, 6], sound: 10, marks_from: 6, ..Pinned::USUAL };

    fn process(lab: &Lab<Self>, me: NodeId) -> Self {
        let gateways = gateways(lab.nodes);
        let role = match client(lab.nodes, me) {
            _ if me == GFS => Role::Master(Master::new(lab.mutant).into()),
            None => Role::Gateway(Host::new(0, lab.own.max_entries).into()),
            Some(index) => Role::Client(Client::new(gateways, index, lab.mutant).into()),
        };
        Node { me, role, journal: Vec::new() }
    }

    fn check_parameters(lab: &Lab<Self>) -> Result<(), String> {
        if lab.own.max_entries == 0 {
            return Err("max_entries takes a number above 0".into());
        }
        Ok(())
    }

    /// Returns a second clock, so that the one of leases is monotonic, as in the programs.
    fn time_of_day(_: &Lab<Self>, _: NodeId) -> Option<Moment> {
        Some(Moment::ZERO)
    }

    /// All nodes recover in the end, because `G` stands for a replicated service.
    fn model(lab: &Lab<Self>) -> SystemModel {
        SystemModel { core: lab.nodes, ..SystemModel::consensus(lab.nodes) }
    }

    fn request(lab: &Lab<Self>, node: NodeId, count: u64, random: &mut Random) -> Option<Request> {
        client(lab.nodes, node)?;
        let first = random.below(2);
        let span = Span { first, last: first.max(random.below(2)) };
        let style = match random.below(16) {
            0 => Style::Dying,
            1..6 => Style::Monitored,
            6..10 => Style::Reading,
            _ => Style::Leased,
        };
        let lock = Lock { span, is_exclusive: random.chance(3, 4) };
        Some(Request { id: count + 1, lock, style })
    }

    fn node_name(lab: &Lab<Self>, node: NodeId) -> Option<String> {
        Some(node_name(lab.nodes, node))
    }

    fn scale() -> Scale {
        Scale { faults: 20 * SECONDS, settle: 20 * SECONDS, operations: 300, ..Scale::default() }
    }

    const THEORY_SIZES: &'static [usize] = &[6];

    fn theory(nodes: usize) -> Vec<Measure> {
        super::costs::measures(nodes)
    }
}
