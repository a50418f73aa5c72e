//! Checks what clients see: snapshot isolation, and at most one commit for each change.

use std::collections::BTreeSet;
use std::time::Instant;

use bytes::Bytes;
use histories::transactions::{
    IsolationModel, Level, MicroOp, ReadResult, Recorder, Strength, Workload, check,
};
use histories::{Limits, ReadError};
use model::NodeId;
use monitors::Monitor;

use super::interface::{Access, Indication, Request};
use crate::Timestamp;

/// A transaction sees all that have committed before it began.
const EXPECTED: IsolationModel =
    IsolationModel { level: Level::Snapshot, strength: Strength::Strong };

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct History {
    events: Vec<Event>,
    observed: BTreeSet<(Bytes, Timestamp, u32)>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
enum Event {
    Began(u64, Vec<Access>),
    Committed(u64, Vec<(char, Vec<i64>)>),
    Aborted(u64),
}

impl Monitor<Request, Indication> for History {
    fn requested(&mut self, _: NodeId, request: &Request) {
        if let Request::Run(number, accesses) = request {
            self.events.push(Event::Began(*number, accesses.clone()));
        }
    }

    fn indicated(&mut self, _: NodeId, indication: &Indication) -> Result<(), String> {
        self.events.push(match indication {
            Indication::Committed(number, lists) => Event::Committed(*number, lists.clone()),
            Indication::Aborted(number, _) if self.has_begun(*number) => Event::Aborted(*number),
            Indication::Observed(row, Some(commit), removals)
                if !self.observed.insert((row.clone(), *commit, *removals)) =>
            {
                let row = row.escape_ascii();
                return Err(format!("The observer commits twice for {row} @{commit}."));
            }
            _ => return Ok(()),
        });
        let history = self.record().map_err(|error| error.to_string())?.finish();
        // Without a limit on time, the verdict is the same on every machine.
        let checked = check(&history, &Limits { time: None, ..Limits::default() }, Instant::now());
        match checked.anomalies.iter().find(|found| found.anomaly.excludes(EXPECTED)) {
            None => Ok(()),
            Some(found) => Err(format!(
                "The history violates snapshot isolation ({}): {}",
                found.anomaly,
                found.explanation.join(" ")
            )),
        }
    }
}

impl History {
    fn has_begun(&self, number: u64) -> bool {
        self.events.iter().any(|event| matches!(event, Event::Began(it, _) if *it == number))
    }

    /// Returns the history, in which each transaction is a process, and an append also reads.
    fn record(&self) -> Result<Recorder, ReadError> {
        let mut recorder = Recorder::new(Workload::ListAppend);
        for (at, event) in (1..).zip(&self.events) {
            match event {
                Event::Began(number, accesses) => {
                    let mut operations = Vec::new();
                    for access in accesses {
                        let key = recorder.key(&access.key().to_string());
                        operations.push(MicroOp::Read(key));
                        let append = MicroOp::Write(key, *number as i64);
                        operations.extend(matches!(access, Access::Append(_)).then_some(append));
                    }
                    recorder.invoke(at, *number, &operations)?;
                }
                Event::Committed(number, lists) => {
                    let results = Vec::from_iter(lists.iter().map(|it| ReadResult::List(&it.1)));
                    recorder.ok(at, *number, &results)?;
                }
                Event::Aborted(number) => recorder.fail(at, *number)?,
            }
        }
        Ok(recorder)
    }
}
