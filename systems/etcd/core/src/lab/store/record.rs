//! One request in the history of a run, and what its reply reveals.

use std::fmt::{self, Display};

use ::model::NodeId;

use replica::Operation;

use crate::etcd::{Command, DeleteRangeReply, LeaseCommand, OperationReply, Query, Reply};

/// A request, with its reply if it has one. Without a reply, an update may take effect at any time,
/// or never.
#[derive(Clone)]
pub(super) struct Record {
    pub node: NodeId,
    /// The number of earlier crashes of the node.
    pub incarnation: u64,
    pub operation: Operation<Command, Query>,
    /// The time of the request.
    pub invoked: u64,
    /// The time of the reply, and the reply.
    pub reply: Option<(u64, Reply)>,
    /// Whether the request is ignored: the user was not permitted to make it, or it changes the
    /// users or members. The order of those changes does not affect any other reply. That all nodes
    /// execute them alike is checked while they do.
    pub is_ignored: bool,
}

impl Record {
    /// Returns the revision of the store in the reply. A refusal has none.
    pub fn revision(&self) -> Option<i64> {
        revision_of(&self.reply.as_ref()?.1)
    }

    /// Returns whether the request has granted or revoked a lease. Its reply does not say whether
    /// that created a revision.
    pub fn has_changed_leases(&self) -> bool {
        use LeaseCommand::{Grant, Revoke};
        let Operation::Update(Command::Lease(command)) = self.operation else { return false };
        let is_change = matches!(command, Grant { .. } | Revoke { .. });
        is_change && matches!(self.reply, Some((_, Reply::Lease(_))))
    }

    /// Returns whether the reply says that the request created a revision.
    pub fn has_changed(&self) -> bool {
        match &self.reply {
            Some((_, Reply::Put(_))) => true,
            Some((_, Reply::DeleteRange(reply))) => reply.deleted > 0,
            Some((_, Reply::Txn(reply))) => reply.responses.iter().any(has_written),
            _ => false,
        }
    }
}

/// Returns the revision of the store in a reply.
pub(super) fn revision_of(reply: &Reply) -> Option<i64> {
    match reply {
        Reply::Range(reply) => Some(reply.revision),
        Reply::Put(reply) => Some(reply.revision),
        Reply::DeleteRange(reply) => Some(reply.revision),
        Reply::Txn(reply) => Some(reply.revision),
        Reply::Compact(revision) | Reply::Leases { revision, .. } | Reply::Auth(revision) => {
            Some(*revision)
        }
        Reply::Lease(reply) => Some(reply.revision),
        Reply::Member(_) | Reply::Refused(_) => None,
    }
}

fn has_written(reply: &OperationReply) -> bool {
    match reply {
        OperationReply::Range(_) => false,
        OperationReply::Put(_) => true,
        OperationReply::DeleteRange(DeleteRangeReply { deleted, .. }) => *deleted > 0,
        OperationReply::Txn(reply) => reply.responses.iter().any(has_written),
    }
}

/// Writes the request and the reply as a sentence.
impl Display for Record {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Record { node, operation, reply, .. } = self;
        match reply {
            Some((_, reply)) => write!(f, "{node} replied to {operation}: {reply}."),
            None => write!(f, "{node} never replied to {operation}."),
        }
    }
}
