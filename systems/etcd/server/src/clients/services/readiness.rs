//! Makes requests wait at a node that is new, or that repairs its log.
//!
//! The state of such a node is empty or old. It lacks users, so the node would serve clients
//! without a token. It may also lack the founders, so a new member would get a founder's number.
//!
//! A new stream also waits for the end of a short election. Client libraries give a watch up when
//! it fails with "no leader", and a node notices a silent leader much earlier than etcd does.

use std::time::Duration;

use api::etcd::Error;
use tokio::time::{sleep, timeout};
use tonic::codegen::http::HeaderMap;

use crate::clients::auth::requires_leader;
use crate::clients::shared::EtcdService;

/// The path prefixes of etcd's services.
const PACKAGES: [&str; 3] = ["/etcdserverpb.", "/v3electionpb.", "/v3lockpb."];

/// Operators use this method to see why a node is not ready.
const STATUS: &str = "/etcdserverpb.Maintenance/Status";

/// The methods whose calls are meant to stay open.
const STREAMS: [&str; 3] = [
    "/etcdserverpb.Watch/Watch",
    "/etcdserverpb.Lease/LeaseKeepAlive",
    "/v3electionpb.Election/Observe",
];

/// The usual election timeout of etcd. Its clients do not notice a leader that is silent for less.
const MIN_PATIENCE: Duration = Duration::from_secs(1);

/// The interval at which a waiting request checks for a leader.
const LEADER_CHECK_INTERVAL: Duration = Duration::from_millis(10);

impl EtcdService {
    /// Returns the election timeout by which streams wait for a leader.
    pub(crate) fn election_patience(&self) -> Duration {
        self.config.election_timeout().start.max(MIN_PATIENCE)
    }

    /// Returns whether a request with this path must wait until the node is ready.
    pub(crate) fn must_wait(&self, path: &str) -> bool {
        match self.status.is_ready() {
            true => self.status.leader().is_none() && STREAMS.contains(&path),
            false => path != STATUS && PACKAGES.iter().any(|package| path.starts_with(package)),
        }
    }

    /// Waits until the node is ready, and knows a leader if the client requires one.
    ///
    /// # Errors
    /// Returns `TimedOut`, or `NoLeader` if the client requires a leader and there is none.
    pub(crate) async fn wait_until_ready(&self, headers: &HeaderMap) -> Result<(), Error> {
        while requires_leader(headers)
            && let Some(time) = self.status.time_without_leader()
        {
            if time >= self.election_patience() {
                return Err(Error::NoLeader);
            }
            sleep(LEADER_CHECK_INTERVAL).await;
        }
        let limit = self.config.request_timeout();
        timeout(limit, self.status.wait_until_ready()).await.map_err(|_| Error::TimedOut)
    }
}
