//! Saved failures of the first release. Its invariants had other names, and its simulator drew
//! other delays from a seed.

use exhibit::{Runs, Settings};
use simulator::{Failure, Plan, Violation};

use crate::lab::json::Json;

/// How many seeds are tried. A shrunk plan takes a millisecond or so.
const SEEDS: u64 = 200;

/// Returns whether the first release saved this failure.
pub fn is_former_failure(json: &Json) -> bool {
    json.get("judge_every").is_some() && json.get("check_every").is_none()
}

/// Returns the plan with the first seed, from its own on, with which it shows a violation of the
/// saved class, and that violation.
pub fn reproduce(runs: &Runs, settings: &Settings, saved: &Failure) -> Option<(Plan, Violation)> {
    let class = |violation: &Violation| match violation {
        Violation::Safety(_) | Violation::Invariant(..) => "safety",
        Violation::Liveness(_) => "liveness",
        Violation::Panic(_) => "panic",
    };
    (0..SEEDS).find_map(|attempt| {
        let plan = Plan { seed: saved.plan.seed.wrapping_add(attempt), ..saved.plan.clone() };
        let found = runs.replay(settings, &plan, saved.check_every, 0).ok()?.violation?;
        (class(&found) == class(&saved.violation)).then_some((plan, found))
    })
}
