//! A node deletes a lease only after others have said that they know no later expiry.
//!
//! No client deletes a lease, and all that change one read a majority first. A lone deletion shows
//! to them only if its node has missed a `PERSIST` until the deadline.

use std::collections::BTreeMap;

use dynamo_types::Kind;
use model::NodeId;

use super::Step;
use crate::Node;
use crate::key::Key;
use crate::lab::leases::is_lease;
use crate::node::Message;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Expiries {
    /// The keys of the operations on leases that another node has answered.
    answered: BTreeMap<u64, Key>,
}

impl Expiries {
    pub fn receive(&mut self, node: &Node, from: NodeId, message: &Message) {
        if let Message::Checked { operation: id, .. } | Message::Probed { operation: id, .. } =
            message
            && let Some((request, _)) = node.operation(*id)
            && from != node.me()
            && is_lease(&request.key)
        {
            self.answered.insert(*id, request.key.clone());
        }
    }

    pub(super) fn check(&mut self, step: &Step<'_>) -> Result<(), String> {
        for update in step.own_writes().filter(|it| is_lease(&it.key)) {
            let removes = update.change.removed.iter().any(|(field, _)| field.kind == Kind::String);
            let adds = update.change.added.iter().any(|entry| entry.field.kind == Kind::String);
            let has_asked = self.answered.values().any(|key| *key == update.key);
            if removes && !adds && !has_asked && step.node.ring().replicas() > 2 {
                return Err(format!("deletes {} without an answer of another node", update.key));
            }
        }
        self.answered.retain(|id, _| step.node.operation(*id).is_some());
        Ok(())
    }
}
