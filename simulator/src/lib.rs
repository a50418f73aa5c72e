//! Deterministic simulation of protocols: a network, disks and clocks in virtual time, faults,
//! traces, stories and campaigns.
//!
//! A run follows a [`Plan`]: data, drawn from a seed, that lists what clients do, which faults
//! occur, and when. While faults occur, safety is checked at every step. Then the faults heal, a
//! core of nodes stays up, and the core must make progress. A [`campaign`] makes many runs and
//! shrinks the first one that fails.

pub mod any;
mod bandwidth;
mod biases;
mod campaign;
mod catch_panic;
mod corpus;
mod equipment;
pub mod explain;
mod failures;
mod liveness_story;
mod members;
mod model;
mod omissions;
mod plan;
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
