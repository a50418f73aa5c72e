//! Deliberate bugs in Raft, which the checker or the simulator must catch.

use model::named;

use super::Message;

named! {
    /// A deliberate bug. Each variant breaks one rule of the protocol.
    pub enum Mutant {
        /// RequestVote and the candidate's own vote are sent before the new term is durable.
        EarlyRequestVote,
        /// RequestVote is sent before the new term is durable. The candidate still counts its own
        /// vote only once that vote is durable.
        EarlyRequestVoteOwnVoteDurable,
        /// A vote is sent before it is durable.
        EarlyVote,
        /// The vote is not saved.
        VoteNotSaved,
        /// AppendReply is sent before the entries are durable.
        EarlyAppendReply,
        /// A candidate becomes the leader with one vote fewer than a majority.
        FewerVotes,
        /// While the voters change, a candidate needs a majority of the old and new voters together
        /// instead of one of each.
        MixedQuorum,
        /// An entry counts as committed with one copy fewer than a majority.
        FewerCopies,
        /// A node votes for every candidate of its term.
        VoteAgain,
        /// A node votes for candidates with an older log.
        VoteForOldLog,
        /// Entries of earlier terms are committed by counting copies, which Raft §5.4.2 forbids.
        CommitOldTerm,
        /// A message of an earlier term is treated like one of the current term.
        AcceptStaleTerm,
        /// A follower appends entries although it lacks the one before them (Raft fig. 2,
        /// AppendEntries 2).
        SkipBase,
        /// A follower keeps its own entries where the leader's differ (Raft fig. 2, AppendEntries
        /// 3).
        KeepConflict,
        /// A leader sends a follower its own commit index, even beyond the entries that their logs
        /// are known to share.
        CommitBeyondMatch,
        /// The copies of learners count when a leader commits an entry.
        CountLearners,
        /// A node that is to be removed starts no elections, although the change is not committed.
        LeaveEarly,
        /// A leader serves reads without checking that it still leads.
        UnconfirmedRead,
        /// A new leader serves reads before an entry of its own term is committed.
        ReadBeforeNoOp,
        /// A leader permits reads long after a quorum has last replied.
        EndlessLease,
        /// A leader sends each commit index only once. A follower that loses the last one never
        /// learns it.
        CommitOnce,
        /// Nodes skip the pre-vote, and join an election although they hear a leader. A removed
        /// member gets no heartbeats, so it deposes leaders again and again (Raft §6).
        RemovedMemberDisrupts,
        /// A node cuts its log before a damaged entry, and forgets that it was longer.
        CutDamagedLog,
        /// A node with a damaged log stays in its term, whose leader counts on the lost entries.
        RepairInSameTerm,
    }
}

impl Mutant {
    /// Returns whether the mutant sends this message without waiting for the disk.
    pub(super) fn sends_early<V>(self, is_to_itself: bool, message: &Message<V>) -> bool {
        let is_request = matches!(message, Message::RequestVote { .. });
        let is_vote = matches!(message, Message::Vote { .. });
        match self {
            Mutant::EarlyRequestVote => is_request || (is_vote && is_to_itself),
            Mutant::EarlyRequestVoteOwnVoteDurable => is_request,
            Mutant::EarlyVote => is_vote && !is_to_itself,
            Mutant::EarlyAppendReply => matches!(message, Message::AppendReply { .. }),
            _ => false,
        }
    }
}
