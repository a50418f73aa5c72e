//! The handlers of a member: they pass events to the replica, and carry out the decisions.

use alloc::string::String;
use alloc::vec::Vec;
use core::mem;

use model::order::Order;
use model::{Effect, NodeId, NodeSet, Out, Process};
use served::{Connection, Exit, Input, Output};

use super::{
    Membership, MembershipMutant, MembershipTimer, OWN_CHANGE, Phase, REPEAT_INTERVAL,
    latest_directory,
};
use crate::directory::seat;
use crate::machine::Machine;
use crate::replica::{Command, Indication, Message, Operation, Replica, Request, Timer};

impl<M: Machine, O: Order<Command = Command<M::Command>>> Process for Membership<O, M> {
    type Request = Input<Operation<M::Command, M::Query>>;
    type Indication = Output<M::Reply>;
    type Message = <Replica<O, M> as Process>::Message;
    type Timer = MembershipTimer<O::Timer>;
    type Record = <Replica<O, M> as Process>::Record;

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
        // A node with unchanged flags must be able to start after any crash.
        disk.setup.check_founders(&disk.replica)?;
        self.replica.check_disk(&disk.replica)
    }

    fn start(&mut self, out: &mut Out<Self>) {
        if !self.is_mutant(MembershipMutant::KeepsSession) {
            // `seats.rs`, rule 4.
            self.replica.follow_holders((self.id().index() / NodeSet::CAPACITY) as u64);
        }
        self.with_replica(out, Replica::start);
        self.prepare_campaign(out);
        if self.phase != Phase::Exited {
            self.announce_peers(out);
        }
    }

    fn request(&mut self, input: Self::Request, out: &mut Out<Self>) {
        match input {
            Input::Call { id, call } => self.pass(Request::Execute { id, operation: call }, out),
            Input::Forget { before } => self.pass(Request::Forget { before }, out),
            Input::Connection(Connection::Connected(members)) => {
                self.with_replica(out, |replica, out| replica.note_connections(&members, out));
                self.reports.connected = members;
            }
            Input::Connection(Connection::Reached(_)) => {}
            Input::Connection(_) if self.replica.is_distrusting() => {}
            Input::Connection(Connection::RemovedBy(by)) => self.reports.removed_by = Some(by),
            Input::Connection(Connection::Foreigner { cluster, member }) => {
                self.note_foreigner(cluster, member);
            }
            Input::Transfer(member) if self.seats.is_holder(member) => {
                self.pass(Request::Transfer(seat(member)), out);
            }
            Input::Stop if self.phase == Phase::Running => match self.successor() {
                // Without a successor, the others would notice only after an election timeout.
                Some(successor) => {
                    self.phase = Phase::HandingOver;
                    self.pass(Request::Transfer(successor), out);
                }
                None => self.exit(Exit::Stopped, out),
            },
            Input::Transfer(_) | Input::Stop => {}
        }
    }

    fn message(&mut self, from: NodeId, message: Self::Message, out: &mut Out<Self>) {
        // The replica would take another holder of this node's seat for itself.
        let has_own_seat = seat(from) == seat(self.id());
        let is_former = self.has_left(from) && !self.is_mutant(MembershipMutant::HearsFormerHolder);
        if from != self.id() && (has_own_seat || is_former) {
            return;
        }
        if let Message::Order(message) = &message {
            // The founders that would refuse this node may all have been replaced.
            if self.replica.has_forgotten(from)
                && !self.is_mutant(MembershipMutant::IgnoresParticipants)
            {
                return self.exit(Exit::LostData { by: from }, out);
            }
            if from != self.id() && self.has_always_been_alone() {
                // Once it has applied its whole log, it knows every member that it has added.
                if self.is_informed_leader() || self.replica.order().last_slot() == 0 {
                    self.exit(Exit::LostData { by: from }, out);
                }
                return;
            }
            if O::counts_for_quorum(message) && !self.may_count(from) {
                return;
            }
        }
        self.seats.note_sender(from);
        if let Some(electorate) = &mut self.electorate {
            electorate.note_message(seat(from));
        }
        let before_state = matches!(message, Message::State(_)).then(|| self.seats.holders());
        self.with_replica(out, |replica, out| replica.message(seat(from), message, out));
        if before_state.is_some_and(|before| before != self.seats.holders()) {
            // `seats.rs`, rule 2.
            self.with_replica(out, Replica::resign);
        }
    }

    fn timer(&mut self, timer: Self::Timer, out: &mut Out<Self>) {
        let MembershipTimer::Replica(timer) = timer else {
            if let Some(electorate) = &mut self.electorate {
                let order = self.replica.order();
                electorate.end_round(self.replica.delivered(), |seat| order.last_slot_of(seat));
            }
            return self.requested = None;
        };
        if matches!(timer, Timer::Order(_)) {
            self.prepare_campaign(out);
        }
        self.with_replica(out, |replica, out| replica.timer(timer, out));
    }

    fn flush(&mut self, out: &mut Out<Self>) {
        self.with_replica(out, Replica::flush);
        if self.phase == Phase::Exited {
            return;
        }
        self.announce_peers(out);
        if let Some(reason) = self.reason_to_exit() {
            return self.exit(reason, out);
        }
        if !self.is_ready && self.can_serve() {
            self.is_ready = true;
            out.indicate(Output::Ready);
        }
        let situation = self.situation();
        if mem::replace(&mut self.requested, situation) != situation {
            self.request_changes(out);
        }
    }

    fn sends_early(&self, to: NodeId, message: &Self::Message) -> bool {
        self.replica.sends_early(seat(to), message)
    }
}

impl<M: Machine, O: Order<Command = Command<M::Command>>> Membership<O, M> {
    /// Runs a handler of the replica, unless this node has exited, and passes its effects on.
    #[inline]
    pub(super) fn with_replica(
        &mut self,
        out: &mut Out<Self>,
        run: impl FnOnce(&mut Replica<O, M>, &mut Out<Replica<O, M>>),
    ) {
        if self.phase == Phase::Exited {
            return;
        }
        let effects = &mut self.effects.0;
        effects.set_now(out.now());
        effects.set_time_of_day(out.time_of_day());
        mem::swap(effects.choices(), out.choices());
        run(&mut self.replica, effects);
        mem::swap(effects.choices(), out.choices());
        if let Some(directory) = self.replica.machine().directory() {
            self.seats.follow(directory);
        }
        if !effects.is_empty() {
            self.pass_effects_on(out);
        }
        if self.replica.is_rolled_back() {
            self.exit_after_rollback(out);
        }
    }

    /// Stops a node that has started from an older copy, before it executes what was just
    /// delivered. Any member remembers the node, so the error names the leader or else another one.
    #[cold]
    fn exit_after_rollback(&mut self, out: &mut Out<Self>) {
        if self.is_mutant(MembershipMutant::KeepsSession) {
            return; // The commands of the earlier holder look like forgotten ones.
        }
        let leader = self.replica.leader().1.map(|seat| self.seats.recipient(seat));
        let members = self.directory().into_iter().flat_map(|it| it.members()).map(|it| it.0);
        let by = leader.into_iter().chain(members).find(|member| *member != self.id());
        self.exit(Exit::LostData { by: by.unwrap_or(self.id()) }, out);
    }

    /// Moves the effects of the replica to `out`, with numbers instead of seats.
    fn pass_effects_on(&mut self, out: &mut Out<Self>) {
        let seats = &self.seats;
        for effect in self.effects.0.drain() {
            match effect {
                Effect::Send(seat, message) => out.send(seats.recipient(seat), message),
                Effect::SendDurable(seat, message) => {
                    out.send_durable(seats.recipient(seat), message);
                }
                Effect::Save(record) => out.save(record),
                Effect::Set(timer, range) => out.set(MembershipTimer::Replica(timer), range),
                Effect::Cancel(timer) => out.cancel(MembershipTimer::Replica(timer)),
                Effect::Indicate(
                    Indication::Reply { id: OWN_CHANGE, .. }
                    | Indication::Unknown { id: OWN_CHANGE },
                ) => self.is_change_pending = false,
                Effect::Indicate(Indication::Reply { id, reply }) => {
                    out.indicate(Output::Reply { id, reply });
                }
                Effect::Indicate(Indication::Unknown { id }) => {
                    out.indicate(Output::Unknown { id })
                }
                Effect::Indicate(Indication::Refused { by }) => {
                    self.phase = Phase::Exited;
                    out.indicate(Output::Exit(Exit::LostData { by }));
                }
                Effect::Indicate(Indication::Leader { term, leader }) => {
                    let leads = leader == Some(self.replica.id());
                    self.elected_at = leads.then(|| self.replica.order().last_slot());
                    if let Some(electorate) = &mut self.electorate {
                        electorate.restart(self.replica.delivered());
                    }
                    let leader = leader.map(|seat| seats.recipient(seat));
                    out.indicate(Output::Leader { term, leader });
                }
            }
        }
    }

    #[inline]
    fn pass(&mut self, request: Request<M::Command, M::Query>, out: &mut Out<Self>) {
        self.with_replica(out, |replica, out| replica.request(request, out));
    }

    /// Lets the directory catch up with the log as far as an election needs (`seats.rs`, rule 3).
    fn prepare_campaign(&mut self, out: &mut Out<Self>) {
        if !self.is_mutant(MembershipMutant::TrustsOldDirectory) {
            self.with_replica(out, Replica::deliver_previous_configuration);
        }
    }

    fn exit(&mut self, reason: Exit, out: &mut Out<Self>) {
        if mem::replace(&mut self.phase, Phase::Exited) != Phase::Exited {
            out.indicate(Output::Exit(reason));
        }
    }

    /// Outputs the peers if they have changed.
    fn announce_peers(&mut self, out: &mut Out<Self>) {
        let prefers_setup =
            self.setup.has_current_addresses || self.is_mutant(MembershipMutant::PrefersFirstUrls);
        // A liar may have written the directory.
        let directory = latest_directory(&self.setup, &self.replica);
        let directory = directory.filter(|_| !self.replica.is_distrusting());
        self.contacts.follow(&self.setup, directory, prefers_setup);
        if let Some(directory) = self.replica.machine().directory() {
            self.contacts.refuse_removed(&self.setup, directory, self.settled_voters());
        }
        if let Some(peers) = self.contacts.take_news() {
            out.indicate(Output::Peers(peers));
        }
    }

    /// Requests the changes that are still missing: of the order's voters, and of the directory.
    fn request_changes(&mut self, out: &mut Out<Self>) {
        if self.replica.leader().1.is_none() {
            return;
        }
        if let Some(warning) = self.notice_publication() {
            out.indicate(warning);
        }
        let configuration = self.wanted_configuration();
        if let Some((voters, learners)) = configuration {
            self.pass(Request::Change { voters, learners }, out);
        }
        let command = self.missing_change().and_then(M::member_change);
        if configuration.is_some() || command.is_some() {
            // The effect also causes the flush that carries the requests out.
            out.set(MembershipTimer::Repeat, REPEAT_INTERVAL..REPEAT_INTERVAL);
        }
        if let Some(command) = command.filter(|_| !self.is_change_pending) {
            self.is_change_pending = true;
            self.pass(
                Request::Execute { id: OWN_CHANGE, operation: Operation::Update(command) },
                out,
            );
        }
    }
}
