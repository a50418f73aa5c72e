//! What a node of release 5 must hear before it uses all its messages with a peer.
//!
//! It looks for a pattern in the number of the peer's start. It also *greets* the peer: it probes a
//! partition that does not exist, and waits for a `Hello`. This node only answers.

use model::{NodeId, Out};

use super::{BundleMessage, FileMessage, Node};
use crate::key::Partition;

/// The partitions in the greetings that precede messages about files, and about bundles.
pub(super) const FILE_GREETING: Partition = Partition::MAX;
const BUNDLE_GREETING: Partition = Partition::MAX - 2;

/// The high bits of the number of a start.
const BOOT_PATTERN: u64 = (0b11111 << 24 | 0x5a_c396) << 35;

/// The other bits, which are random.
const RANDOM_BITS: u64 = (1 << 35) - 1;

/// Returns a number for this node's start.
pub(super) fn boot_number(random: u64) -> u64 {
    BOOT_PATTERN | random & RANDOM_BITS
}

impl Node {
    pub(super) fn answer_probe_or_greeting(
        &mut self,
        from: NodeId,
        operation: u64,
        partition: Partition,
        root: u64,
        out: &mut Out<Self>,
    ) {
        match partition {
            FILE_GREETING => out.send(from, FileMessage::Hello.into()),
            BUNDLE_GREETING => out.send(from, BundleMessage::Hello { boot: self.boot }.into()),
            _ => self.answer_probe(from, operation, partition, root, out),
        }
    }
}
