//! The place of a node in its cluster, which its data folder remembers. A node with data therefore
//! does not depend on the flags of its first start.

use std::collections::BTreeMap;
use std::path::Path;
use std::{fs, io};

use model::NodeId;
use node::Address;
use node::data_folder::{self, set_log_aside, set_mark};
use replica::Member;
use replica::joiner::{self, Folder, Record};
use serde::{Deserialize, Serialize};

use crate::config::{Addresses, Config};
use crate::error::Error;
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

/// The files that describe a member, and are set aside with its log.
const FILES_OF_MEMBER: [&str; 4] = [FOUNDERS_FILE, "peers.json", "forced.json", "keys.fingerprint"];

/// The number of a node, that of its cluster, and the members that it knew at its first start.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Place {
    cluster: u64,
    node: u16,
    /// One address of each member for its peers.
    peers: BTreeMap<u16, Address>,
    /// The names and all URLs of the same members. The files of earlier versions lack them.
    #[serde(default)]
    members: BTreeMap<u16, Member>,
    /// The name of the file says whether the node has joined.
    #[serde(skip)]
    has_joined: bool,
}

/// Returns whether a node has ever started in this folder.
pub fn has_data(data: &Path) -> bool {
    node::log::exists(data).unwrap_or(false) || log::store_owner(data).is_some()
}

/// Returns whether the folder belongs to a node that has joined a running cluster.
pub fn has_joined(data: &Path) -> bool {
    data.join(MEMBER_FILE).exists()
}

/// Returns what a folder holds. `is_given_up` says that the node will not use its log again.
///
/// # Errors
/// Fails if the node needs its place, and that cannot be read.
pub(crate) fn read_folder(data: &Path, is_given_up: bool) -> Result<Folder, Error> {
    let has_log = node::log::exists(data).unwrap_or(false);
    let place = match Place::load(data) {
        Ok(place) => place.map(joiner::Place::from),
        Err(error) if has_log && !is_given_up => return Err(error),
        // The node gets a new place, so it only matters that it has had one.
        Err(_) => Some(joiner::Place { has_joined: true, ..joiner::Place::default() }),
    };
    let [is_rejoining, is_learner] =
        [REJOINING_FILE, LEARNER_FILE].map(|it| data.join(it).exists());
    Ok(Folder { place, has_log, has_data: has_data(data), is_rejoining, is_learner })
}

/// Changes a folder that this process has locked, durably.
pub(crate) fn write(data: &Path, record: &Record) -> Result<(), Error> {
    let written = match record {
        Record::Learner(is_learner) => set_mark(data, LEARNER_FILE, *is_learner)
            .and_then(|()| set_mark(data, REJOINING_FILE, true)),
        Record::SetAside => {
            node::log::set_segments_aside(data).map_err(Error::Log)?;
            set_mark(data, LEARNER_FILE, false).and_then(|()| set_log_aside(data, &FILES_OF_MEMBER))
        }
        Record::Place(place) => Place::from(place.clone())
            .write(data)
            .and_then(|()| set_mark(data, REJOINING_FILE, false)),
    };
    written.map_err(|error| {
        let text = format!("cannot write to {}: {error}", data.display());
        let founds = matches!(record, Record::Place(place) if !place.has_joined);
        if founds { Error::Config(text) } else { Error::Join(text) }
    })
}

impl Place {
    /// Returns the place of a node that founds a cluster. Each founder has a name, and URLs for its
    /// peers.
    pub fn founder(cluster: u64, node: NodeId, founders: Vec<(String, Vec<String>)>) -> Place {
        let nodes = NodeId::first(founders.len());
        let member = |(name, peers)| Member { name, peers, ..Member::default() };
        Place::new(cluster, node, nodes.zip(founders.into_iter().map(member)))
    }

    /// Returns the place of a founder that knows these members.
    pub(crate) fn new(
        cluster: u64,
        node: NodeId,
        members: impl IntoIterator<Item = (NodeId, Member)>,
    ) -> Place {
        let members = map_of(members.into_iter().map(|(node, it)| (node.0, it)));
        let peers = members.iter().filter_map(|(node, member)| {
            Some((*node, member.peers.iter().find_map(|url| Address::from_url(url))?))
        });
        Place { cluster, node: node.0, peers: map_of(peers), members, has_joined: false }
    }

    /// Returns the place of a founder that begins with a backup that has this digest. Founders with
    /// another backup, or with none, are then in another cluster. In the same one, they would agree
    /// on a log and apply it to different states.
    #[must_use]
    pub fn restored_from(self, digest: u64) -> Place {
        match self.peers.len() {
            1 => self,
            _ => Place { cluster: model::Fingerprint::of(&(self.cluster, digest)), ..self },
        }
    }

    /// Returns the number of the cluster.
    pub fn cluster(&self) -> u64 {
        self.cluster
    }

    /// Returns the same place for a node that joins a running cluster.
    fn joined(self) -> Place {
        Place { has_joined: true, ..self }
    }

    /// Returns the place that a folder remembers. That of a founder counts only for the log that it
    /// was saved for, or while there is no intact one.
    ///
    /// # Errors
    /// Fails if the place of a node that has joined cannot be read. The log has that of a founder.
    pub fn load(data: &Path) -> Result<Option<Place>, Error> {
        if has_joined(data) {
            return read(&data.join(MEMBER_FILE)).map(|it| Some(it.joined())).map_err(Error::Join);
        }
        Ok(read(&data.join(FOUNDERS_FILE)).ok().filter(|place| place.fits_log(data)))
    }

    /// Returns whether the log in a folder, if there is one, belongs to the node with this place.
    pub fn fits_log(&self, data: &Path) -> bool {
        log::store_owner(data).is_none_or(|it| (it.cluster, it.node) == (self.cluster, self.node))
    }

    /// Makes a folder remember this place, durably.
    ///
    /// # Errors
    /// Fails if the folder is in use or cannot be written.
    pub fn save(&self, data: &Path) -> Result<(), Error> {
        let _lock = log::lock(data).map_err(Error::Log)?;
        let fail = |error| Error::Config(format!("cannot write to {}: {error}", data.display()));
        self.write(data).map_err(fail)
    }

    /// Does the same for a folder that this process has locked.
    fn write(&self, data: &Path) -> io::Result<()> {
        write_json(data, if self.has_joined { MEMBER_FILE } else { FOUNDERS_FILE }, self)
    }

    /// Returns the configuration of the node with this place, this name and these addresses.
    pub fn configure(&self, name: Option<&str>, own: Addresses, config: Config) -> Config {
        let me = NodeId(self.node);
        let others = self.peers.iter().map(|(node, peers)| {
            (NodeId(*node), Addresses { clients: peers.clone(), peers: peers.clone() })
        });
        let members = map_of(others.chain([(me, own)]));
        let founders = self.members.iter().filter(|_| !self.has_joined);
        let names = founders.map(|(node, founder)| (NodeId(*node), founder.name.clone()));
        let names = map_of(names.chain(name.map(|name| (me, name.to_string()))));
        Config { me, cluster: self.cluster, members, names, has_joined: self.has_joined, ..config }
    }

    /// Returns the address at which this node's peers first reached it.
    pub(crate) fn own_address(&self) -> Option<&Address> {
        self.peers.get(&self.node)
    }

    /// Returns whether this is the place of a node with a name that has this configuration.
    pub(crate) fn is_of(&self, config: &Config) -> bool {
        (self.cluster, self.node) == (config.cluster, config.me.0) && !config.names.is_empty()
    }

    /// Returns all URLs of a member for its peers, if the place has them.
    pub(crate) fn urls(&self, node: NodeId) -> Option<&[String]> {
        self.members.get(&node.0).map(|member| member.peers.as_slice())
    }
}

impl From<joiner::Place> for Place {
    fn from(place: joiner::Place) -> Place {
        let joiner::Place { cluster, node, members, has_joined } = place;
        Place { has_joined, ..Place::new(cluster, node, members) }
    }
}

impl From<Place> for joiner::Place {
    fn from(place: Place) -> joiner::Place {
        let Place { cluster, node, peers, mut members, has_joined } = place;
        for (node, address) in peers {
            let peers = vec![address.to_string()];
            members.entry(node).or_insert(Member { peers, ..Member::default() });
        }
        let members = map_of(members.into_iter().map(|(node, member)| (NodeId(node), member)));
        joiner::Place { cluster, node: NodeId(node), members, has_joined }
    }
}

fn read(file: &Path) -> Result<Place, String> {
    let text =
        fs::read(file).map_err(|error| format!("cannot read {}: {error}", file.display()))?;
    serde_json::from_slice(&text)
        .map_err(|error| format!("{} is damaged: {error}. Restore it", file.display()))
}

/// Writes a file of the data folder atomically and durably.
fn write_json(data: &Path, name: &str, value: &impl Serialize) -> io::Result<()> {
    data_folder::replace(data, name, &serde_json::to_vec(value)?)
}
