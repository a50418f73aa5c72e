//! Refuses the copy of a data directory while its original runs. Both would vote under one number.
//!
//! A directory remembers the peer address of its last start. Only a start at another address looks
//! for the original, so a normal restart contacts no peer.

use std::collections::{BTreeMap, BTreeSet};
use std::{fs, thread};

use model::NodeId;
use node::foreign_folder::describe_copy;
use node::{Config, data_folder, log};
use replica::Member;
use replica::joiner::Place;

use super::join::PeerClient;
use crate::failure::Failure;

/// The file in the data directory that has the peer URL of the last start.
const FILE: &str = "peer-url";

/// Checks that no other process runs as this member. `contacts` are the peer URLs of any members.
pub fn check_is_no_copy(
    place: &Place,
    own: &Member,
    contacts: &[String],
    config: &Config,
) -> Result<(), Failure> {
    let last = last_url(config);
    if !log::has_log(&config.data) || last.as_ref().is_some_and(|url| has_address(own, url)) {
        return Ok(());
    }
    let client = PeerClient::of(config);
    let mut others = BTreeSet::from_iter(contacts);
    others.extend(place.members.values().flat_map(|member| &member.peers));
    others.retain(|url| !has_address(own, url));
    let mut urls = listed_urls(&client, place, others);
    urls.extend(last);
    urls.extend(place.members.get(&place.node).into_iter().flat_map(|it| it.peers.clone()));
    for url in urls.into_iter().filter(|url| !has_address(own, url)) {
        let original = Member { peers: vec![url.clone()], ..own.clone() };
        if client.progress_of(place.cluster, place.node, &original).is_none() {
            continue;
        }
        let members = client.members_at(place.cluster, &url);
        if !is_separate(place, members.as_ref().unwrap_or(&place.members)) {
            return Err(Failure::new(describe_copy(&config.data, place.node, &url)));
        }
    }
    Ok(())
}

/// Makes the directory remember the address of this start.
pub fn note_address(own: &Member, config: &Config) {
    let url = own.peers.concat();
    let is_own = log::owner(&config.data).is_none_or(|owner| owner == config.identity());
    if is_own && last_url(config).as_ref() != Some(&url) {
        // A node must start on a full disk too. Its next start then asks the others again.
        _ = data_folder::replace(&config.data, FILE, url.as_bytes());
    }
}

fn last_url(config: &Config) -> Option<String> {
    fs::read_to_string(config.data.join(FILE)).ok()
}

/// Returns the URLs at which other nodes list this member.
fn listed_urls(client: &PeerClient, place: &Place, others: BTreeSet<&String>) -> BTreeSet<String> {
    let ask = |url: &String| client.members_at(place.cluster, url)?.remove(&place.node);
    thread::scope(|scope| {
        let threads = Vec::from_iter(others.into_iter().map(|url| scope.spawn(move || ask(url))));
        let listed = threads.into_iter().flat_map(|it| it.join().expect("No inquiry panics."));
        listed.flat_map(|member| member.peers).collect()
    })
}

/// Returns whether a copy would call none of the original's peers. That holds for the copy of a
/// whole cluster, if its flags give every member a new address.
fn is_separate(place: &Place, members: &BTreeMap<NodeId, Member>) -> bool {
    members.iter().filter(|(node, _)| **node != place.node).all(|(node, listed)| {
        let is_new = |given: &Member| !given.peers.iter().any(|url| has_address(listed, url));
        !place.has_joined && place.members.get(node).is_some_and(is_new)
    })
}

/// Returns whether a member has this URL with any scheme. A switch to TLS is no move.
fn has_address(member: &Member, url: &str) -> bool {
    member.peers.iter().any(|own| own.rsplit("://").next() == url.rsplit("://").next())
}
