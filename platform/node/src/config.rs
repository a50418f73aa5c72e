//! The configuration that the nodes of all systems have.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use model::NodeId;

use crate::address::Address;
use crate::engine::Engine;
use crate::gate::Gate;
use crate::log::Identity;
use crate::peers::Access;
use crate::timing::{ELECTION_TIMEOUT, Timing};
use crate::tls::Credentials;
use crate::url::Url;

/// The usual growth of the log before a checkpoint: 200,000 writes of 256 bytes, which a restart
/// replays in less than a second.
pub const DEFAULT_CHECKPOINT_BYTES: u64 = 64 << 20;

/// The configuration of a node. It names no peers, because the process does.
#[derive(Clone, Debug)]
pub struct Config {
    /// This node's number, below 65535.
    pub me: NodeId,
    /// The cluster's random number. A node refuses connections from other clusters and does not
    /// open their data folders.
    pub cluster: u64,
    /// The system and its protocol. All nodes have the same one.
    pub engine: Engine,
    /// The folder of this node's log.
    pub data: PathBuf,
    /// Where this node listens for peers. A URL without a scheme has TLS if there is `tls`.
    pub listen: Vec<Url>,
    /// The interface for clients, if it is not that of this node's address. A system that opens
    /// further ports for them, such as one for UDP, uses it too.
    pub client_interface: Option<IpAddr>,
    /// The other interfaces of the client port, if its host name has several.
    pub further_client_interfaces: Vec<IpAddr>,
    /// The identity of this node for its peers.
    pub tls: Option<Arc<Credentials>>,
    /// The secrets that this node proves to its peers, and demands of them.
    pub peer_access: Access,
    /// Other addresses at which this node reaches some peers, such as those of a proxy.
    /// A peer is named by its number, or by its own address.
    pub routes: BTreeMap<String, SocketAddr>,
    /// The number of bytes that the log grows, at least, before a checkpoint is written only to
    /// shorten a restart.
    pub checkpoint_bytes: u64,
    /// The timers of the protocol, if they are not the usual ones. The time limits for calls, for
    /// connections and for a stop follow from them.
    pub timing: Option<Timing>,
    /// The time for which the process waits for a silent peer, if that exceeds the election
    /// timeout. A stalled connection stays open for longer.
    pub max_silence: Duration,
    /// Whether the system can have workers, which connect on demand.
    pub has_workers: bool,
    /// The most members that vote, unless all do.
    pub max_voters: Option<usize>,
    /// Whether the node writes only what the previous release reads, and keeps the cluster's
    /// [version](served::Version) from rising.
    pub holds_upgrade: bool,
    /// Whether the process lists the members that are down too. Otherwise it has no version.
    pub has_version: bool,
    /// The faults that a test injects into this node.
    pub gate: Option<Arc<Gate>>,
}

impl Config {
    /// Returns the usual configuration of a node that listens for peers at one address.
    pub fn new(
        me: NodeId,
        cluster: u64,
        engine: Engine,
        data: PathBuf,
        listen: SocketAddr,
    ) -> Config {
        Config {
            me,
            cluster,
            engine,
            data,
            listen: vec![Address::from(listen).into()],
            client_interface: None,
            further_client_interfaces: Vec::new(),
            tls: None,
            peer_access: Access::default(),
            routes: BTreeMap::new(),
            checkpoint_bytes: DEFAULT_CHECKPOINT_BYTES,
            timing: None,
            max_silence: Duration::ZERO,
            has_workers: false,
            max_voters: None,
            holds_upgrade: false,
            has_version: true,
            gate: None,
        }
    }

    /// Returns where this node listens for the clients that know it by an address.
    pub fn listen_for_clients(&self, address: &Address) -> SocketAddr {
        self.client_interface.map_or(address.listen(), |ip| (ip, address.port).into())
    }

    /// Returns the owner of this node's log.
    pub fn identity(&self) -> Identity {
        Identity { cluster: self.cluster, node: self.me.0, engine: self.engine }
    }

    /// Returns the range from which election timeouts are drawn.
    pub fn election_timeout(&self) -> Range<Duration> {
        self.timing.map_or(ELECTION_TIMEOUT, |timing| timing.election_timeout())
    }
}
