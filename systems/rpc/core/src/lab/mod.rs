//! Calls in the lab: n0 is a server, and the other nodes are its clients.

mod costs;
mod monitor;
mod node;

use checker::{Bounds, Flushing};
use exhibit::theory::Measure;
use exhibit::{Card, ClosedLoop, Entry, Exhibit, Family, Lab, Pinned, parameters, state_space};
use model::{Named, NodeId, Random};
pub use monitor::{Call, Executions, Outcome};
pub use node::{Message, Node, Timer};
use simulator::{Faults, Links, SystemModel};

use crate::client::Semantics;

/// The exhibit of calls. The program adds that of the binder.
pub const CALLS: Entry = exhibit::exhibit::<Node>();

parameters! {
    /// The semantics, and the bounds of the server's memory.
    pub struct Settings {
        /// How often a call may be executed.
        semantics: Semantics = Semantics::AtMostOnce
            => [Semantics::AtMostOnce, Semantics::AtLeastOnce, Semantics::Maybe],
        /// The number of sessions that the server keeps.
        sessions: usize = 1 => [2, 8],
        /// The number of replies that the server keeps.
        replies: usize = 8 => [0, 1],
        /// The number of calls of each client in an exploration.
        calls: u64 = 2,
        /// Whether the last of them runs until it is an orphan.
        endless: bool = false,
    }
}

impl exhibit::Setting for Semantics {
    fn words() -> Option<String> {
        Some(Vec::from_iter(Semantics::ALL.iter().map(Semantics::show)).join(", "))
    }

    fn show(&self) -> String {
        self.to_string()
    }

    fn read(text: &str) -> Result<Semantics, String> {
        let wrong = || format!("takes maybe, at-least-once or at-most-once, not {text:?}");
        Semantics::from_name(text).ok_or_else(wrong)
    }
}

/// The family of remote calls.
pub struct Calls;

impl Family<Node> for Calls {
    const NAME: &'static str = "rpc";

    type Parameters = ();
    type Monitor = Executions;
    type Workload = ClosedLoop;

    fn monitor(lab: &Lab<Node>) -> Executions {
        Executions::new(lab.own.semantics == Semantics::AtMostOnce)
    }

    fn requests(lab: &Lab<Node>, node: NodeId) -> Vec<Call> {
        let Settings { calls, endless, .. } = lab.own;
        let Some(client) = u64::from(node.0).checked_sub(1) else { return Vec::new() };
        let call = |it| Call { number: client * calls + it, is_endless: endless && it == calls };
        (1..=calls).map(call).collect()
    }

    fn request(_: &Lab<Node>, node: NodeId, count: u64, random: &mut Random) -> Option<Call> {
        let number = 10 * count + u64::from(node.0);
        (node != node::SERVER).then(|| Call { number, is_endless: random.chance(1, 4) })
    }
}

impl Exhibit for Node {
    type Family = Calls;
    type Parameters = Settings;

    const CARD: Card = Card {
        name: "rpc",
        what: "remote calls that execute at most once, with a bounded cache and restarts",
        file: "systems/rpc/core/src/server/mod.rs",
        source: "Birrell and Nelson 1984",
        nodes: 2,
        sizes: (2, 9),
        ..Card::USUAL
    };
    const PINNED: Pinned = Pinned {
        states: &[state_space!(nodes = 2, settings = "quick", states = 1_327, depth = 15)],
        runs: &[("*", 400)],
        sizes: &[2, 3, 5],
        sound: 30,
        marks_from: 2,
        ..Pinned::USUAL
    };

    fn process(lab: &Lab<Node>, node: NodeId) -> Node {
        Node::new(node, &lab.own, lab.mutant)
    }

    fn check_parameters(lab: &Lab<Node>) -> Result<(), String> {
        match lab.own {
            Settings { sessions: 0, .. } => Err("sessions must be at least 1".into()),
            Settings { calls: 0 | 10.., .. } => Err("calls must be from 1 to 9".into()),
            _ => Ok(()),
        }
    }

    fn model(lab: &Lab<Node>) -> SystemModel {
        SystemModel {
            links: Links::FairLoss,
            faults: Faults::CrashRecovery,
            most: lab.nodes,
            core: lab.nodes,
            ..SystemModel::consensus(lab.nodes)
        }
    }

    fn node_name(_: &Lab<Node>, node: NodeId) -> Option<String> {
        Some(if node == node::SERVER { "server" } else { "client" }.into())
    }

    fn bounds(_: &Lab<Node>) -> Bounds {
        let (timeouts, flushing) = (Some(2), Flushing::Eager);
        Bounds { crashes: 1, recovery: true, timeouts, flushing, ..Bounds::default() }
    }

    fn quick() -> (Lab<Node>, Bounds) {
        let lab = Lab::new(2).with("calls=1");
        let bounds = Self::bounds(&lab);
        (lab, bounds)
    }

    const THEORY_SIZES: &'static [usize] = &[2];

    fn theory(nodes: usize) -> Vec<Measure> {
        costs::measures(nodes)
    }
}
