//! How members find one that has restarted at another address.
//!
//! A member publishes its address through the log, but needs a connection from the leader for that.
//! So a node that lacks a connection in either direction exchanges [`Whereabouts`] with the others.
//! An address that it learns is a *detour*, which it tries besides the listed ones. That needs no
//! majority. A mistaken detour is harmless, as each connection names its cluster and recipient.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;

use model::NodeId;
use serde::{Deserialize, Serialize};
use served::Peer;

/// The addresses that a node asks in one round. It bounds the cost while a member is down.
const ASKED_PER_ROUND: usize = 4;

/// The detours to one member: its new address, and a few that others have listed.
const MAX_DETOURS: usize = 4;

/// Where a node and the members that it reaches are. It is both the question and the answer.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Whereabouts {
    cluster: u64,
    sender: Peer,
    reached: Vec<Peer>,
}

/// What one node knows about the addresses of the others.
///
/// Invariant: each detour leads to a listed member, and is none of its listed addresses.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct AddressBook {
    cluster: u64,
    own: Peer,
    contacts: Vec<String>,
    listed: Vec<Peer>,
    reached: Vec<NodeId>,
    detours: BTreeMap<NodeId, Vec<String>>,
    /// The number of addresses that it has asked.
    asked: usize,
}

impl AddressBook {
    /// Creates the book of a node. `contacts` are URLs of any members, from its flags.
    pub fn new(cluster: u64, own: Peer, contacts: Vec<String>) -> AddressBook {
        let (listed, reached, detours) = Default::default();
        AddressBook { cluster, own, contacts, listed, reached, detours, asked: 0 }
    }

    /// Returns the further URLs at which the node should try its peers.
    pub fn detours(&self) -> &BTreeMap<NodeId, Vec<String>> {
        &self.detours
    }

    /// Takes the peers that the process lists, and the members to which the node is connected.
    pub fn follow(&mut self, listed: Vec<Peer>, reached: Vec<NodeId>) {
        self.listed = listed;
        self.reached = reached;
        for (member, urls) in core::mem::take(&mut self.detours) {
            self.note(Peer { member, urls });
        }
    }

    /// Returns the URLs to ask now, given the number of members that are connected to this node.
    /// There are none while it has all its connections.
    pub fn next_round(&mut self, callers: usize) -> Vec<String> {
        let reaches_all = self.listed.iter().all(|peer| self.reached.contains(&peer.member));
        if reaches_all && callers >= self.listed.len() {
            return Vec::new();
        }
        let mut urls = self.contacts.clone();
        urls.extend(self.listed.iter().flat_map(|peer| self.with_detours(peer).urls));
        urls.retain(|url| !has_address(&self.own, url));
        urls.sort_unstable();
        urls.dedup();
        let first = self.asked % urls.len().max(1);
        urls.rotate_left(first);
        urls.truncate(ASKED_PER_ROUND);
        self.asked += urls.len();
        urls
    }

    /// Returns what this node tells another one.
    pub fn whereabouts(&self) -> Whereabouts {
        let reached = self.listed.iter().filter(|peer| self.reached.contains(&peer.member));
        let reached = reached.map(|peer| self.with_detours(peer)).collect();
        Whereabouts { cluster: self.cluster, sender: self.own.clone(), reached }
    }

    /// Takes what another node has told, unless that is of another cluster.
    pub fn learn(&mut self, told: Whereabouts) {
        if told.cluster != self.cluster {
            return;
        }
        for peer in told.reached.into_iter().chain([told.sender]) {
            // A copy of a member's directory must not draw the traffic of the running original.
            if !self.reached.contains(&peer.member) {
                self.note(peer);
            }
        }
    }

    fn note(&mut self, Peer { member, mut urls }: Peer) {
        let Some(listed) = self.listed.iter().find(|peer| peer.member == member) else { return };
        urls.retain(|url| !has_address(listed, url));
        urls.truncate(MAX_DETOURS);
        if !urls.is_empty() {
            self.detours.insert(member, urls);
        }
    }

    fn with_detours(&self, peer: &Peer) -> Peer {
        let detours = self.detours.get(&peer.member).into_iter().flatten();
        Peer { member: peer.member, urls: detours.chain(&peer.urls).cloned().collect() }
    }
}

/// Returns whether a peer has this URL with any scheme. A switch to TLS is no move.
fn has_address(peer: &Peer, url: &str) -> bool {
    peer.urls.iter().any(|own| own.rsplit("://").next() == url.rsplit("://").next())
}
