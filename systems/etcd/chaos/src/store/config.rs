//! What to run.

use std::path::PathBuf;
use std::time::Duration;

use server::StoreOrder;
use simulator::Plan;

/// Which faults to inject, and how clients use the store meanwhile.
#[derive(Debug)]
pub struct Config {
    /// The faults and their times. The plan's requests are not used.
    pub plan: Plan,
    /// What clients do.
    pub workload: WorkloadConfig,
    /// The program whose command `serve` is a node.
    pub program: PathBuf,
    /// The program that every node runs until its first restart, such as the previous release.
    pub first_program: PathBuf,
    /// The course of the run.
    pub scenario: Scenario,
    /// The protocol that orders the commands.
    pub order: StoreOrder,
    /// The folder for the nodes' logs.
    pub folder: PathBuf,
}

/// The course of a run.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Scenario {
    /// The faults of the plan happen at their times.
    Plan,
    /// The cluster begins with one node, grows and shrinks.
    Resize,
    /// Disks fail in several ways, and nodes are restarted and replaced, one incident at a time.
    Incidents,
}

/// What clients do. Each sends one request at a time.
#[derive(Clone, Copy, Debug)]
pub struct WorkloadConfig {
    /// How many clients there are.
    pub clients: u64,
    /// The time between a response and the client's next request.
    pub think_time: Duration,
    /// How long a client waits for a response.
    pub timeout: Duration,
    /// Decides the requests.
    pub seed: u64,
}
