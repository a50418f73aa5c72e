//! Performs one run: a phase with faults, healing, and the final checks.

use std::slice;

use crate::timed::{Conditions, Fault, FaultCounts, MILLIS, Notes, Simulation, Stop};
use crate::trace::Trace;
use crate::{AnySubject, AnyValue, Equipment, Failures, SystemModel, Violation};
use model::{NodeSet, Random};
use monitors::Monitor;
use serde::{Deserialize, Serialize};

use crate::lasting::{LastingFault, Victims};
use crate::plan::Plan;
use crate::schedule::{Scale, ScheduledFault};
use crate::workload::{Clients, HistoryVerdict};

/// The number of settling spans that a run gets before a liveness guarantee counts as violated.
/// Most runs settle in the first span, so the others cost time only in failing runs. A false
/// violation costs much more: a person has to investigate it.
const SETTLING_SPANS: u64 = 5;

/// Clients send no new requests in the last 1/`QUIET_PART` of each settling span, because a request
/// sent just before the check could not be answered in time.
const QUIET_PART: u64 = 10;

/// The options of a run.
#[derive(Clone, Debug)]
pub struct Options {
    /// The length of the run's phases, and the number of operations and faults.
    pub scale: Scale,
    /// Invariants are checked after this many wake-ups of nodes, because a check costs more than a
    /// step. Runs that are being shrunk check after every wake-up.
    pub check_every: u32,
    /// The numbers of nodes to draw from: half of the seeds have the subject's own number, the
    /// others one of these. Some bugs need an even number of nodes, or more than usual. If the list
    /// is empty, all runs have the subject's own number.
    pub sizes: Vec<usize>,
    /// The parameters that runs do not draw, by name, because the caller has set them.
    pub fixed: Vec<String>,
    /// The system model to simulate, if not the one that the subject claims.
    pub model: Option<SystemModel>,
    /// The number of trace events that a failing run keeps.
    pub trace: usize,
    /// The maximum number of runs that shrinking makes.
    pub shrink_runs: u64,
    /// The maximum duration of shrinking, in milliseconds of real time. With 0, a campaign reports
    /// the run as it is; if `trace` is 0 too, it does not repeat the run to explain it.
    pub shrink_millis: u64,
}

impl Default for Options {
    fn default() -> Self {
        Options {
            scale: Scale::default(),
            sizes: Vec::new(),
            fixed: Vec::new(),
            model: None,
            check_every: 16,
            trace: 60,
            shrink_runs: 2_000,
            shrink_millis: 20_000,
        }
    }
}

/// The outcome of one run.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Outcome {
    /// The seed of the run's plan.
    pub seed: u64,
    /// The violation, if any.
    pub violation: Option<Violation>,
    /// How far the checker came, if the client history was too hard to check. This is not a
    /// violation.
    #[serde(default)]
    pub undecided: Option<String>,
    /// The time at which the run ended, in virtual nanoseconds: at the violation, or after
    /// settling.
    pub ended: u64,
    /// A hash of everything that happened in the run.
    pub hash: u64,
    /// Events that processes handled, without flushes.
    pub events: u64,
    /// How often each kind of fault took effect.
    pub fault_counts: FaultCounts,
    /// Which of the subject's coverage marks the run reached.
    pub marks: Vec<bool>,
    /// A hash of each situation that the run reached, if its campaign is guided by coverage.
    #[serde(skip)]
    pub coverage: Vec<u64>,
    /// The last events of the run, if a trace was requested.
    pub trace: Option<Trace>,
}

/// Draws the plan of a seed and performs it.
pub fn run(subject: &AnySubject, seed: u64, options: &Options) -> Outcome {
    let subject = &sized(subject, seed, options);
    perform(subject, &draw(subject, seed, options), options.check_every, 0)
}

/// Returns the subject with the number of nodes that a seed draws.
pub fn sized(subject: &AnySubject, seed: u64, options: &Options) -> AnySubject {
    let mut random = Random::child(seed, "size");
    if options.sizes.is_empty() || random.chance(1, 2) {
        return subject.clone();
    }
    let nodes = options.sizes[random.below(options.sizes.len() as u64) as usize];
    subject.resized(nodes).unwrap_or_else(|| subject.clone())
}

/// Draws the plan of a seed for this subject, whose number of nodes [`sized`] has chosen.
pub fn draw(subject: &AnySubject, seed: u64, options: &Options) -> Plan {
    let mut parameters = draw_parameters(subject, seed, options);
    // The system model can depend on the parameters.
    let failures = failures(&subject.with_parameters(&parameters), options);
    let mut plan = Plan::draw(seed, subject.nodes(), &failures, &options.scale);
    if let Some(regions) = subject.equipment().regions() {
        regions.add_loss(&failures, &options.scale, &mut plan);
    }
    if subject.equipment().has_lasting_fault() {
        LastingFault::prepare(&failures, &mut plan);
    }
    let equipment = Equipment::draw(seed, &failures, subject.aims_faults()).parameters();
    parameters.extend(equipment.into_iter().filter(|(name, _)| !options.fixed.contains(name)));
    Plan { parameters, ..plan }
}

/// Draws limits and timeouts in half of the runs. With their usual values, few runs reach a limit.
fn draw_parameters(subject: &AnySubject, seed: u64, options: &Options) -> Vec<(String, String)> {
    let mut random = Random::child(seed, "parameters");
    if random.chance(1, 2) {
        return Vec::new();
    }
    let mut parameters = subject.draw_parameters(&mut random);
    parameters.retain(|(name, _)| !options.fixed.contains(name));
    if options.model.is_some() {
        // The given model does not adapt to parameters. One that needs further assumptions, such as
        // steady clocks for leases, would fail for another reason than the dropped assumption.
        let model = subject.model();
        parameters.retain(|one| subject.with_parameters(slice::from_ref(one)).model() == model);
    }
    parameters
}

/// Returns the failures that may occur in a run with these options.
pub(crate) fn failures(subject: &AnySubject, options: &Options) -> Failures {
    match &options.model {
        Some(model) => model.failures(),
        None => subject.failures(),
    }
}

/// Performs a plan. Checks invariants after every `check_every` wake-ups, and keeps the last
/// `trace` events. Equal arguments give equal outcomes.
///
/// # Panics
/// Panics if the plan's number of nodes differs from the subject's, or if the subject does not have
/// the plan's parameters.
pub fn perform(subject: &AnySubject, plan: &Plan, check_every: u32, trace: usize) -> Outcome {
    perform_with_notes(subject, plan, check_every, trace, false).0
}

/// Does the same as [`perform`], and adds the states of the nodes to the trace.
///
/// # Panics
/// Panics for the same reasons as [`perform`].
pub fn perform_with_states(
    subject: &AnySubject,
    plan: &Plan,
    check_every: u32,
    trace: usize,
) -> Outcome {
    record(subject, plan, check_every, trace, Records { states: true, ..Records::default() }).0
}

/// Does the same as [`perform`]; with `notes`, it also returns the events as steps of a story.
pub(crate) fn perform_with_notes(
    subject: &AnySubject,
    plan: &Plan,
    check_every: u32,
    trace: usize,
    notes: bool,
) -> (Outcome, Notes) {
    record(subject, plan, check_every, trace, Records { notes, ..Records::default() })
}

/// Does the same as [`perform`] without a trace, and records the coverage.
pub(crate) fn perform_with_coverage(
    subject: &AnySubject,
    plan: &Plan,
    check_every: u32,
) -> Outcome {
    record(subject, plan, check_every, 0, Records { coverage: true, ..Records::default() }).0
}

/// What a run records in addition to its events.
#[derive(Default)]
struct Records {
    /// The events as steps of a story.
    notes: bool,
    /// The states of the nodes.
    states: bool,
    /// The situations that it reaches.
    coverage: bool,
}

fn record(
    subject: &AnySubject,
    plan: &Plan,
    check_every: u32,
    trace: usize,
    Records { notes, states, coverage }: Records,
) -> (Outcome, Notes) {
    assert_eq!(plan.nodes, subject.nodes(), "The plan is for another number of nodes.");
    let subject = &subject.with_parameters(&plan.parameters);
    let mut simulation =
        Simulation::new(subject, plan.seed, plan.conditions.clone(), check_every, trace);
    if notes {
        simulation.take_notes();
    }
    if coverage {
        simulation.keep_coverage();
    }
    if states {
        simulation.keep_states();
    }
    let cuts_log =
        |fault: &Fault| matches!(fault, Fault::LoseFrames { .. } | Fault::RepairableDamage { .. });
    if plan.faults.iter().any(|scheduled| cuts_log(&scheduled.fault)) {
        simulation.keep_logs();
    }
    if subject.equipment().aims_faults() {
        simulation.aim_faults(plan.seed, plan.heal);
    }
    simulation.make_byzantine(plan.seed, plan.byzantine);
    let clients = subject.clients(plan);
    let mut run = PlannedRun { simulation, clients, faults: &plan.faults, acted_at: None };
    if run.clients.listens() {
        run.simulation.listen();
    }
    run.run_until(plan.heal);
    let (violation, undecided) = run.finish(plan, subject.equipment().lasting_fault());
    let mut simulation = run.simulation;
    let standstill = match &violation {
        Some(violation @ Violation::Liveness(_)) => {
            simulation.record_violation(violation);
            notes.then(|| simulation.standstill(plan.core))
        }
        _ => None,
    };
    let outcome = Outcome {
        seed: plan.seed,
        violation,
        undecided,
        ended: simulation.now(),
        hash: simulation.hash(),
        events: simulation.events(),
        fault_counts: *simulation.fault_counts(),
        marks: simulation.marks(),
        coverage: simulation.coverage(),
        trace: simulation.trace(),
    };
    (outcome, Notes { standstill, ..simulation.notes().unwrap_or_default() })
}

/// A run of a plan: the simulation, with the faults and the clients that act on it.
struct PlannedRun<'p> {
    simulation: Simulation<'p>,
    clients: Box<dyn Clients<AnyValue, AnyValue> + 'p>,
    /// The faults that have not occurred yet, by time.
    faults: &'p [ScheduledFault],
    /// The time at which the clients last acted. Clients that were due but sent no request are
    /// polled again a millisecond later.
    acted_at: Option<u64>,
}

impl PlannedRun<'_> {
    /// Runs the simulation, its faults and its clients until `end` or the first violation.
    fn run_until(&mut self, end: u64) {
        loop {
            let fault = self.faults.first().map(|scheduled| scheduled.at);
            let client = self.next_client_time();
            let next = fault.into_iter().chain(client).fold(end, u64::min);
            let stop = self.simulation.run(next.max(self.simulation.now()));
            self.notify_clients();
            if stop == Stop::Violated {
                return;
            }
            let now = self.simulation.now();
            let is_due = |at: Option<u64>| at.is_some_and(|at| at <= now);
            let faults_due = is_due(self.faults.first().map(|scheduled| scheduled.at));
            let clients_due = is_due(self.next_client_time());
            if faults_due {
                let (scheduled, rest) = self.faults.split_first().expect("a fault is due");
                self.faults = rest;
                match self.simulation.leader().filter(|_| scheduled.at_leader) {
                    Some((leader, _)) => self.simulation.inject(&scheduled.aimed_at(leader)),
                    None => self.simulation.inject(&scheduled.fault),
                }
            } else if clients_due {
                self.send_requests(now);
            } else if stop == Stop::Reached && now >= end {
                return;
            }
        }
    }

    /// Returns the time at which the clients act next.
    fn next_client_time(&self) -> Option<u64> {
        let next = self.clients.next()?;
        match self.acted_at {
            Some(acted) if next <= acted => Some(acted + MILLIS),
            _ => Some(next),
        }
    }

    /// Sends all client requests that are due.
    fn send_requests(&mut self, now: u64) {
        self.acted_at = Some(now);
        while let Some((node, request)) = self.clients.act(now, self.simulation.up()) {
            self.simulation.request(node, request);
            self.notify_clients();
        }
    }

    /// Passes the events since the last call to the clients.
    fn notify_clients(&mut self) {
        for event in self.simulation.client_events() {
            self.clients.observe(self.simulation.now(), event);
        }
    }

    /// Runs the simulation until `end`; clients receive indications but send no requests.
    fn run_without_requests(&mut self, end: u64) {
        while self.simulation.run(end) == Stop::ClientEvents {
            self.notify_clients();
        }
    }

    /// Runs a settling span of a quiet plan. Clients complete what they have begun, and in the
    /// second half of the span, the `remaining` nodes should have nothing left to do.
    fn run_to_rest(&mut self, end: u64, plan: &Plan, remaining: NodeSet) {
        self.run_until(end - plan.settle / 2);
        // A node outside the core that has stayed up can be the leader.
        let running = remaining.intersection(self.simulation.up());
        let correct = running.iter().filter(|node| !plan.byzantine.contains(*node));
        self.simulation.watch_rest(plan.core.union(correct.collect()));
        self.run_until(end);
    }

    /// Heals all faults, checks liveness, then checks the client history. Returns the violation, if
    /// any, and how far the checker came if the history was too hard to check.
    fn finish(
        &mut self,
        plan: &Plan,
        lasting: Option<LastingFault>,
    ) -> (Option<Violation>, Option<String>) {
        if let Some(violation) = self.simulation.violation() {
            return (Some(violation.clone()), None);
        }
        if plan.settle == 0 {
            return self.check_history(Ok(()));
        }
        self.faults = &[];
        // How nodes sync and recover is part of the environment, not a fault, so it stays as it is.
        let Conditions { blocking, trusts_page_cache, .. } = plan.conditions;
        let calm = Conditions { blocking, trusts_page_cache, ..Conditions::calm() };
        // Nodes that wait for all others could not begin if some stayed down. One outside the core
        // need not begin: it may have lost its disk, and will then be refused.
        let remaining = match self.simulation.is_joining_among(plan.core) {
            true => NodeSet::first(plan.nodes),
            false => plan.core,
        };
        self.simulation.heal(remaining, calm);
        self.notify_clients();
        let liveness = match lasting {
            Some(fault) => self.settle_with(fault, plan),
            None => self.settle(plan, plan.heal, plan.core, remaining),
        };
        match self.simulation.violation() {
            Some(violation) => (Some(violation.clone()), None),
            None => self.check_history(liveness),
        }
    }

    /// Begins a fault that never ends, and checks that the nodes make progress.
    fn settle_with(&mut self, fault: LastingFault, plan: &Plan) -> Result<(), Violation> {
        // The leader is known only some time after the healing.
        self.run_until(plan.heal + plan.settle);
        let victims = Victims::draw(plan, self.simulation.leader().map(|(node, _)| node));
        self.simulation.impair(fault, victims);
        let mut liveness = Ok(());
        for core in fault.cores(plan.core, victims) {
            liveness = self.settle(plan, self.simulation.now(), core, plan.core);
            if liveness.is_ok() || self.simulation.violation().is_some() {
                break;
            }
        }
        liveness
    }

    /// Runs settling spans from `begin` on, until the `core` has made progress. The `remaining`
    /// nodes are up.
    fn settle(
        &mut self,
        plan: &Plan,
        begin: u64,
        core: NodeSet,
        remaining: NodeSet,
    ) -> Result<(), Violation> {
        self.clients.healed(self.simulation.now(), core);
        if plan.quiet {
            self.simulation.quiet();
        }
        let mut liveness = Ok(());
        let mut were_clients_busy = false;
        for round in 1..=SETTLING_SPANS + 1 {
            let end = begin + round * plan.settle;
            match plan.quiet {
                true => self.run_to_rest(end, plan, remaining),
                false => {
                    self.run_until(end - plan.settle / QUIET_PART);
                    self.run_without_requests(end);
                }
            }
            liveness = self.simulation.settled(core);
            if self.simulation.violation().is_some() {
                break;
            }
            if plan.quiet && !self.simulation.monitor().has_all_requests(core) {
                return Ok(());
            }
            let clients = self.clients.settled().map_err(Violation::Liveness);
            // Nodes can come to rest only after their clients, so they then get one more span.
            let has_just_finished = plan.quiet && were_clients_busy && clients.is_ok();
            were_clients_busy = clients.is_err();
            let rest = self.simulation.check_rest();
            liveness = liveness.and(clients).and(rest);
            if liveness.is_ok() || (round >= SETTLING_SPANS && !has_just_finished) {
                break;
            }
        }
        liveness
    }

    /// Checks the client history. A safety violation takes precedence over a liveness violation.
    fn check_history(
        &self,
        liveness: Result<(), Violation>,
    ) -> (Option<Violation>, Option<String>) {
        match self.clients.check_history() {
            HistoryVerdict::Holds => (liveness.err(), None),
            HistoryVerdict::Violated(what) => (Some(Violation::Safety(what)), None),
            HistoryVerdict::Undecided(covered) => (liveness.err(), Some(covered)),
        }
    }
}
