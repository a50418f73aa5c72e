//! Makes requests wait at a node that is new, or that repairs its log.
//!
//! The state of such a node is empty or old. It lacks users, so the node would serve clients
//! without a token. It may also lack the founders, so a new member would get a founder's number.

use std::time::Duration;

use api::etcd::Error;
use tokio::time::timeout;
use tonic::codegen::http::HeaderMap;

use super::EtcdService;
use super::auth::requires_leader;

/// The time that a request waits. It equals the time limit of a write.
const READY_TIMEOUT: Duration = Duration::from_secs(7);

/// The path prefixes of etcd's services.
const PACKAGES: [&str; 3] = ["/etcdserverpb.", "/v3electionpb.", "/v3lockpb."];

/// Operators use this method to see why a node is not ready.
const STATUS: &str = "/etcdserverpb.Maintenance/Status";

impl EtcdService {
    /// Returns whether a request with this path must wait until the node is ready.
    pub(super) fn must_wait(&self, path: &str) -> bool {
        !self.status.is_ready()
            && path != STATUS
            && PACKAGES.iter().any(|package| path.starts_with(package))
    }

    /// Waits until the node is ready.
    ///
    /// # Errors
    /// Returns `TimedOut`, or `NoLeader` if the client requires a leader and there is none.
    pub(super) async fn wait_until_ready(&self, headers: &HeaderMap) -> Result<(), Error> {
        if self.status.leader().is_none() && requires_leader(headers) {
            return Err(Error::NoLeader);
        }
        timeout(READY_TIMEOUT, self.status.wait_until_ready()).await.map_err(|_| Error::TimedOut)
    }
}
