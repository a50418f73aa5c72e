//! Makes every protocol of the lab a subject of the simulator and the checker.

use model::{Epoch, Invariant, Moment, NodeId, NodeSet, Process, Random, Rule};
use simulator::rename::Symmetry;
use simulator::{Layout, Mark, Sketch, Subject, SystemModel};

use crate::exhibit::{self, Exhibit, Lab, MonitorOf};

impl<P: Exhibit> Subject for Lab<P> {
    type Process = P;
    type Monitor = MonitorOf<P>;

    fn name(&self) -> &'static str {
        P::CARD.name
    }

    fn nodes(&self) -> usize {
        self.nodes
    }

    fn process(&self, node: NodeId) -> P {
        P::process(self, node)
    }

    fn monitor(&self) -> MonitorOf<P> {
        P::monitor(self)
    }

    fn clock(&self, node: NodeId) -> Moment {
        P::clock(self, node)
    }

    fn time_of_day(&self, node: NodeId) -> Option<Moment> {
        P::time_of_day(self, node)
    }

    fn message_size(&self, message: &P::Message) -> Option<u64> {
        P::message_size(self, message)
    }

    fn invariants(&self) -> Vec<Invariant<P>> {
        let mut invariants = P::invariants();
        invariants.retain(|invariant| self.checked.invariants.contains(invariant.name));
        invariants
    }

    const RULES: &'static [Rule<P>] = P::RULES;

    const AIMS_FAULTS: bool = P::AIMS_FAULTS;

    const STEP_SAMPLING: u32 = P::STEP_SAMPLING;

    /// A declared mutant exists to show what harm a broken rule does, so its runs continue.
    fn checks_rules(&self) -> bool {
        self.checked.invariants.are_all() && self.mutant.is_none()
    }

    fn step(&self, before: &P, after: &P) -> Result<(), String> {
        if self.checked.invariants.are_all() { P::check_step(before, after) } else { Ok(()) }
    }

    fn marks(&self) -> Vec<Mark<P>> {
        P::MARKS.to_vec()
    }

    fn requests(&self, node: NodeId) -> Vec<P::Request> {
        P::requests(self, node)
    }

    fn request(&self, node: NodeId, count: u64, random: &mut Random) -> Option<P::Request> {
        <P as Exhibit>::request(self, node, count, random)
    }

    fn model(&self) -> SystemModel {
        P::model(self)
    }

    fn byzantine(&self) -> NodeSet {
        P::byzantine(self)
    }

    fn forgeries(&self, from: NodeId, to: NodeId) -> Vec<<P as Process>::Message> {
        P::forgeries(self, from, to)
    }

    fn is_periodic(&self, message: &P::Message) -> bool {
        P::is_periodic(message)
    }

    fn check_at_rest(&self, processes: &[&P]) -> Result<(), String> {
        P::check_at_rest(processes)
    }

    fn is_joining(&self, process: &P) -> bool {
        process.is_joining()
    }

    fn epoch_name(&self) -> &'static str {
        P::EPOCH_NAME
    }

    fn epoch(&self, process: &P) -> Option<Epoch> {
        process.epoch()
    }

    fn node_name(&self, node: NodeId) -> Option<String> {
        P::node_name(self, node)
    }

    fn layout(&self) -> Layout {
        P::layout(self)
    }

    fn sketch(&self, process: &P) -> Sketch {
        Exhibit::sketch(process)
    }

    fn resized(&self, nodes: usize) -> Option<Lab<P>> {
        P::resized(self, nodes)
    }

    fn draw_parameters(&self, random: &mut Random) -> Vec<(String, String)> {
        exhibit::draw_parameters(self.parameters(), random)
    }

    fn with_parameters(&self, parameters: &[(String, String)]) -> Option<Lab<P>> {
        Some(self.with_drawn(parameters))
    }

    fn symmetry(&self) -> Option<Symmetry<Lab<P>>> {
        P::symmetry(self)
    }

    fn within(&self, processes: &[&P]) -> bool {
        P::within(self, processes)
    }
}
