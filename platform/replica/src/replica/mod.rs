//! State machine replication over any total order (Schneider, "Implementing Fault-Tolerant Services
//! Using the State Machine Approach", 1990). A replica is itself a `Process`, so the simulator runs
//! the same store that the server serves.
//!
//! Every node accepts requests. A node forwards an update to the leader, which proposes it; every
//! node applies it, and the node that received the request replies to its client when it applies
//! the command itself. For a read, the node asks the order which slot the state must have reached,
//! waits until it has applied that slot, and replies from its own state.
//!
//! **Exactly once.** A forwarded command can be lost, so its node sends it again, and it can then
//! appear in the order twice. Each command therefore carries its origin: the node, the node's
//! incarnation (its number of starts) and a sequence number. A replica applies the commands of a
//! node only in ascending order of incarnation and number, so it skips the second copy. It also
//! skips a command if one with a higher number from the same node came first. The node of origin
//! then knows that the skipped command had no effect, and sends it again with a new number. The
//! incarnation number is durable before the first command of that incarnation leaves the node.
//!
//! The order discards commands that all but the slowest nodes have applied. A node that needs one
//! of them receives the state itself; see `transfer.rs`.
//!
//! The system model is that of the order. A request that a client repeats at another node is a new
//! command for the replica. The machine can recognise it: see [`crate::etcd::Command::Once`].

mod execution;
mod interface;
mod introduction;
mod protocol;
mod repair;
mod rules;
mod succession;
mod transfer;
mod trials;

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::mem;
use core::time::Duration;

use model::order::{self, Order};
use model::{Moment, NodeId, NodeSet, Out, Process};

pub use execution::{COMMANDS_AT_ONCE, ITEMS_AT_ONCE, Work};
pub use transfer::{Checkpoint, ReplicaMutant, StatePart};

pub use interface::{Command, Indication, Message, Operation, Origin, Record, Request, Timer};
pub use introduction::Introductions;

use crate::Machine;
use execution::{Due, Execution, State};
use introduction::Introducing;
use transfer::{IncomingState, OfferedState};

/// The interval at which unanswered requests are sent again. It is longer than an election, because
/// a new leader triggers a retry anyway: this timer covers messages lost under a stable leader.
pub const RETRY_INTERVAL: Duration = Duration::from_secs(2);

/// The maximum number of read batches in one incarnation. The number of a batch must never be
/// reused, so the incarnation forms its high bits. At a million batches a second, 2^40 last 12
/// days, and one batch holds all reads that are waiting.
const BATCHES_PER_INCARNATION: u64 = 1 << 40;

/// The maximum number of read batches without a response from the order. Further reads wait for a
/// later batch, so that an unreachable leader costs a bounded number of messages.
pub const MAX_OPEN_BATCHES: usize = 64;

/// The weight at which a message of forwarded commands is full, as for an Append of Raft. The
/// command that reaches the limit is still included.
pub const FORWARD_WEIGHT: usize = 1 << 20;

/// The limits of a replica. All nodes have the same.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Limits {
    /// The interval at which unanswered requests are sent again; see [`RETRY_INTERVAL`].
    pub retry_interval: Duration,
    /// The maximum number of read batches without a response; see [`MAX_OPEN_BATCHES`].
    pub max_open_batches: usize,
    /// The weight at which a message of forwarded commands is full; see [`FORWARD_WEIGHT`].
    pub forward_weight: usize,
    /// The weight of the applied commands that are kept; see [`KEPT_WEIGHT`].
    pub kept_weight: usize,
    /// The number of commands that are executed at once; see [`COMMANDS_AT_ONCE`].
    pub commands_at_once: usize,
    /// The number of items that a batch of reads visits at once; see [`ITEMS_AT_ONCE`].
    pub items_at_once: usize,
}

impl Default for Limits {
    fn default() -> Limits {
        Limits {
            retry_interval: RETRY_INTERVAL,
            max_open_batches: MAX_OPEN_BATCHES,
            forward_weight: FORWARD_WEIGHT,
            kept_weight: KEPT_WEIGHT,
            commands_at_once: COMMANDS_AT_ONCE,
            items_at_once: ITEMS_AT_ONCE,
        }
    }
}

/// The total weight of the applied commands that a replica keeps for nodes that lag behind; it may
/// keep up to twice as much. A node that lacks more receives the state instead. 4 MiB are 14,000
/// puts of 256 bytes, and freeing them at once takes about a millisecond.
pub const KEPT_WEIGHT: usize = 4 << 20;

/// A state machine and the order that feeds it, at one node.
///
/// Invariants: `updates` holds no number that was answered, and numbers in `unsent` that are
/// missing from `updates` are skipped; no command leaves the node before `is_incarnation_durable`.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Replica<O: Order, M: Machine> {
    me: NodeId,
    limits: Limits,
    order: O,
    state: State<M>,
    execution: Execution<M>,
    due: Due,
    /// The slot up to which the order may discard commands, and the weight applied since then.
    kept_from: u64,
    kept_weight: usize,
    /// The state that other nodes fetch.
    offered: Option<OfferedState<O::Base, M>>,
    /// The state that this node is receiving.
    incoming: Option<IncomingState<M>>,
    introductions: Introductions,
    introducing: Introducing,
    /// The number of starts of this node, and whether it is durable.
    incarnation: u64,
    is_incarnation_durable: bool,
    term: u64,
    leader: Option<NodeId>,
    /// The moment at which this node has begun to lead, and the time of the log at that moment.
    leads_since: (Moment, u64),
    /// The last known leader and its term. It has received the pending requests, or the retry timer
    /// sends them again.
    last_leader: Option<(u64, NodeId)>,
    /// The last number given to an update.
    last_number: u64,
    /// The updates of this node's clients that are not yet applied, by number.
    updates: BTreeMap<u64, Update<M::Command>>,
    /// The highest number of an update that was dropped because its client no longer waits, and the
    /// lowest id that a client may still wait for. Only invariants read them.
    last_forgotten: u64,
    first_awaited: u64,
    /// The numbers of the updates to send to the leader.
    unsent: Vec<u64>,
    /// The reads that wait for the next batch.
    unsent_reads: Vec<(u64, M::Query)>,
    /// The read batches without a response from the order, by number.
    batches: BTreeMap<u64, Batch<M::Query>>,
    /// The last number given to a batch in this incarnation.
    last_batch: u64,
    /// The reads that wait until the machine has applied a slot, by slot.
    reads_by_slot: BTreeMap<u64, Vec<(u64, M::Query)>>,
    /// Whether the machine reflects the log that this node had when it started. Before that, a
    /// local read would see an old state or none at all.
    has_state: bool,
    /// The local reads that wait for that.
    early_reads: Vec<(u64, M::Query)>,
    is_retry_set: bool,
    mutant: ReplicaMutant,
}

/// An update that is not yet applied.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Update<C> {
    id: u64,
    body: C,
    /// Whether the update was already pending when the retry timer last fired.
    is_old: bool,
}

/// Reads that share one request to the order.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Batch<Q> {
    reads: Vec<(u64, Q)>,
    /// Whether the batch was already pending when the retry timer last fired.
    is_old: bool,
}

impl<M: Machine, O: Order<Command = Command<M::Command>>> Replica<O, M> {
    /// Creates a replica with the usual limits. Neither it nor `order` may have recovered or
    /// started. `founders` are the first nodes of the cluster, or none if this node joined later.
    pub fn new(me: NodeId, founders: NodeSet, order: O) -> Self {
        Replica::with_limits(me, founders, order, M::default(), Limits::default())
    }

    /// Creates a replica with these limits and this empty machine.
    pub fn with_limits(
        me: NodeId,
        founders: NodeSet,
        order: O,
        machine: M,
        limits: Limits,
    ) -> Self {
        Replica {
            me,
            limits,
            order,
            state: State::new(machine),
            execution: Execution::new(),
            due: Due::default(),
            kept_from: 0,
            kept_weight: 0,
            offered: None,
            incoming: None,
            introductions: Introductions::default(),
            introducing: Introducing::new(founders),
            incarnation: 0,
            is_incarnation_durable: false,
            term: 0,
            leader: None,
            leads_since: (Moment::ZERO, 0),
            last_leader: None,
            last_number: 0,
            updates: BTreeMap::new(),
            last_forgotten: 0,
            first_awaited: 0,
            unsent: Vec::new(),
            unsent_reads: Vec::new(),
            batches: BTreeMap::new(),
            last_batch: 0,
            reads_by_slot: BTreeMap::new(),
            has_state: false,
            early_reads: Vec::new(),
            is_retry_set: false,
            mutant: ReplicaMutant::None,
        }
    }

    /// Returns the node of this replica.
    pub fn id(&self) -> NodeId {
        self.me
    }

    /// Returns the order.
    pub fn order(&self) -> &O {
        &self.order
    }

    /// Returns the state machine.
    pub fn machine(&self) -> &M {
        &self.state.machine
    }

    /// Returns the last slot that the machine has applied.
    pub fn applied(&self) -> u64 {
        self.state.slot
    }

    /// Returns the term, and its leader if this node knows it.
    pub fn leader(&self) -> (u64, Option<NodeId>) {
        (self.term, self.leader)
    }

    /// Returns the number of requests of this node's clients that wait for the order.
    pub fn requests_in_flight(&self) -> usize {
        self.updates.len() + self.batches.values().map(|batch| batch.reads.len()).sum::<usize>()
    }

    /// Runs a handler of the order and processes its indications.
    fn with_order(&mut self, out: &mut Out<Self>, run: impl FnOnce(&mut O, &mut Out<O>)) {
        let lift = (Message::Order, Timer::Order, Record::Order);
        for indication in out.run_child(lift, |child| run(&mut self.order, child)) {
            match indication {
                order::Indication::Deliver { slot, mut command } => {
                    if self.mutant == ReplicaMutant::OnlyLeaderExecutes {
                        command.take_if(|_| self.leader != Some(self.me));
                    }
                    self.deliver(slot, command);
                }
                order::Indication::Leader { term, leader } => self.set_leader(term, leader, out),
                order::Indication::Readable { read, slot } => self.permit_reads(read, slot, out),
                order::Indication::Members { .. } => {}
                order::Indication::NeedsState(node) => self.offer_state(node, out),
            }
        }
    }

    fn execute(
        &mut self,
        id: u64,
        operation: Operation<M::Command, M::Query>,
        out: &mut Out<Self>,
    ) {
        match operation {
            Operation::LocalRead(query) if !self.serves_local_reads() => {
                self.early_reads.push((id, query))
            }
            Operation::LocalRead(query) => {
                return self.reply_to_reads(Vec::from([(id, query)]), out);
            }
            Operation::Read(query) => self.unsent_reads.push((id, query)),
            Operation::Update(body) => self.enqueue(id, body),
        }
        self.set_retry_timer(out);
    }

    /// Sets the timer for retries, unless it is set already.
    fn set_retry_timer(&mut self, out: &mut Out<Self>) {
        if !self.is_retry_set {
            self.is_retry_set = true;
            out.set(Timer::Retry, self.limits.retry_interval..self.limits.retry_interval);
        }
    }

    fn enqueue(&mut self, id: u64, body: M::Command) {
        self.last_number += 1;
        self.updates.insert(self.last_number, Update { id, body, is_old: false });
        self.unsent.push(self.last_number);
    }

    /// Queues the command at the next slot. It is executed in order, at the pace of the machine.
    fn deliver(&mut self, slot: u64, command: Option<Command<M::Command>>) {
        assert!(slot == self.delivered() + 1, "The order delivers slots without a gap.");
        self.execution.commands.push_back(command);
        self.drop_late_state();
    }

    /// Records the term and its leader. A new leader may not have received the requests to an
    /// earlier one, so all pending requests are sent again. A leader that was only silent for a
    /// while does not get them twice: it is probably busy, and would become busier.
    fn set_leader(&mut self, term: u64, leader: Option<NodeId>, out: &mut Out<Self>) {
        (self.term, self.leader) = (term, leader);
        out.indicate(Indication::Leader { term, leader });
        if leader == Some(self.me) {
            self.leads_since = (out.now(), self.latest_time());
        }
        let known = leader.map(|leader| (term, leader));
        if known.is_some() && known != self.last_leader {
            self.last_leader = known;
            self.unsent = self.updates.keys().copied().collect();
            for (_, batch) in mem::take(&mut self.batches) {
                self.unsent_reads.extend(batch.reads);
            }
        }
    }

    /// Replies to a batch of reads as soon as the machine has applied `slot`.
    fn permit_reads(&mut self, batch: u64, slot: u64, out: &mut Out<Self>) {
        let Some(Batch { reads, .. }) = self.batches.remove(&batch) else {
            return; // The reads were sent again in a later batch.
        };
        self.reads_by_slot.entry(slot).or_default().extend(reads);
        self.serve_waiting_reads(out);
    }

    /// Returns the time of the last command that this node knows.
    fn latest_time(&self) -> u64 {
        let queued = self.execution.commands.iter().flatten().map(|command| command.time);
        queued.fold(self.state.time, u64::max)
    }

    /// Returns the time for a new command. It advances only while a leader exists, so that nothing
    /// expires early because of an election.
    fn time(&self, now: Moment) -> u64 {
        let (since, time) = self.leads_since;
        time + now.0.saturating_sub(since.0) / 1_000_000
    }

    /// Forwards the unsent updates to the leader, or proposes them if this node leads.
    fn send_updates(&mut self, leader: NodeId, out: &mut Out<Self>) {
        if leader == self.me {
            return self.propose_updates(out);
        }
        let unsent = mem::take(&mut self.unsent);
        let commands = unsent.into_iter().filter_map(|number| self.command(number)).collect();
        for commands in split_by_weight::<M>(commands, self.limits.forward_weight) {
            // A crash that makes this node forget the command is harmless: the command is applied
            // at most once, and its client is gone.
            out.send(leader, Message::Forward(commands));
        }
    }

    /// Proposes the unsent updates. If the order ignores one because its log is full, that update
    /// and all after it stay unsent until a later flush.
    fn propose_updates(&mut self, out: &mut Out<Self>) {
        let mut unsent = mem::take(&mut self.unsent);
        let is_sent = |&number: &u64| {
            let command = self.command(number);
            command.is_none_or(|command| self.propose(command, out))
        };
        let sent = unsent.iter().map(is_sent).take_while(|is_sent| *is_sent).count();
        unsent.drain(..sent);
        unsent.append(&mut self.unsent);
        self.unsent = unsent;
    }

    /// Returns the command of a pending update.
    fn command(&self, number: u64) -> Option<Command<M::Command>> {
        let body = self.updates.get(&number)?.body.clone();
        let origin = Origin { node: self.me, incarnation: self.incarnation, number };
        Some(Command { origin, time: 0, body })
    }

    /// Proposes a command, and returns whether it is in the log now.
    fn propose(&mut self, command: Command<M::Command>, out: &mut Out<Self>) -> bool {
        let before = self.order.last_slot();
        let request = order::Request::Propose(Command { time: self.time(out.now()), ..command });
        self.with_order(out, |order, out| order.request(request, out));
        self.order.last_slot() > before
    }

    /// Sends all unsent reads to the order as one batch.
    fn send_reads(&mut self, out: &mut Out<Self>) {
        if self.unsent_reads.is_empty() || self.batches.len() >= self.limits.max_open_batches {
            return;
        }
        self.last_batch += 1;
        let number = self.incarnation.wrapping_mul(BATCHES_PER_INCARNATION) + self.last_batch;
        let reads = mem::take(&mut self.unsent_reads);
        self.batches.insert(number, Batch { reads, is_old: false });
        self.with_order(out, |order, out| order.request(order::Request::Read(number), out));
    }

    /// Sends the requests again that were already pending when the timer last fired. A leader does
    /// not repeat its own proposals: they stay in its log as long as it leads.
    fn retry(&mut self, out: &mut Out<Self>) {
        let is_leader = self.leader == Some(self.me);
        for (&number, update) in &mut self.updates {
            // An update that is sent again counts as new. Otherwise an order that is merely slow
            // would get more work each time the timer fires.
            if update.is_old && !is_leader {
                self.unsent.push(number);
            }
            update.is_old = !update.is_old;
        }
        self.unsent.sort_unstable();
        self.unsent.dedup();
        let old: Vec<u64> =
            self.batches.iter().filter(|(_, batch)| batch.is_old).map(|(&n, _)| n).collect();
        for number in old {
            if let Some(batch) = self.batches.remove(&number) {
                self.unsent_reads.extend(batch.reads);
            }
        }
        self.batches.values_mut().for_each(|batch| batch.is_old = true);
        self.drop_unused_state();
        self.is_retry_set = false;
        if self.has_pending_requests() || self.offered.is_some() {
            self.set_retry_timer(out);
        }
    }

    fn has_pending_requests(&self) -> bool {
        !(self.updates.is_empty() && self.batches.is_empty() && self.unsent_reads.is_empty())
    }

    fn forget(&mut self, before: u64) {
        self.first_awaited = before;
        let dropped = self.updates.extract_if(.., |_, update| update.id < before);
        self.last_forgotten = dropped.map(|(number, _)| number).fold(self.last_forgotten, u64::max);
        self.unsent.retain(|number| self.updates.contains_key(number));
        self.unsent_reads.retain(|(id, _)| *id >= before);
        self.early_reads.retain(|(id, _)| *id >= before);
        self.execution.reads.retain(|(id, _)| *id >= before);
        for batch in self.batches.values_mut() {
            batch.reads.retain(|(id, _)| *id >= before);
        }
        for reads in self.reads_by_slot.values_mut() {
            reads.retain(|(id, _)| *id >= before);
        }
    }
}

/// Splits a list of commands into messages that weigh little more than `limit`.
fn split_by_weight<M: Machine>(
    commands: Vec<Command<M::Command>>,
    limit: usize,
) -> Vec<Vec<Command<M::Command>>> {
    let mut messages: Vec<Vec<_>> = Vec::new();
    let mut weight = limit;
    for command in commands {
        if weight >= limit {
            messages.push(Vec::new());
            weight = 0;
        }
        weight += M::weight(&command.body);
        messages.last_mut().expect("The first command starts a message.").push(command);
    }
    messages
}

impl<M, O> Process for Replica<O, M>
where
    M: Machine,
    O: Order<Command = Command<M::Command>>,
{
    type Request = Request<M::Command, M::Query>;
    type Indication = Indication<M::Reply>;
    type Message = Message<O::Message, M::Command, O::Base, M::Part>;
    type Timer = Timer<O::Timer>;
    type Record = Record<O::Record, O::Base, M::Part>;

    fn recover(&mut self, record: Self::Record) {
        match record {
            Record::Order(record) => {
                self.order.recover(record);
                self.replay();
            }
            Record::Incarnation(incarnation) => self.incarnation = incarnation,
            Record::Introductions(introductions) => self.introductions = introductions,
            Record::State(part) => self.add_part(part),
        }
    }

    fn records(&self) -> Vec<Self::Record> {
        self.checkpoint().records().collect()
    }

    fn summary(&self) -> Vec<Self::Record> {
        self.repair_records()
    }

    fn check_disk(&self, disk: &Self) -> Result<(), String> {
        if disk.incarnation != self.incarnation {
            let (disk, node) = (disk.incarnation, self.incarnation);
            return Err(format!("incarnation {disk} instead of {node}"));
        }
        if disk.introductions != self.introductions {
            return Err(format!("{} instead of {}", disk.introductions, self.introductions));
        }
        self.order.check_disk(&disk.order)
    }

    fn start(&mut self, out: &mut Out<Self>) {
        self.incarnation += 1;
        out.save(Record::Incarnation(self.incarnation));
        // The message arrives once the record is durable, and no command leaves the node before.
        // Otherwise the next incarnation after a crash could get the same number, and its commands
        // would count as duplicates.
        out.send_durable(self.me, Message::IncarnationDurable);
        self.introduce(out);
    }

    fn request(&mut self, request: Self::Request, out: &mut Out<Self>) {
        match request {
            Request::Execute { id, operation } => self.execute(id, operation, out),
            Request::Change { voters, learners } => {
                let change = order::Request::Change { voters, learners };
                self.with_order(out, |order, out| order.request(change, out));
            }
            Request::Transfer(node) => {
                let transfer = order::Request::Transfer(node);
                self.with_order(out, |order, out| order.request(transfer, out));
            }
            Request::Forget { before } => self.forget(before),
        }
    }

    fn message(&mut self, from: NodeId, message: Self::Message, out: &mut Out<Self>) {
        match message {
            Message::Introduce { identity } => self.meet(from, identity, out),
            Message::KnownAs { identity } => self.note_meeting(from, identity, out),
            Message::IncarnationDurable if from == self.me => self.is_incarnation_durable = true,
            // The sender takes part already, so it repeats what is important.
            _ if !self.is_introduced() => {}
            Message::Order(message) => {
                self.with_order(out, |order, out| order.message(from, message, out));
            }
            // The node that forwarded a command sends it again if it is ignored.
            Message::Forward(commands) => commands.into_iter().for_each(|command| {
                self.propose(command, out);
            }),
            Message::OfferState { slot } => self.handle_offer(from, slot, out),
            Message::FetchState { slot, from: place } => self.send_part(from, slot, place, out),
            Message::State(part) => self.handle_part(from, part, out),
            Message::IncarnationDurable => {}
        }
    }

    fn timer(&mut self, timer: Self::Timer, out: &mut Out<Self>) {
        match timer {
            Timer::Order(timer) => self.with_order(out, |order, out| order.timer(timer, out)),
            Timer::Retry => self.retry(out),
            Timer::Execute => self.resume_execution(out),
            Timer::Due => self.due.timer = None, // The next flush proposes the command.
            Timer::Introduce => self.send_introductions(out),
        }
    }

    fn flush(&mut self, out: &mut Out<Self>) {
        if let Some(leader) = self.leader.filter(|_| self.is_incarnation_durable) {
            self.send_updates(leader, out);
            self.send_reads(out);
        }
        self.with_order(out, |order, out| order.flush(out));
        self.execute_some(out);
        if !self.early_reads.is_empty() && self.serves_local_reads() {
            let reads = mem::take(&mut self.early_reads);
            self.reply_to_reads(reads, out);
            self.execute_some(out); // Long reads need the timer.
        }
        self.propose_due(out);
    }

    fn sends_early(&self, to: NodeId, message: &Self::Message) -> bool {
        matches!(message, Message::Order(message) if self.order.sends_early(to, message))
    }
}
