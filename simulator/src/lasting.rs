//! Faults that outlast the healing. They leave a machine or a link half broken, so no crash and no
//! timeout moves the work away from it. The nodes must make progress all the same, as in
//! the liveness mode of TigerBeetle's simulator.
//!
//! Such a fault begins when all others heal, and strikes the leader if there is one.

use std::fmt::{self, Display};
use std::str::FromStr;

use model::{NodeId, NodeSet, Random};

use crate::Failures;
use crate::plan::Plan;
use crate::timed::{Fault, MILLIS};

/// The extra time of each sync of a slow disk, in nanoseconds.
pub(crate) const SLOW_SYNC: u64 = 300 * MILLIS;

/// The extra time of each wake-up of a slow processor, in nanoseconds.
pub(crate) const SLOW_WAKE: u64 = 100 * MILLIS;

/// A fault that never heals.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum LastingFault {
    /// Two nodes do not reach each other, and both reach all others.
    CutLink,
    /// One node does not hear another, which still hears it.
    DeafLink,
    SlowDisk,
    SlowProcessor,
}

/// The nodes that a lasting fault strikes.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Victims {
    pub main: NodeId,
    /// The other end of a link. It equals `main` if there is only one node.
    pub other: NodeId,
}

impl LastingFault {
    const ALL: [LastingFault; 4] = [
        LastingFault::CutLink,
        LastingFault::DeafLink,
        LastingFault::SlowDisk,
        LastingFault::SlowProcessor,
    ];

    fn name(self) -> &'static str {
        match self {
            LastingFault::CutLink => "cut-link",
            LastingFault::DeafLink => "deaf-link",
            LastingFault::SlowDisk => "slow-disk",
            LastingFault::SlowProcessor => "slow-processor",
        }
    }

    /// Changes a plan so that this is the only fault in the end: all nodes that can restart do, and
    /// clients go on.
    pub(crate) fn prepare(failures: &Failures, plan: &mut Plan) {
        plan.quiet = false;
        plan.faults.retain(|scheduled| match scheduled.fault {
            Fault::Crash { .. } => failures.recovery,
            Fault::DamageLog { .. } | Fault::LoseFrames { .. } => false,
            _ => true,
        });
        if !failures.omission {
            let correct = NodeId::first(plan.nodes).filter(|it| !plan.byzantine.contains(*it));
            plan.core = correct.collect();
        }
    }

    /// Returns the sets of nodes of which at least one must make progress. A system is free to
    /// choose the end of a link that it does without. A slow node must make progress too.
    pub(crate) fn cores(self, core: NodeSet, victims: Victims) -> Vec<NodeSet> {
        let without = |victim| core.iter().filter(|node| *node != victim).collect();
        match self {
            LastingFault::CutLink | LastingFault::DeafLink => {
                vec![without(victims.other), without(victims.main)]
            }
            LastingFault::SlowDisk | LastingFault::SlowProcessor => vec![core],
        }
    }
}

impl Victims {
    pub(crate) fn draw(plan: &Plan, leader: Option<NodeId>) -> Victims {
        let mut random = Random::child(plan.seed, "lasting fault");
        let nodes = plan.nodes as u64;
        let main = leader.unwrap_or_else(|| NodeId(random.below(nodes) as u16));
        let distance = 1 + random.below((nodes - 1).max(1));
        Victims { main, other: NodeId(((u64::from(main.0) + distance) % nodes) as u16) }
    }
}

impl FromStr for LastingFault {
    type Err = String;

    fn from_str(text: &str) -> Result<LastingFault, String> {
        LastingFault::ALL.into_iter().find(|fault| fault.name() == text).ok_or_else(|| {
            let names = LastingFault::ALL.map(LastingFault::name).join(", ");
            format!("takes one of {names}, not {text:?}")
        })
    }
}

impl Display for LastingFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}
