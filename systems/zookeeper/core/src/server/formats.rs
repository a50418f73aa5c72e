//! Keeps earlier programs out of a cluster that uses a later format.
//!
//! Such a program can load the state, but may take a held session for one with a deadline, or count
//! versions differently. It would show its clients a tree that no other node has. Its join looks
//! like any other, so the ports ask each member for its format, and a node ignores:
//!
//! - a member with an earlier format. It then opens no session and wins no election;
//! - as the leader, a new member whose format is still unknown. It then receives no state.

use model::NodeId;
use model::order::Order;

use super::{Ordered, Server};
use crate::database::FORMAT;

impl<O: Order<Command = Ordered>> Server<O> {
    /// Returns whether the messages of a node must be dropped.
    pub(super) fn may_be_outdated(&self, node: NodeId) -> bool {
        if !self.settings.checks_formats || node == self.member.id() {
            return false;
        }
        let known = self.formats.get(&node).copied();
        let is_suspect = match known {
            Some(format) => format < FORMAT,
            None => {
                let member = self.member.directory().and_then(|members| members.get(node));
                self.leads() && member.is_some_and(|it| it.name.is_empty())
            }
        };
        is_suspect && known < self.database().format()
    }
}
