//! Percolator in the lab: the tasks of the client library, on the reference model of Bigtable.

mod application;
mod backup;
mod bigtable;
mod checks;
mod client;
mod copier;
mod costs;
mod interface;
mod interpreter;
mod monitor;
mod node;
mod operator;
mod retirement;
mod script;
mod snapshots;

use checker::{Bounds, Flushing};
use exhibit::theory::Measure;
use exhibit::{
    Card, Entry, Exhibit, Lab, Pinned, Standalone, exhibit, parameters, shortest, state_space,
};
use model::{NodeId, Random, named};
use simulator::{Probes, Scale, SystemModel};

use crate::tables::Creation;
pub use bigtable::Bigtable;
use bigtable::{COPIES, LISTS, SOURCES};
use client::Client;
use interface::Access::{Append, Read};
use interface::Request;
use monitor::History;
use node::{BIGTABLE, Node};
use operator::{Command, Operator};
use snapshots::Snapshots;

/// The rounds of probes in which the operator still acts. The later ones let the workers catch up.
const OPERATED_ROUNDS: u64 = 10;

/// Returns the exhibits of Percolator.
#[inline(never)] // Otherwise every caller compiles them again.
pub fn entries() -> &'static [Entry] {
    const { &[exhibit::<Node>()] }
}

named! {
    /// The requests of an exploration or a story. n1 makes the first, and n2 the others.
    pub enum Scenario {
        /// A transaction writes two lists, and another one reads them.
        Reader,
        /// Two transactions write one list.
        Conflict,
        /// Each of two transactions writes the list that the other one reads.
        Skew,
        /// A transaction writes two lists, another one writes its primary, and a collection runs.
        Collection,
    }
}

exhibit::words!(Scenario);

parameters! {
    /// The settings of the clients.
    pub struct Settings {
        /// The milliseconds for which a lock lives. With 0, any client may roll it back at once.
        ttl: u64 = 0 => [20, 700, 700, 2_000],
        /// How often a client repeats a request before it takes the outcome for unknown.
        resends: u8 = 1 => [0, 0, 4],
        /// Whether each append deletes its list's row, and writes another one.
        moves: bool = false => [true],
        /// Whether the tables of some primaries are deleted in the middle of their commits.
        deletes: bool = false => [true],
        /// Whether each client runs a worker, whose observer copies the lists.
        observed: bool = false => [true],
        /// Whether workers copy another table, which an operator replaces. The operator also
        /// removes their observer.
        operated: bool = false => [true],
        /// The milliseconds for which a worker has a notification to itself.
        lease: u64 = 0 => [400],
        /// The rows after which Bigtable ends a page.
        page: usize = 1_000 => [1, 2, 50],
        /// How far the cells of a restored table are ahead of the oracle. With 0, none is restored.
        restored: u64 = 0 => [0, 3, 40],
        /// The requests of explorations and stories.
        scenario: Scenario = Scenario::Reader,
        /// A cap on the notifications and on the collected columns of one request.
        max_batch: usize = usize::MAX => [1, 2],
    }
}

impl Exhibit for Node {
    type Family = Standalone<(History, Snapshots)>;
    type Parameters = Settings;

    const CARD: Card = Card {
        name: "percolator",
        what: "transactions with snapshot isolation, and observers, by clients of Bigtable",
        file: "systems/percolator/core/src/commit/mod.rs",
        source: "Peng, Dabek 2010",
        sizes: (2, 9),
        ..Card::USUAL
    };
    const PINNED: Pinned = Pinned {
        states: &[
            state_space!(nodes = 3, settings = "timeouts=0", states = 4_430),
            state_space!(nodes = 3, settings = "timeouts=0 scenario=conflict", states = 11_424),
        ],
        steps: &[shortest!(
            mutant = "trusts-expiry",
            nodes = 3,
            settings = "timeouts=0",
            steps = 32
        )],
        runs: &[
            ("keeps-timestamps", 20),
            ("commits-in-the-past", 50),
            ("ignores-locks", 50),
            ("ignores-newer-writes", 10),
            ("commits-without-lock", 10),
            ("trusts-expiry", 0),
            ("forgets-rollback", 1_500),
            ("unknown-is-failure", 200),
            ("collects-past-locks", 250),
            ("collects-silently", 150),
            ("clears-new-notifications", 250),
            ("skips-acknowledgement", 50),
        ],
        sizes: &[4],
        sound: 45,
        ..Pinned::USUAL
    };

    fn process(lab: &Lab<Self>, node: NodeId) -> Self {
        if node != BIGTABLE {
            return Node::Client(Box::new(Client::new(node, &lab.own, lab.mutant)));
        }
        let mut bigtable = Bigtable::default();
        let tables: &[&str] =
            if lab.own.operated { &[LISTS, COPIES, SOURCES] } else { &[LISTS, COPIES] };
        let creation = Creation::new(tables).and_then(|task| bigtable.run(task));
        creation.expect("An empty Bigtable takes the tables.");
        if lab.own.restored > 0 {
            bigtable.restore(COPIES, &backup::source(lab.own.restored));
        }
        bigtable.page_rows = Some(lab.own.page);
        Node::Bigtable(Box::new(bigtable), Box::new(Operator::new(lab.own.operated)))
    }

    fn check_parameters(lab: &Lab<Self>) -> Result<(), String> {
        if lab.own.max_batch == 0 {
            return Err("max_batch takes a number above 0".into());
        }
        Ok(())
    }

    /// Bigtable must return in the end, because it stands for a replicated service.
    fn model(lab: &Lab<Self>) -> SystemModel {
        SystemModel { core: lab.nodes, ..SystemModel::consensus(lab.nodes) }
    }

    fn requests(lab: &Lab<Self>, node: NodeId) -> Vec<Request> {
        let both = Request::Run(1, vec![Append('a'), Append('b')]);
        match (lab.own.scenario, node.0) {
            (Scenario::Skew, 1) => vec![Request::Run(1, vec![Read('b'), Append('a')])],
            (_, 1) => vec![both],
            (Scenario::Reader, 2) => vec![Request::Run(2, vec![Read('b'), Read('a')])],
            (Scenario::Conflict, 2) => vec![Request::Run(2, vec![Append('b')])],
            (Scenario::Skew, 2) => vec![Request::Run(2, vec![Read('a'), Append('b')])],
            (Scenario::Collection, 2) => {
                vec![Request::Run(2, vec![Append('a')]), Request::Collect(3)]
            }
            _ => Vec::new(),
        }
    }

    fn request(lab: &Lab<Self>, node: NodeId, count: u64, random: &mut Random) -> Option<Request> {
        if node == BIGTABLE {
            if !lab.own.operated {
                return None;
            }
            let is_late = count >= Probes::FIRST + OPERATED_ROUNDS * lab.nodes as u64;
            let command = if is_late { Command::Resume } else { Command::draw(random) };
            return Some(Request::Operate(count, command));
        }
        if random.chance(1, 7) {
            return Some(Request::Collect(count));
        }
        if lab.own.operated && random.chance(2, 3) {
            let key = ['a', 'b', 'c'][random.below(3) as usize];
            return Some(Request::Edit(count, key, random.chance(1, 3)));
        }
        if random.chance(2, 3) {
            return Some(Request::Script(count, script::draw(random)));
        }
        let mut keys = ['a', 'b', 'c'];
        keys.rotate_left(random.below(3) as usize);
        let keys = &keys[..1 + random.below(3) as usize];
        let access = |&key: &char| if random.chance(2, 3) { Append(key) } else { Read(key) };
        Some(Request::Run(count, keys.iter().map(access).collect()))
    }

    fn bounds(_: &Lab<Self>) -> Bounds {
        Bounds { flushing: Flushing::Eager, timeouts: Some(1), ..Bounds::default() }
    }

    fn quick() -> (Lab<Self>, Bounds) {
        let lab = Lab::new(Self::CARD.nodes);
        (lab.clone(), Bounds { timeouts: Some(0), ..Self::bounds(&lab) })
    }

    fn node_name(_: &Lab<Self>, node: NodeId) -> Option<String> {
        Some(if node == BIGTABLE { "Bigtable" } else { "client" }.into())
    }

    fn scale() -> Scale {
        Scale { faults: 3_000_000_000, operations: 80, ..Scale::default() }
    }

    /// Further clients do not change the cost of a transaction.
    const THEORY_SIZES: &'static [usize] = &[2];

    fn theory(nodes: usize) -> Vec<Measure> {
        costs::measures(nodes)
    }
}
