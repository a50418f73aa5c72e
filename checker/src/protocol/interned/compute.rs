//! Computes the outcomes of actions, the steps of monitors, and the checks of processes.

use std::sync::Arc;

use ::simulator::any::{AnyEvent, AnyProcess};
use ::simulator::catch_panic;
use model::Moment;
use monitors::Monitor;

use super::local::Input;
use super::protocol::InternedProtocol;
use super::tables::{Envelope, Tables};
use crate::protocol::computation::{MonitorStep, Observation};
use crate::protocol::erased::Outcome;
use crate::protocol::transition::Action;
use crate::system::{StateCheck, Violation};

impl InternedProtocol<'_> {
    /// Returns the outcomes of an action at a node. If the action shows that the declared symmetry
    /// is wrong, that violation comes first.
    pub(super) fn outcomes(
        &self,
        tables: &mut Tables,
        number: u32,
        action: Action,
    ) -> Arc<[Outcome]> {
        let entry = Arc::clone(&tables.entries[number as usize]);
        let me = entry.node.me;
        let input = match action {
            // The loss of a message is no action of a node, so its outcomes are never computed.
            Action::Deliver(message) | Action::Forge(message) | Action::Lose(message) => {
                let Envelope { from, message, .. } = &**tables.messages.value(message);
                Input::Event(AnyEvent::Message(*from, message.clone()))
            }
            Action::Timeout(index) => {
                Input::Event(AnyEvent::Timer(entry.timers[index as usize].clone()))
            }
            Action::Request(index) => {
                let request = &self.requests[me.index()][index as usize];
                Input::Event(AnyEvent::Request(request.clone()))
            }
            Action::Flush => Input::Event(AnyEvent::Flush),
            Action::Sync => Input::Sync,
            Action::Crash => Input::Crash,
            Action::Restart => Input::Restart,
            Action::Repair => Input::Repair,
            Action::Tick => unreachable!("Time passes on all clocks, not at one node."),
        };
        let branches = self.branches(&entry.node, &input);
        let asymmetry = self.test_action(tables, &entry.node, &input, &branches);
        let asymmetry =
            asymmetry.map(|violation| Outcome::Violated { choices: [].into(), violation });
        let outcomes = branches.into_iter().map(|branch| {
            let choices = branch.choices.into();
            let effects = match branch.result {
                Ok(effects) => effects,
                Err(text) => {
                    return Outcome::Violated { choices, violation: Violation::panic(text) };
                }
            };
            let is_restart = matches!(action, Action::Crash | Action::Restart | Action::Repair);
            let (before, after) = (entry.node.process(), effects.node.process());
            if let Err(text) = self.subject.step(before, after)
                && !is_restart
            {
                let violation = Violation::new("a step of a node", text);
                return Outcome::Violated { choices, violation };
            }
            // Messages to Byzantine nodes need not arrive: the list of forgeries assumes that these
            // nodes know everything.
            let messages = effects.messages.into_iter();
            let messages = messages.filter(|(to, _)| !self.byzantine.contains(*to));
            let messages = messages.map(|(to, message)| Envelope { from: me, to, message });
            let indications = (effects.node.clock, effects.indications);
            Outcome::Done {
                choices,
                messages: messages.map(|envelope| tables.messages.intern(envelope).0).collect(),
                node: self.intern(tables, effects.node),
                indications: tables.intern_indications(indications),
                marks: effects.marks,
            }
        });
        asymmetry.into_iter().chain(outcomes.collect::<Vec<_>>()).collect()
    }

    /// Returns the monitor after an observation.
    pub(super) fn step_monitor(
        &self,
        tables: &mut Tables,
        step: MonitorStep,
    ) -> Result<u32, Violation> {
        let (monitor, node, observation) = step;
        let mut monitor = tables.monitors.value(monitor).as_ref().clone();
        let (clock, indications) = match observation {
            Observation::Indications(list) => {
                let (clock, indications) = &**tables.indications.value(list);
                (*clock, indications.as_slice())
            }
            _ => (Moment::ZERO, [].as_slice()),
        };
        // All clocks have advanced equally since the beginning.
        let elapsed = clock - self.subject.clock(node);
        let clocks = |other| self.subject.clock(other) + elapsed;
        let result = catch_panic(|| {
            match observation {
                Observation::Request(index) => {
                    monitor.requested(node, &self.requests[node.index()][index as usize]);
                }
                Observation::Crash => monitor.crashed(node),
                Observation::Indications(_) => {}
            }
            indications.iter().try_for_each(|indication| {
                monitor.clocks(&clocks);
                monitor.indicated(node, indication)
            })
        });
        let result = result.map_err(Violation::panic)?.map(|()| monitor);
        if let Some(violation) = self.test_observation(tables, step, &result) {
            return Err(violation);
        }
        let violated = |text: String| Violation::new("client-visible safety", text);
        Ok(tables.monitors.intern(result.map_err(violated)?).0)
    }

    /// Checks a combination of processes, given by their numbers.
    pub(super) fn check_processes(&self, processes: &[u32]) -> StateCheck {
        let tables = self.tables();
        let processes: Vec<_> =
            processes.iter().map(|&number| Arc::clone(tables.processes.value(number))).collect();
        drop(tables);
        let processes: Vec<&dyn AnyProcess> = processes.iter().map(|entry| &*entry.1).collect();
        let check = self.check_invariants(&processes);
        self.test_invariants(&processes, &check).map_or(check, StateCheck::Violated)
    }
}
