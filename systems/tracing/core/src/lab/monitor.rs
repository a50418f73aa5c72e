//! Checks that a trace is recorded by all of its services or by none, and that a read shows each
//! acknowledged span once, inside its caller's, unless a warning names the span's collector.

use std::collections::BTreeMap;

use model::NodeId;
use monitors::Monitor;

use super::interface::{Caveats, Indication, Receipt, Request, Row};

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Traces {
    traces: BTreeMap<u64, Known>,
    /// The trace of each open read, and its acknowledged spans when the read began.
    reads: BTreeMap<u64, (u64, BTreeMap<NodeId, Receipt>)>,
    /// The same for all traces, for each open search.
    searches: BTreeMap<u64, Vec<(u64, Receipt)>>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
struct Known {
    is_sampled: Option<bool>,
    callers: BTreeMap<NodeId, Option<NodeId>>,
    acknowledged: BTreeMap<NodeId, Receipt>,
}

impl Monitor<Request, Indication> for Traces {
    fn requested(&mut self, _: NodeId, request: &Request) {
        if let Request::Show(read, trace) = request {
            let acknowledged = self.traces.get(trace).map(|known| known.acknowledged.clone());
            self.reads.insert(*read, (*trace, acknowledged.unwrap_or_default()));
        }
        if let Request::Search(read, _) = request {
            let spans = self.traces.iter().flat_map(|(trace, known)| {
                known.acknowledged.values().map(|receipt| (*trace, *receipt))
            });
            self.searches.insert(*read, spans.collect());
        }
    }

    fn indicated(&mut self, node: NodeId, indication: &Indication) -> Result<(), String> {
        match indication {
            Indication::Handled(trace, caller, is_sampled) => {
                let known = self.traces.entry(*trace).or_default();
                known.callers.insert(node, *caller);
                if known.is_sampled.get_or_insert(*is_sampled) != is_sampled {
                    return Err(format!("Only some services record t{trace}."));
                }
            }
            Indication::Exported(trace, receipt) => {
                self.traces.entry(*trace).or_default().acknowledged.insert(node, *receipt);
            }
            Indication::Unknown(read) => _ = self.reads.remove(read),
            Indication::Listed(read, traces, is_last, caveats) => {
                for (trace, receipt) in self.searches.remove(read).unwrap_or_default() {
                    let is_excused =
                        caveats.is_gone(receipt) || caveats.silent.contains(&receipt.0);
                    if *is_last && !is_excused && !traces.contains(&trace) {
                        return Err(format!(
                            "A search lacks t{trace}, which has an acknowledged span."
                        ));
                    }
                }
                if let Some(trace) = traces.iter().find(|it| !self.traces.contains_key(it)) {
                    return Err(format!("A search lists t{trace}, which was never recorded."));
                }
            }
            Indication::Shown(read, rows, caveats) => {
                let Some((trace, acknowledged)) = self.reads.remove(read) else { return Ok(()) };
                for (service, receipt) in acknowledged {
                    // A warning does not make it true that no collector has the trace.
                    let is_silent = caveats.silent.contains(&receipt.0) && !rows.is_empty();
                    let is_excused = is_silent || caveats.is_gone(receipt);
                    if !is_excused && rows.iter().all(|row| row.service != service) {
                        return Err(format!("t{trace} lacks the acknowledged span of {service}."));
                    }
                }
                let known = self.traces.get(&trace).cloned().unwrap_or_default();
                let checked = rows.iter().try_for_each(|row| known.check(row, rows));
                checked.map_err(|why| format!("In t{trace}, the span of {why}."))?;
            }
        }
        Ok(())
    }
}

impl Caveats {
    /// Returns whether a span may have been deleted or damaged.
    fn is_gone(&self, Receipt(collector, place): Receipt) -> bool {
        let is_old = self.horizons.get(&collector).is_some_and(|horizon| place < *horizon);
        is_old || self.damaged.contains(&collector)
    }
}

impl Known {
    fn check(&self, row: &Row, rows: &[Row]) -> Result<(), String> {
        let service = row.service;
        let caller = self.callers.get(&service).ok_or(format!("{service} was never recorded"))?;
        let parent = rows.iter().find(|other| Some(other.service) == *caller);
        let why = match parent {
            _ if rows.iter().filter(|other| other.service == service).count() > 1 => "is repeated",
            _ if row.parent != parent.map(|it| it.service) => "is not below that of its caller",
            Some(it) if row.times.0 < it.times.0 || it.times.1 < row.times.1 => {
                "is not within that of its caller"
            }
            _ => return Ok(()),
        };
        Err(format!("{service} {why}"))
    }
}
