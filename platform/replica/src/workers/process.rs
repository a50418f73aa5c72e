//! The handlers of a role: they pass events to its parts, and carry out their effects.

use alloc::string::String;
use alloc::vec::Vec;
use core::convert::identity;
use core::mem;

use model::order::Order;
use model::{NodeId, Out, Process};
use served::{Connection, Exit, FIRST_WORKER, Input, Output, Peers, is_worker};

use super::relay::View;
use super::{
    Asker, CommandOf, Effect, Effects, HasWorkers, Kind, OperationOf, ReplyOf, Role, RoleMessage,
    RoleTimer, Seat, Ticks, WorkerMessage, WorkerMessageOf,
};
use crate::{
    Command, Directory, Machine, MemberChange, MemberError, Membership, Operation, Replicated,
    ReplicatedCommand, ReplicatedReply,
};

pub(super) type Inner<O, M> = Membership<O, Replicated<M>>;

/// The last numbers of members that a cluster with workers leaves unused: those of workers, and
/// those that a new member may skip.
pub(super) const RESERVED_NUMBERS: usize = (u16::MAX - FIRST_WORKER.0) as usize + 256;

impl<O: Order<Command = Command<CommandOf<M>>>, M: HasWorkers> Process for Role<O, M> {
    type Request = Input<OperationOf<M>>;
    type Indication = Output<ReplyOf<M>>;
    type Message = RoleMessage<<Inner<O, M> as Process>::Message, WorkerMessageOf<M>>;
    type Timer = RoleTimer<O::Timer>;
    type Record = <Inner<O, M> as Process>::Record;

    fn recover(&mut self, record: Self::Record) {
        if let Some(member) = self.member_mut() {
            member.recover(record);
        }
    }

    fn records(&self) -> Vec<Self::Record> {
        self.member().map(Inner::records).unwrap_or_default()
    }

    fn summary(&self) -> Vec<Self::Record> {
        self.member().map(Inner::summary).unwrap_or_default()
    }

    fn check_disk(&self, disk: &Self) -> Result<(), String> {
        self.member().zip(disk.member()).map_or(Ok(()), |(own, disk)| own.check_disk(disk))
    }

    fn start(&mut self, out: &mut Out<Self>) {
        let Kind::Worker(uplink) = &mut self.kind else {
            return self.with_member(out, Inner::start);
        };
        let mut effects = Effects::new();
        uplink.start(out.choose(u32::MAX), &mut effects);
        self.now = Some(0);
        out.set(RoleTimer::Tick, self.interval..self.interval);
        self.carry_out(effects, out);
    }

    fn request(&mut self, input: Self::Request, out: &mut Out<Self>) {
        let mut effects = Effects::new();
        let has_connections = matches!(input, Input::Connection(Connection::Connected(_)));
        if let Input::Connection(Connection::Connected(nodes)) = &input {
            self.dialer.set_connected(nodes);
        }
        match (&mut self.kind, input) {
            (Kind::Seated(_), Input::Call { id, call }) => {
                self.execute(Asker::Caller(id), call, out)
            }
            (Kind::Seated(_), Input::Forget { before }) => self.drop_abandoned_calls(before, out),
            (Kind::Seated(_), input) => self.with_member(out, |it, out| it.request(input, out)),
            (Kind::Worker(uplink), Input::Call { id, call }) => uplink.call(id, call, &mut effects),
            (Kind::Worker(uplink), Input::Forget { before }) => uplink.forget(before, &mut effects),
            (Kind::Worker(uplink), Input::Connection(Connection::Connected(nodes))) => {
                if !nodes.contains(&uplink.contact()) {
                    uplink.lose_lease(&mut effects);
                }
            }
            (Kind::Worker(_), Input::Connection(Connection::RemovedBy(_))) => {
                out.indicate(Output::Exit(Exit::Removed));
            }
            (Kind::Worker(_), Input::Stop) => out.indicate(Output::Exit(Exit::Stopped)),
            (Kind::Worker(_), Input::Connection(_) | Input::Transfer(_)) => {}
        }
        if has_connections {
            self.release_held(out);
            self.announce(out);
        }
        self.carry_out(effects, out);
    }

    fn message(&mut self, from: NodeId, message: Self::Message, out: &mut Out<Self>) {
        let mut effects = Effects::new();
        match (&mut self.kind, message) {
            (Kind::Seated(_), RoleMessage::Member(message)) if !is_worker(from) => {
                self.with_member(out, |member, out| member.message(from, message, out));
            }
            (Kind::Seated(seat), RoleMessage::Workers(message)) => {
                seat.relay.message(from, message, &view(&seat.member, self.now), &mut effects);
            }
            _ if is_worker(from) => {}
            (Kind::Worker(_), RoleMessage::Workers(WorkerMessage::Located(peers))) => {
                peers.iter().for_each(|peer| self.dialer.learn(peer.member, &peer.urls));
            }
            (Kind::Worker(uplink), RoleMessage::Workers(it)) => {
                uplink.message(from, it, &mut effects)
            }
            (_, RoleMessage::Member(_)) => {}
        }
        self.carry_out(effects, out);
    }

    fn timer(&mut self, timer: Self::Timer, out: &mut Out<Self>) {
        match timer {
            RoleTimer::Member(timer) => self.with_member(out, |it, out| it.timer(timer, out)),
            RoleTimer::Tick => self.tick(out),
        }
    }

    fn flush(&mut self, out: &mut Out<Self>) {
        self.with_member(out, Inner::flush);
        if let Kind::Seated(seat) = &mut self.kind {
            let registry = seat.member.machine().inner().workers();
            let removed = registry.removed().len();
            self.dialer.has_news |= mem::replace(&mut seat.removed, removed) != removed;
            if self.now.is_none() && !registry.is_unused() {
                self.now = Some(0);
                out.set(RoleTimer::Tick, self.interval..self.interval);
            }
        }
        self.look_up(out);
        if self.dialer.has_news {
            self.announce_peers(out);
        }
    }

    fn sends_early(&self, to: NodeId, message: &Self::Message) -> bool {
        let (Some(member), RoleMessage::Member(message)) = (self.member(), message) else {
            return false;
        };
        member.sends_early(to, message)
    }
}

impl<O: Order<Command = Command<CommandOf<M>>>, M: HasWorkers> Role<O, M> {
    /// Runs a handler of the member, unless this node is a worker, and passes its outputs on.
    pub(super) fn with_member(
        &mut self,
        out: &mut Out<Self>,
        run: impl FnOnce(&mut Inner<O, M>, &mut Out<Inner<O, M>>),
    ) {
        let Kind::Seated(seat) = &mut self.kind else { return };
        let lift = (RoleMessage::Member, RoleTimer::Member, identity);
        for output in out.run_child(lift, |child| run(&mut seat.member, child)) {
            self.take_output(output, out);
        }
    }

    fn take_output(&mut self, output: Output<ReplyOf<M>>, out: &mut Out<Self>) {
        let Kind::Seated(seat) = &mut self.kind else { unreachable!("A member has a seat.") };
        let (id, reply) = match output {
            Output::Reply { id, reply } => (id, Some(reply)),
            Output::Unknown { id } => (id, None),
            Output::Peers(peers) => {
                seat.peers = peers;
                return self.announce_peers(out);
            }
            Output::Leader { term, leader } => {
                seat.relay.set_leader(term, leader, self.now.unwrap_or(0));
                out.indicate(output);
                return self.announce(out);
            }
            output => return out.indicate(output),
        };
        match (seat.pending.remove(&id), reply) {
            (None, _) => {}
            (Some(Asker::Caller(id)), Some(reply)) => out.indicate(Output::Reply { id, reply }),
            (Some(Asker::Caller(id)), None) => out.indicate(Output::Unknown { id }),
            (Some(asker), reply) => {
                let (view, mut effects) = (view(&seat.member, self.now), Effects::new());
                if let Asker::Registration(worker) = asker
                    && let Some(registration) = view.registry.get(worker)
                {
                    self.dialer.learn(worker, &registration.member.peers);
                }
                seat.relay.reply(asker, reply, &view, &mut effects);
                self.carry_out(effects, out);
            }
        }
    }

    fn carry_out(&mut self, effects: Effects<M>, out: &mut Out<Self>) {
        for effect in effects {
            match effect {
                // A reply follows a commit, and a lost session only makes results unknown.
                Effect::Send(to, it) if self.reach(to) => out.send(to, RoleMessage::Workers(it)),
                Effect::Send(to, message) => self.outbox.hold(to, message),
                Effect::Execute(asker, operation) => self.execute(asker, operation, out),
                Effect::Output(output) => out.indicate(output),
            }
        }
    }

    fn execute(&mut self, asker: Asker, call: OperationOf<M>, out: &mut Out<Self>) {
        let Kind::Seated(seat) = &mut self.kind else { unreachable!("A worker executes nothing.") };
        let directory = directory(&seat.member);
        if let (Asker::Caller(id), Operation::Update(ReplicatedCommand::Member(change))) =
            (asker, &call)
            && matches!(change, MemberChange::Add(_))
            && directory.numbers_left() <= RESERVED_NUMBERS
        {
            let reply = ReplicatedReply::Changed(Err(MemberError::TooMany), directory.clone());
            return out.indicate(Output::Reply { id, reply });
        }
        seat.last_call += 1;
        let id = seat.last_call;
        seat.pending.insert(id, asker);
        self.with_member(out, |member, out| member.request(Input::Call { id, call }, out));
    }

    /// Stops the member from repeating calls for which nobody waits. No caller waits for one below
    /// `before`.
    fn drop_abandoned_calls(&mut self, before: u64, out: &mut Out<Self>) {
        let Kind::Seated(seat) = &mut self.kind else { return };
        let Seat { pending, relay, last_call, .. } = &mut **seat;
        let count = pending.len();
        pending.retain(|_, asker| match *asker {
            Asker::Caller(id) => id >= before,
            asker => relay.awaits(asker),
        });
        if pending.len() < count {
            let before = pending.keys().next().copied().unwrap_or(*last_call + 1);
            self.with_member(out, |member, out| member.request(Input::Forget { before }, out));
        }
    }

    fn tick(&mut self, out: &mut Out<Self>) {
        let now = self.now.unwrap_or(0) + 1;
        self.now = Some(now);
        out.set(RoleTimer::Tick, self.interval..self.interval);
        self.outbox.expire();
        self.dialer.tick(now);
        let mut effects = Effects::new();
        match &mut self.kind {
            Kind::Seated(seat) => seat.relay.tick(&view(&seat.member, self.now), &mut effects),
            Kind::Worker(uplink) => uplink.tick(&mut effects),
        }
        self.carry_out(effects, out);
        self.drop_abandoned_calls(0, out);
        self.announce(out);
    }

    /// Tells the workers that have not found this leader yet, so that they need no timeout.
    fn announce(&mut self, out: &mut Out<Self>) {
        let Kind::Seated(seat) = &self.kind else { return };
        let view = view(&seat.member, self.now);
        for worker in seat.relay.absent(&view) {
            if self.dialer.demand(worker, view.now)
                && let Some(referral) = seat.relay.referral(&view)
            {
                out.send(worker, RoleMessage::Workers(referral));
            }
        }
    }

    fn release_held(&mut self, out: &mut Out<Self>) {
        let now = self.now.unwrap_or(0);
        for (to, message) in self.outbox.release(|to| self.dialer.demand(to, now)) {
            out.send(to, RoleMessage::Workers(message));
        }
    }

    /// Finds the URLs that the dialer lacks. A worker asks its contact for those of other workers.
    fn look_up(&mut self, out: &mut Out<Self>) {
        let mut unknown = Vec::new();
        for node in self.dialer.take_wanted() {
            let known = match &self.kind {
                Kind::Seated(seat) => {
                    seat.member.machine().inner().workers().get(node).map(|it| &it.member)
                }
                Kind::Worker(uplink) => uplink.seated.members.get(&node),
            };
            match known {
                Some(member) => self.dialer.learn(node, &member.peers),
                None if is_worker(node) => unknown.push(node),
                None => {}
            }
        }
        if let (Kind::Worker(uplink), false) = (&self.kind, unknown.is_empty()) {
            let question = Effect::Send(uplink.contact(), WorkerMessage::Locate(unknown));
            self.carry_out(Vec::from([question]), out);
        }
    }

    fn announce_peers(&mut self, out: &mut Out<Self>) {
        self.dialer.has_news = false;
        let mut peers = Peers::default();
        if let Kind::Seated(seat) = &self.kind {
            peers.clone_from(&seat.peers);
            peers.removed.extend(seat.member.machine().inner().workers().removed());
        }
        peers.members.extend(self.dialer.peers());
        out.indicate(Output::Peers(peers));
    }
}

fn view<O, M>(member: &Inner<O, M>, now: Option<Ticks>) -> View<'_>
where
    O: Order<Command = Command<CommandOf<M>>>,
    M: HasWorkers,
{
    let registry = member.machine().inner().workers();
    View { me: member.id(), now: now.unwrap_or(0), directory: directory(member), registry }
}

fn directory<O, M>(member: &Inner<O, M>) -> &Directory
where
    O: Order<Command = Command<CommandOf<M>>>,
    M: HasWorkers,
{
    member.machine().directory().expect("A replicated machine has members.")
}
