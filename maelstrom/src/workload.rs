//! Maelstrom's workloads.

use std::str::FromStr;

use model::{Named, named};

named! {
    /// What clients do, and what nodes must guarantee to them.
    pub enum Workload {
        /// Nodes return the payload of each request.
        Echo,
        /// Nodes generate identifiers, none of them twice.
        UniqueIds,
        /// Every message reaches every node.
        Broadcast,
        /// A set that only grows.
        GSet,
        /// A counter that only grows.
        GCounter,
        /// A counter that grows and shrinks.
        PnCounter,
        /// Logs with offsets, like those of Kafka.
        Kafka,
        /// Linearizable registers with read, write and compare-and-set.
        LinKv,
        /// Transactions that read lists and append to them.
        TxnListAppend,
        /// Transactions that read and write registers.
        TxnRwRegister,
    }
}

impl Workload {
    /// Returns whether clients add to a counter.
    pub fn is_counter(self) -> bool {
        matches!(self, Workload::GCounter | Workload::PnCounter)
    }

    /// Returns whether a test ends with a time of recovery and with reads at every node.
    pub(crate) fn has_final_reads(self) -> bool {
        self.is_counter() || matches!(self, Workload::Broadcast | Workload::GSet | Workload::Kafka)
    }
}

impl FromStr for Workload {
    type Err = String;

    fn from_str(name: &str) -> Result<Workload, String> {
        Workload::from_name(name).ok_or_else(|| {
            let names: Vec<String> = Workload::ALL.iter().map(Workload::to_string).collect();
            format!("there is no workload {name:?}; choose one of {}", names.join(", "))
        })
    }
}
