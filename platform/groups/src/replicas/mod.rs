//! [`Groups`], the replicas of one node. Each file below implements one part of its behaviour.

mod early_commit;
mod peers;
mod records;
mod stepping;
mod storage;
mod takeover;
mod ticks;
mod transfer;

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::sync::Arc;
use alloc::vec::Vec;

use model::order::{Order, Request};
use model::{NodeId, NodeSet, Out, Process};
use protocols_order::raft::{self, Members};
use replica::EffectBuffer;

use peers::Peer;
use stepping::Consensus;
pub use transfer::PartRequest;
use transfer::Transfers;

use crate::group::{self, Group, seat};
use crate::interface::{Entry, Event, Farewell, GroupId, Message, Origin, Record, Settings, Ticks};
use crate::limits::Limits;
use crate::machine::{Machine, Parent};

/// The replicas of one node.
///
/// Invariant: a group is in `groups` or in `left`, and never in both.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Groups<M: Machine> {
    me: NodeId,
    settings: Settings,
    limits: Limits,
    context: M::Context,
    groups: BTreeMap<GroupId, Group<M>>,
    left: BTreeMap<GroupId, Farewell>,
    peers: BTreeMap<NodeId, Peer>,
    /// The number of this start, and of the changes since then in the groups that this node leads.
    roster: (u32, u64),
    now: Ticks,
    /// The groups that need a flush.
    dirty: Vec<GroupId>,
    /// The groups whose election timer runs.
    watched: BTreeSet<GroupId>,
    /// The groups that this node leads and whose heartbeat timer runs.
    active: BTreeSet<GroupId>,
    /// The groups whose logs are longer than [`Settings::kept_bytes`].
    untrimmed: BTreeSet<GroupId>,
    last_trim: ticks::Trim,
    transfers: Transfers<M>,
    events: VecDeque<Event<M::Command, M::Output>>,
    effects: EffectBuffer<Consensus<M>>,
    size: u64,
    /// The bytes of all entries that it has applied, and of all states that it has taken.
    intake: u64,
    /// The part of that in entries.
    logged: u64,
    /// Whether it takes no more data.
    is_congested: bool,
    /// Whether it takes no data that can wait in files, its own or those of a sender.
    is_short_of_memory: bool,
    /// The groups whose replicas are damaged, and wait for the state of another one.
    repairs: BTreeSet<GroupId>,
}

impl<M: Machine> Groups<M> {
    /// Returns these groups with other limits than the served ones. Call it before recovery.
    #[must_use]
    pub fn with_limits(self, limits: Limits) -> Self {
        Groups { limits, ..self }
    }

    /// Creates the groups of the member with this number, before recovery.
    pub fn new(me: NodeId, settings: Settings, context: M::Context) -> Self {
        Groups {
            me,
            settings,
            limits: Limits::default(),
            context,
            groups: BTreeMap::new(),
            left: BTreeMap::new(),
            peers: BTreeMap::new(),
            roster: (0, 0),
            now: 0,
            dirty: Vec::new(),
            watched: BTreeSet::new(),
            active: BTreeSet::new(),
            untrimmed: BTreeSet::new(),
            last_trim: ticks::Trim::default(),
            transfers: Transfers::default(),
            events: VecDeque::new(),
            effects: EffectBuffer::default(),
            size: 0,
            intake: 0,
            logged: 0,
            is_congested: false,
            is_short_of_memory: false,
            repairs: BTreeSet::new(),
        }
    }

    /// Starts all groups. `boot` must be durable, and greater than at any earlier start.
    pub fn start<P: Parent<M>>(&mut self, boot: u32, out: &mut Out<P>) {
        self.roster = (boot, 0);
        self.transfers = Transfers::default();
        for id in Vec::from_iter(self.groups.keys().copied()) {
            self.untrimmed.insert(id);
            self.step(id, self.me, out, Process::start);
        }
    }

    /// Creates a group, unless this node has or had it. All its first members must create it alike.
    pub fn found<P: Parent<M>>(
        &mut self,
        id: GroupId,
        members: &[NodeId],
        machine: M,
        out: &mut Out<P>,
    ) {
        if self.groups.contains_key(&id) || self.left.contains_key(&id) {
            return;
        }
        // The records of the first state would come between the parts of a transfer.
        self.transfers.incoming.remove(&id);
        let origin = Origin { holders: members.to_vec(), parent: None };
        let base = group::first_base(Members::voting(seats(members)));
        let limit = self.settings.part_bytes;
        for record in records::of_state(id, machine.clone(), base, origin.clone(), limit) {
            out.save(record.into());
        }
        self.insert(id, machine, base, origin);
        self.step(id, self.me, out, Process::start);
        if members.first() == Some(&self.me) {
            self.campaign(id, out);
        }
    }

    /// Deletes this node's replica of a group. That is always safe, but the group has one replica
    /// less until a leader sends its state again.
    pub fn leave<P: Parent<M>>(&mut self, id: GroupId, out: &mut Out<P>) {
        let Some(group) = self.groups.get(&id) else { return };
        let record = Record::Left(id, group.farewell());
        if group.is_serving {
            self.events.push_back(Event::Deposed(id));
        }
        self.roster.1 += 1;
        out.save(record.clone().into());
        self.recover(record);
    }

    /// Returns this node's replica of a group.
    pub fn get(&self, id: GroupId) -> Option<&Group<M>> {
        self.groups.get(&id)
    }

    /// Returns this node's replicas from a number on, in ascending order.
    pub fn from(&self, first: GroupId) -> impl Iterator<Item = (GroupId, &Group<M>)> {
        self.groups.range(first..).map(|(id, group)| (*id, group))
    }

    /// Returns the number of this node's replicas.
    pub fn count(&self) -> usize {
        self.groups.len()
    }

    /// Returns the sum of their sizes.
    pub fn size(&self) -> u64 {
        self.size
    }

    /// Returns whether this node has a part of some state, and not all of it.
    pub fn is_receiving(&self) -> bool {
        !self.transfers.incoming.is_empty()
    }

    /// Returns the number of ticks since the start.
    pub fn now(&self) -> Ticks {
        self.now
    }

    /// Returns the next thing that has happened in a group.
    pub fn take_event(&mut self) -> Option<Event<M::Command, M::Output>> {
        self.events.pop_front()
    }

    /// Appends a command to the log of a group that this node leads. The command is then either
    /// applied, or [`Event::Deposed`] follows.
    ///
    /// # Errors
    /// Returns the command if this node does not lead, or hands its role over.
    pub fn propose(&mut self, id: GroupId, command: M::Command) -> Result<(), M::Command> {
        let command = Arc::new(command);
        match self.request(id, Request::Propose(Entry::Machine(command.clone()))) {
            true => Ok(()),
            false => Err(Arc::unwrap_or_clone(command)),
        }
    }

    /// Begins to change the voters of a group that this node leads. A new voter first catches up.
    /// The caller repeats this until [`Group::voters`] shows the change.
    pub fn change(&mut self, id: GroupId, voters: &[NodeId]) {
        let Some(group) = self.groups.get(&id) else { return };
        let wanted = seats(voters);
        match voters.iter().find(|voter| !group.is_seated(**voter)) {
            _ if wanted.len() < voters.len() => {}
            Some(voter) if group.named_seats().contains(seat(*voter)) => {}
            Some(voter) => _ = self.request(id, Request::Propose(Entry::Admit(*voter))),
            None => {
                _ = self.request(id, Request::Change { voters: wanted, learners: NodeSet::EMPTY });
            }
        }
    }

    /// Hands the leadership of a group to another voter. Until that succeeds, and for at most an
    /// election timeout, the group takes no commands.
    pub fn transfer(&mut self, id: GroupId, successor: NodeId) {
        self.request(id, Request::Transfer(seat(successor)));
        self.activate(id, self.settings.election + 2);
    }

    /// Handles a message of a peer, or of this node itself.
    pub fn message<P: Parent<M>>(
        &mut self,
        from: NodeId,
        message: Message<M::Command, M::Part>,
        out: &mut Out<P>,
    ) {
        self.note_contact(from);
        match message {
            Message::Raft(id, message) if self.holds_back(id, &message) => {}
            Message::Raft(id, message) => self.receive(from, id, message, out),
            Message::Beat(beat) => self.receive_beat(from, beat, out),
            Message::Missing(id) => self.offer_state(id, from, false),
            Message::Part(part) => self.receive_part(from, *part, out),
            Message::Stored { group, slot, parts } => {
                self.continue_transfer(group, from, slot, parts, out);
            }
            // Harmless to forget: it only opens the sender's window.
            Message::Probe(bytes) => out.send(from, Message::Echo(bytes).into()),
            Message::Echo(bytes) => _ = self.peers.get_mut(&from).map(|peer| peer.echo(bytes)),
        }
    }

    /// Passes a request to Raft, and returns whether its log has grown.
    fn request(&mut self, id: GroupId, request: Request<Entry<M::Command>>) -> bool {
        let Some(group) = self.groups.get_mut(&id) else { return false };
        let before = group.raft.last_slot();
        // These requests have effects only at the next flush.
        group.raft.request(request, &mut self.effects.0);
        let has_grown = group.raft.last_slot() > before;
        self.activate(id, ticks::QUIET_TICKS);
        has_grown
    }

    /// Starts an election without waiting for a timeout.
    fn campaign<P: Parent<M>>(&mut self, id: GroupId, out: &mut Out<P>) {
        let me = self.me;
        self.step(id, me, out, |raft, out| {
            raft.message(seat(me), raft::Message::TimeoutNow { term: raft.term() }, out);
        });
        // The others may not have the group yet, so it soon tries again.
        if let Some(group) = self.groups.get_mut(&id) {
            group.election = self.now + ticks::QUIET_TICKS + 1;
        }
    }
}

fn seats(members: &[NodeId]) -> NodeSet {
    members.iter().copied().map(seat).collect()
}
