//! The steps of a client's `reconfig`.
//!
//! 1. The client's node checks the request, and returns a [`Plan`].
//! 2. The leader refuses the plan, or proposes it as one command, the intent. It never sends that
//!    to a later leader, so at most one plan for each configuration takes effect.
//! 3. Any leader that has applied the intent proposes the changes that the members lack. The voters
//!    wait for the last of them, and then change in one step.
//! 4. The leader writes `/zookeeper/config`. That completes the plan.
//!
//! A plan that adds a server has no other change, so it needs no intent.
//!
//! A node that the plan removes never sees step 4. It asks another one, and answers its client
//! before it stops.

use alloc::string::String;
use alloc::vec::Vec;

use model::order::Order;
use model::{NodeId, Out};
use replica::joiner::{Admission, MemberCall};
use replica::{Directory, JoinerMutant, Member, seat};
use served::{Exit, Output};

use super::interface::{ConnectionId, Reason, Timer};
use super::{Mutant, Ordered, Purpose, Server};
use crate::database::{Change, Command};
use crate::path::CONFIG;
use crate::reconfiguration::{Plan, announced_id, lists};
use crate::response::{Error, Event, EventKind, Outcome, Response};

impl<O: Order<Command = Ordered>> Server<O> {
    /// Proposes a plan. After an error, none of its changes takes effect.
    pub(super) fn begin_plan(
        &mut self,
        mut plan: Plan,
        connected: &[NodeId],
        out: &mut Out<Self>,
    ) -> Outcome {
        if !self.may_configure() || !self.missing_changes().is_empty() {
            return Err(Error::ReconfigInProgress);
        }
        let members = self.published_members().ok_or(Error::ReconfigInProgress)?;
        if self.database().znode(CONFIG).is_none_or(|znode| znode.mzxid != plan.base) {
            return Err(Error::BadVersion);
        }
        self.check_quorum(&plan, members, connected)?;
        // In this order, every prefix of the list leaves a connected majority.
        plan.changes.sort_by_key(|change| match change {
            MemberCall::Remove(number) => {
                Some((connected.contains(number), *number == self.member.id()))
            }
            _ => None,
        });
        if is_addition(&plan) || self.mutant == Some(Mutant::NoIntent) {
            self.propose_changes(&plan.changes, out);
        } else if !plan.changes.is_empty() {
            self.propose(Purpose::Configuration, Command::intend(&plan.changes), out);
        }
        Ok(Response::Changes(plan.changes))
    }

    /// Proposes what the members lack of a decided plan, or else what `/zookeeper/config` lacks.
    pub(super) fn continue_plan(&mut self, out: &mut Out<Self>) {
        if !self.may_configure() || self.is_configuration_checked() {
            return;
        }
        let changes = self.missing_changes();
        if !changes.is_empty() {
            self.propose_changes(&changes, out);
        } else if let Some(command) = self.missing_configuration() {
            self.propose(Purpose::Configuration, command, out);
        }
    }

    /// Returns `/zookeeper/config` if it shows that a plan is complete.
    pub(super) fn plan_result(&self, plan: &Plan) -> Outcome {
        if !self.published_members().is_some_and(|members| plan.is_applied(members)) {
            return Err(Error::ReconfigInProgress);
        }
        let (znode, data) = self.database().znode_with_data(CONFIG).ok_or(Error::NoNode)?;
        Ok(Response::Data(data, znode.stat()))
    }

    /// Fires the watch of a connection whose response will show this node's removal. The other
    /// clients restore their watches at another node.
    pub(super) fn announce_removal(&mut self, id: ConnectionId, out: &mut Out<Self>) {
        for other in Vec::from_iter(self.connections.keys().copied().filter(|it| *it != id)) {
            self.close(other, Reason::NoLeader, out);
        }
        let Some(znode) = self.database().znode(CONFIG) else { return };
        let event = Event { kind: EventKind::DataChanged, path: CONFIG.into(), zxid: -1 };
        self.observe(Change::Znode(event, Some(znode.acl.into())), out);
    }

    /// Keeps the replica from retrying the steps of a plan under a new leader. It can only forget
    /// them together with all earlier calls.
    pub(super) fn abandon_plan(&mut self, out: &mut Out<Self>) {
        self.checked_configuration = None;
        let Some(&last) = self.configuring.last() else { return };
        for id in Vec::from_iter(self.pending.range(..=last).map(|(id, _)| *id)) {
            self.take_reply(id, None, out);
        }
        self.has_abandoned_calls = true;
    }

    /// Returns whether a client may wait for the response to its removal of this node.
    pub(super) fn owes_response(&self) -> bool {
        self.connections.values().any(|it| it.removes_node)
    }

    /// Delays the exit of this removed node, at most until the timer closes all connections.
    pub(super) fn defer_exit(&mut self, out: &mut Out<Self>) {
        self.is_exit_deferred = true;
        out.set(Timer::Isolation, self.settings.patience..self.settings.patience);
    }

    pub(super) fn exit_if_due(&mut self, out: &mut Out<Self>) {
        if self.is_exit_deferred && !self.owes_response() {
            self.is_exit_deferred = false;
            out.indicate(Output::Exit(Exit::Removed));
        }
    }

    /// Checks that new voters have caught up, and that a majority of all voters will be connected.
    fn check_quorum(
        &self,
        plan: &Plan,
        members: &Directory,
        connected: &[NodeId],
    ) -> Result<(), Error> {
        let replica = self.member.replica();
        let admission = Admission {
            directory: members,
            is_ready: true,
            connected,
            applied: replica.applied(),
            max_learners: None,
            mutant: JoinerMutant::None,
        };
        let mut after = members.clone();
        for call in &plan.changes {
            match *call {
                MemberCall::Promote(number) => {
                    let progress = connected
                        .contains(&number)
                        .then(|| replica.order().last_slot_of(seat(number)));
                    admission.check(call, progress).map_err(|_| Error::NewConfigNoQuorum)?;
                }
                MemberCall::Remove(_) => {}
                MemberCall::Add(_) if is_addition(plan) => {}
                MemberCall::List | MemberCall::Add(_) => return Err(Error::BadArguments),
            }
            call.change().and_then(|it| after.apply(it).ok()).ok_or(Error::BadArguments)?;
        }
        // An operator who removes a running voter relies on the announced ones.
        let mut removed = members.members().filter(|(number, _)| plan.removes(*number));
        let loses_voter = removed.any(|(_, it)| !it.is_learner && !it.name.is_empty());
        let counts =
            |it: &Member| !it.name.is_empty() || (loses_voter && announced_id(it).is_some());
        let voters = after.members().filter(|(_, it)| !it.is_learner && counts(it));
        let (up, down): (Vec<_>, Vec<_>) = voters.partition(|(it, _)| connected.contains(it));
        if up.len() > down.len() { Ok(()) } else { Err(Error::NewConfigNoQuorum) }
    }

    /// Returns the members, unless `/zookeeper/config` lacks a change of them.
    pub(super) fn published_members(&self) -> Option<&Directory> {
        let data = self.database().znode_with_data(CONFIG)?.1?;
        self.member.directory().filter(|members| lists(&String::from_utf8_lossy(&data), members))
    }

    /// Returns whether this node leads, and has applied every step that can still take effect.
    fn may_configure(&self) -> bool {
        self.leads()
            && self.member.replica().applied() >= self.elected_at
            && self.configuring.is_empty()
    }

    pub(super) fn missing_changes(&self) -> Vec<MemberCall> {
        self.member.directory().map(|it| self.database().missing_changes(it)).unwrap_or_default()
    }

    fn propose_changes(&mut self, changes: &[MemberCall], out: &mut Out<Self>) {
        for change in changes {
            self.call(Purpose::Configuration, change.operation(), out);
        }
    }
}

fn is_addition(plan: &Plan) -> bool {
    matches!(&plan.changes[..], [MemberCall::Add(member)] if announced_id(member).is_some())
}
