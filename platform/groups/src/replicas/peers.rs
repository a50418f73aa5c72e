//! What a node knows about another: whether it is live, what it leads, and how much is in flight.
//!
//! A *roster* lists the groups that one node leads and another is a member of, with their terms. It
//! stands for a heartbeat in each of them as long as beats arrive. It only delays elections, so a
//! wrong one cannot harm safety.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::ops::Range;

use model::order::Order;
use model::{NodeId, Out};

use super::{Groups, ticks};
use crate::interface::{Beat, GroupId, Message, Ticks};
use crate::machine::{Machine, Parent};

/// The number of probes in a full window.
const PROBES_PER_WINDOW: u64 = 8;

/// The share of the window up to which a message passes even if the window is full. That is 5 KiB,
/// so a bulk load does not delay small commands.
const SMALL_SHARE: u64 = 1024;

/// The version of a roster that has not arrived.
const NO_ROSTER: (u32, u64) = (0, 0);

/// Another member.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) struct Peer {
    /// The tick of its last message, or that at which it became a peer.
    heard: Ticks,
    pub is_live: bool,
    /// The last tick at which it counted as silent, if it had been heard before that.
    missed: Option<Ticks>,
    /// The greatest number of a start in its beats.
    boot: u32,
    pub roster: BTreeMap<GroupId, u64>,
    version: (u32, u64),
    /// The version of this node's roster that it has.
    known: (u32, u64),
    /// The bytes that were sent to it, those in the last probe, and those in the last echo.
    pub sent: u64,
    probed: u64,
    echoed: u64,
    /// The entries in the large messages that it has not echoed, for each group.
    appends: BTreeMap<GroupId, Appends>,
}

/// Consecutive entries of one leader that are in flight.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Appends {
    term: u64,
    slots: Range<u64>,
    /// The end of their last message among the large ones.
    end: u64,
}

impl Peer {
    pub fn echo(&mut self, bytes: u64) {
        self.echoed = self.echoed.max(bytes.min(self.sent));
        self.appends.retain(|_, it| it.end > self.echoed);
    }

    /// Returns whether the large messages up to an end have arrived, or are lost.
    pub fn has_passed(&self, end: u64) -> bool {
        self.echoed >= end
    }
}

impl<M: Machine> Groups<M> {
    /// Replaces the other members.
    pub fn set_peers(&mut self, members: &[NodeId]) {
        let count = self.peers.len();
        self.peers.retain(|member, _| members.contains(member));
        if self.peers.len() < count {
            self.review_all();
        }
        for member in members {
            self.peers.entry(*member).or_insert(Peer { heard: self.now, ..Peer::default() });
        }
    }

    /// Returns the other members.
    pub fn peers(&self) -> impl Iterator<Item = NodeId> {
        self.peers.keys().copied()
    }

    /// Returns whether this is the node itself, or a peer that was heard within the election
    /// timeout.
    pub fn is_live(&self, member: NodeId) -> bool {
        member == self.me || self.peers.get(&member).is_some_and(|peer| peer.is_live)
    }

    /// Returns whether a peer has been silent within so many ticks, after it had been heard.
    pub fn was_missed_within(&self, member: NodeId, ticks: Ticks) -> bool {
        let missed = self.peers.get(&member).and_then(|peer| peer.missed);
        missed.is_some_and(|missed| self.now - missed < ticks)
    }

    /// Returns for how long a peer has been silent, or `None` if it is no peer.
    pub fn silence(&self, member: NodeId) -> Option<Ticks> {
        self.peers.get(&member).map(|peer| self.now - peer.heard)
    }

    /// Returns a live peer that claims to lead a group with this node as a member, and its term.
    pub fn claimant(&self, id: GroupId) -> Option<(NodeId, u64)> {
        let live = self.peers.iter().filter(|(_, peer)| peer.is_live);
        let claims = live.filter_map(|(member, peer)| Some((*member, *peer.roster.get(&id)?)));
        claims.max_by_key(|(_, term)| *term)
    }

    /// Counts a message of this size against the window of a peer. Returns whether it may leave.
    /// Otherwise the caller drops it, as a congested network would.
    pub fn admit<P: Parent<M>>(&mut self, to: NodeId, bytes: usize, out: &mut Out<P>) -> bool {
        let (window, bytes) = (self.settings.window_bytes, bytes as u64);
        let Some(peer) = self.peers.get_mut(&to).filter(|_| bytes > window / SMALL_SHARE) else {
            return true;
        };
        if peer.sent - peer.echoed >= window {
            return false;
        }
        if peer.sent - peer.probed >= window / PROBES_PER_WINDOW {
            peer.probed = peer.sent;
            // Harmless to forget: a late echo at most opens the window early.
            out.send(to, Message::Probe(peer.sent).into());
        }
        peer.sent += bytes;
        true
    }

    /// Does the same for entries, unless they are still in flight. Raft repeats entries after a
    /// fixed time, and the repetitions would fill a narrow link.
    pub(crate) fn admit_entries<P: Parent<M>>(
        &mut self,
        (id, to): (GroupId, NodeId),
        term: u64,
        mut slots: Range<u64>,
        bytes: usize,
        out: &mut Out<P>,
    ) -> bool {
        let Some(peer) = self.peers.get(&to) else { return true };
        let before = peer.sent;
        if let Some(earlier) = peer.appends.get(&id).filter(|it| it.term == term) {
            if earlier.slots.start <= slots.start && slots.end <= earlier.slots.end {
                return false;
            }
            if earlier.slots.end == slots.start {
                slots.start = earlier.slots.start;
            }
        }
        let is_admitted = self.admit(to, bytes, out);
        if let Some(peer) = self.peers.get_mut(&to).filter(|peer| peer.sent > before) {
            peer.appends.insert(id, Appends { term, slots, end: peer.sent });
        }
        is_admitted
    }

    pub(crate) fn note_contact(&mut self, from: NodeId) {
        let Some(peer) = self.peers.get_mut(&from) else { return };
        peer.heard = self.now;
        if !core::mem::replace(&mut peer.is_live, true) {
            self.review_all();
        }
    }

    pub(crate) fn receive_beat<P: Parent<M>>(
        &mut self,
        from: NodeId,
        beat: Beat,
        out: &mut Out<P>,
    ) {
        let Some(peer) = self.peers.get_mut(&from).filter(|it| it.boot <= beat.version.0) else {
            return;
        };
        let earlier_boot = core::mem::replace(&mut peer.boot, beat.version.0);
        let has_restarted = earlier_boot < peer.boot;
        // A peer at a new address is heard before it hears, so it misses the first commit indexes.
        let begins_to_hear = peer.known == NO_ROSTER && beat.known != NO_ROSTER;
        peer.known = beat.known;
        if beat.version > peer.version {
            let before = core::mem::take(&mut peer.roster);
            if let Some(roster) = beat.roster {
                (peer.roster, peer.version) = (roster.into_iter().collect(), beat.version);
            }
            let ended = before.iter().filter(|(id, term)| peer.roster.get(id) != Some(term));
            self.watched.extend(ended.map(|(id, _)| *id));
            for id in peer.roster.keys().filter(|id| !self.groups.contains_key(id)) {
                // Harmless to forget: it promises nothing.
                out.send(from, Message::Missing(*id).into());
            }
        }
        // A part may arrive before the first beat.
        if has_restarted && earlier_boot > 0 {
            self.end_transfers_from(from);
        }
        if has_restarted || begins_to_hear {
            self.review_all();
        }
    }

    /// Sends the beats of a tick, and notices the peers that have fallen silent.
    pub(crate) fn beat<P: Parent<M>>(&mut self, out: &mut Out<P>) {
        let mut has_lost_peer = false;
        for (member, peer) in &mut self.peers {
            if peer.is_live && self.now - peer.heard > self.settings.election {
                peer.is_live = false;
                peer.missed = Some(self.now);
                has_lost_peer = true;
            } else if !peer.is_live && peer.missed.is_some() {
                peer.missed = Some(self.now);
            }
            let roster = (peer.is_live && peer.known != self.roster).then(|| {
                let led =
                    self.groups.iter().filter(|(_, it)| it.is_leader && it.has_member(*member));
                led.map(|(id, group)| (*id, group.raft.term())).collect()
            });
            // Harmless to forget: both messages only delay or allow others.
            let beat = Beat { version: self.roster, known: peer.version, roster };
            out.send(*member, Message::Beat(beat).into());
            if peer.is_live && peer.echoed < peer.sent {
                peer.probed = peer.sent;
                out.send(*member, Message::Probe(peer.sent).into());
            }
        }
        if has_lost_peer {
            self.review_all();
        }
    }

    /// Starts the timers of all groups, because a peer has come or gone.
    fn review_all(&mut self) {
        for id in Vec::from_iter(self.groups.keys().copied()) {
            self.watched.insert(id);
            self.activate(id, ticks::QUIET_TICKS);
        }
    }
}
