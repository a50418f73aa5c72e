//! What a process says about itself to operators.

use alloc::string::String;
use alloc::vec::Vec;

use model::NodeId;

/// The state of a process, for metrics, probes and the console.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Report {
    /// What this node is in one word, such as `leader`.
    pub role: &'static str,
    /// Why it is not ready, although it has its state and knows a leader.
    pub problem: Option<&'static str>,
    /// The members of the cluster, this node included.
    pub members: Vec<Member>,
    /// Numbers that go up and down: the name of each in snake case, its meaning, and its value.
    pub gauges: Vec<(&'static str, &'static str, i64)>,
}

/// A member of the cluster in a report.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Member {
    /// Its number.
    pub number: NodeId,
    /// Its name for people; empty until it has started.
    pub name: String,
    /// What it is in one word, such as `learner`.
    pub role: &'static str,
    /// The URLs at which other members reach it.
    pub peers: Vec<String>,
    /// The URLs at which clients reach it.
    pub clients: Vec<String>,
}
