//! Refuses the copy of a data directory while its original runs. Both would vote under one number.
//!
//! A directory remembers the peer address of its last start, and the next start looks for the
//! original there. Only a start at another address asks the others too, so a normal restart
//! contacts no peer.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use model::NodeId;
use node::foreign_folder::describe_copy;
use node::{Config, Error, data_folder, log};
use replica::Member;
use replica::joiner::Place;

use crate::peer_client::{PeerClient, ask_all};

/// The file in the data directory that has the peer URL of the last start.
const FILE: &str = "peer-url";

/// A node that has found its place, and has not opened its ports yet.
pub struct PlacedNode {
    /// Its settings.
    pub config: Config,
    /// Its place.
    pub place: Place,
    /// Its name and its URLs.
    pub own: Member,
    /// The peer URLs of any members, beside those of the place.
    pub contacts: Vec<String>,
    /// Whether the place has today's addresses of the founders, and not those of the first start.
    pub has_current_addresses: bool,
}

impl PlacedNode {
    /// Checks that no other process runs as this member.
    ///
    /// # Errors
    /// Returns where the original runs.
    pub fn check_is_no_copy(&self) -> Result<(), Error> {
        let PlacedNode { config, place, own, .. } = self;
        if !log::has_log(&config.data) {
            return Ok(());
        }
        let client = PeerClient::of(config);
        for url in self.possible_urls_of_original(&client) {
            let original = Member { peers: vec![url.clone()], ..own.clone() };
            if client.progress_of(place.cluster, place.node, &original).is_none() {
                continue;
            }
            let members = client.members_at(place.cluster, &url);
            if !self.is_separate(members.as_ref().unwrap_or(&place.members)) {
                return Err(Error::Config(describe_copy(&config.data, place.node, &url)));
            }
        }
        Ok(())
    }

    /// Makes the directory remember the address of this start.
    pub fn note_address(&self) {
        let config = &self.config;
        let Some(url) = self.own.peers.first() else { return };
        let is_own = log::owner(&config.data).is_none_or(|owner| owner == config.identity());
        if is_own && self.last_url().as_ref() != Some(url) {
            // A node must start on a full disk too. Its next start then asks the others again.
            _ = data_folder::replace(&config.data, FILE, url.as_bytes());
        }
    }

    fn last_url(&self) -> Option<String> {
        fs::read_to_string(self.config.data.join(FILE)).ok()
    }

    /// Returns the URLs at which the original may run. This node's own is among them, because a
    /// copy on another machine may advertise the same.
    fn possible_urls_of_original(&self, client: &PeerClient) -> BTreeSet<String> {
        let PlacedNode { place, own, contacts, .. } = self;
        let mut urls = BTreeSet::from_iter(self.last_url());
        if urls.iter().any(|last| has_address(own, last)) {
            return urls;
        }
        urls.extend(own.peers.first().cloned());
        urls.extend(place.members.get(&place.node).into_iter().flat_map(|it| it.peers.clone()));
        if client.distrusts_members() {
            return urls;
        }
        let mut others = BTreeSet::from_iter(contacts.iter().cloned());
        others.extend(place.members.values().flat_map(|member| member.peers.clone()));
        others.retain(|url| !has_address(own, url));
        let entry_at = |url: &str| client.members_at(place.cluster, url)?.remove(&place.node);
        let entries = ask_all(&Vec::from_iter(others), entry_at);
        urls.extend(entries.into_iter().flatten().flat_map(|member| member.peers));
        urls
    }

    /// Returns whether a copy would call none of the original's peers. That holds for the copy of a
    /// whole cluster, if its flags give every member a new address.
    fn is_separate(&self, members: &BTreeMap<NodeId, Member>) -> bool {
        let place = &self.place;
        let follows_flags = self.has_current_addresses && !place.has_joined;
        members.iter().filter(|(node, _)| **node != place.node).all(|(node, listed)| {
            let is_new = |given: &Member| !given.peers.iter().any(|url| has_address(listed, url));
            follows_flags && place.members.get(node).is_some_and(is_new)
        })
    }
}

/// Returns whether a member has this URL with any scheme. A switch to TLS is no move.
fn has_address(member: &Member, url: &str) -> bool {
    member.peers.iter().any(|own| own.rsplit("://").next() == url.rsplit("://").next())
}
