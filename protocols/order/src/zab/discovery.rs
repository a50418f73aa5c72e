//! Phase 1: discovery. A prospective leader obtains an epoch of its own, and makes sure that no
//! committed transaction is missing from its history.

use model::{NodeId, Out, Value};

use super::{History, Leader, Mandate, Message, Mutant, Phase, Record, Role, Zab, Zxid};

impl<V: Value> Zab<V> {
    /// Proposes an epoch after `accepted` and after this node's own (Zab, step l.1.1).
    pub(super) fn begin_discovery(&mut self, accepted: u64, mandate: Mandate, out: &mut Out<Self>) {
        let Some(epoch) = accepted.max(self.accepted_epoch).checked_add(1) else {
            return; // A faulty peer has used up all epochs.
        };
        if !self.may_lead() {
            return;
        }
        self.promise(epoch, Some(self.me()), out);
        self.look(out);
        self.role = Role::Leading(Leader::new(mandate, self.members(), self.log.last().index));
        self.reset_heartbeat_timer(out);
        self.request_promises(mandate, out);
    }

    /// Asks all members for their promises, and makes its own.
    pub(super) fn request_promises(&self, mandate: Mandate, out: &mut Out<Self>) {
        for node in self.others() {
            // Durable, or this node could lead the same epoch again after a crash, with another
            // history.
            out.send_durable(node, Message::NewEpoch { epoch: self.accepted_epoch, mandate });
        }
        self.report_history(self.me(), out);
    }

    /// Promises an epoch, and follows its leader (Zab, step f.1.2).
    pub(super) fn handle_new_epoch(
        &mut self,
        from: NodeId,
        epoch: u64,
        mandate: Mandate,
        out: &mut Out<Self>,
    ) {
        if epoch < self.accepted_epoch {
            return;
        }
        let is_free = epoch > self.accepted_epoch || self.promised_to.is_none();
        let is_repeated = !is_free && self.promised_to == Some(from);
        let is_unbound = is_free || self.is_mutant(Mutant::PromiseTwice);
        let may_follow = match mandate {
            Mandate::Election => is_unbound && self.primary().is_none(),
            Mandate::Succession(old) => {
                is_unbound && (self.primary().is_none() || self.accepted_epoch <= old)
            }
            // A promise to another node is void: that one can get no quorum any more.
            Mandate::Quorum => !self.has_won(epoch),
        };
        if may_follow || is_repeated {
            self.follow(from, epoch, false, out);
            self.report_history(from, out);
        } else if epoch == self.accepted_epoch {
            self.note_rival(from, out);
        }
    }

    /// Notes that another node wants this node's epoch, or tells it that it has lost.
    fn note_rival(&mut self, rival: NodeId, out: &mut Out<Self>) {
        match &mut self.role {
            Role::Leading(Leader { phase: Phase::Discovery { rivals, .. }, .. }) => {
                rivals.insert(rival);
            }
            Role::Leading(_) => self.invite(rival, out),
            Role::Looking(_) | Role::Following { .. } => {}
        }
    }

    /// Asks a node to follow this one, which has completed discovery.
    pub(super) fn invite(&self, node: NodeId, out: &mut Out<Self>) {
        // Harmless to forget: the promises of the quorum are durable.
        out.send(node, Message::NewEpoch { epoch: self.accepted_epoch, mandate: Mandate::Quorum });
    }

    /// Follows the leader of an epoch, and waits for its next message.
    pub(super) fn follow(
        &mut self,
        leader: NodeId,
        epoch: u64,
        is_established: bool,
        out: &mut Out<Self>,
    ) {
        let was_established = (self.accepted_epoch, self.primary()) == (epoch, Some(leader));
        let is_established = is_established || was_established;
        self.set_role(Role::Following { leader, is_established }, out);
        self.promise(epoch, Some(leader), out);
        if is_established && self.is_synchronised() {
            self.backoff.note_leader();
        }
        self.note_contact(out.now());
        self.await_leader(out);
    }

    /// Saves the promise to accept nothing of earlier epochs.
    pub(super) fn promise(&mut self, epoch: u64, leader: Option<NodeId>, out: &mut Out<Self>) {
        if epoch > self.accepted_epoch {
            self.backoff.note_term();
        }
        if (self.accepted_epoch, self.promised_to) != (epoch, leader) {
            (self.accepted_epoch, self.promised_to) = (epoch, leader);
            out.save(Record::AcceptedEpoch { epoch, leader });
        }
    }

    /// Tells the leader how late this node's history is.
    pub(super) fn report_history(&self, leader: NodeId, out: &mut Out<Self>) {
        let history = self.promised_history();
        let (epoch, last) = (self.accepted_epoch, self.log.last().into());
        // Durable: the leader relies on the promise, and on the transactions that it need not send.
        out.send_durable(leader, Message::AckEpoch { epoch, history, last });
    }

    /// Counts a promise (Zab, step l.1.2). A node with a later history does not count: it may have
    /// a committed transaction that this one lacks. If a quorum has no later history, it has not.
    pub(super) fn handle_ack_epoch(
        &mut self,
        from: NodeId,
        history: History,
        last: Zxid,
        out: &mut Out<Self>,
    ) {
        let (members, is_covered) = (self.members(), history <= self.history());
        let Role::Leading(leader) = &mut self.role else { return };
        if let Some(progress) = leader.followers.get_mut(&from) {
            progress.note_history(last);
        }
        let Phase::Discovery { promises, rivals, .. } = &mut leader.phase else { return };
        if is_covered && promises.insert(from) && members.has_quorum(*promises) {
            let rivals = *rivals;
            rivals.iter().for_each(|rival| self.invite(rival, out));
            self.begin_synchronisation(out);
        }
    }

    /// Returns whether this node has completed discovery as the leader of this epoch.
    pub(super) fn has_won(&self, epoch: u64) -> bool {
        let is_past = |leader: &Leader| !matches!(leader.phase, Phase::Discovery { .. });
        epoch == self.accepted_epoch && self.leading().is_some_and(is_past)
    }

    /// Tells a leader of an earlier epoch that this node, which has no leader, cannot follow it.
    pub(super) fn reject(&self, leader: NodeId, out: &mut Out<Self>) {
        if matches!(self.role, Role::Looking(_)) {
            // Harmless to forget: a leader may begin a new epoch at any time.
            out.send(leader, Message::Outdated { accepted: self.accepted_epoch });
        }
    }

    /// Moves to an epoch that a member can follow. This takes no election: the leader succeeds
    /// itself, and pauses for two round trips.
    pub(super) fn renew_epoch(&mut self, from: NodeId, accepted: u64, out: &mut Out<Self>) {
        let is_needed = accepted > self.accepted_epoch && self.members().all().contains(from);
        if is_needed && self.primary() == Some(self.me()) {
            self.begin_discovery(accepted, Mandate::Succession(self.accepted_epoch), out);
        }
    }

    /// Begins the next epoch, because the leader has asked for it.
    pub(super) fn take_over(&mut self, out: &mut Out<Self>) {
        self.begin_discovery(self.accepted_epoch, Mandate::Succession(self.accepted_epoch), out);
    }
}
