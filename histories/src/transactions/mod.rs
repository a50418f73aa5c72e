//! Checks the isolation of recorded transactions, in the manner of Elle (Kingsbury and Alvaro,
//! "Elle: Inferring Isolation Anomalies from Experimental Observations", 2020).
//!
//! ```text
//! text -> parse -> Transactions -> search for an execution --------------> model holds
//!                               -> dependencies -> cycles -> anomalies --> models violated
//! ```
//!
//! Transactions read and write lists ([`Workload::ListAppend`]) or registers
//! ([`Workload::RwRegister`]). Every value is written to a key once, so a read names the
//! transaction that it read from, and a list also names the version order. Dependencies follow
//! (Adya 1999), and every isolation level forbids some cycles of them ([`IsolationModel`]).
//!
//! Both verdicts are proofs. A model is violated if the history shows an anomaly that it forbids,
//! and holds if an execution was found that it allows and that explains every read. If registers
//! have too many possible version orders to try them all, the verdict is unknown.
//!
//! A transaction whose outcome is unknown took effect if a read returned something that it wrote.
//! There are no predicates, and so no phantoms.

mod accesses;
mod anomaly;
mod certify;
mod check;
mod closure;
mod components;
mod cycles;
mod execution;
mod expected;
mod explain;
mod findings;
mod forced;
mod graph;
mod history;
mod level;
mod lists;
mod memory;
mod ops_by_key;
mod parse;
mod reads;
mod recorder;
mod registers;
mod report;
mod schedule;
mod transaction_order;
mod visibility;

use std::time::Instant;

pub use anomaly::{Anomaly, Phenomenon};
pub use check::{Checked, FoundAnomaly, Verdict, check};
pub use expected::{ExpectedIsolation, UnknownLevel};
pub use history::{Key, Transactions, Workload};
pub use level::{IsolationModel, Level, Strength, UnknownIsolation};
pub use parse::read;
pub use recorder::{MicroOp, ReadResult, Recorder};
pub use report::{AnomalySummary, Report};

use crate::budget::Limits;
use crate::error::ReadError;
use crate::independent::{Judged, judge};
use crate::read::{Recording, Warnings};

/// Reads a recorded history of transactions in any of the formats, and decides whether it is
/// strictly serializable.
///
/// Errors name the line that is not an event, or that contradicts the lines before it.
pub fn verify(text: &str, workload: Workload, limits: &Limits) -> Result<Report, ReadError> {
    verify_against(text, workload, IsolationModel::STRICT_SERIALIZABLE, limits)
}

/// Does the same as [`verify`], but for the given expected model.
pub fn verify_against(
    text: &str,
    workload: Workload,
    expected: IsolationModel,
    limits: &Limits,
) -> Result<Report, ReadError> {
    verify_recording(
        &Recording::Text(text, &Warnings::default()),
        workload,
        &[expected.into()],
        limits,
    )
}

/// Does the same as [`verify_against`] for several levels, but judges each key by itself if every
/// value is a pair of a key and a transaction.
pub fn verify_each(
    text: &str,
    workload: Workload,
    expected: &[ExpectedIsolation],
    limits: &Limits,
) -> Result<Judged<Report>, ReadError> {
    judge_each(&Recording::Text(text, &Warnings::default()), workload, expected, limits)
}

pub(crate) fn judge_each(
    recording: &Recording<'_>,
    workload: Workload,
    expected: &[ExpectedIsolation],
    limits: &Limits,
) -> Result<Judged<Report>, ReadError> {
    judge(recording, false, |recording| verify_recording(recording, workload, expected, limits))
}

fn verify_recording(
    recording: &Recording<'_>,
    workload: Workload,
    expected: &[ExpectedIsolation],
    limits: &Limits,
) -> Result<Report, ReadError> {
    let start = Instant::now();
    let read = parse::read_recording(workload, recording)?;
    let checked = check(&read.history, limits, start);
    let seconds = start.elapsed().as_secs_f64();
    let mut report = Report::new(&read.history, read.summary, expected, seconds, checked);
    let explanations = report.anomalies.iter_mut();
    read.values.restore_all(explanations.flat_map(|anomaly| &mut anomaly.explanation));
    Ok(report)
}
