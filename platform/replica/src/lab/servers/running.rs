//! Runs a member on a simulated server, as the crate `node` does on a real one.

use std::collections::{BTreeMap, BTreeSet};
use std::mem;
use std::time::Duration;

use model::{Choices, Effect, NodeId, NodeSet, Out, Process, Random};
use served::{Connection, Exit, Hello, Input, Output, Peers, Refusal};

use super::application::{Application, MemberOf, MessageOf, OperationOf, ReplyOf, TimerOf};
use super::connections::Connections;
use super::interface::{Identity, Indication, Packet, Record, ServerProcess, Timer, View};
use super::moves::Moves;
use super::mutant::MutantIndex;
use super::setup::Setup;
use crate::joiner::{Admission, Inquiry, Listing, MemberCall, Response, Roster};
use crate::{Directory, Machine, Operation, seat};

/// The interval at which a server tests its connections.
const TICK: Duration = Duration::from_millis(250);

/// The number of ticks after which a call is given up: three seconds, or several elections.
const CALL_TICKS: u64 = 12;

/// A member that runs, with its connections and its calls.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct Running<A: Application> {
    setup: Setup,
    pub identity: Identity,
    pub member: MemberOf<A>,
    /// The reason why the member has ended, if it has.
    pub exit: Option<Exit>,
    connections: Connections,
    moves: Moves,
    /// The connected members that the member knows of.
    connected: Vec<NodeId>,
    /// The member's timers that are set.
    timers: BTreeSet<TimerOf<A>>,
    ticks: u64,
    pub is_ready: bool,
    /// Whether the member's state has shown that it has started.
    has_started: bool,
    last_call: u64,
    pub calls: BTreeMap<u64, Call>,
    /// The operations of clients that wait until the member is ready, by the number of the call.
    waiting: BTreeMap<u64, OperationOf<A>>,
    /// The questions that have arrived. A real connection delivers none twice.
    questions: BTreeSet<u32>,
}

/// A call without a response.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct Call {
    caller: Caller,
    /// The call, if it is about the members.
    about_members: Option<MemberCall>,
    /// The tick at which it is given up.
    deadline: u64,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
enum Caller {
    /// A client or the operator, with the number of its request.
    Local(u64),
    /// The joiner at an address, with the number of its question.
    Joiner(NodeId, u32),
}

impl<A: Application> Running<A> {
    pub fn new(setup: Setup, identity: Identity, member: MemberOf<A>, is_away: bool) -> Running<A> {
        Running {
            setup,
            identity,
            member,
            exit: None,
            connections: Connections::new(identity.cluster, identity.member),
            moves: Moves::new(identity, setup.address, is_away),
            connected: Vec::new(),
            timers: BTreeSet::new(),
            ticks: 0,
            is_ready: false,
            has_started: false,
            last_call: 0,
            calls: BTreeMap::new(),
            waiting: BTreeMap::new(),
            questions: BTreeSet::new(),
        }
    }

    pub fn start(&mut self, out: &mut Out<impl ServerProcess<A>>) {
        self.step(out, Process::start);
        self.tick(out);
    }

    /// Gives up all calls, and returns the member.
    pub fn stop(mut self, out: &mut Out<impl ServerProcess<A>>) -> MemberOf<A> {
        mem::take(&mut self.calls).into_values().for_each(|call| call.caller.give_up(out));
        self.timers.into_iter().for_each(|timer| out.cancel(Timer::Member(timer)));
        self.member
    }

    pub fn flush(&mut self, out: &mut Out<impl ServerProcess<A>>) {
        self.step(out, Process::flush);
    }

    pub fn fire(&mut self, timer: TimerOf<A>, out: &mut Out<impl ServerProcess<A>>) {
        self.timers.remove(&timer);
        self.step(out, |member, out| member.timer(timer, out));
    }

    /// Tests the connections, and gives up old calls.
    pub fn tick(&mut self, out: &mut Out<impl ServerProcess<A>>) {
        self.ticks += 1;
        out.set(Timer::Tick, TICK..TICK);
        for (address, hello) in self.connections.tick() {
            out.send(address, Packet::Hello(hello));
        }
        if A::MOVES {
            for (address, packet) in self.moves.tick(&self.connections) {
                out.send(address, packet);
            }
        }
        self.report_connections(out);
        let is_old = |_: &u64, call: &mut Call| call.deadline <= self.ticks;
        let old: Vec<_> = self.calls.extract_if(.., is_old).collect();
        let Some(before) = old.last().map(|(id, _)| id + 1) else { return };
        old.into_iter().for_each(|(_, call)| call.caller.give_up(out));
        self.waiting.retain(|id, _| *id >= before);
        self.input(Input::Forget { before }, out);
    }

    /// Passes the operation of a client to the member, as soon as that is ready.
    pub fn execute(
        &mut self,
        id: u64,
        cluster: u64,
        operation: OperationOf<A>,
        out: &mut Out<impl ServerProcess<A>>,
    ) {
        if cluster != self.identity.cluster {
            return out.indicate(Indication::Rejected { id });
        }
        let id = self.add_call(Caller::Local(id), None);
        let operation =
            A::translate(operation, self.setup.mutant.and_then(MutantIndex::of_application));
        match self.is_ready {
            true => self.input(Input::Call { id, call: operation }, out),
            false => _ = self.waiting.insert(id, operation),
        }
    }

    /// Takes a call of the operator.
    pub fn operate(&mut self, id: u64, call: MemberCall, out: &mut Out<impl ServerProcess<A>>) {
        self.admit(Caller::Local(id), call, out);
    }

    /// Takes a packet from an address. No packet that this sends promises anything, so a crash that
    /// makes the server forget one is harmless.
    pub fn receive(
        &mut self,
        address: NodeId,
        packet: Packet<MessageOf<A>>,
        out: &mut Out<impl ServerProcess<A>>,
    ) {
        let me = self.identity.member;
        if A::MOVES
            && let Some(answer) = self.moves.receive(address, &packet)
        {
            return out.send(address, answer);
        }
        match packet {
            Packet::Frame(..) | Packet::Hello(_) if !self.moves.is_reached_from(address) => {}
            Packet::Own(message) => self.step(out, |member, out| member.message(me, message, out)),
            Packet::Frame(hello, message) if self.accept(address, hello, out) => {
                let holder = self.directory().holder(seat(hello.from));
                let is_former = holder.is_some_and(|holder| holder > hello.from);
                let mut has_effects = false;
                self.step(out, |member, out| {
                    member.message(hello.from, message, out);
                    has_effects = !out.is_empty();
                });
                if is_former && has_effects {
                    out.indicate(Indication::Heard(hello.from));
                }
            }
            Packet::Ready(is_learner) => {
                out.indicate(Indication::Ready { identity: self.identity, is_learner });
            }
            Packet::Hello(hello) if self.accept(address, hello, out) => {
                out.send(address, Packet::Welcome(hello, self.member.replica().applied()));
            }
            Packet::Welcome(hello, applied) if self.connections.has_sent(hello) => {
                self.connections.welcomed(hello.to, applied);
                self.report_connections(out);
            }
            Packet::Removed(hello) if self.connections.has_sent(hello) => {
                self.input(Input::Connection(Connection::RemovedBy(hello.to)), out);
            }
            Packet::Ask(id, inquiry) if self.questions.insert(id) => match inquiry {
                Inquiry::Identity => {
                    let (cluster, applied) =
                        (self.identity.cluster, self.member.replica().applied());
                    out.send(
                        address,
                        Packet::Answer(id, Response::Identity { cluster, node: me, applied }),
                    );
                }
                Inquiry::Call { call, .. } => self.admit(Caller::Joiner(address, id), call, out),
                Inquiry::Roster => {
                    out.send(address, Packet::Answer(id, Response::Roster(self.roster())));
                }
            },
            _ => {}
        }
    }

    pub fn directory(&self) -> &Directory {
        self.member.directory().expect("The machine of an application has a directory.")
    }

    /// Judges a hello, and returns whether the connection is accepted.
    fn accept(
        &mut self,
        address: NodeId,
        hello: Hello,
        out: &mut Out<impl ServerProcess<A>>,
    ) -> bool {
        let verdict = self.connections.accept(address, hello);
        match verdict {
            Err(Refusal::OtherCluster) => {
                let foreigner =
                    Connection::Foreigner { cluster: hello.cluster, member: hello.from };
                self.input(Input::Connection(foreigner), out);
            }
            Err(Refusal::Removed) => out.send(address, Packet::Removed(hello)),
            Ok(()) | Err(Refusal::WrongRecipient | Refusal::WrongSender) => {}
        }
        verdict.is_ok()
    }

    fn report_connections(&mut self, out: &mut Out<impl ServerProcess<A>>) {
        let connected = self.connections.connected();
        if connected != self.connected {
            self.connected.clone_from(&connected);
            self.input(Input::Connection(Connection::Connected(connected)), out);
        }
    }

    fn roster(&self) -> Roster {
        let Identity { cluster, member: node, .. } = self.identity;
        let (leads, applied) = (self.leads(), self.member.replica().applied());
        Roster { cluster, node, leads, applied, directory: self.directory().clone() }
    }

    fn leads(&self) -> bool {
        let replica = self.member.replica();
        replica.leader().1 == Some(replica.id())
    }

    /// Passes a call about the members to the member, unless the admission denies it.
    fn admit(&mut self, caller: Caller, call: MemberCall, out: &mut Out<impl ServerProcess<A>>) {
        let connected = [&self.connected[..], &[self.identity.member]].concat();
        let own_applied = self.member.replica().applied();
        let admission = Admission {
            directory: self.directory(),
            is_ready: self.is_ready,
            connected: &connected,
            applied: own_applied,
            max_learners: None,
            mutant: self.setup.joiner_mutant(),
        };
        let applied = admission.learner_to_ask(&call).and_then(|(learner, _)| {
            let own = (learner == self.identity.member).then_some(own_applied);
            own.or(self.connections.applied_by(learner))
        });
        if let Err(denial) = admission.check(&call, applied) {
            return caller.reject(denial.to_string(), out);
        }
        let command = call.change().and_then(A::Machine::member_change);
        let operation = command.map_or_else(|| Operation::Read(A::read()), Operation::Update);
        let id = self.add_call(caller, Some(call));
        self.input(Input::Call { id, call: operation }, out);
    }

    fn add_call(&mut self, caller: Caller, about_members: Option<MemberCall>) -> u64 {
        self.last_call += 1;
        let deadline = self.ticks + CALL_TICKS;
        self.calls.insert(self.last_call, Call { caller, about_members, deadline });
        self.last_call
    }

    fn input(&mut self, input: Input<OperationOf<A>>, out: &mut Out<impl ServerProcess<A>>) {
        self.step(out, |member, out| member.request(input, out));
    }

    /// Runs a handler of the member, and carries out its effects. Its messages name members, not
    /// addresses, so [`Out::run_child`] cannot do this.
    fn step(
        &mut self,
        out: &mut Out<impl ServerProcess<A>>,
        handle: impl FnOnce(&mut MemberOf<A>, &mut Out<MemberOf<A>>),
    ) {
        let mut inner = Out::new(Choices::Seeded(Random::new(0)));
        inner.set_now(out.now());
        mem::swap(inner.choices(), out.choices());
        handle(&mut self.member, &mut inner);
        mem::swap(inner.choices(), out.choices());
        if !self.has_started {
            let own = self.directory().get(self.identity.member);
            self.has_started = own.is_some_and(|own| !own.name.is_empty());
        }
        for effect in inner.drain() {
            match effect {
                Effect::Send(to, message) => {
                    self.pack(to, message).into_iter().for_each(|(to, it)| out.send(to, it));
                }
                Effect::SendDurable(to, message) => {
                    self.pack(to, message)
                        .into_iter()
                        .for_each(|(to, it)| out.send_durable(to, it));
                }
                Effect::Save(record) => out.save(Record::Log(record)),
                Effect::Set(timer, range) => {
                    self.timers.insert(timer.clone());
                    out.set(Timer::Member(timer), range);
                }
                Effect::Cancel(timer) => {
                    self.timers.remove(&timer);
                    out.cancel(Timer::Member(timer));
                }
                Effect::Indicate(output) => self.follow(output, out),
            }
        }
        while let Some((id, call)) =
            self.waiting.first_entry().filter(|_| self.is_ready).map(|it| it.remove_entry())
        {
            self.input(Input::Call { id, call }, out);
        }
    }

    /// Returns the address and the packet for a message, unless there is no route to its recipient.
    fn pack(&self, to: NodeId, message: MessageOf<A>) -> Option<(NodeId, Packet<MessageOf<A>>)> {
        if to == self.identity.member {
            return Some((self.setup.address, Packet::Own(message)));
        }
        let (address, hello) = self.connections.route(to)?;
        Some((address, Packet::Frame(hello, message)))
    }

    /// Does what the member asks of its node.
    fn follow(&mut self, output: Output<ReplyOf<A>>, out: &mut Out<impl ServerProcess<A>>) {
        let identity = self.identity;
        if let Output::Peers(peers) = &output {
            self.moves.listed.clone_from(&peers.members);
        }
        match output {
            Output::Reply { id, reply } => {
                self.calls.remove(&id).into_iter().for_each(|call| self.reply(call, &reply, out));
            }
            Output::Unknown { id } => {
                self.calls.remove(&id).into_iter().for_each(|call| call.caller.give_up(out));
            }
            Output::Peers(peers) if self.setup.refuses_removed => {
                self.connections.set_peers(peers);
                out.indicate(Indication::Peers(self.connections.addresses()));
            }
            Output::Peers(peers) => {
                self.connections.set_peers(Peers { removed: Vec::new(), ..peers });
                out.indicate(Indication::Peers(Vec::new()));
            }
            Output::Ready => {
                self.is_ready = true;
                let own = self.directory().get(identity.member);
                let is_learner = own.is_none_or(|own| own.is_learner);
                out.send_durable(self.setup.address, Packet::Ready(is_learner));
            }
            Output::Leader { term, leader } if leader == Some(identity.member) => {
                out.indicate(Indication::Leads { identity, term });
            }
            Output::Leader { .. } | Output::Warning { .. } | Output::Notice(_) => {}
            Output::Exit(exit) => self.exit = Some(exit),
        }
    }

    fn reply(&self, call: Call, reply: &ReplyOf<A>, out: &mut Out<impl ServerProcess<A>>) {
        let (cluster, has_started) = (self.identity.cluster, self.has_started);
        if let (Caller::Local(id), None) = (call.caller, &call.about_members) {
            return out.indicate(Indication::Reply { id, reply: reply.clone(), has_started });
        }
        let changed = match A::Machine::changed_member(reply).transpose() {
            Ok(changed) => changed,
            Err(error) => return call.caller.reject(error.to_string(), out),
        };
        if let (Some(MemberCall::Add(new)), Some(member)) = (call.about_members, changed) {
            out.indicate(Indication::Added { cluster, member, is_learner: new.is_learner });
        }
        let directory = self.directory().clone();
        let unstarted = directory.unstarted();
        let voters: NodeSet =
            directory.voters().iter().filter(|it| !unstarted.contains(*it)).collect();
        let wanted =
            self.member.voter_limit().map_or(voters.len(), |it| it.voters.min(voters.len()));
        let is_wanted = |it: NodeSet| it.len() == wanted && it.intersection(voters) == it;
        let is_settled = self.member.settled_voters().is_some_and(is_wanted);
        match call.caller {
            Caller::Local(id) => out.indicate(Indication::Members {
                id,
                view: View { directory, changed, is_settled },
            }),
            Caller::Joiner(to, id) => out.send(
                to,
                Packet::Answer(id, Response::Members(Listing::of(cluster, &directory, changed))),
            ),
        }
    }
}

impl Caller {
    /// Says that the call has no effect.
    fn reject<A: Application>(self, reason: String, out: &mut Out<impl ServerProcess<A>>) {
        match self {
            Caller::Local(id) => out.indicate(Indication::Rejected { id }),
            Caller::Joiner(to, id) => out.send(to, Packet::Answer(id, Response::Failed(reason))),
        }
    }

    /// Says that the call may still take effect. A joiner has a time limit of its own.
    fn give_up<A: Application>(self, out: &mut Out<impl ServerProcess<A>>) {
        if let Caller::Local(id) = self {
            out.indicate(Indication::Unknown { id });
        }
    }
}
