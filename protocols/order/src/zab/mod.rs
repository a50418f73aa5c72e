//! Zab, ZooKeeper's atomic broadcast: a primary streams transactions to its followers, and a new
//! primary continues exactly where the last one ended (Junqueira, Reed and Serafini, "Zab:
//! High-performance broadcast for primary-backup systems", 2011).
//!
//! A primary computes each change from the state that its earlier changes will leave, long before
//! they are committed. A change is therefore meaningless without those before it. Zab guarantees
//! *primary order*: it delivers a prefix of each primary's transactions, the primaries one after
//! another, and a primary delivers everything from earlier ones before it broadcasts. Multi-Paxos
//! decides each slot by itself, and can deliver a command although the one before it is lost.
//!
//! Each leader has an *epoch*, and numbers its transactions with *zxids*: the epoch and a counter.
//! An epoch has four phases:
//!
//! 0. **Election** (`election.rs`). Nodes without a leader agree on the one with the latest
//!    history. The result is only a good guess: safety does not depend on it.
//! 1. **Discovery** (`discovery.rs`). That node chooses a new epoch. A quorum promises to accept
//!    nothing of earlier epochs (`acceptedEpoch`), and confirms that it has no later history.
//! 2. **Synchronisation** (`synchronisation.rs`). The followers take over the leader's history, and
//!    then its epoch (`currentEpoch`). Once a quorum has both, the whole history is committed.
//! 3. **Broadcast** (`broadcast.rs`). The leader proposes transactions, followers store them in
//!    order, and a transaction is committed once a quorum has acknowledged it.
//!
//! Why it is safe:
//! - A node promises an epoch to one leader, and two quorums share a node, so at most one leader of
//!   an epoch gets past discovery. A zxid thus names one transaction, and all before it.
//! - Histories are compared by current epoch, then by last zxid. A node has a current epoch only
//!   together with the history with which that epoch began. So a history that is at least as late
//!   as one that has acknowledged a committed transaction has that transaction.
//! - The quorum of discovery shares a node with the quorum that has committed a transaction. So
//!   every later leader has the transaction, and synchronisation never removes it.
//!
//! Raft commits the entries of earlier leaders by appending one of its own. Zab appends nothing:
//! the current epoch records that a node's history is that of the new leader.
//!
//! Cost: a transaction commits at the leader after two message delays, with 3(n-1) messages. One
//! message carries all transactions that are ready, and the last commit with them.
//!
//! Model: asynchronous; nodes crash and recover; fair-loss links that may drop, duplicate and
//! reorder messages. Safety always holds. Progress needs a majority that is up and whose messages
//! arrive well within the election timeout. Quorum: any majority of the voters.
//!
//! Differences from the paper and from ZooKeeper:
//! - Both assume TCP connections. Here a message names the zxid that precedes its transactions, a
//!   follower reports a gap, and the leader repeats what gets no reply.
//! - The counter of a zxid does not restart in a new epoch, so it is also the slot. Zxids compare
//!   as they do in ZooKeeper.
//! - As in ZooKeeper, a leader never fetches a follower's history. It needs the latest one itself.
//! - A node is its own peer: a leader promises and acknowledges by durable messages to itself.
//! - Members change through a joint configuration (`members.rs`), and reads are linearizable
//!   (`reads.rs`). The history is stored in the same [`Log`] as Raft's, with epochs as its terms.
//! - One timeout detects all failures, unless a node has ZooKeeper's limits (`silence.rs`). It
//!   doubles while epochs fail.

mod broadcast;
mod discovery;
mod election;
#[cfg(feature = "lab")]
pub(crate) mod exhibit;
mod invariants;
mod leader;
mod members;
mod message;
mod mutant;
mod order;
mod progress;
mod reads;
mod repair;
mod setup;
mod silence;
mod synchronisation;
mod zxid;

use alloc::format;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::hash::{Hash, Hasher};

use election::Election;
use leader::{Leader, Phase};
pub use message::{Mandate, Message, Record, Timer};
use model::order::{Indication, Order, Request};
use model::{NodeId, Out, Process, Value};
pub use mutant::Mutant;
pub use setup::Setup;
use silence::Silence;
pub use zxid::{Candidate, History, Zxid};

use crate::backoff::Backoff;
use crate::raft::{Base, Log, Members};

/// One node of Zab.
///
/// Invariants: neither `current_epoch` nor the epoch of a transaction exceeds `accepted_epoch`;
/// transactions up to `commit` are never deleted; a follower has promised `accepted_epoch` to its
/// leader; only a leader has transactions that are not saved.
#[derive(Clone, Debug)]
pub struct Zab<V> {
    setup: Arc<Setup<V>>,
    /// The last epoch that this node has promised (`f.p` in the paper).
    accepted_epoch: u64,
    /// The leader to which it has promised that epoch, if any.
    promised_to: Option<NodeId>,
    /// The last epoch whose initial history this node has taken over (`f.a` in the paper).
    current_epoch: u64,
    log: Log<V>,
    /// The history before the log was last damaged; see `repair.rs`.
    lost: History,
    /// The last slot that is known to be committed. All slots up to it have been delivered.
    commit: u64,
    /// The last value of `commit` that was saved.
    saved_commit: u64,
    role: Role,
    /// The limits for silent peers, if they differ from the election timeout.
    silence: Option<Silence>,
    /// It only lengthens waits, so equality and hash ignore it.
    backoff: Backoff,
}

/// The role of a node, with ZooKeeper's names.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
enum Role {
    Looking(Election),
    Following {
        leader: NodeId,
        /// Whether the leader is known to have reached the broadcast phase.
        is_established: bool,
    },
    Leading(Leader),
}

impl<V: Value> Process for Zab<V> {
    type Request = Request<V>;
    type Indication = Indication<V>;
    type Message = Message<V>;
    type Timer = Timer;
    type Record = Record<V>;

    fn recover(&mut self, record: Record<V>) {
        match record {
            Record::AcceptedEpoch { epoch, leader } => {
                (self.accepted_epoch, self.promised_to) = (epoch, leader);
            }
            Record::CurrentEpoch(epoch) => self.set_current_epoch(epoch),
            Record::Transactions { after, entries } => self.log.replace_after(after, &entries),
            Record::Base(base) => {
                self.log.restore(base);
                self.commit = self.commit.max(base.position.index);
            }
            Record::Commit(slot) => self.saved_commit = slot,
            Record::Lost(history) => self.lost = history,
        }
    }

    fn records(&self) -> Vec<Record<V>> {
        self.records_after(self.log.base().index)
    }

    fn summary(&self) -> Vec<Record<V>> {
        self.repair_records()
    }

    fn check_disk(&self, disk: &Self) -> Result<(), String> {
        // The two may have discarded different prefixes, and only the disk's commit may be older.
        let from = self.log.base().index.max(disk.log.base().index);
        let saved = |node: &Self| {
            let mut records = node.records_after(from.min(node.log.saved()));
            records.retain(|record| !matches!(record, Record::Commit(_)));
            records
        };
        let known = self.commit.max(self.saved_commit);
        if disk.saved_commit > known {
            return Err(format!("commit {} instead of {known}", disk.saved_commit));
        }
        let (recovered, actual) = (saved(disk), saved(self));
        let same = recovered.iter().zip(&actual).take_while(|(one, other)| one == other).count();
        let describe = |record: Option<&Record<V>>| {
            record.map_or(String::from("no further record"), |record| format!("`{record}`"))
        };
        match (recovered.get(same), actual.get(same)) {
            (None, None) => Ok(()),
            (found, wanted) => Err(format!("{} instead of {}", describe(found), describe(wanted))),
        }
    }

    fn start(&mut self, out: &mut Out<Self>) {
        self.report_members(Members::voting(self.setup.members), out);
        self.commit_up_to(self.saved_commit.min(self.last_slot()), out);
        self.reset_election_timer(out);
    }

    fn request(&mut self, request: Request<V>, out: &mut Out<Self>) {
        match request {
            Request::Propose(command) => self.propose(command),
            Request::Read(read) => self.read(read, out),
            Request::Change { voters, learners } => self.request_members(voters, learners),
            Request::Transfer(successor) => self.transfer_to(successor),
        }
    }

    fn message(&mut self, from: NodeId, message: Message<V>, out: &mut Out<Self>) {
        if message.is_well_formed() {
            self.with_reports(out, |zab, out| zab.handle(from, message, out));
        }
    }

    fn timer(&mut self, timer: Timer, out: &mut Out<Self>) {
        self.save_commit(out);
        self.with_reports(out, |zab, out| match timer {
            Timer::Election => zab.start_round(out),
            Timer::Heartbeat => zab.heartbeat(out),
        });
    }

    fn flush(&mut self, out: &mut Out<Self>) {
        self.advance_members(out);
        self.serve_followers(out);
        self.save_proposals(out);
        self.confirm_reads(out);
    }

    fn sends_early(&self, to: NodeId, message: &Message<V>) -> bool {
        self.setup.mutant.is_some_and(|mutant| to != self.me() && mutant.sends_early(message))
    }
}

impl<V: Value> Zab<V> {
    /// Creates a node that has neither recovered nor started.
    pub fn new(setup: Setup<V>) -> Zab<V> {
        let is_member = setup.members.is_empty() || setup.members.contains(setup.me);
        assert!(is_member, "A node that founds a cluster is a member of it.");
        let base = Base { members: Members::voting(setup.members), ..Base::default() };
        Zab {
            setup: Arc::new(setup),
            accepted_epoch: 0,
            promised_to: None,
            current_epoch: 0,
            log: Log::new(base),
            lost: History::default(),
            commit: 0,
            saved_commit: 0,
            role: Role::Looking(Election::default()),
            silence: None,
            backoff: Backoff::default(),
        }
    }

    /// Returns the transactions. The term of an entry is its epoch.
    pub fn log(&self) -> &Log<V> {
        &self.log
    }

    /// Returns the current epoch and the last zxid.
    pub fn history(&self) -> History {
        let epoch = if self.is_mutant(Mutant::CompareZxidsOnly) { 0 } else { self.current_epoch };
        History { epoch, last: self.log.last().into() }
    }

    fn handle(&mut self, from: NodeId, message: Message<V>, out: &mut Out<Self>) {
        if matches!(message, Message::Vote { .. } | Message::FollowerInfo { .. }) {
            self.note_voter(from, out);
        }
        match message {
            // ZooKeeper's fast leader election.
            Message::Vote { round, candidate } => self.handle_vote(from, round, candidate, out),
            // Zab, step l.1.1.
            Message::FollowerInfo { round, accepted } => {
                self.handle_follower_info(from, round, accepted, out);
            }
            // Zab, step f.1.2.
            Message::NewEpoch { epoch, mandate } => {
                self.handle_new_epoch(from, epoch, mandate, out);
            }
            Message::Outdated { accepted } => self.renew_epoch(from, accepted, out),
            Message::Ping { epoch, .. } if epoch < self.accepted_epoch => self.reject(from, out),
            _ if message.epoch() < Some(self.accepted_epoch) => {}
            _ if message.is_from_leader() => self.handle_leader(from, message, out),
            _ if message.epoch() > Some(self.accepted_epoch) => {} // No reply precedes its request.
            // Zab, step l.1.2.
            Message::AckEpoch { history, last, .. } => {
                self.handle_ack_epoch(from, history, last, out)
            }
            // Zab, steps l.2.2 and l.3.2.
            Message::AckLeader { last, .. } | Message::Ack { last, .. } => {
                self.handle_ack(from, last, out);
            }
            Message::Gap { last, .. } => self.handle_gap(from, last, out),
            Message::Pong { round, .. } => self.handle_pong(from, round, out),
            Message::Read { read, .. } => self.queue_read(from, read, out),
            _ => {}
        }
    }

    /// Handles a message of a leader that has completed discovery for an epoch that is not stale.
    fn handle_leader(&mut self, from: NodeId, message: Message<V>, out: &mut Out<Self>) {
        let Some(epoch) = message.epoch().filter(|epoch| !self.has_won(*epoch)) else {
            return; // No other node leads this epoch.
        };
        self.follow(from, epoch, message.shows_establishment(), out);
        match message {
            Message::Diff { after, entries, .. } => self.handle_diff(after, entries, out),
            // Zab, step f.2.1.
            Message::NewLeader { after, entries, .. } => {
                self.handle_new_leader(from, after, entries, out);
            }
            // Zab, step f.3.2.
            Message::Propose { after, entries, commit, .. } => {
                self.handle_propose(from, after, entries, commit, out);
            }
            // Zab, steps f.2.2 and f.3.3.
            Message::Commit { slot, .. } => self.handle_commit(slot, out),
            Message::Ping { round, .. } => self.handle_ping(from, round, out),
            Message::TakeOver { .. } => self.take_over(out),
            Message::ReadReply { reads, slot, .. } => {
                reads
                    .into_iter()
                    .for_each(|read| out.indicate(Indication::Readable { read, slot }));
            }
            _ => {}
        }
    }

    /// Runs a step, and then reports the members, the epoch and the leader if they have changed. A
    /// new leader is thus reported after the transactions that it has committed.
    fn with_reports(&mut self, out: &mut Out<Self>, step: impl FnOnce(&mut Self, &mut Out<Self>)) {
        if self.is_mutant(Mutant::EpochBeforeHistory) && self.leading().is_none() {
            self.save_proposals(out);
        }
        let (members, before) = (self.members(), (self.accepted_epoch, self.primary()));
        step(self, out);
        self.report_members(members, out);
        if self.silence.is_some() && self.members() != members {
            self.await_leader(out); // The change may remove the leader.
        }
        let (term, leader) = (self.accepted_epoch, self.primary());
        if (term, leader) != before {
            if leader.is_some() {
                self.note_established();
            }
            out.indicate(Indication::Leader { term, leader });
        }
    }

    /// Returns the leader, if it has reached the broadcast phase.
    fn primary(&self) -> Option<NodeId> {
        match &self.role {
            Role::Following { leader, is_established: true } => Some(*leader),
            Role::Leading(Leader { phase: Phase::Broadcast, .. }) => Some(self.me()),
            _ => None,
        }
    }

    fn leading(&self) -> Option<&Leader> {
        match &self.role {
            Role::Leading(leader) => Some(leader),
            _ => None,
        }
    }

    fn me(&self) -> NodeId {
        self.setup.me
    }

    fn members(&self) -> Members {
        self.log.members()
    }

    /// Returns all members except this node.
    fn others(&self) -> impl Iterator<Item = NodeId> + use<V> {
        let me = self.me();
        self.members().all().iter().filter(move |&node| node != me)
    }

    fn is_mutant(&self, mutant: Mutant) -> bool {
        self.setup.mutant == Some(mutant)
    }

    /// Changes the role. A leader deletes its unsaved transactions, which it has never sent.
    fn set_role(&mut self, role: Role, out: &mut Out<Self>) {
        if self.leading().is_some() {
            self.log.delete_unsaved();
            out.cancel(Timer::Heartbeat);
        }
        self.role = role;
    }

    /// Saves the last committed slot if it has advanced.
    fn save_commit(&mut self, out: &mut Out<Self>) {
        if self.setup.saves_commit && self.saved_commit < self.commit {
            self.saved_commit = self.commit;
            out.save(Record::Commit(self.commit));
        }
    }

    /// Delivers the transactions up to a slot that is committed.
    fn commit_up_to(&mut self, commit: u64, out: &mut Out<Self>) {
        assert!(commit <= self.last_slot(), "A committed slot must be in the log.");
        for slot in self.commit + 1..=commit {
            let command = self.log.entry(slot).and_then(|entry| entry.content.command().cloned());
            out.indicate(Indication::Deliver { slot, command });
        }
        self.commit = self.commit.max(commit);
        self.leave_if_removed(out);
    }

    /// Returns the state of the protocol. The setup is the same in all states of a run.
    fn state(&self) -> ([u64; 4], Option<NodeId>, History, &Role, &Log<V>) {
        let numbers = [self.accepted_epoch, self.current_epoch, self.commit, self.saved_commit];
        (numbers, self.promised_to, self.lost, &self.role, &self.log)
    }
}

impl<V: Value> PartialEq for Zab<V> {
    fn eq(&self, other: &Self) -> bool {
        self.state() == other.state() && self.silence == other.silence
    }
}

impl<V: Value> Eq for Zab<V> {}

impl<V: Value> Hash for Zab<V> {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.state().hash(hasher);
        self.silence.hash(hasher);
    }
}
