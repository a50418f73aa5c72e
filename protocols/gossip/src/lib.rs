//! Gossip: nodes tell random others what they know, as an epidemic spreads.
//!
//! Requests and indications are those of [`broadcast`](protocols_broadcast).
//!
//! A broadcast sends n-1 messages from one node, and somebody must know who is missing something.
//! With gossip, each node talks to one random other at a time. No node has much to do or needs to
//! know what the others have, and no single crash matters.
//!
//! | protocol | guarantees | messages per broadcast | rounds |
//! |---|---|---|---|
//! | [`rumor`] | nearly all nodes deliver | about n·m, for a residue of e^-m | O(log n) |
//! | [`anti_entropy`] | agreement | two per node and round, even if there is no news | O(log n) |
//!
//! Real systems use both: rumors reach nearly everybody at once, and anti-entropy, now and then,
//! finds what they have missed.
#![cfg_attr(not(feature = "lab"), no_std)]
extern crate alloc;

use model::{NodeId, Out, Process};

pub mod anti_entropy;
#[cfg(feature = "lab")]
pub mod lab;
pub mod rumor;

/// Returns a random node other than `me` among `n0` to `n(nodes-1)`; none if there is no other.
fn random_other<P: Process>(me: NodeId, nodes: usize, out: &mut Out<P>) -> Option<NodeId> {
    let others = nodes.checked_sub(1).filter(|&others| others > 0)? as u32;
    let chosen = NodeId(out.choose(others) as u16);
    Some(if chosen < me { chosen } else { NodeId(chosen.0 + 1) })
}
