//! The operator of simulated servers, who carries out one procedure after the other.

use std::collections::{BTreeSet, VecDeque};

use model::{NodeId, NodeSet, Random};
use simulator::timed::{MILLIS, SECONDS};

use super::disk::{Flags, Mode, Wipe, address_of, url};
use super::interface::{Indication, Request, Stop, View};
use super::inventory::Inventory;
use super::procedures::{Planner, Step, Task};
use crate::joiner::MemberCall;
use crate::{Directory, Member, MemberChange, seat};

/// The time after which the operator gives up a request, in nanoseconds.
const TIMEOUT: u64 = SECONDS;

/// The time between two attempts of a step, in nanoseconds.
const RETRY_INTERVAL: u64 = 30 * MILLIS;

/// The time after which the operator makes a server join that is not ready, in nanoseconds. A
/// founder that has lost its data waits for ever if none of the others is left to refuse it.
const START_TIMEOUT: u64 = 3 * SECONDS;

/// The number of members that are added at once to use up numbers: two such rounds pass all seats.
const SKIPPED_AT_ONCE: usize = 32;

/// The first id of the operator's requests. Those of clients stay below.
const FIRST_ID: u64 = 1_000_000;

/// The operator of one run.
pub(super) struct Operator<C, Q> {
    /// The tasks that have not begun, each with its own randomness.
    tasks: VecDeque<(Task, Random)>,
    /// The remaining steps of the current task, and the time at which the first of them began.
    steps: VecDeque<Step>,
    step_began: u64,
    random: Random,
    /// The members in the last reply, unless they may have changed since.
    view: Option<View>,
    /// The addresses of the members in the last reply.
    pub members: NodeSet,
    /// Those of them that are no learners.
    pub voters: NodeSet,
    last_id: u64,
    /// The id of the current restart.
    restart: Option<u64>,
    outbox: VecDeque<(NodeId, Request<C, Q>)>,
    /// The calls without a response.
    awaited: BTreeSet<u64>,
    /// The time at which the operator looks at the current step again.
    wake_at: u64,
}

impl<C, Q> Operator<C, Q> {
    pub fn new() -> Operator<C, Q> {
        Operator {
            tasks: VecDeque::new(),
            steps: VecDeque::new(),
            step_began: 0,
            random: Random::new(0),
            view: None,
            members: NodeSet::EMPTY,
            voters: NodeSet::EMPTY,
            last_id: FIRST_ID,
            restart: None,
            outbox: VecDeque::new(),
            awaited: BTreeSet::new(),
            wake_at: 0,
        }
    }

    /// Adds a task after all others.
    pub fn schedule(&mut self, task: Task, random: Random) {
        self.tasks.push_back((task, random));
    }

    /// Drops the tasks that have not begun.
    pub fn drop_tasks(&mut self) {
        self.tasks.clear();
    }

    /// Returns the step that the operator waits for, if it has anything to do.
    pub fn current_step(&self) -> Option<Step> {
        self.steps.front().copied().or(self.tasks.front().map(|(task, _)| Step::Plan(*task)))
    }

    /// Returns the time of the next call to [`act`](Operator::act).
    pub fn next(&self) -> Option<u64> {
        self.current_step().map(|_| self.wake_at)
    }

    /// Returns the next request that is due.
    pub fn act(&mut self, now: u64, inventory: &Inventory) -> Option<(NodeId, Request<C, Q>)> {
        while self.outbox.is_empty() && self.wake_at <= now {
            self.awaited.clear();
            let Some(step) = self.steps.pop_front() else {
                self.begin_task(now, inventory)?;
                continue;
            };
            self.wake_at = now + RETRY_INTERVAL;
            match self.attempt(step, now, inventory) {
                true => (self.step_began, self.wake_at) = (now, now),
                false => self.steps.push_front(step),
            }
            if !self.awaited.is_empty() {
                self.wake_at = now + TIMEOUT;
            }
        }
        self.outbox.pop_front()
    }

    /// Takes the response to a call.
    pub fn observe<R>(&mut self, now: u64, indication: &Indication<R>) {
        let (id, view) = match indication {
            Indication::Members { id, view } => (id, Some(view)),
            Indication::Rejected { id } | Indication::Unknown { id } => (id, None),
            // The operator may wait for exactly this.
            Indication::Restarted { .. } | Indication::Asks | Indication::Peers(_) => {
                return self.wake_at = if self.awaited.is_empty() { now } else { self.wake_at };
            }
            _ => return,
        };
        if !self.awaited.remove(id) || !self.awaited.is_empty() {
            return;
        }
        self.view = view.cloned();
        let has_changed = view.is_some_and(|view| view.changed.is_some());
        self.wake_at = if has_changed { now } else { now + RETRY_INTERVAL };
        if let Some(view) = view {
            self.members = view.directory.members().filter_map(|(_, it)| address_of(it)).collect();
            let voters = view.directory.members().filter(|(_, it)| !it.is_learner);
            self.voters = voters.filter_map(|(_, it)| address_of(it)).collect();
        }
    }

    fn begin_task(&mut self, now: u64, inventory: &Inventory) -> Option<()> {
        let task;
        (task, self.random) = self.tasks.pop_front()?;
        (self.view, self.step_began) = (None, now);
        let is_unused = |address: &NodeId| {
            let status = inventory.status(*address);
            status.restart == Some(0) && status.flags.is_none()
        };
        match inventory.addresses().find(is_unused).filter(|_| task == Task::AddAtOnce) {
            Some(address) => {
                let (directory, random) = (&Directory::default(), &mut self.random);
                self.steps.extend(Planner { directory, inventory, random }.add(address, true));
                self.call([add(url(address), true)], inventory);
                self.wake_at = now + TIMEOUT;
            }
            None => self.steps.push_back(Step::Plan(task)),
        }
        Some(())
    }

    /// Returns whether a step is done. Otherwise it sends the requests that may get it done.
    fn attempt(&mut self, step: Step, now: u64, inventory: &Inventory) -> bool {
        let view = self.view.take();
        match (step, view) {
            (Step::Restart { address, wipe, mode, rejoins }, _) => {
                let flags = mode.map(|mode| Flags {
                    mode,
                    contacts: self.members,
                    rejoins,
                    is_away: false,
                });
                self.restart(address, wipe, flags, inventory)
            }
            (Step::Move { address, is_away }, _) => {
                let flags = inventory.status(address).flags.map(|it| Flags { is_away, ..it });
                self.restart(address, Wipe::Nothing, flags, inventory)
            }
            (Step::AwaitReady(address), _) => self.await_ready(address, now, inventory),
            (Step::AwaitStop(address, member), _) => {
                let status = inventory.status(address);
                let runs = status.identity.is_some();
                // Only a member of the cluster can tell it that it was removed.
                let is_cut_off = status.peers.intersection(self.members).is_empty();
                let is_gone = is_cut_off || inventory.member_at(address) != Some(member);
                status.stop.is_some() || (runs && is_gone)
            }
            (Step::AwaitProgress(address, progress), _) => {
                let status = inventory.status(address);
                let has_ended = status.is_ready || status.stop.is_some();
                status.progress >= progress || has_ended || now > self.step_began + TIMEOUT
            }
            (Step::TryToRemove(number), _) => {
                self.call([MemberCall::Remove(number)], inventory);
                true
            }
            (Step::Pause(time), _) => {
                self.wake_at = self.step_began + time;
                now >= self.wake_at
            }
            (Step::WriteThrough(_), Some(view)) if view.changed.is_some() => true,
            (Step::WriteThrough(address), _) => {
                self.call_at(address, add(format!("nowhere-{}", self.last_id), true));
                false
            }
            (_, None) => {
                self.call([MemberCall::List], inventory);
                false
            }
            (_, Some(view)) => {
                let calls = self.missing_calls(step, &view, inventory);
                let is_done = calls.is_empty();
                self.call(calls, inventory);
                self.view = is_done.then_some(view);
                is_done
            }
        }
    }

    /// Returns the calls that a step about the members still needs.
    fn missing_calls(&mut self, step: Step, view: &View, inventory: &Inventory) -> Vec<MemberCall> {
        let directory = &view.directory;
        // A founder needs all others until it has begun, so none may be removed or wiped before.
        let mut started = directory.members().filter(|(_, member)| !member.name.is_empty());
        let have_begun = started
            .all(|(_, it)| address_of(it).is_some_and(|it| inventory.have_served.contains(it)));
        match step {
            Step::Plan(_) | Step::Settle if !view.is_settled || !have_begun => {
                vec![MemberCall::List]
            }
            Step::Plan(task) => {
                let steps = Planner { directory, inventory, random: &mut self.random }.steps(task);
                steps.into_iter().rev().for_each(|step| self.steps.push_front(step));
                Vec::new()
            }
            Step::Add { address, is_learner } if !self.members.contains(address) => {
                vec![add(url(address), is_learner)]
            }
            Step::Promote(number) if directory.get(number).is_some_and(|it| it.is_learner) => {
                vec![MemberCall::Promote(number)]
            }
            Step::Remove(number) if directory.get(number).is_some() => {
                vec![MemberCall::Remove(number)]
            }
            Step::SkipToSeatOf(number) => calls_to_skip(directory, seat(number)),
            _ => Vec::new(),
        }
    }

    fn restart(
        &mut self,
        address: NodeId,
        wipe: Wipe,
        flags: Option<Flags>,
        inventory: &Inventory,
    ) -> bool {
        if self.restart.take_if(|id| Some(*id) == inventory.status(address).restart).is_some() {
            return true;
        }
        self.last_id += 1;
        let id = *self.restart.get_or_insert(self.last_id);
        self.outbox.push_back((address, Request::Restart { id, wipe, flags }));
        false
    }

    /// Returns whether a server is ready, or must join instead.
    fn await_ready(&mut self, address: NodeId, now: u64, inventory: &Inventory) -> bool {
        let status = inventory.status(address);
        let mode = status.flags.map(|flags| flags.mode);
        // A sole founder that has founded again must notice that by itself.
        let is_late = now > self.step_began + START_TIMEOUT && mode != Some(Mode::Found(1));
        let wipe = match status.stop {
            _ if inventory.is_ready(address) => return true,
            Some(Stop::Exit(_)) => Wipe::Folder,
            _ if mode == Some(Mode::Join) => return false,
            Some(Stop::Refused(_)) => Wipe::Nothing,
            None if is_late => Wipe::Nothing,
            None => return false,
        };
        self.steps.push_front(Step::AwaitReady(address));
        self.steps.push_front(Step::Restart {
            address,
            wipe,
            mode: Some(Mode::Join),
            rejoins: true,
        });
        true
    }

    /// Sends calls to one server: to a member that is ready, if there is one.
    fn call(&mut self, calls: impl IntoIterator<Item = MemberCall>, inventory: &Inventory) {
        let first = self.random.below(NodeSet::CAPACITY as u64);
        let is_best = |it: NodeId| inventory.is_ready(it) && self.members.contains(it);
        let best = inventory.find(first, is_best).filter(|_| !self.random.chance(1, 8));
        let address = best.or_else(|| inventory.find(first, |_| true));
        for (address, call) in calls.into_iter().filter_map(|call| Some((address?, call))) {
            self.call_at(address, call);
        }
    }

    fn call_at(&mut self, address: NodeId, call: MemberCall) {
        self.last_id += 1;
        self.awaited.insert(self.last_id);
        self.outbox.push_back((address, Request::Members { id: self.last_id, call }));
    }
}

fn add(url: String, is_learner: bool) -> MemberCall {
    MemberCall::Add(Member { peers: vec![url], is_learner, ..Member::default() })
}

/// Returns the next calls that use up numbers, or none if the next member gets this seat.
fn calls_to_skip(directory: &Directory, wanted: NodeId) -> Vec<MemberCall> {
    let absent = directory.members().filter(|(_, member)| address_of(member).is_none());
    let removals: Vec<_> = absent.map(|(number, _)| MemberCall::Remove(number)).collect();
    if !removals.is_empty() {
        return removals;
    }
    if directory.members().any(|(number, _)| seat(number) == wanted) {
        return Vec::new();
    }
    let mut future = directory.clone();
    let numbers =
        (0..SKIPPED_AT_ONCE).map_while(|_| future.apply(MemberChange::Add(Member::default())).ok());
    let numbers: Vec<NodeId> = numbers.collect();
    if numbers.is_empty() {
        return vec![MemberCall::List]; // The leader has yet to release the seats.
    }
    let skipped = numbers.into_iter().take_while(|number| seat(*number) != wanted);
    skipped.map(|NodeId(number)| add(format!("nowhere-{number}"), true)).collect()
}
