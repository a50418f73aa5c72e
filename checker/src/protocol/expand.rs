//! The transitions that are enabled in a state.
//!
//! Some are left out, which loses no behaviour:
//! - *Losing a message* is not a transition. Whatever can happen after the loss can also happen
//!   while the message stays in flight forever, and safety does not require that it arrives.
//! - *A message that has no effect* on its receiver is not delivered. On a lossy network, the state
//!   in which it stays in flight allows everything that the other state allows: it takes no room,
//!   since an equal message sent later would only take its place.
//! - *A request that has no effect* is not made. For safety, a monitor uses requests only to know
//!   which indications are allowed, so the client might as well not have made it. When liveness is
//!   checked, the request is made if it changes the monitor, which may now wait for a response.
//! - *A message to oneself* is delivered in the step that sent it, as every driver does. Steps of
//!   other nodes in between touch neither this node nor what it sends, so they may come before or
//!   after. A crash in between is covered by a crash afterwards: the disk is the same, since what
//!   is not yet durable is lost either way, and additional messages may be lost. Only additional
//!   indications remain, so the monitor observes at least as much.
//! - *A crash that preserves some frames* is the same as that many syncs, and then the crash.
//! - *Time* does not pass, unless [`Timing`] says otherwise: a timer may fire at any moment.
//!   Clocks advance only within the budget of ticks.
//!
//! *Messages of a crashed node* may be lost even on reliable links, which guarantee nothing for a
//! sender that crashes. While the node is down, they need not arrive. Until it restarts, they may
//! be lost one by one; on a FIFO link, the latest first.

use model::NodeId;

use super::bounds::{Flushing, Network, TICK, Timing};
use super::cache::Cache;
use super::computation::Observation;
use super::erased::Outcome;
use super::state::{Channel, State};
use super::system::ProtocolSystem;
use super::timers::TimeStep;
use super::transition::{Action, Transition};
use crate::system::{Successors, Violation};

/// The successors of a state of a protocol.
pub type ProtocolSuccessors = Successors<Transition, State>;

impl ProtocolSystem<'_> {
    /// Adds all transitions of a state.
    pub(super) fn expand(
        &self,
        cache: &mut Cache,
        state: &State,
        successors: &mut ProtocolSuccessors,
    ) {
        self.update(cache, state);
        let layout = &self.layout;
        for ((_, to), index) in self.deliverable(cache, state) {
            self.add_delivery(cache, state, (to, index), successors);
        }
        self.add_forgeries(cache, state, successors);
        let due = self.next_due(cache, state);
        let first = due.and_then(|due| self.first_of_round(state, due));
        for node in self.honest_nodes() {
            let facts = cache.facts(state[node.index()]);
            let mut add = |action| self.add_action(cache, state, (node, action, 0), successors);
            if !facts.is_up {
                if self.bounds.recovery {
                    add(Action::Restart);
                    if self.bounds.repairs {
                        add(Action::Repair);
                    }
                }
                // A synchronous round waits for the messages in flight, unless they are lost.
                if self.bounds.recovery || self.bounds.timing == Timing::Synchronous {
                    self.add_losses(cache, state, node, successors);
                }
                continue;
            }
            let requests = 0..layout.requests_of(node);
            let open = requests.filter(|&request| !layout.is_made(state, node, request));
            open.for_each(|request| add(Action::Request(request)));
            if self.bounds.flushing == Flushing::Free {
                add(Action::Flush);
            }
            if facts.frames > 0 {
                add(Action::Sync);
            }
            if let Some(due) = due.filter(|_| first.is_none_or(|first| first == node)) {
                self.add_timeouts(cache, state, (node, due), successors);
            }
            if layout.crashes(state) > 0 {
                self.add_action(cache, state, (node, Action::Crash, 0), successors);
            }
        }
        if layout.ticks(state) > 0 {
            self.add_tick(cache, state, successors);
        }
    }

    /// Adds the passing of time, on all clocks at once.
    fn add_tick(&self, cache: &mut Cache, state: &State, successors: &mut ProtocolSuccessors) {
        let step = TimeStep::Tick { span: TICK.as_nanos() as u64 };
        let mut later = state.clone();
        for node in 0..self.layout.nodes {
            later[node] = self.pass_time(cache, state[node], step);
        }
        self.layout.spend_tick(&mut later);
        let transition = Transition { node: NodeId(0), action: Action::Tick, branch: 0 };
        successors.add(transition, later);
    }

    /// Returns the messages that can arrive now: their channels, and their indices among those in
    /// flight.
    pub(super) fn deliverable(&self, cache: &Cache, state: &State) -> Vec<(Channel, usize)> {
        let mut deliverable = Vec::new();
        let flight = &state[self.layout.messages()..];
        let channel = |message: u32| cache.channel(message);
        self.bounds.network.deliverable(flight, channel, |index| {
            let (from, to) = channel(flight[index]);
            if cache.facts(state[to.index()]).is_up {
                deliverable.push(((from, to), index));
            }
        });
        deliverable
    }

    /// Adds the delivery of the message with this index among those in flight.
    pub(super) fn add_delivery(
        &self,
        cache: &mut Cache,
        state: &State,
        (to, index): (NodeId, usize),
        successors: &mut ProtocolSuccessors,
    ) {
        let message = state[self.layout.messages() + index];
        self.add_action(cache, state, (to, Action::Deliver(message), index), successors);
    }

    /// Adds every timer of a node that may fire by the time `due`.
    pub(super) fn add_timeouts(
        &self,
        cache: &mut Cache,
        state: &State,
        (node, due): (NodeId, u64),
        successors: &mut ProtocolSuccessors,
    ) {
        let number = state[node.index()];
        for timer in 0..cache.facts(number).timers {
            let action = Action::Timeout(timer);
            if self.bounds.timing == Timing::Free {
                self.add_action(cache, state, (node, action, 0), successors);
                continue;
            }
            let earliest = self.protocol.firing_windows(number)[timer as usize].earliest;
            if earliest <= due {
                let mut later = state.clone();
                let elapsed = TimeStep::Elapsed { min: earliest, max: due };
                for node in 0..self.layout.nodes {
                    later[node] = self.pass_time(cache, state[node], elapsed);
                }
                self.add_action(cache, &later, (node, action, 0), successors);
            }
        }
    }

    /// Adds the arrival of each forged message.
    fn add_forgeries(&self, cache: &mut Cache, state: &State, successors: &mut ProtocolSuccessors) {
        if self.byzantine.is_empty() || !self.layout.may_forge(state, 1) {
            return;
        }
        for &(to, message) in self.forgeries(cache).iter() {
            if cache.facts(state[to.index()]).is_up {
                self.add_action(cache, state, (to, Action::Forge(message), 0), successors);
            }
        }
    }

    /// Adds all outcomes of an action at a node. `index` is that of a delivered message among those
    /// in flight.
    pub(super) fn add_action(
        &self,
        cache: &mut Cache,
        state: &State,
        (node, action, index): (NodeId, Action, usize),
        successors: &mut ProtocolSuccessors,
    ) {
        let number = state[node.index()];
        if cache.no_ops.contains(number, action) {
            return;
        }
        let outcomes = self.act(cache, number, action);
        // With partial-order reduction, only safety is checked.
        let checks_liveness = cache.checks_liveness && !cache.enabled.is_recording;
        let may_create_obligation = checks_liveness && matches!(action, Action::Request(_));
        let may_skip = self.may_skip(action);
        if may_skip
            && !may_create_obligation
            && outcomes.iter().all(|outcome| outcome.is_no_op(number))
        {
            cache.no_ops.insert(number, action);
        }
        let monitor = state[self.layout.monitor()];
        for (branch, outcome) in outcomes.iter().enumerate() {
            let transition = Transition { node, action, branch: branch as u16 };
            let (after, messages, indications, marks) = match outcome {
                Outcome::Done { node, messages, indications, marks, .. } => {
                    (*node, messages, *indications, marks)
                }
                Outcome::Violated { violation, .. } => {
                    successors.add_violation(transition, violation.clone());
                    continue;
                }
            };
            cache.marks |= marks;
            let observed = self.observe_step(cache, monitor, transition, indications);
            let changes_monitor = observed.as_ref() != Ok(&monitor);
            let matters = may_create_obligation && changes_monitor;
            if outcome.is_no_op(number) && may_skip && !matters {
                continue;
            }
            let monitor = match observed {
                Ok(monitor) => monitor,
                Err(violation) => {
                    successors.add_violation(transition, violation);
                    continue;
                }
            };
            if cache.enabled.add(transition, after, indications, messages) {
                successors.skip();
                continue;
            }
            let after = self.with_new_timers(cache, state, action, after);
            self.begin_state(cache, state, transition, index);
            cache.state[node.index()] = after;
            cache.state[self.layout.monitor()] = monitor;
            self.send(cache, messages);
            successors.add(transition, cache.state.as_slice().into());
        }
    }

    /// Returns the monitor after a step of a node.
    pub(super) fn observe_step(
        &self,
        cache: &mut Cache,
        monitor: u32,
        transition: Transition,
        indications: u32,
    ) -> Result<u32, Violation> {
        let Transition { node, action, .. } = transition;
        let mut monitor = monitor;
        match action {
            Action::Request(request) => {
                monitor = self.observe(cache, (monitor, node, Observation::Request(request)))?;
            }
            Action::Crash => monitor = self.observe(cache, (monitor, node, Observation::Crash))?,
            _ => {}
        }
        if indications != 0 {
            let observation = Observation::Indications(indications);
            monitor = self.observe(cache, (monitor, node, observation))?;
        }
        Ok(monitor)
    }

    /// Adds each loss of a message that a node had sent before it crashed.
    fn add_losses(
        &self,
        cache: &mut Cache,
        state: &State,
        node: NodeId,
        successors: &mut ProtocolSuccessors,
    ) {
        let start = self.layout.messages();
        let flight = &state[start..];
        let Cache { known, enabled, .. } = cache;
        let channel = |message: u32| known.channels[message as usize];
        for (index, &message) in flight.iter().enumerate() {
            let next = flight.get(index + 1).copied();
            let is_last = match self.bounds.network {
                // On such a network, no message needs to arrive anyway.
                Network::Lossy { .. } | Network::Duplicating => return,
                Network::Reliable { .. } => next != Some(message),
                Network::Fifo { .. } => next.map(channel) != Some(channel(message)),
            };
            if is_last && channel(message).0 == node {
                let transition = Transition { node, action: Action::Lose(message), branch: 0 };
                if enabled.add(transition, state[node.index()], 0, &[]) {
                    successors.skip();
                    continue;
                }
                let mut successor = state.to_vec();
                successor.remove(start + index);
                successors.add(transition, successor.into());
            }
        }
    }

    /// Returns whether an action may be left out if it has no effect. See the header.
    fn may_skip(&self, action: Action) -> bool {
        match action {
            Action::Flush | Action::Request(_) | Action::Forge(_) => true,
            Action::Deliver(_) => matches!(self.bounds.network, Network::Lossy { .. }),
            Action::Timeout(_)
            | Action::Sync
            | Action::Crash
            | Action::Restart
            | Action::Repair
            | Action::Lose(_)
            | Action::Tick => false,
        }
    }

    /// Begins a successor in the cache: the same state, without what the transition uses up.
    fn begin_state(&self, cache: &mut Cache, state: &State, transition: Transition, index: usize) {
        let successor = &mut cache.state;
        successor.clear();
        successor.extend_from_slice(state);
        match transition.action {
            Action::Deliver(_) if self.bounds.network.consumes() => {
                successor.remove(self.layout.messages() + index);
            }
            Action::Forge(_) => self.layout.spend_forgery(successor),
            Action::Timeout(_) => self.layout.spend_timeout(successor),
            Action::Request(request) => {
                self.layout.make_request(successor, transition.node, request);
            }
            Action::Crash => self.layout.spend_crash(successor),
            _ => {}
        }
    }

    /// Sends messages in the successor in the cache.
    fn send(&self, cache: &mut Cache, messages: &[u32]) {
        let Cache { state, known, dropped, .. } = cache;
        let start = self.layout.messages();
        for &message in messages {
            let channel = |message: u32| known.channels[message as usize];
            let is_kept = self.bounds.network.send(state, start, message, channel);
            *dropped += u64::from(!is_kept);
        }
    }
}
