//! The roles, the requests and the bounds of the lab's commands.

use checker::{Bounds, Flushing};
use exhibit::theory::Measure;
use exhibit::{
    Card, Entry, Exhibit, Lab, Pinned, Standalone, exhibit, parameters, shortest, state_space,
};
use model::{Moment, NodeId, Random};
use simulator::timed::SECONDS;
use simulator::{Probes, Scale, SystemModel};

use super::client::Client;
use super::identity::{exports, names};
use super::interface::{Action, Fault, Request};
use super::monitor::CloseToOpen;
use super::storage::Storage;
use super::{CELL, FILES, GFS, Node, Role, SERVERS, locks};
use crate::{MAX_TRANSFER, Settings};

/// A gateway begins a rehearsal with one in this many of the requests that it could get.
const REHEARSAL_RARITY: u64 = 16;

/// Returns the exhibits of NFS.
#[inline(never)] // Otherwise every caller compiles them again.
pub fn entries() -> &'static [Entry] {
    const { &[exhibit::<Node>(), exhibit::<locks::Node>()] }
}

parameters! {
    /// The files and the guarantee, and the requests of an exploration.
    pub struct Usage {
        /// The number of cells of a file.
        cells: u8 = 1 => [3, 8, 8],
        /// The number of writes that a gateway answers before they are durable.
        unstable: usize = 32 => [1, 2],
        /// The bytes of a block that a gateway reads ahead.
        block: u32 = 2 * CELL => [CELL, 4 * CELL, MAX_TRANSFER],
        /// Whether a read of a file that is still open must be current too.
        linearizable: bool = false,
        /// The number of saves of the first client.
        saves: u8 = 1,
        /// The number of loads of the last client.
        loads: u8 = 1,
        /// The number of its reads of a file that is still open.
        rereads: u8 = 0,
        /// The number of directories that the first client makes.
        mkdirs: u8 = 0,
        /// A cap on the lost writes that a gateway remembers, and on the readers that it follows.
        max_entries: usize = usize::MAX => [1, 2],
    }
}

impl Exhibit for Node {
    type Family = Standalone<CloseToOpen>;
    type Parameters = Usage;

    const CARD: Card = Card {
        name: "nfs",
        what: "the served gateways on a model of GFS, between clients that cache files",
        file: "systems/nfs/core/src/lib.rs",
        source: "Sandberg et al. 1985; RFC 1813",
        nodes: 5,
        sizes: (3, 9),
        ..Card::USUAL
    };
    const AIMS_FAULTS: bool = true;
    const GROWING: &'static [&'static str] = &["saves", "loads", "mkdirs"];
    const PINNED: Pinned = Pinned {
        states: &[state_space!(nodes = 3, states = 10_778, depth = 29)],
        steps: &[shortest!(
            mutant = "no-reply-cache",
            nodes = 3,
            settings = "saves=0 loads=0 mkdirs=1",
            steps = 12
        )],
        runs: &[("*", 700)],
        sizes: &[3, 5],
        sound: 60,
        marks_from: 5,
        ..Pinned::USUAL
    };

    fn process(lab: &Lab<Self>, me: NodeId) -> Self {
        let (cells, unstable, mutant) = (lab.own.cells, lab.own.unstable, lab.mutant);
        let role = match client(lab.nodes, me) {
            _ if me == GFS => Role::Storage(Storage::new(cells, mutant).into()),
            None => {
                let (exports, [users, groups], block) = (exports(), names(), lab.own.block);
                let settings = Settings {
                    exports,
                    users,
                    groups,
                    max_unstable: unstable,
                    block,
                    gfs_nodes: super::SERVERS,
                    max_entries: lab.own.max_entries,
                    ..Settings::default()
                };
                Role::Stopped(settings.into(), mutant)
            }
            Some(index) => {
                let mut client = Client::default();
                client.mutant = mutant;
                client.cells = cells;
                client.gateways = gateways(lab.nodes);
                client.gateway = index % client.gateways;
                Role::Client(client.into())
            }
        };
        Node { me, role, journal: Vec::new() }
    }

    fn check_parameters(lab: &Lab<Self>) -> Result<(), String> {
        if lab.own.cells == 0 {
            Err("cells takes a number above 0".into())
        } else if lab.own.max_entries == 0 {
            Err("max_entries takes a number above 0".into())
        } else if !(1..=MAX_TRANSFER).contains(&lab.own.block) {
            Err(format!("block takes a number from 1 to {MAX_TRANSFER}"))
        } else {
            Ok(())
        }
    }

    /// Returns a second clock, so that the one of the router is monotonic, as in the program.
    fn time_of_day(_: &Lab<Self>, _: NodeId) -> Option<Moment> {
        Some(Moment::ZERO)
    }

    fn monitor(lab: &Lab<Self>) -> CloseToOpen {
        let mut monitor = CloseToOpen::default();
        monitor.is_linearizable = lab.own.linearizable;
        monitor
    }

    /// All nodes recover in the end, because `G` stands for a replicated service.
    fn model(lab: &Lab<Self>) -> SystemModel {
        SystemModel { core: lab.nodes, ..SystemModel::consensus(lab.nodes) }
    }

    fn requests(lab: &Lab<Self>, node: NodeId) -> Vec<Request> {
        let (is_first, is_last) =
            (client(lab.nodes, node) == Some(0), node.index() == lab.nodes - 1);
        let kinds = [
            (lab.own.saves, Action::Save(0), is_first),
            (lab.own.loads, Action::Load { file: 0, first: 0, count: lab.own.cells }, is_last),
            (lab.own.rereads, Action::Reread(0), is_last),
            (lab.own.mkdirs, Action::MakeDirectory, is_first),
        ];
        let all = kinds.into_iter().flat_map(|it| std::iter::repeat_n((it.1, it.2), it.0.into()));
        (1..)
            .zip(all)
            .filter(|(_, it)| it.1)
            .map(|(id, (action, _))| Request { id, action })
            .collect()
    }

    fn request(lab: &Lab<Self>, node: NodeId, count: u64, random: &mut Random) -> Option<Request> {
        if node == GFS {
            let fails = count < Probes::FIRST && random.chance(1, 16);
            return fails.then(|| Request { id: count + 1, action: Action::Fail(fault(random)) });
        }
        let Some(index) = client(lab.nodes, node) else {
            // A rehearsal has no mutants, so it would only delay the search for one.
            let rehearses = lab.mutant.is_none() && count.is_multiple_of(REHEARSAL_RARITY);
            return rehearses
                .then(|| Request { id: count + 1, action: Action::Rehearse(random.bits() >> 32) });
        };
        let own = u8::try_from(index).ok().filter(|index| *index < FILES);
        let (file, first) =
            (random.below(FILES.into()) as u8, random.below(lab.own.cells.into()) as u8);
        let action = match (random.below(18), own) {
            (0..4, Some(own)) => Action::Save(own),
            (4, Some(own)) => Action::Rename(own),
            (5, _) => Action::Reread(file),
            (6, _) => Action::Cycle,
            (12.., _) => Action::Work(random.bits() >> 32),
            _ => Action::Load { file, first, count: (lab.own.cells - first).min(3) },
        };
        // A cell that nobody has written holds 0.
        Some(Request { id: count + 1, action })
    }

    fn bounds(_: &Lab<Self>) -> Bounds {
        Bounds { crashes: 1, timeouts: Some(1), flushing: Flushing::Eager, ..Bounds::default() }
    }

    fn node_name(lab: &Lab<Self>, node: NodeId) -> Option<String> {
        Some(node_name(lab.nodes, node))
    }

    fn scale() -> Scale {
        Scale { faults: 20 * SECONDS, settle: 20 * SECONDS, operations: 600, ..Scale::default() }
    }

    const THEORY_SIZES: &'static [usize] = &[5];

    fn theory(nodes: usize) -> Vec<Measure> {
        super::costs::measures(nodes)
    }
}

fn fault(random: &mut Random) -> Fault {
    let server = random.below(SERVERS as u64) as usize;
    match random.below(8) {
        0 | 1 => Fault::Crash(server),
        2 | 3 => Fault::Stall(server),
        4 | 5 => Fault::Outage,
        6 => Fault::Full,
        _ => Fault::Stream,
    }
}

pub fn gateways(nodes: usize) -> u16 {
    (nodes as u16 - 1) / 2
}

/// Returns the number of a client, from 0.
pub fn client(nodes: usize, node: NodeId) -> Option<u16> {
    node.0.checked_sub(1 + gateways(nodes))
}

pub fn node_name(nodes: usize, node: NodeId) -> String {
    match client(nodes, node) {
        _ if node == GFS => "G".into(),
        None => format!("N{}", node.0),
        Some(index) => format!("C{}", index + 1),
    }
}
