//! How a node uses the cluster's own log: for the first range, for numbers of ranges, for the
//! voters of the clock, and to remove a member without losing its replicas.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use model::{NodeId, Out, Process};
use replica::{MemberChange, MemberError, Operation, ReplicatedCommand, ReplicatedReply};
use served::{Input, Output, Served};

use super::{Node, Stage};
use crate::interface::{MemberOperation, Record, Reply, Timer};
use crate::message::Message;
use crate::range::Range;
use crate::registry::{FIRST_RANGE, Member, RegistryCommand};
use crate::settings::Ticks;

/// The calls to the cluster's log that have no reply.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Chores {
    pending: BTreeMap<u64, Asker>,
    last_call: u64,
    /// The calls that drain a member, and wait until it has no replicas. Each has the tick
    /// from which it is enough that the removal has begun.
    removals: BTreeMap<u64, (NodeId, Ticks)>,
    /// The version of the clocks that TrueTime was given.
    clocks: u64,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
enum Asker {
    Caller(u64),
    Numbers,
    Chore,
}

impl Node {
    /// Runs a handler of the member, and carries out its outputs.
    pub(super) fn with_member(
        &mut self,
        out: &mut Out<Node>,
        run: impl FnOnce(&mut Member, &mut Out<Member>),
    ) {
        let lift = (Message::Member, Timer::Member, Record::Member);
        for output in out.run_child(lift, |child| run(&mut self.member, child)) {
            match output {
                Output::Reply { id, reply } => match (self.chores.pending.remove(&id), reply) {
                    (Some(Asker::Caller(id)), reply) => {
                        out.indicate(Output::Reply { id, reply: Reply::Member(reply) });
                    }
                    (Some(Asker::Numbers), ReplicatedReply::Machine(first)) => {
                        self.numbers = first..first + self.local.settings.batches.numbers as u64;
                    }
                    _ => {}
                },
                Output::Unknown { id } => {
                    if let Some(Asker::Caller(id)) = self.chores.pending.remove(&id) {
                        out.indicate(Output::Unknown { id });
                    }
                }
                Output::Peers(peers) => {
                    let members = Vec::from_iter(peers.members.iter().map(|peer| peer.member));
                    self.groups.set_peers(&members);
                    self.statuses.retain(|node, _| members.contains(node));
                    let me = self.local.me;
                    self.local.localities.0.retain(|node, _| *node == me || members.contains(node));
                    out.indicate(Output::Peers(peers));
                }
                Output::Exit(reason) => {
                    self.stage = Stage::Stopped;
                    out.indicate(Output::Exit(reason));
                }
                Output::Leader { term, leader } => out.indicate(Output::Leader { term, leader }),
                Output::Warning { event, text } => out.indicate(Output::Warning { event, text }),
                Output::Ready | Output::Notice(_) => {}
            }
        }
    }

    pub(super) fn take_member_call(
        &mut self,
        id: u64,
        operation: MemberOperation,
        out: &mut Out<Node>,
    ) {
        let (
            Operation::Update(ReplicatedCommand::Member(MemberChange::Remove(node))),
            Some(directory),
        ) = (&operation, self.member.directory())
        else {
            return self.call_member(Asker::Caller(id), operation, out);
        };
        let node = *node;
        let is_down = self.is_silent(node, self.local.settings.groups.election);
        if directory.get(node).is_none() || (is_down && self.can_spare(node)) {
            return self.call_member(Asker::Caller(id), operation, out);
        }
        if self.hosts().all(|host| host == node) {
            let refusal = ReplicatedReply::Changed(Err(MemberError::LastVoter), directory.clone());
            return out.indicate(Output::Reply { id, reply: Reply::Member(refusal) });
        }
        // Without its replicas, a range could lose its majority together with the member.
        let deadline = self.local.now + self.local.settings.long_poll;
        self.chores.removals.insert(id, (node, deadline));
        self.update(Asker::Chore, ReplicatedCommand::Machine(RegistryCommand::Drain(node)), out);
    }

    pub(super) fn forget_member_calls(&mut self, before: u64, out: &mut Out<Node>) {
        let (count, chores) = (self.chores.pending.len(), &mut self.chores);
        chores.removals.retain(|id, _| *id >= before);
        chores.pending.retain(|_, asker| !matches!(asker, Asker::Caller(id) if *id < before));
        if chores.pending.len() < count {
            let before = chores.pending.keys().next().copied().unwrap_or(chores.last_call + 1);
            self.with_member(out, |member, out| member.request(Input::Forget { before }, out));
        }
    }

    /// Takes the steps that the member's state allows.
    pub(super) fn follow_registry(&mut self, out: &mut Out<Node>) {
        if self.stage == Stage::Identifying && self.member.is_ready() {
            self.stage = Stage::Running;
            self.start_files();
            self.groups.start(self.local.boot, out);
            self.gateway.needs_routes = true;
        }
        if self.is_running() && self.chores.clocks < self.registry().clocks.version {
            let voters = self.registry().clocks.clone();
            self.chores.clocks = voters.version;
            self.with_time(out, |time, out| time.request(truetime::Request::Voters(voters), out));
            let founders = self.registry().founders.clone();
            if founders.contains(&self.local.me) {
                self.groups.found(FIRST_RANGE, &founders, Range::default(), out);
            }
        }
        if self.stage == Stage::Running && self.time.now(out.now()).is_some() {
            self.stage = Stage::Ready;
            out.indicate(Output::Ready);
        }
        let Some(directory) = self.member.directory() else { return };
        let (now, draining) = (self.local.now, &self.member.machine().inner().draining);
        let is_due = |_: &u64, (node, deadline): &mut (NodeId, Ticks)| {
            directory.get(*node).is_none() || (now >= *deadline && draining.contains(node))
        };
        for (id, (node, _)) in self.chores.removals.extract_if(.., is_due) {
            let reply = Reply::Member(ReplicatedReply::Changed(Ok(node), directory.clone()));
            out.indicate(Output::Reply { id, reply });
        }
    }

    /// Proposes the next change that the registry needs, unless one is pending.
    pub(super) fn do_chores(&mut self, out: &mut Out<Node>) {
        if self.chores.pending.values().any(|asker| !matches!(asker, Asker::Caller(_))) {
            return;
        }
        if let Some(command) = self.next_chore(out) {
            self.update(Asker::Chore, command, out);
        } else if self.numbers.is_empty() && !self.leaders.is_empty() {
            self.update(
                Asker::Numbers,
                ReplicatedCommand::Machine(RegistryCommand::TakeNumbers),
                out,
            );
        }
    }

    /// Returns the members that should have replicas and clocks.
    pub(super) fn hosts(&self) -> impl Iterator<Item = NodeId> {
        let members = self.member.directory().into_iter().flat_map(|it| it.members());
        let voters = members.filter(|(_, member)| !member.is_learner).map(|(node, _)| node);
        voters.filter(|node| !self.registry().draining.contains(node))
    }

    /// Returns whether a member was removed, or is about to be.
    pub(crate) fn is_retired(&self, node: NodeId) -> bool {
        self.registry().draining.contains(&node)
            || self.member.directory().is_some_and(|directory| directory.is_removed(node))
    }

    /// Returns whether a node is no member, or has been silent for longer than this. The time
    /// before this node's own start does not count: it has heard nobody then.
    fn is_silent(&self, node: NodeId, ticks: Ticks) -> bool {
        node != self.local.me && self.groups.silence(node).is_none_or(|silence| silence > ticks)
    }

    fn next_chore(&self, out: &Out<Node>) -> Option<ReplicatedCommand<RegistryCommand>> {
        let (registry, me) = (self.registry(), self.local.me);
        let leads = self.member.leader() == Some(me);
        if registry.founders.is_empty() {
            return leads.then(|| {
                ReplicatedCommand::Machine(RegistryCommand::Found(self.hosts().collect()))
            });
        }
        let is_member = |node| self.member.directory().is_some_and(|it| it.get(node).is_some());
        let clocks = &registry.clocks;
        // Any node may propose this change, because the leader may be one without the time.
        if self.time.is_settled() && self.time.voters().version == clocks.version {
            let joins = !clocks.nodes.contains(&me)
                && self.hosts().any(|node| node == me)
                && self.time.has_clock(out.now());
            // A clock that still runs stays until its successor votes, as a replica does. Otherwise
            // the removal would end with two voters, and the time would need both.
            let is_live = |node: NodeId| !self.is_silent(node, self.local.settings.groups.election);
            let awaits = self.hosts().any(|node| is_live(node) && !clocks.nodes.contains(&node));
            let may_go = |node: &NodeId| self.is_retired(*node) && !(awaits && is_live(*node));
            let retired = clocks.nodes.iter().copied().find(may_go);
            let retired = retired.filter(|_| clocks.nodes.len() > 1);
            if let Some(node) = joins.then_some(me).or(retired) {
                let toggle = RegistryCommand::ToggleClock(clocks.version, node);
                return Some(ReplicatedCommand::Machine(toggle));
            }
        }
        let is_drained = |node: &&NodeId| {
            let is_empty = self.statuses.get(node).is_some_and(|status| status.replicas == 0);
            let is_replaced = self.routes_on(**node).next().is_none();
            let settings = &self.local.settings;
            let patience =
                if is_replaced { settings.groups.election } else { settings.repair_delay };
            is_member(**node)
                && !clocks.nodes.contains(node)
                && (is_empty || self.is_silent(**node, patience))
                && self.can_spare(**node)
        };
        let drained = registry.draining.iter().find(is_drained).filter(|_| leads)?;
        Some(ReplicatedCommand::Member(MemberChange::Remove(*drained)))
    }

    fn update(
        &mut self,
        asker: Asker,
        command: ReplicatedCommand<RegistryCommand>,
        out: &mut Out<Node>,
    ) {
        self.call_member(asker, Operation::Update(command), out);
    }

    fn call_member(&mut self, asker: Asker, call: MemberOperation, out: &mut Out<Node>) {
        self.chores.last_call += 1;
        let id = self.chores.last_call;
        self.chores.pending.insert(id, asker);
        self.with_member(out, |member, out| member.request(Input::Call { id, call }, out));
    }
}
