//! Leader election (Raft §5.2 and §5.4.1), with pre-votes and leadership transfer (Ongaro's thesis,
//! §9.6 and §3.10).

use model::order::Indication;
use model::{NodeId, NodeMap, NodeSet, Out, Value};

use super::{
    Content, Entry, Leader, Lease, Members, Message, Mutant, Position, Raft, Reads, Role, Timer,
};

impl<V: Value> Raft<V> {
    /// Enters a higher term as a follower (Raft fig. 2, All servers 2).
    pub(super) fn enter_term(&mut self, term: u64, out: &mut Out<Self>) {
        self.raise_term(term);
        self.vote = None;
        self.become_follower(None, out);
    }

    fn raise_term(&mut self, term: u64) {
        self.term = term;
        self.has_acknowledged_nothing = true;
        // Without pre-votes, the terms of a node also rise while it is cut off.
        if self.setup.has_pre_vote {
            self.backoff.note_term();
        }
    }

    /// Becomes a follower of the given leader, or of no leader until one sends a message.
    pub(super) fn become_follower(&mut self, leader: Option<NodeId>, out: &mut Out<Self>) {
        if self.is_leader() {
            // These entries were never sent, so no other node knows them.
            self.change_log(out, |log| log.delete_unsaved());
            out.cancel(Timer::Heartbeat);
            self.reset_election_timer(out);
        }
        self.role = Role::Follower { leader };
        out.indicate(Indication::Leader { term: self.term, leader });
    }

    /// Follows the sender of a leader's message, and resets the election timer.
    pub(super) fn follow(&mut self, leader: NodeId, out: &mut Out<Self>) {
        if self.role != (Role::Follower { leader: Some(leader) }) {
            self.become_follower(Some(leader), out);
        }
        self.backoff.note_leader();
        self.promise_silence(out.now());
        if self.setup.has_pre_vote {
            // The leader counts as alive for the shortest election timeout.
            let lease = self.setup.election_timeout.start;
            return out.set(Timer::Election, lease..lease);
        }
        self.reset_election_timer(out);
    }

    pub(super) fn reset_election_timer(&self, out: &mut Out<Self>) {
        out.set(Timer::Election, self.backoff.election_timeout(&self.setup.election_timeout));
    }

    /// Handles an election timeout (Raft fig. 2, Followers 2 and Candidates 4).
    ///
    /// With pre-votes, a follower first notes only that its leader is silent. It waits for a random
    /// time, so that not all followers act at once, and then asks whether it could win. A node that
    /// others cannot reach therefore never raises its term, and never deposes a leader.
    pub(super) fn election_timeout(&mut self, out: &mut Out<Self>) {
        self.save_commit(out);
        let is_following = matches!(self.role, Role::Follower { leader: Some(_) });
        match self.setup.has_pre_vote {
            false => self.start_election(false, out),
            true if is_following => {
                self.become_follower(None, out);
                let timeout = &self.setup.election_timeout;
                out.set(Timer::Election, Default::default()..timeout.end - timeout.start);
            }
            true if self.is_mutant(Mutant::RemovedMemberDisrupts) => {
                self.start_election(false, out)
            }
            true => self.start_pre_vote(out),
        }
    }

    /// Asks all voters whether they would vote for this node.
    fn start_pre_vote(&mut self, out: &mut Out<Self>) {
        self.reset_election_timer(out);
        if self.is_leader() || !self.may_lead() {
            return;
        }
        self.role = Role::PreCandidate { votes: NodeSet::EMPTY };
        let (term, last) = (self.term, self.log.last());
        for voter in self.other_voters() {
            // Harmless to forget: a pre-vote promises nothing.
            out.send(voter, Message::PreVote { term, last });
        }
        // Harmless to forget, for the same reason.
        out.send(self.me(), Message::PreVoteReply { term, granted: true });
    }

    /// Replies to a pre-vote: this node would vote if the sender's log is up to date. A node that
    /// hears a leader has ignored the message before.
    pub(super) fn handle_pre_vote(&mut self, from: NodeId, last: Position, out: &mut Out<Self>) {
        let granted = last.is_up_to_date_with(self.promised_end());
        // Harmless to forget: a pre-vote promises nothing.
        out.send(from, Message::PreVoteReply { term: self.term, granted });
    }

    /// Counts a pre-vote, and starts the election once a quorum would vote for this node.
    pub(super) fn count_pre_vote(&mut self, from: NodeId, granted: bool, out: &mut Out<Self>) {
        let members = self.members();
        let Role::PreCandidate { votes } = &mut self.role else {
            return;
        };
        if granted && votes.insert(from) && members.has_quorum(*votes) {
            self.start_election(false, out);
        }
    }

    /// Returns whether this node leads, or has heard from a leader within the shortest election
    /// timeout. Only with pre-votes does a follower know that.
    pub(super) fn hears_leader(&self) -> bool {
        if self.is_mutant(Mutant::RemovedMemberDisrupts) {
            return false;
        }
        let is_following = matches!(self.role, Role::Follower { leader: Some(_) });
        self.setup.has_pre_vote && (self.is_leader() || is_following)
    }

    /// Becomes a candidate for the next term (Raft fig. 2, Candidates 1).
    pub(super) fn start_election(&mut self, is_transfer: bool, out: &mut Out<Self>) {
        if self.is_leader() {
            return;
        }
        if !self.may_lead() {
            return self.reset_election_timer(out); // It may become a voter later.
        }
        let Some(term) = self.term.checked_add(1) else {
            return; // A faulty peer has used up all terms, and a node votes once in each.
        };
        self.raise_term(term);
        self.vote = Some(self.me());
        self.role = Role::Candidate { votes: NodeSet::EMPTY };
        out.indicate(Indication::Leader { term, leader: None });
        self.reset_election_timer(out);
        let last = self.log.last();
        for voter in self.other_voters() {
            // Durable, because the message reveals two facts that a crash must not undo: the term,
            // in which this node could otherwise vote again, and the end of its log.
            out.send_durable(voter, Message::RequestVote { term, last, is_transfer });
        }
        // Durable, like every vote.
        out.send_durable(self.me(), Message::Vote { term, granted: true });
    }

    /// Returns whether the cluster may need this node as a leader. A node that is not a voter in
    /// its latest configuration still starts elections until that configuration is committed:
    /// others may need its vote, and deny theirs because its log is longer (Ongaro's thesis,
    /// §4.2.2).
    fn may_lead(&self) -> bool {
        if self.lacks_lost_entries() {
            return false;
        }
        let is_voter = |members: Members| members.is_voter(self.me());
        match self.is_mutant(Mutant::LeaveEarly) {
            true => is_voter(self.members()),
            false => self.log.possible_members(self.commit).any(is_voter),
        }
    }

    /// Votes for a candidate, unless this node has voted for another one in this term or has a more
    /// up-to-date log (Raft fig. 2, RequestVote 2).
    pub(super) fn handle_request_vote(
        &mut self,
        from: NodeId,
        last: Position,
        out: &mut Out<Self>,
    ) {
        let can_vote = self.vote.is_none_or(|vote| vote == from);
        let is_up_to_date = last.is_up_to_date_with(self.promised_end());
        let granted = (can_vote || self.is_mutant(Mutant::VoteAgain))
            && (is_up_to_date || self.is_mutant(Mutant::VoteForOldLog));
        if granted {
            self.vote = Some(from);
            self.reset_election_timer(out);
        }
        // Durable, or this node could vote for another candidate of the term after a crash.
        out.send_durable(from, Message::Vote { term: self.term, granted });
    }

    /// Counts a vote. A quorum of the voters elects the leader: any two quorums share a node, and
    /// it votes once in a term (Raft fig. 2, Candidates 2).
    pub(super) fn count_vote(&mut self, from: NodeId, granted: bool, out: &mut Out<Self>) {
        let Role::Candidate { votes } = &mut self.role else {
            return;
        };
        if !granted {
            return;
        }
        votes.insert(from);
        let votes = *votes;
        let is_elected = match self.setup.mutant {
            Some(Mutant::FewerVotes) => {
                let members = self.members();
                members.reached(|node| u64::from(votes.contains(node)), 1) > 0
            }
            Some(Mutant::MixedQuorum) => self.members().all().has_majority(votes),
            _ => self.members().has_quorum(votes),
        };
        if is_elected {
            self.become_leader(out);
        }
    }

    /// Becomes the leader, and appends a no-op. Once the no-op is committed, so are all entries
    /// that earlier terms left behind (Raft §8).
    fn become_leader(&mut self, out: &mut Out<Self>) {
        let leader = Leader {
            members: NodeMap::new(),
            reads: Reads::default(),
            lease: Lease::default(),
            pending_members: None,
            contacts: NodeSet::EMPTY,
            heartbeats: 0,
            successor: None,
            has_asked_successor: false,
            commit_at_election: self.commit,
        };
        self.role = Role::Leader(leader);
        self.update_progress(self.log.last().index + 1);
        self.log.push(Entry { term: self.term, content: Content::NoOp });
        out.cancel(Timer::Election);
        self.reset_heartbeat_timer(out);
        out.indicate(Indication::Leader { term: self.term, leader: Some(self.me()) });
    }

    pub(super) fn reset_heartbeat_timer(&self, out: &mut Out<Self>) {
        let interval = self.setup.heartbeat_interval;
        out.set(Timer::Heartbeat, interval..interval);
    }

    /// Steps down if no quorum has replied in time (`backoff.rs`): another leader may have been
    /// elected, and clients should find it (Ongaro's thesis, §6.2). Called with every heartbeat.
    pub(super) fn check_quorum(&mut self, out: &mut Out<Self>) {
        let (members, me, setup) = (self.members(), self.me(), &self.setup);
        let Role::Leader(leader) = &mut self.role else {
            return;
        };
        leader.heartbeats += 1;
        let waited = setup.heartbeat_interval * leader.heartbeats;
        if waited < setup.election_timeout.start {
            return;
        }
        // A successor that could not take over in this time never will.
        leader.successor = None;
        leader.contacts.insert(me);
        if !setup.has_pre_vote || members.has_quorum(leader.contacts) {
            leader.heartbeats = 0;
            leader.contacts = NodeSet::EMPTY;
            self.backoff.note_quorum(waited, setup.election_timeout.start);
        } else if waited >= self.backoff.quorum_timeout(setup.election_timeout.start) {
            self.become_follower(None, out);
        }
    }

    /// Prepares to hand the leadership over: this leader accepts no more commands, and `successor`
    /// starts an election as soon as it has the whole log. Commands must wait during that election,
    /// too: one more entry at the voters would make them refuse the successor.
    pub(super) fn transfer_to(&mut self, successor: NodeId) {
        let can_lead = self.members().voters.contains(successor) && successor != self.me();
        if let Role::Leader(leader) = &mut self.role
            && can_lead
        {
            (leader.successor, leader.has_asked_successor) = (Some(successor), false);
            leader.lease.waive();
            leader.heartbeats = 0;
        }
    }
}
