//! Deterministic simulation of protocols: a network, disks and clocks in virtual time, faults,
//! traces, stories and campaigns.
//!
//! A run follows a [`Plan`]: data, drawn from a seed, that lists what clients do, which faults
//! occur, and when. While faults occur, safety is checked at every step. Then the faults heal, a
//! core of nodes stays up, and the core must make progress. A [`campaign`] makes many runs and
//! shrinks the first one that fails.
//!
//! Runs differ as much as possible (swarm testing):
//!
//! - Half of them have an unusual number of nodes.
//! - Half of them draw extreme limits and timeouts, because few runs would reach those of
//!   production. `--set` fixes a value.
//! - Some favour rare interleavings: messages held back until an election, a crash right after a
//!   send, or a power cut of all nodes.
//! - Half of a system's runs crash, isolate or stall a node just as it reaches a chosen kind of
//!   event. `--set aimed-faults=true` or `false` decides that for all runs.
//! - Half of them are *quiet*: clients stop when the faults heal, so no later message hides the
//!   loss of an earlier one. Every node must still catch up, and then send nothing but heartbeats.
//!
//! Invariants are checked at intervals and after every crash. If an idle node crashes, its disk
//! must recover exactly its state. A run with more than two million events, or a node with 200,000
//! at one moment, counts as endless. So does a step of a campaign that takes 20 s of real time.
//!
//! A simulated sync usually covers all frames that a node has saved. If nodes recover from crashes,
//! in one run of sixteen it covers only the oldest ones, so the messages that wait for one frame
//! leave without those of the next. `--set partial-syncs=true` or `false` decides that for all
//! runs.

pub mod any;
mod bandwidth;
mod biases;
mod campaign;
mod catch_panic;
mod corpus;
mod equipment;
pub mod explain;
mod failures;
mod lasting;
mod liveness_story;
mod members;
mod model;
mod omissions;
mod plan;
mod pulse;
mod regions;
pub mod rename;
mod run;
mod schedule;
mod shard;
mod shard_reports;
mod shrink;
mod sketch;
pub mod story;
mod story_search;
mod subject;
pub mod timed;
pub mod trace;
pub mod tree;
mod violation;
mod workers;
mod workload;

pub use self::model::{Clocks, DELTA, Faults, Links, MAX_DRIFT_PPM, SystemModel, Timing};
pub use any::{AnyProcess, AnySubject, AnyTimer, AnyValue};
pub use bandwidth::{Bandwidth, HEADER_BYTES};
pub use campaign::{Campaign, MarkCount, Progress, Report, campaign};
pub use catch_panic::catch_panic;
pub use equipment::Equipment;
pub use failures::Failures;
pub use monitors::InterfaceEvent;
pub use plan::Plan;
pub use regions::Regions;
pub use run::{Options, Outcome, draw, perform, perform_with_states, run, sized};
pub use schedule::{Operation, Scale, ScheduledFault};
pub use shard::Shard;
pub use shrink::{Events, Failure, Variant, shrink};
pub use sketch::{Layout, Sketch};
pub use subject::{Invariant, Mark, Subject, ThreadSafe, operation_random};
pub use violation::Violation;
pub use workload::{Clients, DrawRequest, HistoryVerdict, OpenLoop, Probes, Workload};
