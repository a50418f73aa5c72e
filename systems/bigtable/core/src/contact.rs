//! What a node does while it cannot reach another node that still holds its lock (§5.2).
//!
//! The paper's master takes the lock of such a server. Here reads rest on the lease, so only the
//! holder may end it early. Each rule waits for several leases, so a dead node triggers none.
//!
//! | after | the node | does |
//! |---|---|---|
//! | 2 leases | has no connection to another server | relays its messages through the master |
//! | 3 leases | is the master, and reaches under half of all servers | gives up its locks |
//! | 5 leases | has no answer from the master | gives up its lock |
//!
//! Safety rests on none of them: a node may give up its lock at any time.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::time::Duration;

use model::NodeId;

use crate::context::Context;
use crate::descriptor::Session;
use crate::message::{Errand, Message, Relay};

const RELAY_LEASES: u32 = 2;
const MASTER_LEASES: u32 = 3;
/// This is the longest, so that a master that is cut off gives up before its servers do.
const SERVER_LEASES: u32 = 5;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Contact {
    /// The time since the last heartbeat of each server at the master, and since the master's last
    /// answer at any other server.
    silent: BTreeMap<Session, Duration>,
    /// The time for which each server has been without a connection.
    unconnected: BTreeMap<Session, Duration>,
    /// The servers that the master reaches, by its last answer.
    reached_by_master: Vec<NodeId>,
    /// The servers that this node reaches through the master.
    pub relayed: Vec<NodeId>,
    /// Whether it has resigned as master, and has reached too few servers ever since. It does not
    /// resign again, or nodes that are all cut off from each other would take turns endlessly.
    has_resigned: bool,
}

impl Contact {
    /// Counts the time of a tick. Returns why the holder of `session` should give it up.
    pub fn tick(&mut self, session: Option<Session>, cx: &Context<'_>) -> Option<&'static str> {
        // Without a session, the view may be old and show servers that are dead.
        let Some((me, (master, _))) = session.zip(cx.view.master) else {
            (self.silent, self.unconnected, self.relayed) = Default::default();
            return None;
        };
        let (servers, lease) = (&cx.view.servers, Duration::from_secs(cx.settings.lease_seconds));
        let others = || servers.keys().copied().filter(|it| *it != me);
        let longer = |times: &BTreeMap<Session, Duration>, session: Session| {
            (session, times.get(&session).copied().unwrap_or_default() + cx.settings.tick)
        };
        let watched = others().filter(|it| me == master || *it == master);
        self.silent = watched.map(|it| longer(&self.silent, it)).collect();
        let unconnected = others().filter(|it| !cx.connected.contains(&servers[it].node));
        self.unconnected = unconnected.map(|it| longer(&self.unconnected, it)).collect();
        self.relayed.clear();
        if me != master {
            let cut_off = self.unconnected.iter().filter(|it| *it.1 >= lease * RELAY_LEASES);
            let cut_off = cut_off.map(|(session, _)| servers[session].node);
            if !self.unconnected.contains_key(&master) {
                self.relayed.extend(cut_off.filter(|it| self.reached_by_master.contains(it)));
            }
            let is_lost = self.is_silent(master, lease * SERVER_LEASES);
            return is_lost.then_some("it cannot exchange messages with the master");
        }
        let lost = others().filter(|it| self.is_silent(*it, lease * MASTER_LEASES)).count();
        let resigns = 2 * lost > servers.len() && !self.has_resigned;
        self.has_resigned |= resigns;
        resigns.then_some("it is the master, and cannot reach most of the other servers")
    }

    /// Returns whether a session that it should hear from has been silent for this time.
    pub fn is_silent(&self, session: Session, time: Duration) -> bool {
        self.silent.get(&session).is_some_and(|silent| *silent >= time)
    }

    /// Takes a message from another node. Returns the message for the roles, with its origin.
    pub fn receive(
        &mut self,
        from: NodeId,
        message: Message,
        cx: &mut Context<'_>,
    ) -> Option<(NodeId, Message)> {
        match message {
            // A server that the master cannot answer must not get tablets.
            Message::Heartbeat(_) if !cx.connected.contains(&from) => return None,
            Message::Heartbeat(_) => {
                self.hear(from, cx);
                let lease = Duration::from_secs(cx.settings.lease_seconds);
                let heard = cx.view.servers.iter().filter(|it| !self.is_silent(*it.0, lease));
                let reached = heard.map(|it| it.1.node).filter(|it| *it != cx.me);
                let reached = Vec::from_iter(reached.filter(|it| cx.connected.contains(it)));
                self.has_resigned &= 2 * (reached.len() + 1) < cx.view.servers.len();
                cx.send(from, Message::Reached(reached));
            }
            Message::Reached(reached) => {
                self.hear(from, cx);
                self.has_resigned &= 2 * (reached.len() + 1) < cx.view.servers.len();
                self.reached_by_master = reached;
                return None;
            }
            Message::Relay(relay) if relay.to != cx.me => {
                cx.send(relay.to, Message::Relay(relay));
                return None;
            }
            Message::Relay(relay) => {
                let Relay { from, ticket, errand, .. } = *relay;
                return Some(match errand {
                    Errand::Ask(session, question) => {
                        (from, Message::Ask(ticket, session, question))
                    }
                    Errand::Answer(reply) => (from, Message::Answer(ticket, reply)),
                    Errand::Stopping(session) => (from, Message::Stopping(session)),
                    Errand::Released(session) => (from, Message::Released(session)),
                });
            }
            _ => {}
        }
        Some((from, message))
    }

    /// Returns the next hop of a message, and what to send there.
    pub fn route(
        &self,
        (from, to): (NodeId, NodeId),
        master: impl FnOnce() -> Option<NodeId>,
        message: Message,
    ) -> (NodeId, Message) {
        let master = self.relayed.contains(&to).then(master).flatten().filter(|it| *it != from);
        let Some(master) = master else { return (to, message) };
        let (ticket, errand) = match message {
            Message::Ask(ticket, session, question) => (ticket, Errand::Ask(session, question)),
            Message::Answer(ticket, reply) => (ticket, Errand::Answer(reply)),
            Message::Stopping(session) => (0, Errand::Stopping(session)),
            Message::Released(session) => (0, Errand::Released(session)),
            message => return (to, message),
        };
        (master, Message::Relay(Box::new(Relay { from, to, ticket, errand })))
    }

    fn hear(&mut self, node: NodeId, cx: &Context<'_>) {
        if let Some(session) = cx.view.session_of(node) {
            self.silent.remove(&session);
        }
    }
}
