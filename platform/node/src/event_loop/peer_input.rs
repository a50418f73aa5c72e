//! Passes what the peers say to the process: their messages, their connections and their versions.

use std::time::Duration;

use model::{Event as Step, NodeId};
use served::{Connection, Input, Served, Version};

use super::EventLoop;
use crate::event::Event;
use crate::traces::trailer::{NodeState, Trailer};

/// The shortest time between two reports of unreadable messages, so that no peer can fill the log.
const UNREADABLE_INTERVAL: Duration = Duration::from_secs(1);

impl<P: Served> EventLoop<P> {
    /// Passes the message of a peer to the process, if it could be decoded.
    pub(super) fn process_message(&mut self, from: NodeId, message: Option<(P::Message, Trailer)>) {
        let Some((message, Trailer { tags, state })) = message else {
            let now = self.environment.now;
            if self.unreadable_at.is_none_or(|at| now - at >= UNREADABLE_INTERVAL) {
                self.unreadable_at = Some(now);
                self.observer.report(Event::UnreadableMessage(from));
            }
            return;
        };
        if let Some(NodeState { vitals, version }) = state {
            self.status.health().note_vitals(from, vitals);
            let is_worker = self.environment.peers.is_worker(from);
            self.environment.version.note(from, is_worker, version);
        }
        if self.environment.version.core.refuses(from) {
            return;
        }
        if P::awaits_commit(&message) {
            self.environment.notices.note_forward(from, self.environment.now);
        }
        self.inputs.note(!tags.is_empty());
        if !tags.is_empty() {
            self.visits.receive(from, tags, &message, P::awaits_commit(&message));
        }
        self.step(Step::Message(from, message));
    }

    pub(super) fn note_partial_messages(&mut self) {
        let EventLoop { host, out, environment, .. } = self;
        while let Some(from) = environment.peers.take_partial_sender() {
            host.run(|process, out| process.note_partial_message(from, out), out, environment);
        }
    }

    /// Follows names to new addresses, and passes the news of the connections to the process.
    pub(super) fn follow_connections(&mut self) {
        if let Some(routes) = self.routes.take_changed(&self.environment.peers) {
            self.environment.peers.set_routes(routes);
        }
        while let Some(news) = self.reported.take_news(&self.environment.peers) {
            if let Connection::Connected(peers) = &news {
                // The last words of a peer's former program may have come after its disconnection.
                let mut lasting = self.status.connected();
                lasting.retain(|peer| peers.contains(peer));
                self.environment.version.core.keep_connected(&lasting);
                self.status.set_connected([&peers[..], &[self.host.me()]].concat());
            } else if let Connection::RemovedBy(_) = news {
                self.status.set_dismissed();
            }
            self.step(Step::Request(Input::Connection(news)));
        }
    }

    /// Raises the cluster's version if all members agree, and tells the process when it has risen.
    pub(super) fn follow_version(&mut self) {
        if self.status.version() == Version::CURRENT {
            return;
        }
        let environment = &mut self.environment;
        if self.status.is_ready() && !environment.peers.is_worker(self.host.me()) {
            environment.version.core.advance();
        }
        let Some(version) = environment.version.take_news() else { return };
        // The next message to each peer then has the news.
        environment.informed.clear();
        self.status.set_version(version);
        self.step(Step::Request(Input::Connection(Connection::Reached(version))));
    }
}
