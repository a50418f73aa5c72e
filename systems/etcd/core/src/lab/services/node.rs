//! A replica that drives [`crate::services`] as the server does. A timer takes the place of the
//! thread of the watches, which may run late and skip states.

use std::collections::BTreeMap;
use std::fmt::{self, Display};
use std::mem;
use std::time::Duration;

use model::{Epoch, Mark, NodeId, Out, Process, Protocol, named};
use replica::{Machine, Operation};
use serde::{Deserialize, Serialize};

use super::connections::{Connections, Window};
use super::interface::{Call, CallId, Idle, Indication, Outcome, Request, StreamRequest, View};
use crate::etcd::{Command, DeleteRange, Keys, Query, Range, Reply};
use crate::lab::store::ServedStore;
use crate::services::{
    self, BatchLimits, Candidate, Dispatcher, Observer, Step, StreamId, Watch, proclaim, resign,
};

/// The streams of calls have numbers from here on, above those of clients.
const OWN_STREAMS: StreamId = 1 << 48;

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct ServiceNode {
    replica: ServedStore,
    view: View,
    dispatcher: Dispatcher<StreamId>,
    /// The state that the dispatcher has.
    published: Option<View>,
    inbox: Vec<services::Request<StreamId>>,
    connections: Connections,
    /// The longest time until the dispatcher's next turn.
    delay: Duration,
    is_scheduled: bool,
    has_ticked: bool,
    turns_without_input: i64,
    calls: BTreeMap<CallId, OpenCall>,
    /// The last number of a request to the replica, or of a call's stream.
    last_id: u64,
    /// The rare paths of the last step.
    reached: Vec<&'static str>,
    mutant: Option<Mutant>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct OpenCall {
    task: Task,
    wait: Wait,
    is_given_up: bool,
    replies: i64,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
enum Task {
    Candidate(Candidate),
    Observer(Observer),
    LastWrite,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
enum Wait {
    Nothing,
    Write(u64),
    Read(u64),
    Event(StreamId, Range),
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Timer {
    Replica(<ServedStore as Process>::Timer),
    Dispatch,
}

named! {
    /// A deliberate bug.
    pub enum Mutant {
        /// A candidate that is given up leaves its key in the queue.
        KeepsKey,
        /// A slow watcher does not continue when its client has read.
        StaysBlocked,
    }
}

const CATCHES_UP: &str = "a watcher catches up over several turns";
const RESUMES: &str = "a slow watcher resumes";
const COMPACTED: &str = "a compaction ends a watcher";
const FRAGMENT: &str = "a response has fragments";
const WAKES: &str = "an event wakes a call";
const WINS: &str = "a candidate wins";
const WITHDRAWS: &str = "a candidate withdraws";

impl ServiceNode {
    pub fn new(
        replica: ServedStore,
        limits: BatchLimits,
        delay: Duration,
        mutant: Option<Mutant>,
    ) -> ServiceNode {
        ServiceNode {
            replica,
            view: View::default(),
            dispatcher: Dispatcher::new(limits),
            published: None,
            inbox: Vec::new(),
            connections: Connections::default(),
            delay,
            is_scheduled: false,
            has_ticked: false,
            turns_without_input: 0,
            calls: BTreeMap::new(),
            last_id: 0,
            reached: Vec::new(),
            mutant,
        }
    }

    /// Runs a handler of the replica, and passes its replies to the calls.
    fn with_replica(
        &mut self,
        out: &mut Out<Self>,
        run: impl FnOnce(&mut ServedStore, &mut Out<ServedStore>),
    ) {
        let lift = (|message| message, Timer::Replica, |record| record);
        let indications = out.run_child(lift, |child| run(&mut self.replica, child));
        self.follow_state(out);
        for indication in indications {
            match indication {
                replica::Indication::Reply { id, reply } => self.answer(id, Some(reply), out),
                replica::Indication::Unknown { id } => self.answer(id, None, out),
                _ => {}
            }
        }
    }

    fn follow_state(&mut self, out: &mut Out<Self>) {
        let state = self.replica.machine();
        let view = View { compacted: state.compacted(), revision: state.revision() };
        let before = mem::replace(&mut self.view, view);
        if before == view {
            return;
        }
        let changes = state.changes(before.revision.max(view.compacted), view.revision);
        let changes = changes.expect("They follow the compaction.").collect();
        let Reply::Leases { ids: leases, .. } = state.query(&Query::Leases) else {
            unreachable!("The store lists its leases.");
        };
        out.indicate(Indication::Applied { view, changes, leases });
        if self.dispatcher.has_streams() {
            self.schedule(out);
        }
    }

    fn schedule(&mut self, out: &mut Out<Self>) {
        if !mem::replace(&mut self.is_scheduled, true) {
            out.set(Timer::Dispatch, self.delay / 100..self.delay);
        }
    }

    fn use_stream(&mut self, id: StreamId, request: StreamRequest, out: &mut Out<Self>) {
        self.schedule(out);
        let windows = &mut self.connections.windows;
        if !windows.contains_key(&id) {
            self.inbox.push(services::Request::Open(id, id));
        }
        let window = windows.entry(id).or_insert(Window::new(u32::MAX));
        self.inbox.push(match request {
            StreamRequest::Create(watch) => services::Request::Create(id, watch),
            StreamRequest::Cancel(watcher) => services::Request::Cancel(id, watcher),
            StreamRequest::Progress => services::Request::Progress(id),
            StreamRequest::Read(room) => {
                let before = mem::replace(window, Window::new(room));
                if !before.is_awaited || self.mutant == Some(Mutant::StaysBlocked) {
                    return;
                }
                self.reached.push(RESUMES);
                services::Request::Continue(id)
            }
            StreamRequest::Close => {
                windows.remove(&id);
                services::Request::Close(id)
            }
        });
    }

    /// Runs one turn of the dispatcher.
    fn dispatch(&mut self, out: &mut Out<Self>) {
        self.is_scheduled = false;
        // The first requests may overtake the state.
        let is_state_late = self.published.is_none() && out.choose(2) == 1;
        let mut state = None;
        if !is_state_late && self.published != Some(self.view) {
            self.published = Some(self.view);
            state = Some(self.replica.machine().clone());
        }
        let only_catches_up = self.inbox.is_empty() && self.dispatcher.has_work();
        self.turns_without_input = if only_catches_up { self.turns_without_input + 1 } else { 0 };
        assert!(self.turns_without_input <= 2 * self.view.revision, "A watcher never catches up.");
        self.connections.begin_turn();
        self.dispatcher.turn(state, mem::take(&mut self.inbox), &mut self.connections);
        if self.connections.windows.is_empty() {
            self.dispatcher.forget_state();
            self.published = None;
        }
        let has_ticked = mem::take(&mut self.has_ticked);
        if has_ticked {
            self.dispatcher.notify_progress(&mut self.connections);
        }
        self.deliver(out);
        if self.dispatcher.has_work() {
            self.reached.push(CATCHES_UP);
        }
        if is_state_late || self.dispatcher.has_work() {
            self.schedule(out);
        }
        if !self.is_scheduled {
            let asleep = self.calls.iter().filter(|(_, call)| matches!(call.wait, Wait::Event(..)));
            let asleep = asleep.map(|(id, _)| *id).collect();
            let stalled = self.connections.stalled();
            out.indicate(Indication::Idle(Idle { stalled, asleep, has_ticked }));
        }
    }

    /// Passes the responses of a turn to clients, and then wakes calls.
    fn deliver(&mut self, out: &mut Out<Self>) {
        let mut woken = Vec::new();
        for (stream, head, events) in mem::take(&mut self.connections.sent) {
            if head.compacted.is_some() {
                self.reached.push(COMPACTED);
            } else if head.is_fragment {
                self.reached.push(FRAGMENT);
            }
            if stream < OWN_STREAMS {
                out.indicate(Indication::Response(stream, head, events));
            } else if head.is_canceled || !events.is_empty() {
                woken.push((stream, events));
            }
        }
        for (stream, events) in woken {
            let call = self.calls.iter().find_map(|(id, call)| match &call.wait {
                Wait::Event(own, range) if *own == stream => Some((*id, range.clone())),
                _ => None,
            });
            if let Some((id, mut range)) = call {
                if let Some(OpenCall { task: Task::Observer(observer), .. }) =
                    self.calls.get_mut(&id)
                {
                    observer.note_changes(events.iter().map(|event| event.kv.mod_revision));
                    range = observer.range();
                }
                self.reached.push(WAKES);
                self.read_after(id, None, range, out);
            }
        }
    }

    fn begin(&mut self, id: CallId, call: Call, out: &mut Out<Self>) {
        let value = id.to_string().into();
        let write = |command| (Task::LastWrite, Step::Write(command));
        let (task, step) = match call {
            Call::Campaign { name, lease } => {
                let (candidate, step) = Candidate::begin(name.into(), value, lease, || id as i64);
                (Task::Candidate(candidate), step)
            }
            Call::Observe { name } => {
                let observer = Observer::new(name.into());
                let step = next_read(&observer);
                (Task::Observer(observer), step)
            }
            Call::Unlock(key) => {
                write(Command::DeleteRange(DeleteRange { keys: Keys::One(key), prev_kv: false }))
            }
            Call::Resign(tenure) => write(resign(tenure.key, tenure.token)),
            Call::Proclaim { tenure, lease } => {
                write(proclaim(tenure.key, tenure.token, lease, value))
            }
        };
        let call = OpenCall { task, wait: Wait::Nothing, is_given_up: false, replies: 0 };
        self.calls.insert(id, call);
        self.take_step(id, step, out);
    }

    /// Passes the reply to a request, or the news that it is lost, to the call that waits for it.
    fn answer(&mut self, request: u64, reply: Option<Reply>, out: &mut Out<Self>) {
        let waits = [Wait::Write(request), Wait::Read(request)];
        let found = self.calls.iter_mut().find(|(_, call)| waits.contains(&call.wait));
        let Some((&id, call)) = found else { return };
        call.replies += 1;
        // A call has five requests of its own. Each further one needs a change of the store.
        assert!(call.replies <= 5 + self.view.revision, "Call {id} polls instead of waiting.");
        let step = match (&mut call.task, reply) {
            (Task::Candidate(candidate), Some(reply)) => candidate.advance(reply),
            (Task::Candidate(candidate), None) if candidate.withdrawal().is_some() => {
                return self.withdraw(id, out);
            }
            (Task::Observer(observer), Some(Reply::Range(reply))) => {
                let revision = observer.revision_of(&reply);
                if let Some(leader) = observer.advance(reply) {
                    out.indicate(Indication::Outcome(id, Outcome::Leader(leader, revision)));
                }
                next_read(observer)
            }
            (Task::Observer(observer), Some(Reply::Refused(crate::etcd::Error::Compacted))) => {
                // The next read stands for the same change.
                call.replies -= 1;
                observer.skip_compacted();
                next_read(observer)
            }
            (_, Some(_)) => return self.end(id, Outcome::Done, out),
            (_, None) => return drop(self.calls.remove(&id)),
        };
        self.take_step(id, step, out);
    }

    fn take_step(&mut self, id: CallId, step: Step, out: &mut Out<Self>) {
        match step {
            Step::Write(command) => {
                let request = self.next_id();
                self.set_wait(id, Wait::Write(request), out);
                self.execute(request, Operation::Update(command), out);
            }
            _ if self.calls[&id].is_given_up => self.withdraw(id, out),
            Step::Read(range) => self.read_after(id, None, range, out),
            Step::ReadAfter(watch, range) => self.read_after(id, Some(watch), range, out),
            Step::Won(own, revision) => {
                self.reached.push(WINS);
                self.end(id, Outcome::Won(own, revision), out);
            }
            Step::Refused(_) | Step::UnexpectedReply => {
                out.indicate(Indication::Outcome(id, Outcome::Lost));
                self.withdraw(id, out);
            }
        }
    }

    fn read_after(&mut self, id: CallId, watch: Option<Watch>, range: Range, out: &mut Out<Self>) {
        let number = self.next_id();
        if let Some(watch) = watch {
            self.set_wait(id, Wait::Event(OWN_STREAMS + number, range), out);
            return self.use_stream(OWN_STREAMS + number, StreamRequest::Create(watch), out);
        }
        self.set_wait(id, Wait::Read(number), out);
        let read = if range.serializable { Operation::LocalRead } else { Operation::Read };
        self.execute(number, read(Query::Range(range)), out);
    }

    fn give_up(&mut self, id: CallId, out: &mut Out<Self>) {
        let Some(call) = self.calls.get_mut(&id) else { return };
        call.is_given_up = true;
        if !matches!(call.wait, Wait::Write(_)) {
            self.withdraw(id, out);
        }
    }

    fn withdraw(&mut self, id: CallId, out: &mut Out<Self>) {
        let call = self.calls.get_mut(&id).expect("The call is open.");
        if let Task::Candidate(candidate) = mem::replace(&mut call.task, Task::LastWrite)
            && let Some(command) = candidate.withdrawal()
            && self.mutant != Some(Mutant::KeepsKey)
        {
            self.reached.push(WITHDRAWS);
            return self.take_step(id, Step::Write(command), out);
        }
        self.end(id, Outcome::Done, out);
    }

    fn end(&mut self, id: CallId, outcome: Outcome, out: &mut Out<Self>) {
        self.set_wait(id, Wait::Nothing, out);
        self.calls.remove(&id);
        out.indicate(Indication::Outcome(id, outcome));
    }

    fn set_wait(&mut self, id: CallId, wait: Wait, out: &mut Out<Self>) {
        let call = self.calls.get_mut(&id).expect("The call is open.");
        if let Wait::Event(stream, _) = mem::replace(&mut call.wait, wait) {
            self.use_stream(stream, StreamRequest::Close, out);
        }
    }

    fn next_id(&mut self) -> u64 {
        self.last_id += 1;
        self.last_id
    }

    fn execute(&mut self, id: u64, operation: Operation<Command, Query>, out: &mut Out<Self>) {
        let request = replica::Request::Execute { id, operation };
        self.with_replica(out, |replica, out| replica.request(request, out));
    }
}

fn next_read(observer: &Observer) -> Step {
    match observer.watch() {
        Some(watch) => Step::ReadAfter(watch, observer.range()),
        None => Step::Read(observer.range()),
    }
}

impl Process for ServiceNode {
    type Request = Request;
    type Indication = Indication;
    type Message = <ServedStore as Process>::Message;
    type Timer = Timer;
    type Record = <ServedStore as Process>::Record;

    fn recover(&mut self, record: Self::Record) {
        self.replica.recover(record);
    }

    fn records(&self) -> Vec<Self::Record> {
        self.replica.records()
    }

    fn summary(&self) -> Vec<Self::Record> {
        self.replica.summary()
    }

    fn check_disk(&self, disk: &Self) -> Result<(), String> {
        self.replica.check_disk(&disk.replica)
    }

    fn start(&mut self, out: &mut Out<Self>) {
        self.with_replica(out, Process::start);
    }

    fn request(&mut self, request: Request, out: &mut Out<Self>) {
        self.reached.clear();
        match request {
            Request::Write(command) => {
                let id = self.next_id();
                self.execute(id, Operation::Update(command), out);
            }
            Request::Stream(id, request) => self.use_stream(id, request, out),
            Request::Tick => {
                self.has_ticked = true;
                self.schedule(out);
            }
            Request::Call(id, call) => self.begin(id, call, out),
            Request::GiveUp(id) => self.give_up(id, out),
        }
    }

    fn message(&mut self, from: NodeId, message: Self::Message, out: &mut Out<Self>) {
        self.reached.clear();
        self.with_replica(out, |replica, out| replica.message(from, message, out));
    }

    fn timer(&mut self, timer: Timer, out: &mut Out<Self>) {
        self.reached.clear();
        match timer {
            Timer::Replica(timer) => self.with_replica(out, |it, out| it.timer(timer, out)),
            Timer::Dispatch => self.dispatch(out),
        }
    }

    fn flush(&mut self, out: &mut Out<Self>) {
        self.with_replica(out, Process::flush);
    }

    fn sends_early(&self, to: NodeId, message: &Self::Message) -> bool {
        self.replica.sends_early(to, message)
    }
}

impl Protocol for ServiceNode {
    type Mutant = Mutant;

    const MARKS: &'static [Mark<Self>] = &[
        Mark { name: CATCHES_UP, seen: |_, node| node.reached.contains(&CATCHES_UP) },
        Mark { name: RESUMES, seen: |_, node| node.reached.contains(&RESUMES) },
        Mark { name: COMPACTED, seen: |_, node| node.reached.contains(&COMPACTED) },
        Mark { name: FRAGMENT, seen: |_, node| node.reached.contains(&FRAGMENT) },
        Mark { name: WAKES, seen: |_, node| node.reached.contains(&WAKES) },
        Mark { name: WINS, seen: |_, node| node.reached.contains(&WINS) },
        Mark { name: WITHDRAWS, seen: |_, node| node.reached.contains(&WITHDRAWS) },
    ];

    fn is_periodic(message: &Self::Message) -> bool {
        ServedStore::is_periodic(message)
    }

    fn is_joining(&self) -> bool {
        self.replica.is_joining()
    }

    fn epoch(&self) -> Option<Epoch> {
        self.replica.epoch()
    }
}

impl Display for Timer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Timer::Replica(timer) => timer.fmt(f),
            Timer::Dispatch => f.write_str("dispatch"),
        }
    }
}
