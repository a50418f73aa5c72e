//! Sends untimely requests to a copy of a leader that has just appended entries.
//!
//! Few real inquiries meet a vote in flight, and few real transactions outlast a split and a merge.
//! The copy has a log that commits every command, and its messages reach nobody.

use std::collections::VecDeque;
use std::ops;
use std::sync::Arc;

use bytes::Bytes;
use groups::{Group, Machine};
use lsm::drive::Mount;
use model::{Effect, Out, Random};
use spanner_keys::{Lock, PATIENT, Read, Timestamp};

use super::audit::{Verdict, require};
use super::disk::Drive;
use super::invariants::holds;
use super::node_rehearsals::scratch_out;
use super::script::keys_in;
use crate::leader::{Context, Leader};
use crate::message::{Answer, Attempt, RangeRequest, Reads, RequestId};
use crate::names::{CommitId, Contender, TransactionId};
use crate::range::{RangeCommand, Settled, Slice, Target, TreeId, file_of, keep_all};
use crate::spans::Keys;
use crate::work::{Engine, FileRead, Job, StagedRead};
use crate::{Counts, Message, Node, Range, RangeId};

/// The number of the copy's calls and reads of files. No run reaches it.
const UNUSED: u64 = 1 << 40;

/// One slot in this many has a rehearsal. Staged writes are rare, so all their slots have one.
const SAMPLING: u64 = 3;

/// The most commands that a copy applies at a time.
const MAX_COMMANDS: usize = 64;

/// A copy of a leader and of its state.
struct Rehearsal<'a> {
    node: &'a Node,
    id: RangeId,
    term: u64,
    leader: Leader,
    range: Range,
    /// The commands in the log that are not applied yet.
    in_flight: VecDeque<RangeCommand>,
    engine: Engine,
    numbers: ops::Range<u64>,
    out: Out<Node>,
    random: Random,
}

/// Runs the rehearsals that the state of a leader allows.
pub(super) fn rehearse(node: &Node, drive: &Drive, id: RangeId) -> Result<(), String> {
    let (Some(leader), Some(group)) = (node.leaders.get(&id), node.groups.get(id)) else {
        return Ok(());
    };
    let is_due = group.last().1.is_multiple_of(SAMPLING) || !group.machine().staged.is_empty();
    if !is_due || leader.locks.owners.is_empty() || group.machine().head.is_frozen {
        return Ok(());
    }
    let mut copy = Rehearsal::new(node, id, leader, group);
    let verdict = match copy.random.below(6) {
        0..3 if !copy.range.staged.is_empty() => copy.outdate_slice(drive.view()),
        0 => copy.split_and_merge(),
        1 => copy.abdicate(),
        2 => copy.peek().and_then(|()| copy.read_twins()),
        _ => copy.ask_for_outcomes(),
    };
    verdict.map_err(|why| format!("In a rehearsal with the leader of {id}, {why}."))
}

impl<'a> Rehearsal<'a> {
    fn new(node: &'a Node, id: RangeId, leader: &Leader, group: &Group<Range>) -> Rehearsal<'a> {
        let (term, slot) = group.last();
        let in_flight = group.logged_commands().skip(group.applied_commands().count());
        Rehearsal {
            node,
            id,
            term,
            leader: leader.clone(),
            range: group.machine().clone(),
            in_flight: in_flight.cloned().collect(),
            engine: node.engine.clone(),
            numbers: UNUSED..2 * UNUSED,
            out: scratch_out(),
            random: Random::new((node.local.now << 16) + slot),
        }
    }

    /// Checks that no question of another range ends a vote that the gateway may count, and that
    /// requests for the next range have no effect.
    fn ask_for_outcomes(&mut self) -> Verdict {
        let mut future = self.range.clone();
        for command in self.in_flight.iter().chain(&self.leader.backlog) {
            future.apply(command, &self.node.local.mutant);
        }
        for (&commit, vote) in &future.votes {
            let mut questions = vec![RangeRequest::Poll(commit, vote.key.clone(), self.id)];
            if future.coordinator_vote(commit).is_some() {
                questions.push(RangeRequest::Inquire(commit, vote.key.clone(), Some(self.id)));
            }
            if self.range.coordinator_vote(commit).is_some() {
                // The gateway may have replied and gone on.
                let below = (commit.boot, commit.sequence + 1);
                let settled = Settled { below, except: Vec::new() };
                self.range.head.outcomes.settle(commit.gateway, &settled);
            }
            let is_open = self.range.coordinator_vote(commit).is_some();
            for question in questions {
                let proposed = self.request(question);
                require(proposed != Some(RangeCommand::Abort(commit)), "a question aborts a vote")?;
                let has_decided = self
                    .has_sent(|it| matches!(it, Message::Request(_, _, RangeRequest::Resolve(..))));
                require(!is_open || !has_decided, "an open vote has an outcome")?;
            }
        }
        let Some(key) = self.range.span().end.clone() else { return Ok(()) };
        let commit = CommitId { gateway: self.node.local.me, boot: 0, sequence: 0 };
        let inquiry = RangeRequest::Inquire(commit, key.clone(), Some(self.id));
        let poll = RangeRequest::Poll(commit, key.clone(), self.id);
        let offer = RangeRequest::Absorb(self.id, Arc::default());
        for question in [inquiry, poll, offer, RangeRequest::Split(key)] {
            let has_effect = self.request(question).is_some() || self.has_sent(|_| true);
            require(!has_effect, "it decides for another range")?;
        }
        Ok(())
    }

    /// Checks that the tokens of a split's time vouch for their locks in the new range, and for
    /// nothing after a merge. The new range may have lost those locks, or granted further ones.
    fn split_and_merge(&mut self) -> Verdict {
        let before = self.leader.clone();
        if !self.begin_split() {
            return Ok(());
        }
        self.check_silence()?;
        let Some((id, mut right)) = self.apply_all()? else { return Ok(()) };
        check_successor(&before, &Leader::new(id, 1, &right, &self.node.local), &right)?;
        if !right.prepared.is_empty() {
            return Ok(());
        }
        if self.random.chance(1, 2) && self.leader.is_serving() {
            self.abdicate()?;
        }
        right.apply(&RangeCommand::Freeze(right.head.closed), &None);
        right.versions = Default::default();
        let parts = right.parts(usize::MAX).expect("A state without files has its parts.");
        if self.request(RangeRequest::Absorb(id, Arc::new(parts))).is_none() {
            return Ok(());
        }
        self.apply_all()?;
        let has_merged = self.range.span().covers(right.span());
        let keeps_token = before.locks.owners.iter().any(|(name, old)| {
            self.leader.locks.owners.get(name).is_some_and(|new| new.token == old.token)
        });
        require(!has_merged || !keeps_token, "a token vouches for keys that have left and returned")
    }

    /// Hands the range to a new leader, and checks that one.
    fn abdicate(&mut self) -> Verdict {
        if !self.leader.is_serving() {
            return Ok(());
        }
        let before = self.leader.clone();
        self.run(|leader, cx| leader.abdicate(cx));
        self.check_silence()?;
        self.apply_all()?;
        if !self.in_flight.is_empty() {
            return Ok(());
        }
        self.term += 1;
        self.leader = Leader::new(self.id, self.term, &self.range, &self.node.local);
        check_successor(&before, &self.leader, &self.range)
    }

    /// Checks that a leader which is giving keys away promises no later time for them.
    fn check_silence(&mut self) -> Verdict {
        let floor = self.leader.floor;
        let at = Timestamp(floor.0 + 1);
        let reads = Reads { locker: None, at, now: at, known: at, reads: Vec::new() };
        let mut leader = self.leader.clone();
        self.request(RangeRequest::Read(Arc::new(reads.clone())));
        self.run(|leader, cx| leader.confirm(&reads, cx));
        std::mem::swap(&mut leader, &mut self.leader);
        require(leader.floor == floor, "it serves while it gives keys away")
    }

    /// Checks that a peek takes no lock.
    fn peek(&mut self) -> Verdict {
        let Some(key) = self.draw_key() else { return Ok(()) };
        let reader = self.contender(0);
        let reads = self.locked_gets(reader, Lock::Exclusive, vec![key]);
        self.request(RangeRequest::Try(reads, Attempt::Peek));
        require(!self.leader.locks.owners.contains_key(&reader.id), "a peek takes a lock")
    }

    /// Reads a key that ends with a zero, and its twin without that zero. No client has such keys.
    fn read_twins(&mut self) -> Verdict {
        let Some(key) = self.draw_key() else { return Ok(()) };
        let [twin, key] = [&b"t"[..], b"t\0"].map(|end| Bytes::from([&key[..], end].concat()));
        let [rival, reader, sharer] = [1, 2 | PATIENT, 3].map(|number| self.contender(number));
        let reads = self.locked_gets(sharer, Lock::Shared, vec![key.clone()]);
        self.request(RangeRequest::Read(reads));
        let closed = self.range.head.closed;
        let is_early = self.out.drain().any(|effect| match effect {
            Effect::Send(_, Message::Answer(_, Answer::Read(_, newest, _))) => newest < closed,
            _ => false,
        });
        require(!is_early, "a reader of a twin may miss the commit of an earlier holder")?;
        self.leader.locks.enter(rival, u64::MAX);
        self.leader.locks.grant(rival.id, Target::Key(key.clone()), Lock::Exclusive);
        let reads = self.locked_gets(reader, Lock::Exclusive, vec![twin, key]);
        self.request(RangeRequest::Read(reads));
        require(!self.leader.locks.owners.contains_key(&reader.id), "a waiter has one of two twins")
    }

    /// Returns a young transaction of a start that no node has had.
    fn contender(&self, number: u64) -> Contender {
        let id = TransactionId { gateway: self.node.local.me, boot: 0, number };
        Contender { age: self.leader.floor, id }
    }

    fn locked_gets(&self, reader: Contender, mode: Lock, keys: Vec<Bytes>) -> Arc<Reads> {
        let at = self.range.head.closed;
        let reads = keys.into_iter().map(Read::Get).collect();
        Arc::new(Reads { locker: Some((reader, mode)), at, now: at, known: at, reads })
    }

    /// Lets the read of some staged writes end after another leader's read, and after a split.
    fn outdate_slice(&mut self, mut files: Mount) -> Verdict {
        self.apply_all()?;
        let Some(read) = self.begin_slice(&mut files) else { return Ok(()) };
        let proposed = self.leader.backlog.len();
        let earlier = StagedRead { number: read.number - 1, ..read.clone() };
        self.run(|leader, cx| leader.take_slice(&earlier, Some(Slice::default()), cx));
        require(self.leader.backlog.len() == proposed, "it logs the result of an earlier read")?;
        self.begin_split();
        if self.random.chance(1, 2) {
            self.apply_all()?;
        }
        let slice = read.staged.read(usize::MAX, &files).expect("A replica has all its files.");
        self.run(|leader, cx| leader.take_slice(&read, Some(slice), cx));
        self.apply_all().map(drop)
    }

    /// Moves the staged writes of a commit to a file, commits it, and returns the leader's read.
    fn begin_slice(&mut self, files: &mut Mount) -> Option<StagedRead> {
        let local = &self.node.local;
        let commit = *self.range.staged.keys().next()?;
        let at = self.range.head.outcomes.get(commit).unwrap_or(Some(self.leader.floor))?;
        let tree = TreeId::Staged(commit);
        self.range.seal(tree, file_of(local.boot + 1, 1));
        let flush = self.range.tree(tree).flush(0, keep_all(), local.settings.block_bytes);
        let (flushed, _) = flush.run(files).ok()?;
        self.range.finish_flush(&flushed, &[]);
        self.request(RangeRequest::Resolve(commit, Some(at), None));
        self.run(|leader, cx| leader.unstage(UNUSED, cx));
        std::iter::from_fn(|| self.engine.next_job(true)).find_map(|job| match job {
            Job::Read(FileRead::Staged(read)) if read.number == UNUSED => Some(*read),
            _ => None,
        })
    }

    /// Asks for a split, and returns whether the leader has proposed it.
    fn begin_split(&mut self) -> bool {
        let Some(key) = self.draw_key() else { return false };
        let mut pending = self.in_flight.iter().chain(&self.leader.backlog);
        if pending.any(|it| matches!(it, RangeCommand::Split { .. })) {
            return false;
        }
        matches!(self.request(RangeRequest::Split(key)), Some(RangeCommand::Split { .. }))
    }

    /// Returns a key of the range that is not its first one.
    fn draw_key(&mut self) -> Option<Bytes> {
        let span = self.range.span();
        let keys = Vec::from_iter(keys_in(span).filter(|key| **key > span.start));
        keys.get(self.random.below(keys.len().max(1) as u64) as usize).map(|key| (*key).clone())
    }

    /// Passes a request to the leader, and returns the last command that it proposes for that.
    fn request(&mut self, request: RangeRequest) -> Option<RangeCommand> {
        let (me, proposed) = (self.node.local.me, self.leader.backlog.len());
        let id = self.numbers.next().map(|call| RequestId(0, call, 0));
        self.out.drain().for_each(drop);
        self.run(|leader, cx| leader.request(me, id, request, None, cx));
        self.leader.backlog.iter().skip(proposed).next_back().cloned()
    }

    /// Returns whether the last request has caused a message that passes a test.
    fn has_sent(&mut self, test: fn(&Message) -> bool) -> bool {
        self.out.drain().any(|effect| matches!(&effect, Effect::Send(_, it) if test(it)))
    }

    /// Applies the proposed commands and those that follow. Returns the first range that they make.
    fn apply_all(&mut self) -> Result<Option<(RangeId, Range)>, &'static str> {
        let mut first = None;
        for _ in 0..MAX_COMMANDS {
            self.in_flight.append(&mut self.leader.backlog);
            let Some(command) = self.in_flight.pop_front() else { break };
            if let RangeCommand::Commit { writes, .. } | RangeCommand::Unstage { writes, .. } =
                &command
            {
                let is_inside = writes.hull().is_none_or(|hull| self.range.span().covers(&hull));
                require(is_inside, "it logs keys of another range")?;
            }
            let (ended, offspring) = self.range.apply(&command, &self.node.local.mutant);
            first = first.or(offspring);
            self.run(|leader, cx| {
                leader.applied(&command, ended, cx);
                leader.wake(cx);
            });
        }
        Ok(first)
    }

    fn run<T>(&mut self, handler: impl FnOnce(&mut Leader, &mut Context<'_, Node>) -> T) -> T {
        let mut cx = Context {
            range: &self.range,
            local: &self.node.local,
            groups: &self.node.groups,
            engine: &mut self.engine,
            counts: &mut Counts::default(),
            numbers: &mut self.numbers,
            out: &mut self.out,
        };
        handler(&mut self.leader, &mut cx)
    }
}

/// Checks that a new leader writes after an old one, and has the locks of the tokens that it keeps.
fn check_successor(old: &Leader, new: &Leader, range: &Range) -> Verdict {
    require(new.floor >= old.floor, "the next leader may write at a time that was read")?;
    for (&name, owner) in &new.locks.owners {
        if old.locks.owners.get(&name).is_none_or(|it| it.token != owner.token) {
            continue;
        }
        for mode in [Lock::Shared, Lock::Exclusive] {
            let mut held = keys_in(range.span()).filter(|key| holds(old, name, key, mode));
            require(held.all(|key| holds(new, name, key, mode)), "a token outlasts its lock")?;
        }
    }
    Ok(())
}
