//! The object-safe interface of a subject, and its implementation for every protocol.

use std::mem::discriminant;
use std::sync::Arc;

use model::{Choices, Host, Invariant, Mark, Moment, NodeId, NodeSet, Process, Random, Transition};

use super::host::{AnyEvent, AnyHost};
use super::illustrator::Illustrator;
use super::monitor::AnyMonitor;
use super::process::{AnyProcess, BoxedProcess};
use super::shape::shape;
use super::value::AnyValue;
use super::workload::AnyWorkload;
use crate::failures::Failures;
use crate::model::SystemModel;
use crate::rename::{Renaming, Symmetry};
use crate::subject::Subject;
use crate::trace::Epoch;
use crate::tree::Tree;

/// The role of a value in its protocol, which determines its type.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ValueKind {
    /// A request from the layer above.
    Request,
    /// An indication to the layer above.
    Indication,
    /// A message between nodes.
    Message,
    /// A record on disk.
    Record,
}

/// The object-safe interface of [`TypedSubject`], which `AnySubject` calls. Its methods
/// correspond to those of [`Subject`].
pub(super) trait ErasedSubject: Send + Sync {
    fn name(&self) -> &'static str;
    fn nodes(&self) -> usize;
    fn invariant_names(&self) -> Vec<&'static str>;
    fn mark_names(&self) -> Vec<&'static str>;
    fn process(&self, node: NodeId) -> BoxedProcess;
    fn host(&self, node: NodeId, disk: &dyn AnyProcess, choices: Choices) -> AnyHost;
    fn monitor(&self) -> AnyMonitor;
    fn clock(&self, node: NodeId) -> Moment;
    fn time_of_day(&self, node: NodeId) -> Option<Moment>;
    fn message_size(&self, message: &AnyValue) -> Option<u64>;
    fn check_invariants(
        &self,
        invariant: Option<usize>,
        processes: &[&dyn AnyProcess],
    ) -> InvariantResult;
    fn step(&self, before: &dyn AnyProcess, after: &dyn AnyProcess) -> Result<(), String>;
    fn checks_rules(&self) -> bool;
    fn aims_faults(&self) -> bool;
    fn step_sampling(&self) -> u32;
    fn shape_of(&self, event: &AnyEvent) -> u64;
    fn shape_of_message(&self, message: &AnyValue) -> u64;
    fn kind_of(&self, event: &AnyEvent) -> u8;
    fn broken_rule(
        &self,
        process: &dyn AnyProcess,
        event: &AnyEvent,
        now: Moment,
    ) -> Option<&'static str>;
    fn requests(&self, node: NodeId) -> Vec<AnyValue>;
    fn request(&self, node: NodeId, count: u64, random: &mut Random) -> Option<AnyValue>;
    fn model(&self) -> SystemModel;
    fn failures(&self) -> Failures;
    fn byzantine(&self) -> NodeSet;
    fn forgeries(&self, node: NodeId, to: NodeId) -> Vec<AnyValue>;
    fn is_periodic(&self, message: &AnyValue) -> bool;
    fn check_at_rest(&self, processes: &[&dyn AnyProcess]) -> Result<(), String>;
    fn is_joining(&self, process: &dyn AnyProcess) -> bool;
    fn epoch_name(&self) -> &'static str;
    fn epoch(&self, process: &dyn AnyProcess) -> Option<Epoch>;
    fn illustrator(&self) -> &dyn Illustrator;
    fn resized(&self, nodes: usize) -> Option<Arc<dyn ErasedSubject>>;
    fn draw_parameters(&self, random: &mut Random) -> Vec<(String, String)>;
    fn with_parameters(&self, parameters: &[(String, String)]) -> Option<Arc<dyn ErasedSubject>>;
    fn groups(&self) -> Option<Vec<NodeSet>>;
    fn renamed_process(&self, process: &dyn AnyProcess, renaming: &Renaming) -> BoxedProcess;
    fn renamed_host(&self, host: &AnyHost, renaming: &Renaming) -> AnyHost;
    fn renamed_monitor(&self, monitor: &AnyMonitor, renaming: &Renaming) -> AnyMonitor;
    fn tree(&self, process: &dyn AnyProcess) -> Tree;
    fn host_tree(&self, host: &AnyHost) -> Tree;
    fn within(&self, processes: &[&dyn AnyProcess]) -> bool;
    fn read(&self, kind: ValueKind, tree: Tree) -> Result<AnyValue, String>;
    fn workload(&self) -> &AnyWorkload;
}

/// The result of checking invariants. An error holds the index of the violated invariant and a
/// sentence that describes the violation.
pub(super) type InvariantResult = Result<(), (usize, String)>;

/// A subject with its clients. Caches the subject's invariants, coverage marks and symmetry.
struct TypedSubject<S: Subject> {
    subject: S,
    invariants: Vec<Invariant<S::Process>>,
    marks: Arc<[Mark<S::Process>]>,
    symmetry: Option<Symmetry<S>>,
    workload: Arc<AnyWorkload>,
}

pub(super) type RequestOf<S> = <<S as Subject>::Process as Process>::Request;
pub(super) type IndicationOf<S> = <<S as Subject>::Process as Process>::Indication;

/// Erases the type of a subject.
pub(super) fn erase_subject<S: Subject>(
    subject: S,
    workload: Arc<AnyWorkload>,
) -> Arc<dyn ErasedSubject> {
    let (invariants, marks) = (subject.invariants(), subject.marks());
    assert!(marks.len() <= 64, "A subject can have at most 64 coverage marks.");
    let symmetry = subject.symmetry();
    Arc::new(TypedSubject { subject, invariants, marks: marks.into(), symmetry, workload })
}

impl<S: Subject> TypedSubject<S> {
    fn symmetry(&self) -> &Symmetry<S> {
        self.symmetry.as_ref().expect("The subject declares no interchangeable nodes.")
    }
}

/// Returns the processes in their own type.
fn expect_all<'p, P: Process>(processes: &[&'p dyn AnyProcess]) -> Vec<&'p P> {
    processes.iter().map(|process| process.expect()).collect()
}

impl<S: Subject> ErasedSubject for TypedSubject<S> {
    fn name(&self) -> &'static str {
        self.subject.name()
    }

    fn nodes(&self) -> usize {
        self.subject.nodes()
    }

    fn invariant_names(&self) -> Vec<&'static str> {
        self.invariants.iter().map(|invariant| invariant.name).collect()
    }

    fn mark_names(&self) -> Vec<&'static str> {
        self.marks.iter().map(|mark| mark.name).collect()
    }

    fn process(&self, node: NodeId) -> BoxedProcess {
        BoxedProcess::new(self.subject.process(node))
    }

    fn host(&self, node: NodeId, disk: &dyn AnyProcess, choices: Choices) -> AnyHost {
        let process = disk.expect::<S::Process>().clone();
        AnyHost::new(Host::new(node, process), choices, Arc::clone(&self.marks))
    }

    fn monitor(&self) -> AnyMonitor {
        AnyMonitor::new::<RequestOf<S>, IndicationOf<S>, _>(self.subject.monitor())
    }

    fn clock(&self, node: NodeId) -> Moment {
        self.subject.clock(node)
    }

    fn time_of_day(&self, node: NodeId) -> Option<Moment> {
        self.subject.time_of_day(node)
    }

    fn message_size(&self, message: &AnyValue) -> Option<u64> {
        self.subject.message_size(message.expect())
    }

    fn check_invariants(
        &self,
        invariant: Option<usize>,
        processes: &[&dyn AnyProcess],
    ) -> InvariantResult {
        let processes = expect_all(processes);
        let is_selected = |index: &usize| invariant.is_none_or(|invariant| invariant == *index);
        (0..self.invariants.len()).filter(is_selected).try_for_each(|index| {
            (self.invariants[index].holds)(&processes).map_err(|why| (index, why))
        })
    }

    fn step(&self, before: &dyn AnyProcess, after: &dyn AnyProcess) -> Result<(), String> {
        self.subject.step(before.expect(), after.expect())
    }

    fn checks_rules(&self) -> bool {
        !S::RULES.is_empty() && self.subject.checks_rules()
    }

    fn aims_faults(&self) -> bool {
        S::AIMS_FAULTS
    }

    fn step_sampling(&self) -> u32 {
        S::STEP_SAMPLING
    }

    fn shape_of(&self, event: &AnyEvent) -> u64 {
        match event {
            AnyEvent::Message(_, message) => self.shape_of_message(message),
            AnyEvent::Request(request) if const { S::AIMS_FAULTS } => {
                shape(&Some(request.expect::<RequestOf<S>>()))
            }
            _ => u64::from(self.kind_of(event)),
        }
    }

    fn shape_of_message(&self, message: &AnyValue) -> u64 {
        let message = message.expect::<<S::Process as Process>::Message>();
        if const { S::AIMS_FAULTS } { shape(message) } else { shape(&discriminant(message)) }
    }

    fn kind_of(&self, event: &AnyEvent) -> u8 {
        event.kind::<S::Process>(|message| self.subject.is_periodic(message))
    }

    fn broken_rule(
        &self,
        process: &dyn AnyProcess,
        event: &AnyEvent,
        now: Moment,
    ) -> Option<&'static str> {
        if const { S::RULES.is_empty() } {
            return None;
        }
        let event = self.subject.checks_rules().then(|| event.clone().typed())?;
        let step = Transition::new(process.expect(), event, now);
        S::RULES.iter().find(|rule| !(rule.holds)(&step)).map(|rule| rule.name)
    }

    fn requests(&self, node: NodeId) -> Vec<AnyValue> {
        self.subject.requests(node).into_iter().map(AnyValue::new).collect()
    }

    fn request(&self, node: NodeId, count: u64, random: &mut Random) -> Option<AnyValue> {
        self.subject.request(node, count, random).map(AnyValue::new)
    }

    fn model(&self) -> SystemModel {
        self.subject.model()
    }

    fn failures(&self) -> Failures {
        self.subject.failures()
    }

    fn byzantine(&self) -> NodeSet {
        self.subject.byzantine()
    }

    fn forgeries(&self, node: NodeId, to: NodeId) -> Vec<AnyValue> {
        self.subject.forgeries(node, to).into_iter().map(AnyValue::new).collect()
    }

    fn is_periodic(&self, message: &AnyValue) -> bool {
        self.subject.is_periodic(message.expect())
    }

    fn check_at_rest(&self, processes: &[&dyn AnyProcess]) -> Result<(), String> {
        self.subject.check_at_rest(&expect_all(processes))
    }

    fn is_joining(&self, process: &dyn AnyProcess) -> bool {
        self.subject.is_joining(process.expect())
    }

    fn epoch_name(&self) -> &'static str {
        self.subject.epoch_name()
    }

    fn epoch(&self, process: &dyn AnyProcess) -> Option<Epoch> {
        self.subject.epoch(process.expect())
    }

    fn illustrator(&self) -> &dyn Illustrator {
        &self.subject
    }

    fn resized(&self, nodes: usize) -> Option<Arc<dyn ErasedSubject>> {
        let subject = self.subject.resized(nodes)?;
        Some(erase_subject(subject, Arc::clone(&self.workload)))
    }

    fn draw_parameters(&self, random: &mut Random) -> Vec<(String, String)> {
        self.subject.draw_parameters(random)
    }

    fn with_parameters(&self, parameters: &[(String, String)]) -> Option<Arc<dyn ErasedSubject>> {
        let subject = self.subject.with_parameters(parameters)?;
        Some(erase_subject(subject, Arc::clone(&self.workload)))
    }

    fn groups(&self) -> Option<Vec<NodeSet>> {
        self.symmetry.as_ref().map(|symmetry| symmetry.groups().to_vec())
    }

    fn renamed_process(&self, process: &dyn AnyProcess, renaming: &Renaming) -> BoxedProcess {
        BoxedProcess::new(self.symmetry().process(process.expect(), renaming))
    }

    fn renamed_host(&self, host: &AnyHost, renaming: &Renaming) -> AnyHost {
        let host = self.symmetry().host(&host.expect().host, renaming);
        AnyHost::new(host, Choices::Seeded(Random::new(0)), Arc::clone(&self.marks))
    }

    fn renamed_monitor(&self, monitor: &AnyMonitor, renaming: &Renaming) -> AnyMonitor {
        let monitor = monitor.get::<RequestOf<S>, IndicationOf<S>, S::Monitor>();
        let monitor = monitor.expect("The monitor belongs to another subject.");
        AnyMonitor::new::<RequestOf<S>, IndicationOf<S>, _>(
            self.symmetry().monitor(monitor, renaming),
        )
    }

    fn tree(&self, process: &dyn AnyProcess) -> Tree {
        self.symmetry().tree(process.expect())
    }

    fn host_tree(&self, host: &AnyHost) -> Tree {
        let host = &host.expect::<S::Process>().host;
        let held = host.held_messages().map(|held| Tree::of(&held));
        Tree::Row(vec![self.symmetry().tree(host.process()), Tree::Row(held.collect())])
    }

    fn within(&self, processes: &[&dyn AnyProcess]) -> bool {
        self.subject.within(&expect_all(processes))
    }

    fn read(&self, kind: ValueKind, tree: Tree) -> Result<AnyValue, String> {
        match kind {
            ValueKind::Request => AnyValue::read::<RequestOf<S>>(tree),
            ValueKind::Indication => AnyValue::read::<IndicationOf<S>>(tree),
            ValueKind::Message => AnyValue::read::<<S::Process as Process>::Message>(tree),
            ValueKind::Record => AnyValue::read::<<S::Process as Process>::Record>(tree),
        }
    }

    fn workload(&self) -> &AnyWorkload {
        &*self.workload
    }
}
