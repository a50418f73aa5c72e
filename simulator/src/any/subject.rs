//! A protocol to explore or simulate, with its types erased.

use std::sync::Arc;

use model::{Choices, Moment, NodeId, NodeSet, Random};
use monitors::Monitor;

use super::erased_subject::{ErasedSubject, IndicationOf, RequestOf, ValueKind, erase_subject};
use super::host::{AnyEvent, AnyHost};
use super::illustrator::Illustrator;
use super::monitor::AnyMonitor;
use super::process::{AnyProcess, BoxedProcess};
use super::value::AnyValue;
use super::workload::{AnyWorkload, erase};
use crate::bandwidth::encoded_size;
use crate::equipment::Equipment;
use crate::failures::Failures;
use crate::model::SystemModel;
use crate::plan::Plan;
use crate::rename::Renaming;
use crate::subject::{Subject, operation_random};
use crate::trace::Epoch;
use crate::tree::Tree;
use crate::workload::{Clients, OpenLoop, Workload};

/// A protocol with its number of nodes, its properties and its clients. All tools work on this
/// type.
#[derive(Clone)]
pub struct AnySubject {
    subject: Arc<dyn ErasedSubject>,
    /// The names of the invariants.
    invariants: Arc<[&'static str]>,
    /// The names of the coverage marks.
    marks: Arc<[&'static str]>,
    equipment: Equipment,
}

impl<S: Subject> From<S> for AnySubject {
    /// Erases the types of a subject, whose clients form an open loop.
    fn from(subject: S) -> AnySubject {
        AnySubject::of(erase_subject(subject, Arc::new(OpenLoop)), Equipment::default())
    }
}

impl AnySubject {
    /// Erases the types of a subject and of its clients.
    pub fn new<S: Subject>(
        subject: S,
        workload: impl Workload<RequestOf<S>, IndicationOf<S>> + 'static,
    ) -> AnySubject {
        AnySubject::of(erase_subject(subject, erase(workload)), Equipment::default())
    }

    /// Wraps an erased subject, and caches its names.
    fn of(subject: Arc<dyn ErasedSubject>, equipment: Equipment) -> AnySubject {
        let (invariants, marks) = (subject.invariant_names().into(), subject.mark_names().into());
        AnySubject { subject, invariants, marks, equipment }
    }

    /// Returns the name of the protocol on the command line of `synod`.
    pub fn name(&self) -> &'static str {
        self.subject.name()
    }

    /// Returns the number of nodes.
    pub fn nodes(&self) -> usize {
        self.subject.nodes()
    }

    /// Returns a new process, before recovery and start.
    pub fn process(&self, node: NodeId) -> BoxedProcess {
        self.subject.process(node)
    }

    /// Returns a node that has recovered the content of the disk but has not started.
    pub fn host(&self, node: NodeId, disk: &dyn AnyProcess, choices: Choices) -> AnyHost {
        self.subject.host(node, disk, choices)
    }

    /// Returns a new monitor for all nodes.
    pub fn monitor(&self) -> AnyMonitor {
        self.subject.monitor()
    }

    /// Returns what the clock of a node shows when a story or an exploration begins.
    pub fn clock(&self, node: NodeId) -> Moment {
        self.subject.clock(node)
    }

    /// Returns the time of day at a node when a run begins, if the node has this second clock.
    pub fn time_of_day(&self, node: NodeId) -> Option<Moment> {
        self.subject.time_of_day(node)
    }

    /// Returns the bytes of a message, without the header that a link adds.
    pub fn message_size(&self, message: &AnyValue) -> u64 {
        self.subject.message_size(message).unwrap_or_else(|| encoded_size(&message.tree()))
    }

    /// Returns the links and disks of its simulated runs.
    pub fn equipment(&self) -> Equipment {
        self.equipment
    }

    /// Returns the same subject and clients on other links and disks.
    #[must_use]
    pub fn with_equipment(self, equipment: Equipment) -> AnySubject {
        AnySubject { equipment, ..self }
    }

    /// Returns a new monitor that knows the Byzantine nodes of explorations and stories.
    pub fn initial_monitor(&self) -> AnyMonitor {
        let mut monitor = self.monitor();
        self.byzantine().iter().for_each(|node| monitor.byzantine(node));
        monitor
    }

    /// Returns the names of the invariants.
    pub fn invariants(&self) -> &[&'static str] {
        &self.invariants
    }

    /// Checks all invariants. The processes are in the order of their nodes.
    ///
    /// # Errors
    /// Returns the name of the first violated invariant, and a sentence that describes the
    /// violation.
    pub fn check_invariants(
        &self,
        processes: &[&dyn AnyProcess],
    ) -> Result<(), (&'static str, String)> {
        if self.invariants.is_empty() {
            return Ok(());
        }
        let checked = self.subject.check_invariants(None, processes);
        checked.map_err(|(index, why)| (self.invariants[index], why))
    }

    /// Returns whether the invariant with this index holds.
    pub fn invariant_holds(&self, invariant: usize, processes: &[&dyn AnyProcess]) -> bool {
        self.subject.check_invariants(Some(invariant), processes).is_ok()
    }

    /// Checks one step of one process, given its states before and after the step.
    ///
    /// # Errors
    /// Returns a sentence that describes the violation.
    pub fn step(&self, before: &dyn AnyProcess, after: &dyn AnyProcess) -> Result<(), String> {
        self.subject.step(before, after)
    }

    /// Returns whether there are rules to check.
    pub(crate) fn checks_rules(&self) -> bool {
        self.subject.checks_rules()
    }

    /// Returns whether random runs aim faults at rare moments.
    pub(crate) fn aims_faults(&self) -> bool {
        self.subject.aims_faults()
    }

    /// Returns after how many checks of the invariants the steps of a wake-up are checked.
    pub(crate) fn step_sampling(&self) -> u32 {
        self.subject.step_sampling()
    }

    /// Returns a number that is the same for events that differ only in numbers and texts.
    pub(crate) fn shape_of(&self, event: &AnyEvent) -> u64 {
        self.subject.shape_of(event)
    }

    /// Does the same for a message.
    pub(crate) fn shape_of_message(&self, message: &AnyValue) -> u64 {
        self.subject.shape_of_message(message)
    }

    /// Returns a number that is the same for all events of one variant, such as all Appends.
    pub(crate) fn kind_of(&self, event: &AnyEvent) -> u8 {
        self.subject.kind_of(event)
    }

    /// Returns the name of a rule that a process breaks if it handles this event next.
    pub fn broken_rule(
        &self,
        process: &dyn AnyProcess,
        event: &AnyEvent,
        now: Moment,
    ) -> Option<&'static str> {
        self.subject.broken_rule(process, event, now)
    }

    /// Returns the names of the coverage marks, at most 64.
    pub fn marks(&self) -> &[&'static str] {
        &self.marks
    }

    /// Returns the set of all coverage marks, one bit each.
    pub fn all_marks(&self) -> u64 {
        u64::MAX.checked_shr(64 - self.marks.len() as u32).unwrap_or(0)
    }

    /// Returns the requests that the checker may send to `node` and that stories may name.
    pub fn requests(&self, node: NodeId) -> Vec<AnyValue> {
        self.subject.requests(node)
    }

    /// Returns the request of operation number `count` at a node, in the run with this seed.
    pub fn request(&self, seed: u64, node: NodeId, count: u64) -> Option<AnyValue> {
        self.subject.request(node, count, &mut operation_random(seed, count))
    }

    /// Returns the system model: the assumptions about links, processes and time.
    pub fn model(&self) -> SystemModel {
        self.subject.model()
    }

    /// Returns the faults that may occur in a random run.
    pub fn failures(&self) -> Failures {
        self.subject.failures()
    }

    /// Returns the nodes that are Byzantine in explorations and stories.
    pub fn byzantine(&self) -> NodeSet {
        self.subject.byzantine()
    }

    /// Returns the messages that a Byzantine node may forge for another node.
    pub fn forgeries(&self, node: NodeId, to: NodeId) -> Vec<AnyValue> {
        self.subject.forgeries(node, to)
    }

    /// Returns whether nodes send this message periodically, even if there is nothing to do.
    pub fn is_periodic(&self, message: &AnyValue) -> bool {
        self.subject.is_periodic(message)
    }

    /// Checks the correct nodes some time after the last request and the last fault.
    ///
    /// # Errors
    /// Returns a sentence that describes the violation.
    pub fn check_at_rest(&self, processes: &[&dyn AnyProcess]) -> Result<(), String> {
        self.subject.check_at_rest(processes)
    }

    /// Returns whether a process waits for all others before it takes part for the first time.
    pub fn is_joining(&self, process: &dyn AnyProcess) -> bool {
        self.subject.is_joining(process)
    }

    /// Returns what the protocol calls its epochs, such as terms or ballots.
    pub fn epoch_name(&self) -> &'static str {
        self.subject.epoch_name()
    }

    /// Returns the epoch (term, view, ballot or phase) of a process, for diagrams.
    pub fn epoch(&self, process: &dyn AnyProcess) -> Option<Epoch> {
        self.subject.epoch(process)
    }

    pub(crate) fn illustrator(&self) -> &dyn Illustrator {
        self.subject.illustrator()
    }

    /// Returns the same subject and clients with another number of nodes, if the protocol supports
    /// it.
    pub fn resized(&self, nodes: usize) -> Option<AnySubject> {
        Some(AnySubject::of(self.subject.resized(nodes)?, self.equipment))
    }

    /// Draws limits and timeouts for a random run, as names and values.
    pub fn draw_parameters(&self, random: &mut Random) -> Vec<(String, String)> {
        self.subject.draw_parameters(random)
    }

    /// Returns the same subject and clients with these drawn parameters, of the protocol or of its
    /// [`Equipment`].
    ///
    /// # Panics
    /// The subject has no such parameters.
    pub fn with_parameters(&self, parameters: &[(String, String)]) -> AnySubject {
        let equipment = self.equipment.with(parameters).unwrap_or_else(|why| panic!("{why}"));
        let mut own = parameters.to_vec();
        own.retain(|(name, _)| !Equipment::has_parameter(name));
        if own.is_empty() {
            return self.clone().with_equipment(equipment);
        }
        let subject = self.subject.with_parameters(&own);
        let subject = subject.expect("A plan has parameters only if its subject draws them.");
        AnySubject::of(subject, equipment)
    }

    /// Returns the groups of interchangeable nodes, if the subject declares any.
    pub fn groups(&self) -> Option<Vec<NodeSet>> {
        self.subject.groups()
    }

    /// Returns a process with its nodes renamed.
    ///
    /// # Panics
    /// Panics if the subject declares no interchangeable nodes.
    pub fn renamed_process(&self, process: &dyn AnyProcess, renaming: &Renaming) -> BoxedProcess {
        self.subject.renamed_process(process, renaming)
    }

    /// Returns a running node with its nodes renamed.
    ///
    /// # Panics
    /// Panics if the subject declares no interchangeable nodes.
    pub fn renamed_host(&self, host: &AnyHost, renaming: &Renaming) -> AnyHost {
        self.subject.renamed_host(host, renaming)
    }

    /// Returns a monitor with its nodes renamed.
    ///
    /// # Panics
    /// Panics if the subject declares no interchangeable nodes.
    pub fn renamed_monitor(&self, monitor: &AnyMonitor, renaming: &Renaming) -> AnyMonitor {
        self.subject.renamed_monitor(monitor, renaming)
    }

    /// Returns a process as a tree.
    ///
    /// # Panics
    /// Panics if the subject declares no interchangeable nodes.
    pub fn tree(&self, process: &dyn AnyProcess) -> Tree {
        self.subject.tree(process)
    }

    /// Returns a running node as a tree.
    ///
    /// # Panics
    /// Panics if the subject declares no interchangeable nodes.
    pub fn host_tree(&self, host: &AnyHost) -> Tree {
        self.subject.host_tree(host)
    }

    /// Returns whether the state is within the bounds of the exploration, so that the checker
    /// continues from it.
    pub fn within(&self, processes: &[&dyn AnyProcess]) -> bool {
        self.subject.within(processes)
    }

    /// Reads a value of the protocol from a tree.
    ///
    /// # Errors
    /// Returns an error if the tree does not represent such a value.
    pub fn read(&self, kind: ValueKind, tree: Tree) -> Result<AnyValue, String> {
        self.subject.read(kind, tree)
    }

    /// Returns the clients for the run of a plan.
    pub fn clients(&self, plan: &Plan) -> Box<dyn Clients<AnyValue, AnyValue> + '_> {
        let seed = plan.seed;
        let draw = Box::new(move |node, count| self.request(seed, node, count));
        self.subject.workload().clients(plan, draw)
    }

    /// Returns the workload, which describes how clients use the protocol.
    pub fn workload(&self) -> &AnyWorkload {
        self.subject.workload()
    }

    /// Damages the whole log of a node, except for its summary. A log without one stays intact.
    pub fn keep_only_summary(&self, node: NodeId, disk: &mut BoxedProcess) {
        let summary = disk.summary();
        if !summary.is_empty() {
            *disk = self.process(node);
            summary.into_iter().for_each(|record| disk.recover(record));
        }
    }
}
