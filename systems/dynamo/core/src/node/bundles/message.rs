//! The messages about bundles.

use alloc::boxed::Box;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt::{self, Display};

use model::{NodeId, Out};
use serde::{Deserialize, Serialize};

use crate::key::Key;
use crate::node::{Message, Node};
use crate::store::{Bundle, BundledWrite};

/// A message about a bundle, which it names by its number. A new variant goes at the end.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[allow(missing_docs)] // Each variant explains its fields.
pub enum BundleMessage {
    /// The answer to a greeting of release 5, from the start with this number.
    Hello { boot: u64 },
    /// Asks to watch some keys, instead of the sender's earlier ones.
    Watch { bundle: u64, view: u64, keys: Vec<Key> },
    /// The answer, with the number of the watch.
    Watching { bundle: u64, ticket: u64 },
    /// Asks for the state of the watched keys. All members watch them by now.
    Inspect { ticket: u64 },
    /// The answer, with the digests of the first keys that nothing is writing.
    Inspected { bundle: u64, digests: Vec<u64> },
    /// The staged writes, and the sender's view.
    Store { bundle: Arc<Bundle>, view: u64 },
    /// The answer.
    Judged { bundle: u64, verdict: Verdict },
    /// The next check of the sender's operation with this number is that of a read.
    OnlyReads { operation: u64 },
    /// The sender's step had room only for the first writes of the receiver's bundle.
    Unfinished,
}

/// What a replica has done with a bundle. It never changes its mind, unless the bundle is forced.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Verdict {
    /// It has all the writes on its disk.
    Stored,
    /// It has never stored them.
    Refused,
    /// It no longer has the watch, and so cannot tell.
    Forgotten,
    /// It has an abort marker of the bundle, or of a later one.
    Aborted,
}

impl BundleMessage {
    /// Iterates over the keys that must be in memory for it.
    pub(in crate::node) fn keys(&self) -> impl Iterator<Item = &Key> {
        let watched = if let BundleMessage::Watch { keys, .. } = self { &keys[..] } else { &[] };
        watched.iter().chain(self.writes().iter().map(|write| &write.state.key))
    }

    /// Returns the bytes of the versions that it has.
    pub(in crate::node) fn bytes(&self) -> usize {
        self.writes().iter().map(|write| write.state.bytes()).sum()
    }

    fn writes(&self) -> &[BundledWrite] {
        if let BundleMessage::Store { bundle, .. } = self { &bundle.writes } else { &[] }
    }
}

impl Node {
    pub(in crate::node) fn take_bundle_message(
        &mut self,
        from: NodeId,
        message: BundleMessage,
        out: &mut Out<Self>,
    ) {
        match message {
            BundleMessage::Hello { .. } => {}
            BundleMessage::Watch { bundle, view, keys } => {
                self.answer_watch(from, bundle, view, keys, out);
            }
            BundleMessage::Watching { bundle, ticket } => {
                self.take_ticket(from, bundle, ticket, out);
            }
            BundleMessage::Inspect { ticket } => self.answer_inspection(from, ticket, out),
            BundleMessage::Inspected { bundle, digests } => {
                self.take_digests(from, bundle, digests, out);
            }
            BundleMessage::Store { bundle, view } => self.judge_bundle(from, &bundle, view, out),
            BundleMessage::Judged { bundle, verdict } => {
                self.take_verdict(from, bundle, verdict, out);
            }
            BundleMessage::OnlyReads { operation } => self.bundles.watches.excuse(operation),
            BundleMessage::Unfinished => self.continue_merge(from, out),
        }
    }
}

impl From<BundleMessage> for Message {
    fn from(message: BundleMessage) -> Message {
        Message::Bundle(Box::new(message))
    }
}

impl Display for BundleMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            BundleMessage::Hello { .. } => f.write_str("Hello for bundles"),
            BundleMessage::Watch { keys, .. } => write!(f, "Watch {} keys", keys.len()),
            BundleMessage::Watching { .. } => f.write_str("Watching"),
            BundleMessage::Inspect { .. } => f.write_str("Inspect"),
            BundleMessage::Inspected { digests, .. } => write!(f, "Inspected {}", digests.len()),
            BundleMessage::Store { bundle, .. } => {
                let verb = if bundle.is_forced { "Force" } else { "Store" };
                write!(f, "{verb} a bundle of {}", bundle.writes.len())
            }
            BundleMessage::Judged { verdict, .. } => write!(f, "Bundle {verdict:?}"),
            BundleMessage::OnlyReads { .. } => f.write_str("OnlyReads"),
            BundleMessage::Unfinished => f.write_str("Bundle unfinished"),
        }
    }
}
