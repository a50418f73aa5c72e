//! The files in which a data folder remembers the place of its node. A node with data therefore
//! does not depend on the flags of its first start.

use std::collections::BTreeMap;
use std::path::Path;
use std::{fs, io};

use model::NodeId;
use node::data_folder::{replace, set_mark};
use node::{Address, Error};
use replica::Member;
use replica::joiner::{Folder, Place, Record};
use serde::{Deserialize, Serialize};
use startup::{PlaceError, PlaceFiles};

use crate::log;
use crate::maps::map_of;

/// The file with the place of a node that has joined a running cluster.
const MEMBER_FILE: &str = "member.json";

/// The file with the place of a founder.
const FOUNDERS_FILE: &str = "founders.json";

/// An empty file that exists while a node has left the cluster and has not joined again.
const REJOINING_FILE: &str = "rejoining";

/// An empty file that also exists then if the node was a learner.
const LEARNER_FILE: &str = "learner";

/// The files of a node's place.
pub(crate) struct StoreFiles {
    /// Whether the node will not use its log again.
    pub is_given_up: bool,
}

/// The content of the file of a place. Its name says whether the node has joined.
#[derive(Serialize, Deserialize)]
struct Stored {
    cluster: u64,
    node: u16,
    /// One address of each member for its peers.
    peers: BTreeMap<u16, Address>,
    /// The names and all URLs of the same members. Files of the earliest format lack them.
    #[serde(default)]
    members: BTreeMap<u16, Member>,
}

/// Returns whether a node has ever started in this folder.
pub fn has_data(data: &Path) -> bool {
    node::log::exists(data).unwrap_or(false) || log::store_owner(data).is_some()
}

/// Returns whether the folder belongs to a node that has joined a running cluster.
pub fn has_joined(data: &Path) -> bool {
    data.join(MEMBER_FILE).exists()
}

/// Returns the place that a folder remembers. That of a founder counts only for the log that it was
/// saved for, or while there is no intact one.
///
/// # Errors
/// Fails if the place of a node that has joined cannot be read. The log has that of a founder.
pub fn load_place(data: &Path) -> Result<Option<Place>, Error> {
    if has_joined(data) {
        let fail = |why| Error::Config(format!("cannot join the cluster: {why}"));
        let place = read(&data.join(MEMBER_FILE)).map_err(fail)?;
        return Ok(Some(Place { has_joined: true, ..place }));
    }
    Ok(read(&data.join(FOUNDERS_FILE)).ok().filter(|place| fits_log(place, data)))
}

/// Makes a folder remember a place, durably.
///
/// # Errors
/// Fails if the folder is in use or cannot be written.
pub fn save_place(data: &Path, place: &Place) -> Result<(), Error> {
    let _lock = log::lock(data).map_err(Error::Log)?;
    let fail = |error| Error::Config(format!("cannot write to {}: {error}", data.display()));
    write(data, place).map_err(fail)
}

/// Returns whether the log in a folder, if there is one, belongs to the node with this place.
pub fn fits_log(place: &Place, data: &Path) -> bool {
    log::store_owner(data).is_none_or(|it| (it.cluster, it.node) == (place.cluster, place.node.0))
}

impl PlaceFiles for StoreFiles {
    fn read(&self, data: &Path) -> Result<Folder, PlaceError> {
        let has_log = node::log::exists(data).unwrap_or(false);
        let place = match load_place(data) {
            Ok(place) => place,
            Err(error) if has_log && !self.is_given_up => return Err(error.into()),
            // The node gets a new place, so it only matters that it has had one.
            Err(_) => Some(Place { has_joined: true, ..Place::default() }),
        };
        let is_rejoining = data.join(REJOINING_FILE).exists();
        let is_learner = data.join(LEARNER_FILE).exists();
        Ok(Folder { place, has_log, has_data: has_data(data), is_rejoining, is_learner })
    }

    fn write(&self, data: &Path, record: &Record, folder: &Folder) -> io::Result<()> {
        // The mark of a node that rejoins comes last, so it begins and ends when all else is there.
        if let Record::Place(place) = record {
            write(data, place)?;
        } else {
            set_mark(data, LEARNER_FILE, folder.is_learner)?;
        }
        set_mark(data, REJOINING_FILE, folder.is_rejoining)
    }

    fn files_of_log(&self) -> &[&str] {
        &[FOUNDERS_FILE, "peers.json", "forced.json", "keys.fingerprint"]
    }
}

fn read(file: &Path) -> Result<Place, String> {
    let text =
        fs::read(file).map_err(|error| format!("cannot read {}: {error}", file.display()))?;
    let Stored { cluster, node, peers, mut members } = serde_json::from_slice(&text)
        .map_err(|error| format!("{} is damaged: {error}. Restore it", file.display()))?;
    for (node, address) in peers {
        let peers = vec![address.to_string()];
        members.entry(node).or_insert(Member { peers, ..Member::default() });
    }
    let members = map_of(members.into_iter().map(|(node, member)| (NodeId(node), member)));
    Ok(Place { cluster, node: NodeId(node), members, has_joined: false })
}

fn write(data: &Path, place: &Place) -> io::Result<()> {
    let members = map_of(place.members.iter().map(|(node, member)| (node.0, member.clone())));
    let peers = map_of(members.iter().filter_map(|(node, member)| {
        Some((*node, member.peers.iter().find_map(|url| Address::from_url(url))?))
    }));
    let stored = Stored { cluster: place.cluster, node: place.node.0, peers, members };
    let name = if place.has_joined { MEMBER_FILE } else { FOUNDERS_FILE };
    replace(data, name, &serde_json::to_vec(&stored)?)
}
