//! Mutual exclusion: at most one node at a time is inside the critical section.
//!
//! Requests: [`Request::Enter`] at a node that is outside, [`Request::Leave`] at a node that is
//! inside; at the wrong time they have no effect. Indications: [`Indication::Entered`],
//! [`Indication::Left`]. A node is inside from `entered` to its next `leave`.
//!
//! Properties, checked by the `MutualExclusion` monitor and by the clients of random runs:
//! - safety: no two nodes are inside at the same time;
//! - integrity: a node enters only after a request to enter, once per request, and leaves only
//!   after a request to leave;
//! - progress: if every node that is inside leaves, every request to enter succeeds.
//!
//! Fairness (the order of entries) differs between the algorithms, and is an invariant of each.
//!
//! All assume that nodes have no faults, and all but one that links are perfect: `FIFO` if messages
//! must arrive in the order in which they were sent, `any` if they may overtake each other.
//!
//! | protocol | links | messages per entry | delay from leave to next entry | order of entries |
//! |---|---|---|---|---|
//! | [`central`] | any | 3, none at the server | 2 | arrival at the server |
//! | [`token_ring`] | any | 0 to n-1, and idle traffic | 1 to n-1 | around the ring |
//! | [`regenerated_token`] | fair-loss | the same, and n to search | 1 to n-1 | around the ring |
//! | [`lamport`] | FIFO | 3(n-1) | 1 | timestamps |
//! | [`ricart_agrawala`] | any | 2(n-1) | 1 | timestamps |
//! | [`roucairol_carvalho`] | any | 0 to 2(n-1) | 1 | timestamps of those who ask |
//! | [`maekawa`] | FIFO | 3(K-1) to 5(K-1), K about √n | 2 | timestamps, at each voter |
//! | [`suzuki_kasami`] | any | 0 or n | 1 | queue in the token |
//! | [`raymond`] | any | 0 to 2D, about 4 under load | 1 to D | queues in a tree |
#![cfg_attr(not(feature = "lab"), no_std)]
extern crate alloc;

use core::fmt::{self, Display};

use serde::{Deserialize, Serialize};

pub mod central;
#[cfg(feature = "lab")]
pub mod lab;
pub mod lamport;
pub mod maekawa;
pub mod raymond;
pub mod regenerated_token;
pub mod ricart_agrawala;
pub mod roucairol_carvalho;
pub mod suzuki_kasami;
pub mod token_ring;

/// A request of the client.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Request {
    /// Enters the critical section as soon as possible.
    Enter,
    /// Leaves the critical section.
    Leave,
}

/// An indication to the client.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Indication {
    /// The node is inside.
    Entered,
    /// The node is outside again.
    Left,
}

impl Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Request::Enter => "enter",
            Request::Leave => "leave",
        })
    }
}

impl Display for Indication {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Indication::Entered => "entered",
            Indication::Left => "left",
        })
    }
}
