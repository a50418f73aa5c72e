//! Ω, the eventual leader detector, over the failure detector ◇P (Cachin, Guerraoui and Rodrigues
//! 2011, algorithm 2.8, "monarchical eventual leader detection"; cited as `CGR`).
//!
//! Each node trusts the highest-ranked node that its failure detector does not suspect. `n0` ranks
//! highest, then `n1`, and so on. From some time on, the detectors of all correct nodes suspect
//! exactly the crashed nodes, so all trust the same correct node.
//!
//! Cost: no messages beyond those of the failure detector.
//!
//! Model: that of the detector below, [`IncreasingTimeout`]. No quorum.
//!
//! Left out: Ω for nodes that recover (algorithm 2.9).

#[cfg(feature = "lab")]
pub(crate) mod exhibit;

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use model::{Invariant, Mark, Never, NodeId, NodeSet, Out, Process, Protocol, named};
use protocols_detector::Suspicion;
use protocols_detector::increasing_timeout::{self, IncreasingTimeout, Timer};
use serde::{Deserialize, Serialize};

use super::Trust;

/// The leader detector at one node.
///
/// Invariant: after the start, `leader` is the first node that is not suspected. There is one,
/// because a node does not suspect itself.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Omega {
    mutant: Option<Mutant>,
    members: NodeSet,
    suspected: NodeSet,
    leader: Option<NodeId>,
    detector: IncreasingTimeout,
}

impl Process for Omega {
    type Request = Never;
    type Indication = Trust;
    type Message = <IncreasingTimeout as Process>::Message;
    type Timer = Timer;
    type Record = Never;

    fn start(&mut self, out: &mut Out<Self>) {
        self.with_detector(out, |detector, out| detector.start(out));
    }

    fn message(&mut self, from: NodeId, message: Self::Message, out: &mut Out<Self>) {
        self.with_detector(out, |detector, out| detector.message(from, message, out));
    }

    fn timer(&mut self, timer: Timer, out: &mut Out<Self>) {
        self.with_detector(out, |detector, out| detector.timer(timer, out));
    }
}

impl Omega {
    /// Returns a leader detector over this failure detector, which watches `n0` to `n(nodes-1)`.
    pub fn new(nodes: usize, detector: IncreasingTimeout, mutant: Option<Mutant>) -> Omega {
        let members = NodeSet::first(nodes);
        Omega { mutant, members, suspected: NodeSet::EMPTY, leader: None, detector }
    }

    /// Runs a handler of the failure detector, and handles its indications.
    fn with_detector(
        &mut self,
        out: &mut Out<Self>,
        run: impl FnOnce(&mut IncreasingTimeout, &mut Out<IncreasingTimeout>),
    ) {
        let lift = (|message| message, |timer| timer, |record| record);
        for suspicion in out.run_child(lift, |child| run(&mut self.detector, child)) {
            match suspicion {
                Suspicion::Suspect(node) => self.suspected.insert(node),
                Suspicion::Restore(_) if self.mutant == Some(Mutant::NeverForgive) => false,
                Suspicion::Restore(node) => self.suspected.remove(node),
            };
        }
        self.choose_leader(out);
    }

    /// Trusts the highest-ranked node that is not suspected (CGR algorithm 2.8).
    fn choose_leader(&mut self, out: &mut Out<Self>) {
        let is_trusted = |node: NodeId| {
            !self.suspected.contains(node) || self.mutant == Some(Mutant::TrustAnyway)
        };
        let leader = self.members.iter().find(|&node| is_trusted(node));
        if self.leader != leader {
            self.leader = leader;
            if let Some(leader) = leader {
                out.indicate(Trust(leader));
            }
        }
    }
}

impl Protocol for Omega {
    type Mutant = Mutant;

    const INVARIANTS: &'static [Invariant<Self>] = &[
        Invariant { name: "acknowledged heartbeats have arrived", holds: acknowledged_arrived },
        Invariant { name: "the first unsuspected node leads", holds: first_unsuspected_leads },
    ];

    const MARKS: &'static [Mark<Self>] = &[
        Mark {
            name: "another node than n0 leads",
            seen: |_, node| node.leader.is_some_and(|leader| leader != NodeId(0)),
        },
        Mark {
            name: "a mistake makes the period longer",
            seen: |_, node| node.detector.has_longer_period(),
        },
    ];

    fn is_periodic(message: &Self::Message) -> bool {
        IncreasingTimeout::is_periodic(message)
    }
}

/// The invariant of the layer below.
fn acknowledged_arrived(nodes: &[&Omega]) -> Result<(), String> {
    let detectors: Vec<_> = nodes.iter().map(|node| &node.detector).collect();
    increasing_timeout::acknowledged_arrived(&detectors)
}

/// Every node that has started trusts the first node that its failure detector does not suspect.
fn first_unsuspected_leads(nodes: &[&Omega]) -> Result<(), String> {
    for node in nodes {
        let Some(leader) = node.leader else { continue };
        let suspected = node.detector.suspected();
        let first = node.members.iter().find(|&member| !suspected.contains(member));
        if first != Some(leader) {
            return Err(format!("A node trusts {leader}, but its detector suspects {suspected}."));
        }
    }
    Ok(())
}

named! {
    /// A deliberate bug. Each variant breaks one rule of the protocol.
    pub enum Mutant {
        /// A node that has been suspected once is never trusted again.
        NeverForgive,
        /// The highest-ranked node is trusted, even if it is suspected.
        TrustAnyway,
    }
}
