//! Stores the [cluster's version](served::ClusterVersion) in a node's directory, and logs its
//! changes and refusals.

use std::fs;
use std::path::{Path, PathBuf};

use model::NodeId;
use serde::{Deserialize, Serialize};
use served::{ClusterVersion, Statement, Version, Witness};

use crate::config::Config;
use crate::data_folder;
use crate::engine::Protocol;
use crate::error::Error;

const FILE: &str = "version.json";

/// The content of the file.
#[derive(Serialize, Deserialize)]
struct Stored {
    /// The cluster that has the version. The directory may have joined another one since.
    cluster: u64,
    version: Version,
}

/// The cluster's version at a running node.
#[derive(Debug)]
pub struct VersionKeeper {
    pub(crate) core: ClusterVersion,
    data: PathBuf,
    cluster: u64,
    /// The part of the other members with a seat.
    members_are: Witness,
    holds_upgrade: bool,
    /// The last version that [`VersionKeeper::take_news`] has returned.
    announced: Version,
    /// The version in the file.
    stored: Version,
}

impl VersionKeeper {
    /// Reads the version of a node's directory.
    ///
    /// # Errors
    /// Fails if that is later than this program.
    pub(crate) fn open(config: &Config) -> Result<VersionKeeper, Error> {
        let own = read(&config.data).filter(|stored| stored.cluster == config.cluster);
        let stored = own.map_or(Version::PREVIOUS, |it| it.version.max(Version::PREVIOUS));
        if stored > Version::CURRENT {
            return Err(Error::Config(format!(
                "the cluster of {} has version {stored}, and this program is of release {}. Start \
                 the later program, or restore a backup into a new cluster",
                config.data.display(),
                Version::CURRENT
            )));
        }
        let may_lie = matches!(config.engine.protocol, Protocol::Pbft | Protocol::HotStuff);
        Ok(VersionKeeper {
            core: ClusterVersion::new(stored, config.holds_upgrade || !config.has_version),
            data: config.data.clone(),
            cluster: config.cluster,
            members_are: if may_lie { Witness::Byzantine } else { Witness::Member },
            holds_upgrade: config.holds_upgrade,
            announced: Version::PREVIOUS,
            stored,
        })
    }

    /// Takes the statement of a peer, and logs if the node refuses that peer from now on.
    pub(crate) fn note(&mut self, peer: NodeId, is_worker: bool, statement: Statement) {
        let was_refused = self.core.refuses(peer);
        self.core.note(peer, if is_worker { Witness::Worker } else { self.members_are }, statement);
        if was_refused || !self.core.refuses(peer) {
            return;
        }
        let why = if statement.release < Version::PREVIOUS {
            describe_old_peer(peer)
        } else {
            let reached = self.core.statement().reached;
            let release = statement.release;
            format!(
                "{peer} runs release {release}, and the cluster has version {reached}: upgrade it"
            )
        };
        tracing::warn!(
            event = "outdated",
            peer = peer.0,
            "this node ignores a peer, because {why}"
        );
    }

    /// Returns the version if it has risen since the last call. Then it also stores that.
    pub(crate) fn take_news(&mut self) -> Option<Version> {
        let version = self.core.statement().reached;
        if version == self.announced {
            return None;
        }
        self.announced = version;
        if self.holds_upgrade {
            tracing::warn!(
                event = "version",
                "--hold-upgrade comes too late: the cluster has version {version}, and cannot \
                 go back"
            );
        }
        if self.stored < version {
            self.stored = version;
            tracing::info!(event = "version", "the cluster has version {version}");
            let stored = serde_json::to_vec(&Stored { cluster: self.cluster, version });
            // A node must run on a full disk too. Without the file, it learns the version again.
            _ = data_folder::replace(&self.data, FILE, &stored.expect("Numbers have an encoding."));
        }
        Some(version)
    }
}

/// Returns whether a directory's cluster has this program's version, so that no member is older.
pub fn is_current(data: &Path) -> bool {
    read(data).is_some_and(|stored| stored.version >= Version::CURRENT)
}

/// Says that a peer is too old for a rolling upgrade, and what to do.
pub fn describe_old_peer(peer: impl std::fmt::Display) -> String {
    let previous = Version::PREVIOUS;
    format!(
        "{peer} runs a release before {previous}. Upgrade all nodes to release {previous} first, \
         and finalize that upgrade if it is held. Or stop all nodes, and then start this program"
    )
}

/// Reads the file. A damaged one counts as missing.
fn read(data: &Path) -> Option<Stored> {
    serde_json::from_slice(&fs::read(data.join(FILE)).ok()?).ok()
}
