//! The handlers of a server: they pass events to the replica, and its results to the connections.

use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;
use core::convert::identity;
use core::mem;

use model::order::Order;
use model::{NodeId, Out, Process};
use replica::{Message, Operation, ReplicatedCommand, ReplicatedReply};
use served::{Exit, Input, Output};

use super::connection::{Queued, State};
use super::interface::{Call, ConnectionId, Reason, ReplicaOperation, Reply, Timer};
use super::{Contact, Member, Mutant, Ordered, Purpose, Server};
use crate::acl::READ;
use crate::database::{Applied, Change, Command};
use crate::response::Response;

impl<O: Order<Command = Ordered>> Process for Server<O> {
    type Request = Input<Call>;
    type Indication = Output<Reply>;
    type Message = <Member<O> as Process>::Message;
    type Timer = Timer<O::Timer>;
    type Record = <Member<O> as Process>::Record;

    fn recover(&mut self, record: Self::Record) {
        self.member.recover(record);
    }

    fn records(&self) -> Vec<Self::Record> {
        self.member.records()
    }

    fn summary(&self) -> Vec<Self::Record> {
        self.member.summary()
    }

    fn check_disk(&self, disk: &Self) -> Result<(), String> {
        self.member.check_disk(&disk.member)
    }

    fn start(&mut self, out: &mut Out<Self>) {
        out.set(Timer::Isolation, self.settings.patience..self.settings.patience);
        self.with_member(out, Member::start);
    }

    fn request(&mut self, input: Input<Call>, out: &mut Out<Self>) {
        let input = match input {
            Input::Call { id, call } => return self.take_call(id, call, out),
            Input::Forget { before } => return self.forget(before, out),
            Input::Connection(news) => Input::Connection(news),
            Input::Transfer(member) => Input::Transfer(member),
            Input::Stop => Input::Stop,
        };
        self.with_member(out, |member, out| member.request(input, out));
    }

    fn message(&mut self, from: NodeId, message: Self::Message, out: &mut Out<Self>) {
        if self.settings.is_standalone && self.is_stranger(from) {
            return;
        }
        if matches!(&message, Message::Forward(commands) if commands.is_empty()) {
            let now = self.member.replica().working_time(out.now());
            return self.tracker.note_heartbeat(from, now);
        }
        self.with_member(out, |member, out| member.message(from, message, out));
    }

    fn timer(&mut self, timer: Self::Timer, out: &mut Out<Self>) {
        match timer {
            Timer::Member(timer) => self.with_member(out, |member, out| member.timer(timer, out)),
            Timer::Sessions => self.tick(out),
            Timer::Export => self.exported = None,
            Timer::Isolation => {
                self.contact = Contact::Isolated;
                self.close_all(Reason::NoLeader, |_| true, out);
            }
        }
    }

    fn flush(&mut self, out: &mut Out<Self>) {
        if mem::take(&mut self.has_abandoned_calls) {
            self.drop_abandoned_calls(out);
        }
        self.send_all(out);
        self.release_sessions(out);
        self.continue_plan(out);
        self.with_member(out, Member::flush);
        self.set_tick(out);
        self.exit_if_due(out);
    }

    fn sends_early(&self, to: NodeId, message: &Self::Message) -> bool {
        self.member.sends_early(to, message)
    }
}

impl<O: Order<Command = Ordered>> Server<O> {
    /// Returns whether a node has never been a member. A sole voter knows that, since it admits
    /// every member itself. A node in a larger cluster may only be behind.
    fn is_stranger(&self, node: NodeId) -> bool {
        let Some(directory) = self.member.directory() else { return false };
        directory.get(node).is_none()
            && !directory.is_empty()
            && !directory.is_removed(node)
            && self.leads()
            && self.member.settled_voters().is_some_and(|voters| voters.len() == 1)
    }

    fn take_call(&mut self, id: u64, call: Call, out: &mut Out<Self>) {
        let reply = match call {
            Call::Connect(connection, greeting) => {
                return self.connect(id, connection, *greeting, out);
            }
            Call::Request(connection, time_of_day, request) => {
                let queued = Queued { call: id, arrived: out.now(), request };
                return self.enqueue(connection, queued, time_of_day, out);
            }
            Call::Members(operation) => return self.call(Purpose::Members(id), *operation, out),
            Call::Disconnect(connection) => {
                self.close(connection, Reason::Left, out);
                Reply::Closed(connection, Reason::Left)
            }
            Call::Browse(path, first) => {
                Reply::Response(self.database().totals().zxid, self.browse(path, &first))
            }
            Call::BeginPlan(plan, connected) => {
                let outcome = self.begin_plan(*plan, &connected, out);
                Reply::Response(self.database().totals().zxid, outcome)
            }
            Call::PlanResult(plan) => {
                Reply::Response(self.database().totals().zxid, self.plan_result(&plan))
            }
            Call::AnnounceRemoval(connection) => {
                self.announce_removal(connection, out);
                Reply::Response(self.database().totals().zxid, Ok(Response::Done))
            }
            Call::Export(place) => Reply::Export(self.export(place, out).map(Box::new)),
            Call::Journal(first) => Reply::Journal(first, self.database().journal(first)),
            Call::ListSessions => Reply::Sessions(self.list_sessions()),
            Call::ListWatches => Reply::Sessions(self.list_watches()),
            Call::Inspect(lists) => Reply::Overview(Box::new(self.overview(lists))),
        };
        out.indicate(Output::Reply { id, reply });
    }

    /// Asks the replica to execute a command.
    pub(super) fn propose(&mut self, purpose: Purpose, command: Command, out: &mut Out<Self>) {
        self.call(purpose, Operation::Update(ReplicatedCommand::Machine(command)), out);
    }

    /// Passes an operation to the replica.
    pub(super) fn call(&mut self, purpose: Purpose, call: ReplicaOperation, out: &mut Out<Self>) {
        self.last_call += 1;
        let id = self.last_call;
        self.pending.insert(id, purpose);
        if purpose == Purpose::Configuration {
            self.configuring.push(id);
            self.checked_configuration = None;
        }
        self.with_member(out, |member, out| member.request(Input::Call { id, call }, out));
    }

    /// Ends the connections whose calls have timed out. A response that is missing would break the
    /// order of the later ones.
    fn forget(&mut self, before: u64, out: &mut Out<Self>) {
        self.close_all(Reason::TimedOut, |it| it.calls().next().is_some_and(|id| id < before), out);
        self.pending.retain(|_, purpose| !matches!(purpose, Purpose::Members(id) if *id < before));
        self.has_abandoned_calls = true;
    }

    /// Stops the replica from repeating calls for which no connection waits.
    fn drop_abandoned_calls(&mut self, out: &mut Out<Self>) {
        // These calls could wait for long, and the replica would keep all later ones meanwhile.
        if self.contact != Contact::Led {
            let own = self.pending.iter().filter(|(_, purpose)| purpose.is_of_tracker());
            for id in Vec::from_iter(own.map(|(id, _)| *id)) {
                self.take_reply(id, None, out);
            }
        }
        let is_open = |id: ConnectionId| self.connections.contains_key(&id);
        self.pending.retain(|_, purpose| purpose.connection().is_none_or(is_open));
        let before = self.pending.keys().next().copied().unwrap_or(self.last_call + 1);
        self.with_member(out, |member, out| member.request(Input::Forget { before }, out));
    }

    /// Runs a handler of the replica. The events of the transactions that it has applied go out
    /// first, so that no response shows a change before its event.
    fn with_member(
        &mut self,
        out: &mut Out<Self>,
        run: impl FnOnce(&mut Member<O>, &mut Out<Member<O>>),
    ) {
        let lift = (identity, Timer::Member, identity);
        let outputs = out.run_child(lift, |child| run(&mut self.member, child));
        self.take_results(outputs, out);
    }

    fn take_results(
        &mut self,
        mut outputs: Vec<Output<ReplicatedReply<Applied>>>,
        out: &mut Out<Self>,
    ) {
        let (mut changes, mut ending) = (Vec::new(), Vec::new());
        if !self.member.machine_mut().inner_mut().take_changes(&mut changes) {
            if self.mutant != Some(Mutant::KeepsWatches) {
                self.close_all(Reason::NewState, |_| true, out);
            }
            self.adopt_holds(out.now());
        }
        if self.mutant == Some(Mutant::LateEvents) {
            outputs.drain(..).for_each(|output| self.take_output(output, out));
        }
        for change in changes {
            ending.extend(self.observe(change, out));
        }
        for output in outputs {
            self.take_output(output, out);
        }
        for (connection, reason) in ending {
            self.close(connection, reason, out);
        }
    }

    /// Fires the watches of a change, or returns the connection that it ends.
    pub(super) fn observe(
        &mut self,
        change: Change,
        out: &mut Out<Self>,
    ) -> Option<(ConnectionId, Reason)> {
        let (session, reason) = match change {
            Change::Moved(owner) => (owner.session, Reason::Moved),
            Change::Ended(session) => (session, Reason::Expired),
            Change::Held(owner, node) => {
                if node == self.member.id() {
                    self.note_hold(owner, true, out.now());
                }
                return None;
            }
            Change::Freed(owner) => {
                self.note_hold(owner, false, out.now());
                return None;
            }
            Change::Expired => {
                self.expired_sessions += u64::from(self.leads());
                return None;
            }
            Change::Upgraded => {
                self.note_upgrade();
                return None;
            }
            Change::Znode(event, acl) => {
                let mut owners = self.watches.fire(&event);
                let may_read = |id| {
                    self.connections
                        .get(&id)
                        .map(|it| it.identity.check(acl.as_deref().unwrap_or_default(), READ))
                };
                owners.retain(|id| may_read(*id) == Some(Ok(())));
                if !owners.is_empty() {
                    out.indicate(Output::Notice(Reply::Event(owners, event)));
                }
                return None;
            }
        };
        let id = self.by_session.remove(&session)?;
        self.tracker.note_end(self.connections.get(&id)?);
        self.connections.get_mut(&id)?.state = State::Ending(reason);
        Some((id, reason))
    }

    fn take_output(&mut self, output: Output<ReplicatedReply<Applied>>, out: &mut Out<Self>) {
        let output = match output {
            Output::Reply { id, reply } => return self.take_reply(id, Some(reply), out),
            Output::Unknown { id } => return self.take_reply(id, None, out),
            Output::Leader { term, leader } => {
                self.elected_at = self.member.replica().order().last_slot();
                self.abandon_plan(out);
                self.tracker.note_leader(leader, self.member.replica().working_time(out.now()));
                self.note_leader(leader.is_some(), out);
                Output::Leader { term, leader }
            }
            Output::Notice(reply) => Output::Notice(Reply::Members(Box::new(reply))),
            Output::Peers(peers) => Output::Peers(peers),
            Output::Ready => Output::Ready,
            Output::Warning { event, text } => Output::Warning { event, text },
            Output::Exit(Exit::Removed) if self.owes_response() => return self.defer_exit(out),
            Output::Exit(reason) => Output::Exit(reason),
        };
        out.indicate(output);
    }

    /// Continues with the reply to a call, or with `None` if its result is unknown.
    pub(super) fn take_reply(
        &mut self,
        id: u64,
        reply: Option<ReplicatedReply<Applied>>,
        out: &mut Out<Self>,
    ) {
        let Some(purpose) = self.pending.remove(&id) else { return };
        match (purpose, reply) {
            (Purpose::Configuration, _) => self.configuring.retain(|it| *it != id),
            (Purpose::Tick(sent), reply) => self.finish_tick(sent, reply.is_some(), out),
            (Purpose::Release, reply) => self.tracker.finish_release(reply.is_some()),
            (Purpose::Revocation, _) => {}
            (Purpose::Members(id), None) => out.indicate(Output::Unknown { id }),
            (Purpose::Members(id), Some(reply)) => {
                out.indicate(Output::Reply { id, reply: Reply::Members(Box::new(reply)) });
            }
            (_, Some(ReplicatedReply::Machine(applied))) => self.finish(purpose, applied, out),
            _ => _ = purpose.connection().map(|id| self.close(id, Reason::TimedOut, out)),
        }
    }

    fn note_leader(&mut self, is_known: bool, out: &mut Out<Self>) {
        match (self.contact, is_known) {
            (Contact::Led, false) => {
                self.contact = Contact::Waiting;
                out.set(Timer::Isolation, self.settings.patience..self.settings.patience);
            }
            (Contact::Waiting | Contact::Isolated, true) => {
                self.contact = Contact::Led;
                out.cancel(Timer::Isolation);
                self.close_all(
                    Reason::LeaderFound,
                    |it| matches!(it.state, State::ReadOnly(_)),
                    out,
                );
            }
            _ => {}
        }
    }
}
