//! Phase 0: ZooKeeper's fast leader election.
//!
//! A node without a leader votes for itself, and tells the other voters. It changes its vote
//! whenever it hears of a better candidate: by current epoch, then last zxid, then node number. All
//! votes thus converge on one node, and need no random timeouts. Votes belong to a round, so that
//! those for a candidate that has crashed expire.
//!
//! An election promises nothing and saves nothing. A node that has a leader takes no part, so a
//! node that was cut off neither raises the epoch nor deposes a leader when it returns.
//!
//! Differences from ZooKeeper:
//! - Only the candidate counts votes, and it does not wait for better ones. A vote for it is also
//!   the first message of discovery.
//! - After the first round, a node stands only once it has heard from a quorum. A candidate that
//!   can send but not receive would otherwise attract all votes for ever.

use model::{NodeId, NodeSet, Out, Value};

use super::{Candidate, Mandate, Message, Role, Timer, Zab};

/// The state of a node that looks for a leader.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Election {
    /// The round (ZooKeeper's `logicalclock`), or 0 while the node only waits.
    pub round: u64,
    /// The best candidate of the round.
    pub vote: Option<Candidate>,
    /// The nodes that are known to take part in the round.
    heard: NodeSet,
    /// The nodes that have voted for this one.
    supporters: NodeSet,
    /// The latest epoch that any of them has promised.
    accepted: u64,
}

impl<V: Value> Zab<V> {
    /// Gives up the leader or the leadership, and waits for a leader or an election.
    pub(super) fn look(&mut self, out: &mut Out<Self>) {
        self.set_role(Role::Looking(Election::default()), out);
        self.reset_election_timer(out);
    }

    pub(super) fn reset_election_timer(&self, out: &mut Out<Self>) {
        out.set(Timer::Election, self.round_timeout());
    }

    /// Starts the next round after a timeout. A node that cannot lead waits for the votes of
    /// others.
    pub(super) fn start_round(&mut self, out: &mut Out<Self>) {
        let last = if let Role::Looking(election) = &self.role { election.round } else { 0 };
        if last > 0 || self.leading().is_some() {
            self.note_failed_round();
        }
        self.look(out);
        if self.may_lead() {
            self.update_vote(self.me(), last.saturating_add(1), None, out);
            self.count_votes(out);
        }
    }

    /// Handles the vote of a node for a third one, for itself or for nobody.
    pub(super) fn handle_vote(
        &mut self,
        from: NodeId,
        round: u64,
        candidate: Option<Candidate>,
        out: &mut Out<Self>,
    ) {
        let Role::Looking(election) = &self.role else {
            return; // The sender finds the leader by its pings.
        };
        let is_stranger = !election.heard.contains(from) && !self.members().is_voter(from);
        let needs_reply = round < election.round || candidate < election.vote || is_stranger;
        if !self.update_vote(from, round, candidate, out) && needs_reply {
            self.send_vote(from, out);
        }
        self.count_votes(out);
    }

    /// Handles a vote for this node.
    pub(super) fn handle_follower_info(
        &mut self,
        from: NodeId,
        round: u64,
        accepted: u64,
        out: &mut Out<Self>,
    ) {
        self.update_vote(from, round, None, out);
        if let Role::Looking(election) = &mut self.role
            && election.round == round
        {
            election.supporters.insert(from);
            election.accepted = election.accepted.max(accepted);
            self.count_votes(out);
        }
    }

    /// Joins the round unless it is over, and votes for the best candidate. Returns whether the
    /// round or the vote has changed, in which case it tells all that take part.
    fn update_vote(
        &mut self,
        from: NodeId,
        round: u64,
        offered: Option<Candidate>,
        out: &mut Out<Self>,
    ) -> bool {
        let (me, members, may_lead) = (self.me(), self.members(), self.may_lead());
        // A candidate with an earlier history could not count this node in discovery.
        let offered = offered.filter(|it| it.node != me && it.history >= self.promised_history());
        let own = Candidate { history: self.history(), node: me };
        let timeout = self.round_timeout();
        let Role::Looking(election) = &mut self.role else { return false };
        if round < election.round {
            return false;
        }
        let before = (election.round, election.vote);
        if round > election.round {
            *election = Election { round, heard: NodeSet::from_iter([me]), ..Election::default() };
            if from != me {
                out.set(Timer::Election, timeout);
            }
        }
        election.heard.insert(from);
        let stands = may_lead && (round == 1 || members.has_quorum(election.heard));
        election.vote = election.vote.max(offered).max(stands.then_some(own));
        if (election.round, election.vote) == before {
            return false;
        }
        let mut receivers = members.voters.union(members.outgoing).union(election.heard);
        if let Some(vote) = election.vote {
            receivers.insert(vote.node);
        }
        receivers.remove(me);
        receivers.iter().for_each(|node| self.send_vote(node, out));
        true
    }

    /// Sends this node's vote (Zab, step f.1.1, if the receiver is the candidate).
    fn send_vote(&self, to: NodeId, out: &mut Out<Self>) {
        let Role::Looking(Election { round, vote, .. }) = self.role else { return };
        // Harmless to forget: a vote promises nothing.
        match vote.is_some_and(|candidate| candidate.node == to) {
            true => out.send(to, Message::FollowerInfo { round, accepted: self.accepted_epoch }),
            false => out.send(to, Message::Vote { round, candidate: vote }),
        }
    }

    /// Begins discovery once a quorum of the voters, with this node, votes for this node.
    fn count_votes(&mut self, out: &mut Out<Self>) {
        let Role::Looking(Election { vote, mut supporters, accepted, .. }) = self.role else {
            return;
        };
        supporters.insert(self.me());
        let is_candidate = vote.is_some_and(|candidate| candidate.node == self.me());
        if is_candidate && self.members().has_quorum(supporters) {
            self.begin_discovery(accepted, Mandate::Election, out);
        }
    }

    /// Returns whether the cluster may need this node as a leader. A node that is no voter in its
    /// last configuration stands until that is committed: it may have the latest history.
    pub(super) fn may_lead(&self) -> bool {
        let mut possible = self.log.possible_members(self.commit);
        !self.lacks_lost_history() && possible.any(|members| members.is_voter(self.me()))
    }
}
