//! Leader election, with two interfaces.
//!
//! **A leader detector** watches the leader itself. Indications: [`Trust`]. There are no requests.
//! Properties of the eventual leader detector, Ω (Cachin, Guerraoui and Rodrigues 2011, module
//! 2.9), checked by the `EventualLeaderDetector` monitor:
//! - eventual accuracy: from some time on, every correct node trusts a correct node;
//! - eventual agreement: from some time on, no two correct nodes trust different nodes.
//!
//! **An election** begins when a client requests one with [`Elect`], at one node or at several.
//! Every node then outputs [`Elected`]. Properties (Coulouris and others 2012, section 15.3),
//! checked by the `LeaderElection` monitor:
//! - safety: a node elects only a node above which no other is up;
//! - liveness: after a request, every correct node elects a correct node.
//!
//! | protocol | interface | model | messages of an election |
//! |---|---|---|---|
//! | [`omega`] | leader detector, Ω | crash-stop, over a ◇P detector | none of its own |
//! | [`bully`] | election | crash-stop, synchronous | n-1 to n²-1 |
//! | [`chang_roberts`] | election | a ring without faults | 3n-1 to n(n+3)/2 |
//! | [`hirschberg_sinclair`] | election | a ring without faults | O(n log n) |
#![cfg_attr(not(feature = "lab"), no_std)]
extern crate alloc;

use core::fmt::{self, Display};

use model::NodeId;
use serde::{Deserialize, Serialize};

pub mod bully;
pub mod chang_roberts;
pub mod hirschberg_sinclair;
#[cfg(feature = "lab")]
pub mod lab;
pub mod omega;

/// Names the node that this node trusts as the leader from now on.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Trust(pub NodeId);

impl From<Trust> for NodeId {
    fn from(Trust(node): Trust) -> NodeId {
        node
    }
}

/// Requests an election, because there is no leader or the leader does not respond.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Elect;

/// Names the node that an election has chosen.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Elected(pub NodeId);

impl From<Elected> for NodeId {
    fn from(Elected(node): Elected) -> NodeId {
        node
    }
}

impl Display for Elect {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("elect")
    }
}

impl Display for Elected {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "elected {}", self.0)
    }
}

impl Display for Trust {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "trust {}", self.0)
    }
}
