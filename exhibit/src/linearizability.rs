//! Checks whether the history of a run is linearizable, for clients that record it.

use std::time::Instant;

use histories::{Limits, Model, Recorder, Verdict, check};
use model::NodeId;
use monitors::Monitor;
use simulator::HistoryVerdict;

/// The default limit for the work of checking one history. A unit takes about 0.2 µs and stores one
/// configuration of at most 40 bytes, so a check takes at most two seconds and 400 MB. None of 600
/// histories of ABD took more than 4,096 units.
pub const MAX_WORK: u64 = 10_000_000;

/// Checks a history within a limit for the work. The limit does not depend on the speed of the
/// machine, so equal histories always have the same result.
pub fn check_history<M: Model>(
    model: &M,
    recorder: &Recorder<M::Input, M::Output>,
    max_work: u64,
) -> HistoryVerdict {
    match verdict(model, recorder, max_work) {
        Verdict::Holds { .. } => HistoryVerdict::Holds,
        Verdict::Violated { explanation, .. } => HistoryVerdict::Violated(format!(
            "The history is not linearizable. {}",
            explanation.join(" ")
        )),
        Verdict::Unknown { covered, .. } => HistoryVerdict::Undecided(covered),
    }
}

/// Does the same as [`check_history`], but returns the checker's own verdict.
pub fn verdict<M: Model>(
    model: &M,
    recorder: &Recorder<M::Input, M::Output>,
    max_work: u64,
) -> Verdict {
    let limits = Limits { time: None, work: Some(max_work), ..Limits::default() };
    check(model, &recorder.clone().finish(), &limits, Instant::now()).verdict
}

/// A monitor that accepts everything, for protocols whose clients check the whole history.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct NoMonitor;

impl<Request, Indication> Monitor<Request, Indication> for NoMonitor {
    fn indicated(&mut self, _: NodeId, _: &Indication) -> Result<(), String> {
        Ok(())
    }
}
