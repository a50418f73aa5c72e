//! Multi-Paxos: leaders have commands accepted by a majority, each in a slot of one order (van
//! Renesse and Altinbuken, "Paxos Made Moderately Complex", 2015; cited as PMMC).
//!
//! A *slot* is a position in the log. A *ballot* is a numbered attempt to lead, like a term of
//! Raft; a higher ballot *preempts* a lower one. Every node is an *acceptor*, which votes.
//!
//! Every slot is decided by one instance of Paxos, and all instances share their ballots. A ballot
//! belongs to one node. To lead it, the node sends out a *scout*, which asks the acceptors to
//! promise that they accept nothing in a lower ballot, and to report what they have accepted. A
//! majority of promises makes the node the leader. From then on, it skips this first phase: for
//! each command, a *commander* asks the acceptors to accept it in the next free slot, and the
//! command is decided when a majority has accepted it. The *replica* of each node delivers the
//! decided commands in the order of their slots.
//!
//! Why it is safe: suppose that a command was decided in some ballot. A majority has accepted it,
//! and every later leader has promises of a majority, so one acceptor is in both, and reports the
//! command. The leader proposes the command with the highest reported ballot again, in the same
//! slot. By induction over the ballots, that is the decided one. A slot without a report was not
//! decided, so the leader may put anything there. It fills the *gaps* between other slots with
//! no-ops, because the commands after a gap could not be delivered.
//!
//! Cost: a command is decided at the leader after two message delays, with 2(n-1) messages, and
//! n-1 more announce the decision. Commands that are ready at the same time share messages.
//!
//! Model: asynchronous; nodes crash and recover; fair-loss links. Safety always holds. Progress
//! needs a majority that is up and whose messages arrive well within the scout's timeout. Quorum:
//! any majority.
//!
//! Compared with Raft, a leader needs no complete log to be elected: its scout collects what it
//! lacks. In return, it must fill gaps, and it accepts all undecided commands again in its own
//! ballot.
//!
//! Differences from the paper:
//! - Replica, leader and acceptor of a node are one process, so they share one ballot number and
//!   one copy of each command. A leader whose own acceptor promises a higher ballot is preempted.
//! - Links lose messages, so heartbeats repeat what may be lost, and replicas fetch what they lack.
//! - Commands that the layer above has applied are discarded. A node that needs one of them gets a
//!   snapshot instead, and cannot lead until it has that. A node must also catch up before it leads
//!   if it lacks more commands than an acceptor can report in one message.
//! - A preempted leader does not send out the next scout at once, but after a random timeout
//!   without a leader. That keeps two leaders from preempting each other forever. The timeout
//!   doubles with each ballot that has no leader, so a scout also succeeds on a slow disk.
//! - A leader can ask another node to take over. That node sends out a scout at once, without the
//!   timeout.
//!
//! Left out: the members are fixed, so requests to change them are ignored.
//! [`reconfigurable`](crate::reconfigurable) changes them, with one Multi-Paxos for each set.

mod archive;
mod commander;
#[cfg(feature = "lab")]
pub(crate) mod exhibit;
mod invariants;
mod message;
mod mutant;
mod reads;
mod rules;
mod scout;

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::hash::{Hash, Hasher};
use core::ops::Range;
use core::time::Duration;

use archive::Archive;
use commander::Leader;
pub(crate) use message::write_commands;
pub use message::{Message, Pvalue, Record, Timer};
use model::order::{Indication, Order, Request};
use model::{NodeId, NodeSet, Out, Process, Value};
pub use mutant::Mutant;
pub use protocols_consensus::paxos::Ballot;
use scout::Scout;

use crate::backoff::Backoff;

/// The number of undecided commands above which a leader ignores proposals: those of eight nodes,
/// because a node has at most 16,384 requests waiting.
pub const MAX_UNDECIDED: usize = 1 << 17;

/// The weight of the undecided commands in slots above which further ones wait (PMMC: `WINDOW`). It
/// bounds what a scout has to collect, and what a new leader saves at once. 8 MiB are more than a
/// network carries in a round trip.
pub const WINDOW: usize = 8 << 20;

/// The largest weight that an acceptor reports to a scout. One message must hold it, and has at
/// most 64 MiB. The undecided commands of two ballots can have up to 36 MiB: a window and a command
/// of 10 MiB for each.
pub const REPORT_WEIGHT: usize = 48 << 20;

/// The weight at which a P2a is full. The command that reaches the limit is still included. The
/// server measures weight in bytes, and 1 MiB takes a tenth of a second at 100 Mbit/s.
pub const MESSAGE_WEIGHT: usize = 1 << 20;

/// The last slot that a node accepts. Only a faulty peer names a later one, and no sum of slots up
/// to here overflows.
pub(crate) const MAX_SLOT: u64 = 1 << 62;

/// The configuration of a node, which never changes.
#[derive(Clone, Debug)]
pub struct Setup<V> {
    /// This node.
    pub me: NodeId,
    /// All nodes.
    pub members: NodeSet,
    /// The range from which the time is drawn that a node waits for a leader. It must be wide
    /// compared with a round trip and its sync; otherwise scouts keep preempting each other.
    pub scout_timeout: Range<Duration>,
    /// The time between two heartbeats of a leader: a fraction of the shortest timeout.
    pub heartbeat_interval: Duration,
    /// The number of undecided commands above which a leader ignores proposals; see
    /// [`MAX_UNDECIDED`].
    pub max_undecided: usize,
    /// The weight of the undecided commands in slots above which further ones wait; see
    /// [`WINDOW`].
    pub window: usize,
    /// The largest weight that an acceptor reports to a scout; see [`REPORT_WEIGHT`].
    pub report_weight: usize,
    /// The weight at which a P2a is full; see [`MESSAGE_WEIGHT`].
    pub message_weight: usize,
    /// Returns the weight of a command, as measured by `message_weight`.
    pub weight_of: fn(&V) -> usize,
    /// A deliberate bug, for testing the tools that must catch it.
    pub mutant: Option<Mutant>,
}

impl<V> Setup<V> {
    /// Returns the usual configuration of node `me` in a cluster of `n0` to `n(nodes-1)`.
    pub fn new(me: NodeId, nodes: usize) -> Setup<V> {
        Setup {
            me,
            members: NodeSet::first(nodes),
            scout_timeout: Duration::from_millis(500)..Duration::from_millis(1000),
            heartbeat_interval: Duration::from_millis(50),
            max_undecided: MAX_UNDECIDED,
            window: WINDOW,
            report_weight: REPORT_WEIGHT,
            message_weight: MESSAGE_WEIGHT,
            weight_of: |_| 1,
            mutant: None,
        }
    }

    /// Returns the weight of a command or a no-op.
    fn weight(&self, command: &Option<V>) -> usize {
        command.as_ref().map_or(1, self.weight_of)
    }
}

/// One node: a replica, a leader and an acceptor.
///
/// Invariants: `base` is at most `decided`, and every slot between them is in `accepted`. The
/// ballot only rises, and a step that changes it saves it. If the role is not that of a follower,
/// the ballot belongs to this node.
#[derive(Clone, Debug)]
pub struct MultiPaxos<V> {
    setup: Arc<Setup<V>>,
    /// The highest ballot that this node knows. It accepts nothing in a lower one.
    ballot: Ballot,
    /// What this node has accepted in each slot after `base`.
    accepted: BTreeMap<u64, Pvalue<V>>,
    /// The last slot whose command is discarded.
    base: u64,
    /// The last slot that this node has delivered: the paper's `slot_out`, less 1.
    decided: u64,
    role: Role<V>,
    /// The discarded commands, if this node keeps them in place of a layer above.
    archive: Option<Archive<V>>,
    backoff: Backoff,
}

/// The part that a node plays in its ballot.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
enum Role<V> {
    Follower {
        /// The leader of the ballot, if this node has heard from it.
        leader: Option<NodeId>,
    },
    Candidate(Scout<V>),
    Leader(Leader<V>),
}

impl<V: Value> Process for MultiPaxos<V> {
    type Request = Request<V>;
    type Indication = Indication<V>;
    type Message = Message<V>;
    type Timer = Timer;
    type Record = Record<V>;

    fn recover(&mut self, record: Record<V>) {
        match record {
            Record::Promised(ballot) => self.ballot = ballot,
            Record::Accepted { decided, .. } => {
                self.add_accepted(&record);
                self.decided = self.decided.max(decided);
            }
            Record::Base(slot) => {
                self.archive_up_to(slot);
                self.continue_after(slot);
            }
        }
    }

    fn records(&self) -> Vec<Record<V>> {
        self.archive_records().chain(self.records_after(self.base)).collect()
    }

    fn check_disk(&self, disk: &Self) -> Result<(), String> {
        if disk.ballot != self.ballot {
            return Err(format!("ballot {} instead of {}", disk.ballot, self.ballot));
        }
        let from = self.base.max(disk.base) + 1;
        if !disk.accepted.range(from..).eq(self.accepted.range(from..)) {
            return Err(format!("other commands than the node has accepted from slot {from} on"));
        }
        Ok(())
    }

    /// Delivers again what this node knew to be decided.
    fn start(&mut self, out: &mut Out<Self>) {
        let (voters, learners) = (self.setup.members, NodeSet::EMPTY);
        out.indicate(Indication::Members { voters, learners });
        self.set_scout_timer(out);
        self.deliver_archived(out);
        let decided = core::mem::replace(&mut self.decided, self.base);
        self.deliver_up_to(decided, out);
    }

    fn request(&mut self, request: Request<V>, out: &mut Out<Self>) {
        match request {
            Request::Propose(command) => self.propose(command),
            Request::Read(read) => self.read(read, out),
            Request::Transfer(successor) => self.transfer_to(successor, out),
            Request::Change { .. } => {}
        }
    }

    fn message(&mut self, from: NodeId, message: Message<V>, out: &mut Out<Self>) {
        if !self.setup.members.contains(from) {
            return;
        }
        let accepts_lower = self.is_mutant(Mutant::AcceptLowerBallot);
        if message.ballot() > self.ballot {
            self.enter_ballot(message.ballot(), out);
        } else if message.ballot() < self.ballot
            && !(accepts_lower && matches!(message, Message::P2a { .. }))
        {
            return self.preempt(from, &message, out);
        }
        match message {
            // The node has entered the ballot all the same, so its own next scout is higher.
            // Otherwise a node that cannot lead would preempt one scout after the other.
            Message::P1a { decided, .. } if self.lacks_too_much(decided) => {}
            Message::P1a { decided, .. } => self.promise(from, decided, out),
            Message::P1b { accepted, .. } => self.count_promise(from, accepted, out),
            Message::P2a { .. } => self.accept(from, message, out),
            Message::P2b { first, last, .. } => self.count_acceptor(from, first, last, out),
            // The higher ballot has already made this node a follower (PMMC, Leader: `preempted`).
            Message::Preempted { .. } => {}
            // PMMC, Replica: `decision`.
            Message::Decision { ballot, decided } => self.learn(ballot, decided, out),
            Message::Fetch { after, .. } => self.send_missing(from, after, out),
            Message::Heartbeat { round, decided, .. } => {
                self.handle_heartbeat(from, round, decided, out);
            }
            Message::HeartbeatReply { round, .. } => self.count_heartbeat_reply(from, round, out),
            Message::Read { reads, .. } => self.queue_reads(from, reads),
            Message::ReadReply { reads, slot, .. } => {
                let permitted = reads.into_iter().map(|read| Indication::Readable { read, slot });
                permitted.for_each(|indication| out.indicate(indication));
            }
            Message::TakeOver { .. } => self.send_scout(out),
        }
    }

    fn timer(&mut self, timer: Timer, out: &mut Out<Self>) {
        match timer {
            Timer::Scout => self.send_scout(out),
            Timer::Heartbeat => self.send_heartbeats(out),
        }
    }

    fn flush(&mut self, out: &mut Out<Self>) {
        self.send_commands(out);
        self.confirm_reads(out);
        self.discard_old(out);
    }

    fn sends_early(&self, _: NodeId, message: &Message<V>) -> bool {
        self.setup.mutant.is_some_and(|mutant| mutant.sends_early(message))
    }
}

impl<V: Value> Order for MultiPaxos<V> {
    type Command = V;

    fn term(&self) -> u64 {
        self.ballot.0
    }

    fn last_slot(&self) -> u64 {
        let queued = match &self.role {
            Role::Leader(leader) => leader.queue.len() as u64,
            Role::Follower { .. } | Role::Candidate(_) => 0,
        };
        self.last_accepted() + queued
    }

    type Base = u64;

    fn base_at(&self, slot: u64) -> Option<u64> {
        (self.base..=self.decided).contains(&slot).then_some(slot)
    }

    fn records_after(&self, slot: u64) -> Vec<Record<V>> {
        let mut records = Vec::from([Record::Promised(self.ballot)]);
        records.extend((slot > 0).then_some(Record::Base(slot)));
        // One record with all commands could be too large for a frame of the log.
        let mut weight = 0;
        for (&slot, pvalue) in self.accepted.range(slot + 1..) {
            let (ballot, command) = (pvalue.ballot, pvalue.command.clone());
            weight += command.as_ref().map_or(0, self.setup.weight_of);
            match records.last_mut() {
                Some(Record::Accepted { ballot: last, first, commands, .. })
                    if *last == ballot
                        && *first + commands.len() as u64 == slot
                        && weight <= MESSAGE_WEIGHT =>
                {
                    commands.push(command);
                }
                _ => {
                    weight = 0;
                    let commands = Vec::from([command]);
                    let decided = self.decided;
                    records.push(Record::Accepted { ballot, first: slot, commands, decided });
                }
            }
        }
        records
    }

    fn discard_up_to(&mut self, slot: u64) {
        let slot = slot.min(self.decided);
        if slot > self.base {
            self.base = slot;
            self.accepted = self.accepted.split_off(&(slot + 1));
        }
    }

    fn restore(&mut self, base: u64, out: &mut Out<Self>) {
        if base > self.decided && base < MAX_SLOT {
            self.continue_after(base);
            out.save(Record::Base(base));
            self.deliver_decided(out);
        }
    }
}

impl<V: Value> MultiPaxos<V> {
    /// Creates a node that has neither recovered nor started.
    pub fn new(setup: Setup<V>) -> MultiPaxos<V> {
        assert!(setup.members.contains(setup.me), "The node must be a member of its cluster.");
        MultiPaxos {
            setup: Arc::new(setup),
            ballot: Ballot::NONE,
            accepted: BTreeMap::new(),
            base: 0,
            decided: 0,
            role: Role::Follower { leader: None },
            archive: None,
            backoff: Backoff::default(),
        }
    }

    /// Returns a new node whose first slot follows this one. Others decide the earlier slots.
    pub(crate) fn after(mut self, slot: u64) -> MultiPaxos<V> {
        self.continue_after(slot);
        self
    }

    /// Returns whether this node leads its ballot.
    pub(crate) fn is_leader(&self) -> bool {
        matches!(self.role, Role::Leader(_))
    }

    /// Returns the number of nodes among which the ballots are shared. Nodes that are no members
    /// leave theirs unused.
    fn ballot_owners(&self) -> usize {
        self.setup.members.iter().last().map_or(1, |last| last.index() + 1)
    }

    /// Returns the number of heartbeat rounds that this node has started as the leader of its
    /// ballot.
    pub fn rounds(&self) -> u64 {
        match &self.role {
            Role::Leader(leader) => leader.round,
            Role::Follower { .. } | Role::Candidate(_) => 0,
        }
    }

    fn me(&self) -> NodeId {
        self.setup.me
    }

    /// Returns all members except this node.
    fn others(&self) -> impl Iterator<Item = NodeId> + use<V> {
        let me = self.me();
        self.setup.members.iter().filter(move |&node| node != me)
    }

    fn is_mutant(&self, mutant: Mutant) -> bool {
        self.setup.mutant == Some(mutant)
    }

    /// Returns the size of a majority, or one less for the mutant `one_less`.
    fn quorum(&self, one_less: Mutant) -> usize {
        self.setup.members.majority() - usize::from(self.is_mutant(one_less))
    }

    /// Returns the last slot in which this node has accepted a command.
    fn last_accepted(&self) -> u64 {
        self.accepted.last_key_value().map_or(self.base, |(slot, _)| *slot)
    }

    /// Adds the commands of a record to what this node has accepted.
    fn add_accepted(&mut self, record: &Record<V>) {
        let Record::Accepted { ballot, first, commands, .. } = record else { return };
        let pvalues =
            commands.iter().map(|command| Pvalue { ballot: *ballot, command: command.clone() });
        let slots = *first..=MAX_SLOT;
        self.accepted.extend(slots.zip(pvalues).filter(|(slot, _)| *slot > self.base));
    }

    fn set_scout_timer(&self, out: &mut Out<Self>) {
        out.set(Timer::Scout, self.backoff.election_timeout(&self.setup.scout_timeout));
    }

    /// Enters a higher ballot. A leader of a lower one is preempted.
    fn enter_ballot(&mut self, ballot: Ballot, out: &mut Out<Self>) {
        if matches!(self.role, Role::Leader(_)) {
            out.cancel(Timer::Heartbeat);
            self.set_scout_timer(out);
        }
        self.backoff.note_term();
        self.ballot = ballot;
        self.role = Role::Follower { leader: None };
        // Durable messages of this step wait for the record.
        out.save(Record::Promised(ballot));
        self.report_leader(None, out);
    }

    fn report_leader(&self, leader: Option<NodeId>, out: &mut Out<Self>) {
        out.indicate(Indication::Leader { term: self.ballot.0, leader });
    }

    /// Tells a node with a lower ballot that it is preempted (PMMC, Acceptor).
    fn preempt(&self, from: NodeId, message: &Message<V>, out: &mut Out<Self>) {
        use Message::{Heartbeat, P1a, P2a};
        if matches!(message, P1a { .. } | P2a { .. } | Heartbeat { .. }) {
            // Harmless to forget: the ballot exists, and entering a higher one is always safe.
            out.send(from, Message::Preempted { ballot: self.ballot });
        }
    }

    /// Notes that the leader of the ballot is alive.
    fn follow(&mut self, from: NodeId, out: &mut Out<Self>) {
        let leader = Some(from);
        if self.role != (Role::Follower { leader }) {
            self.role = Role::Follower { leader };
            self.report_leader(leader, out);
        }
        self.backoff.note_leader();
        self.set_scout_timer(out);
    }

    /// Learns that the slots up to `decided` are decided. What this node has accepted in the
    /// leader's ballot is what was decided; a command of a lower ballot may have been replaced.
    fn learn(&mut self, ballot: Ballot, decided: u64, out: &mut Out<Self>) {
        let takes_any = self.is_mutant(Mutant::DeliverOtherBallot);
        let is_known = |slot: &u64| {
            let pvalue = self.accepted.get(slot);
            pvalue.is_some_and(|pvalue| pvalue.ballot == ballot || takes_any)
        };
        let known = (self.decided + 1..=decided).take_while(is_known).last();
        self.deliver_up_to(known.unwrap_or(0), out);
    }

    /// Delivers the decided commands up to a slot (PMMC, Replica: `perform`).
    fn deliver_up_to(&mut self, last: u64, out: &mut Out<Self>) {
        for slot in self.decided + 1..=last {
            let command = self.accepted.get(&slot).and_then(|pvalue| pvalue.command.clone());
            out.indicate(Indication::Deliver { slot, command });
            self.decided = slot;
        }
    }

    /// Asks the leader for decided commands that this node does not have. They follow one after
    /// another: a node that has received some asks for the next ones.
    fn fetch_missing(&self, leader: NodeId, decided: u64, out: &mut Out<Self>) {
        if self.decided < decided {
            // Harmless to forget: the reply contains only what is decided.
            out.send(leader, Message::Fetch { ballot: self.ballot, after: self.decided });
        }
    }

    /// Continues after a slot without the commands before it. A leader needs no commanders for
    /// them.
    fn continue_after(&mut self, slot: u64) {
        self.base = self.base.max(slot);
        self.decided = self.decided.max(slot);
        self.accepted = self.accepted.split_off(&(self.base + 1));
        if let Role::Leader(leader) = &mut self.role {
            leader.commanders = leader.commanders.split_off(&(self.base + 1));
            let undecided = leader.commanders.keys().filter_map(|slot| self.accepted.get(slot));
            leader.weight = undecided.map(|pvalue| self.setup.weight(&pvalue.command)).sum();
        }
    }
}

// Equality and hash ignore the setup, which is the same in all states of a run, and `backoff`,
// which only lengthens waits.

impl<V: Value> PartialEq for MultiPaxos<V> {
    fn eq(&self, other: &Self) -> bool {
        (self.ballot, self.base, self.decided) == (other.ballot, other.base, other.decided)
            && self.role == other.role
            && self.accepted == other.accepted
            && self.archive == other.archive
    }
}

impl<V: Value> Eq for MultiPaxos<V> {}

impl<V: Value> Hash for MultiPaxos<V> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (self.ballot, self.base, self.decided, &self.role, &self.accepted).hash(state);
        self.archive.iter().for_each(|archive| archive.hash(state));
    }
}
