//! Records what clients see, and checks each row against the reference model.

use std::collections::BTreeMap;

use bigtable_rows::Tables;
use exhibit::linearizability::check_history;
use histories::{Model, Recorder};
use model::{NodeId, NodeSet, Random};
use simulator::{
    Clients, DrawRequest, HistoryVerdict, InterfaceEvent, OpenLoop, Plan, Probes, Workload,
};

use super::interface::{Action, Operation, Outcome, ROWS, Request, Response, TABLE, creation, key};

/// The limit of the search for one history. Its states are whole tables, so they are costly.
const MAX_WORK: u64 = 200_000;

/// The writes of one row that may be in flight or unknown. Each doubles the search, so further ones
/// become reads.
const MAX_OPEN: usize = 6;

/// The requests in a row that may fail in a group after faults have healed.
const MAX_FAILURES: u32 = 3;

/// The numbers that an operation of a plan has for its requests. Only the first can be a fault.
pub const REQUESTS_PER_OPERATION: u64 = 8;

/// The operations of a plan that use all their numbers. Most plans have fewer, but compactions and
/// splits need many writes.
const BUSY_OPERATIONS: u64 = 40;

/// The nanoseconds within which the requests of an operation begin: a little more than it takes to
/// replace a server.
const SPREAD: u64 = 3_000_000_000;

/// Clients that send requests at random times, and check that each row is linearizable.
#[derive(Clone, Copy, Debug, Default)]
pub struct RowClients;

type Event = InterfaceEvent<Request, Response>;

struct Recording<'a> {
    clients: Box<dyn Clients<Request, Response> + 'a>,
    recorder: Recorder<(u8, Operation), String>,
    position: u64,
    /// The row of each write that has no definite outcome.
    open: BTreeMap<u64, u8>,
    /// The groups of each request since faults have healed.
    probes: BTreeMap<u64, [Group; 2]>,
    /// The number of each group's last requests that have failed.
    failures: BTreeMap<Group, u32>,
}

/// Requests of which some must succeed once faults have healed.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Group {
    Server(NodeId),
    Reads,
    Writes,
    Scans,
    ReversedScans,
}

impl Workload<Request, Response> for RowClients {
    fn clients<'a>(
        &self,
        plan: &Plan,
        draw: DrawRequest<'a, Request>,
    ) -> Box<dyn Clients<Request, Response> + 'a> {
        let clients = OpenLoop.clients(&with_followers(plan), draw);
        Box::new(Recording {
            clients,
            recorder: Recorder::new(),
            position: 0,
            open: BTreeMap::new(),
            probes: BTreeMap::new(),
            failures: BTreeMap::new(),
        })
    }
}

impl Clients<Request, Response> for Recording<'_> {
    fn next(&self) -> Option<u64> {
        self.clients.next()
    }

    fn act(&mut self, now: u64, up: NodeSet) -> Option<(NodeId, Request)> {
        let (node, mut request) = self.clients.act(now, up)?;
        let is_crowded = |row: &u8| self.open.values().filter(|it| *it == row).count() >= MAX_OPEN;
        let writes = request.action.operations().into_iter().filter(|it| it.1 != Operation::Read);
        if let Some(row) = writes.map(|(row, _)| row).find(is_crowded) {
            request.action = Action::Row(row, Operation::Read);
        }
        for (index, operation) in (0..).zip(request.action.operations()) {
            self.position += 1;
            let process = request.id * u64::from(ROWS) + index;
            self.open.extend((operation.1 != Operation::Read).then_some((process, operation.0)));
            self.recorder.invoke(self.position, process, operation).expect("Each id is new.");
        }
        if request.id >= Probes::FIRST {
            let kind = match request.action {
                Action::Row(_, Operation::Read) => Group::Reads,
                Action::Scan(false) => Group::Scans,
                Action::Scan(true) => Group::ReversedScans,
                _ => Group::Writes,
            };
            self.probes.insert(request.id, [Group::Server(node), kind]);
        }
        Some((node, request))
    }

    fn listens(&self) -> bool {
        true
    }

    fn observe(&mut self, _: u64, event: Event) {
        let Event::Indication(_, Response { id, outcomes }) = event else { return };
        for (index, outcome) in (0..).zip(outcomes) {
            self.position += 1;
            for group in self.probes.remove(&id).into_iter().flatten() {
                let count = self.failures.entry(group).or_default();
                *count = if matches!(outcome, Outcome::Returned(_)) { 0 } else { *count + 1 };
            }
            let (at, process) = (self.position, id * u64::from(ROWS) + index);
            if outcome != Outcome::Unknown {
                self.open.remove(&process);
            }
            let recorded = match outcome {
                Outcome::Returned(output) => self.recorder.ok(at, process, output),
                Outcome::Failed => self.recorder.fail(at, process),
                Outcome::Unknown => self.recorder.info(at, process),
            };
            recorded.expect("A request has one response.");
        }
    }

    fn healed(&mut self, now: u64, core: NodeSet) {
        self.clients.healed(now, core);
    }

    fn check_history(&self) -> HistoryVerdict {
        check_history(&Reference, &self.recorder, MAX_WORK)
    }

    fn settled(&self) -> Result<(), String> {
        match self.failures.iter().find(|(_, count)| **count > MAX_FAILURES) {
            Some((Group::Server(node), count)) => {
                Err(format!("The last {count} requests at {node} have failed."))
            }
            Some((kind, count)) => {
                Err(format!("The last {count} requests ({kind:?}) have failed."))
            }
            None => Ok(()),
        }
    }
}

/// Returns the plan with further requests to servers after each of its first operations.
fn with_followers(plan: &Plan) -> Plan {
    let mut busy = Plan { operations: Vec::new(), ..plan.clone() };
    for operation in &plan.operations {
        let count = if operation.count < BUSY_OPERATIONS { REQUESTS_PER_OPERATION } else { 1 };
        for index in 0..count {
            let mut request = *operation;
            request.count = operation.count * REQUESTS_PER_OPERATION + index;
            if index > 0 {
                let mut random = Random::new(plan.seed.rotate_left(32) ^ request.count);
                let delay = random.below(SPREAD) >> (random.below(3) * 4);
                request.client = 1 + random.below(plan.nodes as u64 - 1) as u16;
                request.at = plan.heal.min(operation.at + delay);
            }
            busy.operations.push(request);
        }
    }
    busy.operations.sort_by_key(|request| request.at);
    busy
}

/// The reference model of the crate `bigtable-rows`. Its rows are independent.
struct Reference;

impl Reference {
    fn run(state: &Tables, (row, operation): (u8, Operation)) -> (Tables, Option<String>) {
        let mut next = state.clone();
        match Outcome::of(next.execute(&operation.request(TABLE, row), 0)) {
            Outcome::Returned(output) => (next, Some(output)),
            Outcome::Failed | Outcome::Unknown => (next, None),
        }
    }
}

impl Model for Reference {
    type State = Tables;
    type Input = (u8, Operation);
    type Output = String;
    type Key = u8;

    fn initial(&self) -> Tables {
        let mut tables = Tables::default();
        tables.execute(&creation(TABLE), 0).expect("The table is new.");
        tables
    }

    fn step(&self, state: &Tables, input: &Self::Input, output: Option<&String>) -> Option<Tables> {
        let (next, expected) = Reference::run(state, *input);
        let is_legal = output.map_or_else(|| next != *state, |it| Some(it) == expected.as_ref());
        is_legal.then_some(next)
    }

    fn key(&self, input: &Self::Input) -> Option<u8> {
        Some(input.0)
    }

    fn is_read_only(&self, input: &Self::Input, _: Option<&String>) -> bool {
        input.1 == Operation::Read
    }

    fn describe_input(&self, (row, operation): &Self::Input) -> String {
        format!("{}: {operation}", key(*row).escape_ascii())
    }

    fn describe_output(&self, _: &Self::Input, output: &String) -> String {
        format!("returned {output}")
    }

    fn output_in(&self, state: &Tables, input: &Self::Input) -> Option<String> {
        Reference::run(state, *input).1
    }
}
