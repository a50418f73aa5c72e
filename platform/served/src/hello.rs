//! The hello with which a connection between two members begins, and the reasons to refuse it.

use model::NodeId;
use serde::{Deserialize, Serialize};

/// What the member that opens a connection says about both ends.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Hello {
    /// The number of the sender's cluster.
    pub cluster: u64,
    /// The number of the sender.
    pub from: NodeId,
    /// The member that the sender expects at this address.
    pub to: NodeId,
}

/// The reason why a node refuses a hello.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Refusal {
    /// The sender belongs to another cluster. The node reports it to its process as a
    /// [`Foreigner`](crate::Connection::Foreigner).
    OtherCluster,
    /// The sender was removed. The node tells it so, whichever member the sender has expected.
    Removed,
    /// The sender expects another member at this address.
    WrongRecipient,
    /// The sender has the number of this node.
    WrongSender,
}

impl Hello {
    /// Checks a hello at the member `me` of a cluster. `removed` is in ascending order. A sender
    /// that the node does not know is accepted, because it may have joined later.
    ///
    /// # Errors
    /// Returns the first reason to refuse the connection.
    pub fn check(&self, cluster: u64, me: NodeId, removed: &[NodeId]) -> Result<(), Refusal> {
        if self.cluster != cluster {
            Err(Refusal::OtherCluster)
        } else if removed.binary_search(&self.from).is_ok() {
            Err(Refusal::Removed)
        } else if self.to != me {
            Err(Refusal::WrongRecipient)
        } else if self.from == me {
            Err(Refusal::WrongSender)
        } else {
            Ok(())
        }
    }
}
