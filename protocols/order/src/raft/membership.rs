//! Changes of the members (Raft §6).
//!
//! A change is an entry of the log. It takes effect as soon as a node has the entry, and ceases to
//! if the entry is deleted. If the voters change, a joint configuration comes first: from it on,
//! the old and the new voters must agree separately. Once it is committed, the leader appends the
//! new configuration alone. A leader that is not in it leads until it is committed, and then steps
//! down.
//!
//! A node that is to vote but lacks the log would delay commits until it has caught up. It is
//! therefore a learner first, and the leader lets it vote once it has nearly all entries.

use model::order::Indication;
use model::{NodeId, NodeSet, Out, Value};

use super::{Content, Entry, Log, Members, Progress, Raft, Role};

impl<V: Value> Raft<V> {
    /// Changes the log, and reports the members if that changes them.
    pub(super) fn change_log(&mut self, out: &mut Out<Self>, change: impl FnOnce(&mut Log<V>)) {
        let before = self.members();
        change(&mut self.log);
        self.report_members(before, out);
    }

    /// Reports the members if they differ from those before.
    pub(super) fn report_members(&self, before: Members, out: &mut Out<Self>) {
        let members = self.members();
        if members != before {
            let (voters, learners) = (members.voters.union(members.outgoing), members.learners);
            out.indicate(Indication::Members { voters, learners });
        }
    }

    /// Makes the leader track exactly the current members. A removed member is forgotten, and a new
    /// one is assumed to lack only the entries from `next` on, until it replies. The leader must
    /// send it at least one entry to learn what it lacks.
    pub(super) fn update_progress(&mut self, next: u64) {
        let all = self.members().all();
        if let Role::Leader(leader) = &mut self.role {
            leader.lease.end();
            leader.members.retain(|node, _| all.contains(*node));
            for node in all.iter() {
                leader.members.get_or_insert_with(node, || Progress::new(next));
            }
        }
    }

    /// Notes the members that the layer above requests. `flush` appends them.
    pub(super) fn request_members(&mut self, voters: NodeSet, learners: NodeSet) {
        let learners = learners.iter().filter(|&node| !voters.contains(node)).collect();
        let target = Members { voters, learners, outgoing: NodeSet::EMPTY };
        if !voters.is_empty()
            && let Role::Leader(leader) = &mut self.role
        {
            leader.pending_members = Some(target);
        }
    }

    /// Appends the next step of a change of the members, if there is one and the last change is
    /// committed. A new leader first commits an entry of its own term: a change of an earlier term
    /// could otherwise still be replaced (Ongaro, "bug in single-server membership changes", 2015).
    pub(super) fn advance_members(&mut self, out: &mut Out<Self>) {
        let before = self.members();
        let is_settled = self.log.members_index() <= self.commit
            && self.log.term_at(self.commit) == Some(self.term);
        let Role::Leader(leader) = &mut self.role else {
            return;
        };
        if !is_settled {
            return;
        }
        let commit = self.commit;
        let can_vote = |node: &NodeId| {
            let progress = leader.members.get(node);
            before.is_voter(*node)
                || progress.is_some_and(|member| member.has_reached(commit, self.setup.max_lag))
        };
        let next = match leader.pending_members {
            _ if before.is_joint() => before.without_outgoing(),
            Some(target) if target.voters.iter().all(|node| can_vote(&node)) => {
                leader.pending_members = None;
                before.towards(target)
            }
            Some(target) => {
                let learners = target.voters.iter().filter(|node| !before.is_voter(*node));
                Members { learners: before.learners.union(learners.collect()), ..before }
            }
            None => return,
        };
        if next == before {
            return;
        }
        self.log.push(Entry { term: self.term, content: Content::Members(next) });
        self.report_members(before, out);
        self.update_progress(self.log.last().index);
    }

    /// Steps down once the members are committed and this leader is not a voter.
    pub(super) fn leave_if_removed(&mut self, out: &mut Out<Self>) {
        let is_committed = self.log.members_index() <= self.commit;
        if self.is_leader() && is_committed && !self.members().is_voter(self.me()) {
            self.become_follower(None, out);
        }
    }
}
