//! The flags of `synod serve` that most operators leave alone.

use std::path::PathBuf;
use std::time::Duration;

use clap::{ArgAction, Args};
use commands::failure::Failure;
use node::Timing;
use server::{Config, parse_duration};

/// etcd's usual timers in milliseconds. One of them applies if only the other flag is given.
const HEARTBEAT_INTERVAL: u64 = 100;
const ELECTION_TIMEOUT: u64 = 1000;

/// The shortest interval between pings, as in gRPC.
const MIN_KEEPALIVE_INTERVAL: Duration = Duration::from_secs(1);

/// The settings of timers, of the disk and of the clients' connections.
#[derive(Args)]
pub struct Tuning {
    /// The milliseconds between two heartbeats of the leader: about one round trip [default: 50, or
    /// 100 with --election-timeout]
    #[arg(long, value_name = "MS")]
    heartbeat_interval: Option<u64>,
    /// The milliseconds for which a follower waits for its leader: at least five heartbeats, and
    /// about ten round trips [default: 175, or 1000 with --heartbeat-interval]
    #[arg(long, value_name = "MS")]
    election_timeout: Option<u64>,
    /// The directory of the log's segments, if they are to be on a disk of their own
    #[arg(long, value_name = "DIR")]
    wal_dir: Option<PathBuf>,
    /// Make this node the only member of its cluster, with the data that it has
    #[arg(long)]
    force_new_cluster: bool,
    /// The number of members that may be learners [default: any number]
    #[arg(long, value_name = "NUMBER")]
    max_learners: Option<usize>,
    /// Serve the API as JSON, too
    #[arg(long, value_name = "BOOL", default_value_t = true, action = ArgAction::Set)]
    enable_grpc_gateway: bool,
    /// The origins of pages that may call this node from a browser
    #[arg(long, value_name = "ORIGINS", value_delimiter = ',', default_value = "*",
        value_parser = origin)]
    cors: Vec<String>,
    /// The host names under which clients without TLS may call this node over HTTP
    #[arg(long, value_name = "HOSTS", value_delimiter = ',', default_value = "*")]
    host_whitelist: Vec<String>,
    /// The interval at which this node pings a client; 0 for no pings [default: 1m]
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    grpc_keepalive_interval: Option<Duration>,
    /// The time that a client has to respond to a ping; 0 for no pings [default: 30s]
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    grpc_keepalive_timeout: Option<Duration>,
    /// The number of streams that one connection may open, if it is to be less than usual
    #[arg(long, value_name = "NUMBER")]
    max_concurrent_streams: Option<u32>,
}

impl Tuning {
    /// Writes these settings into a configuration. Fails if the timers do not fit together.
    pub fn apply(&self, config: &mut Config) -> Result<(), Failure> {
        if self.heartbeat_interval.or(self.election_timeout).is_some() {
            let timing = Timing::new(
                Duration::from_millis(self.heartbeat_interval.unwrap_or(HEARTBEAT_INTERVAL)),
                Duration::from_millis(self.election_timeout.unwrap_or(ELECTION_TIMEOUT)),
            );
            config.timing = Some(timing.map_err(|error| Failure::new(error.to_string()))?);
        }
        config.wal_folder = self.wal_dir.clone();
        config.forces_new_cluster = self.force_new_cluster;
        config.max_learners = self.max_learners;
        config.has_gateway = self.enable_grpc_gateway;
        config.cors_origins = self.cors.clone();
        config.allowed_hosts = self.host_whitelist.clone();
        let pings = [self.grpc_keepalive_interval, self.grpc_keepalive_timeout];
        if pings.contains(&Some(Duration::ZERO)) {
            config.keepalive_interval = None;
        } else {
            let interval = pings[0].map(|interval| interval.max(MIN_KEEPALIVE_INTERVAL));
            config.keepalive_interval = interval.or(config.keepalive_interval);
            config.keepalive_timeout = pings[1].unwrap_or(config.keepalive_timeout);
        }
        config.max_streams =
            self.max_concurrent_streams.filter(|streams| ![0, u32::MAX].contains(streams));
        Ok(())
    }

    /// Returns a sentence for each value that is raised to a minimum.
    pub fn warnings(&self) -> Vec<String> {
        let mut warnings = Vec::new();
        let least = Timing::MIN_ELECTION_TIMEOUT;
        if self.election_timeout.is_some_and(|millis| Duration::from_millis(millis) < least) {
            warnings.push(format!(
                "--election-timeout is raised to {least:?}, on which the leases of leaders rely"
            ));
        }
        let is_short =
            |interval: Duration| !interval.is_zero() && interval < MIN_KEEPALIVE_INTERVAL;
        if self.grpc_keepalive_interval.is_some_and(is_short) {
            warnings.push("--grpc-keepalive-interval is raised to 1s, as in etcd".into());
        }
        warnings
    }
}

/// Parses the origin of a page, as browsers send it.
fn origin(text: &str) -> Result<String, &'static str> {
    let origin = text.trim_end_matches('/');
    match origin.split_once("://") {
        Some((_, host)) if !host.is_empty() && !host.contains('/') => Ok(origin.into()),
        None if text == "*" => Ok(text.into()),
        _ => Err("it must be * or an origin without a path, such as https://example.com:8443"),
    }
}
