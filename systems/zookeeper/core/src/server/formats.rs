//! Keeps earlier programs out of a cluster that uses format 3.
//!
//! Such a program can load a state with holds, but takes a held session for one with a deadline. It
//! would end that session alone, and show its clients a tree that no other node has. Its join looks
//! like any other, so the ports ask each member for its format, and a node ignores:
//!
//! - a member with an earlier format. It then opens no session and wins no election;
//! - as the leader, a new member whose format is still unknown. It then receives no state.

use model::NodeId;
use model::order::Order;

use super::{Ordered, Server};

/// The format that [`Command::Upgrade`](crate::database::Command::Upgrade) begins.
const UPGRADED_FORMAT: u64 = 3;

impl<O: Order<Command = Ordered>> Server<O> {
    /// Returns whether the messages of a node must be dropped.
    pub(super) fn may_be_outdated(&self, node: NodeId) -> bool {
        if !self.settings.checks_formats || node == self.member.id() {
            return false;
        }
        let is_suspect = match self.formats.get(&node) {
            Some(format) => *format < UPGRADED_FORMAT,
            None => {
                let member = self.member.directory().and_then(|members| members.get(node));
                self.leads() && member.is_some_and(|it| it.name.is_empty())
            }
        };
        is_suspect && self.database().is_upgraded()
    }
}
