//! The numbers of workers. The simulator counts its nodes from 0, and a registry from far above.

use model::{Effect, NodeId, Out};
use replica::workers::{FIRST_WORKER, is_worker};

use super::interface::Action;
use super::server::Server;

/// The translation between the nodes of the simulator and the members of the cluster.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(super) struct Numbers {
    /// The number of nodes with a seat. The workers follow them.
    pub seated: u16,
}

impl Numbers {
    /// Returns the member that a node runs.
    pub fn of_node(self, node: NodeId) -> NodeId {
        node.0.checked_sub(self.seated).map_or(node, |index| NodeId(FIRST_WORKER.0 | index))
    }

    /// Returns an action that names a member in place of its node.
    pub fn in_action(self, mut action: Action) -> Action {
        if let Action::Read { only: Some(server), .. }
        | Action::Drain { server, .. }
        | Action::Remove { server }
        | Action::Assess { server } = &mut action
        {
            *server = self.of_node(*server);
        }
        action
    }

    /// Sends the messages of a step to the nodes of their members.
    pub fn address(self, out: &mut Out<Server>) {
        if !out.sent().any(|(to, _)| is_worker(to)) {
            return;
        }
        let node = |member: NodeId| match member.0.checked_sub(FIRST_WORKER.0) {
            Some(index) => NodeId(self.seated + index),
            None => member,
        };
        for effect in Vec::from_iter(out.drain()) {
            match effect {
                Effect::Send(to, message) => out.send(node(to), message),
                Effect::SendDurable(to, message) => out.send_durable(node(to), message),
                Effect::Save(record) => out.save(record),
                Effect::Indicate(response) => out.indicate(response),
                Effect::Set(timer, range) => out.set(timer, range),
                Effect::Cancel(timer) => out.cancel(timer),
            }
        }
    }
}
