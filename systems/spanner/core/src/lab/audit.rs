//! Checks what a node tells others against what it knows, at the moment of the message.
//!
//! A false statement harms a client only if further rare events follow. So each statement is
//! checked by itself, and those that bind later leaders are kept for `invariants.rs`.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use bytes::Bytes;
use model::{Moment, NodeId};
use protocols_order::raft;
use served::Version;
use spanner_keys::{Lock, Refusal, Response, Span, Timestamp};

use super::answers;
use super::disk::Drive;
use super::read_sets::{ReadSets, locked_keys};
use super::script::{Id, encode};
use super::server::Server;
use super::session::{HAS_SAVEPOINTS, Session, id_of};
use crate::leader::Leader;
use crate::message::{
    Answer, Attempt, Claim, Confirmation, Piece, RangeRequest, Reads, RequestId, Step,
};
use crate::names::{CommitId, Token};
use crate::range::{Target, Vote};
use crate::spans::Keys;
use crate::{Message, Node, Range, RangeId, Reply, TransactionId};

/// The locked reads that a node remembers. They cover those of its open transactions.
const KEPT_READS: usize = 64;

/// The result of a check. An error completes a sentence after "but".
pub(super) type Verdict = Result<(), &'static str>;

/// The generation of a range and the term of its leader. They order the leaders of a key.
pub(super) type Reign = (u64, u64);

/// What a node has been asked, and has stated, since its start.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Audit {
    /// The requests that its leaders have not answered.
    requests: BTreeMap<(NodeId, RequestId), (RangeId, RangeRequest)>,
    /// The stale reads that its followers have not answered.
    stale_reads: BTreeMap<(NodeId, RequestId), (RangeId, Arc<Reads>)>,
    /// The timestamps of the commits that it has told other ranges.
    pub(super) announced: BTreeMap<CommitId, Timestamp>,
    pub(super) read_sets: ReadSets,
    /// The timestamps that coordinators have told it.
    decisions: BTreeMap<CommitId, Timestamp>,
    /// The timestamps of the votes that participants have told it, by their keys.
    polled: BTreeMap<(CommitId, Bytes), Timestamp>,
    /// The transactions whose fate is with a coordinator.
    undecided: BTreeMap<TransactionId, Undecided>,
    /// The commit of each transaction of its gateway.
    commits: BTreeMap<TransactionId, CommitId>,
    /// The commits that its gateway has declared aborted.
    pub(super) aborted: BTreeSet<CommitId>,
    /// The latest time at which each of its leaders has served a read.
    pub(super) served: BTreeMap<(Reign, Span), Timestamp>,
    pub(super) locked: VecDeque<LockedRead>,
    /// The calls whose locks its gateway has asked to release.
    undone: BTreeSet<(TransactionId, u64)>,
    /// The transactions whose locks its gateway has asked to make shared.
    downgraded: BTreeSet<TransactionId>,
    /// For each read of its gateway, the latest commit that an answer has reflected.
    reflected: BTreeMap<u64, Timestamp>,
    inheritances: BTreeMap<RangeId, Inheritance>,
    /// The key of the vote that its gateway has sent to each range.
    votes: BTreeMap<(CommitId, RangeId), Bytes>,
}

/// The spans that patient transactions had locked when a leader began.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
struct Inheritance {
    term: u64,
    spans: Vec<(TransactionId, Span)>,
}

/// The latest request that has let a coordinator commit a transaction.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Undecided {
    request: RequestId,
    /// The refusal of a vote decides nothing: another copy may be logged, and a poll may commit.
    is_vote: bool,
}

/// States that a key stays locked and unchanged for as long as a token is valid.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct LockedRead {
    pub(super) reign: Reign,
    pub(super) owner: TransactionId,
    /// The number of the call that has read.
    pub(super) call: u64,
    pub(super) token: Token,
    mode: Lock,
    pub(super) key: Bytes,
    pub(super) written_at: Option<Timestamp>,
    /// Whether the transaction had begun to commit, so that its entry may lack the lock.
    pub(super) is_late: bool,
}

impl LockedRead {
    /// Returns the lock that its transaction still counts on. Only the gateway knows whether it
    /// has gone back to a savepoint.
    pub(super) fn needed_lock(&self, servers: &[&Server]) -> Option<Lock> {
        if self.owner.number & HAS_SAVEPOINTS == 0 {
            return Some(self.mode);
        }
        let gateway = servers.iter().find(|it| it.sessions.contains_key(&id_of(self.owner.number)));
        let Audit { undone, downgraded, .. } = &gateway?.audit;
        if undone.contains(&(self.owner, self.call)) {
            return None;
        }
        Some(if downgraded.contains(&self.owner) { Lock::Shared } else { self.mode })
    }

    /// Returns whether its gateway has taken the answer. A late copy of a request may pass other
    /// keys, and find them locked for a later call.
    pub(super) fn is_accepted(&self, servers: &[&Server]) -> bool {
        let LockedRead { owner, call, key, token, .. } = self;
        servers.iter().any(|it| it.audit.read_sets.has(owner.number, *call, key, *token))
    }
}

impl Audit {
    /// Notes the locks of the leaders that have begun in this step.
    pub(super) fn note_leaders(&mut self, node: &Node) {
        for (id, leader) in &node.leaders {
            let Some(group) = node.groups.get(*id) else { continue };
            let (term, _) = group.last();
            let known = self.inheritances.entry(*id).or_default();
            if known.term == term {
                continue;
            }
            *known = Inheritance { term, spans: Vec::new() };
            for (name, owner) in leader.locks.owners.iter().filter(|(name, _)| name.is_patient()) {
                for (target, _) in &owner.locks {
                    if let Target::Span(span) = target {
                        known.spans.push((*name, span.clone()));
                    }
                }
            }
        }
    }

    /// Returns whether a lock is such an inherited span, or has grown from one. Hashed keys become
    /// a span only on their way to another leader.
    pub(super) fn may_stand_for_hashes(
        &self,
        id: RangeId,
        owner: TransactionId,
        lock: &Target,
    ) -> bool {
        let Target::Span(span) = lock else { return false };
        let mut inherited = self.inheritances.get(&id).into_iter().flat_map(|it| &it.spans);
        inherited.any(|(name, first)| *name == owner && span.covers(first))
    }

    pub(super) fn note_received(&mut self, node: &Node, from: NodeId, message: &Message) {
        match message {
            Message::Answer(id, answer) if node.gateway.awaits(*id) => {
                self.read_sets.note_answer(*id, answer, &[]);
            }
            Message::ConfirmedAnswer(id, answer, confirmations) if node.gateway.awaits(*id) => {
                self.read_sets.note_answer(*id, answer, confirmations);
            }
            _ => {}
        }
        match message {
            Message::StaleRead(range, id, reads) => {
                self.stale_reads.insert((from, *id), (*range, reads.clone()));
            }
            Message::Request(range, Some(id), request) if node.leaders.contains_key(range) => {
                self.requests.insert((from, *id), (*range, request.clone()));
            }
            Message::ConfirmingRead(range, id, reads, _) if node.leaders.contains_key(range) => {
                self.requests.insert((from, *id), (*range, RangeRequest::Read(reads.clone())));
            }
            Message::Request(_, _, RangeRequest::Resolve(commit, Some(at), _)) => {
                self.decisions.insert(*commit, *at);
            }
            Message::Request(_, _, RangeRequest::Polled(commit, key, Some(at))) => {
                self.polled.insert((*commit, key.clone()), *at);
            }
            Message::Answer(id, Answer::Read(pages, newest, _))
            | Message::ConfirmedAnswer(id, Answer::Read(pages, newest, _), _)
                if !pages.is_empty() && node.gateway.awaits(*id) =>
            {
                let latest = self.reflected.entry(id.1).or_default();
                *latest = (*newest).max(*latest);
            }
            Message::Answer(id, Answer::Outcome(None)) => {
                self.undecided.retain(|_, it| it.request.1 != id.1);
            }
            Message::Answer(id, Answer::Refused(..)) => {
                self.undecided.retain(|_, it| it.is_vote || it.request != *id);
            }
            _ => {}
        }
    }

    /// Returns the latest time at which the leader of a group has served a read of its keys.
    pub(super) fn last_read(&self, group: &groups::Group<Range>) -> Timestamp {
        let head = &group.machine().head;
        let reign = (head.generation, group.last().0);
        self.served.get(&(reign, head.span.clone())).copied().unwrap_or_default()
    }

    /// Returns whether it was told of a commit, or that all other ranges have voted by its time.
    pub(super) fn knows_commit(&self, commit: CommitId, at: Timestamp, own: &Vote) -> bool {
        let mut others = own.spans.iter().filter(|span| !span.contains(&own.key));
        let has_voted = |span: &Span| {
            self.polled.get(&(commit, span.start.clone())).is_some_and(|it| *it <= at)
        };
        self.decisions.get(&commit) == Some(&at) || others.all(has_voted)
    }

    /// Returns what is wrong with the reply to a call.
    pub(super) fn check_reply(
        &mut self,
        node: &Node,
        now: Moment,
        call: u64,
        reply: &Reply,
    ) -> Verdict {
        let (Some(Timestamp(newest @ 1..)), Reply::Keys(Ok(Response::Read { .. }))) =
            (self.reflected.remove(&call), reply)
        else {
            return Ok(());
        };
        let has_passed = node.time.now(now).is_some_and(|it| it.is_after(newest));
        require(has_passed, "a commit that it shows may lie in the future")
    }

    /// Returns what is wrong with the rows of a message. It must come before [`Self::check_sent`].
    pub(super) fn check_rows(
        &mut self,
        (node, drive): (&Node, &Drive),
        to: NodeId,
        message: &Message,
    ) -> Verdict {
        let (Message::Answer(id, answer) | Message::ConfirmedAnswer(id, answer, _)) = message
        else {
            return Ok(());
        };
        let stale = self.stale_reads.remove(&(to, *id));
        let (range, asked, leader) = match (self.requests.get(&(to, *id)), &stale) {
            (Some((range, RangeRequest::Read(reads))), None) => {
                (range, (&**reads, None), node.leaders.get(range))
            }
            (Some((range, RangeRequest::Try(reads, attempt))), None) => {
                (range, (&**reads, Some(*attempt)), node.leaders.get(range))
            }
            (None, Some((range, reads))) => (range, (&**reads, None), None),
            _ => return Ok(()),
        };
        if stale.is_none() && leader.is_none() {
            // The leader has been deposed within the step of its answer.
            return Ok(());
        }
        let Some(group) = node.groups.get(*range) else { return Ok(()) };
        answers::check((group.machine(), leader), drive, asked, answer)
    }

    /// Returns what is wrong with a message that the node has just sent.
    pub(super) fn check_sent(
        &mut self,
        (node, drive): (&Node, &Drive),
        sessions: &BTreeMap<Id, Session>,
        to: NodeId,
        message: &Message,
    ) -> Verdict {
        self.read_sets.note_sent(message, &node.local.routes);
        match message {
            Message::Answer(id, answer) if *answer != Answer::Waiting => {
                self.check_gates(node, to, *id, answer)?;
                self.end_request((node, drive), to, *id, answer)
            }
            Message::ConfirmedAnswer(id, answer, confirmations) => {
                confirmations.iter().try_for_each(|it| self.check_confirmation(node, it))?;
                // It leaves after the other answers of its step, so it may follow a later gate's.
                self.end_request((node, drive), to, *id, answer)
            }
            Message::Request(range, Some(id), RangeRequest::Piece(piece)) => {
                if let Step::Vote(_, vote) = &piece.step {
                    let first =
                        self.votes.entry((piece.commit, *range)).or_insert(vote.key.clone());
                    require(*first == vote.key, "a range logs only one vote")?;
                }
                self.check_piece(*id, piece, sessions)
            }
            Message::Request(_, Some(id), RangeRequest::Unlock(owner, since)) => {
                self.undone.extend((*since..id.1).map(|call| (*owner, call)));
                Ok(())
            }
            Message::Request(_, _, RangeRequest::Downgrade(owner, _)) => {
                self.downgraded.insert(*owner);
                Ok(())
            }
            _ if must_be_durable(message, to == node.local.me) => {
                Err("it does not wait for its disk")
            }
            Message::Request(_, _, RangeRequest::Resolve(commit, Some(at), _))
                if commit.boot > 0 =>
            {
                let first = self.announced.entry(*commit).or_insert(*at);
                require(first == at, "it has announced another timestamp")
            }
            Message::Wounded(id) => require(!id.is_patient(), "the transaction is patient"),
            Message::Request(_, _, RangeRequest::Release(owner)) => {
                self.aborted.extend(self.commits.get(owner));
                require(!self.undecided.contains_key(owner), "its coordinator may still commit")
            }
            Message::Request(_, _, RangeRequest::Resolved(commit, span)) => {
                let has_applied = |range: &Range| {
                    range.span().covers(span)
                        && !range.prepared.contains_key(commit)
                        && self.decisions.get(commit).is_some_and(|at| *at <= range.head.closed)
                };
                require(node.replicas().any(|(_, _, it)| has_applied(it)), "a piece may be left")
            }
            Message::Request(_, _, RangeRequest::Polled(commit, key, at)) => {
                let mut ranges = node.replicas().filter(|(_, _, it)| it.span().contains(key));
                let has_logged = |range: &Range| match range.votes.contains_key(commit) {
                    true => voted_at(range, *commit, key) == *at,
                    false => range.head.outcomes.get(*commit) == Some(*at),
                };
                require(ranges.any(|(_, _, it)| has_logged(it)), "its log allows another vote")
            }
            _ => Ok(()),
        }
    }

    /// Checks that an answer locks no key that an older gate has.
    fn check_gates(&self, node: &Node, to: NodeId, id: RequestId, answer: &Answer) -> Verdict {
        let Some((range, request)) = self.requests.get(&(to, id)) else { return Ok(()) };
        let Some(leader) = node.leaders.get(range) else { return Ok(()) };
        let Some((reads, attempt)) = reads_of(request) else { return Ok(()) };
        let Some((owner, _)) = reads.locker else { return Ok(()) };
        let Answer::Read(pages, _, Some(_)) = answer else { return Ok(()) };
        let keys = locked_keys(reads, attempt, pages);
        let closes = |it: &LockedRead| {
            let gate = leader.locks.owners.get(&it.owner);
            it.owner.is_gate()
                && keys.contains(&it.key)
                && gate.is_some_and(|gate| gate.token == it.token && gate.age < owner.age)
        };
        require(owner.id.is_gate() || !self.locked.iter().any(closes), "an older gate has it")
    }

    /// Forgets a request, and checks its answer.
    fn end_request(
        &mut self,
        (node, drive): (&Node, &Drive),
        to: NodeId,
        id: RequestId,
        answer: &Answer,
    ) -> Verdict {
        let Some((range, request)) = self.requests.remove(&(to, id)) else { return Ok(()) };
        let Some(group) = node.groups.get(range) else { return Ok(()) };
        let Some(leader) = node.leaders.get(&range) else { return Ok(()) };
        let range = group.machine();
        let reign = (range.head.generation, group.last().0);
        let state = leader.with_released(range, |_| true);
        self.note_locks((&state, leader, drive), reign, id.1, &request, answer);
        self.check_answer(range, reign, &request, answer)
    }

    fn check_piece(
        &mut self,
        id: RequestId,
        piece: &Piece,
        sessions: &BTreeMap<Id, Session>,
    ) -> Verdict {
        self.commits.insert(piece.owner.id, piece.commit);
        let session = sessions.get(&id_of(piece.owner.id.number));
        self.read_sets.check_piece(piece, session.is_some_and(|it| it.parts == 0))?;
        let participants = match &piece.step {
            Step::Commit(_, participants) => participants,
            Step::Vote(anchor, vote) if vote.key == anchor => &vote.spans,
            _ => return Ok(()),
        };
        let is_vote = matches!(piece.step, Step::Vote(..));
        self.undecided.insert(piece.owner.id, Undecided { request: id, is_vote });
        let is_whole = session.is_none_or(|it| names_all_keys(piece, participants, it));
        require(is_whole, "the transaction has used further keys")
    }

    fn check_answer(
        &mut self,
        range: &Range,
        reign: Reign,
        request: &RangeRequest,
        answer: &Answer,
    ) -> Verdict {
        let outcomes = &range.head.outcomes;
        match (request, answer) {
            (
                RangeRequest::Read(reads)
                | RangeRequest::Try(reads, Attempt::Take | Attempt::Present | Attempt::Lasting(_)),
                Answer::Read(..),
            ) => self.note_read(range, reign, reads.at),
            (RangeRequest::Piece(piece), Answer::Prepared(at)) if piece.step == Step::Validate => {
                self.note_read(range, reign, *at)
            }
            (RangeRequest::Piece(piece), Answer::Prepared(at)) => {
                if let Step::Vote(_, vote) = &piece.step {
                    let voted_at = voted_at(range, piece.commit, &vote.key);
                    require(voted_at == Some(*at), "a poll would find another vote")?;
                }
                let is_logged = *at <= range.head.closed && *at >= piece.now;
                require(is_logged, "its log has no such piece")
            }
            (RangeRequest::Piece(piece), Answer::Refused(refusal, _)) => match piece.step {
                Step::Commit(..) => require(outcomes.get(piece.commit) == Some(None), UNLOGGED),
                _ if matches!(refusal, Refusal::Aborted(_)) => Ok(()),
                _ => check_lease(range, piece.now),
            },
            (RangeRequest::Piece(piece), Answer::Outcome(at)) => {
                require(outcomes.get(piece.commit) == Some(*at), UNLOGGED)
            }
            (RangeRequest::Inquire(commit, anchor, _), Answer::Outcome(at)) => {
                require(range.span().contains(anchor), "it is not the coordinator")?;
                require(outcomes.get(*commit) == Some(*at), UNLOGGED)
            }
            _ => Ok(()),
        }
    }

    fn check_confirmation(&mut self, node: &Node, it: &Confirmation) -> Verdict {
        let Some(group) = node.groups.get(it.range) else { return Ok(()) };
        let Some(leader) = node.leaders.get(&it.range) else { return Ok(()) };
        require(leader.floor >= it.until, "its leader may still commit by then")?;
        let range = group.machine();
        self.note_read(range, (range.head.generation, group.last().0), it.until)
    }

    fn note_read(&mut self, range: &Range, reign: Reign, at: Timestamp) -> Verdict {
        let latest = self.served.entry((reign, range.span().clone())).or_default();
        *latest = at.max(*latest);
        require(!range.head.is_frozen, "another range may have its keys")?;
        check_lease(range, at)
    }

    fn note_locks(
        &mut self,
        (range, leader, drive): (&Range, &Leader, &Drive),
        reign: Reign,
        call: u64,
        request: &RangeRequest,
        answer: &Answer,
    ) {
        let Some((reads, attempt)) = reads_of(request) else { return };
        let Answer::Read(pages, _, Some(Claim { token, .. })) = answer else { return };
        let Some((owner, mode)) = reads.locker else { return };
        let is_late = leader.locks.owners.get(&owner.id).is_some_and(|it| it.promise.is_some());
        for key in locked_keys(reads, attempt, pages) {
            if self.locked.len() == KEPT_READS {
                self.locked.pop_front();
            }
            let written_at = drive.written_at(range, &key);
            self.locked.push_back(LockedRead {
                reign,
                owner: owner.id,
                call,
                token: *token,
                mode,
                key,
                written_at,
                is_late,
            });
        }
    }
}

/// Checks that a node sends only what release 5 can decode, until it knows of the current version.
pub(super) fn check_version(node: &Node, message: &Message) -> Verdict {
    let is_new = matches!(message, Message::Request(.., RangeRequest::Try(_, Attempt::Lasting(_))));
    require(!is_new || node.local.version >= Version::CURRENT, "a peer may run release 5")
}

const UNLOGGED: &str = "its log does not have that outcome";

fn reads_of(request: &RangeRequest) -> Option<(&Reads, Option<Attempt>)> {
    match request {
        RangeRequest::Read(reads) => Some((&**reads, None)),
        RangeRequest::Try(reads, attempt) => Some((&**reads, Some(*attempt))),
        _ => None,
    }
}

/// Returns whether a message states that the sender's records are durable.
fn must_be_durable(message: &Message, is_to_itself: bool) -> bool {
    match message {
        Message::Ranges(groups::Message::Raft(_, message)) => match message {
            raft::Message::AppendReply { .. } => true,
            // A follower counts its own copy.
            raft::Message::Commit { .. } => is_to_itself,
            _ => false,
        },
        Message::Started | Message::Unlinked(_) => true,
        _ => false,
    }
}

/// Repeats [`Range::voted_at`], so that a bug in that function cannot hide itself.
fn voted_at(range: &Range, commit: CommitId, key: &Bytes) -> Option<Timestamp> {
    range.votes.get(&commit).filter(|vote| vote.key == key).map(|_| range.prepared[&commit].at)
}

fn check_lease(range: &Range, at: Timestamp) -> Verdict {
    require(at <= range.head.lease.max(range.head.closed), "another leader may write by then")
}

fn names_all_keys(last: &Piece, participants: &[Span], session: &Session) -> bool {
    let read = session.seen.iter().map(|(key, _)| *key);
    let mut keys = session.script.writes(0).into_keys().chain(read).map(encode);
    keys.all(|key| participants.iter().chain([&last.span]).any(|span| span.contains(&key)))
}

pub(super) fn require(holds: bool, otherwise: &'static str) -> Verdict {
    if holds { Ok(()) } else { Err(otherwise) }
}
