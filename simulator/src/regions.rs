//! Regions: groups of nodes that are far from each other, and that fail together.

use std::fmt::{self, Display};
use std::str::FromStr;

use model::{NodeId, NodeSet, Random};

use crate::plan::Plan;
use crate::schedule::{ScheduledFault, log_uniform};
use crate::timed::{CrashPoint, Fault, MILLIS};
use crate::{Failures, Scale};

const MAX_REGIONS: usize = 8;

/// The shortest loss of a region, in nanoseconds.
const SHORTEST_LOSS: u64 = 100 * MILLIS;

/// Regions on a line, each at its distance from the line's start in milliseconds. They are written
/// like `0/15/50`. The nodes are dealt out to them in turn, so n0 is in the first.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Regions {
    count: usize,
    places: [u16; MAX_REGIONS],
}

impl Regions {
    /// Returns the number of a node's region, from 0.
    pub fn of(self, node: NodeId) -> usize {
        node.index() % self.count
    }

    /// Returns those of the first `nodes` nodes that are in a region.
    pub fn members(self, region: usize, nodes: usize) -> NodeSet {
        NodeId::first(nodes).filter(|node| self.of(*node) == region).collect()
    }

    /// Returns the nanoseconds that a packet needs from the region of one node to that of another.
    pub fn delay(self, from: NodeId, to: NodeId) -> u64 {
        let millis = self.places[self.of(from)].abs_diff(self.places[self.of(to)]);
        u64::from(millis) * MILLIS
    }

    /// Lets a plan lose one region for a while, if the failures allow that. All its nodes crash, or
    /// they are cut off from the others.
    pub(crate) fn add_loss(self, failures: &Failures, scale: &Scale, plan: &mut Plan) {
        let mut random = Random::child(plan.seed, "lost region");
        let lost = self.members(random.below(self.count as u64) as usize, plan.nodes);
        let at = random.below(scale.faults);
        let span = log_uniform(&mut random, SHORTEST_LOSS, scale.faults.max(SHORTEST_LOSS));
        // The plan's other crashes must not exceed the model together with these.
        let may_crash = failures.recovery && failures.crashes >= plan.nodes;
        let mut faults = Vec::new();
        if may_crash && (!failures.loss || random.chance(1, 2)) {
            for node in lost.iter() {
                let keep = random.bits() as u8;
                let point = CrashPoint::Now;
                faults.push(Fault::Crash { node, down: span, point, keep, compacted: false });
            }
        } else if failures.loss {
            let others = NodeId::first(plan.nodes).filter(|node| !lost.contains(*node)).collect();
            faults.push(Fault::Partition { from: lost, to: others, both: true, span });
        }
        for fault in faults {
            plan.faults.push(ScheduledFault { at, fault, at_leader: false });
        }
        plan.faults.sort_by_key(|scheduled| scheduled.at);
    }
}

impl FromStr for Regions {
    type Err = String;

    fn from_str(text: &str) -> Result<Regions, String> {
        let given: Result<Vec<u16>, _> = text.split('/').map(str::parse).collect();
        match given {
            Ok(given) if (2..=MAX_REGIONS).contains(&given.len()) => {
                let mut places = [0; MAX_REGIONS];
                places[..given.len()].copy_from_slice(&given);
                Ok(Regions { count: given.len(), places })
            }
            _ => Err(format!(
                "takes the places of 2 to {MAX_REGIONS} regions on a line, in milliseconds, such \
                 as 0/15/50, not {text:?}"
            )),
        }
    }
}

impl Display for Regions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let places: Vec<String> = self.places[..self.count].iter().map(u16::to_string).collect();
        f.write_str(&places.join("/"))
    }
}
