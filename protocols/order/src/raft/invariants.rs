//! The five properties of Raft fig. 3, the invariants that everything a node counts exists, and the
//! situations that a good campaign reaches.

use alloc::format;
use alloc::string::String;

use model::{Epoch, Event, Invariant, Mark, NodeSet, Protocol, Rule, Value};

use super::{AppendResult, Entry, Leader, Message, Mutant, Position, Raft, Role};

impl<V: Value> Protocol for Raft<V> {
    type Mutant = Mutant;

    const INVARIANTS: &'static [Invariant<Self>] = &[
        Invariant { name: "counted votes were cast", holds: counted_votes_were_cast },
        Invariant { name: "votes were requested", holds: votes_were_requested },
        Invariant { name: "followed leaders were elected", holds: followed_leaders_were_elected },
        Invariant { name: "acknowledged entries are stored", holds: acknowledged_are_stored },
        Invariant { name: "answered heartbeats were sent", holds: answered_heartbeats_were_sent },
        Invariant { name: "reads cover earlier terms", holds: reads_cover_earlier_terms },
        Invariant { name: "leaders commit their own entries", holds: leaders_commit_own_entries },
        Invariant { name: "a majority has committed entries", holds: majority_has_committed },
        Invariant { name: "election safety", holds: election_safety },
        Invariant { name: "log matching", holds: log_matching },
        Invariant { name: "leader completeness", holds: leader_completeness },
        Invariant { name: "future leader completeness", holds: future_leader_completeness },
        Invariant { name: "state machine safety", holds: state_machine_safety },
    ];

    const RULES: &'static [Rule<Self>] = Self::STEP_RULES;

    const MARKS: &'static [Mark<Self>] = &[
        Mark { name: "a leader is elected", seen: |_, node| node.is_leader() },
        Mark { name: "an entry is committed", seen: |_, node| node.commit > 0 },
        Mark { name: "a command is committed", seen: |_, node| node.commit > 1 },
        Mark {
            name: "a vote is denied",
            seen: |event, _| {
                matches!(event, Event::Message(_, Message::Vote { granted: false, .. }))
            },
        },
        Mark { name: "logs conflict", seen: |event, _| is_conflict(event) },
        Mark { name: "a log is compacted", seen: |_, node| node.log.base().index > 0 },
        Mark {
            name: "a snapshot is installed",
            seen: |event, _| matches!(event, Event::Message(_, Message::InstallSnapshot { .. })),
        },
        Mark { name: "a later term begins", seen: |_, node| node.term > 1 },
        Mark { name: "a candidate follows the leader of its term", seen: candidate_follows },
    ];

    /// Terms and commit indices never decrease, and a vote is final for its term. Leader
    /// Append-Only: a leader never overwrites or deletes entries of its log. Only a leader has
    /// entries that are not saved.
    fn check_step(before: &Self, after: &Self) -> Result<(), String> {
        let (node, term) = (after.me(), after.term);
        let has_lost_state = after.commands.len() < before.commands.len();
        if term < before.term || after.commit < before.commit || has_lost_state {
            return Err(format!(
                "The term, the commit index or the state of {node} has gone back."
            ));
        }
        if term == before.term && before.vote.is_some() && after.vote != before.vote {
            return Err(format!("{node} has changed its vote in term {term}."));
        }
        if !after.is_leader() && after.log.saved() != after.log.last().index {
            return Err(format!("{node} does not lead, but has not saved its whole log."));
        }
        let base = after.log.base().index;
        let (old, new) = (before.log.entries_after(base), after.log.entries_after(base));
        let still_leads = before.is_leader() && after.is_leader() && before.term == after.term;
        if still_leads && !new.starts_with(old) {
            return Err(format!("{node} leads term {term} and deleted entries of its log."));
        }
        Ok(())
    }

    /// Returns whether a heartbeat causes the message. A leader repeats the commit index with each
    /// heartbeat, because a Commit can be lost. A node that was removed without knowing it asks for
    /// pre-votes until it is stopped; they change nothing.
    fn is_periodic(message: &Message<V>) -> bool {
        use Message::{Commit, Heartbeat, HeartbeatReply, PreVote, PreVoteReply};
        let is_election = matches!(message, PreVote { .. } | PreVoteReply { .. });
        is_election || matches!(message, Heartbeat { .. } | HeartbeatReply { .. } | Commit { .. })
    }

    /// There is a leader. It has committed its whole log and knows that every member has it, and no
    /// request waits for it.
    fn check_at_rest(nodes: &[&Self]) -> Result<(), String> {
        let latest = nodes.iter().filter(|node| node.is_leader()).max_by_key(|node| node.term);
        let Some((leader, Role::Leader(state))) = latest.map(|node| (node, &node.role)) else {
            return Err(String::from("No node leads."));
        };
        let (me, last, commit) = (leader.me(), leader.log.last().index, leader.commit);
        if commit < last {
            return Err(format!("{me} leads, but has committed {commit} of {last} entries."));
        }
        if state.is_busy() {
            return Err(format!("{me} leads, but has not completed all requests."));
        }
        for (&node, progress) in state.members.iter() {
            let is_up = nodes.iter().any(|other| other.me() == node);
            if is_up && !progress.has_reached(last, 0) {
                return Err(format!(
                    "{me} leads, but does not know that {node} has its whole log."
                ));
            }
        }
        Ok(())
    }

    fn epoch(&self) -> Option<Epoch> {
        Some(Epoch { number: self.term, leads: self.is_leader() })
    }
}

fn is_conflict<V: Value>(event: &Event<Raft<V>>) -> bool {
    let Event::Message(_, Message::AppendReply { result, .. }) = event else { return false };
    matches!(result, AppendResult::Conflict { .. })
}

/// Returns whether a former candidate has received an Append from the leader of its term. Its vote
/// for itself shows that it was a candidate.
fn candidate_follows<V: Value>(event: &Event<Raft<V>>, node: &Raft<V>) -> bool {
    let is_append = matches!(event, Event::Message(_, Message::Append { .. }));
    is_append && node.vote == Some(node.me()) && matches!(node.role, Role::Follower { .. })
}

/// Every vote that a candidate counts was cast for it in its term, and a quorum has voted for every
/// leader that has not changed the members since. A vote is durable before it is sent, so even a
/// crash does not undo it; only a later term replaces it.
fn counted_votes_were_cast<V: Value>(nodes: &[&Raft<V>]) -> Result<(), String> {
    for node in nodes {
        let (me, term) = (node.me(), node.term);
        let has_not_voted =
            |voter: &Raft<V>| voter.term < term || (voter.term == term && voter.vote != Some(me));
        match &node.role {
            Role::Follower { .. } | Role::PreCandidate { .. } => {}
            Role::Candidate { votes } => {
                let mut counted = nodes.iter().filter(|voter| votes.contains(voter.me()));
                if let Some(voter) = counted.find(|voter| has_not_voted(voter)) {
                    let voter = voter.me();
                    return Err(format!(
                        "{me} counts a vote of {voter} in term {term}, which {voter} has not cast."
                    ));
                }
            }
            Role::Leader(_) => {
                let voters = members_without(node, nodes, has_not_voted);
                let has_changed = node.log.term_at(node.log.members_index()) == Some(term);
                if !has_changed && !node.members().has_quorum(voters) {
                    return Err(format!(
                        "{me} leads term {term}, but only {voters} can have voted for it."
                    ));
                }
            }
        }
    }
    Ok(())
}

/// Every vote is for a node that has requested it, and whose log is at least as up to date as the
/// voter's. The request leaves once the candidate's term and log are durable, so a crash does not
/// undo them. A log that already has entries of the term is not compared: it can be longer than
/// that of its leader after a crash, because a leader sends entries before they are durable.
fn votes_were_requested<V: Value>(nodes: &[&Raft<V>]) -> Result<(), String> {
    for voter in nodes {
        let (term, last) = (voter.term, voter.log.last());
        let mut candidates = nodes.iter().filter(|node| voter.vote == Some(node.me()));
        let is_wrong = |candidate: &&&Raft<V>| {
            let own = candidate.log.last();
            // A voter may receive a state after its vote, and then its log begins with a later
            // entry.
            let is_comparable = last.term < term && last != voter.log.base();
            let is_behind = is_comparable && !own.is_up_to_date_with(last);
            let is_behind = is_behind || !own.is_up_to_date_with(voter.lost);
            let is_unexplained = is_behind && !may_have_lost(candidate, nodes);
            candidate.term < term || (candidate.term == term && is_unexplained)
        };
        if let Some(candidate) = candidates.find(is_wrong) {
            let (me, other) = (voter.me(), candidate.me());
            let (reached, own) = (candidate.term, candidate.log.last());
            return Err(format!(
                "{me} has voted for {other} in term {term}, but {other} is in term {reached}, and \
                 its log ends at {own}, that of {me} at {last}."
            ));
        }
    }
    Ok(())
}

/// Returns whether another node may have won the candidate's term. The candidate's voters then
/// receive entries that it lacks, and the first of them can be of earlier terms.
fn may_have_lost<V: Value>(candidate: &Raft<V>, nodes: &[&Raft<V>]) -> bool {
    let may_have_won = |rival: &&Raft<V>| {
        let has_campaigned = rival.term == candidate.term && rival.vote == Some(rival.me());
        let is_decided = has_campaigned && !matches!(rival.role, Role::Candidate { .. });
        rival.me() != candidate.me() && (is_decided || rival.term > candidate.term)
    };
    nodes.len() < candidate.setup.members.len() || nodes.iter().any(may_have_won)
}

/// Every node that another one follows was elected in that term. It has voted for itself, durably,
/// and it is no longer a candidate.
fn followed_leaders_were_elected<V: Value>(nodes: &[&Raft<V>]) -> Result<(), String> {
    for follower in nodes {
        let Role::Follower { leader: Some(leader) } = follower.role else { continue };
        let (me, term) = (follower.me(), follower.term);
        let is_wrong = |node: &&&Raft<V>| {
            let is_candidate = matches!(node.role, Role::Candidate { .. });
            let was_elected = node.vote == Some(leader) && !is_candidate;
            node.me() == leader && (node.term < term || (node.term == term && !was_elected))
        };
        if nodes.iter().any(|node| is_wrong(&node)) {
            return Err(format!(
                "{me} follows {leader} in term {term}, in which {leader} was not elected."
            ));
        }
    }
    Ok(())
}

/// Every entry that a leader counts as stored at a member is in the member's log. The member
/// replies once the entry is durable, and in this term it receives entries from this leader only,
/// which never conflict. In a later term, another leader may replace the entry. It is enough to
/// compare the last entry: by Log Matching, all entries before it are the same, too.
fn acknowledged_are_stored<V: Value>(nodes: &[&Raft<V>]) -> Result<(), String> {
    for leader in nodes {
        let Role::Leader(Leader { members, .. }) = &leader.role else { continue };
        for node in nodes.iter().filter(|node| node.term <= leader.term) {
            let matched = members.get(&node.me()).map_or(0, |progress| progress.matched);
            if matched < leader.log.base().index {
                continue; // The leader has discarded the entry.
            }
            let expected = leader.log.position(matched);
            if !expected.is_some_and(|position| node.log.contains(position)) {
                let (leader, node) = (leader.me(), node.me());
                return Err(format!(
                    "{leader} counts the entry at index {matched} as stored at {node}, which does \
                     not have it."
                ));
            }
        }
    }
    Ok(())
}

/// No member has replied to a heartbeat round that its leader has not started. The rounds of each
/// term are counted anew, so this also detects replies of an earlier term. That the member has
/// reached the term cannot be required: it may forget the term in a crash after its reply.
fn answered_heartbeats_were_sent<V: Value>(nodes: &[&Raft<V>]) -> Result<(), String> {
    for leader in nodes {
        let Role::Leader(Leader { members, reads, .. }) = &leader.role else { continue };
        let rounds = reads.rounds();
        if let Some((node, progress)) = members.iter().find(|(_, member)| member.round > rounds) {
            let (leader, round) = (leader.me(), progress.round);
            return Err(format!(
                "{leader} counts a reply of {node} to heartbeat round {round}, but has started \
                 only {rounds}."
            ));
        }
    }
    Ok(())
}

/// A read waits for a slot that covers everything that earlier terms committed: the leader's no-op
/// is committed by then, and it follows those entries. A node of an earlier term knows no others.
fn reads_cover_earlier_terms<V: Value>(nodes: &[&Raft<V>]) -> Result<(), String> {
    for leader in nodes {
        let Role::Leader(Leader { reads, .. }) = &leader.role else { continue };
        let Some(slot) = reads.confirming_slot() else { continue };
        let mut earlier = nodes.iter().filter(|node| node.term < leader.term);
        if let Some(node) = earlier.find(|node| node.commit > slot) {
            let (leader, node, commit) = (leader.me(), node.me(), node.commit);
            return Err(format!(
                "{leader} serves reads from slot {slot}, but {node} delivered slot {commit} in an \
                 earlier term."
            ));
        }
    }
    Ok(())
}

/// A leader commits entries of earlier terms only together with one of its own (Raft §5.4.2). That
/// a majority has an older entry does not keep a later leader from replacing it (Raft fig. 8).
fn leaders_commit_own_entries<V: Value>(nodes: &[&Raft<V>]) -> Result<(), String> {
    for leader in nodes {
        let Role::Leader(Leader { commit_at_election, .. }) = leader.role else { continue };
        let Some(last) = leader.log.position(leader.commit) else { continue };
        if last.index > commit_at_election && last.term != leader.term {
            let (leader, term) = (leader.me(), leader.term);
            return Err(format!(
                "{leader} leads term {term} and committed the older entry {last}."
            ));
        }
    }
    Ok(())
}

/// A majority has every entry that a node knows to be committed. They had stored it when the leader
/// committed it, and no later leader replaces it, because all of them have it. While the voters
/// change, the node cannot know which configuration committed the entry.
fn majority_has_committed<V: Value>(nodes: &[&Raft<V>]) -> Result<(), String> {
    for node in nodes.iter().filter(|node| node.commit > 0) {
        let Some(committed) = node.log.position(node.commit) else { continue };
        // A node that has lost the entry still votes as if it had it.
        let has_lost = |other: &Raft<V>| other.lost.is_up_to_date_with(committed);
        let lacks = |other: &Raft<V>| !other.log.contains(committed) && !has_lost(other);
        let holders = members_without(node, nodes, lacks);
        let mut possible = node.log.possible_members(node.commit);
        if !possible.any(|members| members.voters.has_majority(holders)) {
            let me = node.me();
            return Err(format!(
                "{me} delivered the entry {committed}, but only {holders} can have it."
            ));
        }
    }
    Ok(())
}

/// Returns the members of the node's cluster, except those that are known to be wrong.
fn members_without<V: Value>(
    node: &Raft<V>,
    nodes: &[&Raft<V>],
    is_wrong: impl Fn(&Raft<V>) -> bool,
) -> NodeSet {
    let mut members = node.members().all();
    for other in nodes.iter().filter(|other| is_wrong(other)) {
        members.remove(other.me());
    }
    members
}

/// Election Safety: at most one leader is elected in a term.
fn election_safety<V: Value>(nodes: &[&Raft<V>]) -> Result<(), String> {
    for (node, other) in pairs(nodes) {
        if node.is_leader() && other.is_leader() && node.term == other.term {
            let (a, b, term) = (node.me(), other.me(), node.term);
            return Err(format!("{a} and {b} both lead term {term}."));
        }
    }
    Ok(())
}

/// Log Matching: if two logs have an entry with the same index and term, they are identical up to
/// that index.
fn log_matching<V: Value>(nodes: &[&Raft<V>]) -> Result<(), String> {
    for (node, other) in pairs(nodes) {
        let Shared { first, entries, others } = shared_entries(node, other, u64::MAX);
        let count = entries.len().min(others.len());
        let (entries, others) = (&entries[..count], &others[..count]);
        if entries == others {
            continue; // This is quick, and true most of the time.
        }
        let mut pairs = entries.iter().zip(others);
        let last = pairs.rposition(|(entry, other)| entry.term == other.term);
        let before = last.and_then(|last| first_difference(&entries[..=last], &others[..=last]));
        if let (Some(last), Some(index)) = (last, before) {
            let (position, index) = (first + last as u64, first + index as u64);
            let position = Position { index: position, term: entries[last].term };
            let (a, b) = (node.me(), other.me());
            return Err(format!(
                "The logs of {a} and {b} agree on {position} but differ at index {index}."
            ));
        }
    }
    Ok(())
}

/// Leader Completeness: a committed entry is in the logs of the leaders of all later terms. The
/// entries that a node knows to be committed are of its own term at most, so every leader of that
/// term or a later one has them.
fn leader_completeness<V: Value>(nodes: &[&Raft<V>]) -> Result<(), String> {
    for leader in nodes.iter().filter(|node| node.is_leader()) {
        for node in nodes.iter().filter(|node| node.term <= leader.term) {
            let Shared { first, entries, others } = shared_entries(leader, node, node.commit);
            let is_short = leader.log.last().index < node.commit;
            if entries == others && !is_short {
                continue;
            }
            let missing = first_difference(entries, others).map(|index| first + index as u64);
            if let Some(index) = missing.or(is_short.then_some(node.commit)) {
                let (leader, term, node) = (leader.me(), leader.term, node.me());
                return Err(format!(
                    "{leader} leads term {term} without the entry at index {index}, which {node} \
                     knows to be committed."
                ));
            }
        }
    }
    Ok(())
}

/// Leader Completeness for the next election: every node that could win it, by the comparison of
/// logs in Raft §5.4.1, has all committed entries.
///
/// It follows from the proof in Raft §5.4.3. A majority has the entry, and the logs of these nodes
/// end in the term of the leader that committed it, or in a later one. A candidate needs the vote
/// of one of them, so its log must be at least as up to date. If that log lacked the entry, it
/// would come from a leader that lacked the entry, too.
fn future_leader_completeness<V: Value>(nodes: &[&Raft<V>]) -> Result<(), String> {
    for node in nodes.iter().filter(|node| node.commit > 0) {
        let Some(committed) = node.log.position(node.commit) else {
            continue;
        };
        for candidate in nodes.iter().filter(|other| !other.log.contains(committed)) {
            let last = candidate.log.last();
            let would_vote = |voter: &&&Raft<V>| last.is_up_to_date_with(voter.promised_end());
            let votes = nodes.iter().filter(would_vote).map(|voter| voter.me()).collect();
            let (members, me) = (candidate.members(), candidate.me());
            if !candidate.lacks_lost_entries() && members.is_voter(me) && members.has_quorum(votes)
            {
                let (node, candidate) = (node.me(), candidate.me());
                return Err(format!(
                    "{node} delivered the entry {committed}, but {candidate} could still be \
                     elected without it."
                ));
            }
        }
    }
    Ok(())
}

/// State Machine Safety: no two nodes deliver different entries at the same index.
fn state_machine_safety<V: Value>(nodes: &[&Raft<V>]) -> Result<(), String> {
    for (node, other) in pairs(nodes) {
        let common = node.commit.min(other.commit);
        let Shared { first, entries, others } = shared_entries(node, other, common);
        if entries != others {
            let index = first + first_difference(entries, others).unwrap_or(0) as u64;
            let (a, b) = (node.me(), other.me());
            return Err(format!("{a} and {b} delivered different entries at index {index}."));
        }
    }
    Ok(())
}

/// The entries of two nodes from the first index on at which both still have theirs.
struct Shared<'a, V> {
    first: u64,
    entries: &'a [Entry<V>],
    others: &'a [Entry<V>],
}

/// Returns the entries of both nodes up to the index `last`, except those that one has discarded.
fn shared_entries<'a, V: Value>(node: &'a Raft<V>, other: &'a Raft<V>, last: u64) -> Shared<'a, V> {
    let base = node.log.base().index.max(other.log.base().index);
    let count = last.saturating_sub(base) as usize;
    let of = |node: &'a Raft<V>| {
        let entries = node.log.entries_after(base);
        &entries[..count.min(entries.len())]
    };
    Shared { first: base + 1, entries: of(node), others: of(other) }
}

/// Returns the first index at which two lists differ, as far as both go.
fn first_difference<V: Value>(entries: &[Entry<V>], others: &[Entry<V>]) -> Option<usize> {
    entries.iter().zip(others).position(|(entry, other)| entry != other)
}

fn pairs<'a, 'n, V>(
    nodes: &'a [&'n Raft<V>],
) -> impl Iterator<Item = (&'n Raft<V>, &'n Raft<V>)> + use<'a, 'n, V> {
    nodes.iter().enumerate().flat_map(|(i, &a)| nodes[i + 1..].iter().map(move |&b| (a, b)))
}
