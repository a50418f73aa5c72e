//! What to run.

use std::path::PathBuf;

use exhibit::{Entry, Settings};
use simulator::Plan;

/// Which protocol to run, and how.
pub struct Config<'a> {
    /// The protocol.
    pub entry: &'a Entry,
    /// Its variant.
    pub settings: Settings,
    /// Decides all random choices.
    pub seed: u64,
    /// How clients behave when there is no plan.
    pub clients: Clients,
    /// The requests and faults to perform, as a simulated run would.
    pub plan: Option<Plan>,
    /// How many times slower than real time the clocks of the nodes run.
    pub slowness: u32,
    /// The folder for the nodes' disks.
    pub folder: PathBuf,
    /// The arguments that make this program a node, without those that differ between nodes.
    pub command: Vec<String>,
}

/// How clients behave: each node has one, which waits for an indication after every request.
#[derive(Clone, Copy, Debug)]
pub struct Clients {
    /// How many requests each client sends.
    pub requests: u64,
    /// The time between an indication and the next request, in nanoseconds.
    pub think_time: u64,
    /// How long a client waits for an indication before it sends the next request, in nanoseconds.
    pub timeout: u64,
    /// Whether clients begin only when the cluster is idle, for example after an election.
    pub begins_when_idle: bool,
}
