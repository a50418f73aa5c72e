//! Connects a node with its [`Relay`].

use alloc::boxed::Box;

use model::Out;
use served::Output;

use super::Node;
use super::interface::Reply;
use super::message::Message;
use crate::channels::{Effect, Relay};

impl Node {
    /// Runs a handler of the relay, and carries out its effects.
    pub(super) fn with_relay(&mut self, out: &mut Out<Self>, run: impl FnOnce(&mut Relay)) {
        // A suspicion alone closes no subscriber: a session notices by itself what it has lost.
        let peers = self
            .peers
            .iter()
            .filter(|(node, peer)| peer.is_reachable || self.relay.has_session(**node));
        let starts = peers.filter_map(|(node, peer)| Some((*node, peer.boot?)));
        self.relay.follow(starts.collect());
        run(&mut self.relay);
        for effect in self.relay.take_effects() {
            match effect {
                // Nothing of a session is stored, and a restart ends it.
                Effect::Send(to, message) => out.send(to, Message::Channels(Box::new(message))),
                Effect::Reply(id, receivers) => {
                    out.indicate(Output::Reply { id, reply: Reply::Channels(receivers.into()) });
                }
                Effect::Notice(notice) => out.indicate(Output::Notice(Reply::Notice(notice))),
            }
        }
    }
}
