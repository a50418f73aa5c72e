//! Fairness and obligations of a protocol, for checking liveness.
//!
//! From some point on there are no more faults: no node crashes, and a node that is down may stay
//! down. Nodes that are up then take each step that stays enabled, and reliable links deliver every
//! message that stays in flight. Clients need not make requests, and crashed nodes need not
//! restart.

use model::{Fingerprint, NodeId, NodeSet};

use super::cache::Cache;
use super::state::State;
use super::system::ProtocolSystem;
use super::transition::{Action, StorySteps, Transition};
use crate::system::{Fairness, Violation};

/// Returns the fairness class of an action, which stays the same while other actions happen.
fn class(node: NodeId, kind: u8, argument: u64) -> u64 {
    Fingerprint::of(&(node, kind, argument))
}

impl ProtocolSystem<'_> {
    /// Succeeds if liveness can be checked within these bounds; the error says what to change.
    pub(super) fn check_fairness(&self) -> Result<(), String> {
        if self.symmetry.is_some() {
            return Err("liveness cannot be checked with symmetry reduction: set `symmetry` to \
                        false"
                .into());
        }
        match self.bounds.network.is_reliable() {
            true => Ok(()),
            false => Err("liveness needs reliable links, because this network may lose every \
                          message: choose `Reliable` or `Fifo`"
                .into()),
        }
    }

    /// Returns the pending obligation of the monitor. Nothing is guaranteed while fewer nodes are
    /// up than the subject needs.
    pub(super) fn obligation_of(&self, cache: &mut Cache, state: &State) -> Option<String> {
        self.update(cache, state);
        let is_up = |node: &NodeId| cache.facts(state[node.index()]).is_up;
        let up: NodeSet = self.nodes().filter(is_up).collect();
        if up.len() < self.core {
            return None;
        }
        let obligation = self.obligation(cache, (state[self.layout.monitor()], up));
        obligation.as_deref().map(str::to_string)
    }

    pub(super) fn fairness_of(
        &self,
        cache: &mut Cache,
        state: &State,
        transition: Transition,
    ) -> Fairness {
        self.update(cache, state);
        let Transition { node, action, .. } = transition;
        match action {
            Action::Deliver(message) => {
                let sender = cache.channel(message).0;
                let is_byzantine = self.byzantine.contains(sender);
                // With synchronous rounds, time passes only once a message has arrived or is lost,
                // even if its sender has crashed.
                let has_rounds = self.bounds.timing.has_rounds();
                match is_byzantine || has_rounds || cache.facts(state[sender.index()]).is_up {
                    true => Fairness::Weak(class(node, 0, u64::from(message))),
                    false => Fairness::None,
                }
            }
            Action::Timeout(timer) => {
                let timers = self.protocol.timers(state[node.index()]);
                Fairness::Weak(class(node, 1, timers[timer as usize]))
            }
            Action::Flush => Fairness::Weak(class(node, 2, 0)),
            Action::Sync => Fairness::Weak(class(node, 3, 0)),
            Action::Request(_)
            | Action::Restart
            | Action::Repair
            | Action::Forge(_)
            | Action::Lose(_)
            | Action::Tick => Fairness::None,
            Action::Crash => Fairness::Fault,
        }
    }

    /// Returns the classes of the timers that would fire if the budget of timeouts were not used
    /// up.
    pub(super) fn cut_off_timers(&self, state: &State) -> Vec<u64> {
        if self.layout.timeouts(state) > 0 {
            return Vec::new();
        }
        let of_node = |node: NodeId| {
            let timers = self.protocol.timers(state[node.index()]).into_iter();
            timers.map(move |timer| class(node, 1, timer))
        };
        self.nodes().flat_map(of_node).collect()
    }

    pub(super) fn lasso_story(
        &self,
        stem: Vec<StorySteps>,
        cycle: Vec<StorySteps>,
        violation: &Violation,
    ) -> String {
        let steps = stem.len();
        let comment = match cycle.len() {
            0 => format!("# After these {steps} steps, nothing more needs to happen.\n"),
            count => {
                format!("# After the first {steps} steps, the last {count} repeat forever.\n")
            }
        };
        let steps: Vec<StorySteps> = stem.into_iter().chain(cycle).collect();
        let story = self.protocol.story(&steps, violation);
        // The first line of a story names its subject.
        match story.split_once('\n') {
            Some((subject, rest)) => format!("{subject}\n{comment}{rest}"),
            None => story,
        }
    }
}
