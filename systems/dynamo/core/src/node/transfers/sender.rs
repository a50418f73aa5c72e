//! The node that has a large key, and answers the questions of another.

use alloc::sync::Arc;

use dynamo_types::commands::MAX_KEY_BYTES;
use dynamo_types::{Object, VersionVector};
use model::{NodeId, Out};

use super::message::{Delivery, Fetch, Transfer};
use crate::key::Key;
use crate::node::Node;
use crate::store::Update;

/// A part may cover this many times the size of a section. So a few additions do not cut it.
const PART_SECTIONS: usize = 2;

/// The key as it was at the first question. It shares its memory with the key.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct Outgoing {
    number: u64,
    object: Arc<Object>,
    context: VersionVector,
    pub used_at: u64,
}

impl Node {
    /// Answers a question. If its clone is lost, it takes a new one, and the receiver notices.
    pub(super) fn send_part(&mut self, to: NodeId, fetch: Fetch, out: &mut Out<Self>) {
        let Fetch { number, index, key, seen, section } = fetch;
        let (object, context) = self.store.get(&key);
        let object = object.cloned().unwrap_or_default();
        let current = Outgoing { number, object, context, used_at: self.ticks };
        let outgoing = self.transfers.outgoing.entry((to, key)).or_insert_with(|| current.clone());
        if outgoing.number != number {
            *outgoing = current;
        }
        outgoing.used_at = self.ticks;
        let part = outgoing.object.part(&section, &seen, PART_SECTIONS * self.settings.part_bytes);
        let source = (outgoing.object.digest(), outgoing.context.clone());
        let message = Transfer::Part(Delivery { number, index, source, part }).into();
        if index == 0 {
            out.send_durable(to, message);
        } else {
            // The receiver takes it only with the source of the first part, which was on the disk.
            out.send(to, message);
        }
    }

    /// Ends a transfer. If the receiver has the versions of the clone, it gets the later changes.
    pub(super) fn send_sequel(
        &mut self,
        to: NodeId,
        number: u64,
        key: Key,
        digest: u64,
        out: &mut Out<Self>,
    ) {
        let name = (to, key.clone());
        if self.transfers.outgoing.get(&name).is_none_or(|it| it.number != number) {
            return;
        }
        let Some(sent) = self.transfers.outgoing.remove(&name) else { return };
        // A replica that was dropped since has lost versions without removing them.
        if let (Some(object), context) = self.store.get(&key)
            && context.covers(&sent.context)
            && digest == sent.object.digest()
            && digest != object.digest()
            && let Some(change) = sent.object.change_to(object, MAX_KEY_BYTES)
        {
            let update = Update { key: key.clone(), dot: None, change, context };
            out.send_durable(to, Transfer::Sequel { before: digest, update }.into());
        }
        self.repeat_questions(to, &key, out);
    }
}
