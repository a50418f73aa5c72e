//! The owner of a log of the store.

use std::fmt;

use crate::order::OrderProtocol;

/// The owner of a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Identity {
    /// The cluster's random number.
    pub cluster: u64,
    /// The node's number in the cluster.
    pub node: u16,
    /// The protocol whose records the log holds.
    pub order: OrderProtocol,
}

impl Identity {
    /// Returns the owner of a log, unless it runs another system.
    pub(super) fn of_store(owner: &node::log::Identity) -> Option<Identity> {
        let order = OrderProtocol::from_number(owner.engine.number())?;
        Some(Identity { cluster: owner.cluster, node: owner.node, order })
    }
}

impl From<Identity> for node::log::Identity {
    fn from(Identity { cluster, node, order }: Identity) -> node::log::Identity {
        node::log::Identity { cluster, node, engine: order.into() }
    }
}

impl fmt::Display for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        node::log::Identity::from(*self).fmt(f)
    }
}
