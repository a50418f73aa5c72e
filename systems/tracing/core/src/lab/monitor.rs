//! Checks that a trace is recorded by all of its services or by none, and that a read shows each
//! acknowledged span once, inside its caller's.

use std::collections::BTreeMap;

use model::NodeId;
use monitors::Monitor;

use super::interface::{Indication, Receipt, Request, Row};

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Traces {
    traces: BTreeMap<u64, Known>,
    /// The trace of each open read, and its acknowledged spans when the read began.
    reads: BTreeMap<u64, (u64, BTreeMap<NodeId, Receipt>)>,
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
            Indication::Shown(read, rows, horizons) => {
                let Some((trace, acknowledged)) = self.reads.remove(read) else { return Ok(()) };
                for (service, receipt) in acknowledged {
                    let is_old = horizons.iter().any(|it| it.0 == receipt.0 && receipt.1 < it.1);
                    if !is_old && rows.iter().all(|row| row.service != service) {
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
