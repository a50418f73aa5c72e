//! An orderly stop, of which the clients of other nodes notice only a delay.
//!
//! A write whose server exits has an unknown outcome. So the server first announces its stop. Each
//! router then holds new requests for it back, and *releases* it once the others have their
//! answers. The held requests go to the tablets' next server.

use alloc::collections::BTreeSet;
use core::time::Duration;

use model::{Moment, NodeId};

use crate::context::Context;
use crate::descriptor::Session;
use crate::message::Message;

/// The time after which a node exits without a release. The held
/// requests must then still reach their next server within their 6 s.
pub const RELEASE_TIMEOUT: Duration = Duration::from_millis(2500);

/// The stop of this node.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Stop {
    session: Session,
    deadline: Moment,
    /// The nodes that have not released it, which may include this one.
    awaited: BTreeSet<NodeId>,
}

impl Stop {
    pub fn begin(session: Session, cx: &mut Context<'_>) -> Stop {
        let awaited = cx.view.servers.values().map(|holder| holder.node).collect();
        let mut stop = Stop { session, deadline: cx.now + RELEASE_TIMEOUT, awaited };
        stop.announce(cx);
        stop
    }

    /// Asks the nodes again that have neither answered nor gone.
    pub fn announce(&mut self, cx: &mut Context<'_>) {
        self.awaited.retain(|node| cx.reaches(*node));
        for &node in &self.awaited {
            cx.send(node, Message::Stopping(self.session));
        }
    }

    pub fn note_release(&mut self, from: NodeId, session: Session) {
        if session == self.session {
            self.awaited.remove(&from);
        }
    }

    pub fn is_over(&self, now: Moment) -> bool {
        self.awaited.is_empty() || now >= self.deadline
    }
}
