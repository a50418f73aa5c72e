//! What a system tells the drill: the commands that its manual gives to operators.

use std::net::{Ipv4Addr, SocketAddr};
use std::num::NonZeroU64;
use std::path::{Path, PathBuf};

use super::bank::BankConnector;
use super::catalog::Procedure;
use super::records::Connector;
use super::shell::Shell;
use super::slots::SlotConnector;

/// The growth of a log between two checkpoints: about a hundred records. Restarts and new members
/// then meet checkpoints, as they do in an old cluster.
const CHECKPOINT_BYTES: u64 = 16 << 10;

/// The commands with which one system is operated. An error fails the procedure.
pub trait Runbook {
    /// Returns the system's name in lower case.
    fn name(&self) -> &'static str;

    /// Returns where the system keeps its data.
    fn design(&self) -> Design;

    /// Returns its client.
    fn connector(&self) -> Connector;

    /// Returns its client for large values, which `narrow-link` and `soak` need.
    fn slots(&self) -> Option<SlotConnector> {
        None
    }

    /// Returns the flags with which a node reads large values from its files, if it can.
    fn uncached_flags(&self) -> Option<&'static [&'static str]> {
        None
    }

    /// Returns why a procedure does not apply to the system, if it does not.
    fn exemption(&self, _procedure: Procedure) -> Option<&'static str> {
        None
    }

    /// Returns whether a write costs so much that a drill makes only a few, such as a whole job.
    fn has_costly_writes(&self) -> bool {
        false
    }

    /// Starts what a new cluster stands on. Files directly in `directory`, such as keys, are there
    /// again for the next cluster; its subdirectories are lost with this one.
    fn set_up(&mut self, _directory: &Path) -> Result<(), String> {
        Ok(())
    }

    /// Stops what [`Runbook::set_up`] has started.
    fn tear_down(&mut self) {}

    /// Returns the gates of the disks that hold the data, if those are not the nodes' own.
    fn foreign_disks(&self) -> Vec<PathBuf> {
        Vec::new()
    }

    /// Returns the bytes that the system's own writes leave on those disks, if it needs them.
    fn foreign_reserve(&self) -> Option<NonZeroU64> {
        None
    }

    /// Runs what precedes the start of a node, and returns the flags of its `serve`. The drill adds
    /// `--data`.
    fn prepare_start(&self, shell: &Shell, start: &Start) -> Result<Vec<String>, String>;

    /// Returns the address of a node's `/readyz` and `/health`.
    fn probes(&self, node: &Machine) -> SocketAddr {
        node.clients()
    }

    /// Tells a running member that a stopped one will start at another address.
    fn announce_move(
        &self,
        _shell: &Shell,
        _from: &Machine,
        _to: &Machine,
        _contact: &Machine,
    ) -> Result<(), String> {
        Ok(())
    }

    /// Takes a running founder out of the cluster, in which the `others` stay.
    fn remove(
        &self,
        shell: &Shell,
        node: &Machine,
        others: &[Machine],
    ) -> Result<Departure, String>;

    /// Writes a backup through a running node.
    fn back_up(&self, shell: &Shell, node: &Machine, file: &str) -> Result<(), String>;

    /// Returns its client for transfers, if it has continuous backups.
    fn bank(&self) -> Option<BankConnector> {
        None
    }

    /// Returns the flags with which a continuous backup reaches these nodes.
    fn feed_flags(&self, nodes: &[Machine]) -> Vec<String> {
        let addresses = Vec::from_iter(nodes.iter().map(|node| node.clients().to_string()));
        vec![format!("--endpoints={}", addresses.join(","))]
    }

    /// Restores a backup into a new, running cluster. A system that restores into directories uses
    /// [`Start::backup`] instead.
    fn restore(&self, _shell: &Shell, _node: &Machine, _file: &str) -> Result<(), String> {
        Ok(())
    }
}

/// Where a system keeps its data. That decides what it promises, and how it recovers.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Design {
    /// A majority has each write. A node that loses its data joins as a new member.
    Consensus,
    /// Several nodes have each write, and the others get it eventually.
    Leaderless,
    /// Another system has the data.
    Stateless,
    /// One node has each write, and the others get it eventually. The first node must stay.
    FixedPrimary,
    /// One node has each write, and a read asks all nodes.
    Unreplicated,
}

/// What becomes of the process of a removed node.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Departure {
    /// It exits by itself, with the code 0.
    Exits,
    /// The operator stops it.
    IsStopped,
}

/// The directory and the addresses of a node.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Machine {
    /// Its name, such as `n0`. That of a founder is also its number among the members.
    pub name: String,
    /// Its data directory.
    pub data: PathBuf,
    pub(super) first_port: u16,
}

/// One start of a node.
#[derive(Clone, Debug)]
pub struct Start {
    /// The node.
    pub node: Machine,
    /// The number of its cluster.
    pub cluster: u64,
    /// The nodes that have founded the cluster.
    pub founders: Vec<Machine>,
    /// The other members, running or not.
    pub others: Vec<Machine>,
    /// The backup from which the node's directory is to be made.
    pub backup: Option<String>,
    /// Whether the node has had to join again, after it lost its data.
    pub rejoins: bool,
}

impl Design {
    /// Returns whether a write waits for other nodes of the same system.
    pub(super) fn has_quorums(self) -> bool {
        matches!(self, Design::Consensus | Design::Leaderless)
    }

    pub(super) fn may_lag(self) -> bool {
        matches!(self, Design::Leaderless | Design::FixedPrimary)
    }

    pub(super) fn acknowledges_one_copy(self) -> bool {
        matches!(self, Design::FixedPrimary | Design::Unreplicated)
    }
}

impl Machine {
    /// Returns its client address.
    pub fn clients(&self) -> SocketAddr {
        (Ipv4Addr::LOCALHOST, self.first_port).into()
    }

    /// Returns its peer address.
    pub fn peers(&self) -> SocketAddr {
        (Ipv4Addr::LOCALHOST, self.first_port + 1).into()
    }

    /// Returns `CLIENTS/PEERS`.
    pub fn addresses(&self) -> String {
        format!("{}/{}", self.clients(), self.peers())
    }

    pub(super) fn gate(&self) -> PathBuf {
        self.data.with_added_extension("gate")
    }
}

impl Start {
    /// Returns the node's place among the founders, unless it joins.
    pub fn founder(&self) -> Option<usize> {
        self.founders.iter().position(|founder| *founder == self.node)
    }

    /// Returns the flags of a node with a log. It joins through the `contact` of each other member.
    pub fn member_flags(&self, contact: fn(&Machine) -> SocketAddr) -> Vec<String> {
        let contacts = Vec::from_iter(self.others.iter().map(|it| contact(it).to_string()));
        let founders = Vec::from_iter(self.founders.iter().map(Machine::addresses));
        let mut flags = match self.founder() {
            Some(place) => vec![
                format!("--node={place}"),
                format!("--cluster={:x}", self.cluster),
                format!("--members={}", founders.join(",")),
            ],
            None => vec![
                format!("--listen={}", self.node.addresses()),
                format!("--join={}", contacts.join(",")),
            ],
        };
        if self.rejoins {
            flags.push(format!("--rejoin={}", contacts.join(",")));
        }
        flags.push(format!("--checkpoint-bytes={CHECKPOINT_BYTES}"));
        flags
    }
}
