//! The protocols that can order the commands of the served store.

use std::fmt;
use std::str::FromStr;

use node::{Engine, Error, Protocol};

/// The protocol that puts the commands of the store into one order. All nodes of a cluster use the
/// same one, and the log of a node is of no use to another protocol.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum StoreOrder {
    /// Raft, whose members can change while the cluster runs.
    #[default]
    Raft,
    /// Multi-Paxos, whose members are the founders of the cluster.
    MultiPaxos,
    /// Zab, whose members can change while the cluster runs.
    Zab,
    /// Viewstamped Replication, whose members are the founders of the cluster.
    Viewstamped,
    /// PBFT, which tolerates f Byzantine nodes among 3f + 1 founders.
    Pbft,
    /// Chained HotStuff, which tolerates as many as PBFT.
    HotStuff,
}

impl StoreOrder {
    /// All protocols. The last three run only with the feature `all-engines`.
    pub const ALL: &[StoreOrder] = &[
        StoreOrder::Raft,
        StoreOrder::MultiPaxos,
        StoreOrder::Zab,
        StoreOrder::Viewstamped,
        StoreOrder::Pbft,
        StoreOrder::HotStuff,
    ];

    /// Returns its name, which is that of `synod list`.
    pub fn name(self) -> &'static str {
        match self {
            StoreOrder::Raft => "raft",
            StoreOrder::MultiPaxos => "multi-paxos",
            StoreOrder::Zab => "zab",
            StoreOrder::Viewstamped => "viewstamped",
            StoreOrder::Pbft => "pbft",
            StoreOrder::HotStuff => "hotstuff",
        }
    }

    /// Returns whether members can join and leave while the cluster runs.
    pub fn changes_members(self) -> bool {
        matches!(self, StoreOrder::Raft | StoreOrder::Zab)
    }

    /// Returns whether it tolerates nodes that lie. Its nodes then need keys.
    pub fn is_byzantine(self) -> bool {
        matches!(self, StoreOrder::Pbft | StoreOrder::HotStuff)
    }

    /// Returns the size of the smallest cluster that tolerates one faulty node.
    pub fn usual_nodes(self) -> u16 {
        if self.is_byzantine() { 4 } else { 3 }
    }

    /// Returns how many of these nodes must take part, if the protocol is Byzantine.
    #[cfg_attr(not(feature = "all-engines"), expect(unused_variables))]
    pub fn byzantine_quorum(self, nodes: usize) -> Option<usize> {
        #[cfg(feature = "all-engines")]
        if self.is_byzantine() {
            return Some(protocols_bft::quorum(nodes));
        }
        None
    }

    /// Returns the size in bytes of the largest command that it orders, if it has a limit.
    pub(crate) fn max_command_bytes(self) -> Option<usize> {
        #[cfg(feature = "all-engines")]
        if self.is_byzantine() {
            return Some(protocols_bft::MAX_COMMAND_WEIGHT);
        }
        None
    }

    /// Checks that this build can run the protocol, in a cluster of this size.
    ///
    /// # Errors
    /// Fails if the build lacks the protocol, or if no node of the cluster could be allowed to lie.
    pub fn check_nodes(self, nodes: usize) -> Result<(), Error> {
        self.check_is_built()?;
        let least = self.usual_nodes();
        if self.is_byzantine() && nodes < least.into() {
            return Err(Error::Config(format!(
                "--order {self} needs at least {least} nodes, not {nodes}: it takes 3f + 1 nodes \
                 to tolerate f that lie"
            )));
        }
        Ok(())
    }

    /// Checks that this build can run the protocol.
    ///
    /// # Errors
    /// Fails with the command that builds it.
    pub fn check_is_built(self) -> Result<(), Error> {
        let is_basic = matches!(self, StoreOrder::Raft | StoreOrder::MultiPaxos | StoreOrder::Zab);
        match is_basic || cfg!(feature = "all-engines") {
            true => Ok(()),
            false => Err(not_built(&format!("--order {self}"))),
        }
    }

    /// Returns the reason for refusing a change of the members, if they are fixed.
    pub fn why_fixed(self) -> Option<String> {
        let why = || format!("the members are fixed with --order {self}");
        (!self.changes_members()).then(why)
    }

    /// Returns the protocol of an engine, unless it belongs to another system.
    pub(crate) fn of_engine(engine: Engine) -> Option<StoreOrder> {
        StoreOrder::ALL.iter().copied().find(|order| Engine::from(*order) == engine)
    }
}

/// Returns the refusal of something that needs the feature `all-engines`.
pub(crate) fn not_built(what: &str) -> Error {
    Error::Config(format!(
        "this build leaves out {what}, so that it compiles sooner. Build it with `cargo build \
         --release -p synod-etcd --features all-engines`, or use the program `synod`"
    ))
}

impl From<StoreOrder> for Engine {
    fn from(order: StoreOrder) -> Engine {
        match order {
            StoreOrder::Raft => Engine::new(0, Protocol::Raft),
            StoreOrder::MultiPaxos => Engine::new(0, Protocol::MultiPaxos),
            StoreOrder::Zab => Engine::new(0, Protocol::Zab),
            StoreOrder::Viewstamped => Engine::new(0, Protocol::Viewstamped),
            StoreOrder::Pbft => Engine::new(0, Protocol::Pbft),
            StoreOrder::HotStuff => Engine::new(0, Protocol::HotStuff),
        }
    }
}

impl fmt::Display for StoreOrder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl FromStr for StoreOrder {
    type Err = String;

    fn from_str(text: &str) -> Result<StoreOrder, String> {
        let names = || StoreOrder::ALL.iter().map(|order| order.name()).collect::<Vec<_>>();
        let named = StoreOrder::ALL.iter().copied().find(|order| order.name() == text);
        named.ok_or_else(|| format!("it must be one of {}", names().join(", ")))
    }
}
