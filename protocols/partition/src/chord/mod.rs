//! Chord (Stoica, Morris, Karger, Kaashoek and Balakrishnan, "Chord: A Scalable Peer-to-peer Lookup
//! Service for Internet Applications", 2001; cited as `SMKKB`).
//!
//! Nodes and keys have places on a ring, as in [consistent hashing](super::placement), and a key
//! belongs to its *successor*, the first node at or after it. But no node knows all others. Each
//! knows the next few, and its *fingers*: the successors of the places that are 1, 2, 4, 8, … after
//! its own. A lookup goes to the last finger before the key, which at least halves the distance. So
//! a lookup takes O(log n) hops. The average is half of log₂ n: written in binary, the distance has
//! a 1 in half of its places, and each 1 takes a hop.
//!
//! Fingers make lookups fast, successors make them right. A stale finger only costs time, so it is
//! the successors that need care when nodes come and go:
//!
//! - A node that *joins* asks for the successor of its own place. The successor hands over the keys
//!   between its predecessor and the new node, in one step, and no longer answers for them.
//! - A node that *leaves* hands its keys to its successor in the same way.
//! - *Stabilization*: each node asks its successor for its predecessor. If a new node is in
//!   between, that is the successor from now on.
//!
//! Why lookups are right while nodes join and leave: only the responsible node itself answers, and
//! responsibility passes from one node to another in a message. While it is in flight, nobody
//! answers. A node that gets a lookup for keys that it has handed over passes it on, one step back
//! on the ring.
//!
//! After a crash, lookups are right again as soon as the ring is repaired. A node that does not
//! hear from its successor takes the next one of its list, and that one accepts it as predecessor.
//! Lookups that got lost are repeated, from successor to successor, because fingers may still point
//! to the crashed node.
//!
//! Cost: about ½ log₂ n messages per lookup, and the answer. Each node sends two messages per
//! period to stabilize, and looks one finger up.
//!
//! Model: synchronous, perfect FIFO links; crash-stop of fewer nodes than a successor list has
//! entries. The ring of the original paper can break if the wrong nodes fail together. As Zave
//! showed ("Reasoning about Identifier Spaces: How to Make Chord Correct", 2017), a base of
//! permanent members prevents that. Here the first few nodes never leave. Plain `send` is enough
//! for every message: no node restarts. No quorum.
//!
//! Left out: the values of keys, and copies of them on the next nodes, which are to survive
//! crashes.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::fmt::{self, Display};
use core::time::Duration;

pub use message::{Indication, Message, Purpose, Request, Route};
use model::{Never, NodeId, Out, Process, named};
pub use ring::Ring;
use serde::{Deserialize, Serialize};

mod checks;
#[cfg(feature = "lab")]
pub(crate) mod exhibit;
mod message;
mod ring;
mod rules;

/// The settings of all nodes.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Settings {
    /// The places of all nodes.
    pub ring: Ring,
    /// The number of nodes that are members from the beginning, and never leave.
    pub base: usize,
    /// r, the length of a successor list.
    pub successors: usize,
    /// The time from one stabilization to the next: longer than a round trip.
    pub period: Duration,
}

/// The timer of a node: it is time to stabilize.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Stabilization;

/// Whether a node is on the ring.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
enum Membership {
    Outside,
    Joining,
    Member,
}

/// A node of the ring.
///
/// Invariant: a member is responsible for the keys after `predecessor` up to its own place, and no
/// other member is.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Chord {
    me: NodeId,
    mutant: Option<Mutant>,
    settings: Settings,
    has_started: bool,
    membership: Membership,
    predecessor: NodeId,
    /// The number of stabilizations since the predecessor was heard from.
    silence: u32,
    /// The next nodes on the ring. One that has left keeps them, and passes messages on.
    successors: Vec<NodeId>,
    /// Whether the successor has not answered yet.
    is_waiting: bool,
    fingers: Vec<NodeId>,
    /// The finger that is updated next.
    next_finger: u32,
    /// The messages that wait until this node has joined.
    early: Vec<(NodeId, Message)>,
    /// The lookups of clients that have no answer yet: the key and the number of periods.
    lookups: BTreeMap<u64, (u64, u32)>,
    /// The number of the last lookup.
    number: u64,
}

/// The number of periods after which a lookup is repeated. A predecessor that was silent for twice
/// as many has crashed: one that has just become the predecessor needs a few to notice.
const PATIENCE: u32 = 3;

impl Process for Chord {
    type Request = Request;
    type Indication = Indication;
    type Message = Message;
    type Timer = Stabilization;
    type Record = Never;

    fn start(&mut self, out: &mut Out<Self>) {
        self.has_started = true;
        out.set(Stabilization, self.settings.period..self.settings.period);
    }

    fn request(&mut self, request: Request, out: &mut Out<Self>) {
        match request {
            Request::Lookup(key) => {
                self.number += 1;
                self.lookups.insert(self.number, (key, 0));
                self.find(key, Purpose::Client(self.number), Route::Fast, out);
            }
            Request::Join if self.membership == Membership::Outside => {
                self.membership = Membership::Joining;
                self.ask_to_join(0, out);
            }
            Request::Leave if self.can_leave() => {
                let (node, predecessor) = (self.me, self.predecessor);
                self.membership = Membership::Outside;
                out.send(self.successor(), Message::Leaving { node, predecessor });
                out.indicate(Indication::Left);
            }
            Request::Join | Request::Leave => {}
        }
    }

    fn message(&mut self, from: NodeId, message: Message, out: &mut Out<Self>) {
        match message {
            Message::Found { key, purpose, hops } => self.found(from, key, purpose, hops, out),
            Message::Welcome { predecessor, successors } => {
                self.enter(from, predecessor, successors, out);
            }
            // The old successor of this node has not heard yet that the node has left.
            Message::Find { purpose: Purpose::Join, asker, .. }
                if self.membership == Membership::Joining && asker == self.me =>
            {
                self.ask_to_join(0, out);
            }
            message if self.must_wait(&message) => self.early.push((from, message)),
            Message::Find { key, asker, purpose, hops, route } => {
                self.route(key, (asker, purpose), (hops, route), out);
            }
            Message::Leaving { node, predecessor } => self.take_over(node, predecessor, out),
            Message::Stabilize => self.stabilized(from, out),
            Message::Neighbours { predecessor, successors } => {
                self.update_successors(from, predecessor, successors);
            }
        }
    }

    fn timer(&mut self, Stabilization: Stabilization, out: &mut Out<Self>) {
        out.set(Stabilization, self.settings.period..self.settings.period);
        self.repeat_lookups(out);
        match self.membership {
            Membership::Outside => {}
            Membership::Joining => {
                self.silence += 1;
                if self.silence.is_multiple_of(PATIENCE) {
                    self.ask_to_join(self.silence / PATIENCE, out);
                }
            }
            Membership::Member => self.stabilize(out),
        }
    }
}

impl Chord {
    /// Returns node `me`. The base is on the ring, with the right successors and fingers.
    pub fn new(me: NodeId, settings: Settings, mutant: Option<Mutant>) -> Chord {
        let ring = &settings.ring;
        let mut members: Vec<NodeId> = NodeId::first(settings.base).collect();
        members.sort_by_cached_key(|&node| ring.place(node));
        let successor_of = |place: u64| {
            let index = members.partition_point(|&node| ring.place(node) < place);
            index % members.len()
        };
        let own = ring.place(me);
        let is_member = me.index() < settings.base;
        let index = successor_of(own);
        let others = settings.successors.min(members.len() - 1);
        let after = (1..=others).map(|step| members[(index + step) % members.len()]);
        let finger = |bit| members[successor_of(own.wrapping_add(1_u64 << bit) & ring.mask())];
        Chord {
            me,
            mutant,
            has_started: false,
            membership: if is_member { Membership::Member } else { Membership::Outside },
            predecessor: members[(index + members.len() - 1) % members.len()],
            silence: 0,
            successors: if is_member { after.collect() } else { Vec::new() },
            is_waiting: false,
            fingers: if is_member { (0..ring.bits).map(finger).collect() } else { Vec::new() },
            next_finger: 0,
            early: Vec::new(),
            lookups: BTreeMap::new(),
            number: 0,
            settings,
        }
    }

    fn place(&self, node: NodeId) -> u64 {
        self.settings.ring.place(node)
    }

    /// Returns the next node on the ring, or this one if it knows no other.
    fn successor(&self) -> NodeId {
        self.successors.first().copied().unwrap_or(self.me)
    }

    /// Returns whether this node is responsible for a key.
    fn has(&self, key: u64) -> bool {
        self.membership == Membership::Member
            && self.settings.ring.is_between(key, self.place(self.predecessor), self.place(self.me))
    }

    /// Returns whether a message waits until this node has joined. A node that joins again keeps
    /// only lookups, because its old neighbours still rely on it. Without an answer they would take
    /// it for crashed, and keys that waited here could be replaced by a timeout meanwhile.
    fn must_wait(&self, message: &Message) -> bool {
        self.membership == Membership::Joining
            && (self.successors.is_empty() || matches!(message, Message::Find { .. }))
    }

    fn can_leave(&self) -> bool {
        self.membership == Membership::Member && self.me.index() >= self.settings.base
    }

    /// Begins to look for the successor of a key. A node that has never been on the ring asks a
    /// member of the base; each attempt asks the next one, because some may have crashed.
    fn find(&mut self, key: u64, purpose: Purpose, route: Route, out: &mut Out<Self>) {
        if self.membership == Membership::Member {
            return self.route(key, (self.me, purpose), (0, route), out);
        }
        let turn = match purpose {
            Purpose::Client(number) => {
                let periods = self.lookups.get(&number).map_or(0, |(_, periods)| *periods);
                number + u64::from(periods / PATIENCE)
            }
            Purpose::Finger(turn) => turn.into(),
            Purpose::Join => 0,
        };
        let contact = NodeId((turn % self.settings.base as u64) as u16);
        let asker = self.me;
        out.send(contact, Message::Find { key, asker, purpose, hops: 1, route });
    }

    fn ask_to_join(&self, turn: u32, out: &mut Out<Self>) {
        let contact = NodeId((turn as usize % self.settings.base) as u16);
        let (key, asker, purpose) = (self.place(self.me), self.me, Purpose::Join);
        let route = if turn == 0 { Route::Fast } else { Route::Careful };
        out.send(contact, Message::Find { key, asker, purpose, hops: 1, route });
    }

    /// Answers a lookup if this node is responsible, or passes it on (SMKKB, figure 4,
    /// `find_successor`).
    fn route(
        &mut self,
        key: u64,
        (asker, purpose): (NodeId, Purpose),
        (hops, route): (u32, Route),
        out: &mut Out<Self>,
    ) {
        if self.has(key) {
            return match purpose {
                Purpose::Join => self.hand_over(asker, out),
                _ => out.send(asker, Message::Found { key, purpose, hops }),
            };
        }
        let is_before_successor =
            self.settings.ring.is_between(key, self.place(self.me), self.place(self.successor()));
        let (next, route) = match route {
            Route::Last if self.membership == Membership::Member => (self.predecessor, route),
            _ if is_before_successor => (self.successor(), Route::Last),
            Route::Fast => (self.closest_preceding(key), route),
            Route::Careful | Route::Last => (self.successor(), route),
        };
        // Joins may bounce between two nodes for a while, and nobody needs the number of their
        // hops.
        let hops = if purpose == Purpose::Join { 1 } else { hops.saturating_add(1) };
        self.pass_on(next, Message::Find { key, asker, purpose, hops, route }, out);
    }

    /// Sends a message to a node that is closer to its destination. A node that knows no closer one
    /// drops the message: sent to itself, it would come back forever.
    fn pass_on(&self, next: NodeId, message: Message, out: &mut Out<Self>) {
        if next != self.me {
            out.send(next, message);
        }
    }

    /// Returns the last node before a key that this one knows (SMKKB, figure 4,
    /// `closest_preceding_finger`).
    fn closest_preceding(&self, key: u64) -> NodeId {
        let (ring, own) = (&self.settings.ring, self.place(self.me));
        let known = self.fingers.iter().chain(&self.successors).copied();
        let distance = |node: &NodeId| ring.distance(own, self.place(*node));
        let limit = ring.distance(own, key);
        let preceding = known.filter(|node| (1..limit).contains(&distance(node)));
        preceding.max_by_key(distance).unwrap_or(self.successor())
    }

    /// Lets another node join before this one, and gives it the keys up to its place.
    fn hand_over(&mut self, node: NodeId, out: &mut Out<Self>) {
        if node == self.me {
            return;
        }
        let mut successors = alloc::vec![self.me];
        successors.extend(self.successors.iter().filter(|&&other| other != node));
        successors.truncate(self.settings.successors);
        out.send(node, Message::Welcome { predecessor: self.predecessor, successors });
        if self.mutant != Some(Mutant::KeepKeys) {
            (self.predecessor, self.silence) = (node, 0);
        }
        if self.successors.is_empty() {
            self.successors.push(node);
        }
    }

    /// Becomes a member, and handles the messages that came too early. A node that has left again
    /// since it asked gives the keys back.
    fn enter(
        &mut self,
        from: NodeId,
        predecessor: NodeId,
        successors: Vec<NodeId>,
        out: &mut Out<Self>,
    ) {
        match self.membership {
            Membership::Member => return,
            Membership::Outside => {
                return out.send(from, Message::Leaving { node: self.me, predecessor });
            }
            Membership::Joining => {}
        }
        self.membership = Membership::Member;
        (self.predecessor, self.silence, self.is_waiting) = (predecessor, 0, false);
        self.fingers = alloc::vec![successors[0]; self.settings.ring.bits as usize];
        self.successors = successors;
        out.indicate(Indication::Joined);
        let early = core::mem::take(&mut self.early);
        early.into_iter().for_each(|(from, message)| self.message(from, message, out));
    }

    /// Takes the keys of the predecessor, which leaves. If a node has joined between the two, the
    /// keys are for that one.
    fn take_over(&mut self, node: NodeId, predecessor: NodeId, out: &mut Out<Self>) {
        if self.membership != Membership::Member {
            let leaving = Message::Leaving { node, predecessor };
            return self.pass_on(self.successor(), leaving, out);
        }
        if self.predecessor == node {
            (self.predecessor, self.silence) = (predecessor, 0);
        } else if !self.has(self.place(node)) {
            self.pass_on(self.predecessor, Message::Leaving { node, predecessor }, out);
        }
        self.successors.retain(|&other| other != node);
    }

    /// Answers a lookup of this node.
    fn found(&mut self, owner: NodeId, key: u64, purpose: Purpose, hops: u32, out: &mut Out<Self>) {
        match purpose {
            Purpose::Client(number) if self.lookups.remove(&number).is_some() => {
                out.indicate(Indication::Found { key, owner, hops });
            }
            Purpose::Finger(finger) => {
                if let Some(entry) = self.fingers.get_mut(finger as usize) {
                    *entry = owner;
                }
            }
            Purpose::Client(_) | Purpose::Join => {}
        }
    }

    /// Repeats lookups without an answer: a node on their way has crashed.
    fn repeat_lookups(&mut self, out: &mut Out<Self>) {
        let mut late = Vec::new();
        for (&number, (key, periods)) in &mut self.lookups {
            *periods += 1;
            if periods.is_multiple_of(PATIENCE) {
                late.push((number, *key));
            }
        }
        for (number, key) in late {
            self.find(key, Purpose::Client(number), Route::Careful, out);
        }
    }

    /// Asks the successor for its neighbours, and updates the next finger (SMKKB, figure 7,
    /// `stabilize` and `fix_fingers`). A successor that has not answered since the last time has
    /// crashed.
    fn stabilize(&mut self, out: &mut Out<Self>) {
        self.silence = self.silence.saturating_add(1);
        if self.is_waiting && !self.successors.is_empty() {
            let crashed = self.successors.remove(0);
            let next = self.successor();
            self.fingers.iter_mut().filter(|finger| **finger == crashed).for_each(|f| *f = next);
        }
        self.is_waiting = self.successor() != self.me;
        if self.is_waiting {
            out.send(self.successor(), Message::Stabilize);
        }
        self.next_finger = (self.next_finger + 1) % self.settings.ring.bits;
        let key = self.place(self.me).wrapping_add(1 << self.next_finger);
        let key = key & self.settings.ring.mask();
        // A finger before its key is stale. Its own lookup would go to it, and get lost every time
        // if that node has crashed.
        let (ring, index) = (&self.settings.ring, self.next_finger as usize);
        let distance = ring.distance(self.place(self.me), self.place(self.fingers[index]));
        if (1..1 << index).contains(&distance) {
            self.fingers[index] = self.successor();
        }
        self.find(key, Purpose::Finger(self.next_finger), Route::Fast, out);
    }

    /// Tells a node before this one the neighbours (SMKKB, figure 7, `notify`). It becomes the
    /// predecessor if the old one has crashed, or if it is closer: the first node that called after
    /// a crash may not have known of it.
    fn stabilized(&mut self, from: NodeId, out: &mut Out<Self>) {
        let is_member = self.membership == Membership::Member;
        if is_member && from == self.predecessor {
            self.silence = 0;
        } else if is_member && (self.silence > 2 * PATIENCE || self.has(self.place(from))) {
            (self.predecessor, self.silence) = (from, 0);
        }
        // A node that was alone has nobody to ask for its successor. Stabilization finds it from
        // any other member.
        if self.successor() == self.me {
            self.successors = alloc::vec![from];
        }
        let predecessor = if is_member { self.predecessor } else { self.me };
        let successors = self.successors.clone();
        out.send(from, Message::Neighbours { predecessor, successors });
    }

    /// Updates the successor list from that of the successor.
    fn update_successors(&mut self, from: NodeId, predecessor: NodeId, successors: Vec<NodeId>) {
        if self.membership != Membership::Member || from != self.successor() {
            return;
        }
        self.is_waiting = false;
        let has_left = predecessor == from && successors.first() != Some(&from);
        let is_new = predecessor != from
            && self.place(predecessor) != self.place(self.me)
            && self.settings.ring.is_between(
                self.place(predecessor),
                self.place(self.me),
                self.place(from),
            );
        let mut list = Vec::new();
        if is_new && self.mutant != Some(Mutant::KeepSuccessor) {
            list.push(predecessor);
        }
        if !has_left {
            list.push(from);
        }
        list.extend(successors.into_iter().filter(|&node| node != from));
        list.truncate(self.settings.successors);
        self.successors = list;
    }
}

named! {
    /// A deliberate bug. Each variant breaks one rule of the protocol.
    pub enum Mutant {
        /// A node still answers for the keys that it has handed to a new member.
        KeepKeys,
        /// A node does not notice that another one has joined after it.
        KeepSuccessor,
    }
}

impl Display for Stabilization {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("stabilize")
    }
}
