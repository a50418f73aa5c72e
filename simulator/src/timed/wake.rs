//! The main loop of a simulated node: it wakes, processes all available input and syncs.

use std::mem::take;

use model::NodeId;
use monitors::{InterfaceEvent, Monitor};

use super::driver::SimDriver;
use super::fault::CrashPoint;
use super::hardware::Input;
use super::queue::Item;
use super::timers::TimerCheck;
use super::{Node, Simulation, Violation};
use crate::any::{AnyEvent, AnyProcess, BoxedProcess, Loopback, StepResult};
use crate::story::Step;
use crate::trace::EventKind;

impl Simulation<'_> {
    pub(super) fn arrive(&mut self, index: usize, input: Input) {
        self.nodes[index].hardware.inbox.push_back(input);
        self.wake_when_free(index);
    }

    pub(super) fn check_timer(&mut self, index: usize, incarnation: u32, slot: u32) {
        let (hardware, now) = (&mut self.nodes[index].hardware, self.env.now);
        if hardware.incarnation != incarnation {
            return;
        }
        match hardware.timers.check(slot, now) {
            TimerCheck::Obsolete => {}
            TimerCheck::Later(due) => {
                self.env
                    .queue
                    .push(due, Item::TimerEntry { node: hardware.me.0, incarnation, slot });
            }
            TimerCheck::Now => {
                hardware.fired.push_back(slot);
                self.wake_when_free(index);
            }
        }
    }

    pub(super) fn synced(&mut self, index: usize, incarnation: u32, frames: u32) {
        let hardware = &mut self.nodes[index].hardware;
        if hardware.incarnation != incarnation {
            return;
        }
        if let Some(failed) =
            hardware.pending_crash.take_if(|crash| crash.point == CrashPoint::Sync)
        {
            self.env.fault_counts.failed_syncs += 1;
            return self.crash(index, failed);
        }
        let node = hardware.me;
        for _ in 0..frames {
            let frame = hardware.frames.pop_front().expect("A sync covers frames that were saved.");
            hardware.append(frame);
            self.env.note_step(|| Step::Sync { node });
        }
        hardware.syncing = 0;
        hardware.released += frames as usize;
        self.wake_when_free(index);
    }

    /// Wakes the node now or, if it is busy or paused, as soon as it is free.
    pub(super) fn wake_when_free(&mut self, index: usize) {
        let hardware = &mut self.nodes[index].hardware;
        let at = hardware.free_at(self.env.now);
        if at == self.env.now {
            return self.wake(index);
        }
        if !hardware.wake_queued {
            hardware.wake_queued = true;
            self.env
                .queue
                .push(at, Item::Wake { node: hardware.me.0, incarnation: hardware.incarnation });
        }
    }

    /// Processes all available input of the node and starts a sync.
    fn wake(&mut self, index: usize) {
        if self.process_inputs(index) {
            self.send_unprompted(index);
            let (hardware, env) = (&mut self.nodes[index].hardware, &mut self.env);
            hardware.busy_until = env.now + hardware.wake_cost(&env.conditions);
            self.begin_sync(index);
        }
        if self.coverage.is_some() {
            self.cover_sent(index);
        }
        self.wakes += 1;
        if self.wakes >= self.check_every {
            self.check_invariants();
        }
    }

    /// Gives a Byzantine node the chance to send a forged message of its own accord.
    fn send_unprompted(&mut self, index: usize) {
        let me = NodeId(index as u16);
        let byzantine = self.env.byzantine.as_mut().filter(|nodes| nodes.contains(me));
        if let Some((to, message)) = byzantine.and_then(|nodes| nodes.forge_unprompted(me)) {
            self.env.send(me, to, message);
        }
    }

    /// Processes input until none is left. Returns whether the node is still up.
    fn process_inputs(&mut self, index: usize) -> bool {
        let node = &mut self.nodes[index];
        let Some(host) = &mut node.host else { return true };
        let time_of_day = self.env.clocks[index].time_of_day(self.env.now);
        host.set_clocks(self.env.clock(node.hardware.me), time_of_day);
        let released = take(&mut node.hardware.released);
        if released > 0 {
            self.env.record_event(Some(node.hardware.me), EventKind::Sync, format_args!(""));
            host.synced(
                released,
                &mut SimDriver { hardware: &mut node.hardware, env: &mut self.env },
            );
        }
        let events = self.events;
        loop {
            self.pulse.begin_step();
            let before = self.before_step(index);
            let Some(is_up) = self.process_next_input(index) else {
                return true;
            };
            if let Some(before) = before {
                self.check_step(index, &*before);
            }
            if !is_up || self.env.violation.is_some() {
                return false;
            }
            self.check_event_limit(self.events - events);
        }
    }

    /// Returns a copy of a node whose next step is to be checked. Copies take time, so only the
    /// steps of the first wake-up after a check of the invariants are checked.
    fn before_step(&self, index: usize) -> Option<BoxedProcess> {
        if self.wakes > 0 {
            return None;
        }
        if self.check_every > 1 && !self.checks.is_multiple_of(self.subject.step_sampling()) {
            return None;
        }
        let host = self.nodes[index].host.as_ref()?;
        (!self.env.is_byzantine(NodeId(index as u16))).then(|| host.process().duplicate())
    }

    /// Checks the last step of a node, unless it has crashed in it.
    fn check_step(&mut self, index: usize, before: &dyn AnyProcess) {
        let Some(host) = &self.nodes[index].host else { return };
        if let Err(why) = self.subject.step(before, host.process()) {
            self.env.violation.get_or_insert(Violation::of_step(why));
        }
    }

    /// Processes the next input: a message from the node to itself, a timer that fired, an entry of
    /// the inbox, or a flush. Returns whether the node is still up, or `None` if there was no
    /// input.
    fn process_next_input(&mut self, index: usize) -> Option<bool> {
        let marks = self.watched_marks();
        let node = &mut self.nodes[index];
        let host = node.host.as_mut()?;
        let me = node.hardware.me;
        if host.has_loopback()
            && (self.env.recorder.is_some() || self.rules.is_some())
            && let Some(message) = host.next_loopback()
        {
            let event = AnyEvent::Message(me, message);
            if self.env.recorder.is_some() {
                self.env.record_input(me, &event, 0);
            }
            if let Some(sample) = &mut self.rules {
                sample.check(self.subject, &mut self.env, (me, host), &event);
            }
        }
        let mut driver = SimDriver { hardware: &mut node.hardware, env: &mut self.env };
        let input = Loopback { marks, is_event: true };
        if let Some(stepped) = host.step_loopback(input, &mut driver) {
            return Some(self.after_step(index, stepped));
        }
        while let Some(slot) = node.hardware.fired.pop_front() {
            if let Some(timer) = node.hardware.timers.take(slot, self.env.now) {
                if let Some(rest) = &mut self.env.rest {
                    rest.fired();
                }
                return Some(self.step(index, AnyEvent::Timer(timer), 0));
            }
        }
        let mut number = 0;
        let event = match node.hardware.inbox.pop_front() {
            None => {
                self.env.record_event(Some(me), EventKind::Flush, format_args!(""));
                self.env.note_step(|| Step::Flush { node: me });
                if let Some(sample) = &mut self.rules {
                    sample.check(self.subject, &mut self.env, (me, host), &AnyEvent::Flush);
                }
                let mut driver = SimDriver { hardware: &mut node.hardware, env: &mut self.env };
                let has_effects = host.step(AnyEvent::Flush, 0, &mut driver).has_effects;
                if let Some(recorder) = &mut self.env.recorder {
                    recorder.state(me, host.process());
                    recorder.drop_if_idle();
                }
                if let Some(notes) = self.env.notes.as_mut().filter(|_| !has_effects) {
                    notes.steps.pop();
                    notes.times.pop();
                }
                // A flush does not count as an event, but an endless series of flushes must reach
                // the limit.
                self.events += u64::from(has_effects);
                return has_effects.then(|| self.is_still_up(index));
            }
            Some(Input::Start) => AnyEvent::Start,
            Some(Input::Message(from, sent, message)) => {
                number = sent;
                AnyEvent::Message(from, message)
            }
            Some(Input::Request(request)) => {
                self.env.monitor.requested(node.hardware.me, &request);
                if let Some(rest) = &mut self.env.rest {
                    rest.acted(me, || format!("receives a request, {request}"));
                }
                self.env
                    .note_interface(|| InterfaceEvent::Request(node.hardware.me, request.clone()));
                AnyEvent::Request(request)
            }
        };
        Some(self.step(index, event, number))
    }

    fn step(&mut self, index: usize, event: AnyEvent, number: u64) -> bool {
        if self.coverage.is_some() {
            self.cover(index, &event, number);
        }
        if let Some(aim) = &mut self.env.aim {
            aim.before_step(NodeId(index as u16), &event);
        }
        let marks = self.watched_marks();
        let Node { host: Some(host), hardware, .. } = &mut self.nodes[index] else {
            return false;
        };
        if self.env.recorder.is_some() {
            self.env.record_input(hardware.me, &event, number);
        }
        self.env.note_event(hardware.me, &event, hardware.incarnation == 0);
        if let Some(sample) = &mut self.rules {
            sample.check(self.subject, &mut self.env, (hardware.me, host), &event);
        }
        let stepped = host.step(event, marks, &mut SimDriver { hardware, env: &mut self.env });
        self.after_step(index, stepped)
    }

    /// Returns the coverage marks that the next step is checked for, one bit each.
    fn watched_marks(&self) -> u64 {
        self.missed | self.env.aim.as_ref().map_or(0, |aim| aim.marks)
    }

    /// Updates counters and coverage marks after an event. Returns whether the node is still up.
    fn after_step(&mut self, index: usize, stepped: StepResult) -> bool {
        self.events += 1;
        self.missed &= !stepped.marks;
        self.note_state(index);
        if self.env.held.awaits_changes() {
            self.note_election(index);
        }
        if let Some(aim) = &mut self.env.aim
            && let Some(fault) = aim.after_step(NodeId(index as u16), stepped.marks, self.env.now)
        {
            self.apply_fault(&fault);
        }
        self.is_still_up(index)
    }

    /// Lets held messages arrive if the last event made this node the leader of a new epoch.
    fn note_election(&mut self, index: usize) {
        let Some(host) = &self.nodes[index].host else { return };
        let epoch = self.subject.epoch(host.process()).filter(|epoch| epoch.leads);
        if epoch.is_some_and(|epoch| self.env.held.note_leader(epoch.number)) {
            self.env.cluster_changed();
        }
    }

    /// Adds to the trace the epoch and the state in which the last event leaves the node.
    fn note_state(&mut self, index: usize) {
        if let (Some(recorder), Some(host)) = (&mut self.env.recorder, &self.nodes[index].host) {
            recorder.epoch(self.subject.epoch(host.process()));
            recorder.state(NodeId(index as u16), host.process());
        }
    }

    /// Crashes the node if a planned crash was waiting for this step. Returns whether the node is
    /// still up.
    fn is_still_up(&mut self, index: usize) -> bool {
        let Some(crash) = self.nodes[index].hardware.take_due_crash() else {
            return true;
        };
        self.env.fault_counts.crashes_during_wakes += 1;
        self.crash(index, crash);
        false
    }

    fn begin_sync(&mut self, index: usize) {
        let (hardware, env) = (&mut self.nodes[index].hardware, &mut self.env);
        if hardware.frames.is_empty() || hardware.syncing > 0 {
            return;
        }
        let (cost, is_slow) = hardware.sync_cost(&env.conditions);
        env.fault_counts.slow_syncs += u64::from(is_slow);
        env.fault_counts.stalled_syncs += u64::from(hardware.stalled_until > env.now);
        let end = env.now.max(hardware.stalled_until) + cost;
        hardware.syncing = match self.subject.equipment().has_partial_syncs() {
            true => hardware.partial_extent(),
            false => hardware.frames.len() as u32,
        };
        if env.conditions.blocking {
            hardware.busy_until = hardware.busy_until.max(end);
        }
        let frames = hardware.syncing;
        env.queue.push(
            end,
            Item::Synced { node: hardware.me.0, incarnation: hardware.incarnation, frames },
        );
    }
}
