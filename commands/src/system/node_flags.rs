//! The flags that all nodes of a cluster have alike. `up` and `chaos` pass them on to `serve`.

use std::time::Duration;

use clap::{ArgMatches, Args, Command, value_parser};
use node::Timing;

use super::definition::System;
use super::offered::{Offered, VotersFlag};
use super::peer_tls::PeerTls;
use super::security::SecurityFlags;
use crate::failure::Failure;
use crate::program::given_flags;
use crate::service::export::ExportFlags;
use crate::service::hold::HoldFlag;
use crate::service::open_files;

/// The clients that fit into 1,024 open files, beside the log and the peers.
const USUAL_CLIENTS: u32 = 800;

/// The milliseconds between two heartbeats if only the election timeout is given, as in etcd. No
/// system has a longer interval, so the limits that follow from it do not become shorter.
const USUAL_HEARTBEAT_INTERVAL: u64 = 100;

/// The number of heartbeats that must fit into an election timeout.
const HEARTBEATS_PER_TIMEOUT: u64 = 5;

/// The settings of a node, with those of its system `S`.
#[derive(Args)]
#[command(next_help_heading = "Settings of each node")]
pub struct NodeFlags<S: System> {
    #[command(flatten)]
    pub system: S,
    /// How many clients may be connected to a node. Further ones are refused
    /// [default: 800; up to 10000 where `ulimit -n` can exceed 1024]
    #[arg(long, value_name = "COUNT",
        value_parser = value_parser!(u32).range(1..=1_000_000))]
    max_clients: Option<u32>,
    /// Milliseconds between two heartbeats, for a slow network [default: with --election-timeout,
    /// a fifth of it, and at most 100]
    #[arg(long, value_name = "MS", requires = "election_timeout")]
    heartbeat_interval: Option<u64>,
    /// Milliseconds without a heartbeat after which a node counts as failed
    #[arg(long, value_name = "MS",
        value_parser = value_parser!(u64).range(Timing::MIN_ELECTION_TIMEOUT.as_millis() as u64..))]
    election_timeout: Option<u64>,
    #[command(flatten)]
    pub voters: Offered<VotersFlag, S>,
    #[command(flatten)]
    pub hold: HoldFlag,
    #[command(flatten)]
    pub tls: PeerTls,
    #[command(flatten)]
    pub security: SecurityFlags,
    #[command(flatten)]
    pub export: ExportFlags,
}

impl<S: System> NodeFlags<S> {
    /// Returns the limit of connections at the client port.
    pub fn max_clients(&self) -> u32 {
        self.max_clients.unwrap_or_else(|| open_files::default_clients(USUAL_CLIENTS))
    }

    /// Checks these flags and the files that they name, and writes nothing.
    pub fn check(&self) -> Result<(), Failure> {
        self.timing()?;
        self.tls.of_operator()?;
        self.system.prepare()?;
        self.security.load(&self.system, &self.tls)
    }

    /// Returns the timers, unless they are the usual ones.
    pub fn timing(&self) -> Result<Option<Timing>, Failure> {
        let timing = self.election_timeout.map(|election| {
            let usual = USUAL_HEARTBEAT_INTERVAL.min(election / HEARTBEATS_PER_TIMEOUT);
            let heartbeat = self.heartbeat_interval.unwrap_or(usual);
            Timing::new(Duration::from_millis(heartbeat), Duration::from_millis(election))
        });
        timing.transpose().map_err(|error| Failure::new(error.to_string()))
    }

    /// Returns those of these flags that a command line has, as arguments of `serve`.
    pub fn arguments(matches: &ArgMatches) -> Result<Vec<String>, Failure> {
        given_flags(Self::augment_args(Command::new("serve")).get_arguments(), matches)
    }
}
