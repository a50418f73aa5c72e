//! A copy of the members outside the log.
//!
//! A node that repairs its log has an old state, whose members may have moved or left. The copy
//! tells it where the current ones are. It is only a hint, so it is not synced.

use std::path::{Path, PathBuf};
use std::{fs, io};

use model::NodeId;
use node::{Address, Url, private};
use replica::Directory;

use crate::log;
use crate::place::load_place;
use crate::urls::Urls;

/// The file in the data folder that holds the copy.
#[derive(Debug)]
pub struct AddressBook(PathBuf);

impl AddressBook {
    pub fn new(data: &Path) -> AddressBook {
        AddressBook(data.join("peers.json"))
    }

    /// Returns the members, unless the file is missing or damaged.
    pub fn load(&self) -> Option<Directory> {
        serde_json::from_slice(&fs::read(&self.0).ok()?).ok()
    }

    pub fn save(&self, directory: &Directory) -> io::Result<()> {
        let new = self.0.with_extension("new");
        private::write(&new, serde_json::to_vec(directory)?)?;
        fs::rename(new, &self.0)
    }
}

/// Returns whether the node with this data folder has ever learned the members from its log.
pub fn knows_members(data: &Path) -> bool {
    AddressBook::new(data).load().is_some_and(|directory| !directory.is_empty())
}

/// Returns the address at which peers reached the node with this data folder when it last ran.
pub fn saved_peer_address(data: &Path) -> Option<Address> {
    let me = NodeId(log::store_owner(data)?.node);
    let directory = AddressBook::new(data).load().unwrap_or_default();
    let place = load_place(data).ok().flatten().unwrap_or_default();
    let entries = directory.get(me).into_iter().chain(place.members.get(&place.node));
    entries.flat_map(|member| &member.peers).find_map(|url| Address::from_url(url))
}

/// Returns the peer URLs of all members that the node with this data folder knew when it last ran.
pub fn saved_peer_urls(data: &Path) -> Vec<String> {
    let directory = AddressBook::new(data).load().unwrap_or_default();
    directory.members().flat_map(|(_, member)| member.peers.clone()).collect()
}

/// Returns the URLs that the node with this data folder and this address for peers advertised when
/// it last ran.
pub fn saved_urls(data: &Path, peers: &Address) -> Option<Urls> {
    let directory = AddressBook::new(data).load()?;
    let parse = |urls: &[String]| urls.iter().filter_map(|url| url.parse().ok()).collect();
    // A member gets its URLs for clients when it publishes its own.
    let started = directory.members().filter(|(_, member)| !member.clients.is_empty());
    let mut all = started.map(|(_, member)| Urls {
        advertise_clients: parse(&member.clients),
        advertise_peers: parse(&member.peers),
        ..Urls::default()
    });
    all.find(|urls| urls.advertise_peers.iter().map(Url::address).any(|it| it == Some(peers)))
}
