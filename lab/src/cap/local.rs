//! A register without coordination, as a baseline. Every node replies at once from its own copy and
//! sends writes to the others afterwards. It is as available and as fast as possible, but
//! guarantees only that the copies agree once all messages have arrived.

use exhibit::linearizability::NoMonitor;
use model::{Never, NodeId, NodeSet, Out, Process};
use protocols::register::abd::{Timestamp, Version};
use protocols::register::{Indication, Request};
use simulator::{Subject, SystemModel};

/// One node of the register.
///
/// Invariant: the timestamp of `version` never decreases.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Local {
    me: NodeId,
    members: NodeSet,
    version: Version<u64>,
}

impl Process for Local {
    type Request = Request<u64>;
    type Indication = Indication<u64>;
    type Message = Version<u64>;
    type Timer = Never;
    type Record = Never;

    fn request(&mut self, request: Request<u64>, out: &mut Out<Self>) {
        let Request::Write(value) = request else {
            return out.indicate(Indication::ReadReturns(self.version.value));
        };
        let timestamp = Timestamp { number: self.version.timestamp.number + 1, writer: self.me };
        self.version = Version { timestamp, value: Some(value) };
        for node in self.members.iter().filter(|&node| node != self.me) {
            // Harmless to forget, because the register does not guarantee to keep a value.
            out.send(node, self.version.clone());
        }
        out.indicate(Indication::WriteReturns);
    }

    fn message(&mut self, _: NodeId, version: Version<u64>, _: &mut Out<Self>) {
        if version.timestamp > self.version.timestamp {
            self.version = version;
        }
    }
}

/// The baseline with its size.
#[derive(Clone, Debug)]
pub struct LocalLab {
    /// The number of nodes.
    pub nodes: usize,
}

impl Subject for LocalLab {
    type Process = Local;
    type Monitor = NoMonitor;

    fn name(&self) -> &'static str {
        "local"
    }

    fn nodes(&self) -> usize {
        self.nodes
    }

    fn process(&self, me: NodeId) -> Local {
        Local { me, members: NodeSet::first(self.nodes), version: Version::default() }
    }

    fn monitor(&self) -> NoMonitor {
        NoMonitor
    }

    fn model(&self) -> SystemModel {
        SystemModel::faultless(self.nodes)
    }
}
