//! Finds the place of a node with [`startup::find_place`], through etcd's API and in its files.

use std::hash::{BuildHasher, RandomState};
use std::path::Path;

use model::Moment;
use node::{Address, Error};
use replica::joiner::{self, Folder, Intent, Joiner, Place, Refusal, Settings, Step};
use startup::{PeerClient, PlaceError};

use crate::config::Config;
use crate::log;
use crate::member_calls::{JoinVia, MemberCalls};
use crate::place::StoreFiles;

/// Returns the place of a node, which its folder then remembers. The place in `config` does not
/// count.
///
/// # Errors
/// Fails if the node must not start, or if the data folder cannot be used.
pub fn find_place(config: &Config, intent: Intent, via: &JoinVia) -> Result<Place, PlaceError> {
    log::check_folder(&config.data).map_err(Error::Log)?;
    let files = StoreFiles { is_given_up: intent == Intent::JoinAgain };
    let mut settings = settings(config, intent);
    settings.rejoin = via.rejoin.iter().map(Address::to_string).collect();
    let mut contacts = MemberCalls::new(via, &config.tls)?;
    let peers = PeerClient::of(&config.of_node());
    startup::find_place(&config.data, settings, &files, &mut contacts, &peers)
}

/// Checks an intent for an empty folder, but writes nothing and asks no other node.
///
/// # Errors
/// Fails if the node would refuse to start, whatever the others answer.
pub fn check_intent(config: &Config, intent: Intent) -> Result<(), Refusal> {
    match Joiner::new(Folder::default(), settings(config, intent), Moment::ZERO).step() {
        Step::Refuse(refusal) => Err(refusal.clone()),
        _ => Ok(()),
    }
}

/// Returns the number of the cluster that a node founds alone: the one in the folder's log, or a
/// new one. `derived` depends on the name and the URL.
pub fn cluster_of_sole_founder(data: &Path, derived: u64) -> u64 {
    let known = log::store_owner(data).map(|owner| owner.cluster);
    joiner::cluster_of_sole_founder(known, derived, RandomState::new().hash_one(derived))
}

fn settings(config: &Config, intent: Intent) -> Settings {
    let url = config.own().peers.into_iter().next().expect("A node advertises a peer URL.");
    Settings { has_fixed_members: !config.order.changes_members(), ..Settings::new(url, intent) }
}
