//! The corpus of a guided campaign: plans whose runs have reached new situations. Half of the runs
//! vary one of these plans, as a coverage-guided fuzzer varies its inputs.
//!
//! `--guided` is not the default, because its gain is smaller than the variation between campaigns.
//! Only `--replay` reproduces its failures, and it has no shards.

use std::collections::BTreeMap;
use std::sync::Arc;

use model::Random;

use crate::plan::Plan;
use crate::run::{Options, draw, failures, sized};
use crate::schedule::{ScheduledFault, log_uniform};
use crate::timed::{Fault, MICROS, SECONDS};
use crate::{AnySubject, Failures};

/// The number of runs that use the same corpus. They do not depend on each other, so threads can
/// share them, and the results are the same for any number of threads.
pub(crate) const GENERATION: u64 = 32;

/// A run draws this many situations, and varies the plan of the rarest one.
const CANDIDATES: usize = 8;

/// The maximum number of changes to a plan.
const MAX_CHANGES: u64 = 8;

/// For each situation, the number of runs that have reached it, and the plan of the first one.
#[derive(Clone, Default)]
pub(crate) struct Corpus(BTreeMap<u64, (u64, Arc<Plan>)>);

impl Corpus {
    /// Counts the situations of a run, and keeps its plan if one of them is new.
    pub(crate) fn add(&mut self, plan: &Arc<Plan>, coverage: &[u64]) {
        for &situation in coverage {
            self.0.entry(situation).or_insert_with(|| (0, Arc::clone(plan))).0 += 1;
        }
    }

    /// Returns the plan of a run, and the subject with the plan's number of nodes. With an empty
    /// corpus, it is the plan that the seed draws.
    pub(crate) fn plan(
        &self,
        subject: &AnySubject,
        seed: u64,
        options: &Options,
    ) -> (AnySubject, Plan) {
        let mut random = Random::child(seed, "corpus");
        let Some(mut plan) = self.choose(&mut random).cloned() else {
            let subject = sized(subject, seed, options);
            let plan = draw(&subject, seed, options);
            return (subject, plan);
        };
        // The plan keeps its seed, so its run stays the same up to the first change.
        let subject = sized(subject, plan.seed, options);
        let failures = failures(&subject.with_parameters(&plan.parameters), options);
        for _ in 0..=random.below(MAX_CHANGES) {
            change(&mut plan, &failures, &mut random);
        }
        plan.faults.sort_by_key(|scheduled| scheduled.at);
        plan.operations.sort_by_key(|operation| operation.at);
        (subject, plan)
    }

    /// Chooses the plan of a rare situation, in half of the cases.
    fn choose(&self, random: &mut Random) -> Option<&Plan> {
        if self.0.is_empty() || random.chance(1, 2) {
            return None;
        }
        let candidate = |_| self.0.values().nth(random.below(self.0.len() as u64) as usize);
        let rarest = (0..CANDIDATES).filter_map(candidate).min_by_key(|(runs, _)| *runs);
        rarest.map(|(_, plan)| &**plan)
    }
}

/// Removes a fault, or repeats a fault or moves an operation to a time near another fault. The
/// plan stays within the system model.
fn change(plan: &mut Plan, failures: &Failures, random: &mut Random) {
    let mut index = |length: usize| random.below(length.max(1) as u64) as usize;
    let (fault, other) = (index(plan.faults.len()), index(plan.faults.len()));
    let operation = index(plan.operations.len());
    let near = plan.faults.get(other).map_or_else(|| random.below(plan.heal), |other| other.at);
    let distance = log_uniform(random, 10 * MICROS, SECONDS);
    let at = if random.chance(1, 2) { near + distance } else { near.saturating_sub(distance) };
    let at = at.min(plan.heal - 1);
    let may_repeat = |fault: &Fault| match fault {
        Fault::Crash { .. } => failures.recovery && failures.crashes >= plan.nodes,
        Fault::Pause { span, .. } => at + span <= plan.heal,
        Fault::Partition { .. }
        | Fault::Block { .. }
        | Fault::Hold { .. }
        | Fault::StallDisk { .. } => true,
        _ => false,
    };
    match (random.below(4), plan.faults.get(fault)) {
        (0, Some(_)) => _ = plan.faults.remove(fault),
        (1 | 2, Some(chosen)) if may_repeat(&chosen.fault) => {
            plan.faults.push(ScheduledFault { at, ..chosen.clone() });
        }
        _ => {
            if let Some(operation) = plan.operations.get_mut(operation) {
                operation.at = at;
            }
        }
    }
}
