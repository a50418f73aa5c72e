//! Interns the values of a subject: gives each a number. Only this part of the checker knows the
//! subject's types.

mod compute;
mod local;
mod protocol;
mod symmetry;
mod symmetry_tests;
mod tables;

use std::fmt::Write;
use std::sync::Arc;

use ::simulator::story::{self, Step, StoryHeader};
use model::{Fingerprint, NodeId, NodeSet};
use monitors::Monitor;

pub use self::protocol::InternedProtocol;

use self::local::LocalState;
use self::tables::{Envelope, Tables};
use super::bounds::TICK;
use super::computation::{Computation, MonitorStep, Renamed};
use super::erased::{ErasedProtocol, Known, Outcome, Sizes};
use super::timers::{FiringWindow, TimeStep};
use super::transition::{Action, StorySteps};
use crate::system::{StateCheck, Violation};

impl ErasedProtocol for InternedProtocol<'_> {
    fn identity(&self) -> u64 {
        let nodes = NodeId::first(self.subject.nodes());
        let processes = nodes.map(|node| self.subject.process(node)).collect::<Vec<_>>();
        let monitor = self.subject.initial_monitor();
        let (invariants, marks) = (self.subject.invariants(), self.subject.marks());
        let requests = &self.requests;
        Fingerprint::of(&format!("{processes:?} {monitor:?} {requests:?} {invariants:?} {marks:?}"))
    }

    fn initial(&self) -> (Vec<u32>, u32) {
        let mut tables = self.tables();
        let nodes = NodeId::first(self.subject.nodes());
        let new =
            |node| LocalState::new(node, self.subject.process(node), self.subject.clock(node));
        let nodes = nodes.map(new);
        let nodes = nodes.map(|node| self.intern(&mut tables, node)).collect();
        (nodes, tables.monitors.intern(self.subject.initial_monitor()).0)
    }

    fn forgeries(&self) -> Arc<[(NodeId, u32)]> {
        let mut tables = self.tables();
        let mut list = Vec::new();
        let all = NodeId::first(self.subject.nodes());
        for from in self.byzantine.iter() {
            for to in all.clone().filter(|to| !self.byzantine.contains(*to)) {
                for message in self.subject.forgeries(from, to) {
                    list.push((to, tables.messages.intern(Envelope { from, to, message }).0));
                }
            }
        }
        list.into()
    }

    fn update(&self, known: &mut Known) {
        self.tables().update(known);
    }

    fn act(&self, known: &mut Known, node: u32, action: Action) -> Arc<[Outcome]> {
        let key = (node, action.code());
        let mut tables = self.tables();
        if !tables.outcomes.contains_key(&key) {
            let outcomes = self.outcomes(&mut tables, node, action);
            tables.outcomes.insert(key, outcomes);
            tables.computations.push(Computation::Action(node, key.1));
        }
        tables.update(known);
        // Each thread has its own copy, so that threads do not contend for one reference count.
        tables.outcomes[&key].to_vec().into()
    }

    fn observe(&self, step: MonitorStep) -> Result<u32, Violation> {
        let mut tables = self.tables();
        if !tables.monitor_steps.contains_key(&step) {
            let result = self.step_monitor(&mut tables, step);
            tables.monitor_steps.insert(step, result);
            tables.computations.push(Computation::Monitor(step));
        }
        tables.monitor_steps[&step].clone()
    }

    fn rename(&self, known: &mut Known, value: Renamed) -> u32 {
        let symmetry = self.symmetry.as_ref().expect("Only subjects with a symmetry are renamed.");
        let mut tables = self.tables();
        let number = match tables.renamed.get(&value) {
            Some(&number) => number,
            None => {
                let number = symmetry.rename(&mut tables, value);
                tables.renamed.insert(value, number);
                tables.computations.push(Computation::Renaming(value));
                number
            }
        };
        tables.update(known);
        number
    }

    fn pass_time(&self, known: &mut Known, node: u32, step: TimeStep) -> u32 {
        let mut tables = self.tables();
        let after = tables.entries[node as usize].node.after(step);
        let number = self.intern(&mut tables, after);
        tables.computations.push(Computation::Time(node, step));
        tables.update(known);
        number
    }

    fn check(&self, processes: &[u32]) -> StateCheck {
        self.check_processes(processes)
    }

    fn pending_obligation(&self, monitor: u32, up: NodeSet) -> Option<String> {
        let monitor = Arc::clone(self.tables().monitors.value(monitor));
        monitor.check_liveness(up).err()
    }

    fn timers(&self, node: u32) -> Vec<u64> {
        self.tables().entries[node as usize].timers.iter().map(Fingerprint::of).collect()
    }

    fn firing_windows(&self, node: u32) -> Vec<FiringWindow> {
        self.tables().entries[node as usize].windows.clone()
    }

    fn describe(
        &self,
        node: u32,
        action: Action,
        choices: &[u32],
        is_duplicated: bool,
    ) -> Vec<String> {
        let step = self.story_step(&self.tables(), node, action);
        let mut steps = Vec::new();
        match (action, step.clone()) {
            (Action::Forge(_), Step::Deliver { from, to, message }) => {
                steps.push(Step::Forge { from, to, message });
            }
            (Action::Deliver(_), Step::Deliver { from, to, message }) if is_duplicated => {
                steps.push(Step::Duplicate { from, to, message });
            }
            _ => {}
        }
        if !choices.is_empty() {
            steps.push(Step::Choose { answers: choices.to_vec() });
        }
        steps.push(step);
        steps.iter().map(Step::to_string).collect()
    }

    /// Replays the steps to add their effects. If that fails, the story holds the steps alone.
    fn story(&self, steps: &[StorySteps], violation: &Violation) -> String {
        let header = StoryHeader {
            subject: self.subject.name().to_owned(),
            nodes: self.subject.nodes(),
            auto_flush: self.options.flushes_eagerly,
            variant: Vec::new(),
        };
        let mut text = story::text(&header, &violation.to_string(), &[]);
        text.push_str("---\n\n");
        for steps in steps {
            let _ = write!(text, "{steps}\n---\n\n");
        }
        match story::replay(self.subject, &text) {
            Ok(text) => text,
            Err(error) => format!("# This story cannot be replayed: {error}\n{text}"),
        }
    }

    fn bytes(&self) -> usize {
        self.tables().bytes()
    }

    fn interned(&self) -> Vec<(&'static str, u64)> {
        self.tables().counts()
    }

    fn sizes(&self) -> Sizes {
        let tables = self.tables();
        Sizes {
            nodes: tables.nodes.len() as u64,
            messages: tables.messages.len() as u64,
            monitors: tables.monitors.len() as u64,
            indications: tables.indications.len() as u64,
        }
    }

    fn computations(&self) -> Vec<Computation> {
        self.tables().computations.clone()
    }
}

impl InternedProtocol<'_> {
    /// Describes an action at a node as a step of a story.
    fn story_step(&self, tables: &Tables, number: u32, action: Action) -> Step {
        let entry = &tables.entries[number as usize];
        let node = entry.node.me;
        match action {
            Action::Deliver(message) | Action::Forge(message) => {
                let Envelope { from, to, message } = (**tables.messages.value(message)).clone();
                Step::Deliver { from, to, message }
            }
            Action::Lose(message) => {
                let Envelope { from, to, message } = (**tables.messages.value(message)).clone();
                Step::Drop { from, to, message }
            }
            Action::Timeout(index) => {
                Step::Fire { node, timer: entry.timers[index as usize].clone() }
            }
            Action::Request(index) => {
                let request = self.requests[node.index()][index as usize].clone();
                Step::Request { node, request }
            }
            Action::Flush => Step::Flush { node },
            Action::Sync => Step::Sync { node },
            Action::Crash => Step::Crash { node },
            Action::Restart => Step::Restart { node },
            Action::Repair => Step::Repair { node },
            Action::Tick => Step::Wait { span: TICK },
        }
    }
}
