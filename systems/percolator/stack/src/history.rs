//! Records the transactions of a run, and checks them for snapshot isolation.
//!
//! A transaction must see all that have committed before it began. Every client reads all lists
//! after the faults, so a commit that was acknowledged and then lost is a violation too.

use std::collections::BTreeMap;
use std::time::Instant;

use histories::Limits;
use histories::transactions::{
    self, IsolationModel, Level, MicroOp, ReadResult, Recorder, Strength,
};
use model::{NodeId, NodeSet, Random};
use monitors::Monitor;
use simulator::{
    Clients, DrawRequest, HistoryVerdict, InterfaceEvent, OpenLoop, Plan, Probes, Workload,
};

use crate::layout::{self, CLIENTS};
use crate::session::LISTS;
use crate::wire::{Access, Indication, Request};

const EXPECTED: IsolationModel =
    IsolationModel { level: Level::Snapshot, strength: Strength::Strong };

/// The requests for each operation of a plan, and the nanoseconds within which they begin. Most
/// plans have few operations, but a compaction needs some transactions.
const REQUESTS_PER_OPERATION: u64 = 6;
const SPREAD: u64 = 2_000_000_000;

/// One in so many requests goes to a tablet server.
const REQUESTS_PER_SERVER_REQUEST: u64 = 8;

/// Clients that begin transactions at random times.
#[derive(Clone, Copy, Debug, Default)]
pub struct Transactions;

/// Exempts the stack from the checks of a quiet run. The store logs each renewal of a lease, so it
/// never comes to rest. The history is still checked.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct NeverAtRest;

impl Monitor<Request, Indication> for NeverAtRest {
    fn indicated(&mut self, _: NodeId, _: &Indication) -> Result<(), String> {
        Ok(())
    }

    fn has_all_requests(&self, _: NodeSet) -> bool {
        false
    }
}

type Event = InterfaceEvent<Request, Indication>;

struct Recording<'a> {
    clients: Box<dyn Clients<Request, Indication> + 'a>,
    events: Vec<Event>,
    /// The accesses of the transactions that have begun after the faults.
    probes: BTreeMap<u64, Vec<Access>>,
    /// The clients that have read all lists since then.
    readers: NodeSet,
    /// Whether any client has appended since then.
    has_appended: bool,
}

impl Workload<Request, Indication> for Transactions {
    fn clients<'a>(
        &self,
        plan: &Plan,
        draw: DrawRequest<'a, Request>,
    ) -> Box<dyn Clients<Request, Indication> + 'a> {
        Box::new(Recording {
            clients: OpenLoop.clients(&spread(plan), draw),
            events: Vec::new(),
            probes: BTreeMap::new(),
            readers: NodeSet::EMPTY,
            has_appended: false,
        })
    }

    fn check_history(&self, events: &[(u64, Event)]) -> HistoryVerdict {
        check(events.iter().map(|(_, event)| event))
    }
}

impl Clients<Request, Indication> for Recording<'_> {
    fn next(&self) -> Option<u64> {
        self.clients.next()
    }

    fn act(&mut self, now: u64, up: NodeSet) -> Option<(NodeId, Request)> {
        let (node, request) = self.clients.act(now, up)?;
        if let Request::Run(number @ Probes::FIRST.., accesses) = &request {
            self.probes.insert(*number, accesses.clone());
        }
        self.events.push(Event::Request(node, request.clone()));
        Some((node, request))
    }

    fn listens(&self) -> bool {
        true
    }

    fn observe(&mut self, _: u64, event: Event) {
        let Event::Indication(node, indication) = &event else { return };
        if let Indication::Committed(number, _) = indication
            && let Some(accesses) = self.probes.get(number)
        {
            self.has_appended |= accesses.iter().any(|it| matches!(it, Access::Append(_)));
            if accesses.len() == LISTS.len() {
                self.readers.insert(*node);
            }
        }
        self.events.push(event);
    }

    fn healed(&mut self, now: u64, core: NodeSet) {
        self.clients.healed(now, core);
    }

    fn check_history(&self) -> HistoryVerdict {
        check(self.events.iter())
    }

    fn settled(&self) -> Result<(), String> {
        match CLIENTS.map(NodeId).find(|client| !self.readers.contains(*client)) {
            Some(client) => Err(format!("{client} never reads all lists again.")),
            None if self.has_appended => Ok(()),
            None => Err("No append ever commits again.".into()),
        }
    }
}

/// Returns the plan with its requests at the nodes that take any, and with reads after the faults.
fn spread(plan: &Plan) -> Plan {
    let mut spread = Plan { quiet: false, operations: Vec::new(), ..plan.clone() };
    for operation in &plan.operations {
        for index in 0..REQUESTS_PER_OPERATION {
            let mut request = *operation;
            request.count = operation.count * REQUESTS_PER_OPERATION + index;
            let mut random = Random::new(plan.seed.rotate_left(32) ^ request.count);
            let is_for_server = random.chance(1, REQUESTS_PER_SERVER_REQUEST);
            let nodes = if is_for_server { layout::tablet_servers(plan.nodes) } else { CLIENTS };
            request.client = nodes.start + random.below(nodes.len() as u64) as u16;
            request.at = plan.heal.min(operation.at + random.below(SPREAD));
            spread.operations.push(request);
        }
    }
    spread.operations.sort_by_key(|request| request.at);
    spread
}

fn check<'e>(events: impl Iterator<Item = &'e Event>) -> HistoryVerdict {
    let mut recorder = Recorder::new(transactions::Workload::ListAppend);
    for (at, event) in (1..).zip(events) {
        let recorded = match event {
            Event::Request(_, Request::Run(number, accesses)) => {
                let mut operations = Vec::new();
                for access in accesses {
                    let key = recorder.key(&access.list().to_string());
                    operations.push(MicroOp::Read(key));
                    if let Access::Append(_) = access {
                        operations.push(MicroOp::Write(key, *number as i64));
                    }
                }
                recorder.invoke(at, *number, &operations)
            }
            Event::Indication(_, Indication::Committed(number, lists)) => recorder.ok(
                at,
                *number,
                &Vec::from_iter(lists.iter().map(|it| ReadResult::List(it))),
            ),
            Event::Indication(_, Indication::Aborted(number)) => recorder.fail(at, *number),
            _ => Ok(()),
        };
        if let Err(error) = recorded {
            return HistoryVerdict::Violated(error.to_string());
        }
    }
    // Without a limit on time, the verdict is the same on every machine.
    let limits = Limits { time: None, ..Limits::default() };
    let checked = transactions::check(&recorder.finish(), &limits, Instant::now());
    match checked.anomalies.iter().find(|found| found.anomaly.excludes(EXPECTED)) {
        None => HistoryVerdict::Holds,
        Some(found) => HistoryVerdict::Violated(format!(
            "The history violates snapshot isolation ({}): {}",
            found.anomaly,
            found.explanation.join(" ")
        )),
    }
}
