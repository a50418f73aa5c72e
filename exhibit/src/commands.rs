//! Runs the commands of the program on any protocol.

use checker::{Exploration, Flushing, Limits, Network, ProtocolSystem};
use model::{Moment, NodeId, NodeSet, Random};
use monitors::Monitor;
use serde_json::Value as Json;
use simulator::any::ValueKind;
use simulator::explain::{self, Explanation};
use simulator::timed::{Conditions, SECONDS};
use simulator::trace::Trace;
use simulator::tree::Tree;
use simulator::{
    AnySubject, Equipment, HistoryVerdict, InterfaceEvent, Options, Outcome, Plan, Variant,
    campaign, draw, perform, perform_with_states, sized, story,
};
use specifications::{CatalogEntry, SpecificationOptions};

use crate::explore::{self, View};
use crate::instance::{Instance, Make};
use crate::node::{ProtocolNode, SubjectNode};
use crate::parameters::Parameter;
use crate::settings::{CheckOptions, RunSource, Settings, SimOptions, Watch};
use crate::theory::Measure;

/// The commands that need runs of a protocol. An abstract specification has states, but no runs.
#[derive(Clone, Copy)]
pub struct Runs {
    make: Make,
    /// Returns measured costs next to the textbook's formulas, for a number of nodes.
    pub theory: fn(usize) -> Vec<Measure>,
    /// The numbers of nodes for which these costs are shown.
    pub theory_sizes: &'static [usize],
}

/// An event at the interface of a protocol, with its values as JSON.
pub type JsonEvent = InterfaceEvent<Json, Json>;

/// The name under which a story lists its mutant, among the parameters of its variant.
const MUTANT: &str = "mutant";

impl Runs {
    pub(crate) const fn new(
        make: Make,
        theory: fn(usize) -> Vec<Measure>,
        theory_sizes: &'static [usize],
    ) -> Runs {
        Runs { make, theory, theory_sizes }
    }

    pub(crate) fn instance(&self, settings: &Settings) -> Result<Instance, String> {
        (self.make)(settings, false)
    }

    /// Returns the variant that takes seconds to explore.
    pub(crate) fn quick_instance(&self, settings: &Settings) -> Result<Instance, String> {
        (self.make)(settings, true)
    }

    fn default_instance(&self, nodes: Option<usize>) -> Instance {
        let instance = self.instance(&Settings { nodes, ..Settings::default() });
        instance.unwrap_or_else(|why| panic!("The default variant of a protocol is valid: {why}"))
    }

    /// Returns the system model that the protocol assumes with this number of nodes, in words.
    pub(crate) fn model(&self, nodes: usize) -> String {
        self.default_instance(Some(nodes)).subject.model().to_string()
    }

    /// Returns the parameters with their default values.
    pub(crate) fn parameters(&self) -> Vec<Parameter> {
        self.default_instance(None).parameters
    }

    /// Returns the names of the coverage marks.
    pub(crate) fn marks(&self) -> Vec<&'static str> {
        self.default_instance(None).subject.marks().to_vec()
    }

    /// Returns this variant of the protocol with its clients.
    ///
    /// # Errors
    /// There is no such variant.
    pub fn subject(&self, settings: &Settings) -> Result<AnySubject, String> {
        self.instance(settings).map(|instance| instance.subject)
    }

    /// Explores all runs within the bounds of this check.
    pub(crate) fn check(
        &self,
        check: &CheckOptions,
        watch: Watch<'_, checker::Progress>,
    ) -> Result<checker::Report, String> {
        let instance = (self.make)(&check.settings, check.quick)?;
        refuse_links(&instance, "an exploration already tries every delay")?;
        let mut bounds = instance.bounds.clone();
        bounds.crashes = check.crashes.unwrap_or(bounds.crashes);
        bounds.timeouts = check.timeouts.or(bounds.timeouts);
        if check.free_flush {
            bounds.flushing = Flushing::Free;
        }
        // Symmetry reduction excludes both liveness and partial-order reduction.
        bounds.symmetry &= check.symmetry && !check.liveness && !check.reduction;
        bounds.reduction |= check.reduction;
        let may_lose = matches!(bounds.network, Network::Lossy { .. } | Network::Duplicating);
        if check.liveness && may_lose {
            // A network that may lose every message does not guarantee progress.
            bounds.network = Network::Reliable { copies: 1 };
        }
        bounds.network = check.network.unwrap_or(bounds.network);
        bounds.timing = check.timing.unwrap_or(bounds.timing);
        bounds.recovery &= !check.no_recovery;
        bounds.repairs |= check.repairs;
        bounds.forgeries = check.forgeries.or(bounds.forgeries);
        let mut variant: Vec<String> =
            instance.parameters.iter().map(Parameter::to_string).collect();
        variant.extend(check.settings.mutant.iter().map(|mutant| format!("mutant {mutant}")));
        let system = ProtocolSystem::new(&instance.subject, bounds).with_variant(variant);
        let mut report = Exploration::new(&system).with_limits(limits(check, watch)).run();
        report.story = with_header(&variant_of(&instance, &check.settings, None), &report.story);
        Ok(report)
    }

    /// Simulates many random runs.
    ///
    /// # Errors
    /// There is no such variant.
    pub fn sim(
        &self,
        sim: &SimOptions,
        watch: Watch<'_, simulator::Progress>,
    ) -> Result<simulator::Report, String> {
        let instance = self.instance(&sim.settings)?;
        let mut runs = sim.campaign.clone();
        let Options { scale, sizes, fixed, model, .. } = options(&instance, &sim.settings)?;
        runs.options = Options { scale, sizes, fixed, model, ..runs.options };
        let mut report = campaign(&instance.subject, &runs, watch.stop, watch.progress);
        report.variant = variant_of(&instance, &sim.settings, None);
        if let Some(failure) = &mut report.first_failure {
            add_variant(&instance, &sim.settings, failure);
        }
        Ok(report)
    }

    /// Returns the plan that is drawn from a seed.
    ///
    /// # Errors
    /// There is no such variant.
    pub fn plan(&self, settings: &Settings, seed: u64) -> Result<Plan, String> {
        let instance = self.instance(settings)?;
        let options = options(&instance, settings)?;
        Ok(draw(&sized(&instance.subject, seed, &options), seed, &options))
    }

    /// Simulates the run of a plan. Checks the invariants after every `check_every` steps of nodes,
    /// and records the last `trace` events.
    ///
    /// # Errors
    /// There is no such variant, or the plan contradicts itself.
    pub fn replay(
        &self,
        settings: &Settings,
        plan: &Plan,
        check_every: u32,
        trace: usize,
    ) -> Result<Outcome, String> {
        plan.check()?;
        let instance = self.instance(&settings.for_plan(plan))?;
        Ok(perform(&instance.subject, plan, check_every, trace))
    }

    /// Returns the trace of a plan, with the states of the nodes.
    fn trace_plan(
        &self,
        settings: &Settings,
        plan: &Plan,
        check_every: u32,
        events: usize,
    ) -> Result<Trace, String> {
        plan.check()?;
        let instance = self.instance(&settings.for_plan(plan))?;
        let outcome = perform_with_states(&instance.subject, plan, check_every, events);
        Ok(outcome.trace.expect("The run was recorded."))
    }

    /// Simulates or replays one run, and records it.
    ///
    /// # Errors
    /// There is no such variant, or the run is impossible.
    pub fn trace(&self, settings: &Settings, source: &RunSource) -> Result<Trace, String> {
        match source {
            RunSource::Seed(seed, events) => {
                let plan = self.plan(settings, *seed)?;
                self.trace_plan(settings, &plan, 1, *events)
            }
            RunSource::WithoutFaults(seed, seconds) => {
                let nodes = Some(self.instance(settings)?.subject.nodes());
                let settings = Settings { nodes, ..settings.clone() };
                let plan = without_faults(self.plan(&settings, *seed)?, *seconds);
                self.trace_plan(&settings, &plan, 1, usize::MAX)
            }
            RunSource::Story(text) => {
                let (instance, text) = self.parse_story(settings, text)?;
                story::trace(&instance.subject, &text).map_err(|error| error.to_string())
            }
            RunSource::Plan(plan, check_every, events) => {
                self.trace_plan(settings, plan, *check_every, *events)
            }
        }
    }

    /// Returns the protocol in the variant of a story, and the story. An empty story becomes one
    /// that only starts the nodes.
    fn parse_story(&self, settings: &Settings, text: &str) -> Result<(Instance, String), String> {
        let name = self.default_instance(None).subject.name();
        let text = match text.trim().is_empty() {
            true => {
                let instance = self.instance(settings)?;
                let nodes = instance.subject.nodes();
                let variant = variant_of(&instance, settings, None);
                with_header(&variant, &format!("nodes {name} {nodes}\n"))
            }
            false => text.to_string(),
        };
        let header = story::header(&text).map_err(|error| error.to_string())?;
        if header.subject != name {
            return Err(format!("this is a story of {}, not of {name}", header.subject));
        }
        // The story's own variant comes first, so that the settings override it.
        let (mutants, mut parameters): (Vec<_>, Vec<_>) =
            header.variant.into_iter().partition(|(name, _)| name == MUTANT);
        parameters.extend(settings.parameters.iter().cloned());
        let mutant = settings.mutant.clone().or(mutants.into_iter().next().map(|(_, name)| name));
        let nodes = Some(header.nodes);
        let settings = Settings { nodes, mutant, parameters, ..settings.clone() };
        Ok((self.instance(&settings)?, text))
    }

    /// Replays a story, and returns it with the effects of the current code.
    ///
    /// # Errors
    /// There is no such variant, or a command of the story is impossible.
    pub fn story(&self, settings: &Settings, text: &str) -> Result<String, String> {
        let (instance, text) = self.parse_story(settings, text)?;
        story::replay(&instance.subject, &text).map_err(|error| error.to_string())
    }

    /// Returns the [notices](story::notices) of a story.
    ///
    /// # Errors
    /// There is no such variant, or a command of the story is impossible.
    pub fn notices(&self, settings: &Settings, text: &str) -> Result<Vec<String>, String> {
        let (instance, text) = self.parse_story(settings, text)?;
        story::notices(&instance.subject, &text).map_err(|error| error.to_string())
    }

    /// Replays a story, and returns what could happen next.
    ///
    /// # Errors
    /// There is no such variant, or a command of the story is impossible.
    pub fn explore(&self, settings: &Settings, text: &str) -> Result<View, String> {
        let (instance, text) = self.parse_story(settings, text)?;
        explore::view(&instance.subject, &text)
    }

    /// Explains the violation at the end of a story. Returns `None` if there is no violation.
    ///
    /// # Errors
    /// There is no such variant, or a command of the story is impossible.
    pub fn explain(&self, settings: &Settings, text: &str) -> Result<Option<Explanation>, String> {
        let (instance, text) = self.parse_story(settings, text)?;
        explain::story(&instance.subject, &text).map_err(|error| error.to_string())
    }

    /// Returns one node for a driver that passes all values as JSON.
    ///
    /// # Errors
    /// There is no such variant, or no such node.
    pub fn node(
        &self,
        settings: &Settings,
        node: u16,
        seed: u64,
    ) -> Result<Box<dyn ProtocolNode>, String> {
        let instance = self.instance(settings)?;
        refuse_links(&instance, "real processes use the links of this machine")?;
        let nodes = instance.subject.nodes();
        if usize::from(node) >= nodes {
            return Err(format!("there is no node n{node}: the protocol has {nodes} nodes"));
        }
        let random = Random::child(seed, &format!("choices n{node}"));
        Ok(Box::new(SubjectNode::new(instance.subject, instance.in_turns, NodeId(node), random)))
    }

    /// Checks these events, in this order, with the monitor and the clients of the protocol. Each
    /// has the time that all clocks showed, if that is known. If `core` is given, also checks
    /// liveness: the nodes of the core must have received everything that the protocol guarantees.
    /// If the history is too hard to decide, returns how much of it was checked.
    ///
    /// # Errors
    /// The events violate a guarantee, or one of them does not belong to this protocol.
    pub fn check_history(
        &self,
        settings: &Settings,
        events: &[(Option<Moment>, JsonEvent)],
        core: Option<NodeSet>,
    ) -> Result<Option<String>, String> {
        let subject = self.instance(settings)?.subject;
        let read = |kind| {
            let subject = &subject;
            move |json| subject.read(kind, Tree::from_json(json))
        };
        let mut monitor = subject.monitor();
        let mut observed = Vec::new();
        for (clock, event) in events.iter().cloned() {
            let event = event.try_map(read(ValueKind::Request), read(ValueKind::Indication))?;
            if let Some(clock) = clock {
                monitor.clocks(&|_| clock);
            }
            monitor.observe(&event)?;
            observed.push(event);
        }
        let events: Vec<_> = (0..).zip(observed).collect();
        // A violation matters more than an undecided history, so it is returned first.
        let undecided = match subject.workload().check_history(&events) {
            HistoryVerdict::Holds => None,
            HistoryVerdict::Violated(what) => return Err(what),
            HistoryVerdict::Undecided(covered) => Some(covered),
        };
        core.map_or(Ok(()), |core| monitor.check_liveness(core)).map(|()| undecided)
    }
}

/// Returns an error if links have a bandwidth, a length or a lasting fault. Only a simulation
/// obeys those.
fn refuse_links(instance: &Instance, why: &str) -> Result<(), String> {
    let equipment = instance.subject.equipment();
    let name = match (equipment.bandwidth(), equipment.regions()) {
        (Some(_), _) => Equipment::BANDWIDTH,
        (None, Some(_)) => Equipment::REGIONS,
        (None, None) if equipment.has_lasting_fault() => Equipment::LASTING_FAULT,
        (None, None) => return Ok(()),
    };
    Err(format!("{name} is only for sim and trace: {why}"))
}

/// Explores an abstract specification.
pub(crate) fn check_abstract(
    entry: &CatalogEntry,
    check: &CheckOptions,
    watch: Watch<'_, checker::Progress>,
) -> Result<checker::Report, String> {
    let Settings { nodes, mutant, parameters, without } = &check.settings;
    if !parameters.is_empty() || without.is_some() {
        return Err(format!(
            "{} is an abstract specification: it has no parameters",
            entry.card.name
        ));
    }
    let limits = limits(check, watch);
    (entry.check)(SpecificationOptions { size: *nodes, mutant: mutant.as_deref(), limits })
}

fn limits<'a>(check: &CheckOptions, watch: Watch<'a, checker::Progress>) -> Limits<'a> {
    let Watch { stop, progress } = watch;
    Limits {
        threads: check.threads,
        memory: check.memory,
        time: check.time,
        interrupt: Some(stop),
        progress: Some(Box::new(|now| progress(*now))),
        liveness: check.liveness,
        checkpoint: check.checkpoint.clone(),
        resume: check.resume.clone(),
        ..Limits::default()
    }
}

/// The largest number of nodes that a random run draws. Few bugs need more, and a run with many
/// nodes is slow.
const MAX_NODES_DRAWN: usize = 5;

/// Returns the options for random runs of this variant.
fn options(instance: &Instance, settings: &Settings) -> Result<Options, String> {
    let subject = &instance.subject;
    let model = match &settings.without {
        Some(assumption) => Some(subject.model().without(subject.nodes(), assumption)?),
        None => None,
    };
    // The system model without an assumption is for one number of nodes.
    // So is a parameter that has a value for each node.
    let can_resize = |nodes| nodes != subject.nodes() && subject.resized(nodes).is_some();
    let is_tied =
        !settings.parameters.is_empty() && !(instance.sizes.0..=instance.sizes.1).any(can_resize);
    let sizes = match settings.nodes.is_none() && model.is_none() && !is_tied {
        true => {
            let small = instance.sizes.0..=instance.sizes.1.min(MAX_NODES_DRAWN);
            small.chain(instance.large_sizes.iter().copied()).collect()
        }
        false => Vec::new(),
    };
    let fixed = settings.parameters.iter().map(|(name, _)| name.clone()).collect();
    Ok(Options { scale: instance.scale.clone(), sizes, fixed, model, ..Options::default() })
}

/// Records the variant in a failure, so that [`Settings::of`] can restore it.
fn add_variant(instance: &Instance, settings: &Settings, failure: &mut simulator::Failure) {
    failure.variant = variant_of(instance, settings, Some(&failure.plan));
    if let Some(story) = &mut failure.story {
        *story = with_header(&failure.variant, story);
    }
}

/// Returns the variant of an instance, or of the run of a plan, which has its own number of nodes
/// and may have drawn parameters.
fn variant_of(instance: &Instance, settings: &Settings, plan: Option<&Plan>) -> Variant {
    let nodes = plan.map_or(instance.subject.nodes(), |plan| plan.nodes);
    let mut parameters = instance.changed_parameters(nodes);
    parameters.extend(plan.iter().flat_map(|plan| plan.parameters.iter().cloned()));
    Variant { mutant: settings.mutant.clone(), parameters, without: settings.without.clone() }
}

/// Returns the story with this variant in its first command.
fn with_header(variant: &Variant, text: &str) -> String {
    let Ok(mut header) = story::header(text) else {
        return text.to_string();
    };
    header.variant = variant.mutant.iter().map(|name| (MUTANT.to_string(), name.clone())).collect();
    // A story itself says when messages arrive and frames become durable.
    let own = variant.parameters.iter().filter(|(name, _)| !Equipment::has_parameter(name));
    header.variant.extend(own.cloned());
    story::with_header(text, &header)
}

/// Returns the plan without its faults and drawn parameters, on a perfect network, shortened to
/// this many seconds.
fn without_faults(plan: Plan, seconds: u64) -> Plan {
    let end = seconds * SECONDS;
    let mut plan = Plan {
        parameters: Vec::new(),
        conditions: Conditions::calm(),
        byzantine: NodeSet::EMPTY,
        faults: Vec::new(),
        heal: end,
        core: NodeSet::first(plan.nodes),
        settle: 0,
        ..plan
    };
    plan.operations.retain(|operation| operation.at < end);
    plan
}
