//! Simulated runs of a protocol in a variant that the registry does not list.

use std::sync::atomic::AtomicBool;

use simulator::{Campaign, Options, Subject, campaign};

use crate::exhibit::{Exhibit, Lab};

/// Simulates this many runs in the protocol's system model, or without one of its assumptions.
///
/// # Panics
/// The model has no such assumption.
pub fn simulated<P: Exhibit>(lab: &Lab<P>, runs: u64, without: Option<&str>) -> simulator::Report {
    let weaker = |name| lab.model().without(lab.nodes, name).expect("The assumption exists.");
    let model = without.map(weaker);
    let options = Options { scale: P::scale(), model, shrink_runs: 0, ..Options::default() };
    let runs = Campaign { runs, options, ..Campaign::default() };
    let subject = P::with_clients(lab.clone());
    campaign(&subject, &runs, &AtomicBool::new(false), &mut |_| {})
}
