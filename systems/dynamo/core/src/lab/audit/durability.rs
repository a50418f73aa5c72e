//! No node tells another node, or a client, of a write that a power cut could take from it.

use std::collections::BTreeMap;

use dynamo_types::VersionVector;
use model::Effect;
use served::Output;

use super::Step;
use crate::Node;
use crate::node::{BundleMessage, FileMessage, Message, Reply};
use crate::request::Answer;

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Durability {
    /// The context of the change that each operation has sent.
    sent: BTreeMap<u64, VersionVector>,
    /// The writes that have been in a message which waits for the disk, and has arrived.
    confirmed: VersionVector,
}

impl Durability {
    pub fn receive(&mut self, message: &Message) {
        let context = match message {
            Message::Stored { operation, .. } => self.sent.get(operation),
            Message::Result(_, reply) => context_of(reply),
            _ => None,
        };
        if let Some(context) = context {
            self.confirmed.join(context);
        }
    }

    pub(super) fn check(&mut self, step: &Step<'_>) -> Result<(), String> {
        for effect in step.effects {
            match effect {
                Effect::SendDurable(_, Message::Update { operation, update, .. }) => {
                    self.sent.entry(*operation).or_insert_with(|| update.context.clone());
                }
                Effect::Send(_, Message::Result(_, reply))
                | Effect::Indicate(Output::Reply { reply, .. })
                    if context_of(reply).is_some_and(|it| !self.confirmed.covers(it)) =>
                {
                    return Err(format!("replies {reply}, which may be on no disk"));
                }
                Effect::Send(_, message) if describes_replica(message) => {
                    return Err(format!("sends {message} without waiting for its disk"));
                }
                _ => {}
            }
        }
        Ok(())
    }

    pub fn forget_ended(&mut self, node: &Node) {
        self.sent.retain(|id, _| node.operation(*id).is_some());
    }
}

/// Returns whether the receiver of a message relies on its sender to keep some writes.
fn describes_replica(message: &Message) -> bool {
    match message.without_warning() {
        Message::Update { .. } | Message::Stored { .. } | Message::Repair(_) => true,
        Message::Check { context, .. } => !context.is_empty(),
        Message::Checked { news, .. } => news.is_some(),
        Message::Probed { offer, .. } => offer.is_some(),
        Message::Survey { receipts, .. } => !receipts.is_empty(),
        Message::Offers { .. } | Message::Members(_) | Message::Unlinked(_) => true,
        Message::Transfer(message) => message.has_news(),
        Message::Files(message) => matches!(**message, FileMessage::Answer(..)),
        Message::Bundle(message) => {
            matches!(**message, BundleMessage::Store { .. } | BundleMessage::Judged { .. })
        }
        Message::Page { page, .. } => page.is_some(),
        _ => false,
    }
}

fn context_of(reply: &Reply) -> Option<&VersionVector> {
    match reply {
        Reply::Outcome(Ok(Answer::Replies(_, context) | Answer::Siblings(_, context))) => {
            Some(context)
        }
        _ => None,
    }
}
