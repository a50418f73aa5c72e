//! Bayou in the lab: replicas of the paper's meeting-room scheduler.

mod checks;
mod clients;
mod costs;
mod history;
mod interface;
mod memory;
mod monitor;
mod rehearsal;
mod server;
mod site;
mod successions;
mod transfer;
mod traveller;

use checker::{Bounds, Flushing};
use exhibit::theory::Measure;
use exhibit::{Card, Entry, Exhibit, Family, Lab, Pinned, exhibit, parameters, state_space};
use model::{NodeId, Random};
use simulator::{Scale, SystemModel};

use crate::storage::View;
use interface::{Client, Request};
use server::Server;

/// Returns the exhibits of Bayou.
#[inline(never)] // Otherwise every caller compiles them again.
pub fn entries() -> &'static [Entry] {
    const { &[exhibit::<Server>()] }
}

parameters! {
    /// The settings of the replicas.
    pub struct Tuning {
        /// The number of items in a batch. With few, crashes fall inside a synchronisation.
        batch: usize = 8 => [1, 2],
        /// Whether a crash may take each database back to an earlier state, as a power cut does.
        lazy_databases: bool = false => [true],
        /// Whether explorations and stories also read, truncate and retire.
        all_requests: bool = false,
    }
}

/// The family of replicas that order their writes tentatively.
pub struct Scheduler;

impl Family<Server> for Scheduler {
    const NAME: &'static str = "eventual";

    type Parameters = ();
    type Monitor = monitor::Guarantees;
    type Workload = clients::SessionClients;

    fn monitor(_: &Lab<Server>) -> monitor::Guarantees {
        monitor::Guarantees::default()
    }

    fn requests(lab: &Lab<Server>, node: NodeId) -> Vec<Request> {
        let mut requests = match node.0 {
            0 => vec![Request::Truncate(0)],
            meeting => vec![Request::Reserve(meeting.into(), None)],
        };
        if lab.own.all_requests {
            requests.extend([View::Tentative, View::Committed].map(|it| Request::Read(it, None)));
            requests.extend((node.0 > 0).then_some(Request::Retire));
        }
        requests
    }

    fn request(_: &Lab<Server>, _: NodeId, count: u64, random: &mut Random) -> Option<Request> {
        if random.chance(1, 50) {
            return Some(Request::Rehearse(random.below(1 << 32)));
        }
        let client = Some(Client::draw(random));
        Some(match random.below(20) {
            0 => Request::Retire,
            1..=3 => Request::Truncate(random.below(3)),
            4..=5 => Request::Read(View::Committed, client),
            6..=12 => Request::Read(View::Tentative, client),
            _ => Request::Reserve(count, client),
        })
    }
}

impl Exhibit for Server {
    type Family = Scheduler;
    type Parameters = Tuning;

    const CARD: Card = Card {
        name: "bayou",
        what: "replicas that accept writes offline, and undo and redo them until they converge",
        file: "systems/bayou/core/src/replica.rs",
        source: "Terry, Theimer, Petersen, Demers, Spreitzer, Hauser 1995",
        sizes: (2, 9),
        ..Card::USUAL
    };
    const NEEDS: &'static [&'static str] = &["disk"];
    const PINNED: Pinned = Pinned {
        states: &[state_space!(nodes = 3, settings = "quick", states = 54_837, depth = 19)],
        runs: &[("*", 150)],
        sizes: &[2, 3, 5],
        sound: 25,
        needs: 150,
        ..Pinned::USUAL
    };

    fn process(lab: &Lab<Self>, node: NodeId) -> Self {
        Server::founder(node, lab.nodes, lab.own.batch, lab.own.lazy_databases, lab.mutant)
    }

    fn check_parameters(lab: &Lab<Self>) -> Result<(), String> {
        if lab.own.batch == 0 { Err("batch takes a number above 0".into()) } else { Ok(()) }
    }

    /// Any node accepts writes alone, but all must meet in the end to converge.
    fn model(lab: &Lab<Self>) -> SystemModel {
        SystemModel { core: lab.nodes, ..SystemModel::consensus(lab.nodes) }
    }

    fn bounds(_: &Lab<Self>) -> Bounds {
        Bounds { flushing: Flushing::Eager, timeouts: Some(3), ..Bounds::default() }
    }

    fn scale() -> Scale {
        Scale { operations: 100, ..Scale::default() }
    }

    const THEORY_SIZES: &'static [usize] = &[2, 3, 5];

    fn theory(nodes: usize) -> Vec<Measure> {
        costs::measures(nodes)
    }
}
